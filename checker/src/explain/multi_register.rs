//! Explains violations of several registers: one of them was read with an impossible value.

use partita_history::{Outcome, Value};

use super::{Explainer, Explanation};
use crate::contradiction::multi_register;
use crate::models::multi_register::parts_of;
use crate::prose::{client_via, sentence};

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Explanation> {
    let (register, orphan) = multi_register::orphan(explainer.subhistory())?;
    let reader = &explainer.prefix[orphan.reader];
    if reader.id != explainer.violation.culprit {
        return None;
    }
    let value = parts_of(explainer.class(reader))
        .find(|part| part.is_read && part.register == register)?
        .value;
    let claim = sentence(&format!("{} that {register} = {value}", explainer.answer(reader)));
    let proof = orphan.core().iter().map(|&at| explainer.prefix[at]).collect();
    let Some(overwriter) = orphan.overwriter else {
        let (name, why) = never_written(explainer, reader.deadline, register, value);
        return Some(Explanation::new(name, format!("{claim}, but {why}.")).proved_by(proof));
    };
    let overwriter = &explainer.prefix[overwriter];
    let writes = explainer.operation(overwriter);
    let newer = parts_of(explainer.class(overwriter))
        .filter(|part| !part.is_read && part.register == register)
        .last()?
        .value;
    let text = format!(
        "{claim}, but {register} = {newer} had been acknowledged to {} {}, {}, and nobody wrote {value} again: a stale read.",
        client_via(writes),
        explainer.when(overwriter),
        explainer.gap_before(writes, explainer.operation(reader)),
    );
    Some(Explanation::new("stale read", text).proved_by(proof))
}

/// Why nothing can have left a value.
fn never_written(
    explainer: &Explainer<'_>,
    by: Option<u32>,
    register: &Value,
    value: &Value,
) -> (&'static str, String) {
    let object = explainer.object;
    let writes = |operation: &partita_history::Operation<'_>| {
        let done = partita_history::Operation {
            outcome: Outcome::Info,
            ..*operation
        };
        let class = object.specification.classify(&done).ok().flatten();
        operation.key == object.key
            && class.is_some_and(|class| {
                parts_of(&class).any(|part| !part.is_read && part.register == register && part.value == value)
            })
    };
    let writer = object.history.operations().find(writes);
    match writer {
        Some(failed) if failed.outcome == Outcome::Fail && Some(failed.invoked.position) < by => (
            "read of a failed write",
            format!(
                "the {} of that value, by {}, had been reported as failed {}",
                failed.f,
                client_via(failed),
                explainer.clock.ended(failed)
            ),
        ),
        Some(later) if later.outcome != Outcome::Fail => (
            "read from the future",
            format!(
                "the first {} of that value, by {}, began only {}",
                later.f,
                client_via(later),
                explainer.clock.at(later.invoked)
            ),
        ),
        _ => (
            "read from nowhere",
            "nobody ever wrote that value to it".to_owned(),
        ),
    }
}
