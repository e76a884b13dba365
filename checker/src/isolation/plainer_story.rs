//! Finds the simpler thing that the history shows behind an anomaly of transactions: a write that was read and then gone after
//! a fault, or an append that took effect twice. The anomaly keeps its name and its proof, since those decide the levels.

mod words;

use std::collections::BTreeSet;

use partita_history::{FaultEvent, FaultOutcome, FaultPhase, History, MicroOp, OpId, Outcome, Value};
use partita_transactions::{AnomalyKind as Kind, Initial};
use rustc_hash::{FxHashMap, FxHashSet};

use self::words::{VANISHED, Words};
use crate::verdict::{Anomaly, AnomalyKind};

/// So many transactions of an anomaly are looked at, and so many of the last elements of each list that they read.
const TRANSACTIONS_MAX: usize = 16;
const ELEMENTS_MAX: usize = 4;

/// A list has an element several times, although only one transaction appended it.
struct RepeatedAppend<'h> {
    writer: OpId,
    element: &'h Value,
    times: usize,
}

/// A transaction's read of a key, and the value of a write that it found or lacked.
#[derive(Clone, Copy)]
struct Read<'h> {
    reader: OpId,
    key: &'h Value,
    value: &'h Value,
}

/// A transaction's writes were read, then faults hit the reader's node, and no later read had them.
struct VanishedWrite<'h> {
    writer: OpId,
    last_read_with: Read<'h>,
    node: &'h str,
    faults: Vec<&'h FaultEvent>,
    first_read_without: Read<'h>,
}

/// Puts the sentences about what is found before or after the proof of each anomaly, which stays as it is.
pub(super) fn add_to(anomalies: &mut [Anomaly], history: &History, initial: &Initial) {
    let is_duplicate = |it: &Anomaly| it.kind() == AnomalyKind::Isolation(Kind::DuplicateElements);
    let wanted = |it: &&mut Anomaly| is_duplicate(it) || !history.faults.is_empty();
    let anomalies = Vec::from_iter(anomalies.iter_mut().filter(wanted));
    if anomalies.is_empty() {
        return;
    }
    let keys = Keys::of(history, anomalies.iter().flat_map(|it| first_steps(history, it)));
    let words = Words::new(history);
    for anomaly in anomalies {
        let Anomaly { name, story, .. } = &*anomaly;
        if is_duplicate(anomaly) {
            if let Some(append) = keys.repeated_append(anomaly, initial) {
                anomaly.story = format!("{story} {}", words.repeated_append(&append));
            }
        } else if let Some(write) = keys.vanished_write(anomaly) {
            let plain = words.vanished_write(&write);
            anomaly.story = format!("{plain} The checker knows this as {name}. {story}");
            anomaly.gloss = VANISHED.into();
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
    /// The reads of the key, in the order of their invocations.
    reads: Vec<(OpId, MicroOp<'h>)>,
    /// The transaction that wrote each value. It is `None` for a value that was tried more than once, and for a delete, since a read of
    /// null does not name its source.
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
        Keys { history, by_number }
    }

    fn precedes(&self, first: OpId, second: OpId) -> bool {
        let end = self.history.row(first).deadline();
        end.is_some_and(|end| end < self.history.row(second).invoked().position)
    }

    fn repeated_append(&self, anomaly: &Anomaly, initial: &Initial) -> Option<RepeatedAppend<'h>> {
        let (reader, name) = (*anomaly.operations.first()?, anomaly.key.as_ref()?);
        let at_first = initial
            .each
            .get(name)
            .or(initial.all.as_ref())
            .map_or(&[][..], Value::items);
        let mut reads = steps(self.history, reader).filter(|it| it.is_read() && it.key() == name);
        reads.find_map(|read| {
            let (list, mut seen) = (read.elements()?, FxHashSet::default());
            let element = list
                .iter()
                .find(|it| !seen.insert(*it) && !at_first.contains(it))?;
            let writer = self.by_number[&read.key_number()].writer(element)?;
            (!self.precedes(reader, writer)).then(|| RepeatedAppend {
                writer,
                element,
                times: list.iter().filter(|it| *it == element).count(),
            })
        })
    }

    /// Looks among the writes that the transactions of the anomaly have made or read.
    fn vanished_write(&self, anomaly: &Anomaly) -> Option<VanishedWrite<'h>> {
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
        let ended = self.history.row(anomaly.culprit).completed();
        let mut vanished = writers.into_iter().filter_map(|it| self.has_vanished(it));
        // An anomaly that was over before the fault is another bug.
        vanished.find(|it| ended.is_none_or(|end| end.time >= it.faults[0].time))
    }

    fn has_vanished(&self, writer: OpId) -> Option<VanishedWrite<'h>> {
        let last_read_with = self.last_read_with(writer)?;
        let reader = last_read_with.reader;
        let first_read_without = self.first_read_without(writer, reader)?;
        let faults = self.faults_between(reader, first_read_without.reader);
        // Otherwise it is the earlier read that was wrong.
        let could_be_read =
            self.history.row(writer).outcome() != Outcome::Fail && !self.precedes(reader, writer);
        (could_be_read && !faults.is_empty()).then_some(VanishedWrite {
            writer,
            last_read_with,
            node: self.history.row(reader).node()?,
            faults,
            first_read_without,
        })
    }

    /// The writes of a transaction whose values nobody else has tried to write, each with its key and its value.
    fn unique_writes(&self, writer: OpId) -> impl Iterator<Item = (MicroOp<'h>, &Key<'h>, &'h Value)> {
        steps(self.history, writer).filter_map(move |write| {
            let (key, value) = (self.by_number.get(&write.key_number())?, write.written()?);
            (key.writer(value) == Some(writer)).then_some((write, key, value))
        })
    }

    /// The last read of another transaction that had one of this transaction's writes.
    fn last_read_with(&self, writer: OpId) -> Option<Read<'h>> {
        let reads = self.unique_writes(writer).filter_map(|(write, key, value)| {
            let has_it = |read: &MicroOp<'_>| match write.is_append() {
                true => read.elements().is_some_and(|list| list.contains(value)),
                false => *read.value() == *value,
            };
            let &(reader, _) = key
                .reads
                .iter()
                .rfind(|(id, read)| *id != writer && has_it(read))?;
            let key = write.key();
            Some(Read { reader, key, value })
        });
        reads.max_by_key(|it| it.reader)
    }

    /// The first read that lacked one of this transaction's writes, and began after `last_reader` had ended.
    fn first_read_without(&self, writer: OpId, last_reader: OpId) -> Option<Read<'h>> {
        let reads = self.unique_writes(writer).filter_map(|(write, key, value)| {
            let &(reader, read) = key.reads.iter().find(|(id, _)| self.precedes(last_reader, *id))?;
            // A register may just have been overwritten.
            let is_older = match key.writers.get(&*read.value()) {
                Some(other) => other.is_some_and(|it| it != writer && self.precedes(it, last_reader)),
                None => read.value().is_null(),
            };
            let key = write.key();
            (write.is_append() || is_older).then_some(Read { reader, key, value })
        });
        reads.min_by_key(|it| it.reader)
    }

    /// The faults that hit the node of the first transaction until the second ended. If its disk lost something, only those that did that.
    fn faults_between(&self, first: OpId, second: OpId) -> Vec<&'h FaultEvent> {
        let (first, second) = (self.history.row(first), self.history.row(second));
        let span = first.invoked().time..second.completed().map_or(0, |it| it.time);
        let is_its = |node: &String| Some(node.as_str()) == first.node();
        let mut faults = Vec::from_iter(self.history.faults.iter().filter(|it| {
            (it.value.phase, it.value.outcome) == (FaultPhase::Injected, Some(FaultOutcome::Confirmed))
                && !nodes_were(it).is_empty()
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

/// What a fault did to its nodes, to follow "n1 was". It is empty for a fault of the network or the clocks.
fn nodes_were(fault: &FaultEvent) -> &str {
    fault.value.effect.as_ref().map_or("", |it| &it.nodes_were)
}
