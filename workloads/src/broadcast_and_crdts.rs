//! The workloads `broadcast`, `g-set`, `g-counter` and `pn-counter`: additions to one object that must reach every node in the
//! end. They have Maelstrom's values and its share of reads, on which figures such as messages per operation depend.

use partita_generator::{Client, Generator, Op, Random, UntilOk};
use partita_history::{OpEvent, Value, object};
use rand::RngExt;

use crate::builtin_definition::Builtin;
use crate::settings::TOPOLOGY;

pub(crate) const G_SET: Builtin = Builtin {
    name: "g-set",
    summary: "additions to one set, and reads: every element must reach every node in the end",
    object: object::SET,
    functions: Some(&["add", "read"]),
    model: "eventual-set",
    remembers: false,
    settings: &[],
    generator: |_| Box::new(Elements::new(REPEATS)),
};

pub(crate) const BROADCAST: Builtin = Builtin {
    name: "broadcast",
    summary: "messages to all nodes, and reads of those that one has: each must reach every node in the end",
    object: object::BROADCAST,
    settings: &[TOPOLOGY],
    generator: |_| Box::new(Elements::new(0.0)),
    ..G_SET
};

pub(crate) const G_COUNTER: Builtin = Builtin {
    name: "g-counter",
    summary: "additions to one counter, and reads: all nodes must have the sum in the end",
    object: object::COUNTER,
    model: "eventual-counter",
    generator: |_| Box::new(Deltas { least: 0 }),
    ..G_SET
};

pub(crate) const PN_COUNTER: Builtin = Builtin {
    name: "pn-counter",
    summary: "additions to one counter and subtractions, and reads: all nodes must have the sum in the end",
    generator: |_| {
        Box::new(Deltas {
            least: *DELTAS.start(),
        })
    },
    ..G_COUNTER
};

const KEY: &str = "g0";
/// The share of additions to a set that repeat an earlier element. They show a list that is taken for a set.
const REPEATS: f64 = 0.05;
/// Beyond this size, reads get rarer as the set grows. Otherwise the history would grow with the square of the time.
const LARGE: i64 = 2_000;
const DELTAS: std::ops::RangeInclusive<i64> = -5..=4;

fn add(value: i64) -> Op {
    Op::new("add", KEY.into(), Value::Int(value))
}

fn read() -> Op {
    Op::new("read", KEY.into(), Value::Null)
}

/// Adds 0, 1, 2, ...
struct Elements {
    repeats: f64,
    added: i64,
}

impl Elements {
    fn new(repeats: f64) -> Elements {
        Elements { repeats, added: 0 }
    }
}

impl Generator for Elements {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        if client.must_read() || rng.random_range(0..2 * self.added.max(LARGE)) < LARGE {
            return Some(read());
        }
        if self.added > 0 && rng.random_bool(self.repeats) {
            return Some(add(rng.random_range(0..self.added)));
        }
        self.added += 1;
        Some(add(self.added - 1))
    }

    fn update(&mut self, _event: &OpEvent) {}

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        Box::new(UntilOk::new([read()], 2))
    }
}

/// Draws reads and additions alike, and leaves out the additions that are too small.
struct Deltas {
    least: i64,
}

impl Generator for Deltas {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        loop {
            match (!client.must_read() && rng.random_bool(0.5)).then(|| rng.random_range(DELTAS)) {
                None => return Some(read()),
                Some(delta) if delta >= self.least => return Some(add(delta)),
                Some(_) => {}
            }
        }
    }

    fn update(&mut self, _event: &OpEvent) {}

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        Box::new(UntilOk::new([read()], 2))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use partita_generator::random;

    use super::*;
    use crate::Workload;

    /// What is added in so many operations.
    fn added(workload: &Builtin, operations: usize) -> Vec<Value> {
        let (mut generator, mut rng) = (workload.generator(), random(7, "operations"));
        let all = (0..operations).filter_map(|_| generator.next(Client { process: 0, seat: 1 }, &mut rng));
        all.filter(|op| op.f == "add").map(|op| op.value).collect()
    }

    #[test]
    fn additions_have_the_values_and_the_share_that_nodes_expect() {
        for (workload, values, share) in [
            (&G_COUNTER, 0..=4, 900..1_100),
            (&PN_COUNTER, -5..=4, 1_400..1_600),
        ] {
            let added = added(workload, 3_000);
            assert!(share.contains(&added.len()), "{}", added.len());
            assert_eq!(BTreeSet::from_iter(added), values.map(Value::Int).collect());
        }
        let messages = added(&BROADCAST, 2_000);
        assert!((900..1_100).contains(&messages.len()));
        assert!(
            messages
                .iter()
                .zip(0..)
                .all(|(message, number)| *message == Value::Int(number))
        );
        let elements = added(&G_SET, 2_000);
        assert!((20..100).contains(&(elements.len() - BTreeSet::from_iter(&elements).len())));
    }

    #[test]
    fn a_large_set_is_seldom_read() {
        assert!(added(&BROADCAST, 100_000).len() > 90_000);
    }
}
