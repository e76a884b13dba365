//! Remarks for the user that no check covers: what the target noticed about its nodes, and which calls their disks refused.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use partita_nemesis::{Cluster, UnexpectedExit};
use partita_targets::{ClusterTarget, Remark, Target};

use super::exits::{EarlyRecord, refused_exit};
use crate::judge::remarks::breach;
use crate::run::progress::Progress;
use crate::text::log_templates::readable;

/// How often a run looks for trouble to show.
const WATCH_EVERY: Duration = Duration::from_millis(250);

/// The target's remarks, and those about the cluster's disks.
pub(crate) fn of(cluster: &Cluster, target: &dyn Target) -> Vec<Remark> {
    let mut remarks = target.remarks();
    if !troubles(cluster, &remarks).is_empty() {
        remarks.extend(target.advice().map(Remark::Note));
    }
    remarks.extend(refusals(cluster).map(Remark::Note));
    remarks
}

/// What has gone wrong with the nodes so far. Of those that ended, only the first is named: all run the same program.
fn troubles(cluster: &Cluster, remarks: &[Remark]) -> Vec<String> {
    let texts = remarks.iter().filter_map(|remark| match remark {
        Remark::Note(text) | Remark::Breach(text) => Some(text.clone()),
        _ => None,
    });
    let exit = unexpected_exits(cluster).into_iter().next();
    texts
        .chain(exit.map(|exit| format!("a node ended by itself: {exit}")))
        .collect()
}

/// Stores and shows each trouble as soon as it is known, so that nobody waits for the end of a run that can't pass. It never returns.
pub(crate) async fn watch(
    cluster: Arc<Cluster>,
    target: ClusterTarget,
    progress: Progress,
    record: EarlyRecord,
) {
    let mut shown = BTreeSet::new();
    loop {
        tokio::time::sleep(WATCH_EVERY).await;
        let is_first = shown.is_empty();
        let remarks = target.remarks();
        let mut new = troubles(&cluster, &remarks);
        new.retain(|it| shown.insert(it.clone()));
        if !new.is_empty() {
            // The end of the run stores it again, and reports an error.
            let _ = record.store(&cluster, remarks, progress.is_interrupted());
        }
        for trouble in new {
            progress.line(&trouble);
        }
        if is_first
            && !shown.is_empty()
            && let Some(advice) = target.advice()
        {
            progress.line(&advice);
        }
    }
}

/// Possible reasons why a cluster did not start, one a line.
pub(crate) fn of_failed_start(cluster: &Cluster, target: &dyn Target) -> String {
    let remarks = target.remarks();
    // Before any load, a position is rightly 0. So these are only possible reasons.
    let unfit = remarks.iter().filter_map(|remark| match remark {
        Remark::UnfitPointer { text, .. } => Some(text.clone()),
        _ => None,
    });
    let lines = breach(&remarks)
        .into_iter()
        .chain(unfit)
        .chain(target.advice())
        .chain(refused_exit(cluster, |_, _| true).or_else(|| refusals(cluster)));
    lines.map(|line| line + "\n").collect()
}

/// The calls that disks have refused, if there are any.
pub(crate) fn refusals(cluster: &Cluster) -> Option<String> {
    let calls = (0..cluster.len()).flat_map(|node| cluster.refused_calls(node));
    let calls = Vec::from_iter(calls.collect::<BTreeSet<_>>());
    (!calls.is_empty()).then(|| {
        format!(
            "Nodes were refused {}, which Partita's file system does not support. If they can't do without, leave out \
             the disk faults.",
            calls.join(", ")
        )
    })
}

/// Whether recovery and final reads would say nothing: a node broke the protocol, or one of Maelstrom's crashed, which takes
/// its state with it.
pub(crate) fn ends_the_run(cluster: &Cluster, remarks: &[Remark]) -> bool {
    breach(remarks).is_some() || cluster.relay().is_some() && !cluster.unexpected_exits().is_empty()
}

/// Describes the exits that no fault caused, each with the last lines of its log.
pub(crate) fn unexpected_exits(cluster: &Cluster) -> Vec<String> {
    let describe = |exit: &UnexpectedExit| format!("{}: {}", exit.node, how_it_ended(exit));
    cluster.unexpected_exits().iter().map(describe).collect()
}

pub(crate) fn how_it_ended(exit: &UnexpectedExit) -> String {
    let program = match exit.is_other {
        true => ", and it ran the other program (--binary-b)",
        false => "",
    };
    let log = Vec::from_iter(exit.last_words.lines().map(readable)).join(" | ");
    match log.is_empty() {
        true => format!("{}{program}; its log is empty", exit.exit),
        false => format!("{}{program}; its log ends: {log}", exit.exit),
    }
}
