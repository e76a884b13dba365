//! Redis with Sentinel: a master with asynchronous replicas, and sentinels that elect a new master when they can't reach it.
//!
//! A node is a server and a sentinel beside it.

mod client;
mod connection;
mod errors;
mod executable;
pub(crate) mod single;
mod status_observer;

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use client::RedisClient;
use partita_history::object::{REGISTER, SET};
use partita_target::Url;
use status_observer::RedisObserver;

use crate::client_skeleton::Driver;
use crate::constant_methods_macro::facts;
use crate::{Client, ClientError, ClientOptions, Node, Observer, Options, Program, Start, Target};

/// Redis with Sentinel. It has no downgrades: an older server refuses the snapshots of a newer one.
pub(crate) struct RedisSentinel;

/// What sentinels call the master and its replicas together.
const MASTER: &str = "partita";
/// Short timeouts, for a network without latency: a test of half a minute must see many failovers.
const DOWN_AFTER_MS: u32 = 500;
const FAILOVER_TIMEOUT_MS: u32 = 2000;
const REPLICATION_PING_S: u32 = 1;
const REPLICATION_TIMEOUT_S: u32 = 5;

/// Starts a sentinel, and then executes the server, so the node's pid is the server's and its process group has both. The
/// sentinel is retried while it exits with 1: just after a kill, the old one may still hold the port.
const LAUNCHER: &str = r#"while "$1" "$2" --sentinel; [ $? -eq 1 ]; do sleep 0.1; done & exec "$1" "$3""#;
const SENTINEL_FILE: &str = "sentinel.conf";
const SERVER_FILE: &str = "redis.conf";

impl Target for RedisSentinel {
    facts! { self;
        name: "redis-sentinel",
        summary: "Redis 6.2 or later, or Valkey, with Sentinel (Debian: apt-get install redis-server; another: --binary PATH)",
        url: Some(Url::plain("redis")),
        package: Some(executable::PACKAGE),
        has_majorities: false,
        objects: &[REGISTER, SET],
        takes_padded_values: true,
        // Replicas follow the master over the port that clients use.
        needs_own_addresses: true,
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        executable::locate(options.binary.as_deref())
    }

    /// Both programs record the master in their configuration files, so they remember it after a restart.
    fn prepare(&self, cluster: &[Node], node: &Node, data: &Path) -> io::Result<()> {
        std::fs::write(data.join(SERVER_FILE), server_file(cluster, node, data))?;
        std::fs::write(data.join(SENTINEL_FILE), sentinel_file(cluster, node, data))
    }

    fn command(
        &self,
        program: &Program,
        _: &Options,
        _: &[Node],
        _: &Node,
        data: &Path,
        _: Start,
    ) -> Vec<String> {
        let file = |name: &str| data.join(name).display().to_string();
        vec![
            "sh".into(),
            "-c".into(),
            LAUNCHER.into(),
            "redis-node".into(),
            program.path.display().to_string(),
            file(SENTINEL_FILE),
            file(SERVER_FILE),
        ]
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        _name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        Ok(RedisClient::new(cluster, node, options.object).into_client(options.timeout))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(RedisObserver {
            cluster: cluster.to_vec(),
            source,
            timeout,
        }))
    }
}

/// The first node is the first master. Every write is synced before it is acknowledged, which rules that out as a cause of
/// loss.
fn server_file(cluster: &[Node], node: &Node, data: &Path) -> String {
    let mut lines = vec![
        format!("bind {}", node.client_listen.ip()),
        format!("port {}", node.client_listen.port()),
        format!("replica-announce-ip {}", node.client.ip()),
        format!("replica-announce-port {}", node.client.port()),
        "appendonly yes".into(),
        "appendfsync always".into(),
        "save \"\"".into(),
        "repl-diskless-sync-delay 0".into(),
        format!("repl-ping-replica-period {REPLICATION_PING_S}"),
        format!("repl-timeout {REPLICATION_TIMEOUT_S}"),
    ];
    lines.extend(common(data));
    if let Some(master) = cluster.first().filter(|master| *master != node) {
        lines.push(format!(
            "replicaof {} {}",
            master.client.ip(),
            master.client.port()
        ));
    }
    lines.join("\n") + "\n"
}

/// The configuration file of a sentinel. It lists the other nodes in the form in which a sentinel records those it has
/// discovered, so the sentinel knows all of them from the start.
fn sentinel_file(cluster: &[Node], node: &Node, data: &Path) -> String {
    let quorum = cluster.len() / 2 + 1;
    let mut lines = vec![
        format!("bind {}", node.peer_listen.ip()),
        format!("port {}", node.peer_listen.port()),
        format!("sentinel announce-ip {}", node.peer.ip()),
        format!("sentinel announce-port {}", node.peer.port()),
    ];
    lines.extend(common(data));
    let identity = |index: usize| format!("{:040x}", index + 1);
    for (index, other) in cluster.iter().enumerate() {
        let (ip, port) = (other.client.ip(), other.client.port());
        if index == 0 {
            lines.extend([
                format!("sentinel monitor {MASTER} {ip} {port} {quorum}"),
                format!("sentinel down-after-milliseconds {MASTER} {DOWN_AFTER_MS}"),
                format!("sentinel failover-timeout {MASTER} {FAILOVER_TIMEOUT_MS}"),
                format!("sentinel parallel-syncs {MASTER} {}", cluster.len()),
            ]);
        } else {
            lines.push(format!("sentinel known-replica {MASTER} {ip} {port}"));
        }
        let (ip, port) = (other.peer.ip(), other.peer.port());
        lines.push(match other == node {
            true => format!("sentinel myid {}", identity(index)),
            false => format!("sentinel known-sentinel {MASTER} {ip} {port} {}", identity(index)),
        });
    }
    lines.join("\n") + "\n"
}

fn common(data: &Path) -> [String; 3] {
    let path = data.display().to_string();
    let quoted = path.replace('\\', "\\\\").replace('"', "\\\"");
    [
        format!("dir \"{quoted}\""),
        "protected-mode no".into(),
        // A process title would overwrite the environment, by which Partita recognizes its processes.
        "set-proc-title no".into(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::cluster;

    #[test]
    fn the_first_is_the_master_and_the_others_follow_it() {
        let cluster = cluster();
        let file = |node: usize| server_file(&cluster, &cluster[node], Path::new("/a \"b\""));
        assert!(!file(0).contains("replicaof"));
        assert!(file(2).contains("\nreplicaof 10.0.0.1 8000\n"));
        assert!(file(2).starts_with("bind 10.0.0.3\nport 8000\n"));
        assert!(file(2).contains("\ndir \"/a \\\"b\\\"\"\n"));
    }

    #[test]
    fn a_sentinel_knows_of_all_others() {
        let cluster = cluster();
        let file = sentinel_file(&cluster, &cluster[1], Path::new("/data"));
        let lines: Vec<_> = file.lines().collect();
        let starts = |start: &str| lines.iter().filter(|line| line.starts_with(start)).count();
        assert!(lines.contains(&"sentinel monitor partita 10.0.0.1 8000 2"));
        assert_eq!(starts("sentinel known-replica partita 10.0.0."), 2);
        assert_eq!(starts("sentinel known-sentinel partita 10.0.0."), 2);
        assert!(lines.contains(&"sentinel myid 0000000000000000000000000000000000000002"));
        // A name must be known before anything is said of it.
        let at = |start: &str| lines.iter().position(|line| line.starts_with(start)).unwrap();
        assert!(at("sentinel monitor") < at("sentinel known-sentinel"));
    }
}
