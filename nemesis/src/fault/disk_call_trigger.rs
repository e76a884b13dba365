//! Failpoints without a special build: a fault waits until one of its victims makes a certain call to its disk, and is
//! injected while the disk holds that call.

use std::pin::pin;
use std::time::Duration;

use partita_generator::faults::PlannedFault;
use partita_generator::possible_fault::FaultRole;
use partita_generator::random;
use partita_generator::settings::{Settings, Value};
use partita_history::{FaultOutcome, counted, printable};
use tokio::time::{Instant, sleep, timeout};

use super::armed_disks::Armed;
use super::injection_context::{Hit, Injection};
use super::{BoxFuture, Context, Fault, Healed, Injected};
use crate::cluster::Cluster;
use crate::crash_points::candidates::{Unsynced, Wait, is_common};
use crate::crash_points::{RESTART, Visit};
use crate::disk::ChosenCall;
use crate::failpoint::{Failpoint, Place, SYNTAX};
use crate::fault_evidence::FaultEvidence;

/// How long the call is held before the fault. The node's other threads go on, as they do at a slow disk, and may tell
/// clients of what is not yet written.
const HEAD_START: Duration = Duration::from_millis(30);
/// How long it is held at most once the fault has begun. Some faults need the node to go on: a thread stops only after its call.
const HOLD_MAX: Duration = Duration::from_millis(250);
/// How long the call may come after its *cause* is over. That is the fault, such as `snapshot`, that we inject to make the call come.
const WAIT_AFTER_CAUSE: Duration = Duration::from_millis(300);
/// A search crashes so many restarts in a row at most. Then clients get to see what is left.
const RESTARTS_MAX: usize = 4;
/// How long a restart lasts once the node answers: for a single node, and in a cluster, which may have to elect.
const SETTLE_ALONE: Duration = Duration::from_millis(150);
const SETTLE: Duration = Duration::from_millis(700);

fn wait(cluster: &Cluster, usual: Duration) -> tokio::time::Sleep {
    sleep(usual.min(cluster.tempo().longest_wait))
}

/// Checks the value of the setting for a fault.
pub(super) fn check(fault: &dyn Fault, value: &Value) -> Result<(), String> {
    if !fault.facts().takes_failpoints {
        return Err(format!("fault `{}` can't wait for a failpoint", fault.name()));
    }
    let Value::Text(text) = value else {
        return Err(SYNTAX.into());
    };
    let failpoint: Failpoint = text.parse()?;
    if !failpoint.then.is_empty() && fault.facts().crash_rank == 0 {
        return Err(format!(
            "`then` needs a fault that crashes nodes, such as `kill`, and `{}` is none",
            fault.name()
        ));
    }
    if fails_a_call(fault) && matches!(failpoint.place, Place::Call(ChosenCall { is_after: true, .. })) {
        return Err("a call can fail only before it has taken effect: write `before`".into());
    }
    let causes = || super::all().filter(|fault| fault.facts().rewrites_files && !fault.facts().lasts);
    match failpoint.cause {
        Some(cause) if causes().all(|fault| fault.name() != cause) => {
            let names: Vec<&str> = causes().map(|fault| fault.name()).collect();
            let (cause, names) = (printable(&cause), names.join(", "));
            Err(format!("`during {cause}`: the fault must be one of: {names}"))
        }
        _ => Ok(()),
    }
}

fn fails_a_call(fault: &dyn Fault) -> bool {
    fault
        .facts()
        .roles
        .is_some_and(|roles| roles.contains(&FaultRole::FailedCall))
}

fn unsynced(fault: &dyn Fault) -> Unsynced {
    match fault.facts() {
        _ if fails_a_call(fault) => Unsynced::Failed,
        facts if facts.needs_strict_disks => Unsynced::PartlyLost,
        facts if facts.needs_disks => Unsynced::Lost,
        _ => Unsynced::Kept,
    }
}

/// A fault that hits this node now, as part of the one with this id.
pub(super) fn now(fault: &str, node: &str, id: u64, seed: u64) -> PlannedFault {
    PlannedFault {
        id,
        at_ms: 0,
        for_ms: 0,
        fault: fault.to_owned(),
        shape: node.to_owned(),
        required: false,
        when: None,
        seed,
        settings: Settings::default(),
    }
}

/// Waits for the call, and injects the fault while it is held. Also says which call that was.
pub(super) async fn strike(
    failpoint: Failpoint,
    mut hit: Hit<'_>,
    inject: for<'a> fn(Hit<'a>) -> BoxFuture<'a, Injection>,
) -> Result<(Injected, String), String> {
    let (context, cluster, name, id, seed) = (hit.context, hit.cluster, hit.name, hit.id, hit.seed);
    let nodes = match hit.victims.is_empty() {
        true => (0..cluster.len()).collect(),
        false => hit.victims.clone(),
    };
    let is_unfit = |&&node: &&usize| cluster.node(node).disk_support() < Some(failpoint.needs_disk());
    if let Some(&node) = nodes.iter().find(is_unfit) {
        return Err(format!(
            "the disk of {} can't hold such a call",
            cluster.name(node)
        ));
    }
    let armed = match &failpoint.place {
        Place::Call(chosen) => Armed::at_call(cluster, id, &nodes, chosen),
        place => {
            let wait = Wait {
                fault: name,
                unsynced: context.find(name).map_or(Unsynced::Kept, unsynced),
                activity: failpoint.cause().unwrap_or(cluster.tempo().activity),
                may_repeat: *place == Place::AnyCrashPoint,
                follows_rare_crash: false,
                within: failpoint.within,
            };
            Armed::at_crash_points(
                cluster,
                id,
                &nodes,
                wait,
                &mut random(seed, &format!("crash {id}")),
            )
        }
    };
    let cause = failpoint
        .cause()
        .map(|cause| now(cause, cluster.name(nodes[0]), id, seed));
    // Ends when the call is no longer expected, and says why. A cause has nothing to heal, so it can be dropped.
    let mut patience = pin!(timeout(failpoint.within, async {
        let Some((planned, fault)) = cause.as_ref().and_then(|it| Some((it, context.find(&it.fault)?)))
        else {
            return std::future::pending().await;
        };
        let caused = fault.inject(context, planned).await;
        if caused.outcome == FaultOutcome::Skipped {
            return format!("`{}` was skipped: {}", planned.fault, caused.evidence);
        }
        sleep(WAIT_AFTER_CAUSE).await;
        format!("`{}` was over", planned.fault)
    }));
    let why = tokio::select! {
        () = armed.until_held() => None,
        why = &mut patience => Some(why.unwrap_or_else(|_| format!("{} s passed", failpoint.within.as_secs_f64()))),
    };
    // The call may have come, and still be under way.
    if let Some(why) = why
        && (!armed.is_reached() || timeout(failpoint.within, armed.until_held()).await.is_err())
    {
        let (text, calls) = (
            failpoint.to_string(),
            counted(armed.most_calls() as u64, "such call"),
        );
        return Err(format!(
            "it waited for `{}`: {why}, after {calls}",
            printable(&text)
        ));
    }
    wait(cluster, HEAD_START).await;
    hit.update_roles().await;
    let (held, struck) = (armed.held(), Instant::now().into_std());
    let during = failpoint.cause().map(|cause| format!(", during `{cause}`"));
    let moment = armed.describe(&held) + &during.unwrap_or_default();
    cluster.imposed.lock().insert(id, struck.into());
    let mut injecting = inject(hit);
    let early = timeout(HOLD_MAX, &mut injecting).await;
    let armed_at = armed.since;
    drop(armed);
    let mut injected = match early {
        Ok(injected) => injected,
        Err(_) => injecting.await,
    }?;
    for call in &held {
        call.count_visit(cluster, name);
        let Some(named) = call.named() else { continue };
        let from = armed_at + call.reached.delay;
        cluster.crash_points().visits.entry(id).or_insert(Visit {
            from,
            waited: struck.saturating_duration_since(from),
            failpoint: Failpoint {
                place: Place::Call(named),
                ..failpoint.clone()
            },
        });
    }
    if let Some(fault) = context
        .find(name)
        .filter(|it| it.facts().crash_rank > 0 && failpoint.follows_restart())
        && let Some(undo) = injected.undo.take()
    {
        let mut points = held.iter().filter_map(|it| it.reached.point.as_ref());
        let restart = Restart {
            is_after_rare_crash: !points.any(|it| is_common(&cluster.crash_points().all, it)),
            failpoint,
            fault,
            nodes,
            id,
            seed,
        };
        injected.undo = Some(Box::new(|context| {
            Box::pin(async move { restart.follow(&context, undo(context.clone())).await })
        }));
    }
    Ok((injected, moment))
}

/// The restart after a crash at a failpoint.
struct Restart {
    is_after_rare_crash: bool,
    failpoint: Failpoint,
    fault: &'static dyn Fault,
    nodes: Vec<usize>,
    id: u64,
    seed: u64,
}

impl Restart {
    /// Heals the crash, and crashes the nodes again wherever the failpoint has their disks hold a call.
    async fn follow<'a>(&self, context: &'a Context, mut healing: BoxFuture<'a, Healed>) -> Healed {
        let (cluster, name) = (&*context.cluster, self.fault.name());
        let mut evidence = FaultEvidence::default();
        for round in 0.. {
            let armed = self.arm(context, round);
            let is_named = round < self.failpoint.then.len();
            let settled = async {
                let healed = healing.await;
                wait(
                    cluster,
                    if cluster.len() > 1 || is_named {
                        SETTLE
                    } else {
                        SETTLE_ALONE
                    },
                )
                .await;
                healed
            };
            tokio::select! {
                () = armed.until_held() => wait(cluster, HEAD_START).await,
                healed = settled => {
                    evidence.check(healed.outcome == FaultOutcome::Confirmed, healed.evidence);
                    if is_named {
                        evidence.note("the call after `then` did not come");
                    }
                    break;
                }
            }
            let (held, mut crashes) = (armed.held(), Vec::new());
            evidence.note(format!(
                "it crashed again in the restart, {}",
                armed.describe(&held)
            ));
            for call in &held {
                let again = now(
                    name,
                    cluster.name(call.node),
                    self.id,
                    self.seed.wrapping_add(1 + round as u64),
                );
                let crash = self.fault.inject(context, &again).await;
                evidence.note(crash.evidence.clone());
                if crash.outcome != FaultOutcome::Skipped
                    && call.count_visit(cluster, name)
                    && let Some(visit) = cluster
                        .crash_points()
                        .visits
                        .get_mut(&self.id)
                        .filter(|_| crashes.is_empty())
                {
                    visit.failpoint.then.push(call.reached.chosen.clone());
                }
                crashes.push(crash.heal(context));
            }
            healing = Box::pin(async {
                let healed = futures_util::future::join_all(crashes)
                    .await
                    .into_iter()
                    .flatten();
                FaultEvidence::from_iter(
                    healed.map(|it| FaultEvidence::new(it.outcome == FaultOutcome::Confirmed, it.evidence)),
                )
                .into()
            });
        }
        evidence.into()
    }

    fn arm<'a>(&self, context: &'a Context, round: usize) -> Armed<'a> {
        let (cluster, id) = (&*context.cluster, self.id);
        if let Some(chosen) = self.failpoint.then.get(round) {
            return Armed::at_call(cluster, id, &self.nodes, chosen);
        }
        if !self.failpoint.searches() || round == RESTARTS_MAX {
            return Armed::watching(cluster, id, &self.nodes, RESTART);
        }
        let rng = &mut random(self.seed, &format!("restart {round} after crash {id}"));
        let wait = Wait {
            fault: self.fault.name(),
            unsynced: unsynced(self.fault),
            activity: RESTART,
            // The first restart may find other work after each crash, so its points are worth repeating. A restart after a crashed
            // restart mostly does the same again.
            may_repeat: self.failpoint.place == Place::AnyCrashPoint && round == 0,
            follows_rare_crash: self.is_after_rare_crash,
            within: self.failpoint.within,
        };
        Armed::at_crash_points(cluster, id, &self.nodes, wait, rng)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_failpoint_is_refused_with_the_expected_syntax() {
        for (text, expected) in [
            ("", "expected `before` or `after`"),
            ("after read", "expected a call: write, "),
            ("at some point", "expected `at any crash point`"),
            ("at any crash point then after write", "expected no further words"),
            ("after write following", "expected a call"),
            ("after write then", "expected `before` or `after`"),
            ("after write 0", "expected a number from 1"),
            ("after write -1", "expected a number from 1"),
            ("after write of", "expected paths below"),
            ("after write of /var/db", "expected paths below"),
            ("after write of file 0", "expected a number from 1"),
            ("after write during", "expected a fault"),
            ("after write within 5", "expected a time such as"),
            ("after write of a b", "expected no further words"),
            ("after write during membership", "the fault must be one of: "),
        ] {
            let kill = crate::fault::find("kill").unwrap();
            let error = check(kill, &Value::Text(text.into())).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
