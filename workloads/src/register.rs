//! The `register`, `plain-register` and `lin-kv` workloads: reads, writes and compare-and-sets.

use std::collections::BTreeMap;

use partita_generator::{Client, Generator, Op, Random};
use partita_history::{EventType, OpEvent, Value, object};
use rand::RngExt;

use crate::builtin_definition::Builtin;
use crate::key_rotation::Keys;
use crate::settings::{KEY_COUNT, Parameters, READ_PERCENT};

/// Every write has a unique value, so a read identifies the write that it saw.
pub(crate) const REGISTER: Builtin = Builtin {
    name: "register",
    summary: "reads, writes of unique values and compare-and-sets on several registers; must be linearizable",
    object: object::REGISTER,
    functions: None,
    model: "cas-register",
    remembers: false,
    settings: &[READ_PERCENT, KEY_COUNT],
    generator: |parameters| Box::new(Operations::new(true, parameters)),
};

/// For targets without a reliable compare-and-set.
pub(crate) const PLAIN: Builtin = Builtin {
    name: "plain-register",
    summary: "reads and writes of unique values on several registers; must be linearizable",
    functions: Some(&["read", "write"]),
    model: "register",
    generator: |parameters| Box::new(Operations::new(false, parameters)),
    ..REGISTER
};

/// For nodes that expect Maelstrom's values. As these repeat, the check is a search, so registers are replaced sooner.
pub(crate) const LIN_KV: Builtin = Builtin {
    name: "lin-kv",
    summary: "reads, writes and compare-and-sets of the values 0 to 4, as in Maelstrom; must be linearizable",
    generator: |parameters| {
        Box::new(Operations {
            keys: Keys::new(PREFIX, 2, 100, parameters),
            values: Some(5),
            ..Operations::new(true, parameters)
        })
    },
    ..REGISTER
};

/// How the names of registers begin.
pub(crate) const PREFIX: char = 'r';
/// Registers in use at a time.
pub(crate) const KEYS: usize = 5;
/// Operations on one register before the next takes its place: long enough to outlive most faults.
const OPS_PER_KEY: u32 = 600;
/// The percentage of reads, for a client that also writes. Writes and compare-and-sets share the rest equally.
const READS: u32 = 10;
/// The share of compare-and-sets that guess the value, if there are few values.
const GUESSES: f64 = 0.25;

struct Operations {
    compares: bool,
    read_percent: u32,
    keys: Keys,
    /// How many different values there are, unless all are unique.
    values: Option<i64>,
    last_value: i64,
    /// The last value that anybody saw or wrote, by key: what a compare-and-set expects.
    seen: BTreeMap<Value, Value>,
}

impl Operations {
    fn new(compares: bool, parameters: &Parameters) -> Self {
        Operations {
            compares,
            read_percent: parameters.read_percent.unwrap_or(READS),
            keys: Keys::new(PREFIX, KEYS, OPS_PER_KEY, parameters),
            values: None,
            last_value: 0,
            seen: BTreeMap::new(),
        }
    }

    fn value(&mut self, rng: &mut Random) -> Value {
        self.last_value += 1;
        Value::Int(
            self.values
                .map_or(self.last_value, |values| rng.random_range(0..values)),
        )
    }
}

impl Generator for Operations {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        if let Some(read) = self.keys.read_old_key(rng) {
            return Some(read);
        }
        let key = self.keys.pick(rng);
        if key.is_done {
            self.seen.remove(&key.name);
        }
        let key = key.name;
        let die = rng.random_range(0..100);
        let (f, value) = if client.only_reads() || die < self.read_percent {
            ("read", Value::Null)
        } else if !self.compares || die < self.read_percent.midpoint(100) {
            ("write", self.value(rng))
        } else {
            let mut from = self.seen.get(&key).cloned().unwrap_or_default();
            if self.values.is_some() && (from.is_null() || rng.random_bool(GUESSES)) {
                from = self.value(rng);
            }
            ("cas", Value::pair(from, self.value(rng)))
        };
        Some(Op::new(f, key, value))
    }

    fn update(&mut self, event: &OpEvent) {
        let Some(key) = &event.key else { return };
        let seen = match (event.kind, event.f.as_str()) {
            (EventType::Ok, "read" | "write") => &event.value,
            (EventType::Ok, "cas") => event.value.as_pair().map_or(&Value::Null, |(_, to)| to),
            (EventType::Fail, "cas") => match &event.observed {
                Some(observed) => observed,
                None => return,
            },
            _ => return,
        };
        self.seen.insert(key.clone(), seen.clone());
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        self.keys.final_reads()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use partita_generator::random;

    use super::*;
    use crate::Workload;

    const WRITER: Client = Client { process: 0, seat: 0 };

    #[test]
    fn every_second_client_of_a_node_only_reads() {
        let mut generator = REGISTER.generator();
        let mut rng = random(7, "operations");
        let reader = Client { process: 5, seat: 1 };
        assert!((0..500).all(|_| generator.next(reader, &mut rng).unwrap().f == "read"));
        assert!((0..500).any(|_| generator.next(WRITER, &mut rng).unwrap().f == "write"));
    }

    #[test]
    fn values_are_unique_and_keys_bounded() {
        let mut generator = REGISTER.generator();
        let mut rng = random(7, "operations");
        let mut written = BTreeSet::new();
        let mut keys: BTreeMap<_, u32> = BTreeMap::new();
        for _ in 0..20_000 {
            let op = generator.next(WRITER, &mut rng).unwrap();
            *keys.entry(op.key.clone().unwrap()).or_default() += 1;
            let value = match op.f {
                "write" => op.value,
                "cas" => op.value.as_pair().unwrap().1.clone(),
                _ => continue,
            };
            assert!(written.insert(value), "written twice");
        }
        // And some looks back.
        assert!(keys.values().all(|&operations| operations <= 2 * OPS_PER_KEY));
        assert!(keys.len() >= 30);
    }

    #[test]
    fn compare_and_sets_expect_what_was_last_seen() {
        let mut generator = Operations::new(true, &Parameters::default());
        let event = |key: &str, kind, f: &str, value, observed| OpEvent {
            index: 0,
            time: 0,
            process: 0,
            kind,
            f: f.into(),
            key: Some(key.into()),
            value,
            observed,
            node: None,
            error: None,
        };
        generator.update(&event("r0", EventType::Ok, "read", 5.into(), None));
        generator.update(&event(
            "r1",
            EventType::Ok,
            "cas",
            Value::pair(1.into(), 6.into()),
            None,
        ));
        generator.update(&event(
            "r2",
            EventType::Fail,
            "cas",
            Value::pair(1.into(), 2.into()),
            Some(7.into()),
        ));
        generator.update(&event("r3", EventType::Info, "write", 8.into(), None));
        let mut rng = random(1, "operations");
        let mut expected = BTreeMap::new();
        for _ in 0..200 {
            let op = generator.next(WRITER, &mut rng).unwrap();
            if op.f == "cas" {
                expected.insert(op.key.unwrap().to_string(), op.value.as_pair().unwrap().0.clone());
            }
        }
        assert_eq!(expected["r0"], 5.into());
        assert_eq!(expected["r1"], 6.into());
        assert_eq!(expected["r2"], 7.into());
        assert_eq!(expected["r3"], Value::Null);
    }
}
