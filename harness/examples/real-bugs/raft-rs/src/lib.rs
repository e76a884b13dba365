//! A cluster in memory, whose messages a program delivers by hand. It uses only the public calls of raft-rs.

use protobuf::Message as _;
use raft::prelude::*;
use raft::storage::MemStorage;

pub struct Node {
    pub raw: RawNode<MemStorage>,
    config: Config,
    /// The committed entries that the library has handed out.
    unapplied: Vec<Entry>,
    /// While this is set, they wait, as for a busy thread.
    pub applies_late: bool,
    /// Once this is set, no write finishes, and no message that waits for one leaves.
    pub stores_late: bool,
}

impl Node {
    fn start(config: Config, store: MemStorage) -> Self {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        Self {
            raw: RawNode::new(&config, store, &logger).unwrap(),
            config,
            unapplied: Vec::new(),
            applies_late: false,
            stores_late: false,
        }
    }

    pub fn restart(&mut self) {
        self.restart_with(self.raw.store().clone());
    }

    /// Restarts the node after a crash that has left this on its disk.
    pub fn restart_with(&mut self, disk: MemStorage) {
        *self = Self::start(self.config.clone(), disk);
    }

    /// Stores, sends and applies as the library's documents teach. Returns the messages and the confirmed reads.
    fn handle_ready(&mut self) -> (Vec<Message>, Vec<ReadState>) {
        let mut ready = self.raw.ready();
        let (mut messages, reads) = (ready.take_messages(), ready.take_read_states());
        let store = self.raw.store().clone();
        if !ready.snapshot().is_empty() {
            store.wl().apply_snapshot(ready.snapshot().clone()).unwrap();
        }
        store.wl().append(ready.entries()).unwrap();
        self.unapplied.extend(ready.take_committed_entries());
        if self.stores_late {
            self.raw.advance_append_async(ready);
        } else {
            messages.extend(ready.take_persisted_messages());
            let mut light = self.raw.advance_append(ready);
            messages.extend(light.take_messages());
            self.unapplied.extend(light.take_committed_entries());
        }
        store.wl().set_hardstate(self.raw.raft.hard_state());
        if !self.applies_late {
            self.apply();
        }
        (messages, reads)
    }

    /// Applies the entries that wait. There is no state but the members.
    pub fn apply(&mut self) {
        for entry in std::mem::take(&mut self.unapplied) {
            if entry.entry_type == EntryType::EntryConfChange {
                let change = ConfChange::parse_from_bytes(&entry.data).unwrap();
                let members = self.raw.apply_conf_change(&change).unwrap();
                self.raw.store().wl().set_conf_state(members);
            }
            self.raw.advance_apply_to(entry.index);
        }
    }

    pub fn propose(&mut self, command: &str) {
        self.raw.propose(Vec::new(), command.into()).unwrap();
    }

    pub fn propose_change(&mut self, change_type: ConfChangeType, node_id: u64) {
        let change = ConfChange {
            change_type,
            node_id,
            ..ConfChange::default()
        };
        self.raw.propose_conf_change(Vec::new(), change).unwrap();
    }

    pub fn voters(&self) -> Vec<u64> {
        let mut voters = self.raw.raft.prs().conf().to_conf_state().voters;
        voters.sort_unstable();
        voters
    }
}

pub struct Cluster {
    nodes: Vec<Node>,
    /// The messages that are on their way.
    pub network: Vec<Message>,
    /// The reads that the library has confirmed.
    pub reads: Vec<ReadState>,
}

impl Cluster {
    /// The voters have the default options and the ids from 1 on, and node 1 leads.
    pub fn new(voters: u64) -> Self {
        Self::with_options(voters, &Config::default())
    }

    /// Like [`Cluster::new`], but every node has these options.
    pub fn with_options(voters: u64, options: &Config) -> Self {
        let start = |id| {
            let config = Config {
                id,
                ..options.clone()
            };
            Node::start(config, MemStorage::new_with_conf_state((1..=voters, [])))
        };
        let mut cluster = Self {
            nodes: (1..=voters).map(start).collect(),
            network: Vec::new(),
            reads: Vec::new(),
        };
        cluster.node(1).raw.campaign().unwrap();
        cluster.deliver(|_| true);
        cluster
    }

    pub fn node(&mut self, id: u64) -> &mut Node {
        &mut self.nodes[id as usize - 1]
    }

    /// Lets all nodes work, and delivers the messages that pass. The others stay in the network.
    pub fn deliver(&mut self, passes: impl Fn(&Message) -> bool) {
        loop {
            for node in &mut self.nodes {
                while node.raw.has_ready() {
                    let (messages, reads) = node.handle_ready();
                    self.network.extend(messages);
                    self.reads.extend(reads);
                }
            }
            let Some(place) = self.network.iter().position(&passes) else {
                return;
            };
            let message = self.network.remove(place);
            // The library refuses responses from nodes that it does not know.
            let _ = self.node(message.to).raw.step(message);
        }
    }

    /// Lets time pass on all nodes.
    pub fn tick(&mut self, ticks: usize, passes: impl Fn(&Message) -> bool) {
        for _ in 0..ticks {
            for node in &mut self.nodes {
                node.raw.tick();
            }
            self.deliver(&passes);
        }
    }
}
