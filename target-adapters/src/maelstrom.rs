//! Nodes written for [Maelstrom](https://github.com/jepsen-io/maelstrom): programs that read messages from standard input
//! and write messages to standard output, one JSON object a line. They need no networking code.
//!
//! A [relay](router_thread) in the controller carries their messages. So network faults act on single messages, and a killed node
//! restarts with the files in its directory. A [client] sends the requests that [`translations`] makes of operations.
//! Nodes can also call Maelstrom's [services]. All that depends on the workload is in the table [`workloads`].

mod client;
mod client_names;
mod committed_offsets;
mod diagnostics;
mod errors;
mod kafka;
mod latency;
mod message;
mod message_log;
mod node_process;
mod read_effects;
mod router;
mod router_thread;
mod services;
mod stack_traces;
mod storms;
pub(crate) mod topology;
mod translations;
mod twins;
mod workload_guess;
pub mod workloads;

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use self::client::Rpc;
use self::diagnostics::Diagnostics;
use self::router_thread::{MaelstromObserver, MaelstromRelay};
use self::translations::KeyNumbers;
use self::workloads::ClientBuilder;
use crate::constant_methods_macro::facts;
use crate::{
    Client, ClientError, ClientOptions, MessageNetwork, Node, Observer, Options, ProcessEnv, Program, Relay,
    Remark, RunDefaults, Start, Target, executable,
};

/// A node of the user's own.
pub(crate) struct Maelstrom {
    /// None in the instance that all clusters share.
    remarks: Option<Arc<Diagnostics>>,
    /// The options of a cluster. They are `None` in the instance that all clusters share.
    options: Option<Options>,
    keys: Option<KeyNumbers>,
    relay: OnceLock<Arc<MaelstromRelay>>,
    /// What started the first node.
    command: OnceLock<Vec<String>>,
}

pub(crate) static TARGET: Maelstrom = Maelstrom {
    remarks: None,
    options: None,
    keys: None,
    relay: OnceLock::new(),
    command: OnceLock::new(),
};

/// The name of the target.
pub const NAME: &str = "maelstrom";

/// Whether Maelstrom's protocol gives this name to a client or a service, so that no node can have it.
pub fn is_reserved_name(name: &str) -> bool {
    message::is_client(name) || services::NAMES.contains(&name)
}

impl Maelstrom {
    /// The body of a request that each node gets after `init`, and must answer before it is up.
    fn setup(&self, cluster: &[Node]) -> Option<serde_json::Value> {
        let options = self.options.as_ref()?;
        workloads::on_object(options.object).filter(|row| row.protocol.sends_topology)?;
        let names: Vec<&str> = cluster.iter().map(|node| node.name.as_str()).collect();
        Some(topology::request(
            options.topology.as_deref().unwrap_or(topology::TOPOLOGIES[0]),
            &names,
        ))
    }

    fn started_relay(&self) -> Result<Arc<MaelstromRelay>, ClientError> {
        Ok(Arc::clone(
            self.relay.get().ok_or("the relay has not been started")?,
        ))
    }
}

impl Target for Maelstrom {
    facts! { self;
        name: NAME,
        summary: "your own node that speaks Maelstrom's protocol on standard input and output: --binary ./my_node",
        // Maelstrom kills no node by default, so most nodes keep everything in memory.
        is_durable: false,
        has_leader: false,
        has_majorities: false,
        serves_all_objects: false,
        relays_messages: true,
        // As long as Maelstrom waits before its final reads.
        convergence_limit: Some(Duration::from_secs(10)),
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        workloads::on_object(object).map_or(&[], |row| row.functions())
    }

    fn has_keys(&self, object: &str) -> bool {
        workloads::on_object(object).is_none_or(|row| row.protocol.has_keys)
    }

    fn run_defaults_for(&self, object: &str) -> RunDefaults {
        let mut defaults = RunDefaults::default();
        if let Some(row) = workloads::on_object(object) {
            defaults.operation_timeout = row.protocol.timeout;
            defaults.rate = row.protocol.rate;
        }
        defaults
    }

    fn for_cluster(&self, options: &Options) -> Option<Arc<dyn Target>> {
        let (remarks, options) = (Some(Arc::default()), Some(options.clone()));
        Some(Arc::new(Maelstrom {
            remarks,
            options,
            keys: Some(KeyNumbers::default()),
            relay: OnceLock::new(),
            command: OnceLock::new(),
        }))
    }

    fn relay(&self, cluster: &[Node], network: Arc<dyn MessageNetwork>) -> io::Result<Arc<dyn Relay>> {
        let (Some(options), Some(remarks)) = (&self.options, &self.remarks) else {
            return Err(io::Error::other("this target is shared, and has no cluster"));
        };
        let relay = MaelstromRelay::start(cluster, options, self.setup(cluster).as_ref(), network, remarks)?;
        Ok(self.relay.get_or_init(|| Arc::new(relay)).clone())
    }

    fn remarks(&self) -> Vec<Remark> {
        if let (Some(remarks), Some(options)) = (&self.remarks, &self.options) {
            remarks.search_logs(&options.directory);
        }
        let failed = self.relay.get().filter(|relay| relay.has_failed());
        let failed = failed.map(|_| Remark::Breach("Partita has stopped carrying messages.".into()));
        let of_nodes = self.remarks.iter().flat_map(|remarks| remarks.remarks());
        failed.into_iter().chain(of_nodes).collect()
    }

    fn advice(&self) -> Option<String> {
        let options = self.options.as_ref()?;
        self.remarks.as_ref().filter(|remarks| !remarks.has_served())?;
        workload_guess::advice(self.command.get()?, options.object)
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
        _: &Options,
        _: &[Node],
        _: &Node,
        _: &Path,
        _: Start,
    ) -> Vec<String> {
        let arguments = self
            .options
            .iter()
            .flat_map(|options| options.node_arguments.clone());
        let command = Vec::from_iter([program.path.display().to_string()].into_iter().chain(arguments));
        self.command.get_or_init(|| command.clone());
        command
    }

    fn process_env(&self, _: &[Node], _: &Node, data: &Path) -> ProcessEnv {
        ProcessEnv {
            directory: Some(data.to_owned()),
            ..ProcessEnv::default()
        }
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        let workload = self.options.as_ref().map_or("", |options| options.workload);
        let row = workloads::serving(workload, options.object)
            .ok_or_else(|| format!("Maelstrom has no workload on a {}", options.object))?;
        let rpc = Rpc::new(
            cluster,
            node,
            name,
            row.protocol.fails_over,
            row.protocol.name_reuse,
            self.started_relay()?,
            self.remarks.clone().unwrap_or_default(),
        );
        Ok((row.client)(ClientBuilder {
            rpc,
            keys: self.keys.clone().unwrap_or_default(),
            timeout: options.timeout,
            workload,
        }))
    }

    fn observer(&self, _: &[Node], _: Option<IpAddr>, _: Duration) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(MaelstromObserver(self.started_relay()?)))
    }
}
