//! The order in which a plan is made smaller to learn what its violation needs. Nodes, clients and the rate say little about a
//! cause, so they are not reduced.

use super::other_ways::making_up_for;
use super::plan_reductions::changed;
use super::search::Search;
use crate::plan::{Plan, Step};
use crate::verdict::groups::need::{Need, Needs, has_fault, with_milder};

const TRYING: &str = "trying what the violation needs";
/// Where a seed decides what a crash loses, or how threads run, a plan is also tried with so many others.
const OTHER_SEEDS: u64 = 4;

/// How hard clients work.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub(crate) clients: u32,
    pub(crate) rate: f64,
}

impl Search<'_, '_> {
    /// The most that the violation can need of a plan. The last words of a node say more than where it had crashed before.
    pub(super) fn needs_of(&self, plan: &Plan) -> Needs {
        let mut needs = plan.needs();
        needs.retain(|it| !(it.is_failpoint() && self.symptom.is_exit()));
        needs
    }

    pub(super) fn needs(&self) -> Needs {
        self.needs_of(self.plan())
    }

    /// Tries the plan with only what earlier violations needed. Returns whether it fails so, and passes without any of that.
    /// That takes a few runs, where shrinking takes dozens.
    pub(super) fn needs_as_before(&mut self, guesses: &[Needs], usual: Option<Load>) -> anyhow::Result<bool> {
        let (short, whole) = (self.until_violation(), self.plan());
        let (has, granted) = (with_milder(&short.needs()), &whole.needs() - &self.needs());
        let guesses = Vec::from_iter(guesses.iter().filter(|it| it.is_subset(&has)));
        // A run that passes takes its whole time, so the short plans come first.
        let plans = [&short, whole]
            .into_iter()
            .flat_map(|plan| guesses.iter().map(move |guess| (plan, *guess)));
        // Under a light load, a race that needs no fault shows only while one widens its window, and almost any will do.
        let busier = usual.and_then(|it| self.with_at_least(it));
        let races = guesses.iter().filter(|it| !has_fault(it));
        let races = races.filter_map(|guess| Some((busier.as_ref()?, *guess)));
        let plans = races.chain(plans).filter_map(|(plan, guess)| {
            changed(plan, |it| plan.keep_only(it, &with_milder(&(guess | &granted))))
        });
        if !self.any_fails(plans.collect())? {
            return Ok(false);
        }
        let needs = self.needs();
        let mut fewer = self.with_only(needs.iter().map(|it| self.plan().all_but(it)));
        fewer.retain(|it| !self.may_fail_by_luck(it) || self.always_fails(it));
        let has_fewer = self.once(|search| search.improve(TRYING, fewer))?;
        Ok(!has_fewer && !self.trials.is_over() && guesses.contains(&&needs))
    }

    /// The best plan with this load, if it has less. More load alone could make a recovery late.
    fn with_at_least(&self, Load { clients, rate }: Load) -> Option<Plan> {
        let plan = self.plan();
        let is_lighter = plan.concurrency < clients || plan.rate < rate;
        if !is_lighter || plan.has_lives() || self.symptom.is_incidental() {
            return None;
        }
        changed(plan, |it| {
            (it.concurrency, it.rate) = (Some(plan.concurrency.max(clients)), Some(plan.rate.max(rate)));
        })
    }

    pub(super) fn try_without_faults(&mut self) -> anyhow::Result<bool> {
        let calm = self.with_only([self.needs().into_iter().filter(Need::is_of_load).collect()]);
        self.once(|search| search.improve("trying no faults", calm))
    }

    /// Shrinks the plan to what its violation needs. Returns whether there was time to try it without each of that.
    pub(super) fn find_needs(&mut self) -> anyhow::Result<bool> {
        if self.plan().steps.is_some() {
            if !self.repeat_life()? && !self.any_fails(self.trials.unchanged.clone())? {
                return Ok(false);
            }
            // A life is much the same each time, and there are many steps to try.
            self.once(Self::less_load)?;
            self.once(Self::plainer_faults)?;
            loop {
                self.once(Self::fewer_steps)?;
                let before = self.needs();
                let is_done = self.fewer_needs()?;
                if self.needs() == before {
                    return Ok(is_done);
                }
            }
        }
        self.try_without_faults()?;
        self.likeliest_faults()?;
        if !self.trials.is_repeated() {
            return Ok(false);
        }
        // Each new run is another chance.
        if self.turn_into_life()? {
            return self.find_needs();
        }
        self.once(Self::less_load)?;
        let is_done = self.fewer_needs()?;
        if self.turn_into_life()? {
            return self.find_needs();
        }
        self.once(|search| search.leave_out_faults(usize::MAX))?;
        Ok(is_done)
    }

    /// The best plan without the faults that came after its violation.
    pub(super) fn until_violation(&self) -> Plan {
        self.evidence()
            .trimmed()
            .filter(|it| it.life().is_none())
            .unwrap_or_else(|| self.plan().clone())
    }

    /// Of many calls and variables few matter, so they go in groups.
    fn less_load(&mut self) -> anyhow::Result<()> {
        let plan = self.plan().clone();
        let (load, faults): (Needs, Needs) = plan.needs().into_iter().partition(Need::is_of_load);
        self.leave_out(TRYING, Vec::from_iter(load), usize::MAX, |request, left| {
            plan.keep_only(
                request,
                &with_milder(&faults.iter().cloned().chain(left).collect()),
            );
        })
    }

    /// Takes out one need after another. Returns whether the plan has passed without each that is left.
    fn fewer_needs(&mut self) -> anyhow::Result<bool> {
        let mut needed = Needs::new();
        loop {
            let open = (&self.needs() - &needed).into_iter().rev();
            let fewer =
                open.filter_map(|need| Some((self.with_only([self.plan().all_but(&need)]).pop()?, need)));
            let (plans, open): (Vec<_>, Vec<_>) = fewer.unzip();
            if let Some(at) =
                (0..open.len()).find(|&at| open[at].is_failpoint() && self.may_fail_by_luck(&plans[at]))
            {
                if !self.always_fails(&plans[at]) || !self.improve(TRYING, vec![plans[at].clone()])? {
                    needed.insert(open[at].clone());
                }
                continue;
            }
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
                return Ok(open.iter().all(|it| needed.contains(it)));
            }
        }
    }

    /// Whether crashes that the best plan aims come at any moment in this one. Under load they hit a window now and then.
    fn may_fail_by_luck(&self, plan: &Plan) -> bool {
        let is_aimed = |plan: &Plan| self.needs_of(plan).iter().any(Need::is_failpoint);
        plan.steps.is_none() && !plan.faults.is_empty() && is_aimed(self.plan()) && !is_aimed(plan)
    }

    fn always_fails(&mut self, plan: &Plan) -> bool {
        let tries = self.trials.tries as usize;
        self.trials.failing(vec![plan.clone(); tries]).len() == tries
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

    fn with_only(&self, allowed: impl IntoIterator<Item = Needs>) -> Vec<Plan> {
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
        .rposition(|it| matches!(it, Step::Fault(_)) || *it == Step::reopen());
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
                if let Step::Fault(fault) = step {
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
