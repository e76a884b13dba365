//! The connection between the controller and an agent, over the agent's standard input and output.
//!
//! A message is a topic (1 byte), a number and a length (8 and 4 bytes, big-endian), and a body. A request has JSON as its body,
//! and its answer has the same number. Each side sends something every second, and closes the channel when the other has been
//! silent for its lease. The far end of a [shard](crate::shard_connection) is an agent in this sense too.

mod agent_process;
mod launcher;

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, ppoll};
use parking_lot::{Condvar, Mutex};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::runtime::{Handle, RuntimeFlavor};

pub use self::agent_process::StartError;
pub(crate) use self::agent_process::{Agent, Hello, Role, greet};
pub use self::launcher::Launcher;

/// A side that is silent for this long is gone.
pub(crate) const LEASE: Duration = Duration::from_secs(15);
/// How long a shard may be silent. No client waits for a shard.
const SHARD_LEASE: Duration = Duration::from_secs(30);
/// How long a side may be silent before its first message, since other agents may still be starting.
const START_LEASE: Duration = Duration::from_secs(300);
/// After such a silence, the node behind an agent may have looked slow or cut off.
const STALL: Duration = Duration::from_secs(3);
const HEARTBEAT: Duration = Duration::from_secs(1);

/// What a message is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Topic {
    Heartbeat,
    /// The answer to a request, or the next bytes of a stream.
    Answer,
    /// The agent is to heal everything and end.
    Goodbye,
    /// A request that only shows that the agent is there.
    Ping,
    /// The first request to an agent that is to run a node.
    Host,
    /// The first request to an agent in a container's namespaces.
    Container,
    Node,
    Network,
    Filter,
    Connect,
    Process,
    /// A request with a tar archive as its body.
    Files,
    Frame,
    Probe,
    Log,
    /// The first request to a shard.
    Shard,
    /// Bytes to or from a shard.
    Chunk,
    /// A chunk has been read, so one more may be sent.
    Credit,
    /// All results of a shard are stored.
    Acknowledgement,
}

type Handler = Arc<dyn Fn(u64, Vec<u8>) + Send + Sync>;

pub(crate) struct Channel {
    input: Mutex<BufReader<Pipe>>,
    output: Mutex<Pipe>,
    lease: Duration,
    numbered: AtomicU64,
    state: Mutex<State>,
    has_closed: Condvar,
}

#[derive(Default)]
struct State {
    /// By topic.
    handlers: BTreeMap<u8, Handler>,
    /// Who waits for answers with a number.
    waiting: BTreeMap<u64, mpsc::Sender<Vec<u8>>>,
    why_closed: Option<String>,
    longest_silence: Duration,
}

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Channel")
    }
}

impl Channel {
    /// A channel that has no thread until it is [started](Channel::start), so that the process can still fork.
    pub(crate) fn new(input: OwnedFd, output: OwnedFd, lease: Duration) -> io::Result<Arc<Channel>> {
        Ok(Arc::new(Channel {
            input: Mutex::new(BufReader::with_capacity(1 << 16, Pipe::new(input)?)),
            output: Mutex::new(Pipe::new(output)?),
            lease,
            numbered: AtomicU64::new(0),
            state: Mutex::default(),
            has_closed: Condvar::new(),
        }))
    }

    /// Begins to receive messages, and to send heartbeats.
    pub(crate) fn start(self: &Arc<Self>) {
        self.output.lock().timeout = self.lease;
        let channel = Arc::clone(self);
        std::thread::spawn(move || {
            while !channel.closes_within(HEARTBEAT) {
                channel.send(Topic::Heartbeat, 0, &[]);
            }
        });
        self.send(Topic::Heartbeat, 0, &[]);
        let channel = Arc::clone(self);
        std::thread::spawn(move || channel.close(channel.dispatch()));
    }

    /// Returns why it ended. It never writes: two sides that wait to write would not read.
    fn dispatch(&self) -> String {
        loop {
            let began = Instant::now();
            let (topic, number, body) = match self.receive() {
                Ok((topic, ..)) if topic == Topic::Goodbye as u8 => return "the run is over".into(),
                Ok(message) => message,
                Err(error) => return error.to_string(),
            };
            self.input.lock().get_mut().timeout = self.lease;
            let mut state = self.state.lock();
            state.longest_silence = state.longest_silence.max(began.elapsed());
            if topic == Topic::Answer as u8 {
                // The caller may have gone.
                let _ = state.waiting.get(&number).map(|waiting| waiting.send(body));
            } else if let Some(handler) = state.handlers.get(&topic).cloned() {
                drop(state);
                handler(number, body);
            }
        }
    }

    fn receive(&self) -> io::Result<(u8, u64, Vec<u8>)> {
        let mut input = self.input.lock();
        let (mut topic, mut number, mut length) = ([0], [0; 8], [0; 4]);
        for field in [&mut topic[..], &mut number, &mut length] {
            input.read_exact(field)?;
        }
        let mut body = Vec::new();
        let length = u32::from_be_bytes(length).into();
        input.by_ref().take(length).read_to_end(&mut body)?;
        Ok((topic[0], u64::from_be_bytes(number), body))
    }

    /// False, and the channel is closed, if the other side is gone.
    pub(crate) fn send(&self, topic: Topic, number: u64, body: &[u8]) -> bool {
        self.send_all(topic, number, [body])
    }

    /// Sends several messages in one write.
    pub(crate) fn send_all(
        &self,
        topic: Topic,
        number: u64,
        bodies: impl IntoIterator<Item = impl AsRef<[u8]>>,
    ) -> bool {
        let mut bytes = Vec::new();
        for body in bodies {
            let Ok(length) = u32::try_from(body.as_ref().len()) else {
                return false;
            };
            bytes.push(topic as u8);
            bytes.extend_from_slice(&number.to_be_bytes());
            bytes.extend_from_slice(&length.to_be_bytes());
            bytes.extend_from_slice(body.as_ref());
        }
        let written = self.output.lock().write_all(&bytes);
        written.map_err(|error| self.close(error.to_string())).is_ok()
    }

    /// `handler` gets the number and body of each message of this topic, in order. It must not block.
    pub(crate) fn on(&self, topic: Topic, handler: impl Fn(u64, Vec<u8>) + Send + Sync + 'static) {
        self.state.lock().handlers.insert(topic as u8, Arc::new(handler));
    }

    /// Answers the requests of a topic, each in a thread of its own.
    pub(crate) fn serve<Q: DeserializeOwned, A: Serialize>(
        self: &Arc<Self>,
        topic: Topic,
        serve: impl Fn(Q) -> Result<A, String> + Send + Sync + 'static,
    ) {
        self.serve_bytes(topic, move |body| serve(decode(body)?));
    }

    /// Answers the requests of a topic that are not JSON, each in a thread of its own.
    pub(crate) fn serve_bytes<A: Serialize>(
        self: &Arc<Self>,
        topic: Topic,
        serve: impl Fn(&[u8]) -> Result<A, String> + Send + Sync + 'static,
    ) {
        let (channel, serve) = (Arc::clone(self), Arc::new(serve));
        self.on(topic, move |number, body| {
            let (channel, serve) = (Arc::clone(&channel), Arc::clone(&serve));
            std::thread::spawn(move || {
                let served = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| serve(&body)));
                match served {
                    Ok(answer) => drop(channel.send(Topic::Answer, number, &encode(&answer))),
                    // The caller would wait for good.
                    Err(_) => channel.close("a request panicked".into()),
                }
            });
        });
    }

    /// Makes a request, and blocks until it is answered or the channel closes.
    pub(crate) fn call<A: DeserializeOwned>(
        &self,
        topic: Topic,
        request: &impl Serialize,
    ) -> Result<A, String> {
        self.call_bytes(topic, &encode(request))
    }

    /// Makes a request that is not JSON, and blocks until it is answered or the channel closes.
    pub(crate) fn call_bytes<A: DeserializeOwned>(&self, topic: Topic, body: &[u8]) -> Result<A, String> {
        let number = self.next_number();
        let answers = self.expect(number);
        let answer = blocking(|| self.send(topic, number, body).then(|| answers.recv().ok())?);
        self.forget(number);
        let lost = || format!("its agent is lost: {}", self.why_closed().unwrap_or_default());
        decode::<Result<A, String>>(&answer.ok_or_else(lost)?)?
    }

    /// A number for a request or a stream. Only the controller makes them.
    pub(crate) fn next_number(&self) -> u64 {
        self.numbered.fetch_add(1, Relaxed)
    }

    /// The answers with this number, until it is [forgotten](Channel::forget) or the channel closes.
    pub(crate) fn expect(&self, number: u64) -> mpsc::Receiver<Vec<u8>> {
        let (sender, answers) = mpsc::channel();
        let mut state = self.state.lock();
        if state.why_closed.is_none() {
            state.waiting.insert(number, sender);
        }
        answers
    }

    pub(crate) fn forget(&self, number: u64) {
        self.state.lock().waiting.remove(&number);
    }

    fn close(&self, why: String) {
        let mut state = self.state.lock();
        state.why_closed.get_or_insert(why);
        state.waiting.clear();
        let handlers = std::mem::take(&mut state.handlers);
        drop(state);
        self.has_closed.notify_all();
        drop(handlers);
    }

    pub(crate) fn why_closed(&self) -> Option<String> {
        self.state.lock().why_closed.clone()
    }

    /// Says how long the other side was silent, if that can have disturbed a run.
    pub(crate) fn stall(&self) -> Option<String> {
        let silence = self.state.lock().longest_silence;
        (silence > STALL).then(|| format!("the connection to its agent stalled for {} s", silence.as_secs()))
    }

    pub(crate) fn is_open(&self) -> bool {
        self.state.lock().why_closed.is_none()
    }

    /// Waits until it closes. False on timeout.
    pub(crate) fn closes_within(&self, timeout: Duration) -> bool {
        let mut state = self.state.lock();
        let is_open = |state: &mut State| state.why_closed.is_none();
        self.has_closed.wait_while_for(&mut state, is_open, timeout);
        state.why_closed.is_some()
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    // The other side reports what is not a message.
    serde_json::to_vec(value).unwrap_or_default()
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    serde_json::from_slice(bytes).map_err(|error| format!("the agent and the controller disagree: {error}"))
}

/// Runs work that blocks, while the other tasks of the calling thread go on elsewhere. Clients must not wait for an agent.
pub(crate) fn blocking<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Waits until one of these has something to read. False on timeout.
pub(crate) fn is_readable(sources: &[impl AsFd], timeout: Duration) -> bool {
    is_ready(sources, PollFlags::POLLIN, timeout)
}

fn is_ready(files: &[impl AsFd], event: PollFlags, timeout: Duration) -> bool {
    let mut polled = Vec::from_iter(files.iter().map(|file| PollFd::new(file.as_fd(), event)));
    matches!(
        ppoll(&mut polled, Some(timeout.into()), None),
        Ok(1..) | Err(Errno::EINTR)
    )
}

/// A pipe whose reads and writes time out. After a cable is cut they would block for good.
struct Pipe {
    file: File,
    timeout: Duration,
}

impl Pipe {
    fn new(descriptor: OwnedFd) -> io::Result<Pipe> {
        fcntl(&descriptor, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        Ok(Pipe {
            file: descriptor.into(),
            timeout: START_LEASE,
        })
    }

    fn retry(
        &mut self,
        event: PollFlags,
        mut call: impl FnMut(&File) -> io::Result<usize>,
    ) -> io::Result<usize> {
        let ended = || io::Error::other("the connection ended");
        loop {
            match call(&self.file) {
                Ok(0) => return Err(ended()),
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Err(ended()),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                done => return done,
            }
            if !is_ready(&[&self.file], event, self.timeout) {
                let waited = std::mem::take(&mut self.timeout).as_secs();
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    format!("it was silent for {waited} s"),
                ));
            }
        }
    }
}

impl Read for Pipe {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.retry(PollFlags::POLLIN, |mut file| file.read(bytes))
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.retry(PollFlags::POLLOUT, |mut file| file.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// The two sides of a channel.
    pub(crate) fn pair() -> [Arc<Channel>; 2] {
        let [(there_reads, here_writes), (here_reads, there_writes)] = [(); 2].map(|()| io::pipe().unwrap());
        let sides = [(here_reads, here_writes), (there_reads, there_writes)];
        sides.map(|(input, output)| Channel::new(input.into(), output.into(), LEASE).unwrap())
    }

    #[test]
    fn a_request_that_waits_holds_up_no_other_and_ends_with_the_channel() {
        let [controller, agent] = pair();
        let (arrived, arrival) = mpsc::channel();
        let own = Arc::clone(&agent);
        agent.serve(Topic::Node, move |text: String| {
            if text.is_empty() {
                arrived.send(()).unwrap();
                own.closes_within(START_LEASE);
                return Err("too late".into());
            }
            Ok(text.len())
        });
        agent.start();
        controller.start();
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| controller.call::<usize>(Topic::Node, &""));
            arrival.recv().unwrap();
            // More than a pipe holds.
            assert_eq!(controller.call(Topic::Node, &"x".repeat(1 << 20)), Ok(1 << 20));
            assert!(
                controller
                    .call::<usize>(Topic::Node, &7)
                    .unwrap_err()
                    .contains("disagree")
            );
            agent.send(Topic::Goodbye, 0, &[]);
            assert_eq!(
                waiting.join().unwrap(),
                Err("its agent is lost: the run is over".into())
            );
        });
        controller.send(Topic::Goodbye, 0, &[]);
    }
}
