//! Ends a cut once its node needs the leader's snapshot, and sees whether the node installs one. If it catches up from the log instead,
//! it is cut off again for longer.

use std::collections::BTreeSet;
use std::time::Duration;

use partita_generator::milestone::Milestone;
use tokio::time::{Instant, sleep};

use super::admin_interface::acknowledged_leader;
use super::{Context, Status};
use crate::cluster::ClusterError;
use crate::network::{Interference, Link};

/// For each try: after how many snapshots of the leader the cut ends, and after how long at the latest. A leader keeps some log behind
/// its snapshot, and nothing says how much.
const TRIES: [(usize, Duration); 3] = [
    (3, Duration::from_secs(4)),
    (10, Duration::from_secs(8)),
    (usize::MAX, Duration::from_secs(16)),
];
/// If nothing has been applied for this long, no snapshot is coming.
const STALL_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long a node may take to catch up. That may include a new connection, an election and a restart.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(12);
const TRUNCATE_EVERY: Duration = Duration::from_millis(300);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A cut that is in force.
pub(super) struct Cut {
    pub(super) id: u64,
    pub(super) interference: Interference,
    pub(super) links: BTreeSet<Link>,
}

/// How a node has got what it missed.
enum CatchUp {
    BySnapshot,
    /// The node has what it missed, and tells of no snapshot.
    Otherwise,
    NotYet,
}

impl Cut {
    /// Lifts the cut of this node. Describes what came of it, and says whether the node has [caught up](Milestone::CaughtUp).
    pub(super) async fn end(self, context: &Context, node: usize) -> Result<(String, bool), ClusterError> {
        let (cluster, name) = (&context.cluster, context.cluster.name(node));
        let first = context.observer.look().await;
        let tells = first.iter().flatten().any(|it| it.snapshots_installed.is_some());
        let mut tries = 0;
        loop {
            let (snapshots, limit) = TRIES[tries];
            tries += 1;
            // Without evidence there is no second try, so the first takes all its time.
            let is_writing = outrun(context, if tells { snapshots } else { usize::MAX }, limit).await;
            let before = context.observer.look().await;
            cluster.reach(self.id, Milestone::CatchingUp, node).await;
            cluster.lift(self.id).await?;
            let (outcome, has_caught_up) = match catch_up(context, node, &before).await {
                CatchUp::BySnapshot => ("installed a snapshot", true),
                CatchUp::Otherwise if !tells => ("does not tell whether it installed a snapshot", true),
                CatchUp::Otherwise if is_writing && tries < TRIES.len() => {
                    cluster
                        .impose(self.id, self.interference, self.links.clone())
                        .await?;
                    continue;
                }
                CatchUp::Otherwise => ("caught up, and was not seen to install a snapshot", false),
                CatchUp::NotYet => ("was not seen to catch up in time", false),
            };
            if !has_caught_up {
                cluster.note_missed_aim(self.id);
            }
            let again = (tries > 1).then(|| format!(", after it was cut off {tries} times"));
            return Ok((
                format!("{name} {outcome}{}", again.unwrap_or_default()),
                has_caught_up,
            ));
        }
    }
}

/// Waits until the leader has dropped its log or taken so many snapshots, or for `limit`. Returns false if it writes nothing.
async fn outrun(context: &Context, snapshots: usize, limit: Duration) -> bool {
    let (began, mut seen) = (Instant::now(), BTreeSet::new());
    let mut progress = (0, began);
    while began.elapsed() < limit {
        let statuses = context.observer.look().await;
        let leader = acknowledged_leader(&statuses).and_then(|(leader, _)| context.cluster.find(&leader));
        let leader = leader.and_then(|leader| Some((leader, statuses.get(leader)?.as_ref()?)));
        match leader.filter(|(_, status)| status.applied != progress.0) {
            Some((leader, status)) => {
                seen.extend(status.snapshot_index);
                if seen.len() > snapshots {
                    break;
                }
                if let Some(operator) = &context.operator
                    && operator.truncate_log(leader).await
                {
                    break;
                }
                progress = (status.applied, Instant::now());
            }
            None if progress.1.elapsed() >= STALL_TIMEOUT => return false,
            None => {}
        }
        sleep(TRUNCATE_EVERY).await;
    }
    true
}

/// Waits until the node has installed a snapshot, or has applied all that any node had `before`.
async fn catch_up(context: &Context, node: usize, before: &[Option<Status>]) -> CatchUp {
    let of_node = |statuses: &[Option<Status>]| statuses.get(node).cloned().flatten();
    let goal = before.iter().flatten().map(|it| it.applied).max().unwrap_or(0);
    let mut installed = of_node(before).and_then(|it| it.snapshots_installed);
    let (began, mut had_caught_up) = (Instant::now(), false);
    // A system that tells nothing of snapshots may not have any, nor a position on followers.
    if before
        .iter()
        .flatten()
        .all(|it| it.snapshot_index.or(it.snapshots_installed).is_none())
    {
        return CatchUp::Otherwise;
    }
    while began.elapsed() < CATCH_UP_TIMEOUT && context.cluster.unexpected_exits().is_empty() {
        sleep(POLL_INTERVAL).await;
        let Some(status) = of_node(&context.observer.look().await) else {
            continue;
        };
        if installed.is_some() && status.snapshots_installed > installed {
            return CatchUp::BySnapshot;
        }
        // A node may show its new position a moment before it tells of the snapshot.
        if had_caught_up {
            return CatchUp::Otherwise;
        }
        (installed, had_caught_up) = (status.snapshots_installed, status.applied >= goal);
    }
    CatchUp::NotYet
}
