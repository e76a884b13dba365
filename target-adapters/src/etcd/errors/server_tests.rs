//! The table of errors, tried on the etcd that is installed: each error that can be provoked, and its outcome.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use nix::sys::signal::Signal;
use partita_skip::wait_limit;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use super::super::GatewayResponse;
use super::{ERRORS, refusal};
use crate::http;
use crate::tcp::tests::{Process, free_address, program};

/// Errors that a client can't provoke quickly, or at all.
const NOT_PROVOKED: &[&str] = &[
    "etcdserver: not capable",
    "etcdserver: too many requests",
    "etcdserver: revision of auth store is old",
    "etcdserver: corrupt cluster",
    "etcdserver: request cancelled",
    "etcdserver: server stopped",
    "raft: stopped",
    "etcdserver: leader changed",
];

/// Long enough for nodes to elect a leader, and to serve the requests that arrived while they were paused.
const SETTLED: Duration = Duration::from_millis(1500);

/// A node of etcd, on loopback.
struct Server {
    process: Process,
    client: SocketAddr,
    _data: TempDir,
}

impl Server {
    fn start(
        program: &Path,
        name: &str,
        peers: &[(&str, SocketAddr)],
        state: &str,
        options: &[&str],
    ) -> Server {
        let data = tempfile::tempdir().unwrap();
        let client = free_address();
        let own = peers.iter().find(|(peer, _)| *peer == name).unwrap().1;
        let members: Vec<_> = peers
            .iter()
            .map(|(name, at)| format!("{name}=http://{at}"))
            .collect();
        let [client_url, peer_url] = [client, own].map(|at| format!("http://{at}"));
        let members = members.join(",");
        let common = [
            ["--name", name],
            ["--logger", "zap"],
            ["--data-dir", "data"],
            ["--listen-client-urls", &client_url],
            ["--advertise-client-urls", &client_url],
            ["--listen-peer-urls", &peer_url],
            ["--initial-advertise-peer-urls", &peer_url],
            ["--initial-cluster", &members],
            ["--initial-cluster-state", state],
            ["--heartbeat-interval", "50"],
            ["--election-timeout", "500"],
        ];
        Server {
            process: Process::start(program, &[common.as_flattened(), options].concat(), data.path()),
            client,
            _data: data,
        }
    }

    fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }

    /// Asks for something, with headers: the answer, or the error in etcd's words.
    async fn ask(&self, path: &str, body: &Value, headers: &[(&str, &str)]) -> Result<Value, String> {
        let http = http::client(wait_limit(), None).unwrap();
        let mut request = http.post(format!("http://{}{path}", self.client)).json(body);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let response = request.send().await.map_err(|error| error.to_string())?;
        let status = response.status();
        let bytes = response.bytes().await.unwrap();
        if status.is_success() {
            return Ok(serde_json::from_slice(&bytes).unwrap());
        }
        let answer: GatewayResponse = serde_json::from_slice(&bytes).unwrap_or_default();
        Err(answer.refusal().to_owned())
    }

    /// Asks until it is granted.
    async fn obtain(&self, path: &str, body: &Value) -> Value {
        let deadline = Instant::now() + wait_limit();
        loop {
            match self.ask(path, body, &[]).await {
                Ok(answer) => return answer,
                Err(why) => assert!(Instant::now() < deadline, "{path} {body}: {why}"),
            }
            sleep(Duration::from_millis(50)).await;
        }
    }

    async fn revision(&self) -> String {
        let answer = self.obtain("/v3/kv/range", &json!({ "key": "AA==" })).await;
        answer["header"]["revision"].as_str().unwrap().to_owned()
    }
}

/// What was provoked.
#[derive(Default)]
struct Seen(BTreeSet<&'static str>);

impl Seen {
    /// Asserts that this error occurred.
    fn take(&mut self, expected: &str, answer: Result<Value, String>) {
        let text = answer.expect_err(expected);
        let error = ERRORS.iter().find(|error| text.contains(error.code));
        let error = error.unwrap_or_else(|| panic!("{expected}: unknown: {text}"));
        assert!(error.code.contains(expected), "{expected}: {text}");
        assert_eq!(refusal(&text).is_some(), error.is_definite, "{text}");
        self.0.insert(error.code);
    }
}

fn put() -> Value {
    json!({ "key": BASE64.encode(r#""x""#), "value": BASE64.encode("1") })
}

/// A request for `x`, with more to it.
fn put_with(more: &Value) -> Value {
    let mut put = put();
    let fields = more.as_object().unwrap().clone();
    put.as_object_mut().unwrap().extend(fields);
    put
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_come_at_the_stage_that_the_table_names() {
    let Some(etcd) = program("etcd", "/usr/bin/etcd", "etcd-server") else {
        return;
    };
    let mut seen = Seen::default();
    let (a, b) = (("a", free_address()), ("b", free_address()));
    let first = Server::start(&etcd, "a", &[a], "new", &["--max-request-bytes", "2048"]);
    let before = first.revision().await;
    refused_alone(&first, &mut seen).await;
    assert_eq!(first.revision().await, before, "a refusal changed something");

    let member = json!({ "peerURLs": [format!("http://{}", b.1)], "isLearner": true });
    let added = first.obtain("/v3/cluster/member/add", &member).await;
    let second = Server::start(&etcd, "b", &[a, b], "existing", &[]);
    second.obtain("/v3/maintenance/status", &json!({})).await;
    seen.take(
        "rpc not supported for learner",
        second.ask("/v3/kv/put", &put(), &[]).await,
    );
    let id = json!({ "ID": added["member"]["ID"] });
    first.obtain("/v3/cluster/member/promote", &id).await;
    assert_eq!(first.revision().await, before, "a refusal changed something");
    without_follower(&first, &second, &id["ID"], &mut seen).await;
    second.signal(Signal::SIGCONT);
    sleep(SETTLED).await;

    first.obtain("/v3/kv/put", &put()).await;
    let before = first.revision().await;
    let compaction = json!({ "revision": before });
    first.obtain("/v3/kv/compaction", &compaction).await;
    let old = json!({ "success": [{ "requestPut": put() }, { "requestRange": { "key": "eA==", "revision": "1" } }] });
    seen.take("has been compacted", first.ask("/v3/kv/txn", &old, &[]).await);
    unauthenticated(&first, &mut seen).await;
    let root = json!({ "name": "root", "password": "r" });
    let token = first.obtain("/v3/auth/authenticate", &root).await;
    let token = [("Authorization", token["token"].as_str().unwrap())];
    let range = json!({ "key": "AA==" });
    let answer = first.ask("/v3/kv/range", &range, &token).await.unwrap();
    assert_eq!(
        answer["header"]["revision"], before,
        "a refusal changed something"
    );

    let small = Server::start(
        &etcd,
        "c",
        &[("c", free_address())],
        "new",
        &["--quota-backend-bytes", "1000"],
    );
    small.revision().await;
    seen.take(
        "database space exceeded",
        small.ask("/v3/kv/put", &put(), &[]).await,
    );

    let all: BTreeSet<_> = ERRORS.iter().map(|error| error.code).collect();
    let not_seen: Vec<_> = all.difference(&seen.0).copied().collect();
    assert_eq!(
        not_seen.iter().collect::<BTreeSet<_>>(),
        NOT_PROVOKED.iter().collect(),
        "each is provoked, or listed as one that can't be"
    );
}

/// What a healthy node refuses.
async fn refused_alone(server: &Server, seen: &mut Seen) {
    let put_in = |body: Value| json!({ "requestPut": body });
    for (expected, path, body) in [
        ("key is not provided", "put", json!({ "value": "eA==" })),
        (
            "value is provided",
            "put",
            put_with(&json!({ "ignore_value": true })),
        ),
        (
            "lease is provided",
            "put",
            put_with(&json!({ "ignore_lease": true, "lease": "7" })),
        ),
        ("key not found", "put", put_with(&json!({ "ignore_lease": true }))),
        (
            "requested lease not found",
            "put",
            put_with(&json!({ "lease": "7" })),
        ),
        (
            "requested lease not found",
            "txn",
            json!({ "success": [put_in(put_with(&json!({ "lease": "7" })))] }),
        ),
        (
            "too many operations in txn request",
            "txn",
            json!({ "success": vec![put_in(put()); 129] }),
        ),
        (
            "duplicate key given in txn request",
            "txn",
            json!({ "success": [put_in(put()), put_in(put())] }),
        ),
        (
            "request is too large",
            "put",
            put_with(&json!({ "value": BASE64.encode("x".repeat(4096)) })),
        ),
        (
            "future revision",
            "txn",
            json!({ "success": [put_in(put()), { "requestRange": { "key": "eA==", "revision": "999" } }] }),
        ),
    ] {
        let answer = server.ask(&format!("/v3/kv/{path}"), &body, &[]).await;
        seen.take(expected, answer);
    }
}

/// The errors of a leader that hands over to the only other member, which is paused; and then those of a node that
/// knows no leader.
async fn without_follower(leader: &Server, follower: &Server, id: &Value, seen: &mut Seen) {
    let deadline = Instant::now() + wait_limit();
    let transfer = json!({ "targetID": id });
    loop {
        let before = leader.revision().await;
        follower.signal(Signal::SIGSTOP);
        let path = "/v3/maintenance/transfer-leadership";
        let dropped = async {
            sleep(Duration::from_millis(100)).await;
            let put = put();
            let asked = leader.ask("/v3/kv/put", &put, &[]);
            tokio::time::timeout(Duration::from_millis(300), asked).await
        };
        let transferred = leader.ask(path, &transfer, &[]);
        let transferred = tokio::time::timeout(Duration::from_millis(400), transferred);
        let (_, dropped) = tokio::join!(transferred, dropped);
        if let Ok(answer) = dropped {
            seen.take("raft proposal dropped", answer);
            follower.signal(Signal::SIGCONT);
            sleep(SETTLED).await;
            assert_eq!(leader.revision().await, before, "a refusal changed something");
            follower.signal(Signal::SIGSTOP);
            break;
        }
        follower.signal(Signal::SIGCONT);
        assert!(Instant::now() < deadline, "no proposal was dropped");
        // The other may lead by now.
        let back = json!({ "targetID": leader.obtain("/v3/maintenance/status", &json!({})).await["header"]["member_id"] });
        let back = follower.ask(path, &back, &[]);
        let _ = tokio::time::timeout(Duration::from_secs(2), back).await;
    }
    // Proposed, but never committed.
    let put = put();
    let proposed = leader.ask("/v3/kv/put", &put, &[]);
    let unheard = async {
        let need_leader = [("Grpc-Metadata-hasleader", "true")];
        loop {
            let asked = leader.ask("/v3/kv/put", &json!({}), &need_leader).await;
            // Until it notices, it checks the request itself.
            if !matches!(&asked, Err(why) if why.contains("key is not provided")) {
                break (asked, leader.ask("/v3/kv/put", &put, &[]).await);
            }
            assert!(Instant::now() < deadline, "it goes on leading alone");
            sleep(Duration::from_millis(50)).await;
        }
    };
    let (proposed, (refused, not_proposed)) = tokio::join!(proposed, unheard);
    seen.take("request timed out", proposed);
    seen.take("no leader", refused);
    seen.take("context deadline exceeded", not_proposed);
}

/// The errors when authentication is on.
async fn unauthenticated(server: &Server, seen: &mut Seen) {
    for name in ["root", "guest"] {
        let user = json!({ "name": name, "password": "r" });
        server.obtain("/v3/auth/user/add", &user).await;
    }
    server
        .obtain("/v3/auth/role/add", &json!({ "name": "root" }))
        .await;
    let grant = json!({ "user": "root", "role": "root" });
    server.obtain("/v3/auth/user/grant", &grant).await;
    server.obtain("/v3/auth/enable", &json!({})).await;
    seen.take("user name is empty", server.ask("/v3/kv/put", &put(), &[]).await);
    let guest = json!({ "name": "guest", "password": "r" });
    let token = server.obtain("/v3/auth/authenticate", &guest).await;
    let guest = [("Authorization", token["token"].as_str().unwrap())];
    seen.take(
        "permission denied",
        server.ask("/v3/kv/put", &put(), &guest).await,
    );
    let nobody = [("Authorization", "nobody.1")];
    seen.take(
        "invalid auth token",
        server.ask("/v3/kv/put", &put(), &nobody).await,
    );
}
