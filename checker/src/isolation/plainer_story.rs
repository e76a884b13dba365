//! Adds the simpler thing that the history shows behind an anomaly of transactions: a write that was read and then gone after
//! a fault, or an append that took effect twice. The anomaly keeps its name and its proof, since those decide the levels.

use std::collections::BTreeSet;

use partita_history::{FaultEvent, FaultOutcome, FaultPhase, History, MicroOp, OpId, Outcome, Value, clock};
use partita_transactions::{AnomalyKind as Kind, Initial};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::prose::{Clock, client_via, list_first, took_effect};
use crate::unreadable_results::shown;
use crate::verdict::{Anomaly, AnomalyKind};

const VANISHED: &str = "Vanished write: a transaction read a write that later ones no longer found.";
/// So many transactions of an anomaly are looked at, and so many of the last elements of each list that they read.
const TRANSACTIONS_MAX: usize = 16;
const ELEMENTS_MAX: usize = 4;
const FAULTS_MAX: usize = 3;

pub(super) fn add_to(anomalies: &mut [Anomaly], history: &History, initial: &Initial) {
    let is_duplicate = |it: &Anomaly| it.kind() == AnomalyKind::Isolation(Kind::DuplicateElements);
    let wanted = |it: &&mut Anomaly| is_duplicate(it) || !history.faults.is_empty();
    let anomalies = Vec::from_iter(anomalies.iter_mut().filter(wanted));
    if anomalies.is_empty() {
        return;
    }
    let keys = Keys::of(history, anomalies.iter().flat_map(|it| first_steps(history, it)));
    for anomaly in anomalies {
        if is_duplicate(anomaly) {
            anomaly.story += &keys.appended_twice(anomaly, initial).unwrap_or_default();
        } else if let Some(story) = keys.vanished(anomaly) {
            let proof = anomaly
                .story
                .strip_prefix(&anomaly.gloss)
                .unwrap_or(&anomaly.story);
            anomaly.story = format!(
                "{story} The {} itself is this. {}",
                anomaly.name,
                proof.trim_start()
            );
            VANISHED.clone_into(&mut anomaly.gloss);
        }
    }
}

/// What a transaction has read, and tried to write.
fn steps(history: &History, id: OpId) -> impl Iterator<Item = MicroOp<'_>> {
    let row = history.row(id);
    let answered = row.output_micro_ops().filter(|_| row.outcome() == Outcome::Ok);
    let has_reads = answered.is_some();
    let steps = answered.or_else(|| row.input_micro_ops()).into_iter().flatten();
    steps.filter(move |step| has_reads || !step.is_read())
}

fn first_steps<'h>(history: &'h History, anomaly: &Anomaly) -> impl Iterator<Item = MicroOp<'h>> {
    let first = anomaly.operations.iter().take(TRANSACTIONS_MAX);
    first.flat_map(move |&id| steps(history, id))
}

#[derive(Default)]
struct Key<'h> {
    /// In the order of their invocations.
    reads: Vec<(OpId, MicroOp<'h>)>,
    /// None for a value that was tried more than once, and for a delete: a read of null does not name its source.
    writers: FxHashMap<&'h Value, Option<OpId>>,
}

impl Key<'_> {
    fn writer(&self, value: &Value) -> Option<OpId> {
        *self.writers.get(value)?
    }
}

/// All that was done to the keys of the anomalies.
struct Keys<'h> {
    history: &'h History,
    clock: Clock,
    by_number: FxHashMap<u32, Key<'h>>,
}

impl<'h> Keys<'h> {
    fn of(history: &'h History, wanted: impl Iterator<Item = MicroOp<'h>>) -> Keys<'h> {
        let mut by_number = FxHashMap::from_iter(wanted.map(|it| (it.key_number(), Key::default())));
        for id in 0..history.len() {
            for step in steps(history, id) {
                match (by_number.get_mut(&step.key_number()), step.written()) {
                    (None, _) => {}
                    (Some(key), None) => key.reads.push((id, step)),
                    (Some(key), Some(value)) => {
                        key.writers
                            .entry(value)
                            .and_modify(|it| *it = None)
                            .or_insert((step.is_append() || !value.is_null()).then_some(id));
                    }
                }
            }
        }
        Keys {
            history,
            clock: Clock::new(history),
            by_number,
        }
    }

    fn precedes(&self, first: OpId, second: OpId) -> bool {
        let end = self.history.row(first).deadline();
        end.is_some_and(|end| end < self.history.row(second).invoked().position)
    }

    /// `T17 of client 3 (via n1)`
    fn who(&self, id: OpId) -> String {
        let operation = self.history.operation(id);
        let name = self.history.process_name(operation.process);
        format!(
            "T{id} of {}",
            name.map_or_else(|| client_via(operation), str::to_owned)
        )
    }

    fn appended_twice(&self, anomaly: &Anomaly, initial: &Initial) -> Option<String> {
        let (reader, name) = (*anomaly.operations.first()?, anomaly.key.as_ref()?);
        let at_first = initial
            .each
            .get(name)
            .or(initial.all.as_ref())
            .map_or(&[][..], Value::items);
        let mut reads = steps(self.history, reader).filter(|it| it.is_read() && it.key() == name);
        reads.find_map(|read| {
            let (key, mut seen) = (&self.by_number[&read.key_number()], FxHashSet::default());
            let element = read
                .elements()?
                .iter()
                .find(|it| !seen.insert(*it) && !at_first.contains(it))?;
            let writer = key.writer(element).filter(|&it| !self.precedes(reader, it))?;
            Some(format!(
                " So {}: the append of {} in {}, {}.",
                took_effect(read.elements()?.iter().filter(|it| *it == element).count()),
                shown(element),
                self.who(writer),
                self.clock.course(self.history.operation(writer))
            ))
        })
    }

    /// Looks among the writes that the transactions of the anomaly have made or read.
    fn vanished(&self, anomaly: &Anomaly) -> Option<String> {
        let mut writers = BTreeSet::new();
        for step in first_steps(self.history, anomaly) {
            let key = &self.by_number[&step.key_number()];
            match step.elements() {
                Some(list) => writers.extend(
                    list.iter()
                        .rev()
                        .take(ELEMENTS_MAX)
                        .filter_map(|it| key.writer(it)),
                ),
                None => writers.extend(key.writer(&step.value())),
            }
        }
        writers
            .into_iter()
            .find_map(|writer| self.vanished_write(anomaly, writer))
    }

    fn vanished_write(&self, anomaly: &Anomaly, writer: OpId) -> Option<String> {
        let writes = steps(self.history, writer).filter_map(|step| {
            let (key, value) = (self.by_number.get(&step.key_number())?, step.written()?);
            (key.writer(value) == Some(writer)).then_some((step, key, value))
        });
        let writes = Vec::from_iter(writes);
        let sightings = writes.iter().filter_map(|&(write, key, value)| {
            let has_it = |read: &MicroOp<'_>| match write.is_append() {
                true => read.elements().is_some_and(|list| list.contains(value)),
                false => *read.value() == *value,
            };
            let (id, _) = key
                .reads
                .iter()
                .rfind(|(id, read)| *id != writer && has_it(read))?;
            Some((*id, write.key(), value))
        });
        let (seer, seen_key, seen) = sightings.max_by_key(|it| it.0)?;
        let misses = writes.iter().filter_map(|&(write, key, value)| {
            let (id, read) = key.reads.iter().find(|(id, _)| self.precedes(seer, *id))?;
            // A register may just have been overwritten.
            let is_older = || match key.writers.get(&*read.value()) {
                Some(other) => other.is_some_and(|it| it != writer && self.precedes(it, seer)),
                None => read.value().is_null(),
            };
            (write.is_append() || is_older()).then_some((*id, write.key(), value))
        });
        let (misser, missed_key, missed) = misses.min_by_key(|it| it.0)?;
        let faults = self.faults_between(seer, misser);
        // An anomaly that was over before the fault is another bug.
        let is_over = self
            .history
            .row(anomaly.culprit)
            .completed()
            .map_or(u64::MAX, |it| it.time)
            < faults.first()?.time;
        if is_over || self.history.row(writer).outcome() == Outcome::Fail || self.precedes(seer, writer) {
            return None;
        }
        let (node, ended) = (self.history.row(seer).node()?, |id| {
            self.clock.ended(self.history.operation(id))
        });
        let faults = faults
            .iter()
            .map(|it| format!("{} at about {}", were(it), clock(it.time, 3)));
        Some(format!(
            "Vanished write: {} {} read {} in {}. That came from {}, {}. {node} was {}. Then {} read {} without T{writer}'s {} {}, and no later read \
             had it.",
            ended(seer),
            self.who(seer),
            shown(seen),
            shown(seen_key),
            self.who(writer),
            self.clock.course(self.history.operation(writer)),
            list_first(faults, FAULTS_MAX),
            self.who(misser),
            shown(missed_key),
            shown(missed),
            ended(misser),
        ))
    }

    /// What hit the node of the first transaction until the second ended. If its disk lost something, only the faults that did that.
    fn faults_between(&self, first: OpId, second: OpId) -> Vec<&'h FaultEvent> {
        let (first, second) = (self.history.row(first), self.history.row(second));
        let span = first.invoked().time..second.completed().map_or(0, |it| it.time);
        let is_its = |node: &String| Some(node.as_str()) == first.node();
        let mut faults = Vec::from_iter(self.history.faults.iter().filter(|it| {
            (it.value.phase, it.value.outcome) == (FaultPhase::Injected, Some(FaultOutcome::Confirmed))
                && !were(it).is_empty()
                && it.value.nodes.iter().any(is_its)
                && span.contains(&it.time)
        }));
        let has_lost = |fault: &&FaultEvent| {
            let mut losses = fault.value.disk_losses.iter();
            losses.any(|loss| is_its(&loss.node) && !loss.is_empty())
        };
        if faults.iter().any(has_lost) {
            faults.retain(has_lost);
        }
        faults
    }
}

fn were(fault: &FaultEvent) -> &str {
    fault.value.effect.as_ref().map_or("", |it| &it.nodes_were)
}
