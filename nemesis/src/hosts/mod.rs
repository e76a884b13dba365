//! Nodes on other machines. The user's `ssh` starts an agent for each node, from a copy of this program in a temporary directory.
//!
//! Call [`connect`] before entering the sandbox, which has no route to anywhere. Then make the cluster with
//! [`Cluster::on_hosts`](crate::Cluster::on_hosts).

mod remote_node;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub(crate) use self::remote_node::RemoteNode;
use crate::channel::{Agent, Launcher, Topic};
use crate::sandbox::TcpChoice;

/// What an agent on a host is for.
#[derive(Serialize, Deserialize)]
pub(crate) struct Assignment {
    pub(crate) name: String,
    pub(crate) node: usize,
    pub(crate) tcp: TcpChoice,
}

/// What it answers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Machine {
    /// Its temporary directory, and its own program.
    pub(crate) directory: PathBuf,
    pub(crate) program: PathBuf,
    /// Why a fault is not possible there, by its name.
    pub(crate) obstacles: BTreeMap<String, String>,
    /// For the report.
    pub(crate) description: String,
}

/// A machine whose agent waits to run one node.
#[derive(Clone, Debug)]
pub struct Host {
    pub(crate) destination: String,
    pub(crate) agent: Arc<Agent>,
    pub(crate) machine: Machine,
}

impl Host {
    /// Why the fault of this name is not possible there; `None` if no obstacle is known.
    pub fn why_not(&self, fault: &str) -> Option<String> {
        let why = self.machine.obstacles.get(fault)?;
        Some(format!("on {}: {why}", self.destination))
    }

    /// Ends an agent that is not going to be used.
    pub fn release(&self) {
        self.agent.channel.send(Topic::Goodbye, 0, &[]);
    }
}

/// Starts an agent for each node, on the destinations in turn. `program` is this program.
///
/// # Errors
/// When a machine can't be reached, or allows no namespaces: which one, and what it said.
pub fn connect(
    destinations: &[String],
    nodes: &[String],
    program: &Path,
    tcp: TcpChoice,
) -> Result<Vec<Host>, String> {
    let start = |node: usize, destination: &String| {
        let launcher =
            Launcher::over_ssh(destination, program, "agent").map_err(|error| error.to_string())?;
        let assignment = Assignment {
            name: nodes[node].clone(),
            node,
            tcp,
        };
        let started = Agent::start(launcher, Topic::Host, &assignment);
        let (agent, machine) =
            started.map_err(|why| format!("can't start an agent on {destination}: {why}"))?;
        Ok(Host {
            destination: destination.clone(),
            agent: Arc::new(agent),
            machine,
        })
    };
    std::thread::scope(|scope| {
        let placed = (0..nodes.len()).zip(destinations.iter().cycle());
        let started =
            Vec::from_iter(placed.map(|(node, destination)| scope.spawn(move || start(node, destination))));
        started
            .into_iter()
            .map(|started| started.join().expect("a start does not panic"))
            .collect()
    })
}
