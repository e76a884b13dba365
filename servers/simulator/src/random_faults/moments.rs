//! Tells the moments of a tactic from what a user's host shows: its statuses, who sends to whom, and the appends that succeed.
//!
//! A wrong guess only aims a fault less well.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use partita_generator::guided_faults::Moment;
use partita_protocols::{NodeId, Role, Status};

use crate::event_queue::Time;

/// A moment, the node whose step has made it, and the candidate or leader that it is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Seen {
    pub(super) moment: Moment,
    pub(super) sender: NodeId,
    pub(super) subject: NodeId,
}

#[derive(Debug, Default)]
pub(crate) struct Moments {
    /// The election timeout, if moments are wanted.
    election: Option<Time>,
    /// The latest candidate or leader, the moment that a first answer to it makes, and the nodes that have answered.
    subject: Option<(NodeId, Moment, BTreeSet<NodeId>)>,
    has_served: bool,
    /// When each node has last sent to a leader.
    answered: BTreeMap<NodeId, Time>,
    seen: VecDeque<Seen>,
}

impl Moments {
    pub(crate) fn watch(&mut self, election: Time) {
        self.election = Some(election);
    }

    pub(crate) fn take(&mut self) -> Option<Seen> {
        self.seen.pop_front()
    }

    fn add(&mut self, moment: Moment, sender: NodeId, subject: NodeId) {
        self.seen.push_back(Seen {
            moment,
            sender,
            subject,
        });
    }

    pub(crate) fn see_status(
        &mut self,
        node: NodeId,
        before: Option<Status>,
        now: Status,
        is_reconfigured: bool,
    ) {
        let is_new = before.is_none_or(|it| (it.role, it.term) != (now.role, now.term));
        let (moment, answer) = match now.role {
            Role::Candidate if is_new => (Moment::Candidacy, Moment::Vote),
            Role::Leader if is_new => (Moment::Leadership, Moment::Acknowledgement),
            _ if is_reconfigured => return self.add(Moment::Reconfiguration, node, node),
            _ => return,
        };
        self.has_served &= moment != Moment::Leadership;
        self.subject = Some((node, answer, BTreeSet::new()));
        self.add(moment, node, node);
    }

    pub(crate) fn see_message(&mut self, from: NodeId, to: NodeId, now: Time) {
        let Some((_, answer, answered)) = self.subject.as_mut().filter(|it| it.0 == to) else {
            return;
        };
        let (answer, is_first) = (*answer, answered.insert(from));
        let last = (answer == Moment::Acknowledgement).then(|| self.answered.insert(from, now));
        if is_first && answered.len() == 1 {
            self.add(answer, from, to);
        } else if last
            .flatten()
            .zip(self.election)
            .is_some_and(|(last, election)| now - last > election)
        {
            self.add(Moment::Comeback, from, to);
        }
    }

    /// An append has succeeded at this node.
    pub(crate) fn see_success(&mut self, node: NodeId) {
        let leader = self.subject.as_ref().filter(|it| it.1 == Moment::Acknowledgement);
        // A follower may have told the client, but it is the leader that has something to forget.
        let leader = leader.map_or(node, |it| it.0);
        match std::mem::replace(&mut self.has_served, true) {
            true => self.add(Moment::Service, leader, leader),
            false => self.add(Moment::FirstSuccess, leader, leader),
        }
    }
}
