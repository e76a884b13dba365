//! Which earlier operation the culprit of an anomaly contradicts. Headlines and the choice of a crash both depend on it.

use partita_checker::{Anomaly, AnomalyKind, EdgeKind};
use partita_history::{History, OpId, Operation};

/// The operations of an anomaly whose results were known before the culprit's, the latest first.
pub fn earlier<'h>(history: &'h History, anomaly: &Anomaly) -> Vec<(OpId, Operation<'h>)> {
    let end = history.get(anomaly.culprit).and_then(|it| it.deadline());
    let all = anomaly
        .operations
        .iter()
        .filter_map(|&id| Some((id, history.get(id)?)));
    let mut earlier: Vec<_> = all
        .filter(|(_, it)| it.deadline().is_some() && it.deadline() < end)
        .collect();
    earlier.sort_by_key(|(_, it)| std::cmp::Reverse(it.deadline()));
    earlier
}

/// The operation whose effect the culprit missed, or with which it clashes. None if the anomaly does not single one out:
/// the last write of a long counterexample may be any bystander.
pub fn missed(history: &History, anomaly: &Anomaly) -> Option<OpId> {
    let earlier = earlier(history, anomaly);
    let by_cycle = anomaly.cycle.iter().find(|edge| {
        edge.before == anomaly.culprit
            && matches!(edge.kind, EdgeKind::VersionOrder | EdgeKind::ReadWrite)
            && earlier.iter().any(|(id, _)| *id == edge.after)
    });
    // A loss that final reads show has the write, the read, and at most the value that came back.
    // A wrong count comes with the last change, whichever was lost.
    let is_of_count = matches!(
        anomaly.kind(),
        AnomalyKind::LostIncrement | AnomalyKind::LostOrRepeatedChange
    );
    let is_plain = anomaly.operations.len() == 2
        || anomaly.operations.len() == 3 && anomaly.kind() == AnomalyKind::LostWrite;
    by_cycle.map(|edge| edge.after).or(earlier
        .first()
        .filter(|_| is_plain && !is_of_count)
        .map(|(id, _)| *id))
}
