//! Reads the runs of earlier versions. They have no evidence, so this alone may read what their facts say.

use partita_reports::run::{SHRUNK_STEPS, Summary};

use crate::check::cluster::recovery_failure::{LAGS, LEADS_BEHIND, RecoveryFailure};
use crate::verdict::NOT_RECOVERED;

/// The first way in which the cluster did not recover, as far as its name needs it.
pub(crate) fn failed_recovery(summary: &Summary) -> Option<RecoveryFailure> {
    let what = summary.facts.get(NOT_RECOVERED)?;
    Some(RecoveryFailure::new(what.replace(LEADS_BEHIND, LAGS)))
}

/// Whether shrinking has kept this run, at a time when it stored no cause.
pub(crate) fn is_shrunk_test_case(summary: &Summary) -> bool {
    summary.facts.contains_key(SHRUNK_STEPS)
}
