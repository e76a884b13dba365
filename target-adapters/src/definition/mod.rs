//! Targets that are described by a TOML definition file (`docs/reference/definitions.md`).
//!
//! - [`toml_schema`], [`toml_values`], [`compose_schema`]: the file's syntax. [`load`], [`parse`]: validates it, and builds a [`validated`].
//! - [`keys_by_way`]: which keys processes, virtual time and a host obey.
//! - [`template`]: strings with placeholders. [`placeholders`], [`for_node`]: the values for a node. [`saved_values`]: those from answers.
//! - [`shipped`]: the definitions in the binary. [`installation`]: finds the software that a definition needs.
//! - [`shipped_role`]: a role whose nodes are those of another target.
//! - [`setup_steps`]: the steps that make started nodes a cluster. [`stages`]: builds and jobs.
//! - [`call_client`], [`program_client`], [`multiplexed_program_client`]: the kinds of client. [`client_launch`]: how programs are started.
//!   [`request_log`]: what they sent and received.
//! - [`request`], [`transport`], [`reply`], [`send_error`]: one exchange in any protocol. [`http_transport`], [`proto_files`], [`proto_messages`]: HTTP and gRPC.
//! - [`call_pointers`], [`extract_from_response`], [`call_outcome`], [`error_heuristics`], [`program_response`]: from a response to an outcome.
//!   [`pointer_fit`]: the pointers that never fitted one. [`cut_reply`]: replies that may lack their end.
//! - [`status_observer`]: status and checksums, with the [`member_list`] and the [`groups`]. [`administrator`]: changes. [`diagnostics_command`]: `[node] diagnostics`.
//! - [`admin_request`]: asks a node, through the [`transport`], a [command](spawn_command) or the shared program.

mod admin_request;
mod administrator;
mod call_client;
mod call_outcome;
mod call_pointers;
mod client_launch;
mod compose_schema;
mod cut_reply;
mod diagnostics_command;
mod error_heuristics;
mod extract_from_response;
mod for_node;
mod groups;
mod http_content;
mod http_transport;
mod installation;
mod keys_by_way;
mod load;
mod member_list;
mod multiplexed_program_client;
mod parse;
mod placeholders;
mod pointer_fit;
mod procedures;
mod program_client;
mod program_response;
mod proto_files;
mod proto_messages;
mod reply;
mod request;
mod request_log;
mod saved_values;
mod send_error;
mod setup_steps;
pub(crate) mod shipped;
mod shipped_role;
mod spawn_command;
mod stages;
mod status_observer;
mod template;
mod toml_schema;
mod toml_values;
mod transport;
mod validated;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use futures_util::future::OptionFuture;
use partita_target::ByGroup;

use self::administrator::DefinedAdministrator;
use self::call_client::CallClient;
pub use self::keys_by_way::keys;
pub(crate) use self::load::{host, states_nodes, target, with_variables};
use self::multiplexed_program_client::{SharedClient, SharedProgram};
pub use self::parse::host::Host;
use self::pointer_fit::PointerFit;
use self::program_client::ReadBehavior;
use self::request_log::RequestLog;
use self::saved_values::Saved;
use self::setup_steps::LifeCycle;
use self::shipped_role::ShippedRole;
use self::spawn_command::CommandSpec;
use self::status_observer::DefinedObserver;
pub use self::toml_schema::HostPromise;
use self::validated::{Clients, Definition, NodeSpec, RoleSpec};
use crate::client_skeleton::Driver;
use crate::constant_methods_macro::facts;
use crate::drop_root::AS_USER;
use crate::tls::FirstRefusal;
use crate::{
    Administrator, BoxFuture, Client, ClientError, ClientOptions, Compatibility, FaultCommands, Node,
    Observer, Options, ProcessEnv, Program, Remark, Role, Start, Target, lock,
};

/// A target that a file defines. Clones share their state.
#[derive(Clone)]
pub(crate) struct DefinedTarget {
    definition: &'static Definition,
    state: Arc<ClusterState>,
    /// The group that its changes concern, if not the one that faults aim at.
    group: Option<String>,
    /// While it makes a change: the placeholders for the leader and for the node that is asked.
    of_change: Saved,
}

#[derive(Default)]
struct ClusterState {
    /// Where the nodes keep their data, by name.
    data: Mutex<BTreeMap<String, PathBuf>>,
    /// The folder `{shared}`.
    shared: PathBuf,
    /// The host names of `--attach`, by node.
    hosts: BTreeMap<String, String>,
    /// Whether the commands that only build have run already.
    is_built: bool,
    /// Whether each client must keep to one node.
    binds_clients: bool,
    /// The number of the latest client.
    clients: Mutex<Option<u64>>,
    /// The number of each key that a `{key_number}` has stood for.
    key_numbers: Mutex<std::collections::BTreeMap<Option<partita_history::Value>, i64>>,
    resent: call_client::Resent,
    own_program: PathBuf,
    shipped_roles: Vec<ShippedRole>,
    life_cycle: LifeCycle,
    /// The nodes that have passed the check of their first start.
    checked: Mutex<BTreeSet<usize>>,
    /// How each node starts, by its latest command. Its environment and its files must fit that.
    starts: Mutex<BTreeMap<usize, Start>>,
    /// The nodes that were removed, and not added since.
    removed: Mutex<BTreeSet<usize>>,
    /// What each node has last given as its `[status] id`, unless it was added anew since.
    ids: Mutex<BTreeMap<usize, String>>,
    /// The groups of which each node has ever had a replica.
    groups: Mutex<BTreeMap<usize, BTreeSet<String>>>,
    aimed_group: Mutex<String>,
    /// By node, the terms in which it claimed to lead when it was last polled.
    leading: Mutex<BTreeMap<usize, ByGroup<u64>>>,
    /// What the first status has shown to be wrong with the description of the groups.
    of_groups: OnceLock<Remark>,
    pointers: PointerFit,
    unread_member: Arc<OnceLock<[String; 2]>>,
    tls: OnceLock<Arc<rustls::ClientConfig>>,
    /// The nodes whose certificate was tried as a client would.
    greeted: Mutex<BTreeSet<usize>>,
    refusal: FirstRefusal,
    program: SharedProgram,
    exchanges: Arc<RequestLog>,
    behavior: Arc<ReadBehavior>,
}

impl DefinedTarget {
    fn new(definition: Definition) -> DefinedTarget {
        DefinedTarget {
            definition: Box::leak(Box::new(definition)),
            state: Arc::default(),
            group: None,
            of_change: Saved::new(),
        }
    }

    pub(crate) fn check_has_nodes(&self) -> Result<(), String> {
        self.definition.check_has_nodes()
    }

    pub(crate) fn version_command(&self) -> Option<(Vec<String>, ProcessEnv)> {
        self.definition.version_command()
    }

    fn role_spec(&self, node: usize) -> &'static RoleSpec {
        &self.definition.roles[Role::of(self.definition.placeholders.roles, node).unwrap_or(0)]
    }

    fn role(&self, node: usize) -> Role {
        self.facts().role(node)
    }

    fn shipped_role(&self, node: usize) -> Option<&ShippedRole> {
        self.state
            .shipped_roles
            .iter()
            .find(|role| role.nodes.contains(&node))
    }

    /// The words that run a command of this role as its user.
    fn as_user(&self, role: &RoleSpec, words: Vec<String>) -> Vec<String> {
        let Some(uid) = role.user else {
            return words;
        };
        let helper = [
            self.state.own_program.display().to_string(),
            "helper".into(),
            AS_USER.into(),
            uid.to_string(),
        ];
        helper.into_iter().chain(words).collect()
    }

    fn node_spec(&self, cluster: &[Node], node: &Node) -> &NodeSpec {
        let start = lock(&self.state.starts).get(&index(cluster, node)).copied();
        let number = cluster.iter().position(|known| known.name == node.name);
        let role = self.role_spec(index(cluster, node));
        match &role.joining {
            Some(joining) if start == Some(Start::Joining) => joining,
            _ if number == Some(0) => &role.first,
            _ => &role.plain,
        }
    }

    fn data(&self, node: &Node) -> PathBuf {
        lock(&self.state.data)
            .get(&node.name)
            .cloned()
            .unwrap_or_default()
    }

    /// Numbers fit into 31 bits. A cluster that already runs may remember those of earlier runs, whose clients had other names.
    fn next_client_number(&self, name: &str) -> u64 {
        let first = || match self.state.life_cycle.are_nodes_ours() {
            true => 0,
            false => BuildHasherDefault::<DefaultHasher>::default().hash_one(name) % (1 << 30),
        };
        let mut latest = lock(&self.state.clients);
        let number = latest.unwrap_or_else(first) + 1;
        *latest.insert(number)
    }

    fn has_groups(&self) -> bool {
        self.definition
            .status
            .as_ref()
            .is_some_and(|it| it.groups.is_given())
    }

    /// The node that last claimed to lead this group in the highest term.
    fn leader_of(&self, group: &str) -> Option<usize> {
        let leading = lock(&self.state.leading);
        let claims = leading
            .iter()
            .filter_map(|(&node, terms)| Some((terms.get(group)?, node)));
        claims.max().map(|(_, node)| node)
    }

    fn saved(&self) -> Saved {
        self.state.life_cycle.saved()
    }
}

/// The index of a node.
fn index(cluster: &[Node], node: &Node) -> usize {
    cluster
        .iter()
        .position(|known| known.name == node.name)
        .unwrap_or(0)
}

impl Target for DefinedTarget {
    facts! { self;
        name: self.definition.name,
        summary: self.definition.summary,
        has_leader: self.definition.status.as_ref().is_some_and(validated::StatusSpec::reports_leader),
        election_log: self.definition.status.as_ref().and_then(|status| status.election_log.as_deref()),
        event_logs: self.definition.status.as_ref().map(validated::StatusSpec::event_logs).unwrap_or_default(),
        has_monotonic_status: self.definition.status.as_ref().is_some_and(|status| status.monotonic),
        has_durable_term: self.definition.status.as_ref().is_some_and(|status| status.durable_term == Some(true)),
        may_forget_term: self.definition.status.as_ref().is_some_and(|status| status.durable_term == Some(false)),
        writes_trace: self.definition.writes_trace,
        has_majorities: !self.definition.status.as_ref().is_some_and(|status| status.has_fixed_leader),
        has_one_leader_a_term: self.definition.status.as_ref().is_some_and(validated::StatusSpec::has_one_leader_a_term),
        logs_one_leader_a_term: Some(self.definition.status.as_ref().is_some_and(|status| status.logs_one_leader_a_term && status.groups.list.is_none())),
        has_groups: self.has_groups(),
        fixed_ports: self.definition.fixed_ports,
        waits_for_first: self.definition.waits_for_first,
        reads_locally: self.definition.reads_locally,
        needs_own_addresses: self.definition.needs_own_addresses,
        usual_nodes: self.definition.nodes,
        start_limit: self.definition.limits[0].unwrap_or_else(|| self.definition.slowest(|it| it.start_limit)),
        recovery_limit: self.definition.limits[1].unwrap_or_else(|| self.definition.slowest(|it| it.recovery_limit)),
        denials: &self.definition.denials,
        can_be_attached: self.definition.can_be_attached,
        has_replicas: self.definition.has_replicas,
        has_stable_leader: self.definition.has_stable_leader,
        ignores_sanitizers: self.definition.ignores_sanitizers,
        forbidden_logs: &self.definition.forbidden_logs,
        alarms: &self.definition.alarms,
        roles_call_each_other: self.definition.roles_call_each_other,
        has_client_program: !matches!(self.definition.clients, Clients::Calls(_)),
        works_in_background: self.definition.works_in_background,
        url: self.definition.url,
        node_names: &self.definition.node_names,
        least_nodes: self.definition.least_nodes.unwrap_or(1),
        works_alone: self.definition.least_nodes == Some(1),
        stages: Some(self),
        administers: self.definition.changes.capabilities,
        ends_when_removed: self.definition.changes.ends_when_removed,
        members: self.definition.changes.members,
        procedures: self.procedure_facts(),
        named_faults: &self.definition.named_faults,
        snapshot_evidence: self.definition.status.as_ref().and_then(validated::StatusSpec::snapshot_evidence),
        has_atomic_checksums: self.definition.sum.as_ref().is_some_and(|it| it.is_atomic == Some(true)),
        may_have_atomic_checksums: self.definition.sum.as_ref().is_some_and(|it| it.is_atomic.is_none()),
        roles: self.definition.placeholders.roles,
        variants: &self.definition.variants,
        run_defaults: self.definition.run_defaults,
        definition: Some(&self.definition.copy),
        image: self.definition.image.as_deref(),
        attached: &self.definition.attached,
        faults: self.definition.faults,
        diagnostics: self.definition.diagnostics.as_ref().map(|_| self as _),
        variables: &self.definition.variables,
        maintenance: self.definition.maintenance,
        recovers: self.definition.store.recovers,
        checksums: &self.definition.store.checksums,
        keys: self.definition.store.keys,
        has_setup_steps: !self.definition.bootstrap.is_empty() || !self.definition.setup.is_empty(),
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        let mut offered = self.definition.functions.iter();
        offered
            .find(|(name, _)| *name == object)
            .map_or(&[], |(_, functions)| functions)
    }

    fn for_cluster(&self, options: &Options) -> Option<Arc<dyn Target>> {
        let shipped_role = |(at, role): (usize, &RoleSpec)| {
            let target = role.target?;
            let nodes = Role::members(self.definition.placeholders.roles, at, usize::MAX);
            Some(ShippedRole::new(target, nodes, options))
        };
        let state = Arc::new(ClusterState {
            own_program: options.own_program.clone(),
            shipped_roles: self
                .definition
                .roles
                .iter()
                .enumerate()
                .filter_map(shipped_role)
                .collect(),
            shared: options.shared.clone(),
            hosts: options.hosts.clone(),
            is_built: options.is_built,
            binds_clients: options.binds_clients,
            refusal: FirstRefusal::for_cluster(),
            ..ClusterState::default()
        });
        Some(Arc::new(DefinedTarget {
            state,
            ..self.clone()
        }))
    }

    fn compatibility(&self, _: &Program, _: &Program) -> Compatibility {
        match self.definition.changes.can_roll_back {
            true => Compatibility::FULL,
            false => Compatibility::FORWARD,
        }
    }

    fn exchanges(&self) -> Vec<(String, String)> {
        self.state.exchanges.take()
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        self.definition.locate(options.binary.as_deref())
    }

    fn attach(&self, node: &Node, data: &Path) {
        if self.definition.copy.contains("{shared}") {
            // Whatever uses the folder reports that it is missing.
            let _ = std::fs::create_dir_all(&self.state.shared);
        }
        lock(&self.state.data).insert(node.name.clone(), data.to_owned());
    }

    fn fault_commands(&self, fault: &str, cluster: &[Node], node: &Node) -> Option<FaultCommands> {
        let number = self
            .definition
            .faults
            .iter()
            .position(|known| known.name == fault)?;
        let commands = self.definition.fault_commands[number].each_ref();
        let [inject, heal, probe] = commands.map(|command| self.command_spec(command, cluster, node));
        Some(FaultCommands {
            inject: inject.words,
            heal: heal.words,
            probe: probe.words,
            process_env: ProcessEnv {
                directory: Some(probe.folder),
                environment: probe.environment,
                ..ProcessEnv::default()
            },
        })
    }

    fn prepare(&self, cluster: &[Node], node: &Node, data: &Path) -> io::Result<()> {
        self.attach(node, data);
        self.state.life_cycle.note_that_nodes_are_ours();
        if let Some(role) = self.shipped_role(index(cluster, node)) {
            role.prepare(cluster, node, data)?;
        }
        let node_spec = self.node_spec(cluster, node);
        self.set_up_node(self.role_spec(index(cluster, node)), node_spec, cluster, node)
    }

    fn command(
        &self,
        program: &Program,
        options: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        start: Start,
    ) -> Vec<String> {
        self.attach(node, data);
        if let Some(role) = self.shipped_role(index(cluster, node)) {
            return role.command(options, cluster, node, data);
        }
        lock(&self.state.starts).insert(index(cluster, node), start);
        let command = &self.node_spec(cluster, node).command;
        if self.definition.image.is_some() {
            // The program is not on this machine.
            return self.with_context(cluster, node, |context| {
                self.definition.placeholders.words(command, context)
            });
        }
        let mut words = self.command_spec(command, cluster, node).words;
        // Another role may have another program.
        let is_replaced = self.facts().roles.is_empty()
            || command.first() == self.definition.first_own_role().plain.command.first();
        if options.binary.is_some() && is_replaced {
            words[0] = program.path.display().to_string();
        }
        self.as_user(self.role_spec(index(cluster, node)), words)
    }

    fn process_env(&self, cluster: &[Node], node: &Node, data: &Path) -> ProcessEnv {
        self.attach(node, data);
        let CommandSpec {
            environment, folder, ..
        } = self.command_spec(&[], cluster, node);
        let mut all = match self.shipped_role(index(cluster, node)) {
            Some(role) => role.target.process_env(role.cluster(cluster), node, data),
            None => ProcessEnv {
                directory: Some(match &self.definition.directory {
                    Some(own) => folder.join(self.text(own, cluster, node)),
                    None => folder,
                }),
                ..ProcessEnv::default()
            },
        };
        // A shipped target finds its programs in its own installation.
        let is_ours = |name: &String| name != "PATH" || !all.environment.contains_key(name);
        let environment = Vec::from_iter(environment.into_iter().filter(|(name, _)| is_ours(name)));
        all.environment.extend(environment);
        all.stop_signal = self
            .role_spec(index(cluster, node))
            .stop_signal
            .or(all.stop_signal);
        all.answer_limit = self.definition.limits[0].or(all.answer_limit);
        all
    }

    fn initialize<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.form_cluster(cluster, source, timeout))
    }

    fn after_start<'a>(
        &'a self,
        cluster: &'a [Node],
        node: usize,
        source: Option<IpAddr>,
    ) -> Option<BoxFuture<'a, ()>> {
        let of_target = self.shipped_role(node).and_then(|role| {
            role.target
                .after_start(role.cluster(cluster), node - role.nodes.start, source)
        });
        let has_steps = !self.role_spec(node).after_start.is_empty();
        let own = has_steps.then(|| self.run_after_start(cluster, node, source));
        (of_target.is_some() || has_steps).then(|| {
            Box::pin(async { _ = tokio::join!(OptionFuture::from(of_target), OptionFuture::from(own)) }) as _
        })
    }

    fn remarks(&self) -> Vec<Remark> {
        let of_targets = self
            .state
            .shipped_roles
            .iter()
            .flat_map(|role| role.target.remarks());
        self.state
            .life_cycle
            .remarks()
            .into_iter()
            .chain(of_targets.filter(|remark| !matches!(remark, Remark::UnfitPointer { .. })))
            .chain(self.state.refusal.remark())
            .chain(self.state.resent.remark())
            .chain(self.state.of_groups.get().cloned())
            .chain(self.unfit_pointers())
            .collect()
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        let mut from_node = (node..cluster.len()).chain(0..node);
        let serving = from_node
            .find(|&at| self.role(at).serves_clients)
            .ok_or("no node serves clients")?;
        let client: Box<dyn Client> = match &self.definition.clients {
            Clients::Program(command) => {
                Box::new(self.program_client(command, cluster, (serving, name), options)?)
            }
            Clients::SharedProgram(_) => {
                Box::new(SharedClient::new(self.clone(), cluster, serving, name, options))
            }
            Clients::Calls(calls) => {
                let calls = calls.get(options.object).ok_or("there are no such objects")?;
                CallClient::new(self.clone(), calls, cluster, (node, name), options)?
                    .into_client(options.timeout)
            }
        };
        Ok(self.definition.store.keys.around(options.object, client))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        let observer = DefinedObserver::new(self.clone(), cluster, source, timeout)?;
        Ok(Box::new(observer))
    }

    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        let administrator = DefinedAdministrator::new(self.clone(), cluster, timeout)?;
        Ok(Some(Box::new(administrator)))
    }
}

#[cfg(test)]
mod tests;
