//! Nodes take a snapshot and truncate their logs. A node that lags can then only catch up from the snapshot.

use std::time::Duration;

use partita_generator::possible_fault::FaultRole;
use tokio::time::Instant;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection, nothing_to_heal};
use super::{Capability, Change, Changed, Context, Maintenance, Status, maintenance};
use crate::fault_evidence::FaultEvidence;
use crate::shape::nodes::{ALL, LEADER, ONE};
use crate::shape::shapes;

pub(super) const SNAPSHOT: Builtin = Builtin {
    name: "snapshot",
    summary: "Makes nodes take a snapshot and truncate their logs. Nothing to heal.",
    nodes_were: "told to take a snapshot",
    shapes: shapes![ONE, ALL, LEADER],
    needs: Some(Capability::Snapshots),
    lasts: false,
    roles: &[FaultRole::Storm, FaultRole::Rewrite],
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// How long a node may take to report the new snapshot.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How long nodes may take to report their old snapshots.
const FIRST_STATUS_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

async fn inject(hit: Hit<'_>) -> Injection {
    let (context, cluster, operator) = (hit.context, hit.cluster, hit.operator()?);
    // Such a store truncates its log by itself. An operator can only compact its history.
    if operator.is_maintained() {
        return maintenance::inject(
            hit,
            &[Maintenance::Compact { behind: 0 }, Maintenance::Defragment],
        )
        .await;
    }
    let before = statuses_with_snapshots(context, &hit.victims).await;
    let is_empty = |node: &usize| matches!(before.get(*node), Some(Some(status)) if status.applied == 0);
    let (empty, victims): (Vec<usize>, Vec<usize>) = hit.victims.iter().partition(|node| is_empty(node));
    let asked = victims
        .iter()
        .map(|&node| operator.change(Change::Snapshot(node)));
    let answers = futures_util::future::join_all(asked).await;
    let nothing = |node| format!("{} has nothing to take a snapshot of", cluster.name(node));
    let mut evidence = FaultEvidence::default();
    evidence.notes.extend(empty.into_iter().map(nothing));
    let mut waiting = Vec::new();
    for (&node, answer) in victims.iter().zip(answers) {
        match answer {
            Changed::Done => waiting.push((node, "")),
            Changed::Unknown(_) => waiting.push((node, " (asked, and not answered)")),
            Changed::Rejected(why) => evidence.note(format!("{} refused: {why}", cluster.name(node))),
        }
    }
    if waiting.is_empty() {
        return Err(evidence.to_string());
    }
    let nodes: Vec<usize> = waiting.iter().map(|(node, _)| *node).collect();
    let deadline = Instant::now() + TIMEOUT;
    while !waiting.is_empty() {
        let now = context.observer.look().await;
        waiting.retain(|&(node, note)| {
            let status = |all: &[Option<Status>]| all.get(node).cloned().flatten();
            match taken(status(&before).as_ref(), status(&now).as_ref()) {
                Some(taken) => {
                    evidence.note(format!("{}{note}: {taken}", cluster.name(node)));
                    false
                }
                None => true,
            }
        });
        if Instant::now() >= deadline {
            for (node, note) in waiting.drain(..) {
                let (name, seconds) = (cluster.name(node), TIMEOUT.as_secs());
                let status = now.get(node).and_then(Option::as_ref);
                let seen = match status.map(|status| (status.snapshot_index, status.applied)) {
                    Some((Some(index), applied)) => {
                        format!("its status has snapshot index {index}, applied {applied}")
                    }
                    Some((None, _)) => "its status has no snapshot index".to_owned(),
                    None => "it gives no status".to_owned(),
                };
                evidence.doubt(format!(
                    "{name}{note} reports no new snapshot after {seconds} s: {seen}"
                ));
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(hit.injected(nodes, evidence, nothing_to_heal))
}

/// The status of all nodes, once these report a snapshot index to compare with later. Not every target reports one.
async fn statuses_with_snapshots(context: &Context, nodes: &[usize]) -> Vec<Option<Status>> {
    let deadline = Instant::now() + FIRST_STATUS_TIMEOUT;
    loop {
        let statuses = context.observer.look().await;
        let has_index = |node: &usize| matches!(statuses.get(*node), Some(Some(status)) if status.snapshot_index.is_some());
        if nodes.iter().all(has_index) || Instant::now() >= deadline {
            return statuses;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Evidence that a node has a current snapshot: its index grew, or was that of the last applied entry.
fn taken(before: Option<&Status>, now: Option<&Status>) -> Option<String> {
    let index = now?.snapshot_index?;
    let (old, applied) = before.map_or((None, u64::MAX), |before| (before.snapshot_index, before.applied));
    (old.is_some_and(|old| index > old) || index >= applied).then(|| {
        format!(
            "its snapshot reached {} before, and {index} now",
            old.unwrap_or(0)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_was_taken_if_it_reaches_further_or_as_far_as_it_can() {
        let status = |snapshot_index, applied| Status {
            snapshot_index: Some(snapshot_index),
            applied,
            ..Status::default()
        };
        let taken = |before, now: (u64, u64)| {
            let before: Option<(u64, u64)> = before;
            let before = before.map(|(index, applied)| status(index, applied));
            taken(before.as_ref(), Some(&status(now.0, now.1))).is_some()
        };
        assert!(taken(Some((5, 9)), (8, 12)));
        assert!(!taken(Some((5, 9)), (5, 12)));
        assert!(taken(Some((9, 9)), (9, 9)), "there is nothing new to hold");
        assert!(!taken(None, (9, 9)), "nobody knows what it had before");
    }
}
