//! Checks that no node exited by itself.

use super::Evidence;
use crate::verdict::CheckOutcome;

pub(super) fn check(run: &Evidence<'_>) -> Option<CheckOutcome> {
    Some(match run.observed.unexpected_exits.as_deref()? {
        [] => CheckOutcome::Valid("no node ended by itself".into()),
        [only] => CheckOutcome::Invalid(format!("a node ended by itself: {only}")),
        several => {
            let (count, exits) = (several.len(), several.join("; and "));
            CheckOutcome::Invalid(format!("nodes ended by themselves, {count} times: {exits}"))
        }
    })
}
