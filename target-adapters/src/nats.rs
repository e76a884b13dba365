//! NATS JetStream: a stream of messages with a replica on each node, replicated by NATS' own Raft.
//!
//! A register is a subject of the stream. A write publishes a message and waits for JetStream's acknowledgement, which is
//! documented to mean that the message "has been successfully persisted" by a majority. A read gets the subject's last message.
//! A compare-and-set publishes on the condition that this message is still the last (`Nats-Expected-Last-Subject-Sequence`).
//!
//! Up to 2.9.20 at least, only the leader checks that condition, before it proposes the message. So two concurrent requests may
//! both pass it (nats-server issue 4320). Writes and reads are not affected.
//!
//! JetStream's documentation calls it linearizable, except for "direct gets", which any replica may answer. Registers don't use
//! them: only the stream's leader answers `$JS.API.STREAM.MSG.GET`. But the leader does not confirm its leadership, so one that
//! is cut off may return a stale value.
//!
//! A list is all messages of a subject, so nothing is overwritten, and damage to an old message stays visible. It is read by
//! direct gets, which reach the followers' copies too. So lists are only checked for eventual consistency.
//!
//! A log is the same, with sequence numbers as offsets. Only its polls ask for batches: 2.12.1 soon deadlocks in those, which would
//! hide everything else from lists.

mod administrator;
mod client;
mod connection;
mod direct_get;
mod errors;
mod log_consumer;
mod membership;
mod monitoring;
mod protocol;
mod replica_messages;
mod server_names;
mod status_observer;
mod variables;

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use administrator::NatsAdministrator;
use client::NatsClient;
use connection::{Connection, OPERATOR, Reply};
use partita_history::object::{LIST, LOG, REGISTER};
use partita_target::{EventLogs, ProcessEnv, SnapshotEvidence, Url};
use serde::Deserialize;
use serde_json::json;
use server_names::ServerNames;
use status_observer::NatsObserver;

use crate::client_skeleton::Driver;
use crate::constant_methods_macro::facts;
use crate::{
    Administrator, BoxFuture, Capability, Client, ClientError, ClientOptions, Node, Observer, Options,
    Program, Remark, RunDefaults, Start, Target, executable, http,
};

/// NATS JetStream. It has no downgrades: an older server can't read the files of a newer one.
pub(crate) struct Nats {
    name: &'static str,
    summary: &'static str,
    /// Whether servers sync each write. By default they sync every two minutes.
    is_synced: bool,
    /// How many messages the stream keeps of each subject; `None` for all.
    history: Option<u32>,
    /// Only the instance for a cluster has them.
    names: Option<Arc<ServerNames>>,
    /// The cluster's folder that no fault touches.
    shared: Option<PathBuf>,
    /// The version of a program that was started, and that syncs less than this variant promises.
    half_synced: OnceLock<String>,
    /// Whether a program was started that [may be mute](MAY_START_MUTE).
    may_start_mute: AtomicBool,
}

pub(crate) static PLAIN: Nats = Nats {
    name: "nats",
    summary: "NATS JetStream 2.9 or later (Debian: apt-get install nats-server; another version: --binary PATH)",
    is_synced: false,
    history: None,
    names: None,
    shared: None,
    half_synced: OnceLock::new(),
    may_start_mute: AtomicBool::new(false),
};

pub(crate) static SYNCED: Nats = Nats {
    name: "nats-synced",
    summary: "NATS JetStream 2.10 or later with `sync_interval: always`, so no power cut may lose a message (--binary PATH)",
    is_synced: true,
    history: None,
    names: None,
    shared: None,
    half_synced: OnceLock::new(),
    may_start_mute: AtomicBool::new(false),
};

/// The stream, and the first word of all its subjects.
const STREAM: &str = "partita";
/// Only the leader of all servers says this, of a stream that it has assigned to none (`jetstream_api.go`, `jsStreamInfoRequest`).
const NO_STREAM: &str = "stream not found (10059)";
/// JetStream's limit on the replicas of a stream.
const COPIES_MAX: usize = 5;
const PACKAGE: &str = "nats-server";
/// Where Debian's package installs it.
const PROGRAM: &str = "/usr/sbin/nats-server";
/// The file with the settings that have no flag.
const CONFIGURATION: &str = "nats.conf";
/// The first release with `sync_interval`.
const SYNCS_SINCE: [u32; 2] = [2, 10];
/// The first in which that reaches Raft's logs and votes. Earlier ones are still worth testing.
const SYNCS_RAFT_SINCE: [u32; 3] = [2, 10, 23];
/// In these releases, the goroutine that sends Raft's messages may look up the system account before that is stored (`sendq.go`,
/// `internalLoop`; `server.go`, `setSystemAccount`). The process then follows its leader, but never answers or votes. The race needs a
/// second thread, so these servers get only one.
const MAY_START_MUTE: std::ops::Range<&[u32]> = &[2, 10, 23]..&[2, 11];
/// Operations a second on lists. A read takes a request for each item.
const LIST_RATE: f64 = 200.0;

/// The target of this name with these values for its variables; `None` if it is not NATS.
pub(crate) fn with_variables(
    name: &str,
    values: &BTreeMap<String, String>,
) -> Option<Result<&'static dyn Target, String>> {
    let usual = [&PLAIN, &SYNCED].into_iter().find(|it| it.name == name)?;
    Some(variables::history(values).map(|history| &*Box::leak(Box::new(usual.copy(history))) as _))
}

impl Nats {
    /// Without `sync_interval: always`, NATS syncs every two minutes and says that a power cut may lose messages.
    fn run_defaults(&self) -> RunDefaults {
        static UNSYNCED: LazyLock<[String; 2]> =
            LazyLock::new(|| ["power-cut", "torn-writes"].map(String::from));
        let mut defaults = RunDefaults::default();
        defaults.without_faults = if self.is_synced { &[] } else { &*UNSYNCED };
        defaults
    }
}

impl Target for Nats {
    facts! { self;
        name: self.name,
        summary: self.summary,
        url: Some(Url::plain("nats")),
        package: Some(PACKAGE),
        takes_padded_values: true,
        // Monitoring has a port of its own, and servers gossip their addresses.
        needs_own_addresses: true,
        administers: &[Capability::Members, Capability::Leadership, Capability::EmptyDisks],
        named_faults: &["lost-disk"],
        denials: &[NO_STREAM],
        // Each follower draws a timeout of 4 to 9 s (`raft.go`).
        slow_election_ms: Some(6_000),
        alarms: crate::alarms::NATS,
        // The names of the stream's Raft groups begin with `S-`.
        event_logs: EventLogs {
            candidate: Some(r" - S-\S+\] Sending out voteRequest \{term:([0-9]+)"),
            vote: Some(r" - S-\S+\] Sending a voteResponse .* granted:true"),
            truncation: Some(r" - S-\S+\] Truncating and repairing WAL"),
        },
        // A snapshot has no messages. A replica logs this when it has one, and begins to fetch them (`raft.go`, `PauseApply`).
        snapshot_evidence: Some(SnapshotEvidence::Log("Pausing our apply channel")),
        variables: &*variables::VARIABLES,
        run_defaults: self.run_defaults(),
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        match object {
            _ if object == REGISTER.name => REGISTER.functions,
            _ if object == LIST.name => LIST.functions,
            _ if object == LOG.name => &["send", "poll", "assign"],
            _ => &[],
        }
    }

    fn for_cluster(&self, options: &Options) -> Option<Arc<dyn Target>> {
        // A list or a log is all messages of its subject.
        let history = self.history.filter(|_| options.object == REGISTER.name);
        Some(
            self.copy(history)
                .instance(Some(options.directory.join("shared"))),
        )
    }

    fn run_defaults_for(&self, object: &str) -> RunDefaults {
        let mut defaults = self.run_defaults();
        if object == LIST.name {
            (defaults.consistency, defaults.rate) = (Some("eventual"), Some(LIST_RATE));
        }
        defaults
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let path = executable::choose(options.binary.as_deref(), PROGRAM);
        let program = executable::ask(path, "nats-server", PACKAGE, |text| {
            let version = text.trim().strip_prefix("nats-server: v")?;
            Some(format!("NATS {version}"))
        })?;
        self.accept(program)
    }

    fn prepare(&self, _: &[Node], _: &Node, data: &Path) -> io::Result<()> {
        // Only the system account may remove servers. While it is the only account, clients still need no login.
        let mut text =
            format!("accounts {{ $SYS {{ users: [{{ user: {OPERATOR}, password: {OPERATOR} }}] }} }}\n");
        if self.is_synced {
            text.push_str("jetstream { sync_interval: always }\n");
        }
        let folder = self.configuration_folder(data);
        std::fs::create_dir_all(folder)?;
        let path = folder.join(CONFIGURATION);
        // Another server may be reading it.
        if path.exists() {
            Ok(())
        } else {
            std::fs::write(path, text)
        }
    }

    fn command(
        &self,
        program: &Program,
        _: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        start: Start,
    ) -> Vec<String> {
        if self.is_synced && release(program).as_slice() < SYNCS_RAFT_SINCE.as_slice() {
            let _ = self.half_synced.set(program.version.clone());
        }
        if MAY_START_MUTE.contains(&release(program).as_slice()) {
            self.may_start_mute.store(true, Relaxed);
        }
        let others = cluster.iter().filter(|other| *other != node);
        let routes: Vec<_> = others.map(|other| format!("nats://{}", other.peer)).collect();
        let mut command = vec![program.path.display().to_string()];
        let mut option = |name: &str, value: String| command.extend([format!("--{name}"), value]);
        let configuration = self.configuration_folder(data).join(CONFIGURATION);
        option("config", configuration.display().to_string());
        option("name", self.names().at_start(node, start));
        option("addr", node.client_listen.ip().to_string());
        option("port", node.client_listen.port().to_string());
        option("http_port", monitoring::address(node).port().to_string());
        option("store_dir", data.join("nats").display().to_string());
        // With the options of a cluster, JetStream would wait for a second server.
        if !routes.is_empty() {
            option("cluster_name", "partita".into());
            option("cluster", format!("nats://{}", node.peer_listen));
            option("routes", routes.join(","));
            command.push("--no_advertise".into());
        }
        // Only the lines for debugging tell of Raft's events.
        command.extend(["--jetstream".into(), "--debug".into()]);
        command
    }

    fn process_env(&self, _: &[Node], _: &Node, _: &Path) -> ProcessEnv {
        let mut process_env = ProcessEnv::default();
        if self.may_start_mute.load(Relaxed) {
            process_env.environment.insert("GOMAXPROCS".into(), "1".into());
        }
        process_env
    }

    fn remarks(&self) -> Vec<Remark> {
        let [major, minor, patch] = SYNCS_RAFT_SINCE;
        Vec::from_iter(self.half_synced.get().map(|version| {
            Remark::Hint(format!(
                "{version} does not sync its Raft logs and votes, whatever `sync_interval` says. If a power cut came before \
                 the violation, this may be that bug, which {major}.{minor}.{patch} has fixed."
            ))
        }))
    }

    /// Creates the stream, which is idempotent.
    fn initialize<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            tokio::time::timeout(timeout, make_stream(cluster, source, timeout, self.history))
                .await
                .map_err(|_| "the stream could not be created: timed out".to_owned())?
        })
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        Ok(NatsClient::new(cluster[node].client, name, options.object)
            .forgetting(self.history.is_some())
            .into_client(options.timeout))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(NatsObserver {
            http: http::client(timeout, source)?,
            cluster: cluster.to_vec(),
            names: self.names(),
            source,
        }))
    }

    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        let administrator = NatsAdministrator::new(
            cluster,
            self.names(),
            stream_configuration(cluster, self.history),
            timeout,
        )?;
        Ok(Some(Box::new(administrator)))
    }
}

impl Nats {
    fn copy(&self, history: Option<u32>) -> Nats {
        Nats {
            history,
            names: None,
            shared: None,
            half_synced: OnceLock::new(),
            may_start_mute: AtomicBool::new(false),
            ..*self
        }
    }

    fn instance(&self, shared: Option<PathBuf>) -> Arc<dyn Target> {
        Arc::new(Nats {
            names: Some(Arc::default()),
            shared,
            ..self.copy(self.history)
        })
    }

    /// The folder of the configuration. It is not among a node's data if that can be helped: a flipped bit could lock clients
    /// out, and NATS would get the blame.
    fn configuration_folder<'a>(&'a self, data: &'a Path) -> &'a Path {
        self.shared.as_deref().unwrap_or(data)
    }

    fn names(&self) -> Arc<ServerNames> {
        self.names.clone().unwrap_or_default()
    }

    /// The program, unless it is too old for this variant.
    fn accept(&self, program: Program) -> Result<Program, String> {
        if self.is_synced && release(&program).as_slice() < SYNCS_SINCE.as_slice() {
            let ([major, minor], path) = (SYNCS_SINCE, program.path.display());
            return Err(format!(
                "`nats:synced` needs NATS {major}.{minor} or later for `sync_interval`, and `{path}` is {}: \
                 give a newer one with --binary PATH, or test `nats`",
                program.version
            ));
        }
        Ok(program)
    }
}

/// The numbers of a program's version.
fn release(program: &Program) -> Vec<u32> {
    let numbers = program.version.trim_start_matches("NATS ").split(['.', '-']);
    numbers.map_while(|number| number.parse().ok()).collect()
}

/// An error of JetStream's API.
#[derive(Debug, Deserialize)]
struct ApiError {
    #[serde(default)]
    err_code: u32,
    #[serde(default)]
    description: String,
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({})", self.description, self.err_code)
    }
}

fn stream_configuration(cluster: &[Node], history: Option<u32>) -> String {
    let configuration = json!({
        "name": STREAM,
        "subjects": [format!("{STREAM}.>")],
        "storage": "file",
        "num_replicas": cluster.len(),
        "allow_direct": true,
        "max_msgs_per_subject": history.map_or(-1, i64::from),
    });
    configuration.to_string()
}

async fn make_stream(
    cluster: &[Node],
    source: Option<IpAddr>,
    timeout: Duration,
    history: Option<u32>,
) -> Result<(), String> {
    #[derive(Deserialize)]
    struct Created {
        error: Option<ApiError>,
    }

    if cluster.len() > COPIES_MAX {
        return Err(format!(
            "JetStream keeps at most {COPIES_MAX} copies of a stream, and every node needs one"
        ));
    }
    let first = cluster.first().ok_or("there are no nodes")?;
    // Without a leader nobody answers, and the request would use up its timeout.
    let http = http::client(timeout, source).map_err(|error| error.to_string())?;
    if cluster.len() > 1
        && (monitoring::ask(&http, first).await).is_ok_and(|it| it.meta_cluster.leader.is_empty())
    {
        return Err("the stream could not be created: the servers have no leader".into());
    }
    let subject = format!("$JS.API.STREAM.CREATE.{STREAM}");
    let asked = async {
        let mut connection = Connection::open(first.control, source, "founder").await?;
        let text = stream_configuration(cluster, history);
        connection.ask(&subject, None, text.as_bytes()).await
    };
    match asked.await.map_err(|error| format!("{}: {error}", first.name))? {
        Reply::NoResponders => Err("JetStream does not answer yet".into()),
        Reply::Text(text) => match serde_json::from_slice::<Created>(&text) {
            Ok(Created { error: None }) => Ok(()),
            Ok(Created { error: Some(error) }) => {
                Err(format!("the stream could not be created: {}", error.description))
            }
            Err(error) => Err(format!("an answer that can't be read: {error}")),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_knows_where_the_others_are() {
        let cluster = crate::tests::cluster();
        let program = Program {
            path: PROGRAM.into(),
            version: String::new(),
        };
        let (options, data) = (Options::default(), Path::new("/data"));
        let command = PLAIN.command(&program, &options, &cluster, &cluster[1], data, Start::Member);
        let value = |name: &str| {
            let at = command.iter().position(|word| word == name).unwrap();
            command[at + 1].as_str()
        };
        assert_eq!(value("--routes"), "nats://10.0.0.1:7000,nats://10.0.0.3:7000");
        assert_eq!(value("--cluster"), "nats://10.0.0.2:7000");
        assert_eq!((value("--addr"), value("--port")), ("10.0.0.2", "8000"));
        assert_eq!(value("--http_port"), "8001");
        assert_eq!(value("--store_dir"), "/data/nats");
    }

    #[test]
    fn a_violation_names_a_release_that_does_not_sync_raft() {
        let cluster = crate::tests::cluster();
        for (target, version, hints) in [
            (&SYNCED, "2.10.22", 1),
            (&SYNCED, "2.10.23", 0),
            (&SYNCED, "2.10.24-RC.1", 0),
            (&SYNCED, "2.11.0", 0),
            (&PLAIN, "2.10.22", 0),
        ] {
            let (path, version) = (PROGRAM.into(), format!("NATS {version}"));
            let (program, instance) = (Program { path, version }, target.instance(None));
            let (options, data) = (Options::default(), Path::new("/data"));
            instance.command(&program, &options, &cluster, &cluster[0], data, Start::Member);
            assert_eq!(instance.remarks().len(), hints, "{}", program.version);
        }
    }

    #[test]
    fn only_a_release_that_may_start_mute_is_kept_to_one_thread() {
        let cluster = crate::tests::cluster();
        for (version, is_kept) in [
            ("2.10.22", false),
            ("2.10.24", true),
            ("2.10.27", true),
            ("2.11.0", false),
        ] {
            let (path, version) = (PROGRAM.into(), format!("NATS {version}"));
            let (program, instance, data) = (
                Program { path, version },
                PLAIN.instance(None),
                Path::new("/data"),
            );
            instance.command(
                &program,
                &Options::default(),
                &cluster,
                &cluster[0],
                data,
                Start::Member,
            );
            let environment = instance.process_env(&cluster, &cluster[0], data).environment;
            assert_eq!(
                environment.contains_key("GOMAXPROCS"),
                is_kept,
                "{}",
                program.version
            );
        }
    }

    #[test]
    fn only_the_synced_variant_syncs_and_refuses_a_server_that_cannot() {
        let accepts = |target: &Nats, version: &str| {
            let (path, version) = (PROGRAM.into(), format!("NATS {version}"));
            target.accept(Program { path, version }).map(drop)
        };
        let refusal = accepts(&SYNCED, "2.9.10").unwrap_err();
        assert!(
            refusal.contains("2.10 or later") && refusal.contains("is NATS 2.9.10"),
            "{refusal}"
        );
        assert_eq!(accepts(&PLAIN, "2.9.10"), Ok(()));
        for version in ["2.10.0", "2.12.1", "2.15.0-RC.1", "3.0.0"] {
            assert_eq!(accepts(&SYNCED, version), Ok(()));
        }
        let cluster = crate::tests::cluster();
        for target in [&PLAIN, &SYNCED] {
            let shared = tempfile::tempdir().unwrap();
            let instance = target.instance(Some(shared.path().to_owned()));
            instance
                .prepare(&cluster, &cluster[0], &shared.path().join("data"))
                .unwrap();
            let text = std::fs::read_to_string(shared.path().join(CONFIGURATION)).unwrap();
            assert_eq!(text.contains("sync_interval: always"), target.is_synced);
        }
    }
}
