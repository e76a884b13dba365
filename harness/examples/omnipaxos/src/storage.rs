//! OmniPaxos's storage, in one file. Each call is one durable record, so a node can crash between any two.

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{StopSign, Storage, StorageOp, StorageResult};
use partita_host::Io;
use serde::{Deserialize, Serialize};

use crate::command::{Command, EncodedLists};
use crate::trace;

const FILE: &str = "log";

/// A record is a list of these.
#[derive(Serialize, Deserialize)]
pub enum Change {
    Append(Vec<Command>),
    /// Keeps the log up to this slot.
    Truncate(usize),
    /// Keeps the log after this slot.
    Trim(usize),
    Promise(Ballot),
    Accepted(Ballot),
    Decided(usize),
    Compacted(usize),
    Snapshot(Option<EncodedLists>),
}

/// What the records add up to.
#[derive(Default)]
pub struct State {
    /// The commands after the slot `trimmed`.
    pub log: Vec<Command>,
    pub trimmed: usize,
    pub promise: Option<Ballot>,
    pub accepted: Option<Ballot>,
    decided: usize,
    pub compacted: usize,
    pub snapshot: Option<EncodedLists>,
}

impl State {
    pub fn last_slot(&self) -> usize {
        self.trimmed + self.log.len()
    }

    fn apply(&mut self, change: &Change) {
        match change {
            Change::Append(commands) => self.log.extend_from_slice(commands),
            Change::Truncate(slot) => self.log.truncate(self.length_up_to(*slot)),
            Change::Trim(slot) => {
                self.log.drain(..self.length_up_to(*slot).min(self.log.len()));
                self.trimmed = *slot;
            }
            Change::Promise(ballot) => self.promise = Some(*ballot),
            Change::Accepted(ballot) => self.accepted = Some(*ballot),
            Change::Decided(slot) => self.decided = *slot,
            Change::Compacted(slot) => self.compacted = *slot,
            Change::Snapshot(snapshot) => self.snapshot.clone_from(snapshot),
        }
    }

    fn length_up_to(&self, slot: usize) -> usize {
        slot.checked_sub(self.trimmed)
            .expect("OmniPaxos changes no slot that it has trimmed")
    }

    /// The changes that make this state from an empty one.
    fn changes(&self) -> Vec<Change> {
        let mut changes = vec![
            Change::Trim(self.trimmed),
            Change::Append(self.log.clone()),
            Change::Decided(self.decided),
            Change::Compacted(self.compacted),
            Change::Snapshot(self.snapshot.clone()),
        ];
        changes.extend(self.promise.map(Change::Promise));
        changes.extend(self.accepted.map(Change::Accepted));
        changes
    }
}

pub struct FileStorage {
    io: Io,
    state: State,
}

impl FileStorage {
    pub fn open(io: Io) -> Self {
        let mut state = State::default();
        for record in io.records(FILE) {
            let changes: Vec<Change> = postcard::from_bytes(&record).expect("a record has changes");
            changes.iter().for_each(|change| state.apply(change));
        }
        trace::start(&io, &state);
        Self { io, state }
    }

    fn write(&mut self, changes: &[Change]) -> StorageResult<()> {
        let old_last_slot = self.state.last_slot();
        changes.iter().for_each(|change| self.state.apply(change));
        let write = if changes.iter().any(|change| matches!(change, Change::Trim(_))) {
            self.io.replace(FILE, vec![encode(&self.state.changes())])
        } else {
            self.io.append(FILE, encode(changes))
        };
        self.io.wait_for(write);
        trace::stored(&self.io, changes, old_last_slot, &self.state);
        Ok(())
    }
}

fn encode(changes: &[Change]) -> Vec<u8> {
    postcard::to_allocvec(changes).expect("changes can be encoded")
}

impl Storage<Command> for FileStorage {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Command>>) -> StorageResult<()> {
        let mut changes = Vec::new();
        for operation in operations {
            let change = match operation {
                StorageOp::AppendEntry(command) => Change::Append(vec![command]),
                StorageOp::AppendEntries(commands) => Change::Append(commands),
                StorageOp::AppendOnPrefix(slot, commands) => {
                    changes.push(Change::Truncate(slot));
                    Change::Append(commands)
                }
                StorageOp::SetPromise(ballot) => Change::Promise(ballot),
                StorageOp::SetDecidedIndex(slot) => Change::Decided(slot),
                StorageOp::SetAcceptedRound(ballot) => Change::Accepted(ballot),
                StorageOp::SetCompactedIdx(slot) => Change::Compacted(slot),
                StorageOp::Trim(slot) => Change::Trim(slot),
                StorageOp::SetSnapshot(snapshot) => Change::Snapshot(snapshot),
                StorageOp::SetStopsign(_) => return Err("the members are fixed".into()),
            };
            changes.push(change);
        }
        self.write(&changes)
    }

    fn append_entry(&mut self, command: Command) -> StorageResult<()> {
        self.append_entries(vec![command])
    }

    fn append_entries(&mut self, commands: Vec<Command>) -> StorageResult<()> {
        // OmniPaxos also flushes its batch when that is empty.
        if commands.is_empty() {
            return Ok(());
        }
        self.write(&[Change::Append(commands)])
    }

    fn append_on_prefix(&mut self, slot: usize, commands: Vec<Command>) -> StorageResult<()> {
        self.write(&[Change::Truncate(slot), Change::Append(commands)])
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write(&[Change::Promise(ballot)])
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write(&[Change::Accepted(ballot)])
    }

    fn set_decided_idx(&mut self, slot: usize) -> StorageResult<()> {
        self.write(&[Change::Decided(slot)])
    }

    fn set_compacted_idx(&mut self, slot: usize) -> StorageResult<()> {
        self.write(&[Change::Compacted(slot)])
    }

    fn trim(&mut self, slot: usize) -> StorageResult<()> {
        self.write(&[Change::Trim(slot)])
    }

    fn set_snapshot(&mut self, snapshot: Option<EncodedLists>) -> StorageResult<()> {
        self.write(&[Change::Snapshot(snapshot)])
    }

    fn set_stopsign(&mut self, stop_sign: Option<StopSign>) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetStopsign(stop_sign)])
    }

    /// The trait demands no entries at all if some of them are missing.
    fn get_entries(&self, after: usize, last: usize) -> StorageResult<Vec<Command>> {
        let State { log, trimmed, .. } = &self.state;
        let range = after.checked_sub(*trimmed).zip(last.checked_sub(*trimmed));
        let commands = range.and_then(|(start, end)| log.get(start..end));
        Ok(commands.unwrap_or_default().to_vec())
    }

    fn get_suffix(&self, after: usize) -> StorageResult<Vec<Command>> {
        self.get_entries(after, self.state.last_slot())
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        Ok(self.state.log.len())
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.state.promise)
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.state.accepted)
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.state.decided)
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        Ok(self.state.compacted)
    }

    fn get_snapshot(&self) -> StorageResult<Option<EncodedLists>> {
        Ok(self.state.snapshot.clone())
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        Ok(None)
    }
}
