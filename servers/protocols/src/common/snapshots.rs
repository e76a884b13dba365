//! A node's newest snapshot, the one that is being taken, and the operators who wait for it.

use std::sync::Arc;

use crate::durable::Writes;
use crate::protocol::{Effect, RequestId, WriteId};
use crate::snapshot_transfer::{Chunk, chunk};

/// `C` is what the protocol must remember from the moment at which it asks for a copy of the store, such as the members.
#[derive(Debug)]
pub(crate) struct Snapshots<C = ()> {
    /// Its last index, and its bytes as they are on disk and on the wire.
    pub(crate) newest: Option<(u64, Arc<[u8]>)>,
    /// Set while the driver copies the store.
    pub(crate) taking: Option<C>,
    /// Requests that wait for that copy.
    pub(crate) requests: Vec<RequestId>,
    /// Requests that wait for a write.
    writing: Vec<(WriteId, RequestId)>,
}

impl<C> Snapshots<C> {
    pub(crate) fn new(newest: Option<(u64, Arc<[u8]>)>) -> Self {
        Snapshots {
            newest,
            taking: None,
            requests: Vec::new(),
            writing: Vec::new(),
        }
    }

    /// The last index of the newest snapshot; 0 without one.
    pub(crate) fn index(&self) -> u64 {
        self.newest.as_ref().map_or(0, |(index, _)| *index)
    }

    /// Asks the driver for a copy of the store, unless one is under way.
    pub(crate) fn take<M>(&mut self, context: impl FnOnce() -> C, effects: &mut Vec<Effect<M>>) {
        if self.taking.is_none() {
            self.taking = Some(context());
            effects.push(Effect::TakeSnapshot);
        }
    }

    /// An operator asks for a snapshot of everything up to `applied`.
    pub(crate) fn request<M>(
        &mut self,
        request: RequestId,
        applied: u64,
        context: C,
        effects: &mut Vec<Effect<M>>,
    ) {
        if applied == self.index() {
            return effects.push(Effect::Done(request));
        }
        self.requests.push(request);
        self.take(|| context, effects);
    }

    /// Answers the operators once all writes so far are durable.
    pub(crate) fn answer_when_durable<T, M>(&mut self, writes: &Writes<T>, effects: &mut Vec<Effect<M>>) {
        let requests = self.requests.drain(..);
        self.writing
            .extend(requests.map(|request| (writes.issued(), request)));
        self.persisted(writes, effects);
    }

    /// More writes are durable.
    pub(crate) fn persisted<T, M>(&mut self, writes: &Writes<T>, effects: &mut Vec<Effect<M>>) {
        let done = self
            .writing
            .extract_if(.., |(write, _)| writes.is_durable(*write));
        effects.extend(done.map(|(_, request)| Effect::Done(request)));
    }

    /// The requested chunk of the newest snapshot, or its first chunk if the request was for another snapshot.
    pub(crate) fn chunk(&self, index: u64, offset: u64) -> Option<Chunk> {
        let (newest, bytes) = self.newest.as_ref()?;
        Some(chunk(bytes, *newest, if index == *newest { offset } else { 0 }))
    }
}
