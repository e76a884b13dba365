//! Checks logs in Kafka's style: clients send messages to keys, get offsets back, and poll the keys assigned to them.
//!
//! Histories and the names of anomalies are those of Jepsen's `jepsen.tests.kafka`; `docs/reference/logs.md` describes both. Offsets
//! are only compared and sorted, so their size costs nothing.

mod anomalies;
mod claim;
mod clients;
mod cycles;
mod index;
mod lag;
mod log_findings;
mod lost_and_duplicated;
#[cfg(test)]
mod tests;
mod words;

use partita_history::{History, Value, counted};

use self::anomalies::{Anomalies, Kind};
use self::index::Index;
use self::lost_and_duplicated::{Fate, Message};
use crate::collector::{Collector, EXAMPLES_MAX};
use crate::findings::{AnomalyCount, Findings};
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker, unspecified};
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::prose::list;
use crate::specification::Model;
use crate::verdict::Verdict;

/// The name of this check, as a model.
pub(crate) const NAME: &str = "kafka-log";

pub(crate) const MODEL: Model = unspecified(
    NAME,
    "send, poll, txn, assign, subscribe: logs in Kafka's style lose, repeat and reorder nothing",
);

fn find<'h>(
    index: &Index<'h>,
    interruption: &Interruption<'_>,
) -> Result<(Anomalies, Vec<Message<'h>>), InputError> {
    let go_on = || interruption.before(index.history.len());
    let mut anomalies = Collector::new(EXAMPLES_MAX);
    go_on()?;
    let final_polls = clients::check(index, &mut anomalies);
    go_on()?;
    let messages = lost_and_duplicated::check(index, &final_polls, &mut anomalies);
    let mut kinds = anomalies.groups().iter().map(|group| group.kind);
    let is_violated = kinds.any(|kind| !kind.is_allowed(index));
    match go_on() {
        Ok(()) => cycles::check(index, &mut anomalies),
        Err(_) if is_violated => {}
        Err(error) => return Err(error),
    }
    Ok((anomalies.sorted(), messages))
}

/// Whether a history that names no model is one of logs.
pub(crate) fn fits(history: &History) -> bool {
    if !history.functions().into_iter().any(index::has_steps) {
        return false;
    }
    let is_step = |step: &Value| matches!(step, Value::List(step) if matches!(step.first(), Some(Value::Str(f)) if index::is_step(f, "send") || index::is_step(f, "poll")));
    let mut transfers = history.rows().filter(|it| index::has_steps(it.f()));
    let first: Option<&Value> = transfers.next().map(|it| it.input());
    matches!(first, Some(Value::List(steps)) if steps.first().is_some_and(is_step))
}

/// `2 lost-write and 1 duplicate`: the allowed anomalies, or the violations. None if there are none.
fn listed(kinds: &[AnomalyCount], allowed: bool) -> Option<String> {
    let kinds = kinds.iter().filter(|it| it.is_allowed == allowed);
    let kinds: Vec<String> = kinds.map(|it| format!("{} {}", it.count, it.name)).collect();
    (!kinds.is_empty()).then(|| list(&kinds))
}

fn verdict(index: &Index<'_>, kinds: &[AnomalyCount], messages: &[Message<'_>]) -> (Verdict, String) {
    let count = |fate| messages.iter().filter(|it| it.fate == fate).count();
    let all = counted(messages.len() as u64, "message");
    if let Some(violations) = listed(kinds, false) {
        let loss = match (count(Fate::Lost), count(Fate::Unseen)) {
            (0, 0) if count(Fate::NotAskedFor) > 0 => "The logs are inconsistent".to_owned(),
            (0, 0) => "Every acknowledged message was polled, but the logs are inconsistent".to_owned(),
            (lost, 0) => format!("Lost {lost} of {all}"),
            (0, unseen) => format!("No poll returned {unseen} of {all}"),
            (lost, unseen) => format!("Lost {lost} of {all}, and no poll returned {unseen} more"),
        };
        return (Verdict::Invalid, format!("{loss}: {violations}."));
    }
    let (verdict, mut reason) = match (count(Fate::Polled), count(Fate::NotAskedFor)) {
        (0, 0) => (
            Verdict::NotExercised,
            "No message was acknowledged or polled, so nothing could be judged.".to_owned(),
        ),
        (_, 0) => (
            Verdict::Valid,
            format!(
                "Every acknowledged message was polled, at one offset and in order ({all} in {}).",
                counted(index.keys.len() as u64, "key")
            ),
        ),
        (_, open) => (
            Verdict::NotExercised,
            format!(
                "Nothing is inconsistent, but {open} of {all} may be late or lost: no poll returned them, and no final \
                 poll came to the end of their keys."
            ),
        ),
    };
    if verdict == Verdict::NotExercised && !index.unrecorded.is_empty() {
        reason += " Some polls ended ok without a result in the history; if Maelstrom wrote it, check its history.txt.";
    }
    (verdict, reason)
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
        let interruption = Interruption::new(context.stop);
        let mut index = Index::new(history, &interruption)?;
        index.may_reorder_sends |= context.options.reorders_sends;
        let (found, messages) = find(&index, &interruption)?;
        let found = words::told(&index, &found);
        let is_allowed = |kind: Kind| kind.is_allowed(&index);
        let kinds = found.counts(is_allowed);
        let (verdict, reason) = verdict(&index, &kinds, &messages);
        let allowed = listed(&kinds, true).map(|it| format!("allowed, as in Kafka: {it}"));
        let findings = match context.wants_findings {
            true => log_findings::of(history, &messages, lag::worst(&index)),
            false => Findings::default(),
        };
        Ok(CheckResult {
            anomalies: found.one_of_each_first(context.options.explained_max, is_allowed),
            assumptions: allowed.into_iter().collect(),
            findings: Findings { kinds, ..findings },
            ..CheckResult::new(verdict, reason)
        })
    }
}
