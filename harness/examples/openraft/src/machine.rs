//! The state machine. It lives in memory, and a restart sets it back to the newest snapshot.

use std::io::Cursor;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::RaftStateMachine;
use openraft::{EntryPayload, RaftSnapshotBuilder};
use partita_host::{Io, Lists};

use crate::disk::PendingWrites;
use crate::snapshots::{Snapshot, Snapshots};
use crate::trace;
use crate::types::{Applied, Entry, LogId, SnapshotMeta, StorageResult, StoredMembership, Types};

#[derive(Default)]
pub struct State {
    pub lists: Lists,
    pub applied: Option<LogId>,
    members: StoredMembership,
    /// How many snapshots of other nodes this process has installed.
    pub installed: u64,
}

impl State {
    fn restore(&mut self, snapshot: &Snapshot) {
        self.lists = Lists::restore(unseal(&snapshot.data).expect("a saved snapshot is whole"));
        self.applied = snapshot.meta.last_log_id;
        self.members = snapshot.meta.last_membership.clone();
    }

    fn apply(&mut self, entry: &Entry) -> Applied {
        self.applied = Some(entry.log_id);
        let mut answer = None;
        match &entry.payload {
            EntryPayload::Normal(command) => answer = Some(self.lists.apply(command)),
            EntryPayload::Membership(members) => {
                self.members = StoredMembership::new(self.applied, members.clone())
            }
            EntryPayload::Blank => {}
        }
        Applied { answer }
    }
}

#[derive(Clone)]
pub struct Machine {
    io: Io,
    writes: PendingWrites,
    snapshots: Snapshots,
    state: Arc<Mutex<State>>,
    lags: bool,
}

impl Machine {
    pub fn open(io: Io, writes: PendingWrites, snapshots: Snapshots) -> Self {
        let mut state = State::default();
        if let Some(snapshot) = snapshots.newest() {
            state.restore(&snapshot);
        }
        Self {
            lags: io.is_on("apply_lags"),
            state: Arc::new(Mutex::new(state)),
            io,
            writes,
            snapshots,
        }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Capture;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId>, StoredMembership)> {
        let state = self.state();
        Ok((state.applied, state.members.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> StorageResult<Vec<Applied>>
    where
        I: IntoIterator<Item = Entry> + Send,
    {
        if self.lags {
            self.writes.wait_for(self.io.delay()).await;
        }
        let mut state = self.state();
        let mut answers = Vec::new();
        for entry in entries {
            let after = state.applied;
            answers.push(state.apply(&entry));
            trace::apply(&self.io, &entry, after, state.lists.checksum());
        }
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Capture {
        let state = self.state();
        trace::capture(&self.io, state.applied, state.lists.checksum());
        let meta = SnapshotMeta {
            last_log_id: state.applied,
            last_membership: state.members.clone(),
            snapshot_id: self.io.random().to_string(),
        };
        let snapshot = Snapshot {
            meta,
            data: seal(state.lists.encode()),
        };
        Capture {
            snapshot,
            snapshots: self.snapshots.clone(),
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        data: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        let snapshot = Snapshot {
            meta: meta.clone(),
            data: data.into_inner(),
        };
        assert!(
            unseal(&snapshot.data).is_some(),
            "the library has put together a damaged snapshot"
        );
        self.snapshots.save(snapshot.clone()).await;
        let mut state = self.state();
        state.restore(&snapshot);
        state.installed += 1;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<openraft::Snapshot<Types>>> {
        Ok(self.snapshots.newest().map(Into::into))
    }
}

/// A copy of the state, which another task of the library saves.
pub struct Capture {
    snapshot: Snapshot,
    snapshots: Snapshots,
}

impl RaftSnapshotBuilder<Types> for Capture {
    async fn build_snapshot(&mut self) -> StorageResult<openraft::Snapshot<Types>> {
        self.snapshots.save(self.snapshot.clone()).await;
        Ok(self.snapshot.clone().into())
    }
}

/// Adds a checksum, since the library sends a snapshot in chunks and does not check the result.
fn seal(mut data: Vec<u8>) -> Vec<u8> {
    data.extend(crc32fast::hash(&data).to_le_bytes());
    data
}

fn unseal(sealed: &[u8]) -> Option<&[u8]> {
    let (data, checksum) = sealed.split_last_chunk()?;
    (crc32fast::hash(data) == u32::from_le_bytes(*checksum)).then_some(data)
}
