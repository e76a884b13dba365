//! Changes of members, by ZooKeeper's dynamic reconfiguration.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use partita_target::Acknowledged;

use super::errors;
use super::jute::Writer;
use super::session::{OpCode, Session};
use crate::client_skeleton::within;
use crate::{Administrator, BoxFuture, Change, Changed, Node, lock};

/// The leader checks these before it proposes a change (`PrepRequestProcessor.pRequest2Txn`).
const NO_QUORUM: i32 = -13;
const IN_PROGRESS: i32 = -14;

/// A node that joins with an empty disk gets a new id. Under its old one, it could form a quorum with a member that has missed its removal.
#[derive(Default)]
pub(super) struct ServerIds(Mutex<BTreeMap<usize, usize>>);

impl ServerIds {
    pub(super) fn of(&self, node: usize) -> usize {
        lock(&self.0).get(&node).copied().unwrap_or(node + 1)
    }

    fn renew(&self, node: usize, nodes: usize) {
        let mut ids = lock(&self.0);
        let highest = ids.values().copied().max().unwrap_or(nodes);
        ids.insert(node, highest + 1);
    }

    /// A node as a configuration lists it.
    pub(super) fn line(&self, cluster: &[Node], node: usize) -> String {
        let peer = cluster[node].peer;
        format!("server.{}={peer}:{}", self.of(node), peer.port() + 1)
    }

    /// A reconfiguration refuses a member that does not name its port for clients.
    pub(super) fn dynamic_line(&self, cluster: &[Node], node: usize) -> String {
        format!("{};{}", self.line(cluster, node), cluster[node].client_listen)
    }
}

/// The members in the answer to `conf`, which has none while the server does not serve.
pub(super) fn listed(cluster: &[Node], answer: &str) -> Option<Vec<String>> {
    let servers = answer
        .lines()
        .filter_map(|it| Some(it.strip_prefix("server.")?.split_once('=')?.1));
    let mut names = Vec::from_iter(servers.map(|server| {
        let node = cluster
            .iter()
            .find(|it| server.starts_with(&format!("{}:", it.peer)));
        node.map_or(server, |it| &it.name).to_owned()
    }));
    names.sort();
    Some(names).filter(|it| !it.is_empty())
}

pub(super) struct Reconfigurer {
    pub(super) cluster: Vec<Node>,
    pub(super) ids: Arc<ServerIds>,
    pub(super) timeout: Duration,
    /// Each request goes to the next node.
    pub(super) asked: AtomicUsize,
}

impl Reconfigurer {
    /// To add a member, or to remove one that is none, changes nothing and succeeds.
    async fn reconfigure(
        &self,
        joining: Option<String>,
        leaving: Option<String>,
        acknowledged: Acknowledged<'_>,
    ) -> Changed {
        let at = self.asked.fetch_add(1, Relaxed) % self.cluster.len();
        let mut session = match within(self.timeout, Session::open(self.cluster[at].client)).await {
            Ok(session) => session,
            Err(why) => return Changed::Rejected(why),
        };
        // The third would replace all members, and the version -1 fits every configuration.
        let texts = [joining, leaving, None]
            .into_iter()
            .fold(Writer::default(), |record, text| match text {
                Some(text) => record.bytes(text.as_bytes()),
                None => record.int(-1),
            });
        match within(self.timeout, session.ask(OpCode::Reconfig, texts.long(-1))).await {
            Ok(reply) if reply.error == 0 => {
                acknowledged(at);
                Changed::Done
            }
            Ok(reply) if reply.error == NO_QUORUM => {
                Changed::Rejected("too few of the new members are connected and up to date".into())
            }
            Ok(reply) if reply.error == IN_PROGRESS => {
                Changed::Rejected("another change is under way".into())
            }
            Ok(reply) if errors::is_definite(reply.error) => Changed::Rejected(errors::describe(reply.error)),
            Ok(reply) => Changed::Unknown(errors::describe(reply.error)),
            Err(why) => Changed::Unknown(why),
        }
    }
}

impl Administrator for Reconfigurer {
    fn change(&self, change: Change) -> BoxFuture<'_, Changed> {
        self.change_and_tell(change, &|_| ())
    }

    fn change_and_tell<'a>(
        &'a self,
        change: Change,
        acknowledged: Acknowledged<'a>,
    ) -> BoxFuture<'a, Changed> {
        match change {
            Change::Add(node) => Box::pin(self.reconfigure(
                Some(self.ids.dynamic_line(&self.cluster, node)),
                None,
                acknowledged,
            )),
            Change::Remove(node) => Box::pin(async move {
                let changed = self
                    .reconfigure(None, Some(self.ids.of(node).to_string()), acknowledged)
                    .await;
                if changed == Changed::Done {
                    self.ids.renew(node, self.cluster.len());
                }
                changed
            }),
            _ => Box::pin(async { Changed::Rejected("the target has no such call".into()) }),
        }
    }

    fn truncate_log(&self, leader: usize) -> BoxFuture<'_, bool> {
        Box::pin(super::filler::lengthen_log(self.cluster[leader].client))
    }
}
