//! The versions of each list, by its longest read; and the anomalies that one key shows by itself.

use partita_history::{OpId, Outcome, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::{Longest, duplicate};
use crate::graph::Kind;
use crate::micro_ops::{Micro, elements, micro};
use crate::version_index::{Act, NONE, Scene, Txn};
use crate::{AnomalyKind, Initial, InputError, Objects, display};

/// An act, and whose it is.
#[derive(Clone, Copy)]
struct Entry {
    txn: Txn,
    act: u32,
}

/// By key, reads other than the longest in which an element is twice, and who read them.
pub(super) type Doubled<'a> = FxHashMap<u32, Vec<(Txn, &'a [Value])>>;

/// Gives each append its place in the order of versions.
///
/// # Errors
/// If an element was appended to a key twice.
pub(super) fn order_versions<'a>(
    scene: &mut Scene<'a>,
    longest: &[Longest<'a>],
    doubled: &Doubled<'a>,
    initial: &Initial,
) -> Result<(), InputError> {
    let (entries, first) = group_by_key(scene);
    let mut places = FxHashMap::default();
    let mut is_seen = vec![false; scene.len()];
    for (key, &longest) in longest.iter().enumerate() {
        let entries = &entries[first[key] as usize..first[key + 1] as usize];
        let before = before(scene, key, entries, initial)?;
        let mut list = List {
            scene: &mut *scene,
            key: key as u32,
            longest,
            before,
            failed: Vec::new(),
        };
        if let Some(reads) = doubled.get(&(key as u32)) {
            let appended = list.all_appended(entries)?;
            for &(reader, read) in reads {
                list.look_for_duplicates(read, reader, &appended);
            }
        }
        list.place_appends(entries, &mut places)?;
        list.look_for_unwritten(entries);
        list.look_at_transactions(entries);
        let longest = list.longest;
        let read =
            scene.first_version[key] as usize..scene.first_version[key] as usize + longest.elements.len();
        for &writer in scene.writers[read].iter().filter(|&&writer| writer != NONE) {
            is_seen[writer as usize] = true;
        }
        let (end, agreed) = (scene.writers.len(), list_length(longest));
        scene.first_version.push(end as u32);
        scene.ordered.push(agreed);
    }
    scene.forget_unseen(&is_seen);
    Ok(())
}

/// What the list of a key held before the first transaction, if somebody knows.
fn before<'i>(
    scene: &Scene<'_>,
    key: usize,
    entries: &[Entry],
    initial: &'i Initial,
) -> Result<Option<&'i [Value]>, InputError> {
    let name = scene.keys[key];
    let Some(value) = initial.of(name) else {
        return Ok(None);
    };
    let id = entries.first().map_or(0, |entry| entry.txn as OpId);
    elements(value).map(Some).ok_or_else(|| {
        let message =
            format!("{name} can't have been {value} before the first transaction: a list was expected");
        InputError::new(id, &scene.history.operation(id), message)
    })
}

/// How many elements have a place in the order.
fn list_length(longest: Longest<'_>) -> u32 {
    longest.agreed.min(longest.elements.len() as u32)
}

/// The acts on each key, in the order of the transactions; and where those of each key begin.
fn group_by_key(scene: &Scene<'_>) -> (Vec<Entry>, Vec<u32>) {
    let mut first = vec![0; scene.keys.len() + 1];
    for act in &scene.acts {
        first[act.key() as usize + 1] += 1;
    }
    for key in 0..scene.keys.len() {
        first[key + 1] += first[key];
    }
    let mut entries = vec![Entry { txn: 0, act: 0 }; scene.acts.len()];
    let mut next = first.clone();
    for txn in 0..scene.len() as Txn {
        for act in scene.first_act[txn as usize]..scene.first_act[txn as usize + 1] {
            let next = &mut next[scene.acts[act as usize].key() as usize];
            entries[*next as usize] = Entry { txn, act };
            *next += 1;
        }
    }
    (entries, first)
}

/// One key.
struct List<'s, 'a> {
    scene: &'s mut Scene<'a>,
    key: u32,
    longest: Longest<'a>,
    /// What it held before the first transaction, if somebody knows.
    before: Option<&'s [Value]>,
    /// Elements of the longest read that failed transactions appended: place and transaction.
    failed: Vec<(u32, Txn)>,
}

impl<'a> List<'_, 'a> {
    fn name(&self) -> &'a Value {
        self.scene.keys[self.key as usize]
    }

    fn first_version(&self) -> usize {
        self.scene.first_version[self.key as usize] as usize
    }

    fn writer(&self, place: u32) -> Txn {
        self.scene.writers[self.first_version() + place as usize]
    }

    /// The element that an append is about.
    fn appended(&self, entry: Entry) -> Result<&'a Value, InputError> {
        let (id, place) = (entry.txn as OpId, self.scene.acts[entry.act as usize].at);
        let operation = self.scene.history.operation(id);
        let Value::List(items) = operation.input else {
            return Ok(&Value::Null);
        };
        Ok(
            match micro(id, &operation, &items[place as usize], Objects::Lists)? {
                Micro::Read(_, value) | Micro::Write(_, value) => value,
            },
        )
    }

    /// All elements that somebody appended, or tried to. The acts must have their places in their transactions yet.
    fn all_appended(&self, entries: &[Entry]) -> Result<FxHashSet<&'a Value>, InputError> {
        let is_write = |entry: &&Entry| self.scene.acts[entry.act as usize].is_write();
        entries
            .iter()
            .filter(is_write)
            .map(|&entry| self.appended(entry))
            .collect()
    }

    /// Looks for an element that was appended, and is in a list twice. Of what was there before nobody said that it is unique.
    fn look_for_duplicates(
        &mut self,
        read: &[Value],
        reader: Txn,
        appended: &FxHashSet<&Value>,
    ) -> Option<usize> {
        let at = duplicate(read, |element| appended.contains(element))?;
        let (name, findings) = (self.name(), &mut self.scene.findings);
        findings.add(AnomalyKind::DuplicateElements, name, &[reader], || {
            format!(
                "{} read {name} = {}: {} is in it twice, and was appended once.",
                display::name(reader),
                display::list(read),
                read[at]
            )
        });
        Some(at)
    }

    /// Finds the place of each append in the longest read; those that nobody read come after it.
    fn place_appends(
        &mut self,
        entries: &[Entry],
        places: &mut FxHashMap<&'a Value, u32>,
    ) -> Result<(), InputError> {
        let elements = self.longest.elements;
        places.clear();
        places.extend(elements.iter().zip(0..));
        if places.len() < elements.len() {
            let appended = self.all_appended(entries)?;
            if let Some(at) = self.look_for_duplicates(elements, self.longest.reader, &appended) {
                self.longest.agreed = self.longest.agreed.min(at as u32);
            }
            places.extend(elements.iter().zip(0..elements.len() as u32).rev());
        }
        let first = self.first_version();
        self.scene.writers.resize(first + elements.len(), NONE);
        for &entry in entries {
            if !self.scene.acts[entry.act as usize].is_write() {
                continue;
            }
            let element = self.appended(entry)?;
            if self.before.is_some_and(|before| before.contains(element)) && !self.scene.is_failed(entry.txn)
            {
                return Err(self.appended_before(element, entry.txn));
            }
            let next = (self.scene.writers.len() - first) as u32;
            if self.scene.is_failed(entry.txn) {
                self.scene.acts[entry.act as usize].at = NONE;
                if let Some(&place) = places
                    .get(element)
                    .filter(|&&place| place < elements.len() as u32)
                {
                    self.failed.push((place, entry.txn));
                }
                continue;
            }
            let place = *places.entry(element).or_insert(next);
            if place == next {
                self.scene.writers.push(entry.txn);
            } else {
                let writer = self.writer(place);
                if writer != NONE {
                    return Err(self.appended_twice(element, writer, entry.txn));
                }
                self.scene.writers[first + place as usize] = entry.txn;
            }
            self.scene.acts[entry.act as usize].at = place;
        }
        let is_written = |&(place, _): &(u32, Txn)| self.scene.writers[first + place as usize] != NONE;
        self.failed = self.failed.iter().copied().filter(|it| !is_written(it)).collect();
        self.failed.sort_unstable();
        Ok(())
    }

    fn appended_twice(&self, element: &Value, before: Txn, again: Txn) -> InputError {
        let id = again as OpId;
        let message = format!(
            "it appends {element} to {}, as transaction {before} does: each element may be appended to a key only once, or \
             nobody can tell whose append was read",
            self.name()
        );
        InputError::new(id, &self.scene.history.operation(id), message)
    }

    fn appended_before(&self, element: &Value, txn: Txn) -> InputError {
        let id = txn as OpId;
        let message = format!(
            "it appends {element} to {}, which held that before the first transaction: nobody can tell whose append was read",
            self.name()
        );
        InputError::new(id, &self.scene.history.operation(id), message)
    }

    /// How many elements were there before the first transaction. Whoever read less has read what never was.
    fn look_at_beginning(&mut self, before: &[Value], entries: &[Entry]) -> usize {
        let (elements, name, history) = (self.longest.elements, self.name(), self.scene.history);
        let same = elements.iter().zip(before).take_while(|(a, b)| a == b).count();
        for &Entry { txn, act } in entries {
            let act = self.scene.acts[act as usize];
            if act.is_write() || same == before.len() && act.at as usize >= same {
                continue;
            }
            let findings = &mut self.scene.findings;
            findings.add(AnomalyKind::ReadFromNowhere, name, &[txn], || {
                format!(
                    "{} read {name} = {}, which was {} before the first transaction, and nothing is ever removed.",
                    display::name_and_client(history, txn),
                    display::list(&elements[..(act.at as usize).min(elements.len())]),
                    display::list(before)
                )
            });
        }
        same
    }

    /// How many elements that nobody appended may have been there before the first transaction: those at the beginning of
    /// every read.
    fn left_over(&mut self, unwritten: &[u32], entries: &[Entry]) -> usize {
        let is_failed = |place: u32| self.failed.iter().any(|&(failed, _)| failed == place);
        let left_over = unwritten
            .iter()
            .zip(0..)
            .take_while(|&(&place, at)| place == at && !is_failed(place))
            .count();
        let acts = entries.iter().map(|entry| self.scene.acts[entry.act as usize]);
        let mut reads = acts.filter(|act| !act.is_write());
        if left_over == 0 || reads.any(|act| (act.at as usize) < left_over) {
            return 0;
        }
        let (name, begin) = (self.name(), display::list(&self.longest.elements[..left_over]));
        let note = format!(
            "{name} is taken to have been {begin} before the first transaction: nobody appended that."
        );
        self.scene.notes.push(note);
        left_over
    }

    /// Looks for elements that failed transactions appended, or nobody.
    fn look_for_unwritten(&mut self, entries: &[Entry]) {
        let (elements, reader, name) = (self.longest.elements, self.longest.reader, self.name());
        let (history, agreed) = (self.scene.history, list_length(self.longest));
        if self.longest.other != NONE {
            let other = self.longest.other;
            self.scene
                .findings
                .add(AnomalyKind::IncompatibleOrder, name, &[reader, other], || {
                    incompatible(self.scene.history, name, reader, other, agreed as usize)
                });
        }
        let unwritten = |place: &u32| self.writer(*place) == NONE;
        let unwritten: Vec<u32> = (0..elements.len() as u32).filter(unwritten).collect();
        let left_over = match self.before {
            Some(before) => self.look_at_beginning(before, entries),
            None => self.left_over(&unwritten, entries),
        };
        for &place in &unwritten[left_over..] {
            let element = &elements[place as usize];
            if place >= agreed && self.is_appended_before(place) {
                // It is a duplicate, which was told.
                continue;
            }
            let who = display::name_and_client(history, reader);
            let read = display::list(&elements[..=place as usize]);
            match self.failed.iter().find(|&&(failed, _)| failed == place) {
                Some(&(_, writer)) => {
                    self.scene.findings.add(AnomalyKind::G1a, name, &[reader, writer], || {
                        format!(
                            "{who} read {element} in {name}, which {} had appended; but that transaction had failed, so nobody \
                             should have seen any of it. The list began with {read}.",
                            display::name_and_client(history, writer)
                        )
                    });
                    self.look_for_dirty_update(place, writer);
                }
                None => self.scene.findings.add(AnomalyKind::ReadFromNowhere, name, &[reader], || {
                    format!("{who} read {element} in {name}, which nobody had appended. The list began with {read}.")
                }),
            }
        }
    }

    /// Whether somebody appended the element at this place of the longest read, which is also at an earlier one.
    fn is_appended_before(&self, place: u32) -> bool {
        let elements = self.longest.elements;
        (0..place).any(|at| {
            let is_appended =
                || self.writer(at) != NONE || self.failed.iter().any(|&(failed, _)| failed == at);
            elements[at as usize] == elements[place as usize] && is_appended()
        })
    }

    /// A committed append right behind one of a failed transaction.
    fn look_for_dirty_update(&mut self, place: u32, failed: Txn) {
        let (name, elements, history) = (self.name(), self.longest.elements, self.scene.history);
        let later = place + 1..elements.len() as u32;
        let committed = later.clone().find(|&place| {
            let writer = self.writer(place);
            writer == NONE || history.operation(writer as OpId).outcome == Outcome::Ok
        });
        let Some((next, writer)) = committed
            .map(|place| (place, self.writer(place)))
            .filter(|&(_, writer)| writer != NONE)
        else {
            return;
        };
        self.scene
            .findings
            .add(AnomalyKind::DirtyUpdate, name, &[writer, failed], || {
                format!(
                    "{} appended {} to {name} behind {}, which the failed transaction {} had appended: a change that was rolled \
                     back became part of one that was not.",
                    display::name_and_client(history, writer),
                    elements[next as usize],
                    elements[place as usize],
                    display::name(failed)
                )
            });
    }

    /// Looks at what each transaction read of the key, and where its own appends went.
    fn look_at_transactions(&mut self, entries: &[Entry]) {
        let agreed = list_length(self.longest);
        let (first, length) = (self.first_version(), self.longest.elements.len());
        // Elements that their writer appended more to.
        let mut inner = Vec::new();
        for mine in entries.chunk_by(|a, b| a.txn == b.txn) {
            let acts = mine.iter().map(|entry| self.scene.acts[entry.act as usize]);
            let places: Vec<u32> = acts.filter(|act| act.is_write()).map(|act| act.at).collect();
            let [before @ .., _] = places.as_slice() else {
                continue;
            };
            if !before.is_empty() && before[0] != NONE {
                inner.resize(length, false);
                let seen = before.iter().filter(|&&place| (place as usize) < length);
                seen.for_each(|&place| inner[place as usize] = true);
                self.look_for_holes(mine[0].txn, &places);
            }
        }
        // Who read the last known state, and then appended something that nobody read.
        let mut updates = Vec::new();
        for mine in entries.chunk_by(|a, b| a.txn == b.txn) {
            let txn = mine[0].txn;
            let acts = |is_write: bool| {
                let acts = mine.iter().map(|entry| self.scene.acts[entry.act as usize]);
                acts.enumerate()
                    .filter(move |(_, act)| act.is_write() == is_write)
            };
            let reads: Vec<(usize, Act)> = acts(false).collect();
            if reads.is_empty() {
                continue;
            }
            let writes: Vec<(usize, Act)> = acts(true).collect();
            for &(when, read) in &reads {
                let last = read.at.checked_sub(1).map(|place| (place, self.writer(place)));
                if let Some((place, writer)) = last
                    && writer != txn
                    && inner.get(place as usize) == Some(&true)
                {
                    self.half_done(txn, writer, place);
                }
                let from_future = |&&(then, write): &&(usize, Act)| then > when && write.at < read.at;
                if let Some(&(_, write)) = writes.iter().find(from_future) {
                    self.read_too_early(txn, write.at);
                }
            }
            let Some(&(_, write)) = writes.first() else {
                continue;
            };
            let missed = reads.iter().find_map(|&(_, read)| {
                let place = (read.at..agreed).find(|&place| self.writer(place) != NONE)?;
                let writer = self.writer(place);
                (writer != txn && write.at > place).then_some((read.at, writer))
            });
            if let Some((version, writer)) = missed {
                self.lost_update(version, writer, txn);
            } else if write.at >= agreed && reads.iter().any(|(_, read)| read.at == agreed) {
                updates.push(txn);
            }
        }
        match updates[..] {
            [] => {}
            [update] => {
                let loose = self.scene.writers[first + agreed as usize..].iter();
                let later = loose.filter(|&&writer| writer != NONE && writer != update);
                let later = later.map(|&writer| (update, writer, Kind::CursorWw));
                self.scene.extra.extend(later);
            }
            [update, other, ..] => self.lost_update(agreed, update, other),
        }
    }

    /// A later append of a transaction was read, and an earlier one is not there; or they are in another order.
    fn look_for_holes(&mut self, writer: Txn, places: &[u32]) {
        let length = self.longest.elements.len() as u32;
        let hole = places
            .windows(2)
            .find(|pair| pair[1] < length && pair[1] < pair[0]);
        let Some(&[earlier, later]) = hole else {
            return;
        };
        let (elements, reader, name) = (self.longest.elements, self.longest.reader, self.name());
        let history = self.scene.history;
        self.scene
            .findings
            .add(AnomalyKind::G1b, name, &[reader, writer], || {
                let what = match elements.get(earlier as usize) {
                    Some(earlier) => format!("{earlier} behind it, which was appended first"),
                    None => "not what the same transaction had appended before".to_owned(),
                };
                format!(
                    "{} saw a part of {}: it read {name} = {} with {}, and {what}.",
                    display::name_and_client(history, reader),
                    display::name_and_client(history, writer),
                    display::list(elements),
                    elements[later as usize]
                )
            });
    }

    fn half_done(&mut self, reader: Txn, writer: Txn, place: u32) {
        let (name, history) = (self.name(), self.scene.history);
        let read = &self.longest.elements[..=place as usize];
        self.scene
            .findings
            .add(AnomalyKind::G1b, name, &[reader, writer], || {
                format!(
                    "{} saw {} half done: it read {name} = {}, and {} was not the last element that {} appended.",
                    display::name_and_client(history, reader),
                    display::name_and_client(history, writer),
                    display::list(read),
                    read[place as usize],
                    display::name(writer)
                )
            });
    }

    fn read_too_early(&mut self, txn: Txn, place: u32) {
        let (name, history) = (self.name(), self.scene.history);
        let element = &self.longest.elements[place as usize];
        self.scene
            .findings
            .add(AnomalyKind::FutureRead, name, &[txn], || {
                format!(
                    "{} read {element} in {name} before it appended {element} itself.",
                    display::name_and_client(history, txn)
                )
            });
    }

    fn lost_update(&mut self, version: u32, first: Txn, second: Txn) {
        let (name, history) = (self.name(), self.scene.history);
        let read = display::list(&self.longest.elements[..version as usize]);
        self.scene
            .findings
            .add(AnomalyKind::LostUpdate, name, &[first, second], || {
                format!(
                    "{} read {name} = {read} and appended to it, without seeing that {} had changed {name} in between.",
                    display::name_and_client(history, second),
                    display::name_and_client(history, first)
                )
            });
    }
}

/// Two reads of a list that don't fit, in words.
fn incompatible(
    history: &partita_history::History,
    key: &Value,
    reader: Txn,
    other: Txn,
    agreed: usize,
) -> String {
    let read = |txn: Txn| {
        let operation = history.operation(txn as OpId);
        let reads = crate::micro_ops::micros(&operation, Objects::Lists).filter_map(|step| match step {
            Micro::Read(name, Value::List(elements)) if name == key => Some(elements.as_slice()),
            _ => None,
        });
        reads.max_by_key(|elements| elements.len()).unwrap_or_default()
    };
    let (a, b) = (read(reader), read(other));
    format!(
        "{} read {key} = {}, and {} read {key} = {}: they differ from element {} on, so the list can't have been both.",
        display::name_and_client(history, reader),
        display::list(a),
        display::name_and_client(history, other),
        display::list(b),
        agreed + 1
    )
}
