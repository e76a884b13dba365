//! Stores and sends what each `Ready` asks for.

use partita_host::WriteId;
use protobuf::{Message as _, ProtobufEnum};
use raft::prelude::{Message, MessageType, Ready, SnapshotStatus};

use crate::node::Replica;
use crate::state::State;

/// A `Ready` that the library has left behind, until it and all before it are durable.
pub struct Unpersisted {
    number: u64,
    term: u64,
    write: Option<WriteId>,
    messages: Vec<Message>,
}

impl Replica {
    pub fn handle_ready(&mut self) {
        // A leader's snapshot waits for the writes and the entries that are older.
        let has_snapshot = self.raw.snap().is_some();
        if has_snapshot {
            if let Some(write) = self.unpersisted.iter().filter_map(|it| it.write).max() {
                self.wait_for(write);
            }
            self.apply_all();
        }
        let mut ready = self.raw.ready();
        self.trace.ready(&self.raw, &ready);
        // A leader may send while it writes, but only in a term that it has stored. A sole voter wins
        // before that, and after a crash it could send its learners other entries in the same term.
        if !self.settings.term_first || self.stored_term == self.raw.raft.term {
            self.send(ready.take_messages());
        }
        let write = self.store(&mut ready);
        for confirmed in ready.take_read_states() {
            self.confirm_read(confirmed);
        }
        self.unapplied.extend(ready.take_committed_entries());
        if self.settings.async_writes && !has_snapshot {
            self.advance_async(ready, write);
        } else {
            self.advance(ready, write);
        }
        // A campaign reads the log from the applied index on, and panics if a snapshot has replaced that.
        if has_snapshot && self.settings.advance_snapshot {
            self.raw.advance_apply_to(self.state.applied);
        }
        if !self.settings.overlap {
            self.apply_all();
        } else if !self.unapplied.is_empty() {
            self.apply_delay.get_or_insert_with(|| self.io.delay());
        }
    }

    fn store(&mut self, ready: &mut Ready) -> Option<WriteId> {
        let (hard_state, entries) = (self.raw.raft.hard_state(), ready.take_entries());
        let store = self.raw.mut_store();
        if ready.snapshot().is_empty() {
            return ready.must_sync().then(|| store.append(hard_state, entries));
        }
        self.state = State::restore(ready.snapshot());
        self.snapshots_installed += 1;
        Some(store.install(ready.snapshot().clone(), hard_state, entries))
    }

    fn advance(&mut self, mut ready: Ready, write: Option<WriteId>) {
        if let Some(write) = write {
            self.io.wait_for(write);
        }
        self.trace.stored(ready.number());
        self.stored_term = self.raw.raft.term;
        self.send(take_all_messages(&mut ready));
        let mut light = self.raw.advance_append(ready);
        self.trace.advanced(&self.raw);
        self.send(light.take_messages());
        self.unapplied.extend(light.take_committed_entries());
    }

    fn advance_async(&mut self, mut ready: Ready, write: Option<WriteId>) {
        self.unpersisted.push_back(Unpersisted {
            number: ready.number(),
            term: self.raw.raft.term,
            write,
            messages: take_all_messages(&mut ready),
        });
        self.raw.advance_append_async(ready);
        self.persisted(None);
    }

    /// Waits for a write to the log, and so for all before it.
    pub fn wait_for(&mut self, write: WriteId) {
        self.io.wait_for(write);
        self.persisted(Some(write));
    }

    /// Finishes each `Ready` that needs no write after this durable one.
    pub fn persisted(&mut self, write: Option<WriteId>) {
        while let Some(ready) = self.unpersisted.pop_front_if(|it| it.write <= write) {
            self.trace.stored(ready.number);
            self.stored_term = ready.term;
            self.raw.on_persist_ready(ready.number);
            self.trace.advanced(&self.raw);
            self.send(ready.messages);
        }
    }

    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            self.trace.send(&message);
            if message.msg_type == MessageType::MsgSnapshot {
                // The leader then probes the follower, and so finds out if the snapshot was lost.
                self.raw.report_snapshot(message.to, SnapshotStatus::Finish);
            }
            let kind = message.msg_type.descriptor().name().trim_start_matches("Msg");
            let bytes = message.write_to_bytes().expect("memory takes any message");
            self.io.send(message.to, kind, bytes);
        }
    }
}

fn take_all_messages(ready: &mut Ready) -> Vec<Message> {
    let mut messages = ready.take_messages();
    messages.extend(ready.take_persisted_messages());
    messages
}
