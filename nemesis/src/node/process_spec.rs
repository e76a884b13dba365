//! How a node is started, and the state of its process: plain data.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use partita_target::internal::stack_trace::Trace;
use serde::{Deserialize, Serialize};

/// How to start a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandSpec {
    /// The program's path.
    pub program: PathBuf,
    /// Its arguments.
    pub args: Vec<String>,
    /// Variables added to the controller's own environment.
    pub env: BTreeMap<String, String>,
    /// Its working directory; the node's folder in the run directory if `None`.
    pub directory: Option<PathBuf>,
    /// The number of the signal that asks it to exit; SIGTERM if `None`.
    pub stop_signal: Option<i32>,
    /// How long it may take to answer after a restart, if it is slow.
    pub answer_limit: Option<Duration>,
    /// How to start it with another program, such as an older or newer release.
    pub other: Option<Box<CommandSpec>>,
}

impl CommandSpec {
    /// A process that does nothing. While it takes a node's place, no fault can start the node's program.
    pub fn stand_in() -> CommandSpec {
        let idle = CommandSpec {
            program: "sleep".into(),
            args: vec![i32::MAX.to_string()],
            ..CommandSpec::default()
        };
        CommandSpec {
            other: Some(Box::new(idle.clone())),
            ..idle
        }
    }

    pub(crate) fn is_stand_in(&self) -> bool {
        let idle = CommandSpec::stand_in();
        self.program == idle.program && self.args == idle.args
    }

    /// The signal that asks the program to exit.
    pub(crate) fn signal_to_end(&self) -> Signal {
        let own = self.stop_signal.map(Signal::try_from);
        own.and_then(Result::ok).unwrap_or(Signal::SIGTERM)
    }
}

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exit(
    /// The status as wait(2) reports it.
    pub(super) i32,
);

impl From<std::process::ExitStatus> for Exit {
    fn from(status: std::process::ExitStatus) -> Exit {
        Exit(std::os::unix::process::ExitStatusExt::into_raw(status))
    }
}

impl Exit {
    /// From an exit code as shells and container engines give it: 128 and the signal, if one ended the process.
    pub(crate) fn of_code(code: i32) -> Exit {
        Exit(if (129..=192).contains(&code) {
            code - 128
        } else {
            code << 8
        })
    }

    /// How the server has ended, if this is the exit of a shell script around it.
    pub fn unwrapped(self) -> Exit {
        self.code().map_or(self, Exit::of_code)
    }

    /// The number of the signal that ended it, if one did.
    pub fn signal(self) -> Option<i32> {
        ExitStatus::from_raw(self.0).signal()
    }

    /// Its exit code, if it exited by itself.
    pub fn code(self) -> Option<i32> {
        ExitStatus::from_raw(self.0).code()
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        ExitStatus::from_raw(self.0).fmt(f)
    }
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProcessState {
    /// The process has not been started yet.
    NotStarted,
    /// The process runs.
    Running {
        /// Its pid, as the controller sees it.
        pid: i32,
    },
    /// We paused it, and have not resumed it.
    Paused {
        /// Its pid, as the controller sees it.
        pid: i32,
    },
    /// We killed it, or it exited because we asked it to.
    Killed(Exit),
    /// The process ended without a signal from us.
    Exited(Exit),
}

impl ProcessState {
    /// The pid, if the process is running or paused.
    pub fn pid(self) -> Option<i32> {
        match self {
            ProcessState::Running { pid } | ProcessState::Paused { pid } => Some(pid),
            _ => None,
        }
    }

    /// Whether it was started and has ended since.
    pub fn has_ended(self) -> bool {
        matches!(self, ProcessState::Killed(_) | ProcessState::Exited(_))
    }
}

/// Completes the phrase "its process is".
impl fmt::Display for ProcessState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProcessState::NotStarted => f.write_str("not started"),
            ProcessState::Running { .. } => f.write_str("running"),
            ProcessState::Paused { .. } => f.write_str("paused"),
            ProcessState::Killed(exit) => write!(f, "terminated by Partita ({exit})"),
            ProcessState::Exited(exit) => write!(f, "gone by itself ({exit})"),
        }
    }
}

/// An exit that neither a signal of ours nor a fault explains.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnexpectedExit {
    /// The node.
    pub node: String,
    /// The pid that it had.
    pub pid: i32,
    /// How it ended.
    pub exit: Exit,
    /// Whether it ran the node's [other program](CommandSpec::other).
    pub is_other: bool,
    /// When this was noticed.
    #[serde(with = "as_age")]
    pub at: Instant,
    /// The last lines of its log at that moment, with a stack trace reduced to its error. A restart adds others.
    pub last_words: String,
}

/// An instant means nothing on another machine, so it is sent as the time that has passed since.
mod as_age {
    use super::{Deserialize, Duration, Instant, Serialize};

    pub(super) fn serialize<S: serde::Serializer>(at: &Instant, to: S) -> Result<S::Ok, S::Error> {
        at.elapsed().serialize(to)
    }

    pub(super) fn deserialize<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Instant, D::Error> {
        let now = Instant::now();
        Ok(now.checked_sub(Duration::deserialize(from)?).unwrap_or(now))
    }
}

/// A node's exits that no signal of ours caused.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Exits {
    /// Each with the stack trace that says why, if its output ended in one.
    pub(crate) unexpected: Vec<(UnexpectedExit, Option<Trace>)>,
    /// The exits that a fault explains, in words.
    pub(crate) expected: Vec<String>,
    /// Whether the node is down now after one of those.
    pub(crate) is_down_as_expected: bool,
    /// The exits of either kind that came at a call which we had refused: the pid, and the call.
    pub(crate) at_refused_calls: Vec<(i32, String)>,
    /// See [`Cluster::explained_output`](crate::Cluster::explained_output).
    pub(crate) explained_output: Vec<Range<u64>>,
}
