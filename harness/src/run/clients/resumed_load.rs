//! After all faults are healed, the workload goes on until the cluster has done again what it [did before](crate::run::observe::service_record).
//!
//! It comes before the final reads, so that those must show what it wrote.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use partita_generator::{Client, Generator, Op, Poll, Random, Turn};
use partita_history::ordered_map::RESTART;
use partita_history::{EventType, OpEvent, Value};

use crate::run::lock;
use crate::run::observe::service_record::ServiceRecord;

/// A worker's pause after an unknown outcome: each is more work for the checker, and needs a new client.
const PAUSE: Duration = Duration::from_millis(250);

/// The workload's generator, for the nodes that still have something to show.
pub(crate) struct ResumedLoad {
    workload: Box<dyn Generator>,
    service: Arc<Mutex<ServiceRecord>>,
    /// For registers: those that were read since the load. One is read before it is overwritten, or a write that the last
    /// fault lost would go unnoticed.
    read: Option<BTreeSet<Option<Value>>>,
    workers: BTreeMap<u32, Worker>,
}

#[derive(Default)]
struct Worker {
    process: u64,
    /// The write that waits for its read.
    deferred: Option<Op>,
    must_pause: bool,
}

impl ResumedLoad {
    pub(crate) fn new(
        workload: Box<dyn Generator>,
        service: Arc<Mutex<ServiceRecord>>,
        overwrites: bool,
    ) -> Self {
        ResumedLoad {
            workload,
            service,
            read: overwrites.then(BTreeSet::new),
            workers: BTreeMap::new(),
        }
    }
}

impl Generator for ResumedLoad {
    fn next(&mut self, _: Client, _: &mut Random) -> Option<Op> {
        None
    }

    fn polls(&self) -> bool {
        true
    }

    fn poll(&mut self, client: Client, turn: Turn, rng: &mut Random) -> Poll {
        if !lock(&self.service).needs_clients_of(turn.node) {
            return Poll::Done;
        }
        let worker = self.workers.entry(turn.worker).or_default();
        worker.process = client.process;
        if std::mem::take(&mut worker.must_pause) {
            return Poll::Wait(PAUSE);
        }
        if let Some(write) = worker.deferred.take() {
            return Poll::Op(write);
        }
        let mut next = self.workload.poll(client, turn, rng);
        if let Poll::Op(op) = &mut next {
            op.key = lock(&self.service).key_for(op.f).or(op.key.take());
        }
        match (next, &self.read) {
            (Poll::Op(op), Some(read)) if op.f == "write" && !read.contains(&op.key) => Poll::Op(Op {
                f: "read",
                key: worker.deferred.insert(op).key.clone(),
                value: Value::Null,
            }),
            (next, _) => next,
        }
    }

    fn update(&mut self, event: &OpEvent) {
        if let (Some(read), EventType::Ok, "read") = (&mut self.read, event.kind, event.f.as_str()) {
            read.insert(event.key.clone());
        }
        let Some(worker) = self.workers.values_mut().find(|it| it.process == event.process) else {
            if event.f == RESTART {
                self.workload.update(event);
            }
            return;
        };
        worker.must_pause = event.kind == EventType::Info;
        // The workload hears only of operations that it gave out.
        if worker.deferred.is_none() {
            self.workload.update(event);
        }
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        self.workload.finally()
    }
}
