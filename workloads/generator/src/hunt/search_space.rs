//! The ways in which the runs of a hunt may differ, and what is chosen for one.
//!
//! For example, a [`SearchSpace`] offers 3 or 5 nodes, three rates and thirty faults, and a [`Schedule`] has 5 nodes, the lowest
//! rate and a dozen of these faults, each with its time.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::faults::PlannedFault;
use crate::possible_fault::{FaultRole, PossibleFault};

/// The share of the lowest rate at which a system is nearly idle. Some states last only until the next write, such as a compacted
/// delete that is etcd's latest revision.
const NEARLY_IDLE: f64 = 0.2;

/// What a hunt is mostly about, which decides the weights of its strategies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Focus {
    /// Overlapping random faults.
    #[default]
    RandomFaults,
    /// All that can go wrong in a cluster.
    Cluster,
    /// The disk of a single node.
    Disk,
    /// Crash points, and nothing else.
    Failpoints,
    /// The programs of an application, and the links between them.
    Application,
}

/// The choices for a run.
#[derive(Clone, Debug, Default)]
pub struct SearchSpace {
    /// The possible numbers of nodes, the smallest first, each with the faults that such a cluster can have.
    pub clusters: Vec<(usize, Vec<PossibleFault>)>,
    /// The faults for the sizes of clusters that few runs have, since few systems are deployed so: one, two and four nodes.
    pub rare_clusters: Vec<(usize, Vec<PossibleFault>)>,
    /// The names of the nodes of the largest cluster.
    pub names: Vec<String>,
    /// Whether faults can be drawn during a run.
    pub may_guide: bool,
    /// Whether the nodes' own steps are checked, as in a trace.
    pub checks_invariants: bool,
    /// What the hunt is mostly about.
    pub focus: Focus,
    /// Whether nodes tell when they have installed a snapshot.
    pub sees_snapshots: bool,
    /// Whether members can join as learners.
    pub has_learners: bool,
    /// Whether nodes may have our disks although the system promises nothing under the crashes that need them.
    pub has_disks_anyway: bool,
    /// A crash on strict disks, for crash points only. It takes the shapes of another crash.
    pub strict_crash: Option<PossibleFault>,
    /// The fault that makes error points of crash points.
    pub failed_call: Option<PossibleFault>,
    /// The fault that ends test cases with a flipped bit, if the store has checksums.
    pub flipped_bit: Option<PossibleFault>,
    /// The fault that only the strategy of liveness has.
    pub firewall: Option<PossibleFault>,
    /// The faults that may take a node away during a procedure, the best first.
    pub beside_procedures: Vec<String>,
    /// What is known of the liveness of the system, if it has majorities.
    pub liveness: Option<Liveness>,
    /// Numbers of clients, the default first.
    pub concurrency: Vec<u32>,
    /// Operations a second, the default first.
    pub rates: Vec<f64>,
    /// Entries from one snapshot to the next, the default first.
    pub snapshot_entries: Vec<Option<u64>>,
    /// Larger values for some runs, as `--value-size` takes them, until the system has refused them.
    pub value_size: Option<String>,
    /// The workloads that take turns, each with its weight. `None` is the default one.
    pub workloads: Vec<(Option<String>, f64)>,
    /// The workload that consists of test cases, if it fits.
    pub test_cases: Option<String>,
    /// How many runs have it, for each one that does not.
    pub test_cases_rounds: f64,
    /// Whether every run has that workload, and not only most.
    pub has_only_test_cases: bool,
    /// The variables whose values are drawn.
    pub variables: Vec<Variable>,
    /// The length of a run's load.
    pub load_ms: u64,
    /// Whether the hunt is in virtual time.
    pub is_waiting_cheap: bool,
    /// Whether the programs of the nodes are known to take no breakpoints.
    pub lacks_breakpoints: bool,
    /// Whether nodes that catch up were never seen to rename a file.
    pub lacks_renames: bool,
    /// The nodes of each of the user's own programs, if the focus is on an application.
    pub programs: Vec<Vec<String>>,
    /// The links of that application, and the one to a client program. Those of one dependency are next to each other.
    pub links: Vec<Link>,
    /// The faults whose victims the user has named.
    pub aimed: BTreeSet<String>,
}

/// What the strategy of liveness needs to know.
#[derive(Clone, Copy, Debug)]
pub struct Liveness {
    /// The longest outage that is acceptable: a few election timeouts.
    pub limit_ms: u64,
    /// Whether the system makes a promise that the strategy can show to be broken.
    pub is_promised: bool,
    /// Whether its leader can be aimed at.
    pub has_leader: bool,
}

/// The way that responses take from one role of an application to another, or to the clients.
#[derive(Clone, Debug)]
pub struct Link {
    /// The nodes that respond.
    pub dependency: Vec<String>,
    /// The nodes of a role that may send them requests.
    pub caller: Vec<String>,
}

impl Link {
    /// The shape of a fault that hits it, as a plan stores that.
    pub(super) fn shape(&self) -> String {
        format!("{}>{}", self.dependency.join("+"), self.caller.join("+"))
    }

    pub(super) fn shape_of_all(links: &[Link]) -> String {
        Vec::from_iter(links.iter().map(Link::shape)).join(";")
    }
}

/// An option of the system that has several values.
#[derive(Clone, Debug)]
pub struct Variable {
    /// Its name.
    pub name: String,
    /// Its values.
    pub values: Vec<String>,
    /// Whether it may have another value after a restart.
    pub changes: bool,
}

impl SearchSpace {
    /// The faults of the smallest cluster, which strategies use because it starts soonest.
    pub(super) fn faults(&self) -> &[PossibleFault] {
        self.clusters.first().map_or(&[], |(_, kinds)| kinds)
    }

    pub(super) fn single_node(&self) -> Option<&(usize, Vec<PossibleFault>)> {
        self.rare_clusters.iter().find(|it| it.0 == 1)
    }

    pub(super) fn has(&self, role: FaultRole) -> bool {
        self.faults().iter().any(|it| it.is(role))
    }

    /// Whether strategies may choose the victims of the fault with this name.
    pub(super) fn may_aim(&self, fault: &str) -> bool {
        !self.aimed.contains(fault) && self.faults().iter().any(|it| it.name == fault && it.takes_nodes)
    }

    pub(super) fn has_leader(&self) -> bool {
        let mut faults = self.faults().iter();
        faults.any(|it| it.shape(|shape| shape.hits_leader).is_some())
    }

    pub(super) fn has_peers(&self) -> bool {
        self.clusters.first().is_some_and(|(nodes, _)| *nodes > 1)
    }

    /// The default number of clients and rate.
    pub(super) fn usual_load(&self) -> Option<(u32, f64)> {
        Some((*self.concurrency.first()?, *self.rates.first()?))
    }

    pub(super) fn lowest_rate(&self) -> Option<f64> {
        self.rates.iter().copied().reduce(f64::min)
    }

    /// A rate at which the system is nearly idle, unless the user has set the rate.
    pub(super) fn idle_rate(&self) -> Option<f64> {
        (self.rates.len() > 1).then_some(self.lowest_rate()? * NEARLY_IDLE)
    }

    /// The most clients, and the highest rate.
    pub(super) fn heaviest_load(&self) -> Option<(u32, f64)> {
        let rate = self.rates.iter().copied().reduce(f64::max)?;
        Some((*self.concurrency.iter().max()?, rate))
    }
}

/// What distinguishes a run from the others. A hunt stores it in `corpus.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Schedule {
    /// The name of the strategy that has drawn it.
    #[serde(rename = "theme", default, skip_serializing_if = "Option::is_none")]
    pub strategy: Option<String>,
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
    /// The timeout of an operation, unless the one that all have in common is shorter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation_timeout_ms: Option<u64>,
    /// The size of values, if it is not the one that all have in common.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_size: Option<String>,
    /// The values of variables, each as `NAME=VALUE`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variables: Vec<String>,
    /// The seed of the guide, if that draws the faults during the run. Until then, `faults` has one of each kind that it may use.
    #[serde(skip)]
    pub guide: Option<u64>,
    /// Its faults, in the order of their times.
    pub faults: Vec<PlannedFault>,
}
