//! One node: its protocol core while it is up, its disk, and its store.

use std::collections::BTreeMap;

use partita_protocols::store::Store;
use partita_protocols::{Command, Config, Protocol, RequestId, Role, Status, WriteId, defect};

use super::clock::Clock;
use super::disk::Disk;
use crate::event::{Event, NodeEvent};
use crate::event_queue::Queue;

/// What a fault does to a node during its next sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AtSync {
    /// It crashes.
    Crash,
    /// It crashes, and a write is torn.
    Tear,
}

/// A node: a core while it is up, and a disk that outlives it.
pub(crate) struct Node<P: Protocol> {
    pub(crate) config: Config,
    /// `None` while the node is down.
    pub(crate) core: Option<P>,
    pub(crate) incarnation: u64,
    pub(crate) disk: Disk,
    pub(crate) store: Store,
    /// The last index applied to the store.
    pub(crate) applied: u64,
    pub(crate) reads: BTreeMap<RequestId, Command>,
    /// While the node is paused: the events that it handles when it resumes.
    pub(crate) backlog: Option<Vec<NodeEvent<P::Message>>>,
    pub(crate) clock: Clock,
    /// The status after its last step.
    pub(crate) status: Option<Status>,
    /// The fault that waits for its next sync.
    pub(crate) at_sync: Option<AtSync>,
    /// Whether its disk was replaced, so that it has forgotten its promises.
    pub(crate) disk_replaced: bool,
    /// Whether a crash now could lose the vote that the node was given after that.
    pub(crate) vote_unsynced: bool,
}

impl<P: Protocol> Node<P> {
    pub(crate) fn new(config: Config, speed_percent: u32) -> Node<P> {
        let lies = config.defect == Some(&defect::UNSYNCED_ACKS);
        Node {
            core: None,
            incarnation: 0,
            disk: Disk::new(lies),
            store: Store::with_defect(config.defect),
            applied: 0,
            reads: BTreeMap::new(),
            backlog: None,
            clock: Clock::new(speed_percent, config.lease_reads),
            status: None,
            at_sync: None,
            disk_replaced: false,
            vote_unsynced: false,
            config,
        }
    }

    /// Whether it is up and not a learner.
    fn votes(&self) -> bool {
        let core = self.core.as_ref();
        core.is_some_and(|core| core.status().role != Role::Learner)
    }

    /// Whether its disk is corrupt, or was replaced and holds no durable vote yet.
    pub(crate) fn is_rotten(&self) -> bool {
        self.disk.rotten || self.vote_unsynced || self.disk_replaced && !self.votes()
    }

    /// A sync is done, up to this write.
    pub(crate) fn end_sync(&mut self, last: WriteId) {
        self.disk.end_sync(last);
        if self.vote_unsynced && self.votes() && self.disk.is_synced() {
            self.vote_unsynced = false;
        }
    }

    /// A lying disk reports a write as durable at once.
    pub(crate) fn claim_if_lying(&self, last: WriteId, events: &mut Queue<Event<P::Message>>) {
        if self.disk.lies() {
            let incarnation = self.incarnation;
            events.at(0, self.config.me, NodeEvent::Claimed { incarnation, last });
        }
    }
}
