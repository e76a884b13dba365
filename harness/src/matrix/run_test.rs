//! Runs one test of a matrix, with its retries.

use std::path::Path;
use std::time::{Duration, Instant};

use partita_checker::Verdict;
use partita_stored_run::EndReason;
use serde::Deserialize;

use crate::os::own_executable::command;
use crate::plan::{Plan, RunRequest};
use crate::reproduce::confirmation::failed_start;
use crate::reproduce::shrink::triage::{Triage, at_sight};
use crate::reproduce::unrecorded;
use crate::results::test::{Attempt, Kind, MatrixTest, TestResult};
use crate::run::directory;
use crate::run::job::{Job, Source};
use crate::run::subprocess::{self, FinishedRun};
use crate::text::units;
use crate::triage::known;

const TAG: &str = "test";

/// The tag of the runs of the test at this position. It has the test's number, from 1.
fn tag(at: usize) -> String {
    format!("{TAG}{}", at + 1)
}

/// The position of the test whose runs have this tag.
pub(super) fn position(tag: &str) -> Option<usize> {
    tag.strip_prefix(TAG)?.parse::<usize>().ok()?.checked_sub(1)
}

/// The members needed from the JSON of `partita simulate`.
#[derive(Deserialize)]
struct Simulated {
    verdict: Verdict,
    seeds: u64,
    violations: Vec<Violation>,
    cluster_seconds: f64,
}

#[derive(Deserialize)]
struct Violation {
    seed: u64,
    property: String,
    what: String,
}

/// Runs the test at position `at`; none if it was interrupted before it had a result. `request` is that of its first try, if it is a run.
///
/// A failed test is repeated `retries` times, to see how often it fails. `keep` is called with its result before each retry,
/// and `before` is that result if the retry was interrupted. A canary is tried until it is caught.
pub(crate) fn run_test(
    (at, test): (usize, &MatrixTest),
    request: Option<&RunRequest>,
    runs: &Path,
    retries: u32,
    before: Option<TestResult>,
    keep: &dyn Fn(TestResult),
) -> Option<TestResult> {
    let began = Instant::now();
    let timeout = match request {
        Some(request) => subprocess::request_timeout(request),
        None => subprocess::timeout(Duration::from_millis(test.load_ms)),
    };
    let (mut attempts, spent) = before.map_or((Vec::new(), 0.0), |it| (it.attempts, it.seconds));
    let judge = |attempts: &[Attempt], unfinished: bool| TestResult {
        unfinished,
        ..test.judge(attempts.to_vec(), spent + began.elapsed().as_secs_f64())
    };
    if let Some(expected) = &test.canary {
        for words in &test.tries {
            let attempt = attempt((at, test), words, timeout, runs)?;
            let is_caught = expected.is_met_by(&attempt.findings);
            attempts.push(attempt);
            if is_caught {
                break;
            }
        }
    } else if let Some(words) = test.tries.first() {
        let whole = try_again(
            &mut attempts,
            retries,
            || attempt((at, test), words, timeout, runs),
            |so_far| {
                keep(judge(so_far, true));
            },
        );
        if !whole {
            return (!attempts.is_empty()).then(|| judge(&attempts, true));
        }
    }
    Some(judge(&attempts, false))
}

/// The result of a test after each violation of its runs was shrunk for at most `time`, and compared with the suppressions of its `target`.
/// `keep` gets the result so far, so that the failure is not lost if the matrix run is killed meanwhile.
pub(crate) fn sorted(
    test: &MatrixTest,
    mut done: TestResult,
    target: &str,
    runs: &Path,
    time: Duration,
    keep: &dyn Fn(TestResult),
) -> TestResult {
    let is_failed = |it: &Attempt| it.verdict == Verdict::Invalid;
    if test.canary.is_some() || !done.attempts.iter().any(is_failed) {
        return done;
    }
    let (began, mut earlier) = (Instant::now(), Vec::new());
    for at in 0..done.attempts.len() {
        let name = done.attempts[at].run.as_deref().and_then(Path::file_name);
        let Some(run) = name
            .filter(|_| is_failed(&done.attempts[at]))
            .map(|it| runs.join(it))
        else {
            continue;
        };
        let shrunk = known::read(&known::file(target)).and_then(|suppressions| {
            let plan = unrecorded::plan(&run, target)?;
            done.attempts[at].cases = at_sight(&plan, &run, &suppressions)?;
            keep(TestResult {
                unfinished: true,
                ..test.judge(done.attempts.clone(), done.seconds)
            });
            let triage = Triage {
                suppressions: &suppressions,
                earlier: &earlier,
                time,
                deadline: None,
                jobs: 1,
                is_interrupted: &|| done.unfinished,
            };
            triage.shrink(&plan, &run, &mut done.attempts[at].cases)
        });
        let attempt = &mut done.attempts[at];
        attempt.reason.extend(
            shrunk
                .err()
                .map(|error| format!(" (it could not be shrunk: {error:#})")),
        );
        earlier.extend(attempt.cases.clone());
    }
    TestResult {
        unfinished: done.unfinished,
        ..test.judge(done.attempts, done.seconds + began.elapsed().as_secs_f64())
    }
}

/// The result of a test whose target has started in some run, if one of its own runs has crashed at the start.
pub(super) fn with_crashes_at_start(
    test: &MatrixTest,
    done: &TestResult,
    target: &str,
    directory: &Path,
) -> anyhow::Result<Option<TestResult>> {
    let mut attempts = done.attempts.clone();
    for attempt in &mut attempts {
        let run = attempt.run.as_ref().map(|it| directory.join(it));
        let Some(run) = run.filter(|it| failed_start::is_crash(it)) else {
            continue;
        };
        let plan = Plan::of_run(&run, target)?;
        let outcome = FinishedRun {
            summary: failed_start::count(&run, &plan)?,
            run_dir: run.clone(),
        };
        attempt.cases = at_sight(&plan, &run, &known::read(&known::file(target))?)?;
        (attempt.findings, attempt.verdict, attempt.reason) =
            (outcome.findings(), outcome.verdict, outcome.summary.reason);
    }
    Ok((attempts != done.attempts).then(|| TestResult {
        unfinished: done.unfinished,
        ..test.judge(attempts, done.seconds)
    }))
}

/// Tries once, and then once for each retry if anything failed. `failed` is called before each retry, so that the failure
/// is not lost if the retry is killed. False if a try was interrupted.
fn try_again(
    attempts: &mut Vec<Attempt>,
    retries: u32,
    mut attempt: impl FnMut() -> Option<Attempt>,
    failed: impl Fn(&[Attempt]),
) -> bool {
    while attempts.len() <= retries as usize {
        if !attempts.is_empty() {
            if attempts.iter().all(|attempt| attempt.verdict == Verdict::Valid) {
                break;
            }
            failed(attempts);
        }
        match attempt() {
            Some(it) => attempts.push(it),
            None => return false,
        }
    }
    true
}

fn attempt(
    (at, test): (usize, &MatrixTest),
    words: &[String],
    timeout: Duration,
    runs: &Path,
) -> Option<Attempt> {
    let ended = match test.kind {
        Kind::Run => run((at, test), words, timeout, runs),
        Kind::Simulation => simulation(words, timeout).map(Some),
    };
    ended.unwrap_or_else(|error| {
        Some(Attempt {
            verdict: Verdict::HarnessFailure,
            reason: format!("{error:#}"),
            command: command(words),
            ..Attempt::default()
        })
    })
}

fn run(
    (at, test): (usize, &MatrixTest),
    words: &[String],
    timeout: Duration,
    runs: &Path,
) -> anyhow::Result<Option<Attempt>> {
    let job = Job {
        source: Source::Request(words.to_vec()),
        tag: Some(tag(at)),
        ..Job::default()
    };
    let outcome = subprocess::run_job(&job, timeout, runs, &|| false)?;
    // A violation found before the interruption counts.
    if outcome.end_reason() == EndReason::Interrupted && outcome.verdict != Verdict::Invalid {
        return Ok(None);
    }
    // The nodes' data is large, and useful only to find an unknown bug.
    if test.canary.is_some() {
        // Data that can't be removed does not change the verdict.
        let _ = directory::remove_data(&outcome.run_dir);
    }
    Ok(Some(attempt_of(outcome, words)))
}

/// The run that these words have started, as an attempt.
pub(super) fn attempt_of(outcome: FinishedRun, words: &[String]) -> Attempt {
    let name = outcome.run_dir.file_name();
    Attempt {
        verdict: outcome.verdict,
        findings: outcome.findings(),
        unjudged: outcome.left_open().is_some(),
        command: if outcome.command.is_empty() {
            command(words)
        } else {
            outcome.command.clone()
        },
        run: name.map(|name| Path::new("runs").join(name)),
        reason: outcome.reason.clone(),
        ok_per_second: outcome.rate.ok,
        operations: outcome.summary.operations,
        faults: outcome.summary.faults,
        seeds: 0,
        cases: Vec::new(),
    }
}

fn simulation(words: &[String], timeout: Duration) -> anyhow::Result<Attempt> {
    let mut child = subprocess::partita()?;
    child.args(words).args(["--json", "--quiet"]);
    let simulated: Simulated = subprocess::json(child, timeout)?;
    let mut findings: Vec<_> = simulated
        .violations
        .iter()
        .map(|violation| violation.property.clone())
        .collect();
    findings.sort();
    findings.dedup();
    let reason = match simulated.violations.first() {
        Some(first) => format!(
            "{} of {} seeds: seed {}: {} violated: {}",
            simulated.violations.len(),
            simulated.seeds,
            first.seed,
            first.property,
            first.what
        ),
        None => format!(
            "{}, {:.0} cluster-seconds, nothing violated",
            units::counted(simulated.seeds, "seed"),
            simulated.cluster_seconds
        ),
    };
    let command = match simulated.violations.first() {
        Some(first) => of_seed(words, first.seed),
        None => command(words),
    };
    Ok(Attempt {
        verdict: simulated.verdict,
        reason,
        findings,
        command,
        seeds: simulated.seeds,
        ..Attempt::default()
    })
}

/// The command that repeats one of the seeds.
fn of_seed(words: &[String], seed: u64) -> String {
    let mut kept = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        if ["--seeds", "--first"].contains(&word.as_str()) {
            words.next();
        } else {
            kept.push(word.clone());
        }
    }
    kept.extend(["--seed".to_owned(), seed.to_string()]);
    command(&kept)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;
    use crate::results::test::tests::attempt;

    #[test]
    fn a_failure_is_reported_before_it_is_tried_again_and_outlives_a_retry_that_was_broken_off() {
        let message = RefCell::new(Vec::new());
        let tried = |before: Vec<Attempt>, results: Vec<Option<Verdict>>| {
            message.borrow_mut().clear();
            let (mut attempts, mut results) = (before, results.into_iter());
            let whole = try_again(
                &mut attempts,
                2,
                || results.next().unwrap().map(|verdict| attempt(verdict, "")),
                |so_far| message.borrow_mut().push(so_far.len()),
            );
            assert_eq!(results.next(), None, "all are asked for");
            let verdicts: Vec<_> = attempts.iter().map(|attempt| attempt.verdict).collect();
            (whole, verdicts)
        };
        let (red, green) = (Verdict::Invalid, Verdict::Valid);
        assert_eq!(tried(vec![], vec![Some(green)]), (true, vec![green]));
        assert!(message.borrow().is_empty());
        assert_eq!(tried(vec![], vec![None]), (false, vec![]));
        assert_eq!(tried(vec![], vec![Some(red), None]), (false, vec![red]));
        assert_eq!(*message.borrow(), [1]);
        let all = vec![Some(red), Some(green), Some(green)];
        assert_eq!(tried(vec![], all), (true, vec![red, green, green]));
        assert_eq!(*message.borrow(), [1, 2]);
        let before = vec![attempt(red, "")];
        assert_eq!(
            tried(before, vec![Some(green), Some(green)]),
            (true, vec![red, green, green])
        );
    }

    #[test]
    fn one_of_many_seeds_is_repeated_by_itself() {
        let line = "simulate raft --seeds 400 --first 7 --defect early-acks";
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        assert_eq!(
            of_seed(&words, 9),
            "partita simulate raft --defect early-acks --seed 9"
        );
        assert_eq!(command(&words), format!("partita {line}"));
    }
}
