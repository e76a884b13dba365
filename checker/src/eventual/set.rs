//! Checks sets and lists for eventual consistency, element by element.
//!
//! One pass finds when each element was first seen, and the last read that has it. A second pass, from the
//! last read backwards, finds the last read that lacks it. The cost is the total length of all reads, not the
//! number of reads times the number of elements.

mod claims;

use partita_history::{History, Moment, OpId, Outcome, Value, counted};
use rustc_hash::FxHashMap;

use super::claim::Said;
use super::evidence::{ConvergenceEvidence, Kind};
use super::final_reads::FinalReads;
use super::models::{Eventual, LIST};
use super::operation::Op;
use super::propagation_times::Arrivals;
use super::register::LastWrites;
use super::set_result::{Element, Fate};
use super::split_by_key::{Object, each_object};
use super::words::{NAMED_MAX, shown};
use crate::findings::quantile_of;
use crate::history_checker::CheckContext;
use crate::input_error::InputError;
use crate::interruption::INTERVAL;
use crate::models::set::{ABSENT, FOUND, REMOVED};
use crate::specification::items_of;
use crate::verdict::AnomalyKind;

const fn kind(of: AnomalyKind, said: &'static str) -> Kind {
    Kind {
        of,
        noun: "element",
        said,
    }
}

const LOST: Kind = kind(AnomalyKind::LostElement, "missing in the end");
const PHANTOM: Kind = kind(AnomalyKind::PhantomElement, "that nobody had added");
const FAILED: Kind = kind(AnomalyKind::FailedAdditionSeen, "whose addition had failed");
const TWICE: Kind = kind(AnomalyKind::ElementReadTwice, "read twice");
const RETURNED: Kind = kind(AnomalyKind::RemovedElementSeen, "there in the end though removed");

pub(super) fn find<'h>(
    history: &'h History,
    model: &Eventual,
    context: &CheckContext<'_>,
    mut arrivals: Option<&mut Arrivals>,
) -> Result<ConvergenceEvidence<'h>, InputError> {
    let mut evidence = ConvergenceEvidence::new(history, context.options);
    let (mut latencies, mut unread, mut removed) = (Vec::new(), 0, 0);
    let judged = each_object(history, model, context, |object| {
        let set = Set::of(object, model.model.name == LIST.model.name)?;
        let fates = set.judge(&mut evidence);
        for (it, &fate) in set.elements.iter().zip(&fates) {
            latencies.extend(set.latency_ms(it, fate).filter(|_| fate == Fate::Stable));
            unread += u64::from(fate == Fate::NeverRead && it.acknowledged > 0);
            removed += u64::from(fate == Fate::Removed);
        }
        if let Some(arrivals) = &mut arrivals {
            let elements = set.elements.iter().zip(fates);
            let elements = elements.map(|(it, fate)| set.describe(it, fate)).collect();
            let reads = set.reads.iter().map(|(id, found)| (object.op(*id), &found[..]));
            let finals = set.finals.certain.iter().map(|read| (*read, set.found(read)));
            arrivals.add(elements, reads, finals);
        }
        Ok(())
    });
    evidence.after(judged)?;
    let mut parts = vec![format!("{} stable", counted(latencies.len() as u64, "element"))];
    let late = latencies.iter().filter(|&&latency| latency > 0).count();
    if let ([Some(median), Some(most)], 1..) = ([0.5, 1.0].map(|it| quantile_of(&mut latencies, it)), late) {
        parts.push(format!(
            "{late} of them late (stable after {median} ms at the median, {most} ms at most)"
        ));
    }
    if unread > latencies.len() as u64 + removed && evidence.is_exercised {
        evidence.doubt(|| format!("most acknowledged elements, {unread}, were never read"));
    }
    parts.extend((unread > 0).then(|| format!("{unread} acknowledged and never read")));
    parts.extend((removed > 0).then(|| format!("{removed} with removals")));
    let lost = if unread > 0 { "is known to be" } else { "was" };
    evidence.passed = format!("Nothing {lost} lost: {}", parts.join(", "));
    Ok(evidence)
}

/// What the operations say of one element.
struct Tracked<'v> {
    value: &'v Value,
    add: Option<OpId>,
    /// Its first addition that failed.
    failed: Option<OpId>,
    /// The position from which it may be there.
    possible_from: Option<u32>,
    /// How many copies of it may be there, and how many must.
    possible: u32,
    acknowledged: u32,
    has_removal: bool,
    /// Its first acknowledgement or sighting, and the operation that ended then.
    known: Option<(Moment, OpId)>,
    /// The reads that began last among those that have it, and among those that lack it.
    last_present: Option<OpId>,
    last_absent: Option<OpId>,
    /// An operation that saw it when it can't have been there.
    too_early: Option<OpId>,
    /// A read with more copies than can be there.
    too_often: Option<OpId>,
    /// The most copies in one read.
    copies: u32,
}

/// An addition or removal that may have happened.
struct Change {
    place: u32,
    id: OpId,
    is_add: bool,
    /// It was acknowledged, and did not say that it changed nothing.
    is_certain: bool,
}

/// One set or list.
struct Set<'h, 'o> {
    object: &'o Object<'h, 'o>,
    is_list: bool,
    places: FxHashMap<&'o Value, u32>,
    elements: Vec<Tracked<'o>>,
    /// The reads that ended ok, in the order of their invocations, each with the sorted places of its elements.
    reads: Vec<(OpId, Vec<u32>)>,
    /// Sorted by place.
    changes: Vec<Change>,
    finals: FinalReads<'h>,
}

/// What is wrong with an element, and the operations that show it.
struct Wrong<'h> {
    place: u32,
    earlier: Option<Op<'h>>,
    read: Op<'h>,
}

/// The wrong elements of one kind. There may be millions, and a story names only the first few.
struct Wrongs<'h> {
    kind: &'static Kind,
    count: usize,
    first: Vec<Wrong<'h>>,
}

fn note<'h>(all: &mut [Wrongs<'h>], kind: &'static Kind, wrong: Wrong<'h>) {
    let Some(of_kind) = all.iter_mut().find(|it| it.kind == kind) else {
        unreachable!("all kinds are listed");
    };
    of_kind.count += 1;
    if of_kind.first.len() <= NAMED_MAX {
        of_kind.first.push(wrong);
    }
}

impl<'h, 'o> Set<'h, 'o> {
    fn of(object: &'o Object<'h, 'o>, is_list: bool) -> Result<Self, InputError> {
        let mut set = Set {
            object,
            is_list,
            places: FxHashMap::default(),
            elements: Vec::new(),
            reads: Vec::new(),
            changes: Vec::new(),
            finals: object.final_reads(),
        };
        for value in object.initial.iter().flat_map(items_of) {
            let place = set.place(value);
            let it = &mut set.elements[place as usize];
            it.possible_from = Some(0);
            it.possible += 1;
            it.acknowledged += 1;
        }
        let mut sightings = Vec::new();
        for op in object.ops() {
            // To classify a read would copy and sort it.
            if op.f == "read" && matches!(op.output, Value::List(_) | Value::Null) {
                if op.is_ok() {
                    set.reads.push((op.id, Vec::new()));
                }
                continue;
            }
            let action = object.classify(&op)?.map(|class| class.action);
            match (op.f, action) {
                ("add" | "append", _) => set.add(&op, action != Some(FOUND)),
                ("remove", _) if op.outcome != Outcome::Fail => set.remove(&op, action != Some(ABSENT)),
                _ => {}
            }
            if matches!((op.f, action), ("contains", Some(FOUND)) | (_, Some(REMOVED))) {
                sightings.push((op.id, set.place(op.input)));
            }
        }
        set.changes.sort_by_key(|change| change.place);
        for (id, place) in sightings {
            set.see(&object.op(id), place);
        }
        set.take_in_reads()?;
        Ok(set)
    }

    fn place(&mut self, value: &'o Value) -> u32 {
        *self.places.entry(value).or_insert_with(|| {
            self.elements.push(Tracked {
                value,
                add: None,
                failed: None,
                possible_from: None,
                possible: 0,
                acknowledged: 0,
                has_removal: false,
                known: None,
                last_present: None,
                last_absent: None,
                too_early: None,
                too_often: None,
                copies: 0,
            });
            self.elements.len() as u32 - 1
        })
    }

    fn add(&mut self, op: &Op<'h>, changes: bool) {
        let place = self.place(op.input);
        let it = &mut self.elements[place as usize];
        let has_failed = op.outcome == Outcome::Fail;
        if it.add.is_none() || !has_failed && it.possible == 0 || op.is_ok() && it.acknowledged == 0 {
            it.add = Some(op.id);
        }
        if has_failed {
            it.failed.get_or_insert(op.id);
            return;
        }
        it.possible_from.get_or_insert(op.invoked.position);
        it.possible += 1;
        if op.is_ok() {
            it.acknowledged += 1;
            it.know(op);
        }
        self.changes.push(Change {
            place,
            id: op.id,
            is_add: true,
            is_certain: op.is_ok() && changes,
        });
    }

    fn remove(&mut self, op: &Op<'h>, changes: bool) {
        let place = self.place(op.input);
        self.elements[place as usize].has_removal = true;
        self.changes.push(Change {
            place,
            id: op.id,
            is_add: false,
            is_certain: op.is_ok() && changes,
        });
    }

    fn see(&mut self, op: &Op<'_>, place: u32) {
        let it = &mut self.elements[place as usize];
        if self.object.initial.is_some() && it.possible_from.is_none_or(|from| from > op.end()) {
            it.too_early.get_or_insert(op.id);
        }
        it.know(op);
    }

    fn take_in_reads(&mut self) -> Result<(), InputError> {
        let mut reads = std::mem::take(&mut self.reads);
        for (id, found) in &mut reads {
            let read = self.object.op(*id);
            found.reserve_exact(items_of(read.output).len());
            for values in items_of(read.output).chunks(INTERVAL) {
                self.object.interruption.before(values.len())?;
                found.extend(values.iter().map(|value| self.place(value)));
            }
            found.sort_unstable();
            for copies in found.chunk_by(|a, b| a == b) {
                self.see(&read, copies[0]);
                let it = &mut self.elements[copies[0] as usize];
                it.last_present = Some(*id);
                it.copies = it.copies.max(copies.len() as u32);
                let most = match (self.is_list, &self.object.initial) {
                    (true, None) => u32::MAX,
                    (true, Some(_)) => it.possible.max(1),
                    (false, _) => 1,
                };
                if copies.len() > most as usize {
                    it.too_often.get_or_insert(*id);
                }
            }
        }
        // From the last read backwards, an element stays open until a read lacks it. So no read costs more than the length
        // of the one after it, however many elements there are.
        let mut open: Vec<u32> = (0..self.elements.len() as u32).collect();
        for (id, found) in reads.iter().rev() {
            let mut found = found.iter().peekable();
            open.retain(|place| {
                while found.next_if(|other| *other < place).is_some() {}
                let is_there = found.peek() == Some(&place);
                self.elements[*place as usize].last_absent = (!is_there).then_some(*id);
                is_there
            });
        }
        self.reads = reads;
        Ok(())
    }

    fn found(&self, read: &Op<'_>) -> &[u32] {
        let at = self.reads.binary_search_by_key(&read.id, |(id, _)| *id);
        at.map_or(&[], |at| &self.reads[at].1)
    }

    /// Whether a read has fewer copies of an element than it must have in the end.
    fn lacks(&self, read: &Op<'_>, place: u32) -> bool {
        let found = self.found(read);
        let copies = match self.is_list {
            true => self.elements[place as usize].acknowledged.max(1) as usize,
            false => 1,
        };
        found.get(found.partition_point(|other| *other < place) + copies - 1) != Some(&place)
    }

    fn began(&self, id: OpId) -> Moment {
        self.object.op(id).invoked
    }

    fn latency_ms(&self, it: &Tracked<'_>, fate: Fate) -> Option<u64> {
        let until = match fate {
            Fate::Stable => it.last_absent,
            Fate::Lost => it.last_present,
            _ => return None,
        };
        // Jepsen counts from the nanosecond after the read began.
        let until = until.map_or(0, |read| self.began(read).time.saturating_add(1));
        Some(until.saturating_sub(it.known.map_or(0, |(known, _)| known.time)) / 1_000_000)
    }

    fn describe(&self, it: &Tracked<'_>, fate: Fate) -> Element {
        Element {
            key: self.object.key.cloned(),
            value: it.value.clone(),
            add: it.add,
            fate,
            known_ns: it.known.map(|(known, _)| known.time),
            latency_ms: self.latency_ms(it, fate),
            is_duplicated: it.too_often.is_some(),
            copies: it.copies,
            missing_on: Vec::new(),
            arrivals: Vec::new(),
        }
    }

    /// The fate of each element.
    fn judge(&self, evidence: &mut ConvergenceEvidence<'h>) -> Vec<Fate> {
        evidence.note(&self.finals, |read| {
            (self.found(read), self.is_list.then_some(read.output))
        });
        let mut wrong = [&LOST, &PHANTOM, &FAILED, &TWICE, &RETURNED].map(|kind| Wrongs {
            kind,
            count: 0,
            first: Vec::new(),
        });
        let mut fates = Vec::with_capacity(self.elements.len());
        for (place, it) in (0..).zip(&self.elements) {
            let add = it.add.map(|id| self.object.op(id));
            let seen_by = |id| Wrong {
                place,
                earlier: add,
                read: self.object.op(id),
            };
            if let Some(id) = it.too_often {
                note(&mut wrong, &TWICE, seen_by(id));
            }
            fates.push(match it.too_early {
                Some(id) => {
                    let seen = seen_by(id);
                    let failed = it.failed.map(|id| self.object.op(id));
                    match failed.filter(|add| add.invoked.position < seen.read.end()) {
                        None => note(&mut wrong, &PHANTOM, seen),
                        earlier => note(&mut wrong, &FAILED, Wrong { earlier, ..seen }),
                    }
                    Fate::Unexpected
                }
                None if it.has_removal => self.judge_removed(place, evidence, &mut wrong),
                None => self.judge_added(place, evidence, &mut wrong),
            });
        }
        wrong.iter().for_each(|it| self.report(it, evidence));
        let is_complete = wrong.iter().all(|it| it.count == 0);
        if let ([first, others @ ..], true) = (&self.finals.certain[..], self.is_list && is_complete) {
            let items = |read: &Op<'h>| items_of(read.output);
            if let Some(other) = others.iter().find(|other| items(other) != items(first)) {
                let same = items(first)
                    .iter()
                    .zip(items(other))
                    .take_while(|(a, b)| a == b)
                    .count();
                let said = |read: &Op<'h>| match items(read).get(same) {
                    Some(item) => (
                        read.id,
                        Said::Nth {
                            index: same,
                            item: item.clone(),
                        },
                    ),
                    None => (read.id, Said::Length(same)),
                };
                let has_unknown = self.changes.iter().any(|change| !change.is_certain);
                evidence.disagreement(&self.finals, has_unknown, [said(other), said(first)]);
            }
        }
        fates
    }

    /// Judges an element that nobody removed.
    fn judge_added(
        &self,
        place: u32,
        evidence: &mut ConvergenceEvidence<'h>,
        wrong: &mut [Wrongs<'h>],
    ) -> Fate {
        let it = &self.elements[place as usize];
        // What was there at first is known from the beginning.
        let known = match it.known {
            _ if it.acknowledged > 0 && it.add.is_none_or(|add| !self.object.op(add).is_ok()) => None,
            Some((known, _)) => Some(known.position),
            None => return Fate::NeverRead,
        };
        let is_after = |read: &Op<'_>| Some(read.invoked.position) > known;
        let misses = |read: &&Op<'h>| self.lacks(read, place) && (is_after(read) || self.finals.is_settled);
        let mut missing = self.finals.certain.iter().filter(misses);
        let is_too_soon = |read: &Op<'_>| {
            let since = it.known.filter(|_| known.is_some());
            since.is_some_and(|(since, _)| self.finals.is_too_soon(read, since.time))
        };
        if let Some(&read) = missing.clone().find(|read| !is_too_soon(read)) {
            let earlier = it.add.map(|id| self.object.op(id));
            note(wrong, &LOST, Wrong { place, earlier, read });
            return Fate::Lost;
        }
        let is_stable = it.last_present > it.last_absent;
        let last_absent = it.last_absent.filter(|_| !is_stable).map(|id| self.object.op(id));
        let early = self.finals.early.iter().find(|read| self.lacks(read, place));
        if let Some(read) = missing.next().or(early).copied().or(last_absent).filter(is_after) {
            let read = evidence.words.read(read.id);
            evidence.doubt(|| format!("{} is missing from the read of {read}", shown(it.value)));
        }
        let last_present = it.last_present.map(|id| self.object.op(id));
        evidence.is_exercised |= is_stable && last_present.is_some_and(|read| is_after(&read));
        if is_stable { Fate::Stable } else { Fate::NeverRead }
    }

    /// Judges an element that was also removed, as a register of one bit. Where an addition and a removal came through
    /// different nodes, either may win.
    fn judge_removed(
        &self,
        place: u32,
        evidence: &mut ConvergenceEvidence<'h>,
        wrong: &mut [Wrongs<'h>],
    ) -> Fate {
        let it = &self.elements[place as usize];
        let changes = &self.changes[self.changes.partition_point(|change| change.place < place)..];
        let changes = &changes[..changes.partition_point(|change| change.place == place)];
        let ops = |wanted: fn(&Change, bool) -> bool, is_there| {
            let changes = changes.iter().filter(move |change| wanted(change, is_there));
            changes.map(|change| self.object.op(change.id))
        };
        let Some(&read) = self.finals.certain.iter().chain(&self.finals.early).next() else {
            return Fate::Removed;
        };
        let is_there = !self.lacks(&read, place);
        let said = |read: &Op<'h>| {
            let (element, is_there) = (it.value.clone(), !self.lacks(read, place));
            (read.id, Said::Element { element, is_there })
        };
        if let Some(other) = self
            .finals
            .certain
            .iter()
            .find(|other| self.lacks(other, place) == is_there)
        {
            let has_unknown = ops(|_, _| true, true).any(|op| !op.is_ok());
            evidence.disagreement(&self.finals, has_unknown, [said(other), said(&read)]);
            return Fate::Removed;
        }
        let was_there = self
            .object
            .initial
            .as_ref()
            .map(|all| items_of(all).binary_search(it.value).is_ok());
        let undoing = LastWrites::by_client(ops(
            |it, is_there| it.is_certain && it.is_add != is_there,
            is_there,
        ));
        let making: Vec<Op<'h>> = ops(|it, is_there| it.is_add == is_there, is_there).collect();
        evidence.is_exercised |= changes.iter().any(|change| change.is_certain);
        let Some((_, undone)) = undoing.overwrote(&making, was_there != Some(!is_there)) else {
            return Fate::Removed;
        };
        if self.finals.certain.is_empty() || self.finals.is_too_soon(&read, undone.end_time()) {
            let words = evidence.words;
            evidence.doubt(|| words.told(read.id, &said(&read).1));
            return Fate::Removed;
        }
        let earlier = Some(undone);
        note(
            wrong,
            if is_there { &RETURNED } else { &LOST },
            Wrong { place, earlier, read },
        );
        if is_there { Fate::Removed } else { Fate::Lost }
    }
}

impl Tracked<'_> {
    /// An operation that ended ok added or saw it.
    fn know(&mut self, op: &Op<'_>) {
        if let Some(end) = op.completed
            && self.known.is_none_or(|(known, _)| end.position < known.position)
        {
            self.known = Some((end, op.id));
        }
    }
}
