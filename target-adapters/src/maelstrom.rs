//! Nodes written for [Maelstrom](https://github.com/jepsen-io/maelstrom): programs that read messages from standard input
//! and write messages to standard output, one JSON object a line. They need no networking code.
//!
//! Each node runs beside a [bridge](bridge), which carries its messages over the test network. So network faults act on single
//! messages, and a killed node restarts with the files in its directory. Clients perform the workload `lin-kv`. Nodes can also
//! call Maelstrom's [services](services).

mod bridge;
mod client;
mod diagnostics;
mod errors;
mod message;
mod message_log;
mod observer;
mod peer_messages;
mod services;

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use partita_history::object::REGISTER;

use self::client::MaelstromClient;
use self::diagnostics::Diagnostics;
use self::observer::MaelstromObserver;
use crate::client_skeleton::Driver;
use crate::target_facts::facts;
use crate::{
    BoxFuture, Client, ClientError, ClientOptions, ClusterOptions, Node, Observer, Options, Program, Remark,
    Start, Target, executable,
};

/// A node of the user's own.
pub(crate) struct Maelstrom {
    /// None in the instance that all clusters share.
    remarks: Option<Arc<Diagnostics>>,
    /// Likewise.
    options: Option<ClusterOptions>,
}

pub(crate) static TARGET: Maelstrom = Maelstrom {
    remarks: None,
    options: None,
};

const NAME: &str = "maelstrom";

/// Whether Maelstrom's protocol gives this name to a client or a service, so that no node can have it.
pub fn is_reserved_name(name: &str) -> bool {
    message::is_client(name) || services::NAMES.contains(&name)
}

impl Target for Maelstrom {
    facts! { self;
        name: NAME,
        summary: "your own node that speaks Maelstrom's protocol (lin-kv) on standard input and output: --binary ./my_node",
        objects: &[REGISTER],
        // Maelstrom kills no node by default, so most nodes keep everything in memory.
        is_durable: false,
        has_leader: false,
    }

    /// As long as Maelstrom waits before its final reads.
    fn convergence_limit(&self) -> Duration {
        Duration::from_secs(10)
    }

    fn for_cluster(&self) -> Option<Arc<dyn Target>> {
        self.for_cluster_with(&ClusterOptions::default())
    }

    fn for_cluster_with(&self, options: &ClusterOptions) -> Option<Arc<dyn Target>> {
        let (remarks, options) = (Some(Arc::default()), Some(options.clone()));
        Some(Arc::new(Maelstrom { remarks, options }))
    }

    fn relays_messages(&self) -> bool {
        true
    }

    fn remarks(&self) -> Vec<Remark> {
        self.remarks
            .iter()
            .flat_map(|remarks| remarks.remarks())
            .collect()
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let Some(binary) = &options.binary else {
            return Err(
                "give the program of your node, as in: partita run maelstrom --binary ./my_node.py".into(),
            );
        };
        executable::check(binary)?;
        // Nodes start in their own directories. A name without a folder is looked up on the search path.
        let path = if binary.components().count() > 1 {
            std::path::absolute(binary).map_err(|error| format!("`{}`: {error}", binary.display()))?
        } else {
            binary.clone()
        };
        let version = format!("{}, given by --binary", binary.display());
        Ok(Program { path, version })
    }

    fn command(
        &self,
        program: &Program,
        options: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        _start: Start,
    ) -> Vec<String> {
        let mut command = options.helper(NAME);
        command.extend([
            format!("--id={}", node.name),
            format!("--listen-peer={}", node.peer_listen),
            format!("--listen-client={}", node.client_listen),
            format!("--data={}", data.display()),
        ]);
        for node in cluster {
            command.push(format!("--node={}={}", node.name, node.peer));
        }
        command.extend(["--".into(), program.path.display().to_string()]);
        command.extend(
            self.options
                .iter()
                .flat_map(|options| options.node_arguments.clone()),
        );
        command
    }

    /// The bridge of a node.
    fn helper<'a>(&'a self, arguments: &'a [String]) -> BoxFuture<'a, io::Result<u8>> {
        Box::pin(async move { bridge::BridgeOptions::parse(arguments)?.run().await })
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        let remarks = self.remarks.clone().unwrap_or_default();
        Ok(MaelstromClient::new(cluster, node, name, remarks).into_client(options.timeout))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        let remarks = self.remarks.clone().unwrap_or_default();
        Ok(Box::new(MaelstromObserver::new(
            cluster, source, timeout, &remarks,
        )))
    }
}
