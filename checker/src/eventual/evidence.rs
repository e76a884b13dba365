//! The evidence that an eventual check has gathered on all keys, and the rules that make a verdict of it.

use std::collections::BTreeSet;

use partita_history::{History, Outcome, Value, counted};

use super::final_reads::FinalReads;
use super::operation::Op;
use crate::collector::{CheckedKind, Collector};
use crate::findings::Findings;
use crate::history_checker::CheckResult;
use crate::input_error::InputError;
use crate::prose::{Clock, client, client_via, list, list_first, node_or_client};
use crate::specification::Options;
use crate::unreadable_results;
use crate::verdict::{Anomaly, AnomalyKind, Verdict};

/// How many nodes or items a sentence names.
pub(super) const NAMED_MAX: usize = 5;

/// A kind of violation.
#[derive(PartialEq, Eq)]
pub(super) struct Kind {
    pub(super) of: AnomalyKind,
    /// What is counted, and what is said of it: `element`, `missing in the end`.
    pub(super) noun: &'static str,
    pub(super) said: &'static str,
}

impl CheckedKind for &Kind {
    fn kind_and_gloss(self) -> (AnomalyKind, &'static str) {
        (self.of, "")
    }

    fn is_loss(self) -> bool {
        self.of.is_loss()
    }
}

pub(super) const DISAGREE: Kind = Kind {
    of: AnomalyKind::FinalReadsDisagree,
    noun: "disagreement",
    said: "between final reads",
};

/// What was found so far.
pub(crate) struct Evidence<'h> {
    pub(super) words: Words,
    explained_max: usize,
    found: Collector<'h, &'static Kind>,
    /// The items and series, if they are wanted.
    pub(super) findings: Findings,
    /// The first thing that may be late or lost, as a clause.
    doubt: Option<String>,
    /// Whether a result showed that something acknowledged had arrived.
    pub(super) is_exercised: bool,
    /// How many reads or drains could have shown a loss.
    pub(super) final_reads: usize,
    /// Whether the test marked or awaited final reads.
    pub(super) is_settled: bool,
    /// Whether all keys were judged.
    pub(super) is_whole: bool,
    unanswered: BTreeSet<String>,
    /// The reason of a pass, without a full stop.
    pub(super) passed: String,
    assumptions: Vec<String>,
}

impl<'h> Evidence<'h> {
    pub(super) fn new(history: &'h History, options: &Options) -> Evidence<'h> {
        let mut assumptions = options.assumptions();
        assumptions.push("the system had settled when the final reads began".to_owned());
        Evidence {
            words: Words(Clock::new(history)),
            explained_max: options.explained_max.max(1),
            found: Collector::new(history, options.explained_max.max(1)),
            findings: Findings::default(),
            doubt: None,
            is_exercised: false,
            final_reads: 0,
            is_settled: false,
            is_whole: false,
            unanswered: BTreeSet::new(),
            passed: String::new(),
            assumptions,
        }
    }

    /// Lets the violations of earlier keys stand if the check was interrupted.
    pub(super) fn after(&mut self, judged: Result<(), InputError>) -> Result<(), InputError> {
        self.is_whole = judged.is_ok();
        match judged {
            Err(error) if error.is_interrupted() && !self.found.groups().is_empty() => Ok(()),
            judged => judged,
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
        let explain = || (ops.iter().map(|op| op.id).collect(), story);
        if let (Some(anomaly), Some(last)) = (self.found.add(kind, count, explain), ops.last()) {
            (anomaly.key, anomaly.culprit) = (last.key.cloned(), last.id);
        }
    }

    /// The first losses, or the first other violations.
    pub(super) fn examples(&self, losses: bool) -> impl Iterator<Item = &Anomaly> {
        self.found
            .examples(move |kind| kind.is_loss() == losses)
            .take(self.explained_max)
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
        let counts = self
            .found
            .groups()
            .iter()
            .filter(|it| it.kind.is_loss() == losses);
        // Dequeues of unknown outcome are given the benefit of the doubt, and of a node's final reads only the last counts.
        // So are writes just before the end of a test that did not wait.
        let is_lower_bound = |kind: &Kind| {
            [
                AnomalyKind::LostItem,
                AnomalyKind::LostIncrement,
                AnomalyKind::LostOrRepeatedChange,
            ]
            .contains(&kind.of)
                || losses && !self.is_settled
        };
        let counts: Vec<String> = counts
            .map(|it| {
                let at_least = if is_lower_bound(it.kind) { "at least " } else { "" };
                format!(
                    "{at_least}{} {}",
                    counted(it.count as u64, it.kind.noun),
                    it.kind.said
                )
            })
            .collect();
        (!counts.is_empty()).then(|| list(&counts))
    }

    /// A system that had not settled, for the reason `why`, is not blamed if all violations are of kinds that a node which is
    /// merely behind also shows. Returns the reason of that verdict.
    pub(super) fn late_or_lost(&self, why: &str) -> Option<String> {
        let found = self.summary(true).or(self.summary(false))?;
        let mut kinds = self.found.groups().iter().map(|it| it.kind);
        let may_be_late = kinds.all(|kind| kind.is_loss() || *kind == DISAGREE);
        may_be_late.then(|| format!("Late and lost data can't be distinguished, because {why}: {found}."))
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
                    .filter(|_| self.examples(true).next().is_some())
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
        let anomalies = self.examples(true).chain(self.examples(false)).cloned().collect();
        CheckResult {
            anomalies,
            findings: Findings {
                kinds: self.found.counts(|_| false),
                ..self.findings
            },
            assumptions: self.assumptions,
            ..CheckResult::new(verdict, reason)
        }
    }
}

/// The node that answered, or the client if no node is known.
pub(super) fn reader(op: &Op<'_>) -> String {
    node_or_client(op)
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
