//! A run with servers in virtual time has two processes.
//!
//! The one that the user has started is the *supervisor*. It starts this program once more as the *controller*, and runs that in virtual
//! time beside the servers. The controller conducts the test as in any run, and hands over what it has observed. The supervisor then
//! checks the history and writes the report, in real time.

use anyhow::{Context, anyhow};
use partita_nemesis::{Cluster, virtual_servers};
use partita_stored_run::Facts;
use serde::{Deserialize, Serialize};

use super::ClockContext;
use super::slow_start::SlowStart;
use crate::os::own_executable;
use crate::plan::{RunRequest, TestCaseStep, Until};
use crate::run::directory;
use crate::run::job::{Job, Source};
use crate::run::observe::seen::{Seen, TimeZero};

#[derive(Serialize, Deserialize)]
struct Handover {
    seen: Result<Option<Seen>, String>,
    time_zero_us: Option<i64>,
    failed_test_case: Option<Vec<TestCaseStep>>,
    facts: Facts,
}

/// In the controller: hands over, and so ends this process.
pub(crate) fn hand_over(
    run: ClockContext<'_>,
    seen: anyhow::Result<Option<Seen>>,
    zero: Option<TimeZero>,
    failed_test_case: Option<Vec<TestCaseStep>>,
) -> anyhow::Result<()> {
    virtual_servers::report(serde_json::to_value(Handover {
        seen: seen.map_err(|error| format!("{error:#}")),
        time_zero_us: zero.map(|it| it.us),
        failed_test_case,
        facts: run.facts.all(),
    })?);
    Err(anyhow!("this controller has no supervisor"))
}

/// In the supervisor: has the controller test the cluster. Returns `None` if that was interrupted before clients began, or was stopped as
/// the user asked. `zero` is set once the load has begun, whatever follows.
pub(super) fn supervise(
    run: ClockContext<'_>,
    cluster: &Cluster,
    zero: &mut Option<TimeZero>,
) -> anyhow::Result<Option<Seen>> {
    let mut lap = run.times.lap("start");
    let until = match run.plan.until {
        Some(Until::Message(_)) => {
            anyhow::bail!("only the messages of Maelstrom's nodes have numbers: give --until a time")
        }
        Some(Until::Time(time)) => Some(time),
        None => None,
    };
    if let Some(stages) = run.plan.target.facts().stages {
        stages.build().context("failed to build the nodes' program")?;
    }
    let parent = std::process::id().to_string();
    let quiet = run.progress.is_quiet().then_some("--quiet");
    let directory = cluster
        .run_dir_of_controller()
        .context("the cluster has no node")?;
    let job = Job {
        source: Source::Supervisor(directory.to_owned()),
        has_short_waits: run.plan.has_short_waits,
        ..Job::default()
    };
    let job = job.text()?;
    let words = ["--with-parent", &parent, "run", "--job", &job]
        .into_iter()
        .chain(quiet);
    let command = (own_executable::path()?, words.map(str::to_owned).collect());
    let mut start = SlowStart::new(run.progress, run.plan);
    let ended = cluster.supervise(
        command,
        (until, &|| run.progress.is_interrupted()),
        &mut || {
            // With the recovery and the final reads.
            lap = run.times.lap("load");
        },
        &mut |passed| start.look(passed),
    );
    drop(lap);
    let ended = ended.map_err(anyhow::Error::msg)?;
    let handover = ended.result.map(serde_json::from_value::<Handover>).transpose();
    let handover = handover.context("can't read the controller's result")?;
    *zero = ended
        .load_began
        .map(|(began, time_of_day)| TimeZero::new(began, time_of_day));
    let Some(handover) = handover else {
        return Ok(None);
    };
    run.facts.add(handover.facts);
    *zero = zero.map(|it| TimeZero {
        us: handover.time_zero_us.unwrap_or(it.us),
        ..it
    });
    // The lock on the plan must outlive the controller, so it is written here.
    if handover.failed_test_case != run.plan.failed_test_case {
        let with_test_case = RunRequest {
            failed_test_case: handover.failed_test_case,
            ..run.plan.to_request()
        };
        directory::replace_plan(run.directory, run.plan, with_test_case)?;
    }
    handover.seen.map_err(anyhow::Error::msg)
}
