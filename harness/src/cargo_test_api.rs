//! Runs Partita from a `#[test]`.
//!
//! The controller of a run enters namespaces, which only a single-threaded process can do, and a test has threads. So
//! [`Test::run`] starts the test program again, for this one test (see [`starter`]). There the same call finds its command
//! line, and [forks](fork_and_run): a forked process has one thread.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::fs;
use std::os::fd::{FromRawFd as _, OwnedFd};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, bail};
use nix::errno::Errno;
use nix::sys::signal::{SigHandler, Signal, signal};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, dup2_stdout, fork};
use partita_checker::{HistoryChecker, Model, Verdict};
use partita_nemesis::fault::Fault;
use partita_target::Target;
use partita_workloads::Workload;

use crate::cli;
use crate::os::own_executable::{self, quoted, quoted_path};
use crate::plan::{RunRequest, node_names};
use crate::registry::target_and_fault_lookup::{self, Added};
use crate::run::subprocess::{self, FinishedRun};

/// Prefixes each word of our command line among the arguments of a test program, which takes them for test names that match
/// nothing.
const MARK: u8 = b'=';
/// The descriptor on which a test program gets the real standard output, because it prints its own messages on descriptor 1.
const RESULTS: i32 = 3;
/// The width of a run's description, in columns.
const WIDTH: usize = 100;

/// Configures a run for a `#[test]`: see the [front page](crate). Options that aren't set have the defaults of `partita run`.
///
/// A test may run several times, but with one target, and should do little else: it is started again for each run.
pub fn test(target: &'static dyn Target) -> Test {
    let added = Added {
        targets: vec![target],
        ..Added::default()
    };
    Test {
        target: target.name(),
        added,
        options: BTreeMap::new(),
    }
}

/// The configuration of a run: see [`test()`].
#[must_use = "`run` carries it out"]
pub struct Test {
    target: &'static str,
    added: Added,
    options: BTreeMap<String, Setting>,
}

/// The last value that an option was given.
enum Setting {
    Nodes(usize),
    Nemesis(Vec<String>),
    TimeLimit(Duration),
    Seed(u64),
    Workload(&'static str),
    /// A value as it is written on the command line.
    Text(String),
}

impl Test {
    /// How many nodes the cluster has.
    pub fn nodes(self, count: usize) -> Test {
        self.set("nodes", Setting::Nodes(count))
    }

    /// The faults, separated by commas, as in `partition,kill`.
    pub fn nemesis(self, faults: &str) -> Test {
        let faults = faults.split(',').map(str::to_owned).collect();
        self.set("nemesis", Setting::Nemesis(faults))
    }

    /// How long clients work.
    pub fn time_limit(self, time: Duration) -> Test {
        self.set("time-limit", Setting::TimeLimit(time))
    }

    /// The seed of everything random. Without one, each run draws its own.
    pub fn seed(self, seed: u64) -> Test {
        self.set("seed", Setting::Seed(seed))
    }

    /// A workload of your own. The built-in ones are chosen by name: `option("workload", "set")`.
    pub fn workload(mut self, workload: &'static dyn Workload) -> Test {
        self.added.workloads.push(workload);
        self.set("workload", Setting::Workload(workload.name()))
    }

    /// A model of your own, for a [workload](Test::workload) that names it.
    pub fn model(mut self, model: Model) -> Test {
        self.added.models.push(model);
        self
    }

    /// A check of whole histories of your own, for a [workload](Test::workload) that names it.
    pub fn checker(mut self, checker: &'static dyn HistoryChecker) -> Test {
        self.added.checkers.push(checker);
        self
    }

    /// A fault of your own, for [`nemesis`](Test::nemesis) to name.
    pub fn fault(mut self, fault: &'static dyn Fault) -> Test {
        self.added.faults.push(fault);
        self
    }

    /// Any other option of `partita run`, as in `option("rate", 50)`.
    pub fn option(self, name: &str, value: impl fmt::Display) -> Test {
        self.set(name, Setting::Text(value.to_string()))
    }

    fn set(mut self, name: &str, setting: Setting) -> Test {
        self.options.insert(name.to_owned(), setting);
        self
    }

    fn request(&self) -> anyhow::Result<RunRequest> {
        let (mut words, mut reserved) = (Vec::new(), Vec::new());
        for (name, setting) in &self.options {
            match setting {
                Setting::Text(value) => words.push(format!("--{name}={value}")),
                _ => reserved.push(name.as_str()),
            }
        }
        let mut request = cli::run_options::parse(&words, &reserved)?;
        self.target.clone_into(&mut request.target);
        for setting in self.options.values() {
            match *setting {
                Setting::Nodes(count) => {
                    let count = u16::try_from(count).context("too many nodes")?;
                    request.nodes = Some(node_names(count.into()));
                }
                Setting::Nemesis(ref faults) => request.nemesis.clone_from(faults),
                Setting::TimeLimit(time) => {
                    let time = u64::try_from(time.as_millis()).context("the time limit is too long")?;
                    request.time_limit_ms = Some(time);
                }
                Setting::Seed(seed) => request.seed = Some(seed),
                Setting::Workload(name) => request.workload = Some(name.to_owned()),
                Setting::Text(_) => {}
            }
        }
        Ok(request)
    }

    /// Performs the run in a separate process. Everything that it starts ends with it, even if the test is killed.
    ///
    /// # Panics
    /// When there is no verdict: the system can't be started, or an option is wrong.
    #[track_caller]
    pub fn run(self) -> Run {
        let words =
            std::env::args_os().filter_map(|word| Some(word.as_bytes().strip_prefix(&[MARK])?.to_vec()));
        let words: Vec<_> = words.map(OsString::from_vec).collect();
        if !words.is_empty() {
            fork_and_run(self.added, words);
        }
        match self.start() {
            Ok(outcome) => Run { outcome },
            Err(error) => panic!("the run of `{}` has no verdict: {error:#}", self.target),
        }
    }

    fn start(&self) -> anyhow::Result<FinishedRun> {
        let program = std::env::current_exe().context("the test program can't be found")?;
        let test = std::thread::current();
        let test = test.name().filter(|name| *name != "main");
        let test = test.context("call `run` in a `#[test]`, and not in a thread that it starts")?;
        let folder = folder(&program);
        let starter = starter(&folder, &program, test)?;
        let request = self.request()?;
        // Run through `/bin/sh`: another test that starts a process may briefly hold the new file open, and the kernel refuses
        // to execute a file that is open for writing.
        let command = subprocess::ours(Command::new("/bin/sh"), &[starter.as_os_str()]);
        let timeout = subprocess::request_timeout(&request);
        let outcome = subprocess::run_program(command, &request.words(), timeout, &folder.join("runs"))?;
        if outcome.verdict == Verdict::HarnessFailure {
            bail!("{}", outcome.reason);
        }
        Ok(outcome)
    }
}

/// Where runs and their starters are kept: `target/partita`, beside cargo's other output.
fn folder(program: &Path) -> PathBuf {
    let built = program.ancestors().find(|folder| folder.ends_with("deps"));
    let target = built.and_then(|deps| deps.parent()?.parent());
    target.unwrap_or(Path::new("target")).join("partita")
}

/// Writes a script that is a `partita` with the target of this test: it starts the test program for this test alone, with a command
/// line of ours. Nodes and other processes are started by it, and it is what users repeat a run with.
fn starter(folder: &Path, program: &Path, test: &str) -> anyhow::Result<PathBuf> {
    let of_program = program.file_name().unwrap_or_default().to_string_lossy();
    let starter = folder.join(&*of_program).join(test.replace("::", "."));
    let text = format!(
        "#!/bin/sh\n\
         # `partita` with what the test `{test}` tests.\n\
         for word; do set -- \"$@\" \"=$word\"; shift; done\n\
         exec {} --exact {} --include-ignored --nocapture --test-threads=1 \"=$0\" \"$@\" {RESULTS}>&1 >/dev/null\n",
        quoted_path(program),
        quoted(test),
    );
    let write = || {
        if fs::read_to_string(&starter).is_ok_and(|there| there == text) {
            return Ok(());
        }
        fs::create_dir_all(starter.parent().unwrap_or(folder))?;
        // Replaced atomically, since the same test may be running elsewhere.
        let new = starter.with_added_extension(std::process::id().to_string());
        fs::write(&new, &text)?;
        fs::set_permissions(&new, fs::Permissions::from_mode(0o755))?;
        fs::rename(&new, &starter)
    };
    write().with_context(|| format!("`{}` can't be written", starter.display()))?;
    Ok(starter)
}

/// Carries out a command line in a test program that was started for it. The first word is the [`starter`].
fn fork_and_run(added: Added, mut words: Vec<OsString>) -> ! {
    #[expect(unsafe_code, reason = "the starter opened it, and nobody else knows of it")]
    let results = unsafe { OwnedFd::from_raw_fd(RESULTS) };
    dup2_stdout(results).expect("the starter passes standard output");
    let starter = std::path::absolute(&words[0]).expect("a path");
    own_executable::set_starter(starter);
    own_executable::set_name(words[0].to_string_lossy().into_owned());
    // Faults aim at the process that was started as a node, so a node must not fork.
    if !cli::is_internal(&words) {
        let ours = std::process::id();
        if let Some(at) = words.iter().position(|word| word == "--with-parent") {
            let parent = words.get(at + 1).and_then(|parent| parent.to_str()?.parse().ok());
            subprocess::end_with(parent.expect("a process id"));
            words[at + 1] = ours.to_string().into();
        }
        #[expect(
            unsafe_code,
            reason = "the only other thread belongs to the test harness, and waits for this test. It holds no lock that the child needs; \
                      those of the allocator are safe to fork"
        )]
        match unsafe { fork() }.expect("a new process") {
            ForkResult::Parent { child } => exit_with(child),
            ForkResult::Child => subprocess::end_with(ours.cast_signed()),
        }
    }
    target_and_fault_lookup::add(added);
    std::process::exit(cli::main(words).into())
}

/// Waits for the child, and exits with its status.
fn exit_with(child: Pid) -> ! {
    #[expect(unsafe_code, reason = "ignores a signal; no handler of ours is ever run")]
    // The terminal sends it to the child as well, which then ends early, with a verdict.
    let _ = unsafe { signal(Signal::SIGINT, SigHandler::SigIgn) };
    let code = loop {
        match waitpid(child, None) {
            Ok(WaitStatus::Exited(_, code)) => break code,
            Ok(WaitStatus::Signaled(_, signal, _)) => break 128 + signal as i32,
            Err(error) if error != Errno::EINTR => break Verdict::HarnessFailure.exit_code().into(),
            _ => {}
        }
    };
    std::process::exit(code)
}

/// A finished run with a verdict. It displays as `partita run` prints it: what happened, where the report is, and how to repeat
/// the run.
#[derive(Debug)]
pub struct Run {
    outcome: FinishedRun,
}

impl Run {
    /// Whether the system passed: it was linearizable, and was really tested.
    pub fn is_valid(&self) -> bool {
        self.outcome.verdict == Verdict::Valid
    }

    /// Whether a violation was found. A run may be neither valid nor invalid: if a fault never took effect, for example.
    pub fn is_invalid(&self) -> bool {
        self.outcome.verdict == Verdict::Invalid
    }

    /// The run directory, with the report and all that was recorded.
    pub fn directory(&self) -> &Path {
        &self.outcome.run_dir
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match partita_stored_run::load(self.directory()) {
            Ok(run) => f.write_str(&partita_reports::text(&run, WIDTH, false)),
            Err(error) => write!(f, "{}\n{}\n{error}", self.outcome.reason, self.outcome.command),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    #[test]
    fn the_last_value_of_an_option_counts_however_it_was_given() {
        let test = super::test(partita_targets::find("zab").unwrap());
        let test = test.nodes(5).option("nodes", 3).option("seed", 1).seed(2);
        let test = test.nemesis("kill,pause").time_limit(Duration::from_millis(1500));
        assert_eq!(
            test.request().unwrap().words().join(" "),
            "run zab --nodes 3 --nemesis kill,pause --time-limit 1500ms --seed 2"
        );
        let error = test.option("schedule", "a.toml").request().unwrap_err();
        assert!(error.to_string().contains("cannot be used with"), "{error}");
    }
}
