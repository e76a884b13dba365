//! The ways in which the episodes of a hunt may differ, and what is chosen for one.
//!
//! For example, a [`SearchSpace`] offers 3 or 5 nodes, three rates and thirty faults, and a [`Schedule`] has 5 nodes, the lowest
//! rate and a dozen of these faults, each with its time.

use serde::{Deserialize, Serialize};

use crate::faults::PlannedFault;
use crate::possible_fault::PossibleFault;

/// How often the episodes of a hunt have a theme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Focus {
    /// All have random faults.
    Never,
    /// Themes and random faults take turns.
    Sometimes,
    /// All visit crash points.
    OnlyFailpoints,
}

/// The choices for an episode.
#[derive(Clone, Debug)]
pub struct SearchSpace {
    /// The possible numbers of nodes, the smallest first, each with the faults that such a cluster can have.
    pub clusters: Vec<(usize, Vec<PossibleFault>)>,
    /// The same for a single node, if the target works alone.
    pub single_node: Option<(usize, Vec<PossibleFault>)>,
    /// How often episodes have a theme.
    pub focus: Focus,
    /// Whether nodes may have our disks although the system promises nothing under the crashes that need them.
    pub has_disks_anyway: bool,
    /// A crash on strict disks, for crash points only. It takes the shapes of another crash.
    pub strict_crash: Option<PossibleFault>,
    /// Numbers of clients, the default first.
    pub concurrency: Vec<u32>,
    /// Operations a second, the default first.
    pub rates: Vec<f64>,
    /// Entries from one snapshot to the next, the default first.
    pub snapshot_entries: Vec<Option<u64>>,
    /// Larger values for some episodes, as `--value-size` takes them, until the system has refused them.
    pub value_size: Option<String>,
    /// Workloads besides the default one.
    pub workloads: Vec<String>,
    /// The length of an episode's load.
    pub load_ms: u64,
}

impl SearchSpace {
    /// The most clients, and the highest rate.
    pub(super) fn heaviest_load(&self) -> Option<(u32, f64)> {
        let rate = self.rates.iter().copied().reduce(f64::max)?;
        Some((*self.concurrency.iter().max()?, rate))
    }
}

/// What distinguishes an episode from the others. A hunt stores it in `corpus.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Schedule {
    /// How many nodes.
    pub nodes: usize,
    /// How many clients.
    pub concurrency: u32,
    /// Operations a second.
    pub rate: f64,
    /// Entries from one snapshot to the next, in our own servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_entries: Option<u64>,
    /// The workload, if it is not the one that all have in common.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
    /// The length of the load, if it is not the one that all have in common.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_limit_ms: Option<u64>,
    /// The size of values, if it is not the one that all have in common.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_size: Option<String>,
    /// Its faults, in the order of their times.
    pub faults: Vec<PlannedFault>,
}
