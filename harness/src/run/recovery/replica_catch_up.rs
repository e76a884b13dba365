//! After the final reads: waits until every replica has caught up, and compares their states.

use std::time::Duration;

use partita_history::counted;
use tokio::time::{Instant, sleep};

use crate::run::checks::member_agreement;
use crate::run::checks::replica_agreement::{self, SAME_POSITION_LIMIT};
use crate::run::cluster::node_status::StatusPoller;
use crate::run::cluster::replica_progress::ReplicaProgress;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::observe::controller_observations::Observations;
use crate::run::observe::recorder::Recorder;
use crate::run::observe::recovery_failure::RecoveryFailure;
use crate::run::observe::replica_trail::Divergence;
use crate::verdict::CheckOutcome;

const PERIOD: Duration = Duration::from_millis(100);
/// Between checksums during the load, which may be expensive.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// A replica that still advances gets this many times the recovery limit.
const ADVANCING_FACTOR: u32 = 3;
/// The limit once the run is invalid anyway.
const GRACE: Duration = Duration::from_secs(3);
/// Between the two looks that must both find contents to differ.
const SECOND_LOOK: Duration = Duration::from_secs(1);

/// Asks for checksums during the load. `followed` is set once all nodes give one: only then can one be demanded at the end. The
/// asking goes on if they are atomic, or if nothing else shows since when a replica is behind, or since when those of a definition differ.
pub(crate) async fn follow_checksums(
    run: &RunContext<'_>,
    live: &LiveCluster,
    followed: &mut Option<ReplicaProgress>,
) {
    let mut progress = ReplicaProgress::new(run.plan.nodes.iter());
    let mut pause = PERIOD;
    while !run.plan.placement.is_attached() && (followed.is_none() || !live.status.progress().shows_followers)
    {
        sleep(pause).await;
        pause = PAUSE_MAX.min(pause * 2);
        if note_checksums(&live.status, &live.recorder, &mut progress)
            .await
            .is_none()
        {
            return;
        }
        if followed.is_some() || progress.shows_all() {
            *followed = Some(progress.clone());
        }
    }
    let comes_with_status =
        (0..run.plan.nodes.len()).any(|node| live.status.observer.checksum_in_status(node).is_some());
    let facts = run.target.facts();
    if followed.is_some() && (facts.has_atomic_checksums || facts.definition.is_some()) && !comes_with_status
    {
        loop {
            sleep(PAUSE_MAX).await;
            live.status.checksums(|| live.recorder.now()).await;
        }
    }
}

/// Returns `None` if the target has no checksums.
async fn note_checksums(
    status: &StatusPoller,
    recorder: &Recorder,
    progress: &mut ReplicaProgress,
) -> Option<()> {
    let asked = recorder.now();
    for (node, sum) in status.checksums(|| recorder.now()).await.into_iter().enumerate() {
        progress.note(node, sum.transpose()?.map(|sum| sum.position), false, asked);
    }
    Some(())
}

/// Records which replicas stay behind, and whether all agree. `is_invalid` says that a violation is certain already.
pub(crate) async fn inspect(
    run: &RunContext<'_>,
    live: &LiveCluster,
    followed: Option<ReplicaProgress>,
    is_invalid: bool,
    observed: &mut Observations,
) {
    let is_invalid = is_invalid || !observed.not_recovered.is_empty();
    let limit = if is_invalid {
        GRACE
    } else {
        run.target.facts().recovery_limit
    };
    let (behind, is_stuck) = wait(run, live, followed, limit).await;
    if !run.plan.placement.is_attached() {
        let limit = if behind.is_empty() {
            SAME_POSITION_LIMIT
        } else {
            Duration::ZERO
        };
        let (names, deadline) = (&run.plan.nodes, Instant::now() + limit);
        let earlier = live.status.trail().comparisons;
        let by_sums = match compare(live, names, deadline).await {
            Some(CheckOutcome::Held(held)) if run.target.facts().has_atomic_checksums => Some(
                held.with_note(Some(format!(
                    "Before that, {} of checksums agreed",
                    counted(earlier, "pair")
                )))
                .into(),
            ),
            other => other,
        };
        let by_sums = match by_sums {
            // What the checksums of a built-in target stand for is known.
            Some(CheckOutcome::Held(held)) if run.target.facts().definition.is_some() => {
                Some(held.skipping(live.status.gap_of_checksums()).into())
            }
            other => other,
        };
        let deadline = if is_invalid { Instant::now() } else { deadline };
        let by_contents = compare_contents(live, names, deadline, &mut observed.divergence).await;
        observed.replicas = replica_agreement::together(by_sums, by_contents);
        if matches!(observed.replicas, Some(CheckOutcome::Invalid(_))) && observed.divergence.is_none() {
            let by_operations = live.status.divergence().map(|(_, it)| it);
            observed.divergence = by_operations.or_else(|| live.status.trail().divergence());
        }
    }
    if let Some(first) = observed
        .first_members
        .as_ref()
        .filter(|_| behind.is_empty() && !is_invalid)
    {
        // A list may follow the log with a delay, or spread by gossip.
        let began = Instant::now();
        let has_settled = |last: &Option<_>| {
            last.as_ref()
                .is_some_and(|last| member_agreement::agree(first, last))
        };
        loop {
            observed.last_members = live.status.member_lists().or(observed.last_members.take());
            if has_settled(&observed.last_members) || began.elapsed() >= limit {
                break;
            }
            sleep(PERIOD).await;
        }
    }
    if observed.replicas.is_none() {
        observed.without_position = live.status.progress().without_position();
    }
    // After a short wait, a replica that is behind proves nothing, but may be why the cluster does not serve.
    match is_stuck && (!is_invalid || !observed.not_recovered.is_empty()) {
        true => {
            let named = Vec::from_iter(observed.not_recovered.iter().map(|it| it.nodes.clone()));
            observed
                .not_recovered
                .extend(behind.into_iter().filter(|it| !named.contains(&it.nodes)));
        }
        false => observed.recovery_unproven.extend(behind),
    }
}

/// Returns the replicas that are still behind, and whether they have not moved for as long as `limit`.
async fn wait(
    run: &RunContext<'_>,
    live: &LiveCluster,
    followed: Option<ReplicaProgress>,
    limit: Duration,
) -> (Vec<RecoveryFailure>, bool) {
    let began = live.recorder.now();
    let elapsed = |time: u64| Duration::from_nanos(live.recorder.now() - time);
    let knows_since = followed.is_some() && !live.status.progress().shows_followers;
    let mut by_checksum = followed.unwrap_or_else(|| ReplicaProgress::new(run.plan.nodes.iter()));
    // A definition's position is one in the common log. A built-in target without a leader may give that of a node's own.
    let are_comparable = run.target.facts().definition.is_some() && !run.target.facts().has_leader;
    // Goals never rise, because some systems keep writing by themselves. They fall if a new leader counts anew.
    let mut goals = [u64::MAX; 2];
    loop {
        if !run.plan.placement.is_attached() {
            note_checksums(&live.status, &live.recorder, &mut by_checksum).await;
        }
        let by_status = live.status.progress();
        for (goal, now) in goals
            .iter_mut()
            .zip([by_status.committed(are_comparable), by_checksum.furthest()])
        {
            *goal = now.map_or(*goal, |now| now.min(*goal));
        }
        let behind = |progress: &ReplicaProgress, goal| {
            if goal == u64::MAX {
                Vec::new()
            } else {
                progress.behind(goal)
            }
        };
        // The status comes first: it was followed all along, so it knows since when.
        let mut late = behind(&by_status, goals[0]);
        if late.is_empty() {
            late = behind(&by_checksum, goals[1]);
            for (failure, _) in late.iter_mut().filter(|_| !knows_since) {
                (failure.since, failure.noticed) = (None, Some(began));
            }
        }
        let is_stuck = |(_, moved): &(_, Option<u64>)| elapsed(moved.unwrap_or(0).max(began)) >= limit;
        let any_is_stuck = late.iter().any(is_stuck);
        if late.is_empty() || any_is_stuck || elapsed(began) >= limit.saturating_mul(ADVANCING_FACTOR) {
            return (
                late.into_iter().map(|(failure, _)| failure).collect(),
                any_is_stuck,
            );
        }
        sleep(PERIOD).await;
    }
}

/// Compares all nodes once they are at the same position; `None` if the target has no checksums.
async fn compare(live: &LiveCluster, names: &[String], deadline: Instant) -> Option<CheckOutcome> {
    let status = &live.status;
    let kind = status.observer.checksum_kind();
    loop {
        let sums = status
            .checksums(|| live.recorder.now())
            .await
            .into_iter()
            .map(Result::transpose);
        let sums: Vec<_> = sums.collect::<Option<_>>()?;
        let result = status.divergence().map_or_else(
            || replica_agreement::compare(names, &sums, kind),
            |(what, _)| CheckOutcome::Invalid(what),
        );
        if !matches!(result, CheckOutcome::Undecided(_)) || Instant::now() >= deadline {
            return Some(result);
        }
        sleep(PERIOD).await;
    }
}

/// The same by their contents. A position and the contents are not always read in one step: PostgreSQL's primary shows a commit
/// a moment after its log has it. So a difference counts only if it is seen twice.
async fn compare_contents(
    live: &LiveCluster,
    names: &[String],
    deadline: Instant,
    divergence: &mut Option<Divergence>,
) -> Option<CheckOutcome> {
    let mut seen_once = None;
    loop {
        let contents = live.status.observer.contents().await?;
        match (replica_agreement::compare_contents(names, &contents), &seen_once) {
            (CheckOutcome::Invalid(difference), None) => {
                seen_once = Some(difference);
                sleep(SECOND_LOOK).await;
            }
            (CheckOutcome::Undecided(_), _) if Instant::now() < deadline => sleep(PERIOD).await,
            (CheckOutcome::Undecided(why), Some(difference)) => {
                return Some(CheckOutcome::Unknown(format!(
                    "{difference}. But at a second look {why}"
                )));
            }
            (result, _) => {
                if matches!(result, CheckOutcome::Invalid(_)) {
                    let (trail, now) = (live.status.trail(), live.recorder.now());
                    *divergence = replica_agreement::differing_item(names, &contents, &trail, now);
                }
                return Some(result);
            }
        }
    }
}
