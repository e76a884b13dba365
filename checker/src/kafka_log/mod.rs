//! Checks logs in Kafka's style: clients send messages to keys, get offsets back, and poll the keys assigned to them.
//!
//! Histories and the names of anomalies are those of Jepsen's `jepsen.tests.kafka`; `docs/logs.md` describes both. Offsets
//! are only compared and sorted, so their size costs nothing.

mod clients;
mod cycles;
mod findings;
mod index;
mod lag;
mod lost_and_duplicated;
#[cfg(test)]
mod tests;

use partita_history::{History, Value, counted};

use self::findings::Findings;
use self::index::Index;
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker, unspecified};
use crate::input_error::InputError;
use crate::prose::list;
use crate::specification::Model;
use crate::verdict::{Anomaly, Verdict};

pub use self::findings::Errors;
pub use self::lag::Lag;
pub use self::lost_and_duplicated::{Fate, Message};

/// The name of this check, as a model.
pub const NAME: &str = "kafka-log";

pub(crate) const MODEL: Model = unspecified(
    NAME,
    "send, poll, txn, assign, subscribe: logs in Kafka's style lose, repeat and reorder nothing",
);

/// All that was found in a history of logs.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct LogAnalysis<'h> {
    /// The verdict.
    pub verdict: Verdict,
    /// Why, in one sentence.
    pub reason: String,
    /// The kinds of anomalies that occurred, loss first.
    pub errors: Vec<Errors>,
    /// The messages that were acknowledged or polled.
    pub messages: Vec<Message<'h>>,
    /// The poll that was furthest behind; none if no poll was.
    pub worst_lag: Option<Lag<'h>>,
}

/// Checks a history of logs, in near-linear time.
///
/// # Errors
/// If an operation does not have the expected shape, or a message is sent twice to one key.
pub fn analyse(history: &History) -> Result<LogAnalysis<'_>, InputError> {
    let index = Index::new(history)?;
    let mut findings = Findings::new(&index);
    let final_polls = clients::check(&index, &mut findings);
    let messages = lost_and_duplicated::check(&index, &final_polls, &mut findings);
    cycles::check(&index, &mut findings);
    let errors = findings.into_errors();
    let (verdict, mut reason) = verdict(&errors, &messages, index.keys.len());
    if verdict == Verdict::NotExercised && !index.unrecorded.is_empty() {
        reason += " Some polls ended ok without a result in the history; if Maelstrom wrote it, check its history.txt.";
    }
    Ok(LogAnalysis {
        verdict,
        reason,
        errors,
        messages,
        worst_lag: lag::worst(&index),
    })
}

/// Whether a history that names no model is one of logs.
pub(crate) fn fits(history: &History) -> bool {
    if !history.functions().into_iter().any(index::has_steps) {
        return false;
    }
    let is_step = |step: &Value| matches!(step, Value::List(step) if matches!(step.first(), Some(Value::Str(f)) if f == "send" || f == "poll"));
    let mut transfers = history.rows().filter(|it| index::has_steps(it.f()));
    let first: Option<&Value> = transfers.next().map(|it| it.input());
    matches!(first, Some(Value::List(steps)) if steps.first().is_some_and(is_step))
}

fn verdict(errors: &[Errors], messages: &[Message<'_>], keys: usize) -> (Verdict, String) {
    let count = |fate| messages.iter().filter(|it| it.fate == fate).count();
    let all = counted(messages.len() as u64, "message");
    let violations: Vec<String> = errors
        .iter()
        .filter(|it| !it.is_allowed)
        .map(Errors::counted)
        .collect();
    if !violations.is_empty() {
        let loss = match (count(Fate::Lost), count(Fate::Unseen)) {
            (0, 0) if count(Fate::NotAskedFor) > 0 => "The logs are inconsistent".to_owned(),
            (0, 0) => "Every acknowledged message was polled, but the logs are inconsistent".to_owned(),
            (lost, 0) => format!("Lost {lost} of {all}"),
            (0, unseen) => format!("No poll returned {unseen} of {all}"),
            (lost, unseen) => format!("Lost {lost} of {all}, and no poll returned {unseen} more"),
        };
        return (Verdict::Invalid, format!("{loss}: {}.", list(&violations)));
    }
    match (count(Fate::Polled), count(Fate::NotAskedFor)) {
        (0, 0) => (
            Verdict::NotExercised,
            "No message was acknowledged or polled, so nothing could be judged.".to_owned(),
        ),
        (_, 0) => (
            Verdict::Valid,
            format!(
                "Every acknowledged message was polled, at one offset and in order ({all} in {}).",
                counted(keys as u64, "key")
            ),
        ),
        (_, open) => (
            Verdict::NotExercised,
            format!(
                "Nothing is inconsistent, but {open} of {all} may be late or lost: no poll returned them, and no final \
                 poll came to the end of their keys."
            ),
        ),
    }
}

/// The check behind the model [`NAME`].
pub(crate) struct KafkaLogChecker;

impl HistoryChecker for KafkaLogChecker {
    fn name(&self) -> &str {
        NAME
    }

    fn summary(&self) -> &str {
        MODEL.summary
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let analysis = analyse(history)?;
        let (allowed, violations): (Vec<_>, Vec<_>) =
            analysis.errors.into_iter().partition(|it| it.is_allowed);
        // One of each kind comes before the second of any.
        let examples = violations
            .into_iter()
            .flat_map(|it| it.examples.into_iter().enumerate());
        let mut examples: Vec<(usize, Anomaly)> = examples.collect();
        examples.sort_by_key(|&(number, _)| number);
        let is_shown = |(place, (number, _)): &(usize, (usize, Anomaly))| {
            *number == 0 || *place < context.options.explained_max
        };
        let shown = examples.into_iter().enumerate().filter(is_shown);
        let allowed: Vec<String> = allowed.iter().map(Errors::counted).collect();
        let allowed = (!allowed.is_empty()).then(|| format!("allowed, as in Kafka: {}", list(&allowed)));
        Ok(CheckResult {
            anomalies: shown.map(|(_, (_, anomaly))| anomaly).collect(),
            assumptions: allowed.into_iter().collect(),
            ..CheckResult::new(analysis.verdict, analysis.reason)
        })
    }
}
