//! The vote, the entries and the commit index: in memory, and as records in one file.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{LogState, RaftLogReader};
use partita_host::{Io, WriteId};
use serde::{Deserialize, Serialize};

use crate::disk::PendingWrites;
use crate::snapshots::Snapshots;
use crate::trace;
use crate::types::{Entry, LogId, StorageResult, Types, Vote, decode, encode};

const FILE: &str = "log";

#[derive(Serialize, Deserialize)]
enum Record {
    /// All that was left after a purge, which rewrites the file.
    Whole(Contents),
    Vote(Vote),
    Entries(Vec<Entry>),
    Truncate(u64),
    Committed(Option<LogId>),
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Contents {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    entries: BTreeMap<u64, Entry>,
}

impl Contents {
    fn update(&mut self, record: Record) {
        match record {
            Record::Whole(contents) => *self = contents,
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Entries(entries) => self
                .entries
                .extend(entries.into_iter().map(|it| (it.log_id.index, it))),
            Record::Truncate(first) => drop(self.entries.split_off(&first)),
            Record::Committed(committed) => self.committed = committed,
        }
    }

    /// The first and the last index of the entries in a range.
    fn span(&self, range: impl RangeBounds<u64>) -> Option<(u64, u64)> {
        let mut indexes = self.entries.range(range).map(|(index, _)| *index);
        let first = indexes.next()?;
        Some((first, indexes.next_back().unwrap_or(first)))
    }
}

#[derive(Clone)]
pub struct Log {
    io: Io,
    writes: PendingWrites,
    snapshots: Snapshots,
    contents: Arc<Mutex<Contents>>,
    saves_committed: bool,
    purge_waits: bool,
}

impl Log {
    pub fn open(io: Io, writes: PendingWrites, snapshots: Snapshots) -> Self {
        let mut contents = Contents::default();
        for record in writes.read(&io, FILE) {
            contents.update(decode(&record));
        }
        let snapshot = snapshots.newest();
        trace::start(
            &io,
            contents.vote,
            contents.entries.values(),
            snapshot.as_ref().map(|it| &it.meta),
        );
        Self {
            saves_committed: io.is_on("save_committed"),
            purge_waits: io.is_on("purge_waits"),
            contents: Arc::new(Mutex::new(contents)),
            io,
            writes,
            snapshots,
        }
    }

    /// The newest vote, which may not be durable yet.
    pub fn vote(&self) -> Option<Vote> {
        self.contents().vote
    }

    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.contents.lock().unwrap()
    }

    /// Readers see the record at once, as the library demands for entries.
    fn begin_write(&self, record: Record) -> WriteId {
        let write = self.io.append(FILE, encode(&record));
        self.contents().update(record);
        write
    }

    async fn write(&self, record: Record) {
        self.writes.wait_for(self.begin_write(record)).await;
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R>(&mut self, range: R) -> StorageResult<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self
            .contents()
            .entries
            .range(range)
            .map(|(_, entry)| entry.clone())
            .collect())
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        let contents = self.contents();
        let last = contents.entries.values().next_back().map(|entry| entry.log_id);
        Ok(LogState {
            last_purged_log_id: contents.purged,
            last_log_id: last.or(contents.purged),
        })
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote>> {
        Ok(self.vote())
    }

    async fn save_vote(&mut self, vote: &Vote) -> StorageResult<()> {
        self.write(Record::Vote(*vote)).await;
        trace::stored_vote(&self.io, *vote);
        Ok(())
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId>> {
        Ok(self.contents().committed)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> StorageResult<()> {
        trace::commit(&self.io, committed);
        if self.saves_committed {
            self.write(Record::Committed(committed)).await;
        }
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> StorageResult<()>
    where
        I: IntoIterator<Item = Entry> + Send,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        let (io, traced) = (self.io.clone(), trace::entries(&entries));
        let write = self.begin_write(Record::Entries(entries));
        self.writes.when_durable(write, move || {
            trace::stored_entries(&io, &traced);
            flushed.log_io_completed(Ok(()));
        });
        Ok(())
    }

    async fn truncate(&mut self, first: LogId) -> StorageResult<()> {
        let deleted = self.contents().span(first.index..);
        self.write(Record::Truncate(first.index)).await;
        trace::stored_deletion(&self.io, deleted);
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> StorageResult<()> {
        // The library asks for this purge while the snapshot that it installs is still being written.
        if self.purge_waits {
            self.snapshots.wait_for(last).await;
        }
        let deleted = self.contents().span(..=last.index);
        let rest = {
            let mut contents = self.contents();
            contents.entries = contents.entries.split_off(&(last.index + 1));
            contents.purged = Some(last);
            contents.clone()
        };
        let write = self.io.replace(FILE, vec![encode(&Record::Whole(rest))]);
        self.writes.wait_for(write).await;
        trace::stored_deletion(&self.io, deleted);
        Ok(())
    }
}
