//! The clients: each worker plays one logical process after another.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context, anyhow};
use futures_util::future::join_all;
use partita_generator::Client;
use partita_history::{Outcome, Value};
use partita_targets::{ClientOptions, ClusterTarget, Node, Request};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::operations::Operations;

/// The clients of a run.
#[derive(Clone)]
pub(super) struct Clients {
    /// The system under test.
    pub(super) target: ClusterTarget,
    /// Its nodes.
    pub(super) cluster: Arc<Vec<Node>>,
    /// What the names of clients and keys begin with in the cluster, but not in the history.
    pub(super) prefix: String,
    /// How many work at a time.
    pub(super) concurrency: u32,
    /// How each works.
    pub(super) options: ClientOptions,
    /// What they do.
    pub(super) operations: Arc<Operations>,
    /// Those that were started before the clock.
    pub(super) started: ReadyClients,
}

/// Clients that are ready for their first operation, by process.
#[derive(Clone)]
pub(super) struct ReadyClients(Arc<Mutex<BTreeMap<u64, Box<dyn partita_targets::Client>>>>);

impl ReadyClients {
    /// Starts the clients of the first processes, and waits until all are ready: a program may need seconds for that.
    ///
    /// # Errors
    /// When one can't be created.
    pub(super) async fn new(
        target: &ClusterTarget,
        cluster: &[Node],
        prefix: &str,
        concurrency: u32,
        options: ClientOptions,
    ) -> anyhow::Result<ReadyClients> {
        let mut clients = BTreeMap::new();
        for number in 0..concurrency {
            let (process, home) = (u64::from(number), number as usize % cluster.len());
            clients.insert(process, create(target, cluster, home, prefix, process, options)?);
        }
        join_all(clients.values_mut().map(|client| client.ready())).await;
        Ok(ReadyClients(Arc::new(Mutex::new(clients))))
    }

    fn take(&self, process: u64) -> Option<Box<dyn partita_targets::Client>> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&process)
    }
}

fn create(
    target: &ClusterTarget,
    cluster: &[Node],
    home: usize,
    prefix: &str,
    process: u64,
    options: ClientOptions,
) -> anyhow::Result<Box<dyn partita_targets::Client>> {
    let client = target.client(cluster, home, &format!("{prefix}client-{process}"), options);
    client.map_err(|error| anyhow!("can't create a client: {error}"))
}

impl Clients {
    /// Lets the clients work until `stop` becomes true or there is nothing left to do. Processes are numbered from `first`.
    /// Returns the number after the last.
    ///
    /// # Errors
    /// When an event can't be recorded or a client can't be created, which makes the run worthless.
    pub(super) async fn work(&self, first: u64, stop: &watch::Receiver<bool>) -> anyhow::Result<u64> {
        let work = |number| worker(self.clone(), number, first, stop.clone());
        let mut workers: JoinSet<anyhow::Result<u64>> = (0..self.concurrency).map(work).collect();
        let mut next = first;
        // The first that fails ends all: dropping the set aborts the others.
        while let Some(worker) = workers.join_next().await {
            next = next.max(worker.context("a client panicked")??);
        }
        Ok(next)
    }
}

/// Plays process `first + number`, and after each unknown outcome the one that is `concurrency` later. In the final
/// reads it also plays one for each further node that it turns to.
async fn worker(
    clients: Clients,
    number: u32,
    first: u64,
    mut stop: watch::Receiver<bool>,
) -> anyhow::Result<u64> {
    let (cluster, operations) = (&clients.cluster, &clients.operations);
    let concurrency = u64::from(clients.concurrency);
    let mut home = number as usize % cluster.len();
    let seat = number / u32::try_from(cluster.len())?;
    let mut next = first + u64::from(number);
    // The processes that can go on, by their node: a new client may have to start or to log in first.
    let mut idle: BTreeMap<usize, (u64, Box<dyn partita_targets::Client>)> = BTreeMap::new();
    loop {
        if *stop.borrow() {
            return Ok(next);
        }
        let (process, mut client) = match idle.remove(&home) {
            Some(idle) => idle,
            None => {
                let process = next;
                next += concurrency;
                let new = || {
                    create(
                        &clients.target,
                        cluster,
                        home,
                        &clients.prefix,
                        process,
                        clients.options,
                    )
                };
                (process, clients.started.take(process).map_or_else(new, Ok)?)
            }
        };
        let turn = async {
            client.ready().await;
            tokio::time::sleep_until(operations.next_begin().into()).await;
        };
        tokio::select! {
            biased;
            _ = stop.wait_for(|&stop| stop) => return Ok(next),
            () = turn => {}
        }
        let node = client.asks_its_own_node().then_some(cluster[home].name.as_str());
        let invoked = operations.invoke(Client { process, seat }, node);
        let Some(op) = invoked.context(CANNOT_RECORD)? else {
            return Ok(next);
        };
        let group = Value::Str(clients.prefix.clone());
        let key = match &op.key {
            Some(key) => Some(prefixed(&clients.prefix, key)),
            // Its objects are in its value; see `Request::key`.
            None => (!clients.prefix.is_empty()).then_some(Cow::Borrowed(&group)),
        };
        let request = Request {
            f: op.f,
            key: key.as_deref(),
            value: &op.value,
        };
        // `stop` does not cut this short: an operation that was begun is awaited, to its end or its timeout.
        let completion = client.perform(request).await;
        let unknown = completion.outcome == Outcome::Info;
        let is_refused = completion.error.is_some() && completion.observed.is_none();
        // The last client that has something left to read must not keep asking a node that serves nobody.
        let moves_on = (unknown || is_refused) && operations.are_final();
        let recorded = operations.complete(process, op, node, completion);
        recorded.context(CANNOT_RECORD)?;
        // Otherwise the operation may still take effect, so no other may be performed in the name of this process.
        if !unknown {
            idle.insert(home, (process, client));
        }
        if moves_on {
            home = (home + 1) % cluster.len();
        }
    }
}

/// A key as the cluster knows it.
pub(super) fn prefixed<'a>(prefix: &str, key: &'a Value) -> Cow<'a, Value> {
    match key {
        Value::Str(name) if !prefix.is_empty() => Cow::Owned(Value::Str(format!("{prefix}{name}"))),
        key => Cow::Borrowed(key),
    }
}

const CANNOT_RECORD: &str = "can't write the history";
