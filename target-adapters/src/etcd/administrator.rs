//! etcd's administrative calls: `member add`, `member promote`, `member remove`, `move-leader`, `compaction` and `defrag`.

use std::net::SocketAddr;
use std::time::Duration;

use partita_target::Acknowledged;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::members::{Member, member_at, peer_url};
use super::status_observer::{self, StatusBody, number};
use super::variables::Setup;
use super::{COMPACTED, GatewayResponse, errors, side_load, stress_flags, upgrades};
use crate::client_skeleton::until;
use crate::error_table::{KnownError, definite};
use crate::http;
use crate::{Administrator, BoxFuture, Change, Changed, ClientError, Maintenance, Node, Program};

/// The errors with which etcd refuses a change before it has any effect. After any other, it may still happen.
const REFUSALS: &[KnownError<&str>] = &[
    definite(
        "etcdserver: unhealthy cluster",
        "the node asked was not connected to enough members for the last 5 s",
        "3.4.23 etcdserver/server.go, mayAddMember and mayRemoveMember",
    ),
    definite(
        "etcdserver: re-configuration failed due to not enough started members",
        "a member that was added has not started yet",
        "3.4.23 etcdserver/server.go, mayAddMember and mayRemoveMember",
    ),
    definite(
        "etcdserver: too many requests",
        "it was not proposed",
        "3.4.23 etcdserver/v3_server.go, processInternalRaftRequestOnce",
    ),
    definite(
        "raft proposal dropped",
        "Raft dropped the proposal",
        "3.4.23 raft/raft.go, stepLeader",
    ),
    definite(
        "etcdserver: can only promote a learner member which is in sync with leader",
        "the learner has not caught up yet",
        "3.6.0 etcdserver/server.go, isLearnerReady",
    ),
    definite(
        "etcdserver: not leader",
        "only the leader can transfer leadership",
        "3.4.23 etcdserver/api/v3rpc/maintenance.go, MoveLeader",
    ),
    definite(
        "etcdserver: bad leader transferee",
        "it is not a voting member",
        "3.4.23 etcdserver/server.go, MoveLeader",
    ),
    definite(
        "etcdserver: not capable",
        "it was not proposed",
        "3.4.23 etcdserver/api/v3rpc/interceptor.go, newUnaryInterceptor",
    ),
    definite(
        "etcdserver: mvcc: required revision is a future revision",
        "there is no such revision yet",
        "3.4.23 mvcc/kvstore.go, updateCompactRev",
    ),
];

/// Errors that mean that the change was already made.
const NO_MEMBER: &str = "etcdserver: member not found";
const MEMBER_ALREADY: &str = "etcdserver: Peer URLs already exists";

const DEFRAGMENT: &str = "/v3/maintenance/defragment";
/// The metric that counts those which have finished since the node started.
const DEFRAGMENTATIONS: &str = "etcd_disk_backend_defrag_duration_seconds_count";

/// How long all nodes have to say who leads: half of an election.
const STATUS_TIMEOUT: Duration = Duration::from_millis(250);

/// For how long etcd wants members to be connected before it changes them (its HealthInterval), and a little more.
const SETTLING: Duration = Duration::from_millis(5_500);

/// A leader sends so many messages without an answer (`maxInflightMsgs`), and TCP delivers them after a cut.
const IN_FLIGHT: u32 = 512;
/// How long the log may be lengthened at a time.
const TRUNCATION_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct EtcdAdministrator {
    http: reqwest::Client,
    cluster: Vec<Node>,
    setup: Setup,
    timeout: Duration,
}

/// `Rejected` or `Unknown`.
type ChangeError = Changed;

impl EtcdAdministrator {
    pub(super) fn new(
        cluster: &[Node],
        setup: Setup,
        timeout: Duration,
    ) -> Result<EtcdAdministrator, ClientError> {
        Ok(EtcdAdministrator {
            http: http::client(timeout, None)?,
            cluster: cluster.to_vec(),
            setup,
            timeout,
        })
    }

    async fn add(
        &self,
        node: usize,
        is_learner: bool,
        acknowledged: Acknowledged<'_>,
        deadline: Instant,
    ) -> Result<(), ChangeError> {
        let url = peer_url(&self.cluster[node]);
        let (leader, members) = self.members(deadline).await?;
        if member_at(&members, &url).is_some() {
            return Ok(());
        }
        let body = json!({ "peerURLs": [url], "isLearner": is_learner });
        let answer = self.request(
            self.cluster[leader].control,
            "/v3/cluster/member/add",
            &body,
            deadline,
        );
        unless_already(MEMBER_ALREADY, answer.await.inspect(|()| acknowledged(leader)))
    }

    async fn make_voter(
        &self,
        node: usize,
        acknowledged: Acknowledged<'_>,
        deadline: Instant,
    ) -> Result<(), ChangeError> {
        let (leader, members) = self.members(deadline).await?;
        match member_at(&members, &peer_url(&self.cluster[node])) {
            None => Err(Changed::Rejected("it is no member".into())),
            Some(member) if !member.is_learner => Ok(()),
            Some(member) => self
                .request(
                    self.cluster[leader].control,
                    "/v3/cluster/member/promote",
                    &json!({ "ID": member.id }),
                    deadline,
                )
                .await
                .inspect(|()| acknowledged(leader)),
        }
    }

    async fn remove(
        &self,
        node: usize,
        acknowledged: Acknowledged<'_>,
        deadline: Instant,
    ) -> Result<(), ChangeError> {
        let (leader, members) = self.members(deadline).await?;
        let Some(member) = member_at(&members, &peer_url(&self.cluster[node])) else {
            return Ok(());
        };
        // Remove by id, which is never reused, so that a late request can't remove another member.
        let body = json!({ "ID": member.id });
        let answer = self.request(
            self.cluster[leader].control,
            "/v3/cluster/member/remove",
            &body,
            deadline,
        );
        unless_already(NO_MEMBER, answer.await.inspect(|()| acknowledged(leader)))
    }

    async fn transfer(&self, to: Option<usize>, deadline: Instant) -> Result<(), ChangeError> {
        let replies = self.statuses(deadline).await;
        let (leader, _) = leader(&replies).ok_or_else(no_leader)?;
        let target = match to {
            Some(to) => replies.iter().find(|(node, _)| *node == to),
            // etcd needs a target. The node with the longest log is ready soonest.
            None => successor(&replies, leader),
        };
        let silent = || Changed::Rejected("the node that should take over does not answer".into());
        let (_, target) = target.ok_or_else(silent)?;
        let body = json!({ "targetID": target.header.member_id });
        let at = self.cluster[leader].control;
        self.request(at, "/v3/maintenance/transfer-leadership", &body, deadline)
            .await
    }

    /// Compacts history up to this node's revision, on all nodes, and defragments this node's database. etcd truncates its log
    /// on its own.
    async fn snapshot(&self, node: usize, deadline: Instant) -> Result<(), ChangeError> {
        let at = self.cluster[node].control;
        let compacted = self.compact(at, 0, deadline).await;
        match self.request(at, DEFRAGMENT, &json!({}), deadline).await {
            // The compaction may have happened, whatever became of the defragmentation.
            Err(Changed::Rejected(why)) if !matches!(compacted, Err(Changed::Rejected(_))) => {
                Err(Changed::Unknown(why))
            }
            answer => answer,
        }
    }

    /// Compacts history, on all nodes, and checks that this node refuses a read of what is gone.
    async fn compact(&self, at: SocketAddr, behind: u64, deadline: Instant) -> Result<String, ChangeError> {
        let status = read_only_step(deadline, status_observer::status(&self.http, at)).await?;
        let current = number(&status.header.revision);
        // The first write has revision 2.
        let recent = current.saturating_sub(behind).max(2);
        // Clients may have compacted beyond the recent one.
        for revision in (recent..=current).step_by(current.saturating_sub(recent).max(1) as usize) {
            // Not `physical`: deleting the old revisions in small batches may take much longer than a call may.
            let body = json!({ "revision": revision.to_string() });
            match self.request(at, "/v3/kv/compaction", &body, deadline).await {
                Err(Changed::Unknown(why)) if why.contains(COMPACTED) => continue,
                answer => answer?,
            }
            let gone = revision - 1;
            let body = json!({ "key": "AA==", "revision": gone.to_string(), "serializable": true });
            let read = http::query::<IgnoredAny>(&self.http, at, "/v3/kv/range", body);
            let said = format!("compacted at revision {revision} of {current}");
            return match until(deadline, read).await {
                Err(why) if why.contains(COMPACTED) => Ok(format!("{said}; a read at {gone} is refused")),
                Err(why) => Err(Changed::Unknown(format!(
                    "{said}; a read at {gone} failed: {why}"
                ))),
                Ok(_) => Err(Changed::Unknown(format!(
                    "{said}, but a read at {gone} is answered"
                ))),
            };
        }
        Err(Changed::Rejected(format!(
            "there is no history before revision {current} to compact"
        )))
    }

    /// Defragments a node's database, and checks that the node counts one more.
    async fn defragment(&self, at: SocketAddr, deadline: Instant) -> Result<String, ChangeError> {
        let count = || status_observer::metric(&self.http, at, DEFRAGMENTATIONS);
        let before = read_only_step(deadline, count()).await?;
        self.request(at, DEFRAGMENT, &json!({}), deadline).await?;
        let after = until(deadline, count()).await.map_err(Changed::Unknown)?;
        let seen = format!("it counted {before} defragmentations before, and {after} now");
        if after > before {
            Ok(seen)
        } else {
            Err(Changed::Unknown(seen))
        }
    }

    /// The leader, and the members with all changes that were acknowledged before this call.
    async fn members(&self, deadline: Instant) -> Result<(usize, Vec<Member>), ChangeError> {
        let replies = self.statuses(deadline).await;
        let (leader, _) = leader(&replies).ok_or_else(no_leader)?;
        let at = self.cluster[leader].control;
        let asked = async {
            // After a linearizable read the node has applied all earlier commits. etcd 3.4 lists members from the node's local
            // state, and the node may have been deposed without knowing it.
            let IgnoredAny = http::query(&self.http, at, "/v3/kv/range", json!({ "key": "AA==" })).await?;
            status_observer::members(&self.http, at).await
        };
        Ok((leader, read_only_step(deadline, asked).await?.members))
    }

    /// The statuses of the nodes that answer promptly.
    async fn statuses(&self, deadline: Instant) -> Vec<(usize, StatusBody)> {
        let mut asked = JoinSet::new();
        for (node, Node { control, .. }) in self.cluster.iter().enumerate() {
            let (http, control) = (self.http.clone(), *control);
            asked.spawn(async move { (node, status_observer::status(&http, control).await) });
        }
        let soon = deadline.min(Instant::now() + STATUS_TIMEOUT);
        let mut replies = Vec::new();
        while let Ok(Some(answer)) = timeout_at(soon, asked.join_next()).await {
            if let Ok((node, Ok(status))) = answer {
                replies.push((node, status));
            }
        }
        replies.sort_by_key(|(node, _)| *node);
        replies
    }

    /// Asks a node for a change.
    async fn request(
        &self,
        at: SocketAddr,
        path: &str,
        body: &Value,
        deadline: Instant,
    ) -> Result<(), ChangeError> {
        let answer = timeout_at(deadline, http::post(&self.http, at, path, body)).await;
        match answer {
            Ok(Ok((200, _))) => Ok(()),
            Ok(Ok((status, bytes))) => Err(refused(status, &bytes)),
            Ok(Err(error)) => Err(error.into()),
            Err(_) => Err(Changed::Unknown("timed out".into())),
        }
    }
}

/// Awaits a request that changes nothing, so any error means that the change was rejected.
async fn read_only_step<T>(
    deadline: Instant,
    asked: impl Future<Output = Result<T, String>>,
) -> Result<T, ChangeError> {
    let answer = timeout_at(deadline, asked).await;
    answer
        .unwrap_or_else(|_| Err("timed out before anything was changed".into()))
        .map_err(Changed::Rejected)
}

/// The node that claims to lead in the highest term.
fn leader(replies: &[(usize, StatusBody)]) -> Option<(usize, &StatusBody)> {
    let leading = replies.iter().filter(|(_, status)| status.leads());
    let latest = leading.max_by_key(|(_, status)| number(&status.raft_term));
    latest.map(|(node, status)| (*node, status))
}

/// The other node with the longest log.
fn successor(replies: &[(usize, StatusBody)], leader: usize) -> Option<&(usize, StatusBody)> {
    let others = replies.iter().filter(|(node, _)| *node != leader);
    others.max_by_key(|(_, status)| number(&status.raft_index))
}

fn no_leader() -> ChangeError {
    Changed::Rejected("no node that answered is the leader".into())
}

fn refused(status: u16, bytes: &[u8]) -> ChangeError {
    errors::classify(REFUSALS, status, &GatewayResponse::parse(bytes)).into()
}

/// Treats the error that says "already done" as success.
fn unless_already(already_done_error: &str, answer: Result<(), ChangeError>) -> Result<(), ChangeError> {
    match answer {
        Err(Changed::Unknown(why)) if why.contains(already_done_error) => Ok(()),
        other => other,
    }
}

impl Administrator for EtcdAdministrator {
    fn change(&self, change: Change) -> BoxFuture<'_, Changed> {
        self.change_and_tell(change, &|_| ())
    }

    fn change_and_tell<'a>(
        &'a self,
        change: Change,
        acknowledged: Acknowledged<'a>,
    ) -> BoxFuture<'a, Changed> {
        Box::pin(async move {
            let deadline = Instant::now() + self.timeout;
            let made = match change {
                Change::Add(node) => self.add(node, false, acknowledged, deadline).await,
                Change::AddLearner(node) => self.add(node, true, acknowledged, deadline).await,
                Change::Promote(node) => self.make_voter(node, acknowledged, deadline).await,
                Change::Demote(_) => Err(Changed::Rejected("etcd has no call for it".into())),
                Change::Remove(node) => self.remove(node, acknowledged, deadline).await,
                Change::Transfer(to) => self.transfer(to, deadline).await,
                Change::Snapshot(node) => self.snapshot(node, deadline).await,
            };
            made.err().unwrap_or(Changed::Done)
        })
    }

    /// etcd has no call for that, so this adds more entries than it keeps.
    fn truncate_log(&self, leader: usize) -> BoxFuture<'_, bool> {
        let at = self.cluster[leader].control;
        let lengthened = async move {
            let version = format!("etcd {}", status_observer::status(&self.http, at).await?.version);
            let kept = stress_flags::entries_kept(&version, self.setup).ok_or("an unknown release")?;
            side_load::lengthen_log(at, kept.saturating_add(IN_FLIGHT)).await
        };
        Box::pin(async {
            until(Instant::now() + TRUNCATION_TIMEOUT, lengthened)
                .await
                .is_ok()
        })
    }

    fn maintain(&self, node: usize, task: Maintenance) -> BoxFuture<'_, Result<String, Changed>> {
        Box::pin(async move {
            let (at, deadline) = (self.cluster[node].control, Instant::now() + self.timeout);
            match task {
                Maintenance::Compact { behind } => self.compact(at, behind, deadline).await,
                Maintenance::Defragment => self.defragment(at, deadline).await,
                _ => Err(Changed::Rejected("etcd has no call for it".into())),
            }
        })
    }

    fn settling(&self) -> Duration {
        if self.setup.strict_reconfig_check {
            SETTLING
        } else {
            Duration::ZERO
        }
    }

    fn allow_downgrade<'a>(&'a self, to: &'a Program) -> BoxFuture<'a, Result<String, String>> {
        let nodes: Vec<_> = self.cluster.iter().map(|node| node.control).collect();
        Box::pin(async move { upgrades::allow_downgrade(&self.http, &nodes, to).await })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_refusals_are_certain() {
        // 3.4 says it twice, 3.7 once.
        for text in [
            r#"{"error":"etcdserver: unhealthy cluster","message":"etcdserver: unhealthy cluster","code":14}"#,
            r#"{"code":14,"message":"etcdserver: unhealthy cluster"}"#,
        ] {
            assert!(
                matches!(refused(503, text.as_bytes()), Changed::Rejected(why) if why.contains("5 s")),
                "{text}"
            );
        }
        for text in [
            r#"{"error":"etcdserver: request timed out, leader transfer took too long"}"#,
            r#"{"error":"etcdserver: request timed out"}"#,
            r#"{"error":"etcdserver: leader changed"}"#,
            r#"{"error":"something new"}"#,
            "",
        ] {
            assert!(
                matches!(refused(503, text.as_bytes()), Changed::Unknown(_)),
                "{text}"
            );
        }
    }

    #[test]
    fn a_change_that_was_already_made_succeeds() {
        let answer = |text: &str| Err(refused(404, format!(r#"{{"message":"{text}"}}"#).as_bytes()));
        assert_eq!(unless_already(NO_MEMBER, answer(NO_MEMBER)), Ok(()));
        assert_eq!(unless_already(MEMBER_ALREADY, answer(MEMBER_ALREADY)), Ok(()));
        assert!(unless_already(NO_MEMBER, answer(MEMBER_ALREADY)).is_err());
        assert!(unless_already(NO_MEMBER, answer("etcdserver: unhealthy cluster")).is_err());
        assert!(unless_already(NO_MEMBER, answer("")).is_err());
    }

    fn says(member: u64, leader: u64, term: u64, index: u64) -> StatusBody {
        let body = json!({
            "header": { "member_id": member.to_string() },
            "leader": leader.to_string(),
            "raftTerm": term.to_string(),
            "raftIndex": index.to_string(),
        });
        serde_json::from_value(body).unwrap()
    }

    #[test]
    fn the_latest_leader_hands_over_to_the_most_advanced_follower() {
        let replies = vec![
            (0, says(11, 11, 4, 90)),
            (1, says(12, 12, 5, 100)),
            (2, says(13, 12, 5, 95)),
        ];
        let (leader, _) = leader(&replies).unwrap();
        assert_eq!(leader, 1);
        assert_eq!(successor(&replies, leader).map(|(node, _)| *node), Some(2));
        assert!(
            super::leader(&replies[2..]).is_none(),
            "the one that it names is silent"
        );
        assert!(successor(&replies[..1], 0).is_none());
    }

    #[tokio::test]
    async fn an_unreachable_cluster_is_not_changed() {
        let mut cluster = crate::tests::cluster();
        for node in &mut cluster {
            node.control = crate::tcp::tests::free_address();
        }
        let administrator = EtcdAdministrator::new(&cluster, Setup::USUAL, Duration::from_secs(2)).unwrap();
        for change in [
            Change::Add(2),
            Change::Remove(2),
            Change::Transfer(None),
            Change::Snapshot(1),
        ] {
            let changed = administrator.change(change).await;
            assert!(matches!(changed, Changed::Rejected(_)), "{change:?}: {changed:?}");
        }
    }
}
