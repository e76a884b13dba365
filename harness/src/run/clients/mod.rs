//! The clients: each [`worker`] plays one logical process after another.
//!
//! They take their operations from [`operation_dispatch`]. During the load, [`reactions`] to faults may hold them back, and they
//! leave [`late_calls`] behind. After the faults, [`resumed_load`] decides how long they go on.
//! One more makes the calls of [`maintenance`], and others send the [`probes`] of liveness, also for [`failing_keys`].
//! For an ordered map, the history also has the node's [`restarts`].

mod failing_keys;
mod late_calls;
pub(crate) mod maintenance;
pub(crate) mod operation_dispatch;
mod probe_keys;
pub(crate) mod probes;
mod reactions;
pub(crate) mod restarts;
pub(crate) mod resumed_load;
mod worker;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, anyhow};
use futures_util::future::join_all;
use partita_generator::Op;
use partita_history::Value;
use partita_stored_run::RunFile;
use partita_target::internal::padding::Padding;
use partita_targets::{Client, ClientOptions, ClusterTarget, Node, Request};
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::late_calls::LateCalls;
use self::operation_dispatch::Operations;
use self::worker::Worker;

/// Creates clients of one cluster.
pub(crate) struct ClientFactory {
    pub(super) target: ClusterTarget,
    pub(super) nodes: Arc<Vec<Node>>,
    /// The indexes of the nodes that serve clients. A client's *home* is an index into this list.
    pub(super) homes: Vec<usize>,
    /// The prefix of the names of clients and keys in the cluster. The history has them without it.
    pub(super) prefix: String,
    pub(super) options: ClientOptions,
    /// The timeout after the load.
    pub(super) final_timeout: Duration,
    pub(super) padding: Option<Padding>,
    /// Whether a client keeps to one node.
    pub(super) binds_clients: bool,
    /// Whether the first worker of each node waits for late answers during the load.
    pub(super) has_patient_workers: bool,
}

/// The file of a control that has, for each function, its last request and the response.
pub(super) const CALLS: &str = RunFile::Calls.name();
pub(super) type Calls = BTreeMap<String, (String, String)>;

/// Clients by their logical process.
type ByProcess = BTreeMap<u64, Box<dyn Client>>;

impl ClientFactory {
    fn is_patient(&self, worker: u32) -> bool {
        self.has_patient_workers && (worker as usize) < self.homes.len()
    }

    /// The timeout of a worker's client during the load.
    fn load_timeout(&self, is_patient: bool) -> Duration {
        match is_patient {
            true => late_calls::patience(self.options.timeout),
            false => self.options.timeout,
        }
    }

    pub(super) fn create(
        &self,
        home: usize,
        process: u64,
        timeout: Duration,
    ) -> anyhow::Result<Box<dyn Client>> {
        let options = ClientOptions {
            timeout,
            ..self.options
        };
        let client = self.unpadded(home, &format!("client-{process}"), options)?;
        Ok(match self.padding {
            Some(padding) => padding.around(client),
            None => client,
        })
    }

    /// A client as the target makes it.
    pub(super) fn unpadded(
        &self,
        home: usize,
        name: &str,
        options: ClientOptions,
    ) -> anyhow::Result<Box<dyn Client>> {
        let name = format!("{}{name}", self.prefix);
        let client = self.target.client(&self.nodes, self.homes[home], &name, options);
        client.map_err(|error| anyhow!("can't create a client: {error}"))
    }

    /// Creates the clients of the first processes, and waits until all are ready: a program may need seconds for that.
    pub(super) async fn first_clients(&self, concurrency: u32) -> anyhow::Result<ByProcess> {
        let mut clients = ByProcess::new();
        for number in 0..concurrency {
            let (process, home) = (u64::from(number), number as usize % self.homes.len());
            clients.insert(
                process,
                self.create(home, process, self.load_timeout(self.is_patient(number)))?,
            );
        }
        join_all(clients.values_mut().map(|client| client.ready())).await;
        Ok(clients)
    }
}

/// The clients of a run.
pub(crate) struct Clients {
    pub(super) factory: ClientFactory,
    /// How many work at a time.
    pub(super) concurrency: u32,
    /// The clients that were created before the run's clock started.
    pub(super) ready: Mutex<ByProcess>,
    pub(super) operations: Operations,
    /// Only a control records them.
    pub(super) calls: Option<Mutex<Calls>>,
    /// The client of a control rests while all nodes restart, so that it meets no half of a cluster.
    pub(super) is_resting: watch::Sender<bool>,
}

impl Clients {
    /// Lets the clients make the load, from process 0, and otherwise does as [`work`](Self::work).
    pub(super) async fn make_load(
        self: &Arc<Self>,
        awaits_late_answers: bool,
        stop: &watch::Receiver<bool>,
    ) -> anyhow::Result<u64> {
        let late_calls = Arc::new(LateCalls::new());
        let next = self
            .run_workers(0, awaits_late_answers.then_some(&late_calls), stop)
            .await;
        self.operations.end_reactions();
        late_calls.end().await.context(CANNOT_RECORD)?;
        next
    }

    /// Lets the clients work until `stop` becomes true or there is nothing left to do. Processes are numbered from `first`.
    /// Returns the number after the last.
    ///
    /// # Errors
    /// When an event can't be recorded or a client can't be created, which makes the run worthless.
    pub(super) async fn work(
        self: &Arc<Self>,
        first: u64,
        stop: &watch::Receiver<bool>,
    ) -> anyhow::Result<u64> {
        self.run_workers(first, None, stop).await
    }

    async fn run_workers(
        self: &Arc<Self>,
        first: u64,
        late_calls: Option<&Arc<LateCalls>>,
        stop: &watch::Receiver<bool>,
    ) -> anyhow::Result<u64> {
        let count = match self.operations.polls() {
            true => self.concurrency.max(u32::try_from(self.factory.homes.len())?),
            false => self.concurrency,
        };
        let work = |number| {
            let worker = Worker {
                clients: Arc::clone(self),
                number,
                count,
                next: first + u64::from(number),
                late_calls: late_calls.cloned(),
            };
            worker.work(stop.clone())
        };
        let mut workers: JoinSet<anyhow::Result<u64>> = (0..count).map(work).collect();
        let mut next = first;
        // The first that fails ends all: dropping the set aborts the others.
        while let Some(worker) = workers.join_next().await {
            next = next.max(worker.context("a client panicked")??);
        }
        Ok(next)
    }
}

/// An operation as a client takes it, with its key as the history has it.
fn request(op: &Op) -> Request<'_> {
    Request {
        f: op.f,
        key: op.key.as_ref(),
        value: &op.value,
    }
}

/// An operation that names no object.
pub(super) fn keyless(f: &'static str, value: Value) -> Op {
    Op { f, key: None, value }
}

/// A key as the cluster knows it.
pub(super) fn prefixed<'a>(prefix: &str, key: &'a Value) -> Cow<'a, Value> {
    match key {
        Value::Str(name) if !prefix.is_empty() => Cow::Owned(Value::Str(format!("{prefix}{name}"))),
        key => Cow::Borrowed(key),
    }
}

pub(super) const CANNOT_RECORD: &str = "can't write the history";
