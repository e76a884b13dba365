//! Waits until a node that is cut off lags so far that it needs the leader's snapshot.
//!
//! A leader keeps some log behind its snapshot, but less than lies between two snapshots. So a node needs one once the leader
//! has taken two that it has not applied.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use super::Context;
use super::admin_interface::acknowledged_leader;

/// The wait ends after this, because other faults of the same name are blocked.
const TIMEOUT: Duration = Duration::from_secs(4);
/// It also ends when nothing has been applied for this long: then no snapshot is coming.
const STALL_TIMEOUT: Duration = Duration::from_millis(1_500);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Waits until the leader has taken two snapshots with entries that one of these nodes lacks. Describes the outcome.
pub(super) async fn until_snapshot(context: &Context, nodes: &[usize]) -> String {
    let begun = Instant::now();
    let mut progress = (0, begun);
    let mut snapshots = BTreeSet::new();
    loop {
        let statuses = context.observer.look().await;
        let leader = acknowledged_leader(&statuses)
            .and_then(|(leader, _)| context.cluster.find(&leader))
            .and_then(|leader| statuses.get(leader)?.clone());
        if let Some(leader) = &leader {
            snapshots.extend(leader.snapshot_index);
            let behind = nodes.iter().find_map(|&node| {
                let applied = statuses.get(node)?.as_ref()?.applied;
                let missed = snapshots.range(applied + 1..);
                (missed.count() >= 2).then(|| (context.cluster.name(node), applied))
            });
            if let Some((name, applied)) = behind {
                let snapshot = leader.snapshot_index.unwrap_or_default();
                return format!(
                    "{name} has applied {applied}, and the leader's second snapshot since holds {snapshot}"
                );
            }
            if leader.applied != progress.0 {
                progress = (leader.applied, Instant::now());
            }
        }
        if begun.elapsed() >= TIMEOUT || progress.1.elapsed() >= STALL_TIMEOUT {
            return "it was not seen to need a snapshot".to_owned();
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
