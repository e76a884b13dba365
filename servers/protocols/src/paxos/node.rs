//! A node's state, and the dispatch of its inputs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rand::RngExt;

use super::acceptor::{Acceptor, Instance};
use super::ballots::Rounds;
use super::catch_up::Scan;
use super::message::{Body, Message};
use super::output_batching::{Deferred, Outbox};
use super::proposer::Attempt;
use super::read::Inquiry;
use super::wal_record::Recovered;
use super::{defects, invariants};
use crate::Random;
use crate::codec::Encode as _;
use crate::config::{Config, NodeId};
use crate::described::Described;
use crate::durable::Writes;
use crate::facts::{Facts, Serves};
use crate::invariant::Invariant;
use crate::protocol::{
    Administration, Command, Effect, Input, OnDisk, Protocol, RecoverError, RequestId, Role, Status,
};

pub(super) type Effects = Vec<Effect<Message>>;

/// Names an instance: a key of the store.
pub type Key = Arc<str>;

/// How many clients' requests may wait for instances to be decided. More are refused.
pub(super) const WAITING_MAX: usize = 16_384;

/// A node of a Paxos cluster. See the module for the map.
#[derive(Debug)]
pub struct Paxos {
    pub(super) config: Config,
    pub(super) random: Random,
    /// Ticks since the start.
    pub(super) now: u64,

    // The persistent state, in memory; `writes` tracks how much of it is durable.
    pub(super) rounds: Rounds,
    pub(super) acceptor: Acceptor,
    pub(super) decisions: BTreeMap<Key, Command>,
    pub(super) writes: Writes<Deferred>,
    /// How many changes the log holds since it was cut.
    pub(super) log_changes: u64,
    /// How many decisions were known when it was.
    pub(super) in_snapshot: u64,

    // The volatile state.
    /// The last index that was handed out to be applied.
    pub(super) applied: u64,
    /// The instances that this node is bringing to a decision.
    pub(super) attempts: BTreeMap<Key, Attempt>,
    /// The questions that it asks about others.
    pub(super) inquiries: BTreeMap<Key, Vec<Inquiry>>,
    /// The last question's number.
    pub(super) questions: u64,
    /// How many clients' requests wait, over all attempts and inquiries.
    pub(super) waiting: usize,
    /// The timers, by tick.
    pub(super) alarms: BTreeSet<(u64, Alarm)>,
    pub(super) scan: Scan,
    pub(super) outbox: Outbox,
}

/// The subject of a timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Alarm {
    /// An attempt may have to go on.
    Attempt(Key),
    /// A question may have to be asked again.
    Inquiry(Key, u64),
    /// An instance in which something was accepted may still not be decided.
    Unfinished(Key),
}

impl Protocol for Paxos {
    const NAME: &'static str = "paxos";
    const FACTS: Facts = Facts {
        summary: "our own single-decree Paxos, once for each key: registers that are written once; no leader",
        serves: Serves::WriteOnceRegisters,
        has_one_log: false,
        has_one_leader_a_term: false,
        has_leases: false,
        // Its members are fixed, and each of its snapshots is of what the node itself has promised and learnt.
        is_administered: false,
        recovers_lost_disks: false,
        defects: defects::DEFECTS,
        lease_defects: &[],
    };
    type Message = Message;

    fn recover(
        config: Config,
        mut disk: OnDisk<'_>,
        mut random: Random,
        effects: &mut Effects,
    ) -> Result<Self, RecoverError> {
        let recovered = Recovered::from_disk(&mut disk)?;
        let promised = recovered.acceptor.instances.values();
        let highest = promised.map(|its| its.promised.round).max().unwrap_or(0);
        // An answer to a question of an earlier incarnation must not be taken for one to a question of this.
        let questions = u64::from(random.random::<u32>()) << 24;
        let mut paxos = Paxos {
            rounds: Rounds::recovered(recovered.reserved, highest),
            acceptor: recovered.acceptor,
            decisions: recovered.decisions,
            writes: Writes::recovered(&disk),
            log_changes: recovered.changes,
            in_snapshot: recovered.in_snapshot,
            now: 0,
            applied: 0,
            attempts: BTreeMap::new(),
            inquiries: BTreeMap::new(),
            questions,
            waiting: 0,
            alarms: BTreeSet::new(),
            scan: Scan::default(),
            outbox: Outbox::default(),
            config,
            random,
        };
        // The order does not matter: each decision is about another register.
        for value in paxos.decisions.values() {
            paxos.applied += 1;
            effects.push(Effect::Apply {
                index: paxos.applied,
                command: Some(Command::clone(value)),
                request: None,
            });
        }
        let accepted = paxos.acceptor.instances.iter();
        let accepted = accepted.filter(|(_, instance)| instance.accepted.is_some());
        let accepted: Vec<Key> = accepted.map(|(key, _)| Key::clone(key)).collect();
        accepted.iter().for_each(|key| paxos.finish_later(key));
        paxos.schedule_scan();
        Ok(paxos)
    }

    fn step(&mut self, input: Input<Message>, effects: &mut Effects) {
        match input {
            Input::Tick => self.tick(effects),
            Input::Receive { from, message } => self.receive(from, message, effects),
            Input::Propose(proposals) => {
                for proposal in proposals {
                    self.propose(proposal, effects);
                }
            }
            Input::Read(queries) => self.read(queries, effects),
            Input::Administer { request, what } => self.administer(request, what, effects),
            Input::Persisted(write) => {
                for promise in self.writes.persisted(write) {
                    self.perform(promise, effects);
                }
            }
            // It is not asked for.
            Input::SnapshotTaken { .. } => {}
        }
        self.flush(effects);
        self.cut_long_log(effects);
    }

    /// There is no leader, and no order between decisions: the indexes count those that this node knows.
    fn status(&self) -> Status {
        let decided = self.decisions.len() as u64;
        Status {
            role: if self.is_member() {
                Role::Follower
            } else {
                Role::Learner
            },
            term: self.rounds.highest,
            leader: None,
            commit: decided,
            applied: decided,
            last_index: decided,
            snapshot_index: self.in_snapshot,
        }
    }

    fn members(&self) -> Vec<NodeId> {
        self.config.members().to_vec()
    }

    fn kind_of_message(message: &Message) -> Option<&'static str> {
        message.0.first()?.coded_variant()
    }

    fn describe(message: &Message) -> Vec<Described> {
        message.0.iter().map(super::describe::body).collect()
    }

    fn invariants() -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all()
    }
}

impl Paxos {
    /// What was decided for this key, as far as this node knows.
    pub fn decision(&self, key: &str) -> Option<&Command> {
        self.decisions.get(key)
    }

    /// What this node, as an acceptor, remembers of the instances that are not decided.
    pub fn instances(&self) -> impl Iterator<Item = (&Key, &Instance)> {
        self.acceptor.instances.iter()
    }

    /// Whether the acceptance would survive a crash of this node.
    pub fn is_durable(&self, instance: &Instance) -> bool {
        self.writes.is_durable(instance.write)
    }

    /// Whether this node has a vote.
    pub(super) fn is_member(&self) -> bool {
        self.config.members().contains(&self.config.me)
    }

    pub(super) fn peers(&self) -> Vec<NodeId> {
        self.config.peers().collect()
    }

    fn tick(&mut self, effects: &mut Effects) {
        self.now += 1;
        while let Some((due, _)) = self.alarms.first()
            && *due <= self.now
            && let Some((due, alarm)) = self.alarms.pop_first()
        {
            match alarm {
                Alarm::Attempt(key) => self.attempt_is_due(&key, due, effects),
                Alarm::Inquiry(key, number) => self.inquiry_is_due(&key, number, effects),
                Alarm::Unfinished(key) => self.finish(&key),
            }
        }
        self.tick_scan();
    }

    fn receive(&mut self, from: NodeId, message: Message, effects: &mut Effects) {
        if from == self.config.me || !self.config.members().contains(&from) {
            return;
        }
        for body in message.0 {
            self.handle(from, body, effects);
        }
    }

    /// Handles a message from a member, which may be this node.
    pub(super) fn handle(&mut self, from: NodeId, body: Body, effects: &mut Effects) {
        match body {
            Body::Prepare { key, ballot } => self.answer_prepare(from, key, ballot),
            Body::Promise {
                key,
                ballot,
                accepted,
            } => self.count_promise(from, &key, ballot, accepted, effects),
            Body::Accept { key, proposal } => self.answer_accept(from, key, proposal),
            Body::Accepted { key, ballot } => self.count_accepted(from, &key, ballot, effects),
            Body::Preempted {
                key,
                ballot,
                promised,
            } => self.is_preempted(from, &key, ballot, promised),
            Body::Decided { key, value } => self.learn(&key, value, effects),
            Body::Inquire { key, number } => self.answer_inquiry(from, key, number),
            Body::Holds {
                key,
                number,
                accepted,
            } => self.count_answer(from, &key, number, accepted, effects),
            Body::Compare {
                after,
                upto,
                count,
                digest,
            } => self.compare(from, after, upto, (count, digest)),
            Body::Differs { upto, decisions } => self.catch_up(from, upto, decisions, effects),
        }
    }

    fn administer(&mut self, request: RequestId, what: Administration, effects: &mut Effects) {
        let why = match what {
            Administration::Snapshot => {
                self.flush(effects);
                self.cut_log(effects);
                self.when_durable(Deferred::Done(request), effects);
                return;
            }
            Administration::AddMember(_) | Administration::RemoveMember(_) => {
                "the members of a cluster of single-decree Paxos are fixed"
            }
            Administration::Transfer { .. } => "this protocol has no leader",
        };
        effects.push(Effect::Reject { request, why });
    }
}
