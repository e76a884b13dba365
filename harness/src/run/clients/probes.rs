//! Asks each node for small writes of Partita's own, so that the check of liveness does not depend on where the workload's clients are.
//! [`ProbeKeys`] leads them through all shards. It also reads the keys on which the workload fails.

use std::sync::Mutex;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use partita_history::{Outcome, Value};
use partita_stored_run::node_record::{Event, ProbeOutcome};
use partita_targets::{Client, ClientOptions, Request};
use tokio::time::MissedTickBehavior;

use super::failing_keys::{FailingKeys, PROBED_MAX};
use super::operation_dispatch::Operations;
use super::probe_keys::ProbeKeys;
use super::reactions::{Allowed, Asker};
use super::{ClientFactory, Clients, prefixed};
use crate::plan::Plan;
use crate::run::lock;
use crate::run::observe::recorder::Recorder;

/// How many probes begin at each node within the promised time.
const PROBES_IN_LIMIT: u32 = 8;
const PERIOD_MIN: Duration = Duration::from_millis(10);
const ERROR_MAX: usize = 200;

struct Prober<'a> {
    factory: &'a ClientFactory,
    operations: &'a Operations,
    recorder: &'a Recorder,
    f: &'static str,
    keys: Mutex<ProbeKeys>,
    /// `None` if its clients can't read the workload's objects.
    failing_keys: Option<&'a Mutex<FailingKeys>>,
    options: ClientOptions,
}

/// A probe is recorded when this is dropped, since one that still waits at the end of the load is evidence too.
struct Pending<'a> {
    recorder: &'a Recorder,
    node: &'a str,
    key: Value,
    is_read: bool,
    began: u64,
    outcome: ProbeOutcome,
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        let (began, outcome) = (self.began, self.outcome.clone());
        let key = self.key.clone();
        let event = match self.is_read {
            true => Event::ReadProbe { key, began, outcome },
            false => Event::Probe {
                key: Some(key),
                began,
                outcome,
            },
        };
        self.recorder.node(self.node, event);
    }
}

/// Probes until it is dropped. Returns at once if the plan has no probes.
///
/// # Errors
/// When a client can't be created.
pub(crate) async fn run(
    plan: &Plan,
    clients: &Clients,
    recorder: &Recorder,
    groups: usize,
) -> anyhow::Result<()> {
    let factory = &clients.factory;
    let Some(((object, f), limit)) = plan.probe_call().zip(plan.promised_outage_ms()) else {
        return Ok(());
    };
    let options = ClientOptions {
        object,
        timeout: Duration::from_millis(limit),
        ..factory.options
    };
    let can_read = object == plan.workload.object() && plan.workload.functions().contains(&"read");
    let prober = Prober {
        factory,
        operations: &clients.operations,
        recorder,
        f,
        keys: Mutex::new(ProbeKeys::new(groups, plan.spreads_keys(), can_read)),
        failing_keys: can_read.then_some(&clients.operations.failing_keys),
        options,
    };
    try_join_all((0..factory.homes.len()).map(|home| prober.keep_asking(home)))
        .await
        .map(drop)
}

impl Prober<'_> {
    /// Probes overlap: a slow node gets all of the promised time, and a request that was lost does not hold up the next.
    async fn keep_asking(&self, home: usize) -> anyhow::Result<()> {
        let mut ticks = tokio::time::interval(PERIOD_MIN.max(self.options.timeout / PROBES_IN_LIMIT));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut idle, mut pending, mut number) = (Vec::new(), FuturesUnordered::new(), home);
        let most = PROBES_IN_LIMIT as usize * (lock(&self.keys).most() + PROBED_MAX);
        // A probe is a write like any other, and would spoil a reaction of the load.
        let asker = Asker {
            home: &self.factory.nodes[self.factory.homes[home]].name,
            served_by: None,
            is_writer: false,
        };
        loop {
            tokio::select! {
                biased;
                Some(reusable) = pending.next() => idle.extend(reusable),
                _ = ticks.tick(), if pending.len() <= most => {
                    if self.operations.allowed(asker) != Allowed::Anything {
                        continue;
                    }
                    let failing = self.failing_keys.map_or(Vec::new(), |it| lock(it).probed());
                    let own = lock(&self.keys).due();
                    for (key, is_read) in own.into_iter().chain(failing.into_iter().map(|it| (it, true))) {
                        number += self.factory.homes.len();
                        let new = || self.factory.unpadded(home, &format!("probe-{number}"), self.options);
                        pending.push(self.ask(idle.pop().map_or_else(new, Ok)?, home, number, key, is_read));
                    }
                }
            }
        }
    }

    /// Reads or writes a key. Returns the client, unless its request may still be under way.
    async fn ask(
        &self,
        mut client: Box<dyn Client>,
        home: usize,
        number: usize,
        key: Value,
        is_read: bool,
    ) -> Option<Box<dyn Client>> {
        client.disable_failover();
        client.ready().await;
        let mut probe = Pending {
            recorder: self.recorder,
            node: &self.factory.nodes[self.factory.homes[home]].name,
            key: key.clone(),
            is_read,
            began: self.recorder.now(),
            outcome: ProbeOutcome::Info {
                error: "the load has ended".into(),
            },
        };
        let (f, value) = match is_read {
            true => ("read", Value::Null),
            false => (self.f, Value::Int(number as i64)),
        };
        let key = prefixed(&self.factory.prefix, &key);
        let done = client
            .perform(Request {
                f,
                key: Some(&key),
                value: &value,
            })
            .await;
        if done.outcome == Outcome::Ok {
            lock(&self.keys).served(&probe.key, is_read);
            self.failing_keys
                .iter()
                .filter(|_| is_read)
                .for_each(|it| lock(it).release(&probe.key));
        }
        let error = format!(
            "{:.ERROR_MAX$}",
            partita_secrets::hide(&done.error.unwrap_or_default())
        );
        probe.outcome = match done.outcome {
            Outcome::Ok => ProbeOutcome::Ok {},
            Outcome::Fail => ProbeOutcome::Fail { error },
            Outcome::Info => ProbeOutcome::Info { error },
        };
        (done.outcome != Outcome::Info).then_some(client)
    }
}
