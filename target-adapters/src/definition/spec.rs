//! What a definition means, once it is read.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use reqwest::header::HeaderMap;

use super::http_client::{Calls, HttpRequest, ResponseMatcher};
use super::placeholders::Placeholders;
use super::response::{Condition, Pointer};
use super::template::Template;

use crate::{Capability, CommandFault, RunDefaults};

/// The functions that each type of object offers.
pub(super) type Functions = Vec<(&'static str, &'static [&'static str])>;

pub(super) struct Definition {
    /// Its text, as it can be read anywhere else.
    pub(super) copy: String,
    pub(super) name: &'static str,
    pub(super) summary: &'static str,
    pub(super) placeholders: Placeholders,
    /// The nodes of a cluster that already runs.
    pub(super) attached: Vec<(String, SocketAddr)>,
    pub(super) faults: &'static [CommandFault],
    /// What injects each of them, what heals it, and what probes it.
    pub(super) fault_commands: Vec<[Vec<Template>; 3]>,
    pub(super) plain: NodeSpec,
    /// How the first node is started.
    pub(super) first: NodeSpec,
    /// How one is started that is to become a member.
    pub(super) joining: Option<NodeSpec>,
    /// What is run once, when the nodes have been started.
    pub(super) found: Option<Vec<Template>>,
    /// How long the cluster may take to start, and to recover.
    pub(super) limits: [Option<Duration>; 2],
    /// How many nodes a cluster has if the user doesn't say.
    pub(super) nodes: usize,
    pub(super) run_defaults: RunDefaults,
    /// The number of the signal that asks a node to end, if not SIGTERM.
    pub(super) stop_signal: Option<i32>,
    /// What prints the version.
    pub(super) version: Option<Vec<Template>>,
    /// What goes with every HTTP request.
    pub(super) headers: HeaderMap,
    pub(super) clients: Clients,
    pub(super) functions: Functions,
    pub(super) reads_locally: bool,
    pub(super) needs_own_addresses: bool,
    /// When a node counts as one that answers; if nothing is said, when it tells its status.
    pub(super) ready: Option<Ready>,
    pub(super) status: Option<StatusSpec>,
    pub(super) sum: Option<ChecksumSpec>,
    pub(super) changes: Changes,
}

/// How a node is started.
#[derive(Clone, Debug)]
pub(super) struct NodeSpec {
    pub(super) command: Vec<Template>,
    pub(super) environment: BTreeMap<String, Template>,
    /// What is written into its folder first.
    pub(super) files: BTreeMap<String, Template>,
    /// What is run before its first start.
    pub(super) setup: Option<Vec<Template>>,
}

pub(super) enum Clients {
    Program(Vec<Template>),
    /// By type of object.
    Http(BTreeMap<&'static str, Calls>),
}

/// What shows that a node answers.
pub(super) enum Ready {
    /// Somebody listens at its port for clients.
    Port,
    /// This stands in its log, and somebody listens.
    Log(String),
    /// It has an answer to this.
    Answer(Query),
}

/// How a node is asked for something.
pub(super) enum Query {
    Http(HttpRequest),
    Command(Vec<Template>),
}

/// What a node says of itself.
pub(super) struct StatusSpec {
    pub(super) query: Query,
    pub(super) leads: Option<Condition>,
    pub(super) leader: Option<Pointer>,
    pub(super) term: Option<Pointer>,
    pub(super) position: Option<Pointer>,
    /// Is it wrong for two nodes to say that they lead in one term?
    pub(super) one_leader_a_term: bool,
    pub(super) members: Option<Pointer>,
    /// The last position in its newest snapshot.
    pub(super) snapshot: Option<Pointer>,
}

/// What an operator can do.
pub(super) struct Changes {
    pub(super) add: Option<ChangeSpec>,
    pub(super) remove: Option<ChangeSpec>,
    pub(super) transfer: Option<ChangeSpec>,
    pub(super) snapshot: Option<ChangeSpec>,
    pub(super) ends_when_removed: bool,
    /// What all that amounts to.
    pub(super) capabilities: &'static [Capability],
}

/// How a change is asked for, and what answers mean other than that it is done.
pub(super) struct ChangeSpec {
    pub(super) query: Query,
    /// It had no effect; another node may do it.
    pub(super) fail: Vec<ResponseMatcher>,
    /// It was so before.
    pub(super) done: Vec<ResponseMatcher>,
}

impl StatusSpec {
    /// Does it say who leads?
    pub(super) fn reports_leader(&self) -> bool {
        self.leads.is_some() || self.leader.is_some()
    }
}

/// All that a node holds, summed up.
pub(super) struct ChecksumSpec {
    pub(super) query: Query,
    pub(super) position: Pointer,
    /// The whole answer otherwise.
    pub(super) sum: Option<Pointer>,
}
