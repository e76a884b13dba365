//! The router's part of the fault `twins`: which of two copies of a node hears a message, and who hears them.
//!
//! A twin needs its node's state, and a process can't be copied. So all input of all nodes is kept, and a new twin reads its
//! node's while nobody hears it. Only then are the peers and clients split between the two.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::message::{Envelope, Party};
use super::node_process::NodeProcess;
use crate::{TwinStatus, lock};

/// How much input is kept for all nodes together, in bytes.
const KEPT_MAX: usize = 256 << 20;
/// How long a twin is given past input. It misses the rest, so that late faults of a long run cost no more than early ones.
const REPLAY_LIMIT: Duration = Duration::from_secs(5);
/// How much of it is given at a time: more than a pipe holds, so that the router is woken when there is room.
const CHUNK: usize = 1 << 16;

pub(super) struct Twins {
    /// By node; empty if the run has no twins.
    inputs: Vec<Input>,
    /// How many messages each node has got from its peers.
    pub(super) heard: Arc<[AtomicU64]>,
    pair: Option<Pair>,
}

/// What a node was given across all restarts, without the requests that start it.
#[derive(Clone, Default)]
struct Input {
    /// The first lines, as many as are kept.
    lines: Vec<u8>,
    count: u64,
}

/// A node and its twin.
struct Pair {
    node: usize,
    status: Arc<Mutex<TwinStatus>>,
    /// How many bytes of the node's input the twin was given, and when that began.
    replayed: usize,
    began: Option<Instant>,
    /// Where that input ended a moment ago, and how often the twin has read up to such a point.
    goal: Option<usize>,
    goals_reached: u32,
    /// The twin's peers, once they are split.
    peers: Option<Vec<usize>>,
    /// The node's clients that have sent a request since, and whether each is the twin's.
    clients: HashMap<String, bool>,
}

impl Twins {
    pub(super) fn new(nodes: usize, are_planned: bool) -> Twins {
        Twins {
            inputs: vec![Input::default(); if are_planned { nodes } else { 0 }],
            heard: (0..nodes).map(|_| AtomicU64::new(0)).collect(),
            pair: None,
        }
    }

    pub(super) fn add(&mut self, node: usize, status: Arc<Mutex<TwinStatus>>) {
        self.pair = Some(Pair {
            node,
            status,
            replayed: 0,
            began: None,
            goal: None,
            goals_reached: 0,
            peers: None,
            clients: HashMap::new(),
        });
    }

    pub(super) fn remove(&mut self) {
        self.pair = None;
    }

    /// The node that has a twin now.
    pub(super) fn node(&self) -> Option<usize> {
        Some(self.pair.as_ref()?.node)
    }

    /// Notes that a node was given a message.
    pub(super) fn record(&mut self, node: usize, envelope: &Envelope) {
        let most = KEPT_MAX / self.heard.len();
        let Some(input) = self
            .inputs
            .get_mut(node)
            .filter(|_| envelope.from != Party::Starter)
        else {
            return;
        };
        input.count += 1;
        if input.lines.len() < most {
            input.lines.extend(envelope.message.line().as_bytes());
        }
        if envelope.from.node().is_some_and(|peer| peer != node) {
            self.heard[node].fetch_add(1, Relaxed);
        }
    }

    /// Gives the twin more of its node's input, until the peers are split. Returns whether it has been given all that it gets.
    pub(super) fn replay(&mut self, twin: &mut NodeProcess) -> bool {
        let pair = self.pair.as_mut();
        let Some(pair) = pair.filter(|pair| pair.peers.is_none() && twin.is_up()) else {
            return false;
        };
        let Some(input) = self.inputs.get(pair.node) else {
            return true;
        };
        let is_late = pair.began.get_or_insert_with(Instant::now).elapsed() >= REPLAY_LIMIT;
        let mut status = lock(&pair.status);
        let mut lines = input.lines[pair.replayed..].split_inclusive(|&byte| byte == b'\n');
        while !is_late
            && twin.waiting_bytes() <= 2 * CHUNK
            && let Some(line) = lines.next()
        {
            twin.give_line(line);
            pair.replayed += line.len();
            status.replayed += 1;
        }
        status.missed = input.count - status.replayed;
        is_late || pair.replayed == input.lines.len()
    }

    /// Checks whether the twin is ready to take part. To have read its input is not to have handled it, so it must also read
    /// what came meanwhile. It need not fall idle, which it may never do on a busy machine.
    pub(super) fn tick(&mut self, twin: &mut NodeProcess) {
        let has_all = self.replay(twin);
        let Some(pair) = &mut self.pair else { return };
        let read = pair.replayed.saturating_sub(twin.unread_bytes());
        if pair.goal.take_if(|goal| read >= *goal).is_some() {
            pair.goals_reached += 1;
            lock(&pair.status).is_ready = pair.goals_reached >= 2;
        }
        if has_all {
            pair.goal.get_or_insert(pair.replayed);
        }
    }

    pub(super) fn split(&mut self, peers: Vec<usize>, twin: &mut NodeProcess) {
        self.replay(twin);
        if let Some(pair) = &mut self.pair {
            pair.peers = Some(peers);
        }
    }

    /// Whether a message gets out of its sender. For a message to a client, `home` is the node that the client has asked.
    pub(super) fn may_send(&self, from: Party, to: Party, dest: &str, home: Option<usize>) -> bool {
        let is_twin = matches!(from, Party::Twin(_));
        let Some((pair, peers)) = self.split_of(from) else {
            return !is_twin;
        };
        match (to, home) {
            (Party::Node(peer), _) if peer != pair.node => {
                let is_own = peers.contains(&peer) == is_twin;
                if is_own {
                    *lock(&pair.status).sent[usize::from(is_twin)]
                        .entry(peer)
                        .or_default() += 1;
                }
                is_own
            }
            // Only the copy that has got a request may answer it: the other could refuse what this one does.
            (Party::Client, Some(home)) if home == pair.node => {
                (pair.clients.get(dest) == Some(&true)) == is_twin
            }
            (Party::Client, Some(home)) => peers.contains(&home) == is_twin,
            _ => true,
        }
    }

    /// Who really gets a message that arrives.
    pub(super) fn receiver(&mut self, envelope: &Envelope) -> Party {
        if let Some(pair) = &self.pair
            && pair.peers.is_some()
            && envelope.from == Party::Client
        {
            lock(&pair.status).requests += 1;
        }
        let pair = self
            .pair
            .as_mut()
            .filter(|pair| envelope.to == Party::Node(pair.node));
        let Some(Pair {
            node,
            peers: Some(peers),
            clients,
            ..
        }) = pair
        else {
            return envelope.to;
        };
        let is_for_twin = match envelope.from {
            Party::Node(peer) => peers.contains(&peer),
            Party::Client => {
                let is_twins_turn = clients.len() % 2 == 0;
                *clients
                    .entry(envelope.message.src.clone())
                    .or_insert(is_twins_turn)
            }
            _ => false,
        };
        if is_for_twin {
            Party::Twin(*node)
        } else {
            envelope.to
        }
    }

    /// The pair that this is a copy of, and its twin's peers, if they are split.
    fn split_of(&self, copy: Party) -> Option<(&Pair, &[usize])> {
        let pair = self.pair.as_ref().filter(|pair| copy.node() == Some(pair.node))?;
        Some((pair, pair.peers.as_deref()?))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::message::Message;
    use super::*;

    const FIRST: Party = Party::Node(0);
    const TWIN: Party = Party::Twin(0);

    fn receiver(twins: &mut Twins, from: Party, src: &str) -> Party {
        twins.receiver(&Envelope {
            from,
            to: FIRST,
            message: Message::new(src, "n0", &()).unwrap(),
            kind: String::new(),
        })
    }

    #[test]
    fn each_copy_has_its_own_peers_and_clients_between_split_and_removal() {
        let (mut twins, status) = (Twins::new(3, true), Arc::<Mutex<TwinStatus>>::default());
        let speakers =
            |twins: &Twins, to, dest, home| [FIRST, TWIN].map(|from| twins.may_send(from, to, dest, home));
        let assert_alone = |twins: &mut Twins| {
            assert_eq!(receiver(twins, Party::Node(1), "n1"), FIRST);
            for to in [Party::Node(1), Party::Service, Party::Client] {
                assert_eq!(speakers(twins, to, "c1", Some(0)), [true, false]);
            }
        };
        twins.add(0, Arc::clone(&status));
        assert_alone(&mut twins);

        twins.pair.as_mut().unwrap().peers = Some(vec![1]);
        // A forwarded request goes by the peer that passes it on.
        assert_eq!(receiver(&mut twins, Party::Node(1), "c9"), TWIN);
        assert_eq!(receiver(&mut twins, Party::Node(2), "c9"), FIRST);
        assert_eq!(speakers(&twins, Party::Node(1), "n1", None), [false, true]);
        assert_eq!(speakers(&twins, Party::Node(2), "n2", None), [true, false]);
        assert_eq!(speakers(&twins, Party::Client, "c9", Some(1)), [false, true]);
        assert_eq!(speakers(&twins, Party::Service, "lin-kv", None), [true, true]);
        let copies = ["c1", "c2", "c1"].map(|client| receiver(&mut twins, Party::Client, client));
        assert_eq!(copies, [TWIN, FIRST, TWIN]);
        assert_eq!(speakers(&twins, Party::Client, "c1", Some(0)), [false, true]);
        assert_eq!(
            speakers(&twins, Party::Client, "c3", Some(0)),
            [true, false],
            "it asked before the split"
        );
        assert_eq!(lock(&status).sent, [[(2, 1)], [(1, 1)]].map(BTreeMap::from));

        assert_eq!(lock(&status).requests, 3);

        twins.remove();
        assert_alone(&mut twins);
    }
}
