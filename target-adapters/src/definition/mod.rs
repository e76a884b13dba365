//! Targets that are described by a TOML definition file (`docs/definitions.md`).
//!
//! - [`toml_schema`]: the file's syntax. [`parse`]: validates it, and builds a [`validated`].
//! - [`template`]: strings with placeholders. [`placeholders`]: the values for a node.
//! - [`http_client`], [`program_client`]: the two kinds of client. [`request_log`]: what they sent and received.
//! - [`extract_from_response`], [`http_outcome`], [`error_heuristics`]: from a response to an outcome.
//! - [`status_observer`]: status and checksums. [`administrator`]: changes. [`subprocess`]: runs the definition's commands.

mod administrator;
mod error_heuristics;
mod extract_from_response;
mod http_client;
mod http_outcome;
mod parse;
mod placeholders;
mod program_client;
mod request_log;
mod status_observer;
mod subprocess;
mod template;
mod toml_schema;
mod validated;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use self::administrator::DefinedAdministrator;
use self::http_client::{HttpClient, HttpRequest};
use self::placeholders::NodeContext;
use self::program_client::{Launch, ProgramClient, ReadBehavior};
use self::request_log::RequestLog;
use self::status_observer::DefinedObserver;
use self::subprocess::CommandSpec;
use self::template::Template;
use self::validated::{Clients, Definition, NodeSpec};
use crate::client_skeleton::Driver;
use crate::constant_methods_macro::facts;
use crate::helper_process::process;
use crate::http;
use crate::{
    Administrator, BoxFuture, Client, ClientError, ClientOptions, CommandFault, DEFAULT_LIMIT, FaultCommands,
    Node, Observer, Options, ProcessEnv, Program, Reads, Start, Target, executable, lock,
};

/// A target that a file defines. Clones share their state.
#[derive(Clone)]
pub(crate) struct DefinedTarget {
    definition: &'static Definition,
    /// Where the nodes of the run keep their data, by name.
    data: Arc<Mutex<BTreeMap<String, PathBuf>>>,
    is_set_up: Arc<AtomicBool>,
    exchanges: Arc<RequestLog>,
    behavior: Arc<ReadBehavior>,
}

/// The target that the file defines. The file is read once, so that edits don't affect a running test.
///
/// # Errors
/// When it can't be read: why, or what is wrong with it and in which line.
pub(crate) fn target(path: &Path) -> Result<&'static dyn Target, String> {
    static READ: Mutex<BTreeMap<PathBuf, &'static DefinedTarget>> = Mutex::new(BTreeMap::new());
    let cannot = |error| format!("the definition `{}` can't be read: {error}", path.display());
    let absolute = path.canonicalize().map_err(cannot)?;
    let mut read = lock(&READ);
    if let Some(defined) = read.get(&absolute) {
        return Ok(*defined);
    }
    let text = std::fs::read_to_string(&absolute).map_err(cannot)?;
    let defined: &'static DefinedTarget = Box::leak(Box::new(DefinedTarget {
        definition: Box::leak(Box::new(parse::read(&absolute, &text)?)),
        data: Arc::default(),
        is_set_up: Arc::default(),
        exchanges: Arc::default(),
        behavior: Arc::default(),
    }));
    read.insert(absolute, defined);
    Ok(defined)
}

impl DefinedTarget {
    fn node_spec(&self, cluster: &[Node], node: &Node) -> &NodeSpec {
        let is_first = cluster.first().is_some_and(|first| first.name == node.name);
        if is_first {
            &self.definition.first
        } else {
            &self.definition.plain
        }
    }

    fn data(&self, node: &Node) -> PathBuf {
        lock(&self.data).get(&node.name).cloned().unwrap_or_default()
    }

    /// A command of the definition, as it is run for a node.
    fn command_spec(&self, command: &[Template], cluster: &[Node], node: &Node) -> CommandSpec {
        let data = &self.data(node);
        let context = NodeContext { cluster, node, data };
        CommandSpec {
            words: self.resolve_program(self.definition.placeholders.words(command, context)),
            environment: self.environment(context),
            folder: self.folder(),
        }
    }

    /// A request to the address `to`, with the placeholders of `node`.
    fn request(
        &self,
        http: &reqwest::Client,
        ask: &HttpRequest,
        to: SocketAddr,
        cluster: &[Node],
        node: &Node,
    ) -> reqwest::RequestBuilder {
        let data = &self.data(node);
        let context = NodeContext { cluster, node, data };
        let text = |template| self.definition.placeholders.text(template, context);
        let (path, body) = (text(&ask.path), ask.body.as_ref().map(text));
        http_client::request((http, &self.definition.headers), &ask.method, to, &path, body)
    }

    fn folder(&self) -> PathBuf {
        PathBuf::from(&self.definition.placeholders.folder)
    }

    /// Resolves the path of a command's program against the definition's directory.
    fn resolve_program(&self, mut words: Vec<String>) -> Vec<String> {
        if let Some(program) = words.first_mut().filter(|program| program.contains('/')) {
            *program = self.folder().join(&*program).display().to_string();
        }
        words
    }

    fn environment(&self, context: NodeContext<'_>) -> BTreeMap<String, String> {
        let texts = self.node_spec(context.cluster, context.node).environment.iter();
        let filled =
            texts.map(|(name, text)| (name.clone(), self.definition.placeholders.text(text, context)));
        filled.collect()
    }
}

impl Target for DefinedTarget {
    facts! { self;
        name: self.definition.name,
        summary: self.definition.summary,
        has_leader: self.definition.status.as_ref().is_some_and(validated::StatusSpec::reports_leader),
        has_one_leader_a_term: self.definition.status.as_ref().is_some_and(|status| status.one_leader_a_term),
        reads_locally: self.definition.reads_locally,
        needs_own_addresses: self.definition.needs_own_addresses,
        usual_nodes: self.definition.nodes,
        start_limit: self.definition.limits[0].unwrap_or(DEFAULT_LIMIT),
        recovery_limit: self.definition.limits[1].unwrap_or(DEFAULT_LIMIT),
        can_be_attached: true,
        administers: self.definition.changes.capabilities,
        ends_when_removed: self.definition.changes.ends_when_removed,
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        let mut offered = self.definition.functions.iter();
        offered
            .find(|(name, _)| *name == object)
            .map_or(&[], |(_, functions)| functions)
    }

    fn run_defaults(&self) -> crate::RunDefaults {
        self.definition.run_defaults
    }

    fn definition(&self) -> Option<&str> {
        Some(&self.definition.copy)
    }

    fn exchanges(&self) -> Vec<(String, String)> {
        self.exchanges.take()
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let named = self.definition.plain.command.first().and_then(Template::plain);
        let own = self
            .resolve_program(vec![named.unwrap_or_default().to_owned()])
            .remove(0);
        let path = options.binary.clone().unwrap_or_else(|| PathBuf::from(&own));
        // A setup command may be what builds the program.
        let specs = [&self.definition.plain, &self.definition.first];
        let is_built = own.contains('/') && specs.iter().any(|node_spec| node_spec.setup.is_some());
        if options.binary.is_some() || (named.is_some() && !is_built) {
            executable::check(&path)?;
        }
        let version = match &self.definition.version {
            Some(version) => {
                let words = version.iter();
                let words =
                    words.map(|word| word.fill(|_, _| self.definition.placeholders.folder.as_str().into()));
                let mut words = self.resolve_program(words.collect());
                if words[0] == own {
                    words[0] = path.display().to_string();
                }
                ask_version(&words, &self.folder())?
            }
            None => path.display().to_string(),
        };
        Ok(Program { path, version })
    }

    fn attached(&self) -> &[(String, SocketAddr)] {
        &self.definition.attached
    }

    fn attach(&self, node: &Node, data: &Path) {
        lock(&self.data).insert(node.name.clone(), data.to_owned());
    }

    fn faults(&self) -> &'static [CommandFault] {
        self.definition.faults
    }

    fn fault_commands(&self, fault: &str, cluster: &[Node], node: &Node) -> Option<FaultCommands> {
        let number = self.faults().iter().position(|known| known.name == fault)?;
        let commands = self.definition.fault_commands[number].each_ref();
        let [inject, heal, probe] = commands.map(|command| self.command_spec(command, cluster, node));
        Some(FaultCommands {
            inject: inject.words,
            heal: heal.words,
            probe: probe.words,
            surroundings: ProcessEnv {
                directory: Some(probe.folder),
                environment: probe.environment,
                ..ProcessEnv::default()
            },
        })
    }

    fn prepare(&self, cluster: &[Node], node: &Node, data: &Path) -> io::Result<()> {
        self.attach(node, data);
        let context = NodeContext { cluster, node, data };
        let node_spec = self.node_spec(cluster, node);
        for (name, text) in &node_spec.files {
            let path = data.join(name);
            if let Some(folder) = path.parent() {
                std::fs::create_dir_all(folder)?;
            }
            std::fs::write(path, self.definition.placeholders.text(text, context))?;
        }
        match &node_spec.setup {
            Some(setup) => set_up(&self.command_spec(setup, cluster, node), self.start_limit()),
            None => Ok(()),
        }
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
        let joining = self.definition.joining.as_ref();
        let joining = joining.filter(|_| start == Start::Joining);
        let command = &joining.unwrap_or_else(|| self.node_spec(cluster, node)).command;
        let context = NodeContext { cluster, node, data };
        let mut words = self.resolve_program(self.definition.placeholders.words(command, context));
        if options.binary.is_some() {
            words[0] = program.path.display().to_string();
        }
        words
    }

    fn surroundings(&self, cluster: &[Node], node: &Node, data: &Path) -> ProcessEnv {
        ProcessEnv {
            directory: Some(self.folder()),
            environment: self.environment(NodeContext { cluster, node, data }),
            stop_signal: self.definition.stop_signal,
            answer_limit: self.definition.limits[0],
        }
    }

    fn found<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let found = self.definition.found.as_ref();
            let Some(found) = found.filter(|_| !self.is_set_up.load(Relaxed)) else {
                return Ok(());
            };
            // The cluster's setup runs only once all nodes respond.
            let observer = self
                .observer(cluster, source, timeout)
                .map_err(|error| error.to_string())?;
            for node in 0..cluster.len() {
                observer.status(node).await?;
            }
            self.command_spec(found, cluster, &cluster[0])
                .run(self.start_limit())
                .await?;
            self.is_set_up.store(true, Relaxed);
            Ok(())
        })
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        let exchanges = Arc::clone(&self.exchanges);
        let command = match &self.definition.clients {
            Clients::Program(command) => command,
            Clients::Http(calls) => {
                let client = HttpClient {
                    http: http::client(options.timeout, None)?,
                    headers: &self.definition.headers,
                    cluster: cluster.to_vec(),
                    home: node,
                    at: [node; 2],
                    object: options.object,
                    calls: calls.get(options.object).ok_or("there are no such objects")?,
                    name: name.to_owned(),
                    reads: options.reads,
                    exchanges,
                };
                return Ok(client.into_client(options.timeout));
            }
        };
        // Clients use a node's advertised addresses, not those that it listens on.
        let home = Node {
            client_listen: cluster[node].client,
            peer_listen: cluster[node].peer,
            ..cluster[node].clone()
        };
        let mut command_spec = self.command_spec(command, cluster, &home);
        let all = cluster
            .iter()
            .map(|node| format!("{}={}", node.name, node.client));
        let reads = match options.reads {
            Reads::Linearizable => "linearizable",
            Reads::Local => "local",
        };
        let variables = [
            ("PARTITA_NODE", home.name.clone()),
            ("PARTITA_ADDRESS", home.client.to_string()),
            ("PARTITA_NODES", all.collect::<Vec<_>>().join(",")),
            ("PARTITA_CLIENT", name.to_owned()),
            ("PARTITA_READS", reads.to_owned()),
            ("PARTITA_TIMEOUT_MS", options.timeout.as_millis().to_string()),
        ];
        command_spec
            .environment
            .extend(variables.map(|(name, value)| (name.to_owned(), value)));
        let log = self.data(&home).parent().map(|folder| folder.join("clients.log"));
        let start = Launch {
            command_spec,
            log,
            limit: self.start_limit(),
            behavior: Arc::clone(&self.behavior),
        };
        let client = ProgramClient::new(options.object, options.timeout, cluster, start, exchanges)?;
        Ok(Box::new(client))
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

/// The first line that the command prints.
fn ask_version(words: &[String], folder: &Path) -> Result<String, String> {
    let name = words.join(" ");
    let output = process(words)
        .current_dir(folder)
        .stdin(Stdio::null())
        .output()
        .map_err(|error| format!("the version command `{name}` can't be run: {error}"))?;
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);
    let line = printed.lines().map(str::trim).find(|line| !line.is_empty());
    match line {
        Some(line) if output.status.success() => Ok(line.to_owned()),
        _ => Err(format!(
            "the version command `{name}` ended with {}: {}",
            output.status,
            printed.trim()
        )),
    }
}

/// Runs what a node needs before its first start.
fn set_up(command_spec: &CommandSpec, limit: Duration) -> io::Result<()> {
    let name = command_spec.words.join(" ");
    let wrong = |what: String| io::Error::other(format!("`{name}` {what}"));
    let mut child = process(&command_spec.words)
        .envs(&command_spec.environment)
        .current_dir(&command_spec.folder)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .map_err(|error| wrong(format!("can't be run: {error}")))?;
    let deadline = Instant::now() + limit;
    loop {
        match child.try_wait()? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(wrong(format!("ended with {status}"))),
            None if Instant::now() > deadline => {
                child.kill()?;
                child.wait()?;
                return Err(wrong(format!("took longer than {} s", limit.as_secs())));
            }
            None => std::thread::sleep(Duration::from_millis(5)),
        }
    }
}
