//! A log, a state machine and a disk, all in memory.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    EmptyNode, Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder, Snapshot,
    SnapshotMeta, StorageError, StoredMembership, Vote,
};

use crate::Types;

type Meta = SnapshotMeta<u64, EmptyNode>;
type Stored<T> = Result<T, StorageError<u64>>;

/// What outlives a crash.
#[derive(Clone, Default)]
pub struct Disk {
    pub vote: Option<Vote<u64>>,
    pub committed: Option<LogId<u64>>,
    pub purged: Option<LogId<u64>>,
    pub entries: BTreeMap<u64, Entry<Types>>,
    pub snapshot: Option<State>,
    /// How long it takes to write a snapshot or the commit index. All other writes are durable at once.
    pub write_time: Duration,
}

#[derive(Clone, Default)]
pub struct State {
    pub meta: Meta,
    /// All applied commands, joined together.
    pub text: String,
}

impl From<State> for Snapshot<Types> {
    fn from(State { meta, text }: State) -> Self {
        Self {
            meta,
            snapshot: Box::new(Cursor::new(text.into())),
        }
    }
}

/// A log and a state machine "with persistent snapshot", as the documents of `apply` call it.
#[derive(Clone)]
pub struct Store {
    disk: Arc<Mutex<Disk>>,
    state: Arc<Mutex<State>>,
}

impl Store {
    pub fn open(disk: Disk) -> Self {
        Self {
            state: Arc::new(Mutex::new(disk.snapshot.clone().unwrap_or_default())),
            disk: Arc::new(Mutex::new(disk)),
        }
    }

    pub fn disk(&self) -> MutexGuard<'_, Disk> {
        self.disk.lock().unwrap()
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    async fn write(&self, change: impl FnOnce(&mut Disk)) {
        let time = self.disk().write_time;
        if !time.is_zero() {
            tokio::time::sleep(time).await;
        }
        change(&mut self.disk());
    }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Stored<Vec<Entry<Types>>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self
            .disk()
            .entries
            .range(range)
            .map(|(_, entry)| entry.clone())
            .collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let disk = self.disk();
        let last = disk.entries.values().next_back().map(|entry| entry.log_id);
        Ok(LogState {
            last_purged_log_id: disk.purged,
            last_log_id: last.or(disk.purged),
        })
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.disk().vote)
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.disk().vote = Some(*vote);
        Ok(())
    }

    async fn read_committed(&mut self) -> Stored<Option<LogId<u64>>> {
        Ok(self.disk().committed)
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Stored<()> {
        self.write(|disk| disk.committed = committed).await;
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        self.disk()
            .entries
            .extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> Stored<()> {
        self.disk().entries.retain(|index, _| *index < first.index);
        Ok(())
    }

    async fn purge(&mut self, last: LogId<u64>) -> Stored<()> {
        let mut disk = self.disk();
        disk.entries.retain(|index, _| *index > last.index);
        disk.purged = Some(last);
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        let mut state = self.state().clone();
        state.meta.snapshot_id = format!("{:?}", state.meta.last_log_id);
        self.write(|disk| disk.snapshot = Some(state.clone())).await;
        Ok(state.into())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        let state = self.state();
        Ok((state.meta.last_log_id, state.meta.last_membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Stored<Vec<()>>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        let mut state = self.state();
        let mut results = Vec::new();
        for entry in entries {
            state.meta.last_log_id = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Normal(command) => state.text += &command,
                EntryPayload::Membership(members) => {
                    state.meta.last_membership = StoredMembership::new(Some(entry.log_id), members)
                }
                EntryPayload::Blank => {}
            }
            results.push(());
        }
        Ok(results)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &Meta, data: Box<Cursor<Vec<u8>>>) -> Stored<()> {
        let state = State {
            meta: meta.clone(),
            text: String::from_utf8(data.into_inner()).unwrap(),
        };
        self.write(|disk| disk.snapshot = Some(state.clone())).await;
        *self.state() = state;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(self.disk().snapshot.clone().map(Into::into))
    }
}
