//! The description of a target. A new fact is a field here, and never a method of `Target`.

use std::fmt::Debug;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::panic::RefUnwindSafe;
use std::path::Path;
use std::time::Duration;

use crate::internal::keys::Keys;
use crate::{
    BoxFuture, Capability, CommandFault, DEFAULT_LIMIT, DEFAULT_NODES, Node, ProcessEnv, Role, RunDefaults,
};

/// What [`Target::facts`](crate::Target::facts) says about a system. It will get more fields, so start from the default, or from
/// another target's facts, and set those that differ.
///
/// By default a system has a leader, is durable, serves all its objects, has [`DEFAULT_NODES`] nodes, and starts and recovers within
/// [`DEFAULT_LIMIT`]. Everything else is false or empty.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TargetFacts<'a> {
    /// Whether it is one of Partita's own servers. Only they have defects, and options for snapshots and lease reads.
    pub is_ours: bool,
    /// The Debian package that contains the program of its nodes, if there is one.
    pub package: Option<&'static str>,
    /// Whether its nodes have no networking code, and exchange messages on standard input and output. Only such a target has
    /// a latency, and arguments and names for its nodes.
    pub relays_messages: bool,
    /// Whether a healthy cluster has exactly one leader, and all nodes know it.
    pub has_leader: bool,
    /// Whether nodes' statuses name at most one leader per term. If so, Partita checks that.
    pub has_one_leader_a_term: bool,
    /// Whether nodes' logs name at most one leader per term. Logs show every leader, while a status shows only one that leads
    /// when it is polled. `None` means the same as `has_one_leader_a_term`.
    pub logs_one_leader_a_term: Option<bool>,
    /// A regular expression for the line that a node logs when it has itself won an election. Its first group is the term. Without it,
    /// such lines are guessed, and can only make a pass weak.
    pub election_log: Option<&'a str>,
    /// The lines that tell of its other events.
    pub event_logs: EventLogs<'a>,
    /// Whether the term and the position in a node's status never fall while its process runs.
    pub has_monotonic_status: bool,
    /// Whether that term does not fall across a restart.
    pub has_durable_term: bool,
    /// Whether that term may fall across a restart even if writes were committed in it, since it is none that a node must store.
    pub may_forget_term: bool,
    /// Whether the nodes append a trace to the file that `PARTITA_TRACE` names.
    pub writes_trace: bool,
    /// Whether the nodes serve all types of objects that the target offers. If not, only the user knows which they serve, and
    /// Partita tries no other.
    pub serves_all_objects: bool,
    /// Whether clients can read the state of the node they ask, without involving other nodes.
    pub reads_locally: bool,
    /// The isolation levels that clients can ask for (`--isolation`), the default first; none if the system has no such choice.
    pub isolations: &'static [&'static str],
    /// The default number of nodes.
    pub usual_nodes: usize,
    /// How many milliseconds an election takes, if that is longer than a hunt's first faults last. The hunt would never see one end.
    pub slow_election_ms: Option<u64>,
    /// The roles of its nodes, in the order of the nodes; none if all nodes are alike. Faults can be aimed at a role.
    pub roles: &'static [Role],
    /// Whether a single node keeps all the promises of a cluster. Hunts then try that, too.
    pub works_alone: bool,
    /// The target's defaults for options of a run.
    pub run_defaults: RunDefaults,
    /// The container image in which its [`command`](crate::Target::command) runs, if not on this machine's files: a name that the local
    /// engine knows, or the absolute path of an archive.
    pub image: Option<&'a str>,
    /// Whether its nodes are expected to keep their data when they are killed. If not, the default faults kill none.
    pub is_durable: bool,
    /// Whether every node needs its own IP address, because it uses more ports than the two that a [`Node`] has.
    pub needs_own_addresses: bool,
    /// How long the nodes may take to form a cluster after their start.
    pub start_limit: Duration,
    /// How long the cluster may take to recover after all faults are healed.
    pub recovery_limit: Duration,
    /// The texts by which an error says that the stream, table or queue of the clients does not exist. If every node says so after
    /// the faults, acknowledged data is gone.
    pub denials: &'a [&'a str],
    /// How long final reads wait for a change on nodes that have not converged, if eventual consistency is checked. `None` means
    /// the same as `recovery_limit`.
    pub convergence_limit: Option<Duration>,
    /// The text of the target's definition file, if it has one. It is stored with the run.
    pub definition: Option<&'a str>,
    /// The name and summary of each variant that its definition has.
    pub variants: &'a [(String, String)],
    /// The names and addresses of the nodes, if the target is a cluster that is already running.
    pub attached: &'a [(String, SocketAddr)],
    /// Whether Partita can test a cluster that it did not start (`--attach`), given only the nodes' client addresses.
    pub can_be_attached: bool,
    /// The faults for which the user gave commands.
    pub faults: &'static [CommandFault],
    /// What the [`Administrator`](crate::Administrator) can do.
    pub administers: &'static [Capability],
    /// Whether the administrator can [compact and defragment](crate::Administrator::maintain).
    pub is_maintained: bool,
    /// Whether a node's program ends by itself when the node is removed from the cluster.
    pub ends_when_removed: bool,
    /// How nodes become members.
    pub members: MemberFacts,
    /// The operator's procedures that it has.
    pub procedures: crate::ProcedureFacts<'a>,
    /// The faults that it supports, but that a set does not give it. Hunts draw them all the same.
    pub named_faults: &'a [&'a str],
    /// How a node tells that it has installed a snapshot, if it is known to.
    pub snapshot_evidence: Option<SnapshotEvidence<'a>>,
    /// Whether a checksum and its position are read in one step, so that nodes can be compared under load.
    pub has_atomic_checksums: bool,
    /// Whether the target leaves that open. A lasting difference between its checksums is then a sign of a bug.
    pub may_have_atomic_checksums: bool,
    /// Whether it is known to hold texts of up to 4 KiB in place of integers (`--value-size`), in every workload. Others may, too: a
    /// run tries that before its load.
    pub takes_padded_values: bool,
    /// The user's command that prints a node's diagnostics. Take it from the [cluster's target](crate::ClusterTarget), which knows
    /// the nodes' folders.
    pub diagnostics: Option<&'a dyn NodeCommand>,
    /// The variables of its definition.
    pub variables: &'a [Variable],
    /// The names of its calls that must change nothing.
    pub maintenance: &'static [&'static str],
    /// Whether the client of its ordered map has the function `recover`, which is not among those that workloads call.
    pub recovers: bool,
    /// The patterns of the files in which a flipped bit must give an error or the right answer.
    pub checksums: &'a [String],
    /// The keys that its ordered map takes.
    pub keys: Keys,
    /// Whether its nodes serve only after steps that follow their first start.
    pub has_setup_steps: bool,
    /// The fewest nodes with which it starts.
    pub least_nodes: usize,
    /// How programs name one of its nodes, if its client libraries take a URL.
    pub url: Option<Url>,
    /// The names that its nodes must have. If there are none, the run chooses their number and names.
    pub node_names: &'a [String],
    /// Whether its nodes hold copies of the same data, so that it is a gap if a run does not compare them.
    pub has_replicas: bool,
    /// Whether a majority of its nodes may be expected to serve without the others.
    pub has_majorities: bool,
    /// Whether a faulty minority must not keep deposing a healthy leader.
    pub has_stable_leader: bool,
    /// Whether the reports of sanitizers in its logs are no violations.
    pub ignores_sanitizers: bool,
    /// Regular expressions that no line of its logs may match.
    pub forbidden_logs: &'a [String],
    /// Regular expressions for the lines in which a node says that its own state is wrong. Unlike `forbidden_logs` they are no promise
    /// that a run must test, and they don't count in a run whose faults may make that state wrong.
    pub alarms: &'a [&'a str],
    /// Tells from the last kilobytes of a log, up to the end of an alarm, that a correct node has raised it.
    pub is_false_alarm: fn(&str) -> bool,
    /// The variable and the value that give that up, if there are such.
    pub unstable_with: Option<(&'static str, &'static str)>,
    /// Whether its roles are clients of each other, over connections that a fault can hit.
    pub roles_call_each_other: bool,
    /// Whether its clients are a program, whose library may send a request again.
    pub has_client_program: bool,
    /// Whether work may go on after its request was answered, so that a final read can come too early.
    pub works_in_background: bool,
    /// The ports for clients and for peers, if its program has them in its code.
    pub fixed_ports: [Option<u16>; 2],
    /// Whether the other nodes can start only when the first is ready, and leads.
    pub waits_for_first: bool,
    /// Whether its statuses name Raft groups.
    pub has_groups: bool,
    /// What its definition adds to a run. Take it from the [cluster's target](crate::ClusterTarget) once there is one.
    pub stages: Option<&'a dyn Stages>,
}

/// What a target can do with its members, besides adding and removing one.
#[derive(Clone, Copy, Debug, Default)]
pub struct MemberFacts {
    /// A node can join without a vote, and be promoted.
    pub has_learners: bool,
    /// A voter can become such a node.
    pub can_demote: bool,
    /// Whether a node can join only as a learner.
    pub needs_learners: bool,
    /// Its program can't wait to be added, so it must start afterwards.
    pub starts_after_add: bool,
    /// Whether a member can come back at [another address](Node::moved).
    pub can_move: bool,
    /// A single member can serve, and add others.
    pub can_grow_from_one: bool,
    /// Whether the target adds a node only if a majority of the new members runs without it, so never to a single member.
    pub needs_two_to_grow: bool,
}

/// Regular expressions for what a node logs of itself. They only aim faults, and convict nobody.
#[derive(Clone, Copy, Debug, Default)]
pub struct EventLogs<'a> {
    /// The node stands for election. The first group is the term.
    pub candidate: Option<&'a str>,
    /// The node has voted for another.
    pub vote: Option<&'a str>,
    /// The node gives up the end of its log.
    pub truncation: Option<&'a str>,
}

/// Where a node tells that it has installed a snapshot from another.
#[derive(Clone, Copy, Debug)]
pub enum SnapshotEvidence<'a> {
    /// Its status counts them.
    Status,
    /// The node logs a line with this text for each.
    Log(&'a str),
}

/// The parts of `scheme://user@address/database`, but for the address.
#[derive(Clone, Copy, Debug, Default)]
pub struct Url {
    /// The scheme, such as `postgres`.
    pub scheme: &'static str,
    /// The user, if the URL has one.
    pub user: Option<&'static str>,
    /// The database, if the URL has one.
    pub database: Option<&'static str>,
    /// The variable in a node's environment that gives it another user.
    pub user_variable: Option<&'static str>,
    /// The variable in a node's environment that gives it another database.
    pub database_variable: Option<&'static str>,
}

impl Url {
    /// A URL without a user and a database.
    pub fn plain(scheme: &'static str) -> Url {
        Url {
            scheme,
            ..Url::default()
        }
    }
}

/// A variable of a definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variable {
    /// The name between the braces of its placeholder.
    pub name: String,
    /// There is at least one, and the first is the default.
    pub values: Vec<String>,
    /// Whether it may have another value after a restart.
    pub changes: bool,
    /// Whether only the commands of nodes use it, so that a node without data can take any value.
    pub is_only_in_commands: bool,
}

/// A command that is run for each node.
pub trait NodeCommand: Debug + Sync + RefUnwindSafe {
    /// Its words for this node, and its folder and environment.
    fn expanded(&self, cluster: &[Node], node: &Node) -> (Vec<String>, ProcessEnv);
}

/// The stages of a run that only a definition has.
pub trait Stages: Debug + Sync + RefUnwindSafe {
    /// Does ahead of time what [`prepare`](crate::Target::prepare) does for no node in particular, such as compiling the server. What a
    /// compiler does depends on its cache, so it must not be part of a run in virtual time.
    ///
    /// # Errors
    /// When that fails.
    fn build(&self) -> io::Result<()>;

    /// Runs the [job](Role::is_job) with this index once, with its data and its log in `folder`. The error says how it has failed.
    fn run_job<'a>(
        &'a self,
        cluster: &'a [Node],
        role: usize,
        folder: &'a Path,
    ) -> BoxFuture<'a, Result<(), String>>;

    /// Looks once whether the work that was in flight is done, so that the final reads can begin; `None` if there is never any.
    /// The error says why it is not done yet, or may not be.
    fn settle<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
    ) -> Option<BoxFuture<'a, Result<(), String>>>;

    /// Does what an operator does for a cluster that has lost its majority, when it is awaited; `None` if the cluster needs no operator.
    fn after_lost_majority<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
    ) -> Option<BoxFuture<'a, Result<(), String>>>;
}

impl Default for TargetFacts<'_> {
    fn default() -> Self {
        TargetFacts {
            is_ours: false,
            package: None,
            relays_messages: false,
            has_leader: true,
            has_one_leader_a_term: false,
            logs_one_leader_a_term: None,
            election_log: None,
            event_logs: EventLogs::default(),
            has_monotonic_status: false,
            has_durable_term: false,
            may_forget_term: false,
            writes_trace: false,
            serves_all_objects: true,
            reads_locally: false,
            isolations: &[],
            usual_nodes: DEFAULT_NODES,
            slow_election_ms: None,
            roles: &[],
            works_alone: false,
            run_defaults: RunDefaults::default(),
            image: None,
            is_durable: true,
            needs_own_addresses: false,
            start_limit: DEFAULT_LIMIT,
            recovery_limit: DEFAULT_LIMIT,
            denials: &[],
            convergence_limit: None,
            definition: None,
            variants: &[],
            attached: &[],
            can_be_attached: false,
            faults: &[],
            administers: &[],
            is_maintained: false,
            ends_when_removed: false,
            members: MemberFacts::default(),
            snapshot_evidence: None,
            has_atomic_checksums: false,
            may_have_atomic_checksums: false,
            takes_padded_values: false,
            diagnostics: None,
            variables: &[],
            maintenance: &[],
            recovers: false,
            checksums: &[],
            keys: Keys::default(),
            has_setup_steps: false,
            least_nodes: 1,
            url: None,
            node_names: &[],
            has_replicas: true,
            has_majorities: true,
            has_stable_leader: false,
            ignores_sanitizers: false,
            forbidden_logs: &[],
            alarms: &[],
            is_false_alarm: |_| false,
            procedures: Default::default(),
            named_faults: &[],
            unstable_with: None,
            roles_call_each_other: false,
            has_client_program: false,
            works_in_background: false,
            fixed_ports: [None; 2],
            waits_for_first: false,
            has_groups: false,
            stages: None,
        }
    }
}

impl TargetFacts<'_> {
    /// The role of a node; if there are no roles, that of a plain server.
    pub fn role(&self, node: usize) -> Role {
        Role::of(self.roles, node).map_or(Role::new("", None), |role| self.roles[role])
    }

    /// The field of this name, or its default.
    pub fn logs_one_leader_a_term(&self) -> bool {
        self.logs_one_leader_a_term.unwrap_or(self.has_one_leader_a_term)
    }

    /// The field of this name, or its default.
    pub fn convergence_limit(&self) -> Duration {
        self.convergence_limit.unwrap_or(self.recovery_limit)
    }
}
