//! Generators of client operations.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use partita_history::{EventType, OpEvent, Value};

use crate::Random;

/// An operation that a client is asked to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Op {
    /// The function: `read`, `write`, `cas`, ...
    pub f: &'static str,
    /// The object to act upon.
    pub key: Option<Value>,
    /// The argument.
    pub value: Value,
}

impl Op {
    /// An operation on an object.
    pub fn new(f: &'static str, key: Value, value: Value) -> Op {
        Op {
            f,
            key: Some(key),
            value,
        }
    }
}

/// The client that asks for an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client {
    /// The logical client.
    pub process: u64,
    /// Its index among the clients of its node, from 0. With it a workload can give every node clients of every kind.
    pub seat: u32,
}

impl Client {
    /// The seat of a client that a fault keeps from writing for now. It is odd, as that of any reader.
    pub const READING_SEAT: u32 = u32::MAX;

    /// Whether it is to read now, even in a workload that has no readers.
    pub fn must_read(self) -> bool {
        self.seat == Client::READING_SEAT
    }

    /// Whether it only reads, in workloads that have readers: every second client of a node does. A writer blocks once its
    /// node is cut off, so only a reader sees what a deposed leader still answers.
    pub fn only_reads(self) -> bool {
        self.seat % 2 == 1
    }
}

/// A source of operations. It receives every event, so it can depend on what clients saw.
///
/// Pure: the same calls with the same randomness give the same operations, in a real run and in a simulated
/// one.
pub trait Generator: Send {
    /// The next operation for `client`; none when there is nothing left to do.
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op>;

    /// An operation was invoked, or completed.
    fn update(&mut self, event: &OpEvent);

    /// The generator of the final reads, which run after all faults are healed.
    fn finally(self: Box<Self>) -> Box<dyn Generator>;

    /// Whether these are final operations that wait for the nodes to catch up. If so, every node gets a worker, each worker
    /// stays with its node, and [`poll`](Generator::poll) is called instead of [`next`](Generator::next). A generator that is
    /// never gives up is stopped long after the recovery limit. Either way the check of the history decides what is missing.
    fn polls(&self) -> bool {
        false
    }

    /// What the worker that plays `client` does next.
    fn poll(&mut self, client: Client, turn: Turn, rng: &mut Random) -> Poll {
        let _ = turn;
        self.next(client, rng).map_or(Poll::Done, Poll::Op)
    }
}

/// Where and when a worker asks a generator that [polls](Generator::polls).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Turn {
    /// The worker, from 0. It plays a new process after each unknown outcome.
    pub worker: u32,
    /// The index of its node.
    pub node: usize,
    /// The number of nodes.
    pub nodes: usize,
    /// The time since the final operations began.
    pub elapsed: Duration,
}

impl Turn {
    /// A turn with these fields.
    pub fn new(worker: u32, node: usize, nodes: usize, elapsed: Duration) -> Turn {
        Turn {
            worker,
            node,
            nodes,
            elapsed,
        }
    }
}

/// What a generator that [polls](Generator::polls) tells a worker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Poll {
    /// Perform this.
    Op(Op),
    /// Ask again after this time.
    Wait(Duration),
    /// Nothing is left for this worker.
    Done,
}

/// Repeats each operation until it has ended `ok` a given number of times.
#[derive(Clone, Debug)]
pub struct UntilOk {
    left: VecDeque<(Op, u32)>,
    /// What is being done, by process.
    begun: BTreeMap<u64, (Op, u32)>,
}

impl UntilOk {
    /// Each of these, `times` times.
    pub fn new(operations: impl IntoIterator<Item = Op>, times: u32) -> Self {
        let left = operations.into_iter().map(|op| (op, times)).collect();
        UntilOk {
            left,
            begun: BTreeMap::new(),
        }
    }
}

impl Generator for UntilOk {
    fn next(&mut self, client: Client, _rng: &mut Random) -> Option<Op> {
        let (op, times) = self.left.pop_front()?;
        self.begun.insert(client.process, (op.clone(), times));
        Some(op)
    }

    fn update(&mut self, event: &OpEvent) {
        if event.kind == EventType::Invoke {
            return;
        }
        let Some((op, times)) = self.begun.remove(&event.process) else {
            return;
        };
        let times = if event.kind == EventType::Ok {
            times - 1
        } else {
            times
        };
        if times > 0 {
            self.left.push_back((op, times));
        }
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random;

    #[test]
    fn operations_are_retried_until_they_succeed_often_enough() {
        let op = |key: &str| Op {
            f: "read",
            key: Some(key.into()),
            value: Value::Null,
        };
        let mut generator = UntilOk::new([op("a"), op("b")], 2);
        let mut rng = random(1, "operations");
        let mut ok = BTreeMap::new();
        for process in 0.. {
            let Some(op) = generator.next(Client { process, seat: 0 }, &mut rng) else {
                break;
            };
            // Every third one fails.
            let kind = if process % 3 == 0 {
                EventType::Info
            } else {
                EventType::Ok
            };
            if kind == EventType::Ok {
                *ok.entry(op.key.clone().unwrap()).or_insert(0) += 1;
            }
            let event = |kind| OpEvent {
                index: 0,
                time: 0,
                process,
                kind,
                f: op.f.into(),
                key: op.key.clone(),
                value: Value::Null,
                observed: None,
                node: None,
                error: None,
            };
            generator.update(&event(EventType::Invoke));
            generator.update(&event(kind));
        }
        assert_eq!(ok, BTreeMap::from([("a".into(), 2), ("b".into(), 2)]));
    }
}
