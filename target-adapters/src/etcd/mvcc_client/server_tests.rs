//! The client, tried on the etcd that is installed.

use std::net::SocketAddr;
use std::path::PathBuf;

use partita_history::Outcome;
use partita_skip::wait_limit;
use serde_json::{Value as Json, json};
use tempfile::TempDir;

use super::*;
use crate::tcp::tests::{Process, free_address, node_at, program};
use crate::{Client, Options, Start, Target, http};

/// A cluster of one node, started as the adapter does it.
struct Server {
    node: Node,
    command: Vec<String>,
    data: TempDir,
}

impl Server {
    fn new() -> Option<Server> {
        let binary = Some(program("etcd", "/usr/bin/etcd", "etcd-server")?);
        let (options, etcd) = (
            Options {
                binary,
                ..Options::default()
            },
            crate::etcd::PLAIN,
        );
        let (peer, data) = (free_address(), tempfile::tempdir().unwrap());
        let node = Node {
            peer,
            peer_listen: peer,
            ..node_at(free_address())
        };
        let (program, cluster) = (etcd.locate(&options).unwrap(), [node.clone()]);
        let command = etcd.command(&program, &options, &cluster, &node, data.path(), Start::Member);
        Some(Server { node, command, data })
    }

    fn start(&self) -> Process {
        let arguments: Vec<&str> = self.command[1..].iter().map(String::as_str).collect();
        Process::start(&PathBuf::from(&self.command[0]), &arguments, self.data.path())
    }

    /// A client, for which the node has two names.
    fn user(&self, namespace: Option<&str>) -> User {
        let cluster = [
            self.node.clone(),
            Node {
                name: "n2".into(),
                ..self.node.clone()
            },
        ];
        let client = MvccClient::new(&cluster, 0, Reads::Linearizable).into_client(wait_limit());
        User(client, namespace.map(Value::from))
    }
}

struct User(Box<dyn Client>, Option<Value>);

impl User {
    async fn perform(&mut self, f: &str, input: Json) -> Completion {
        let (key, value) = (self.1.as_ref(), &serde_json::from_value(input).unwrap());
        self.0.perform(Request { f, key, value }).await
    }

    async fn ok(&mut self, f: &str, input: Json) -> Json {
        let completion = self.perform(f, input).await;
        assert_eq!(completion.outcome, Outcome::Ok, "{f}: {completion:?}");
        json!(completion.value)
    }

    async fn fails(&mut self, f: &str, input: Json, why: &str) {
        let Completion { outcome, error, .. } = self.perform(f, input).await;
        let is_expected = outcome == Outcome::Fail && error.as_ref().unwrap().starts_with(why);
        assert!(is_expected, "{f}: {outcome:?} {error:?}");
    }

    async fn wait_for_node(&mut self) {
        let deadline = Instant::now() + wait_limit();
        while self.perform("range", json!({"key": "a"})).await.outcome != Outcome::Ok {
            assert!(Instant::now() < deadline);
        }
    }

    /// Polls until what has come is enough.
    async fn poll(&mut self, is_enough: impl Fn(&[Json]) -> bool) -> Vec<Json> {
        let (deadline, mut all) = (Instant::now() + wait_limit(), Vec::new());
        while !is_enough(&all) {
            assert!(Instant::now() < deadline, "{all:?}");
            all.extend_from_slice(self.ok("poll", Json::Null).await.as_array().unwrap());
        }
        all
    }

    async fn receives(&mut self, expected: Json) {
        let count = expected.as_array().unwrap().len();
        assert_eq!(json!(self.poll(|all| all.len() >= count).await), expected);
    }
}

#[tokio::test]
async fn every_function_works_and_a_restart_only_ends_the_stream() {
    let Some(server) = Server::new() else { return };
    let process = server.start();
    let [mut user, mut other] = [Some("x"), None].map(|namespace| server.user(namespace));
    user.wait_for_node().await;
    let all = json!({"key": "", "end": "\0"});

    // Two namespaces share neither keys nor leases.
    for user in [&mut other, &mut user] {
        user.ok("grant", json!({"lease": 7, "ttl": 600})).await;
        user.ok("put", json!({"key": "a", "value": [1], "lease": 7}))
            .await;
    }
    let a = json!({"key": "a", "value": [1], "mod": 3, "create": 3, "version": 1, "lease": 7});
    assert_eq!(
        user.ok("range", all.clone()).await,
        json!({"revision": 3, "entries": [a], "count": 1})
    );
    assert_eq!(other.ok("range", all.clone()).await["count"], 2);

    user.fails("progress", Json::Null, "there is no stream").await;
    user.ok(
        "watch",
        json!({"watch": 0, "key": "a", "end": "c", "prev": true, "filter": "put"}),
    )
    .await;
    user.receives(json!([{"watch": 0, "created": true, "revision": 3}]))
        .await;
    let txn = json!({
        "if": [{"key": "a", "mod": 3}, {"key": "b", "version": 0}],
        "then": [{"put": {"key": "b", "value": 2}}, {"delete": {"key": "a"}}],
        "else": [{"range": {"key": "b"}}],
    });
    let b = json!({"key": "b", "value": 2, "mod": 4, "create": 4, "version": 1, "lease": 0});
    for (succeeded, results) in [
        (true, json!([{}, {"deleted": 1}])),
        (false, json!([{"entries": [b], "count": 1}])),
    ] {
        assert_eq!(
            user.ok("txn", txn.clone()).await,
            json!({"revision": 4, "succeeded": succeeded, "results": results})
        );
    }
    let only_compared = user.ok("txn", json!({"if": [{"key": "b", "mod": 0}]})).await;
    assert_eq!(
        only_compared,
        json!({"revision": 4, "succeeded": false, "results": []})
    );
    let deleted = json!({"type": "delete", "key": "a", "mod": 4, "prev": a});
    user.receives(json!([{"watch": 0, "revision": 4, "events": [deleted]}]))
        .await;
    user.ok("progress", Json::Null).await;
    user.receives(json!([{"revision": 4}])).await;
    user.ok("cancel", json!({"watch": 0})).await;
    user.receives(json!([{"watch": 0, "canceled": true}])).await;

    assert_eq!(
        user.ok("range", json!({"key": "a", "revision": 3})).await["entries"],
        json!([a])
    );
    user.ok("compact", json!({"revision": 4})).await;
    user.ok("revoke", json!({"lease": 7})).await;
    user.fails("range", json!({"key": "a", "revision": 3}), "compacted")
        .await;
    user.fails("compact", json!({"revision": 9}), "future revision")
        .await;
    user.fails(
        "put",
        json!({"key": "a", "value": 3, "lease": 7}),
        "lease not found",
    )
    .await;
    user.fails("put", json!({"key": 1}), "malformed input").await;
    let moved = user
        .perform(
            "watch",
            json!({"watch": 1, "key": "a", "revision": 2, "move": true}),
        )
        .await;
    assert_eq!(moved.node.as_deref(), Some("n2"));
    user.receives(
        json!([{"watch": 1, "created": true, "revision": 4}, {"watch": 1, "canceled": true, "compacted": 4}]),
    )
    .await;

    drop(process);
    assert!(user.poll(|all| !all.is_empty()).await[0]["closed"].is_string());
    user.fails("watch", json!({"watch": 2, "key": "b"}), "").await;
    let _process = server.start();
    user.wait_for_node().await;
    assert_eq!(
        other.ok("delete", all).await,
        json!({"revision": 5, "deleted": 2})
    );
    user.ok("watch", json!({"watch": 3, "key": "b", "progress": true}))
        .await;
    let responses = user.poll(|all| all.len() >= 2).await;
    assert_eq!(responses[1], json!({"watch": 3, "revision": 5}));
}

/// Whether the node has put a watch aside, because its stream takes no more events.
async fn has_slow_watcher(at: SocketAddr) -> bool {
    let http = http::client(wait_limit(), None).unwrap();
    let slow = crate::etcd::status_observer::metric(&http, at, "etcd_debugging_mvcc_slow_watcher_total");
    slow.await.unwrap() > 0
}

#[tokio::test]
async fn a_client_that_does_not_poll_holds_the_node_back_and_loses_nothing() {
    const WATCHES: usize = 50;
    let Some(server) = Server::new() else { return };
    let (_process, mut user) = (server.start(), server.user(None));
    user.wait_for_node().await;
    for watch in 0..WATCHES {
        user.ok("watch", json!({"watch": watch, "key": "a", "revision": 2}))
            .await;
    }
    user.poll(|all| all.len() == WATCHES).await;
    let mut puts = 0;
    while !has_slow_watcher(server.node.client).await {
        assert!(puts < 100, "the stream has taken a megabyte");
        user.ok("put", json!({"key": "a", "value": "x".repeat(200)}))
            .await;
        puts += 1;
    }
    user.ok("watch", json!({"watch": WATCHES, "key": "b"})).await;
    let events = |all: &[Json]| {
        all.iter()
            .filter_map(|one| one["events"].as_array())
            .map(Vec::len)
            .sum::<usize>()
    };
    user.poll(|all| events(all) == puts * WATCHES && all.iter().any(|one| one["created"] == true))
        .await;
}
