//! The process of a host, as the simulator's [`Pipe`].

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use nix::sys::signal::Signal;
use partita_history::printable;
use partita_kernel::child::TiedGroup;
use partita_simulator::Pipe;
use partita_targets::Host;

use super::pipes::{Overdue, Pipes};
use crate::text::console::shortened;

/// The version of the interface, and the commands that a host may leave out.
const VERSION: &str = "1";
pub(crate) const OPTIONAL_COMMANDS: [&str; 10] = [
    "tick", "stop", "kill", "voter", "learner", "demote", "remove", "change", "transfer", "snapshot",
];
/// A host that lists this command holds several runs. That changes nothing about what is tested.
pub(super) const RUN: &str = "run";
/// How long a host gets to print its stacks, and how many lines of the running one are kept.
const STACK_LIMIT: Duration = Duration::from_secs(2);
const STACK_LINES_MAX: usize = 24;
/// How long a batch may take. The first line may wait for a compiler.
const BATCH_SECONDS: u64 = 10;
const START_SECONDS: u64 = 300;
/// The most that the effects of one batch may have, and the most that is read of the standard error.
const BATCH_BYTES_MAX: usize = 64 << 20;
const ERRORS_BYTES_MAX: u64 = 1 << 20;
/// How many characters of a line or a batch are quoted.
const QUOTE_MAX: usize = 300;

pub(super) struct Process {
    pipes: Pipes,
    batch_limit: Duration,
    /// Ends the host and all that it has started.
    group: TiedGroup,
    /// Its standard error since the run began.
    errors: File,
    /// The optional commands that it understands.
    pub(super) commands: Vec<String>,
    /// Why the last exchange failed, unless the host has ended by itself.
    complaint: Option<String>,
}

/// How a process was found after an exchange had failed.
pub(super) enum End {
    /// The process has ended by itself, with this on its standard error.
    Crashed(ExitStatus, String),
    /// It has computed without end. This is the stack of its running thread, or empty.
    Looped(String),
    Broken(anyhow::Error),
}

impl Process {
    /// Starts the host, and reads its first line. One that `is_debugged` may take any time for a batch.
    pub(super) fn start(host: &Host, is_debugged: bool) -> anyhow::Result<Process> {
        let (mut process, mut line) = Process::spawn(host)?;
        if line.is_empty() && process.status().is_some_and(is_from_outside) {
            (process, line) = Process::spawn(host)?;
        }
        process.greet(&host.command[0], &line)?;
        if is_debugged {
            process.batch_limit = Duration::MAX;
        }
        Ok(process)
    }

    /// Also returns what there is of the first line.
    fn spawn(host: &Host) -> anyhow::Result<(Process, String)> {
        let (program, arguments) = host.command.split_first().context("the host has no command")?;
        let path = match program.contains('/') {
            true => host.folder.join(program),
            false => program.into(),
        };
        let errors = tempfile::tempfile().context("can't make a temporary file")?;
        let mut command = Command::new(path);
        command
            .args(arguments)
            .current_dir(&host.folder)
            .envs([
                ("PARTITA_HOST", "1"),
                ("RUST_BACKTRACE", "1"),
                ("RUST_LIB_BACKTRACE", "0"),
            ])
            .env_remove("PARTITA_TRACE")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(errors.try_clone()?);
        let group = TiedGroup::with_strays().context("can't start a shell")?;
        group.add(&mut command);
        let child = command.spawn().map_err(|error| {
            let folder = host.folder.display();
            anyhow!("the host `{program}` can't be started in `{folder}`: {error}; build it, or correct [host] command")
        })?;
        let mut process = Process {
            pipes: Pipes::of(child)?,
            batch_limit: Duration::from_secs(BATCH_SECONDS),
            group,
            errors,
            commands: Vec::new(),
            complaint: None,
        };
        process.pipes.send("", Duration::from_secs(START_SECONDS));
        let (line, _) = process.pipes.read_to(end_of_line, QUOTE_MAX)?;
        let line = String::from_utf8_lossy(&line[..line.len().min(QUOTE_MAX)]).into_owned();
        Ok((process, line))
    }

    /// Takes the optional commands from the first line.
    fn greet(&mut self, program: &str, line: &str) -> anyhow::Result<()> {
        let mut words = line.split_whitespace();
        match (words.next(), words.next()) {
            (Some("host"), Some(VERSION)) => self.commands.extend(words.map(str::to_owned)),
            (Some("host"), Some(version)) => bail!(
                "the host `{program}` has version {} of the interface, and this Partita knows only {VERSION}",
                printable(version)
            ),
            _ => {
                let did = match !line.is_empty() {
                    true => format!("began with `{}`", printable(line.trim_end())),
                    false => format!("wrote nothing{}", last_words(&self.errors())),
                };
                bail!(
                    "the host `{program}` must begin with the line `host {VERSION}` (docs/reference/hosts.md), but {did}"
                );
            }
        }
        if let Some(other) = self
            .commands
            .iter()
            .find(|it| *it != RUN && !OPTIONAL_COMMANDS.contains(&it.as_str()))
        {
            bail!(
                "the host `{program}` lists the command `{}`; the optional commands are: {}, {RUN}",
                printable(other),
                OPTIONAL_COMMANDS.join(", ")
            );
        }
        Ok(())
    }

    /// Forgets what the host has written to its standard error, which would otherwise grow with each seed.
    pub(super) fn clear_errors(&mut self) {
        let _ = self.errors.set_len(0).and_then(|()| self.errors.rewind());
    }

    fn errors(&mut self) -> String {
        let length = self.errors.metadata().map_or(0, |it| it.len());
        let _ = self
            .errors
            .seek(SeekFrom::Start(length.saturating_sub(ERRORS_BYTES_MAX)));
        let mut bytes = Vec::new();
        let _ = (&self.errors).take(ERRORS_BYTES_MAX).read_to_end(&mut bytes);
        partita_secrets::hide(&String::from_utf8_lossy(&bytes)).into_owned()
    }

    /// Begins to write one batch, or several.
    pub(super) fn send(&mut self, commands: &str) {
        self.pipes.send(commands, self.batch_limit);
    }

    /// Appends the effects of the next batch, as [`Pipe::exchange`] does.
    pub(super) fn receive(&mut self, effects: &mut String) -> bool {
        let read = self.read_batch(effects);
        // The simulator cuts what it keeps of a line.
        if let std::borrow::Cow::Owned(hidden) = partita_secrets::hide(effects) {
            *effects = hidden;
        }
        let is_done = matches!(read, Ok(true));
        self.complaint = read.err().map(|it| it.to_string());
        if !is_done && self.pipes.overdue == Some(Overdue::Waits) {
            let commands = String::from_utf8_lossy(self.pipes.commands());
            let batch = commands.lines().filter(|it| !it.starts_with("begin "));
            let batch = shortened(&Vec::from_iter(batch).join("; "), QUOTE_MAX);
            self.complaint = Some(format!(
                "hangs: {BATCH_SECONDS} s after `{batch}` it had not written `done` and flushed its output. If a debugger holds it, give `partita simulate` the option --debugger"
            ));
        }
        is_done
    }

    /// Returns whether the batch is whole.
    fn read_batch(&mut self, effects: &mut String) -> anyhow::Result<bool> {
        let unreadable = |error: &dyn std::fmt::Display| anyhow!("wrote a line that can't be read: {error}");
        let read = self.pipes.read_to(end_of_batch, BATCH_BYTES_MAX);
        let (bytes, is_done) = read.map_err(|it| unreadable(&it))?;
        let checked = str::from_utf8(bytes);
        let text = checked.unwrap_or_else(|_| bytes.utf8_chunks().next().map_or("", |it| it.valid()));
        effects.push_str(&text[..text.rfind('\n').map_or(0, |it| it + 1)]);
        if !is_done && bytes.len() >= BATCH_BYTES_MAX {
            bail!("wrote {} MiB for one batch, and no `done`", BATCH_BYTES_MAX >> 20);
        }
        match checked {
            // A host may end within a character.
            Err(error) if error.error_len().is_some() => Err(unreadable(&error)),
            _ => Ok(is_done),
        }
    }

    /// Says why an exchange has failed.
    pub(super) fn end(mut self) -> End {
        if self.pipes.overdue == Some(Overdue::Loops) {
            // Go and Python print their stacks to the standard error, and Java to the standard output.
            let _ = self.group.signal(Signal::SIGQUIT);
            let output = self.pipes.rest(STACK_LIMIT);
            let output = partita_secrets::hide(&String::from_utf8_lossy(&output)).into_owned();
            return End::Looped(running_stack(&format!("{}\n\n{output}", self.errors())));
        }
        if let Some(complaint) = self.complaint.take() {
            return End::Broken(anyhow!("the host {complaint}{}", last_words(&self.errors())));
        }
        match self.status() {
            Some(status) => End::Crashed(status, self.errors()),
            None => End::Broken(anyhow!("the host closed its input or its output, and went on")),
        }
    }

    /// How it has ended, if it does so soon. It may close its output before it has printed its stack.
    fn status(&mut self) -> Option<ExitStatus> {
        let began = Instant::now();
        loop {
            let status = self.pipes.status();
            if status.is_some() || began.elapsed().as_secs() >= BATCH_SECONDS {
                return status;
            }
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Whether a signal to the whole job, or a lack of memory, may have ended a host so. A program that handles such a signal exits with 0, or
/// with the code that a shell would report.
pub(super) fn is_from_outside(status: ExitStatus) -> bool {
    let signal = status.signal().or(status.code().map(|it| it - 128));
    let outside = [
        Signal::SIGHUP,
        Signal::SIGINT,
        Signal::SIGQUIT,
        Signal::SIGKILL,
        Signal::SIGTERM,
    ];
    status.success() || outside.iter().any(|&it| signal == Some(it as i32))
}

/// The first stack of a dump whose thread runs, as Go, Java or Python mark that.
fn running_stack(dump: &str) -> String {
    let marks = [
        "[running",
        "java.lang.Thread.State: RUNNABLE",
        "Current thread 0x",
    ];
    let is_marked = |line: &str| marks.iter().any(|it| line.contains(it));
    let stack = dump.lines().skip_while(|it| !is_marked(it)).skip(1);
    let lines = stack.take_while(|it| !it.is_empty()).take(STACK_LINES_MAX);
    Vec::from_iter(lines.map(|it| shortened(&printable(it.trim()), QUOTE_MAX))).join("\n")
}

fn last_words(errors: &str) -> String {
    let last = errors.lines().rfind(|it| !it.trim().is_empty());
    let last = last.map(|it| shortened(&printable(it), QUOTE_MAX));
    last.map_or(String::new(), |it| {
        format!("; its standard error ends with `{it}`")
    })
}

fn end_of_line(bytes: &[u8]) -> Option<usize> {
    memchr::memchr(b'\n', bytes).map(|it| it + 1)
}

/// Where the first line `done` ends.
fn end_of_batch(bytes: &[u8]) -> Option<usize> {
    let mut start = 0;
    memchr::memchr_iter(b'\n', bytes).map(|it| it + 1).find(|&end| {
        let line = &bytes[std::mem::replace(&mut start, end)..end];
        line.starts_with(b"done") && line.trim_ascii_end() == b"done"
    })
}

impl Pipe for Process {
    fn exchange(&mut self, commands: &str, effects: &mut String) -> bool {
        self.send(commands);
        self.receive(effects)
    }
}
