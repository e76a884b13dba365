//! Which upgrades etcd supports, and how a cluster is prepared for a downgrade.
//!
//! A cluster's version is the lowest minor release among its members. It rises some seconds after the last member is upgraded,
//! and a node of an older release then exits at once ("invalid downgrade"). From 3.6 on, an operator can lower it, and the
//! storage format, by one minor release (`/v3/maintenance/downgrade`).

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
pub(super) struct Minor(pub(super) u32, pub(super) u32);

/// The first release that supports downgrades.
const FIRST_WITH_DOWNGRADE: Minor = Minor(3, 6);

impl Minor {
    /// Parses `3.5.23` or `etcd 3.5.23`.
    pub(super) fn of(version: &str) -> Option<Minor> {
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

/// Which changes between two releases etcd supports.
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

/// How long a cluster may take to allow a downgrade. It checks versions every 4 s, and may have to raise its own first.
const READY: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The response to `/version`. `storage` exists since 3.6.
#[derive(Debug, Deserialize)]
struct Versions {
    #[serde(rename = "etcdserver")]
    server: String,
    #[serde(rename = "etcdcluster")]
    cluster: String,
    #[serde(default)]
    storage: String,
}

/// What must be done before a cluster accepts nodes of an earlier release.
#[derive(Debug, PartialEq, Eq)]
enum DowngradeStep {
    /// Nothing: such a node is still a member, so the cluster's version has not risen.
    None,
    /// The downgrade call.
    Call,
    /// A downgrade is impossible, because this release has no such call.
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

/// Whether the cluster version and every node's storage version are lowered.
fn is_downgraded(replies: &[Versions], nodes: usize, to: Minor) -> bool {
    let is_it = |version: &str| Minor::of(version) == Some(to);
    replies.len() == nodes
        && replies
            .iter()
            .all(|replies| is_it(&replies.cluster) && is_it(&replies.storage))
}

/// Makes the cluster accept nodes of an earlier release. Returns what was done, or what prevents it.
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
                // A downgrade may still be enabled from last time, and enabling it again is refused.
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
        // Nodes of the newer release work whether or not this succeeds.
        let _ = downgrade(http, nodes, "CANCEL", to).await;
    }
    Err(format!(
        "etcd did not go back to version {to} within {} s: {why}",
        READY.as_secs()
    ))
}

/// The versions of the nodes that answer.
async fn versions(http: &reqwest::Client, nodes: &[SocketAddr]) -> Vec<Versions> {
    let mut replies = Vec::new();
    for node in nodes {
        replies.extend(http::ask(http.get(format!("http://{node}/version"))).await);
    }
    replies
}

fn is_downgrading(status: &serde_json::Value, to: Minor) -> bool {
    let info = &status["downgradeInfo"];
    info["enabled"] == true && info["targetVersion"].as_str().and_then(Minor::of) == Some(to)
}

/// Whether a downgrade is enabled, according to the first node that answers. The status has that since 3.6.
async fn is_downgrade_enabled(http: &reqwest::Client, nodes: &[SocketAddr], to: Minor) -> bool {
    for node in nodes {
        if let Ok(status) = http::query(http, *node, "/v3/maintenance/status", json!({})).await {
            return is_downgrading(&status, to);
        }
    }
    false
}

/// Enables or cancels a downgrade, at the first node that answers.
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

/// The error if a downgrade is already enabled.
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
        let supported = |from: &str, to: &str| compatibility(&etcd(from), &etcd(to));
        assert_eq!(supported("3.5.16", "3.5.23"), Compatibility::FULL);
        assert_eq!(supported("3.5.23", "3.5.16"), Compatibility::FULL);
        for (from, to) in [
            ("3.4.23", "3.5.16"),
            ("3.5.23", "3.6.0"),
            ("3.6.15", "3.7.0-rc.0"),
        ] {
            let supported = supported(from, to);
            assert_eq!(
                (supported.upgrade, supported.mixed),
                (Ok(()), true),
                "{from} to {to}"
            );
            assert_eq!(supported.downgrade, Downgrade::OnRequest, "{from} to {to}");
        }
        assert!(
            supported("3.5.23", "3.7.2")
                .upgrade
                .unwrap_err()
                .contains("from 3.5 to 3.7")
        );
        assert!(
            supported("3.5.23", "3.4.34")
                .upgrade
                .unwrap_err()
                .contains("--binary-b")
        );
        assert_eq!(supported("my own", "3.5.0"), Compatibility::FORWARD);
    }

    #[test]
    fn the_status_shows_whether_a_downgrade_is_enabled() {
        let says = |text: &str| is_downgrading(&serde_json::from_str(text).unwrap(), Minor(3, 6));
        assert!(says(
            r#"{"downgradeInfo":{"enabled":true,"targetVersion":"3.6.0"}}"#
        ));
        assert!(!says(
            r#"{"downgradeInfo":{"enabled":true,"targetVersion":"3.5.0"}}"#
        ));
        assert!(!says(r#"{"downgradeInfo":{}}"#) && !says("{}"));
    }

    fn reported_versions(server: &str, cluster: &str, storage: &str) -> Versions {
        let body = json!({ "etcdserver": server, "etcdcluster": cluster, "storage": storage });
        serde_json::from_value(body).unwrap()
    }

    #[test]
    fn older_nodes_may_join_a_mixed_or_downgraded_cluster() {
        let new = || reported_versions("3.7.2", "3.6.0", "3.6.0");
        let old = reported_versions("3.6.15", "3.6.0", "3.6.0");
        assert_eq!(
            downgrade_step(&[new(), old, new()], Minor(3, 6)),
            DowngradeStep::None
        );
        assert_eq!(downgrade_step(&[new(), new()], Minor(3, 6)), DowngradeStep::Call);
        let before_3_6 = || reported_versions("3.5.16", "3.4.0", "");
        assert_eq!(
            downgrade_step(&[before_3_6(), before_3_6()], Minor(3, 4)),
            DowngradeStep::NoCall
        );

        let risen = reported_versions("3.7.2", "3.7.0", "3.7.0");
        let halfway = reported_versions("3.7.2", "3.6.0", "3.7.0");
        assert!(is_downgraded(&[new(), new()], 2, Minor(3, 6)));
        assert!(!is_downgraded(&[new()], 2, Minor(3, 6)), "one is silent");
        assert!(!is_downgraded(&[new(), risen], 2, Minor(3, 6)));
        assert!(!is_downgraded(&[new(), halfway], 2, Minor(3, 6)));
    }
}
