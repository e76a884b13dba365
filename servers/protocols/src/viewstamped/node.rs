//! A node's state, the dispatch of its inputs, and the handling of a message's view.

use std::collections::BTreeMap;

use rand::RngExt;

use super::disk_waits::{Deferred, Disk};
use super::empty_disk_recovery::Unstarted;
use super::log::{Entry, Log};
use super::message::{Body, Message, NewState};
use super::primary::Primary;
use super::reconfiguration::EpochStart;
use super::state_transfer::Fetch;
use super::view::{Group, View};
use super::view_change::ViewChange;
use super::wal_record::{Record, Recovered, Snapshot};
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
    Administration, Effect, Input, OnDisk, Protocol, RecoverError, RequestId, Role, Status, WriteId,
};

pub(super) type Effects = Vec<Effect<Message>>;

/// A node of a cluster that runs Viewstamped Replication. See the module for the map.
#[derive(Debug)]
pub struct Viewstamped {
    pub(super) config: Config,
    pub(super) random: Random,

    // The persistent state, in memory; `disk` tracks how much of it is durable.
    /// The epoch-number and the view-number.
    pub(super) view: View,
    /// The last view in which the status was normal: the paper's v'. The log counts for that view.
    pub(super) normal_view: View,
    pub(super) log: Log,
    pub(super) snapshots: Snapshots<Group>,
    pub(super) disk: Disk,
    /// The view has changed since it was last written.
    pub(super) view_unsaved: bool,
    /// The group of the last epoch whose beginning is known to be committed.
    pub(super) group: Group,
    /// This node's nonce while it waits for a vote, after it found its disk empty in an existing cluster.
    pub(super) nonce: Option<u64>,

    // The volatile state.
    pub(super) state: ReplicaState,
    /// The primary of this view, once it has been heard.
    pub(super) leader: Option<NodeId>,
    pub(super) commit: u64,
    pub(super) applied: u64,
    pub(super) fetch: Option<Fetch>,
    pub(super) beginning: Option<EpochStart>,
    /// The last sender in the epoch of this view. Until this node knows the epoch's group, that may be a member that it
    /// has never heard of.
    pub(super) informant: Option<NodeId>,
    /// The last normal view and op-number of members that have left the epoch of `group` without knowing how it ended.
    pub(super) old_logs: BTreeMap<NodeId, (View, u64)>,
    /// Ticks so far.
    pub(super) now: u64,
    /// Ticks since the primary was last heard or the election timer was reset.
    pub(super) election_elapsed: u32,
    /// The current randomized election timeout, in ticks.
    pub(super) election_timeout: u32,
    /// With lease reads: the tick until which promises from before the restart may hold.
    pub(super) lockout_until: u64,
    /// The view that it would like to move to, as it has timed out.
    pub(super) wanted: Option<View>,
    /// The views that others would like to move to, or have moved to, and when they last said so.
    pub(super) wanted_by: BTreeMap<NodeId, (View, u64)>,
    /// The request for a leadership transfer, and its target.
    pub(super) handing_over: Option<(RequestId, NodeId)>,
}

/// What the node does in its view: the paper's status, and more.
#[derive(Debug)]
pub(super) enum ReplicaState {
    /// Status recovering, with a disk that is empty: takes no part in anything.
    Unstarted(Box<Unstarted>),
    /// Status normal, at a node that is not the primary.
    Backup,
    /// Status normal, at the primary.
    Primary(Box<Primary>),
    /// Status view-change; or transitioning, if the log does not reach into the view's epoch.
    ViewChange(Box<ViewChange>),
}

impl Protocol for Viewstamped {
    const NAME: &'static str = "viewstamped";
    const FACTS: Facts = Facts {
        has_leases: true,
        is_administered: true,
        recovers_lost_disks: true,
        defects: defects::DEFECTS,
        ..Facts::one_log(
            "our own Viewstamped Replication: views by turn, state transfer, epochs, write-ahead log",
        )
    };
    type Message = Message;

    fn recover(
        config: Config,
        mut disk: OnDisk<'_>,
        mut random: Random,
        effects: &mut Effects,
    ) -> Result<Self, RecoverError> {
        let mut recovered = Recovered::from_disk(&mut disk)?;
        if config.has(&defects::FORGOTTEN_VIEW) {
            recovered.view = View::first_of(recovered.view.epoch);
            recovered.normal_view = View::first_of(recovered.normal_view.epoch);
        }
        let first_group = Group {
            epoch: 0,
            members: config.members().to_vec(),
            admitted: Vec::new(),
        };
        let unstarted = Unstarted::new(random.random(), recovered.founded);
        let snapshots = Snapshots::new(recovered.snapshot.map(|(Snapshot { last, state, .. }, bytes)| {
            effects.push(Effect::Restore {
                index: last.op,
                state,
            });
            (last.op, bytes)
        }));
        let commit = snapshots.index();
        let mut node = Viewstamped {
            lockout_until: match config.lease_reads {
                true => u64::from(config.election_ticks),
                false => 0,
            },
            config,
            random,
            view: recovered.view,
            normal_view: recovered.normal_view,
            disk: Disk::recovered(&disk, recovered.log.last().op),
            log: recovered.log,
            snapshots,
            view_unsaved: false,
            group: recovered.group.unwrap_or(first_group),
            nonce: recovered.nonce,
            state: ReplicaState::Unstarted(Box::new(unstarted)),
            leader: None,
            commit,
            applied: commit,
            fetch: None,
            beginning: None,
            informant: None,
            old_logs: BTreeMap::new(),
            now: 0,
            election_elapsed: 0,
            election_timeout: 0,
            wanted: None,
            wanted_by: BTreeMap::new(),
            handing_over: None,
        };
        node.reset_election_timer();
        node.end_waiting(effects);
        if recovered.started || recovered.nonce.is_some() {
            // Of what was committed it only knows what lies before its epoch; and must, as it may be the one
            // that others learn it from.
            node.learn_commit(recovered.epoch_begun_by, effects);
            node.resume(effects);
        } else {
            node.begin_unstarted(effects);
        }
        node.save_view(effects);
        Ok(node)
    }

    fn step(&mut self, input: Input<Message>, effects: &mut Effects) {
        match input {
            Input::Tick => self.tick(effects),
            Input::Receive { from, message } => self.receive(from, message, effects),
            Input::Propose(proposals) => self.propose(proposals, effects),
            Input::Read(queries) => {
                self.read(queries.into_iter().map(|query| query.request).collect(), effects)
            }
            Input::Administer { request, what } => match what {
                Administration::AddMember(node) => self.add_member(request, node, effects),
                Administration::RemoveMember(node) => self.remove_member(request, node, effects),
                Administration::Transfer { to } => self.hand_over(request, to, effects),
                Administration::Snapshot => {
                    self.snapshots
                        .request(request, self.applied, self.group.clone(), effects)
                }
            },
            Input::Persisted(write) => self.persisted(write, effects),
            Input::SnapshotTaken { index, state } => self.snapshot_taken(index, state, effects),
        }
        self.save_view(effects);
    }

    fn status(&self) -> Status {
        Status {
            role: match self.state {
                ReplicaState::Primary(_) => Role::Leader,
                // Whether it may vote is still to be found out.
                ReplicaState::Unstarted(_) => Role::Learner,
                _ if !self.has_vote() => Role::Learner,
                ReplicaState::ViewChange(_) => Role::Candidate,
                _ if self.wanted.is_some() => Role::Candidate,
                _ => Role::Follower,
            },
            term: self.view.shown(),
            leader: self.leader,
            commit: self.commit,
            applied: self.applied,
            last_index: self.log.last().op,
            snapshot_index: self.snapshots.index(),
        }
    }

    fn members(&self) -> Vec<NodeId> {
        self.group.members.clone()
    }

    fn kind_of_message(message: &Message) -> Option<&'static str> {
        message.body.coded_variant()
    }

    fn describe(message: &Message) -> Vec<Described> {
        vec![super::describe::message(message)]
    }

    fn invariants() -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all()
    }
}

impl Viewstamped {
    /// The log, durable or not.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// The view that it is in.
    pub fn view(&self) -> View {
        self.view
    }

    /// The last view in which its status was normal.
    pub fn normal_view(&self) -> View {
        self.normal_view
    }

    /// Continues with what the disk had: it is as if the process had only been paused, since every promise was durable
    /// before it was given.
    ///
    /// But what this node did as the primary was not: it may have given op-numbers to operations that are on
    /// other disks and not on its own. It must not give them again, so it leaves such a view.
    fn resume(&mut self, effects: &mut Effects) {
        self.state = ReplicaState::Backup;
        if self.config.has(&defects::PRIMARY_RESUMES) && self.normal_view == self.view {
            self.take_part_in_view(effects);
        } else if self.has_vote() && self.group.primary(self.view) == Some(self.config.me) {
            self.enter_view(self.view.next(), effects);
        } else if self.normal_view != self.view {
            self.state = ReplicaState::ViewChange(Box::default());
        }
    }

    /// Whether this node is a member of its view's group, and remembers all its promises.
    ///
    /// Not so while it does not know all that was before its epoch: the paper's status transitioning.
    pub(super) fn has_vote(&self) -> bool {
        self.nonce.is_none()
            && self.group.epoch == self.view.epoch
            && self.normal_view.epoch == self.view.epoch
            && self.group.contains(self.config.me)
    }

    fn tick(&mut self, effects: &mut Effects) {
        self.now += 1;
        self.election_elapsed = self.election_elapsed.saturating_add(1);
        match self.state {
            ReplicaState::Unstarted(_) => self.tick_unstarted(effects),
            ReplicaState::Primary(_) => self.tick_primary(effects),
            ReplicaState::Backup | ReplicaState::ViewChange(_) => self.tick_view_change(effects),
        }
        self.tick_fetch(effects);
        self.tick_recovery(effects);
        self.tick_epoch(effects);
    }

    /// Whether a heartbeat is due in this tick.
    pub(super) fn is_heartbeat(&self) -> bool {
        self.now.is_multiple_of(u64::from(self.config.heartbeat_ticks))
    }

    /// What the epoch and the view of a message mean (sections 4 and 7).
    fn receive(&mut self, from: NodeId, message: Message, effects: &mut Effects) {
        if from == self.config.me {
            return;
        }
        let Message { view, body } = message;
        let body = match body {
            Body::Recovery { nonce, waits } => return self.answer_recovery(from, nonce, waits, effects),
            Body::RecoveryResponse { nonce, condition } => {
                return self.handle_condition(from, nonce, condition, effects);
            }
            body => body,
        };
        if let ReplicaState::Unstarted(_) = self.state
            && !self.learn_that_others_started(effects)
        {
            return;
        }
        let view = self.view_of_message(view);
        if view.epoch < self.view.epoch {
            // Discarded, and its sender informed (section 7.1).
            return self.receive_from_old_epoch(from, &body, effects);
        }
        if view.epoch > self.view.epoch {
            self.learn_of_epoch(from, view.epoch, effects);
        }
        if let Body::OldLog { normal_view, op } = body {
            return self.compare_old_log(from, (normal_view, op), effects);
        }
        self.informant = Some(from);
        if view < self.view {
            return self.receive_from_earlier(from, body, effects);
        }
        if view > self.view {
            self.learn_of_view(from, view, &body, effects);
        }
        self.take(from, view, body, effects);
    }

    /// A message shows that there is a later view, or that somebody wants one.
    fn learn_of_view(&mut self, from: NodeId, view: View, body: &Body, effects: &mut Effects) {
        match body {
            Body::StartViewChange { .. } | Body::DoViewChange { .. } => {
                self.consider_joining(from, view, effects);
            }
            // Only nodes whose status is normal say these, so the view has begun, and its log is needed.
            Body::Prepare { .. }
            | Body::Commit { .. }
            | Body::StartView { .. }
            | Body::NewState(NewState { start: Some(_), .. }) => self.move_to(view, effects),
            _ => {}
        }
    }

    /// Takes a message that is not from an earlier view.
    fn take(&mut self, from: NodeId, view: View, body: Body, effects: &mut Effects) {
        match body {
            Body::StartViewChange { wanted } => self.count_start_view_change(from, wanted, effects),
            Body::GetState { commit, outline } => {
                self.send_state(from, view == self.view, commit, &outline, effects);
            }
            Body::GetSnapshot { index, offset } => self.send_chunk(from, index, offset, effects),
            Body::Snapshot(chunk) => self.take_chunk(from, chunk, effects),
            Body::NewState(state) => {
                let start = state.start.filter(|_| view == self.view);
                self.learn_state(from, NewState { start, ..state }, effects);
            }
            Body::StartEpoch { group } => self.learn_of_group(from, &group, effects),
            Body::EpochStarted => self.handle_epoch_started(from, effects),
            // All else is of this view alone.
            _ if view != self.view => {}
            Body::Prepare {
                first,
                entries,
                commit,
            } => self.accept_prepare(from, first, entries, commit, effects),
            Body::Commit { round, op, commit } => self.accept_commit(from, round, op, commit, effects),
            Body::StartView {
                previous,
                entries,
                commit,
            } => self.accept_start_view(from, previous, entries, commit, effects),
            Body::PrepareOk { op } => self.peer_prepared(from, op, effects),
            Body::CommitOk { round, op, nonce } => self.peer_answered(from, round, op, nonce, effects),
            Body::DoViewChange {
                normal_view,
                previous,
                entries,
                commit,
            } => self.count_do_view_change(from, normal_view, previous, entries, commit, effects),
            Body::Recovery { .. } | Body::RecoveryResponse { .. } | Body::OldLog { .. } => {}
        }
    }

    /// A node that is behind may still ask, and wish for a view that is later than this one; the rest is void (section
    /// 4.2: messages of earlier views are dropped).
    fn receive_from_earlier(&mut self, from: NodeId, body: Body, effects: &mut Effects) {
        match body {
            Body::StartViewChange { wanted } => self.count_start_view_change(from, wanted, effects),
            Body::GetState { commit, outline } => {
                self.send_state(from, false, commit, &outline, effects);
            }
            Body::GetSnapshot { index, offset } => self.send_chunk(from, index, offset, effects),
            Body::Snapshot(chunk) => self.take_chunk(from, chunk, effects),
            _ => {}
        }
    }

    /// Restarts the election timer with a random timeout, so that replicas rarely time out together. It never backs
    /// off.
    pub(super) fn reset_election_timer(&mut self) {
        self.election_elapsed = 0;
        let shortest = self.config.election_ticks;
        self.election_timeout = self.random.random_range(shortest..shortest.saturating_mul(2));
    }

    /// Writes the view if it has changed.
    pub(super) fn save_view(&mut self, effects: &mut Effects) {
        if std::mem::take(&mut self.view_unsaved) {
            self.disk.persist(&Record::View(self.view), effects);
        }
    }

    /// Writes that the log of the last normal view continues with these entries at op-number `first`.
    pub(super) fn save_entries(&mut self, first: u64, entries: Vec<Entry>, effects: &mut Effects) {
        let record = Record::Log {
            normal_view: self.normal_view,
            first,
            entries,
        };
        self.disk.persist(&record, effects);
    }

    /// Sends at once: for messages that promise nothing about this node's state.
    pub(super) fn send(&self, to: NodeId, body: Body, effects: &mut Effects) {
        let view = self.view;
        effects.push(Effect::Send {
            to,
            message: Message { view, body },
        });
    }

    /// Sends once all writes so far are durable.
    pub(super) fn send_when_durable(&mut self, to: NodeId, body: Body, effects: &mut Effects) {
        let message = Message {
            view: self.view,
            body,
        };
        self.when_durable(Deferred::Send { to, message }, effects);
    }

    /// Performs the action once all writes so far are durable.
    pub(super) fn when_durable(&mut self, promise: Deferred, effects: &mut Effects) {
        self.save_view(effects);
        if let Some(promise) = self.disk.writes.promise(promise) {
            self.perform(promise, effects);
        }
    }

    fn perform(&mut self, promise: Deferred, effects: &mut Effects) {
        match promise {
            Deferred::Send { to, message } => effects.push(Effect::Send { to, message }),
            Deferred::OwnDoViewChange => self.count_own_do_view_change(effects),
            Deferred::Begin => self.begin_as_primary(effects),
            Deferred::Founded => self.note_founded(effects),
            Deferred::OwnEpochStarted { epoch } => self.note_own_epoch_started(epoch, effects),
        }
    }

    fn persisted(&mut self, write: WriteId, effects: &mut Effects) {
        for promise in coalesce(self.disk.persisted(write), acknowledges) {
            self.perform(promise, effects);
        }
        // The primary's own copy of an operation counts like any other: when it is durable.
        self.advance_commit(effects);
    }

    /// The other members, sorted by name.
    pub(super) fn others(&self) -> Vec<NodeId> {
        let me = self.config.me;
        self.group
            .members
            .iter()
            .copied()
            .filter(|&member| member != me)
            .collect()
    }
}

/// If the promise is an acknowledgement: the primary, its view and the op-number.
fn acknowledges(promise: &Deferred) -> Option<((NodeId, View), u64)> {
    match promise {
        Deferred::Send { to, message } => match message.body {
            Body::PrepareOk { op } => Some(((*to, message.view), op)),
            _ => None,
        },
        _ => None,
    }
}
