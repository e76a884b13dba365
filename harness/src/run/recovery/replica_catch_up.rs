//! After the final reads: waits until every replica has caught up, and records their states.

use std::collections::BTreeSet;
use std::time::Duration;

use partita_stored_run::evidence::Recovery;
use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};
use partita_stored_run::groups::if_named;
use partita_stored_run::node_record::Event;
use partita_stored_run::{CheckOutcome, EndReason};
use partita_target::ByGroup;
use partita_targets::Contents;
use tokio::time::{Instant, sleep, timeout};

use super::patience;
use crate::judge::cluster::members;
use crate::judge::cluster::replica_agreement::{self, Look};
use crate::run::cluster::node_status::{MemberLists, StatusPoller};
use crate::run::cluster::replica_progress::{Progress, ReplicaProgress};
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::lock;
use crate::run::observe::recorder::Recorder;

const PERIOD: Duration = Duration::from_millis(100);
/// Between checksums during the load, which may be expensive.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// A replica that still advances gets this many times the recovery limit.
const ADVANCING_FACTOR: u32 = 3;
/// The limit once the run is invalid anyway.
const GRACE: Duration = Duration::from_secs(3);
/// How long nodes may take to reach the same position once all have caught up.
const SAME_POSITION_LIMIT: Duration = Duration::from_secs(10);
/// Between the two looks that must both find contents to differ.
const SECOND_LOOK: Duration = Duration::from_secs(1);
/// During the load: how long the last writes get to reach all nodes, and how long it may take to read them.
const SETTLING: Duration = Duration::from_millis(30);
const LOOK_IN_LOAD: Duration = Duration::from_secs(2);

/// Asks for checksums during the load. `followed` is set once all nodes give one: only then can one be demanded at the end. The
/// asking goes on if they are atomic, or if nothing else shows since when a replica is behind, or since when those of a definition differ.
pub(crate) async fn follow_checksums(
    run: &RunContext<'_>,
    live: &LiveCluster,
    followed: &mut Option<Progress>,
) {
    let mut progress = Progress::new(run.plan.nodes.iter());
    let mut pause = PERIOD;
    while !run.plan.placement.is_attached()
        && (followed.is_none() || !live.status.progress().shows_followers())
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
        (0..run.plan.nodes.len()).any(|node| !live.status.observer.checksums_in_status(node).is_empty());
    let facts = run.target.facts();
    if followed.is_some() && (facts.has_atomic_checksums || facts.definition.is_some()) && !comes_with_status
    {
        loop {
            sleep(PAUSE_MAX).await;
            live.status.checksums(&live.recorder).await;
        }
    }
}

/// Returns `None` if the target has no checksums.
async fn note_checksums(status: &StatusPoller, recorder: &Recorder, progress: &mut Progress) -> Option<()> {
    let asked = recorder.now();
    for (node, sums) in status.checksums(recorder).await.into_iter().enumerate() {
        progress.note(node, &sums.transpose()?, |it| (it.position, false), asked);
    }
    Some(())
}

/// Adds the replicas that stay behind, and records the states of all. `is_alarmed` says that the history has a violation.
pub(crate) async fn inspect(
    run: &RunContext<'_>,
    live: &LiveCluster,
    followed: Option<Progress>,
    is_alarmed: bool,
    mut recovery: Recovery,
) -> Recovery {
    if live.faults.cluster.lacks_member() || recovery.is_data_gone() || recovery.is_overdue {
        return recovery;
    }
    let (plan, exits) = (run.plan, live.faults.cluster.unexpected_exits());
    let crashed = BTreeSet::from_iter(exits.into_iter().map(|it| it.node));
    let is_invalid = is_alarmed || !crashed.is_empty() || !recovery.failures.is_empty();
    // The crash may be suppressed, and must then not hide that another node is stuck. But a crash ends changes of members halfway.
    let has_survivors = (1..plan.nodes.len().div_ceil(2)).contains(&crashed.len())
        && plan.without_majorities().is_none()
        && !plan.changes_members()
        && live
            .status
            .groups()
            .values()
            .all(|it| it.len() == plan.nodes.len());
    let is_hurried = is_invalid && !has_survivors;
    let limit = if is_hurried {
        GRACE
    } else {
        run.target.facts().recovery_limit
    };
    let Some((mut behind, is_stuck)) = wait(run, live, followed, &crashed, limit, &recovery).await else {
        return Recovery {
            is_overdue: true,
            cut_short: Some(EndReason::Interrupted),
            ..recovery
        };
    };
    if is_hurried {
        // A replica is a finding of its own only if a leader has been ahead of it for the whole limit, and no fault was in its way.
        let (facts, calm_since) = (
            run.target.facts(),
            lock(&live.clients.operations.service).disturbed(),
        );
        let has_lasted = |it: u64| {
            Duration::from_nanos(live.recorder.now().saturating_sub(it.max(calm_since)))
                >= facts.recovery_limit
        };
        let has_leader = !facts.has_leader || live.status.sole_leader().is_some();
        let progress = live.status.progress();
        for it in &mut behind {
            let outrun = progress
                .of(it.groups.first().map_or("", String::as_str))
                .outrun_since(&it.nodes[0]);
            it.cause = (has_leader && outrun.is_some_and(has_lasted)).then_some(RecoveryCause::StuckReplica);
        }
    }
    if has_survivors && is_stuck {
        recovery.lagging_survivors = behind.iter().flat_map(|it| it.nodes.clone()).collect();
    }
    let mut is_compared = false;
    if !plan.placement.is_attached() {
        let limit = if behind.is_empty() && crashed.is_empty() {
            SAME_POSITION_LIMIT
        } else {
            Duration::ZERO
        };
        let deadline = Instant::now() + limit;
        is_compared |= record_checksums(live, deadline).await.is_some();
        let deadline = if is_invalid { Instant::now() } else { deadline };
        is_compared |= record_contents(live, &plan.nodes, deadline).await.is_some();
    }
    if !live.first_members.is_empty() && behind.is_empty() && !is_invalid {
        record_members(live, limit).await;
    }
    if !is_compared {
        recovery.without_position = live.status.progress().of("").without_position();
    }
    // After a short wait, a replica that is behind proves nothing, but may be why the cluster does not serve.
    match is_stuck && (!is_hurried || !recovery.failures.is_empty()) {
        true => {
            let named = Vec::from_iter(recovery.failures.iter().map(|it| it.nodes.clone()));
            recovery
                .failures
                .extend(behind.into_iter().filter(|it| !named.contains(&it.nodes)));
        }
        false => recovery.unproven.extend(behind),
    }
    // That a crashed node is not ready is no news.
    recovery
        .failures
        .sort_by_key(|it| it.nodes.iter().any(|node| crashed.contains(node)));
    recovery
}

/// Returns the replicas that are still behind and have not `crashed`, and whether they have not moved for as long as `limit`. That includes
/// the time of the final reads. `None` if nothing has failed so far, and the run's hunt is over.
async fn wait(
    run: &RunContext<'_>,
    live: &LiveCluster,
    followed: Option<Progress>,
    crashed: &BTreeSet<String>,
    limit: Duration,
    recovery: &Recovery,
) -> Option<(Vec<RecoveryFailure>, bool)> {
    let began = live.recorder.now();
    let elapsed = |time: u64| Duration::from_nanos(live.recorder.now() - time);
    let knows_since = followed.is_some() && !live.status.progress().shows_followers();
    let mut by_checksum = followed.unwrap_or_else(|| Progress::new(run.plan.nodes.iter()));
    // A definition's position is one in the common log. A built-in target without a leader may give that of a node's own.
    let are_comparable = run.target.facts().definition.is_some() && !run.target.facts().has_leader;
    // Goals never rise, because some systems keep writing by themselves. They fall if a new leader counts anew.
    let mut goals = ByGroup::<[u64; 2]>::new();
    loop {
        if !run.plan.placement.is_attached() {
            note_checksums(&live.status, &live.recorder, &mut by_checksum).await;
        }
        let (of_statuses, mut late) = (live.status.progress(), Vec::<(RecoveryFailure, u64)>::new());
        for (group, members) in live.status.groups() {
            let (by_status, by_checksum) = (of_statuses.of(&group), by_checksum.of(&group));
            let (members, goals) = (
                live.status.names(&members),
                goals.entry(group.clone()).or_insert([u64::MAX; 2]),
            );
            for (goal, now) in goals
                .iter_mut()
                .zip([by_status.committed(are_comparable), by_checksum.furthest()])
            {
                *goal = now.map_or(*goal, |now| now.min(*goal));
            }
            let behind = |progress: &ReplicaProgress, goal| {
                let mut late = progress.behind(goal, by_status);
                late.retain(|(it, _)| {
                    goal != u64::MAX
                        && it
                            .nodes
                            .iter()
                            .all(|it| members.contains(it) && !crashed.contains(it))
                });
                let stands_since = |it: &RecoveryFailure, moved: Option<u64>| {
                    let outrun = progress
                        .outrun_since(&it.nodes[0])
                        .map(|it| it.max(recovery.final_reads_began));
                    // A run that was cut short has had no final reads.
                    let outrun = outrun.filter(|_| recovery.final_reads_began > 0);
                    outrun.unwrap_or(u64::MAX).min(moved.unwrap_or(0).max(began))
                };
                Vec::from_iter(
                    late.into_iter()
                        .map(|(it, moved)| (it.clone(), stands_since(&it, moved))),
                )
            };
            // The status comes first: it was followed all along, so it knows since when.
            let mut own = behind(by_status, goals[0]);
            if own.is_empty() {
                own = behind(by_checksum, goals[1]);
                for (failure, _) in own.iter_mut().filter(|_| !knows_since) {
                    (failure.since, failure.noticed) = (None, Some(began));
                }
            }
            late.extend(own.into_iter().map(|(it, since)| {
                (
                    RecoveryFailure {
                        groups: if_named(&group),
                        ..it
                    },
                    since,
                )
            }));
        }
        let is_stuck = |&(_, since): &(_, u64)| elapsed(since) >= limit;
        let any_is_stuck = late.iter().any(is_stuck);
        if late.is_empty() || any_is_stuck || elapsed(began) >= limit.saturating_mul(ADVANCING_FACTOR) {
            late.sort_by_key(|it| !it.0.groups.is_empty() && !is_stuck(it));
            return Some((one_for_each_node(late.into_iter().map(|it| it.0)), any_is_stuck));
        }
        if recovery.failures.is_empty() && crashed.is_empty() && patience::is_overdue(run, elapsed(began)) {
            return None;
        }
        sleep(PERIOD).await;
    }
}

/// The first failure of a node also names the groups of its later ones.
fn one_for_each_node(failures: impl Iterator<Item = RecoveryFailure>) -> Vec<RecoveryFailure> {
    let mut kept = Vec::<RecoveryFailure>::new();
    for failure in failures {
        match kept.iter_mut().find(|it| it.nodes == failure.nodes) {
            Some(first) => first.groups.extend(failure.groups),
            None => kept.push(failure),
        }
    }
    kept
}

/// Waits until the checksums of each group can be compared; `None` if the target has none.
async fn record_checksums(live: &LiveCluster, deadline: Instant) -> Option<()> {
    let mut open = live.status.groups();
    loop {
        let answers = live.status.checksums(&live.recorder).await;
        let answers = Option::<Vec<_>>::from_iter(answers.into_iter().map(Result::transpose))?;
        open.retain(|group, members| {
            let sum = |&node: &usize| {
                answers[node]
                    .as_ref()?
                    .get(group)
                    .cloned()
                    .ok_or("it has none of this group".to_owned())
            };
            let (names, sums) = (
                live.status.names(members),
                Vec::from_iter(members.iter().map(sum)),
            );
            let has_rested =
                !group.is_empty() && sums.iter().all(|it| it.as_ref().is_ok_and(|it| it.position == 0));
            let is_undecided = matches!(
                replica_agreement::compare(&names, &sums, ""),
                CheckOutcome::Undecided(_)
            );
            let is_open = is_undecided && !has_rested && Instant::now() < deadline;
            if !is_open {
                live.recorder.each_node(
                    &names,
                    sums.into_iter().map(|it| Event::LastChecksum(it).in_group(group)),
                );
            }
            is_open
        });
        if open.is_empty() {
            return Some(());
        }
        sleep(PERIOD).await;
    }
}

/// Compares the replicas of these nodes in the middle of the load. For their contents the clients rest, so that all reach one position.
pub(crate) async fn compare_in_load(run: &RunContext<'_>, live: &LiveCluster, nodes: &[usize]) {
    if run.target.facts().has_atomic_checksums {
        live.status.checksums(&live.recorder).await;
        return;
    }
    let differing = async || {
        let read = timeout(LOOK_IN_LOAD, live.status.observer.contents_in_load(nodes)).await;
        let Contents { item, replicas, .. } = read.ok()??;
        let look = Look {
            item: item.into(),
            replicas,
            left_out: 0,
        };
        matches!(
            replica_agreement::compare_contents(&run.plan.nodes, &look),
            CheckOutcome::Invalid(_)
        )
        .then_some(look)
    };
    let _rest = Rest::of(live);
    sleep(SETTLING).await;
    if differing().await.is_some() {
        sleep(SECOND_LOOK).await;
        if let Some(Look { item, replicas, .. }) = differing().await {
            let event = |replica| Event::DifferingContents {
                item: item.clone(),
                replica,
            };
            live.recorder
                .each_node(&run.plan.nodes, replicas.into_iter().map(event));
        }
    }
}

/// The clients begin no operation until this is dropped, as it also is when the load ends early.
struct Rest<'a>(&'a LiveCluster);

impl Rest<'_> {
    fn of(live: &LiveCluster) -> Rest<'_> {
        live.clients.is_resting.send_replace(true);
        Rest(live)
    }
}

impl Drop for Rest<'_> {
    fn drop(&mut self) {
        self.0.clients.is_resting.send_replace(false);
    }
}

/// Records the contents of the replicas, and looks a second time if they differ.
async fn record_contents(live: &LiveCluster, names: &[String], deadline: Instant) -> Option<()> {
    let mut is_second = false;
    loop {
        let Contents {
            item,
            replicas,
            left_out,
        } = live.status.observer.contents().await?;
        let look = Look {
            item: item.into(),
            replicas,
            left_out,
        };
        let outcome = replica_agreement::compare_contents(names, &look);
        if matches!(outcome, CheckOutcome::Undecided(_)) && Instant::now() < deadline {
            sleep(PERIOD).await;
            continue;
        }
        let event = |replica| Event::Contents {
            item: item.into(),
            left_out,
            replica,
        };
        live.recorder
            .each_node(names, look.replicas.into_iter().map(event));
        if is_second || !matches!(outcome, CheckOutcome::Invalid(_)) {
            return Some(());
        }
        is_second = true;
        sleep(SECOND_LOOK).await;
    }
}

/// A list may follow the log with a delay, or spread by gossip, so the lists get until `limit` to agree.
async fn record_members(live: &LiveCluster, limit: Duration) {
    let (began, mut last) = (Instant::now(), live.status.member_lists());
    let are_apart = |last: &ByGroup<MemberLists>| {
        live.status.groups().into_keys().any(|group| {
            match (live.first_members.get(&group), last.get(&group)) {
                (Some((_, first)), Some((names, last))) => {
                    matches!(members::compare(names, first, last), CheckOutcome::Invalid(_))
                }
                (first, _) => first.is_some(),
            }
        })
    };
    while are_apart(&last) && began.elapsed() < limit {
        sleep(PERIOD).await;
        last.extend(live.status.member_lists());
    }
    for (group, (names, lists)) in last {
        live.recorder.each_node(
            &names,
            lists
                .into_iter()
                .map(|it| Event::LastMembers(it).in_group(&group)),
        );
    }
}
