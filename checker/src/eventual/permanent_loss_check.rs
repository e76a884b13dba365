//! Says whether anything was lost for good: in a history that is not linearizable, and in one that ended too soon.

use partita_history::History;

use super::checkers::{named, weakening};
use super::models::{QUEUE, REGISTER};
use crate::specification::Options;
use crate::verdict::{Analysis, Anomaly, Verdict};

/// How the sentences begin.
const LOST: &str = "Something was lost for good";
const SEEMS_LOST: &str = "Something was lost, unless the final reads came too soon";
const NOT_LOST: &str = "Nothing was lost for good";
const NO_MORE: &str = "The final reads show no further loss";
const NOT_KNOWN: &str = "No final read shows whether anything was lost for good";

fn is_loss(anomaly: &Anomaly) -> bool {
    anomaly.name.starts_with("lost ") || anomaly.name.ends_with(" vanished")
}

/// Adds a sentence to the reason of an invalid result: whether the final reads show a loss. If they do, a loss becomes the first
/// anomaly. Does nothing for a model without the level eventual, or if the sentence is there already.
pub fn add_loss(analysis: &mut Analysis, history: &History, options: &Options) {
    let checker = weakening(analysis.model.trim_start_matches("sequential-"));
    let Some(checker) =
        checker.filter(|_| analysis.verdict == Verdict::Invalid && loss_sentence(analysis).is_none())
    else {
        return;
    };
    let Ok(mut findings) = (checker.find)(history, options) else {
        return;
    };
    // Every stale read of a register returns an overwritten value. So it must be clear that the test meant a read as final.
    let is_final = findings.final_reads > 0
        && (findings.is_settled || checker.eventual.model.name != REGISTER.model.name);
    let is_loss_reported = analysis.anomalies.iter().any(is_loss);
    let sentence = match (findings.summary(true), findings.summary(false)) {
        (Some(lost), _) if is_final => {
            analysis.anomalies.sort_by_key(|anomaly| !is_loss(anomaly));
            let mut loss = findings.losses.swap_remove(0);
            // An operation of unknown outcome may leave the history linearizable for longer than the loss needs to show.
            let key = analysis.keys.iter().find(|it| it.key == loss.key);
            let linearizable = key.map_or(0, |key| key.verified_events.saturating_add(1));
            loss.prefix_events = loss.prefix_events.max(linearizable.min(history.events()));
            let is_same = |first: &Anomaly| first.name == loss.name && first.culprit == loss.culprit;
            // For a register, what linearizability calls a lost write is the same story with a smaller proof.
            if !(is_loss_reported && checker.eventual.model.name == REGISTER.model.name
                || analysis.anomalies.first().is_some_and(is_same))
            {
                analysis.anomalies.insert(0, loss);
            }
            format!("{}: {lost}.", if findings.is_settled { LOST } else { SEEMS_LOST })
        }
        _ if !is_final || findings.unexercised().is_some() => match is_loss_reported {
            true => return,
            false => format!("{NOT_KNOWN}."),
        },
        _ if is_loss_reported => format!("{NO_MORE}."),
        (_, Some(others)) => format!("{NOT_LOST}, but it is not eventually consistent either: {others}."),
        _ if checker.eventual.model.name == QUEUE.model.name => {
            format!("{NOT_LOST}, as far as the drained queue shows.")
        }
        _ => format!("{NOT_LOST}, and the final reads agree."),
    };
    analysis.reason = format!("{} {sentence}", analysis.reason);
}

/// For a test that knows that its system had not settled in the end; `why` says so, as a clause. Makes an invalid result of an
/// eventual model *not exercised*, if waiting longer could have mended all that was found.
pub fn doubt_loss(analysis: &mut Analysis, history: &History, options: &Options, why: &str) {
    let checker = named(&analysis.model).filter(|_| analysis.verdict == Verdict::Invalid);
    let findings = checker.and_then(|checker| (checker.find)(history, options).ok());
    let Some(findings) = findings.filter(|findings| findings.may_be_late()) else {
        return;
    };
    let found = findings.summary(true).or(findings.summary(false));
    let found = found.unwrap_or_default();
    analysis.reason = format!("Late and lost data can't be distinguished, because {why}: {found}.");
    analysis.verdict = Verdict::NotExercised;
    analysis.anomalies.clear();
    let keys = analysis.keys.iter_mut();
    for key in keys.filter(|key| key.verdict == Verdict::Invalid) {
        key.verdict = Verdict::NotExercised;
    }
}

/// The sentence that [`add_loss`] added.
pub fn loss_sentence(analysis: &Analysis) -> Option<&str> {
    let begins = [LOST, SEEMS_LOST, NOT_LOST, NO_MORE, NOT_KNOWN].map(|words| analysis.reason.rfind(words));
    begins
        .into_iter()
        .flatten()
        .max()
        .map(|at| &analysis.reason[at..])
}
