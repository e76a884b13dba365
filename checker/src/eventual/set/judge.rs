//! Decides the fate of each element of a set or list, by comparing what is known of it with the final reads.

use super::observed::{ElementId, ObservedSet};
use crate::eventual::claim::Said;
use crate::eventual::evidence::{ConvergenceEvidence, Kind};
use crate::eventual::operation::Op;
use crate::eventual::register::LastWrites;
use crate::eventual::set_result::Fate;
use crate::eventual::words::{NAMED_MAX, shown};
use crate::specification::items_of;
use crate::verdict::AnomalyKind;

const fn kind(of: AnomalyKind, said: &'static str) -> Kind {
    Kind {
        of,
        noun: "element",
        said,
    }
}

pub(super) const LOST: Kind = kind(AnomalyKind::LostElement, "missing in the end");
const PHANTOM: Kind = kind(AnomalyKind::PhantomElement, "that nobody had added");
pub(super) const FAILED: Kind = kind(AnomalyKind::FailedAdditionSeen, "whose addition had failed");
pub(super) const TWICE: Kind = kind(AnomalyKind::ElementReadTwice, "read twice");
pub(super) const RETURNED: Kind = kind(AnomalyKind::RemovedElementSeen, "there in the end though removed");

/// An element that is wrong, and the operations that show it.
pub(super) struct Violation<'h> {
    pub(super) id: ElementId,
    /// The addition or removal that the read contradicts, if there is one.
    pub(super) change: Option<Op<'h>>,
    pub(super) read: Op<'h>,
}

/// The violations of one kind. There may be millions, and a story names only the first few.
pub(super) struct ViolationsOfKind<'h> {
    pub(super) kind: &'static Kind,
    pub(super) count: usize,
    pub(super) first: Vec<Violation<'h>>,
}

/// The violations of one set, by kind, in the order in which the kinds are reported.
struct Violations<'h>([ViolationsOfKind<'h>; 5]);

impl<'h> Violations<'h> {
    fn new() -> Self {
        Violations(
            [&LOST, &PHANTOM, &FAILED, &TWICE, &RETURNED].map(|kind| ViolationsOfKind {
                kind,
                count: 0,
                first: Vec::new(),
            }),
        )
    }

    fn add(&mut self, kind: &'static Kind, id: ElementId, change: Option<Op<'h>>, read: Op<'h>) {
        let Some(of_kind) = self.0.iter_mut().find(|it| it.kind == kind) else {
            unreachable!("all kinds are listed");
        };
        of_kind.count += 1;
        if of_kind.first.len() <= NAMED_MAX {
            of_kind.first.push(Violation { id, change, read });
        }
    }

    fn is_empty(&self) -> bool {
        self.0.iter().all(|of_kind| of_kind.count == 0)
    }
}

impl<'h> ObservedSet<'h, '_> {
    /// Returns the fate of each element, and adds the violations and doubts to the evidence.
    pub(super) fn judge(&self, evidence: &mut ConvergenceEvidence<'h>) -> Vec<Fate> {
        evidence.note(&self.finals, |read| {
            (self.elements_in(read), self.is_list.then_some(read.output))
        });
        let mut violations = Violations::new();
        let mut fates = Vec::with_capacity(self.elements.len());
        for (id, element) in (0..).zip(&self.elements) {
            if let Some(read) = element.read_too_often {
                violations.add(&TWICE, id, self.addition_of(id), self.object.op(read));
            }
            fates.push(match element.seen_too_early {
                Some(read) => self.judge_unexpected(id, self.object.op(read), &mut violations),
                None if element.has_removal => self.judge_removed(id, evidence, &mut violations),
                None => self.judge_added(id, evidence, &mut violations),
            });
        }
        for of_kind in &violations.0 {
            self.report(of_kind, evidence);
        }
        if self.is_list && violations.is_empty() {
            self.compare_final_lists(evidence);
        }
        fates
    }

    fn addition_of(&self, id: ElementId) -> Option<Op<'h>> {
        self.element(id).add.map(|add| self.object.op(add))
    }

    /// Judges an element that a read saw before any addition can have happened.
    fn judge_unexpected(&self, id: ElementId, read: Op<'h>, violations: &mut Violations<'h>) -> Fate {
        let failed_add = self.element(id).first_failed_add.map(|add| self.object.op(add));
        match failed_add {
            Some(add) if add.invoked.position < read.end() => violations.add(&FAILED, id, Some(add), read),
            _ => violations.add(&PHANTOM, id, self.addition_of(id), read),
        }
        Fate::Unexpected
    }

    /// Judges an element that nobody removed. Once it is known to be there, every final read must have it.
    fn judge_added(
        &self,
        id: ElementId,
        evidence: &mut ConvergenceEvidence<'h>,
        violations: &mut Violations<'h>,
    ) -> Fate {
        let element = self.element(id);
        let is_initial =
            element.acknowledged_copies > 0 && self.addition_of(id).is_none_or(|add| !add.is_ok());
        // `None` stands for the time before the history.
        let known_since = match element.known {
            _ if is_initial => None,
            Some(known) => Some(known.since),
            None => return Fate::NeverRead,
        };
        let began_later =
            |read: &Op<'_>| known_since.is_none_or(|since| read.invoked.position > since.position);
        let is_too_soon =
            |read: &Op<'_>| known_since.is_some_and(|since| self.finals.is_too_soon(read, since.time));

        let misses = |read: &&Op<'h>| self.lacks(read, id) && (began_later(read) || self.finals.is_settled);
        let mut missing = self.finals.certain.iter().filter(misses);
        if let Some(&read) = missing.clone().find(|read| !is_too_soon(read)) {
            violations.add(&LOST, id, self.addition_of(id), read);
            return Fate::Lost;
        }

        // No read proves a loss. But one that lacks the element leaves a doubt, since the element may be lost or only late.
        let is_stable = element.last_present > element.last_absent;
        let early_final_read = self.finals.early.iter().find(|read| self.lacks(read, id));
        let last_read = element
            .last_absent
            .filter(|_| !is_stable)
            .map(|read| self.object.op(read));
        let lacking = missing.next().or(early_final_read).copied().or(last_read);
        if let Some(read) = lacking.filter(began_later) {
            let read = evidence.words.read(read.id);
            evidence.doubt(|| format!("{} is missing from the read of {read}", shown(element.value)));
        }
        if !is_stable {
            return Fate::NeverRead;
        }
        evidence.is_exercised |= element
            .last_present
            .is_some_and(|read| began_later(&self.object.op(read)));
        Fate::Stable
    }

    /// Judges an element that was also removed. The final reads must agree on whether it is there, and no change may have
    /// undone that state for good.
    fn judge_removed(
        &self,
        id: ElementId,
        evidence: &mut ConvergenceEvidence<'h>,
        violations: &mut Violations<'h>,
    ) -> Fate {
        let Some(&read) = self.finals.certain.first().or(self.finals.early.first()) else {
            return Fate::Removed;
        };
        let has_element = |read: &Op<'h>| !self.lacks(read, id);
        let said_by = |read: &Op<'h>| Said::Element {
            element: self.element(id).value.clone(),
            is_there: has_element(read),
        };
        let is_there = has_element(&read);
        let changes = self.changes_of(id);
        if let Some(other) = self
            .finals
            .certain
            .iter()
            .find(|other| has_element(other) != is_there)
        {
            let has_unknown = changes.iter().any(|change| !self.object.op(change.id).is_ok());
            let reads = [(other.id, said_by(other)), (read.id, said_by(&read))];
            evidence.disagreement(&self.finals, has_unknown, reads);
            return Fate::Removed;
        }
        evidence.is_exercised |= changes.iter().any(|change| change.is_certain);
        let Some(change) = self.change_that_rules_out(id, is_there) else {
            return Fate::Removed;
        };
        if self.finals.certain.is_empty() || self.finals.is_too_soon(&read, change.end_time()) {
            let words = evidence.words;
            evidence.doubt(|| words.told(read.id, &said_by(&read)));
            return Fate::Removed;
        }
        if is_there {
            violations.add(&RETURNED, id, Some(change), read);
            Fate::Removed
        } else {
            violations.add(&LOST, id, Some(change), read);
            Fate::Lost
        }
    }

    /// Finds a change that rules out that an element is there in the end or, if `is_there` is false, that it is absent.
    ///
    /// The element is treated as a register of one bit. A state is ruled out if each change that leads to it was followed by a
    /// certain change to the opposite through the same node. Where two changes came through different nodes, either may win.
    fn change_that_rules_out(&self, id: ElementId, is_there: bool) -> Option<Op<'h>> {
        let (mut to_the_state, mut to_the_opposite) = (Vec::new(), Vec::new());
        for change in self.changes_of(id) {
            if change.is_add == is_there {
                to_the_state.push(self.object.op(change.id));
            } else if change.is_certain {
                to_the_opposite.push(self.object.op(change.id));
            }
        }
        let may_be_initial = self.object.initial.as_ref().is_none_or(|initial| {
            let was_there = items_of(initial).binary_search(self.element(id).value).is_ok();
            was_there == is_there
        });
        let last_writes = LastWrites::by_client(to_the_opposite.into_iter());
        let (_writer, overwriter) = last_writes.find_overwrite(&to_the_state, may_be_initial)?;
        Some(overwriter)
    }

    /// Checks that the final reads of a list are equal, and reports the first index at which two of them differ.
    fn compare_final_lists(&self, evidence: &mut ConvergenceEvidence<'h>) {
        let items = |read: &Op<'h>| items_of(read.output);
        let Some((first, others)) = self.finals.certain.split_first() else {
            return;
        };
        let Some(other) = others.iter().find(|other| items(other) != items(first)) else {
            return;
        };
        let index = items(first)
            .iter()
            .zip(items(other))
            .take_while(|(a, b)| a == b)
            .count();
        let said_by = |read: &Op<'h>| match items(read).get(index).cloned() {
            Some(item) => Said::Nth { index, item },
            None => Said::Length(index),
        };
        let has_unknown = self.changes.iter().any(|change| !change.is_certain);
        let reads = [(other.id, said_by(other)), (first.id, said_by(first))];
        evidence.disagreement(&self.finals, has_unknown, reads);
    }
}
