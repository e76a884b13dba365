//! Administrative calls to Partita's own servers (`POST /v1/admin`).

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::NO_LEADER_WAIT;
use crate::client_skeleton::OpError;
use crate::http;
use crate::{Administrator, BoxFuture, Change, Changed, ClientError, Node};

pub(super) struct PartitaAdministrator {
    http: reqwest::Client,
    cluster: Vec<Node>,
    timeout: Duration,
    /// The node to ask first: the one that made the last change, unless it has since timed out. A change must not wait at a
    /// paused node, and then be made when nobody wants it any more.
    first: AtomicUsize,
}

#[derive(Serialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
enum AdminRequest<'a> {
    AddMember { node: &'a str },
    RemoveMember { node: &'a str },
    Transfer { to: Option<&'a str> },
    Snapshot,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct AdminResponse {
    error: String,
    message: String,
    leader: Option<String>,
}

impl PartitaAdministrator {
    pub(super) fn new(cluster: &[Node], timeout: Duration) -> Result<PartitaAdministrator, ClientError> {
        Ok(PartitaAdministrator {
            http: http::client(timeout, None)?,
            cluster: cluster.to_vec(),
            timeout,
            first: AtomicUsize::new(0),
        })
    }

    async fn make(&self, change: Change) -> Changed {
        let name = |node: usize| self.cluster[node].name.as_str();
        let body = match change {
            Change::Add(node) => AdminRequest::AddMember { node: name(node) },
            Change::Remove(node) => AdminRequest::RemoveMember { node: name(node) },
            Change::Transfer(to) => AdminRequest::Transfer { to: to.map(name) },
            Change::Snapshot(_) => AdminRequest::Snapshot,
            Change::AddLearner(_) | Change::Promote(_) | Change::Demote(_) => {
                return Changed::Rejected("our servers have no learners".into());
            }
        };
        let deadline = Instant::now() + self.timeout;
        let mut at = match change {
            Change::Snapshot(node) => node,
            _ => self.first.load(Relaxed),
        };
        // The fallback rotates independently of redirects: a removed node may forever name a node that knows no leader.
        let mut round = at;
        loop {
            let answer = http::post(&self.http, self.cluster[at].control, "/v1/admin", &body).await;
            let (leader, why) = match answer {
                Ok((200, _)) => {
                    self.first.store(at, Relaxed);
                    return Changed::Done;
                }
                Ok((status, bytes)) => {
                    let answer: AdminResponse = serde_json::from_slice(&bytes).unwrap_or_default();
                    let why = format!("{} {}", answer.error, answer.message).trim().to_owned();
                    match status {
                        409 if is_already_done(change, &answer.message) => return Changed::Done,
                        400 | 409 => return Changed::Rejected(why),
                        // By the contract of the server these had no effect.
                        421 | 503 => (answer.leader, why),
                        _ => return Changed::Unknown(format!("HTTP {status} {why}")),
                    }
                }
                Err(OpError::Definite(why)) => (None, why),
                Err(error) => {
                    self.first.store((at + 1) % self.cluster.len(), Relaxed);
                    return error.into();
                }
            };
            if Instant::now() >= deadline || matches!(change, Change::Snapshot(_)) {
                return Changed::Rejected(why);
            }
            let named = leader.and_then(|leader| self.cluster.iter().position(|node| node.name == leader));
            at = match named.filter(|&named| named != at) {
                Some(leader) => leader,
                None => {
                    tokio::time::sleep(NO_LEADER_WAIT).await;
                    round = (round + 1) % self.cluster.len();
                    round
                }
            };
        }
    }
}

/// Whether the refusal says that the change was already made. A leader says that only of committed membership, with no change
/// in progress.
fn is_already_done(change: Change, message: &str) -> bool {
    match change {
        Change::Add(_) => message.ends_with("is a member already"),
        Change::Remove(_) => message.ends_with("is no member"),
        _ => false,
    }
}

impl Administrator for PartitaAdministrator {
    fn change(&self, change: Change) -> BoxFuture<'_, Changed> {
        Box::pin(self.make(change))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_counts_as_done_only_if_the_change_was_already_made() {
        assert!(is_already_done(Change::Add(1), "the node is a member already"));
        assert!(is_already_done(Change::Remove(1), "it is no member"));
        assert!(!is_already_done(Change::Remove(1), "it is the last member"));
        assert!(!is_already_done(
            Change::Remove(1),
            "another change of members is under way"
        ));
        assert!(!is_already_done(Change::Transfer(Some(1)), "it is no member"));
    }
}
