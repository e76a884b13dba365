//! The lease of `etcd-leased`. All keys are attached to it, and it is kept alive for the whole run, so no key may ever vanish.
//!
//! etcd promises to keep a lease for its time to live after each keepalive. One answer alone does not prove that the
//! promise was made:
//! - A leader that was deposed without knowing it goes on answering (before the releases of March 2024, pull request
//!   16822).
//! - A keepalive may be answered while the lease ends (before 3.4.38, 3.5.23 and 3.6.5, pull request 20590).
//!
//! So every node gets keepalives all the time. A response from a majority came from the current leader, and a further response
//! from each shows that the lease had not expired. Then the earlier keepalive counts, in any release.
//!
//! Keepalives use the control addresses, which network faults don't affect. If they go unanswered for too long, etcd may
//! rightly expire the lease. A read then proves nothing, and clients fail it ([`Keepalives::is_proven_alive`]). A later
//! response proves that the lease never expired, because it is never granted again.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use serde_json::json;
use tokio::sync::OnceCell;

use crate::Node;
use crate::http;
use crate::lock;

/// The lease's fixed id.
pub(super) const LEASE: u32 = 1;
/// Much longer than an election, but short enough to matter in a test.
const TIME_TO_LIVE: Duration = Duration::from_secs(4);
/// How long the lease is proven alive after a confirmed keepalive was sent.
const PROVEN_FOR: Duration = Duration::from_secs(3);
/// How often each node is asked to keep it alive, and how long it may take to answer.
const PERIOD: Duration = Duration::from_millis(300);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_millis(500);
/// How often to check whether a new lease is proven alive.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The lease of one cluster, granted when it is first needed.
#[derive(Debug, Default)]
pub(super) struct Lease(OnceCell<Arc<Keepalives>>);

impl Lease {
    /// Grants the lease at the first call. It is kept alive for as long as this exists.
    pub(super) async fn keepalives(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<&Keepalives, String> {
        let grant = async || {
            let nodes: Vec<_> = cluster.iter().map(|node| node.control).collect();
            bootstrap(&nodes, source, timeout).await
        };
        self.0
            .get_or_try_init(grant)
            .await
            .map(|keepalives| &**keepalives)
    }
}

/// What is known of the lease.
#[derive(Debug)]
pub(super) struct Keepalives {
    /// For each node, when its last acknowledged keepalives were sent.
    acked: Mutex<Vec<LastAcks>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct LastAcks {
    last: Option<Instant>,
    last_but_one: Option<Instant>,
}

impl Keepalives {
    fn new(nodes: usize) -> Keepalives {
        Keepalives {
            acked: Mutex::new(vec![LastAcks::default(); nodes]),
        }
    }

    /// Whether the lease was certainly alive until `now`.
    pub(super) fn is_proven_alive(&self, now: Instant) -> bool {
        let acked = lock(&self.acked);
        let mut proven: Vec<_> = acked.iter().map(|node| node.last_but_one).collect();
        proven.sort_by(|a, b| b.cmp(a));
        // A majority has acknowledged a keepalive that was sent at this time or later.
        let by_majority = proven.get(acked.len() / 2).copied().flatten();
        by_majority.is_some_and(|sent| now < sent + PROVEN_FOR)
    }

    fn acked(&self, node: usize, sent: Instant) {
        let mut acked = lock(&self.acked);
        acked[node] = LastAcks {
            last: Some(sent),
            last_but_one: acked[node].last,
        };
    }
}

/// Grants the lease if necessary, and keeps it alive until the result is dropped.
async fn bootstrap(
    nodes: &[SocketAddr],
    source: Option<IpAddr>,
    timeout: Duration,
) -> Result<Arc<Keepalives>, String> {
    grant(nodes, source, timeout).await?;
    let keepalives = Arc::new(Keepalives::new(nodes.len()));
    let http = http::client(KEEPALIVE_TIMEOUT, source).map_err(|error| error.to_string())?;
    for (node, &at) in nodes.iter().enumerate() {
        tokio::spawn(keep_alive(node, at, http.clone(), Arc::downgrade(&keepalives)));
    }
    let vouched = async {
        while !keepalives.is_proven_alive(Instant::now()) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let read_only_step = tokio::time::timeout(timeout, vouched).await;
    read_only_step.map_err(|_| "no majority keeps the lease alive")?;
    Ok(keepalives)
}

async fn grant(nodes: &[SocketAddr], source: Option<IpAddr>, timeout: Duration) -> Result<(), String> {
    let http = http::client(timeout, source).map_err(|error| error.to_string())?;
    let first = *nodes.first().ok_or("there are no nodes")?;
    let body = json!({ "ID": LEASE.to_string(), "TTL": TIME_TO_LIVE.as_secs().to_string() });
    match http::post(&http, first, "/v3/lease/grant", &body).await {
        Ok((200, _)) => Ok(()),
        Ok((status, text)) => {
            let text = String::from_utf8_lossy(&text);
            match text.contains("lease already exists") {
                true => Ok(()),
                false => Err(format!("no lease was granted: HTTP {status} {text}")),
            }
        }
        Err(error) => Err(format!("no lease was granted: {}", String::from(error))),
    }
}

/// Sends keepalives to one node until the record of them is dropped.
async fn keep_alive(node: usize, at: SocketAddr, http: reqwest::Client, keepalives: Weak<Keepalives>) {
    let body = json!({ "ID": LEASE.to_string() });
    while keepalives.strong_count() > 0 {
        let sent = Instant::now();
        let answer = http::post(&http, at, "/v3/lease/keepalive", &body).await;
        if let (Ok((200, text)), Some(keepalives)) = (answer, keepalives.upgrade())
            && is_alive(&text)
        {
            keepalives.acked(node, sent);
        }
        tokio::time::sleep(PERIOD.saturating_sub(sent.elapsed()).max(PERIOD / 10)).await;
    }
}

/// Whether the response to a keepalive confirms the lease. 64-bit numbers are strings in protobuf's JSON, and absent if
/// they are 0: then there is no such lease.
fn is_alive(text: &[u8]) -> bool {
    let response: serde_json::Value = serde_json::from_slice(text).unwrap_or_default();
    let seconds = response["result"]["TTL"]
        .as_str()
        .and_then(|ttl| ttl.parse::<i64>().ok());
    response["error"].is_null() && seconds.is_some_and(|seconds| seconds > 0)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use partita_history::Value;
    use tempfile::TempDir;

    use super::*;
    use crate::etcd::LEASED;
    use crate::tcp::tests::{Process, free_address, node_at, program};
    use crate::{ClientOptions, ClusterTarget, Completion, Options, Program, Reads, Request, Start};

    /// A cluster of one node, on loopback.
    struct OneNode {
        target: ClusterTarget,
        cluster: [Node; 1],
        process: Option<Process>,
        _data: TempDir,
    }

    impl OneNode {
        async fn start(etcd: &Path) -> OneNode {
            let (target, data) = (
                ClusterTarget::new(&LEASED, &Default::default()),
                tempfile::tempdir().unwrap(),
            );
            let peer = free_address();
            let cluster = [Node {
                peer_listen: peer,
                peer,
                ..node_at(free_address())
            }];
            let program = Program {
                path: etcd.to_owned(),
                version: String::new(),
            };
            let options = Options::default();
            let node = &cluster[0];
            let command = target.command(&program, &options, &cluster, node, data.path(), Start::Member);
            let arguments: Vec<&str> = command[1..].iter().map(String::as_str).collect();
            let process = Some(Process::start(etcd, &arguments, data.path()));
            let deadline = Instant::now() + partita_skip::wait_limit();
            while let Err(why) = target.initialize(&cluster, None, Duration::from_secs(2)).await {
                assert!(Instant::now() < deadline, "{why}");
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            OneNode {
                target,
                cluster,
                process,
                _data: data,
            }
        }

        async fn perform(&self, f: &str, value: Value) -> Completion {
            let timeout = match self.process {
                Some(_) => partita_skip::wait_limit(),
                None => Duration::from_secs(2),
            };
            let options = ClientOptions {
                object: "register",
                reads: Reads::Linearizable,
                isolation: None,
                timeout,
            };
            let mut client = self.target.client(&self.cluster, 0, "c", options).unwrap();
            let (key, value) = (Value::from("x"), &value);
            let key = Some(&key);
            client.perform(Request { f, key, value }).await
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn clusters_of_one_process_have_a_lease_each() {
        let Some(etcd) = program("etcd", "/usr/bin/etcd", "etcd-server") else {
            return;
        };
        let (one, mut other) = tokio::join!(OneNode::start(&etcd), OneNode::start(&etcd));
        for (cluster, value) in [(&one, 1), (&other, 2)] {
            let written = cluster.perform("write", value.into()).await;
            assert_eq!(written, Completion::ok(value.into()));
        }
        other.process = None;
        tokio::time::sleep(PROVEN_FOR).await;
        assert_eq!(one.perform("read", Value::Null).await, Completion::ok(1.into()));
        assert!(other.perform("read", Value::Null).await.error.is_some());
    }

    #[test]
    fn a_lease_is_beyond_doubt_while_a_majority_has_answered_twice() {
        let (keepalives, start) = (Keepalives::new(3), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        assert!(!keepalives.is_proven_alive(start), "nothing was answered yet");
        keepalives.acked(0, at(0));
        keepalives.acked(0, at(300));
        keepalives.acked(0, at(600));
        assert!(
            !keepalives.is_proven_alive(at(600)),
            "it may be a leader that was deposed"
        );
        keepalives.acked(1, at(100));
        assert!(
            !keepalives.is_proven_alive(at(600)),
            "the lease may have ended meanwhile"
        );
        keepalives.acked(1, at(400));
        assert!(keepalives.is_proven_alive(at(600)) && keepalives.is_proven_alive(at(100) + PROVEN_FOR / 2));
        assert!(!keepalives.is_proven_alive(at(100) + PROVEN_FOR));
        assert!(
            PROVEN_FOR < TIME_TO_LIVE,
            "doubt comes before etcd may end the lease"
        );
    }

    #[test]
    fn a_keepalive_response_needs_a_time_to_live() {
        assert!(is_alive(br#"{"result":{"header":{},"ID":"1","TTL":"4"}}"#));
        for not_alive in [
            r#"{"result":{"header":{},"ID":"1"}}"#,
            r#"{"result":{"TTL":"0"}}"#,
            r#"{"error":{"message":"etcdserver: no leader"}}"#,
            "",
        ] {
            assert!(!is_alive(not_alive.as_bytes()), "{not_alive}");
        }
    }
}
