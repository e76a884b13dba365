//! Patroni, which fails over from a PostgreSQL primary to a replica.
//!
//! A node consists of a server, its Patroni, and a member of the etcd cluster that elects the primary. The node's helper
//! process starts etcd and Patroni, which starts the server, and exits when either does.

use std::fs;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::wait::{WaitStatus, wait};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::connection::USER;
use super::executable as postgres;
use super::server_launcher::lock_data;
use crate::drop_root::drop_root;
use crate::server_launcher_common::invalid;
use crate::{Node, Program, executable, http};

/// Patroni's replication mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Patroni {
    /// Asynchronous replication, which is the default.
    Asynchronous,
    /// A commit waits for a replica, and only such a replica can become the primary.
    Synchronous,
}

pub(super) const PACKAGE: &str = "patroni";

/// Three programs for each node, and data that may have to be copied again.
pub(super) const LIMIT: Duration = Duration::from_secs(60);

const ETCD: &str = "etcd";

/// The server's folder in the node's.
const DATABASE: &str = "database";

const ETCD_CLIENTS: u16 = 2379;
const ETCD_PEERS: u16 = 2380;
const API: u16 = 8008;

/// Patroni's timeouts in seconds: as short as it allows, since a short test must see failovers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Timeouts {
    /// Until the lock of a primary that is gone expires, and a replica may take over.
    ttl: u32,
    /// Until a primary that does not reach etcd steps down.
    retry_timeout: u32,
}

impl Timeouts {
    /// For the version that [`locate`] returns. Since 3.2.0, Patroni raises whatever is less than its own minimum
    /// (`_validate_and_adjust_timeouts` in `patroni/config.py`).
    fn of(version: &str) -> Timeouts {
        let numbers = version.trim_start_matches("Patroni ").split('.');
        let numbers: Vec<u32> = numbers.take(2).map_while(postgres::major).collect();
        let (ttl, retry_timeout) = match numbers[..] {
            [major, minor] if (major, minor) < (3, 2) => (5, 2),
            _ => (20, 3),
        };
        Timeouts { ttl, retry_timeout }
    }
}

/// How often Patroni looks at its server, in seconds.
const LOOP_WAIT: u32 = 1;

/// The argument of the helper process.
#[derive(Debug, Serialize, Deserialize)]
struct NodeConfig {
    patroni: PathBuf,
    data: PathBuf,
    name: String,
    /// Where the server listens.
    listen: SocketAddr,
    /// The names and addresses of all nodes.
    cluster: Vec<(String, IpAddr)>,
    is_synchronous: bool,
    timeouts: Timeouts,
}

/// Finds Patroni, and what it needs.
pub(super) fn locate(named: Option<&Path>) -> Result<Program, String> {
    let path = named.unwrap_or(Path::new("patroni"));
    let patroni = executable::ask(path, "patroni", PACKAGE, |text| {
        Some(format!("Patroni {}", text.trim().strip_prefix("patroni ")?))
    })?;
    executable::check(Path::new(ETCD)).map_err(|why| format!("{why} (apt-get install etcd-server)"))?;
    let server = postgres::locate(None)?;
    Ok(Program {
        version: format!("{}, {}", patroni.version, server.version),
        ..patroni
    })
}

impl Patroni {
    /// The argument for [`run`].
    pub(super) fn arguments(
        self,
        program: &Program,
        data: &Path,
        cluster: &[Node],
        node: &Node,
    ) -> Option<String> {
        let config = NodeConfig {
            patroni: program.path.clone(),
            data: data.to_owned(),
            name: node.name.clone(),
            listen: node.client_listen,
            cluster: cluster
                .iter()
                .map(|node| (node.name.clone(), node.client.ip()))
                .collect(),
            is_synchronous: self == Patroni::Synchronous,
            timeouts: Timeouts::of(&program.version),
        };
        serde_json::to_string(&config).ok()
    }

    /// Checks that the replication mode is in effect. Patroni chooses the synchronous replica some seconds after the start.
    /// Until then no commit waits, and no replica may take over.
    ///
    /// # Errors
    /// When it does not yet.
    pub(super) async fn settled(
        self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<(), String> {
        if self == Patroni::Asynchronous || cluster.len() == 1 {
            return Ok(());
        }
        let client = http::client(timeout, source).map_err(|error| error.to_string())?;
        for node in cluster {
            // It is 200 at the replica that etcd names (`do_GET` in `patroni/api.py`).
            let url = format!("http://{}/synchronous", SocketAddr::new(node.control.ip(), API));
            if let Ok((200, _)) = http::answer(client.get(url)).await {
                return Ok(());
            }
        }
        Err("Patroni has chosen no synchronous replica".into())
    }
}

/// Runs a node.
///
/// # Errors
/// When its programs can't be started.
pub(super) fn run(arguments: &[String]) -> io::Result<u8> {
    let config: NodeConfig = match arguments {
        [config] => serde_json::from_str(config)?,
        _ => return Err(invalid("expected one argument")),
    };
    lock_data(&config.data)?;
    forget_dead_server(&config.data.join(DATABASE))?;
    drop_root(postgres::NOT_AS_ROOT)?;
    // Patroni detaches the server, which must stay part of this node so that it is killed with it.
    crate::linux_syscalls::set_child_subreaper(true)?;
    let server = postgres::locate(None).map_err(io::Error::other)?;
    let file = config.data.join("patroni.yml");
    // JSON is YAML.
    fs::write(&file, settings(&config, &server.path).to_string())?;
    let etcd = Command::new(ETCD).args(etcd_arguments(&config)).spawn()?;
    let patroni = Command::new(&config.patroni).arg(&file).spawn()?;
    let [etcd, patroni] = [etcd, patroni].map(|child| child.id().cast_signed());
    loop {
        match wait() {
            Ok(WaitStatus::Exited(pid, code)) if [etcd, patroni].contains(&pid.as_raw()) => {
                return Ok(u8::try_from(code).unwrap_or(u8::MAX));
            }
            Ok(WaitStatus::Signaled(pid, signal, _)) if [etcd, patroni].contains(&pid.as_raw()) => {
                return Ok(128 + signal as u8);
            }
            // An adopted process, such as a server that Patroni has stopped.
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// Removes the pid file of a server that has exited. A zombie keeps its pid, and Patroni would wait for it forever.
fn forget_dead_server(database: &Path) -> io::Result<()> {
    let file = database.join("postmaster.pid");
    let named = fs::read_to_string(&file).unwrap_or_default();
    let Some(pid) = named
        .lines()
        .next()
        .and_then(|pid| pid.trim().parse::<u32>().ok())
    else {
        return Ok(());
    };
    // The state follows the name, which is in brackets.
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let lives = stat
        .rsplit_once(") ")
        .is_some_and(|(_, state)| !state.starts_with('Z'));
    if lives { Ok(()) } else { fs::remove_file(file) }
}

fn etcd_arguments(config: &NodeConfig) -> Vec<String> {
    let url = |ip: IpAddr, port: u16| format!("http://{}", SocketAddr::new(ip, port));
    let own = config.listen.ip();
    let members = config.cluster.iter();
    let members: Vec<_> = members
        .map(|(name, ip)| format!("{name}={}", url(*ip, ETCD_PEERS)))
        .collect();
    [
        ("--name", config.name.clone()),
        ("--data-dir", config.data.join("etcd").display().to_string()),
        ("--listen-peer-urls", url(own, ETCD_PEERS)),
        ("--initial-advertise-peer-urls", url(own, ETCD_PEERS)),
        ("--listen-client-urls", url(own, ETCD_CLIENTS)),
        ("--advertise-client-urls", url(own, ETCD_CLIENTS)),
        ("--initial-cluster", members.join(",")),
        ("--heartbeat-interval", "50".into()),
        ("--election-timeout", "500".into()),
        ("--log-level", "warn".into()),
    ]
    .into_iter()
    .flat_map(|(name, value)| [name.to_owned(), value])
    .collect()
}

fn settings(config: &NodeConfig, server: &Path) -> Value {
    let own = config.listen.ip();
    let hosts = config.cluster.iter();
    let hosts: Vec<_> = hosts
        .map(|(_, ip)| SocketAddr::new(*ip, ETCD_CLIENTS).to_string())
        .collect();
    let api = SocketAddr::new(own, API).to_string();
    json!({
        "scope": "partita",
        "name": config.name,
        "restapi": { "listen": api, "connect_address": api },
        "etcd3": { "hosts": hosts },
        "bootstrap": {
            "dcs": {
                "ttl": config.timeouts.ttl,
                "loop_wait": LOOP_WAIT,
                "retry_timeout": config.timeouts.retry_timeout,
                "synchronous_mode": config.is_synchronous,
                "postgresql": {
                    "use_pg_rewind": true,
                    "parameters": {
                        "max_connections": 300,
                        "deadlock_timeout": "100ms",
                        "enable_seqscan": "off",
                        "dynamic_shared_memory_type": "sysv",
                        "wal_retrieve_retry_interval": "200ms",
                        "wal_receiver_timeout": "3s",
                        "wal_sender_timeout": "3s",
                    },
                },
            },
            "initdb": [{ "encoding": "UTF8" }, { "locale": "C" }, "no-sync"],
        },
        "postgresql": {
            "listen": config.listen.to_string(),
            "connect_address": config.listen.to_string(),
            "data_dir": config.data.join(DATABASE),
            "bin_dir": server.parent(),
            "remove_data_directory_on_rewind_failure": true,
            "remove_data_directory_on_diverged_timelines": true,
            // Nobody but the nodes and their clients can reach these addresses.
            "pg_hba": ["host all all all trust", "host replication all all trust"],
            "authentication": {
                "superuser": { "username": USER },
                "replication": { "username": USER },
                "rewind": { "username": USER },
            },
            "parameters": { "unix_socket_directories": "" },
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::cluster;

    #[test]
    fn a_dead_server_is_forgotten_and_a_living_one_is_not() {
        let database = tempfile::tempdir().unwrap();
        let file = database.path().join("postmaster.pid");
        forget_dead_server(database.path()).unwrap();
        let mut child = Command::new("true").spawn().unwrap();
        for (pid, stays) in [(std::process::id(), true), (child.id(), false)] {
            fs::write(&file, format!("{pid}\n{}\n", database.path().display())).unwrap();
            // It has ended soon, and nobody has asked how.
            let deadline = std::time::Instant::now() + partita_skip::wait_limit();
            while file.exists() && !stays && std::time::Instant::now() < deadline {
                forget_dead_server(database.path()).unwrap();
            }
            forget_dead_server(database.path()).unwrap();
            assert_eq!(file.exists(), stays);
        }
        child.wait().unwrap();
    }

    #[test]
    fn timeouts_respect_each_releases_minimum() {
        for (release, expected) in [
            ("2.1.7", (5, 2)),
            ("3.1.2", (5, 2)),
            ("3.2.0", (20, 3)),
            ("3.10.0", (20, 3)),
            ("4.0.6", (20, 3)),
        ] {
            let timeouts = Timeouts::of(&format!("Patroni {release}, PostgreSQL 15.18"));
            assert_eq!((timeouts.ttl, timeouts.retry_timeout), expected, "{release}");
        }
    }

    #[test]
    fn a_node_knows_all_members_of_the_cluster_and_its_own_place() {
        let cluster = cluster();
        let patroni = Program {
            path: "patroni".into(),
            version: "Patroni 4.1.5, PostgreSQL 15.18".into(),
        };
        let argument = Patroni::Synchronous
            .arguments(&patroni, Path::new("/data"), &cluster, &cluster[1])
            .unwrap();
        let config: NodeConfig = serde_json::from_str(&argument).unwrap();
        let etcd = etcd_arguments(&config).join(" ");
        assert!(etcd.contains("--initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3="));
        assert!(etcd.contains("--listen-client-urls http://10.0.0.2:2379"));
        let settings = settings(&config, Path::new("/bin/15/postgres"));
        assert_eq!(settings["bootstrap"]["dcs"]["synchronous_mode"], true);
        assert_eq!(settings["bootstrap"]["dcs"]["ttl"], 20);
        assert_eq!(settings["postgresql"]["listen"], "10.0.0.2:8000");
        assert_eq!(settings["postgresql"]["bin_dir"], "/bin/15");
    }
}
