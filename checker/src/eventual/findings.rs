//! Collects what an eventual check finds on all keys, and makes a verdict of it.

use std::collections::BTreeSet;

use partita_history::{History, Outcome, Value, counted};

use super::final_reads::FinalReads;
use super::operation::Op;
use crate::history_checker::CheckResult;
use crate::prose::{Clock, client, client_via, list, list_first, sentence};
use crate::specification::Options;
use crate::unreadable_results;
use crate::verdict::{Anomaly, Verdict};

/// How many nodes or items a sentence names.
pub(super) const NAMED_MAX: usize = 5;

/// A kind of violation.
#[derive(PartialEq, Eq)]
pub(super) struct Kind {
    pub(super) name: &'static str,
    /// What is counted, and what is said of it: `element`, `missing in the end`.
    pub(super) noun: &'static str,
    pub(super) said: &'static str,
    pub(super) is_loss: bool,
}

pub(super) const DISAGREE: Kind = Kind {
    name: "final reads disagree",
    noun: "disagreement",
    said: "between final reads",
    is_loss: false,
};

/// What was found so far.
pub(crate) struct Findings<'h> {
    history: &'h History,
    pub(super) words: Words,
    explained_max: usize,
    pub(super) losses: Vec<Anomaly>,
    others: Vec<Anomaly>,
    counts: Vec<(&'static Kind, usize)>,
    /// The first thing that may be late or lost, as a clause.
    doubt: Option<String>,
    /// Whether a result showed that something acknowledged had arrived.
    pub(super) is_exercised: bool,
    /// How many reads or drains could have shown a loss.
    pub(super) final_reads: usize,
    /// Whether the test marked or awaited final reads.
    pub(super) is_settled: bool,
    unanswered: BTreeSet<String>,
    /// The reason of a pass, without a full stop.
    pub(super) passed: String,
    assumptions: Vec<String>,
}

impl<'h> Findings<'h> {
    pub(super) fn new(history: &'h History, options: &Options) -> Findings<'h> {
        let mut assumptions = options.assumptions();
        assumptions.push("the system had settled when the final reads began".to_owned());
        Findings {
            history,
            words: Words(Clock::new(history)),
            explained_max: options.explained_max.max(1),
            losses: Vec::new(),
            others: Vec::new(),
            counts: Vec::new(),
            doubt: None,
            is_exercised: false,
            final_reads: 0,
            is_settled: false,
            unanswered: BTreeSet::new(),
            passed: String::new(),
            assumptions,
        }
    }

    /// Counts the final reads of one key.
    pub(super) fn note(&mut self, finals: &FinalReads<'_>) {
        self.final_reads += finals.certain.len();
        self.is_settled |= finals.is_settled;
        self.unanswered.extend(finals.unanswered.iter().map(reader));
        if let ([], [], [read, ..]) = (&finals.certain[..], &finals.early[..], &finals.unanswered[..])
            && let Some(key) = read.key
        {
            self.doubt(|| format!("none succeeded for key {}", shown(key)));
        }
    }

    /// Adds so many violations of one key. `ops` show one of them, and the last is the culprit.
    pub(super) fn violation(&mut self, kind: &'static Kind, count: usize, ops: &[Op<'_>], story: String) {
        match self.counts.iter_mut().find(|(known, _)| *known == kind) {
            Some((_, all)) => *all += count,
            None => self.counts.push((kind, count)),
        }
        let anomalies = if kind.is_loss {
            &mut self.losses
        } else {
            &mut self.others
        };
        if anomalies.len() < self.explained_max {
            let ids: BTreeSet<_> = ops.iter().map(|op| op.id).collect();
            let anomaly = Anomaly::new(
                self.history,
                kind.name,
                ids.into_iter().collect(),
                sentence(&story),
            );
            anomalies.push(Anomaly {
                key: ops.last().and_then(|op| op.key).cloned(),
                culprit: ops.last().map_or(anomaly.culprit, |op| op.id),
                ..anomaly
            });
        }
    }

    /// Two final reads differ. `said` gives what one of them answered.
    pub(super) fn disagreement(
        &mut self,
        finals: &FinalReads<'_>,
        has_unknown: bool,
        [a, b]: [(Op<'_>, String); 2],
    ) {
        let story = format!(
            "{} {}, but {} {}",
            self.words.answer(&a.0),
            a.1,
            self.words.answer(&b.0),
            b.1
        );
        if has_unknown && !finals.is_settled {
            return self.doubt(|| format!("{story}; a write of unknown outcome may have come between"));
        }
        if [a.0, b.0]
            .iter()
            .any(|read| finals.is_too_soon(read, finals.written))
        {
            return self.doubt(|| format!("{story}, just after the last write"));
        }
        let story = format!("{story}. Both are final reads, so the replicas did not converge.");
        self.violation(&DISAGREE, 1, &[a.0, b.0], story);
    }

    /// Something may be late or lost.
    pub(super) fn doubt(&mut self, what: impl FnOnce() -> String) {
        self.doubt.get_or_insert_with(what);
    }

    /// `91 elements missing in the end`: the losses, or the other violations. None if there are none.
    pub(super) fn summary(&self, losses: bool) -> Option<String> {
        let counts = self.counts.iter().filter(|(kind, _)| kind.is_loss == losses);
        let counts: Vec<String> = counts
            .map(|(kind, count)| format!("{} {}", counted(*count as u64, kind.noun), kind.said))
            .collect();
        (!counts.is_empty()).then(|| list(&counts))
    }

    /// Whether all violations are of kinds that a node which is merely behind also shows.
    pub(super) fn may_be_late(&self) -> bool {
        let mut kinds = self.counts.iter().map(|(kind, _)| *kind);
        kinds.all(|kind| kind.is_loss || *kind == DISAGREE)
    }

    /// Why the absence of violations shows nothing; none if it is a pass.
    pub(super) fn unexercised(&self) -> Option<String> {
        if self.final_reads == 0 && !self.unanswered.is_empty() {
            return Some("No final read succeeded, so no loss could have shown.".to_owned());
        }
        if let Some(doubt) = &self.doubt {
            return Some(format!("No final read tells late from lost: {doubt}."));
        }
        (!self.is_exercised)
            .then(|| "Nothing was read after an acknowledged write, so no loss could have shown.".to_owned())
    }

    pub(super) fn conclude(self) -> CheckResult {
        let found: Vec<String> = [true, false]
            .into_iter()
            .filter_map(|it| self.summary(it))
            .collect();
        let silent = (!self.unanswered.is_empty()).then(|| {
            let who = list_first(self.unanswered.iter().cloned(), NAMED_MAX);
            format!(" Final reads of {who} got no answer")
        });
        let (verdict, reason) = match self.unexercised() {
            _ if !found.is_empty() => {
                let found = found.join("; ");
                let why = silent
                    .filter(|_| !self.losses.is_empty())
                    .map(|it| it + ": a node that is down or too slow may hold what is missing.");
                let why = why.unwrap_or_default();
                let reason = format!("The history is not eventually consistent: {found}.{why}");
                (Verdict::Invalid, reason)
            }
            Some(why) => (Verdict::NotExercised, why),
            None => {
                let silent = silent.map_or(String::new(), |it| it + ".");
                (Verdict::Valid, format!("{}.{silent}", self.passed))
            }
        };
        CheckResult {
            anomalies: self.losses.into_iter().chain(self.others).collect(),
            assumptions: self.assumptions,
            ..CheckResult::new(verdict, reason)
        }
    }
}

/// The node that answered, or the client if no node is known.
pub(super) fn reader(op: &Op<'_>) -> String {
    op.node.map_or_else(|| client(**op), str::to_owned)
}

/// A value in a story.
pub(super) fn shown(value: &Value) -> String {
    match value {
        Value::Str(_) => format!("\"{}\"", unreadable_results::shown(value)),
        _ => unreadable_results::shown(value),
    }
}

/// Phrases for stories.
#[derive(Clone, Copy)]
pub(super) struct Words(Clock);

impl Words {
    /// `at 2.000 s n3 answered client 7`, `at 2.000 s client 7 was told`
    pub(super) fn answer(self, op: &Op<'_>) -> String {
        let (when, client) = (self.0.ended(**op), client(**op));
        let on = op.key.map_or(String::new(), |key| format!(", for key {key},"));
        match op.node {
            Some(node) => format!("{when}{on} {node} answered {client}"),
            None => format!("{when}{on} {client} was told"),
        }
    }

    /// `client 4 added 7, and n1 acknowledged it at 1.210 s`
    pub(super) fn write(self, op: &Op<'_>, verb: &str, what: &str) -> String {
        let (when, by) = (self.0.ended(**op), client(**op));
        match (op.outcome, op.node) {
            (Outcome::Ok, Some(node)) => format!("{by} {verb} {what}, and {node} acknowledged it {when}"),
            (Outcome::Ok, None) => format!("{by} {verb} {what}, which was acknowledged {when}"),
            (Outcome::Fail, _) => format!(
                "{} {verb} {what}, but was told {when} that this had failed",
                client_via(**op)
            ),
            (Outcome::Info, _) => format!(
                "{} {verb} {what} {}, with an unknown outcome",
                client_via(**op),
                self.0.at(op.invoked)
            ),
        }
    }

    /// `, 9.80 s later`: from the end of one operation to the beginning of the other.
    pub(super) fn later(self, first: &Op<'_>, second: &Op<'_>) -> String {
        let gap = self.0.gap(**first, **second);
        gap.map_or(String::new(), |gap| format!(", {gap} later"))
    }

    /// `n3 at 2.000 s`
    pub(super) fn read(self, op: &Op<'_>) -> String {
        format!("{} {}", reader(op), self.0.ended(**op))
    }
}
