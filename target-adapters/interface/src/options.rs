//! The options of a run that concern its target.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// What a target learns about a run.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Partita's own program, which contains our own servers and the targets' helper processes.
    pub own_program: PathBuf,
    /// The program to run as a node, instead of the one found.
    pub binary: Option<PathBuf>,
    /// The deliberate bug to switch on, for our own servers.
    pub defect: Option<String>,
    /// Log entries between snapshots, for our own servers.
    pub snapshot_entries: Option<u64>,
    /// Whether leaders answer reads while they hold a lease, for our own servers.
    pub lease_reads: bool,
    /// The file in which nodes record their steps, for our own servers.
    pub steps: Option<PathBuf>,
    /// The isolation level that clients ask for, if the target has any.
    pub isolation: Option<String>,
    /// The seed of everything random.
    pub seed: u64,
    /// The name of the workload.
    pub workload: &'static str,
    /// The type of object that the workload uses.
    pub object: &'static str,
    /// The name of the topology that says which nodes are neighbours, if the user chose one.
    pub topology: Option<String>,
    /// The run directory, in which a node's own files are in `nodes/NAME`. It is empty while the program is being located.
    pub directory: PathBuf,
    /// The path by which nodes and clients reach the folder `shared` in the run directory.
    pub shared: PathBuf,
    /// The host name that the user gave for a node that already runs, by the node's name. Certificates are checked against it.
    pub hosts: BTreeMap<String, String>,
    /// Whether the fault `twins` is planned, for which the input of the nodes must be kept.
    pub has_twins: bool,
    /// More arguments for the program of each node.
    pub node_arguments: Vec<String>,
    /// The mean delay of a message that neither comes from a client nor goes to one.
    pub latency: Duration,
    /// How delays vary around that.
    pub latency_distribution: LatencyDistribution,
    /// Whether the run is in virtual time, in which the relay is [stepped](crate::Relay::step).
    pub virtual_time: bool,
    /// Whether [`Stages::build`](crate::Stages::build) was called for this run, in another process.
    pub is_built: bool,
    /// Whether a planned fault removes or adds members.
    pub changes_members: bool,
    /// Whether each client must keep to the node that has first served it, as in a check of sequential consistency.
    pub binds_clients: bool,
}

impl Options {
    /// The start of a command line that runs the [`helper`](crate::Target::helper) of the named target. Append its arguments.
    pub fn helper(&self, target: &str) -> Vec<String> {
        let program = self.own_program.display().to_string();
        vec![program, "helper".into(), target.into()]
    }
}

/// How the delays of messages vary around their mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum LatencyDistribution {
    /// Always the mean
    #[default]
    Constant,
    /// From 0 to twice the mean
    Uniform,
    /// Mostly short, and now and then very long
    Exponential,
}

impl LatencyDistribution {
    /// The delay that this share of all delays, at least 0 and less than 1, does not exceed.
    pub fn quantile(self, mean: Duration, share: f64) -> Duration {
        match self {
            LatencyDistribution::Constant => mean,
            LatencyDistribution::Uniform => mean.mul_f64(2.0 * share),
            LatencyDistribution::Exponential => mean.mul_f64((1.0 - share).ln().abs()),
        }
    }
}
