//! Rotates the keys of a workload: each is replaced after a bounded number of operations, which bounds the checker's work.

use partita_generator::{Generator, Op, Random, UntilOk};
use partita_history::Value;
use rand::RngExt;

use crate::Parameters;

/// The percentage of operations that read any key that was ever used.
const OLD_KEY_READS: u32 = 5;

/// The objects in use, and all that ever were.
#[derive(Debug)]
pub(crate) struct Keys {
    names: Names,
    at_a_time: usize,
    ops_per_key: u32,
    /// The number of each key in use, and of the operations on it.
    in_use: Vec<(u64, u32)>,
    next: u64,
}

/// A key that was picked for an operation.
#[derive(Debug)]
pub(crate) struct Key {
    pub(crate) name: Value,
    /// Whether the key is replaced after this operation.
    pub(crate) is_done: bool,
}

impl Keys {
    /// `at_a_time` holds unless the user has given a count.
    pub(crate) fn new(letter: char, at_a_time: usize, ops_per_key: u32, parameters: &Parameters) -> Keys {
        Keys {
            names: Names::new(letter, parameters),
            at_a_time: parameters.key_count.map_or(at_a_time, |it| it.max(1) as usize),
            ops_per_key,
            in_use: Vec::new(),
            next: 0,
        }
    }

    /// Picks one of the keys in use.
    pub(crate) fn pick(&mut self, rng: &mut Random) -> Key {
        while self.in_use.len() < self.at_a_time {
            self.in_use.push((self.next, 0));
            self.next += 1;
        }
        let slot = rng.random_range(0..self.at_a_time);
        let (number, operations) = &mut self.in_use[slot];
        *operations += 1;
        let name = self.names.of(*number);
        let is_done = *operations == self.ops_per_key;
        if is_done {
            self.in_use.swap_remove(slot);
        }
        Key { name, is_done }
    }

    /// Replaces this key before its time, if it is in use.
    pub(crate) fn replace(&mut self, key: &Value) {
        self.in_use.retain(|it| Some(it.0) != number(key));
    }

    /// Occasionally, a read of an old key. A lost write, or one that only one node has, may show much later, when that node
    /// leads.
    pub(crate) fn read_old_key(&self, rng: &mut Random) -> Option<Op> {
        if rng.random_range(0..100) >= OLD_KEY_READS {
            return None;
        }
        let key = self.names.of(rng.random_range(0..self.next.max(1)));
        Some(Op::new("read", key, Value::Null))
    }

    /// Two reads of every key that was ever used: what was acknowledged must still be there.
    pub(crate) fn final_reads(&self) -> Box<dyn Generator> {
        let read = |key| Op::new("read", key, Value::Null);
        Box::new(UntilOk::new(self.all().map(read), 2))
    }

    /// Every key that was ever used.
    pub(crate) fn all(&self) -> impl Iterator<Item = Value> + use<> {
        let names = self.names;
        (0..self.next).map(move |number| names.of(number))
    }
}

/// The number in the name of a key.
pub(crate) fn number(key: &Value) -> Option<u64> {
    let Value::Str(name) = key else { return None };
    name.get(1..)?.parse().ok()
}

/// Names keys by a letter and their number. Some servers rely on the letter. But it is all that a store sees which splits by range.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Names {
    letter: char,
    spread: Option<u64>,
}

impl Names {
    pub(crate) fn new(letter: char, parameters: &Parameters) -> Names {
        Names {
            letter,
            spread: parameters.key_spread,
        }
    }

    pub(crate) fn of(self, number: u64) -> Value {
        // With this stride, any few keys in a row are far apart in the alphabet.
        const STRIDE: u64 = 11;
        let spread = |first: u64| char::from(b'a' + ((first % 26 + number % 26 * STRIDE) % 26) as u8);
        Value::Str(format!("{}{number}", self.spread.map_or(self.letter, spread)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use partita_generator::{Client, random};

    use super::*;
    use crate::{ALL, KEY_COUNT};

    #[test]
    fn any_five_spread_keys_reach_each_third_of_the_alphabet() {
        let mut parameters = Parameters::default();
        assert_eq!(Names::new('r', &parameters).of(7), "r7".into());
        parameters.key_spread = Some(u64::MAX);
        let names = Vec::from_iter((0..60).map(|it| Names::new('r', &parameters).of(it).to_string()));
        for keys in names.windows(5) {
            let letters = keys.iter().map(|it| it.trim_matches('"').as_bytes()[0]);
            assert_eq!(
                BTreeSet::from_iter(letters.map(|it| (it - b'a') / 9)).len(),
                3,
                "{keys:?}"
            );
        }
    }

    #[test]
    fn workloads_with_keys_use_as_many_as_are_asked_for() {
        let keys = |name: &str, count| {
            let parameters = Parameters {
                key_count: count,
                ..Parameters::default()
            };
            let workload = ALL.iter().find(|it| it.name() == name).unwrap();
            assert!(workload.settings().contains(&KEY_COUNT), "{name}");
            let (mut generator, mut rng) = (workload.generator_for(&parameters), random(1, "keys"));
            let all =
                (0..300).filter_map(|process| generator.next(Client { process, seat: 0 }, &mut rng)?.key);
            BTreeSet::from_iter(all).len()
        };
        for name in [
            "register",
            "plain-register",
            "cas-chain",
            "list-append",
            "set",
            "counter",
            "queue",
            "lock",
            "multi-register",
        ] {
            assert!(keys(name, None) < 10 && keys(name, Some(20)) >= 20, "{name}");
        }
    }
}
