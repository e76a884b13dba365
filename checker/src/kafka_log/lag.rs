//! How far polls were behind what was known to be in the log.

use std::collections::BTreeMap;

use partita_history::{Outcome, Value};

use super::index::{Index, Key, Offset, by_key};

/// How far a poll was behind on a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lag<'h> {
    /// When the poll began, in nanoseconds.
    pub(super) time: u64,
    /// Its client.
    pub(super) process: u64,
    /// The key.
    pub(super) key: &'h Value,
    /// For how many nanoseconds an offset beyond all that the client has polled had been known by then.
    pub(super) lag: u64,
}

#[derive(Default)]
struct Consumer {
    /// The highest offset that it has polled of each of its keys, and since which poll that is so.
    positions: BTreeMap<Key, (Option<Offset>, usize)>,
    polls: usize,
    last_poll_at: u64,
}

/// While a position stays, its lag only grows. So it is measured once, when it changes, and not for every key in every poll.
pub(super) fn worst<'h>(index: &Index<'h>) -> Option<Lag<'h>> {
    let known = known_from(index);
    let mut worst: Option<Lag<'h>> = None;
    let mut measure = |process, consumer: &Consumer, key: Key, (offset, since): (Option<Offset>, usize)| {
        let next = index.after(key, offset).filter(|_| consumer.polls > since);
        let time = consumer.last_poll_at;
        let lag = next.map_or(0, |(rank, _)| time.saturating_sub(known[rank as usize]));
        if lag > worst.as_ref().map_or(0, |worst| worst.lag) {
            let key = index.keys[key as usize];
            worst = Some(Lag {
                time,
                process,
                key,
                lag,
            });
        }
    };
    let mut consumers: BTreeMap<u64, Consumer> = BTreeMap::new();
    for (id, operation) in index
        .history
        .operations()
        .enumerate()
        .filter(|(_, it)| it.outcome == Outcome::Ok)
    {
        let consumer = consumers.entry(operation.process).or_default();
        if let Some(assignment) = index.assignments.get(&id) {
            let before = std::mem::take(&mut consumer.positions);
            for (&key, &position) in &before {
                measure(operation.process, consumer, key, position);
            }
            // Which keys a subscriber has shows only in its polls.
            for key in assignment.keys.iter().filter(|_| operation.f == "assign") {
                let kept = before.get(key).filter(|_| !assignment.seeks_to_beginning);
                consumer
                    .positions
                    .insert(*key, (kept.and_then(|it| it.0), consumer.polls));
            }
        } else if index.has_poll[id] {
            for records in by_key(index.polled(id)) {
                let (key, highest) = (records[0].key, records.iter().filter_map(|it| it.offset).max());
                let before = consumer.positions.get(&key).copied();
                if let Some(before) = before {
                    measure(operation.process, consumer, key, before);
                }
                consumer
                    .positions
                    .insert(key, (highest.max(before.and_then(|it| it.0)), consumer.polls));
            }
            consumer.polls += 1;
            consumer.last_poll_at = operation.invoked.time;
        }
    }
    for (&process, consumer) in &consumers {
        for (&key, &position) in &consumer.positions {
            measure(process, consumer, key, position);
        }
    }
    worst
}

/// For each rank, when it or a later one of its key was first known to exist.
fn known_from(index: &Index<'_>) -> Vec<u64> {
    let mut known = vec![u64::MAX; index.slots.len()];
    for (id, operation) in index.history.operations().enumerate() {
        let Some(end) = operation.completed else { continue };
        let records = index.sent(id).iter().chain(index.polled(id));
        for rank in records.filter_map(|record| record.offset.and(record.rank)) {
            known[rank as usize] = known[rank as usize].min(end.time);
        }
    }
    for rank in (1..known.len()).rev() {
        if index.at(rank as u32).key == index.at(rank as u32 - 1).key {
            known[rank - 1] = known[rank - 1].min(known[rank]);
        }
    }
    known
}
