//! Trials in real processes. Each is a separate `partita run`, because each needs its own namespaces.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use partita_checker::Verdict;

use super::schedules::Aimed;
use super::trial::Trial;
use crate::child::{self, Outcome};
use crate::plan::{self, OnViolation, Options};

/// The faults of a trial.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Faults<'a> {
    /// Random faults of this name.
    Named(&'a str),
    /// The same, and invariants are checked as in a hunt: it then differs from one only in what it does to the cluster.
    BesideHunt(&'a str),
    /// A schedule written for one bug.
    Aimed(Aimed),
}

/// What to run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Run<'a> {
    pub(crate) protocol: &'a str,
    pub(crate) defect: Option<&'a str>,
    /// By default the first that fits the target.
    pub(crate) workload: Option<&'a str>,
    pub(crate) faults: Faults<'a>,
    pub(crate) nodes: usize,
    pub(crate) time_limit: Duration,
    pub(crate) seed: u64,
    pub(crate) runs_dir: &'a Path,
}

/// Runs a trial, which ends at the first violation.
pub(crate) fn run(run: Run<'_>) -> anyhow::Result<Trial> {
    let mut schedule = PathBuf::new();
    let options = match run.faults {
        Faults::Named(name) | Faults::BesideHunt(name) => Options {
            invariants: matches!(run.faults, Faults::BesideHunt(_)),
            nemesis: vec![name.to_owned()],
            nodes: plan::node_names(run.nodes),
            workload: run.workload.map(str::to_owned),
            ..Options::default()
        },
        Faults::Aimed(aimed) => {
            schedule = run
                .runs_dir
                .join(format!("{}-{}.toml", aimed.protocol, aimed.defect));
            fs::write(&schedule, aimed.text)
                .with_context(|| format!("failed to write {}", schedule.display()))?;
            Options {
                schedule_file: Some(schedule.clone()),
                ..aimed.options()?
            }
        }
    };
    let options = Options {
        target: run.protocol.to_owned(),
        defect: run.defect.map(str::to_owned),
        time_limit_ms: run.time_limit.as_millis() as u64,
        seed: run.seed,
        on_violation: OnViolation::Stop,
        ..options
    };
    let mut command = child::partita()?;
    command
        .args(plan::words(&options, &schedule)?)
        .args(["--json", "--quiet", "--runs-dir"])
        .arg(run.runs_dir);
    let outcome: Outcome = child::json(command, child::patience_with(&options))
        .with_context(|| format!("the run with seed {}", run.seed))?;
    let found = match outcome.verdict {
        Verdict::Invalid => outcome.findings(),
        Verdict::Valid | Verdict::NotExercised => Vec::new(),
        Verdict::Unknown | Verdict::HarnessFailure => bail!(
            "the run with seed {} ended {}: {}",
            run.seed,
            outcome.verdict,
            outcome.reason
        ),
    };
    Ok(Trial {
        found,
        seconds: outcome.duration_ms as f64 / 1000.0,
    })
}
