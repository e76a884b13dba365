//! Calls that outlast the operation timeout. Their workers go on as new processes, and the history gets each answer when it comes.
//!
//! A client that gives up closes its connection, and so never sees what a node does with a call once a fault is healed. And an
//! unknown outcome excuses much that an answer would not.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use partita_generator::Op;
use partita_targets::{Client, Completion};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

use super::{Clients, request};
use crate::run::lock;

/// A late answer is awaited for longer than most faults last, and for at least so many operation timeouts.
const PATIENCE_MIN: Duration = Duration::from_secs(15);
const PATIENCE_TIMEOUTS: u32 = 5;

/// How long a late answer is awaited.
pub(super) fn patience(timeout: Duration) -> Duration {
    PATIENCE_MIN.max(timeout.saturating_mul(PATIENCE_TIMEOUTS))
}

/// What a call without an answer counts as.
pub(super) fn unanswered(op: &Op) -> Completion {
    Completion::unknown(request(op), "timed out")
}

/// A call under way. It gives its client back.
pub(super) type Call = BoxFuture<'static, (Box<dyn Client>, Completion)>;

/// An operation that the load no longer waits for.
pub(super) struct GivenUp {
    pub(super) process: u64,
    pub(super) op: Op,
    /// The node that its client was made for, and its name if the history is to have that.
    pub(super) home: usize,
    pub(super) node: Option<String>,
    /// On the run's clock.
    pub(super) began: u64,
}

/// The late calls of a load.
pub(super) struct LateCalls {
    calls: Mutex<JoinSet<io::Result<()>>>,
    has_ended: watch::Sender<bool>,
}

impl LateCalls {
    pub(super) fn new() -> LateCalls {
        LateCalls {
            calls: Mutex::default(),
            has_ended: watch::Sender::new(false),
        }
    }

    /// Lets a call go on by itself. The handle tells when it has ended.
    pub(super) fn add(&self, clients: Arc<Clients>, given_up: GivenUp, call: Call) -> AbortHandle {
        let mut has_ended = self.has_ended.subscribe();
        lock(&self.calls).spawn(async move {
            let completion = tokio::select! {
                biased;
                (_, completion) = call => completion,
                _ = has_ended.wait_for(|&it| it) => unanswered(&given_up.op),
            };
            clients.operations.complete_late(given_up, completion)
        })
    }

    /// Records the calls that are still open as unknown.
    pub(super) async fn end(&self) -> io::Result<()> {
        self.has_ended.send_replace(true);
        let calls = std::mem::take(&mut *lock(&self.calls));
        calls.join_all().await.into_iter().collect()
    }
}
