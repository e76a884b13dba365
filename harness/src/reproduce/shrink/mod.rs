//! Finds the smallest plan that still fails: the fewest faults, nodes, clients and operations, and the shortest time.
//!
//! - [`sighting`]: what a failed run knows.
//! - [`passes`]: what is tried for each kind of load, in its order. The passes are in [`search`], [`single_events`], [`as_test_case`],
//!   [`shorter_test_case`], [`fewer_needs`] and [`other_ways`].
//! - The plans that they propose come from [`guesses`], [`plan_reductions`], [`fewer_nodes`], [`test_case_reductions`], [`plainer_faults`],
//!   [`pins`] and [`to_virtual_time`].
//! - [`trials`]: which plans count as failing. [`child_runs`] runs them, as far as the [`time_budget`] allows.
//! - [`triage`]: the cases of a run, before and after shrinking, with their [`circumstances`]. [`sql_cases`] need no runs.
//! - [`progress`], [`shrunk`]: what the user is told.
//! - [`history`], [`transactions`]: shrink a recorded history instead. [`build_subhistory`]: some operations of a history.

mod as_test_case;
pub(crate) mod build_subhistory;
mod child_runs;
mod circumstances;
mod fewer_needs;
mod fewer_nodes;
mod fewer_places;
mod guesses;
pub(crate) mod history;
mod other_ways;
mod passes;
mod pins;
mod plainer_faults;
mod plan_reductions;
mod progress;
mod search;
mod shorter_test_case;
mod shrunk;
mod sighting;
mod single_events;
mod sql_cases;
mod test_case_reductions;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_of_test_cases;
mod time_budget;
mod to_virtual_time;
mod transactions;
pub(crate) mod triage;
mod trials;

use std::collections::BTreeSet;

use anyhow::Context;

use self::child_runs::ChildRuns;
pub(crate) use self::child_runs::{Options, rate_of_other_seeds};
pub(crate) use self::progress::Progress;
use self::search::Search;
pub(crate) use self::shrunk::Shrunk;
use self::sighting::Violations;
pub(crate) use self::trials::{FEW_FAULTS, Tally, Totals};
use self::trials::{Runner as _, Trials};
use crate::plan::Plan;
use crate::triage::Shrank;
use crate::triage::signature::Signature;
use crate::triage::trigger::Trigger;

/// After repeats, a smaller plan gets enough tries to fail this often on average. One that fails as often as the original is then
/// missed about one time in seven.
const EXPECTED_HITS: u64 = 2;
/// With more tries for each plan, too few plans would have any.
const TRIES_MAX: u64 = 6;

/// What came of shrinking a run.
pub(crate) struct Shrinking {
    /// The [repeats](Options::repeats) of the original plan.
    pub(crate) repeats: Tally,
    /// None if no plan failed again.
    pub(crate) shrunk: Option<Shrunk>,
    pub(crate) totals: Totals,
    shrank: Shrank,
    other_triggers: BTreeSet<Trigger>,
    /// The violation of the shrunk plan.
    sighting: sighting::Sighting,
}

/// How many runs to make at a time, where a hunt would make `of_hunt`. More than a few would mostly try plans that the others
/// outdate.
pub(crate) fn jobs(of_hunt: usize) -> usize {
    of_hunt.min(crate::os::jobs::cores().max(3))
}

/// Searches for a smaller plan that fails the same way as the run of this one.
///
/// # Errors
/// When that run can't be read, or the result can't be written.
pub(crate) fn shrink(
    plan: &Plan,
    options: &Options<'_>,
    report: &dyn Fn(Progress<'_>),
) -> anyhow::Result<Shrinking> {
    let violations = Violations::read(&options.original, plan)?;
    let findings = violations.findings();
    let (first, _) = findings
        .first()
        .with_context(|| format!("no check of `{}` has a violation", options.original.display()))?;
    shrink_to(&first.signature, None, plan, options, report)
}

/// Like [`shrink`], for any one of the run's violations. For `known`, see [`Search::known`].
pub(crate) fn shrink_to(
    signature: &Signature,
    known: Option<&[Trigger]>,
    plan: &Plan,
    options: &Options<'_>,
    report: &dyn Fn(Progress<'_>),
) -> anyhow::Result<Shrinking> {
    let run = &options.original;
    let violations = Violations::read(run, plan)?;
    let sighting = violations
        .sighting(signature, run, plan)?
        .context("its violation is gone")?;
    let names = sighting.names.clone();
    let in_virtual_time = to_virtual_time::plans(
        guesses::FailedPlan {
            plan,
            sighting: &sighting,
        },
        signature,
    );
    let mut runner = ChildRuns::new(options, signature, plan);
    runner.has_short_waits =
        violations.has_waited(plan) && (plan.virtual_time || !in_virtual_time.is_empty());
    report(Progress::Begins(options.time));
    runner.keep(plan, Tally::default())?;
    let mut trials = Trials::new(plan.clone(), sighting, options.tries, &runner, report);
    // One more such wait could take all the time.
    let repeats = trials.repeat_original(if runner.has_short_waits {
        0
    } else {
        options.repeats
    });
    if repeats.runs > 0 {
        ChildRuns::record_rate(run, "original", repeats);
        trials.tries = (EXPECTED_HITS * repeats.runs)
            .div_ceil(repeats.hits.max(1))
            .min(TRIES_MAX);
    }
    trials.move_to(in_virtual_time);
    let mut search = Search::new(&mut trials, signature, known);
    passes::run(&mut search)?;
    let is_known = search.is_minimal && known.is_some_and(|it| it.contains(&search.widest_trigger()));
    let Search {
        needed,
        is_minimal,
        other_triggers,
        ..
    } = search;
    let best = trials.best().clone();
    let delivered = if is_known {
        Some(best.clone())
    } else {
        trials.deliver(options.final_runs)
    };
    // Tomorrow's build gets the plan in real time, so a pass of that must be known to mean something.
    let has_moved = delivered
        .as_ref()
        .is_some_and(|it| it.plan.virtual_time && !plan.virtual_time);
    let repeats = match has_moved && repeats.runs == 0 {
        true => trials.repeat(plan, options.final_runs),
        false => repeats,
    };
    let shrank = match &delivered {
        Some(it) if is_minimal && it.plan == best.plan && it.again.hits == it.again.runs => Shrank::Fully,
        None if trials.has_run_original() => Shrank::NotRepeated,
        _ => Shrank::Partly,
    };
    match &delivered {
        Some(it) => runner.keep(&it.plan, it.again)?,
        None => runner.keep(plan, Tally::default())?,
    }
    Ok(Shrinking {
        repeats,
        shrank,
        other_triggers,
        sighting: delivered.as_ref().map_or(best.sighting, |it| it.sighting.clone()),
        shrunk: delivered.map(|it| Shrunk {
            renamed: (it
                .sighting
                .names
                .first()
                .filter(|name| !names.contains(name))
                .cloned())
            .zip(names.first().cloned()),
            report: if is_known { None } else { runner.keep_run(&it) },
            as_test_case: as_test_case::is_possible(plan).then_some(trials.totals.test_cases),
            plan: it.plan,
            needed,
            story: it.sighting.told.story,
            hits: it.again.hits,
            runs: it.again.runs,
        }),
        totals: trials.totals,
    })
}
