//! Where the nodes of a run are.

use std::net::SocketAddr;

use partita_nemesis::containers::Name;
use partita_nemesis::hosts::Host;

/// Where the nodes are.
#[derive(Clone, Debug)]
pub(crate) enum Placement {
    /// Partita starts them on this machine.
    Local,
    /// Partita starts them on other machines.
    Hosts {
        destinations: Vec<String>,
        /// The agent of each node. A process that only starts runs has none.
        agents: Vec<Host>,
    },
    /// The nodes already run, in these containers.
    Containers(Vec<(String, Name)>),
    /// The nodes already run, and only the addresses for their clients are known.
    Addresses(Vec<(String, SocketAddr)>),
}

impl Placement {
    pub(crate) fn is_local(&self) -> bool {
        matches!(self, Placement::Local)
    }

    /// Whether the cluster already runs, so that others may use it, too. It then gets only the faults that were named, one run
    /// at a time; its whole state is never read; and a run waits for it to recover even after a violation.
    pub(crate) fn is_attached(&self) -> bool {
        matches!(self, Placement::Containers(_) | Placement::Addresses(_))
    }

    /// Whether agents stand between the controller and the nodes.
    pub(crate) fn has_agents(&self) -> bool {
        matches!(self, Placement::Hosts { .. } | Placement::Containers(_))
    }

    pub(crate) fn has_containers(&self) -> bool {
        matches!(self, Placement::Containers(_))
    }

    /// Each node with its container, if they are in containers.
    pub(crate) fn containers(&self) -> &[(String, Name)] {
        match self {
            Placement::Containers(containers) => containers,
            _ => &[],
        }
    }

    /// The destinations of ssh, if the nodes are on other machines.
    pub(crate) fn hosts(&self) -> &[String] {
        match self {
            Placement::Hosts { destinations, .. } => destinations,
            _ => &[],
        }
    }
}
