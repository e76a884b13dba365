//! etcd, over the JSON gateway of its v3 API (`/v3/kv/...`), which 3.4 and later serve. The object `mvcc` goes over gRPC.
//!
//! `etcd-leased` attaches every key that is written to a lease, which is kept alive.

mod administrator;
mod errors;
mod grpc;
mod grpc_messages;
pub(crate) mod join_cluster;
mod lease_keepalive;
mod members;
mod mvcc_client;
mod mvcc_translation;
mod side_load;
mod status_observer;
mod stress_flags;
mod transactions;
mod upgrades;
mod variables;

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use partita_history::Value;
use partita_history::object::{ACCOUNTS, MULTI_LIST, MULTI_REGISTER, MVCC, REGISTER};
use partita_target::{ClusterOptions, MemberFacts, SnapshotEvidence, Url};
use serde::Deserialize;
use serde_json::json;

use self::administrator::EtcdAdministrator;
use self::lease_keepalive::{Keepalives, Lease};
use self::members::peer_url;
use self::mvcc_client::MvccClient;
use self::side_load::SideLoad;
use self::status_observer::EtcdObserver;
use self::variables::{Setup, VARIABLES};
use crate::bank_over_registers;
use crate::client_skeleton::{Driver, OpError, from_json, to_json};
use crate::constant_methods_macro::facts;
use crate::executable;
use crate::http;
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
    setup: Setup,
    /// That cluster's, if it is for a run.
    side_load: Option<Arc<SideLoad>>,
}

/// Keys have no lease.
pub(crate) const PLAIN: Etcd = Etcd {
    name: "etcd",
    summary: "etcd 3.4 or later (Debian: apt-get install etcd-server; another version: --binary PATH)",
    is_leased: false,
    lease: None,
    setup: Setup::USUAL,
    side_load: None,
};
/// Keys are attached to a lease.
pub(crate) const LEASED: Etcd = Etcd {
    name: "etcd-leased",
    summary: "etcd with all keys attached to one lease, which is kept alive: no key may disappear",
    is_leased: true,
    lease: None,
    setup: Setup::USUAL,
    side_load: None,
};

/// The target of this name with these values for its variables; `None` if it is not etcd.
pub(crate) fn with_variables(
    name: &str,
    values: &BTreeMap<String, String>,
) -> Option<Result<&'static dyn Target, String>> {
    let usual = [PLAIN, LEASED].into_iter().find(|it| it.name == name)?;
    Some(Setup::of(values).map(|setup| &*Box::leak(Box::new(Etcd { setup, ..usual })) as _))
}

impl Etcd {
    /// The lease that all clients of a cluster share. Without [`Target::for_cluster`], each client keeps it alive on its own.
    fn lease(&self) -> Option<Arc<Lease>> {
        self.is_leased.then(|| self.lease.clone().unwrap_or_default())
    }
}

const PACKAGE: &str = "etcd-server";
/// Short times, which are reasonable on a network without latency: a test of half a minute must see many elections.
const HEARTBEAT_MS: u32 = 50;
const ELECTION_MS: u32 = 500;

impl Target for Etcd {
    facts! { self;
        name: self.name,
        summary: self.summary,
        url: Some(Url::plain("http")),
        package: Some(PACKAGE),
        // If the lease ended, nobody could tell whether a transaction's writes depend on keys that were lost with it.
        objects: if self.is_leased { &[REGISTER] } else { &[REGISTER, MULTI_REGISTER, MULTI_LIST, ACCOUNTS, MVCC] },
        // Its status does not show that: a new leader first reports an old term.
        logs_one_leader_a_term: Some(true),
        // The lease has the same id in every run.
        can_be_attached: !self.is_leased,
        reads_locally: true,
        // Not `EmptyDisks`: a member that lost its disk has forgotten its votes.
        administers: &[Capability::Members, Capability::Leadership, Capability::Snapshots],
        is_maintained: true,
        ends_when_removed: true,
        members: MemberFacts { has_learners: true, can_move: true, can_grow_from_one: true, ..MemberFacts::default() },
        // `applySnapshot` in etcdserver/server.go.
        snapshot_evidence: Some(SnapshotEvidence::Log(r#""applied snapshot""#)),
        has_atomic_checksums: true,
        variables: &*VARIABLES,
        works_alone: true,
        takes_padded_values: true,
    }

    fn for_cluster(&self) -> Option<Arc<dyn Target>> {
        self.is_leased.then(|| -> Arc<dyn Target> {
            Arc::new(Etcd {
                lease: Some(Arc::default()),
                side_load: None,
                ..*self
            })
        })
    }

    fn for_cluster_with(&self, options: &ClusterOptions) -> Option<Arc<dyn Target>> {
        Some(Arc::new(Etcd {
            lease: self.is_leased.then(Arc::default),
            side_load: Some(Arc::new(SideLoad::new(self.setup, options.object))),
            ..*self
        }))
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
        let index = cluster.iter().position(|other| other == node).unwrap_or(0);
        command.extend(stress_flags::flags(&program.version, index, self.setup));
        let members = join_cluster::Joining {
            nodes: cluster
                .iter()
                .map(|node| (node.name.clone(), peer_url(node)))
                .collect(),
            name: node.name.clone(),
            data,
        };
        match start {
            Start::Member => members.bootstrap(command),
            Start::Joining => members.command(options, command),
        }
    }

    /// A node that waits until it is added to the cluster.
    fn helper<'a>(&'a self, arguments: &'a [String]) -> BoxFuture<'a, io::Result<u8>> {
        Box::pin(async move {
            let (joining, etcd) = join_cluster::parse(arguments)?;
            joining.run(etcd).await
        })
    }

    /// Begins the side load, grants the lease and keeps it alive.
    fn found<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if let Some(side_load) = &self.side_load {
                side_load.begin(cluster, source, timeout).await?;
            }
            match self.lease() {
                None => Ok(()),
                Some(lease) => lease.keepalives(cluster, source, timeout).await.map(drop),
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
        if options.object == MVCC.name {
            return Ok(MvccClient::new(cluster, node, options.reads).into_client(options.timeout));
        }
        let client = EtcdClient {
            http: http::client(options.timeout, None)?,
            cluster: cluster.to_vec(),
            node,
            options,
            lease: self.lease(),
        };
        Ok(bank_over_registers::wrap(client, options))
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

    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        Ok(Some(Box::new(EtcdAdministrator::new(
            cluster, self.setup, timeout,
        )?)))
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

/// The gateway takes bytes in base64.
fn encode(value: &Value) -> String {
    BASE64.encode(to_json(value))
}

fn decode(text: &str) -> Result<Value, Undecodable> {
    let bytes = BASE64.decode(text).map_err(|_| text.as_bytes().to_vec())?;
    from_json(&bytes)
}

/// Bytes that no client could have written.
type Undecodable = Vec<u8>;

/// The answers to range, put and txn, as far as they matter. Absent fields have protobuf's defaults.
#[derive(Default, Deserialize)]
#[serde(default)]
struct GatewayResponse {
    /// Present in every successful response.
    header: Option<serde::de::IgnoredAny>,
    kvs: Vec<KeyValue>,
    succeeded: bool,
    responses: Vec<TxnOpResponse>,
    error: String,
    message: String,
}

impl GatewayResponse {
    /// An error response; empty if it is no JSON.
    fn parse(bytes: &[u8]) -> GatewayResponse {
        serde_json::from_slice(bytes).unwrap_or_default()
    }

    /// The error message. 3.4 has it in both fields, later releases in one.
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
struct TxnOpResponse {
    response_range: Range,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Range {
    kvs: Vec<KeyValue>,
}

/// What a key holds: null if it is not there.
fn held(kvs: &[KeyValue]) -> Result<Value, Undecodable> {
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

impl Driver for EtcdClient {
    async fn execute(
        &mut self,
        request: Request<'_>,
        deadline: tokio::time::Instant,
    ) -> Result<Completion, OpError> {
        if request.f == "txn" {
            return transactions::perform(self, request, deadline).await;
        }
        let keepalives = match &self.lease {
            None => None,
            Some(lease) => Some(lease.keepalives(&self.cluster, None, self.options.timeout).await),
        };
        let keepalives = keepalives.transpose().map_err(OpError::Definite)?;
        let lease = if keepalives.is_some() {
            lease_keepalive::LEASE
        } else {
            0
        };
        let Some((path, body)) = call(request, self.options.reads, lease) else {
            return Err(OpError::Definite(format!("etcd has no `{}`", request.f)));
        };
        let answer = self.post(path, &body).await?;
        Ok(require_live_lease(
            keepalives,
            request,
            complete(request, &answer),
        ))
    }
}

impl EtcdClient {
    async fn post(&self, path: &str, body: &serde_json::Value) -> Result<GatewayResponse, OpError> {
        let (status, bytes) = http::post(&self.http, self.cluster[self.node].client, path, body).await?;
        match serde_json::from_slice::<GatewayResponse>(&bytes) {
            Ok(answer) if status == 200 && answer.header.is_some() => Ok(answer),
            Ok(_) if status == 200 => Err(OpError::unclear("HTTP 200 without a header")),
            Ok(answer) => Err(errors::classify(errors::ERRORS, status, &answer)),
            Err(_) => Err(OpError::Indefinite(partita_history::Cause::unclear_body(status))),
        }
    }
}

/// A value that was read counts only if the lease was certainly alive all the time.
fn require_live_lease(
    lease: Option<&Keepalives>,
    request: Request<'_>,
    completion: Completion,
) -> Completion {
    let reports_what_was_seen =
        (request.f == "read" || completion.observed.is_some()) && completion.value.as_unreadable().is_none();
    match lease {
        Some(keepalives) if reports_what_was_seen && !keepalives.is_proven_alive(Instant::now()) => {
            Completion::refused(
                request,
                "the lease may have expired, because no keepalive was answered",
            )
        }
        _ => completion,
    }
}

fn complete(request: Request<'_>, answer: &GatewayResponse) -> Completion {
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
            let answer = GatewayResponse {
                error: error.into(),
                ..GatewayResponse::default()
            };
            errors::classify(errors::ERRORS, 503, &answer)
                .complete(request("write", &key, &value))
                .outcome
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
    fn a_refused_compare_and_set_reports_the_observed_value() {
        let (key, value) = (Value::from("x"), Value::pair(1.into(), 2.into()));
        let answer: GatewayResponse = serde_json::from_value(json!({
            "header": { "revision": "7" },
            "responses": [{ "response_range": { "kvs": [{ "key": "eA==", "value": encode(&9.into()) }], "count": "1" } }],
        }))
        .unwrap();
        let completion = complete(request("cas", &key, &value), &answer);
        assert_eq!(
            (completion.outcome, completion.observed),
            (Outcome::Fail, Some(Value::Int(9)))
        );
        let absent: GatewayResponse =
            serde_json::from_value(json!({ "responses": [{ "response_range": {} }] })).unwrap();
        let completion = complete(request("cas", &key, &value), &absent);
        assert_eq!(
            (completion.outcome, completion.observed),
            (Outcome::Fail, Some(Value::Null))
        );
    }

    #[test]
    fn values_round_trip() {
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
