//! Tries the functions that no example has, by calling them as a workload does. A `release` needs the token of an `acquire`,
//! and only a script knows the arguments of a user's own function.

use std::collections::BTreeMap;

use partita_generator::{Client, Generator, Op, random};
use partita_history::{EventType, OpEvent, Outcome, object};
use partita_workloads::Workload;

use super::caller::{Attempt, Caller};

/// How many operations are drawn in search of a rare function.
const DRAWN_MAX: usize = 2000;
/// How often a function is called. It may be refused rightly, and another may be given out only after several calls of it.
const CALLS_MAX: u32 = 20;

/// Adds an attempt for each function of the workload that has none yet, if the workload calls it. Does nothing if the target
/// can't run the workload.
pub(super) async fn confirm(
    caller: &mut Caller<'_>,
    workload: &dyn Workload,
    tried: &mut Vec<Attempt>,
) -> anyhow::Result<()> {
    let (object, functions) = (workload.object(), workload.functions());
    let is_tried = |f: &&str| tried.iter().any(|it| it.object == object && it.f == *f);
    let wanted = Vec::from_iter(functions.iter().copied().filter(|f| !is_tried(f)));
    let is_possible = functions.iter().all(|f| caller.offered(object).contains(f));
    // A compaction discards the history of an existing cluster's own keys, too.
    let is_harmful = object == object::MVCC.name
        && functions.contains(&"compact")
        && caller.run.plan.placement.is_attached();
    if wanted.is_empty() || !is_possible || is_harmful {
        return Ok(());
    }
    let mut calls = Calls {
        object,
        wanted,
        ..Calls::default()
    };
    let mut generator = workload.generator();
    calls.follow(caller, &mut *generator).await?;
    if !calls.is_done() {
        calls.follow(caller, &mut *generator.finally()).await?;
    }
    tried.extend(calls.wanted.iter().filter_map(|f| calls.shown.remove(f)));
    caller.run.plan.check_generator()
}

/// The calls on one type of object so far.
#[derive(Default)]
struct Calls {
    object: &'static str,
    wanted: Vec<&'static str>,
    /// For each function: its first success, or else its last attempt.
    shown: BTreeMap<&'static str, Attempt>,
    counts: BTreeMap<&'static str, u32>,
    /// The client's number. As in a run, a new one takes over after an unknown outcome.
    process: u64,
    events: u64,
}

impl Calls {
    fn has_succeeded(&self, f: &str) -> bool {
        self.shown.get(f).is_some_and(|it| it.expected.is_none())
    }

    fn is_done(&self) -> bool {
        self.wanted.iter().all(|f| self.has_succeeded(f))
    }

    async fn follow(&mut self, caller: &mut Caller<'_>, generator: &mut dyn Generator) -> anyhow::Result<()> {
        let (mut rng, homes) = (
            random(caller.run.plan.seed, "operations"),
            caller.run.plan.homes(),
        );
        let mut kept = None;
        for _ in 0..DRAWN_MAX {
            let (process, node) = (self.process, homes[self.process as usize % homes.len()]);
            let Some(op) = generator.next(Client { process, seat: 0 }, &mut rng) else {
                break;
            };
            let count = self.counts.entry(op.f).or_default();
            if op.f == object::CRASH || *count >= CALLS_MAX {
                continue;
            }
            *count += 1;
            let mut client = kept.take().map_or_else(|| caller.client(self.object, node), Ok)?;
            let attempt = caller
                .perform(&mut *client, (self.object, node), &op, Some(""))
                .await?;
            self.tell(generator, &op, &attempt);
            if attempt.completion.outcome == Outcome::Info {
                // It may have taken a whole timeout, and without faults the next call would fare no better.
                self.counts.insert(op.f, CALLS_MAX);
                self.process += 1;
            } else {
                kept = Some(client);
            }
            if !self.has_succeeded(op.f) {
                self.shown.insert(op.f, attempt);
            }
            if self.is_done() {
                break;
            }
        }
        Ok(())
    }

    fn tell(&mut self, generator: &mut dyn Generator, op: &Op, Attempt { completion, .. }: &Attempt) {
        let invoked = OpEvent {
            index: self.events,
            time: self.events,
            key: op.key.clone(),
            ..OpEvent::new(self.process, EventType::Invoke, op.f, op.value.clone())
        };
        generator.update(&invoked);
        generator.update(&OpEvent {
            index: self.events + 1,
            time: self.events + 1,
            kind: completion.outcome.into(),
            value: completion.value.clone(),
            observed: completion.observed.clone(),
            error: completion.error.clone(),
            ..invoked
        });
        self.events += 2;
    }
}
