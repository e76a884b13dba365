//! etcd, over the JSON gateway of its v3 API (`/v3/kv/...`), which 3.4 and later serve.
//!
//! `etcd-leased` attaches every key that is written to a lease, which is kept alive.

mod administrator;
mod errors;
pub(crate) mod joining;
mod lease;
mod members;
mod observer;
mod transactions;
mod upgrades;

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use partita_history::Value;
use serde::Deserialize;
use serde_json::json;

use self::administrator::EtcdAdministrator;
use self::lease::{Kept, Lease};
use self::members::peer_url;
use self::observer::EtcdObserver;
use crate::bank_client::{self, Accounts};
use crate::executable;
use crate::http::{self, NoAnswer};
use crate::{
    Administrator, BoxFuture, Capability, Client, ClientError, ClientOptions, Compatibility, Completion,
    Node, Observer, Options, Program, Reads, Request, Start, Target,
};

/// etcd.
pub(crate) struct Etcd {
    name: &'static str,
    summary: &'static str,
    /// Whether all keys are attached to one lease.
    is_leased: bool,
    /// The lease of the cluster that this was made for.
    lease: Option<Arc<Lease>>,
}

/// Keys stay.
pub(crate) const PLAIN: Etcd = Etcd {
    name: "etcd",
    summary: "etcd 3.4 or later (Debian: apt-get install etcd-server; another version: --binary PATH)",
    is_leased: false,
    lease: None,
};
/// Keys are attached to a lease.
pub(crate) const LEASED: Etcd = Etcd {
    name: "etcd-leased",
    summary: "etcd with all keys attached to one lease, which is kept alive: no key may disappear",
    is_leased: true,
    lease: None,
};

impl Etcd {
    /// The lease that all clients of a cluster share. Where nobody [made this for one](Target::for_cluster), each client
    /// keeps the lease alive by itself.
    fn lease(&self) -> Option<Arc<Lease>> {
        self.is_leased.then(|| self.lease.clone().unwrap_or_default())
    }
}

const PACKAGE: &str = "etcd-server";
/// Short times, which are reasonable on a network without latency: a test of half a minute must see many elections.
const HEARTBEAT_MS: u32 = 50;
const ELECTION_MS: u32 = 500;

impl Target for Etcd {
    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn package(&self) -> Option<&'static str> {
        Some(PACKAGE)
    }

    fn for_cluster(&self) -> Option<Arc<dyn Target>> {
        self.is_leased.then(|| -> Arc<dyn Target> {
            Arc::new(Etcd {
                lease: Some(Arc::default()),
                ..*self
            })
        })
    }

    /// Its status does not tell: new leaders first report an old term.
    fn logs_one_leader_a_term(&self) -> bool {
        true
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        match object {
            "register" => &["read", "write", "cas"],
            // If the lease ended, nobody could tell whether what was written depends on what was lost by that.
            _ if self.is_leased => &[],
            "multi-register" | "multi-list" => &["txn"],
            bank_client::OBJECT => bank_client::FUNCTIONS,
            _ => &[],
        }
    }

    fn can_be_attached(&self) -> bool {
        // The lease has the same number in every run.
        !self.is_leased
    }

    fn reads_locally(&self) -> bool {
        true
    }

    fn compatibility(&self, from: &Program, to: &Program) -> Compatibility {
        upgrades::compatibility(from, to)
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let path = options.binary.as_deref().unwrap_or(Path::new("etcd"));
        executable::ask(path, "etcd", PACKAGE, |text| {
            let version = text
                .lines()
                .find_map(|line| line.strip_prefix("etcd Version: "))?;
            Some(format!("etcd {}", version.trim()))
        })
    }

    fn command(
        &self,
        program: &Program,
        options: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        start: Start,
    ) -> Vec<String> {
        let data = data.join("etcd");
        let mut command = vec![program.path.display().to_string()];
        let mut option = |name: &str, value: String| command.extend([format!("--{name}"), value]);
        option("name", node.name.clone());
        option("data-dir", data.display().to_string());
        option("listen-peer-urls", format!("http://{}", node.peer_listen));
        option("initial-advertise-peer-urls", format!("http://{}", node.peer));
        option("listen-client-urls", format!("http://{}", node.client_listen));
        option("advertise-client-urls", format!("http://{}", node.client));
        option("initial-cluster-token", "partita".into());
        option("logger", "zap".into());
        option("heartbeat-interval", HEARTBEAT_MS.to_string());
        option("election-timeout", ELECTION_MS.to_string());
        let members = joining::Joining {
            nodes: cluster
                .iter()
                .map(|node| (node.name.clone(), peer_url(node)))
                .collect(),
            name: node.name.clone(),
            data,
        };
        match start {
            Start::Member => members.found(command),
            Start::Joining => members.command(options, command),
        }
    }

    /// A node that waits until it is added to the cluster.
    fn helper<'a>(&'a self, arguments: &'a [String]) -> BoxFuture<'a, io::Result<u8>> {
        Box::pin(async move {
            let (joining, etcd) = joining::parse(arguments)?;
            joining.run(etcd).await
        })
    }

    /// Grants the lease and keeps it alive.
    fn found<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            match self.lease() {
                None => Ok(()),
                Some(lease) => lease.kept(cluster, source, timeout).await.map(drop),
            }
        })
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        _name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        let client = EtcdClient {
            http: http::client(options.timeout, None)?,
            cluster: cluster.to_vec(),
            node,
            options,
            lease: self.lease(),
        };
        Ok(match options.object {
            bank_client::OBJECT => Box::new(Accounts::new(client, options.timeout)),
            _ => Box::new(client),
        })
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        let http = http::client(timeout, source)?;
        Ok(Box::new(EtcdObserver::new(cluster, http, timeout)))
    }

    fn administers(&self) -> &'static [Capability] {
        // A member that lost its disk has forgotten its votes.
        &[Capability::Members, Capability::Leadership, Capability::Snapshots]
    }

    fn ends_when_removed(&self) -> bool {
        true
    }

    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        Ok(Some(Box::new(EtcdAdministrator::new(cluster, timeout)?)))
    }
}

struct EtcdClient {
    http: reqwest::Client,
    cluster: Vec<Node>,
    node: usize,
    options: ClientOptions,
    /// The lease to which it attaches what it writes.
    lease: Option<Arc<Lease>>,
}

/// Keys and values are JSON texts in etcd, so that an integer comes back as an integer.
fn encode(value: &Value) -> String {
    BASE64.encode(serde_json::to_vec(value).unwrap_or_default())
}

fn decode(text: &str) -> Result<Value, Foreign> {
    let bytes = BASE64.decode(text).map_err(|_| text.as_bytes().to_vec())?;
    serde_json::from_slice(&bytes).map_err(|_| bytes)
}

/// Bytes that no client could have written.
type Foreign = Vec<u8>;

/// The answers to range, put and txn, as far as they matter. Absent fields have protobuf's defaults.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Answer {
    /// Every answer has one that is no error.
    header: Option<serde::de::IgnoredAny>,
    kvs: Vec<KeyValue>,
    succeeded: bool,
    responses: Vec<Response>,
    error: String,
    message: String,
}

impl Answer {
    /// What it says of a refusal: 3.4 says it twice, later ones say it once.
    fn refusal(&self) -> &str {
        if self.error.is_empty() {
            &self.message
        } else {
            &self.error
        }
    }
}

/// What etcd says of a revision that is too old to be read, or does not exist yet.
const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
const FUTURE: &str = "etcdserver: mvcc: required revision is a future revision";

#[derive(Deserialize)]
struct KeyValue {
    #[serde(default)]
    value: String,
    #[serde(default)]
    mod_revision: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Response {
    response_range: Range,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Range {
    kvs: Vec<KeyValue>,
}

/// What a key holds: null if it is not there.
fn held(kvs: &[KeyValue]) -> Result<Value, Foreign> {
    match kvs {
        [] => Ok(Value::Null),
        [kv, ..] => decode(&kv.value),
    }
}

/// The call for an operation, and its body; none if etcd has no such function. Written keys are
/// attached to `lease`; 0 is no lease.
fn call(request: Request<'_>, reads: Reads, lease: u32) -> Option<(&'static str, serde_json::Value)> {
    let key = encode(request.key.unwrap_or(&Value::Null));
    let lease = lease.to_string();
    Some(match (request.f, request.value.as_pair()) {
        // A serializable read is answered by the node that is asked, from what it has applied.
        ("read", _) => (
            "/v3/kv/range",
            json!({ "key": key, "serializable": reads == Reads::Local }),
        ),
        ("write", _) => (
            "/v3/kv/put",
            json!({ "key": key, "value": encode(request.value), "lease": lease }),
        ),
        ("cas", Some((from, to))) => {
            let compare = if from.is_null() {
                json!({ "key": key, "target": "VERSION", "result": "EQUAL", "version": "0" })
            } else {
                json!({ "key": key, "target": "VALUE", "result": "EQUAL", "value": encode(from) })
            };
            let body = json!({
                "compare": [compare],
                "success": [{ "requestPut": { "key": key, "value": encode(to), "lease": lease } }],
                "failure": [{ "requestRange": { "key": key } }],
            });
            ("/v3/kv/txn", body)
        }
        _ => return None,
    })
}

impl EtcdClient {
    async fn perform_op(&self, request: Request<'_>) -> Completion {
        if request.f == "txn" {
            return transactions::perform(self, request).await;
        }
        let kept = match &self.lease {
            None => None,
            Some(lease) => match lease.kept(&self.cluster, None, self.options.timeout).await {
                Ok(kept) => Some(kept),
                Err(why) => return Completion::refused(request, why),
            },
        };
        let lease = if kept.is_some() { lease::LEASE } else { 0 };
        let Some((path, body)) = call(request, self.options.reads, lease) else {
            return Completion::refused(request, format!("etcd has no `{}`", request.f));
        };
        match self.post(request, path, &body).await {
            Ok(answer) => vouch(kept, request, complete(request, &answer)),
            Err(completion) => completion,
        }
    }

    /// Sends a call of an operation; gives the answer, or how the operation ended without one.
    async fn post(
        &self,
        request: Request<'_>,
        path: &str,
        body: &serde_json::Value,
    ) -> Result<Answer, Completion> {
        let at = self.cluster[self.node].client;
        let (status, bytes) = match http::post(&self.http, at, path, body).await {
            Ok(answer) => answer,
            Err(NoAnswer::NotSent(why)) => return Err(Completion::refused(request, why)),
            Err(NoAnswer::Unknown(why)) => return Err(Completion::unknown(request, why)),
        };
        match serde_json::from_slice::<Answer>(&bytes) {
            Ok(answer) if status == 200 && answer.header.is_some() => Ok(answer),
            Ok(_) if status == 200 => Err(Completion::unclear(request, "HTTP 200 without a header")),
            Ok(answer) => Err(refuse(request, status, &answer)),
            Err(_) => Err(Completion::unknown(
                request,
                format!("HTTP {status} with {}", Completion::UNCLEAR),
            )),
        }
    }
}

/// A value that was read counts only if the lease was certainly alive all the time.
fn vouch(lease: Option<&Kept>, request: Request<'_>, completion: Completion) -> Completion {
    let tells_what_was_seen =
        (request.f == "read" || completion.observed.is_some()) && completion.value.as_unreadable().is_none();
    match lease {
        Some(kept) if tells_what_was_seen && !kept.vouches(Instant::now()) => Completion::refused(
            request,
            "the lease may have expired, because no keepalive was answered",
        ),
        _ => completion,
    }
}

fn complete(request: Request<'_>, answer: &Answer) -> Completion {
    match request.f {
        "read" => held(&answer.kvs).map_or_else(Completion::unreadable, Completion::ok),
        "cas" if !answer.succeeded => match answer.responses.first() {
            Some(response) => held(&response.response_range.kvs)
                .map_or_else(Completion::unreadable, |observed| {
                    Completion::not_applied(request, observed)
                }),
            None => Completion::unclear(request, "a refused transaction without its range"),
        },
        _ => Completion::ok(request.value.clone()),
    }
}

fn refuse(request: Request<'_>, status: u16, answer: &Answer) -> Completion {
    let text = answer.refusal();
    match errors::refusal(text) {
        Some(why) => Completion::refused(request, format!("{text} ({why})")),
        None => Completion::unknown(request, format!("HTTP {status} {text}")),
    }
}

impl Client for EtcdClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(self.perform_op(request))
    }
}

#[cfg(test)]
mod tests {
    use partita_history::Outcome;

    use super::*;

    fn request<'a>(f: &'a str, key: &'a Value, value: &'a Value) -> Request<'a> {
        Request {
            f,
            key: Some(key),
            value,
        }
    }

    #[test]
    fn only_refusals_from_before_any_effect_are_certain() {
        let (key, value) = (Value::from("x"), Value::from(1));
        let judge = |error: &str| {
            let answer = Answer {
                error: error.into(),
                ..Answer::default()
            };
            refuse(request("write", &key, &value), 503, &answer).outcome
        };
        assert_eq!(judge("raft proposal dropped"), Outcome::Fail);
        assert_eq!(judge("etcdserver: too many requests"), Outcome::Fail);
        assert_eq!(judge("etcdserver: request timed out"), Outcome::Info);
        assert_eq!(judge("something new"), Outcome::Info);
    }

    #[test]
    fn only_local_reads_are_answered_without_a_quorum() {
        let (key, value) = (Value::from("x"), Value::pair(1.into(), 2.into()));
        let body = |f: &str, reads| call(request(f, &key, &value), reads, 0).unwrap().1;
        assert_eq!(body("read", Reads::Local)["serializable"], true);
        assert_eq!(body("read", Reads::Linearizable)["serializable"], false);
        for f in ["write", "cas"] {
            assert_eq!(body(f, Reads::Local), body(f, Reads::Linearizable), "{f}");
        }
        assert!(call(request("enqueue", &key, &value), Reads::Local, 0).is_none());
    }

    #[test]
    fn a_refused_compare_and_set_tells_what_it_saw() {
        let (key, value) = (Value::from("x"), Value::pair(1.into(), 2.into()));
        let answer: Answer = serde_json::from_value(json!({
            "header": { "revision": "7" },
            "responses": [{ "response_range": { "kvs": [{ "key": "eA==", "value": encode(&9.into()) }], "count": "1" } }],
        }))
        .unwrap();
        let completion = complete(request("cas", &key, &value), &answer);
        assert_eq!(
            (completion.outcome, completion.observed),
            (Outcome::Fail, Some(Value::Int(9)))
        );
        let absent: Answer =
            serde_json::from_value(json!({ "responses": [{ "response_range": {} }] })).unwrap();
        let completion = complete(request("cas", &key, &value), &absent);
        assert_eq!(
            (completion.outcome, completion.observed),
            (Outcome::Fail, Some(Value::Null))
        );
    }

    #[test]
    fn values_come_back_as_they_went() {
        for value in [
            Value::Null,
            5.into(),
            "a\"b".into(),
            Value::pair(1.into(), "x".into()),
        ] {
            assert_eq!(decode(&encode(&value)), Ok(value));
        }
    }

    #[test]
    fn a_damaged_value_is_shown() {
        let (key, value) = (Value::from("x"), Value::pair(1.into(), 2.into()));
        let range = json!({ "kvs": [{ "value": BASE64.encode(b"7\xff") }] });
        for (f, answer) in [
            ("read", range.clone()),
            ("cas", json!({ "responses": [{ "response_range": range }] })),
        ] {
            let completion = complete(request(f, &key, &value), &serde_json::from_value(answer).unwrap());
            assert_eq!(completion, Completion::unreadable(b"7\xff"));
        }
    }
}
