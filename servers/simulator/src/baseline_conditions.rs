//! The conditions of a run between faults: timeouts, the network's unreliability, and how clients behave.
//!
//! By default they are those of a real cluster. Most steps are then heartbeats and successful operations, and a change of
//! leader costs thousands of steps. Under [`Stress`] it costs about a hundred.

use serde::{Deserialize, Serialize};

use crate::event_queue::{MILLISECOND, TICK, Time};

/// Short timeouts, a lossy network, and clients that send in bursts. A correct protocol tolerates all of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stress {
    /// The shortest election timeout, in ticks of 10 ms; less than 2 counts as 2. All other timeouts scale with it.
    pub election_ticks: u16,
    /// The percentage of messages that are lost until the faults are healed.
    pub loss_percent: u8,
}

impl Stress {
    fn ticks(self) -> u32 {
        u32::from(self.election_ticks.max(2))
    }

    /// The shortest election timeout.
    pub(crate) fn election(self) -> Time {
        Time::from(self.ticks()) * TICK
    }
}

/// The conditions of one run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Conditions {
    pub(crate) heartbeat_ticks: u32,
    pub(crate) election_ticks: u32,
    /// The window of slots (alpha) of Multi-Paxos: small, so that its end is reached.
    pub(crate) window: u64,
    pub(crate) unreliability: Unreliability,
    pub(crate) behaviour: ClientBehaviour,
    /// How long a run continues after the cluster has recovered: earlier damage may show only once lagging nodes have
    /// caught up.
    pub(crate) settling: Time,
    /// Whether no tick is lost, as leases assume.
    pub(crate) keeps_time: bool,
    /// Whether each random draw depends only on its place and its time.
    pub(crate) draws_locally: bool,
    /// Whether a paused node gets its missed ticks when it resumes, even if others may be lost.
    pub(crate) makes_up_pauses: bool,
    /// Whether a write is slow only under a fault.
    pub(crate) has_steady_disks: bool,
}

/// How unreliable the network is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unreliability {
    /// The probabilities that a message is lost, duplicated or slow.
    pub(crate) loss: f64,
    pub(crate) double: f64,
    pub(crate) slow: f64,
    /// The longest delay of a slow message.
    pub(crate) slowest: Time,
    /// The probability of a loss after the faults are healed.
    pub(crate) calm_loss: f64,
    /// Whether only slow messages and copies are overtaken by others, as on a connection.
    pub(crate) keeps_order: bool,
}

/// How clients behave.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClientBehaviour {
    /// How long a client waits before it tries another node.
    pub(crate) timeout: Time,
    /// How long a request or an answer travels at most.
    pub(crate) travel: Time,
    /// The probability that a client asks a random node instead of the leader.
    pub(crate) stray: f64,
    /// If set, requests are sent at multiples of this time, so that even a few are concurrent. Clients then also seek out
    /// nodes that consider themselves leaders, including deposed ones.
    pub(crate) burst: Option<Time>,
}

impl Conditions {
    /// The ticks are those of the real replica.
    pub(crate) const USUAL: Conditions = Conditions {
        heartbeat_ticks: 5,
        election_ticks: 50,
        window: 16,
        unreliability: Unreliability {
            loss: 0.001,
            double: 0.002,
            slow: 0.01,
            slowest: 200 * MILLISECOND,
            calm_loss: 0.001,
            keeps_order: false,
        },
        behaviour: ClientBehaviour {
            timeout: 300 * MILLISECOND,
            travel: 10 * MILLISECOND,
            stray: 0.02,
            burst: None,
        },
        settling: 500 * MILLISECOND,
        keeps_time: false,
        draws_locally: false,
        makes_up_pauses: false,
        has_steady_disks: false,
    };

    /// Stored scenarios replay only as long as these numbers, and the clients' random draws, stay the same.
    pub(crate) fn under(stress: Stress, clients: usize) -> Conditions {
        let election = stress.election();
        Conditions {
            heartbeat_ticks: (stress.ticks() / 3).max(1),
            election_ticks: stress.ticks(),
            // With too small a window, clients would time out however long the calm is.
            window: (clients as u64 * 3 / 4).max(3),
            unreliability: Unreliability {
                loss: f64::from(stress.loss_percent.min(100)) / 100.0,
                double: 0.02,
                slow: 0.04,
                slowest: 2 * election,
                ..Conditions::USUAL.unreliability
            },
            behaviour: ClientBehaviour {
                timeout: election * 6 / 10,
                travel: 3 * MILLISECOND / 2,
                stray: 0.1,
                burst: Some(election * 3 / 10),
            },
            settling: election,
            ..Conditions::USUAL
        }
    }

    /// For a user's host. All that goes wrong on its network is a fault of the schedule, so that shrinking can say what a bug needs.
    pub(crate) fn for_host(stress: Stress, clients: usize) -> Conditions {
        let (stressed, election) = (Conditions::under(stress, clients), stress.election());
        Conditions {
            heartbeat_ticks: (stress.ticks() / 4).max(1),
            unreliability: Unreliability {
                loss: 0.0,
                double: 0.0,
                slow: 0.0,
                slowest: 4 * election,
                calm_loss: 0.0,
                keeps_order: true,
            },
            behaviour: ClientBehaviour {
                burst: Some(election / 2),
                ..stressed.behaviour
            },
            draws_locally: true,
            ..stressed
        }
    }
}
