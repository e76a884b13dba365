//! The simulated cluster: its nodes and network, and what faults can do to them. [`node_step`] handles the events of nodes.

mod clock;
mod disk;
mod network;
mod node;
mod node_step;

use std::collections::BTreeMap;

use partita_protocols::store::Store;
use partita_protocols::{Config, Effect, Input, NodeId, Protocol, Random, RequestId, Role};
use rand::{RngExt, SeedableRng};

use self::disk::Disk;
use self::network::Network;
pub(crate) use self::node::{AtSync, Node};
use crate::baseline_conditions::Unreliability;
use crate::event::{Event, NodeEvent, Outcome};
use crate::event_queue::{MILLISECOND, Queue, Time};
use crate::fingerprint::Fingerprint;
use crate::invariants::{self, Invariant};
use crate::random_faults::{GuidedFaults, speed_percent};
use crate::run_result::{Counts, Violation};
use crate::trace::{EventKind, Recorder};

/// All nodes, and the network between them.
pub(crate) struct Cluster<P: Protocol> {
    pub(crate) nodes: BTreeMap<NodeId, Node<P>>,
    pub(crate) now: Time,
    pub(crate) events: Queue<Event<P::Message>>,
    /// The requests that have ended at their nodes and are not answered yet.
    pub(crate) outcomes: Vec<(RequestId, Outcome)>,
    pub(crate) network: Network,
    pub(crate) disk_random: Random,
    node_random: Random,
    clock_random: Random,
    clock_drift_percent: u32,
    pub(crate) invariants: Vec<Box<dyn Invariant<P>>>,
    /// Draws faults after steps in a guided run, until the faults are healed.
    pub(crate) guided_faults: Option<GuidedFaults>,
    pub(crate) counts: Counts,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) recorder: Recorder,
    /// How many messages were sent.
    pub(crate) messages: u64,
    pub(crate) last_leadership: u64,
    /// Whether any node has committed anything.
    pub(crate) has_committed: bool,
    /// A buffer for the effects of a step, which is reused.
    pub(crate) effects: Vec<Effect<P::Message>>,
}

impl<P: Protocol> Cluster<P> {
    /// A cluster without nodes. `stream` gives the random streams of the run, by number.
    pub(crate) fn new(
        stream: impl Fn(u64) -> Random,
        unreliability: Unreliability,
        clock_drift_percent: u32,
    ) -> Self {
        Cluster {
            nodes: BTreeMap::new(),
            now: 0,
            events: Queue::default(),
            outcomes: Vec::new(),
            network: Network::new(stream(1), unreliability),
            disk_random: stream(2),
            node_random: stream(3),
            clock_random: stream(8),
            clock_drift_percent,
            invariants: invariants::of(),
            guided_faults: None,
            counts: Counts::default(),
            fingerprint: Fingerprint::default(),
            recorder: Recorder::default(),
            messages: 0,
            last_leadership: 0,
            has_committed: false,
            effects: Vec::new(),
        }
    }

    /// Adds a node with an empty disk, without starting it.
    pub(crate) fn insert(&mut self, config: Config) {
        let speed = speed_percent(&mut self.clock_random, self.clock_drift_percent);
        self.nodes.insert(config.me, Node::new(config, speed));
    }

    /// Every node there is, up or down.
    pub(crate) fn names(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    /// The members, according to this node.
    pub(crate) fn members(&self, id: NodeId) -> Vec<NodeId> {
        let core = self.nodes.get(&id).and_then(|node| node.core.as_ref());
        core.map(Protocol::members).unwrap_or_default()
    }

    /// The leader with the highest term.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let leading = self
            .nodes
            .iter()
            .filter_map(|(&id, node)| Some((node.core.as_ref()?.status(), id)));
        let leading = leading.filter(|(status, _)| status.role == Role::Leader);
        leading.max_by_key(|(status, _)| status.term).map(|(_, id)| id)
    }

    /// All running nodes that consider themselves leaders.
    pub(crate) fn leaders(&self) -> Vec<NodeId> {
        let leads =
            |node: &Node<P>| node.core.is_some() && node.status.is_some_and(|it| it.role == Role::Leader);
        let leading = self.nodes.iter().filter(|(_, node)| leads(node));
        leading.map(|(&id, _)| id).collect()
    }

    /// Starts a node from its disk, if it is down.
    pub(crate) fn start(&mut self, id: NodeId) -> Result<(), Violation> {
        let down = |node: &&mut Node<P>| node.core.is_none() && !node.disk.rotten;
        let Some(node) = self.nodes.get_mut(&id).filter(down) else {
            return Ok(());
        };
        node.incarnation += 1;
        self.counts.torn_writes += u64::from(node.disk.repair());
        node.store = Store::with_defect(node.config.defect);
        node.applied = 0;
        let mut effects = std::mem::take(&mut self.effects);
        let random = Random::from_rng(&mut self.node_random);
        let core = P::recover(node.config.clone(), node.disk.contents(), random, &mut effects);
        let core = core.map_err(|error| Violation::new("recovery", Some(id), error.to_string()))?;
        self.recorder.note(self.now, Some(id), || EventKind::Started);
        node.core = Some(core);
        node.status = None;
        node.clock
            .start(self.now, self.clock_random.random_range(0.0..1.0));
        self.schedule_tick(id);
        self.finish_step(id, effects)
    }

    /// Schedules a node's next tick, occasionally late.
    pub(crate) fn schedule_tick(&mut self, id: NodeId) {
        let Some(node) = self.nodes.get(&id) else {
            return;
        };
        let late = if self.clock_random.random_bool(0.02) {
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
            && node.core.is_some()
            && node.clock.take(self.now)
        {
            self.step(id, Input::Tick)?;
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
        let runs = |node: &&mut Node<P>| node.core.is_some() && node.backlog.is_none();
        let Some(node) = self.nodes.get_mut(&id).filter(runs) else {
            return Ok(false);
        };
        self.counts.clock_jumps += 1;
        let by_us = by_ms.unsigned_abs() * MILLISECOND;
        if by_ms < 0 {
            node.clock.stand_still(by_us);
            return Ok(true);
        }
        for _ in 0..node.clock.ticks_in(by_us) {
            self.step(id, Input::Tick)?;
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
            node.disk.slow = slow;
            self.counts.slow_disks += u64::from(slow);
        }
    }

    /// A node whose disk is corrupt, or was replaced and holds no durable vote yet.
    pub(crate) fn rotten(&self) -> Option<NodeId> {
        let mut nodes = self.nodes.iter();
        nodes.find(|(_, node)| node.is_rotten()).map(|(&id, _)| id)
    }

    /// Restarts a node with an empty disk, if its disk is corrupt.
    pub(crate) fn replace_disk(&mut self, id: NodeId) -> Result<(), Violation> {
        if let Some(node) = self.nodes.get_mut(&id).filter(|node| node.disk.rotten) {
            node.disk = Disk::new(node.disk.lies());
            node.disk_replaced = true;
            node.vote_unsynced = true;
            self.start(id)?;
        }
        Ok(())
    }

    /// Kills a node and corrupts its disk, so that it can't restart.
    pub(crate) fn rot(&mut self, id: NodeId) {
        self.crash(id);
        if let Some(node) = self.nodes.get_mut(&id) {
            node.disk.rotten = true;
            self.counts.rotten += 1;
        }
    }

    /// Arms a fault for a running node's next sync, or disarms it. Returns whether one is armed now.
    pub(crate) fn at_sync(&mut self, id: NodeId, what: Option<AtSync>) -> bool {
        let Some(node) = self.nodes.get_mut(&id) else {
            return false;
        };
        node.at_sync = what.filter(|_| node.core.is_some());
        node.at_sync.is_some()
    }

    /// Kills a node. Returns false if it was down.
    pub(crate) fn crash(&mut self, id: NodeId) -> bool {
        self.kill(id, Disk::crash)
    }

    /// Kills a node in the middle of a write. Returns false if it was down.
    pub(crate) fn tear(&mut self, id: NodeId) -> bool {
        self.kill(id, Disk::tear)
    }

    fn kill(&mut self, id: NodeId, damage: fn(&mut Disk, &mut Random) -> usize) -> bool {
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.core.is_some()) else {
            return false;
        };
        node.core = None;
        node.backlog = None;
        node.reads.clear();
        node.at_sync = None;
        self.counts.crashes += 1;
        let writes_lost = damage(&mut node.disk, &mut self.disk_random);
        self.counts.records_lost += writes_lost as u64;
        self.recorder
            .note(self.now, Some(id), || EventKind::Crashed { writes_lost });
        true
    }

    /// Pauses a node, like SIGSTOP. Returns false if it was down or paused.
    pub(crate) fn pause(&mut self, id: NodeId) -> bool {
        let runs = |node: &&mut Node<P>| node.core.is_some() && node.backlog.is_none();
        let Some(node) = self.nodes.get_mut(&id).filter(runs) else {
            return false;
        };
        node.backlog = Some(Vec::new());
        self.counts.pauses += 1;
        true
    }

    /// Resumes a paused node, which gets its whole backlog at once.
    pub(crate) fn resume(&mut self, id: NodeId) {
        let backlog = self
            .nodes
            .get_mut(&id)
            .and_then(|node| node.backlog.take())
            .unwrap_or_default();
        backlog.into_iter().for_each(|event| self.events.at(0, id, event));
    }
}
