//! The newest snapshot, in a file of its own.

use std::io::Cursor;
use std::sync::Arc;

use partita_host::Io;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, watch};

use crate::disk::PendingWrites;
use crate::trace;
use crate::types::{LogId, SnapshotMeta, Types, decode, encode};

const FILE: &str = "snapshot";

#[derive(Clone, Serialize, Deserialize)]
pub struct Snapshot {
    pub meta: SnapshotMeta,
    pub data: Vec<u8>,
}

impl From<Snapshot> for openraft::Snapshot<Types> {
    fn from(Snapshot { meta, data }: Snapshot) -> Self {
        Self {
            meta,
            snapshot: Box::new(Cursor::new(data)),
        }
    }
}

#[derive(Clone)]
pub struct Snapshots {
    io: Io,
    writes: PendingWrites,
    durable: watch::Sender<Option<Snapshot>>,
    /// The library may build one snapshot while it installs another.
    writer: Arc<Mutex<()>>,
}

impl Snapshots {
    pub fn open(io: Io, writes: PendingWrites) -> Self {
        let durable = watch::Sender::new(writes.read(&io, FILE).last().map(|record| decode(record)));
        Self {
            io,
            writes,
            durable,
            writer: Arc::default(),
        }
    }

    pub fn newest(&self) -> Option<Snapshot> {
        self.durable.borrow().clone()
    }

    /// Returns when this snapshot or a newer one is durable.
    pub async fn save(&self, snapshot: Snapshot) {
        let _writer = self.writer.lock().await;
        if last(&self.durable.borrow()) >= snapshot.meta.last_log_id {
            return;
        }
        self.writes
            .wait_for(self.io.replace(FILE, vec![encode(&snapshot)]))
            .await;
        trace::stored_snapshot(&self.io, &snapshot.meta);
        self.durable.send_replace(Some(snapshot));
    }

    /// Returns when a durable snapshot has this entry.
    pub async fn wait_for(&self, entry: LogId) {
        let mut durable = self.durable.subscribe();
        let result = durable.wait_for(|snapshot| last(snapshot) >= Some(entry)).await;
        result.expect("the sender is our own");
    }
}

fn last(snapshot: &Option<Snapshot>) -> Option<LogId> {
    snapshot.as_ref()?.meta.last_log_id
}
