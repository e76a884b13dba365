//! Systems that Partita knows from a file alone (`docs/definitions.md`).
//!
//! - [`toml_schema`]: the file as it is written. [`parse`]: what it means ([`spec`]), or what is wrong with it.
//! - [`template`]: texts with placeholders. [`placeholders`]: those for nodes.
//! - [`response`]: what answers say. [`http_client`]: clients that speak HTTP. [`program_client`]: clients that are programs.
//! - [`http_outcome`]: what the answer to a call means for its operation. [`error_heuristics`]: how systems word their troubles.
//! - [`observer`]: how nodes are. [`administrator`]: what an operator can change. [`subprocess`]: what Partita runs itself. [`request_log`]: what was sent and answered.

mod administrator;
mod error_heuristics;
mod http_client;
mod http_outcome;
mod observer;
mod parse;
mod placeholders;
mod program_client;
mod request_log;
mod response;
mod spec;
mod subprocess;
mod template;
mod toml_schema;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use self::administrator::DefinedAdministrator;
use self::http_client::{Ask, HttpClient};
use self::observer::DefinedObserver;
use self::placeholders::Place;
use self::program_client::{Habits, ProgramClient, Start as ProgramStart};
use self::request_log::Exchanges;
use self::spec::{Clients, Definition, Host};
use self::subprocess::Order;
use self::template::Template;
use crate::http;
use crate::{
    Administrator, BoxFuture, Capability, Client, ClientError, ClientOptions, CommandFault, DEFAULT_LIMIT,
    FaultCommands, Node, Observer, Options, ProcessEnv, Program, Reads, Start, Target, executable,
};

/// A system that a file defines. Clones are the same one.
#[derive(Clone)]
pub(crate) struct Defined {
    definition: &'static Definition,
    /// Where the nodes of the run keep their data, by name.
    data: Arc<Mutex<BTreeMap<String, PathBuf>>>,
    is_founded: Arc<AtomicBool>,
    exchanges: Arc<Exchanges>,
    habits: Arc<Habits>,
}

/// The target that the file defines. It is read once, so that what it says holds for the whole run.
///
/// # Errors
/// When it can't be read: why, or what is wrong with it and in which line.
pub(crate) fn target(path: &Path) -> Result<&'static dyn Target, String> {
    static READ: Mutex<BTreeMap<PathBuf, &'static Defined>> = Mutex::new(BTreeMap::new());
    let cannot = |error| format!("the definition `{}` can't be read: {error}", path.display());
    let absolute = path.canonicalize().map_err(cannot)?;
    let mut read = READ.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(defined) = read.get(&absolute) {
        return Ok(*defined);
    }
    let text = std::fs::read_to_string(&absolute).map_err(cannot)?;
    let defined: &'static Defined = Box::leak(Box::new(Defined {
        definition: Box::leak(Box::new(parse::read(&absolute, &text)?)),
        data: Arc::default(),
        is_founded: Arc::default(),
        exchanges: Arc::default(),
        habits: Arc::default(),
    }));
    read.insert(absolute, defined);
    Ok(defined)
}

impl Defined {
    fn host(&self, cluster: &[Node], node: &Node) -> &Host {
        let is_first = cluster.first().is_some_and(|first| first.name == node.name);
        if is_first {
            &self.definition.first
        } else {
            &self.definition.plain
        }
    }

    fn data(&self, node: &Node) -> PathBuf {
        let data = self.data.lock().unwrap_or_else(PoisonError::into_inner);
        data.get(&node.name).cloned().unwrap_or_default()
    }

    /// A command of the definition, as it is run for a node.
    fn order(&self, command: &[Template], cluster: &[Node], node: &Node) -> Order {
        let data = self.data(node);
        let place = Place {
            cluster,
            node,
            data: &data,
        };
        Order {
            words: self.at_home(self.definition.places.words(command, place)),
            environment: self.environment(place),
            folder: self.folder(),
        }
    }

    /// A request to the address, about a node.
    fn request(
        &self,
        http: &reqwest::Client,
        ask: &Ask,
        to: SocketAddr,
        cluster: &[Node],
        node: &Node,
    ) -> reqwest::RequestBuilder {
        let data = self.data(node);
        let place = Place {
            cluster,
            node,
            data: &data,
        };
        let text = |template| self.definition.places.text(template, place);
        let (path, body) = (text(&ask.path), ask.body.as_ref().map(text));
        http_client::request((http, &self.definition.headers), &ask.method, to, &path, body)
    }

    fn folder(&self) -> PathBuf {
        PathBuf::from(&self.definition.places.folder)
    }

    /// A program that is named by its path lies in the definition's folder.
    fn at_home(&self, mut words: Vec<String>) -> Vec<String> {
        if let Some(program) = words.first_mut().filter(|program| program.contains('/')) {
            *program = self.folder().join(&*program).display().to_string();
        }
        words
    }

    fn environment(&self, place: Place<'_>) -> BTreeMap<String, String> {
        let texts = self.host(place.cluster, place.node).environment.iter();
        let filled = texts.map(|(name, text)| (name.clone(), self.definition.places.text(text, place)));
        filled.collect()
    }
}

impl Target for Defined {
    fn name(&self) -> &'static str {
        self.definition.name
    }

    fn summary(&self) -> &'static str {
        self.definition.summary
    }

    fn has_leader(&self) -> bool {
        self.definition
            .status
            .as_ref()
            .is_some_and(spec::Status::tells_leader)
    }

    fn has_one_leader_a_term(&self) -> bool {
        let status = self.definition.status.as_ref();
        status.is_some_and(|status| status.one_leader_a_term)
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        let offered = self
            .definition
            .functions
            .iter()
            .find(|(offered, _)| *offered == object);
        offered.map_or(&[], |(_, functions)| functions)
    }

    fn reads_locally(&self) -> bool {
        self.definition.reads_locally
    }

    fn needs_own_addresses(&self) -> bool {
        self.definition.needs_own_addresses
    }

    fn usual_nodes(&self) -> usize {
        self.definition.nodes
    }

    fn run_defaults(&self) -> crate::RunDefaults {
        self.definition.run_defaults
    }

    fn start_limit(&self) -> Duration {
        self.definition.limits[0].unwrap_or(DEFAULT_LIMIT)
    }

    fn recovery_limit(&self) -> Duration {
        self.definition.limits[1].unwrap_or(DEFAULT_LIMIT)
    }

    fn definition(&self) -> Option<&str> {
        Some(&self.definition.copy)
    }

    fn exchanges(&self) -> Vec<(String, String)> {
        self.exchanges.take()
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let named = self.definition.plain.command.first().and_then(Template::plain);
        let own = self.at_home(vec![named.unwrap_or_default().to_owned()]).remove(0);
        let path = options.binary.clone().unwrap_or_else(|| PathBuf::from(&own));
        // What sets nodes up may also build their program.
        let hosts = [&self.definition.plain, &self.definition.first];
        let is_built = own.contains('/') && hosts.iter().any(|host| host.setup.is_some());
        if options.binary.is_some() || (named.is_some() && !is_built) {
            executable::check(&path)?;
        }
        let version = match &self.definition.version {
            Some(version) => {
                let words = version.iter();
                let words = words.map(|word| word.fill(|_, _| self.definition.places.folder.as_str().into()));
                let mut words = self.at_home(words.collect());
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

    fn can_be_attached(&self) -> bool {
        true
    }

    fn attach(&self, node: &Node, data: &Path) {
        let mut all = self.data.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(node.name.clone(), data.to_owned());
    }

    fn faults(&self) -> &'static [CommandFault] {
        self.definition.faults
    }

    fn fault_commands(&self, fault: &str, cluster: &[Node], node: &Node) -> Option<FaultCommands> {
        let number = self.faults().iter().position(|known| known.name == fault)?;
        let orders = self.definition.fault_commands[number].each_ref();
        let [inject, heal, probe] = orders.map(|command| self.order(command, cluster, node));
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
        let place = Place { cluster, node, data };
        let host = self.host(cluster, node);
        for (name, text) in &host.files {
            let path = data.join(name);
            if let Some(folder) = path.parent() {
                std::fs::create_dir_all(folder)?;
            }
            std::fs::write(path, self.definition.places.text(text, place))?;
        }
        match &host.setup {
            Some(setup) => set_up(&self.order(setup, cluster, node), self.start_limit()),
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
        let joining = self
            .definition
            .joining
            .as_ref()
            .filter(|_| start == Start::Joining);
        let command = &joining.unwrap_or_else(|| self.host(cluster, node)).command;
        let place = Place { cluster, node, data };
        let mut words = self.at_home(self.definition.places.words(command, place));
        if options.binary.is_some() {
            words[0] = program.path.display().to_string();
        }
        words
    }

    fn surroundings(&self, cluster: &[Node], node: &Node, data: &Path) -> ProcessEnv {
        ProcessEnv {
            directory: Some(self.folder()),
            environment: self.environment(Place { cluster, node, data }),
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
            let Some(found) = self
                .definition
                .found
                .as_ref()
                .filter(|_| !self.is_founded.load(Relaxed))
            else {
                return Ok(());
            };
            // It is for nodes that answer.
            let observer = self
                .observer(cluster, source, timeout)
                .map_err(|error| error.to_string())?;
            for node in 0..cluster.len() {
                observer.status(node).await?;
            }
            self.order(found, cluster, &cluster[0])
                .run(self.start_limit())
                .await?;
            self.is_founded.store(true, Relaxed);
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
                return Ok(Box::new(HttpClient {
                    http: http::client(options.timeout, None)?,
                    headers: &self.definition.headers,
                    cluster: cluster.to_vec(),
                    home: node,
                    at: [node; 2],
                    timeout: options.timeout,
                    object: options.object,
                    calls: calls.get(options.object).ok_or("there are no such objects")?,
                    name: name.to_owned(),
                    reads: options.reads,
                    exchanges,
                }));
            }
        };
        // To clients a node is where it is reached, and not where it listens.
        let home = Node {
            client_listen: cluster[node].client,
            peer_listen: cluster[node].peer,
            ..cluster[node].clone()
        };
        let mut order = self.order(command, cluster, &home);
        let all = cluster
            .iter()
            .map(|node| format!("{}={}", node.name, node.client));
        let reads = match options.reads {
            Reads::Linearizable => "linearizable",
            Reads::Local => "local",
        };
        let told = [
            ("PARTITA_NODE", home.name.clone()),
            ("PARTITA_ADDRESS", home.client.to_string()),
            ("PARTITA_NODES", all.collect::<Vec<_>>().join(",")),
            ("PARTITA_CLIENT", name.to_owned()),
            ("PARTITA_READS", reads.to_owned()),
            ("PARTITA_TIMEOUT_MS", options.timeout.as_millis().to_string()),
        ];
        order
            .environment
            .extend(told.map(|(name, value)| (name.to_owned(), value)));
        let log = self.data(&home).parent().map(|folder| folder.join("clients.log"));
        let start = ProgramStart {
            order,
            log,
            limit: self.start_limit(),
            habits: Arc::clone(&self.habits),
        };
        Ok(Box::new(ProgramClient::new(
            options.object,
            options.timeout,
            cluster,
            start,
            exchanges,
        )?))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(DefinedObserver::new(
            self.clone(),
            cluster,
            source,
            timeout,
        )?))
    }

    fn administers(&self) -> &'static [Capability] {
        self.definition.changes.matters
    }

    fn ends_when_removed(&self) -> bool {
        self.definition.changes.ends_when_removed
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
    let output = Command::new(&words[0])
        .args(&words[1..])
        .current_dir(folder)
        .stdin(Stdio::null())
        .output()
        .map_err(|error| format!("`{name}`, which is to tell the version, can't be run: {error}"))?;
    let told = [output.stdout, output.stderr].concat();
    let told = String::from_utf8_lossy(&told);
    let line = told.lines().map(str::trim).find(|line| !line.is_empty());
    match line {
        Some(line) if output.status.success() => Ok(line.to_owned()),
        _ => Err(format!(
            "`{name}`, which is to tell the version, ended with {}: {}",
            output.status,
            told.trim()
        )),
    }
}

/// Runs what a node needs before its first start.
fn set_up(order: &Order, limit: Duration) -> io::Result<()> {
    let name = order.words.join(" ");
    let wrong = |what: String| io::Error::other(format!("`{name}` {what}"));
    let mut child = Command::new(&order.words[0])
        .args(&order.words[1..])
        .envs(&order.environment)
        .current_dir(&order.folder)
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
