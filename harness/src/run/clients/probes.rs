//! Asks each node for small writes of Partita's own, so that the check of liveness does not depend on where the workload's clients are.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use partita_history::{Outcome, Value};
use partita_targets::{Client, ClientOptions, Request};
use tokio::time::MissedTickBehavior;

use super::{ClientFactory, prefixed};
use crate::plan::Plan;
use crate::run::observe::recorder::Recorder;
use partita_reports::node_record::{Event, ProbeOutcome};

/// It has the form of a workload's keys, which stay far below this number. That fits into 32 bits.
const KEY: &str = "r2100000000";
/// So many probes begin at each node within the promised time.
const PROBES_IN_LIMIT: u32 = 8;
const PERIOD_MIN: Duration = Duration::from_millis(10);
const ERROR_MAX: usize = 200;

struct Prober<'a> {
    factory: &'a ClientFactory,
    recorder: &'a Recorder,
    f: &'static str,
    options: ClientOptions,
}

/// A probe is recorded when this is dropped, since one that still waits at the end of the load is evidence too.
struct Pending<'a> {
    recorder: &'a Recorder,
    node: &'a str,
    began: u64,
    outcome: ProbeOutcome,
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.recorder.node(
            self.node,
            Event::Probe {
                began: self.began,
                outcome: self.outcome.clone(),
            },
        );
    }
}

/// Probes until it is dropped. Returns at once if the plan has no probes.
///
/// # Errors
/// When a client can't be created.
pub(crate) async fn run(plan: &Plan, factory: &ClientFactory, recorder: &Recorder) -> anyhow::Result<()> {
    let Some(((object, f), limit)) = plan.probe_call().zip(plan.promised_outage_ms()) else {
        return Ok(());
    };
    let options = ClientOptions {
        object,
        timeout: Duration::from_millis(limit),
        ..factory.options
    };
    let prober = Prober {
        factory,
        recorder,
        f,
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
        loop {
            tokio::select! {
                biased;
                Some(reusable) = pending.next() => idle.extend(reusable),
                _ = ticks.tick(), if pending.len() <= PROBES_IN_LIMIT as usize => {
                    number += self.factory.homes.len();
                    let new = || self.factory.unpadded(home, &format!("probe-{number}"), self.options);
                    pending.push(self.ask(idle.pop().map_or_else(new, Ok)?, home, number));
                }
            }
        }
    }

    /// Returns the client, unless its write may still take effect.
    async fn ask(&self, mut client: Box<dyn Client>, home: usize, number: usize) -> Option<Box<dyn Client>> {
        client.disable_failover();
        client.ready().await;
        let mut probe = Pending {
            recorder: self.recorder,
            node: &self.factory.nodes[self.factory.homes[home]].name,
            began: self.recorder.now(),
            outcome: ProbeOutcome::Info {
                error: "the load has ended".into(),
            },
        };
        let (key, value) = (Value::from(KEY), Value::Int(number as i64));
        let key = prefixed(&self.factory.prefix, &key);
        let done = client
            .perform(Request {
                f: self.f,
                key: Some(&key),
                value: &value,
            })
            .await;
        let error = format!("{:.ERROR_MAX$}", done.error.unwrap_or_default());
        probe.outcome = match done.outcome {
            Outcome::Ok => ProbeOutcome::Ok {},
            Outcome::Fail => ProbeOutcome::Fail { error },
            Outcome::Info => ProbeOutcome::Info { error },
        };
        (done.outcome != Outcome::Info).then_some(client)
    }
}
