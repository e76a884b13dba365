//! One connection to one server: statements and their results, one at a time.

use std::fmt;
use std::io;

use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::protocol::{self, Packet, QueryResult, ServerError};
use crate::{Completion, tcp};

/// A packet of this length goes on in the next one.
const PACKET_BYTES_FULL: usize = (1 << 24) - 1;
/// A longer answer is an error.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// Why a statement has no result.
#[derive(Debug)]
pub(super) enum MariaDbError {
    /// The server reported an error, and can be asked again.
    Refused(ServerError),
    /// The connection is unusable.
    Broken(io::Error),
}

impl fmt::Display for MariaDbError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MariaDbError::Refused(error) => error.fmt(f),
            MariaDbError::Broken(error) => error.fmt(f),
        }
    }
}

impl From<io::Error> for MariaDbError {
    fn from(error: io::Error) -> MariaDbError {
        MariaDbError::Broken(error)
    }
}

pub(super) fn unreadable() -> MariaDbError {
    tcp::malformed(Completion::UNCLEAR).into()
}

/// TCP, with or without TLS.
trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {
    fn tcp(&self) -> &TcpStream;
}

impl Stream for TcpStream {
    fn tcp(&self) -> &TcpStream {
        self
    }
}

impl Stream for TlsStream<Box<dyn Stream>> {
    fn tcp(&self) -> &TcpStream {
        self.get_ref().0.tcp()
    }
}

/// A connection. It is unusable after [`MariaDbError::Broken`], or after a statement that was not awaited.
pub(super) struct Connection {
    stream: BufReader<Box<dyn Stream>>,
    /// The number of the next packet of this exchange.
    sequence: u8,
    /// The server's release, once its greeting is read.
    pub(super) version: super::errors::Version,
    /// Whether another result follows the last one that was read.
    pub(super) has_more_results: bool,
}

impl Connection {
    /// A connection that has yet to [log in](super::login).
    pub(super) fn new(stream: TcpStream) -> Connection {
        let stream = BufReader::new(Box::new(stream) as _);
        Connection {
            stream,
            sequence: 0,
            version: (0, 0, 0),
            has_more_results: false,
        }
    }

    /// Continues with TLS.
    pub(super) async fn encrypt(self, connector: TlsConnector, host: &str) -> io::Result<Connection> {
        let name = host.to_owned().try_into().map_err(io::Error::other)?;
        let stream = connector.connect(name, self.stream.into_inner()).await?;
        let stream = BufReader::new(Box::new(stream) as _);
        Ok(Connection { stream, ..self })
    }

    /// Whether the server is known to have closed it.
    pub(super) fn is_closed(&self) -> bool {
        tcp::is_closed(self.stream.get_ref().tcp())
    }

    /// Sends a statement, and waits for its result.
    pub(super) async fn query(&mut self, statement: &str) -> Result<QueryResult, MariaDbError> {
        self.sequence = 0;
        self.send(&protocol::query(statement)).await?;
        self.next_result().await
    }

    /// Waits for the result of the next statement of a query.
    pub(super) async fn next_result(&mut self) -> Result<QueryResult, MariaDbError> {
        let first = self.receive().await?;
        let columns = match protocol::packet(&first).ok_or_else(unreadable)? {
            Packet::Ok {
                id,
                changed,
                has_more,
            } => {
                self.has_more_results = has_more;
                return Ok(QueryResult::Done { id, changed });
            }
            Packet::Error(error) => return Err(MariaDbError::Refused(error)),
            Packet::Columns(columns) => columns,
            Packet::End => return Err(unreadable()),
        };
        // A description of each column, and their end.
        for _ in 0..=columns {
            self.receive().await?;
        }
        let mut rows = Vec::new();
        loop {
            let packet = self.receive().await?;
            if protocol::ends_rows(&packet) {
                self.has_more_results = protocol::has_more_after_rows(&packet);
                return Ok(QueryResult::Rows(rows));
            }
            if packet.first() == Some(&0xff)
                && let Some(Packet::Error(error)) = protocol::packet(&packet)
            {
                return Err(MariaDbError::Refused(error));
            }
            rows.push(protocol::row(&packet, columns).ok_or_else(unreadable)?);
        }
    }

    /// The rows of a query.
    pub(super) async fn rows(&mut self, statement: &str) -> Result<Vec<protocol::Row>, MariaDbError> {
        match self.query(statement).await? {
            QueryResult::Rows(rows) => Ok(rows),
            QueryResult::Done { .. } => Err(unreadable()),
        }
    }

    pub(super) async fn send(&mut self, packet: &[u8]) -> io::Result<()> {
        if packet.len() >= PACKET_BYTES_FULL {
            let why = "a statement that is too long";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        let length = u32::try_from(packet.len()).unwrap_or(u32::MAX).to_le_bytes();
        let header = [length[0], length[1], length[2], self.sequence];
        self.sequence = self.sequence.wrapping_add(1);
        self.stream.write_all(&[&header, packet].concat()).await?;
        self.stream.flush().await
    }

    pub(super) async fn receive(&mut self) -> io::Result<Vec<u8>> {
        // Most packets have arrived with an earlier one.
        if let [length, 0, 0, sequence, rest @ ..] = self.stream.buffer()
            && let Some(packet) = rest.get(..usize::from(*length))
        {
            let packet = packet.to_vec();
            self.sequence = sequence.wrapping_add(1);
            self.stream.consume(4 + packet.len());
            return Ok(packet);
        }
        let mut packet = Vec::new();
        loop {
            let [low, middle, high, sequence] = self.stream.read_u32_le().await?.to_le_bytes();
            self.sequence = sequence.wrapping_add(1);
            let length = u32::from_le_bytes([low, middle, high, 0]) as usize;
            let begun = packet.len();
            if begun + length > ANSWER_BYTES_MAX {
                return Err(tcp::malformed("an answer that is too long"));
            }
            packet.resize(begun + length, 0);
            self.stream.read_exact(&mut packet[begun..]).await?;
            if length < PACKET_BYTES_FULL {
                return Ok(packet);
            }
        }
    }
}
