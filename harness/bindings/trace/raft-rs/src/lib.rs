//! Lets a node of raft-rs write the trace on which Partita checks the invariants of consensus.
//!
//! Add these lines to the code that drives your `RawNode`:
//!
//! ```no_run
//! # use raft::{prelude::*, storage::MemStorage};
//! # fn drive(node: RawNode<MemStorage>, ready: Ready, message: Message, entry: Entry, conf_state: ConfState,
//! #          snapshot: Snapshot, applied: u64, hash: u64, first_index: u64) {
//! let trace = partita_raft_rs::Trace::start(&node);      // right after `RawNode::new`
//! trace.ready(&node, &ready);                            // right after `node.ready()`
//! trace.stored(ready.number());                          // once that `Ready` is durable
//! trace.advanced(&node);                                 // after `advance` or `advance_append`
//! trace.send(&message);                                  // before each message leaves
//! trace.applied(&entry, applied, Some(hash));            // after each committed entry
//! trace.members(&entry, &conf_state);                    // after `apply_conf_change`
//! trace.captured(applied, Some(hash));                   // when you copy the state for a snapshot
//! trace.compacted(snapshot.get_metadata(), first_index); // once that snapshot is durable
//! let id = trace.reading();                              // before `read_index`
//! trace.serving(&node, id, applied);                     // before you answer that read
//! # }
//! ```
//!
//! Without `PARTITA_TRACE` in the environment, they do nothing. With it, the process exits if a line can't be
//! written, since a missing line could convict a correct node. A trace describes one Raft group.
//! In a host for the simulator, begin with [`Trace::start_with`].

#![warn(missing_docs)]

mod json;
mod mangler;
mod output;
mod recorder;

use std::sync::{Arc, Mutex};

use raft::prelude::{ConfState, Entry, Message, RawNode, Ready, SnapshotMetadata, Storage};

pub use mangler::Mangler;
use output::Output;
use recorder::Recorder;

/// The trace of one node. Threads that store, send or apply can each have a clone.
#[derive(Clone)]
pub struct Trace(Option<Arc<Mutex<Recorder>>>);

impl Trace {
    /// Reports what the storage of a new `RawNode` has. All of that must be durable, so sync what a killed
    /// process may have left unsynced. The state at `Config::applied` counts as the snapshot.
    pub fn start<S: Storage>(node: &RawNode<S>) -> Self {
        Self::start_in_group("", node)
    }

    /// Like `start`, for one of several Raft groups. Give it the name that the group has in the status.
    pub fn start_in_group<S: Storage>(group: &str, node: &RawNode<S>) -> Self {
        let Some(file) = output::open_file() else {
            return Self(None);
        };
        let name = std::env::var("PARTITA_NODE").ok();
        Self::begin(Output::new(file, group, node.raft.id), name.as_deref(), node)
    }

    /// Like `start`, but it reads no environment, and gives each line to `write`, without a line break. `name` is Partita's name
    /// for the node. With the crate `partita-host`, those are `Io::trace_line` and `Io::name`.
    pub fn start_with<S: Storage>(
        name: &str,
        write: impl FnMut(String) + Send + 'static,
        node: &RawNode<S>,
    ) -> Self {
        Self::begin(Output::new(Box::new(write), "", node.raft.id), Some(name), node)
    }

    fn begin<S: Storage>(output: Output, name: Option<&str>, node: &RawNode<S>) -> Self {
        let recorder = Recorder::start(output, name, node)
            .unwrap_or_else(|error| output::fail(format_args!("the storage can't be read: {error}")));
        Self(Some(Arc::new(Mutex::new(recorder))))
    }

    /// Reports the commit index, and notes what is to be stored. Call it before you take anything from `ready`.
    pub fn ready<S: Storage>(&self, node: &RawNode<S>, ready: &Ready) {
        self.record(|recorder| {
            recorder.commit(node);
            recorder.expect_write(ready);
        });
    }

    /// Reports that each `Ready` up to this number is durable. Call it after the sync, and before you send the
    /// persisted messages or tell the node. A `Ready` without `must_sync` needs no sync.
    pub fn stored(&self, ready_number: u64) {
        self.record(|recorder| recorder.stored(ready_number));
    }

    /// Reports the commit index, which a leader may raise when it learns that its own write is durable.
    pub fn advanced<S: Storage>(&self, node: &RawNode<S>) {
        self.record(|recorder| recorder.commit(node));
    }

    /// Reports a message that is about to leave. Keep the order in which the node gave them.
    pub fn send(&self, message: &Message) {
        self.record(|recorder| recorder.send(message));
    }

    /// Reports an applied entry, even an empty one or a change of members. `after` is the index that the state
    /// had reached before it, and `state` is a hash of the new state.
    pub fn applied(&self, entry: &Entry, after: u64, state: Option<u64>) {
        self.record(|recorder| recorder.applied(entry, after, state));
    }

    /// Reports the members that `apply_conf_change` returned for this entry.
    pub fn members(&self, entry: &Entry, members: &ConfState) {
        self.record(|recorder| recorder.members(entry, members));
    }

    /// Reports that the state, applied up to `index`, was copied for a snapshot.
    pub fn captured(&self, index: u64, state: Option<u64>) {
        self.record(|recorder| recorder.captured(index, state));
    }

    /// Reports that a snapshot of the node's own is durable, and that the stored log now begins at `first_index`.
    pub fn compacted(&self, snapshot: &SnapshotMetadata, first_index: u64) {
        self.record(|recorder| recorder.compacted(snapshot, first_index));
    }

    /// Reports that a linearizable read begins, and returns its id. Leave out the reads that go through the log, or
    /// that may be stale.
    pub fn reading(&self) -> u64 {
        let mut id = 0;
        self.record(|recorder| id = recorder.reading());
        id
    }

    /// Reports that this read is about to be answered, from a state that is applied or restored up to `index`.
    pub fn serving<S: Storage>(&self, node: &RawNode<S>, id: u64, index: u64) {
        self.record(|recorder| recorder.serving(node, id, index));
    }

    fn record(&self, event: impl FnOnce(&mut Recorder)) {
        match self.0.as_deref().map(Mutex::lock) {
            None => {}
            Some(Ok(mut recorder)) => event(&mut recorder),
            Some(Err(_)) => output::fail("a thread panicked while it reported an event"),
        }
    }
}
