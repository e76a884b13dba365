//! Which options of `run` a hunt takes, and how it takes them from a run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{bail, ensure};
use clap::Command;

use super::search_space::check_failpoints;
use crate::plan::{Options, Plan};
use crate::run::deployment;

/// The plan of these options, if a hunt can have them. `names_faults`: the user chose the faults. `are_remote`: it is to run on
/// other machines.
pub(crate) fn check(
    options: &Options,
    names_faults: bool,
    jobs: Option<usize>,
    are_remote: bool,
) -> anyhow::Result<Plan> {
    if options.schedule_file.is_some() || options.nemesis_interval_ms.is_some() || options.nemesis_flip_flop {
        bail!(
            "a hunt makes its own schedules: leave out --schedule, --nemesis-interval and --nemesis-flip-flop, or use `partita run`"
        );
    }
    let plan = Plan::new(options.clone())?;
    super::jobs(jobs, &plan)?;
    ensure!(
        names_faults || !plan.has_containers(),
        "containers that already run get only the faults that you name: add --nemesis"
    );
    check_failpoints(&plan)?;
    let deployment = deployment::of(&plan);
    if are_remote && (deployment.is_shared() || deployment.has_agents()) {
        bail!("each shard needs clusters of its own: leave out --attach and --hosts");
    }
    if are_remote {
        partita_targets::check_has_nodes(&options.target).map_err(anyhow::Error::msg)?;
    }
    Ok(plan)
}

/// The options with the containers and the context that the plan found, so that all episodes hit the same ones.
pub(crate) fn pinned(mut options: Options, plan: &Plan) -> Options {
    if plan.has_containers() {
        options.attach.clone_from(&plan.attach);
    }
    options.context.clone_from(&plan.context);
    options
}

/// The options of the run with this plan. The faults, the length of an episode and the seed may be given beside it.
pub(crate) fn like_run(file: &Path, typed: Options, given: &BTreeSet<String>) -> anyhow::Result<Options> {
    let options = <Options as clap::Args>::augment_args(Command::new("run"));
    let mut ids = options.get_arguments().map(|arg| arg.get_id().as_str());
    if ids.any(|id| given.contains(id) && !["nemesis", "time_limit_ms", "seed"].contains(&id)) {
        bail!("--plan gives the options of `run`: beside it, give only --nemesis, --time-limit and --seed");
    }
    let run = Options::clone(&*Plan::read(file)?);
    Ok(Options {
        nemesis: match (given.contains("nemesis"), run.nemesis.is_empty()) {
            (true, _) => typed.nemesis,
            // Not a hunt's own default, which would kill nodes that never promised to keep files.
            (false, true) => Options::default().nemesis,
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
        availability: None,
        max_msgs_per_op: None,
        max_median_latency_ms: None,
        max_stable_latency_ms: None,
        ..run
    })
}
