//! The passes that learn what a violation needs: which faults, calls and variables.

use super::other_ways::{making_up_for, trigger_of};
use super::plan_reductions::changed;
use super::search::Search;
use crate::plan::{Plan, TestCaseStep};
use crate::triage::trigger::{Need, Trigger, with_milder};

const TRYING: &str = "trying what the violation needs";
/// Where a seed decides what a crash loses, or how threads run, a plan is also tried with so many others.
const OTHER_SEEDS: u64 = 4;

impl Search<'_, '_> {
    pub(super) fn widest_trigger(&self) -> Trigger {
        trigger_of(self.plan(), self.signature)
    }

    /// Ends the search if the test case fails with only a known trigger, and passes without any part of it. That takes a few runs, where
    /// shrinking takes dozens.
    pub(super) fn known_triggers(&mut self) -> anyhow::Result<()> {
        // One failure is enough to show what a test case does not need.
        self.trials.confirms = self.signature.is_incidental();
        let (known, has) = (self.known.unwrap_or_default(), self.plan().widest_trigger());
        let granted = &has - &self.widest_trigger();
        let possible = known.iter().filter(|it| it.is_subset(&with_milder(&has)));
        if self.any_fails(self.with_only(possible.map(|it| with_milder(&(it | &granted)))))? {
            let trigger = self.widest_trigger();
            let fewer = self.with_only(trigger.iter().map(|it| self.plan().all_but(it)));
            self.is_minimal = !self.once(|search| search.improve(TRYING, fewer))?
                && !self.trials.is_over()
                && known.contains(&trigger);
            self.is_done = self.is_minimal;
        }
        Ok(())
    }

    pub(super) fn without_faults(&mut self) -> anyhow::Result<()> {
        let calm = self.with_only([self
            .widest_trigger()
            .into_iter()
            .filter(Need::is_of_load)
            .collect()]);
        self.once(|search| search.improve("trying no faults", calm))
            .map(drop)
    }

    /// With fewer needs a test case may do with fewer steps, and the other way round.
    pub(super) fn find_trigger(&mut self) -> anyhow::Result<()> {
        loop {
            let before = self.widest_trigger();
            self.fewer_needs()?;
            if self.widest_trigger() == before {
                break;
            }
            self.once(Self::single_steps)?;
        }
        let known = self.known.unwrap_or_default();
        self.without_stand_ins(known)?;
        if self.is_minimal && !known.contains(&self.widest_trigger()) {
            self.other_triggers = self.other_triggers();
        }
        Ok(())
    }

    /// Leaves out calls and variables. Few of them matter, so they go in groups.
    pub(super) fn less_load(&mut self) -> anyhow::Result<()> {
        let plan = self.plan().clone();
        let (load, faults): (Trigger, Trigger) =
            plan.widest_trigger().into_iter().partition(Need::is_of_load);
        self.leave_out(TRYING, Vec::from_iter(load), usize::MAX, |request, left| {
            plan.keep_only(
                request,
                &with_milder(&faults.iter().cloned().chain(left).collect()),
            );
        })
    }

    /// Takes out one need after another.
    pub(super) fn fewer_needs(&mut self) -> anyhow::Result<()> {
        let mut needed = Trigger::new();
        loop {
            let open = (&self.widest_trigger() - &needed).into_iter().rev();
            let fewer =
                open.filter_map(|need| Some((self.with_only([self.plan().all_but(&need)]).pop()?, need)));
            let (plans, open): (Vec<_>, Vec<_>) = fewer.unzip();
            let other_ways = open
                .iter()
                .flat_map(|need| making_up_for(self.plan(), need))
                .collect();
            let has_failed =
                self.any_fails(plans.clone())? || self.once(|search| search.improve(TRYING, other_ways))?;
            let passed = open
                .iter()
                .zip(&plans)
                .filter(|(_, plan)| self.trials.has_only_passed(plan));
            needed.extend(passed.map(|(need, _)| need.clone()));
            if !has_failed {
                self.is_minimal = open.iter().all(|it| needed.contains(it));
                return Ok(());
            }
        }
    }

    /// Makes the first of these plans that fails the best, or one that is much like it.
    fn any_fails(&mut self, plans: Vec<Plan>) -> anyhow::Result<bool> {
        let alike = Vec::from_iter(plans.iter().flat_map(alike));
        let first = if alike.is_empty() {
            alike
        } else {
            [plans.clone(), alike].concat()
        };
        Ok(self.once(|search| search.improve(TRYING, first))? || self.improve(TRYING, plans)?)
    }

    fn with_only(&self, allowed: impl IntoIterator<Item = Trigger>) -> Vec<Plan> {
        self.with_each(allowed, |request, allowed| {
            self.plan().keep_only(request, &allowed)
        })
    }

    /// Takes a step in which each plan gets one try.
    pub(super) fn once<T>(&mut self, step: impl FnOnce(&mut Self) -> T) -> T {
        let tries = std::mem::replace(&mut self.trials.tries, 1);
        let result = step(self);
        self.trials.tries = tries;
        result
    }
}

/// Plans that have the same needs as this one, and may fail where it passes.
fn alike(plan: &Plan) -> Vec<Plan> {
    let mut steps = plan.steps.clone().unwrap_or_default();
    // A fault that has lost its failpoint had struck in a later step, which is often the last.
    let last = steps
        .iter()
        .rposition(|it| matches!(it, TestCaseStep::Fault(_)) || *it == TestCaseStep::reopen());
    if let Some(at) = last.filter(|&at| !steps[at].is_aimed()) {
        steps[at..].rotate_left(1);
    }
    let seeds = 0..=if plan.has_strict_disks() || plan.virtual_time {
        OTHER_SEEDS
    } else {
        0
    };
    let plans = seeds
        .filter(|_| last.is_some() || plan.virtual_time)
        .filter_map(|more| {
            for step in &mut steps {
                if let TestCaseStep::Fault(fault) = step {
                    fault.seed += more;
                }
            }
            changed(plan, |request| {
                request.steps = plan.steps.as_ref().map(|_| steps.clone());
                request.seed = Some(plan.seed ^ more);
            })
        });
    plans.collect()
}
