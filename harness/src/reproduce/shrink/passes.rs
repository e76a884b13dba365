//! The passes that make a plan smaller, in their order: one table for each kind of load.

use super::pins::is_pinned;
use super::search::Search;
use crate::plan::Plan;
use crate::triage::signature::Signature;

/// When it applies, and what it tries.
type Pass = (
    fn(&Search<'_, '_>) -> bool,
    fn(&mut Search<'_, '_>) -> anyhow::Result<()>,
);

/// If one client can show the violation, all else is quicker. Each new run is another chance.
const AS_TEST_CASE: Pass = (always, |it| it.turn_into_test_case());

/// First the faults, which explain the most.
const CLIENTS: &[Pass] = &[
    (always, |it| it.fewer_places()),
    (|it| it.plan().virtual_time, |it| it.begin_in_virtual_time()),
    AS_TEST_CASE,
    (is_for_triage, |it| it.without_faults()),
    (always, |it| it.likeliest_faults()),
    (always, |it| it.fewer_faults()),
    AS_TEST_CASE,
    (always, |it| it.usual_variables()),
    (always, |it| it.pin_events().map(drop)),
    (is_unpinned, |it| it.fewer_restarts()),
    (is_unpinned, |it| it.fewer_nodes()),
    (is_unpinned, |it| it.fewer_clients()),
    (is_unpinned, |it| it.less_work()),
    AS_TEST_CASE,
    (|it| is_for_triage(it) && is_unpinned(it), |it| it.fewer_needs()),
];

/// Large values and tiny thresholds spare steps, so they stay until the steps are few.
const TEST_CASE: &[Pass] = &[
    (always, |it| it.single_out_test_case()),
    (is_for_triage, |it| it.known_triggers()),
    (always, |it| it.repeat_test_case()),
    (is_for_triage, |it| it.once(Search::less_load)),
    (always, |it| it.fewer_starts()),
    (always, |it| it.no_reads()),
    (always, |it| it.less_bulk(0).map(drop)),
    (always, |it| it.plainer_faults()),
    (always, |it| it.less_bulk_with_other_seeds()),
    (always, |it| it.fewer_functions()),
    (always, |it| it.later_beginning()),
    (always, |it| it.single_steps()),
    (|it| it.plan().value_size.is_some(), |it| it.small_values()),
    (always, |it| it.usual_variables()),
    (is_for_triage, |it| it.find_trigger()),
];

/// Its run has shrunk the test case while the database was up, so only its rate is left to find.
const SQL: &[Pass] = &[(always, |it| {
    it.trials.repeat_original(it.trials.tries);
    Ok(())
})];

fn always(_: &Search<'_, '_>) -> bool {
    true
}

fn is_for_triage(search: &Search<'_, '_>) -> bool {
    search.known.is_some()
}

/// The load of a plan with pinned events stays as it is: with less, fewer seeds would show the bug in another build.
fn is_unpinned(search: &Search<'_, '_>) -> bool {
    !search.plan().faults.iter().any(is_pinned)
}

/// Leaves the smallest plan that it finds as the best of the trials.
///
/// # Errors
/// When a plan can't be stored.
pub(super) fn run(search: &mut Search<'_, '_>) -> anyhow::Result<()> {
    let is_test_case = |plan: &Plan| plan.test_case().is_some();
    let was_test_case = is_test_case(search.plan());
    let passes = match was_test_case {
        true => TEST_CASE,
        false if *search.signature == Signature::sql() => SQL,
        false => CLIENTS,
    };
    for (applies, pass) in passes {
        if !search.is_done && applies(search) {
            pass(search)?;
        }
        if is_test_case(search.plan()) != was_test_case {
            return run(search);
        }
    }
    Ok(())
}
