//! Explains violations of strings with write and append.

use super::{Explainer, Explanation, precedes};
use crate::contradiction::kv::{self, WrongRead};
use crate::prose::{client_via, sentence};
use crate::verdict::loss;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Explanation> {
    let object = explainer.object;
    let (found, fault) = kv::fault(explainer.subhistory())?;
    let read = &explainer.prefix[found.culprit];
    if read.id != explainer.violation.culprit {
        return None;
    }
    let claim = sentence(&format!(
        "{} {}",
        explainer.when(read),
        explainer.claim(read, &explainer.class(read).result)
    ));

    let (name, text) = match fault {
        WrongRead::Nowhere => (
            "read from nowhere",
            format!("{claim}, but nothing that anybody had written or appended by then can have given that."),
        ),
        WrongRead::TooOften(part) => {
            let is_it = |at: &&usize| {
                let operation = explainer.operation(&explainer.prefix[**at]);
                operation.f == "append" && *operation.input == part.as_str().into()
            };
            let times = match found.operations.iter().filter(is_it).count() {
                1 => "once".to_owned(),
                n => format!("{n} times"),
            };
            (
                "duplicate append",
                format!("{claim}, which contains {part:?} more often than it had been appended ({times})."),
            )
        }
        WrongRead::Missing(appends) => {
            let append = &explainer.prefix[*appends.first()?];
            let writes = explainer.operation(append);
            let before = format!(
                "{} had been acknowledged to {} {}, {}",
                explainer.describe(append),
                client_via(writes),
                explainer.when(append),
                explainer.gap_before(writes, explainer.operation(read)),
            );
            let part = writes.input.to_string();
            let shows = |entry: &&crate::subhistory::Entry| {
                let operation = explainer.operation(entry);
                operation.f == "read"
                    && entry.deadline.is_some()
                    && operation.output.to_string().contains(&part)
            };
            let since = || object.entries.iter().filter(|other| !precedes(other, read));
            // Once the text is written anew, no read can tell.
            let until_written =
                since().take_while(|other| ["read", "append"].contains(&explainer.operation(other).f));
            let reads = until_written
                .filter(|other| explainer.operation(other).f == "read" && other.deadline.is_some());
            let seen_since = since().find(shows);
            let is_gone = seen_since.is_none() && reads.count() > 1;
            match seen_since.or_else(|| object.entries.iter().find(shows)) {
                _ if appends.len() > 1 => (
                    loss::WRITE,
                    format!(
                        "{claim}, which contains {part:?} less often than it had been appended and acknowledged ({} \
                         times); the first time, {before}.",
                        appends.len()
                    ),
                ),
                Some(other) if is_gone => (
                    loss::WRITE,
                    format!(
                        "{claim}, but {before}, and nothing was written over it; {} saw it {}, but no later read did: the \
                         acknowledged append was lost.",
                        explainer.who(other),
                        explainer.when(other)
                    ),
                ),
                Some(other) => (
                    "stale read",
                    format!(
                        "{claim}, but {before}, and nothing was written over it; {} saw it {}, so it was not lost, but this \
                         read is old.",
                        explainer.who(other),
                        explainer.when(other)
                    ),
                ),
                None => (
                    loss::WRITE,
                    format!(
                        "{claim}, but {before}, and nothing was written over it; no read ever showed it: the acknowledged \
                         append was lost."
                    ),
                ),
            }
        }
    };
    let proof = found.operations.iter().map(|&at| explainer.prefix[at]).collect();
    Some(Explanation::new(name, text).proved_by(proof))
}
