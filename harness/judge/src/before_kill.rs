//! Tells the violations that were complete before an [`UnpromisedKill`] from those that it may have caused.

use partita_checker::{Anomaly, AnomalyKind, Check, Verdict};
use partita_history::{Outcome, Value};
use partita_stored_run::evidence::UnpromisedKill;

use super::late_work::{Correction, Stop, Trial};
use crate::script;

/// For a check that has come to this verdict; `None` if no kill matters.
pub(crate) fn correction(
    kill: Option<&UnpromisedKill>,
    check: Check<'_>,
    verdict: Verdict,
    stop: Stop<'_>,
) -> Option<Correction> {
    let kill = kill.filter(|_| verdict == Verdict::Invalid)?;
    Some(match earlier(kill.time, check, stop) {
        Some(anomalies) if !anomalies.is_empty() => Correction::BeforeKill(anomalies),
        _ => Correction::AfterKill(kill.clone()),
    })
}

/// An anomaly must show both with and without the later answers, since a check may take the last reads that it gets for final ones.
fn earlier(time: u64, check: Check<'_>, stop: Stop<'_>) -> Option<Vec<Anomaly>> {
    let (history, trial) = (check.history, Trial::new(check, time, stop));
    let has_ended = |id| {
        history
            .get(id)
            .and_then(|it| it.completed)
            .is_some_and(|it| it.time < time)
    };
    let mut until_then = history.clone();
    for id in (0..history.len()).filter(|&id| !has_ended(id)) {
        until_then.restate(id, Outcome::Info, &Value::Null).ok()?;
    }
    // What is only missing is missed all the more without the later answers.
    let is_absence = |it: &Anomaly| match script::is_path(check.model.name) {
        true => it.operations.len() < 2,
        false => matches!(it.kind(), AnomalyKind::LostItem | AnomalyKind::LostElement),
    };
    let (mut anomalies, _) = trial.findings_in(&until_then)?;
    anomalies.retain(|it| has_ended(it.culprit) && !is_absence(it));
    if !anomalies.is_empty() {
        let (all, _) = trial.findings_in(history)?;
        anomalies.retain(|it| all.iter().any(|same| same.culprit == it.culprit));
    }
    anomalies.truncate(check.options.explained_max);
    Some(anomalies)
}
