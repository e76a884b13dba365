//! The `counter` workload: additions that return the new count, and reads.
//!
//! Each addition has an amount of its own, drawn from a wide range. So one that was made twice can't pass for some others whose
//! outcome is unknown.

use std::collections::{BTreeMap, BTreeSet};

use partita_generator::{Client, Generator, Op, Random};
use partita_history::{EventType, OpEvent, Value, object};
use rand::RngExt;

use crate::builtin_definition::Builtin;
use crate::key_rotation::Keys;
use crate::settings::{KEY_COUNT, Parameters, READ_PERCENT};

/// All amounts are positive, so a count is returned twice only if an addition was lost.
pub(crate) const COUNTER: Builtin = Builtin {
    name: "counter",
    summary: "additions to several counters, each returning the new count, and reads; must be linearizable",
    object: object::COUNTER,
    functions: None,
    model: "counter",
    remembers: true,
    settings: &[READ_PERCENT, KEY_COUNT],
    generator: |parameters| Box::new(Operations::new(parameters)),
};

const KEYS: usize = 5;
const OPS_PER_KEY: u32 = 300;
/// The percentage of reads, for a client that also adds.
const READS: u32 = 20;
const AMOUNT_MAX: i64 = 999_999;
/// A counter takes such amounts until their sum has reached this, so that it fits into 32 bits.
const SUM_MAX: i64 = 1 << 30;
/// A counter also takes no more amounts once this many have an unknown outcome. Any subset of those may have been made, which is
/// work for the checker, and the sums of many subsets would explain any count.
const UNKNOWN_MAX: u32 = 8;
/// A counter that can't be replaced takes them until so many are unknown or under way, which is as many as the checker copes with.
const UNSETTLED_MAX: u32 = 20;

/// What a counter has been given.
#[derive(Default)]
struct Given {
    amounts: BTreeSet<i64>,
    sum: i64,
    unknown: u32,
    under_way: u32,
}

impl Given {
    fn is_full(&self) -> bool {
        self.sum >= SUM_MAX || self.unknown >= UNKNOWN_MAX
    }
}

struct Operations {
    keys: Keys,
    read_percent: u32,
    /// By the key that the events have. A system with only one counter has none.
    given: BTreeMap<Option<Value>, Given>,
}

impl Operations {
    fn new(parameters: &Parameters) -> Operations {
        Operations {
            keys: Keys::new('c', KEYS, OPS_PER_KEY, parameters),
            read_percent: parameters.read_percent.unwrap_or(READS),
            given: BTreeMap::new(),
        }
    }

    fn amount(&self, key: &Value, rng: &mut Random) -> i64 {
        let only = self.given.get(&None);
        if only.is_some_and(|it| it.sum >= SUM_MAX || it.unknown + it.under_way >= UNSETTLED_MAX) {
            return 1;
        }
        let given = only.or(self.given.get(&Some(key.clone())));
        loop {
            let amount = rng.random_range(1..=AMOUNT_MAX);
            if given.is_none_or(|it| !it.amounts.contains(&amount)) {
                return amount;
            }
        }
    }
}

impl Generator for Operations {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        if let Some(read) = self.keys.read_old_key(rng) {
            return Some(read);
        }
        let key = self.keys.pick(rng);
        let (f, value) = match client.only_reads() || rng.random_range(0..100) < self.read_percent {
            true => ("read", Value::Null),
            false => ("add", Value::Int(self.amount(&key.name, rng))),
        };
        if key.is_done {
            self.given.remove(&Some(key.name.clone()));
        }
        Some(Op::new(f, key.name, value))
    }

    fn update(&mut self, event: &OpEvent) {
        let ("add", &Value::Int(amount)) = (event.f.as_str(), &event.value) else {
            return;
        };
        let given = self.given.entry(event.key.clone()).or_default();
        if event.kind == EventType::Invoke {
            given.amounts.insert(amount);
            given.sum += amount;
            given.under_way += 1;
        } else {
            given.under_way = given.under_way.saturating_sub(1);
        }
        given.unknown += u32::from(event.kind == EventType::Info);
        if let Some(key) = event.key.as_ref().filter(|_| given.is_full()) {
            self.keys.replace(key);
            self.given.remove(&event.key);
        }
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        self.keys.final_reads()
    }
}

#[cfg(test)]
mod tests {
    use partita_generator::random;

    use super::*;

    /// The amounts of each counter, when all additions end in this way.
    fn amounts(has_keys: bool, ending: EventType) -> Vec<Vec<i64>> {
        let (mut generator, mut rng) = (Operations::new(&Parameters::default()), random(1, "operations"));
        let mut amounts = BTreeMap::<_, Vec<i64>>::new();
        for process in 0..20_000 {
            let op = generator.next(Client { process, seat: 0 }, &mut rng).unwrap();
            let (key, Value::Int(amount)) = (op.key.filter(|_| has_keys), &op.value) else {
                continue;
            };
            for kind in [EventType::Invoke, ending] {
                generator.update(&OpEvent {
                    key: key.clone(),
                    ..OpEvent::new(process, kind, op.f, op.value.clone())
                });
            }
            amounts.entry(key).or_default().push(*amount);
        }
        amounts.into_values().collect()
    }

    #[test]
    fn no_counter_gets_an_amount_twice_or_many_of_unknown_outcome() {
        for own in amounts(true, EventType::Ok) {
            assert_eq!(BTreeSet::from_iter(&own).len(), own.len());
        }
        let longest = amounts(true, EventType::Info).iter().map(Vec::len).max();
        assert_eq!(longest, Some(UNKNOWN_MAX as usize));
    }

    #[test]
    fn the_only_counter_of_a_system_fits_into_32_bits_and_stays_easy_to_check() {
        let sum: i64 = amounts(false, EventType::Ok)[0].iter().sum();
        assert!((SUM_MAX..i32::MAX.into()).contains(&sum), "{sum}");
        let different = BTreeSet::from_iter(amounts(false, EventType::Info).concat());
        assert_eq!(different.len(), UNSETTLED_MAX as usize + 1);
    }
}
