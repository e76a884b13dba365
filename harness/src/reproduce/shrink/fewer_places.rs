//! Narrows a stall in many functions to the one that matters. With fewer functions each gets more stalls, so the right ones fail
//! more often than the original did.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use partita_generator::possible_fault::{ALL_FUNCTIONS, FUNCTIONS};
use partita_stored_run::hit::What;

use super::guesses::FailedPlan;
use super::plan_reductions::end_at;
use super::search::Search;
use crate::plan::failpoints;

/// A try has so much more time than the last failure needed.
const MARGIN_MS: u64 = 3_000;

impl FailedPlan<'_> {
    /// The functions in which this fault held threads before the violation, the nearest to it first.
    fn places(self, fault: u64) -> Vec<String> {
        let certain = self.sighting.certain_ms;
        let moment = self.sighting.contradicted_ms.unwrap_or(certain);
        let mut stalls = Vec::from_iter(
            self.sighting
                .hits
                .iter()
                .filter(|it| it.fault == fault)
                .filter_map(|hit| {
                    let What::Stall(stall) = &hit.what else {
                        return None;
                    };
                    let began = Some(hit.at_us.max(0).cast_unsigned() / 1_000).filter(|&it| it <= certain)?;
                    let distance = |to: u64| to.abs_diff(to.clamp(began, began + stall.us / 1_000));
                    Some((
                        distance(moment).min(distance(certain)),
                        Reverse(stall.us),
                        stall.function.as_ref()?,
                    ))
                }),
        );
        stalls.sort_unstable();
        let mut seen = BTreeSet::new();
        stalls
            .into_iter()
            .filter(|it| seen.insert(it.2))
            .map(|it| it.2.clone())
            .collect()
    }
}

impl Search<'_, '_> {
    pub(super) fn fewer_places(&mut self) -> anyhow::Result<()> {
        for at in 0..self.plan().faults.len() {
            while self.narrow(at)? {}
        }
        Ok(())
    }

    /// Returns whether the fault at this position has fewer functions now.
    fn narrow(&mut self, at: usize) -> anyhow::Result<bool> {
        let Some(fault) = self.plan().faults.get(at).cloned() else {
            return Ok(false);
        };
        let places = self.evidence().places(fault.id);
        let Some(before) = fault.settings.text(FUNCTIONS).filter(|_| !places.is_empty()) else {
            return Ok(false);
        };
        let (near, far) = places.split_at(places.len().div_ceil(2));
        let lists = [1, 4, 16]
            .into_iter()
            .filter_map(|count| near.get(..count))
            .chain([near, far]);
        // A name may fit several functions, so only a shorter list is sure to lead to an end.
        let most = if before == ALL_FUNCTIONS {
            usize::MAX
        } else {
            before.matches(',').count()
        };
        let mut lists = Vec::from_iter(lists.filter(|it| (1..=most).contains(&it.len())));
        lists.dedup();
        let end = self.evidence().sighting.certain_ms + MARGIN_MS;
        let plans = self.with_each(lists, |plan, names| {
            plan.faults[at].settings = failpoints::with_word(&fault.settings, FUNCTIONS, names.join(", "));
            end_at(plan, end);
        });
        self.improve("trying fewer functions", plans)
    }
}
