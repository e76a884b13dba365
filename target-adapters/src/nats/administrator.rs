//! Changes the members and the stream's leader through JetStream's API. It has no call for a snapshot of a Raft log, so that log is
//! filled until the servers take one.

use std::sync::Arc;
use std::time::Duration;

use partita_target::Acknowledged;
use serde::Deserialize;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::connection::{Connection, OPERATOR, Reply};
use super::errors::{Ack, parse_ack};
use super::membership::{MembershipStep, Reports};
use super::server_names::ServerNames;
use super::{ApiError, STREAM, monitoring};
use crate::client_skeleton::within;
use crate::{Administrator, BoxFuture, Change, Changed, ClientError, Completion, Node, http};

/// How long a node may take to report.
const REPORT_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a removal that is under way may take. That of a leader needs an election, whose timeout is up to 9 s (`raft.go`).
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(12);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A server takes a snapshot and drops its log once that has 8 MiB (`jetstream_cluster.go`, `monitorStream`). These messages have more.
const FILLERS: usize = 24;
const FILLER_BYTES: usize = 512 << 10;
const FILLING_TIMEOUT: Duration = Duration::from_secs(8);
/// "bad request", as a server before 2.11 calls a request to step down that names a successor.
const BAD_REQUEST: u32 = 10003;

pub(super) struct NatsAdministrator {
    http: reqwest::Client,
    cluster: Vec<Node>,
    names: Arc<ServerNames>,
    /// The configuration of the stream, as JSON.
    configuration: String,
    timeout: Duration,
}

impl Administrator for NatsAdministrator {
    fn change(&self, change: Change) -> BoxFuture<'_, Changed> {
        self.change_and_tell(change, &|_| ())
    }

    fn change_and_tell<'a>(
        &'a self,
        change: Change,
        acknowledged: Acknowledged<'a>,
    ) -> BoxFuture<'a, Changed> {
        Box::pin(async move {
            match change {
                Change::Add(node) => {
                    self.follow(node, |reports, name| reports.to_add(node, name), &|_| ())
                        .await
                }
                Change::Remove(node) => {
                    let changed = self
                        .follow(node, |reports, name| reports.to_remove(node, name), acknowledged)
                        .await;
                    if changed == Changed::Done {
                        self.names.note_removed(&self.cluster[node]);
                    }
                    changed
                }
                Change::Transfer(to) => self.step_down(to).await,
                Change::AddLearner(_) | Change::Promote(_) | Change::Demote(_) | Change::Snapshot(_) => {
                    Changed::Rejected("NATS has no call for it".into())
                }
            }
        })
    }

    fn truncate_log(&self, leader: usize) -> BoxFuture<'_, bool> {
        let filled = async move {
            let mut connection = Connection::open(self.cluster[leader].control, None, "operator").await?;
            let filler = vec![b'.'; FILLER_BYTES];
            for number in 0..FILLERS {
                // The subject of a key has two words.
                let reply = connection
                    .ask(&format!("{STREAM}.filler.{number}"), None, &filler)
                    .await?;
                if !matches!(parse_ack(reply), Ok(Ack::Stored(_))) {
                    return Ok(false);
                }
            }
            std::io::Result::Ok(true)
        };
        Box::pin(async { within(FILLING_TIMEOUT, filled).await.unwrap_or(false) })
    }
}

impl NatsAdministrator {
    pub(super) fn new(
        cluster: &[Node],
        names: Arc<ServerNames>,
        configuration: String,
        timeout: Duration,
    ) -> Result<NatsAdministrator, ClientError> {
        Ok(NatsAdministrator {
            http: http::client(REPORT_TIMEOUT, None)?,
            cluster: cluster.to_vec(),
            names,
            configuration,
            timeout,
        })
    }

    async fn reports(&self) -> Reports<'_> {
        let mut asked = JoinSet::new();
        for (number, node) in self.cluster.iter().cloned().enumerate() {
            let http = self.http.clone();
            asked.spawn(async move { (number, monitoring::ask(&http, &node).await.ok()) });
        }
        let mut answers = asked.join_all().await;
        answers.sort_by_key(|(number, _)| *number);
        Reports {
            cluster: &self.cluster,
            by_node: answers.into_iter().map(|(_, report)| report).collect(),
        }
    }

    /// Takes the steps of a change of members until it is done, or the time is over.
    async fn follow(
        &self,
        node: usize,
        next: impl Fn(&Reports<'_>, &str) -> MembershipStep,
        acknowledged: Acknowledged<'_>,
    ) -> Changed {
        let (name, began) = (self.names.current(&self.cluster[node]), Instant::now());
        let (mut may_take_effect, mut has_refilled) = (false, false);
        loop {
            let step = next(&self.reports().await, &name);
            let changed = match step {
                MembershipStep::Done => return Changed::Done,
                MembershipStep::Wait(why) => Changed::Rejected(why.into()),
                MembershipStep::Refill(at) => {
                    // The leader gets the first chance to do that by itself.
                    if began.elapsed() >= self.timeout / 2 && !std::mem::replace(&mut has_refilled, true) {
                        let subject = format!("$JS.API.STREAM.UPDATE.{STREAM}");
                        // The next reports show what came of it.
                        let _ = self.ask(at, None, &subject, &self.configuration).await;
                    }
                    Changed::Rejected("the server has joined, but has no replica of the stream".into())
                }
                MembershipStep::RemoveServer(at, server) => {
                    let request = json!({ "peer": server }).to_string();
                    let asked = self
                        .ask(at, Some(OPERATOR), "$JS.API.SERVER.REMOVE", &request)
                        .await;
                    // Releases without pull request 7581 say so before they have a quorum, which is the bug that it has mended.
                    if matches!(asked, Ok(None)) {
                        acknowledged(at);
                    }
                    asked.map_or_else(|changed| changed, proposed)
                }
                MembershipStep::RemovePeer(at, server) => {
                    let request = json!({ "peer": server }).to_string();
                    let subject = format!("$JS.API.STREAM.PEER.REMOVE.{STREAM}");
                    // The server has left the other group, so even a refusal does not mean that nothing has happened.
                    may_take_effect = true;
                    let asked = self.ask(at, None, &subject, &request);
                    asked.await.map_or_else(|changed| changed, proposed)
                }
            };
            may_take_effect |= !matches!(changed, Changed::Rejected(_));
            let limit = if may_take_effect {
                REMOVAL_TIMEOUT
            } else {
                self.timeout
            };
            if began.elapsed() >= limit {
                return match changed {
                    Changed::Rejected(why) if may_take_effect => Changed::Unknown(why),
                    changed => changed,
                };
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn step_down(&self, to: Option<usize>) -> Changed {
        let Some(at) = self.reports().await.stream_leader().map(|(at, _)| at) else {
            return Changed::Rejected("the stream has no leader".into());
        };
        let successor =
            to.map(|to| json!({ "placement": { "preferred": self.names.current(&self.cluster[to]) } }));
        let request = successor.as_ref().map(ToString::to_string).unwrap_or_default();
        let subject = format!("$JS.API.STREAM.LEADER.STEPDOWN.{STREAM}");
        match self.ask(at, None, &subject, &request).await {
            Ok(None) => Changed::Done,
            Ok(Some(error)) if error.err_code == BAD_REQUEST && to.is_some() => Changed::Rejected(
                "before NATS 2.11 the leader chooses its successor: use transfer:any".into(),
            ),
            // Any server that knows of no leader says so, while the leader may obey.
            Ok(Some(error)) => Changed::Unknown(error.to_string()),
            Err(changed) => changed,
        }
    }

    /// Sends a request through a node, and returns the API's error, if there is one.
    async fn ask(
        &self,
        at: usize,
        user: Option<&str>,
        subject: &str,
        request: &str,
    ) -> Result<Option<ApiError>, Changed> {
        #[derive(Deserialize)]
        struct Response {
            error: Option<ApiError>,
        }

        let opened = Connection::open_as(user, self.cluster[at].control, None, "operator");
        let mut connection = within(self.timeout, opened).await.map_err(Changed::Rejected)?;
        let reply = within(self.timeout, connection.ask(subject, None, request.as_bytes())).await;
        match reply.map_err(Changed::Unknown)? {
            Reply::NoResponders => Err(Changed::Rejected("JetStream does not answer".into())),
            Reply::Text(text) => serde_json::from_slice(&text)
                .map(|response: Response| response.error)
                .map_err(|_| Changed::Unknown(Completion::UNCLEAR.into())),
        }
    }
}

/// No answer to a removal is final. Several servers may answer, and a peer that nobody can replace is removed with an error.
fn proposed(error: Option<ApiError>) -> Changed {
    Changed::Unknown(error.map_or_else(|| "the removal was proposed".into(), |error| error.to_string()))
}
