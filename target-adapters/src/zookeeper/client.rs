//! The ZooKeeper client. A register is a znode.

use std::net::SocketAddr;

use partita_history::Value;
use tokio::time::Instant;

use super::errors::{self, BAD_VERSION, NO_NODE, NODE_EXISTS};
use super::jute::{Reader, Writer};
use super::session::{OpCode, Reply, Session};
use crate::client_skeleton::{Driver, OpError, from_json, reconnect, to_json, until};
use crate::{Completion, Reads, Request};

/// Whatever version a znode has.
pub(super) const ANY_VERSION: i32 = -1;

pub(super) struct ZooKeeperClient {
    pub(super) at: SocketAddr,
    pub(super) reads: Reads,

    /// The current session, unless it has failed.
    pub(super) session: Option<Session>,
}

/// What a znode held, and in which version.
struct Znode {
    /// The bytes, if no client could have written them.
    value: Result<Value, Vec<u8>>,
    version: i32,
}

impl Driver for ZooKeeperClient {
    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        let path = path(request.key.unwrap_or(&Value::Null));
        match (request.f, request.value.as_pair()) {
            ("read", _) => {
                let held = self.read(&path, self.reads, deadline).await?;
                let value = held.map_or(Ok(Value::Null), |held| held.value);
                Ok(value.map_or_else(Completion::unreadable, Completion::ok))
            }
            ("write", _) => loop {
                if self.replace(&path, request.value, ANY_VERSION, deadline).await?
                    || self.create(&path, request.value, deadline).await?
                {
                    return Ok(Completion::ok(request.value.clone()));
                }
            },
            // Its reads decide what it does and what it reports, so they are never local.
            ("cas", Some((from, to))) => loop {
                let held = self.read(&path, Reads::Linearizable, deadline).await?;
                let seen = match held.as_ref().map(|held| &held.value) {
                    None => &Value::Null,
                    Some(Ok(seen)) => seen,
                    Some(Err(bytes)) => return Ok(Completion::unreadable(bytes)),
                };
                if seen != from {
                    return Ok(Completion::not_applied(request, seen.clone()));
                }
                // If it fails, the znode has changed meanwhile.
                let done = match held {
                    Some(held) => self.replace(&path, to, held.version, deadline).await?,
                    None => self.create(&path, to, deadline).await?,
                };
                if done {
                    return Ok(Completion::ok(request.value.clone()));
                }
            },
            (other, _) => Err(OpError::Definite(format!("ZooKeeper has no `{other}` here"))),
        }
    }
}

impl ZooKeeperClient {
    /// Reads a znode. A linearizable read is a sync and then a read, as ZooKeeper's manual advises. That is weaker than
    /// linearizable: a leader syncs without confirming its leadership with a quorum (ZOOKEEPER-1675), and without waiting until
    /// it has applied what its followers have.
    async fn read(&mut self, path: &str, reads: Reads, deadline: Instant) -> Result<Option<Znode>, OpError> {
        if reads == Reads::Linearizable {
            let record = Writer::default().bytes(path.as_bytes());
            let answer = self.ask(OpCode::Sync, record, deadline).await?;
            if answer.error != 0 && answer.error != NO_NODE {
                return Err(refused(OpCode::Sync, answer.error));
            }
        }
        let record = Writer::default().bytes(path.as_bytes()).flag(false);
        let answer = self.ask(OpCode::GetData, record, deadline).await?;
        match answer.error {
            0 => decode(&answer.record)
                .map(Some)
                .ok_or_else(|| OpError::Definite(OpError::unclear("the record ends too soon").into())),
            NO_NODE => Ok(None),
            error => Err(refused(OpCode::GetData, error)),
        }
    }

    /// Sets a znode that has this version; false if there is none.
    async fn replace(
        &mut self,
        path: &str,
        value: &Value,
        version: i32,
        deadline: Instant,
    ) -> Result<bool, OpError> {
        let record = Writer::default()
            .bytes(path.as_bytes())
            .bytes(to_json(value).as_bytes())
            .int(version);
        let answer = self.ask(OpCode::SetData, record, deadline).await?;
        match answer.error {
            0 => Ok(true),
            NO_NODE | BAD_VERSION => Ok(false),
            error => Err(refused(OpCode::SetData, error)),
        }
    }

    /// Makes a znode; false if there is one.
    async fn create(&mut self, path: &str, value: &Value, deadline: Instant) -> Result<bool, OpError> {
        let record = creation(path, to_json(value).as_bytes());
        let answer = self.ask(OpCode::Create, record, deadline).await?;
        match answer.error {
            0 => Ok(true),
            NODE_EXISTS => Ok(false),
            error => Err(refused(OpCode::Create, error)),
        }
    }

    /// Sends a request in the current session, or in a new one if that was closed.
    async fn ask(&mut self, kind: OpCode, record: Writer, deadline: Instant) -> Result<Reply, OpError> {
        let kept = self.session.take().filter(|session| !session.is_closed());
        // A server without a quorum turns everybody away at once.
        let open = async {
            Session::open(self.at)
                .await
                .map_err(|error| format!("no session: {error}"))
        };
        let mut session = reconnect(kept, deadline, open, "timed out creating a session").await?;
        let answer = until(deadline, session.ask(kind, record)).await;
        let answer = answer.map_err(|why| failed(kind, why))?;
        self.session = Some(session);
        Ok(answer)
    }
}

/// The record of a request for a persistent znode that is open to all.
pub(super) fn creation(path: &str, data: &[u8]) -> Writer {
    const ALL_PERMISSIONS: i32 = 31;
    const PERSISTENT: i32 = 0;
    Writer::default()
        .bytes(path.as_bytes())
        .bytes(data)
        .int(1) // one who may
        .int(ALL_PERMISSIONS)
        .bytes(b"world")
        .bytes(b"anyone")
        .int(PERSISTENT)
}

/// The error of a request whose outcome the server did not state.
fn failed(kind: OpCode, why: String) -> OpError {
    match kind {
        OpCode::Create | OpCode::SetData | OpCode::Reconfig => OpError::Indefinite(why),
        OpCode::GetData | OpCode::GetChildren | OpCode::Sync => OpError::Definite(why),
    }
}

fn refused(kind: OpCode, code: i32) -> OpError {
    match errors::is_definite(code) {
        true => OpError::Definite(errors::describe(code)),
        false => failed(kind, errors::describe(code)),
    }
}

/// A znode's name may not hold a slash, nor be `.`; so keys are spelt in hexadecimal digits of their JSON.
fn path(key: &Value) -> String {
    let digits: String = to_json(key).bytes().map(|byte| format!("{byte:02x}")).collect();
    format!("/partita-{digits}")
}

/// The JSON of the key that a [`path()`] stands for.
pub(super) fn key_of(path: &str) -> Option<Vec<u8>> {
    let digits = path.strip_prefix("/partita-")?;
    let byte = |at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    (0..digits.len()).step_by(2).map(byte).collect()
}

/// The answer to a read: the data, then the znode's `Stat`.
fn decode(record: &[u8]) -> Option<Znode> {
    let mut reader = Reader(record);
    let value = from_json(reader.bytes()?);
    for _ in ["czxid", "mzxid", "ctime", "mtime"] {
        reader.long()?;
    }
    let version = reader.int()?;
    Some(Znode { value, version })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_reads_are_definite() {
        let (marshalling, session_expired) = (-5, -112);
        let is_open = |kind, code| matches!(refused(kind, code), OpError::Indefinite(_));
        for kind in [OpCode::Create, OpCode::SetData] {
            assert!(is_open(kind, marshalling) && !is_open(kind, session_expired));
        }
        assert!(!is_open(OpCode::GetData, marshalling) && !is_open(OpCode::Sync, marshalling));
    }

    #[test]
    fn a_read_tells_value_and_version() {
        let value = Value::pair(1.into(), "x".into());
        let record = Writer::default()
            .bytes(to_json(&value).as_bytes())
            .long(1)
            .long(2)
            .long(3)
            .long(4)
            .int(7);
        let held = decode(&record.finish()).unwrap();
        assert_eq!((held.value, held.version), (Ok(value), 7));
        let damaged = Writer::default()
            .bytes(b"7?")
            .long(1)
            .long(2)
            .long(3)
            .long(4)
            .int(7);
        assert_eq!(decode(&damaged.finish()).unwrap().value, Err(b"7?".to_vec()));
        assert!(decode(b"").is_none());
    }

    #[test]
    fn every_key_has_its_own_valid_path() {
        let keys = [
            Value::from("a/b"),
            Value::from("."),
            Value::from(1),
            Value::from("1"),
        ];
        let paths: std::collections::BTreeSet<_> = keys.iter().map(path).collect();
        assert_eq!(paths.len(), keys.len());
        for path in paths {
            assert!(
                path[1..]
                    .bytes()
                    .all(|byte| byte == b'-' || byte.is_ascii_alphanumeric()),
                "{path}"
            );
        }
    }
}
