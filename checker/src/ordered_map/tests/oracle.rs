//! Tries every order of the calls, and all that each crash may lose.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::ordered_map::{BYPASS_LOG, RESTART};
use partita_history::{Operation, Outcome, Value};
use rand::RngExt;

use crate::ordered_map::steps::Durability::{self, Acknowledged, Full};

/// The store in the plainest form, which shares nothing with the check.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Content {
    spaces: BTreeSet<Value>,
    entries: BTreeMap<(Value, Value), Value>,
}

#[derive(Clone, Default)]
pub(super) struct Store {
    content: Content,
    /// The writes since the last sync.
    unsynced: Vec<Write>,
    snapshots: BTreeMap<Value, Content>,
}

#[derive(Clone)]
struct Write {
    before: Content,
    f: String,
    argument: Value,
    is_durable: bool,
}

impl Store {
    /// The result; `None` if the call is not possible now.
    pub(super) fn perform(&mut self, f: &str, argument: &Value) -> Option<Value> {
        let [space, key, value, from, to] =
            ["space", "key", "value", "from", "to"].map(|it| argument.member(it));
        let is_within = |place: &(Value, Value)| {
            place.0 == *space && (from.is_null() || (*from <= place.1 && place.1 < *to))
        };
        let read = match f {
            "snapshot-get" | "snapshot-scan" => self.snapshots.get(argument.member("snapshot"))?,
            _ => &self.content,
        };
        let entries = read.entries.iter().filter(|(place, _)| is_within(place));
        let entries = entries.map(|(place, value)| Value::pair(place.1.clone(), value.clone()));
        let mut after = self.content.clone();
        let mut set = |space: &Value, key: &Value, value: &Value| match value {
            Value::Null => drop(after.entries.remove(&(space.clone(), key.clone()))),
            _ => drop(after.entries.insert((space.clone(), key.clone()), value.clone())),
        };
        match f {
            "get" | "snapshot-get" => {
                return Some(
                    read.entries
                        .get(&(space.clone(), key.clone()))
                        .cloned()
                        .unwrap_or_default(),
                );
            }
            "scan" | "range" | "snapshot-scan" => return Some(Value::List(entries.collect())),
            "reverse-range" => return Some(Value::List(entries.rev().collect())),
            "spaces" => return Some(Value::List(read.spaces.iter().cloned().collect())),
            "put" | "delete" => set(space, key, value),
            "batch" | "load" => value
                .items()
                .iter()
                .for_each(|it| set(space, &it.items()[0], &it.items()[1])),
            "multi-batch" => {
                (value.items().iter().map(Value::items)).for_each(|it| set(&it[0], &it[1], &it[2]))
            }
            "delete-range" | "clear" => after.entries.retain(|place, _| !is_within(place)),
            "create-space" => drop(after.spaces.insert(space.clone())),
            "drop-space" => {
                after.entries.retain(|place, _| !is_within(place));
                after.spaces.remove(space);
            }
            _ => {
                match f {
                    "snapshot" => drop(self.snapshots.insert(argument.member("snapshot").clone(), after)),
                    "sync" => self.unsynced.clear(),
                    _ => {}
                }
                return Some(Value::Null);
            }
        }
        self.unsynced.push(Write {
            before: std::mem::replace(&mut self.content, after),
            f: f.to_owned(),
            argument: argument.clone(),
            is_durable: false,
        });
        Some(Value::Null)
    }

    /// Draws one of the states that [`Store::crashed`] lists, since they are too many to list after a long log.
    pub(super) fn crash(&mut self, restart: &Value, rng: &mut impl RngExt) {
        let undone = self.unsynced.split_off(rng.random_range(0..=self.unsynced.len()));
        if let Some(first) = undone.first() {
            self.content = first.before.clone();
        }
        for write in undone
            .iter()
            .filter(|it| bypasses(restart, &it.f) && rng.random())
        {
            self.perform(&write.f, &write.argument);
        }
    }

    /// All that a crash may leave: the writes up to any one, and any of the later ones that bypass the log.
    pub(super) fn crashed(&self, restart: &Value) -> Vec<Store> {
        let mut all = Vec::new();
        for (at, write) in self.unsynced.iter().enumerate() {
            all.push(Store {
                content: write.before.clone(),
                unsynced: self.unsynced[..at].to_vec(),
                ..self.clone()
            });
            let kept = all.iter().filter(|_| bypasses(restart, &write.f)).map(|store| {
                let mut store = store.clone();
                store.perform(&write.f, &write.argument);
                store.unsynced.last_mut().unwrap().is_durable = write.is_durable;
                store
            });
            let kept = Vec::from_iter(kept);
            all.retain(|_| !write.is_durable);
            all.extend(kept);
        }
        all.push(self.clone());
        all
    }
}

fn bypasses(restart: &Value, f: &str) -> bool {
    match restart.get(BYPASS_LOG) {
        Some(calls) => calls.items().contains(&f.into()),
        None => ["load", "create-space", "drop-space"].contains(&f),
    }
}

/// A call that failed says nothing, and neither does a read in a snapshot that a restart may have ended.
pub(super) fn counts(all: &[Operation<'_>], call: &Operation<'_>) -> bool {
    let taken = all
        .iter()
        .find(|it| it.f == "snapshot" && call.f.starts_with("snapshot-"));
    let span = taken
        .zip(call.completed)
        .map(|(taken, end)| taken.invoked.position..end.position);
    let mut restarts = all.iter().filter(|it| ["restart", "reopen"].contains(&it.f));
    call.outcome != Outcome::Fail
        && !span.is_some_and(|span| restarts.any(|it| span.contains(&it.invoked.position)))
}

pub(super) fn is_valid(all: &[Operation<'_>], calls: &[usize], durability: Durability) -> bool {
    has_order(all, calls, &Store::default(), durability)
}

/// Whether the calls that are `left` have an order that begins with this store.
fn has_order(all: &[Operation<'_>], left: &[usize], store: &Store, durability: Durability) -> bool {
    let deadline = |it: &Operation<'_>| {
        let restarts = all.iter().filter(|restart| {
            let is_later = it
                .completed
                .is_some_and(|end| end.position < restart.invoked.position);
            ["restart", "reopen"].contains(&restart.f) && is_later
        });
        (it.deadline()).or(restarts.filter_map(Operation::deadline).min())
    };
    left.iter().all(|&id| all[id].outcome != Outcome::Ok)
        || left.iter().any(|&id| {
            let next = &all[id];
            let is_over =
                |other: &usize| deadline(&all[*other]).is_some_and(|end| end < next.invoked.position);
            if left
                .iter()
                .any(|other| is_over(other) && all[*other].outcome == Outcome::Ok)
            {
                return false;
            }
            let rest = Vec::from_iter(
                left.iter()
                    .copied()
                    .filter(|other| *other != id && !is_over(other)),
            );
            if next.f == RESTART && durability != Full {
                return (store.crashed(next.input).iter())
                    .any(|store| has_order(all, &rest, store, durability));
            }
            let mut after = store.clone();
            let result = after.perform(next.f, next.input);
            if durability == Acknowledged
                && next.outcome == Outcome::Ok
                && after.unsynced.len() > store.unsynced.len()
            {
                let value = next.input.member("value");
                let stores = next.f == "put"
                    || value
                        .items()
                        .iter()
                        .any(|it| !it.items().last().unwrap().is_null());
                if !stores && after.content == store.content {
                    after.unsynced.pop();
                } else if all.iter().any(|it| it.f == RESTART && bypasses(it.input, next.f)) {
                    after.unsynced.last_mut().unwrap().is_durable = true;
                } else {
                    after.unsynced.clear();
                }
            }
            result.is_some_and(|result| next.outcome != Outcome::Ok || result == *next.output)
                && has_order(all, &rest, &after, durability)
        })
}
