//! The process that a [supervisor](super::clock::supervised) starts. It takes steps 2 to 5 of a run, and leaves the verdict to that.

use std::path::Path;

use partita_stored_run::RunFile;

use super::clock::supervised;
use super::cluster::program_fingerprints::Programs;
use super::cluster::setup::RunContext;
use super::cluster::startup;
use super::finish::judging;
use super::job::Job;
use super::observe::seen::Seen;
use super::phases::Test;
use crate::plan::Plan;
use crate::verdict::failure::Failure;

/// Conducts the test of the run in this directory. It returns only if that fails to begin.
pub(crate) fn main(directory: &Path, job: &Job, quiet: bool) -> Result<(), Failure> {
    let plan = job.applied_to(Plan::read_for_run(&RunFile::Plan.of(directory), None)?)?;
    let programs = Programs::locate(&plan)?;
    partita_nemesis::virtual_servers::begin_test();
    let run = RunContext::supervised(&plan, programs, directory.to_owned(), quiet)?;
    let mut test = Test::default();
    let seen = run.runtime.block_on(control(&run, &mut test));
    Ok(supervised::hand_over(
        run.clock_context(),
        seen,
        test.zero,
        run.clock.failed_test_case(),
    )?)
}

async fn control(run: &RunContext<'_>, test: &mut Test) -> anyhow::Result<Option<Seen>> {
    let preparing = run.times.first("preparation");
    let cluster = startup::connect(run).await?;
    let seen = test.conduct(run, &cluster, preparing).await?;
    let Some((seen, (online, watched))) = seen.zip(test.stop_watching().await?) else {
        return Ok(None);
    };
    judging::finish_online(run, online, test.tap.take()).await?;
    Ok(Some(Seen { watched, ..seen }))
}
