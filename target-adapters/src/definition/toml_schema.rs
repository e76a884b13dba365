//! The serde types of a definition file. Their meaning is in `harness/schemas/definition.schema.json`.

mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU16;
use std::path::PathBuf;

use partita_history::object::{self, ObjectType};
use serde::Deserialize;
use serde::de::IntoDeserializer;
use toml::Spanned;
use toml::de::DeTable;

pub(super) use self::steps::Steps;
use super::compose_schema::{DependsOn, HealthCheck};
pub(super) use super::toml_values::{Matchers, Port, Texts, Words};

/// A string with placeholders, and its position in the file.
pub(super) type Text = Spanned<String>;
/// A command with placeholders, and its position in the file.
pub(super) type Command = Spanned<Words>;

/// The optional version of the format, which must be 1.
#[derive(Default, Deserialize)]
#[serde(try_from = "u32")]
pub(super) struct Format;

impl TryFrom<u32> for Format {
    type Error = String;

    fn try_from(version: u32) -> Result<Format, String> {
        if version == 1 {
            Ok(Format)
        } else {
            Err(format!(
                "this version of Partita reads definitions of format 1, and not {version}"
            ))
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Definition {
    #[serde(default, rename = "format")]
    pub(super) _format: Format,
    pub(super) name: Option<Spanned<String>>,
    pub(super) summary: Option<String>,
    pub(super) folder: Option<Spanned<PathBuf>>,
    pub(super) default_variant: Option<Text>,
    pub(super) installation: Option<Text>,
    #[serde(default)]
    pub(super) requires: Vec<Requirement>,
    #[serde(default)]
    pub(super) variables: Variables,
    #[serde(default)]
    pub(super) role: BTreeMap<Spanned<String>, Role>,
    #[serde(default)]
    pub(super) node: Node,
    pub(super) host: Option<Host>,
    #[serde(default)]
    pub(super) attach: BTreeMap<String, Spanned<String>>,
    #[serde(default)]
    pub(super) fault: BTreeMap<Spanned<String>, Fault>,
    #[serde(default)]
    pub(super) first: NodeOverride,
    pub(super) joining: Option<NodeOverride>,
    #[serde(default)]
    pub(super) cluster: Cluster,
    #[serde(default)]
    pub(super) run: Run,
    #[serde(default)]
    pub(super) client: Client,
    pub(super) ready: Option<Spanned<Ready>>,
    pub(super) status: Option<Spanned<Status>>,
    pub(super) checksum: Option<Spanned<Checksum>>,
    #[serde(default)]
    pub(super) change: Changes,
    #[serde(default)]
    pub(super) maintenance: Calls,
    /// The tables of calls of the user's own types of objects.
    #[serde(default)]
    pub(super) object: BTreeMap<Spanned<String>, Calls>,
    /// The table of calls of each built-in type of object that has one.
    #[serde(skip)]
    pub(super) objects: Vec<(&'static ObjectType, Calls)>,
    /// The names of the [keys](crate::keys) that the file has.
    #[serde(skip)]
    pub(super) written: BTreeSet<String>,
}

impl Definition {
    /// Whether it has a host, and says neither how real nodes are started nor where they are.
    pub(super) fn is_only_hosted(&self) -> bool {
        let has_nodes = self.node.command.is_some() || self.node.image.is_some() || !self.role.is_empty();
        self.host.is_some() && !has_nodes && self.attach.is_empty()
    }

    /// The tables of objects are taken out first, because their names are not known to serde.
    pub(super) fn of(mut root: Spanned<DeTable<'_>>) -> Result<Definition, toml::de::Error> {
        let mut objects = Vec::new();
        for object in object::ALL {
            if let Some(table) = root.get_mut().remove(object.name) {
                objects.push((object, Calls::deserialize(table.into_deserializer())?));
            }
        }
        let rest = Definition::deserialize(root.into_deserializer())?;
        Ok(Definition { objects, ..rest })
    }
}

/// Texts by the name of their placeholder.
pub(super) type Variables = BTreeMap<Spanned<String>, Text>;

/// Software that has to be installed.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Requirement {
    pub(super) what: String,
    pub(super) check: Command,
    pub(super) install: Text,
}

/// A kind of node, and how it differs from `[node]`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Role {
    pub(super) nodes: Option<Spanned<u8>>,
    pub(super) clients: Option<bool>,
    #[serde(default)]
    pub(super) variables: Variables,
    pub(super) command: Option<Command>,
    #[serde(default, deserialize_with = "super::compose_schema::environment")]
    pub(super) environment: BTreeMap<String, Text>,
    #[serde(default)]
    pub(super) files: BTreeMap<Spanned<String>, Text>,
    pub(super) setup: Option<Command>,
    pub(super) after_start: Option<Spanned<Steps>>,
    pub(super) ready: Option<Spanned<Ready>>,
    pub(super) stop: Option<Text>,
    pub(super) user: Option<Text>,
    pub(super) target: Option<Text>,
    pub(super) port: Option<bool>,
    #[serde(default)]
    pub(super) depends_on: DependsOn,
    pub(super) restart: Option<Text>,
    pub(super) healthcheck: Option<Spanned<HealthCheck>>,
    #[serde(default)]
    pub(super) once: bool,
}

/// How a node is started.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Node {
    pub(super) image: Option<String>,
    pub(super) command: Option<Command>,
    pub(super) environment: BTreeMap<String, Text>,
    pub(super) files: BTreeMap<Spanned<String>, Text>,
    pub(super) setup: Option<Command>,
    pub(super) after_start: Option<Spanned<Steps>>,
    pub(super) peers: Option<Text>,
    pub(super) separator: Option<String>,
    pub(super) own_address: bool,
    pub(super) directory: Option<Text>,
    pub(super) port: Option<NonZeroU16>,
    pub(super) peer_port: Option<NonZeroU16>,
    pub(super) waits_for_first: bool,
    pub(super) trace: bool,
    pub(super) ports: Vec<Spanned<String>>,
    pub(super) version: Option<Command>,
    pub(super) diagnostics: Option<Command>,
    pub(super) stop: Option<Spanned<String>>,
    pub(super) user: Option<Text>,
}

/// The program that holds all nodes in a simulation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Host {
    pub(super) command: Command,
    pub(super) recovery_limit: Option<Text>,
    #[serde(default)]
    pub(super) actions: Vec<Text>,
    #[serde(default)]
    pub(super) failure_points: Vec<Text>,
    #[serde(default)]
    pub(super) promises: Vec<HostPromise>,
    #[serde(default)]
    pub(super) needs_all_nodes: bool,
}

impl Host {
    /// The names of the faults that it adds to the simulator's.
    pub(super) fn faults(&self) -> impl Iterator<Item = String> {
        let repeats = self
            .promises
            .contains(&HostPromise::AppliesOnce)
            .then(|| "repeat-request".into());
        let own = self.actions.iter().chain(&self.failure_points);
        own.map(|it| it.get_ref().clone()).chain(repeats)
    }
}

/// What only some libraries promise in a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostPromise {
    /// Each request gets an answer once the cluster is healthy.
    CallsReturn,
    /// Each request gets an answer before a clean stop of its node ends.
    CallsReturnAtStop,
    /// A cluster without faults keeps its leader.
    CalmLeader,
    /// Such a cluster makes the voter its leader that it is asked to.
    Handover,
    /// An append that comes twice is applied once.
    AppliesOnce,
}

/// The commands of a fault.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Fault {
    pub(super) summary: Option<String>,
    pub(super) inject: Command,
    pub(super) heal: Command,
    pub(super) probe: Command,
}

/// `[first]` or `[joining]`: overrides of `[node]`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct NodeOverride {
    pub(super) command: Option<Command>,
    pub(super) environment: BTreeMap<String, Text>,
    pub(super) files: BTreeMap<Spanned<String>, Text>,
    pub(super) setup: Option<Command>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cluster {
    pub(super) bootstrap: Option<Spanned<Steps>>,
    pub(super) setup: Option<Spanned<Steps>>,
    pub(super) settle: Option<Spanned<Steps>>,
    pub(super) after_lost_majority: Option<Spanned<Steps>>,
    pub(super) start_limit: Option<Spanned<String>>,
    pub(super) recovery_limit: Option<Spanned<String>>,
    pub(super) least_nodes: Option<Spanned<u8>>,
    /// For a shipped definition: how its URL begins when it is a role.
    pub(super) url_scheme: Option<String>,
}

/// Defaults for options of `partita run`. As in `partita.toml`, a name may have `-` or `_`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Run {
    pub(super) nodes: Option<Spanned<u8>>,
    pub(super) concurrency: Option<Spanned<u32>>,
    pub(super) rate: Option<Spanned<f64>>,
    #[serde(alias = "operation-timeout")]
    pub(super) operation_timeout: Option<Text>,
    #[serde(alias = "time-limit")]
    pub(super) time_limit: Option<Text>,
    #[serde(alias = "nemesis-interval")]
    pub(super) nemesis_interval: Option<Text>,
    #[serde(alias = "max-outage")]
    pub(super) max_outage: Option<Text>,
    pub(super) max_outage_per_key: Option<bool>,
    pub(super) spread_keys: Option<bool>,
    pub(super) lease: Option<Text>,
    #[serde(default)]
    pub(super) overdraft: bool,
    #[serde(default, alias = "stable-leader")]
    pub(super) stable_leader: bool,
    #[serde(alias = "cold-keys")]
    pub(super) cold_keys: Option<u32>,
    pub(super) sanitizers: Option<bool>,
    #[serde(default, alias = "forbidden-logs")]
    pub(super) forbidden_logs: Vec<Text>,
    #[serde(default)]
    pub(super) alarms: Vec<Text>,
    #[serde(default)]
    pub(super) named_faults: Vec<String>,
    #[serde(alias = "value-size")]
    pub(super) value_size: Option<String>,
    pub(super) consistency: Option<String>,
    pub(super) workload: Option<String>,
    pub(super) model: Option<String>,
    pub(super) durability: Option<Durability>,
    #[serde(alias = "bypass-log")]
    pub(super) bypass_log: Option<Spanned<Vec<String>>>,
    #[serde(alias = "atomic-bytes")]
    pub(super) atomic_bytes: Option<Spanned<i64>>,
    pub(super) checksums: Option<Spanned<toml::Value>>,
    #[serde(alias = "key-size")]
    pub(super) key_size: Option<Spanned<toml::Value>>,
    #[serde(alias = "binary-keys")]
    pub(super) binary_keys: Option<Spanned<bool>>,
    #[serde(default, alias = "without-faults")]
    pub(super) without_faults: Vec<String>,
}

/// Which writes to an ordered map survive a crash.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Durability {
    Full,
    Acknowledged,
    Prefix,
}

/// What all clients have in common, and their program, if they are one.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Client {
    pub(super) command: Option<Command>,
    pub(super) functions: Option<BTreeMap<Spanned<String>, Vec<Spanned<String>>>>,
    pub(super) maintenance: Vec<Spanned<String>>,
    pub(super) local_reads: bool,
    pub(super) shared: bool,
    pub(super) authority: Option<Text>,
    pub(super) cookies: Option<bool>,
    pub(super) login: Vec<Spanned<Call>>,
    pub(super) headers: BTreeMap<Spanned<String>, Spanned<String>>,
    pub(super) info: Matchers,
    pub(super) fail: Matchers,
    pub(super) retry: Matchers,
    pub(super) gone: Option<Spanned<Texts>>,
    pub(super) trust_status: bool,
    pub(super) leader: Option<Text>,
    pub(super) proto: Option<Spanned<Texts>>,
    pub(super) reply_ends: Option<Texts>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Ready {
    pub(super) get: Option<Text>,
    pub(super) log: Option<String>,
    pub(super) command: Option<Command>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Status {
    pub(super) get: Option<Text>,
    pub(super) post: Option<Text>,
    pub(super) grpc: Option<Text>,
    pub(super) redis: Option<Command>,
    pub(super) line: Option<Text>,
    pub(super) port: Option<Port>,
    pub(super) body: Option<Text>,
    pub(super) command: Option<Command>,
    pub(super) program: Option<Text>,
    pub(super) groups: Option<Text>,
    pub(super) group: Option<Text>,
    pub(super) leads: Option<Spanned<String>>,
    pub(super) leader: Option<Spanned<String>>,
    pub(super) term: Option<Spanned<String>>,
    pub(super) position: Option<Spanned<String>>,
    pub(super) one_leader_a_term: Option<bool>,
    #[serde(default)]
    pub(super) fixed_leader: bool,
    pub(super) election_log: Option<Text>,
    pub(super) candidate_log: Option<Text>,
    pub(super) vote_log: Option<Text>,
    pub(super) truncation_log: Option<Text>,
    #[serde(default)]
    pub(super) monotonic: bool,
    #[serde(default)]
    pub(super) durable_term: Option<bool>,
    pub(super) members: Option<Spanned<String>>,
    pub(super) learners: Option<Spanned<String>>,
    pub(super) members_from: Option<Spanned<MembersFrom>>,
    pub(super) id: Option<Spanned<String>>,
    pub(super) snapshot: Option<Spanned<String>>,
    pub(super) snapshots_installed: Option<Spanned<String>>,
}

impl Definition {
    pub(super) fn has_groups(&self) -> bool {
        let status = self.status.as_ref().map(Spanned::get_ref);
        status.is_some_and(|it| it.groups.is_some() || it.group.is_some())
    }
}

/// A second request of `[status]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MembersFrom {
    pub(super) get: Option<Text>,
    pub(super) post: Option<Text>,
    pub(super) grpc: Option<Text>,
    pub(super) redis: Option<Command>,
    pub(super) line: Option<Text>,
    pub(super) port: Option<Port>,
    pub(super) body: Option<Text>,
    pub(super) command: Option<Command>,
    pub(super) program: Option<Text>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Checksum {
    pub(super) get: Option<Text>,
    pub(super) post: Option<Text>,
    pub(super) grpc: Option<Text>,
    pub(super) redis: Option<Command>,
    pub(super) line: Option<Text>,
    pub(super) port: Option<Port>,
    pub(super) body: Option<Text>,
    pub(super) command: Option<Command>,
    pub(super) program: Option<Text>,
    pub(super) position: Spanned<String>,
    pub(super) sum: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) atomic: Option<bool>,
}

/// The administrative calls.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Changes {
    pub(super) add: Option<Spanned<Change>>,
    pub(super) add_learner: Option<Spanned<Change>>,
    pub(super) demote: Option<Spanned<Change>>,
    pub(super) promote: Option<Spanned<Change>>,
    pub(super) remove: Option<Spanned<Change>>,
    pub(super) transfer: Option<Spanned<Change>>,
    pub(super) snapshot: Option<Spanned<Change>>,
    pub(super) ends_when_removed: bool,
    pub(super) starts_after_add: bool,
    pub(super) new_address: bool,
    pub(super) survives_lost_disk: bool,
    pub(super) rolls_back: bool,
    pub(super) backup: Option<Command>,
    pub(super) restore: Option<Command>,
    pub(super) restores_online: bool,
    pub(super) new_cluster: NewCluster,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewCluster {
    pub(super) command: Option<Command>,
    pub(super) arguments: Option<Command>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Change {
    pub(super) get: Option<Text>,
    pub(super) put: Option<Text>,
    pub(super) post: Option<Text>,
    pub(super) patch: Option<Text>,
    pub(super) delete: Option<Text>,
    pub(super) grpc: Option<Text>,
    pub(super) redis: Option<Command>,
    pub(super) line: Option<Text>,
    pub(super) port: Option<Port>,
    pub(super) body: Option<Text>,
    pub(super) command: Option<Command>,
    pub(super) program: Option<Text>,
    #[serde(default)]
    pub(super) fail: Matchers,
    #[serde(default)]
    pub(super) done: Matchers,
}

/// The functions of a type of object.
pub(super) type Calls = BTreeMap<Spanned<String>, Spanned<Call>>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Call {
    pub(super) role: Option<Text>,
    pub(super) get: Option<Text>,
    pub(super) put: Option<Text>,
    pub(super) post: Option<Text>,
    pub(super) patch: Option<Text>,
    pub(super) delete: Option<Text>,
    pub(super) grpc: Option<Text>,
    pub(super) redis: Option<Command>,
    pub(super) line: Option<Text>,
    pub(super) body: Option<Text>,
    pub(super) form: Option<BTreeMap<String, Text>>,
    pub(super) value: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) null: Matchers,
    pub(super) ok: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) missing_is_false: bool,
    #[serde(default)]
    pub(super) done: Matchers,
    #[serde(default)]
    pub(super) info: Matchers,
    #[serde(default)]
    pub(super) fail: Matchers,
    pub(super) observed: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) headers: BTreeMap<Text, Text>,
    #[serde(default)]
    pub(super) before: Vec<Spanned<Call>>,
    #[serde(default)]
    pub(super) save: Variables,
}

/// A step of `bootstrap`, `after_start`, `setup`, `settle` or `after_lost_majority`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct SetupStepTable {
    pub(super) role: Option<Text>,
    pub(super) get: Option<Text>,
    pub(super) put: Option<Text>,
    pub(super) post: Option<Text>,
    pub(super) patch: Option<Text>,
    pub(super) delete: Option<Text>,
    pub(super) grpc: Option<Text>,
    pub(super) redis: Option<Command>,
    pub(super) line: Option<Text>,
    pub(super) port: Option<Port>,
    pub(super) body: Option<Text>,
    pub(super) command: Option<Command>,
    pub(super) program: Option<Text>,
    pub(super) retry: bool,
    pub(super) until: Option<Text>,
    pub(super) save: Variables,
}
