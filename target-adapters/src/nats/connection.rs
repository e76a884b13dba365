//! A connection to one NATS server, for one request at a time.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::protocol::{self, Content, Frame};
use crate::Completion;
use crate::tcp::{self, ParseError};

/// The user of the system account, and its password.
pub(super) const OPERATOR: &str = "operator";
/// The code by which a server says that nobody listens.
const NO_RESPONDERS: u16 = 503;

/// Gives each connection an inbox of its own. An answer finds its subject in the whole cluster, even if it comes so late that
/// the connection which asked is gone.
static OPENED: AtomicU64 = AtomicU64::new(0);

/// The response to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reply {
    /// Nobody listens to its subject: the server has dropped it.
    NoResponders,
    Text(Vec<u8>),
}

/// A connection. It is unusable after an error, or after a request that was not awaited.
pub(super) struct Connection {
    stream: TcpStream,
    received: Vec<u8>,
    /// What the subjects of all answers begin with.
    inbox: String,
    asked: u64,
}

impl Connection {
    /// `name` must be one word.
    pub(super) async fn open(at: SocketAddr, source: Option<IpAddr>, name: &str) -> io::Result<Connection> {
        Connection::open_as(None, at, source, name).await
    }

    /// Connects with the login of `user`. `name` must be one word.
    pub(super) async fn open_as(
        user: Option<&str>,
        at: SocketAddr,
        source: Option<IpAddr>,
        name: &str,
    ) -> io::Result<Connection> {
        // Without echo of our own messages, and with a status if a subject has no responders.
        let mut options = json!({
            "verbose": false, "pedantic": false, "echo": false, "headers": true, "no_responders": true,
            "lang": "rust", "version": "0", "name": "partita",
        });
        if let Some(user) = user {
            (options["user"], options["pass"]) = (user.into(), user.into());
        }
        let mut connection = Connection {
            stream: tcp::connect(at, source).await?,
            received: Vec::new(),
            inbox: format!("_INBOX.{name}-{}", OPENED.fetch_add(1, Relaxed)),
            asked: 0,
        };
        let inbox = protocol::subscribe(&format!("{}.*", connection.inbox));
        let greeting = format!("CONNECT {options}\r\n{inbox}PING\r\n");
        connection.stream.write_all(greeting.as_bytes()).await?;
        while connection.next().await? != Frame::Pong {}
        Ok(connection)
    }

    /// Whether the server is known to have closed it.
    pub(super) fn is_closed(&mut self) -> bool {
        loop {
            match self.stream.try_read_buf(&mut self.received) {
                Ok(0) => return true,
                Ok(_) => {}
                Err(error) => return error.kind() != io::ErrorKind::WouldBlock,
            }
        }
    }

    /// Sends a message, and waits for its answer.
    pub(super) async fn ask(
        &mut self,
        subject: &str,
        header: Option<(&str, String)>,
        payload: &[u8],
    ) -> io::Result<Reply> {
        self.send(subject, header, payload).await?;
        let answer = self.receive().await?;
        Ok(match answer.status() {
            Some(NO_RESPONDERS) => Reply::NoResponders,
            _ => Reply::Text(answer.payload),
        })
    }

    /// Sends a message that may get several answers.
    pub(super) async fn send(
        &mut self,
        subject: &str,
        header: Option<(&str, String)>,
        payload: &[u8],
    ) -> io::Result<()> {
        self.asked += 1;
        let message = protocol::publish(subject, &self.reply_subject(), header, payload);
        self.stream.write_all(&message).await
    }

    /// The next answer to the last message.
    pub(super) async fn receive(&mut self) -> io::Result<Content> {
        let inbox = self.reply_subject();
        loop {
            match self.next().await? {
                Frame::Message { subject, content, .. } if subject == inbox => return Ok(content),
                _ => {}
            }
        }
    }

    fn reply_subject(&self) -> String {
        format!("{}.{}", self.inbox, self.asked)
    }

    /// The next frame other than a ping or a notice.
    pub(super) async fn next(&mut self) -> io::Result<Frame> {
        loop {
            match protocol::parse(&self.received) {
                Ok((frame, rest)) => {
                    let used = self.received.len() - rest.len();
                    self.received.drain(..used);
                    match frame {
                        Frame::Ping => self.stream.write_all(b"PONG\r\n").await?,
                        Frame::Error(error) => return Err(io::Error::other(error)),
                        Frame::Notice => {}
                        frame => return Ok(frame),
                    }
                }
                Err(ParseError::Malformed) => return Err(tcp::malformed(Completion::UNCLEAR)),
                Err(ParseError::Incomplete) => {
                    if self.stream.read_buf(&mut self.received).await? == 0 {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_late_answer_can_not_reach_the_next_connection_of_a_client() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let first_subject = async || {
            let server = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                stream.write_all(b"PONG\r\n").await.unwrap();
                stream
            };
            let opened = Connection::open(listener.local_addr().unwrap(), None, "client-3");
            tokio::join!(opened, server).0.unwrap().reply_subject()
        };
        assert_ne!(first_subject().await, first_subject().await);
    }
}
