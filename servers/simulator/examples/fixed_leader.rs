//! The smallest protocol to start from: one node leads for ever, and the others copy its log. When that node is down,
//! nothing can be done; [`own_raft`](own_raft.rs) elects another.
//!
//! `cargo run --release -p partita-simulator --example fixed_leader` finds nothing wrong with it. With `-- hasty`, nodes do
//! not wait for their disks: the example prints the faults that expose this, and what is violated.
#![expect(clippy::print_stdout, reason = "it is there to tell")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use partita_protocols::{
    Command, Config, Effect, Encode, Facts, Input, NodeId, OnDisk, Protocol, Random, RecoverError, RequestId,
    Role, Status, WriteId, coded,
};
use partita_simulator::{Options, find_failure_guided};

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
    match find_failure_guided::<FixedLeader>(0..1_000, &options()) {
        Some(failure) => println!("{failure}"),
        None => println!("1000 runs, and nothing wrong"),
    }
}

/// The sender has `held` entries on disk. These are the last of them, which the receiver may lack.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Message {
    held: u64,
    entries: Vec<Option<Command>>,
}
coded!(Message { held, entries });

type Effects = Vec<Effect<Message>>;

/// A node. The first member leads. Only entries on disk are passed on, so every log is a prefix of the leader's.
pub(crate) struct FixedLeader {
    config: Config,
    /// A read is an entry, too, without a command. When it is applied, so is all that was before it.
    log: Vec<Option<Command>>,
    /// How many entries each node has on disk, as far as this one knows.
    held: BTreeMap<NodeId, u64>,
    applied: u64,
    /// The requests that entries of the leader's log answer.
    asked: BTreeMap<u64, RequestId>,
}

impl FixedLeader {
    fn leads(&self) -> bool {
        self.config.me == self.config.members()[0]
    }

    /// A write has the number of its entry, so `Persisted` says how many are on disk. With other records, use `Writes`.
    fn append(&mut self, entry: Option<Command>, effects: &mut Effects) {
        let (write, record) = (WriteId(self.log.len() as u64 + 1), entry.to_bytes());
        effects.push(Effect::Persist { write, record });
        self.log.push(entry);
        if HASTY.load(Ordering::Relaxed) {
            self.step(Input::Persisted(write), effects);
        }
    }

    fn ask(&mut self, request: RequestId, entry: Option<Command>, effects: &mut Effects) {
        if !self.leads() {
            let leader = self.status().leader;
            return effects.push(Effect::Refuse { request, leader });
        }
        self.asked.insert(self.log.len() as u64 + 1, request);
        self.append(entry, effects);
    }

    /// Tells each peer how much this node has. The leader adds what the peer may lack.
    fn send_progress(&self, effects: &mut Effects) {
        let held = self.held[&self.config.me];
        for to in self.config.peers() {
            let known = held.min(self.held.get(&to).copied().unwrap_or(0));
            let first = if self.leads() { known } else { held };
            let entries = self.log[first as usize..held as usize].to_vec();
            let message = Message { held, entries };
            effects.push(Effect::Send { to, message });
        }
    }

    /// Notes what a node has on disk, and applies what a majority has.
    fn note(&mut self, node: NodeId, held: u64, effects: &mut Effects) {
        self.held.insert(node, held);
        let holders = |index| self.held.values().filter(|&&held| held > index).count();
        while self.applied < self.log.len() as u64 && holders(self.applied) >= self.config.quorum() {
            let command = self.log[self.applied as usize].clone();
            self.applied += 1;
            let (index, mut request) = (self.applied, self.asked.remove(&self.applied));
            let read = request.take_if(|_| command.is_none());
            effects.push(Effect::Apply {
                index,
                command,
                request,
            });
            effects.extend(read.map(Effect::ReadReady));
        }
    }
}

impl Protocol for FixedLeader {
    const NAME: &'static str = "fixed-leader";
    const FACTS: Facts = Facts::one_log("a log that one node leads for ever");
    type Message = Message;

    fn recover(config: Config, mut disk: OnDisk, _: Random, _: &mut Effects) -> Result<Self, RecoverError> {
        let mut log = Vec::new();
        while let Some((_, entry)) = disk.records.read()? {
            log.push(entry);
        }
        Ok(FixedLeader {
            held: [(config.me, log.len() as u64)].into(),
            config,
            log,
            applied: 0,
            asked: BTreeMap::new(),
        })
    }

    fn step(&mut self, input: Input<Message>, effects: &mut Effects) {
        match input {
            Input::Tick => self.send_progress(effects),
            Input::Receive { from, message } => {
                let first = message.held as usize - message.entries.len();
                if let Some(known) = self.log.len().checked_sub(first) {
                    for entry in message.entries.into_iter().skip(known) {
                        self.append(entry, effects);
                    }
                }
                self.note(from, message.held, effects);
            }
            Input::Persisted(WriteId(held)) => self.note(self.config.me, held, effects),
            Input::Propose(all) => all
                .into_iter()
                .for_each(|it| self.ask(it.request, Some(it.command), effects)),
            Input::Read(all) => all.iter().for_each(|it| self.ask(it.request, None, effects)),
            Input::Administer { request, .. } => effects.push(Effect::Reject {
                request,
                why: "it is fixed",
            }),
            Input::SnapshotTaken { .. } => {}
        }
    }

    fn status(&self) -> Status {
        let leads = self.leads();
        Status {
            role: if leads { Role::Leader } else { Role::Follower },
            term: 1,
            leader: Some(self.config.members()[0]),
            commit: self.applied,
            applied: self.applied,
            last_index: self.log.len() as u64,
            snapshot_index: 0,
        }
    }

    fn members(&self) -> Vec<NodeId> {
        self.config.members().to_vec()
    }
}
