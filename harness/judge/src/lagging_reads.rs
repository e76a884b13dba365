//! Recognises a node that answers reads from its own state. Many servers are meant to, and their first stale read hides all else.

use partita_checker::{Analysis, AnomalyKind, Model, ObjectLevel};
use partita_history::{History, Operation, Outcome, object, printable};

use super::broken_clients::before_faults;

pub fn sentence(node: &str) -> String {
    format!(
        "{} lags: without any fault it answered a read with old data, as a follower does that reads its own state. A system that \
         is meant to do so has to state its weaker promise (docs/cluster/connect.md)",
        printable(node)
    )
}

/// For a node that has lagged in a trial with one client and this fault.
pub fn sentence_after(node: &str, fault: &str) -> String {
    format!(
        "{} lags: in the trial with {fault} it answered a read with old data, as a follower does that reads its own state before it has \
         caught up. A system that is meant to do so has to state its weaker promise (docs/cluster/connect.md)",
        printable(node)
    )
}

/// The node of the first anomaly, if that is an old value which was read before any fault, and the newer one was not lost.
pub fn node<'a>(check: &Analysis, history: &'a History) -> Option<&'a str> {
    let read = old_read(check, history)?;
    read.node
        .filter(|_| before_faults(history).any(|it| it.invoked == read.invoked))
}

/// The node of the first anomaly, if that is an old value which was read at any time. A fault may have lost the newer one, so the check
/// must not say so.
pub fn node_after_fault<'a>(check: &Analysis, history: &'a History) -> Option<&'a str> {
    let are_stale = check
        .anomalies
        .iter()
        .all(|it| it.kind() == AnomalyKind::StaleRead);
    old_read(check, history)?.node.filter(|_| are_stale)
}

fn old_read<'a>(check: &Analysis, history: &'a History) -> Option<Operation<'a>> {
    let (anomaly, model) = (check.anomalies.first()?, Model::by_name(&check.model)?);
    let read = history.get(anomaly.culprit)?;
    let is_read = |f| object::signature(f).is_read_only;
    let mut later = history
        .operations()
        .filter(|it| it.invoked.time > read.invoked.time && it.outcome == Outcome::Ok);
    let is_lag = matches!(anomaly.kind(), AnomalyKind::StaleRead | AnomalyKind::LostWrite)
        && model.level() == Some(ObjectLevel::Linearizable)
        && model.at(ObjectLevel::Eventual).is_some()
        && is_read(read.f)
        // Where only the leader serves reads, old data is a bug.
        && before_faults(history).any(|it| is_read(it.f) && it.outcome == Outcome::Ok && it.node != read.node)
        && later.any(|it| is_read(it.f) && it.key == read.key && it.output != read.output);
    is_lag.then_some(read)
}
