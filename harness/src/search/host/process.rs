//! The process of a host, as the simulator's [`Pipe`].

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use partita_history::printable;
use partita_simulator::Pipe;
use partita_targets::Host;

use crate::text::console::shortened;

/// The version of the interface, and the commands that a host may leave out.
const VERSION: &str = "1";
pub(crate) const OPTIONAL_COMMANDS: [&str; 8] = [
    "tick", "stop", "voter", "learner", "demote", "remove", "transfer", "snapshot",
];
/// How long a batch may take. The first line may wait for a compiler.
const BATCH_SECONDS: u64 = 10;
const START_SECONDS: u64 = 300;
/// The most that the effects of one batch may have, and the most that is read of the standard error.
const BATCH_BYTES_MAX: u64 = 64 << 20;
const ERRORS_BYTES_MAX: u64 = 1 << 20;
/// How many characters of a line or a batch are quoted.
const QUOTE_MAX: usize = 300;

pub(super) struct Process {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    /// Its standard error since the run began.
    errors: File,
    /// The optional commands that it understands.
    pub(super) commands: Vec<String>,
    watchdog: Watchdog,
    /// Why the last exchange failed, unless the host has ended by itself.
    complaint: Option<String>,
}

/// How a process was found after an exchange had failed.
pub(super) enum End {
    /// The process has ended by itself, with this on its standard error.
    Crashed(ExitStatus, String),
    Broken(anyhow::Error),
}

/// Kills a host that takes too long. A timeout on each read would cost a call to the kernel for each batch.
struct Watchdog {
    watched: Arc<Watched>,
    stop: Option<mpsc::Sender<()>>,
    thread: Option<std::thread::JoinHandle<()>>,
}

#[derive(Default)]
struct Watched {
    /// The seconds that the host still has, plus 1; 0 while nobody waits for it.
    seconds_left: AtomicU64,
    has_killed: AtomicBool,
}

impl Watchdog {
    fn start(group: Pid) -> Watchdog {
        let (watched, (stop, stopped)) = (Arc::<Watched>::default(), mpsc::channel());
        let shared = Arc::clone(&watched);
        let watch = move || {
            // Counting its own seconds, it does not blame the host for a time in which the machine slept.
            while stopped.recv_timeout(Duration::from_secs(1)) == Err(mpsc::RecvTimeoutError::Timeout) {
                if shared
                    .seconds_left
                    .fetch_update(Relaxed, Relaxed, |it| it.checked_sub(1))
                    == Ok(1)
                {
                    shared.has_killed.store(true, Relaxed);
                    let _ = killpg(group, Signal::SIGKILL);
                }
            }
        };
        Watchdog {
            watched,
            stop: Some(stop),
            thread: Some(std::thread::spawn(watch)),
        }
    }

    fn allow(&self, seconds: Option<u64>) {
        self.watched
            .seconds_left
            .store(seconds.map_or(0, |it| it + 1), Relaxed);
    }

    fn end(&mut self) {
        self.stop = None;
        let _ = self.thread.take().map(|it| it.join());
    }
}

impl Process {
    /// Starts the host, and reads its first line. The kernel kills it when the calling thread ends.
    pub(super) fn start(host: &Host) -> anyhow::Result<Process> {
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
            .stderr(errors.try_clone()?)
            .process_group(0);
        partita_kernel::child::tie(&mut command);
        let mut child = command.spawn().map_err(|error| {
            let folder = host.folder.display();
            anyhow!("the host `{program}` can't be started in `{folder}`: {error}; build it, or correct [host] command")
        })?;
        let (input, output) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .context("the host has no pipes")?;
        let mut process = Process {
            watchdog: Watchdog::start(Pid::from_raw(child.id().cast_signed())),
            child,
            input,
            output: BufReader::with_capacity(1 << 16, output),
            errors,
            commands: Vec::new(),
            complaint: None,
        };
        process.watchdog.allow(Some(START_SECONDS));
        let mut line = String::new();
        let is_read = process.read_line(&mut line, QUOTE_MAX as u64);
        process.watchdog.allow(None);
        let mut words = line.split_whitespace();
        match (words.next(), words.next()) {
            (Some("host"), Some(VERSION)) => process.commands.extend(words.map(str::to_owned)),
            (Some("host"), Some(version)) => bail!(
                "the host `{program}` has version {} of the interface, and this Partita knows only {VERSION}",
                printable(version)
            ),
            _ => {
                let did = match is_read || !line.is_empty() {
                    true => format!("began with `{}`", printable(line.trim_end())),
                    false => format!("wrote nothing{}", last_words(&process.errors())),
                };
                bail!(
                    "the host `{program}` must begin with the line `host {VERSION}` (docs/reference/hosts.md), but {did}"
                );
            }
        }
        if let Some(other) = process
            .commands
            .iter()
            .find(|it| !OPTIONAL_COMMANDS.contains(&it.as_str()))
        {
            bail!(
                "the host `{program}` lists the command `{}`; the optional commands are: {}",
                printable(other),
                OPTIONAL_COMMANDS.join(", ")
            );
        }
        Ok(process)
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

    /// Appends a line of at most so many bytes. Returns whether it is whole.
    fn read_line(&mut self, text: &mut String, bytes_max: u64) -> bool {
        match (&mut self.output).take(bytes_max).read_line(text) {
            Ok(length) => length > 0 && text.ends_with('\n'),
            Err(error) => {
                self.complaint = Some(format!("wrote a line that can't be read: {error}"));
                false
            }
        }
    }

    /// Says why an exchange has failed.
    pub(super) fn end(mut self) -> End {
        if let Some(complaint) = self.complaint.take() {
            return End::Broken(anyhow!("the host {complaint}{}", last_words(&self.errors())));
        }
        // It may close its output before it has printed its stack.
        let began = Instant::now();
        while began.elapsed().as_secs() < BATCH_SECONDS {
            match self.child.try_wait() {
                Ok(Some(status)) => return End::Crashed(status, self.errors()),
                Ok(None) => std::thread::sleep(Duration::from_millis(1)),
                Err(error) => return End::Broken(error.into()),
            }
        }
        End::Broken(anyhow!("the host closed its input or its output, and went on"))
    }
}

fn last_words(errors: &str) -> String {
    let last = errors.lines().rfind(|it| !it.trim().is_empty());
    let last = last.map(|it| shortened(&printable(it), QUOTE_MAX));
    last.map_or(String::new(), |it| {
        format!("; its standard error ends with `{it}`")
    })
}

impl Pipe for Process {
    fn exchange(&mut self, commands: &str, effects: &mut String) -> bool {
        self.watchdog.allow(Some(BATCH_SECONDS));
        // What a host has written before it ended is read even if it takes no more commands.
        let _ = self.input.write_all(commands.as_bytes());
        let is_done = loop {
            let start = effects.len();
            if !self.read_line(effects, BATCH_BYTES_MAX.saturating_sub(start as u64)) {
                if effects.len() as u64 >= BATCH_BYTES_MAX {
                    let mebibytes = BATCH_BYTES_MAX >> 20;
                    self.complaint = Some(format!("wrote {mebibytes} MiB for one batch, and no `done`"));
                }
                effects.truncate(start);
                break false;
            }
            if effects[start..].trim_end() == "done" {
                break true;
            }
        };
        self.watchdog.allow(None);
        // The simulator cuts what it keeps of a line.
        if let std::borrow::Cow::Owned(hidden) = partita_secrets::hide(effects) {
            *effects = hidden;
        }
        if !is_done && self.watchdog.watched.has_killed.load(Relaxed) {
            let batch = commands.lines().filter(|it| !it.starts_with("begin "));
            let batch = shortened(&Vec::from_iter(batch).join("; "), QUOTE_MAX);
            self.complaint = Some(format!(
                "hangs: {BATCH_SECONDS} s after `{batch}` it had not written `done` and flushed its output"
            ));
        }
        is_done
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.watchdog.end();
        // Once it has been waited for, its id may belong to another process.
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ = killpg(Pid::from_raw(self.child.id().cast_signed()), Signal::SIGKILL);
        }
        let _ = self.child.wait();
    }
}
