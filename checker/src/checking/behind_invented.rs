//! Finds a wrong order that hides behind values which no successful call has written. Only the first violation of a key is explained, and
//! the two are different bugs.

use partita_history::{History, Operation, Outcome, Value};
use rustc_hash::FxHashSet;

use crate::specification::{Model, Options};
use crate::verdict::{Analysis, AnomalyFamily, Verdict};

/// If all anomalies are such values, adds the first that is left once the reads of them are taken for unanswered. With fewer answers a
/// history can only become more correct, so that anomaly is one of the whole history.
pub(super) fn add(
    analysis: &mut Analysis,
    history: &History,
    model: &Model,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) {
    let is_invented = |family| matches!(family, AnomalyFamily::Invented | AnomalyFamily::FailedButSeen);
    let families = Vec::from_iter(analysis.anomalies.iter().map(|it| it.kind().family()));
    if !families.iter().copied().any(is_invented)
        || families.contains(&AnomalyFamily::Order)
        || !model.has_specification()
    {
        return;
    }
    let calls = history.operations().filter(|it| it.outcome != Outcome::Fail);
    let written =
        FxHashSet::from_iter(calls.map(|it| (it.key, it.input.as_pair().map_or(it.input, |(_, to)| to))));
    let is_unwritten = |it: &Operation<'_>| {
        let items = match it.output {
            Value::List(items) => &items[..],
            Value::Null => &[],
            value => std::slice::from_ref(value),
        };
        it.f == "read"
            && it.outcome == Outcome::Ok
            && items.iter().any(|item| !written.contains(&(it.key, item)))
    };
    let mut rest = history.clone();
    let mut reads = history.operations().enumerate().filter(|it| is_unwritten(&it.1));
    if reads
        .try_for_each(|(id, _)| rest.restate(id, Outcome::Info, &Value::Null))
        .is_ok()
        && let Ok(found) = crate::check(&rest, model, options, stop)
        && found.verdict == Verdict::Invalid
    {
        let mut others = found.anomalies.into_iter();
        analysis
            .anomalies
            .extend(others.find(|it| it.kind().family() == AnomalyFamily::Order));
    }
}
