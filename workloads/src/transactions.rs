//! What the transactional workloads share: micro-operations, and a skewed choice of keys.
//!
//! Anomalies need conflicts, so few keys are in use at a time. Each is replaced after a number of writes, so that reads stay
//! short. With the skew, hot keys are replaced soon, while cold ones outlive every fault.

use partita_generator::{Client, Generator, Op, Random, UntilOk};
use partita_history::{OpEvent, Value};
use rand::RngExt;

use crate::Settings;

/// Keys in use at a time.
const KEYS: usize = 10;
/// After this many writes, a key is replaced.
const WRITES_PER_KEY: u32 = 64;
/// The percentage of transactions that read old keys. A lost write, or one that only one node has, may show only when that node
/// leads.
const OLD_KEY_READS: u32 = 5;
/// Keys that a final transaction reads.
const FINAL_READS: usize = 10;

/// The defaults of the settings.
const TXN_LENGTH: u32 = 4;
const READ_PERCENT: u32 = 50;
const KEY_SKEW: f64 = 2.0;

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
    last_value: i64,
}

impl Mixed {
    pub(crate) fn new(write: &'static str, updates: bool, settings: &Settings) -> Mixed {
        Mixed {
            write,
            updates,
            keys: Skewed::new(settings.key_skew.unwrap_or(KEY_SKEW)),
            length_max: settings.txn_length.unwrap_or(TXN_LENGTH).max(1),
            read_percent: settings.read_percent.unwrap_or(READ_PERCENT),
            last_value: 0,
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
            self.last_value += 1;
            parts.push(part(self.write, &key, Value::Int(self.last_value)));
            self.keys.written(slot);
        }
        Some(txn(parts))
    }

    fn update(&mut self, _event: &OpEvent) {}

    /// Two reads of every key.
    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        read_all((0..self.keys.next).map(name), FINAL_READS)
    }
}

/// The keys in use. The first is used most, the next less by some factor, and so on.
struct Skewed {
    /// The number of each key, and of the writes to it.
    in_use: [(u64, u32); KEYS],
    /// The cumulative weights of the keys.
    shares: [f64; KEYS],
    next: u64,
}

fn name(number: u64) -> Value {
    Value::Str(format!("k{number}"))
}

impl Skewed {
    fn new(skew: f64) -> Skewed {
        let (mut share, mut sum) = (1.0, 0.0);
        let shares = [(); KEYS].map(|()| {
            sum += share;
            share /= skew;
            sum
        });
        let mut next = 0;
        let in_use = [(); KEYS].map(|()| {
            next += 1;
            (next - 1, 0)
        });
        Skewed { in_use, shares, next }
    }

    fn pick(&self, rng: &mut Random) -> usize {
        let at = rng.random_range(0.0..self.shares[KEYS - 1]);
        self.shares.partition_point(|&share| share <= at).min(KEYS - 1)
    }

    fn name(&self, slot: usize) -> Value {
        name(self.in_use[slot].0)
    }

    /// One that is in use, or was.
    fn any(&self, rng: &mut Random) -> Value {
        name(rng.random_range(0..self.next))
    }

    fn written(&mut self, slot: usize) {
        let (_, writes) = &mut self.in_use[slot];
        *writes += 1;
        if *writes == WRITES_PER_KEY {
            self.in_use[slot] = (self.next, 0);
            self.next += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use partita_generator::random;

    use super::*;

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
        let mut generator = Mixed::new("append", false, &Settings::default());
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
    fn length_reads_and_skew_are_as_set() {
        let seen = |settings: Settings| {
            let transactions = drawn(&mut Mixed::new("w", false, &settings), WRITER, 4_000);
            let lengths: BTreeSet<usize> = transactions.iter().map(Vec::len).collect();
            let parts = transactions.iter().flatten();
            let reads = parts.clone().filter(|[f, ..]| *f == "r".into()).count();
            let last = parts.filter(|[_, key, _]| *key == name(9)).count();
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
        let transactions = drawn(&mut Mixed::new("w", true, &Settings::default()), WRITER, 4_000);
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
