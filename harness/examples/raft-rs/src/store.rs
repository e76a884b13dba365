//! Keeps the storage of raft-rs in one file, so that a snapshot and the log always change together.
//! The first record is the snapshot. Each further one has the hard state and some entries.
//!
//! The library can read a change at once. It is durable only when the returned write is.

use std::cell::Cell;

use partita_host::{Io, WriteId};
use protobuf::{CodedInputStream, Message, ProtobufResult};
use raft::prelude::{Entry, HardState, RaftState, Snapshot, Storage};
use raft::{GetEntriesContext, StorageError};

const FILE: &str = "log";

pub struct Store {
    io: Io,
    snapshot: Snapshot,
    hard_state: HardState,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
    /// The least index of a snapshot that the library has asked for in vain.
    pub wanted_snapshot: Cell<u64>,
}

impl Store {
    /// Reads the file, or creates it with the founders as the members.
    pub fn open(io: Io) -> ProtobufResult<Self> {
        let records = io.records(FILE);
        let mut store = Self {
            io,
            snapshot: Snapshot::default(),
            hard_state: HardState::default(),
            entries: Vec::new(),
            wanted_snapshot: Cell::new(0),
        };
        let Some((snapshot, log)) = records.split_first() else {
            store.snapshot.mut_metadata().mut_conf_state().voters = store.io.founders().to_vec();
            store.io.wait_for(store.write_all());
            return Ok(store);
        };
        store.snapshot = Snapshot::parse_from_bytes(snapshot)?;
        for record in log {
            let mut input = CodedInputStream::from_bytes(record);
            store.hard_state = input.read_message()?;
            while !input.eof()? {
                store.put(input.read_message()?);
            }
        }
        Ok(store)
    }

    pub fn newest_snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    pub fn snapshot_index(&self) -> u64 {
        self.snapshot.get_metadata().index
    }

    pub fn append(&mut self, hard_state: HardState, entries: Vec<Entry>) -> WriteId {
        let write = self.io.append(FILE, log_record(&hard_state, &entries));
        self.hard_state = hard_state;
        entries.into_iter().for_each(|entry| self.put(entry));
        write
    }

    /// Stores the commit index, unless the stored one has reached it.
    pub fn commit(&mut self, commit: u64) -> Option<WriteId> {
        let hard_state = HardState {
            commit,
            ..self.hard_state.clone()
        };
        (commit > self.hard_state.commit).then(|| self.append(hard_state, Vec::new()))
    }

    /// Stores a leader's snapshot in place of the whole log.
    pub fn install(&mut self, snapshot: Snapshot, hard_state: HardState, entries: Vec<Entry>) -> WriteId {
        (self.snapshot, self.hard_state, self.entries) = (snapshot, hard_state, entries);
        self.write_all()
    }

    /// Stores a snapshot of this node in place of the entries that it covers.
    pub fn compact(&mut self, snapshot: Snapshot) -> WriteId {
        let index = snapshot.get_metadata().index;
        self.entries.drain(..self.offset(index + 1));
        self.hard_state.commit = self.hard_state.commit.max(index);
        self.snapshot = snapshot;
        self.write_all()
    }

    fn write_all(&self) -> WriteId {
        let snapshot = self.snapshot.write_to_bytes().expect("memory takes any snapshot");
        self.io
            .replace(FILE, vec![snapshot, log_record(&self.hard_state, &self.entries)])
    }

    fn put(&mut self, entry: Entry) {
        self.entries.truncate(self.offset(entry.index));
        self.entries.push(entry);
    }

    fn offset(&self, index: u64) -> usize {
        (index - self.snapshot_index() - 1) as usize
    }
}

fn log_record(hard_state: &HardState, entries: &[Entry]) -> Vec<u8> {
    let mut record = Vec::new();
    let mut add = |part: &dyn Message| {
        part.write_length_delimited_to_vec(&mut record)
            .expect("memory takes any record")
    };
    add(hard_state);
    entries.iter().for_each(|entry| add(entry));
    record
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let members = self.snapshot.get_metadata().get_conf_state();
        Ok(RaftState::new(self.hard_state.clone(), members.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.snapshot_index() {
            return Err(StorageError::Compacted.into());
        }
        let entries = &self.entries[self.offset(low)..self.offset(high)];
        let (limit, mut size) = (max_size.into().unwrap_or(u64::MAX), 0);
        let fitting = entries.iter().take_while(|entry| {
            size += u64::from(entry.compute_size());
            entry.index == low || size <= limit
        });
        Ok(fitting.cloned().collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index < self.snapshot_index() {
            return Err(StorageError::Compacted.into());
        }
        if index == self.snapshot_index() {
            return Ok(self.snapshot.get_metadata().term);
        }
        let entry = self.entries.get(self.offset(index));
        Ok(entry.ok_or(StorageError::Unavailable)?.term)
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index() + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index() + self.entries.len() as u64)
    }

    fn snapshot(&self, least_index: u64, _: u64) -> raft::Result<Snapshot> {
        if self.snapshot_index() < least_index.max(1) {
            self.wanted_snapshot.set(least_index.max(1));
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(self.snapshot.clone())
    }
}
