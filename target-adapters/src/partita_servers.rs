//! The adapter of Partita's own servers (`partita node PROTOCOL`), which all have the same HTTP/JSON API.
//!
//! Only each protocol's [`Facts`](partita_protocols::Facts) come from its crate. The servers are tested from outside, like any
//! other system.

mod administrator;
mod api;

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use partita_history::object::{
    ACCOUNTS, COUNTER, IDS, LIST, LOCK, MULTI_LIST, MULTI_REGISTER, ObjectType, QUEUE, REGISTER, SET,
    WRITE_ONCE_REGISTER,
};
use partita_protocols::{ProtocolKind, Serves};
use partita_target::{MemberFacts, SnapshotEvidence};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use self::administrator::PartitaAdministrator;
use self::api::{Op, OpResponse};

use crate::Capability::{EmptyDisks, Leadership, Members, Snapshots};
use crate::client_skeleton::{Driver, OpError};
use crate::constant_methods_macro::facts;
use crate::executable;
use crate::http;
use crate::{
    Administrator, BoxFuture, Checksum, Client, ClientError, ClientOptions, Compatibility, Completion, Node,
    Observer, Options, Program, Reads, Request, Start, Status, Target,
};
use crate::{bank_over_registers, micro_ops};

/// How long to wait for a node before retrying at another. Sessions make retries safe. Without them every client would wait at
/// a leader that was cut off, and nobody would observe the next leader.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(200);
/// With less time than this left, a try could end before it is known whether it found a connection at all.
const MIN_ATTEMPT_TIME: Duration = Duration::from_millis(150);
/// How long to wait before asking again, where no node knew a leader.
const NO_LEADER_WAIT: Duration = Duration::from_millis(50);

/// What the replicated store offers.
const STORE: &[ObjectType] = &[
    REGISTER,
    WRITE_ONCE_REGISTER,
    LIST,
    SET,
    COUNTER,
    QUEUE,
    LOCK,
    MULTI_REGISTER,
    MULTI_LIST,
    ACCOUNTS,
    IDS,
];

/// The server of one protocol.
#[derive(Clone, Copy)]
struct PartitaServer(ProtocolKind);

static SERVERS: [PartitaServer; ProtocolKind::ALL.len()] = {
    let mut ours = [PartitaServer(ProtocolKind::ALL[0]); ProtocolKind::ALL.len()];
    let mut place = 0;
    while place < ours.len() {
        ours[place] = PartitaServer(ProtocolKind::ALL[place]);
        place += 1;
    }
    ours
};

impl Target for PartitaServer {
    facts! { self;
        name: self.0.name(),
        summary: self.0.facts().summary,
        is_ours: true,
        writes_trace: ["raft", "multi-paxos"].contains(&self.0.name()),
        // Only Raft asks for pre-votes.
        has_stable_leader: self.0.name() == "raft",
        members: MemberFacts { can_grow_from_one: true, ..MemberFacts::default() },
        snapshot_evidence: self.0.facts().is_administered.then_some(SnapshotEvidence::Status),
        takes_padded_values: true,
        objects: match self.0.facts().serves {
            Serves::Store => STORE,
            Serves::WriteOnceRegisters => &[WRITE_ONCE_REGISTER],
        },
        can_be_attached: true,
        reads_locally: true,
        has_leader: self.0.facts().has_one_log,
        election_log: Some(r#""role":"(?:leader|primary|leading)","term":([0-9]+)"#),
        has_one_leader_a_term: self.0.facts().has_one_leader_a_term,
        administers: match (self.0.facts().is_administered, self.0.facts().recovers_lost_disks) {
            (false, _) => &[],
            (true, false) => &[Members, Leadership, Snapshots],
            (true, true) => &[Members, Leadership, Snapshots, EmptyDisks],
        },
    }

    fn compatibility(&self, _from: &Program, _to: &Program) -> Compatibility {
        // All builds have the same peer protocol and disk format.
        Compatibility::FULL
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let Some(path) = options.binary.clone() else {
            let (path, version) = (
                options.own_program.clone(),
                format!("partita {}", env!("CARGO_PKG_VERSION")),
            );
            return Ok(Program { path, version });
        };
        executable::check(&path)?;
        let version = format!("{}, given by --binary", path.display());
        Ok(Program { path, version })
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
        let mut command = vec![
            program.path.display().to_string(),
            "node".into(),
            self.0.name().into(),
        ];
        let mut option = |name: &str, value: String| command.extend([format!("--{name}"), value]);
        option("id", node.name.clone());
        option("data", data.display().to_string());
        option("listen-peer", node.peer_listen.to_string());
        option("listen-client", node.client_listen.to_string());
        for peer in cluster.iter().filter(|peer| peer.name != node.name) {
            option("peer", format!("{}={}", peer.name, peer.peer));
        }
        if let Some(defect) = &options.defect {
            option("defect", defect.clone());
        }
        if let Some(entries) = options.snapshot_entries {
            option("snapshot-entries", entries.to_string());
        }
        if let Some(file) = &options.steps {
            option("steps", file.display().to_string());
        }
        if start == Start::Joining {
            command.push("--join".into());
        }
        if options.lease_reads {
            command.push("--lease-reads".into());
        }
        command
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        let object = match options.object {
            object if object == ACCOUNTS.name => MULTI_REGISTER.name,
            object => object,
        };
        let client = PartitaClient {
            http: http::client_for_tries(ATTEMPT_TIMEOUT, options.timeout, None)?,
            cluster: cluster.to_vec(),
            home: node,
            at: node,
            fails_over: true,
            options: ClientOptions { object, ..options },
            session: name.to_owned(),
            sequence: 0,
        };
        Ok(bank_over_registers::wrap(client, options))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(PartitaObserver {
            has_one_log: self.0.facts().has_one_log,
            http: http::client(timeout, source)?,
            cluster: cluster.to_vec(),
        }))
    }

    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        Ok(Some(Box::new(PartitaAdministrator::new(cluster, timeout)?)))
    }
}

/// Our own servers, one for each protocol, and then these.
pub(crate) const fn followed_by<const ALL: usize>(
    others: &[&'static dyn Target],
) -> [&'static dyn Target; ALL] {
    let mut all: [&'static dyn Target; ALL] = [&SERVERS[0]; ALL];
    let mut place = 0;
    while place < ALL {
        all[place] = if place < SERVERS.len() {
            &SERVERS[place]
        } else {
            others[place - SERVERS.len()]
        };
        place += 1;
    }
    all
}

struct PartitaClient {
    http: reqwest::Client,
    cluster: Vec<Node>,
    /// The node that it was given.
    home: usize,
    /// The node to try first: the one that served the last operation.
    at: usize,
    /// Whether it tries other nodes when one does not serve it.
    fails_over: bool,
    options: ClientOptions,
    /// The servers deduplicate by session, so an operation that is tried twice is applied once.
    session: String,
    sequence: u64,
}

#[derive(Serialize)]
struct OpBody<'a> {
    session: &'a str,
    sequence: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    consistency: Option<&'static str>,
    op: Op<'a>,
}

/// What to do after one try.
enum Attempt {
    Done(Completion),
    /// Certainly not done; another node may do it.
    Redirect {
        leader: Option<String>,
        why: String,
    },
    /// The operation may have happened.
    Indefinite(String),
}

impl Driver for PartitaClient {
    fn disable_failover(&mut self) {
        self.fails_over = false;
    }

    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        // Reads are not deduplicated, so they use no sequence number.
        if !micro_ops::is_read_only(request) {
            self.sequence += 1;
        }

        let local = self.is_local(request);
        let mut at = if local || !self.fails_over {
            self.home
        } else {
            self.at
        };
        // Once a try may have been carried out, a later refusal no longer says that nothing happened.
        let mut perhaps: Option<String> = None;
        // The node that did not answer: for a while others will still take it for the leader.
        let mut silent = None;
        loop {
            let began = Instant::now();
            let patience = deadline.min(began + ATTEMPT_TIMEOUT);
            let tried = tokio::time::timeout_at(patience, self.try_at(at, request)).await;
            let node = (at != self.home).then(|| self.cluster[at].name.clone());
            let why = match tried.unwrap_or_else(|_| Attempt::Indefinite("timed out".into())) {
                Attempt::Done(completion) => {
                    if !local {
                        self.at = at;
                    }
                    let completion = match &completion.error {
                        Some(refusal) if perhaps.is_some() => Completion::unknown(request, refusal),
                        _ => completion,
                    };
                    return Ok(Completion { node, ..completion });
                }
                Attempt::Redirect { leader, why } => {
                    let leader =
                        leader.and_then(|leader| self.cluster.iter().position(|node| node.name == leader));
                    at = match leader.filter(|&leader| leader != at && Some(leader) != silent) {
                        Some(leader) => leader,
                        None => {
                            tokio::time::sleep(NO_LEADER_WAIT).await;
                            self.other_than(at, silent)
                        }
                    };
                    why
                }
                Attempt::Indefinite(why) => {
                    perhaps.get_or_insert_with(|| why.clone());
                    silent = Some(at);
                    at = self.other_than(at, None);
                    // If connections break at once, don't retry in a tight loop.
                    tokio::time::sleep_until(began + NO_LEADER_WAIT).await;
                    why
                }
            };
            if Instant::now() + MIN_ATTEMPT_TIME >= deadline {
                self.at = self.home;
                let error = perhaps.map_or(OpError::Definite(why), OpError::Indefinite);
                return Ok(Completion {
                    node,
                    ..error.complete(request)
                });
            }
        }
    }
}

impl PartitaClient {
    /// The next node in turn, passing over one; without failover, its own.
    fn other_than(&self, at: usize, silent: Option<usize>) -> usize {
        if !self.fails_over {
            return self.home;
        }
        let nodes = self.cluster.len();
        (1..=nodes)
            .map(|step| (at + step) % nodes)
            .find(|&node| Some(node) != silent)
            .unwrap_or(at)
    }

    /// Whether the node should answer from its local state.
    fn is_local(&self, request: Request<'_>) -> bool {
        self.options.reads == Reads::Local && micro_ops::is_read_only(request)
    }

    async fn try_at(&self, at: usize, request: Request<'_>) -> Attempt {
        let body = OpBody {
            session: &self.session,
            sequence: self.sequence,
            consistency: self.is_local(request).then_some("local"),
            op: api::op(self.options.object, request, &self.session),
        };
        let (status, bytes) = match http::post(&self.http, self.cluster[at].client, "/v1/op", &body).await {
            Ok(answer) => answer,
            Err(OpError::Definite(why)) => return Attempt::Redirect { leader: None, why },
            Err(error) => return Attempt::Indefinite(error.into()),
        };
        // A retry would hide a read that returned garbage.
        let not_understood = || match status == 200 && micro_ops::is_read_only(request) {
            true => Attempt::Done(Completion::unreadable(&bytes)),
            false => Attempt::Indefinite(partita_history::Cause::unclear_body(status)),
        };
        let Ok(answer) = serde_json::from_slice::<OpResponse>(&bytes) else {
            return not_understood();
        };
        let error = answer.error.clone().unwrap_or_default();
        match status {
            200 if error.is_empty() => match api::done(self.options.object, request, answer) {
                Some(completion) => Attempt::Done(completion),
                None => not_understood(),
            },
            // These, by the contract of our servers (servers/replica/src/api/mod.rs), had no effect.
            421 => Attempt::Redirect {
                leader: answer.leader,
                why: error,
            },
            503 => Attempt::Redirect {
                leader: None,
                why: error,
            },
            400 | 404 | 405 | 409 => Attempt::Done(Completion::refused(
                request,
                format!("{error}: {}", answer.message.unwrap_or_default()),
            )),
            _ => Attempt::Indefinite(format!("HTTP {status} {error}")),
        }
    }
}

struct PartitaObserver {
    has_one_log: bool,
    http: reqwest::Client,
    cluster: Vec<Node>,
}

#[derive(Deserialize)]
struct ChecksumBody {
    applied: u64,
    checksum: String,
}

#[derive(Deserialize)]
struct AppliedBody {
    blocks: Vec<BlockBody>,
}

#[derive(Deserialize)]
struct BlockBody {
    last: u64,
    checksum: String,
}

impl PartitaObserver {
    async fn get<T: serde::de::DeserializeOwned>(&self, node: usize, what: &str) -> Result<T, String> {
        let address = self.cluster[node].control;
        http::ask(self.http.get(format!("http://{address}/v1/{what}"))).await
    }
}

impl Observer for PartitaObserver {
    fn applied(&self, node: usize) -> BoxFuture<'_, Result<Vec<Checksum>, String>> {
        Box::pin(async move {
            if !self.has_one_log {
                return Ok(Vec::new());
            }
            let AppliedBody { blocks } = self.get(node, "applied").await?;
            let sums = blocks.into_iter().map(|block| Checksum {
                position: block.last,
                sum: block.checksum,
            });
            Ok(sums.collect())
        })
    }

    fn checksum(&self, node: usize) -> BoxFuture<'_, Result<Option<Checksum>, String>> {
        Box::pin(async move {
            if !self.has_one_log {
                return Ok(None);
            }
            let ChecksumBody { applied, checksum } = self.get(node, "checksum").await?;
            Ok(Some(Checksum {
                position: applied,
                sum: checksum,
            }))
        })
    }

    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(self.get(node, "status"))
    }
}

#[cfg(test)]
mod tests {
    use partita_history::{Outcome, Value};

    use super::*;

    #[tokio::test]
    async fn a_request_that_reaches_no_node_fails() {
        let (at, _hole) = http::tests::black_hole().await;
        let mut cluster = crate::tests::cluster();
        for node in &mut cluster {
            node.client = at;
        }
        let options = ClientOptions {
            object: "register",
            reads: Reads::Linearizable,
            isolation: None,
            timeout: Duration::from_millis(700),
        };
        let mut client = PartitaServer(ProtocolKind::Raft)
            .client(&cluster, 0, "c", options)
            .unwrap();
        let (key, value) = (Value::from("x"), Value::from(1));
        let request = Request {
            f: "write",
            key: Some(&key),
            value: &value,
        };
        let completion = client.perform(request).await;
        assert_eq!(completion.outcome, Outcome::Fail, "{completion:?}");
    }
}
