//! What the transactional workloads share: micro-operations, and a skewed choice of keys.
//!
//! Anomalies need conflicts, so few keys are in use at a time. Each is replaced after a number of writes, so that reads stay
//! short. With the skew, hot keys are replaced soon, while cold ones outlive every fault.

use partita_generator::{Client, Generator, Op, Random, UntilOk};
use partita_history::{OpEvent, Value};
use rand::RngExt;

use crate::key_rotation::Names;
use crate::settings::{self, Parameters};

/// The percentage of transactions that read old keys. A lost write, or one that only one node has, may show only when that node
/// leads.
const OLD_KEY_READS: u32 = 5;
/// Keys that a final transaction reads.
const FINAL_READS: usize = 10;

/// The defaults of the settings.
const TXN_LENGTH: u32 = 4;
const READ_PERCENT: u32 = 50;
const KEY_SKEW: f64 = 2.0;
const KEY_COUNT: u32 = 10;
const WRITES_PER_KEY: u32 = 64;

/// A micro-operation: `["r", "x", null]`.
pub(crate) fn part(f: &str, key: &Value, value: Value) -> Value {
    Value::List(vec![f.into(), key.clone(), value])
}

/// A micro-operation that reads.
pub(crate) fn read(key: &Value) -> Value {
    part("r", key, Value::Null)
}

/// A transaction. Its keys are in its micro-operations.
pub(crate) fn txn(parts: Vec<Value>) -> Op {
    Op {
        f: "txn",
        key: None,
        value: Value::List(parts),
    }
}

/// Transactions that read each of these keys twice, `at_a_time` keys per transaction.
pub(crate) fn read_all(keys: impl IntoIterator<Item = Value>, at_a_time: usize) -> Box<dyn Generator> {
    let keys: Vec<Value> = keys.into_iter().collect();
    let reads = keys
        .chunks(at_a_time)
        .map(|keys| txn(keys.iter().map(read).collect()));
    Box::new(UntilOk::new(reads, 2))
}

/// Transactions of reads and writes of any keys in any order.
pub(crate) struct Mixed {
    /// The function that writes: `w` or `append`.
    write: &'static str,
    /// Whether writes often follow a read of the same key. That reveals the order of versions where reads alone don't.
    updates: bool,
    keys: Skewed,
    length_max: u32,
    read_percent: u32,
    /// The last value of any key, or `None` if each key counts its own.
    last_value: Option<i64>,
}

impl Mixed {
    pub(crate) const SETTINGS: &[&str] = &[
        settings::TXN_LENGTH,
        settings::READ_PERCENT,
        settings::KEY_SKEW,
        settings::KEY_COUNT,
        settings::MAX_WRITES_PER_KEY,
    ];

    pub(crate) fn new(write: &'static str, updates: bool, settings: &Parameters) -> Mixed {
        Mixed {
            write,
            updates,
            keys: Skewed::new(settings),
            length_max: settings.txn_length.unwrap_or(TXN_LENGTH).max(1),
            read_percent: settings.read_percent.unwrap_or(READ_PERCENT),
            last_value: settings.max_writes_per_key.is_none().then_some(0),
        }
    }
}

impl Generator for Mixed {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        let length = rng.random_range(1..=self.length_max) as usize;
        let looks_back = rng.random_range(0..100) < OLD_KEY_READS;
        let mut parts = Vec::with_capacity(length);
        while parts.len() < length {
            if looks_back {
                parts.push(read(&self.keys.any(rng)));
                continue;
            }
            let slot = self.keys.pick(rng);
            let key = self.keys.name(slot);
            if client.only_reads() || rng.random_range(0..100) < self.read_percent {
                parts.push(read(&key));
                continue;
            }
            if self.updates && parts.len() + 1 < length && rng.random_bool(0.5) {
                parts.push(read(&key));
            }
            self.last_value = self.last_value.map(|last| last + 1);
            let of_key = self.keys.written(slot);
            let value = self.last_value.unwrap_or(of_key.into());
            parts.push(part(self.write, &key, Value::Int(value)));
        }
        Some(txn(parts))
    }

    fn update(&mut self, _event: &OpEvent) {}

    /// Two reads of every key.
    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        read_all((0..self.keys.next).map(|it| self.keys.names.of(it)), FINAL_READS)
    }
}

/// The keys in use. The first is used most, the next less by some factor, and so on.
pub(crate) struct Skewed {
    names: Names,
    /// The number of each key, and of the writes to it.
    in_use: Vec<(u64, u32)>,
    /// The cumulative weights of the keys.
    shares: Vec<f64>,
    writes_per_key: u32,
    next: u64,
}

impl Skewed {
    pub(crate) fn new(parameters: &Parameters) -> Skewed {
        let count = u64::from(parameters.key_count.unwrap_or(KEY_COUNT).max(1));
        let skew = parameters.key_skew.unwrap_or(KEY_SKEW);
        let (mut share, mut sum) = (1.0, 0.0);
        let shares = (0..count).map(|_| {
            sum += share;
            share /= skew;
            sum
        });
        Skewed {
            names: Names::new('k', parameters),
            in_use: (0..count).map(|number| (number, 0)).collect(),
            shares: shares.collect(),
            writes_per_key: parameters.max_writes_per_key.unwrap_or(WRITES_PER_KEY),
            next: count,
        }
    }

    /// The slot of a key in use.
    pub(crate) fn pick(&self, rng: &mut Random) -> usize {
        let last = self.shares.len() - 1;
        let at = rng.random_range(0.0..self.shares[last]);
        self.shares.partition_point(|&share| share <= at).min(last)
    }

    pub(crate) fn number(&self, slot: usize) -> u64 {
        self.in_use[slot].0
    }

    fn name(&self, slot: usize) -> Value {
        self.names.of(self.number(slot))
    }

    /// Draws a key that is in use, or was.
    fn any(&self, rng: &mut Random) -> Value {
        self.names.of(rng.random_range(0..self.next))
    }

    /// Counts a write, and returns how many its key has had.
    pub(crate) fn written(&mut self, slot: usize) -> u32 {
        self.in_use[slot].1 += 1;
        let (_, writes) = self.in_use[slot];
        if writes >= self.writes_per_key {
            self.in_use[slot] = (self.next, 0);
            self.next += 1;
        }
        writes
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use partita_generator::random;

    use super::*;
    use crate::Settings;

    const WRITER: Client = Client { process: 0, seat: 0 };
    const READER: Client = Client { process: 1, seat: 1 };

    /// The parts of so many transactions: function, key, value.
    fn drawn(generator: &mut Mixed, client: Client, count: usize) -> Vec<Vec<[Value; 3]>> {
        let mut rng = random(7, "operations");
        let parts = |op: Op| {
            let Value::List(parts) = op.value else {
                panic!("{op:?}")
            };
            let part = |part| match part {
                Value::List(part) => <[Value; 3]>::try_from(part).unwrap(),
                other => panic!("{other}"),
            };
            parts.into_iter().map(part).collect()
        };
        (0..count)
            .map(|_| parts(generator.next(client, &mut rng).unwrap()))
            .collect()
    }

    #[test]
    fn values_are_unique_and_keys_are_replaced() {
        let mut generator = Mixed::new("append", false, &Parameters::default());
        let mut written: BTreeMap<Value, u32> = BTreeMap::new();
        let mut values = BTreeSet::new();
        for [f, key, value] in drawn(&mut generator, WRITER, 10_000).into_iter().flatten() {
            if f == "append".into() {
                *written.entry(key).or_default() += 1;
                assert!(values.insert(value), "written twice");
            } else {
                assert_eq!((f, value), ("r".into(), Value::Null));
            }
        }
        assert!(written.len() > 100 && written.values().all(|&writes| writes <= WRITES_PER_KEY));
        assert!(
            written.values().any(|&writes| writes < WRITES_PER_KEY / 2),
            "some live long"
        );
        let reads = drawn(&mut generator, READER, 100);
        assert!(reads.iter().flatten().all(|[f, ..]| *f == "r".into()));
    }

    #[test]
    fn with_a_limit_of_writes_the_values_of_each_key_count_up_to_it() {
        let parameters = Parameters {
            key_count: Some(3),
            max_writes_per_key: Some(16),
            ..Parameters::default()
        };
        let mut written: BTreeMap<Value, i64> = BTreeMap::new();
        let steps = drawn(&mut Mixed::new("w", true, &parameters), WRITER, 2_000)
            .into_iter()
            .flatten();
        for [_, key, value] in steps.filter(|[f, ..]| *f == "w".into()) {
            let writes = written.entry(key).or_default();
            *writes += 1;
            assert!(value == Value::Int(*writes) && *writes <= 16);
            assert!(written.values().filter(|&&writes| writes < 16).count() <= 3);
        }
    }

    #[test]
    fn length_reads_and_skew_are_as_set() {
        let seen = |settings: Settings| {
            let transactions = drawn(&mut Mixed::new("w", false, &settings.into()), WRITER, 4_000);
            let lengths: BTreeSet<usize> = transactions.iter().map(Vec::len).collect();
            let parts = transactions.iter().flatten();
            let reads = parts.clone().filter(|[f, ..]| *f == "r".into()).count();
            let last = parts.filter(|[_, key, _]| *key == Value::from("k9")).count();
            (
                lengths,
                reads * 100 / transactions.iter().map(Vec::len).sum::<usize>(),
                last,
            )
        };
        let (lengths, reads, last) = seen(Settings {
            txn_length: Some(7),
            read_percent: Some(20),
            key_skew: Some(1.0),
        });
        assert_eq!(lengths, (1..=7).collect());
        assert!((20..30).contains(&reads), "{reads}");
        let (lengths, reads, rarely) = seen(Settings::default());
        assert_eq!(lengths, (1..=4).collect());
        assert!((47..58).contains(&reads), "{reads}");
        assert!(rarely * 3 < last, "{rarely} and {last}");
    }

    #[test]
    fn where_reads_tell_no_order_many_writes_follow_a_read_of_the_same_key() {
        let transactions = drawn(&mut Mixed::new("w", true, &Parameters::default()), WRITER, 4_000);
        let updates = transactions.iter().flat_map(|parts| parts.windows(2));
        let updates = updates.filter(|pair| {
            let [[f, key, _], [g, same, _]] = pair else {
                return false;
            };
            (f, g, key) == (&"r".into(), &"w".into(), same)
        });
        assert!(updates.count() > 1_000);
        assert!(transactions.iter().all(|parts| parts.len() <= 4));
    }
}
