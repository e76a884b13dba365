//! Performs the administrative calls of a definition's `[change]` table.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::DefinedTarget;
use super::http_client::{ResponseMatcher, describe};
use super::validated::{self, Query};
use crate::http;
use crate::{Administrator, BoxFuture, Change, Changed, ClientError, Node};

/// How long to wait before another node is asked.
const PAUSE: Duration = Duration::from_millis(50);

pub(super) struct DefinedAdministrator {
    target: DefinedTarget,
    http: reqwest::Client,
    cluster: Vec<Node>,
    timeout: Duration,
    /// The node to ask first: the one that made the last change.
    first: AtomicUsize,
}

impl DefinedAdministrator {
    pub(super) fn new(
        target: DefinedTarget,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<DefinedAdministrator, ClientError> {
        Ok(DefinedAdministrator {
            target,
            http: http::client(timeout, None)?,
            cluster: cluster.to_vec(),
            timeout,
            first: AtomicUsize::new(0),
        })
    }

    async fn make(&self, change: Change) -> Changed {
        let changes = &self.target.definition.changes;
        let how = match change {
            Change::Add(_) => &changes.add,
            Change::Remove(_) => &changes.remove,
            Change::Transfer(_) => &changes.transfer,
            Change::Snapshot(_) => &changes.snapshot,
        };
        let Some(how) = how else {
            return Changed::Rejected("the definition has no call for it".into());
        };
        let deadline = Instant::now() + self.timeout;
        let mut at = match change {
            Change::Snapshot(node) => node,
            _ => self.first.load(Relaxed),
        };
        loop {
            let next = (at + 1) % self.cluster.len();
            let about = match change {
                Change::Add(node) | Change::Remove(node) | Change::Snapshot(node) => node,
                Change::Transfer(to) => to.unwrap_or(next),
            };
            match self.ask(at, about, how).await {
                Changed::Rejected(why)
                    if Instant::now() >= deadline || matches!(change, Change::Snapshot(_)) =>
                {
                    return Changed::Rejected(why);
                }
                Changed::Rejected(_) => {
                    sleep(PAUSE).await;
                    at = next;
                }
                changed => {
                    self.first.store(at, Relaxed);
                    return changed;
                }
            }
        }
    }

    /// Asks the node `at` for a change that concerns the node `about`.
    async fn ask(&self, at: usize, about: usize, how: &validated::ChangeSpec) -> Changed {
        let says = |matcher: &[ResponseMatcher], status, body: &[u8]| {
            matcher.iter().any(|matcher| matcher.is_in(status, body))
        };
        let node = &self.cluster[about];
        let (status, body) = match &how.query {
            Query::Command(command) => {
                let command_spec = self.target.command_spec(command, &self.cluster, node);
                match command_spec.run(self.timeout).await {
                    Ok(_) => return Changed::Done,
                    Err(why) => (0, why.into_bytes()),
                }
            }
            Query::Http(ask) => {
                let to = self.cluster[at].control;
                let request = self.target.request(&self.http, ask, to, &self.cluster, node);
                match http::answer(request).await {
                    Ok(answer) => answer,
                    Err(error) => return error.into(),
                }
            }
        };
        let why = match status {
            0 => String::from_utf8_lossy(&body).into_owned(),
            status => describe(status, &body),
        };
        if (200..300).contains(&status) || says(&how.done, status, &body) {
            Changed::Done
        } else if says(&how.fail, status, &body) {
            Changed::Rejected(why)
        } else {
            Changed::Unknown(why)
        }
    }
}

impl Administrator for DefinedAdministrator {
    fn change(&self, change: Change) -> BoxFuture<'_, Changed> {
        Box::pin(self.make(change))
    }
}
