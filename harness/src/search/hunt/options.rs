//! Which options of `run` a hunt takes, and how it takes them from a run.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{bail, ensure};

use super::choices::check_failpoints;
use crate::plan::{Plan, RunRequest};

/// The plan of these options, if a hunt can have them. `names_faults`: the user chose the faults. `are_remote`: it is to run on
/// other machines.
pub(crate) fn check(
    options: &RunRequest,
    names_faults: bool,
    jobs: Option<usize>,
    are_remote: bool,
) -> anyhow::Result<Plan> {
    if options.schedule_file.is_some() || options.nemesis_interval_ms.is_some() || options.nemesis_flip_flop {
        bail!(
            "a hunt makes its own schedules: leave out --schedule, --nemesis-interval and --nemesis-flip-flop, or use `partita run`"
        );
    }
    let plan = super::plan(options.clone())?;
    super::jobs(jobs, &plan)?;
    ensure!(
        names_faults || plan.is_sql() || !plan.placement.has_containers(),
        "containers that already run get only the faults that you name: add --nemesis"
    );
    check_failpoints(&plan)?;
    if are_remote && !plan.placement.is_local() {
        bail!("each shard needs clusters of its own: leave out --attach and --hosts");
    }
    if are_remote {
        partita_targets::check_has_nodes(plan.target_as_named()).map_err(anyhow::Error::msg)?;
    }
    Ok(plan)
}

/// The options of the run with this plan. The faults, the length of a run and the seed may be given beside it.
pub(crate) fn like_run(file: &Path, typed: RunRequest, names_faults: bool) -> anyhow::Result<RunRequest> {
    let run = Plan::read(file)?.to_request();
    Ok(RunRequest {
        nemesis: match (names_faults, run.nemesis.is_empty()) {
            (true, _) => typed.nemesis,
            // Not a hunt's own default, which would kill nodes that never promised to keep files.
            (false, true) => RunRequest::default().nemesis,
            (false, false) => run.nemesis.clone(),
        },
        time_limit_ms: typed.time_limit_ms,
        seed: typed.seed,
        // A hunt makes its own schedules, and the run's thresholds were not chosen for those.
        faults: Vec::new(),
        schedule: Vec::new(),
        left_out: BTreeMap::new(),
        nemesis_interval_ms: None,
        nemesis_flip_flop: false,
        steps: None,
        sql_test_case: None,
        known: Vec::new(),
        failed_test_case: None,
        crash_points: Default::default(),
        drawn_by_test_cases: Default::default(),
        without_calls: Default::default(),
        min_ok: run.min_ok.filter(|_| run.steps.is_none()),
        availability: None,
        max_msgs_per_op: None,
        max_median_latency_ms: None,
        max_stable_latency_ms: None,
        ..run
    })
}
