//! The smallest protocol to start from: one node leads for ever, and the others copy its log. When that node is down,
//! nothing can be done; [`own_raft`](own_raft.rs) elects another.
//!
//! `cargo run --release -p partita-simulator --example fixed_leader` finds nothing wrong with it. With `-- hasty`, messages do
//! not wait for the disk: the example prints the faults that expose this, and what is violated.
#![expect(clippy::print_stdout, reason = "it is there to tell")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use partita_protocols::durable::Writes;
use partita_protocols::{
    Command, Config, Effect, Facts, Input, NodeId, OnDisk, Protocol, Random, RecoverError, RequestId, Role,
    Status, coded,
};
use partita_simulator::{Options, hunt_guided};

/// The bug to try.
pub(crate) static HASTY: AtomicBool = AtomicBool::new(false);

/// Where the leader's disk is damaged, nothing can be done any more, so no progress is asked for.
pub(crate) fn options() -> Options {
    Options {
        calm_operations_min: 0,
        ..Options::default()
    }
}

fn main() {
    HASTY.store(std::env::args().any(|it| it == "hasty"), Ordering::Relaxed);
    match hunt_guided::<FixedLeader>(0..1_000, &options()) {
        Some(failure) => println!("{failure}"),
        None => println!("1000 runs, and nothing wrong"),
    }
}

/// From the leader, and on disk: what follows this place in the log. To the leader: how much of the log the sender has.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Message {
    index: u64,
    commit: u64,
    entries: Vec<Option<Command>>,
}

coded!(Message {
    index,
    commit,
    entries
});

/// A node. The first member leads.
pub(crate) struct FixedLeader {
    config: Config,
    /// A read is an entry, too, without a command. When it is applied, so is all that was before it.
    log: Vec<Option<Command>>,
    commit: u64,
    applied: u64,
    /// How much of the log each node has on its disk, as far as the leader knows.
    held: BTreeMap<NodeId, u64>,
    /// The requests that entries of the leader's log answer.
    asked: BTreeMap<u64, RequestId>,
    /// Messages leave when all that was written before them is on disk.
    writes: Writes<(NodeId, Message)>,
}

type Effects = Vec<Effect<Message>>;

impl FixedLeader {
    fn leads(&self) -> bool {
        self.config.me == self.config.members()[0]
    }

    fn last(&self) -> u64 {
        self.log.len() as u64
    }

    /// What follows this place in the log, or its end.
    fn after(&self, index: u64) -> Message {
        let index = index.min(self.last());
        Message {
            index,
            commit: self.commit,
            entries: self.log[index as usize..].to_vec(),
        }
    }

    fn append(&mut self, entries: Vec<Option<Command>>, effects: &mut Effects) {
        let before = self.last();
        self.log.extend(entries);
        self.writes.persist(&self.after(before), effects);
    }

    fn send(&mut self, to: NodeId, message: Message, effects: &mut Effects) {
        let message = (to, message);
        let due = match HASTY.load(Ordering::Relaxed) {
            true => Some(message),
            false => self.writes.promise(message),
        };
        due.into_iter().for_each(|due| self.deliver(due, effects));
    }

    fn deliver(&mut self, (to, message): (NodeId, Message), effects: &mut Effects) {
        match to == self.config.me {
            true => self.receive(to, message, effects),
            false => effects.push(Effect::Send { to, message }),
        }
    }

    /// Sends each follower what it may lack. To itself the leader says how much it has.
    fn replicate(&mut self, effects: &mut Effects) {
        self.send(self.config.me, self.after(self.last()), effects);
        for peer in self.config.peers().collect::<Vec<_>>() {
            let held = self.held.get(&peer).copied().unwrap_or(0);
            self.send(peer, self.after(held), effects);
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, effects: &mut Effects) {
        let committed = if self.leads() {
            let held = self.held.entry(from).or_default();
            *held = message.index.max(*held);
            let mut all: Vec<u64> = self.held.values().copied().collect();
            all.sort_unstable_by(|one, other| other.cmp(one));
            all.get(self.config.quorum() - 1).copied().unwrap_or(0)
        } else {
            let known = self.last().saturating_sub(message.index) as usize;
            self.append(message.entries.into_iter().skip(known).collect(), effects);
            self.send(from, self.after(self.last()), effects);
            message.commit
        };
        self.commit = committed.min(self.last()).max(self.commit);
        while self.applied < self.commit {
            let command = self.log[self.applied as usize].clone();
            self.applied += 1;
            let (index, is_read) = (self.applied, command.is_none());
            let asked = self.asked.remove(&index);
            let request = asked.filter(|_| !is_read);
            effects.push(Effect::Apply {
                index,
                command,
                request,
            });
            effects.extend(asked.filter(|_| is_read).map(Effect::ReadReady));
        }
    }

    fn add(&mut self, asked: impl Iterator<Item = (RequestId, Option<Command>)>, effects: &mut Effects) {
        let (requests, entries): (Vec<_>, Vec<_>) = asked.unzip();
        if self.leads() {
            self.asked.extend((self.last() + 1..).zip(requests));
            self.append(entries, effects);
            self.replicate(effects);
        } else {
            let leader = self.status().leader;
            effects.extend(
                requests
                    .into_iter()
                    .map(|request| Effect::Refuse { request, leader }),
            );
        }
    }
}

impl Protocol for FixedLeader {
    const NAME: &'static str = "fixed-leader";
    const FACTS: Facts = Facts::one_log("a log that one node leads for ever");
    type Message = Message;

    fn recover(
        config: Config,
        mut disk: OnDisk<'_>,
        _: Random,
        _: &mut Effects,
    ) -> Result<Self, RecoverError> {
        let mut log = Vec::new();
        while let Some((_, record)) = disk.records.read::<Message>()? {
            log.extend(record.entries);
        }
        let (held, asked, writes) = Default::default();
        let (commit, applied) = (0, 0);
        Ok(FixedLeader {
            config,
            log,
            commit,
            applied,
            held,
            asked,
            writes,
        })
    }

    fn step(&mut self, input: Input<Message>, effects: &mut Effects) {
        match input {
            Input::Tick if self.leads() => self.replicate(effects),
            Input::Receive { from, message } => self.receive(from, message, effects),
            Input::Persisted(write) => {
                let due = self.writes.persisted(write);
                due.into_iter().for_each(|due| self.deliver(due, effects));
            }
            Input::Propose(all) => {
                self.add(all.into_iter().map(|it| (it.request, Some(it.command))), effects)
            }
            Input::Read(all) => self.add(all.into_iter().map(|it| (it.request, None)), effects),
            Input::Administer { request, .. } => effects.push(Effect::Refuse {
                request,
                leader: None,
            }),
            Input::Tick | Input::SnapshotTaken { .. } => {}
        }
    }

    fn status(&self) -> Status {
        Status {
            role: if self.leads() {
                Role::Leader
            } else {
                Role::Follower
            },
            term: 1,
            leader: Some(self.config.members()[0]),
            commit: self.commit,
            applied: self.applied,
            last_index: self.last(),
            snapshot_index: 0,
        }
    }

    fn members(&self) -> Vec<NodeId> {
        self.config.members().to_vec()
    }
}
