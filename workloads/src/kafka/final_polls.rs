//! The final polls: at every node, a client reads each key from its beginning to the highest offset known.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use partita_generator::{Client, Generator, Op, Poll, Random, Turn};
use partita_history::{EventType, OpEvent, Value};

use super::{name, offsets, op, poll_step};

/// Keys that are polled together, at first. A node may ask a service about each in turn, and must answer in time.
const BATCH: usize = 32;
/// An operation that fails after so long may have had too many keys.
const SLOW_NS: u64 = 900_000_000;
/// How long a node may make no progress before its keys are given up. Maelstrom waits as long.
const PATIENCE: Duration = Duration::from_secs(10);
/// How long a node may make no progress after it has used up [`PATIENCE`] once.
const LITTLE_PATIENCE: Duration = Duration::from_secs(1);
/// The pause after an operation that brought nothing.
const PAUSE: Duration = Duration::from_millis(100);

/// A key and its highest offset.
type End = (u64, i64);

pub(super) struct FinalPolls {
    ends: Vec<End>,
    /// By node.
    readers: BTreeMap<usize, Reader>,
}

#[derive(Default)]
struct Reader {
    process: u64,
    /// The keys whose end it has not reached. The first `assigned` are being polled.
    left: VecDeque<End>,
    assigned: usize,
    batch: usize,
    /// The highest offset that it has polled of each key.
    reached: BTreeMap<u64, i64>,
    began_ns: u64,
    has_progressed: bool,
    must_pause: bool,
    progressed_at: Duration,
    has_given_up: bool,
}

impl FinalPolls {
    pub(super) fn new(ends: Vec<End>) -> FinalPolls {
        let readers = BTreeMap::new();
        FinalPolls { ends, readers }
    }
}

impl Generator for FinalPolls {
    fn polls(&self) -> bool {
        true
    }

    fn poll(&mut self, client: Client, turn: Turn, _: &mut Random) -> Poll {
        if client.seat > 0 {
            return Poll::Done;
        }
        let reader = self.readers.entry(turn.node).or_insert_with(|| {
            // Nodes begin at different keys, so that all are polled somewhere even if time runs out.
            let mut left = VecDeque::from(self.ends.clone());
            left.rotate_left(self.ends.len() * turn.node / turn.nodes);
            Reader {
                left,
                batch: BATCH,
                ..Reader::default()
            }
        });
        reader.process = client.process;
        reader.next(turn.elapsed)
    }

    fn next(&mut self, _: Client, _: &mut Random) -> Option<Op> {
        None
    }

    fn update(&mut self, event: &OpEvent) {
        if let Some(reader) = self.readers.values_mut().find(|it| it.process == event.process) {
            reader.update(event);
        }
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        self
    }
}

impl Reader {
    fn next(&mut self, now: Duration) -> Poll {
        if std::mem::take(&mut self.must_pause) {
            return Poll::Wait(PAUSE);
        }
        if std::mem::take(&mut self.has_progressed) {
            self.progressed_at = now;
        }
        if now - self.progressed_at
            > if self.has_given_up {
                LITTLE_PATIENCE
            } else {
                PATIENCE
            }
        {
            // After an error nothing is assigned, and only the first key is taken for the cause.
            self.left.drain(..self.assigned.max(1).min(self.left.len()));
            (self.assigned, self.progressed_at, self.has_given_up) = (0, now, true);
        }
        if self.assigned > 0 {
            return Poll::Op(op("poll", Value::List(vec![poll_step()])));
        }
        if self.left.is_empty() {
            return Poll::Done;
        }
        self.assigned = self.batch.min(self.left.len());
        let keys = self.left.iter().take(self.assigned).map(|&(key, _)| name(key));
        let members = [
            ("keys", Value::List(keys.collect())),
            ("seek-to-beginning", true.into()),
        ];
        Poll::Op(op(
            "assign",
            Value::map(members.map(|(name, value)| (name.into(), value))),
        ))
    }

    fn update(&mut self, event: &OpEvent) {
        match event.kind {
            EventType::Invoke => self.began_ns = event.time,
            EventType::Ok if event.f == "assign" => {}
            EventType::Ok => {
                offsets(&event.value, |key, offset, _| {
                    if self.reached.get(&key) < Some(&offset) {
                        self.reached.insert(key, offset);
                        self.has_progressed = true;
                    }
                });
                let mut batch: Vec<End> = self.left.drain(..self.assigned).collect();
                batch.retain(|(key, end)| self.reached.get(key) < Some(end));
                self.has_progressed |= batch.len() < self.assigned;
                self.assigned = batch.len();
                batch.into_iter().rev().for_each(|end| self.left.push_front(end));
                self.must_pause = !self.has_progressed;
            }
            EventType::Fail | EventType::Info => {
                if event.time - self.began_ns > SLOW_NS && self.batch > 1 {
                    (self.batch, self.has_progressed) = (self.batch.div_ceil(6), true);
                }
                (self.assigned, self.must_pause) = (0, true);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use partita_generator::random;

    use super::*;

    /// Polls 100 keys with offsets up to 2 at a node that returns a message of each key at a time, up to `end(key, time)`, and
    /// times out on more than `keys_max` keys. Returns the highest offset polled of each key, and the seconds it took.
    fn polled(keys_max: usize, end: impl Fn(u64, Duration) -> i64) -> (BTreeMap<u64, i64>, u64) {
        let mut generator = FinalPolls::new((0..100).map(|key| (key, 2)).collect());
        let (mut now, mut process) = (Duration::ZERO, 0);
        let (mut positions, mut highest) = (BTreeMap::<u64, i64>::new(), BTreeMap::new());
        loop {
            assert!(now.as_secs() < 100, "it does not end");
            let op = match generator.poll(
                Client { process, seat: 0 },
                Turn::new(1, 1, 2, now),
                &mut random(0, ""),
            ) {
                Poll::Op(op) => op,
                Poll::Done => return (highest, now.as_secs()),
                Poll::Wait(time) => {
                    now += time;
                    continue;
                }
            };
            let mut event = OpEvent::new(process, EventType::Invoke, op.f, op.value);
            event.time = now.as_nanos() as u64;
            generator.update(&event);
            event.kind = EventType::Ok;
            if let Value::Map(members) = &event.value {
                let keys = members.entries()[0].1.items().iter();
                positions = keys.map(|key| (key.to_string().parse().unwrap(), 0)).collect();
            } else if positions.len() > keys_max {
                (event.kind, process, now) = (EventType::Info, process + 1, now + Duration::from_secs(5));
                positions.clear();
            } else {
                let due = positions
                    .iter_mut()
                    .filter(|(key, next)| **next <= end(**key, now));
                let messages = due.map(|(&key, next)| {
                    highest.insert(key, *next);
                    *next += 1;
                    (
                        name(key),
                        Value::List(vec![Value::pair((*next - 1).into(), 7.into())]),
                    )
                });
                event.value = Value::List(vec![Value::pair("poll".into(), Value::map(messages))]);
            }
            event.time = now.as_nanos() as u64;
            generator.update(&event);
        }
    }

    #[test]
    fn every_key_is_polled_to_its_end_at_a_node_that_is_late_or_slow() {
        let all: BTreeMap<u64, i64> = (0..100).map(|key| (key, 2)).collect();
        assert_eq!(polled(100, |_, _| 2), (all.clone(), 0));
        assert_eq!(polled(100, |_, now| now.as_secs() as i64 / 4), (all.clone(), 8));
        assert_eq!(polled(1, |_, _| 2), (all, 10));
    }

    #[test]
    fn a_key_that_never_reaches_its_end_is_given_up_and_the_others_are_polled() {
        let end = |key| if key % 40 == 0 { 1 } else { 2 };
        let expected = (0..100).map(|key| (key, end(key))).collect();
        assert_eq!(polled(100, |key, _| end(key)), (expected, 12));
    }
}
