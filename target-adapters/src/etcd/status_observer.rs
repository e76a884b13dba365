//! The status of etcd's nodes: Raft state, members, and metrics.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Deserialize;
use serde_json::json;

use super::differing_keys::{self, Keys};
use super::members::{Member, Members, peer_url};
use crate::client_skeleton::within;
use crate::http;
use crate::{BoxFuture, Checksum, Contents, Node, Observer, Status, lock};

/// How long a member may take to list its keys in the end.
const KEYS_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct EtcdObserver {
    http: reqwest::Client,
    cluster: Vec<Node>,
    /// How long all requests for one node's status may take.
    timeout: Duration,
    /// Each node's own member id. It identifies the nodes of an attached cluster, whose peer URLs are unknown.
    ids: Mutex<Vec<String>>,
}

/// 64-bit numbers are strings in protobuf's JSON.
#[derive(Deserialize)]
pub(super) struct StatusBody {
    pub(super) header: Header,
    #[serde(default)]
    pub(super) leader: String,
    #[serde(default, rename = "raftTerm")]
    pub(super) raft_term: String,
    #[serde(default, rename = "raftIndex")]
    pub(super) raft_index: String,
    #[serde(default, rename = "raftAppliedIndex")]
    raft_applied_index: String,
    #[serde(default, rename = "dbSize")]
    db_size: String,
    #[serde(default, rename = "isLearner")]
    is_learner: bool,
    #[serde(default)]
    pub(super) version: String,
}

impl StatusBody {
    /// Does the node say that it leads?
    pub(super) fn leads(&self) -> bool {
        self.leader == self.header.member_id
    }
}

#[derive(Deserialize)]
pub(super) struct Header {
    pub(super) member_id: String,
    #[serde(default)]
    pub(super) revision: String,
}

/// All keys, with their revisions.
#[derive(Deserialize)]
struct AllKeys {
    header: Header,
    #[serde(default)]
    kvs: Vec<serde_json::Value>,
}

/// A 64-bit number; absent if it is 0.
pub(super) fn number(text: &str) -> u64 {
    text.parse().unwrap_or(0)
}

/// Asks a node for its status.
pub(super) async fn status(http: &reqwest::Client, at: SocketAddr) -> Result<StatusBody, String> {
    http::query(http, at, "/v3/maintenance/status", json!({})).await
}

/// The member list in a node's local state.
pub(super) async fn members(http: &reqwest::Client, at: SocketAddr) -> Result<Members, String> {
    http::query(http, at, "/v3/cluster/member/list", json!({})).await
}

/// Reads a metric of a node that has no labels. etcd takes many milliseconds to print all metrics, so this is not for polling.
pub(super) async fn metric(http: &reqwest::Client, at: SocketAddr, name: &str) -> Result<u64, String> {
    let response = http.get(format!("http://{at}/metrics")).send().await;
    let response = response.map_err(|error| error.to_string())?;
    let bytes = response.bytes().await.map_err(|error| error.to_string())?;
    let metrics = String::from_utf8_lossy(&bytes);
    find_metric(&metrics, name).ok_or_else(|| format!("no metric `{name}`"))
}

fn find_metric(metrics: &str, name: &str) -> Option<u64> {
    let is_it = |line: &&str| line.starts_with(name);
    let value = metrics.lines().find(is_it)?.split(' ').nth(1)?;
    // A gauge may be -1 at first, and large numbers come as 1.2e+06. No run comes near what a double can't hold.
    let value: f64 = value.parse().ok()?;
    Some(value.max(0.0) as u64)
}

impl EtcdObserver {
    pub(super) fn new(cluster: &[Node], http: reqwest::Client, timeout: Duration) -> EtcdObserver {
        EtcdObserver {
            http,
            cluster: cluster.to_vec(),
            timeout,
            ids: Mutex::new(vec![String::new(); cluster.len()]),
        }
    }

    async fn status_of(&self, node: usize) -> Result<Status, String> {
        let at = self.cluster[node].control;
        // One after the other: they share one connection.
        let status = status(&self.http, at).await?;
        let members = match status.is_learner {
            // It refuses the request.
            true => Members::default(),
            false => members(&self.http, at).await?,
        };
        let mut ids = lock(&self.ids);
        ids[node].clone_from(&status.header.member_id);
        Ok(to_status(&self.cluster, &ids, &status, &members))
    }

    async fn keys_of(&self, node: usize) -> Result<Keys, String> {
        let address = self.cluster[node].control;
        let all = json!({ "key": "AA==", "range_end": "AA==", "serializable": true });
        let AllKeys { header, kvs } = http::query(&self.http, address, "/v3/kv/range", all).await?;
        let revision = header.revision.parse();
        Ok((revision.map_err(|_| "an answer without a revision")?, kvs))
    }

    /// Hashes a local read of all keys. The gateway of etcd 3.4 offers only a hash of the whole database file, which may differ
    /// between nodes.
    async fn sum_of(&self, node: usize) -> Result<Checksum, String> {
        let (position, kvs) = self.keys_of(node).await?;
        let mut hasher = DefaultHasher::new();
        for key in &kvs {
            key.to_string().hash(&mut hasher);
        }
        Ok(Checksum {
            position,
            sum: format!("{:016x}", hasher.finish()),
        })
    }
}

/// Converts a node's responses to a [`Status`].
fn to_status(cluster: &[Node], ids: &[String], status: &StatusBody, members: &Members) -> Status {
    let name = |member: &Member| {
        let is_at = |node: &Node| member.peer_urls.contains(&peer_url(node));
        let by_id = || ids.iter().position(|id| *id == member.id);
        let moved = || {
            cluster
                .iter()
                .position(|it| it.name == member.name && is_at(&it.moved()))
        };
        Some(
            cluster[cluster.iter().position(is_at).or_else(by_id).or_else(moved)?]
                .name
                .clone(),
        )
    };
    let role = match status.leader.as_str() {
        _ if status.is_learner => "learner",
        "" | "0" => "candidate",
        _ if status.leads() => "leader",
        _ => "follower",
    };
    let leader = members.members.iter().find(|it| it.id == status.leader);
    // A member that was added but has not started does not count yet.
    let voters = members
        .members
        .iter()
        .filter(|it| !it.name.is_empty() && !it.is_learner);
    Status {
        role: role.into(),
        // The term of the last applied entry. So a new leader's is too low at first, and two leaders may report the same.
        term: number(&status.raft_term),
        leader: leader.and_then(name),
        commit: number(&status.raft_index),
        applied: number(&status.raft_applied_index),
        log_bytes: number(&status.db_size),
        members: Some(
            voters
                .map(|it| name(it).unwrap_or_else(|| it.id.clone()))
                .collect(),
        ),
        ..Status::default()
    }
}

impl Observer for EtcdObserver {
    fn checksum_kind(&self) -> &'static str {
        "their keys, values and revisions"
    }

    fn checksum(&self, node: usize) -> BoxFuture<'_, Result<Option<Checksum>, String>> {
        Box::pin(async move { self.sum_of(node).await.map(Some) })
    }

    fn contents(&self) -> BoxFuture<'_, Option<Contents>> {
        let members = (0..self.cluster.len()).map(|node| within(KEYS_TIMEOUT, self.keys_of(node)));
        Box::pin(async { differing_keys::among(&join_all(members).await) })
    }

    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(within(self.timeout, self.status_of(node)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_has_the_leader_and_the_started_members() {
        let status: StatusBody = serde_json::from_str(
            r#"{"header":{"cluster_id":"10085893469561783784","member_id":"5196493097583935852","revision":"1","raft_term":"2"},
                "version":"3.4.23","dbSize":"20480","leader":"10523257317450872127","raftIndex":"8","raftTerm":"2",
                "raftAppliedIndex":"7","dbSizeInUse":"16384"}"#,
        )
        .unwrap();
        let members = serde_json::from_str(super::super::members::tests::LIST).unwrap();
        let cluster = crate::tests::cluster();
        let nobody = [const { String::new() }; 3];
        let replies = to_status(&cluster, &nobody, &status, &members);
        let expected = Status {
            role: "follower".into(),
            term: 2,
            leader: Some("n2".into()),
            commit: 8,
            applied: 7,
            log_bytes: 20480,
            members: Some(vec!["n1".into(), "n2".into()]),
            ..Status::default()
        };
        assert_eq!(replies, expected);

        // Addresses for clients say nothing of where peers are.
        let attached = cluster.map(|node| Node {
            peer: node.client,
            ..node
        });
        let ids = ["5196493097583935852", "10523257317450872127", ""].map(str::to_owned);
        assert_eq!(to_status(&attached, &ids, &status, &members), expected);
    }

    #[test]
    fn a_metric_is_found_by_its_name() {
        const COMPACT_REVISION: &str = "etcd_debugging_mvcc_compact_revision";
        let metrics = |value: &str| {
            format!(
                "# HELP {COMPACT_REVISION} The revision of the last compaction in store.\n# TYPE {COMPACT_REVISION} gauge\n\
                 {COMPACT_REVISION} {value}\netcd_debugging_mvcc_current_revision 9\n"
            )
        };
        let metric = |metrics: &str| find_metric(metrics, COMPACT_REVISION);
        assert_eq!(metric(&metrics("-1")), Some(0));
        assert_eq!(metric(&metrics("3")), Some(3));
        assert_eq!(metric(&metrics("1.234567e+06")), Some(1_234_567));
        assert_eq!(metric("etcd_server_id 1\n"), None);
    }
}
