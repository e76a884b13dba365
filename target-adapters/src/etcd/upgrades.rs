//! Which releases of etcd can follow each other, and how a cluster is told that its nodes go back.
//!
//! A cluster has a version: the lowest minor release among its members. It rises by itself some seconds after the last
//! member got the newer release, and an older one then ends at once ("invalid downgrade"). From 3.6 on an operator can
//! have it sink by one minor release (`/v3/maintenance/downgrade`), and with it the format of the data.

use std::net::SocketAddr;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::GatewayResponse;
use crate::http;
use crate::{Compatibility, Downgrade, Program};

/// A minor release, as 3.5.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Minor(u32, u32);

/// The first that lets a cluster go back.
const FIRST_WITH_DOWNGRADE: Minor = Minor(3, 6);

impl Minor {
    /// Of `3.5.23`, or of `etcd 3.5.23`.
    fn of(version: &str) -> Option<Minor> {
        let version = version.strip_prefix("etcd ").unwrap_or(version);
        let mut numbers = version.split('.').map(str::parse);
        match (numbers.next(), numbers.next()) {
            (Some(Ok(major)), Some(Ok(minor))) => Some(Minor(major, minor)),
            _ => None,
        }
    }
}

impl std::fmt::Display for Minor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

/// What nodes bear that change from one release to another.
pub(super) fn compatibility(from: &Program, to: &Program) -> Compatibility {
    let (Some(old), Some(new)) = (Minor::of(&from.version), Minor::of(&to.version)) else {
        return Compatibility::FORWARD;
    };
    let upgrade = if new < old {
        Err(format!(
            "etcd {new} can't join a cluster of etcd {old}: name the older program with --binary, and the newer one \
             with --binary-b"
        ))
    } else if new > Minor(old.0, old.1 + 1) {
        Err(format!(
            "etcd can't skip a minor release, as from {old} to {new}: give two consecutive releases"
        ))
    } else {
        Ok(())
    };
    Compatibility {
        upgrade,
        mixed: true,
        downgrade: if new == old {
            Downgrade::Free
        } else {
            Downgrade::OnRequest
        },
    }
}

/// How long a cluster may take until it lets nodes go back. It looks at its versions every 4 s, and may have to raise
/// its own first.
const READY: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What a node tells of the versions (`/version`). Storage has one since 3.6.
#[derive(Debug, Deserialize)]
struct Versions {
    #[serde(rename = "etcdserver")]
    server: String,
    #[serde(rename = "etcdcluster")]
    cluster: String,
    #[serde(default)]
    storage: String,
}

/// What stands between a cluster and nodes of an earlier release.
#[derive(Debug, PartialEq, Eq)]
enum DowngradeStep {
    /// Nothing: one of them is still a member, and so the cluster's version has not risen.
    None,
    /// It has to be told, by the downgrade call.
    Call,
    /// There is no such call yet in the release that it has.
    NoCall,
}

fn downgrade_step(replies: &[Versions], to: Minor) -> DowngradeStep {
    let releases = replies.iter().filter_map(|replies| Minor::of(&replies.server));
    match releases.min() {
        Some(oldest) if oldest <= to => DowngradeStep::None,
        Some(oldest) if oldest < FIRST_WITH_DOWNGRADE => DowngradeStep::NoCall,
        _ => DowngradeStep::Call,
    }
}

/// Have the cluster and the data of all nodes gone back?
fn is_downgraded(replies: &[Versions], nodes: usize, to: Minor) -> bool {
    let is_it = |version: &str| Minor::of(version) == Some(to);
    replies.len() == nodes
        && replies
            .iter()
            .all(|replies| is_it(&replies.cluster) && is_it(&replies.storage))
}

/// Has the cluster take nodes of an earlier release. Says what was done for it; the error says what is in the way.
pub(super) async fn allow_downgrade(
    http: &reqwest::Client,
    nodes: &[SocketAddr],
    to: &Program,
) -> Result<String, String> {
    let to = Minor::of(&to.version).ok_or("its version is unknown")?;
    let deadline = Instant::now() + READY;
    let mut called = false;
    let mut why = "no node says which version it has".to_owned();
    while Instant::now() < deadline {
        let replies = versions(http, nodes).await;
        if called {
            if is_downgraded(&replies, nodes.len(), to) {
                return Ok(format!(
                    "the cluster was told to go back to version {to} (/v3/maintenance/downgrade)"
                ));
            }
        } else if !replies.is_empty() {
            match downgrade_step(&replies, to) {
                DowngradeStep::None => return Ok(format!("the cluster's version is still {to}")),
                DowngradeStep::NoCall => {
                    return Err(format!(
                        "all members have a newer release than {to}, and etcd before 3.6 supports no downgrade"
                    ));
                }
                // It may still be told so from the last time, and then refuses to be told again.
                DowngradeStep::Call if is_downgrade_enabled(http, nodes, to).await => called = true,
                DowngradeStep::Call => match downgrade(http, nodes, "ENABLE", to).await {
                    Ok(()) => called = true,
                    Err(refusal) => why = refusal,
                },
            }
        }
        sleep(POLL_INTERVAL).await;
    }
    if called {
        why = "not all nodes were ready for it".to_owned();
        // Nodes of the newer release bear it either way.
        let _ = downgrade(http, nodes, "CANCEL", to).await;
    }
    Err(format!(
        "etcd did not go back to version {to} within {} s: {why}",
        READY.as_secs()
    ))
}

/// What those nodes tell that answer.
async fn versions(http: &reqwest::Client, nodes: &[SocketAddr]) -> Vec<Versions> {
    let mut replies = Vec::new();
    for node in nodes {
        replies.extend(http::ask(http.get(format!("http://{node}/version"))).await);
    }
    replies
}

/// The part of a node's status that says whether the cluster was told to go back. It is there since 3.6.
#[derive(Default, Deserialize)]
#[serde(default)]
struct DowngradeStatus {
    #[serde(rename = "downgradeInfo")]
    downgrade: DowngradeInfo,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct DowngradeInfo {
    enabled: bool,
    #[serde(rename = "targetVersion")]
    target: String,
}

impl DowngradeStatus {
    fn is_downgrading_to(&self, to: Minor) -> bool {
        self.downgrade.enabled && Minor::of(&self.downgrade.target) == Some(to)
    }
}

/// Does a node say that the cluster was told to go back?
async fn is_downgrade_enabled(http: &reqwest::Client, nodes: &[SocketAddr], to: Minor) -> bool {
    for node in nodes {
        if let Ok(status) =
            http::query::<DowngradeStatus>(http, *node, "/v3/maintenance/status", json!({})).await
        {
            return status.is_downgrading_to(to);
        }
    }
    false
}

/// Begins to go back, or ends that, at the first node that answers.
async fn downgrade(
    http: &reqwest::Client,
    nodes: &[SocketAddr],
    action: &str,
    to: Minor,
) -> Result<(), String> {
    let body = json!({ "action": action, "version": format!("{to}.0") });
    let mut why = String::new();
    for node in nodes {
        why = match http::post(http, *node, "/v3/maintenance/downgrade", &body).await {
            Ok((200, _)) => return Ok(()),
            Ok((status, bytes)) => {
                let answer = GatewayResponse::parse(&bytes);
                let refusal = answer.refusal();
                if refusal.contains(IN_PROGRESS) {
                    return Ok(());
                }
                format!("HTTP {status} {refusal}")
            }
            Err(error) => error.into(),
        };
    }
    Err(why)
}

/// What etcd says when it was told before.
const IN_PROGRESS: &str = "etcdserver: cluster has a downgrade job in progress";

#[cfg(test)]
mod tests {
    use super::*;

    fn etcd(version: &str) -> Program {
        Program {
            path: "etcd".into(),
            version: format!("etcd {version}"),
        }
    }

    #[test]
    fn minor_releases_follow_each_other() {
        let bears = |from: &str, to: &str| compatibility(&etcd(from), &etcd(to));
        assert_eq!(bears("3.5.16", "3.5.23"), Compatibility::FULL);
        assert_eq!(bears("3.5.23", "3.5.16"), Compatibility::FULL);
        for (from, to) in [
            ("3.4.23", "3.5.16"),
            ("3.5.23", "3.6.0"),
            ("3.6.15", "3.7.0-rc.0"),
        ] {
            let bears = bears(from, to);
            assert_eq!((bears.upgrade, bears.mixed), (Ok(()), true), "{from} to {to}");
            assert_eq!(bears.downgrade, Downgrade::OnRequest, "{from} to {to}");
        }
        assert!(
            bears("3.5.23", "3.7.2")
                .upgrade
                .unwrap_err()
                .contains("from 3.5 to 3.7")
        );
        assert!(
            bears("3.5.23", "3.4.34")
                .upgrade
                .unwrap_err()
                .contains("--binary-b")
        );
        assert_eq!(bears("my own", "3.5.0"), Compatibility::FORWARD);
    }

    #[test]
    fn a_cluster_says_whether_it_was_told_to_go_back() {
        let says = |text: &str| {
            serde_json::from_str::<DowngradeStatus>(text)
                .unwrap()
                .is_downgrading_to(Minor(3, 6))
        };
        assert!(says(
            r#"{"downgradeInfo":{"enabled":true,"targetVersion":"3.6.0"}}"#
        ));
        assert!(!says(
            r#"{"downgradeInfo":{"enabled":true,"targetVersion":"3.5.0"}}"#
        ));
        assert!(!says(r#"{"downgradeInfo":{}}"#) && !says("{}"));
    }

    fn tells(server: &str, cluster: &str, storage: &str) -> Versions {
        let body = json!({ "etcdserver": server, "etcdcluster": cluster, "storage": storage });
        serde_json::from_value(body).unwrap()
    }

    #[test]
    fn a_cluster_takes_older_nodes_as_long_as_it_has_one_or_when_it_was_told_to() {
        let new = || tells("3.7.2", "3.6.0", "3.6.0");
        let old = tells("3.6.15", "3.6.0", "3.6.0");
        assert_eq!(
            downgrade_step(&[new(), old, new()], Minor(3, 6)),
            DowngradeStep::None
        );
        assert_eq!(downgrade_step(&[new(), new()], Minor(3, 6)), DowngradeStep::Call);
        let before_3_6 = || tells("3.5.16", "3.4.0", "");
        assert_eq!(
            downgrade_step(&[before_3_6(), before_3_6()], Minor(3, 4)),
            DowngradeStep::NoCall
        );

        let risen = tells("3.7.2", "3.7.0", "3.7.0");
        let halfway = tells("3.7.2", "3.6.0", "3.7.0");
        assert!(is_downgraded(&[new(), new()], 2, Minor(3, 6)));
        assert!(!is_downgraded(&[new()], 2, Minor(3, 6)), "one is silent");
        assert!(!is_downgraded(&[new(), risen], 2, Minor(3, 6)));
        assert!(!is_downgraded(&[new(), halfway], 2, Minor(3, 6)));
    }
}
