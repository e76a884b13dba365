//! The one client of a test case: it makes calls, and records them and the restarts between them.
//!
//! The store gets the same keys in every test case. In the history, the key of a map is `life-3`, and that of another object `life-3/k1`.

use std::collections::BTreeSet;

use anyhow::Context;
use partita_generator::Op;
use partita_history::ordered_map::{MAINTAIN, REOPEN, RESTART, argument};
use partita_history::{Event, EventType, OpEvent, Outcome, Value};
use partita_target::internal::padding::Padding;
use partita_targets::{Client, Completion, Request};

use crate::plan::Plan;
use crate::run::clients::restarts::{self, Restarts};
use crate::run::clients::{CANNOT_RECORD, keyless, maintenance};
use crate::run::cluster::startup::LiveCluster;

pub(super) struct Caller<'a> {
    live: &'a LiveCluster,
    /// The key that names the test case.
    key: Value,
    /// Only the models of a map know restarts, and calls that must change nothing.
    is_on_map: bool,
    /// The padding for the clients that are made from now on.
    pub(super) padding: Option<Padding>,
    process: u64,
    /// How many clients were made.
    clients: u64,
    /// The client for the objects, and that for the calls that must change nothing. A restart has closed their connections.
    idle: [Option<Box<dyn Client>>; 2],
    restarts: Restarts,
    restart_argument: Value,
    /// The events of this test case.
    events: Vec<OpEvent>,
    /// The functions that have succeeded in any test case.
    pub(super) worked: BTreeSet<&'static str>,
    /// The functions that have returned data in any test case, which shows that the client can read their answers.
    understood: BTreeSet<String>,
}

/// The function of a call, but for a `verify`: its failure says more than that of other calls which must change nothing.
pub(super) fn name(op: &Op) -> &'static str {
    match op.value.get("call") {
        Some(Value::Str(call)) if call == maintenance::VERIFY => maintenance::VERIFY,
        _ => op.f,
    }
}

impl<'a> Caller<'a> {
    pub(super) fn new(plan: &Plan, live: &'a LiveCluster) -> Caller<'a> {
        Caller {
            live,
            key: Value::Null,
            is_on_map: plan.records_restarts(),
            padding: live.clients.factory.padding,
            process: 0,
            clients: 0,
            idle: [None, None],
            restarts: Restarts::new(&live.faults.cluster),
            restart_argument: restarts::argument(plan),
            events: Vec::new(),
            worked: BTreeSet::new(),
            understood: BTreeSet::new(),
        }
    }

    /// The next calls are those of another test case.
    pub(super) fn begin(&mut self, key: Value) {
        (self.key, self.idle) = (key, [None, None]);
        self.events.clear();
    }

    /// The history of this test case needs no restart for the process that runs now.
    pub(super) fn knows_the_process(&mut self) {
        self.restarts.is_due(false);
    }

    pub(super) fn events(&self) -> Vec<Event> {
        self.events.iter().cloned().map(Event::Op).collect()
    }

    /// The number of events up to an answer that is garbled. A check of this test case alone might blame the client for it.
    pub(super) fn first_garbled(&self) -> Option<usize> {
        let is_garbled = |it: &OpEvent| it.value.as_unreadable().is_some() && self.understood.contains(&it.f);
        self.events.iter().position(is_garbled).map(|at| at + 1)
    }

    pub(super) fn event_count(&self) -> usize {
        self.events.len()
    }

    /// Records a restart or a reopen.
    pub(super) fn restarted(&mut self, f: &str) -> anyhow::Result<()> {
        self.knows_the_process();
        self.disconnect();
        self.events_of(f).into_iter().try_for_each(|it| self.record(it))
    }

    /// The events that a crash adds to the history.
    pub(super) fn restart_events(&self) -> Vec<OpEvent> {
        self.events_of(RESTART)
    }

    fn events_of(&self, restart: &str) -> Vec<OpEvent> {
        match self.is_on_map {
            true => restarts::events(restart, Some(&self.key), &self.restart_argument).into(),
            false => Vec::new(),
        }
    }

    /// The next calls get new connections.
    pub(super) fn disconnect(&mut self) {
        self.idle = [None, None];
    }

    /// The events that it would have if it had crashed after so many. A call that they leave open has an unknown outcome.
    pub(super) fn events_until(&self, count: usize) -> Vec<OpEvent> {
        let mut events = self.events[..count].to_vec();
        let open = events.last().filter(|it| it.kind == EventType::Invoke).cloned();
        events.extend(open.map(|invoked| OpEvent {
            kind: EventType::Info,
            error: Some("the store crashed before it answered".to_owned()),
            ..invoked
        }));
        events
    }

    /// Records events that are not in the history, or are there for an earlier test case.
    pub(super) fn record_again(&mut self, events: &[OpEvent]) -> anyhow::Result<()> {
        events.iter().try_for_each(|event| {
            let key = event.key.as_ref().map(Value::to_string).unwrap_or_default();
            let object = key.split_once('/').map(|(_, object)| Value::from(object));
            let is_call = ![RESTART, REOPEN].contains(&event.f.as_str());
            self.record(OpEvent {
                key: Some(self.key_of(object.as_ref())),
                process: if is_call { self.process } else { event.process },
                ..event.clone()
            })
        })
    }

    /// Makes a call, and records its outcome as unknown for this reason. Returns the real one.
    pub(super) async fn call_without_promise(&mut self, op: &Op, why: &str) -> anyhow::Result<Outcome> {
        self.record(self.event(op, EventType::Invoke, &op.value))?;
        let (completion, _) = self.ask(op).await?;
        self.record(OpEvent {
            error: Some(why.to_owned()),
            ..self.event(op, EventType::Info, &op.value)
        })?;
        Ok(completion.outcome)
    }

    /// The call that checks the store's files, if a failure of it would mean something.
    pub(super) fn verify(&self) -> Option<Op> {
        self.worked
            .contains(maintenance::VERIFY)
            .then(|| keyless(MAINTAIN, argument(MAINTAIN, [maintenance::VERIFY.into()])))
    }

    pub(super) fn records(&self, op: &Op) -> bool {
        self.is_on_map || op.f != MAINTAIN
    }

    /// Makes a call and records nothing. Also returns the two events that a history would have.
    pub(super) async fn ask(&mut self, op: &Op) -> anyhow::Result<(Completion, [OpEvent; 2])> {
        let client = self.client(op).await?;
        let completion = self.perform(client, op).await;
        let events = [
            self.event(op, EventType::Invoke, &op.value),
            self.ending(op, &completion),
        ];
        Ok((completion, events))
    }

    pub(super) async fn call(&mut self, op: &Op) -> anyhow::Result<Completion> {
        let (client, live) = (self.client(op).await?, self.live);
        let (is_in_history, began) = (self.records(op), live.recorder.now());
        if is_in_history {
            self.record(self.event(op, EventType::Invoke, &op.value))?;
        }
        let completion = self.perform(client, op).await;
        if self.restarts.is_due(completion.outcome == Outcome::Ok) {
            self.restarted(RESTART)?;
        }
        if is_in_history {
            self.record(self.ending(op, &completion))?;
        } else {
            let (call, node) = (
                op.value.member("call").to_string(),
                &live.clients.factory.nodes[0].name,
            );
            maintenance::Made::new(&call, node, [began, live.recorder.now()], &completion)
                .append_to(&live.launcher.directory)?;
        }
        if completion.outcome == Outcome::Ok && completion.value.as_unreadable().is_none() {
            self.worked.insert(name(op));
        }
        Ok(completion)
    }

    /// A client that is ready for this call.
    async fn client(&mut self, op: &Op) -> anyhow::Result<Box<dyn Client>> {
        let (factory, idle) = (
            &self.live.clients.factory,
            self.idle[usize::from(op.f == MAINTAIN)].take(),
        );
        self.clients += u64::from(idle.is_none());
        let unpadded = || factory.unpadded(0, &format!("client-{}", self.clients), factory.options);
        let mut client = match (idle, self.padding) {
            (Some(client), _) => client,
            _ if op.f == MAINTAIN => maintenance::client(factory, 0, self.clients)?,
            (_, Some(padding)) => padding.around(unpadded()?),
            (_, None) => unpadded()?,
        };
        client.disable_failover();
        client.ready().await;
        Ok(client)
    }

    async fn perform(&mut self, mut client: Box<dyn Client>, op: &Op) -> Completion {
        let request = Request {
            f: op.f,
            key: op.key.as_ref(),
            value: &op.value,
        };
        let completion = match op.value.get("call") {
            Some(Value::Str(call)) => Completion {
                value: op.value.clone(),
                ..maintenance::perform(&mut *client, call).await
            },
            _ => client.perform(request).await,
        };
        self.idle[usize::from(op.f == MAINTAIN)] = (completion.outcome != Outcome::Info).then_some(client);
        completion
    }

    fn key_of(&self, object: Option<&Value>) -> Value {
        object.map_or_else(
            || self.key.clone(),
            |object| Value::Str(format!("{}/{object}", self.key)),
        )
    }

    fn event(&self, op: &Op, kind: EventType, value: &Value) -> OpEvent {
        OpEvent {
            key: Some(self.key_of(op.key.as_ref())),
            node: Some(self.live.clients.factory.nodes[0].name.clone()),
            ..OpEvent::new(self.process, kind, op.f, value.clone())
        }
    }

    fn ending(&self, op: &Op, completion: &Completion) -> OpEvent {
        OpEvent {
            error: completion.error.clone(),
            observed: completion.observed.clone(),
            ..self.event(op, completion.outcome.into(), &completion.value)
        }
    }

    fn record(&mut self, event: OpEvent) -> anyhow::Result<()> {
        if event.kind == EventType::Ok
            && (matches!(event.value, Value::Int(1..)) || !event.value.items().is_empty())
        {
            self.understood.insert(event.f.clone());
        }
        // The call may still take effect, so its process must not make another.
        self.process += u64::from(event.kind == EventType::Info);
        self.events
            .push(self.live.recorder.operation(event).context(CANNOT_RECORD)?);
        Ok(())
    }
}
