//! Results that can't be decoded or understood. Such a result never contributes to a pass.
//!
//! The result of an operation that ended ok is unreadable if its client says so ([`Value::unreadable`]), or if the model
//! understands the call and not the result. That is a violation, if other results of the function show that client and
//! model can read what the system says. If none does, they are at fault, and there is no verdict.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::{History, OpId, Operation, Outcome, Value, counted};

use crate::input_error::InputError;
use crate::prose::{Clock, client_via, sentence};
use crate::specification::{OpClass, Specification};
use crate::verdict::{Analysis, Anomaly, AnomalyKind, Verdict};

/// How many characters of a result are shown.
const SHOWN_MAX: usize = 300;

/// What a model makes of an operation.
pub(crate) enum Answer {
    /// The model understands the whole operation.
    Understood(Option<OpClass>),
    /// The model understands the call alone.
    Unreadable {
        /// What the operation did, for all that is known without its result.
        class: Option<OpClass>,
        /// What the model expected; none if the client could not decode the answer.
        expected: Option<String>,
    },
}

/// What a model makes of an operation.
///
/// # Errors
/// In words, if the call makes no sense to the model.
pub(crate) fn read(specification: &dyn Specification, operation: &Operation<'_>) -> Result<Answer, String> {
    let is_ok = operation.outcome == Outcome::Ok;
    let expected = if is_ok && undecoded(operation.output).is_some() {
        None
    } else {
        match specification.classify(operation) {
            Ok(class) => return Ok(Answer::Understood(class)),
            // That models count in integers is our limit, and no fault of a system that has fractions.
            Err(message) if !is_ok || has_other_number(operation.output) => return Err(message),
            Err(message) => Some(message),
        }
    };
    let class = specification.classify(&Operation {
        outcome: Outcome::Info,
        output: &Value::Null,
        ..*operation
    })?;
    Ok(Answer::Unreadable { class, expected })
}

/// What a client could not decode: the whole result, or one read of a transaction.
fn undecoded(result: &Value) -> Option<&str> {
    let Value::List(parts) = result else {
        return result.as_unreadable();
    };
    parts.iter().find_map(|part| match part {
        Value::List(part) => part.last()?.as_unreadable(),
        _ => None,
    })
}

/// False if no client says of any answer that it could not decode it.
pub(crate) fn has_undecoded(history: &History) -> bool {
    history.value_parts().any(|value| undecoded(value).is_some())
}

fn has_other_number(value: &Value) -> bool {
    leaves(value).iter().any(|leaf| matches!(leaf, Value::Number(_)))
}

/// The numbers and texts in a value, but for those that also stand for "nothing there".
fn leaves(value: &Value) -> Vec<&Value> {
    let (mut found, mut open) = (Vec::new(), vec![value]);
    while let Some(value) = open.pop() {
        match value {
            Value::List(items) => open.extend(items),
            Value::Map(map) => open.extend(map.entries().iter().map(|(_, value)| value)),
            Value::Null | Value::Int(0) | Value::Bool(false) => {}
            Value::Str(text) if text.is_empty() => {}
            _ => found.push(value),
        }
    }
    found
}

/// Whether a result holds something that its call did not. "Nothing there" and an echo come without any decoding: who looks
/// for values in the wrong place still reads a 404 well.
fn is_news(operation: &Operation<'_>) -> bool {
    if operation.output.is_null() || operation.output == operation.input {
        return false;
    }
    let mut asked = leaves(operation.input);
    let describe = leaves(operation.output);
    describe.len() > asked.len() || {
        asked.sort_unstable();
        describe.iter().any(|leaf| asked.binary_search(leaf).is_err())
    }
}

/// How well the results of each function were read.
#[derive(Default)]
pub(crate) struct AnswerCounts(BTreeMap<String, Counts>);

#[derive(Default)]
struct Counts {
    understood: usize,
    /// Results of changes that have another form than the model knows. Systems acknowledge in many ways, and one of those
    /// may look like ours by chance: the new count after the first increment is its amount.
    acknowledged_otherwise: usize,
}

impl AnswerCounts {
    /// Counts an operation, and what was made of it.
    pub(crate) fn count(
        &mut self,
        specification: &dyn Specification,
        operation: &Operation<'_>,
        answer: &Answer,
    ) {
        let is_understood = match answer {
            Answer::Understood(_) if operation.outcome == Outcome::Ok && is_news(operation) => true,
            Answer::Unreadable {
                class: Some(class),
                expected: Some(_),
            } if !specification.is_observer(class) => false,
            _ => return,
        };
        let counts = match self.0.get_mut(operation.f) {
            Some(counts) => counts,
            None => self.0.entry(operation.f.to_owned()).or_default(),
        };
        counts.understood += usize::from(is_understood);
        counts.acknowledged_otherwise += usize::from(!is_understood);
    }

    /// Whether an unreadable result of this function is the system's fault.
    pub(crate) fn blames_system(&self, f: &str) -> bool {
        let is_understood = |counts: &Counts| counts.understood >= counts.acknowledged_otherwise.max(1);
        match self.0.get(f) {
            Some(counts) => is_understood(counts),
            // These read in order to change, and never give a value of their own: reads show that values are understood.
            None => matches!(f, "cas" | "transfer") && self.0.get("read").is_some_and(is_understood),
        }
    }
}

/// An operation whose result is a violation by itself.
pub(crate) struct Unreadable {
    pub(crate) operation: OpId,
    expected: Option<String>,
}

impl Unreadable {
    /// The result, and what is wrong with it.
    fn describe(&self, operation: &Operation<'_>) -> String {
        let text = match undecoded(operation.output) {
            Some(bytes) => bytes.to_owned(),
            None => shown(operation.output),
        };
        match &self.expected {
            Some(expected) => format!("`{text}` ({expected})"),
            None => format!("`{text}`"),
        }
    }
}

/// A value in short.
pub(crate) fn shown(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(SHOWN_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

/// The operations with unreadable results, in the order in which they ended. `operations` are numbered by their places.
///
/// # Errors
/// When a call makes no sense to the model, or the results of a function were never understood.
pub(crate) fn unreadable<'a>(
    operations: impl Iterator<Item = (OpId, Operation<'a>)>,
    specification: &dyn Specification,
) -> Result<Vec<Unreadable>, InputError> {
    let mut tally = AnswerCounts::default();
    let mut found = Vec::new();
    for (id, operation) in operations {
        let answer =
            read(specification, &operation).map_err(|message| InputError::new(id, &operation, message))?;
        tally.count(specification, &operation, &answer);
        if let Answer::Unreadable { expected, .. } = answer {
            found.push((
                operation,
                Unreadable {
                    operation: id,
                    expected,
                },
            ));
        }
    }
    found.sort_by_key(|(operation, _)| operation.deadline());
    if let Some((operation, first)) = found.iter().find(|(it, _)| !tally.blames_system(it.f)) {
        let f = operation.f;
        let how_many = match tally.0.get(f) {
            Some(counts) if counts.understood > 0 => format!("most results of `{f}` were not understood"),
            _ => format!("no result of `{f}` that holds a value was understood"),
        };
        let message = format!(
            "{how_many}, so the client, its definition or the model does not fit the system; the first answer was {}",
            first.describe(operation)
        );
        return Err(InputError::not_understood(first.operation, operation, message));
    }
    Ok(found.into_iter().map(|(_, unreadable)| unreadable).collect())
}

/// Adds unreadable results to what was found without them. At most so many are explained: the first of each key.
pub(crate) fn add(analysis: &mut Analysis, history: &History, found: &[Unreadable], explained_max: usize) {
    let (clock, name) = (Clock::new(history), AnomalyKind::UnreadableAnswer.name());
    let mut keys = BTreeSet::new();
    let firsts = found
        .iter()
        .filter(|it| keys.insert(history.operation(it.operation).key));
    let mut anomalies: Vec<Anomaly> = Vec::new();
    for unreadable in firsts {
        let operation = history.operation(unreadable.operation);
        // A history that is judged as a whole has one result for all keys.
        let place = analysis
            .keys
            .binary_search_by(|it| it.key.as_ref().cmp(&operation.key));
        if let Some(result) = analysis.keys.get_mut(place.unwrap_or(0)) {
            result.verdict = Verdict::Invalid;
            result.verified_events = result.verified_events.min(operation.deadline().unwrap_or(0));
        }
        if anomalies.len() >= explained_max {
            continue;
        }
        let on = operation
            .key
            .map_or(String::new(), |key| format!(" on key {key}"));
        let story = format!(
            "{} the `{}` of {}{on} succeeded with {}, which no client can have written. Other answers to `{}` were \
             understood.",
            sentence(&clock.ended(operation)),
            operation.f,
            client_via(operation),
            unreadable.describe(&operation),
            operation.f
        );
        anomalies.push(Anomaly {
            key: operation.key.cloned(),
            ..Anomaly::new(history, name, vec![unreadable.operation], story)
        });
    }
    let Some(first) = found.first() else { return };
    let besides = match analysis.verdict {
        Verdict::Invalid => format!(" Besides: {}", analysis.reason),
        _ => String::new(),
    };
    let operation = history.operation(first.operation);
    analysis.reason = format!(
        "{} succeeded with what no client can have written ({name}), the first `{}` with {}.{besides}",
        counted(found.len() as u64, "operation"),
        operation.f,
        first.describe(&operation)
    );
    analysis.verdict = Verdict::Invalid;
    analysis.anomalies.splice(0..0, anomalies);
    if let Some(isolation) = &mut analysis.isolation {
        // No level allows to read what nobody wrote.
        for rung in &mut isolation.levels {
            rung.verdict = Verdict::Invalid;
            rung.broken_by.get_or_insert_with(|| name.to_owned());
        }
        isolation.strongest.clear();
        isolation.weakest_broken = vec![partita_transactions::Level::ReadUncommitted];
    }
}

#[cfg(test)]
mod tests;
