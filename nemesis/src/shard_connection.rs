//! The connection to a shard of a night or a hunt: a stream of bytes in each direction, on the channel that agents use.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::channel::{self, Agent, Channel, Role, Topic};
pub use crate::channel::{Launcher, StartError};

/// The most bytes in a message, and how many messages may be unread.
const CHUNK_BYTES_MAX: usize = 1 << 16;
const WINDOW: usize = 256;

/// A shard, as the controller sees it.
#[derive(Debug)]
pub struct RemoteShard(Agent);

impl RemoteShard {
    /// Starts a Partita that will [accept](Controller::accept) this request.
    ///
    /// # Errors
    /// When it does not start, or is of another version.
    pub fn start(launcher: Launcher, request: &impl Serialize) -> Result<(RemoteShard, Stream), StartError> {
        let (agent, ()) = Agent::start(launcher, Topic::Shard, request)?;
        let stream = Stream::new(&agent.channel);
        agent.channel.start();
        Ok((RemoteShard(agent), stream))
    }

    /// Why it is gone, if it is and was not dismissed.
    pub fn why_lost(&self) -> Option<String> {
        self.0.why_lost()
    }

    /// Tells it that all its results are stored.
    pub fn acknowledge(&self) {
        self.0.channel.send(Topic::Acknowledgement, 0, &[]);
    }

    /// Makes it clean up and end, and waits for that.
    pub fn dismiss(&self) {
        self.0.dismiss();
    }
}

/// The controller, as a shard sees it.
#[derive(Debug)]
pub struct Controller {
    channel: Arc<Channel>,
    has_acknowledged: Arc<AtomicBool>,
}

impl Controller {
    /// Greets the controller on standard output, and returns its request.
    ///
    /// # Errors
    /// When there is none, or it is of another version.
    pub fn accept<Q: DeserializeOwned>() -> io::Result<(Controller, Q, Stream)> {
        let hello = channel::greet(Role::Shard)?;
        let request = hello.request().map_err(io::Error::other)?;
        let (channel, has_acknowledged) = (Arc::clone(&hello.channel), Arc::new(AtomicBool::new(false)));
        let (stream, flag) = (Stream::new(&channel), Arc::clone(&has_acknowledged));
        channel.on(Topic::Acknowledgement, move |_, _| flag.store(true, SeqCst));
        hello.answer(Ok(())).map_err(io::Error::other)?;
        Ok((
            Controller {
                channel,
                has_acknowledged,
            },
            request,
            stream,
        ))
    }

    /// Waits until the connection ends; `None` on timeout. An end without an [acknowledgement](RemoteShard::acknowledge) is an error.
    pub fn wait(&self, timeout: Duration) -> Option<io::Result<()>> {
        self.channel.closes_within(timeout);
        let why = self.channel.why_closed()?;
        Some(match self.has_acknowledged.load(SeqCst) {
            true => Ok(()),
            false => Err(io::Error::other(format!("the controller is gone: {why}"))),
        })
    }
}

/// Bytes to and from the other side. A writer waits for credit from the reader, so a slow reader neither fills its memory nor
/// holds up the heartbeats.
#[derive(Debug)]
pub struct Stream {
    channel: Arc<Channel>,
    chunks: mpsc::Receiver<Vec<u8>>,
    unread: VecDeque<u8>,
    credits: mpsc::Receiver<()>,
    initial_credits: usize,
}

impl Stream {
    /// The channel must not have been started.
    fn new(channel: &Arc<Channel>) -> Stream {
        let ((chunk, chunks), (credit, credits)) = (mpsc::channel(), mpsc::channel());
        // Sending fails once the stream has been dropped.
        channel.on(Topic::Chunk, move |_, bytes| drop(chunk.send(bytes)));
        channel.on(Topic::Credit, move |_, _| credit.send(()).unwrap_or_default());
        Stream {
            channel: Arc::clone(channel),
            chunks,
            unread: VecDeque::new(),
            credits,
            initial_credits: WINDOW,
        }
    }

    fn closed(&self) -> io::Error {
        io::Error::other(self.channel.why_closed().unwrap_or_default())
    }
}

impl Read for Stream {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() && !bytes.is_empty() {
            self.unread = self.chunks.recv().map_err(|_| self.closed())?.into();
            // What has arrived counts even if the other side is gone.
            self.channel.send(Topic::Credit, 0, &[]);
        }
        self.unread.read(bytes)
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.initial_credits {
            0 => self.credits.recv().map_err(|_| self.closed())?,
            _ => self.initial_credits -= 1,
        }
        let chunk = &bytes[..bytes.len().min(CHUNK_BYTES_MAX)];
        match self.channel.send(Topic::Chunk, 0, chunk) {
            true => Ok(chunk.len()),
            false => Err(self.closed()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair() -> [Stream; 2] {
        channel::tests::pair().map(|channel| {
            let stream = Stream::new(&channel);
            channel.start();
            stream
        })
    }

    #[test]
    fn more_than_the_window_arrives_in_order_and_then_the_end_is_an_error() {
        let [mut reader, mut writer] = pair();
        let sent = Vec::from_iter(0..251).repeat(4 * WINDOW);
        let mut received = Vec::new();
        std::thread::scope(|scope| {
            let sent = &sent;
            scope.spawn(move || {
                let (large, rest) = sent.split_at(CHUNK_BYTES_MAX + 1);
                for part in [large].into_iter().chain(rest.chunks(100)) {
                    writer.write_all(part).unwrap();
                }
                writer.channel.send(Topic::Goodbye, 0, &[]);
            });
            assert!(reader.read_to_end(&mut received).is_err());
        });
        assert_eq!(received, sent);
    }

    #[test]
    fn no_more_than_the_window_is_written_while_nothing_is_read() {
        let [reader, mut writer] = pair();
        (0..WINDOW).for_each(|_| writer.write_all(b"a").unwrap());
        // The channel still carries requests.
        reader.channel.serve(Topic::Ping, |()| Ok(()));
        assert_eq!(writer.channel.call(Topic::Ping, &()), Ok(()));
        reader.channel.send(Topic::Goodbye, 0, &[]);
        assert!(writer.write_all(b"a").is_err());
    }
}
