//! Starts runs as child processes: each needs its own namespaces, and one that crashes must not end the others.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::{Context, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, gettid};
use partita_checker::{Analysis, Verdict};
use partita_kernel::child::Parent;
use partita_stored_run::{FaultCount, Outcomes, Rate, Summary};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::os::own_executable;
use crate::plan::{LONGEST_MS, Plan, RunRequest};
use crate::run::recovery::settling;
use crate::run::virtual_time::environment::Environment;
use crate::text::console::STEP_SUMMARY;
use crate::verdict::{CheckKind, EndReason};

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

/// The members that are needed from the output of `partita run --json`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Outcome {
    pub(crate) verdict: Verdict,
    pub(crate) reason: String,
    pub(crate) anomalies: Vec<Anomaly>,
    pub(crate) checks: Vec<Check>,
    pub(crate) ended: EndReason,
    pub(crate) duration_ms: u64,
    pub(crate) ops: BTreeMap<String, Outcomes>,
    pub(crate) rate: Rate,
    pub(crate) faults: BTreeMap<String, FaultCount>,
    pub(crate) run_dir: PathBuf,
    pub(crate) command: String,
    pub(crate) facts: BTreeMap<String, String>,
}

/// The name of an anomaly, and what its check says of it.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Anomaly {
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) story: String,
}

/// The object that is printed instead of a result. Only it has this member.
#[derive(Deserialize)]
struct Refused {
    #[serde(rename = "error")]
    _error: String,
}

/// The verdict of one check.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Check {
    pub(crate) checker: CheckKind,
    pub(crate) verdict: Verdict,
    pub(crate) reason: String,
}

impl Outcome {
    /// The checks that found a violation.
    pub(crate) fn failed(&self) -> impl Iterator<Item = CheckKind> {
        let failed = self
            .checks
            .iter()
            .filter(|check| check.verdict == Verdict::Invalid);
        failed.map(|check| check.checker)
    }

    /// With the verdict that its run has been given since.
    pub(crate) fn with_verdict(self, summary: Summary) -> Outcome {
        let check = |it: Analysis| Check {
            checker: CheckKind::of(&it),
            verdict: it.verdict,
            reason: it.reason,
        };
        Outcome {
            verdict: summary.verdict,
            reason: summary.reason,
            ended: summary.ended.into(),
            checks: summary.checks.into_iter().map(check).collect(),
            ..self
        }
    }

    /// Whether a check of its history has given up, whatever the others have found.
    pub(crate) fn has_unjudged_history(&self) -> bool {
        let of_history = [CheckKind::Linearizability, CheckKind::Other];
        self.checks
            .iter()
            .any(|it| it.verdict == Verdict::Unknown && of_history.contains(&it.checker))
    }

    /// The name of its first anomaly, or else of the first check that failed.
    pub(crate) fn property(&self) -> String {
        let anomaly = self.anomalies.first().map(|anomaly| anomaly.name.clone());
        anomaly
            .or_else(|| Some(self.failed().next()?.name().to_owned()))
            .unwrap_or_default()
    }

    /// The names of the violations. If there is no name, as for a node that exited, the reason instead.
    pub(crate) fn findings(&self) -> Vec<String> {
        if self.verdict != Verdict::Invalid {
            return Vec::new();
        }
        let names = self.anomalies.iter().map(|anomaly| anomaly.name.clone());
        let by_nodes = self
            .failed()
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

/// That of the run which this process repeats. Its own variables can't be changed safely.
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

/// Runs `partita run` as a child process and returns its result. `program` is [`partita`] or another build, and `words` is
/// its command line. Once `is_cancelled` returns true, the run is interrupted.
///
/// The calling thread must live as long as the run.
///
/// # Errors
/// When the run can't be started, or ends without a result.
pub(crate) fn run_program(
    mut program: Command,
    words: &[impl AsRef<OsStr>],
    timeout: Duration,
    runs_dir: &Path,
    is_cancelled: &dyn Fn() -> bool,
) -> anyhow::Result<Outcome> {
    program.args(words).args(["--json", "--quiet", "--runs-dir"]);
    program.arg(runs_dir);
    json_until(program, timeout, is_cancelled)
}

/// [`run_program`] with this program, to the end.
pub(crate) fn run_words(
    words: &[impl AsRef<OsStr>],
    timeout: Duration,
    runs_dir: &Path,
) -> anyhow::Result<Outcome> {
    run_program(partita()?, words, timeout, runs_dir, &|| false)
}

/// [`run_program`] with this program, a plan, and more options. It is killed soon after `time`, unless it has faults to heal in a
/// cluster that outlives it.
pub(crate) fn run(
    plan: &Plan,
    runs_dir: &Path,
    options: &[&str],
    time: Duration,
    is_cancelled: &dyn Fn() -> bool,
) -> anyhow::Result<Outcome> {
    let cannot = || format!("can't write to `{}`", runs_dir.display());
    fs::create_dir_all(runs_dir).with_context(cannot)?;
    // Another process or thread may use the same directory.
    let file = runs_dir.join(format!(".candidate-{}.toml", gettid()));
    fs::write(&file, toml::to_string(plan)?).with_context(cannot)?;
    let mut words = vec!["run".as_ref(), "--plan".as_ref(), file.as_os_str()];
    // The caller repeats what it wants to.
    words.extend(options.iter().chain(&["--once"]).map(OsStr::new));
    let timeout = match plan.placement.is_attached() {
        true => run_timeout(plan),
        false => run_timeout(plan).min(time.saturating_add(GRACE)),
    };
    let outcome = run_program(partita()?, &words, timeout, runs_dir, is_cancelled);
    fs::remove_file(&file).with_context(cannot)?;
    outcome
}

/// Runs a command that prints one JSON object. The calling thread must live as long as the child, which would end
/// with it.
///
/// # Errors
/// When it can't be started, times out (it is then killed), or prints anything else. The error quotes its standard
/// error.
pub(crate) fn json<T: DeserializeOwned>(command: Command, timeout: Duration) -> anyhow::Result<T> {
    json_until(command, timeout, &|| false)
}

/// Like [`json`], but interrupts the command once `is_cancelled` returns true. It then heals its faults and ends, as
/// after Ctrl-C.
fn json_until<T: DeserializeOwned>(
    mut command: Command,
    timeout: Duration,
    is_cancelled: &dyn Fn() -> bool,
) -> anyhow::Result<T> {
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .context("the run can't be started")?;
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
        assert_eq!(json_until::<u32>(command, OVERHEAD, &is_ready).unwrap(), 1);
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
