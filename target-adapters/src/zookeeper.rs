//! Apache ZooKeeper, over its own binary protocol.

mod client;
mod errors;
mod executable;
mod filler;
mod jute;
mod members;
mod replica_znodes;
mod session;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::ZooKeeperClient;
use members::{Reconfigurer, ServerIds};
use partita_history::object::REGISTER;
use partita_target::{EventLogs, MemberFacts, SnapshotEvidence};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::client_skeleton::{Driver, within};
use crate::constant_methods_macro::facts;
use crate::{
    Administrator, BoxFuture, Capability, Client, ClientError, ClientOptions, Contents, Node, Observer,
    Options, Program, Start, Status, Target, lock, tcp,
};

/// Apache ZooKeeper. It has no downgrades: nothing promises that an older server reads the data of a newer one.
pub(crate) struct ZooKeeper {
    /// Only a cluster whose members change has them.
    ids: Option<Arc<ServerIds>>,
}

pub(crate) const PLAIN: ZooKeeper = ZooKeeper { ids: None };

/// ZooKeeper's timeouts are in ticks. Without network latency they can be short, and a test of half a minute must see many
/// elections.
const TICK_MS: u32 = 200;
const INIT_TICKS: u32 = 10;
const SYNC_TICKS: u32 = 5;
/// The longest answer of a server about itself.
const ANSWER_BYTES_MAX: u64 = 64 << 10;

impl Target for ZooKeeper {
    facts! { self;
        name: "zookeeper",
        summary: "Apache ZooKeeper 3.6 or later (Debian: apt-get install zookeeper; another version: --binary FOLDER or JAR)",
        package: Some("zookeeper"),
        alarms: crate::alarms::ZOOKEEPER,
        is_false_alarm: crate::alarms::is_of_replayed_transaction,
        objects: &[REGISTER],
        takes_padded_values: true,
        reads_locally: true,
        administers: &[Capability::Members],
        named_faults: &["membership", "lost-disk"],
        // A server stores the members that it hears of, and refuses to start again unless it is among them (`QuorumPeer.start`).
        ends_when_removed: true,
        // The leader refuses a change unless a majority of the new members is connected to it.
        members: MemberFacts { starts_after_add: true, needs_two_to_grow: true, ..MemberFacts::default() },
        // Leaders are elected over a port of their own.
        needs_own_addresses: true,
        snapshot_evidence: Some(SnapshotEvidence::Log("Getting a snapshot from leader")),
        // Its elections have no candidates. A follower promises a leader something twice: when it accepts the epoch, and the history.
        event_logs: EventLogs {
            candidate: None,
            vote: Some("Peer state changed: following - synchronization$"),
            truncation: Some("Truncating log to get in sync with the leader"),
        },
    }

    fn for_cluster(&self, options: &Options) -> Option<Arc<dyn Target>> {
        Some(Arc::new(ZooKeeper {
            ids: options.changes_members.then(Arc::default),
        }))
    }

    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        Ok(Some(Box::new(Reconfigurer {
            cluster: cluster.to_vec(),
            ids: self.ids.clone().unwrap_or_default(),
            timeout,
            asked: 0.into(),
        })))
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        executable::locate(options.binary.as_deref())
    }

    fn prepare(&self, cluster: &[Node], node: &Node, data: &Path) -> io::Result<()> {
        let ids = self.ids.clone().unwrap_or_default();
        std::fs::write(data.join("myid"), format!("{}\n", ids.of(index(cluster, node))))?;
        let mut lines = vec![
            format!("dataDir={}", data.display()),
            format!("tickTime={TICK_MS}"),
            format!("initLimit={INIT_TICKS}"),
            format!("syncLimit={SYNC_TICKS}"),
            format!("clientPortAddress={}", node.client_listen.ip()),
            format!("clientPort={}", node.client_listen.port()),
            "maxClientCnxns=0".into(),
            "maxSessionTimeout=60000".into(),
            "admin.enableServer=false".into(),
            format!(
                "4lw.commands.whitelist=srvr{}",
                if self.ids.is_some() { ",conf" } else { "" }
            ),
            "standaloneEnabled=false".into(),
            "skipACL=yes".into(),
        ];
        // The server then rewrites this file, so it is on only where it is needed.
        lines.extend(self.ids.as_ref().map(|_| "reconfigEnabled=true".into()));
        lines.extend((0..cluster.len()).map(|it| match self.ids {
            Some(_) => ids.dynamic_line(cluster, it),
            None => ids.line(cluster, it),
        }));
        std::fs::write(data.join("zoo.cfg"), lines.join("\n") + "\n")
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
        let java = executable::java(&program.path);
        let words = std::iter::once(java.get_program()).chain(java.get_args());
        let mut command: Vec<String> = words.map(|word| word.to_string_lossy().into_owned()).collect();
        command.extend([
            executable::SERVER.into(),
            data.join("zoo.cfg").display().to_string(),
        ]);
        command
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        _name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        let client = ZooKeeperClient {
            at: cluster[node].client,
            reads: options.reads,
            session: None,
        };
        Ok(client.into_client(options.timeout))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(ZooKeeperObserver {
            lists_members: self.ids.is_some(),
            leads: Mutex::new(vec![None; cluster.len()]),
            cluster: cluster.to_vec(),
            source,
            timeout,
        }))
    }
}

fn index(cluster: &[Node], node: &Node) -> usize {
    cluster.iter().position(|it| it == node).unwrap_or(0)
}

struct ZooKeeperObserver {
    lists_members: bool,
    cluster: Vec<Node>,
    source: Option<IpAddr>,
    timeout: Duration,
    /// The epoch in which each node leads, if it last said that it does.
    leads: Mutex<Vec<Option<u64>>>,
}

impl ZooKeeperObserver {
    async fn status_of(&self, node: usize) -> Result<Status, String> {
        let ask = |command| within(self.timeout, self.ask(self.cluster[node].control, command));
        let mut status = status(&ask("srvr").await?)?;
        if self.lists_members {
            status.members = members::listed(&self.cluster, &ask("conf").await?);
        }
        let mut leads = lock(&self.leads);
        leads[node] = (status.role == "leader").then_some(status.term);
        // A follower does not say whom it follows. It follows someone, so that must be the newest leader.
        if matches!(status.role.as_str(), "leader" | "follower") {
            let newest = leads
                .iter()
                .zip(&self.cluster)
                .filter(|(term, _)| term.is_some())
                .max_by_key(|(term, _)| **term);
            status.leader = newest.map(|(_, node)| node.name.clone());
        }
        Ok(status)
    }

    /// The response to a four-letter command.
    async fn ask(&self, at: SocketAddr, command: &str) -> io::Result<String> {
        let mut stream = tcp::connect(at, self.source).await?;
        stream.write_all(command.as_bytes()).await?;
        let mut answer = String::new();
        stream.take(ANSWER_BYTES_MAX).read_to_string(&mut answer).await?;
        Ok(answer)
    }
}

impl Observer for ZooKeeperObserver {
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(self.status_of(node))
    }

    fn contents(&self) -> BoxFuture<'_, Option<Contents>> {
        Box::pin(async { Some(replica_znodes::read(&self.cluster, |_| true).await) })
    }

    fn contents_in_load<'a>(&'a self, present: &'a [usize]) -> BoxFuture<'a, Option<Contents>> {
        Box::pin(async { Some(replica_znodes::read(&self.cluster, |it| present.contains(&it)).await) })
    }
}

/// Lines such as `Zxid: 0x100000002` and `Mode: leader`; a server without a quorum says that it does not serve.
fn status(answer: &str) -> Result<Status, String> {
    let field = |name: &str| {
        answer
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    };
    let Some(role) = field("Mode") else {
        return match answer.contains("not currently serving requests") {
            true => Ok(Status {
                role: "candidate".into(),
                ..Status::default()
            }),
            false => Err(format!("an answer that can't be read: {}", answer.trim())),
        };
    };
    // The upper half is the epoch, the lower half counts its transactions (Junqueira et al. 2011, section IV.B).
    let zxid = field("Zxid")
        .and_then(|zxid| u64::from_str_radix(zxid.trim_start_matches("0x"), 16).ok())
        .unwrap_or(0);
    Ok(Status {
        role: role.to_owned(),
        term: zxid >> 32,
        commit: zxid & u64::from(u32::MAX),
        applied: zxid & u64::from(u32::MAX),
        ..Status::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_serves_and_one_that_does_not() {
        let answer = "Zookeeper version: 3.8.0\nLatency min/avg/max: 0/0.0/0\nReceived: 1\nSent: 0\n\
                      Connections: 1\nOutstanding: 0\nZxid: 0x30000000a\nMode: leader\nNode count: 5\n";
        let led = status(answer).unwrap();
        assert_eq!((led.role.as_str(), led.term, led.commit), ("leader", 3, 10));
        let alone = status("This ZooKeeper instance is not currently serving requests\n").unwrap();
        assert_eq!((alone.role.as_str(), alone.term), ("candidate", 0));
        assert!(status("HTTP/1.1 400").is_err());
    }

    #[test]
    fn each_node_finds_itself_in_its_configuration() {
        let cluster = crate::tests::cluster();
        let data = std::env::temp_dir().join(format!("partita-zookeeper-{}", std::process::id()));
        std::fs::create_dir_all(&data).unwrap();
        PLAIN.prepare(&cluster, &cluster[1], &data).unwrap();
        let read = |name: &str| std::fs::read_to_string(data.join(name)).unwrap();
        assert_eq!(read("myid"), "2\n");
        assert!(read("zoo.cfg").contains("\nserver.2=10.0.0.2:7000:7001\n"));
        assert!(read("zoo.cfg").contains("\nclientPortAddress=10.0.0.2\n"));
        std::fs::remove_dir_all(&data).unwrap();
    }
}
