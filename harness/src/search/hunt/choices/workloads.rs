//! The workloads that the runs of a hunt may have, and how often each comes.

use partita_nemesis::fault;
use partita_targets::Reads;
use partita_workloads::ordered_map::{TEST_CASES, has_test_cases, is_on_map};
use partita_workloads::{Workload, covered_by};

use crate::plan::{Plan, fitting_workloads, is_crash};
use crate::registry::name_lookup::built_in_workload;
use crate::triage::trigger::STOP;

/// A workload weighs as much as it has functions, up to this number: more kinds of calls reach more code. The known bugs of etcd need
/// its workloads with compactions and watches, and none needs one of the many that only make transactions.
const FUNCTIONS_MAX: usize = 5;
/// The weight of the default workload, and that of one which hides no error, as multiples of all other workloads together.
const MAIN_TIMES: [f64; 2] = [0.5, 0.5];
/// Both weights on our own servers. Their defects are in the protocol, which treats all calls alike.
const OUR_MAIN_TIMES: [f64; 2] = [2.5, 1.25];

/// The name of the workload that consists of test cases, if one fits, and the others besides the plan's own.
pub(super) fn test_cases_and_others(
    plan: &Plan,
    is_varied: bool,
) -> (Option<&'static str>, Vec<&'static dyn Workload>) {
    let mut others = match is_varied && plan.target.facts().serves_all_objects {
        true => other_workloads(plan),
        false => Vec::new(),
    };
    let mut all = [plan.workload].into_iter().chain(others.clone());
    let test_cases = all.find(|it| has_test_cases(*it)).map(|it| it.name());
    others.retain(|it| Some(it.name()) != test_cases);
    (
        test_cases.or_else(|| (is_varied && has_test_cases_without_map(plan)).then(|| TEST_CASES[0].name())),
        others,
    )
}

/// The weight of test cases, which grows with their share of what the store offers.
pub(super) fn test_cases_rounds(plan: &Plan, others: &[&'static dyn Workload]) -> f64 {
    let on_map = Vec::from_iter(others.iter().chain([&plan.workload]).map(|it| is_on_map(*it)));
    match (on_map.contains(&true), on_map.contains(&false)) {
        (true, false) => 4.0,
        (true, true) => 2.0,
        (false, _) => 1.0,
    }
}

/// Whether a system that offers lists, sets or registers gets test cases unasked. Its definition was not written with them in mind, so
/// they must demand nothing that the other runs don't.
fn has_test_cases_without_map(plan: &Plan) -> bool {
    let facts = plan.target.facts();
    // The systems that we ship take seconds to start, and so would each test case.
    let is_own_store = partita_targets::is_definition(plan.target_as_named())
        && facts.roles.is_empty()
        && facts.image.is_none()
        && !facts.works_in_background;
    // What it keeps elsewhere would last into the next test case.
    let can_be_emptied = facts
        .definition
        .is_some_and(|it| it.contains("{data}") && !it.contains("{shared}"));
    let must_survive_restarts = plan
        .asked()
        .iter()
        .any(|(name, _)| fault::find(name).is_some_and(is_crash))
        && facts.run_defaults.without_faults.iter().all(|it| it != STOP);
    let has_our_checks = plan.model.is_none() && built_in_workload(plan.workload.name()).is_some();
    is_own_store
        && can_be_emptied
        && must_survive_restarts
        && has_our_checks
        && with_workload(plan, TEST_CASES[0])
            .is_some_and(|it| it.consistency.is_none() && it.reads != Reads::Local)
}

/// `None` if the workload does not fit the options.
fn with_workload(plan: &Plan, workload: &dyn Workload) -> Option<Plan> {
    let rewinds = plan.asked_by_name().any(crate::plan::procedures::rewinds);
    let plan = plan.varied(|request| {
        (request.workload, request.model) = (Some(workload.name().to_owned()), None);
        // Those of a run are chosen for its workload.
        (request.nemesis, request.faults) = Default::default();
    });
    plan.ok().filter(|it| !rewinds || it.bears_rewinds())
}

/// The workloads that fit besides the plan's own, without those that ask nothing that another doesn't.
fn other_workloads(plan: &Plan) -> Vec<&'static dyn Workload> {
    let mut fitting = fitting_workloads(plan.target, plan.placement.is_attached()).unwrap_or_default();
    fitting.retain(|it| with_workload(plan, *it).is_some());
    // A model or a workload of the user's may promise less of that object than ours check.
    let is_own = plan.model.is_some() || built_in_workload(plan.workload.name()).is_none();
    fitting.retain(|it| !is_own || it.object() != plan.workload.object() || it.remembers() || is_on_map(*it));
    let names = Vec::from_iter(fitting.iter().map(|it| it.name()));
    let is_covered = |it: &dyn Workload| covered_by(it).is_some_and(|other| names.contains(&other));
    fitting.retain(|it| it.name() != plan.workload.name() && !is_covered(*it));
    fitting
}

/// The plan's own workload and these others, each with its weight.
pub(super) fn weighted(plan: &Plan, others: &[&'static dyn Workload]) -> Vec<(Option<String>, f64)> {
    // One that never overwrites, such as `list`, also exposes errors that last only a moment.
    let is_main = |it: &dyn Workload| it.remembers() || is_on_map(it);
    let breadth = |it: &dyn Workload| it.functions().len().clamp(1, FUNCTIONS_MAX) as f64;
    let rest: f64 = others
        .iter()
        .filter(|it| !is_main(**it))
        .map(|it| breadth(*it))
        .sum();
    let times = if plan.target.facts().is_ours {
        OUR_MAIN_TIMES
    } else {
        MAIN_TIMES
    };
    let [own, main] = times.map(|times| (times * rest).max(FUNCTIONS_MAX as f64));
    let others = others.iter().map(|&it| {
        let weight = if is_main(it) { main } else { breadth(it) };
        (Some(it.name().to_owned()), weight)
    });
    [(None, own)].into_iter().chain(others).collect()
}
