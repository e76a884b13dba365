//! PostgreSQL: one server, or one that others follow by streaming replication.
//!
//! The first node is the primary, and stays it, unless [`patroni`] looks after the servers: then a replica takes its place when it
//! is gone. Clients do everything at the primary, except for local reads, which they do at their own node.

mod client;
mod connection;
mod errors;
mod executable;
mod observer;
mod operations;
mod patroni;
mod schema;
mod startup;

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use client::PostgresClient;
use observer::PostgresObserver;
use patroni::Patroni;

use crate::{
    BoxFuture, Client, ClientError, ClientOptions, Compatibility, Node, Observer, Options, ProcessEnv,
    Program, Start, Target,
};

/// PostgreSQL.
pub(crate) struct Postgres {
    name: &'static str,
    summary: &'static str,
    package: &'static str,
    /// How it looks after the servers, if it does.
    patroni: Option<Patroni>,
}

/// Servers alone.
pub(crate) const PLAIN: Postgres = Postgres {
    name: "postgres",
    summary: "PostgreSQL 12 or later; more nodes than one are streaming replicas (Debian: apt-get install postgresql)",
    package: executable::PACKAGE,
    patroni: None,
};
/// With Patroni, as it is by default.
pub(crate) const PATRONI: Postgres = Postgres {
    name: "patroni",
    summary: "PostgreSQL with Patroni and etcd: replicas take over (Debian: apt-get install patroni postgresql etcd-server)",
    package: patroni::PACKAGE,
    patroni: Some(Patroni::Asynchronous),
};
pub(crate) const PATRONI_SYNCHRONOUS: Postgres = Postgres {
    name: "patroni-synchronous",
    summary: "the same with synchronous_mode, so that each commit waits for a replica",
    package: patroni::PACKAGE,
    patroni: Some(Patroni::Synchronous),
};

/// The isolation levels that it has, as `--isolation` names them. "Read uncommitted" is the same as "read committed".
const ISOLATIONS: &[&str] = &["serializable", "repeatable-read", "read-committed"];

/// Asks for a fast shutdown. SIGTERM would wait for all clients to leave.
const SIGINT: i32 = 2;

impl Target for Postgres {
    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn package(&self) -> Option<&'static str> {
        Some(self.package)
    }

    /// Nobody is elected among servers alone, and systems that only speak PostgreSQL's protocol may have no primary.
    fn has_leader(&self) -> bool {
        self.patroni.is_some()
    }

    fn usual_nodes(&self) -> usize {
        if self.patroni.is_some() { 3 } else { 1 }
    }

    fn needs_own_addresses(&self) -> bool {
        self.patroni.is_some()
    }

    fn start_limit(&self) -> Duration {
        match self.patroni {
            Some(_) => patroni::LIMIT,
            None => crate::DEFAULT_LIMIT,
        }
    }

    fn recovery_limit(&self) -> Duration {
        self.start_limit()
    }

    fn isolations(&self) -> &'static [&'static str] {
        ISOLATIONS
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        operations::functions(object)
    }

    fn reads_locally(&self) -> bool {
        true
    }

    fn can_be_attached(&self) -> bool {
        self.patroni.is_none()
    }

    fn compatibility(&self, from: &Program, to: &Program) -> Compatibility {
        match self.patroni {
            Some(_) => Compatibility::FULL,
            None => executable::compatibility(from, to),
        }
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        match self.patroni {
            Some(_) => patroni::locate(options.binary.as_deref()),
            None => executable::locate(options.binary.as_deref()).and_then(executable::recent),
        }
    }

    fn command(
        &self,
        program: &Program,
        options: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        _: Start,
    ) -> Vec<String> {
        let mut command = options.helper(self.name());
        match self.patroni {
            Some(patroni) => command.extend(patroni.arguments(program, data, cluster, node)),
            None => {
                let primary = cluster.first().filter(|primary| *primary != node);
                command.extend(startup::arguments(&program.path, data, node, primary));
            }
        }
        command
    }

    fn surroundings(&self, _: &[Node], _: &Node, _: &Path) -> ProcessEnv {
        ProcessEnv {
            stop_signal: self.patroni.is_none().then_some(SIGINT),
            ..ProcessEnv::default()
        }
    }

    fn helper<'a>(&'a self, arguments: &'a [String]) -> BoxFuture<'a, std::io::Result<u8>> {
        Box::pin(async {
            match self.patroni {
                Some(_) => patroni::run(arguments),
                None => startup::run(arguments),
            }
        })
    }

    fn found<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if let Some(patroni) = self.patroni {
                patroni.settled(cluster, source, timeout).await?;
            }
            client::create_tables(cluster, source, timeout).await
        })
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        _name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        Ok(Box::new(PostgresClient::new(cluster, node, options)))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(PostgresObserver::new(cluster, source, timeout)))
    }
}
