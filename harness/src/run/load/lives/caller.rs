//! The one client of a life: it makes calls, and records them and the restarts between them.

use std::collections::BTreeSet;

use anyhow::Context;
use partita_generator::Op;
use partita_history::ordered_map::{MAINTAIN, RESTART};
use partita_history::{Event, EventType, OpEvent, Outcome, Value};
use partita_targets::{Client, Completion, Request};

use crate::plan::Plan;
use crate::run::clients::restarts::{self, Restarts};
use crate::run::clients::{CANNOT_RECORD, maintenance};
use crate::run::cluster::startup::LiveCluster;

pub(super) struct Caller<'a> {
    live: &'a LiveCluster,
    /// It names the life.
    key: Value,
    process: u64,
    /// How many clients were made.
    clients: u64,
    /// The client for the map, and that for the calls that must change nothing. A restart has closed their connections.
    idle: [Option<Box<dyn Client>>; 2],
    restarts: Restarts,
    restart_argument: Value,
    /// Those of this life.
    events: Vec<OpEvent>,
    /// The functions that have succeeded in any life.
    pub(super) worked: BTreeSet<&'static str>,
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
            process: 0,
            clients: 0,
            idle: [None, None],
            restarts: Restarts::new(&live.faults.cluster),
            restart_argument: restarts::argument(plan),
            events: Vec::new(),
            worked: BTreeSet::new(),
        }
    }

    /// The next calls are those of another life.
    pub(super) fn begin(&mut self, key: Value) {
        (self.key, self.idle) = (key, [None, None]);
        self.events.clear();
    }

    /// The history of this life needs no restart for the process that runs now.
    pub(super) fn knows_the_process(&mut self) {
        self.restarts.is_due(false);
    }

    pub(super) fn events(&self) -> Vec<Event> {
        self.events.iter().cloned().map(Event::Op).collect()
    }

    pub(super) fn event_count(&self) -> usize {
        self.events.len()
    }

    /// Records a restart or a reopen.
    pub(super) fn restarted(&mut self, f: &str) -> anyhow::Result<()> {
        self.knows_the_process();
        self.idle = [None, None];
        restarts::events(f, Some(&self.key), &self.restart_argument)
            .into_iter()
            .try_for_each(|it| self.record(it))
    }

    pub(super) async fn call(&mut self, op: &Op) -> anyhow::Result<Completion> {
        let (factory, slot) = (&self.live.clients.factory, usize::from(op.f == MAINTAIN));
        let mut client = match self.idle[slot].take() {
            Some(client) => client,
            None => {
                self.clients += 1;
                match op.f {
                    MAINTAIN => maintenance::client(factory, 0, self.clients)?,
                    _ => factory.create(0, self.clients)?,
                }
            }
        };
        client.disable_failover();
        client.ready().await;
        let (key, node, process) = (self.key.clone(), &factory.nodes[0].name, self.process);
        let event = |kind, value: &Value| OpEvent {
            key: Some(key.clone()),
            node: Some(node.clone()),
            ..OpEvent::new(process, kind, op.f, value.clone())
        };
        self.record(event(EventType::Invoke, &op.value))?;
        let request = Request {
            f: op.f,
            key: Some(&key),
            value: &op.value,
        };
        let completion = match op.value.get("call") {
            Some(Value::Str(call)) => Completion {
                value: op.value.clone(),
                ..maintenance::perform(&mut *client, call).await
            },
            _ => client.perform(request).await,
        };
        if self.restarts.is_due(completion.outcome == Outcome::Ok) {
            self.restarted(RESTART)?;
        }
        self.record(OpEvent {
            error: completion.error.clone(),
            ..event(completion.outcome.into(), &completion.value)
        })?;
        match completion.outcome {
            // The call may still take effect, so its process must not make another.
            Outcome::Info => self.process += 1,
            _ => self.idle[slot] = Some(client),
        }
        if completion.outcome == Outcome::Ok && completion.value.as_unreadable().is_none() {
            self.worked.insert(name(op));
        }
        Ok(completion)
    }

    fn record(&mut self, event: OpEvent) -> anyhow::Result<()> {
        self.events
            .push(self.live.recorder.operation(event).context(CANNOT_RECORD)?);
        Ok(())
    }
}
