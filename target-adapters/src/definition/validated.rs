//! A definition after parsing and validation.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use partita_target::internal::keys::Keys;
use partita_target::{EventLogs, MemberFacts, SnapshotEvidence, Url, Variable};
use reqwest::header::HeaderName;

use super::call_client::{Calls, SessionSpec};
use super::extract_from_response::{Condition, Pointer};
use super::groups::GroupsSpec;
use super::placeholders::Placeholders;
use super::reply::ResponseMatcher;
use super::request::RequestSpec;
use super::saved_values::Origin;
use super::template::Template;

use crate::{Capability, CommandFault, RunDefaults, Target};

/// The functions that each type of object offers.
pub(super) type Functions = Vec<(&'static str, &'static [&'static str])>;

pub(super) struct Definition {
    /// Its text, changed so that it means the same in any directory.
    pub(super) copy: String,
    pub(super) name: &'static str,
    pub(super) summary: &'static str,
    /// The name and summary of each variant.
    pub(super) variants: Vec<(String, String)>,
    pub(super) variables: Vec<Variable>,
    pub(super) placeholders: Placeholders,
    pub(super) requirements: Vec<Requirement>,
    /// The nodes of a cluster that already runs.
    pub(super) attached: Vec<(String, SocketAddr)>,
    /// The host names of those that were given by one.
    pub(super) hosts: BTreeMap<String, String>,
    pub(super) faults: &'static [CommandFault],
    /// What injects each of them, what heals it, and what probes it.
    pub(super) fault_commands: Vec<[Vec<Template>; 3]>,
    /// The specification of each role. Without roles, there is one for all nodes.
    pub(super) roles: Vec<RoleSpec>,
    /// What is done once, at the first node, before any node is ready.
    pub(super) bootstrap: Vec<SetupStep>,
    /// What is done once, when all nodes are ready.
    pub(super) setup: Vec<SetupStep>,
    /// What must succeed before the final reads.
    pub(super) settle: Vec<SetupStep>,
    /// What an operator does for a cluster that has lost its majority.
    pub(super) after_lost_majority: Vec<SetupStep>,
    /// The index of the role that gets the steps which name none. Without one, they go to the first node.
    pub(super) role_for_steps: Option<usize>,
    /// The fields from here to `url` are the [facts](crate::TargetFacts) of the same names.
    pub(super) node_names: Vec<String>,
    pub(super) can_be_attached: bool,
    pub(super) has_replicas: bool,
    pub(super) has_stable_leader: bool,
    pub(super) ignores_sanitizers: bool,
    pub(super) forbidden_logs: Vec<String>,
    pub(super) alarms: Vec<&'static str>,
    pub(super) named_faults: Vec<&'static str>,
    pub(super) roles_call_each_other: bool,
    pub(super) works_in_background: bool,
    pub(super) url: Option<Url>,
    /// The fewest nodes, if the definition says.
    pub(super) least_nodes: Option<usize>,
    /// How long the cluster may take to start, and to recover.
    pub(super) limits: [Option<Duration>; 2],
    /// The texts of `gone` under `[client]`.
    pub(super) denials: Vec<&'static str>,
    /// How many nodes a cluster has if the user doesn't say.
    pub(super) nodes: usize,
    /// Whether that is the number in `[run]`.
    pub(super) states_nodes: bool,
    pub(super) run_defaults: RunDefaults,
    /// The image that nodes run in: its name, or the absolute path of its archive.
    pub(super) image: Option<String>,
    /// What prints the version.
    pub(super) version: Option<Vec<Template>>,
    /// The version without such a command, if not the path of the program.
    pub(super) usual_version: Option<&'static str>,
    /// What prints a node's diagnostics.
    pub(super) diagnostics: Option<Vec<Template>>,
    /// What goes with every HTTP request.
    pub(super) headers: Vec<(HeaderName, Template)>,
    /// The file of the certificates that HTTPS trusts. Without one, requests use HTTP.
    pub(super) authority: Option<Template>,
    pub(super) clients: Clients,
    pub(super) session: SessionSpec,
    pub(super) functions: Functions,
    pub(super) store: Store,
    /// The calls that must change nothing.
    pub(super) maintenance: &'static [&'static str],
    pub(super) reads_locally: bool,
    pub(super) needs_own_addresses: bool,
    pub(super) fixed_ports: [Option<u16>; 2],
    pub(super) waits_for_first: bool,
    /// The working directory of nodes, if not the definition's folder.
    pub(super) directory: Option<Template>,
    /// Where a refusal names the leader.
    pub(super) leader_in_refusal: Option<Pointer>,
    pub(super) writes_trace: bool,
    pub(super) status: Option<StatusSpec>,
    pub(super) sum: Option<ChecksumSpec>,
    pub(super) changes: Changes,
}

/// The [facts](crate::TargetFacts) of the same names.
pub(super) struct Store {
    pub(super) recovers: bool,
    pub(super) checksums: Vec<String>,
    pub(super) keys: Keys,
}

/// Software that has to be installed.
pub(super) struct Requirement {
    pub(super) what: String,
    /// A command that succeeds if the software is there.
    pub(super) check: Vec<Template>,
    /// What the user should run if not.
    pub(super) install: Template,
}

/// How the nodes of one role are started.
pub(super) struct RoleSpec {
    /// The target whose nodes these are, if they are not the user's program.
    pub(super) target: Option<&'static dyn Target>,
    /// What is done after each start of a node.
    pub(super) after_start: Vec<SetupStep>,
    /// When a node counts as ready; by default, when it reports its status.
    pub(super) ready: Option<Ready>,
    pub(super) start_check: Option<StartCheck>,
    /// Whether its nodes are certain to listen at `{address}`.
    pub(super) opens_port: bool,
    /// The role in the status of its nodes, if there is no `[status]`.
    pub(super) role_in_status: &'static str,
    /// The number of the signal that asks a node to end, if not SIGTERM.
    pub(super) stop_signal: Option<i32>,
    /// The uid that its programs see as theirs.
    pub(super) user: Option<u32>,
    pub(super) plain: NodeSpec,
    /// How the first node of the cluster is started.
    pub(super) first: NodeSpec,
    /// How a node is started that is going to join.
    pub(super) joining: Option<NodeSpec>,
}

/// A step in the life of a cluster.
pub(super) struct SetupStep {
    /// For messages: `step 2 of [cluster] setup`.
    pub(super) name: String,
    /// The index of the role at whose first node it is made, if it names one.
    pub(super) role: Option<usize>,
    pub(super) query: Query,
    /// Whether it is repeated after it has failed.
    pub(super) is_retried: bool,
    /// A condition that the answer must meet.
    pub(super) until: Option<Template>,
    pub(super) save: Vec<(String, Origin)>,
}

/// How a node is started.
#[derive(Clone, Debug)]
pub(super) struct NodeSpec {
    pub(super) command: Vec<Template>,
    pub(super) environment: BTreeMap<String, Template>,
    /// Files to write into its directory before the first start.
    pub(super) files: BTreeMap<String, Template>,
    /// What is run before its first start.
    pub(super) setup: Option<Vec<Template>>,
}

impl NodeSpec {
    /// Whether it uses this placeholder.
    pub(super) fn has(&self, name: &str) -> bool {
        let words = self.command.iter().chain(self.setup.iter().flatten());
        words
            .chain(self.environment.values())
            .chain(self.files.values())
            .any(|it| it.has(name))
    }
}

pub(super) enum Clients {
    /// A program for each client.
    Program(Vec<Template>),
    /// One program for all.
    SharedProgram(Vec<Template>),
    /// By type of object.
    Calls(BTreeMap<&'static str, Calls>),
}

/// How to tell that a node is ready.
pub(super) enum Ready {
    /// Its client port is open.
    Port,
    /// Its log contains this text, and its client port is open if it has one.
    Log(String),
    /// The node answers this query.
    Answer(Query),
}

/// What a node must pass once, before it is ready for the first time.
pub(super) enum StartCheck {
    /// The node answers a request. A server such as gunicorn opens its port long before that.
    Http,
    /// Its `healthcheck`. After the `limit`, Docker would call it unhealthy.
    Command {
        command: Vec<Template>,
        timeout: Duration,
        limit: Duration,
    },
}

/// How a node is asked for something.
#[derive(PartialEq)]
pub(super) enum Query {
    Request(RequestSpec),
    Command(Vec<Template>),
    /// A request to the shared client program.
    Program {
        f: String,
        value: Option<Template>,
    },
}

impl Query {
    /// Whether it uses this placeholder.
    pub(super) fn has(&self, name: &str) -> bool {
        match self {
            Query::Request(request) => request.has(name),
            Query::Command(words) => words.iter().any(|it| it.has(name)),
            Query::Program { value, .. } => value.iter().any(|it| it.has(name)),
        }
    }
}

/// How to get a node's status.
pub(super) struct StatusSpec {
    pub(super) query: Query,
    /// All pointers but `id` and `snapshots_installed` are into a group's part of a response.
    pub(super) groups: GroupsSpec,
    pub(super) leads: Option<Condition>,
    pub(super) leader: Option<Pointer>,
    pub(super) term: Option<Pointer>,
    pub(super) position: Option<Pointer>,
    /// Whether two leaders in one term are a violation.
    pub(super) one_leader_a_term: bool,
    /// Whether its logs count too. A line that looks like an election may be a follower's, so the default leaves them out.
    pub(super) logs_one_leader_a_term: bool,
    pub(super) has_fixed_leader: bool,
    pub(super) election_log: Option<String>,
    pub(super) candidate_log: Option<String>,
    pub(super) vote_log: Option<String>,
    pub(super) truncation_log: Option<String>,
    pub(super) monotonic: bool,
    pub(super) durable_term: Option<bool>,
    pub(super) members: Option<Pointer>,
    /// Where the nodes without a vote are listed, whether or not they are among the `members`.
    pub(super) learners: Option<Pointer>,
    /// What those two point into, if not the status itself.
    pub(super) members_from: Option<Query>,
    /// The value of `{id}` in changes.
    pub(super) id: Option<Pointer>,
    pub(super) snapshots_installed: Option<Installations>,
    /// The last position in its newest snapshot.
    pub(super) snapshot: Option<Pointer>,
}

/// How a node tells of the snapshots that it has installed.
pub(super) enum Installations {
    Counter(Pointer),
    LogLine(String),
}

/// The administrative calls.
pub(super) struct Changes {
    pub(super) add: Option<ChangeSpec>,
    pub(super) add_learner: Option<ChangeSpec>,
    pub(super) demote: Option<ChangeSpec>,
    pub(super) promote: Option<ChangeSpec>,
    pub(super) remove: Option<ChangeSpec>,
    pub(super) transfer: Option<ChangeSpec>,
    pub(super) snapshot: Option<ChangeSpec>,
    pub(super) ends_when_removed: bool,
    pub(super) members: MemberFacts,
    pub(super) can_roll_back: bool,
    pub(super) backup: Option<Vec<Template>>,
    pub(super) restore: Option<Vec<Template>>,
    pub(super) restores_online: bool,
    /// The command and the arguments of `new_cluster`.
    pub(super) force: Option<Vec<Template>>,
    pub(super) forcing_arguments: Option<Vec<Template>>,
    /// The capabilities that these calls give.
    pub(super) capabilities: &'static [Capability],
}

/// How a change is requested, and the responses other than success.
pub(super) struct ChangeSpec {
    pub(super) query: Query,
    /// The responses that mean that the change had no effect, so that another node can be tried.
    pub(super) fail: Vec<ResponseMatcher>,
    /// The change was already made.
    pub(super) done: Vec<ResponseMatcher>,
}

impl StatusSpec {
    pub(super) fn event_logs(&self) -> EventLogs<'_> {
        EventLogs {
            candidate: self.candidate_log.as_deref(),
            vote: self.vote_log.as_deref(),
            truncation: self.truncation_log.as_deref(),
        }
    }

    pub(super) fn snapshot_evidence(&self) -> Option<SnapshotEvidence<'_>> {
        Some(match self.snapshots_installed.as_ref()? {
            Installations::Counter(_) => SnapshotEvidence::Status,
            Installations::LogLine(text) => SnapshotEvidence::Log(text),
        })
    }

    /// Whether statuses can show two leaders of one term. Without a term in them, only the logs can.
    pub(super) fn has_one_leader_a_term(&self) -> bool {
        self.one_leader_a_term && self.term.is_some()
    }

    /// Does it say who leads?
    pub(super) fn reports_leader(&self) -> bool {
        self.leads.is_some() || self.leader.is_some()
    }
}

/// How to get a checksum of a node's state.
pub(super) struct ChecksumSpec {
    pub(super) query: Query,
    pub(super) position: Pointer,
    /// By default, the whole response.
    pub(super) sum: Option<Pointer>,
    /// Whether the node reads both in one step.
    pub(super) is_atomic: Option<bool>,
}
