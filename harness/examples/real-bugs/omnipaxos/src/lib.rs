//! A cluster of OmniPaxos in one thread, on the library's own storage. Its links keep their order.

use std::collections::BTreeSet;

use omnipaxos::messages::Message;
use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug)]
pub struct Value(pub u64);

impl Entry for Value {
    type Snapshot = Values;
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Values(Vec<u64>);

impl Snapshot<Value> for Values {
    fn create(entries: &[Value]) -> Self {
        Self(entries.iter().map(|value| value.0).collect())
    }

    fn merge(&mut self, delta: Self) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        true
    }
}

pub type Node = OmniPaxos<Value, MemoryStorage<Value>>;

pub fn start(pid: u64, size: u64, storage: MemoryStorage<Value>) -> Node {
    let cluster = ClusterConfig {
        configuration_id: 1,
        nodes: (1..=size).collect(),
        ..ClusterConfig::default()
    };
    let server = ServerConfig {
        pid,
        election_tick_timeout: 5,
        resend_message_tick_timeout: 1,
        ..ServerConfig::default()
    };
    cluster.build_for_server(server, storage).unwrap()
}

pub struct Cluster {
    nodes: Vec<Node>,
    in_flight: Vec<Message<Value>>,
    /// The messages from and to these nodes are lost.
    cut_off: BTreeSet<u64>,
}

impl Cluster {
    pub fn new(size: u64) -> Self {
        Self {
            nodes: (1..=size)
                .map(|pid| start(pid, size, MemoryStorage::default()))
                .collect(),
            in_flight: Vec::new(),
            cut_off: BTreeSet::new(),
        }
    }

    pub fn node(&mut self, pid: u64) -> &mut Node {
        &mut self.nodes[pid as usize - 1]
    }

    /// Delivers the oldest message of a link, and returns whether there was one.
    pub fn deliver(&mut self, from: u64, to: u64) -> bool {
        for node in &mut self.nodes {
            node.take_outgoing_messages(&mut self.in_flight);
        }
        let is_cut_off = |pid| self.cut_off.contains(&pid);
        (self.in_flight).retain(|it| !is_cut_off(it.get_sender()) && !is_cut_off(it.get_receiver()));
        let is_on_link = |it: &Message<Value>| (it.get_sender(), it.get_receiver()) == (from, to);
        let Some(oldest) = self.in_flight.iter().position(is_on_link) else {
            return false;
        };
        let message = self.in_flight.remove(oldest);
        self.node(to).handle_incoming(message);
        true
    }

    /// Delivers messages until none is left.
    pub fn settle(&mut self) {
        let pids = 1..=self.nodes.len() as u64;
        while (pids.clone()).any(|from| pids.clone().any(|to| self.deliver(from, to))) {}
    }

    /// Lets time pass on all nodes, and delivers their messages at once.
    pub fn run(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.settle();
            self.nodes.iter_mut().for_each(Node::tick);
        }
        self.settle();
    }

    pub fn append(&mut self, pid: u64, value: u64) {
        self.node(pid).append(Value(value)).unwrap();
        self.settle();
    }

    pub fn disconnect(&mut self, pid: u64) {
        self.cut_off.insert(pid);
    }

    /// Tells both ends of each link, as a network layer would.
    pub fn reconnect(&mut self, pid: u64) {
        self.cut_off.remove(&pid);
        for peer in 1..=self.nodes.len() as u64 {
            self.node(pid).reconnected(peer);
            self.node(peer).reconnected(pid);
        }
    }

    /// The values of a node's decided log, with those in its snapshot.
    pub fn decided(&mut self, pid: u64) -> Vec<u64> {
        let entries = self.node(pid).read_decided_suffix(0).unwrap_or_default();
        let values = entries.into_iter().flat_map(|entry| match entry {
            LogEntry::Decided(value) => vec![value.0],
            LogEntry::Snapshotted(entry) => entry.snapshot.0,
            other => panic!("the decided log has {other:?}"),
        });
        values.collect()
    }
}
