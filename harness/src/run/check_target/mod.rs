//! Tries out a target: starts it, calls each function once, and gives advice on answers that were not expected.

mod advice;
pub(crate) mod caller;
mod follow_workload;
pub(crate) mod try_each_function;

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::anyhow;
use partita_checker::{ObjectLevel, Verdict};

use self::try_each_function::SmokeTest;
use crate::judge::{broken_clients, lagging_reads};
use crate::plan::{AttachedNode, Placement, Plan, RunRequest, node_names, option_values};
use crate::registry::consistency::Consistency;
use crate::run::cluster::program_fingerprints::Programs;
use crate::run::cluster::setup::RunContext;
use crate::run::control::{self, Ending};
use crate::run::directory::{Location, Name};
use crate::run::progress::OnInterrupt;
use crate::verdict::failure::{Failure, usage};
use partita_nemesis::sandbox;

/// The system to try.
#[derive(clap::Args)]
pub(crate) struct System {
    /// The definition of a system, as in ./mykv.toml, or the name of a target
    target: String,
    /// How many nodes [default: the definition's number, or 3]
    #[arg(long, value_parser = option_values::node_count)]
    nodes: Option<usize>,
    /// Try a cluster that already runs: its addresses or containers, as for `run`
    #[arg(
        long,
        value_name = "NODE=ADDRESS",
        value_delimiter = ',',
        conflicts_with = "nodes"
    )]
    attach: Vec<AttachedNode>,
    /// The image of Partita from which agents join those containers [default: partita; for pods, none]
    #[arg(long, value_name = "IMAGE")]
    agent_image: Option<String>,
    /// The context of docker or kubectl that they are in [default: the current one]
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Another program for the target's nodes
    #[arg(long, value_parser = option_values::program())]
    binary: Option<PathBuf>,
    /// A value for a variable of the definition [default: its first]
    #[arg(long = "variable", value_name = "NAME=VALUE")]
    variables: Vec<String>,
    /// How nodes are connected
    #[arg(long, default_value = "auto", value_parser = ["auto", "netns", "switch", "proxy"])]
    network: String,
}

/// What was found out about a target.
pub(crate) struct TargetCheck {
    pub(crate) version: String,
    pub(crate) seen: SmokeTest,
    /// The trials of the control that have passed, and those that have shown nothing. A correct system may turn a change down.
    pub(crate) passed: Vec<String>,
    pub(crate) open: Vec<String>,
    /// The folders of the trials that have not passed.
    pub(crate) kept: Vec<PathBuf>,
    /// A plan with every fault that is possible.
    pub(crate) possible: Plan,
    /// The trial whose nodes did not start, and why.
    no_start: Option<(&'static str, String)>,
    client_errors: String,
}

/// Starts the system without faults, and calls each of its functions.
pub(crate) fn check_target(system: &System) -> Result<TargetCheck, Failure> {
    let began = Instant::now();
    let target = crate::registry::target_and_fault_lookup::target(&system.target).map_err(Failure::Usage)?;
    let usual = if target.facts().roles.is_empty() && !partita_targets::states_nodes(target) {
        target.facts().least_nodes.max(3)
    } else {
        target.facts().usual_nodes
    };
    let plan = Plan::new(RunRequest {
        target: system.target.clone(),
        nodes: Some(node_names(system.nodes.unwrap_or(usual))),
        attach: system.attach.clone(),
        agent_image: system.agent_image.clone(),
        context: system.context.clone(),
        binary: system.binary.clone(),
        variables: system.variables.clone(),
        network: system.network.clone(),
        nemesis: Vec::new(),
        // It checks a definition, and should say the same each time.
        seed: Some(1),
        ..RunRequest::default()
    });
    let plan = plan.map_err(Failure::Usage)?;
    let own: Vec<_> = target.facts().faults.iter().map(|fault| fault.name).collect();
    // Asked first, as it reports what is wrong before anything starts.
    let built_in = (!matches!(plan.placement, Placement::Addresses(_))).then_some("all");
    let faults = built_in.into_iter().chain(own).map(str::to_owned).collect();
    let possible = plan
        .varied(|request| request.nemesis = faults)
        .map_err(Failure::Usage)?;
    let programs = Programs::locate(&plan).map_err(|failure| usage!(failure.message()))?;
    let folder = std::env::temp_dir().join(format!("partita-check-target-{}", std::process::id()));
    let sandbox = sandbox::enter(plan.sandbox_options()).map_err(|error| Failure::Harness(error.into()))?;
    let location = Location {
        runs: &folder,
        name: Name::Usual,
    };
    let run = RunContext::new(&plan, programs, sandbox, location, began, true, |_| OnInterrupt {
        early: "ending early",
        at_once: Box::new(|| Verdict::HarnessFailure.exit_code()),
    })?;
    let mut seen = run.runtime.block_on(try_each_function::attempt(&run));
    let (mut passed, mut open, mut kept) = (Vec::new(), Vec::new(), Vec::new());
    let mut no_start = None;
    if let Ok(seen) = &mut seen
        && seen.tried.iter().all(|it| it.expected.is_none())
    {
        // A node that lags would fail every trial, and hide what they are for.
        let is_strict = matches!(
            plan.consistency,
            None | Some(Consistency::Object(ObjectLevel::Linearizable))
        );
        let eventual = plan
            .varied(|it| it.consistency = Some(Consistency::Object(ObjectLevel::Eventual)))
            .ok();
        let mut lag = seen
            .lagging
            .as_deref()
            .filter(|_| is_strict)
            .map(lagging_reads::sentence);
        for (number, trial) in (1..).zip(control::trials(&plan)) {
            let directory = folder.join(format!("trial-{number}"));
            let attempt = |plan: Option<&Plan>| {
                trial.run(
                    plan.unwrap_or(run.plan),
                    &directory.join(control::FOLDER),
                    &|| run.progress.is_interrupted(),
                )
            };
            let mut ending = attempt(eventual.as_ref().filter(|_| lag.is_some()));
            if let Ending::Failed(failed) = &ending
                && failed.is_lag
            {
                let shown = failed.shown.clone();
                ending = attempt(eventual.as_ref());
                // What fails at the weaker level too is more than a lag.
                lag = lag.or((!matches!(ending, Ending::Failed(_))).then_some(shown));
            }
            if !matches!(ending, Ending::Passed(_)) && directory.exists() {
                kept.push(directory);
            }
            match ending {
                Ending::Passed(of_trace) => {
                    let of_trace = of_trace.filter(|_| passed.is_empty()).map(|it| format!("; {it}"));
                    passed.push(format!("{}{}", trial.what, of_trace.unwrap_or_default()));
                }
                Ending::Open(why) => open.push(format!("{}: {why}", trial.what)),
                Ending::NoStart(_) if run.progress.is_interrupted() => {}
                Ending::NoStart(why) => {
                    no_start = Some((trial.what, why));
                    break;
                }
                Ending::Failed(it) => {
                    seen.unconfirmed
                        .push(format!("the workload fails {}: {}", it.suspects(), it.shown));
                    break;
                }
            }
            if run.progress.is_interrupted() {
                seen.unconfirmed.push("the control was interrupted".into());
                break;
            }
        }
        seen.unconfirmed
            .extend(lag.map(|it| format!("{it}. The trials below allow for that")));
    }
    let client_errors = client_errors(&run.directory);
    kept.retain(|_| !run.progress.is_interrupted());
    // What can't be removed is in nobody's way.
    let _ = match kept.is_empty() {
        true => partita_stored_run::remove_scratch(&folder),
        // A definition may hold secrets.
        false => std::fs::set_permissions(&folder, PermissionsExt::from_mode(0o700)),
    };
    let version = run.programs.first.version.clone();
    Ok(TargetCheck {
        version,
        seen: seen?,
        passed,
        open,
        kept,
        possible,
        no_start,
        client_errors,
    })
}

impl TargetCheck {
    /// Valid if everything was confirmed, or an error with advice if an operation did not end as expected.
    pub(crate) fn verdict(&self) -> Result<Verdict, Failure> {
        if let Some((trial, why)) = &self.no_start {
            let error = anyhow!("the cluster has started before, but not for the trial with {trial}: {why}");
            return Err(Failure::Harness(error));
        }
        let (tried, client_errors) = (&self.seen.tried, &self.client_errors);
        match tried.iter().filter(|it| it.expected.is_some()).count() {
            0 if self.seen.unconfirmed.is_empty() => Ok(Verdict::Valid),
            0 => Ok(Verdict::NotExercised),
            wrong => Err(usage!(
                "{wrong} of {} operations did not end as expected of a system without faults{}{client_errors}",
                tried.len(),
                (self.seen.exit.as_ref())
                    .map(|it| format!("a node ended by itself: {it}"))
                    .or_else(|| advice::of(tried))
                    .map_or_else(String::new, |it| format!("; {}", partita_history::printable(&it)))
            )),
        }
    }
}

/// What the clients' programs complained of.
fn client_errors(run: &Path) -> String {
    let Some(text) = broken_clients::client_stderr(run) else {
        return String::new();
    };
    let lines: Vec<_> = text
        .lines()
        .map(|line| format!("| {}", partita_history::printable(line)))
        .collect();
    format!("; the clients' programs complained:\n{}", lines.join("\n"))
}
