//! Batches the output of a step into one message per peer and one record.

use std::collections::{BTreeMap, VecDeque};

use super::message::{Body, Message};
use super::node::{Effects, Paxos};
use super::wal_record::{Change, Record};
use crate::config::NodeId;
use crate::protocol::{Effect, RequestId, WriteId};

/// More than this is not put into one message, but for its last body.
const MESSAGE_BYTES: usize = 256 * 1024;

/// An action that must wait until a write is durable.
#[derive(Debug)]
pub(super) enum Deferred {
    /// The message leaves; or this node, as one of the acceptors, hears it.
    Send { to: NodeId, message: Message },
    /// The operator is told that the log is compacted.
    Done(RequestId),
}

/// Collects the output of a step.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    changes: Vec<Change>,
    /// Messages that promise nothing.
    at_once: BTreeMap<NodeId, Vec<Body>>,
    /// Messages with a ballot whose round is not yet durably reserved.
    when_reserved: BTreeMap<NodeId, Vec<Body>>,
    /// Messages that must wait until all writes are durable.
    when_durable: BTreeMap<NodeId, Vec<Body>>,
    /// What this node says to itself.
    own: VecDeque<Body>,
}

impl Paxos {
    /// Adds a change to this step's record, and returns the id that its write will have.
    pub(super) fn change(&mut self, change: Change) -> WriteId {
        self.outbox.changes.push(change);
        WriteId(self.writes.issued().0 + 1)
    }

    /// Sends a message that promises nothing about this node's state.
    pub(super) fn send(&mut self, to: NodeId, body: Body) {
        if to == self.config.me {
            self.outbox.own.push_back(body);
        } else {
            self.outbox.at_once.entry(to).or_default().push(body);
        }
    }

    /// Sends a message once all writes so far are durable.
    pub(super) fn send_when_durable(&mut self, to: NodeId, body: Body) {
        self.outbox.when_durable.entry(to).or_default().push(body);
    }

    /// Sends a message that uses a ballot. Other nodes get it only once the ballot's round is durably reserved. This
    /// node's own records about it are written after the reservation.
    ///
    /// All of it waits for the reservation, and not for whatever else was written since: so it leaves in the
    /// order in which it was said, and no request for a promise after the proposal that followed from it.
    pub(super) fn send_with_ballot(&mut self, to: NodeId, body: Body) {
        if to == self.config.me || self.rounds_are_durable() {
            self.send(to, body);
        } else {
            self.outbox.when_reserved.entry(to).or_default().push(body);
        }
    }

    /// Sends a message to every other member.
    pub(super) fn broadcast(&mut self, body: &Body) {
        for peer in self.peers() {
            self.send(peer, body.clone());
        }
    }

    /// Emits the batched output, and handles this node's messages to itself.
    pub(super) fn flush(&mut self, effects: &mut Effects) {
        loop {
            while let Some(body) = self.outbox.own.pop_front() {
                self.handle(self.config.me, body, effects);
            }
            let changes = std::mem::take(&mut self.outbox.changes);
            if !changes.is_empty() {
                self.log_changes += changes.len() as u64;
                self.writes.persist(&Record(changes), effects);
            }
            for (to, bodies) in std::mem::take(&mut self.outbox.at_once) {
                let messages = messages(bodies);
                effects.extend(messages.map(|message| Effect::Send { to, message }));
            }
            for (to, bodies) in std::mem::take(&mut self.outbox.when_reserved) {
                for message in messages(bodies) {
                    let promise = Deferred::Send { to, message };
                    if let Some(promise) = self.writes.promise_after(self.rounds.write, promise) {
                        self.perform(promise, effects);
                    }
                }
            }
            for (to, bodies) in std::mem::take(&mut self.outbox.when_durable) {
                for message in messages(bodies) {
                    self.when_durable(Deferred::Send { to, message }, effects);
                }
            }
            if self.outbox.own.is_empty() {
                return;
            }
        }
    }

    /// Performs the action once all writes so far are durable.
    pub(super) fn when_durable(&mut self, promise: Deferred, effects: &mut Effects) {
        if let Some(promise) = self.writes.promise(promise) {
            self.perform(promise, effects);
        }
    }

    pub(super) fn perform(&mut self, promise: Deferred, effects: &mut Effects) {
        match promise {
            Deferred::Send { to, message } if to == self.config.me => self.outbox.own.extend(message.0),
            Deferred::Send { to, message } => effects.push(Effect::Send { to, message }),
            Deferred::Done(request) => effects.push(Effect::Done(request)),
        }
    }
}

/// Messages of a bounded size that say all this.
fn messages(bodies: Vec<Body>) -> impl Iterator<Item = Message> {
    let mut bodies = bodies.into_iter().peekable();
    std::iter::from_fn(move || {
        bodies.peek()?;
        let mut size = 0;
        let message = std::iter::from_fn(|| {
            let body = bodies.next_if(|_| size < MESSAGE_BYTES)?;
            size += body.size();
            Some(body)
        });
        Some(Message(message.collect()))
    })
}
