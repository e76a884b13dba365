//! Says why a value that was seen can't have come from anywhere.

use partita_history::{Operation, Outcome, Value};

use super::claim::{Claim, Datum, Instead};
use super::explainer::{Explainer, precedes};
use crate::specification::OpClass;
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// The claim that nothing had put the datum there when `reader` ended; none if something may have. `puts` knows the
/// changes that would. The caller has looked at the initial state.
pub(super) fn no_source(
    explainer: &Explainer<'_>,
    datum: Datum,
    reader: &Entry,
    puts: impl Fn(&OpClass) -> bool,
) -> Option<Claim> {
    let object = explainer.object;
    let end = reader.deadline?;
    let first = object.entries.iter().find(|entry| puts(explainer.class(entry)));
    if first.is_some_and(|first| !precedes(reader, first)) {
        return None;
    }
    // The entries have no failed operations, so ask what each would have done.
    let tried = |operation: &Operation<'_>| {
        let unanswered = Operation {
            outcome: Outcome::Info,
            output: &Value::Null,
            observed: None,
            ..*operation
        };
        operation.key == object.key
            && matches!(object.specification.classify(&unanswered), Ok(Some(class)) if puts(&class))
    };
    let attempts: Vec<_> = object
        .history
        .operations()
        .enumerate()
        .filter(|(_, it)| tried(it))
        .collect();
    let mut in_time = attempts.iter().filter(|(_, it)| it.invoked.position < end);
    let instead = match (in_time.find(|(_, it)| it.outcome == Outcome::Fail), first) {
        (Some((failed, _)), _) => Instead::Failed(*failed),
        (None, Some(later)) => Instead::Later(later.id),
        (None, None) if attempts.is_empty() => Instead::Nobody,
        (None, None) => Instead::Other,
    };
    Some(Claim::NoSource {
        datum,
        by: reader.id,
        instead,
    })
}

/// The kind of such a read of a register.
pub(super) fn kind(claim: &Claim) -> AnomalyKind {
    match claim {
        Claim::NoSource {
            instead: Instead::Failed(_),
            ..
        } => AnomalyKind::ReadOfAFailedWrite,
        Claim::NoSource {
            instead: Instead::Later(_),
            ..
        } => AnomalyKind::ReadFromTheFuture,
        _ => AnomalyKind::ReadFromNowhere,
    }
}
