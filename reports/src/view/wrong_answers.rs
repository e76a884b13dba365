//! When clients got answers that are known to be wrong, whether or not they are explained.

use partita_checker::Verdict;

use super::seconds;
use crate::report::Report;

/// In seconds, in their order.
pub(super) fn moments(run: &Report<'_>) -> Vec<f64> {
    let mut wrong = Vec::new();
    for check in run
        .summary
        .checks
        .iter()
        .filter(|it| it.verdict == Verdict::Invalid)
    {
        wrong.extend(check.anomalies.iter().map(|it| it.culprit));
        wrong.extend(run.findings(check).iter().flat_map(|it| &it.wrong_answers));
    }
    let mut times = Vec::from_iter(
        wrong
            .into_iter()
            .filter_map(|id| Some(run.history.get(id)?.completed?.time)),
    );
    times.sort_unstable();
    times.dedup();
    times.into_iter().map(seconds).collect()
}
