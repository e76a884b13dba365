//! A node's state, and the dispatch of its inputs.

use super::disk_waits::{Deferred, Disk};
use super::leader::Leadership;
use super::log::Log;
use super::membership::{Membership, Memberships};
use super::message::{Body, Message};
use super::wal_record::{Record, Recovered};
use super::{defects, invariants};
use crate::Random;
use crate::codec::Encode as _;
use crate::common::durable_acks::coalesce;
use crate::common::snapshots::Snapshots;
use crate::config::{Config, NodeId};
use crate::described::Described;
use crate::facts::Facts;
use crate::invariant::Invariant;
use crate::protocol::{
    self, Administration, Effect, Input, OnDisk, Protocol, RecoverError, RequestId, Status, WriteId,
};
use crate::snapshot_transfer::Arriving;
use crate::trace::{self, Tracer};

use std::collections::BTreeSet;

pub(super) type Effects = Vec<Effect<Message>>;

/// A node of a Raft cluster. See the module for the map.
#[derive(Debug)]
pub struct Raft {
    pub(super) config: Config,
    pub(super) random: Random,

    // Persistent state (paper figure 2), as it is in memory; `disk` knows how much of it is durable.
    pub(super) term: u64,
    pub(super) voted_for: Option<NodeId>,
    pub(super) log: Log,
    pub(super) snapshots: Snapshots,
    pub(super) disk: Disk,
    /// The term or the vote has changed since it was last written.
    pub(super) state_unsaved: bool,

    // Volatile state.
    /// The membership, according to the log and the snapshot.
    pub(super) members: Memberships,
    pub(super) role: Role,
    /// The leader of this term, once it has been heard.
    pub(super) leader: Option<NodeId>,
    pub(super) commit: u64,
    pub(super) applied: u64,
    /// By how many entries the next snapshot is delayed. It differs between nodes, so that not all disks are busy at once.
    pub(super) snapshot_delay: u64,
    /// The snapshot that the leader of this term is sending.
    pub(super) arriving: Arriving,
    /// Ticks since the leader was last heard or the election timer was reset.
    pub(super) election_elapsed: u32,
    /// The current randomized election timeout, in ticks.
    pub(super) election_timeout: u32,
    /// With lease reads: for how many more ticks it refuses to vote.
    pub(super) lockout_ticks: u32,
}

/// The node's role in its term.
#[derive(Debug)]
pub(super) enum Role {
    Follower,
    /// Asks whether it could win, before it disturbs anyone (thesis 9.6).
    PreCandidate {
        supporters: BTreeSet<NodeId>,
    },
    Candidate {
        voters: BTreeSet<NodeId>,
    },
    Leader(Box<Leadership>),
}

impl Protocol for Raft {
    const NAME: &'static str = "raft";
    const FACTS: Facts = Facts {
        has_leases: true,
        is_administered: true,
        defects: defects::DEFECTS,
        lease_defects: defects::LEASE_DEFECTS,
        ..Facts::one_log("our own Raft: pre-vote, read index, client sessions, write-ahead log")
    };
    type Message = Message;

    fn recover(
        config: Config,
        mut disk: OnDisk<'_>,
        random: Random,
        effects: &mut Effects,
    ) -> Result<Self, RecoverError> {
        let recovered = Recovered::from_disk(&mut disk, &config)?;
        let (snapshot, state) = recovered.snapshot.unzip();
        let snapshots = Snapshots::new(snapshot.map(|snapshot| (snapshot.last.index, snapshot.bytes)));
        // Which entries are committed is not kept, but for those in the snapshot: the next leader reports it.
        let applied = snapshots.index();
        effects.extend(state.map(|state| Effect::Restore {
            index: applied,
            state,
        }));
        let mut raft = Raft {
            config,
            random,
            term: recovered.term,
            voted_for: recovered.voted_for,
            disk: Disk::recovered(&disk, recovered.log.last().index),
            log: recovered.log,
            snapshots,
            state_unsaved: false,
            members: recovered.members,
            role: Role::Follower,
            leader: None,
            commit: applied,
            applied,
            snapshot_delay: 0,
            arriving: Arriving::default(),
            election_elapsed: 0,
            election_timeout: 0,
            lockout_ticks: 0,
        };
        raft.reset_election_timer();
        raft.begin_vote_lockout();
        Ok(raft)
    }

    fn step(&mut self, input: Input<Message>, effects: &mut Effects) {
        match input {
            Input::Tick => self.tick(effects),
            Input::Receive { from, message } => self.receive(from, message, effects),
            Input::Propose(proposals) => self.propose(proposals, effects),
            Input::Read(queries) => {
                self.read(queries.into_iter().map(|query| query.request).collect(), effects)
            }
            Input::Administer { request, what } => self.administer(request, what, effects),
            Input::Persisted(write) => self.persisted(write, effects),
            Input::SnapshotTaken { index, state } => self.snapshot_taken(index, &state, effects),
        }
        self.save_state(effects);
    }

    fn status(&self) -> Status {
        Status {
            role: match self.role {
                Role::Follower if !self.members.current().is_voter(self.config.me) => protocol::Role::Learner,
                Role::Follower => protocol::Role::Follower,
                Role::PreCandidate { .. } | Role::Candidate { .. } => protocol::Role::Candidate,
                Role::Leader(_) => protocol::Role::Leader,
            },
            term: self.term,
            leader: self.leader,
            commit: self.commit,
            applied: self.applied,
            last_index: self.log.last().index,
            snapshot_index: self.snapshots.index(),
        }
    }

    fn members(&self) -> Vec<NodeId> {
        self.members.current().voters().into_iter().collect()
    }

    fn kind_of_message(message: &Message) -> Option<&'static str> {
        message.body.coded_variant()
    }

    fn tracer(config: &Config) -> Option<Result<Tracer<Self>, trace::Error>> {
        Some(Ok(super::trace::tracer(config)))
    }

    fn describe(message: &Message) -> Vec<Described> {
        vec![super::describe::message(message)]
    }

    fn invariants() -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all()
    }
}

impl Raft {
    /// The log, durable or not.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// The candidate that it voted for in its term.
    pub fn voted_for(&self) -> Option<NodeId> {
        self.voted_for
    }

    /// The membership as far as this node knows, which may be joint.
    pub fn membership(&self) -> &Membership {
        self.members.current()
    }

    /// The index of that membership's entry; 0 for the initial members.
    pub fn membership_index(&self) -> u64 {
        self.members.current_index()
    }

    fn administer(&mut self, request: RequestId, what: Administration, effects: &mut Effects) {
        match what {
            Administration::AddMember(node) => self.add_member(node, request, effects),
            Administration::RemoveMember(node) => self.remove_member(node, request, effects),
            Administration::Transfer { to } => self.begin_handover(to, request, effects),
            Administration::Snapshot => self.snapshots.request(request, self.applied, (), effects),
        }
    }

    fn tick(&mut self, effects: &mut Effects) {
        self.election_elapsed = self.election_elapsed.saturating_add(1);
        self.lockout_ticks = self.lockout_ticks.saturating_sub(1);
        match self.role {
            Role::Leader(_) => self.tick_leader(effects),
            _ if self.election_elapsed < self.election_timeout => {}
            _ if self.may_campaign() => self.begin_pre_vote(effects),
            Role::Follower => {}
            // A learner that stood because it was asked does not try again by itself.
            Role::PreCandidate { .. } | Role::Candidate { .. } => self.become_follower(effects),
        }
    }

    /// What the term of a message means (paper 5.1).
    fn receive(&mut self, from: NodeId, message: Message, effects: &mut Effects) {
        // Any sender is answered: it may have a vote by an entry that has not arrived here yet (paper section 6).
        if from == self.config.me {
            return;
        }
        let Message { term, body } = message;
        let unwanted = matches!(
            body,
            Body::PreVote { .. } | Body::RequestVote { handover: false, .. }
        );
        if unwanted && self.has_live_leader() {
            self.decline(from, &body, effects);
            return;
        }
        if term < self.term {
            self.answer_stale(from, &body, effects);
            return;
        }
        if term > self.term {
            if matches!(body, Body::RequestVote { handover: true, .. }) {
                self.conclude_handover(from, effects);
            }
            // A node that sees a higher term moves to it (paper 5.1).
            self.enter_term(term, effects);
        }
        self.take(from, body, effects);
    }

    /// Takes a message of this node's own term.
    fn take(&mut self, from: NodeId, body: Body, effects: &mut Effects) {
        match body {
            Body::PreVote { last } => self.answer_pre_vote(from, last, effects),
            Body::PreVoteReply { granted } => self.count_pre_vote(from, granted, effects),
            Body::RequestVote { last, .. } => self.answer_vote(from, last, effects),
            Body::Vote { granted } => self.count_vote(from, granted, effects),
            Body::Append {
                previous,
                entries,
                commit,
            } => {
                self.follow(from, effects);
                self.accept_entries(from, previous, entries, commit, effects);
            }
            Body::Heartbeat { round, commit } => {
                self.follow(from, effects);
                self.accept_heartbeat(from, round, commit, effects);
            }
            Body::Appended { matched } => self.peer_appended(from, matched, effects),
            Body::Conflict { previous, hint } => self.peer_conflicts(from, previous, hint, effects),
            Body::HeartbeatReply { round } => self.peer_answered_round(from, round, effects),
            Body::Chunk(chunk) => {
                self.follow(from, effects);
                self.accept_chunk(from, chunk, effects);
            }
            Body::ChunkWanted { index, offset } => self.peer_wants_chunk(from, index, offset, effects),
            Body::TimeoutNow => self.campaign_now(from, effects),
        }
    }

    /// Answers a message of an earlier term, so that a leader or candidate left behind learns of this one
    /// (paper 5.1). Answers are not answered.
    fn answer_stale(&mut self, from: NodeId, body: &Body, effects: &mut Effects) {
        match body {
            Body::PreVote { .. } | Body::RequestVote { .. } => self.decline(from, body, effects),
            Body::Append { .. } | Body::Heartbeat { .. } | Body::Chunk(_) => {
                self.send_when_durable(from, Body::HeartbeatReply { round: 0 }, effects);
            }
            Body::Vote { granted } | Body::PreVoteReply { granted }
                if self.config.has(&defects::RECYCLED_VOTES) =>
            {
                self.count_vote(from, *granted, effects);
            }
            _ => {}
        }
    }

    /// Moves to a later term, in which this node has not voted and knows no leader.
    pub(super) fn enter_term(&mut self, term: u64, effects: &mut Effects) {
        assert!(term > self.term, "terms only grow: {} to {term}", self.term);
        self.become_follower(effects);
        self.term = term;
        self.voted_for = None;
        self.state_unsaved = true;
        self.disk.writes.forget_promises();
        // Another leader may send another snapshot with the same index.
        self.arriving = Arriving::default();
    }

    /// Writes the term and the vote if they have changed.
    pub(super) fn save_state(&mut self, effects: &mut Effects) {
        if self.state_unsaved {
            self.state_unsaved = false;
            self.disk.persist(&self.state_record(), effects);
        }
    }

    /// The term and the vote, as they are kept.
    pub(super) fn state_record(&self) -> Record {
        let voted_for = self.voted_for;
        let voted_for = self.config.bug(&defects::FORGOTTEN_VOTES, voted_for, || None);
        Record::State {
            term: self.term,
            voted_for,
        }
    }

    /// Sends at once: for messages that promise nothing about this node's state.
    pub(super) fn send(&self, to: NodeId, body: Body, effects: &mut Effects) {
        effects.push(Effect::Send {
            to,
            message: Message {
                term: self.term,
                body,
            },
        });
    }

    /// Sends once all writes so far are durable.
    pub(super) fn send_when_durable(&mut self, to: NodeId, body: Body, effects: &mut Effects) {
        let message = Message {
            term: self.term,
            body,
        };
        self.when_durable(Deferred::Send { to, message }, effects);
    }

    /// Performs the action once all writes so far are durable.
    pub(super) fn when_durable(&mut self, promise: Deferred, effects: &mut Effects) {
        self.save_state(effects);
        if let Some(promise) = self.disk.writes.promise(promise) {
            self.perform(promise, effects);
        }
    }

    fn perform(&mut self, promise: Deferred, effects: &mut Effects) {
        match promise {
            Deferred::Send { to, message } => effects.push(Effect::Send { to, message }),
            Deferred::OwnVote => self.count_vote(self.config.me, true, effects),
        }
    }

    fn persisted(&mut self, write: WriteId, effects: &mut Effects) {
        for promise in coalesce(self.disk.persisted(write), acknowledges) {
            self.perform(promise, effects);
        }
        self.snapshots.persisted(&self.disk.writes, effects);
        // The leader's own copy of an entry counts like any other: when it is durable.
        self.advance_commit(effects);
    }
}

/// If the promise is an acknowledgement: the leader and the last index.
fn acknowledges(promise: &Deferred) -> Option<(NodeId, u64)> {
    match promise {
        Deferred::Send { to, message } => match message.body {
            Body::Appended { matched } => Some((*to, matched)),
            _ => None,
        },
        _ => None,
    }
}
