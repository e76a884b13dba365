//! Clients that are external programs: one JSON request per line on stdin, one JSON response per line on stdout.
//!
//! A program is trusted only with the meaning of its responses. One that times out, answers the wrong request, or writes
//! without end is killed. Its operation may then have happened, and a new process replaces it.
//!
//! A program need not announce that it is ready. Every request begins with `{`, so that byte is sent ahead: once the program
//! has read it, it is waiting for the rest.

use std::fs::File;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use partita_history::{Outcome, Value};
use serde::Serialize;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout};
use tokio::time::{Instant, sleep, timeout};

use super::program_response::Interpreter;
use super::request_log::RequestLog;
use super::spawn_command::{self, CommandSpec};
use crate::client_skeleton::OpError;
use crate::{BoxFuture, Client, Completion, Request};

const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// A longer response is an error. A list of padded values may be long, and so may a final poll of a log.
pub(super) const LINE_BYTES_MAX: u64 = 16 << 20;
/// How much of the stderr of a node's clients is kept, in bytes.
const STDERR_BYTES_MAX: u64 = 10 << 20;
/// How long to wait after a program failed, so that one that always fails does not spin.
pub(super) const RESTART_PAUSE: Duration = Duration::from_millis(100);

/// How to start a client's program.
pub(super) struct Launch {
    pub(super) command_spec: CommandSpec,
    /// Where its standard error goes.
    pub(super) log: Option<PathBuf>,
    /// How long it may take to begin to read: some drivers load slowly.
    pub(super) limit: Duration,
    pub(super) behavior: Arc<ReadBehavior>,
}

/// What has been observed about a definition's client programs.
#[derive(Debug, Default)]
pub(super) struct ReadBehavior {
    /// One has answered an operation whose first byte was sent ahead.
    buffers_lines: AtomicBool,
    /// One has failed to. It may treat the result of a single `read` as a whole line.
    misreads_early_byte: AtomicBool,
    /// One has reported the value that a refused compare-and-set observed.
    pub(super) has_observed: Arc<AtomicBool>,
}

impl ReadBehavior {
    fn accepts_early_byte(&self) -> bool {
        self.buffers_lines.load(Relaxed) || !self.misreads_early_byte.load(Relaxed)
    }
}

pub(super) struct ProgramClient {
    interpreter: Interpreter,
    timeout: Duration,
    start: Launch,
    running: Option<Running>,
    exchanges: Arc<RequestLog>,
}

struct Running {
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
    /// The deadline for its first read; `None` once it has been sent an operation.
    starts_until: Option<Instant>,
    /// Was the first byte of the next operation sent ahead?
    is_ahead: bool,
    /// The id of the last request.
    id: u64,
}

#[derive(Serialize)]
struct ProgramRequest<'a> {
    id: u64,
    object: &'a str,
    f: &'a str,
    key: Option<&'a Value>,
    value: &'a Value,
}

impl ProgramClient {
    /// # Errors
    /// When the program can't be started.
    pub(super) fn new(
        interpreter: Interpreter,
        timeout: Duration,
        start: Launch,
        exchanges: Arc<RequestLog>,
    ) -> io::Result<ProgramClient> {
        let running = Some(start.run()?);
        Ok(ProgramClient {
            interpreter,
            timeout,
            start,
            running,
            exchanges,
        })
    }

    async fn get_ready(&mut self) {
        if self.running.is_none() {
            // If it can't be started, the next operation says why.
            self.running = self.start.run().ok();
        }
        if let Some(running) = &mut self.running
            && let Some(deadline) = running.starts_until
            && self.start.behavior.accepts_early_byte()
        {
            running.is_ahead = running.is_ahead || running.write(b"{", RESTART_PAUSE).await.is_ok();
            // Any error shows up again, and is reported, with the operation.
            let _ = running.wait_until_read(deadline).await;
        }
    }

    async fn perform_op(&mut self, request: Request<'_>) -> Completion {
        // It has not received any operation, so a new process can take this one.
        if self.running.take_if(Running::has_misread_early_byte).is_some() {
            self.start.behavior.misreads_early_byte.store(true, Relaxed);
        }
        let running = match self.running.take() {
            Some(running) => Ok(running),
            None => self.start.run(),
        };
        let mut running = match running {
            Ok(running) => running,
            Err(error) => {
                return Completion::refused(request, format!("the client can't be started: {error}"));
            }
        };
        running.id += 1;
        let asked = ProgramRequest {
            id: running.id,
            object: self.interpreter.object,
            f: request.f,
            key: request.key,
            value: request.value,
        };
        let mut line = serde_json::to_vec(&asked).unwrap_or_default();
        line.push(b'\n');
        let was_ahead = std::mem::take(&mut running.is_ahead);
        let took_the_byte = was_ahead && !waits(&running.stdin);
        let answer = running.ask(&line[usize::from(was_ahead)..], self.timeout).await;
        self.exchanges.note(|| {
            let answer = match &answer {
                Ok(answer) => String::from_utf8_lossy(answer).trim().to_owned(),
                Err(error) => error.clone().into(),
            };
            (String::from_utf8_lossy(&line).trim().to_owned(), answer)
        });
        let judged = answer.and_then(|answer| self.interpreter.interpret(running.id, request, &answer));
        match &judged {
            Ok(_) if was_ahead => self.start.behavior.buffers_lines.store(true, Relaxed),
            // It may also end over that byte just before the rest is sent, and so never read the operation.
            Err(error) if took_the_byte || (was_ahead && matches!(error, OpError::Indefinite(_))) => {
                self.start.behavior.misreads_early_byte.store(true, Relaxed)
            }
            _ => {}
        }
        let completion = match judged {
            // A program that says `info` may still get the late response, and take it for the next one. So it is replaced.
            Ok(completion) if completion.outcome == Outcome::Info => return completion,
            Ok(completion) => completion,
            Err(error) => {
                drop(running);
                sleep(RESTART_PAUSE).await;
                return error.complete(request);
            }
        };
        self.running = Some(running);
        completion
    }
}

impl Client for ProgramClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(self.perform_op(request))
    }

    fn ready(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(self.get_ready())
    }

    /// The program may look for the leader, as drivers do.
    fn asks_its_own_node(&self) -> bool {
        false
    }
}

impl Running {
    /// Sends a line, and gives the line that comes back.
    async fn ask(&mut self, line: &[u8], patience: Duration) -> Result<Vec<u8>, OpError> {
        let starts_until = self.starts_until.take();
        if let Err(error) = self.write(line, patience).await {
            return Err(match self.ended(&error).await {
                OpError::Indefinite(why) if starts_until.is_some() => OpError::Definite(why),
                error => error,
            });
        }
        // The time of the first operation begins when the program is there to read it.
        if let Some(deadline) = starts_until {
            self.wait_until_read(deadline.max(Instant::now() + patience))
                .await?;
        }
        let mut answer = Vec::new();
        let mut limited = (&mut self.stdout).take(LINE_BYTES_MAX);
        match timeout(patience, limited.read_until(b'\n', &mut answer)).await {
            Err(_) => Err(OpError::Indefinite("the client did not answer in time".into())),
            Ok(Err(error)) => Err(self.ended(&error).await),
            Ok(Ok(_)) if answer.last() == Some(&b'\n') => Ok(answer),
            Ok(Ok(read)) if read as u64 == LINE_BYTES_MAX => Err(OpError::Indefinite(format!(
                "the client's answer is longer than {LINE_BYTES_MAX} bytes"
            ))),
            Ok(Ok(_)) => Err(self.ended(&io::ErrorKind::UnexpectedEof.into()).await),
        }
    }

    async fn write(&mut self, line: &[u8], patience: Duration) -> io::Result<()> {
        let written = timeout(patience, self.stdin.write_all(line)).await;
        written.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
    }

    /// Whether it read the byte that was sent ahead, and then exited or wrote something.
    fn has_misread_early_byte(&mut self) -> bool {
        self.is_ahead
            && !waits(&self.stdin)
            && (waits(self.stdout.get_ref()) || matches!(self.child.try_wait(), Ok(Some(_))))
    }

    /// Waits until it has read what it was sent.
    async fn wait_until_read(&mut self, deadline: Instant) -> Result<(), OpError> {
        // Output before it has read the request must be examined too.
        while waits(&self.stdin) && !waits(self.stdout.get_ref()) {
            if let Ok(Some(status)) = self.child.try_wait() {
                return Err(OpError::Definite(format!(
                    "the client ended by itself ({status})"
                )));
            }
            if Instant::now() > deadline {
                let why = "the client did not begin to read in time; [cluster] start_limit gives it more";
                return Err(OpError::Definite(why.into()));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// The error for a program that no longer reads or writes.
    async fn ended(&mut self, error: &io::Error) -> OpError {
        OpError::Indefinite(match timeout(RESTART_PAUSE, self.child.wait()).await {
            Ok(Ok(status)) => format!("the client ended by itself ({status})"),
            _ => format!("the client broke off: {error}"),
        })
    }
}

/// Is there something in the pipe that nobody has read?
fn waits(pipe: impl AsFd) -> bool {
    rustix::io::ioctl_fionread(pipe).is_ok_and(|bytes| bytes > 0)
}

impl Drop for Running {
    fn drop(&mut self) {
        spawn_command::kill(&mut self.child);
    }
}

impl Launch {
    fn run(&self) -> io::Result<Running> {
        let (child, stdin, stdout) = start(&self.command_spec, self.log.clone())?;
        Ok(Running {
            child,
            stdin,
            stdout: BufReader::new(stdout),
            starts_until: Some(Instant::now() + self.limit),
            is_ahead: false,
            id: first_id(),
        })
    }
}

/// Starts a client program, whose standard error goes to `log`.
pub(super) fn start(
    command_spec: &CommandSpec,
    log: Option<PathBuf>,
) -> io::Result<(Child, ChildStdin, ChildStdout)> {
    let mut command = command_spec.command();
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = spawn_command::spawn(command)?;
    let missing = || io::Error::other("a pipe is missing");
    let stdin = child.stdin.take().ok_or_else(missing)?;
    let stdout = child.stdout.take().ok_or_else(missing)?;
    let stderr = child.stderr.take().ok_or_else(missing)?;
    tokio::spawn(copy_stderr(stderr, log));
    Ok((child, stdin, stdout))
}

/// The number before a program's first request. It is random, so that a program can't answer ahead.
pub(super) fn first_id() -> u64 {
    // 52 bits are exact in every language.
    RandomState::new().build_hasher().finish() >> 12
}

/// Logs a program's stderr up to a limit, and keeps draining it so that the program never blocks.
async fn copy_stderr(stderr: ChildStderr, log: Option<PathBuf>) {
    let open = |path: &Path| File::options().create(true).append(true).open(path).ok();
    let log = log.as_deref().and_then(open);
    let mut stderr = BufReader::new(stderr);
    let mut line = Vec::new();
    while let Ok(1..) = (&mut stderr)
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)
        .await
    {
        if let Some(mut log) = log.as_ref()
            && log.metadata().is_ok_and(|log| log.len() < STDERR_BYTES_MAX)
        {
            // A failed write to the log is no reason to end a run.
            let _ = log.write_all(&line);
        }
        line.clear();
    }
}

#[cfg(test)]
mod tests;
