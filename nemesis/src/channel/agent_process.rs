//! The command that reaches an agent, and the first words of both sides.
//!
//! The agent prints a line with its version. The controller's first request has its own version, and says what the agent is for.

use std::fs::File;
use std::io::{self, BufRead, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Channel, LEASE, Topic, decode, encode};

const GREETING: &str = "partita agent ";
/// Raise the number after the slash whenever a message for containers changes. A host's agent is a copy of the controller.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "/1");
/// How much a login script may print before the greeting, and how much of standard error is quoted, in bytes.
const NOISE_BYTES_MAX: u64 = 1 << 20;
const COMPLAINT_BYTES_MAX: u64 = 2_000;

/// An agent, as the controller sees it. It ends with this process, which closes its input.
#[derive(Debug)]
pub(crate) struct Agent {
    pub(crate) channel: Arc<Channel>,
    child: Child,
    /// In a sandbox that was entered later, the pid of the child is that of another process.
    pid_namespace: Option<u64>,
    errors: File,
    /// Picks from those what can say why it ended.
    complaint: fn(&str) -> &str,
    is_dismissed: AtomicBool,
}

impl Agent {
    /// Runs a command that reads `upload` and becomes `partita agent`, and makes the first request. This starts no thread.
    ///
    /// # Errors
    /// With what the command printed.
    pub(crate) fn start<A: DeserializeOwned>(
        mut command: Command,
        upload: impl Read,
        topic: Topic,
        request: &impl Serialize,
    ) -> Result<(Agent, A), String> {
        let mut spawn = || -> io::Result<Agent> {
            let errors = File::from(memfd_create("errors", MFdFlags::MFD_CLOEXEC)?);
            let ((input, stdout), (stdin, output)) = (io::pipe()?, io::pipe()?);
            // Ctrl-C must not reach it: the run goes on to heal and to read.
            command.process_group(0).stdin(stdin).stdout(stdout);
            let child = command.stderr(errors.try_clone()?).spawn()?;
            let channel = Channel::new(input.into(), output.into())?;
            Ok(Agent {
                channel,
                child,
                pid_namespace: pid_namespace(),
                errors,
                complaint: if topic == Topic::Host {
                    crate::ssh::complaint
                } else {
                    str::trim
                },
                is_dismissed: AtomicBool::new(false),
            })
        };
        let agent =
            spawn().map_err(|error| format!("can't run `{}`: {error}", command.get_program().display()))?;
        // It holds the far ends of the pipes.
        drop(command);
        match agent.handshake(upload, topic, request) {
            Ok(answer) => Ok((agent, decode::<Result<A, String>>(&answer)??)),
            // It still runs, so what it has printed is no complaint.
            Err(error) if error.kind() == io::ErrorKind::TimedOut => Err(error.to_string()),
            Err(error) => Err(agent.with_complaint(&error.to_string())),
        }
    }

    fn handshake(
        &self,
        mut upload: impl Read,
        topic: Topic,
        request: &impl Serialize,
    ) -> io::Result<Vec<u8>> {
        // If it has ended, what it printed says why.
        let uploaded = io::copy(&mut upload, &mut *self.channel.output.lock());
        let (mut input, mut line, mut last) = (self.channel.input.lock(), Vec::new(), String::new());
        if uploaded.is_err() {
            input.get_mut().timeout = Duration::ZERO;
        }
        let mut noise = input.by_ref().take(NOISE_BYTES_MAX);
        while !line.starts_with(GREETING.as_bytes()) {
            if !line.trim_ascii().is_empty() {
                last = format!(", after `{:.200}`", String::from_utf8_lossy(line.trim_ascii()));
            }
            line.clear();
            match noise.read_until(b'\n', &mut line) {
                Ok(0) => return Err(io::Error::other("it prints other things than an agent does")),
                Ok(_) => {}
                Err(error) => {
                    let error = uploaded.err().unwrap_or(error);
                    return Err(match error.kind() {
                        io::ErrorKind::TimedOut => error,
                        _ => io::Error::other(format!("{error}{last}")),
                    });
                }
            }
        }
        drop(input);
        same_version(String::from_utf8_lossy(&line[GREETING.len()..]).trim(), VERSION)
            .map_err(io::Error::other)?;
        self.channel.send(topic, 0, &encode(&(VERSION, request)));
        Ok(self.channel.receive()?.2)
    }

    /// Why it is gone, if it is and was not dismissed.
    pub(crate) fn why_lost(&self) -> Option<String> {
        let why = self
            .channel
            .why_closed()
            .filter(|_| !self.is_dismissed.load(Relaxed))?;
        Some(self.with_complaint(&why))
    }

    fn with_complaint(&self, why: &str) -> String {
        // It may close its output a moment before it says why.
        std::thread::sleep(Duration::from_millis(200));
        let length = self.errors.metadata().map_or(0, |file| file.len());
        let mut end = vec![0; length.min(COMPLAINT_BYTES_MAX) as usize];
        let _ = self
            .errors
            .read_at(&mut end, length.saturating_sub(COMPLAINT_BYTES_MAX));
        match (self.complaint)(&String::from_utf8_lossy(&end)) {
            "" => why.to_owned(),
            said => format!("{why}: {said}"),
        }
    }

    /// Makes it heal and end, and waits for that. Its channel must have been started.
    pub(crate) fn dismiss(&self) {
        // One that has just fallen silent is lost, though its channel is still open.
        if self.channel.call::<()>(Topic::Ping, &()).is_ok() {
            self.is_dismissed.store(true, Relaxed);
            self.channel.send(Topic::Goodbye, 0, &[]);
            self.channel.closes_within(LEASE);
        }
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        self.channel.close("it is not needed any more".into());
        if self.pid_namespace == pid_namespace() {
            let _ = self.child.kill().and_then(|()| self.child.wait());
        }
    }
}

fn pid_namespace() -> Option<u64> {
    crate::procfs::pid_namespace(std::process::id().cast_signed())
}

fn same_version(agent: &str, controller: &str) -> Result<(), String> {
    match agent == controller {
        true => Ok(()),
        false => Err(format!(
            "the agent has version {agent}, and the controller {controller}: use the same Partita for both"
        )),
    }
}

/// The controller's first request, as the agent sees it.
pub(crate) struct Hello {
    pub(crate) channel: Arc<Channel>,
    topic: u8,
    body: Vec<u8>,
}

/// Prints the greeting, and waits for the first request. This starts no thread.
pub(crate) fn greet() -> io::Result<Hello> {
    let (input, output) = (io::stdin(), io::stdout());
    let channel = Channel::new(
        input.as_fd().try_clone_to_owned()?,
        output.as_fd().try_clone_to_owned()?,
    )?;
    channel
        .output
        .lock()
        .write_all(format!("\n{GREETING}{VERSION}\n").as_bytes())?;
    let (topic, _, body) = channel.receive()?;
    Ok(Hello { channel, topic, body })
}

impl Hello {
    pub(crate) fn is(&self, topic: Topic) -> bool {
        self.topic == topic as u8
    }

    pub(crate) fn request<Q: DeserializeOwned>(&self) -> Result<Q, String> {
        let (version, serde::de::IgnoredAny): (String, _) = decode(&self.body)?;
        same_version(VERSION, &version)?;
        decode(&self.body).map(|(_, request): (String, Q)| request)
    }

    /// Answers it, and starts the channel if all is well. Register the handlers first.
    pub(crate) fn answer(&self, answer: Result<impl Serialize, String>) -> Result<(), String> {
        self.channel.serve(Topic::Ping, |()| Ok(()));
        self.channel.send(Topic::Answer, 0, &encode(&answer));
        answer.map(|_| self.channel.start())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_our_agent_is_refused_with_its_own_words() {
        for (script, expected) in [
            (
                "echo Welcome; echo 'partita agent 0.0.1/1'",
                "the agent has version 0.0.1/1, and the controller",
            ),
            ("echo 'No login'", "the connection ended, after `No login`"),
            ("echo 'no such image' >&2", "the connection ended: no such image"),
            (
                "head -c 2000000 /dev/zero",
                "it prints other things than an agent does",
            ),
        ] {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            let error = Agent::start::<()>(command, io::empty(), Topic::Host, &()).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
