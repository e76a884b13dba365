//! Hands out the workload's operations to the clients at the planned rate, and records their results.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use partita_checker::ObjectLevel;
use partita_generator::pace::Pace;
use partita_generator::{Client, Generator, Op, Poll, Random, Turn, UntilOk, random};
use partita_history::ordered_map::RESTART;
use partita_history::{EventType, OpEvent, Outcome, Value, object};
use partita_stored_run::evidence::FailedReads;
use partita_targets::Completion;
use partita_workloads::cold_keys::ColdKeys;
use rand::RngExt as _;
use tokio::time::Instant;

use super::failing_keys::FailingKeys;
use super::late_calls::{self, GivenUp};
use super::reactions::{Allowed, Asker, Reactions};
use super::restarts::{self, Restarts};
use super::resumed_load::ResumedLoad;
use crate::plan::Plan;
use crate::run::lock;
use crate::run::observe::recorder::Recorder;
use crate::run::observe::service_record::{Ended, ServiceRecord};
use crate::run::virtual_time::request_times::RequestTimes;
use crate::run::watchers::online_checker::Tap;

/// Values count up, and a control is short.
const NEVER_WRITTEN: i64 = 999_999;

/// Hands out operations, and reports their events to the recorder, the generator and the online checker.
///
/// One lock covers all of that, so that the generator and the checker see events in the order of the history.
pub(crate) struct Operations {
    recorder: Arc<Recorder>,
    /// Whether the target has keys. If not, all keys of the workload mean the target's only object.
    has_keys: bool,
    /// One client always knows the value, so a control has to ask for refusals on purpose.
    provokes_refusals: bool,
    /// The names of the nodes that serve clients.
    homes: Vec<String>,
    pub(crate) service: Arc<Mutex<ServiceRecord>>,
    pub(super) failing_keys: Mutex<FailingKeys>,
    pub(crate) reactions: Mutex<Reactions>,
    inner: Mutex<Inner>,
}

struct Inner {
    generator: Box<dyn Generator>,
    /// Until the load ends, if it has any.
    cold_keys: Option<ColdKeys>,
    pace: Pace,
    /// The times of requests, which replace the pace during a load in virtual time.
    request_times: Option<RequestTimes>,
    seed: u64,
    rng: Random,
    tap: Option<Tap>,
    /// None before the final reads.
    failed_reads: Option<FailedReads>,
    /// Whether a client must not turn to another node when its own fails.
    tests_each_node: bool,
    /// When the generator took over, on the run's clock.
    began: u64,
    /// If the history has them.
    restarts: Option<Restarts>,
    restart_argument: Value,
}

impl Operations {
    /// The operations of the workload, at the plan's rate.
    pub(crate) fn new(
        plan: &Plan,
        generator: Box<dyn Generator>,
        recorder: Arc<Recorder>,
        tap: Tap,
        request_times: Option<RequestTimes>,
        restarts: Option<Restarts>,
    ) -> Operations {
        let inner = Inner {
            generator,
            cold_keys: plan
                .most_cold_keys()
                .map(|most| ColdKeys::new(most, plan.homes().len(), &plan.parameters())),
            pace: Pace::new(plan.seed, plan.rate),
            request_times,
            seed: plan.seed,
            rng: random(plan.seed, "operations"),
            tap: Some(tap),
            failed_reads: None,
            tests_each_node: false,
            began: 0,
            restarts,
            restart_argument: restarts::argument(plan),
        };
        let service = ServiceRecord::new(
            &plan.home_names(),
            plan.concurrency as usize,
            plan.operation_timeout_ms.saturating_mul(1_000_000),
            plan.models[0].level() == Some(ObjectLevel::Eventual),
        );
        Operations {
            service: Arc::new(Mutex::new(service)),
            recorder,
            has_keys: plan.target.has_keys(plan.workload.object()),
            provokes_refusals: plan.is_control && plan.workload.name() == "register",
            homes: plan.home_names(),
            failing_keys: Mutex::default(),
            reactions: Mutex::new(Reactions::new(&plan.faults)),
            inner: Mutex::new(inner),
        }
    }

    /// When the next operation of a worker should begin.
    pub(crate) fn next_begin(&self, worker: u32) -> Instant {
        let (now, mut inner) = (self.recorder.now(), lock(&self.inner));
        let begin = match &mut inner.request_times {
            Some(times) => times.next(worker, now),
            None => inner.pace.next(now),
        };
        self.recorder.moment(begin)
    }

    /// What the faults in force leave this client to do.
    pub(super) fn allowed(&self, asker: Asker<'_>) -> Allowed {
        let reactions = lock(&self.reactions);
        match reactions.is_empty() {
            true => Allowed::Anything,
            false => reactions.allowed(asker, self.recorder.now()),
        }
    }

    /// From now on, no fault holds a client back.
    pub(super) fn end_reactions(&self) {
        *lock(&self.reactions) = Reactions::default();
    }

    /// Asks the generator what `client` is to do. If that is an operation, records that it begins now.
    pub(crate) fn invoke(&self, client: Client, mut turn: Turn, node: Option<&str>) -> io::Result<Poll> {
        let mut inner = lock(&self.inner);
        let inner = &mut *inner;
        if inner.request_times.is_some() {
            // What a client does at one time must not depend on what others did before.
            let topic = format!("operation of {} at {}", turn.worker, self.recorder.now());
            inner.rng = random(inner.seed, &topic);
        }
        let mut next = if inner.generator.polls() {
            turn.elapsed = Duration::from_nanos(self.recorder.now() - inner.began);
            inner.generator.poll(client, turn, &mut inner.rng)
        } else {
            inner
                .generator
                .next(client, &mut inner.rng)
                .map_or(Poll::Done, Poll::Op)
        };
        let Poll::Op(op) = &mut next else { return Ok(next) };
        op.key.take_if(|_| !self.has_keys);
        if let Some((from, to)) = op.value.as_pair().filter(|_| self.provokes_refusals) {
            let from =
                [from, from, &Value::Null, &Value::Int(NEVER_WRITTEN)][inner.rng.random_range(0..4)].clone();
            op.value = Value::pair(from, to.clone());
        }
        if let Some(cold_keys) = &mut inner.cold_keys {
            cold_keys.redirect(op, client.process, turn.node, &mut inner.rng);
        }
        if !object::signature(op.f).is_read_only {
            lock(&self.reactions).note_write(&self.homes[turn.node]);
        }
        let invocation = OpEvent {
            key: op.key.clone(),
            node: node.map(str::to_owned),
            ..OpEvent::new(client.process, EventType::Invoke, op.f, op.value.clone())
        };
        inner.record(&self.recorder, invocation)?;
        Ok(next)
    }

    /// Records how a worker's node has served an operation that ends now.
    pub(crate) fn note_service(
        &self,
        process: u64,
        turn: Turn,
        op: &Op,
        completion: &Completion,
        took: Duration,
    ) {
        if let Some(cold_keys) = &mut lock(&self.inner).cold_keys {
            let node = completion.node.as_deref().and_then(|name| self.home(name));
            let served_by = (completion.outcome == Outcome::Ok).then(|| node.unwrap_or(turn.node));
            // The recovery would overwrite a key that is on record, and demand that the system has room for it.
            if cold_keys.complete(process, turn.node, served_by) {
                return;
            }
        }
        let ended = self.recorder.now();
        let began = ended.saturating_sub(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX));
        lock(&self.service).note(&Ended {
            op,
            completion,
            worker: turn.worker as usize,
            home: turn.node,
            began,
            ended,
        });
    }

    /// Records that the operation of `process` ended now.
    pub(crate) fn complete(
        &self,
        process: u64,
        op: Op,
        node: Option<&str>,
        completion: Completion,
    ) -> io::Result<()> {
        self.record_end(ending(process, op, node, completion), Inner::record)
    }

    /// Lets the load go on without the answer to an operation, as after an unknown outcome. Only the history waits for it.
    pub(super) fn give_up(
        &self,
        process: u64,
        turn: Turn,
        op: Op,
        node: Option<&str>,
        after: Duration,
    ) -> GivenUp {
        let (unknown, now) = (late_calls::unanswered(&op), self.recorder.now());
        self.note_service(process, turn, &op, &unknown, after);
        if let Some(key) = &op.key {
            lock(&self.failing_keys).note(key, false);
        }
        let event = OpEvent {
            time: now,
            ..ending(process, op.clone(), None, unknown).0
        };
        lock(&self.inner).generator.update(&event);
        GivenUp {
            process,
            op,
            home: turn.node,
            node: node.map(str::to_owned),
            began: now.saturating_sub(u64::try_from(after.as_nanos()).unwrap_or(u64::MAX)),
        }
    }

    /// Records that an operation which was [given up](Self::give_up) ended now.
    pub(super) fn complete_late(&self, it: GivenUp, completion: Completion) -> io::Result<()> {
        if completion.outcome == Outcome::Ok {
            lock(&self.service).note_late_success(&it.op, it.home, it.began);
        }
        let record =
            |inner: &mut Inner, recorder: &Recorder, event| Ok(inner.tap(recorder.operation(event)?));
        self.record_end(ending(it.process, it.op, it.node.as_deref(), completion), record)
    }

    fn record_end(
        &self,
        (event, reply): (OpEvent, Option<String>),
        record: fn(&mut Inner, &Recorder, OpEvent) -> io::Result<u64>,
    ) -> io::Result<()> {
        let mut inner = lock(&self.inner);
        if inner
            .restarts
            .as_mut()
            .is_some_and(|it| it.is_due(event.kind == EventType::Ok))
        {
            for event in restarts::events(RESTART, None, &inner.restart_argument) {
                inner.record(&self.recorder, event)?;
            }
        }
        let index = record(&mut inner, &self.recorder, event)?;
        reply.map_or(Ok(()), |it| self.recorder.reply(index, &it))
    }

    fn home(&self, name: &str) -> Option<usize> {
        self.homes.iter().position(|it| it == name)
    }

    /// Has the load read all cold keys at the node of this name.
    pub(crate) fn read_cold_keys_at(&self, name: &str) {
        if let (Some(cold_keys), Some(node)) = (&mut lock(&self.inner).cold_keys, self.home(name)) {
            cold_keys.read_at(node);
        }
    }

    /// Ends the use of cold keys, and returns them.
    pub(crate) fn take_cold_keys(&self) -> Option<ColdKeys> {
        lock(&self.inner).cold_keys.take()
    }

    /// From now on, gives out the [resumed load](ResumedLoad), at the pace given.
    pub(crate) fn resume(&self, overwrites: bool, pace: Pace) {
        let mut inner = lock(&self.inner);
        let workload = std::mem::replace(&mut inner.generator, Box::new(UntilOk::new([], 0)));
        inner.generator = Box::new(ResumedLoad::new(workload, Arc::clone(&self.service), overwrites));
        (inner.pace, inner.request_times) = (pace, None);
    }

    /// Ends the load, and returns the generator of the workload's final operations.
    pub(crate) fn take_final(&self) -> Box<dyn Generator> {
        self.set_aside().finally()
    }

    /// Takes the generator out, so that other operations can come in between.
    pub(crate) fn set_aside(&self) -> Box<dyn Generator> {
        std::mem::replace(&mut lock(&self.inner).generator, Box::new(UntilOk::new([], 0)))
    }

    /// Goes back to a generator that was set aside. The reads in between were not the final ones.
    pub(crate) fn put_back(&self, generator: Box<dyn Generator>) {
        let mut inner = lock(&self.inner);
        (inner.generator, inner.failed_reads) = (generator, None);
    }

    /// From now on, gives out these final operations, at the pace given.
    pub(crate) fn finally(&self, generator: Box<dyn Generator>, pace: Pace) {
        let mut inner = lock(&self.inner);
        (inner.generator, inner.pace, inner.began) = (generator, pace, self.recorder.now());
        (inner.failed_reads, inner.request_times) = (Some(FailedReads::default()), None);
        inner.tests_each_node = false;
    }

    /// Until the next final operations, each client asks only its own node.
    pub(crate) fn test_each_node(&self) {
        lock(&self.inner).tests_each_node = true;
    }

    pub(crate) fn tests_each_node(&self) -> bool {
        let inner = lock(&self.inner);
        inner.tests_each_node || inner.generator.polls() && inner.failed_reads.is_none()
    }

    /// Whether the generator [polls](Generator::polls).
    pub(crate) fn polls(&self) -> bool {
        lock(&self.inner).generator.polls()
    }

    /// From now on, operations begin at this pace.
    pub(crate) fn set_pace(&self, pace: Pace) {
        lock(&self.inner).pace = pace;
    }

    /// Inspects the failures of the final reads; `None` if those have not begun.
    pub(crate) fn failed_reads<T>(&self, look: impl FnOnce(&FailedReads) -> T) -> Option<T> {
        lock(&self.inner).failed_reads.as_ref().map(look)
    }

    /// Whether the final reads have begun.
    pub(crate) fn are_final(&self) -> bool {
        lock(&self.inner).failed_reads.is_some()
    }

    /// Stops sending events to the online checker, and returns the tap.
    pub(crate) fn untap(&self) -> Option<Tap> {
        lock(&self.inner).tap.take()
    }
}

/// The event with which an operation ends, and the reply that it came with.
fn ending(process: u64, op: Op, node: Option<&str>, completion: Completion) -> (OpEvent, Option<String>) {
    let event = OpEvent {
        key: op.key,
        observed: completion.observed,
        node: completion.node.or_else(|| node.map(str::to_owned)),
        error: completion.error,
        ..OpEvent::new(process, completion.outcome.into(), op.f, completion.value)
    };
    (event, completion.reply)
}

impl Inner {
    /// Returns the event's index.
    fn record(&mut self, recorder: &Recorder, event: OpEvent) -> io::Result<u64> {
        let event = recorder.operation(event)?;
        self.generator.update(&event);
        if let Some(failed_reads) = &mut self.failed_reads {
            failed_reads.note(&event);
        }
        Ok(self.tap(event))
    }

    /// Sends an event to the online checker, and returns its index.
    fn tap(&mut self, event: OpEvent) -> u64 {
        let index = event.index;
        if let Some(tap) = &mut self.tap {
            tap.send(index, event);
        }
        index
    }
}
