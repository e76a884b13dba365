//! Runs the user's fault commands, tracks which are in force, and heals them whatever happens.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use parking_lot::Mutex;
use partita_target::{FaultCommands, ProcessEnv, StepCommand};

use super::{Cluster, ClusterError};
use crate::fault_evidence::FaultEvidence;

/// How long a command may take. One that heals may wait until a node is back.
const LIMIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long a probe may give the wrong answer, and how often it is run.
const TIMEOUT: Duration = Duration::from_secs(5);
const PROBE_EVERY: Duration = Duration::from_millis(100);
/// Where the output of the commands goes, in the node's folder.
const LOG: &str = "faults.log";

/// The faults that are in force, each by its number and node.
#[derive(Debug, Default)]
pub(super) struct InForce(Mutex<Table>);

#[derive(Debug, Default)]
struct Table {
    /// The final healing has run, so nothing more may be injected.
    is_over: bool,
    faults: BTreeMap<(u64, usize), Arc<Applied>>,
}

/// A fault at a node.
#[derive(Debug)]
struct Applied {
    node: String,
    commands: FaultCommands,
    log: PathBuf,
    /// Locked while it is injected or healed, so that healing waits for an injection under way.
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The probe has said that it was in force.
    is_confirmed: bool,
    is_healed: bool,
}

impl Applied {
    fn run(&self, words: &[String]) -> Result<(), String> {
        succeed(words, &self.commands.process_env, &self.log)
    }

    /// Asks the probe until it says that the fault is in force, or that it is not.
    fn probe(&self, wanted: bool) -> FaultEvidence {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let asked = run(&self.commands.probe, &self.commands.process_env, &self.log);
            let (is_as_wanted, answer) = match asked {
                Ok((status, _)) if status.success() => (wanted, "it is in force".to_owned()),
                Ok((status, output)) => (!wanted, format!("it is not in force ({status}{output})")),
                Err(error) => (false, format!("nothing: {error}")),
            };
            if is_as_wanted || Instant::now() >= deadline {
                return FaultEvidence::new(is_as_wanted, format!("{}: the probe says {answer}", self.node));
            }
            std::thread::sleep(PROBE_EVERY);
        }
    }

    fn heal(&self) -> Result<(), String> {
        let mut state = self.state.lock();
        if !state.is_healed {
            self.run(&self.commands.heal)?;
            state.is_healed = true;
        }
        Ok(())
    }
}

/// The error has the command and the end of its output.
fn succeed(words: &[String], process_env: &ProcessEnv, log: &Path) -> Result<(), String> {
    match run(words, process_env, log) {
        Ok((status, _)) if status.success() => Ok(()),
        Ok((status, output)) => Err(format!("`{}` ended with {status}{output}", words.join(" "))),
        Err(error) => Err(format!("`{}`: {error}", words.join(" "))),
    }
}

impl Cluster {
    /// Runs a command of a procedure. Blocks the calling thread.
    pub(crate) fn run_for(&self, node: usize, (words, process_env): &StepCommand) -> Result<(), String> {
        succeed(words, process_env, &self.folder(node).join(LOG))
    }

    /// Injects a fault into a node by its commands, and probes it. Blocks the calling thread.
    pub(crate) fn inject_by_commands(
        &self,
        fault: u64,
        node: usize,
        commands: FaultCommands,
    ) -> FaultEvidence {
        let applied = Arc::new(Applied {
            node: self.name(node).to_owned(),
            commands,
            log: self.folder(node).join(LOG),
            state: Mutex::default(),
        });
        let mut state = applied.state.lock();
        {
            let mut table = self.commands.0.lock();
            if table.is_over {
                return FaultEvidence::uncertain("the final healing has already run");
            }
            table.faults.insert((fault, node), Arc::clone(&applied));
        }
        let injected = applied.run(&applied.commands.inject);
        let evidence = applied.probe(true).unless(injected);
        state.is_confirmed = evidence.is_certain();
        evidence
    }

    /// Heals what was injected into a node by commands, and probes that. Blocks the calling thread.
    pub(crate) fn heal_by_commands(&self, fault: u64, node: usize) -> FaultEvidence {
        let applied = self.commands.0.lock().faults.get(&(fault, node)).cloned();
        let Some(applied) = applied else {
            return FaultEvidence::new(true, format!("{} was healed before", self.name(node)));
        };
        let healed = applied.heal();
        if healed.is_ok() {
            self.commands.0.lock().faults.remove(&(fault, node));
        }
        let evidence = applied.probe(false).unless(healed);
        // A probe that never saw the fault can't see that it is gone.
        match applied.state.lock().is_confirmed {
            true => evidence,
            false => FaultEvidence::uncertain(format!("{evidence}, as it always did")),
        }
    }

    /// Heals the faults that would outlive the controller: those injected by the user's commands. Call it before the process
    /// exits, however it does.
    pub fn heal_on_exit(&self) {
        if let Err(error) = self.heal_all_by_commands() {
            tracing::error!("{error}");
        }
    }

    /// Heals everything that commands injected, for good: from now on nothing is injected by commands. Blocks the calling
    /// thread. Returns what there was to heal.
    ///
    /// # Errors
    /// When a command fails; all others are run nevertheless.
    pub(super) fn heal_all_by_commands(&self) -> Result<Vec<String>, ClusterError> {
        let faults = {
            let mut table = self.commands.0.lock();
            table.is_over = true;
            std::mem::take(&mut table.faults)
        };
        let (mut done, mut failed) = (Vec::new(), Vec::new());
        for applied in faults.values() {
            match applied.heal() {
                Ok(()) => done.push(format!("healed {} by its command", applied.node)),
                Err(why) => failed.push(format!("{}: {why}", applied.node)),
            }
        }
        match failed.is_empty() {
            true => Ok(done),
            false => Err(ClusterError::NotHealed(failed.join("; "))),
        }
    }
}

/// Runs a command. Returns its exit status, and its last line of output as a suffix for a message.
///
/// It is in a process group of its own, so Ctrl-C does not reach it, nor a server that it starts.
fn run(words: &[String], process_env: &ProcessEnv, log: &Path) -> io::Result<(ExitStatus, String)> {
    let folder = log.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(folder)?;
    let mut output = OpenOptions::new()
        .create(true)
        .append(true)
        .read(true)
        .open(log)?;
    let start = output.seek(SeekFrom::End(0))?;
    let (program, arguments) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let mut child = Command::new(program)
        .args(arguments)
        .envs(&process_env.environment)
        .current_dir(process_env.directory.as_deref().unwrap_or(folder))
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output.try_clone()?)
        .process_group(0)
        .spawn()?;
    let deadline = Instant::now() + LIMIT;
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok((status, last_line(output, start)));
        }
        if Instant::now() >= deadline {
            let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
            child.wait()?;
            let why = format!("took longer than {} s", LIMIT.as_secs());
            return Err(io::Error::new(io::ErrorKind::TimedOut, why));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// The last line in a file after this position, as a suffix for a message.
fn last_line(mut file: File, start: u64) -> String {
    /// More is in the file.
    const BYTES_MAX: u64 = 64 << 10;
    let mut bytes = Vec::new();
    let end = file.seek(SeekFrom::End(0)).unwrap_or(start);
    let read = file.seek(SeekFrom::Start(start.max(end.saturating_sub(BYTES_MAX))));
    let _ = read.and_then(|_| file.take(BYTES_MAX).read_to_end(&mut bytes));
    let text = String::from_utf8_lossy(&bytes);
    let last = text.lines().map(str::trim).rfind(|line| !line.is_empty());
    last.map_or_else(String::new, |line| format!(": {line}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(folder: &Path, probe: &str) -> Applied {
        let shell = |text: &str| ["sh", "-c", text].map(str::to_owned).to_vec();
        Applied {
            node: "n1".into(),
            commands: FaultCommands {
                inject: shell("touch hit"),
                heal: shell("rm hit"),
                probe: shell(probe),
                process_env: ProcessEnv {
                    directory: Some(folder.to_owned()),
                    ..ProcessEnv::default()
                },
            },
            log: folder.join("log"),
            state: Mutex::default(),
        }
    }

    #[test]
    fn a_probe_tells_whether_a_fault_is_in_force() {
        let folder = tempfile::tempdir().unwrap();
        let fault = applied(folder.path(), "test -e hit || { echo gone; exit 3; }");
        fault.run(&fault.commands.inject).unwrap();
        assert!(fault.probe(true).is_certain());
        fault.heal().unwrap();
        let healed = fault.probe(false);
        let expected = "n1: the probe says it is not in force (exit status: 3: gone)";
        assert!(healed.is_certain() && healed.to_string() == expected, "{healed}");
        fault
            .heal()
            .expect("it is not healed twice, which `rm` would refuse");
        let fails = fault.run(&fault.commands.heal).unwrap_err();
        assert!(
            fails.starts_with("`sh -c rm hit` ended with exit status: 1: rm: "),
            "{fails}"
        );
    }

    #[test]
    fn a_probe_that_cannot_be_run_confirms_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let mut fault = applied(folder.path(), "");
        fault.commands.probe = vec!["./missing".into()];
        assert!(!fault.probe(false).is_certain());
    }
}
