//! Records the starts, statuses and exits of a host's nodes, as polls would show those of real processes.
//!
//! A host reports each change of a status once. The checks of statuses want samples instead, so each role and term is noted when it begins,
//! when it ends, and at each poll in between.

use std::collections::BTreeMap;

use partita_protocols::{NodeId, Role, Status};

use crate::event_queue::{MILLISECOND, TICK, Time};

const POLL_INTERVAL: Time = 100 * MILLISECOND;
/// A node may wait for its next tick before it begins to store a new term.
const STORE_DELAY: Time = 2 * TICK;

/// Something that was seen of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeEntry {
    /// When, in simulated microseconds.
    pub time_us: u64,
    /// The node.
    pub node: NodeId,
    /// What was seen.
    pub seen: Seen,
}

/// The content of a [`NodeEntry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// The node was started.
    Start,
    /// A sample of its status.
    Status(Status),
    /// It has exited, although nobody had asked it to.
    Exit,
}

#[derive(Default)]
pub(crate) struct NodeLog {
    pub(crate) entries: Vec<NodeEntry>,
    /// See [`HostRun::voters`](crate::HostRun::voters).
    pub(crate) voters: BTreeMap<usize, Time>,
    /// Of each node that is up and has given a status.
    latest: BTreeMap<NodeId, Latest>,
    next_poll: Time,
}

#[derive(Clone, Copy)]
struct Latest {
    status: Status,
    /// When the node took its term, as long as it may not have stored that.
    unstored_since: Option<Time>,
}

impl Latest {
    /// A term with several samples counts as one that a restart must not lose, so a follower has none until it has had time to store it.
    fn sample(self) -> Option<Seen> {
        (self.unstored_since.is_none() || self.status.role == Role::Leader)
            .then_some(Seen::Status(self.status))
    }
}

impl NodeLog {
    pub(super) fn note(&mut self, time_us: Time, node: NodeId, seen: Seen) {
        self.entries.push(NodeEntry { time_us, node, seen });
    }

    /// A node has given a status.
    pub(super) fn see(&mut self, now: Time, node: NodeId, status: Status) {
        let before = self.latest.get(&node).copied();
        let in_term = before.filter(|it| it.status.term == status.term);
        let latest = Latest {
            status,
            unstored_since: in_term.map_or(Some(now), |it| it.unstored_since),
        };
        self.latest.insert(node, latest);
        let first = match in_term {
            Some(before) if before.status.role == status.role => return,
            Some(_) => latest.sample(),
            None => Some(Seen::Status(status)),
        };
        for sample in before.and_then(Latest::sample).into_iter().chain(first) {
            self.note(now, node, sample);
        }
    }

    /// A node has ended.
    pub(super) fn end(&mut self, now: Time, node: NodeId) {
        if let Some(sample) = self.latest.remove(&node).and_then(Latest::sample) {
            self.note(now, node, sample);
        }
    }

    /// A batch is over. These nodes run, and each says whether all its writes are stored.
    pub(super) fn poll(&mut self, now: Time, running: impl Iterator<Item = (NodeId, bool)>) {
        let is_due = now >= self.next_poll;
        if is_due {
            self.next_poll = now + POLL_INTERVAL;
        }
        for (node, has_stored_all) in running {
            let Some(latest) = self.latest.get_mut(&node) else {
                continue;
            };
            let stored =
                (latest.unstored_since).take_if(|since| has_stored_all && now >= *since + STORE_DELAY);
            if let Some(sample) = latest.sample().filter(|_| is_due || stored.is_some()) {
                self.note(now, node, sample);
            }
        }
    }
}
