//! Reads that go by `read_index`. Each waits for the leader to confirm an index, and then for the state to reach it.

use std::collections::BTreeMap;

use partita_host::{Answer, RequestId};
use raft::ReadState;

use crate::node::Replica;

/// The library does not say when it drops a read, so each is given up after so many election timeouts.
const PATIENCE: u64 = 8;

/// The open reads, by their contexts.
pub type Reads = BTreeMap<Vec<u8>, Read>;

pub struct Read {
    request: RequestId,
    key: String,
    trace_id: u64,
    last_tick: u64,
    index: Option<u64>,
}

impl Replica {
    pub fn read(&mut self, request: RequestId, key: String) {
        if self.raw.raft.leader_id == raft::INVALID_ID {
            return self.refuse(request, "no leader is known");
        }
        // No other read of any node may have the same context.
        let context = self.io.random().to_le_bytes().to_vec();
        let read = Read {
            request,
            key,
            trace_id: self.trace.reading(),
            last_tick: self.ticks + PATIENCE * self.io.election_ticks(),
            index: None,
        };
        self.reads.insert(context.clone(), read);
        self.raw.read_index(context);
    }

    pub fn confirm_read(&mut self, confirmed: ReadState) {
        if let Some(read) = self.reads.get_mut(&confirmed.request_ctx) {
            read.index.get_or_insert(confirmed.index);
        }
    }

    pub fn answer_reads(&mut self) {
        let applied = self.state.applied;
        self.reads.retain(|_, read| {
            let answer = if read.index.is_some_and(|index| index <= applied) {
                self.trace.serving(&self.raw, read.trace_id, applied);
                self.state.lists.read(&read.key)
            } else if self.ticks > read.last_tick {
                Answer::fail("the read was not confirmed in time")
            } else {
                return true;
            };
            self.io.answer(read.request, answer);
            false
        });
    }
}
