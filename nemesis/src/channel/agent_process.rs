//! Starts Partita elsewhere, for a node, a container or a shard: the handshake, and the explanation of a failure.
//!
//! The agent prints a line with its version. The controller's first request has its own version, and says what the agent is for.

use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::process::Child;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::launcher::Launcher;
use super::{Channel, LEASE, SHARD_LEASE, Topic, decode, encode};

/// Raise the number after the slash whenever a message for containers or shards changes. Over ssh, the agent is a copy of the controller.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "/1");
/// How much a login script may print before the greeting, and how much of standard error is quoted, in bytes.
const NOISE_BYTES_MAX: u64 = 1 << 20;
const STDERR_BYTES_MAX: u64 = 2_000;

/// The command that runs at the far end.
#[derive(Clone, Copy)]
pub(crate) enum Role {
    Agent,
    Shard,
}

impl Role {
    /// The role that takes a first request of this topic.
    fn taking(topic: u8) -> Option<Role> {
        let roles = [
            (Topic::Host, Role::Agent),
            (Topic::Container, Role::Agent),
            (Topic::Shard, Role::Shard),
        ];
        roles
            .into_iter()
            .find_map(|(first, role)| (first as u8 == topic).then_some(role))
    }

    /// The version follows it. All releases begin so, and can therefore be told apart.
    fn greeting(self) -> &'static str {
        match self {
            Role::Agent => "partita agent ",
            Role::Shard => "partita shard ",
        }
    }

    fn lease(self) -> Duration {
        match self {
            Role::Agent => LEASE,
            Role::Shard => SHARD_LEASE,
        }
    }
}

/// Why Partita did not start elsewhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StartError {
    /// The other Partita has this version, which is not ours. Another try would not help.
    OtherVersion(String),
    /// Any other cause, with what the command printed.
    Failed(String),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartError::OtherVersion(version) => f.write_str(&versions_differ(version, VERSION)),
            StartError::Failed(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for StartError {}

/// An agent, as the controller sees it. It ends with this process, which closes its input.
#[derive(Debug)]
pub(crate) struct Agent {
    pub(crate) channel: Arc<Channel>,
    child: Child,
    /// In a sandbox that was entered later, the pid of the child is that of another process.
    pid_namespace: Option<u64>,
    errors: File,
    /// Picks from those what can say why it ended.
    cause: fn(&str) -> &str,
    is_dismissed: AtomicBool,
}

impl Agent {
    /// Runs the launcher's command, compares the versions, and makes the first request. This starts no thread.
    ///
    /// # Errors
    /// With what the command printed.
    pub(crate) fn start<A: DeserializeOwned>(
        launcher: Launcher,
        topic: Topic,
        request: &impl Serialize,
    ) -> Result<(Agent, A), StartError> {
        let Launcher {
            mut command,
            upload,
            cause,
        } = launcher;
        let role = Role::taking(topic as u8).expect("the topic is that of a first request");
        let mut spawn = || -> io::Result<Agent> {
            let errors = File::from(memfd_create("errors", MFdFlags::MFD_CLOEXEC)?);
            let ((input, stdout), (stdin, output)) = (io::pipe()?, io::pipe()?);
            // Ctrl-C must not reach it: the run goes on to heal and to read.
            command.process_group(0).stdin(stdin).stdout(stdout);
            let child = command.stderr(errors.try_clone()?).spawn()?;
            let channel = Channel::new(input.into(), output.into(), role.lease())?;
            Ok(Agent {
                channel,
                child,
                pid_namespace: pid_namespace(),
                errors,
                cause,
                is_dismissed: AtomicBool::new(false),
            })
        };
        let agent = spawn().map_err(|error| {
            StartError::Failed(format!(
                "can't run `{}`: {error}",
                command.get_program().display()
            ))
        })?;
        // It holds the far ends of the pipes.
        drop(command);
        let explained = |error: io::Error| {
            StartError::Failed(match error.kind() {
                // It still runs, so what it has printed is not the cause.
                io::ErrorKind::TimedOut => error.to_string(),
                _ => agent.with_cause(&error.to_string()),
            })
        };
        let version = agent.await_greeting(upload, role.greeting()).map_err(explained)?;
        if version != VERSION {
            return Err(StartError::OtherVersion(version));
        }
        agent.channel.send(topic, 0, &encode(&(VERSION, request)));
        let (_, _, answer) = agent.channel.receive().map_err(explained)?;
        let answer: Result<A, String> = decode(&answer).map_err(StartError::Failed)?;
        Ok((agent, answer.map_err(StartError::Failed)?))
    }

    /// Uploads the program, and returns the version in its greeting.
    fn await_greeting(&self, upload: Option<File>, greeting: &str) -> io::Result<String> {
        // If it has ended, what it printed says why.
        let uploaded = upload.map_or(Ok(0), |mut file| {
            io::copy(&mut file, &mut *self.channel.output.lock())
        });
        let (mut input, mut line, mut last) = (self.channel.input.lock(), Vec::new(), String::new());
        if uploaded.is_err() {
            input.get_mut().timeout = Duration::ZERO;
        }
        let mut noise = input.by_ref().take(NOISE_BYTES_MAX);
        while !line.starts_with(greeting.as_bytes()) {
            if !line.trim_ascii().is_empty() {
                last = format!(", after `{:.200}`", String::from_utf8_lossy(line.trim_ascii()));
            }
            line.clear();
            match noise.read_until(b'\n', &mut line) {
                Ok(0) => return Err(io::Error::other("its output is not Partita's")),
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
        Ok(String::from_utf8_lossy(&line[greeting.len()..]).trim().to_owned())
    }

    /// Why it is gone, if it is and was not dismissed.
    pub(crate) fn why_lost(&self) -> Option<String> {
        let why = self
            .channel
            .why_closed()
            .filter(|_| !self.is_dismissed.load(Relaxed))?;
        Some(self.with_cause(&why))
    }

    fn with_cause(&self, why: &str) -> String {
        // It may close its output a moment before it says why.
        std::thread::sleep(Duration::from_millis(200));
        let length = self.errors.metadata().map_or(0, |file| file.len());
        let mut end = vec![0; length.min(STDERR_BYTES_MAX) as usize];
        let _ = self
            .errors
            .read_at(&mut end, length.saturating_sub(STDERR_BYTES_MAX));
        match (self.cause)(&String::from_utf8_lossy(&end)) {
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
            self.channel.closes_within(self.channel.lease);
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

fn versions_differ(agent: &str, controller: &str) -> String {
    format!("the agent has version {agent}, and the controller {controller}: use the same Partita for both")
}

/// The controller's first request, as the agent sees it.
pub(crate) struct Hello {
    pub(crate) channel: Arc<Channel>,
    topic: u8,
    body: Vec<u8>,
}

/// Prints the greeting, and waits for the first request. This starts no thread.
pub(crate) fn greet(role: Role) -> io::Result<Hello> {
    let (input, output) = (io::stdin(), io::stdout());
    let channel = Channel::new(
        input.as_fd().try_clone_to_owned()?,
        output.as_fd().try_clone_to_owned()?,
        role.lease(),
    )?;
    channel
        .output
        .lock()
        .write_all(format!("\n{}{VERSION}\n", role.greeting()).as_bytes())?;
    // Other bytes would be taken for the start of a message that never ends.
    let first = channel.input.lock().fill_buf()?.first().copied();
    if first.and_then(Role::taking).is_none() {
        return Err(io::Error::other(versions_differ(VERSION, "another")));
    }
    let (topic, _, body) = channel.receive()?;
    Ok(Hello { channel, topic, body })
}

impl Hello {
    pub(crate) fn is(&self, topic: Topic) -> bool {
        self.topic == topic as u8
    }

    pub(crate) fn request<Q: DeserializeOwned>(&self) -> Result<Q, String> {
        let (version, serde::de::IgnoredAny): (String, _) = decode(&self.body)?;
        if version != VERSION {
            return Err(versions_differ(VERSION, &version));
        }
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
    use std::process::Command;

    use super::*;

    #[test]
    fn a_failed_start_is_explained_alike_for_agents_and_shards() {
        for (script, expected) in [
            (
                "echo Welcome; echo 'partita ROLE 0.0.1/1'",
                "the agent has version 0.0.1/1, and the controller",
            ),
            ("echo 'No login'", "the connection ended, after `No login`"),
            ("echo 'no such image' >&2", "the connection ended: no such image"),
            ("head -c 2000000 /dev/zero", "its output is not Partita's"),
        ] {
            for (topic, role) in [(Topic::Host, "agent"), (Topic::Shard, "shard")] {
                let mut command = Command::new("sh");
                command.args(["-c", &script.replace("ROLE", role)]);
                let error = Agent::start::<()>(Launcher::installed(command), topic, &()).unwrap_err();
                assert!(error.to_string().starts_with(expected), "{error}");
                assert_eq!(
                    matches!(error, StartError::OtherVersion(_)),
                    script.contains("ROLE")
                );
            }
        }
    }
}
