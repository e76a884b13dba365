//! The clients: each worker plays one logical process after another.
//!
//! They take their operations from [`operation_dispatch`]. After the faults, [`resumed_load`] decides how long they go on.
//! One more makes the calls of [`maintenance`], and others send the [`probes`] of liveness, also for [`failing_keys`].
//! For an ordered map, the history also has the node's [`restarts`].

mod failing_keys;
pub(crate) mod maintenance;
pub(crate) mod operation_dispatch;
mod probe_keys;
pub(crate) mod probes;
pub(crate) mod restarts;
pub(crate) mod resumed_load;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, anyhow};
use futures_util::future::join_all;
use partita_generator::{Op, Poll, Turn};
use partita_history::{Outcome, Value, object};
use partita_stored_run::RunFile;
use partita_stored_run::measures::is_answer;
use partita_target::internal::padding::Padding;
use partita_targets::{Client, ClientOptions, ClusterTarget, Completion, Node, Request};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::operation_dispatch::Operations;
use super::lock;

/// Creates clients of one cluster.
pub(crate) struct ClientFactory {
    pub(super) target: ClusterTarget,
    pub(super) nodes: Arc<Vec<Node>>,
    /// The indexes of the nodes that serve clients. A client's *home* is an index into this list.
    pub(super) homes: Vec<usize>,
    /// The prefix of the names of clients and keys in the cluster. The history has them without it.
    pub(super) prefix: String,
    pub(super) options: ClientOptions,
    pub(super) padding: Option<Padding>,
    /// Whether a client keeps to one node.
    pub(super) binds_clients: bool,
}

/// The file of a control that has, for each function, its last request and the response.
pub(super) const CALLS: &str = RunFile::Calls.name();
pub(super) type Calls = BTreeMap<String, (String, String)>;

/// Clients by their logical process.
type ByProcess = BTreeMap<u64, Box<dyn Client>>;

impl ClientFactory {
    pub(super) fn create(&self, home: usize, process: u64) -> anyhow::Result<Box<dyn Client>> {
        let client = self.unpadded(home, &format!("client-{process}"), self.options)?;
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
            clients.insert(process, self.create(home, process)?);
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
    /// Those that were created before the run's clock started.
    pub(super) ready: Mutex<ByProcess>,
    pub(super) operations: Operations,
    /// Only a control records them.
    pub(super) calls: Option<Mutex<Calls>>,
    /// The client of a control rests while all nodes restart, so that it meets no half of a cluster.
    pub(super) is_resting: watch::Sender<bool>,
}

impl Clients {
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
        let count = match self.operations.polls() {
            true => self.concurrency.max(u32::try_from(self.factory.homes.len())?),
            false => self.concurrency,
        };
        let work = |number| worker(Arc::clone(self), number, count, first, stop.clone());
        let mut workers: JoinSet<anyhow::Result<u64>> = (0..count).map(work).collect();
        let mut next = first;
        // The first that fails ends all: dropping the set aborts the others.
        while let Some(worker) = workers.join_next().await {
            next = next.max(worker.context("a client panicked")??);
        }
        Ok(next)
    }
}

/// Plays process `first + number`, and after each unknown outcome the process `count` higher. In final reads that don't
/// poll, it also plays one process for each further node that it tries.
async fn worker(
    clients: Arc<Clients>,
    number: u32,
    count: u32,
    first: u64,
    mut stop: watch::Receiver<bool>,
) -> anyhow::Result<u64> {
    let (factory, operations) = (&clients.factory, &clients.operations);
    let cluster = Vec::from_iter(factory.homes.iter().map(|&node| &factory.nodes[node]));
    let stays = operations.polls();
    let tests_its_node = operations.tests_each_node();
    // Set while the generator has nothing for this worker, which then must not use up the pace of the others.
    let mut pause = None;
    let mut home = number as usize % cluster.len();
    let seat = number / u32::try_from(cluster.len())?;
    let mut next = first + u64::from(number);
    // Reusable processes by their node, kept because a new client may have to start or log in first.
    let mut idle: BTreeMap<usize, (u64, Box<dyn Client>)> = BTreeMap::new();
    loop {
        if *stop.borrow() {
            return Ok(next);
        }
        let (process, mut client) = match idle.remove(&home) {
            Some(idle) => idle,
            None => {
                let process = next;
                next += u64::from(count);
                let ready = lock(&clients.ready).remove(&process);
                (process, ready.map_or_else(|| factory.create(home, process), Ok)?)
            }
        };
        if tests_its_node {
            client.disable_failover();
        }
        let turn = async {
            client.ready().await;
            match pause.take() {
                Some(pause) => tokio::time::sleep(pause).await,
                None => match operations.next_begin(number) {
                    // A timer takes until its next millisecond, which would hold each client below 1000 operations a second.
                    due if due <= Instant::now() => tokio::task::yield_now().await,
                    begin => tokio::time::sleep_until(begin).await,
                },
            }
            if clients.calls.is_some() {
                drop(clients.is_resting.subscribe().wait_for(|&it| !it).await);
            }
        };
        tokio::select! {
            biased;
            _ = stop.wait_for(|&stop| stop) => return Ok(next),
            () = turn => {}
        }
        let node = client.asks_its_own_node().then_some(cluster[home].name.as_str());
        let turn = Turn::new(number, home, cluster.len(), Duration::ZERO);
        let invoked = operations.invoke(partita_generator::Client { process, seat }, turn, node);
        let op = match invoked.context(CANNOT_RECORD)? {
            Poll::Op(op) => op,
            Poll::Done => return Ok(next),
            Poll::Wait(time) => {
                pause = Some(time);
                idle.insert(home, (process, client));
                continue;
            }
        };
        let group = Value::Str(factory.prefix.clone());
        let key = match &op.key {
            Some(key) => Some(prefixed(&factory.prefix, key)),
            // A transaction names its objects in its value; see `Request::key`.
            None => (!factory.prefix.is_empty()).then_some(Cow::Borrowed(&group)),
        };
        let request = Request {
            f: op.f,
            key: key.as_deref(),
            value: &op.value,
        };
        let began = Instant::now();
        // `stop` does not cut this short: an operation that was begun is awaited, to its end or its timeout.
        let completion = match op.f {
            object::CRASH => Completion::unknown(request, "the client is replaced on purpose"),
            _ => client.perform(request).await,
        };
        if let Some(calls) = &clients.calls {
            lock(calls).extend(factory.target.exchanges().pop().map(|it| (op.f.to_owned(), it)));
        }
        operations.note_service(process, turn, &op, &completion, began.elapsed());
        let unknown = completion.outcome == Outcome::Info;
        let answered = is_answer(
            completion.outcome,
            completion.observed.is_some(),
            completion.error.is_some(),
        );
        // In the final reads, the last client with something to read must not keep asking a node that serves nobody.
        // The only client of a control tries each node in turn.
        let moves_on = !stays
            && if operations.are_final() {
                !answered
            } else {
                clients.calls.is_some()
            };
        // Only a new process may look for another node.
        let is_stranded = factory.binds_clients && !answered && object::signature(op.f).is_read_only;
        if let Some(key) = &op.key {
            lock(&operations.failing_keys).note(key, answered);
        }
        let recorded = operations.complete(process, op, node, completion);
        recorded.context(CANNOT_RECORD)?;
        // After an unknown outcome the operation may still take effect, so its process must not perform another.
        if !unknown && !is_stranded {
            idle.insert(home, (process, client));
        }
        if moves_on {
            home = (home + 1) % cluster.len();
        }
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
