//! Waits for the work that is still in flight before the final reads, and finds out whether it is late or stuck.
//!
//! No wait proves that work would never have come. So a violation needs two things: a standstill that outlasts the timers by which
//! queues mend themselves, and a restart that ends it too promptly for chance.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::OptionFuture;
use partita_stored_run::evidence::{Restart, Settling};
use tokio::time::{Instant, sleep};

use crate::plan::Plan;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::cluster::supervision;

/// How often to look at first, and after a long standstill. A look may start a command.
const LOOK_EVERY: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(10));
/// Work that keeps moving gets this many times the patience in all. A response with a timestamp never stands still.
const MOVING_FACTOR: u32 = 2;
/// A restart has freed the work if that never again stands still for this part of the patience, or for twice the limit.
const PROMPT_PART: u32 = 4;
/// The patience while smaller plans are tried. The one that is delivered has been run with all of it.
const IMPATIENT: Duration = Duration::from_secs(7);

/// For how long work may stand still before a restart.
///
/// A queue takes back a job from a worker that a fault has hit only when a lease or a timeout ends. RQ mostly needs up to two and a
/// half minutes for that, and sometimes sixteen. Without a fault there is no such job. Timers are round numbers, so the factors are
/// not: one that ends just after the restart would look like its effect.
pub(super) fn patience(plan: &Plan, had_faults: bool) -> Duration {
    if plan.has_short_waits {
        return IMPATIENT;
    }
    let for_timers = if had_faults { 63 } else { 0 };
    let tenths = plan.clock().idle_tenths().max(for_timers);
    plan.target.facts().recovery_limit.saturating_mul(tenths) / 10
}

/// How much real time the waiting can take at most, if the plan has any.
pub(crate) fn longest(plan: &Plan) -> Duration {
    let facts = plan.target.facts();
    let may_wait = facts.works_in_background || facts.stages.is_some_and(|it| it.settle(&[], None).is_some());
    // Before a restart, promptly after it, and later.
    patience(plan, true).saturating_mul(3 * (MOVING_FACTOR + 1) * u32::from(may_wait))
}

/// The pause before the next look, after a standstill of this length.
pub(super) fn pause(standstill: Duration) -> Duration {
    (standstill / 20).clamp(LOOK_EVERY.0, LOOK_EVERY.1)
}

/// Waits until the work in flight is done; `None` if the target can't tell. Once `is_hurried`, work may stand still only for the
/// recovery limit: even after Ctrl-C, the final reads should not miss what is merely in flight.
pub(super) async fn settle(
    run: &RunContext<'_>,
    live: &LiveCluster,
    has_recovered: bool,
    is_hurried: impl Fn() -> bool,
) -> anyhow::Result<Option<Settling>> {
    let (launcher, cluster) = (&live.launcher, &live.faults.cluster);
    let facts = launcher.target.facts();
    let look = || facts.stages?.settle(&launcher.nodes, cluster.control_source());
    if look().is_none() {
        return Ok(None);
    }
    if !has_recovered {
        return Ok(Some(Settling::NotAwaited));
    }
    run.progress.phase("settling");
    let _lap = run.times.lap("settling");
    // A restart is a `stop`, which the definition may exclude.
    let may_restart = |node| run.deployment.sees_processes() && !run.plan.is_unpromised_at("stop", node);
    let is_own = |&node: &usize| may_restart(node) && facts.role(node).is_restarted_when_stuck;
    let programs = Vec::from_iter((0..cluster.len()).filter(is_own));
    let names = Vec::from_iter(programs.iter().map(|&node| cluster.name(node).to_owned()));
    let waiter = Waiter {
        look: || async { OptionFuture::from(look()).await.unwrap_or(Ok(())) },
        is_hurried,
        limit: facts.recovery_limit,
        patience: patience(run.plan, live.recorder.counts().faults_took > 0),
        has_short_waits: run.plan.has_short_waits,
    };
    let restart = async {
        let line = format!("the work stands still: restarting {}", names.join(", "));
        run.progress.line(&line);
        supervision::restart_gracefully(cluster, &programs).await?;
        // If one stays down, so does the work.
        let _ = live.status.ready(facts.start_limit, || None).await;
        Ok(())
    };
    waiter.find_out(&names, restart).await.map(Some)
}

struct Waiter<L, H> {
    /// The error says what is not done yet.
    look: L,
    is_hurried: H,
    limit: Duration,
    patience: Duration,
    has_short_waits: bool,
}

/// How a wait ended that did not see the work done.
struct Unsettled {
    last: String,
    standstill: Duration,
}

impl<L: Fn() -> F, F: Future<Output = Result<(), String>>, H: Fn() -> bool> Waiter<L, H> {
    async fn find_out(
        &self,
        nodes: &[String],
        restart: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<Settling> {
        let began = Instant::now();
        let pending = |last, restart| Settling::Pending {
            waited: began.elapsed(),
            last,
            restart,
        };
        let Err(Unsettled { last, standstill }) = self.wait(self.patience).await else {
            return Ok(match began.elapsed() {
                took if took > self.limit => Settling::Late(took),
                took => Settling::InTime(took),
            });
        };
        if standstill < self.patience || nodes.is_empty() || (self.is_hurried)() {
            return Ok(pending(last, None));
        }
        restart.await?;
        let restarted = Instant::now();
        let prompt = match self.has_short_waits {
            true => self.patience,
            false => (self.patience / PROMPT_PART).min(self.limit.saturating_mul(2)),
        };
        let restart = Restart {
            nodes: nodes.to_vec(),
            standstill,
            last,
        };
        let is_prompt = self.wait(prompt).await.is_ok();
        if !is_prompt && let Err(still) = self.wait(self.patience - prompt).await {
            return Ok(pending(still.last, Some(restart)));
        }
        Ok(Settling::Restarted {
            restart,
            took: restarted.elapsed(),
            is_prompt,
        })
    }

    /// Waits while anything moves, and through a standstill of this length.
    async fn wait(&self, standstill: Duration) -> Result<(), Unsettled> {
        let (began, mut moved) = (Instant::now(), Instant::now());
        let (mut seen, mut last) = (BTreeSet::new(), "waiting for an answer".to_owned());
        loop {
            match tokio::time::timeout(self.limit, (self.look)()).await {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(why)) => {
                    // A backlog that is being worked off gives a new answer each time. One that goes in circles does not.
                    if seen.insert(why.clone()) {
                        moved = Instant::now();
                    }
                    last = why;
                }
                Err(_) => {}
            }
            let (standstill, in_all) = match (self.is_hurried)() {
                true => (standstill.min(self.limit), self.limit),
                false => (standstill, self.patience),
            };
            // A standstill that has begun in time is waited out.
            if moved.elapsed() >= standstill || moved - began >= in_all.saturating_mul(MOVING_FACTOR) {
                let standstill = moved.elapsed();
                return Err(Unsettled { last, standstill });
            }
            sleep(pause(moved.elapsed()).min(standstill.saturating_sub(moved.elapsed()))).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// What becomes of a backlog that is a function of the seconds since the start, and since a restart.
    async fn outcome(backlog: fn(u64, Option<u64>) -> u64, nodes: &[&str], is_hurried: bool) -> String {
        let (began, restarted) = (Instant::now(), Cell::new(None::<Instant>));
        let waiter = Waiter {
            look: || async {
                match backlog(
                    began.elapsed().as_secs(),
                    restarted.get().map(|it| it.elapsed().as_secs()),
                ) {
                    0 => Ok(()),
                    left => Err(left.to_string()),
                }
            },
            is_hurried: || is_hurried,
            limit: Duration::from_secs(30),
            patience: Duration::from_secs(180),
            has_short_waits: false,
        };
        let restart = async {
            restarted.set(Some(Instant::now()));
            Ok(())
        };
        let nodes = Vec::from_iter(nodes.iter().map(|&it| it.to_owned()));
        let kind = match waiter.find_out(&nodes, restart).await.unwrap() {
            Settling::InTime(_) => "in time",
            Settling::Late(_) => "late",
            Settling::Restarted { is_prompt: true, .. } => "stuck",
            Settling::Restarted { .. } => "late or stuck",
            Settling::Pending { restart: None, .. } => "pending",
            Settling::Pending { .. } => "pending after a restart",
            other => panic!("{other:?}"),
        };
        format!("{kind}, {} min", began.elapsed().as_secs() / 60)
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_long_standstill_that_a_restart_ends_promptly_is_stuck() {
        let of = |backlog| outcome(backlog, &["worker"], false);
        assert_eq!(of(|now, _| 5u64.saturating_sub(now)).await, "in time, 0 min");
        // A restart would have freed this too, but its own timer comes first.
        assert_eq!(
            of(|now, restart| u64::from(now < 145 && restart.is_none())).await,
            "late, 2 min"
        );
        assert_eq!(of(|now, _| 3u64.saturating_sub(now / 110)).await, "late, 5 min");
        assert_eq!(
            of(|_, restart| u64::from(restart < Some(10))).await,
            "stuck, 3 min"
        );
        let long_backlog = |_, restart: Option<u64>| 100u64.saturating_sub(restart.unwrap_or(0));
        assert_eq!(of(long_backlog).await, "stuck, 4 min");
        assert_eq!(of(|now, _| u64::from(now < 300)).await, "late or stuck, 5 min");
        assert_eq!(of(|now, _| 1 + now % 2).await, "pending after a restart, 6 min");
        assert_eq!(of(|now, _| 1 + now).await, "pending, 6 min");
        let stuck = |_, restart: Option<u64>| u64::from(restart.is_none());
        assert_eq!(outcome(stuck, &[], false).await, "pending, 3 min");
        assert_eq!(outcome(stuck, &["worker"], true).await, "pending, 0 min");
    }
}
