//! What a command tells a run that it starts as a [child process](super::subprocess).
//!
//! A job is TOML, in the hidden option `--job` of `run`. It may hold the values of a definition's variables, so it comes on standard
//! input, where other users can't read it and a killed parent leaves nothing behind. Only a [controller](super::controller) gets it in
//! the option itself: its standard input is its channel to the supervisor, and its job holds no secret.

use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::{Context, anyhow};
use partita_nemesis::crash_points::CrashPoints;
use serde::{Deserialize, Serialize};

use crate::plan::{Plan, RunRequest, Until};

/// The value of `--job` that stands for standard input.
pub(super) const ON_STDIN: &str = "-";

/// What to run, and all that no documented option can say about it. Only the same build can read it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Job {
    pub(crate) source: Source,
    /// The name of the run directory, if it is not the usual one.
    pub(crate) name: Option<String>,
    /// See [`Name::Tagged`](super::directory::Name::Tagged).
    pub(crate) tag: Option<String>,
    /// Whether the nodes' data stays after a valid run, too.
    pub(crate) keep_data: bool,
    /// Whether the parent repeats a violation itself, as far as it wants to.
    pub(crate) once: bool,
    /// Whether this repeats a violation that counts, so that real time need not confirm it.
    pub(crate) is_confirmed: bool,
    /// Whether only the verdict is wanted. `partita report` can still write the report.
    pub(crate) no_report: bool,
    /// Whether the run draws its faults after the steps of the nodes. The plan then only says which it may draw.
    pub(crate) is_guided: bool,
    /// See [`Plan::until`].
    pub(crate) until: Option<Until>,
    /// See [`Plan::lasting_error`].
    pub(crate) lasting_error: Option<String>,
    /// See [`Plan::has_short_waits`].
    pub(crate) has_short_waits: bool,
    /// See [`Plan::is_control`].
    pub(crate) is_control: bool,
    /// See [`Plan::election_ms`].
    pub(crate) election_ms: Option<u64>,
    /// See [`Plan::hunt_ends`].
    pub(crate) hunt_ends: Option<SystemTime>,
    /// The crash points from which the run of a hunt goes on, in place of those in its plan.
    pub(crate) crash_points: Option<CrashPoints>,
}

/// Where the plan of a job comes from.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Source {
    /// The other arguments of `run`.
    #[default]
    Arguments,
    /// A request, as [`RunRequest::words`] writes it and a matrix stores it. The run draws its faults, and adapts their times.
    Request(Vec<String>),
    /// A plan, with exactly its faults.
    Plan(Box<RunRequest>),
    /// A `plan.toml`, whose paths start at its folder.
    PlanFile(PathBuf),
    /// The directory of a run whose supervisor has started this process as its controller.
    Supervisor(PathBuf),
}

impl Job {
    /// Reads the value of `--job`.
    pub(crate) fn read(value: &str) -> anyhow::Result<Job> {
        let text = match value {
            ON_STDIN => &std::io::read_to_string(std::io::stdin()).context("can't read the job")?,
            text => text,
        };
        // The whole error would quote a line, which may hold a secret.
        toml::from_str(text).map_err(|error| anyhow!("--job is for Partita's own use: {}", error.message()))
    }

    pub(super) fn text(&self) -> anyhow::Result<String> {
        toml::to_string(self).context("can't write the job as TOML")
    }

    /// The plan from its source, with what the job adds to it.
    pub(crate) fn applied_to(&self, plan: Plan) -> anyhow::Result<Plan> {
        let mut plan = if self.is_guided { plan.guided()? } else { plan };
        if let Some(earlier) = &self.crash_points {
            plan.continue_search(earlier.clone());
        }
        plan.election_ms = self.election_ms;
        plan.hunt_ends = self.hunt_ends.filter(|_| !plan.virtual_time);
        plan.until = self.until;
        plan.lasting_error.clone_from(&self.lasting_error);
        plan.has_short_waits = self.has_short_waits;
        plan.is_control = self.is_control;
        Ok(plan)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::plan::tests::{asked, request};

    #[test]
    fn a_child_reads_the_job_that_its_parent_wrote() {
        let plan = |line| Source::Plan(Box::new(asked(line).unwrap().to_request()));
        for source in [
            Source::Arguments,
            Source::Request(request("raft --schedule s.toml").unwrap().words()),
            plan("raft --nemesis hard --rate 0.1"),
            plan("raft --nemesis none --cold-keys 0"),
            Source::PlanFile("a \"run\"/plan.toml".into()),
            Source::Supervisor("/runs/a\nb".into()),
        ] {
            let job = Job {
                source,
                until: Some(Until::Time(Duration::from_micros(3_250_001))),
                lasting_error: Some("--once\n".into()),
                crash_points: Some(CrashPoints::default()),
                ..Job::default()
            };
            assert_eq!(Job::read(&job.text().unwrap()).unwrap(), job);
        }
    }

    #[test]
    fn a_job_that_cannot_be_read_is_not_quoted() {
        let error = Job::read("source.plan = { variables = ['password=sesame'], colour = 1 }").unwrap_err();
        let error = format!("{error:#}");
        assert!(error.contains("`colour`") && !error.contains("sesame"), "{error}");
    }
}
