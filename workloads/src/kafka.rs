//! The workloads `kafka` and `kafka-txn`: clients send messages to logs, and poll the logs assigned to them.
//!
//! The mix is that of Jepsen's Kafka tests, so that figures can be compared. Only a new client differs: it begins with an
//! assignment, where Jepsen's polls nothing for a while.

mod final_polls;

use std::collections::{BTreeMap, BTreeSet};

use partita_generator::{Client, Generator, Op, Random};
use partita_history::{EventType, OpEvent, Value, object};
use rand::RngExt;

use self::final_polls::FinalPolls;
use crate::builtin_definition::Builtin;
use crate::settings::{KEY_COUNT, KEY_SKEW, MAX_WRITES_PER_KEY, Parameters, READ_PERCENT};
use crate::transactions::{Mixed, Skewed, part};

pub(crate) const KAFKA: Builtin = Builtin {
    name: "kafka",
    summary: "sends to logs in Kafka's style, and polls: every message keeps its offset, and is polled in order",
    object: object::LOG,
    functions: Some(&["send", "poll", "assign"]),
    model: "kafka-log",
    remembers: false,
    settings: &[READ_PERCENT, KEY_SKEW, KEY_COUNT, MAX_WRITES_PER_KEY],
    generator: |parameters| Box::new(Operations::new(parameters, None)),
};

pub(crate) const KAFKA_TXN: Builtin = Builtin {
    name: "kafka-txn",
    summary: "the same with sends and polls in transactions: also finds aborted reads and cycles",
    functions: Some(&["txn", "poll", "assign"]),
    settings: Mixed::SETTINGS,
    generator: |parameters| {
        Box::new(Operations::new(
            parameters,
            Some(parameters.txn_length.unwrap_or(4).max(1)),
        ))
    },
    ..KAFKA
};

/// One operation in so many is an assignment.
const ASSIGN_ONE_IN: u32 = 64;
/// One assignment in so many adds keys with messages that nobody has polled,
const CATCH_UP_ONE_IN: u32 = 3;
/// but no more than so many, as a node may ask a service about each in turn.
const CATCH_UP_KEYS_MAX: usize = 64;
/// The longest life of a client.
const LIFE_NS_MAX: u64 = 60_000_000_000;

/// Keys are numbers as text: nodes for Maelstrom may rely on that, and the members of a JSON object need names.
fn name(key: u64) -> Value {
    Value::Str(key.to_string())
}

fn op(f: &'static str, value: Value) -> Op {
    Op { f, key: None, value }
}

fn poll_step() -> Value {
    Value::List(vec!["poll".into()])
}

/// Calls `found` with the key and the offset of each message in a result, and with whether it was polled.
fn offsets(result: &Value, mut found: impl FnMut(u64, i64, bool)) {
    let mut pair = |key: &Value, pair: &Value, is_polled| {
        if let (Value::Str(key), Some((Value::Int(offset), _))) = (key, pair.as_pair())
            && let Ok(key) = key.parse()
        {
            found(key, *offset, is_polled);
        }
    };
    for step in result.items() {
        match step.items() {
            [_, key, sent] => pair(key, sent, false),
            [_, Value::Map(polled)] => {
                for (key, pairs) in polled.entries() {
                    pairs.items().iter().for_each(|polled| pair(key, polled, true));
                }
            }
            _ => {}
        }
    }
}

/// The highest offsets of a key.
#[derive(Default)]
struct Offsets {
    sent: Option<i64>,
    polled: Option<i64>,
}

struct Operations {
    keys: Skewed,
    /// None without transactions.
    txn_length: Option<u32>,
    poll_percent: u32,
    /// The last value of any key, or `None` if each key counts its own.
    last_value: Option<i64>,
    /// Every key that anything was sent to.
    offsets: BTreeMap<u64, Offsets>,
    /// The keys that were not polled to their end.
    behind: BTreeSet<u64>,
    /// When each client crashes.
    crashes: BTreeMap<u64, u64>,
    /// The clients that have an assignment.
    assigned: BTreeSet<u64>,
    now: u64,
}

impl Operations {
    fn new(parameters: &Parameters, txn_length: Option<u32>) -> Operations {
        Operations {
            keys: Skewed::new(parameters),
            txn_length,
            poll_percent: parameters.read_percent.unwrap_or(50),
            last_value: parameters.max_writes_per_key.is_none().then_some(0),
            offsets: BTreeMap::new(),
            behind: BTreeSet::new(),
            crashes: BTreeMap::new(),
            assigned: BTreeSet::new(),
            now: 0,
        }
    }

    fn step(&mut self, rng: &mut Random) -> Value {
        if rng.random_range(0..100) < self.poll_percent {
            return poll_step();
        }
        let slot = self.keys.pick(rng);
        let key = self.keys.number(slot);
        self.offsets.entry(key).or_default();
        self.last_value = self.last_value.map(|last| last + 1);
        let of_key = self.keys.written(slot);
        part(
            "send",
            &name(key),
            self.last_value.unwrap_or(of_key.into()).into(),
        )
    }
}

impl Generator for Operations {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        let crash = self.crashes.entry(client.process);
        if *crash.or_insert_with(|| self.now + rng.random_range(0..LIFE_NS_MAX)) < self.now {
            return Some(op(object::CRASH, Value::Null));
        }
        let length = rng.random_range(1..=self.txn_length.unwrap_or(1));
        if !self.assigned.contains(&client.process) || rng.random_ratio(1, ASSIGN_ONE_IN) {
            let mut keys: BTreeSet<u64> = (0..length)
                .map(|_| self.keys.number(self.keys.pick(rng)))
                .collect();
            if rng.random_ratio(1, CATCH_UP_ONE_IN) {
                keys.extend(self.behind.iter().rev().take(CATCH_UP_KEYS_MAX));
            }
            return Some(op("assign", Value::List(keys.into_iter().map(name).collect())));
        }
        let steps: Vec<Value> = (0..length).map(|_| self.step(rng)).collect();
        let f = match self.txn_length {
            _ if steps == [poll_step()] => "poll",
            Some(_) => "txn",
            None => "send",
        };
        Some(op(f, Value::List(steps)))
    }

    fn update(&mut self, event: &OpEvent) {
        self.now = event.time;
        match event.kind {
            EventType::Info => {
                self.crashes.remove(&event.process);
                self.assigned.remove(&event.process);
            }
            // Also after a refusal, or a node that refuses all would get nothing else.
            EventType::Ok | EventType::Fail if event.f == "assign" => {
                self.assigned.insert(event.process);
            }
            EventType::Ok => offsets(&event.value, |key, offset, is_polled| {
                let Some(Offsets { sent, polled }) = self.offsets.get_mut(&key) else {
                    return;
                };
                let highest = if is_polled { &mut *polled } else { &mut *sent };
                *highest = Some(offset).max(*highest);
                match polled < sent {
                    true => self.behind.insert(key),
                    false => self.behind.remove(&key),
                };
            }),
            EventType::Invoke | EventType::Fail => {}
        }
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        // A node may refuse a poll of a key that has no message.
        let ends = self
            .offsets
            .iter()
            .filter_map(|(&key, it)| Some((key, it.sent.max(it.polled)?)));
        Box::new(FinalPolls::new(ends.collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Workload;

    /// Messages per operation depend on this. Until Jepsen 0.3.5, and so in Maelstrom 0.2.3, it was one in 8.
    #[test]
    fn one_operation_in_64_is_an_assignment() {
        let (mut generator, mut rng) = (KAFKA.generator(), partita_generator::random(1, "operations"));
        generator.update(&OpEvent::new(0, EventType::Ok, "assign", Value::Null));
        let all = (0..32_000).filter_map(|_| generator.next(Client { process: 0, seat: 0 }, &mut rng));
        assert!((430..570).contains(&all.filter(|op| op.f == "assign").count()));
    }
}
