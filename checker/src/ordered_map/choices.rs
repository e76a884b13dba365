//! What a history leaves open, as the nodes and flags of a [`Solver`], and the first draft.
//!
//! Each step is a node. So is the *cut* of each crash: the crash undoes the writes between its cut and itself, but for those that
//! bypass the log and are kept. A value that only one write stores narrows the choices at once: that write has happened, before the
//! read, and no crash between the two has undone it.

use rustc_hash::FxHashMap;

use super::lists::List;
use super::solver::{FALSE, Literal, Solver, TRUE};
use super::steps::{Action, Durability, MapStep, StepId};
use super::table::{ABSENT, Table};
use super::timeline::{Node, Timeline, Window};

/// What it costs that a write happens or survives against the first guess. To move a step by one slot costs 1.
const PRICE: u32 = 64;

#[derive(Clone, Copy)]
pub(super) struct Crash {
    pub(super) step: StepId,
    pub(super) cut: Node,
    /// The last slot of this crash and the earlier ones, and the first of the cuts of this one and the later ones.
    latest: u32,
    reach: u32,
}

#[derive(Clone, Copy)]
pub(super) struct Role {
    /// Whether the step takes effect.
    pub(super) happens: Literal,
    /// Whether the step is an acknowledged write near a crash, which takes effect and is durable only if it has something to change.
    pub(super) may_idle: bool,
    pub(super) is_crash: bool,
    /// No crash before this slot undoes it.
    lasts: u32,
}

pub(super) struct Choices<'a, 'h> {
    pub(super) steps: &'a [MapStep<'h>],
    pub(super) table: &'a Table<'h>,
    pub(super) solver: Solver,
    pub(super) roles: List<Role>,
    /// The crashes that may undo writes, in the order of their steps and of their cuts.
    pub(super) crashes: Vec<Crash>,
    /// Whether a write that bypasses the log survives a crash. It does not until a rule asks.
    kept: FxHashMap<(StepId, StepId), Literal>,
}

impl<'a, 'h> Choices<'a, 'h> {
    pub(super) fn of(
        steps: &'a [MapStep<'h>],
        table: &'a Table<'h>,
        durability: Durability,
    ) -> Choices<'a, 'h> {
        let mut windows = List(Vec::from_iter(
            steps.iter().map(|it| [it.invoked, it.deadline - 1]),
        ));
        let mut roles = List(Vec::from_iter(steps.iter().map(|step| {
            let is_durable =
                step.action == Action::Sync || durability == Durability::Acknowledged && step.is_certain;
            Role {
                happens: if step.is_certain || step.is_crash() {
                    TRUE
                } else {
                    FALSE
                },
                may_idle: false,
                is_crash: step.is_crash() && durability != Durability::Full,
                lasts: if is_durable { u32::MAX } else { 0 },
            }
        })));
        let mut is_seen = List(vec![false; table.sources.0.len()]);
        for read in 0..roles.end() {
            for view in table.views.of(read) {
                for &(_, entry) in table.seen.part(view.entries.clone()) {
                    is_seen[entry] = true;
                    if let Some(write) = table
                        .only_source(entry)
                        .filter(|&it| windows[it][0] <= windows[read][1])
                    {
                        windows[write][1] = windows[write][1].min(windows[read][1]);
                        windows[read][0] = windows[read][0].max(windows[write][0]);
                        let role = &mut roles[write];
                        (role.happens, role.lasts) = (TRUE, role.lasts.max(windows[read][0]));
                    }
                }
            }
        }
        let mut timeline = Timeline::default();
        for (id, step) in (0..).zip(steps) {
            let [first, last] = windows[id];
            let (slot, weight) = match step.action {
                Action::Write(_) if step.is_certain => (first.midpoint(last), 3),
                Action::Write(_) if roles[id].happens == TRUE => (last, 1),
                _ if step.is_certain => (first.midpoint(last), 1),
                _ => (first, 0),
            };
            timeline.add(windows[id], slot, weight);
        }
        let crashes = add_cuts(&mut timeline, steps, &roles, durability);
        let mut choices = Choices {
            steps,
            table,
            solver: Solver::new(timeline),
            roles,
            crashes,
            kept: FxHashMap::default(),
        };
        choices.add_flags(&is_seen, durability);
        choices
    }

    fn add_flags(&mut self, is_seen: &List<bool>, durability: Durability) {
        let mut unseen_values_matter = false;
        for (id, step) in (0..)
            .zip(self.steps)
            .filter(|_| durability == Durability::Acknowledged)
        {
            let may_idle =
                step.is_certain && matches!(step.action, Action::Write(_)) && !step.always_writes();
            if may_idle && self.crashes_over(id).next().is_some() {
                self.roles[id].may_idle = true;
                self.roles[id].happens = !self.solver.flag(id, PRICE);
                unseen_values_matter |= self.must_change(id);
            }
        }
        for id in 0..self.roles.end() {
            let mut entries = self.table.edits.of(id).iter().map(|it| it.entry);
            if self.roles[id].happens == FALSE
                && entries.any(|it| unseen_values_matter || it == ABSENT || is_seen[it])
            {
                self.roles[id].happens = self.solver.flag(id, PRICE);
            }
        }
    }

    pub(super) fn step(&self, id: StepId) -> &'a MapStep<'h> {
        &self.steps[id as usize]
    }

    #[inline]
    pub(super) fn window(&self, node: Node) -> Window {
        self.solver.timeline.window(node)
    }

    /// Whether it would be wrong to let the write take effect with nothing to change. For one in the log, that only adds a sync.
    pub(super) fn must_change(&self, write: StepId) -> bool {
        self.roles[write].may_idle && self.step(write).may_bypass_log && !self.step(write).is_partial
    }

    /// All but the first few, which are certainly before this slot.
    pub(super) fn crashes_from(&self, slot: u32) -> &[Crash] {
        &self.crashes[self.crashes.partition_point(|it| it.latest < slot)..]
    }

    /// The crashes that may come after a write while their cuts come before it.
    fn crashes_over(&self, write: StepId) -> impl Iterator<Item = Crash> {
        let ([first, last], timeline) = (self.window(write), &self.solver.timeline);
        let later = self.crashes_from(first);
        let near = later.iter().copied().take_while(move |it| it.reach <= last);
        near.filter(move |it| timeline.may_precede(it.cut, write) && timeline.may_precede(write, it.step))
    }

    /// The crashes that may undo a write before a read.
    pub(super) fn threats(&self, write: StepId, read: StepId) -> impl Iterator<Item = Crash> {
        let in_time = move |it: &Crash| self.step(it.step).invoked <= self.window(read)[1];
        (self.crashes_over(write).take_while(in_time)).filter(move |it| !self.outlasts(write, it.step))
    }

    fn outlasts(&self, write: StepId, crash: StepId) -> bool {
        self.step(crash).deadline <= self.roles[write].lasts
    }

    /// Whether the draft keeps a write that lies between a crash and its cut.
    pub(super) fn is_kept(&self, write: StepId, crash: StepId) -> bool {
        self.outlasts(write, crash)
            || self
                .kept
                .get(&(write, crash))
                .is_some_and(|&it| self.solver.holds(it))
    }

    /// Adds what must all hold for a write to be in effect at a read, though it may be overwritten.
    pub(super) fn in_effect(&mut self, write: StepId, read: StepId, all: &mut Vec<Literal>) {
        all.extend([self.roles[write].happens, self.solver.before(write, read)]);
        for crash in Vec::from_iter(self.threats(write, read)) {
            let kept = match self.step(write).may_bypass_log {
                true => {
                    *(self.kept.entry((write, crash.step))).or_insert_with(|| self.solver.flag(crash.step, 1))
                }
                false => FALSE,
            };
            let undone = [
                self.solver.before(crash.cut, write),
                self.solver.before(write, crash.step),
                self.solver.before(crash.step, read),
                !kept,
            ];
            all.push(!self.solver.all(&undone));
        }
    }
}

/// A cut comes after each sync before its crash, and after each write in the log that outlasts the crash.
fn add_cuts(
    timeline: &mut Timeline<Literal>,
    steps: &[MapStep<'_>],
    roles: &List<Role>,
    durability: Durability,
) -> Vec<Crash> {
    let ids = Vec::from_iter((0..roles.end()).filter(|&id| roles[id].is_crash));
    let (mut synced, mut shown) = (vec![0; ids.len() + 1], vec![0; ids.len()]);
    for (id, step) in (0..).zip(steps).filter(|_| !ids.is_empty()) {
        let [first, last] = timeline.window(id);
        let next = ids.partition_point(|&crash| timeline.window(crash)[0] <= last);
        if step.syncs(durability) {
            synced[next] = synced[next].max(first);
        } else if !step.may_bypass_log && roles[id].lasts != u32::MAX {
            for at in (next..ids.len()).take_while(|&at| timeline.window(ids[at])[1] < roles[id].lasts) {
                shown[at] = shown[at].max(first);
            }
        }
    }
    let (mut crashes, mut latest) = (Vec::new(), 0);
    for (at, step) in ids.into_iter().enumerate() {
        synced[at + 1] = synced[at + 1].max(synced[at]);
        let (reach, last) = (synced[at].max(shown[at]), timeline.window(step)[1]);
        // Most stores that sync lose nothing, and the others all that no read has shown.
        let slot = if durability == Durability::Prefix {
            reach
        } else {
            last
        };
        let cut = timeline.add([reach, last], slot, 0);
        latest = latest.max(last);
        crashes.push(Crash {
            step,
            cut,
            latest,
            reach,
        });
    }
    for at in (1..crashes.len()).rev() {
        crashes[at - 1].reach = crashes[at - 1].reach.min(crashes[at].reach);
    }
    crashes
}
