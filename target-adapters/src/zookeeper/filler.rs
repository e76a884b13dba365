//! Writes enough that a follower which is away needs a snapshot.

use std::net::SocketAddr;
use std::time::Duration;

use super::client::{ANY_VERSION, creation};
use super::jute::Writer;
use super::session::{OpCode, Session};
use crate::client_skeleton::within;

/// A leader keeps 500 transactions in memory (`ZKDatabase.DEFAULT_COMMIT_LOG_COUNT`).
const WRITES: usize = 501;
/// It sends older ones from its disk while they are smaller than a third of its snapshot (`ZKDatabase.calculateTxnLogSizeLimit`).
const BYTES: usize = 512;
/// The root would not do: after a write to it, even the leader logs that its digest is wrong.
const PATH: &str = "/filler";
const TIMEOUT: Duration = Duration::from_secs(5);

/// Overwrites a znode that no workload uses. Returns whether all writes succeeded.
pub(super) async fn lengthen_log(at: SocketAddr) -> bool {
    let written = async {
        let mut session = Session::open(at).await?;
        // It may exist already.
        session.ask(OpCode::Create, creation(PATH, &[])).await?;
        for _ in 0..WRITES {
            let record = Writer::default()
                .bytes(PATH.as_bytes())
                .bytes(&[b'.'; BYTES])
                .int(ANY_VERSION);
            if session.ask(OpCode::SetData, record).await?.error != 0 {
                return Ok(false);
            }
        }
        std::io::Result::Ok(true)
    };
    within(TIMEOUT, written).await.unwrap_or(false)
}
