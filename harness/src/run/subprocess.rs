//! Starts runs as child processes: each needs its own namespaces, and one that crashes must not end the others.

use std::ffi::OsStr;
use std::io::{Read, Write};
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::{Context, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use partita_checker::{Anomaly, Verdict};
use partita_kernel::child::Parent;
use partita_stored_run::{CheckKind, EndReason, Promise, Standing, Summary, verdict_of};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::job::{self, Job, Source};
use crate::os::own_executable;
use crate::plan::{LONGEST_MS, Plan, RunRequest};
use crate::run::recovery::settling;
use crate::run::virtual_time::environment::Environment;
use crate::text::console::STEP_SUMMARY;

/// How long a run may take apart from its load and its checker: to start, to recover and to write its report.
const OVERHEAD: Duration = Duration::from_secs(180);
/// The time allowed for the checker if the options are not known.
const CHECKER_TIME: Duration = Duration::from_secs(60);
/// How long a run may take to end by itself once its time is over.
const GRACE: Duration = Duration::from_secs(2);
/// How often to ask whether a child is still needed.
const POLL_EVERY: Duration = Duration::from_millis(100);
/// How much of a child's standard error is quoted, in bytes.
const STDERR_BYTES_MAX: usize = 4_000;

/// A run that a child has finished, with the verdict that it has stored.
#[derive(Clone, Debug, Default)]
pub(crate) struct FinishedRun {
    pub(crate) run_dir: PathBuf,
    pub(crate) summary: Summary,
}

impl Deref for FinishedRun {
    type Target = Summary;

    fn deref(&self) -> &Summary {
        &self.summary
    }
}

/// The object that is printed instead of a result. Only it has this member.
#[derive(Deserialize)]
struct Refused {
    #[serde(rename = "error")]
    _error: String,
}

impl FinishedRun {
    pub(crate) fn end_reason(&self) -> EndReason {
        self.ended.clone().into()
    }

    pub(crate) fn anomalies(&self) -> impl Iterator<Item = &Anomaly> {
        self.checks.iter().flat_map(|check| &check.anomalies)
    }

    /// The checks that have this verdict.
    pub(crate) fn checks_with(&self, verdict: Verdict) -> impl Iterator<Item = CheckKind> {
        let checks = self.checks.iter().filter(move |check| check.verdict == verdict);
        checks.map(CheckKind::of)
    }

    /// What keeps it from passing although its violations are suppressed, with the verdict that follows from that.
    pub(crate) fn left_open(&self) -> Option<(Verdict, String)> {
        // A violation that ends a run, or a node, leaves much untested. What a run left undone is counted over many runs.
        let is_cut_short = self.end_reason() != EndReason::TimeLimit
            || self
                .checks_with(Verdict::Invalid)
                .any(|it| matches!(it, CheckKind::Processes | CheckKind::Recovery));
        let follows = |it: &Promise<'_>| {
            it.standing == Standing::NotTested
                && match it.kind() {
                    CheckKind::Consensus | CheckKind::Answers => false,
                    CheckKind::Exercised | CheckKind::Disks => true,
                    _ => is_cut_short,
                }
        };
        let mut open = self.promises();
        open.retain(|it| matches!(it.standing, Standing::InDoubt | Standing::NotTested) && !follows(it));
        let reason = open
            .iter()
            .min_by_key(|it| it.standing != Standing::InDoubt)?
            .reason
            .to_string();
        Some((verdict_of(open), reason))
    }

    /// The name of its first anomaly, or else of the first check that failed.
    pub(crate) fn property(&self) -> String {
        let anomaly = self.anomalies().next().map(|anomaly| anomaly.name.clone());
        anomaly
            .or_else(|| Some(self.checks_with(Verdict::Invalid).next()?.name().to_owned()))
            .unwrap_or_default()
    }

    /// The names of the violations. If there is no name, as for a node that exited, the reason instead.
    pub(crate) fn findings(&self) -> Vec<String> {
        if self.verdict != Verdict::Invalid {
            return Vec::new();
        }
        let names = self.anomalies().map(|anomaly| anomaly.name.clone());
        let by_nodes = self
            .checks_with(Verdict::Invalid)
            .filter_map(CheckKind::node_violation)
            .map(str::to_owned);
        let mut names: Vec<_> = names.chain(by_nodes).collect();
        names.sort();
        names.dedup();
        if names.is_empty() {
            names.push(self.reason.clone());
        }
        names
    }
}

/// A command that starts this program. The child ends when we do, even if we are killed.
pub(crate) fn partita() -> anyhow::Result<Command> {
    let mut command = Command::new(own_executable::path()?);
    command.envs(RECORDED.get().into_iter().flat_map(Environment::variables));
    Ok(ours(command, &[]))
}

/// The environment of the run that this process repeats. The process's own variables can't be changed safely.
static RECORDED: OnceLock<Environment> = OnceLock::new();

/// Gives all later children the search paths that a run has recorded, if it has.
pub(crate) fn use_environment_of(run: &Path) -> anyhow::Result<()> {
    if let Some(environment) = Environment::of_run(run)? {
        RECORDED.get_or_init(|| environment);
    }
    Ok(())
}

/// Like [`partita`], through a command that begins with these arguments.
pub(crate) fn ours(mut command: Command, arguments: &[&OsStr]) -> Command {
    command.args(arguments);
    command.args(["--with-parent", &std::process::id().to_string()]);
    command.args(crate::plan::data_loss::option());
    // The parent writes one summary for all of its runs.
    command.env_remove(STEP_SUMMARY);
    command
}

/// The timeout for a child with this much load and default options.
pub(crate) fn timeout(load: Duration) -> Duration {
    load.saturating_mul(2)
        .saturating_add(OVERHEAD)
        .saturating_add(CHECKER_TIME)
}

/// The timeout for a run that makes its own plan of this request.
pub(crate) fn request_timeout(request: &RunRequest) -> Duration {
    let once = match Plan::settled(request.clone()) {
        Ok(plan) => run_timeout(&plan),
        // The child may know a target that this process doesn't, as in a test.
        Err(_) => timeout(Duration::from_millis(request.time_limit_ms.unwrap_or(LONGEST_MS))),
    };
    // It may repeat a late recovery.
    once.saturating_mul(3)
}

/// The timeout for a run with this plan.
pub(crate) fn run_timeout(plan: &Plan) -> Duration {
    // Kubernetes may wait for five minutes before it restarts a container, and they may be restarted one by one.
    let restarts = plan.placement.containers().len() as u64 * 360_000;
    let its_own = plan
        .checker_time_ms
        .saturating_add(plan.operation_timeout_ms)
        .saturating_add(restarts);
    // A violation on strict disks is tried twice more, under the rules of ext4.
    let runs = if plan.has_strict_disks() { 3 } else { 1 };
    Duration::from_millis(plan.longest_ms())
        .saturating_mul(runs * plan.clock().slowdown())
        .saturating_add(OVERHEAD)
        .saturating_add(settling::longest(plan))
        .saturating_add(Duration::from_millis(its_own))
}

/// Runs a job in a child process. Once `is_cancelled` returns true, the run is interrupted.
///
/// The calling thread must live as long as the run.
///
/// # Errors
/// When the run can't be started, or ends without a result.
pub(crate) fn run_job(
    job: &Job,
    timeout: Duration,
    runs_dir: &Path,
    is_cancelled: &dyn Fn() -> bool,
) -> anyhow::Result<FinishedRun> {
    let mut program = partita()?;
    program.args(["run", "--job", job::ON_STDIN]);
    finish(program, job.text()?, timeout, runs_dir, is_cancelled)
}

/// [`run_job`] with a [request](Source::Request) and nothing else, to the end.
pub(crate) fn run_words(words: &[String], timeout: Duration, runs_dir: &Path) -> anyhow::Result<FinishedRun> {
    let job = Job {
        source: Source::Request(words.to_vec()),
        ..Job::default()
    };
    run_job(&job, timeout, runs_dir, &|| false)
}

/// [`run_job`] with this plan, and without the repeats of a violation. It is killed soon after `time`, unless it has faults to heal
/// in a cluster that outlives it.
pub(crate) fn run(
    plan: &Plan,
    runs_dir: &Path,
    job: Job,
    time: Duration,
    is_cancelled: &dyn Fn() -> bool,
) -> anyhow::Result<FinishedRun> {
    let job = Job {
        source: Source::Plan(Box::new(plan.to_request())),
        once: true,
        ..job
    };
    let timeout = match plan.placement.is_attached() {
        true => run_timeout(plan),
        false => run_timeout(plan).min(time.saturating_add(GRACE)),
    };
    run_job(&job, timeout, runs_dir, is_cancelled)
}

/// Like [`run_words`] with a program that may be another build of Partita. That can't read our jobs, so it gets only documented options.
pub(crate) fn run_program(
    mut program: Command,
    words: &[String],
    timeout: Duration,
    runs_dir: &Path,
) -> anyhow::Result<FinishedRun> {
    program.args(words);
    finish(program, String::new(), timeout, runs_dir, &|| false)
}

/// Starts a command line of `partita run`, and reads the verdict that the run has stored.
fn finish(
    mut program: Command,
    input: String,
    timeout: Duration,
    runs_dir: &Path,
    is_cancelled: &dyn Fn() -> bool,
) -> anyhow::Result<FinishedRun> {
    #[derive(Deserialize)]
    struct Printed {
        run_dir: PathBuf,
    }
    program.args(["--json", "--quiet", "--runs-dir"]).arg(runs_dir);
    let Printed { run_dir } = json_until(program, input, timeout, is_cancelled)?;
    let summary = partita_stored_run::verdict(&run_dir)?;
    Ok(FinishedRun { run_dir, summary })
}

/// Runs a command that prints one JSON object. The calling thread must live as long as the child, which would end
/// with it.
///
/// # Errors
/// When it can't be started, times out (it is then killed), or prints anything else. The error quotes its standard
/// error.
pub(crate) fn json<T: DeserializeOwned>(command: Command, timeout: Duration) -> anyhow::Result<T> {
    json_until(command, String::new(), timeout, &|| false)
}

/// Like [`json`], but gives the command this standard input, and interrupts it once `is_cancelled` returns true. It then heals its
/// faults and ends, as after Ctrl-C.
fn json_until<T: DeserializeOwned>(
    mut command: Command,
    input: String,
    timeout: Duration,
    is_cancelled: &dyn Fn() -> bool,
) -> anyhow::Result<T> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .context("the run can't be started")?;
    let stdin = child.stdin.take();
    // A child that has not read all of it has failed, and its own error says why.
    std::thread::spawn(move || stdin.map(|mut pipe| pipe.write_all(input.as_bytes())));
    let (done, results) = channel();
    let pipes: [Option<Box<dyn Read + Send>>; 2] = [
        child.stdout.take().map(|pipe| Box::new(pipe) as _),
        child.stderr.take().map(|pipe| Box::new(pipe) as _),
    ];
    for (number, pipe) in pipes.into_iter().enumerate() {
        let done = done.clone();
        std::thread::spawn(move || {
            let mut bytes = Vec::new();
            // After a read error, keep what was read.
            let _ = pipe.map(|mut pipe| pipe.read_to_end(&mut bytes));
            // The receiver may have timed out.
            let _ = done.send((number, bytes));
        });
    }
    drop(done);
    let mut printed: [Vec<u8>; 2] = Default::default();
    let deadline = std::time::Instant::now() + timeout;
    let mut is_interrupted = false;
    loop {
        let left = deadline.saturating_duration_since(std::time::Instant::now());
        match results.recv_timeout(left.min(POLL_EVERY)) {
            Ok((number, bytes)) => printed[number] = bytes,
            Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) if !left.is_zero() => {
                // A second signal would end it at once.
                if !is_interrupted && is_cancelled() {
                    is_interrupted = kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGTERM).is_ok();
                }
            }
            Err(RecvTimeoutError::Timeout) => {
                child
                    .kill()
                    .and_then(|()| child.wait())
                    .context("the run hangs and can't be killed")?;
                bail!("was not done after {} s, and was killed", timeout.as_secs());
            }
        }
    }
    let status = child.wait().context("can't get the exit status of the run")?;
    let [out, stderr] = printed;
    // A child without a result prints an error object instead.
    let refused = serde_json::from_slice::<Refused>(&out).is_ok();
    let result = (!refused).then(|| serde_json::from_slice(&out).ok()).flatten();
    result.ok_or_else(|| {
        let stderr = String::from_utf8_lossy(&stderr);
        let stderr = stderr.trim();
        let from = stderr.ceil_char_boundary(stderr.len().saturating_sub(STDERR_BYTES_MAX));
        anyhow::anyhow!("{status}: {}", &stderr[from..])
    })
}

/// Makes the kernel kill this process when its parent ends.
pub(crate) fn end_with(parent: i32) {
    if Parent::with_id(parent).tie().is_err() {
        std::process::exit(128 + Signal::SIGKILL as i32);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::request;

    #[test]
    fn a_child_that_is_no_longer_needed_is_interrupted_once_and_heard() {
        let folder = tempfile::tempdir().unwrap();
        let script = "n=0; trap 'n=$((n+1))' TERM; touch ready; while [ $n = 0 ]; do sleep 0.05; done; sleep 0.5; echo $n";
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(folder.path());
        let is_ready = || folder.path().join("ready").exists();
        assert_eq!(
            json_until::<u32>(command, String::new(), OVERHEAD, &is_ready).unwrap(),
            1
        );
    }

    #[test]
    fn input_that_is_larger_than_a_pipe_arrives_whole_and_need_not_be_read() {
        let given = |script: &str| {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            json_until::<u32>(command, "x".repeat(1 << 20), OVERHEAD, &|| false)
        };
        assert_eq!(given("wc -c").unwrap(), 1 << 20);
        let error = given("echo refused >&2; exit 3").unwrap_err();
        assert_eq!(error.to_string(), "exit status: 3: refused");
    }

    #[test]
    fn a_run_whose_verdict_was_not_stored_has_no_result() {
        let runs = tempfile::tempdir().unwrap();
        let mut build = Command::new("sh");
        build.args(["-c", r#"echo "{\"verdict\": \"valid\", \"run_dir\": \"$4\"}""#]);
        let error = run_program(build, &["run".into()], OVERHEAD, runs.path()).unwrap_err();
        assert!(
            format!("{error:#}").contains("is not a run directory"),
            "{error:#}"
        );
    }

    #[test]
    fn a_checker_with_much_time_is_waited_for() {
        let request = request("--time-limit 30s --operation-timeout 2s --checker-time 600s").unwrap();
        assert_eq!(
            request_timeout(&request),
            Duration::from_secs(3 * (60 + 180 + 600 + 2))
        );
    }

    #[test]
    fn a_long_run_of_a_target_that_only_the_child_knows_is_waited_for() {
        let request = request("my-store --time-limit 600s").unwrap();
        assert_eq!(
            request_timeout(&request),
            Duration::from_secs(3 * (1200 + 180 + 60))
        );
    }
}
