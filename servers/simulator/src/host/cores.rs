//! The host of a [`Protocol`]: each node is a core with a disk and a store, and its invariants are checked after every step.

use std::collections::BTreeMap;
use std::sync::Arc;

use partita_protocols::store::Store;
use partita_protocols::{
    Command, Config, Defect, Effect, Encode as _, Input, NodeId, Protocol, Random, RequestId, WriteId, defect,
};
use rand::{RngExt, SeedableRng};

use super::core_disk::Disk;
use crate::baseline_conditions::Conditions;
use crate::cluster::{Cluster, Host, Members, Step, Unsynced};
use crate::event::{NodeEvent, Outcome, Request};
use crate::event_queue::{MILLISECOND, Time};
use crate::invariants::{self, Invariant, Observed};
use crate::run_result::Violation;
use crate::schedule::Fault;
use crate::trace::shortened;

/// How long the sync of a lying disk takes.
const LYING_SYNC: Time = 1_500 * MILLISECOND;

/// What cores are configured with.
pub(crate) struct Settings {
    pub(crate) founders: Vec<NodeId>,
    pub(crate) conditions: Conditions,
    pub(crate) snapshot_entries: u64,
    pub(crate) lease_reads: bool,
    pub(crate) defect: Option<&'static Defect>,
}

pub(crate) struct Cores<P: Protocol> {
    settings: Settings,
    random: Random,
    invariants: Vec<Box<dyn Invariant<P>>>,
    /// A buffer for the effects of a step, which is reused.
    effects: Vec<Effect<P::Message>>,
}

/// A core while its node is up, and a disk that outlives it.
pub(crate) struct CoreNode<P> {
    config: Config,
    core: Option<P>,
    disk: Disk,
    store: Store,
    /// The last index applied to the store.
    applied: u64,
    reads: BTreeMap<RequestId, Command>,
}

/// A snapshot of the store is ready.
pub(crate) struct Copied {
    index: u64,
    state: Arc<[u8]>,
}

impl<P: Protocol> Cores<P> {
    pub(crate) fn new(settings: Settings, random: Random) -> Self {
        Cores {
            settings,
            random,
            invariants: invariants::of(),
            effects: Vec::new(),
        }
    }
}

impl<P: Protocol> Host for Cores<P> {
    type Node = CoreNode<P>;
    type Message = P::Message;
    type Event = Copied;

    const RECOVERS_LOST_DISKS: bool = P::FACTS.recovers_lost_disks;

    fn node(&self, me: NodeId, joins: bool) -> Option<CoreNode<P>> {
        let (settings, conditions) = (&self.settings, &self.settings.conditions);
        let peers = settings.founders.iter().copied().filter(|&node| node != me);
        let mut config =
            Config::new(me, peers, conditions.heartbeat_ticks, conditions.election_ticks).ok()?;
        config.snapshot_entries = settings.snapshot_entries;
        config.lease_reads = settings.lease_reads;
        config.window = conditions.window;
        let config = config.with_defect(settings.defect);
        Some(CoreNode {
            core: None,
            disk: Disk::new(config.defect == Some(&defect::UNSYNCED_ACKS)),
            store: Store::with_defect(config.defect),
            applied: 0,
            reads: BTreeMap::new(),
            config: if joins { config.joining() } else { config },
        })
    }

    fn members(node: &CoreNode<P>) -> Members {
        Members {
            voters: node.core.as_ref().map(Protocol::members).unwrap_or_default(),
            learners: Vec::new(),
        }
    }

    fn allows(&self, fault: &Fault) -> bool {
        !matches!(
            fault,
            Fault::Echo(_)
                | Fault::Stop(_)
                | Fault::AddLearner(_)
                | Fault::Demote(_)
                | Fault::ChangeMembers { .. }
                | Fault::Action { .. }
                | Fault::FailurePoint { .. }
                | Fault::RepeatRequest(_)
                | Fault::ReorderRare(_)
        )
    }

    fn start(cluster: &mut Cluster<Self>, id: NodeId) -> Result<(), Violation> {
        let Some(node) = cluster.nodes.get_mut(&id).map(|it| &mut it.hosted) else {
            return Ok(());
        };
        cluster.counts.torn_writes += u64::from(node.disk.repair());
        node.store = Store::with_defect(node.config.defect);
        node.applied = 0;
        let mut effects = std::mem::take(&mut cluster.host.effects);
        let random = Random::from_rng(&mut cluster.host.random);
        let core = P::recover(node.config.clone(), node.disk.contents(), random, &mut effects);
        node.core = Some(core.map_err(|error| Violation::new("recovery", Some(id), error.to_string()))?);
        cluster.finish_step(id, effects)
    }

    fn step(cluster: &mut Cluster<Self>, id: NodeId, step: Step<Self>) -> Result<(), Violation> {
        let Some(node) = cluster.nodes.get_mut(&id) else {
            return Ok(());
        };
        let Some(core) = &mut node.hosted.core else {
            return Ok(());
        };
        let input = match step {
            Step::Tick => Input::Tick,
            Step::Receive { from, message } => Input::Receive { from, message },
            Step::Stored(last) => Input::Persisted(last),
            Step::Request(Request::Apply(proposal)) => Input::Propose(vec![proposal]),
            Step::Request(Request::Read(query)) => {
                node.hosted.reads.insert(query.request, query.command.clone());
                Input::Read(vec![query])
            }
            Step::Request(Request::Administer { request, what }) => Input::Administer { request, what },
            Step::Request(Request::OfHost { .. }) => return Ok(()),
            Step::Own(Copied { index, state }) => Input::SnapshotTaken { index, state },
        };
        cluster.counts.steps += 1;
        let mut effects = std::mem::take(&mut cluster.host.effects);
        let ticks = matches!(input, Input::Tick);
        cluster.fingerprint.input(id, &input);
        core.step(input, &mut effects);
        if ticks && effects.is_empty() && node.status == Some(core.status()) {
            // Most ticks. Nothing that an invariant looks at has changed.
            cluster.host.effects = effects;
            return Ok(());
        }
        let installs = |effect: &&Effect<_>| matches!(effect, Effect::Restore { .. });
        cluster.counts.installed += effects.iter().filter(installs).count() as u64;
        cluster.finish_step(id, effects)
    }

    fn end_write(cluster: &mut Cluster<Self>, id: NodeId, last: WriteId) {
        let Some(node) = cluster.nodes.get_mut(&id) else {
            return;
        };
        node.hosted.disk.end_sync(last);
        if node.vote_unsynced && node.votes() && node.hosted.disk.is_synced() {
            node.vote_unsynced = false;
        }
        if !node.hosted.disk.lies() {
            cluster.claim(id, last);
        }
        cluster.sync(id);
    }

    fn crash(cluster: &mut Cluster<Self>, id: NodeId, unsynced: Unsynced) -> usize {
        let Some(node) = cluster.nodes.get_mut(&id).map(|it| &mut it.hosted) else {
            return 0;
        };
        node.core = None;
        node.reads.clear();
        match unsynced {
            Unsynced::Kept => node.disk.keep_all(),
            Unsynced::MayBeLost => node.disk.crash(&mut cluster.disk_random),
            Unsynced::Torn => node.disk.tear(&mut cluster.disk_random),
        }
    }

    fn replace_disk(node: &mut CoreNode<P>) {
        node.disk = Disk::new(node.disk.lies());
    }
}

impl<P: Protocol> Cluster<Cores<P>> {
    /// Checks the invariants after a step, and carries out its effects.
    fn finish_step(&mut self, id: NodeId, mut effects: Vec<Effect<P::Message>>) -> Result<(), Violation> {
        let Some(status) = self.core(id).map(Protocol::status) else {
            return Ok(());
        };
        self.observe(id, status);
        if let Some(core) = self.nodes.get(&id).and_then(|it| it.hosted.core.as_ref()) {
            let observed = Observed {
                node: id,
                core,
                status,
                effects: &effects,
            };
            invariants::check(&mut self.host.invariants, &observed)?;
        }
        for effect in effects.drain(..) {
            self.fingerprint.effect(&effect);
            if self.recorder.is_on() {
                self.recorder.effect(self.now, id, &effect);
            }
            self.apply(id, effect)?;
        }
        self.host.effects = effects;
        self.sync(id);
        Ok(())
    }

    fn core(&self, id: NodeId) -> Option<&P> {
        self.nodes.get(&id)?.hosted.core.as_ref()
    }

    fn apply(&mut self, id: NodeId, effect: Effect<P::Message>) -> Result<(), Violation> {
        let Some((incarnation, node)) = self.nodes.get_mut(&id).map(|it| (it.incarnation, &mut it.hosted))
        else {
            return Ok(());
        };
        let mut settle = |request, outcome| self.outcomes.push((request, outcome));
        match effect {
            Effect::Persist { write, record } => {
                node.disk.append(write, record);
                if node.disk.lies() {
                    self.claim(id, write);
                }
            }
            Effect::Compact {
                write,
                snapshot,
                records,
            } => {
                self.counts.snapshots += 1;
                node.disk.compact(write, snapshot, records);
                if node.disk.lies() {
                    self.claim(id, write);
                }
            }
            Effect::TakeSnapshot => {
                let delay = self.disk_random.random_range(0..20 * MILLISECOND);
                let event = Copied {
                    index: node.applied,
                    state: node.store.snapshot().to_bytes().into(),
                };
                self.events.at(delay, id, NodeEvent::Own { incarnation, event });
            }
            Effect::Restore { index, state } => {
                self.counts.restored += 1;
                node.applied = index;
                node.store
                    .restore(&state)
                    .map_err(|error| decoding(id, index, &error))?;
            }
            Effect::Send { to, message } => {
                (self.recorder).note_kind(self.messages + 1, || P::kind_of_message(&message));
                self.send(id, to, message, false, describe::<P>);
            }
            Effect::Apply {
                command,
                request,
                index,
            } => {
                if index != node.applied + 1 {
                    let what = format!("index {index} was applied right after index {}", node.applied);
                    return Err(Violation::new("order of application", Some(id), what));
                }
                node.applied = index;
                let Some(command) = command else { return Ok(()) };
                let answer = node
                    .store
                    .apply_bytes(&command)
                    .map_err(|error| decoding(id, index, &error))?;
                if let Some(request) = request {
                    settle(request, Outcome::Answer(answer));
                }
            }
            Effect::ReadReady(request) => {
                if let Some(command) = node.reads.remove(&request) {
                    let answer = node
                        .store
                        .query_bytes(&command)
                        .map_err(|error| decoding(id, node.applied, &error))?;
                    settle(request, Outcome::Answer(answer));
                }
            }
            Effect::Refuse { request, leader } => {
                node.reads.remove(&request);
                settle(request, Outcome::Refused(leader));
            }
            Effect::Unknown(request) => {
                node.reads.remove(&request);
                settle(request, Outcome::Unknown);
            }
            Effect::Done(request) => settle(request, Outcome::Done),
            Effect::Reject { request, .. } => settle(request, Outcome::Rejected),
        }
        Ok(())
    }

    /// Begins a sync, if one is needed and none is under way.
    fn sync(&mut self, id: NodeId) {
        let Some(disk) = self.nodes.get_mut(&id).map(|it| &mut it.hosted.disk) else {
            return;
        };
        let lasts = disk.lies().then_some(LYING_SYNC);
        if let Some(last) = disk.begin_sync() {
            self.store(id, last, lasts);
        }
    }
}

fn describe<P: Protocol>(message: &P::Message) -> String {
    let parts = Vec::from_iter(P::describe(message).iter().map(ToString::to_string));
    shortened(if parts.is_empty() {
        format!("{message:?}")
    } else {
        parts.join("; ")
    })
}

fn decoding(node: NodeId, index: u64, error: &dyn std::fmt::Display) -> Violation {
    let what = format!("the command at index {index} is not understood: {error}");
    Violation::new("decoding", Some(node), what)
}
