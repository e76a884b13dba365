//! The order in which single events are tried in place of faults.

use partita_stored_run::hit::{Hit, What};

use super::pins::has_events;
use super::plan_reductions::{changed, with_seed};
use super::search::Search;

/// How many kinds of events are tried, and in how many plans at most.
const KINDS_MAX: usize = 5;
const PLANS_MAX: usize = 16;

impl Search<'_, '_> {
    /// Pins one more event. Returns whether it has.
    pub(super) fn pin_an_event(&mut self) -> anyhow::Result<bool> {
        self.end_with_the_stall()?;
        let (evidence, seeds) = (
            self.evidence(),
            if self.plan().virtual_time {
                self.trials.tries.max(3)
            } else {
                1
            },
        );
        let mut plans = Vec::new();
        for (rank, hit) in (0..).zip(evidence.suspects()).take(KINDS_MAX) {
            for (size, plan) in (0..).zip(evidence.around(hit)) {
                plans.extend(
                    (0..seeds)
                        .filter_map(|more| Some((2 * rank + 2 * size + 3 * more, with_seed(&plan, more)?))),
                );
            }
        }
        plans.sort_by_key(|it| it.0);
        let mut plans = Vec::from_iter(plans.into_iter().map(|it| it.1).take(PLANS_MAX));
        // The first guess is mostly right, and runs beside it would be wasted.
        let others = plans.split_off(plans.len().min(1));
        Ok(self.improve("trying single events", plans)? || self.improve("trying single events", others)?)
    }

    /// Tries the plan without all faults that have events, unless that leaves none.
    pub(super) fn without_events(&mut self) -> anyhow::Result<()> {
        let Some(trimmed) = self
            .evidence()
            .trimmed()
            .filter(|_| self.evidence().hits().next().is_some())
        else {
            return Ok(());
        };
        let others = Vec::from_iter(
            trimmed
                .planned()
                .filter(|&it| !has_events(&trimmed, it))
                .map(|it| it.1.clone()),
        );
        let plan = changed(&trimmed, |plan| plan.faults = others).filter(|it| !it.faults.is_empty());
        self.improve("trying fewer faults", Vec::from_iter(plan))
            .map(drop)
    }

    /// Nothing in a stall says what it has harmed. But virtual time repeats the beginning of a run, so halving finds the last that matters.
    fn end_with_the_stall(&mut self) -> anyhow::Result<()> {
        let (evidence, is_stall) = (self.evidence(), |it: &&Hit| matches!(it.what, What::Stall(_)));
        if !self.plan().virtual_time || evidence.suspects().into_iter().filter(is_stall).count() <= 2 {
            return Ok(());
        }
        let plans = Vec::from_iter(
            evidence
                .hits()
                .filter(is_stall)
                .filter_map(|it| evidence.until(it)),
        );
        let mut open = 0..plans.len().saturating_sub(1);
        while !open.is_empty() {
            let middle = open.start.midpoint(open.end);
            match self.improve("trying fewer events", vec![plans[middle].clone()])? {
                true => open.end = middle,
                false => open.start = middle + 1,
            }
        }
        Ok(())
    }
}
