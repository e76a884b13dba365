//! A cluster in memory, whose messages a program delivers by hand. It uses only the public calls of raft-rs.

use raft::prelude::*;
use raft::storage::MemStorage;

pub type Node = RawNode<MemStorage>;

pub struct Cluster {
    nodes: Vec<Node>,
    /// The messages that are on their way.
    pub network: Vec<Message>,
    /// The reads that the library has confirmed.
    pub reads: Vec<ReadState>,
}

impl Cluster {
    /// The voters have the ids from 1 on, and node 1 leads.
    pub fn new(voters: u64, config: Config) -> Self {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let start = |id| {
            let store = MemStorage::new_with_conf_state((1..=voters, []));
            RawNode::new(&Config { id, ..config.clone() }, store, &logger).unwrap()
        };
        let mut cluster = Self {
            nodes: (1..=voters).map(start).collect(),
            network: Vec::new(),
            reads: Vec::new(),
        };
        cluster.node(1).campaign().unwrap();
        cluster.deliver(|_| true);
        cluster
    }

    pub fn node(&mut self, id: u64) -> &mut Node {
        &mut self.nodes[id as usize - 1]
    }

    /// Delivers the messages that pass, and those that follow from them. The others stay in the network.
    pub fn deliver(&mut self, passes: impl Fn(&Message) -> bool) {
        loop {
            (1..=self.nodes.len() as u64).for_each(|id| self.handle_ready(id));
            let Some(place) = self.network.iter().position(&passes) else {
                return;
            };
            let message = self.network.remove(place);
            // The library refuses responses from nodes that it does not know.
            let _ = self.node(message.to).step(message);
        }
    }

    /// Stores and sends as the library's documents teach. There is no state machine.
    pub fn handle_ready(&mut self, id: u64) {
        let node = &mut self.nodes[id as usize - 1];
        while node.has_ready() {
            let mut ready = node.ready();
            self.network.extend(ready.take_messages());
            self.reads.extend(ready.take_read_states());
            node.store().wl().append(ready.entries()).unwrap();
            if let Some(hard_state) = ready.hs() {
                node.store().wl().set_hardstate(hard_state.clone());
            }
            self.network.extend(ready.take_persisted_messages());
            self.network.extend(node.advance(ready).take_messages());
            node.advance_apply();
        }
    }
}
