//! Selects the operations that the drawing of an anomaly must show.

use std::collections::BTreeSet;

use partita_checker::Anomaly;
use partita_history::{History, OpId};

/// How many operations of the counterexample are drawn.
pub(super) const CORE_MAX: usize = 60;
/// How many of the last steps are drawn of one that is shown by its end.
const END_STEPS: usize = 7;

/// The operations that the anomaly refers to.
pub(super) fn named(history: &History, anomaly: &Anomaly) -> BTreeSet<OpId> {
    let named = anomaly.operations.iter().copied().chain(essential(anomaly));
    named.filter(|&id| id < history.len()).collect()
}

/// The culprit, and those that contradict one another.
fn essential(anomaly: &Anomaly) -> impl Iterator<Item = OpId> {
    let in_edges = anomaly.edges.iter().flat_map(|edge| [edge.before, edge.after]);
    [anomaly.culprit].into_iter().chain(in_edges)
}

/// The last steps of the attempt at an order, and where it is stuck; none if the counterexample is small enough to be confirmed.
fn end(anomaly: &Anomaly) -> Option<BTreeSet<OpId>> {
    let attempt = anomaly.partials.first().filter(|_| !anomaly.confirmed)?;
    let steps = attempt.steps.iter().rev().take(END_STEPS).map(|it| it.operation);
    let stuck = attempt.stuck.iter().map(|it| it.operation);
    Some(steps.chain(stuck).chain([anomaly.culprit]).collect())
}

/// The operations of the counterexample, in order. Of a long one it keeps the end of the attempt at an order, if there is one;
/// otherwise those that contradict each other, and then those nearest to the culprit.
pub(crate) fn core(history: &History, anomaly: &Anomaly) -> Vec<OpId> {
    let essential: BTreeSet<OpId> = essential(anomaly).collect();
    let mut core: Vec<OpId> = named(history, anomaly).into_iter().collect();
    if let Some(end) = end(anomaly).filter(|end| core.len() > CORE_MAX || essential.is_subset(end)) {
        core.retain(|id| end.contains(id));
    }
    core.sort_by_key(|id| {
        let far = id.abs_diff(anomaly.culprit);
        (far > 0, !essential.contains(id), far)
    });
    core.truncate(CORE_MAX);
    core.sort_unstable();
    core
}
