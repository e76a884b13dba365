//! Explains an element that stayed on the node which accepted it, and never reached another.

use partita_checker::{Anomaly, AnomalyKind};
use partita_history::{History, Operation, Outcome};
use partita_stored_run::Run;
use partita_stored_run::diagram::MarkKind;
use partita_stored_run::history_queries::ended;

use super::claim::{Claim, LinkCut};
use super::partitions;

/// A partition that begins so soon after a write can still catch it on its way.
const ON_ITS_WAY_NS: u64 = 1_000_000_000;

/// The addition of a lost element, if its own node has it in the end. The cause is then to be found at that time, and not at
/// the final read that lacks it.
#[doc(hidden)]
pub fn undelivered_write<'h>(history: &'h History, anomaly: &Anomaly) -> Option<Operation<'h>> {
    let read = history
        .get(anomaly.culprit)
        .filter(|_| anomaly.kind() == AnomalyKind::LostElement)?;
    let mut operations = anomaly.operations.iter().filter_map(|&id| history.get(id));
    let write = operations.find(|it| it.f != read.f && it.node != read.node)?;
    let own_reads = history
        .operations()
        .filter(|it| (it.f, it.key, it.node, it.outcome) == (read.f, read.key, write.node, Outcome::Ok));
    let last = own_reads.max_by_key(|it| it.invoked.position)?;
    last.output.items().contains(write.input).then_some(write)
}

/// The partition between the two nodes, and the message that was lost, as far as they are known.
pub(super) fn claims<'r>(run: &'r Run, anomaly: &Anomaly) -> Vec<Claim<'r>> {
    let history = &run.history;
    let Some(write) = undelivered_write(history, anomaly) else {
        return Vec::new();
    };
    let lost = lost_message(run, anomaly);
    let ends = write.node.zip(history.operation(anomaly.culprit).node);
    let direct = ends.map(|(from, to)| (from, to, ended(&write)..=ended(&write) + ON_ITS_WAY_NS));
    // Gossip may take several hops, of which any can be cut.
    let hop = lost.map(|(_, from, to, sent)| (from, to, sent..=sent + ON_ITS_WAY_NS));
    let cut = direct.into_iter().chain(hop).find_map(|(from, to, times)| {
        let (began, healed) = partitions::link_cut(history, from, to, &times)?;
        let add = *anomaly
            .operations
            .iter()
            .find(|&&id| history.get(id).is_some_and(|it| it.invoked == write.invoked))?;
        Some(Claim::LinkCut(LinkCut {
            add,
            from,
            to,
            began,
            healed,
        }))
    });
    cut.into_iter()
        .chain(lost.map(|(word, from, to, sent)| Claim::Dropped { word, from, to, sent }))
        .collect()
}

/// The type, sender, receiver and time of the lost message that the run's diagram marks. That is about the first anomaly.
fn lost_message<'r>(run: &'r Run, anomaly: &Anomaly) -> Option<(&'r str, &'r str, &'r str, u64)> {
    run.anomalies().next().filter(|(_, first)| *first == anomaly)?;
    let diagram = run.messages.as_ref()?;
    let mark = diagram
        .marks
        .iter()
        .find(|mark| mark.kind == MarkKind::Violation)?;
    let mut lost = diagram.arrows.iter().filter(|arrow| arrow.arrived_us.is_none());
    let arrow = lost.find(|arrow| (Some(arrow.to), arrow.sent_us) == (mark.lane, mark.time_us))?;
    let (from, to) = (diagram.lanes.get(arrow.from)?, diagram.lanes.get(arrow.to)?);
    Some((&arrow.word, from, to, arrow.sent_us.saturating_mul(1_000)))
}
