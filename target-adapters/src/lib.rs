//! The systems that Partita can test. Each has a module, and a line in `OTHERS`, which [`ALL`] includes. `partita_servers` is
//! the adapter of Partita's own servers, and `definition` that of definition files.
//!
//! **This crate is internal to Partita.** It promises nothing, and may change in any release.
//!
//! [`partita_target`] describes what a target has to provide; its types are re-exported here. An adapter states its facts with
//! `constant_methods_macro`, writes its client on `client_skeleton`, and lists its system's errors in an `error_table`. Only an error
//! that the table calls definite becomes `fail`; any other is `info`. The remaining modules are helpers: `http`, `tcp`, `tls`,
//! `micro_ops`, `bank_over_registers`, `sql_session`, `executable`, `server_launcher_common` and `drop_root`. [`ways`] says which settings
//! each way of running obeys.

#![forbid(unsafe_code)]

mod alarms;
mod bank_over_registers;
mod client_skeleton;
mod constant_methods_macro;
mod definition;
mod drop_root;
mod error_table;
mod etcd;
mod executable;
mod grpc;
mod http;
mod kafka_micro_ops;
mod linux_syscalls;
mod maelstrom;
mod mariadb;
mod micro_ops;
mod nats;
mod partita_servers;
mod postgres;
mod redis_sentinel;
mod replica_contents;
mod resp;
mod server_launcher_common;
mod sql_session;
mod tcp;
mod tls;
pub mod ways;
mod zookeeper;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

pub use partita_target::{
    Administrator, BoxFuture, CLIENT_NAMES, Capability, Change, Changed, Checksum, Client, ClientError,
    ClientOptions, ClusterTarget, CommandFault, Compatibility, Completion, Contents, DEFAULT_LIMIT,
    DEFAULT_NODES, Downgrade, FaultCommands, LatencyDistribution, MESSAGES, Maintenance, MessageCounts,
    MessageNetwork, MessageStats, Node, Observer, Options, ProcessEnv, Program, Reads, RecordedMessage,
    Relay, Remark, Replica, ReplicaItem, Request, Role, RunDefaults, Start, Status, Target, TargetFacts,
    TwinStatus,
};

pub use definition::shipped::{SHIPPED, Shipped};
pub use definition::{Host, HostPromise, keys};
pub use drop_root::{AS_USER, run_as_user};
pub use maelstrom::NAME as MAELSTROM;
pub use maelstrom::is_reserved_name;
pub use maelstrom::topology::TOPOLOGIES;
pub use maelstrom::workloads as maelstrom_workloads;
pub use tcp::resolve;

use partita_protocols::ProtocolKind;

/// All targets: Partita's own servers, one for each protocol, and then third-party systems.
pub static ALL: &[&dyn Target] =
    &partita_servers::followed_by::<{ ProtocolKind::ALL.len() + OTHERS.len() }>(OTHERS);

/// Third-party systems.
static OTHERS: &[&dyn Target] = &[
    &etcd::PLAIN,
    &etcd::LEASED,
    &zookeeper::PLAIN,
    &redis_sentinel::RedisSentinel,
    &mariadb::SERVER,
    &mariadb::GALERA,
    &mariadb::MYSQL,
    &nats::PLAIN,
    &nats::SYNCED,
    &postgres::PLAIN,
    &postgres::PATRONI,
    &postgres::PATRONI_SYNCHRONOUS,
    &maelstrom::TARGET,
];

/// The target of this name.
pub fn find(name: &str) -> Option<&'static dyn Target> {
    ALL.iter().copied().find(|target| target.name() == name)
}

/// The target that a definition file describes. A variant follows the path, as in `mykv.toml:stale-reads`.
///
/// # Errors
/// When something is wrong with the file: what, and in which line.
pub fn read(definition: &Path) -> Result<&'static dyn Target, String> {
    Ok(defined(definition)?)
}

/// Checks that the target of this name can run without `--attach`.
///
/// # Errors
/// When it is a definition that says neither how nodes are started nor where they are.
pub fn check_has_nodes(named: &str) -> Result<(), String> {
    if !is_definition(named) {
        return Ok(());
    }
    if host(Path::new(named))?.is_some_and(|it| !it.has_nodes) {
        return Err(format!(
            "{named} has a host and no real nodes: use `partita simulate` or `partita hunt`, or add [node] and the calls of its clients"
        ));
    }
    defined(Path::new(named))?
        .check_has_nodes()
        .map_err(|why| format!("{named}:1: {why}"))
}

/// The command with which a definition asks for its system's version, if it has one.
pub fn version_command(definition: &Path) -> Option<(Vec<String>, ProcessEnv)> {
    defined(definition).ok()?.version_command()
}

/// A copy of the target with these values for the variables of its definition.
///
/// # Errors
/// When it is no definition, or is not valid with them.
pub fn with_variables(
    target: &dyn Target,
    values: BTreeMap<String, String>,
) -> Result<&'static dyn Target, String> {
    let Some(copy) = target.facts().definition else {
        return etcd::with_variables(target.name(), &values)
            .or_else(|| nats::with_variables(target.name(), &values))
            .ok_or("only a definition, etcd and NATS have variables")?;
    };
    Ok(definition::with_variables(target.name(), copy, values)?)
}

/// Whether a target is a definition that says how many nodes it has.
pub fn states_nodes(target: &dyn Target) -> bool {
    target.facts().definition.is_some_and(definition::states_nodes)
}

/// The host of a definition, if it has one. A variant follows the path.
///
/// # Errors
/// As [`read`].
pub fn host(definition: &Path) -> Result<Option<Host>, String> {
    let (path, variant) = split_variant(definition);
    definition::host(path, variant)
}

fn defined(definition: &Path) -> Result<&'static definition::DefinedTarget, String> {
    let (path, variant) = split_variant(definition);
    definition::target(path, variant)
}

fn split_variant(definition: &Path) -> (&Path, Option<&str>) {
    let with_variant = definition.to_str().and_then(path_and_variant);
    with_variant.map_or((definition, None), |(path, variant)| {
        (Path::new(path), Some(variant))
    })
}

/// Whether this is the path of a definition file, perhaps with a variant, and not the name of a target.
pub fn is_definition(named: &str) -> bool {
    is_toml(named) || path_and_variant(named).is_some()
}

fn is_toml(path: &str) -> bool {
    path.to_ascii_lowercase().ends_with(".toml")
}

fn path_and_variant(named: &str) -> Option<(&str, &str)> {
    let parts = named.rsplit_once(':');
    parts.filter(|(path, variant)| is_toml(path) && !variant.contains(['/', '.']))
}

/// Whether a user's definition or target may have the name of this built-in one, which is newer than they may be.
pub fn yields_its_name(name: &str) -> bool {
    [mariadb::MYSQL.name(), nats::SYNCED.name()].contains(&name)
}

fn is_kebab_case(name: &str) -> bool {
    !name.is_empty()
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

/// Whether a system that a definition describes can have this name.
///
/// # Errors
/// Why it can't.
pub fn check_name(name: &str) -> Result<(), String> {
    if !is_kebab_case(name) {
        return Err(format!(
            "`{name}` can't be the name of a system: use lower-case letters, digits and `-`, as in my-kv"
        ));
    }
    if find(name).is_some() && !yields_its_name(name) {
        return Err(format!(
            "`{name}` is the name of a built-in target: use another, such as my-{name}"
        ));
    }
    Ok(())
}

/// Locks a mutex, even if another task panicked while holding it.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::SocketAddr;

    use super::*;

    /// Three nodes, each with an address of its own.
    pub(crate) fn cluster() -> [Node; 3] {
        [1, 2, 3].map(|n| {
            let address = |port| SocketAddr::from(([10, 0, 0, n], port));
            Node {
                name: format!("n{n}"),
                peer_listen: address(7000),
                client_listen: address(8000),
                peer: address(7000),
                client: address(8000),
                control: address(8000),
            }
        })
    }

    #[test]
    fn names_are_unique_kebab_case_and_explained() {
        let names: BTreeSet<_> = ALL.iter().map(|target| target.name()).collect();
        assert_eq!(names.len(), ALL.len());
        for target in ALL {
            assert!(target.name().bytes().all(|b| b.is_ascii_lowercase() || b == b'-'));
            let objects = ["register", "write-once-register"];
            let offers_some = objects.iter().any(|object| !target.functions(object).is_empty());
            assert!(!target.summary().is_empty() && offers_some);
            assert_eq!(
                find(target.name()).map(|found| found.summary()),
                Some(target.summary())
            );
        }
    }
}
