//! The simulated cluster: its nodes and network, and what faults can do to them. [`node_step`] handles the events of nodes.

mod clock;
mod host;
mod network;
mod node;
mod node_step;

use std::collections::{BTreeMap, BTreeSet};

use partita_protocols::{NodeId, Random, RequestId, Role};
use rand::{RngExt, SeedableRng};

use self::clock::Clock;
pub(crate) use self::host::{Host, Members, Step, Unanswered, Unsynced, number};
use self::network::Network;
pub(crate) use self::node::Node;
use crate::baseline_conditions::Conditions;
use crate::event::{Event, NodeEvent, Outcome};
use crate::event_queue::{MILLISECOND, Queue, Time};
use crate::fingerprint::Fingerprint;
use crate::random_faults::{GuidedFaults, Moments, speed_percent, stream};
use crate::run_result::{Counts, Violation};
use crate::trace::{EventKind, Recorder};

/// All nodes, and the network between them.
pub(crate) struct Cluster<H: Host> {
    pub(crate) host: H,
    pub(crate) nodes: BTreeMap<NodeId, Node<H>>,
    pub(crate) now: Time,
    pub(crate) events: Queue<Event<H::Message, H::Event>>,
    /// The requests that have ended at their nodes and are not answered yet.
    pub(crate) outcomes: Vec<(RequestId, Outcome)>,
    pub(crate) network: Network,
    /// The deliveries that wait for the end of a hold, each with its receiver.
    held_messages: Vec<(NodeId, EventOf<H>)>,
    pub(crate) disk_random: Random,
    clock_random: Random,
    clock_drift_percent: u32,
    seed: u64,
    conditions: Conditions,
    /// What has had a [local draw](Cluster::local_random) at this time, and how often.
    local_draws: (Time, Vec<(Place, u64)>),
    /// Draws faults after steps in a guided run, until the faults are healed.
    pub(crate) guided_faults: Option<GuidedFaults>,
    /// The moments at which a tactic may strike.
    pub(crate) moments: Moments,
    /// When all faults were healed.
    pub(crate) healed_at: Option<Time>,
    /// The nodes that have kept their faults then. What they answer shows no recovery of the others.
    pub(crate) away: Vec<NodeId>,
    /// The latest beginning of a read that a user's host has answered.
    pub(crate) read_at: Time,
    pub(crate) counts: Counts,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) recorder: Recorder,
    /// How many messages were sent.
    pub(crate) messages: u64,
    /// How many writes the nodes have begun.
    pub(crate) writes: u64,
    /// The highest term that has had a leader, and that leader.
    pub(crate) last_leadership: u64,
    pub(crate) last_leader: Option<NodeId>,
    /// The nodes of a user's host that have led or campaigned.
    pub(crate) contenders: BTreeSet<NodeId>,
    /// The nodes for which a change of the members was asked.
    pub(crate) changed_members: BTreeSet<NodeId>,
    /// What the end of a process does to its writes, if no fault decides that.
    pub(crate) at_exit: Unsynced,
    /// Whether a node is killed if it has not shut down when its stop is over.
    pub(crate) may_kill: bool,
    /// Whether any node has committed anything.
    pub(crate) has_committed: bool,
}

type EventOf<H> = NodeEvent<<H as Host>::Message, <H as Host>::Event>;

/// The purpose of a draw, with its node and its peer.
type Place = (Purpose, NodeId, NodeId);

/// What a random draw decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Message,
    Write,
    Start,
    Crash,
}

impl<H: Host> Cluster<H> {
    /// A cluster without nodes.
    pub(crate) fn new(host: H, seed: u64, conditions: Conditions, clock_drift_percent: u32) -> Self {
        Cluster {
            host,
            nodes: BTreeMap::new(),
            now: 0,
            events: Queue::default(),
            outcomes: Vec::new(),
            network: Network::new(stream(seed, 1), conditions.unreliability),
            held_messages: Vec::new(),
            disk_random: stream(seed, 2),
            clock_random: stream(seed, 8),
            clock_drift_percent,
            seed,
            conditions,
            local_draws: Default::default(),
            guided_faults: None,
            moments: Moments::default(),
            healed_at: None,
            away: Vec::new(),
            read_at: 0,
            counts: Counts::default(),
            fingerprint: Fingerprint::default(),
            recorder: Recorder::default(),
            messages: 0,
            writes: 0,
            last_leadership: 0,
            last_leader: None,
            contenders: BTreeSet::new(),
            changed_members: BTreeSet::new(),
            at_exit: Unsynced::Kept,
            may_kill: true,
            has_committed: false,
        }
    }

    /// Random numbers that depend only on the seed, the place and the time, if the conditions ask for that. A run from which a fault or a
    /// request is taken then stays the same wherever that had no effect, so it shrinks in far fewer tries.
    pub(crate) fn local_random(&mut self, purpose: Purpose, node: NodeId, peer: NodeId) -> Option<Random> {
        if !self.conditions.draws_locally {
            return None;
        }
        let (at, draws) = &mut self.local_draws;
        if std::mem::replace(at, self.now) != self.now {
            draws.clear();
        }
        let place = (purpose, node, peer);
        let known = draws.iter().position(|it| it.0 == place);
        let at = known.unwrap_or(draws.len());
        draws.extend(known.is_none().then_some((place, 0)));
        let count = &mut draws[at].1;
        *count += 1;
        let mut key = Fingerprint::default();
        key.numbers(&[self.seed, purpose as u64, self.now, *count]);
        let names = node.as_bytes().iter().chain(peer.as_bytes());
        names.for_each(|&it| key.numbers(&[it.into()]));
        Some(Random::seed_from_u64(key.value()))
    }

    /// Adds a node with an empty disk, without starting it. It founds the cluster, or else `joins` it.
    pub(crate) fn insert(&mut self, id: NodeId, joins: bool) {
        if let Some(hosted) = self.host.node(id, joins) {
            let speed = speed_percent(&mut self.clock_random, self.clock_drift_percent);
            let clock = Clock::new(speed, self.conditions.keeps_time);
            self.nodes.insert(id, Node::new(hosted, clock));
        }
    }

    /// Every node there is, up or down.
    pub(crate) fn names(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    /// The members, according to the leader.
    pub(crate) fn members(&self) -> Members {
        let leader = self.leader().and_then(|id| self.nodes.get(&id));
        leader.map(|it| H::members(&it.hosted)).unwrap_or_default()
    }

    /// The running nodes that consider themselves leaders, each with its term.
    pub(crate) fn leaders(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let statuses = (self.nodes.iter()).filter_map(|(&id, node)| Some((id, node.present_status()?)));
        statuses
            .filter(|(_, status)| status.role == Role::Leader)
            .map(|(id, status)| (id, status.term))
    }

    /// The leader with the highest term.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.leaders().max_by_key(|&(_, term)| term).map(|(id, _)| id)
    }

    /// Starts a node from its disk, if it is down.
    pub(crate) fn start(&mut self, id: NodeId) -> Result<(), Violation> {
        if let Some(random) = self.local_random(Purpose::Start, id, id) {
            self.clock_random = random;
        }
        let down = |node: &&mut Node<H>| !node.is_up && !node.has_corrupt_disk;
        let Some(node) = self.nodes.get_mut(&id).filter(down) else {
            return Ok(());
        };
        (node.incarnation, node.has_shown_life) = (node.incarnation + 1, false);
        (node.is_up, node.is_stopped, node.status) = (true, false, None);
        self.recorder.note(self.now, Some(id), || EventKind::Started);
        node.clock
            .start(self.now, self.clock_random.random_range(0.0..1.0));
        self.schedule_tick(id);
        H::start(self, id)
    }

    /// Asks a running node to shut down. Returns false if it is down or paused.
    pub(crate) fn stop(&mut self, id: NodeId) -> bool {
        let Some(node) = self.nodes.get_mut(&id).filter(|it| it.runs() && !it.is_stopped) else {
            return false;
        };
        node.is_stopped = true;
        H::stop(self, id);
        true
    }

    /// Starts a node that is down or was asked to stop. One that has not shut down yet is killed first, or else starts after its exit.
    pub(crate) fn restart(&mut self, id: NodeId) -> Result<(), Violation> {
        if let Some(node) = self.nodes.get_mut(&id).filter(|it| it.is_stopped) {
            node.is_stopped = false;
            if self.may_kill {
                self.end(id, self.at_exit);
            }
        }
        self.start(id)
    }

    /// Schedules a node's next tick, occasionally late.
    pub(crate) fn schedule_tick(&mut self, id: NodeId) {
        let Some(node) = self.nodes.get(&id) else {
            return;
        };
        let late = if !self.conditions.draws_locally && self.clock_random.random_bool(0.02) {
            self.clock_random.random_range(0..30 * MILLISECOND)
        } else {
            0
        };
        // A clock that stands still is polled anyway, because it may be resumed early.
        let due = node.clock.due().saturating_sub(self.now);
        let delay = due.min(node.clock.tick_us()) + late;
        let incarnation = node.incarnation;
        self.events.at(delay, id, NodeEvent::Tick { incarnation });
    }

    /// Gives a node the ticks that are due.
    pub(crate) fn catch_up(&mut self, id: NodeId) -> Result<(), Violation> {
        while let Some(node) = self.nodes.get_mut(&id)
            && node.is_up
            && node.clock.take(self.now)
        {
            H::step(self, id, Step::Tick)?;
        }
        Ok(())
    }

    /// Sets the speed of a node's clock; `None` restores the original one.
    pub(crate) fn set_clock(&mut self, id: NodeId, percent: Option<u32>) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.clock.set_speed(percent);
            self.counts.clocks += u64::from(percent.is_some());
        }
    }

    /// Makes a node's clock jump. Returns false if the node is down or paused.
    pub(crate) fn jump_clock(&mut self, id: NodeId, by_ms: i64) -> Result<bool, Violation> {
        let Some(node) = self.nodes.get_mut(&id).filter(|it| it.runs()) else {
            return Ok(false);
        };
        self.counts.clock_jumps += 1;
        let by_us = by_ms.unsigned_abs() * MILLISECOND;
        if by_ms < 0 {
            node.clock.stand_still(by_us);
            return Ok(true);
        }
        for _ in 0..node.clock.ticks_in(by_us) {
            H::step(self, id, Step::Tick)?;
        }
        Ok(true)
    }

    /// Resumes all clocks that stand still after a jump back.
    pub(crate) fn resume_clocks(&mut self) {
        for node in self.nodes.values_mut() {
            node.clock.resume(self.now);
        }
    }

    /// Makes a node's syncs slow, or normal again.
    pub(crate) fn set_slow(&mut self, id: NodeId, slow: bool) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.has_slow_disk = slow;
            self.counts.slow_disks += u64::from(slow);
        }
    }

    /// Keeps a node's writes from ending, or lets them end.
    pub(crate) fn set_stuck(&mut self, id: NodeId, is_stuck: bool) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        let waiting = std::mem::replace(&mut node.stuck_syncs, is_stuck.then(Vec::new));
        waiting
            .into_iter()
            .flatten()
            .for_each(|event| self.events.at(0, id, event));
    }

    /// A node that has begun to shut down, and has not ended yet.
    pub(crate) fn stopping(&self) -> Option<NodeId> {
        self.nodes
            .iter()
            .find(|it| H::is_stopping(&it.1.hosted))
            .map(|it| *it.0)
    }

    /// A node whose disk is corrupt, or was replaced and holds no durable vote yet.
    pub(crate) fn rotten(&self) -> Option<NodeId> {
        let mut nodes = self.nodes.iter();
        nodes.find(|(_, node)| node.is_rotten()).map(|(&id, _)| id)
    }

    /// Restarts a node with an empty disk, if its disk is corrupt.
    pub(crate) fn replace_disk(&mut self, id: NodeId) -> Result<(), Violation> {
        if let Some(node) = self.nodes.get_mut(&id).filter(|node| node.has_corrupt_disk) {
            H::replace_disk(&mut node.hosted);
            (node.has_corrupt_disk, node.has_slow_disk) = (false, false);
            node.disk_replaced = true;
            node.vote_unsynced = true;
            self.start(id)?;
        }
        Ok(())
    }

    /// Kills a node and corrupts its disk, so that it can't restart.
    pub(crate) fn rot(&mut self, id: NodeId) {
        self.end(id, Unsynced::MayBeLost);
        if let Some(node) = self.nodes.get_mut(&id) {
            node.has_corrupt_disk = true;
            self.counts.rotten += 1;
        }
    }

    /// Arms a fault for a running node's next sync, or disarms it. Returns whether one is armed now.
    pub(crate) fn at_sync(&mut self, id: NodeId, what: Option<Unsynced>) -> bool {
        let Some(node) = self.nodes.get_mut(&id) else {
            return false;
        };
        node.at_sync = what.filter(|_| node.is_up);
        node.at_sync.is_some()
    }

    /// Ends a node at once. Returns false if it was down.
    pub(crate) fn end(&mut self, id: NodeId, unsynced: Unsynced) -> bool {
        if !self.nodes.get(&id).is_some_and(|node| node.is_up) {
            return false;
        }
        let writes_lost = H::crash(self, id, unsynced);
        if let Some(node) = self.nodes.get_mut(&id) {
            (node.is_up, node.backlog, node.at_sync) = (false, None, None);
        }
        self.counts.crashes += 1;
        self.counts.records_lost += writes_lost as u64;
        self.recorder
            .note(self.now, Some(id), || EventKind::Crashed { writes_lost });
        true
    }

    /// Pauses a node, like SIGSTOP. Returns false if it was down or paused.
    pub(crate) fn pause(&mut self, id: NodeId) -> bool {
        let Some(node) = self.nodes.get_mut(&id).filter(|it| it.runs()) else {
            return false;
        };
        node.backlog = Some(Vec::new());
        self.counts.pauses += 1;
        true
    }

    /// Resumes a paused node, which gets its whole backlog at once.
    pub(crate) fn resume(&mut self, id: NodeId) {
        let Some(node) = self.nodes.get_mut(&id).filter(|it| it.backlog.is_some()) else {
            return;
        };
        if self.conditions.makes_up_pauses {
            node.clock.make_up_pause();
        }
        let backlog = node.backlog.take().unwrap_or_default();
        backlog.into_iter().for_each(|event| self.events.at(0, id, event));
    }
}
