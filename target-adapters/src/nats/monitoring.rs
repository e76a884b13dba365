//! What a server says of itself on its HTTP monitoring port (`monitor.go`, `Jsz`).

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::Deserialize;

use super::STREAM;
use crate::{Node, http};

pub(super) fn address(node: &Node) -> SocketAddr {
    SocketAddr::new(node.control.ip(), node.client_listen.port() + 1)
}

pub(super) async fn ask(http: &reqwest::Client, node: &Node) -> Result<Report, String> {
    http::ask(http.get(format!("http://{}/jsz?streams=true", address(node)))).await
}

/// The ids of the other servers that count in this server's copy of a Raft group (`Raftz`). A [`Group`] leaves out those to which the stream
/// is no longer assigned.
pub(super) async fn raft_peers(
    http: &reqwest::Client,
    node: &Node,
    group: &str,
) -> Result<Vec<String>, String> {
    #[derive(Deserialize)]
    struct Raft {
        #[serde(default)]
        peers: BTreeMap<String, Peer>,
    }
    #[derive(Deserialize)]
    struct Peer {
        /// Otherwise the server has only heard from it.
        known: bool,
    }

    let request = http.get(format!("http://{}/raftz?acc=$G&group={group}", address(node)));
    let by_account: BTreeMap<String, BTreeMap<String, Raft>> = http::ask(request).await?;
    let peers = by_account
        .into_values()
        .flat_map(BTreeMap::into_values)
        .flat_map(|it| it.peers);
    Ok(peers.filter(|it| it.1.known).map(|it| it.0).collect())
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Report {
    /// The group of all servers, which assigns streams to them. Only its leader lists the replicas.
    pub(super) meta_cluster: Group,
    account_details: Vec<Account>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Account {
    stream_detail: Vec<Stream>,
}

/// The server's own copy of a stream.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Stream {
    name: String,
    pub(super) cluster: Group,
    pub(super) state: State,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct State {
    pub(super) messages: u64,
    pub(super) bytes: u64,
    pub(super) last_seq: u64,
}

/// A Raft group, by the names of its servers.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Group {
    /// Empty if there is none.
    pub(super) leader: String,
    /// Empty for the group of all servers, and in releases that don't tell the [peers](raft_peers).
    pub(super) raft_group: String,
    /// The members but the server that reports, unless there is no leader.
    pub(super) replicas: Vec<Replica>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Replica {
    /// A sentence, if the server has not heard from this member since its own start.
    pub(super) name: String,
    /// Its id in Raft.
    pub(super) peer: String,
    /// Whether it is up to date, which only a leader knows.
    pub(super) current: bool,
}

impl Report {
    pub(super) fn stream(&self) -> Option<&Stream> {
        let accounts = self.account_details.iter();
        let mut streams = accounts.flat_map(|account| &account.stream_detail);
        streams.find(|stream| stream.name == STREAM)
    }
}

impl Group {
    /// The servers that it names, some perhaps twice.
    pub(super) fn servers(&self) -> impl Iterator<Item = &str> {
        let replicas = self.replicas.iter().map(|replica| replica.name.as_str());
        replicas.chain(Some(self.leader.as_str()).filter(|leader| !leader.is_empty()))
    }
}
