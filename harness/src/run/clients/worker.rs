//! A worker: it plays one logical process after another, each with a client of its own.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use partita_generator::{Op, Poll, Turn};
use partita_history::{Outcome, Value, object};
use partita_stored_run::measures::is_answer;
use partita_targets::{Client, ClientOptions, Completion, Request};
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::late_calls::{self, Call, LateCalls};
use super::reactions::{Allowed, Asker};
use super::{CANNOT_RECORD, Clients, prefixed, request};
use crate::run::lock;

/// How often a worker that rests looks whether it may go on.
const REST: Duration = Duration::from_millis(25);

/// Plays process `next`, and after each unknown outcome the process `count` higher. In final reads that don't poll, it also plays
/// one process for each further node that it tries.
pub(super) struct Worker {
    pub(super) clients: Arc<Clients>,
    pub(super) number: u32,
    pub(super) count: u32,
    pub(super) next: u64,
    /// Only during the load, and only in real time.
    pub(super) late_calls: Option<Arc<LateCalls>>,
}

/// A process between two operations.
struct Process {
    number: u64,
    client: Box<dyn Client>,
    /// Whether its client was given the time for a late answer.
    is_patient: bool,
    /// The node that has last answered it, if the client tells.
    served_by: Option<String>,
}

impl Worker {
    fn new_process(&mut self, home: usize, is_patient: bool) -> anyhow::Result<Process> {
        let (factory, number) = (&self.clients.factory, self.next);
        self.next += u64::from(self.count);
        let timeout = match self.late_calls {
            Some(_) => factory.load_timeout(is_patient),
            None => factory.final_timeout,
        };
        let ready = lock(&self.clients.ready).remove(&number);
        Ok(Process {
            number,
            client: ready.map_or_else(|| factory.create(home, number, timeout), Ok)?,
            is_patient,
            served_by: None,
        })
    }

    /// Waits until the next operation is due. A `pause` does not use up the pace of the other workers.
    async fn await_turn(&self, client: &mut dyn Client, pause: Option<Duration>) {
        client.ready().await;
        match pause {
            Some(pause) => tokio::time::sleep(pause).await,
            None => match self.clients.operations.next_begin(self.number) {
                // A timer takes until its next millisecond, which would hold each client below 1000 operations a second.
                due if due <= Instant::now() => tokio::task::yield_now().await,
                begin => tokio::time::sleep_until(begin).await,
            },
        }
        if *self.clients.is_resting.borrow() {
            drop(self.clients.is_resting.subscribe().wait_for(|&it| !it).await);
        }
    }

    fn call(&self, mut client: Box<dyn Client>, op: Op) -> Call {
        let clients = Arc::clone(&self.clients);
        Box::pin(async move {
            let prefix = &clients.factory.prefix;
            let key = match &op.key {
                Some(key) => Some(prefixed(prefix, key)),
                // A transaction names its objects in its value; see `Request::key`.
                None => (!prefix.is_empty()).then(|| Cow::Owned(Value::Str(prefix.clone()))),
            };
            let request = Request {
                key: key.as_deref(),
                ..request(&op)
            };
            let completion = match op.f {
                object::CRASH => Completion::unknown(request, "the client is replaced on purpose"),
                _ => client.perform(request).await,
            };
            (client, completion)
        })
    }

    /// Works until `stop` becomes true or there is nothing left to do. Returns the number of its next process.
    pub(super) async fn work(mut self, mut stop: watch::Receiver<bool>) -> anyhow::Result<u64> {
        let clients = Arc::clone(&self.clients);
        let (factory, operations) = (&clients.factory, &clients.operations);
        let cluster = Vec::from_iter(factory.homes.iter().map(|&node| &factory.nodes[node]));
        let (stays, tests_its_node) = (operations.polls(), operations.tests_each_node());
        let ClientOptions { timeout, .. } = factory.options;
        let mut home = self.number as usize % cluster.len();
        let seat = self.number / u32::try_from(cluster.len())?;
        let is_patient = self.late_calls.is_some() && factory.is_patient(self.number);
        // Reusable processes by their node, kept because a new client may have to start or log in first.
        let mut idle = BTreeMap::<usize, Process>::new();
        let (mut pause, mut patient_call) = (None, None::<AbortHandle>);
        while !*stop.borrow() {
            // With one such call at a time, an outage does not pile up connections.
            let is_patient = is_patient && patient_call.as_ref().is_none_or(AbortHandle::is_finished);
            let mut process = match idle.remove(&home).filter(|it| it.is_patient == is_patient) {
                Some(idle) => idle,
                None => self.new_process(home, is_patient)?,
            };
            if tests_its_node {
                process.client.disable_failover();
            }
            tokio::select! {
                biased;
                _ = stop.wait_for(|&stop| stop) => break,
                () = self.await_turn(&mut *process.client, pause.take()) => {}
            }
            let asking = partita_generator::Client {
                process: process.number,
                seat,
            };
            let asker = Asker {
                home: &cluster[home].name,
                served_by: process.served_by.as_deref(),
                is_writer: !asking.only_reads(),
            };
            let node = process
                .client
                .asks_its_own_node()
                .then_some(cluster[home].name.as_str());
            let turn = Turn::new(self.number, home, cluster.len(), Duration::ZERO);
            let invoked = match operations.allowed(asker) {
                Allowed::AnythingAnew => continue,
                Allowed::Nothing => Ok(Poll::Wait(REST)),
                Allowed::Reads => {
                    let seat = partita_generator::Client::READING_SEAT;
                    operations.invoke(partita_generator::Client { seat, ..asking }, turn, node)
                }
                Allowed::Anything => operations.invoke(asking, turn, node),
            };
            let op = match invoked.context(CANNOT_RECORD)? {
                Poll::Op(op) => op,
                Poll::Done => break,
                Poll::Wait(time) => {
                    pause = Some(time);
                    idle.insert(home, process);
                    continue;
                }
            };
            let late_calls = self.late_calls.as_ref().filter(|_| {
                process.is_patient || process.client.await_late_answers(late_calls::patience(timeout))
            });
            // `stop` does not cut this short: an operation that was begun is awaited, to its end or its timeout.
            let (began, mut call) = (Instant::now(), self.call(process.client, op.clone()));
            let (client, completion) = match late_calls {
                None => call.await,
                Some(late_calls) => match tokio::time::timeout(timeout, &mut call).await {
                    Ok(ended) => ended,
                    Err(_) => {
                        let given_up = operations.give_up(process.number, turn, op, node, began.elapsed());
                        let late = late_calls.add(Arc::clone(&clients), given_up, call);
                        patient_call = process.is_patient.then_some(late).or(patient_call);
                        continue;
                    }
                },
            };
            process.client = client;
            if let Some(calls) = &clients.calls {
                lock(calls).extend(factory.target.exchanges().pop().map(|it| (op.f.to_owned(), it)));
            }
            operations.note_service(process.number, turn, &op, &completion, began.elapsed());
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
            process.served_by.clone_from(&completion.node);
            let recorded = operations.complete(process.number, op, node, completion);
            recorded.context(CANNOT_RECORD)?;
            // After an unknown outcome the operation may still take effect, so its process must not perform another.
            if !unknown && !is_stranded {
                idle.insert(home, process);
            }
            if moves_on {
                home = (home + 1) % cluster.len();
            }
        }
        Ok(self.next)
    }
}
