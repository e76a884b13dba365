//! One connection to one server: statements and their results, one at a time.

use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};

use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::protocol::{self, Packet, QueryResult, ServerError};
use crate::{Completion, tcp};

/// The account: it has no password, and may do everything.
const ACCOUNT: &str = "root";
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

fn unreadable() -> MariaDbError {
    tcp::malformed(Completion::UNCLEAR).into()
}

/// A connection. It is unusable after [`MariaDbError::Broken`], or after a statement that was not awaited.
pub(super) struct Connection {
    stream: BufReader<TcpStream>,
    /// The number of the next packet of this exchange.
    sequence: u8,
}

impl Connection {
    pub(super) async fn open(at: SocketAddr, source: Option<IpAddr>) -> Result<Connection, MariaDbError> {
        let mut connection = Connection {
            stream: BufReader::new(tcp::connect(at, source).await?),
            sequence: 0,
        };
        let greeting = connection.receive().await?;
        protocol::greeting(&greeting)
            .ok_or_else(unreadable)?
            .map_err(MariaDbError::Refused)?;
        connection.send(&protocol::login(ACCOUNT)).await?;
        loop {
            let answer = connection.receive().await?;
            match protocol::packet(&answer).ok_or_else(unreadable)? {
                Packet::Ok { .. } => return Ok(connection),
                Packet::Error(error) => return Err(MariaDbError::Refused(error)),
                // The account uses another plugin, which also gets an empty password.
                Packet::End => connection.send(&[]).await?,
                Packet::Columns(_) => return Err(unreadable()),
            }
        }
    }

    /// Has the server closed it, as far as is known here?
    pub(super) fn is_closed(&self) -> bool {
        tcp::is_closed(self.stream.get_ref())
    }

    /// Sends a statement, and waits for its result.
    pub(super) async fn query(&mut self, statement: &str) -> Result<QueryResult, MariaDbError> {
        self.sequence = 0;
        self.send(&protocol::query(statement)).await?;
        let first = self.receive().await?;
        let columns = match protocol::packet(&first).ok_or_else(unreadable)? {
            Packet::Ok { id } => return Ok(QueryResult::Done { id }),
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

    async fn send(&mut self, packet: &[u8]) -> io::Result<()> {
        if packet.len() >= PACKET_BYTES_FULL {
            let why = "a statement that is too long";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        let length = u32::try_from(packet.len()).unwrap_or(u32::MAX).to_le_bytes();
        let header = [length[0], length[1], length[2], self.sequence];
        self.sequence = self.sequence.wrapping_add(1);
        self.stream.get_mut().write_all(&[&header, packet].concat()).await
    }

    async fn receive(&mut self) -> io::Result<Vec<u8>> {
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
