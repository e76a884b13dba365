//! The smaller plans that a failed run suggests, without any search.

use std::cmp::Reverse;

use partita_generator::faults::PlannedFault;
use partita_generator::milestone::Milestone;
use partita_generator::possible_fault::FaultRole;
use partita_nemesis::event::Event;
use partita_nemesis::fault::{self, Category, Failpoint, Fault};

use super::plan_reductions::{AFTERWARDS_MS, alone, changed, end_at, suspects};
use super::sighting::{Sighting, Span};
use crate::plan::Plan;

/// The load before the first fault of a compressed plan, in milliseconds.
pub(super) const BEFORE_MS: u64 = 1_000;
/// The longest time between two of its faults.
const BETWEEN_MS: u64 = 1_500;
/// How long a brief fault lasts.
const BRIEF_MS: u64 = 1_000;

/// A plan, and how it failed.
#[derive(Clone, Copy)]
pub(super) struct FailedPlan<'a> {
    pub(super) plan: &'a Plan,
    pub(super) sighting: &'a Sighting,
}

/// Whether nodes must recover from their files after this fault.
pub(super) fn restarts(fault: &dyn Fault) -> bool {
    let (facts, roles) = (fault.facts(), fault::roles(fault));
    facts.crash_rank > 0
        || roles.contains(&FaultRole::FileDamage)
        || facts.breaks_promises
        || roles.contains(&FaultRole::CleanRestart)
        || facts.category == Category::Disk && facts.isolates
}

impl<'a> FailedPlan<'a> {
    /// The faults that struck before the violation was certain. No other can have caused it.
    fn causes(self) -> impl Iterator<Item = (&'static dyn Fault, &'a PlannedFault, Span)> {
        self.plan.planned().filter_map(move |(fault, planned)| {
            let span = *self.sighting.faults.get(&planned.id)?;
            (span.began_ms <= self.sighting.certain_ms).then_some((fault, planned, span))
        })
    }

    /// The ids of the possible causes that are `wanted`, the likeliest first: the first fault after the contradicted operation, the
    /// last before it, the last before the violation, and from there outwards.
    pub(super) fn ranked(self, wanted: fn(&dyn Fault) -> bool) -> Vec<u64> {
        let moment = self.sighting.contradicted_ms.unwrap_or(self.sighting.certain_ms);
        let causes = self.causes().filter(|(fault, ..)| wanted(*fault));
        let (mut after, mut before): (Vec<_>, Vec<_>) = causes
            .map(|(_, planned, span)| (planned.id, span))
            .partition(|(_, span)| span.began_ms >= moment);
        after.sort_by_key(|(_, span)| span.began_ms);
        if let Some(later) = after.get_mut(1..).filter(|later| !later.is_empty()) {
            later.rotate_right(1);
        }
        before.sort_by_key(|(_, span)| Reverse((span.ended_ms.min(moment), span.began_ms)));
        let in_turn = (0..after.len().max(before.len())).flat_map(|at| [after.get(at), before.get(at)]);
        in_turn.flatten().map(|&(id, _)| id).collect()
    }

    /// The plan without all that followed the violation.
    pub(super) fn trimmed(self) -> Option<Plan> {
        let causes = self.ranked(|_| true);
        changed(self.plan, |request| {
            request.faults.retain(|fault| causes.contains(&fault.id));
            end_at(request, self.sighting.certain_ms + AFTERWARDS_MS);
        })
    }

    /// The plan with only these faults, at the times at which they came. The load ends soon after them and the contradicted
    /// operation: final reads can show what is lost by then.
    pub(super) fn in_place(self, ids: &[u64]) -> Option<Plan> {
        self.only(ids, false, u64::MAX)
    }

    /// The plan with only these faults, and without long stretches in which none is in force.
    pub(super) fn compressed(self, ids: &[u64]) -> Option<Plan> {
        // Listed requests have their own times.
        self.only(ids, self.plan.requests.is_none(), u64::MAX)
    }

    /// As [`compressed`](Self::compressed), and each fault is healed soon.
    pub(super) fn brief(self, ids: &[u64]) -> Option<Plan> {
        self.only(ids, self.plan.requests.is_none(), BRIEF_MS)
    }

    fn only(self, ids: &[u64], compresses: bool, longest_ms: u64) -> Option<Plan> {
        let kept = self.causes().filter(|(_, planned, _)| ids.contains(&planned.id));
        let mut kept = Vec::from_iter(kept.map(|(_, planned, span)| {
            let waits = planned.when.is_some()
                || Milestone::awaited(&planned.settings).is_some()
                || Event::of(&planned.settings).is_some()
                || Failpoint::of(&planned.settings).is_some();
            let at_ms = match (self.plan.virtual_time, waits) {
                (true, _) => planned.at_ms,
                (false, true) => span.due_ms,
                // It may have waited for a fault that is now left out.
                (false, false) => span.began_ms,
            };
            let for_ms = planned.for_ms.min(longest_ms);
            // The end of the run may have cut it short.
            let ended_ms = span.ended_ms.saturating_sub(planned.for_ms - for_ms);
            let ended_ms = ended_ms.max(span.ended_ms.min(span.began_ms + for_ms));
            (
                PlannedFault {
                    at_ms,
                    for_ms,
                    ..planned.clone()
                },
                ended_ms,
            )
        }));
        kept.sort_by_key(|(fault, _)| fault.at_ms);
        let (mut busy_until, mut cut) = (0, 0);
        for (position, (fault, ended_ms)) in kept.iter_mut().enumerate() {
            if compresses {
                let longest = if position == 0 { BEFORE_MS } else { BETWEEN_MS };
                cut += fault.at_ms.saturating_sub(busy_until + longest);
            }
            busy_until = busy_until.max(*ended_ms).max(fault.at_ms);
            fault.at_ms -= cut;
        }
        let Sighting {
            certain_ms,
            contradicted_ms,
            ..
        } = *self.sighting;
        let needed = busy_until.max(if compresses {
            0
        } else {
            contradicted_ms.unwrap_or(certain_ms)
        });
        let end = (needed.min(certain_ms) + AFTERWARDS_MS).saturating_sub(cut);
        changed(self.plan, |request| {
            request.faults = kept.into_iter().map(|(fault, _)| fault).collect();
            end_at(request, end);
        })
    }

    /// Plans with few faults, the likeliest to fail first. The first have the shortest runs, too.
    pub(super) fn likely(self) -> Vec<Plan> {
        let (crashes, all) = (self.ranked(restarts), self.ranked(|_| true));
        let first = |ids: &[u64], most: usize| ids[..most.min(ids.len())].to_vec();
        // A search of crash points makes dozens of crashes, and the violation follows its cause at once.
        let single = suspects(self.plan).into_iter();
        let single = single.filter(|&at| all.contains(&self.plan.faults[at].id));
        let mut plans = Vec::from_iter(single.map(|at| changed(self.plan, |request| alone(request, at))));
        let few = [
            first(&crashes, 2),
            first(&all, 2),
            first(&crashes, 3),
            first(&all, 4),
        ];
        let few = Vec::from_iter(few.iter().filter(|ids| !ids.is_empty()));
        plans.extend(few.iter().map(|ids| self.compressed(ids)));
        // The bug may need as much data as there was by then.
        plans.extend(few.iter().rev().take(2).rev().map(|ids| self.in_place(ids)));
        plans.extend((all.len() > 8).then(|| self.in_place(&all[..8])));
        plans.into_iter().flatten().collect()
    }
}
