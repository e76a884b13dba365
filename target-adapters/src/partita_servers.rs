//! Our own servers: `partita node PROTOCOL`, over their HTTP/JSON interface, which is the same for all protocols.
//!
//! Each protocol says itself what it has ([`Facts`](partita_protocols::Facts)). That alone is taken from there: the servers
//! are tested from outside, like any other system.

mod administrator;
mod api;

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use partita_protocols::{ProtocolKind, Serves};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use self::administrator::OwnAdministrator;
use self::api::{Answer, Op, WRITE_ONCE};
pub(crate) use self::api::{Functions, STORE};
use crate::bank_client::{self, Accounts};
use crate::executable;
use crate::http::{self, NoAnswer};
use crate::{
    Administrator, BoxFuture, Capability, Checksum, Client, ClientError, ClientOptions, Compatibility,
    Completion, Node, Observer, Options, Program, Reads, Request, Start, Status, Target,
};

/// How long a node may keep silent before another is asked the same. Sessions make that safe; without it every
/// client would wait at a leader that was cut off, and nobody would see what the next one does meanwhile.
const PATIENCE: Duration = Duration::from_millis(200);
/// With less time than this left, a try could end before it is known whether it found a connection at all.
const LEAST_TIME: Duration = Duration::from_millis(150);
/// How long to wait before asking again, where no node knew a leader.
const NO_LEADER_WAIT: Duration = Duration::from_millis(50);

/// The server of one protocol.
#[derive(Clone, Copy)]
struct Own(ProtocolKind);

static OURS: [Own; ProtocolKind::ALL.len()] = {
    let mut ours = [Own(ProtocolKind::ALL[0]); ProtocolKind::ALL.len()];
    let mut place = 0;
    while place < ours.len() {
        ours[place] = Own(ProtocolKind::ALL[place]);
        place += 1;
    }
    ours
};

impl Target for Own {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn summary(&self) -> &'static str {
        self.0.facts().summary
    }

    fn is_ours(&self) -> bool {
        true
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        let offered = match self.0.facts().serves {
            Serves::Store => STORE,
            Serves::WriteOnceRegisters => WRITE_ONCE,
        };
        let offered = offered.iter().find(|(offered, _)| *offered == object);
        offered.map_or(&[], |(_, functions)| functions)
    }

    fn can_be_attached(&self) -> bool {
        true
    }

    fn reads_locally(&self) -> bool {
        true
    }

    fn has_leader(&self) -> bool {
        self.0.facts().has_one_log
    }

    fn has_one_leader_a_term(&self) -> bool {
        self.0.facts().has_one_leader_a_term
    }

    fn compatibility(&self, _from: &Program, _to: &Program) -> Compatibility {
        // The protocol between nodes and the format of their disks are one for all builds.
        Compatibility::FULL
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let path = options
            .binary
            .clone()
            .unwrap_or_else(|| options.own_program.clone());
        let version = if options.binary.is_some() {
            executable::check(&path)?;
            format!("{}, given by --binary", path.display())
        } else {
            format!("partita {}", env!("CARGO_PKG_VERSION"))
        };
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
            "--id".into(),
            node.name.clone(),
            "--data".into(),
            data.display().to_string(),
            "--listen-peer".into(),
            node.peer_listen.to_string(),
            "--listen-client".into(),
            node.client_listen.to_string(),
        ];
        for peer in cluster.iter().filter(|peer| peer.name != node.name) {
            command.extend(["--peer".into(), format!("{}={}", peer.name, peer.peer)]);
        }
        if let Some(defect) = &options.defect {
            command.extend(["--defect".into(), defect.clone()]);
        }
        if let Some(entries) = options.snapshot_entries {
            command.extend(["--snapshot-entries".into(), entries.to_string()]);
        }
        if let Some(file) = &options.steps {
            command.extend(["--steps".into(), file.display().to_string()]);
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
            bank_client::OBJECT => bank_client::REGISTERS,
            object => object,
        };
        let client = OwnClient {
            http: http::client_for_tries(PATIENCE, options.timeout, None)?,
            cluster: cluster.to_vec(),
            home: node,
            at: node,
            options: ClientOptions { object, ..options },
            session: name.to_owned(),
            sequence: 0,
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
        Ok(Box::new(OwnObserver {
            has_one_log: self.0.facts().has_one_log,
            http: http::client(timeout, source)?,
            cluster: cluster.to_vec(),
        }))
    }

    fn administers(&self) -> &'static [Capability] {
        let facts = self.0.facts();
        match (facts.is_administered, facts.recovers_lost_disks) {
            (false, _) => &[],
            (true, false) => &[Capability::Members, Capability::Leadership, Capability::Snapshots],
            (true, true) => &[
                Capability::Members,
                Capability::Leadership,
                Capability::Snapshots,
                Capability::EmptyDisks,
            ],
        }
    }

    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        Ok(Some(Box::new(OwnAdministrator::new(cluster, timeout)?)))
    }
}

/// Our own servers, one for each protocol, and then these.
pub(crate) const fn and<const ALL: usize>(others: &[&'static dyn Target]) -> [&'static dyn Target; ALL] {
    let mut all: [&'static dyn Target; ALL] = [&OURS[0]; ALL];
    let mut place = 0;
    while place < ALL {
        all[place] = if place < OURS.len() {
            &OURS[place]
        } else {
            others[place - OURS.len()]
        };
        place += 1;
    }
    all
}

struct OwnClient {
    http: reqwest::Client,
    cluster: Vec<Node>,
    /// The node that it was given.
    home: usize,
    /// The node that an operation is brought to first: the one that served the last, as long as it serves.
    at: usize,
    options: ClientOptions,
    /// Under which the servers remember what was done, so that an operation tried twice is applied once.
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
enum Try {
    Done(Completion),
    /// Certainly not done; another node may do it.
    Elsewhere {
        leader: Option<String>,
        why: String,
    },
    /// Perhaps done.
    Perhaps(String),
}

impl OwnClient {
    fn node(&self, name: &str) -> Option<usize> {
        self.cluster.iter().position(|node| node.name == name)
    }

    async fn perform_op(&mut self, request: Request<'_>) -> Completion {
        // Reads are not remembered, and leave no gap.
        if !api::only_reads(request) {
            self.sequence += 1;
        }
        let deadline = Instant::now() + self.options.timeout;
        let local = self.is_local(request);
        let mut at = if local { self.home } else { self.at };
        // Once a try may have been carried out, a later refusal no longer says that nothing happened.
        let mut perhaps: Option<String> = None;
        // The node that did not answer: for a while others will still take it for the leader.
        let mut silent = None;
        loop {
            let began = Instant::now();
            let patience = deadline.min(began + PATIENCE);
            let tried = tokio::time::timeout_at(patience, self.try_at(at, request)).await;
            let node = (at != self.home).then(|| self.cluster[at].name.clone());
            let why = match tried.unwrap_or_else(|_| Try::Perhaps("timed out".into())) {
                Try::Done(completion) => {
                    if !local {
                        self.at = at;
                    }
                    return match (completion.error, perhaps) {
                        (Some(refusal), Some(_)) => Completion {
                            node,
                            ..Completion::unknown(request, refusal)
                        },
                        (error, _) => Completion {
                            node,
                            error,
                            ..completion
                        },
                    };
                }
                Try::Elsewhere { leader, why } => {
                    let leader = leader.and_then(|leader| self.node(&leader));
                    at = match leader.filter(|&leader| leader != at && Some(leader) != silent) {
                        Some(leader) => leader,
                        None => {
                            tokio::time::sleep(NO_LEADER_WAIT).await;
                            self.other_than(at, silent)
                        }
                    };
                    why
                }
                Try::Perhaps(why) => {
                    perhaps.get_or_insert_with(|| why.clone());
                    silent = Some(at);
                    at = self.other_than(at, None);
                    // Where connections break at once, asking again at once would only be a storm.
                    tokio::time::sleep_until(began + NO_LEADER_WAIT).await;
                    why
                }
            };
            if Instant::now() + LEAST_TIME >= deadline {
                self.at = self.home;
                return match perhaps {
                    Some(why) => Completion {
                        node,
                        ..Completion::unknown(request, why)
                    },
                    None => Completion {
                        node,
                        ..Completion::refused(request, why)
                    },
                };
            }
        }
    }

    /// The next node in turn, passing over one.
    fn other_than(&self, at: usize, silent: Option<usize>) -> usize {
        let nodes = self.cluster.len();
        (1..=nodes)
            .map(|step| (at + step) % nodes)
            .find(|&node| Some(node) != silent)
            .unwrap_or(at)
    }

    /// Is it to be answered by the node asked, from what that has applied?
    fn is_local(&self, request: Request<'_>) -> bool {
        self.options.reads == Reads::Local && api::only_reads(request)
    }

    async fn try_at(&self, at: usize, request: Request<'_>) -> Try {
        let body = OpBody {
            session: &self.session,
            sequence: self.sequence,
            consistency: self.is_local(request).then_some("local"),
            op: api::op(self.options.object, request, &self.session),
        };
        let (status, bytes) = match http::post(&self.http, self.cluster[at].client, "/v1/op", &body).await {
            Ok(answer) => answer,
            Err(NoAnswer::NotSent(why)) => return Try::Elsewhere { leader: None, why },
            Err(NoAnswer::Unknown(why)) => return Try::Perhaps(why),
        };
        // To ask once more would hide a read that gave nonsense.
        let not_understood = || match status == 200 && api::only_reads(request) {
            true => Try::Done(Completion::unreadable(&bytes)),
            false => Try::Perhaps(format!("HTTP {status} with {}", Completion::UNCLEAR)),
        };
        let Ok(answer) = serde_json::from_slice::<Answer>(&bytes) else {
            return not_understood();
        };
        let error = answer.error.clone().unwrap_or_default();
        match status {
            200 if error.is_empty() => match api::done(self.options.object, request, answer) {
                Some(completion) => Try::Done(completion),
                None => not_understood(),
            },
            // These, by the contract of our servers (servers/replica/src/api/mod.rs), had no effect.
            421 => Try::Elsewhere {
                leader: answer.leader,
                why: error,
            },
            503 => Try::Elsewhere {
                leader: None,
                why: error,
            },
            400 | 404 | 405 | 409 => Try::Done(Completion::refused(
                request,
                format!("{error}: {}", answer.message.unwrap_or_default()),
            )),
            _ => Try::Perhaps(format!("HTTP {status} {error}")),
        }
    }
}

impl Client for OwnClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(self.perform_op(request))
    }
}

struct OwnObserver {
    has_one_log: bool,
    http: reqwest::Client,
    cluster: Vec<Node>,
}

#[derive(Deserialize)]
struct StatusBody {
    role: String,
    term: u64,
    leader: Option<String>,
    commit: u64,
    applied: u64,
    log_bytes: u64,
    members: Option<Vec<String>>,
    snapshot_index: Option<u64>,
    snapshots_installed: Option<u64>,
    leader_silence_us: Option<u64>,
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

impl Observer for OwnObserver {
    fn applied(&self, node: usize) -> BoxFuture<'_, Result<Vec<Checksum>, String>> {
        Box::pin(async move {
            if !self.has_one_log {
                return Ok(Vec::new());
            }
            let address = self.cluster[node].control;
            let request = self.http.get(format!("http://{address}/v1/applied"));
            let AppliedBody { blocks } = http::ask(request).await?;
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
            let address = self.cluster[node].control;
            let request = self.http.get(format!("http://{address}/v1/checksum"));
            let ChecksumBody { applied, checksum } = http::ask(request).await?;
            Ok(Some(Checksum {
                position: applied,
                sum: checksum,
            }))
        })
    }

    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        let request = self
            .http
            .get(format!("http://{}/v1/status", self.cluster[node].control));
        Box::pin(async move {
            let StatusBody {
                role,
                term,
                leader,
                commit,
                applied,
                log_bytes,
                members,
                snapshot_index,
                snapshots_installed,
                leader_silence_us,
            } = http::ask(request).await?;
            Ok(Status {
                role,
                term,
                leader,
                commit,
                applied,
                log_bytes,
                members,
                snapshot_index,
                snapshots_installed,
                leader_silence_us,
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use partita_history::{Outcome, Value};

    use super::*;

    #[tokio::test]
    async fn what_reaches_no_node_has_certainly_not_happened() {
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
        let mut client = Own(ProtocolKind::Raft).client(&cluster, 0, "c", options).unwrap();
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
