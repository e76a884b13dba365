//! The status and the checksums of NATS nodes, from their HTTP monitoring. It has no terms.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Deserialize;

use super::connection::{Connection, Reply};
use super::monitoring::{self, Group, Report, State};
use super::replica_messages;
use super::server_names::{ServerNames, node_of};
use super::{ApiError, STREAM};
use crate::client_skeleton::within;
use crate::{BoxFuture, Checksum, Contents, Node, Observer, Status};

/// Without a leader, nobody may answer.
const INFO_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct NatsObserver {
    pub(super) http: reqwest::Client,
    pub(super) cluster: Vec<Node>,
    pub(super) names: Arc<ServerNames>,
    pub(super) source: Option<IpAddr>,
}

impl Observer for NatsObserver {
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(async move {
            let report = monitoring::ask(&self.http, &self.cluster[node]).await?;
            let mut status = status(&self.cluster, node, &report);
            // Only a replacement can leave a former server behind.
            if let Some(group) = report.stream().map(|it| &it.cluster)
                && !group.raft_group.is_empty()
                && self.names.has_renamed()
            {
                let peers = monitoring::raft_peers(&self.http, &self.cluster[node], &group.raft_group).await;
                status.members = (status.members.zip(peers.ok()))
                    .map(|(members, peers)| with_former(members, group, peers));
            }
            Ok(status)
        })
    }

    fn checksum(&self, node: usize) -> BoxFuture<'_, Result<Option<Checksum>, String>> {
        Box::pin(async move { checksum(&monitoring::ask(&self.http, &self.cluster[node]).await?).map(Some) })
    }

    /// Monitoring does not tell a stream that is gone from one that a server has yet to get, so this asks the API.
    fn data_error(&self, node: usize) -> BoxFuture<'_, Option<String>> {
        #[derive(Deserialize)]
        struct Info {
            error: Option<ApiError>,
        }

        Box::pin(async move {
            let asked = async {
                let mut connection =
                    Connection::open(self.cluster[node].control, self.source, "observer").await?;
                connection
                    .ask(&format!("$JS.API.STREAM.INFO.{STREAM}"), None, b"")
                    .await
            };
            let Reply::Text(text) = within(INFO_TIMEOUT, asked).await.ok()? else {
                return None;
            };
            Some(serde_json::from_slice::<Info>(&text).ok()?.error?.to_string())
        })
    }

    fn checksum_kind(&self) -> &'static str {
        "counts and sizes"
    }

    fn contents(&self) -> BoxFuture<'_, Option<Contents>> {
        Box::pin(async {
            // A single server has no copies to compare.
            if self.cluster.len() == 1 {
                return None;
            }
            let ask = async |node| state(&monitoring::ask(&self.http, node).await?);
            let states = join_all(self.cluster.iter().map(ask)).await;
            Some(
                replica_messages::read(&self.cluster, self.source, &states, replica_messages::PATIENCE).await,
            )
        })
    }

    fn contents_in_load<'a>(&'a self, present: &'a [usize]) -> BoxFuture<'a, Option<Contents>> {
        // A consumer may be placed on a server that is away, and nobody answers then.
        const PATIENCE: Duration = Duration::from_millis(100);
        Box::pin(async {
            let ask = async |node: usize| match present.contains(&node) {
                true => state(&monitoring::ask(&self.http, &self.cluster[node]).await?),
                false => Err(crate::replica_contents::AWAY.into()),
            };
            let states = join_all((0..self.cluster.len()).map(ask)).await;
            Some(replica_messages::read(&self.cluster, self.source, &states, PATIENCE).await)
        })
    }
}

/// Adds the servers that still count in Raft, although the stream was taken from them.
fn with_former(mut members: Vec<String>, group: &Group, peers: Vec<String>) -> Vec<String> {
    let is_former = |id: &String| group.replicas.iter().all(|it| it.peer != *id);
    members.extend(
        peers
            .into_iter()
            .filter(is_former)
            .map(|id| format!("the removed server {id}")),
    );
    members
}

fn state(report: &Report) -> Result<State, String> {
    Ok(report.stream().ok_or("it does not have the stream")?.state)
}

/// No server hashes its messages. But a message is dropped only when a later one replaces it, so copies that end at the same message must
/// have as many messages and bytes.
fn checksum(report: &Report) -> Result<Checksum, String> {
    let State {
        messages,
        bytes,
        last_seq,
    } = state(report)?;
    Ok(Checksum {
        position: last_seq,
        sum: format!("{messages} messages, {bytes} bytes"),
    })
}

fn status(cluster: &[Node], node: usize, report: &Report) -> Status {
    let Some(stream) = report.stream() else {
        return Status {
            role: "without the stream".into(),
            ..Status::default()
        };
    };
    // A single server has no Raft group.
    let leader = node_of(cluster, &stream.cluster.leader).or((cluster.len() == 1).then_some(node));
    let role = match leader {
        Some(leader) if leader == node => "leader",
        Some(_) => "follower",
        None => "candidate",
    };
    // A member whose name is not known yet would seem to have been removed.
    let others = stream.cluster.servers().map(|server| node_of(cluster, server));
    let members: Option<BTreeSet<usize>> = others.chain([Some(node)]).collect();
    let name = |node: usize| cluster[node].name.clone();
    Status {
        role: role.into(),
        leader: leader.map(name),
        commit: stream.state.last_seq,
        applied: stream.state.last_seq,
        log_bytes: stream.state.bytes,
        members: members.map(|members| members.into_iter().map(name).collect()),
        ..Status::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(group: &str, state: &str) -> Report {
        let text = format!(
            r#"{{"account_details":[{{"name":"$G","stream_detail":[
                {{"name":"partita","cluster":{{{group}}},"state":{{{state}}}}}]}}]}}"#
        );
        serde_json::from_str(&text).unwrap()
    }

    #[test]
    fn the_status_has_the_streams_leader_and_members() {
        let cluster = crate::tests::cluster();
        let with = |group: &str| status(&cluster, 1, &report(group, r#""last_seq":4"#));
        for (group, role, leader) in [
            (r#""leader":"n2""#, "leader", Some("n2")),
            (r#""leader":"n1~2""#, "follower", Some("n1")),
            ("", "candidate", None),
        ] {
            let status = with(group);
            assert_eq!(
                (&*status.role, status.leader.as_deref(), status.applied),
                (role, leader, 4)
            );
        }
        let members =
            |other: &str| with(&format!(r#""leader":"n3","replicas":[{{"name":"{other}"}}]"#)).members;
        assert_eq!(members("n3").unwrap(), ["n2", "n3"]);
        assert_eq!(members("n1~1").unwrap(), ["n1", "n2", "n3"]);
        assert_eq!(
            members("Server name unknown at this time (peerID: S1Nunr6R)"),
            None
        );
        for none in ["{}", r#"{"account_details":[{"name":"$G"}]}"#] {
            let report = serde_json::from_str(none).unwrap();
            assert_eq!(status(&cluster, 1, &report).leader, None, "{none}");
            assert!(checksum(&report).is_err());
        }
    }

    #[test]
    fn a_server_that_only_raft_still_counts_is_listed_by_its_id() {
        let report = report(r#""replicas":[{"name":"n1","peer":"a"}]"#, "");
        let group = &report.stream().unwrap().cluster;
        let members = with_former(
            vec!["n1".into(), "n2".into()],
            group,
            vec!["a".into(), "b".into()],
        );
        assert_eq!(members, ["n1", "n2", "the removed server b"]);
    }

    #[test]
    fn a_copy_with_a_hole_has_the_same_position_and_another_sum() {
        let [whole, holed] = [r#""messages":9,"bytes":90"#, r#""messages":7,"bytes":70"#]
            .map(|state| checksum(&report("", &format!(r#"{state},"last_seq":9"#))).unwrap());
        assert!(whole.position == holed.position && whole.sum != holed.sum);
    }
}
