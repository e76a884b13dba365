//! When a majority was healthy, and what was promised of it. Times are nanoseconds on the run's clock.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// Without a promise, a run points out what this one would not allow. It leaves time for an election that has to be repeated.
pub const USUAL_LIMIT: u64 = 3_000_000_000;

/// All that the check of liveness needs beside the history and the record of the nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Conditions {
    pub nodes: Vec<String>,
    /// For each worker, the node at which its processes begin.
    pub homes: Vec<usize>,
    /// Whether each call goes to one node alone, as in a simulation.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_direct_calls: bool,
    pub operation_timeout: u64,
    /// The end of the load.
    pub until: u64,
    pub impairments: Vec<Impairment>,
    /// When the machine held up the nodes or the clients, in order and without overlaps.
    pub starved: Vec<Range<u64>>,
    pub max_outage: Option<u64>,
    /// Whether that promise also holds for the reads of each key, and for its writes.
    pub max_outage_per_key: bool,
    pub stable_leader: bool,
    /// How long the cluster may take to serve again after a fault; `None` if the run has not been held to that during its load.
    pub recovery_limit: Option<u64>,
}

/// A time in which some nodes or links can't be counted on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Impairment {
    /// The name of the fault; none if a node was down for another reason.
    pub fault: Option<String>,
    /// Completes "n1 was", unless it is empty.
    pub nodes_were: String,
    pub during: Range<u64>,
    pub nodes: Vec<usize>,
    pub links: Vec<(usize, usize)>,
    /// Whether the nodes certainly were no members, so that a majority is smaller.
    pub are_removed: bool,
}

impl Conditions {
    /// The share of the load in which the machine held up the nodes or the clients.
    pub fn starved_share(&self) -> f64 {
        let ns = (self.starved.iter()).map(|it| it.end.min(self.until).saturating_sub(it.start));
        ns.sum::<u64>() as f64 / self.until.max(1) as f64
    }

    pub fn limit(&self) -> u64 {
        self.max_outage.unwrap_or(USUAL_LIMIT)
    }

    /// The length of a time, without what the machine took of it.
    pub fn unstarved(&self, time: &Range<u64>) -> u64 {
        let first = self.starved.partition_point(|it| it.end <= time.start);
        let within = self.starved[first..].iter().take_while(|it| it.start < time.end);
        let lost = within.map(|it| it.end.min(time.end).saturating_sub(it.start.max(time.start)));
        time.end.saturating_sub(time.start).saturating_sub(lost.sum())
    }

    pub fn impairments_during(&self, time: &Range<u64>) -> impl Iterator<Item = &Impairment> {
        self.impairments
            .iter()
            .filter(|it| it.during.start < time.end && time.start < it.during.end)
    }
}
