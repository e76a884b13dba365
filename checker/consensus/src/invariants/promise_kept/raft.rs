//! When a node of Raft may give up entries.

use crate::cluster::{Cluster, quorum};
use crate::disk::Disk;
use crate::event::{Kind, Name, Position};
use crate::evidence::{LOG, PROPOSE};
use crate::invariants::{Breach, NodeStep};

/// `lost` is the first entry that the node no longer has.
pub(super) fn check_loss(
    &NodeStep {
        cluster, node, event, ..
    }: &NodeStep<'_>,
    before: &Disk,
    lost: Position,
) -> Option<Breach> {
    // It follows no leader from before this term any more.
    let term = before.last().term.max(node.acked.map_or(0, |it| it.0.0));
    if let Some((committed, line)) = cluster.committed_by(term)
        && cluster.entries.at(committed, lost.index) == Some(lost)
    {
        return Some(
            Breach::new(format!("{lost}, which was committed"), [before.log_line, line]).needing(LOG),
        );
    }
    (event.kind == Kind::Start && cluster.led_term <= lost.term)
        .then(|| super::had_stored(lost, before).needing(PROPOSE | LOG))
}

/// Whether the node cuts a log that conflicts with the committed one, and no election depends on the committed entries that go with it.
///
/// The conflict shows that the others have committed without this node. That is not enough if the voters have changed, since a node
/// that has missed the change may still win among the old ones. So each set of voters since the cut must be unable to elect without
/// another node that would refuse a candidate who lacks those entries.
pub(super) fn is_safe_cut(step: &NodeStep<'_>, before: &Disk, now: &Disk, lost: Position) -> bool {
    let &NodeStep { cluster, event, .. } = step;
    let Some((committed, _)) = cluster.committed_by(u64::MAX) else {
        return false;
    };
    let end = before.last().index.min(committed.index);
    let is_committed = |it: &Position| cluster.entries.at(committed, it.index) == Some(*it);
    let conflicts = (before.at(end).zip(cluster.entries.at(committed, end))).is_some_and(|it| it.0 != it.1);
    if !conflicts || now.last().index >= lost.index {
        return false;
    }
    let mut removed = (lost.index..end).rev().map_while(|it| before.at(it));
    let Some(entry) = removed.find(is_committed) else {
        return false;
    };
    let is_guard = |name: &Name| *name != event.by && guards(cluster, name, entry);
    // A node may report its voters long after it has left them, so the log counts wherever it tells.
    let possible = match cluster.entries.has_applied_changes {
        true => quorum::possible_voters(cluster, Some(&event.by), lost.index - 1, committed),
        false => quorum::voters_in_log(cluster, lost.index - 1, committed),
    };
    possible.is_none_or(|all| all.iter().all(|it| it.are_blocked_by(is_guard)))
}

/// Whether the node has the entry, and so has every log that is more up to date than its own (Raft, figure 8).
fn guards(cluster: &Cluster, name: &Name, entry: Position) -> bool {
    let Some(node) = cluster.nodes.get(name) else {
        return true;
    };
    node.disk.as_ref().is_some_and(|disk| {
        let mut later = cluster.entries.branches.range(disk.last().term..);
        disk.holds(entry.into())
            && later.all(|(&term, branch)| {
                let index = branch.highest;
                let there = cluster.entries.at(Position { index, term }, entry.index);
                index >= entry.index && there.is_none_or(|it| it == entry)
            })
    })
}
