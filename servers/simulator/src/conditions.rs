//! What a run is like when no fault is at work: timeouts, the network, and the habits of clients.
//!
//! Usually that is as in a real cluster. Most steps are then heartbeats and operations that go well, and a change of
//! leader costs thousands of them. Under [`Stress`] it costs about a hundred.

use serde::{Deserialize, Serialize};

use crate::node::TICK;
use crate::queue::{MILLISECOND, Time};

/// Short timeouts, a rough network, and clients that ask at the same moment. A correct protocol bears it all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stress {
    /// The shortest election timeout, in ticks of 10 ms; less than 2 counts as 2. Everything else that waits follows it.
    pub election_ticks: u16,
    /// How many of 100 messages are lost until the faults are over.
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
    pub(crate) weather: Weather,
    pub(crate) habits: Habits,
    /// How long a run goes on when the cluster has shown that it works again: what was wrong before may show only when
    /// those that were behind have caught up.
    pub(crate) settling: Time,
}

/// What befalls messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Weather {
    /// The chances that one is lost, comes twice, and is slow.
    pub(crate) loss: f64,
    pub(crate) double: f64,
    pub(crate) slow: f64,
    /// How long a slow one takes at most.
    pub(crate) slowest: Time,
}

/// How clients behave.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Habits {
    /// How long one waits before it asks elsewhere.
    pub(crate) patience: Time,
    /// How long a request or an answer travels at most.
    pub(crate) travel: Time,
    /// The chance that one asks any node, whoever leads.
    pub(crate) stray: f64,
    /// If so, requests come at the multiples of this time, so that few are enough to meet each other. Clients then
    /// also find nodes that take themselves for leaders, the deposed ones among them.
    pub(crate) burst: Option<Time>,
}

impl Conditions {
    /// The ticks are those of the real replica.
    pub(crate) const USUAL: Conditions = Conditions {
        heartbeat_ticks: 5,
        election_ticks: 50,
        window: 16,
        weather: Weather {
            loss: 0.001,
            double: 0.002,
            slow: 0.01,
            slowest: 200 * MILLISECOND,
        },
        habits: Habits {
            patience: 300 * MILLISECOND,
            travel: 10 * MILLISECOND,
            stray: 0.02,
            burst: None,
        },
        settling: 500 * MILLISECOND,
    };

    /// Stored scenarios repeat their runs only as long as these numbers, and what clients draw, stay as they are.
    pub(crate) fn under(stress: Stress, clients: usize) -> Conditions {
        let election = stress.election();
        Conditions {
            heartbeat_ticks: (stress.ticks() / 3).max(1),
            election_ticks: stress.ticks(),
            // Too small a one for the clients would keep them waiting until they give up, however long the calm is.
            window: (clients as u64 * 3 / 4).max(3),
            weather: Weather {
                loss: f64::from(stress.loss_percent.min(100)) / 100.0,
                double: 0.02,
                slow: 0.04,
                slowest: 2 * election,
            },
            habits: Habits {
                patience: election * 6 / 10,
                travel: 3 * MILLISECOND / 2,
                stray: 0.1,
                burst: Some(election * 3 / 10),
            },
            settling: election,
        }
    }
}
