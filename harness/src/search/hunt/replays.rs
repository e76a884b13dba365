//! The plans of earlier findings, with which a hunt begins. Otherwise a rare bug would fail one night, and pass the next.
//!
//! A plan begins only in the first half of the budget, so that old bugs leave time for new ones. It is tried until it shows its bug, or
//! as often as [`Tries::wanted`](crate::triage::tries::Tries::wanted) says: often enough to show a fix within three nights.

use std::path::Path;

use partita_checker::Verdict;
use partita_stored_run::{CheckKind, EndReason, Promise, Standing};

use super::Hunt;
use super::saved_state::{RunResult, Schedule};
use crate::judge::violations;
use crate::os::files;
use crate::plan::{OnViolation, Plan, RunRequest, variables};
use crate::run::subprocess::FinishedRun;
use crate::triage::Case;
use crate::triage::known::Suppression;
use crate::triage::signature::Signature;
use crate::triage::tries::Obstacle;
use crate::triage::trigger::with_milder_faults;
use crate::triage::words::PLANS;

/// The plans that are to be tried in this night.
pub(super) struct Replays(Vec<Replay>);

struct Replay {
    plan: Plan,
    /// The positions of the findings whose plan it is.
    cases: Vec<usize>,
    begun: u64,
}

impl Hunt {
    /// The most urgent first. A plan that the definition no longer allows is left out.
    pub(super) fn replays(&self) -> Replays {
        let cases = &self.dir.corpus.cases;
        let mut order = Vec::from_iter((0..cases.len()).filter(|&at| !cases[at].is_simulated));
        order.sort_by_key(|&at| {
            (
                cases[at].known.is_some(),
                cases[at].is_probably_fixed(),
                cases[at].absent_for,
            )
        });
        let mut all: Vec<Replay> = Vec::new();
        for at in order {
            if let Some(same) = all
                .iter_mut()
                .find(|it| cases[it.cases[0]].saved_plan == cases[at].saved_plan)
            {
                same.cases.push(at);
            } else if let Some(plan) = self.plan_of(&cases[at]) {
                all.push(Replay {
                    plan,
                    cases: vec![at],
                    begun: 0,
                });
            }
        }
        Replays(all)
    }

    /// While another bug is red, it must not end the tries of this one. A test case has one violation at most.
    fn plan_of(&self, case: &Case) -> Option<Plan> {
        let mut request = of_today(case, &self.plan)?;
        let is_red = |it: &Case| it.known.is_none() && it.absent_for == 0 && !it.is_simulated;
        let has_test_cases = self.plan.is_sql() || self.has_test_cases(&request);
        let is_sought = |it: &Case| it.absent_for > 0 && it.saved_plan == case.saved_plan;
        let cases = &self.dir.corpus.cases;
        if cases.iter().any(is_sought) && cases.iter().any(is_red) && !has_test_cases {
            request.on_violation = OnViolation::Continue;
        }
        Plan::of(self.past_known(request)).ok()
    }

    /// Gives each finding whose run is gone a plan that the user can run.
    ///
    /// # Errors
    /// When one can't be written.
    pub(crate) fn store_plans(&self) -> anyhow::Result<()> {
        let replays = self.replays().0;
        let plan = |at| {
            Some(
                replays
                    .iter()
                    .find(|it| it.cases.contains(&at))?
                    .plan
                    .to_request(),
            )
        };
        store(&self.dir.path, &self.dir.corpus.cases, plan)
    }
}

/// Replaces the plans of these cases in the directory of a hunt, and leaves other files alone. `plan` gives that of a case by its
/// position, if it can still be run.
pub(crate) fn store(
    directory: &Path,
    cases: &[Case],
    plan: impl Fn(usize) -> Option<RunRequest>,
) -> anyhow::Result<()> {
    for (at, case) in cases.iter().enumerate().filter(|it| !it.1.has_run()) {
        let file = directory.join(case.plan_without_run());
        match plan(at) {
            Some(plan) => {
                std::fs::create_dir_all(directory.join(PLANS))?;
                files::save(&file, plan.stored()?)?;
            }
            // The finding would otherwise have a command that fails.
            None if file.is_file() => std::fs::remove_file(file)?,
            None => {}
        }
    }
    Ok(())
}

/// The plan of a finding, with the system, its place and its promises as the hunt has them today.
pub(crate) fn of_today(case: &Case, today: &Plan) -> Option<RunRequest> {
    let (mut then, now) = (RunRequest::parse_file(&case.saved_plan).ok()?, today.to_request());
    for (option, path) in then.scripts_mut() {
        now.scripts().find(|it| it.0 == option)?.1.clone_into(path);
    }
    // Somebody's cluster gets no fault that the user no longer names.
    let asked = today.asked();
    let is_named = |name: &str| {
        asked
            .iter()
            .any(|it| with_milder_faults(it.0).any(|it| it == name))
    };
    if today.placement.is_attached() && !then.faults.iter().all(|it| is_named(&it.fault)) {
        return None;
    }
    let given = variables::by_name(&now.variables);
    then.variables
        .retain(|it| now.variables.contains(it) || !given.contains_key(variables::split(it).0));
    let lacking = now.variables.iter().filter(|it| !then.variables.contains(it));
    then.variables.extend(Vec::from_iter(lacking.cloned()));
    // A hunt chooses the levels of SQL itself.
    if then.workload == now.workload && !today.is_sql() {
        (then.consistency, then.isolation, then.model) = (now.consistency, now.isolation, now.model);
    }
    Some(RunRequest {
        checkout: None,
        target: now.target,
        binary: now.binary,
        binary_b: now.binary_b,
        node_args: now.node_args,
        defect: now.defect,
        lease_reads: now.lease_reads,
        reads: now.reads,
        attach: now.attach,
        context: now.context,
        agent_image: now.agent_image,
        hosts: now.hosts,
        max_outage_ms: then.max_outage_ms.and(now.max_outage_ms),
        availability: then.availability.and(now.availability),
        max_msgs_per_op: then.max_msgs_per_op.and(now.max_msgs_per_op),
        max_median_latency_ms: then.max_median_latency_ms.and(now.max_median_latency_ms),
        max_stable_latency_ms: then.max_stable_latency_ms.and(now.max_stable_latency_ms),
        ..then
    })
}

/// Changes a request so that no suppressed violation ends its run while something is left to judge.
pub(crate) fn past_known(
    mut request: RunRequest,
    today: &Plan,
    suppressions: &[Suppression],
    has_test_cases: bool,
) -> RunRequest {
    if today.is_sql() {
        return request;
    }
    // A known race would otherwise end most runs before their faults, and before the check of their recovery.
    let ends_runs = |it: &Suppression| it.excuses_answers() || it.check == CheckKind::Assertions.name();
    if !has_test_cases && suppressions.iter().any(ends_runs) {
        request.on_violation = OnViolation::Continue;
    }
    let of_trace = |it: &Suppression| it.is_of_trace() && today.expects_trace();
    let goes_on = request.on_violation == OnViolation::Continue;
    let known = suppressions
        .iter()
        .filter(|it| of_trace(it) || goes_on && it.excuses_answers());
    request.known = known.cloned().collect();
    // The check of our own servers would end at the same step.
    request.invariants &= !request.known.iter().any(of_trace);
    request
}

/// The plan for the try with this number, from 1. In virtual time a seed repeats exactly, so only other seeds tell how rare a bug is.
pub(super) fn for_try(plan: &Plan, number: u64) -> anyhow::Result<Plan> {
    match plan.virtual_time {
        true => Plan::of(RunRequest {
            seed: Some(plan.seed ^ number),
            ..plan.to_request()
        }),
        false => Ok(plan.clone()),
    }
}

impl Replays {
    /// The next plan that `fits`, with the findings for which its run counts as a try. Each plan has its first run before any has a second.
    pub(super) fn next(
        &mut self,
        cases: &[Case],
        fits: impl Fn(&Plan) -> bool,
    ) -> Option<(Plan, Vec<usize>)> {
        let is_due = |it: &&mut Replay| {
            let missing = it.cases.iter().map(|&at| &cases[at]).filter(|it| it.recent == 0);
            (it.begun == 0
                || missing
                    .map(|it| it.tries.wanted())
                    .any(|wanted| it.begun < wanted))
                && fits(&it.plan)
        };
        let next = self.0.iter_mut().filter(is_due).min_by_key(|it| it.begun)?;
        next.begun += 1;
        if next.plan.virtual_time && next.begun == 1 {
            return Some((next.plan.clone(), Vec::new()));
        }
        let tries = cases[next.cases[0]].tries;
        let plan = for_try(&next.plan, tries.runs + tries.misses + next.begun);
        Some((plan.ok()?, next.cases.clone()))
    }
}

/// For each of the `replayed` cases: whether the run has shown it. A run that could not have shown it is no try, for that reason.
pub(super) fn tries(
    cases: &[Case],
    replayed: &[usize],
    plan: &Plan,
    outcome: &FinishedRun,
    result: &RunResult,
) -> anyhow::Result<Vec<(usize, Result<bool, Obstacle>)>> {
    if replayed.is_empty() {
        return Ok(Vec::new());
    }
    let run = &outcome.run_dir;
    let seen = violations::of(run, &partita_stored_run::verdict(run)?, plan.workload.object());
    let is_judged = |it: Verdict| [Verdict::Valid, Verdict::Invalid].contains(&it);
    let has_faults = plan.faults.iter().all(|it| result.took.contains(&it.id));
    let is_whole = outcome.verdict == Verdict::Valid
        || has_faults
            && outcome.end_reason() == EndReason::TimeLimit
            && outcome.checks.iter().all(|it| is_judged(it.verdict));
    let promises = outcome.promises();
    let was_tested = |signature: &Signature| {
        let is_own = |it: &&Promise<'_>| {
            it.kind() == signature.kind() || signature.kind().is_of_history() && it.kind().is_of_history()
        };
        let mut own = promises.iter().filter(is_own);
        // A sanitizer's report is looked for in every run, which then has no result for that.
        own.any(|it| matches!(it.standing, Standing::Held | Standing::Broken))
            || signature.kind() == CheckKind::Logs
    };
    let result = |&at: &usize| match seen.iter().find(|it| it.has(&cases[at].signature)) {
        Some(it) if it.is_finding() => Ok(true),
        Some(_) => Err(Obstacle::OtherViolation),
        None if is_whole && was_tested(&cases[at].signature) => Ok(false),
        None if is_whole => Err(Obstacle::Unchecked),
        None if !seen.is_empty() => Err(Obstacle::OtherViolation),
        None if !has_faults => Err(Obstacle::MissedFault),
        None => Err(Obstacle::TooLittle),
    };
    Ok(replayed.iter().map(|at| (*at, result(at))).collect())
}

/// What the counts of a hunt need to know of a plan.
pub(super) fn schedule(plan: &Plan) -> Schedule {
    Schedule {
        strategy: None,
        nodes: plan.nodes.len(),
        concurrency: plan.concurrency,
        rate: plan.rate,
        snapshot_entries: None,
        workload: Some(plan.workload.name().into()),
        time_limit_ms: Some(plan.time_limit_ms),
        value_size: None,
        variables: plan.variables.clone(),
        operation_timeout_ms: None,
        guide: None,
        faults: plan.faults.clone(),
    }
}
