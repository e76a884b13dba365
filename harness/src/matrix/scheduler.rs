//! Runs the tests: in which order, how many at a time, and until when.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use partita_checker::Verdict;

use super::adoption::adopt_failures;
use super::run_test::{run_test, sorted, with_crashes_at_start};
use crate::os::jobs::{self, Job};
use crate::plan::RunRequest;
use crate::reproduce::confirmation::failed_start;
use crate::results::matrix::MatrixDir;
use crate::results::test::{Kind, TestResult};

/// Cores that a cluster and its controller need, so that clusters don't disturb each other's timing.
const CORES_A_RUN: usize = 4;

/// How many clusters this machine can run at the same time.
pub(crate) fn jobs_by_default() -> usize {
    (jobs::cores() / CORES_A_RUN).max(1)
}

/// Runs all remaining tests and stores their results; `finished` is called with each. `requests` has what the runs ask for, by the
/// numbers of their tests.
///
/// A simulation uses every core, so nothing runs beside it.
///
/// # Errors
/// When the result of a test can't be stored.
pub(crate) fn run_all(
    dir: &mut MatrixDir,
    requests: &BTreeMap<usize, RunRequest>,
    finished: &dyn Fn(usize, &TestResult),
) -> anyhow::Result<()> {
    adopt_failures(dir)?;
    let deadline = dir.time_left().and_then(|left| Instant::now().checked_add(left));
    let tests = dir.matrix.tests.clone();
    for batch in dir
        .to_do()
        .chunk_by(|&one, &next| tests[one].kind == tests[next].kind)
    {
        let jobs = match tests[batch[0]].kind {
            Kind::Run => dir.matrix.jobs,
            Kind::Simulation => 1,
        };
        run_batch(dir, requests, batch, jobs, deadline, finished)?;
    }
    adopt_failures(dir)?;
    count_crashes_at_start(dir, requests, finished)
}

/// Only now is it known which targets start at all.
fn count_crashes_at_start(
    dir: &mut MatrixDir,
    requests: &BTreeMap<usize, RunRequest>,
    finished: &dyn Fn(usize, &TestResult),
) -> anyhow::Result<()> {
    for (&number, request) in requests {
        let test = &dir.matrix.tests[number];
        let is_broken = |done: &&TestResult| {
            done.attempts
                .iter()
                .any(|it| it.verdict == Verdict::HarnessFailure)
        };
        let Some(done) = dir.done.get(&number).filter(is_broken) else {
            continue;
        };
        // A canary may run another program under the same name.
        let alike = dir
            .results()
            .filter(|(it, _)| it.target == test.target && it.canary.is_none());
        let mut runs = alike
            .flat_map(|(_, it)| &it.attempts)
            .filter_map(|it| it.run.as_ref());
        let starts =
            test.canary.is_none() && runs.any(|it| failed_start::has_started(&dir.directory.join(it)));
        drop(runs);
        if starts && let Some(done) = with_crashes_at_start(test, done, &request.target, &dir.directory)? {
            finished(number, &done);
            dir.keep(number, done)?;
        }
    }
    Ok(())
}

fn run_batch(
    dir: &mut MatrixDir,
    requests: &BTreeMap<usize, RunRequest>,
    batch: &[usize],
    jobs: usize,
    deadline: Option<Instant>,
    finished: &dyn Fn(usize, &TestResult),
) -> anyhow::Result<()> {
    let (runs, retries) = (dir.runs(), dir.matrix.retries);
    let tests = dir.matrix.tests.clone();
    let shrink_time = Duration::from_millis(dir.matrix.shrink_time_ms);
    let before = dir.done.clone();
    // Without canaries the other results prove nothing, so they run even after the time budget.
    let to_run = batch.iter().copied().filter(|&number| {
        tests[number].canary.is_some() || deadline.is_none_or(|deadline| Instant::now() < deadline)
    });
    let work = |number: usize, job: &Job<(usize, TestResult)>| {
        let keep = |done| job.send((number, done));
        let (request, before) = (requests.get(&number), before.get(&number).cloned());
        if let Some(done) = run_test((number, &tests[number]), request, &runs, retries, before, &keep) {
            keep(match request {
                Some(request) => sorted(&tests[number], done, &request.target, &runs, shrink_time, &keep),
                None => done,
            });
        }
    };
    jobs::run(jobs, to_run, work, |result| {
        if let Some((number, done)) = result {
            if !done.unfinished {
                finished(number, &done);
            }
            dir.keep(number, done)?;
        }
        Ok(())
    })
}
