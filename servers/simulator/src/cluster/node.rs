//! What the simulator knows of one node.

use partita_protocols::{Role, Status};

use super::clock::Clock;
use super::{Host, Unsynced};
use crate::event::NodeEvent;
use crate::event_queue::Time;

pub(crate) struct Node<H: Host> {
    /// What its host keeps of it.
    pub(crate) hosted: H::Node,
    pub(crate) is_up: bool,
    /// Whether it was asked to shut down, and has not been started since.
    pub(crate) is_stopped: bool,
    pub(crate) incarnation: u64,
    /// While the node is paused: the events that it handles when it resumes.
    pub(crate) backlog: Option<Vec<NodeEvent<H::Message, H::Event>>>,
    pub(crate) clock: Clock,
    /// The status after its last step.
    pub(crate) status: Option<Status>,
    /// Whether it has given a status or sent a message since its start.
    pub(crate) has_shown_life: bool,
    /// When it last sent a message.
    pub(crate) sent_at: Time,
    /// The fault that waits for its next sync.
    pub(crate) at_sync: Option<Unsynced>,
    pub(crate) has_slow_disk: bool,
    /// While its disk is stuck: the syncs that would have ended.
    pub(crate) stuck_syncs: Option<Vec<NodeEvent<H::Message, H::Event>>>,
    /// Whether a bit of its disk has rotted. It does not start then, because its promises are unknown.
    pub(crate) has_corrupt_disk: bool,
    /// Whether its disk was replaced, so that it has forgotten its promises.
    pub(crate) disk_replaced: bool,
    /// Whether a crash now could lose the vote that the node was given after that.
    pub(crate) vote_unsynced: bool,
}

impl<H: Host> Node<H> {
    pub(crate) fn new(hosted: H::Node, clock: Clock) -> Node<H> {
        Node {
            hosted,
            is_up: false,
            is_stopped: false,
            incarnation: 0,
            backlog: None,
            clock,
            status: None,
            has_shown_life: false,
            sent_at: 0,
            at_sync: None,
            has_slow_disk: false,
            stuck_syncs: None,
            has_corrupt_disk: false,
            disk_replaced: false,
            vote_unsynced: false,
        }
    }

    /// Its status, if it is up.
    pub(crate) fn present_status(&self) -> Option<Status> {
        self.status.filter(|_| self.is_up)
    }

    /// Whether it is up and not paused.
    pub(crate) fn runs(&self) -> bool {
        self.is_up && self.backlog.is_none()
    }

    /// Whether it is up and not a learner.
    pub(crate) fn votes(&self) -> bool {
        self.present_status().is_some_and(|it| it.role != Role::Learner)
    }

    /// Whether its disk is corrupt, or was replaced and holds no durable vote yet.
    pub(crate) fn is_rotten(&self) -> bool {
        self.has_corrupt_disk || self.vote_unsynced || self.disk_replaced && !self.votes()
    }
}
