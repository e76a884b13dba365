//! Keeps the storage of raft-rs in one file, so that a snapshot and the log always change together.
//! The first record is the snapshot. Each further one has the hard state and some entries.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use protobuf::{CodedInputStream, Message};
use raft::prelude::{ConfState, Entry, HardState, RaftState, Snapshot, Storage};
use raft::{GetEntriesContext, StorageError};

use crate::{Result, disk};

pub struct Store {
    path: PathBuf,
    file: File,
    content: Content,
}

#[derive(Default)]
struct Content {
    snapshot: Snapshot,
    hard_state: HardState,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
}

impl Content {
    fn parse(bytes: &[u8]) -> Result<Self> {
        let mut records = disk::records(bytes);
        let snapshot = Snapshot::parse_from_bytes(records.next().ok_or("the snapshot is damaged")?)?;
        let mut content = Self {
            snapshot,
            ..Self::default()
        };
        for record in records {
            let mut input = CodedInputStream::from_bytes(record);
            content.hard_state = input.read_message()?;
            while !input.eof()? {
                content.put(input.read_message()?);
            }
        }
        Ok(content)
    }

    fn write(&self, path: &Path) -> Result<File> {
        let mut bytes = disk::record(&self.snapshot.write_to_bytes()?);
        bytes.extend(log_record(&self.hard_state, &self.entries)?);
        Ok(disk::replace(path, &bytes)?)
    }

    fn put(&mut self, entry: Entry) {
        self.entries.truncate(self.offset(entry.index));
        self.entries.push(entry);
    }

    fn offset(&self, index: u64) -> usize {
        (index - self.snapshot.get_metadata().index - 1) as usize
    }
}

fn log_record(hard_state: &HardState, entries: &[Entry]) -> Result<Vec<u8>> {
    let mut bytes = hard_state.write_length_delimited_to_bytes()?;
    for entry in entries {
        bytes.extend(entry.write_length_delimited_to_bytes()?);
    }
    Ok(disk::record(&bytes))
}

impl Store {
    /// Opens the file, or creates it with these members.
    pub fn open(path: PathBuf, founders: ConfState) -> Result<Self> {
        let mut content = Content::default();
        match disk::read(&path)? {
            Some(bytes) => content = Content::parse(&bytes)?,
            None => content.snapshot.mut_metadata().set_conf_state(founders),
        }
        // A new file drops a torn tail. It also makes durable what a failed sync has left only in the cache.
        let file = content.write(&path)?;
        Ok(Self { path, file, content })
    }

    pub fn newest_snapshot(&self) -> &Snapshot {
        &self.content.snapshot
    }

    pub fn snapshot_index(&self) -> u64 {
        self.content.snapshot.get_metadata().index
    }

    pub fn append(&mut self, hard_state: HardState, entries: Vec<Entry>) -> Result<()> {
        self.file.write_all(&log_record(&hard_state, &entries)?)?;
        self.file.sync_data()?;
        self.content.hard_state = hard_state;
        entries.into_iter().for_each(|entry| self.content.put(entry));
        Ok(())
    }

    /// Stores the commit index, unless the stored one has reached it.
    pub fn commit(&mut self, commit: u64) -> Result<()> {
        if commit <= self.content.hard_state.commit {
            return Ok(());
        }
        let mut hard_state = self.content.hard_state.clone();
        hard_state.commit = commit;
        self.append(hard_state, Vec::new())
    }

    pub fn replace(&mut self, snapshot: Snapshot, hard_state: HardState, entries: Vec<Entry>) -> Result<()> {
        self.content = Content {
            snapshot,
            hard_state,
            entries,
        };
        self.file = self.content.write(&self.path)?;
        Ok(())
    }

    /// Stores a snapshot of this node in place of the entries that it covers.
    pub fn compact(&mut self, snapshot: Snapshot) -> Result<()> {
        let index = snapshot.get_metadata().index;
        let entries = self.content.entries.split_off(self.content.offset(index + 1));
        let mut hard_state = self.content.hard_state.clone();
        hard_state.commit = hard_state.commit.max(index);
        self.replace(snapshot, hard_state, entries)
    }
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let members = self.content.snapshot.get_metadata().get_conf_state();
        Ok(RaftState::new(self.content.hard_state.clone(), members.clone()))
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
        let entries = &self.content.entries[self.content.offset(low)..self.content.offset(high)];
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
            return Ok(self.content.snapshot.get_metadata().term);
        }
        let entry = self.content.entries.get(self.content.offset(index));
        Ok(entry.ok_or(StorageError::Unavailable)?.term)
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index() + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index() + self.content.entries.len() as u64)
    }

    fn snapshot(&self, least_index: u64, _: u64) -> raft::Result<Snapshot> {
        if self.snapshot_index() < least_index.max(1) {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(self.content.snapshot.clone())
    }
}
