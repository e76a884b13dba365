//! The workloads that the episodes of a hunt may have, and how often each comes.

use partita_workloads::ordered_map::{has_lives, is_on_map};
use partita_workloads::{Workload, covered_by};

use crate::plan::{Plan, fitting_workloads};

/// A workload weighs as much as it has functions, up to this number: more kinds of calls reach more code. The known bugs of etcd need
/// its workloads with compactions and watches, and none needs one of the many that only make transactions.
const FUNCTIONS_MAX: usize = 5;
/// The weight of the default workload, and that of one which hides no error, as multiples of all other workloads together.
const MAIN_TIMES: [f64; 2] = [0.5, 0.5];
/// The same for our own servers. Their defects are in the protocol, which treats all calls alike.
const OUR_MAIN_TIMES: [f64; 2] = [2.5, 1.25];

/// The name of the workload that consists of lives, if one fits, and the others besides the plan's own.
pub(super) fn lives_and_others(
    plan: &Plan,
    is_varied: bool,
) -> (Option<&'static str>, Vec<&'static dyn Workload>) {
    let mut others = match is_varied && plan.target.facts().serves_all_objects {
        true => other_workloads(plan),
        false => Vec::new(),
    };
    let mut all = [plan.workload].into_iter().chain(others.clone());
    let lives = all.find(|it| has_lives(*it)).map(|it| it.name());
    others.retain(|it| Some(it.name()) != lives);
    (lives, others)
}

/// The workloads that fit besides the plan's own, without those that ask nothing that another doesn't.
fn other_workloads(plan: &Plan) -> Vec<&'static dyn Workload> {
    // Planning fails for a workload that does not fit the options.
    let can_run = |workload: &&dyn Workload| {
        let plan = plan.varied(|request| {
            (request.workload, request.model) = (Some(workload.name().to_owned()), None);
            // Those of an episode are chosen for its workload.
            (request.nemesis, request.faults) = Default::default();
        });
        plan.is_ok()
    };
    let mut fitting = fitting_workloads(plan.target, plan.placement.is_attached()).unwrap_or_default();
    fitting.retain(can_run);
    // A model or a workload of the user's may promise less of that object than ours check.
    let is_own = plan.model.is_some() || partita_workloads::find(plan.workload.name()).is_none();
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
