//! Turns what a node does into events.

use std::collections::VecDeque;
use std::ops::Range;

use raft::prelude::{ConfState, Entry, Message, MessageType, RawNode, Ready, SnapshotMetadata, Storage};
use raft::{GetEntriesContext, ReadOnlyOption};

use crate::json::{self, Fields};
use crate::output::Output;

pub(crate) struct Recorder {
    output: Output,
    pending: VecDeque<PendingWrite>,
    /// The newest term and vote, which may still be pending.
    term_and_vote: (u64, u64),
    /// The indexes of the durable entries.
    log: Range<u64>,
    commit: u64,
    heartbeat_term: u64,
    reads: u64,
}

/// What a `Ready` asked to store, until that is durable.
struct PendingWrite {
    ready_number: u64,
    fields: Fields,
    snapshot_index: Option<u64>,
    last_index: Option<u64>,
}

impl Recorder {
    pub(crate) fn start<S: Storage>(
        mut output: Output,
        name: Option<&str>,
        node: &RawNode<S>,
    ) -> raft::Result<Self> {
        let store = node.store();
        let state = store.initial_state()?;
        let (term, vote) = (state.hard_state.term, state.hard_state.vote);
        let log = store.first_index()?..store.last_index()? + 1;
        // `MemStorage` panics if it has no entries and is asked for none.
        let entries = if log.is_empty() {
            Vec::new()
        } else {
            store.entries(log.start, log.end, None, GetEntriesContext::empty(false))?
        };
        let mut fields = Fields::default()
            .with("version", 1)
            .optional("node", name.map(json::text))
            .term_and_vote(term, vote);
        // `Storage::snapshot` may build a new snapshot, so it does not tell what the disk has.
        let applied = node.raft.raft_log.applied;
        if applied > 0 {
            fields = fields.pair("snapshot", applied, store.term(applied)?);
        }
        output.write("start", fields.voters(&state.conf_state).entries(&entries));
        Ok(Self {
            output,
            pending: VecDeque::new(),
            term_and_vote: (term, vote),
            log,
            commit: applied,
            heartbeat_term: 0,
            reads: 0,
        })
    }

    pub(crate) fn expect_write(&mut self, ready: &Ready) {
        let mut fields = Fields::default();
        if let Some(state) = ready.hs()
            && (state.term, state.vote) != self.term_and_vote
        {
            self.term_and_vote = (state.term, state.vote);
            fields = fields.term_and_vote(state.term, state.vote);
        }
        let snapshot = (!ready.snapshot().is_empty()).then(|| ready.snapshot().get_metadata());
        if let Some(snapshot) = snapshot {
            fields = fields.snapshot(snapshot);
        }
        if !ready.entries().is_empty() {
            fields = fields.entries(ready.entries());
        }
        if !fields.is_empty() {
            self.pending.push_back(PendingWrite {
                ready_number: ready.number(),
                fields,
                snapshot_index: snapshot.map(|snapshot| snapshot.index),
                last_index: ready.entries().last().map(|entry| entry.index),
            });
        }
    }

    pub(crate) fn stored(&mut self, ready_number: u64) {
        while let Some(write) = self
            .pending
            .pop_front_if(|write| write.ready_number <= ready_number)
        {
            let mut fields = write.fields;
            if let Some(index) = write.snapshot_index {
                // A leader's snapshot replaces the whole log, even the entries beyond it.
                fields = self.delete_before(self.log.end, fields);
                self.log = index + 1..index + 1;
            }
            if let Some(index) = write.last_index {
                self.log.end = index + 1;
            }
            self.output.write("stored", fields);
        }
    }

    pub(crate) fn compacted(&mut self, snapshot: &SnapshotMetadata, first_index: u64) {
        let fields = self.delete_before(first_index, Fields::default().snapshot(snapshot));
        self.output.write("stored", fields);
    }

    fn delete_before(&mut self, index: u64, fields: Fields) -> Fields {
        if index <= self.log.start {
            return fields;
        }
        let first = std::mem::replace(&mut self.log.start, index);
        fields.pair("delete", first, index - 1)
    }

    pub(crate) fn commit<S: Storage>(&mut self, node: &RawNode<S>) {
        let log = &node.raft.raft_log;
        if log.committed == self.commit {
            return;
        }
        self.commit = log.committed;
        let fields = match log.term(self.commit) {
            Ok(term) if term > 0 => Fields::default().pair("last", self.commit, term),
            _ => Fields::default().with("last", self.commit),
        };
        self.output.write("commit", fields);
    }

    pub(crate) fn send(&mut self, message: &Message) {
        let term = || Fields::default().with("term", message.term);
        let addressed = || term().with("to", message.to);
        let (kind, fields) = match message.get_msg_type() {
            MessageType::MsgRequestVote => ("ask", term().pair("last", message.index, message.log_term)),
            MessageType::MsgRequestVoteResponse if !message.reject => ("grant", addressed()),
            // A response without an index only tells a deposed leader about the newer term.
            MessageType::MsgAppendResponse if !message.reject && message.index > 0 => {
                ("ack", term().with("last", message.index))
            }
            MessageType::MsgAppend => {
                let fields =
                    addressed()
                        .with("commit", message.commit)
                        .pair("prev", message.index, message.log_term);
                ("propose", fields.entries(&message.entries))
            }
            MessageType::MsgSnapshot => (
                "propose",
                addressed().snapshot(message.get_snapshot().get_metadata()),
            ),
            MessageType::MsgHeartbeat if message.term != self.heartbeat_term => {
                self.heartbeat_term = message.term;
                ("propose", addressed().with("commit", message.commit))
            }
            MessageType::MsgHeartbeatResponse => ("follow", term()),
            _ => return,
        };
        self.output.write(kind, fields);
    }

    pub(crate) fn applied(&mut self, entry: &Entry, after: u64, state: Option<u64>) {
        let fields = Fields::default().with("entry", json::entry(entry));
        self.output
            .write("apply", fields.with("after", after).optional("state", state));
    }

    pub(crate) fn members(&mut self, entry: &Entry, members: &ConfState) {
        let fields = Fields::default()
            .voters(members)
            .pair("last", entry.index, entry.term);
        self.output.write("members", fields);
    }

    pub(crate) fn reading(&mut self) -> u64 {
        self.reads += 1;
        self.output
            .write("read", Fields::default().with("id", self.reads));
        self.reads
    }

    pub(crate) fn serving<S: Storage>(&mut self, node: &RawNode<S>, id: u64, index: u64) {
        let lease = (node.raft.read_only.option == ReadOnlyOption::LeaseBased).then_some(true);
        let fields = Fields::default().with("id", id).with("index", index);
        self.output.write(
            "serve",
            fields.with("term", node.raft.term).optional("lease", lease),
        );
    }

    pub(crate) fn captured(&mut self, index: u64, state: Option<u64>) {
        let fields = Fields::default().with("index", index).optional("state", state);
        self.output.write("capture", fields);
    }
}
