//! Makes the steps in the order of the draft on one map, and notes what is wrong. When the draft changes, it goes back only as far as
//! it must.

use std::ops::Range;

use super::choices::{Choices, Crash};
use super::lists::{List, NONE};
use super::solver::TRUE;
use super::steps::{Action, StepId};
use super::table::{ABSENT, EntryId, Key};
use super::timeline::Time;

/// What the map has under a key.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Cell {
    pub(super) key: Key,
    pub(super) entry: EntryId,
    /// A write in effect that leaves this, after which none leaves anything else; or [`NONE`] if none has stored anything.
    pub(super) writer: StepId,
}

/// A read has found something else than the map has. An idle write counts as a read of what it leaves.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Mismatch {
    pub(super) read: StepId,
    pub(super) wanted: EntryId,
    pub(super) held: Cell,
}

pub(super) enum Objection {
    Mismatch(Mismatch),
    /// The crash has reached a sync, or a write in the log that it can't undo.
    OutOfReach(StepId, Crash),
    /// The write has taken effect, though it had nothing to change in these cells.
    Idle(StepId, Vec<Cell>),
}

/// A write or a sync that is in effect.
#[derive(Clone)]
struct Logged {
    step: StepId,
    /// A part of the journal.
    overwritten: Range<u32>,
    earlier: u32,
}

/// A step that was made, and how things stood before.
struct Made {
    time: Time,
    journal: u32,
    log: u32,
    latest: u32,
    undone: u32,
}

pub(super) struct Replay {
    cells: List<Cell>,
    /// A bit for each key that has a value.
    present: List<u64>,
    /// The cells that were overwritten.
    journal: List<Cell>,
    /// A chain that begins with `latest`.
    log: List<Logged>,
    latest: u32,
    undone: List<StepId>,
    made: List<Made>,
    /// For each step, its index in `made`, or [`NONE`].
    indices: List<u32>,
    /// The steps to come, the next one last. Times that their steps no longer have are passed over.
    ahead: Vec<Time>,
    pub(super) objections: Vec<Objection>,
}

impl Replay {
    pub(super) fn new(choices: &Choices<'_, '_>) -> Replay {
        let keys = 0..choices.table.places.end();
        let mut ahead = Vec::from_iter(
            (0..choices.roles.end())
                .rev()
                .map(|id| choices.solver.timeline.time(id)),
        );
        ahead.sort_by(|one, other| other.cmp(one));
        let (entry, writer) = (ABSENT, NONE);
        Replay {
            present: List(vec![0; keys.len().div_ceil(64)]),
            cells: List(keys.map(|key| Cell { key, entry, writer }).collect()),
            journal: List::default(),
            log: List::default(),
            latest: NONE,
            undone: List::default(),
            made: List(Vec::with_capacity(ahead.len())),
            indices: List(vec![NONE; ahead.len()]),
            ahead,
            objections: Vec::new(),
        }
    }

    /// Makes the next step, and returns its time.
    pub(super) fn advance(&mut self, choices: &Choices<'_, '_>) -> Option<Time> {
        loop {
            let time = self.ahead.pop()?;
            let (id, role) = (time.node(), choices.roles[time.node()]);
            let happens = role.happens == TRUE || choices.solver.holds(role.happens);
            if choices.solver.timeline.time(id) != time
                || self.indices[id] != NONE
                || !(happens || role.may_idle)
            {
                continue;
            }
            self.indices[id] = self.made.add(Made {
                time,
                journal: self.journal.end(),
                log: self.log.end(),
                latest: self.latest,
                undone: self.undone.end(),
            });
            let table = choices.table;
            match choices.step(id).action {
                Action::Read(_) => {
                    for view in table.views.of(id) {
                        self.compare(id, view.keys.clone(), table.seen.part(view.entries.clone()));
                    }
                }
                Action::Write(_) if !happens => self.compare_with_edits(choices, id),
                Action::Write(_) | Action::Sync => {
                    if choices.must_change(id) {
                        self.object_if_idle(choices, id);
                    }
                    self.write(choices, id);
                }
                Action::Restart { .. } if role.is_crash => self.crash(choices, id),
                Action::Restart { .. } => {}
            }
            return Some(time);
        }
    }

    /// The first of these keys that has a value.
    #[inline]
    fn first_present(&self, Range { mut start, end }: Range<Key>) -> Option<Key> {
        while start < end {
            match self.present[start / 64] >> (start % 64) {
                0 => start = (start | 63) + 1,
                bits => return Some(start + bits.trailing_zeros()).filter(|&key| key < end),
            }
        }
        None
    }

    fn compare(&mut self, read: StepId, keys: Range<Key>, seen: &[(Key, EntryId)]) {
        let mut next = keys.start;
        for &(key, wanted) in seen {
            if next < key {
                self.expect_none(read, next..key);
            }
            let held = self.cells[key];
            if held.entry != wanted {
                self.objections
                    .push(Objection::Mismatch(Mismatch { read, wanted, held }));
            }
            next = key + 1;
        }
        self.expect_none(read, next..keys.end);
    }

    fn expect_none(&mut self, read: StepId, mut keys: Range<Key>) {
        while let Some(key) = self.first_present(keys.clone()) {
            let (wanted, held) = (ABSENT, self.cells[key]);
            self.objections
                .push(Objection::Mismatch(Mismatch { read, wanted, held }));
            keys.start = key + 1;
        }
    }

    fn compare_with_edits(&mut self, choices: &Choices<'_, '_>, write: StepId) {
        for edit in choices.table.edits.of(write) {
            let left = (edit.entry != ABSENT).then_some((edit.keys.start, edit.entry));
            self.compare(write, edit.keys.clone(), left.as_slice());
        }
    }

    fn object_if_idle(&mut self, choices: &Choices<'_, '_>, write: StepId) {
        let edits = choices.table.edits.of(write).iter();
        let cells = edits.flat_map(|edit| edit.keys.clone().map(|key| (self.cells[key], edit.entry)));
        let same: Option<Vec<Cell>> = cells
            .map(|(cell, left)| (cell.entry == left).then_some(cell))
            .collect();
        self.objections
            .extend(same.map(|cells| Objection::Idle(write, cells)));
    }

    /// Returns the cell that was there.
    #[inline]
    fn swap(&mut self, cell: Cell) -> Cell {
        let (bits, at) = (&mut self.present[cell.key / 64], cell.key % 64);
        *bits = *bits & !(1 << at) | u64::from(cell.entry != ABSENT) << at;
        std::mem::replace(&mut self.cells[cell.key], cell)
    }

    fn set(&mut self, cell: Cell) {
        let old = self.swap(cell);
        self.journal.add(old);
    }

    fn write(&mut self, choices: &Choices<'_, '_>, writer: StepId) {
        let start = self.journal.end();
        for edit in choices.table.edits.of(writer) {
            let (mut key, entry) = (edit.keys.start, edit.entry);
            if key + 1 == edit.keys.end {
                self.set(Cell { key, entry, writer });
                continue;
            }
            while let Some(next) = self.first_present(key..edit.keys.end) {
                key = next;
                self.set(Cell { key, entry, writer });
            }
        }
        if !choices.crashes.is_empty() {
            self.latest = self.log.add(Logged {
                step: writer,
                overwritten: start..self.journal.end(),
                earlier: self.latest,
            });
        }
    }

    fn crash(&mut self, choices: &Choices<'_, '_>, id: StepId) {
        let crash = choices.crashes[choices.crashes.partition_point(|it| it.step < id)];
        let (timeline, mut kept) = (&choices.solver.timeline, Vec::new());
        while self.latest != NONE && timeline.time(self.log[self.latest].step) > timeline.time(crash.cut) {
            let Logged {
                step,
                overwritten,
                earlier,
            } = self.log[self.latest].clone();
            overwritten.rev().for_each(|at| self.set(self.journal[at]));
            self.latest = earlier;
            match choices.is_kept(step, id) {
                true => kept.push(step),
                false => self.undone.0.push(step),
            }
        }
        for step in kept.into_iter().rev() {
            if !choices.step(step).may_bypass_log {
                self.objections.push(Objection::OutOfReach(step, crash));
            }
            self.write(choices, step);
        }
    }

    /// Takes back the steps from this time on, and from the first on that the changes of the draft concern.
    pub(super) fn go_back(&mut self, choices: &mut Choices<'_, '_>, mut from: Time) {
        let (sorted, timeline) = (self.ahead.len(), &choices.solver.timeline);
        for node in choices.solver.changed.drain(..) {
            let cut = node.checked_sub(choices.roles.end());
            let id = cut.map_or(node, |at| choices.crashes[at as usize].step);
            let made = self.made.0.get(self.indices[id] as usize);
            from = from
                .min(timeline.time(id))
                .min(made.map_or(Time::NEVER, |it| it.time));
            self.ahead.push(timeline.time(id));
        }
        while let Some(made) = self.made.0.pop_if(|it| it.time >= from) {
            for at in (made.journal..self.journal.end()).rev() {
                self.swap(self.journal[at]);
            }
            self.journal.0.truncate(made.journal as usize);
            self.log.0.truncate(made.log as usize);
            self.undone.0.truncate(made.undone as usize);
            (self.latest, self.indices[made.time.node()]) = (made.latest, NONE);
            self.ahead.push(made.time);
        }
        if let Some(&last) = self.ahead[sorted..].iter().max() {
            let start = self.ahead[..sorted].partition_point(|&it| it > last);
            self.ahead[start..].sort_by(|one, other| other.cmp(one));
        }
    }

    /// The steps that were made. The writes that a crash has undone come once more after it.
    pub(super) fn order(&self, choices: &Choices<'_, '_>) -> Vec<StepId> {
        let mut order = Vec::with_capacity(self.made.0.len());
        for (at, made) in self.made.0.iter().enumerate() {
            let id = made.time.node();
            if !choices.crashes.is_empty()
                || matches!(choices.step(id).action, Action::Write(_) | Action::Read(_))
            {
                let end = self
                    .made
                    .0
                    .get(at + 1)
                    .map_or(self.undone.end(), |next| next.undone);
                order.push(id);
                order.extend(self.undone.part(made.undone..end).iter().rev());
            }
        }
        order
    }
}
