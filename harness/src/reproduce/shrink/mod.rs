//! Finds the smallest plan that still fails: the fewest faults, nodes, clients and operations, and the shortest time.
//!
//! - [`sighting`]: what a failed run knows.
//! - [`guesses`]: the plans that a run suggests. [`plan_reductions`], [`fewer_nodes`]: single changes. [`search`]: their order.
//!   [`as_life`]: steps in place of clients. [`life_reductions`], [`plainer_faults`]: changes of those. [`shorter_life`]: their order.
//! - [`to_virtual_time`]: where a violation is shrunk if it shows there. [`pins`]: single events in place of faults.
//!   [`single_events`]: their order.
//! - [`trials`]: which plans count as failing. [`child_runs`] runs them, as far as the [`time_budget`] allows.
//! - [`sort`]: shrinks only until it is clear to which case a violation belongs, in the order of [`fewer_needs`].
//!   [`other_ways`] gives it other steps with the same effect. [`sql_cases`] need no runs.
//! - [`progress`], [`shrunk`]: what the user is told.
//! - [`history`], [`transactions`]: shrink a recorded history instead. [`build_subhistory`]: some operations of a history.

mod as_life;
pub(crate) mod build_subhistory;
mod child_runs;
mod fewer_needs;
mod fewer_nodes;
mod guesses;
pub(crate) mod history;
mod life_reductions;
#[cfg(test)]
mod life_tests;
mod other_ways;
mod pins;
mod plainer_faults;
mod plan_reductions;
mod progress;
mod search;
mod shorter_life;
mod shrunk;
mod sighting;
mod single_events;
mod sort;
mod sql_cases;
#[cfg(test)]
mod tests;
mod time_budget;
mod to_virtual_time;
mod transactions;
mod trials;

use anyhow::Context;

use self::child_runs::ChildRuns;
pub(crate) use self::child_runs::{Options, rate_of_other_seeds};
pub(crate) use self::fewer_needs::Load;
pub(crate) use self::progress::Progress;
use self::search::Search;
pub(crate) use self::shrunk::Shrunk;
use self::sighting::Violations;
pub(crate) use self::sort::Sorter;
pub(crate) use self::trials::{FEW_FAULTS, Tally, Totals};
use self::trials::{Runner as _, Trials};
use crate::plan::Plan;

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
}

/// How many runs to make at a time, where a hunt would make `episodes`. More than a few would mostly try plans that the others
/// outdate.
pub(crate) fn jobs(episodes: usize) -> usize {
    episodes.min(crate::os::jobs::cores().max(3))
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
    let run = &options.original;
    let violations = Violations::read(run)?;
    let unknown = || format!("no check of `{}` has a violation", run.display());
    let symptom = violations.symptom().with_context(unknown)?;
    let sighting = violations.sighting(&symptom, run, plan)?.with_context(unknown)?;
    let names = sighting.names.clone();
    let in_virtual_time = to_virtual_time::plans(
        guesses::Evidence {
            plan,
            sighting: &sighting,
        },
        &symptom,
    );
    let mut runner = ChildRuns::new(options, &symptom, plan);
    runner.is_impatient = violations.has_waited(plan) && (plan.virtual_time || !in_virtual_time.is_empty());
    report(Progress::Begins(options.time));
    runner.keep(plan, Tally::default())?;
    let mut trials = Trials::new(plan.clone(), sighting, options.tries, &runner, report);
    // One more such wait could take all the time.
    let repeats = trials.repeat_original(if runner.is_impatient { 0 } else { options.repeats });
    if repeats.runs > 0 {
        ChildRuns::record_rate(run, "original", repeats);
        trials.tries = (EXPECTED_HITS * repeats.runs)
            .div_ceil(repeats.hits.max(1))
            .min(TRIES_MAX);
    }
    // All exits have one symptom, but a node may well end for another reason in virtual time.
    trials.move_to(in_virtual_time, |it| {
        !symptom.is_exit() || it.names.iter().any(|it| names.contains(it))
    });
    let mut search = Search {
        trials: &mut trials,
        symptom: &symptom,
        needed: Vec::new(),
    };
    match symptom.is_sql() {
        // Its run has shrunk the life, so only its rate is left to find.
        true => {
            search.trials.repeat_original(options.tries);
        }
        false => search.run()?,
    }
    let needed = search.needed;
    let delivered = trials.deliver(options.final_runs);
    match &delivered {
        Some(it) => runner.keep(&it.plan, it.again)?,
        None => runner.keep(plan, Tally::default())?,
    }
    Ok(Shrinking {
        repeats,
        shrunk: delivered.map(|it| Shrunk {
            renamed: (it
                .sighting
                .names
                .first()
                .filter(|name| !names.contains(name))
                .cloned())
            .zip(names.first().cloned()),
            report: runner.keep_run(&it),
            as_life: as_life::is_possible(plan).then_some(trials.totals.lives),
            plan: it.plan,
            needed,
            story: it.sighting.story,
            hits: it.again.hits,
            runs: it.again.runs,
        }),
        totals: trials.totals,
    })
}
