//! Shrinks a history to the few operations that show its anomaly.

use anyhow::{Context, bail};
use partita_checker::transactions::AnomalyKind::ReadFromNowhere;
use partita_checker::{Anomaly, AnomalyKind, InitialState, Verdict};
use partita_history::{Event, History, OpId};

use super::build_subhistory::only;
use super::transactions;
use crate::check::choose_model::Interpretation;

/// The smallest history found that still has a violation like this one, and its events.
pub(crate) fn smaller(
    input: &Interpretation,
    anomaly: &Anomaly,
    has_transactions: bool,
) -> anyhow::Result<(History, Vec<Event>)> {
    let (history, model, mut options) = (&input.history, input.model, input.options.clone());
    // What the transactions that are left out wrote must not come from nowhere.
    let is_garbage = anomaly.kind() == AnomalyKind::Isolation(ReadFromNowhere);
    if options.before == InitialState::nothing() && !is_garbage {
        options.before = InitialState::Same;
    }
    let only =
        |operations: &[OpId]| only(history, operations).context("the operations do not form a history");
    let check = |small: &History| {
        partita_checker::check(small, model, &options, &|| false).context("the smaller history")
    };
    let (mut small, mut events) = if anomaly.is_unreadable() {
        // It is the system's fault only beside an answer that was understood.
        let with = |other: OpId| only(&[other.min(anomaly.culprit), other.max(anomaly.culprit)]);
        let f = history.operation(anomaly.culprit).f;
        let mut others =
            (0..history.len()).filter(|&id| id != anomaly.culprit && history.operation(id).f == f);
        let other = others.find(|&other| with(other).is_ok_and(|(small, _)| check(&small).is_ok()));
        with(other.context("no other answer was understood")?)?
    } else if has_transactions {
        let is_alike = |small: &History| {
            let again = partita_checker::check(small, model, &options, &|| false);
            again.is_ok_and(|again| again.anomalies.iter().any(|other| other.name == anomaly.name))
        };
        transactions::smaller(history, anomaly, &is_alike)
            .context("the transactions do not form a history")?
    } else {
        only(&anomaly.operations)?
    };
    // The smaller history must show the same violation.
    let mut again = check(&small)?;
    if again.verdict != Verdict::Invalid && options.before == InitialState::Any {
        // The other operations on its key show the state before.
        let keys = history.by_key();
        let whole = keys.get(&anomaly.key.as_ref());
        (small, events) = only(whole.map_or(&anomaly.operations, |all| all))?;
        again = check(&small)?;
    }
    if again.verdict != Verdict::Invalid {
        bail!(
            "the checker does not confirm its own counterexample: {}",
            again.reason
        );
    }
    Ok((small, events))
}
