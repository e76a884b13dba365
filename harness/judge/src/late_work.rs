//! Tells the violations that waiting might have repaired from those that count however late the work is.
//!
//! A script does not say which is which. So its check is asked again about histories that differ in one respect.

use std::collections::BTreeSet;

use partita_checker::findings::{Fate, Findings};
use partita_checker::{Analysis, Anomaly, Check, Verdict};
use partita_history::{History, OpId, Operation, Outcome, Value};
use partita_stored_run::evidence::UnpromisedKill;

use crate::script;

pub type Stop<'a> = &'a (dyn Fn() -> bool + Sync);

/// What a run knows about the work in flight at its final reads.
#[derive(Clone, Debug)]
pub(crate) struct FinalReads {
    /// When they began, on the run's clock.
    pub(crate) began_ns: u64,
    pub(crate) work: Work,
}

#[derive(Clone, Debug)]
pub(crate) enum Work {
    /// None was left. The clause says what shows that.
    Done(String),
    /// Some may have been left, or Partita may have dropped it. The clause says why.
    InDoubt(String),
}

/// What that, or a kill, changes in the result of a check.
pub(crate) enum Correction {
    Nothing,
    /// The violation is about work that is missing for good, because of this.
    Lost(String),
    /// Only these anomalies count.
    Keep(Vec<Anomaly>),
    /// Nothing is proved, because of this.
    Withdraw(String),
    /// The history says nothing about the system, because of this.
    Void(String),
    /// Only these anomalies came before a kill that the system need not survive.
    BeforeKill(Vec<Anomaly>),
    /// None is known to have come before it.
    AfterKill(UnpromisedKill),
}

impl FinalReads {
    /// For a check that has come to this verdict.
    pub(crate) fn correction(&self, check: Check<'_>, verdict: Verdict, stop: Stop<'_>) -> Correction {
        let is_script = script::is_path(check.model.name);
        if verdict != Verdict::Invalid || matches!(self.work, Work::Done(_)) && !is_script {
            return Correction::Nothing;
        }
        let trial = Trial::new(check, self.began_ns, stop);
        if trial.first_final == check.history.len() {
            return Correction::Nothing;
        }
        match &self.work {
            Work::Done(why) if trial.needs_acknowledgements() && trial.certain().is_empty() => {
                Correction::Lost(why.clone())
            }
            Work::Done(_) => Correction::Nothing,
            Work::InDoubt(why) if is_script => match trial.certain() {
                certain if certain.is_empty() => Correction::Withdraw(why.clone()),
                certain => Correction::Keep(certain),
            },
            // A built-in model knows what an unknown outcome means, so for it these two trials are proof.
            Work::InDoubt(_)
                if trial.is_invalid(trial.without_final_reads())
                    || trial.is_invalid(trial.unacknowledged()) =>
            {
                Correction::Nothing
            }
            Work::InDoubt(why) => Correction::Withdraw(why.clone()),
        }
    }
}

impl Correction {
    /// The verdict of a check whose result is taken back.
    fn what_is_left(&self) -> Verdict {
        match self {
            Correction::Void(_) => Verdict::NotExercised,
            _ => Verdict::Unknown,
        }
    }

    pub(crate) fn applied(&self, mut analysis: Analysis) -> Analysis {
        let said = analysis.reason.trim_end_matches('.');
        match self {
            Correction::Nothing => {}
            Correction::Lost(why) => {
                analysis.reason = format!("{said}. What the final reads miss is lost: {why}.")
            }
            Correction::Keep(anomalies) => {
                analysis.reason = format!(
                    "The check found what no waiting can repair: {}.",
                    names(anomalies)
                );
                analysis.anomalies.clone_from(anomalies);
            }
            Correction::BeforeKill(anomalies) => {
                analysis.reason = format!(
                    "This came before Partita killed a node at a slow stop: {}.",
                    names(anomalies)
                );
                keep_only(&mut analysis, anomalies, Verdict::Unknown);
            }
            Correction::AfterKill(kill) => {
                let reason = kill.may_explain(&analysis.reason);
                self.withdraw(&mut analysis, reason);
            }
            Correction::Withdraw(why) => {
                self.withdraw(
                    &mut analysis,
                    format!("What the final reads miss may be late or lost: {why}."),
                );
            }
            Correction::Void(why) => self.withdraw(&mut analysis, format!("Nothing could be judged: {why}.")),
        }
        analysis
    }

    fn withdraw(&self, analysis: &mut Analysis, reason: String) {
        (analysis.verdict, analysis.reason) = (self.what_is_left(), reason);
        keep_only(analysis, &[], self.what_is_left());
    }

    pub(crate) fn applied_to_findings(&self, mut findings: Findings) -> Findings {
        match self {
            Correction::Nothing | Correction::Lost(_) => {}
            Correction::Keep(anomalies) | Correction::BeforeKill(anomalies) => {
                let mut kinds = std::mem::take(&mut findings.kinds);
                kinds.retain(|kind| anomalies.iter().any(|it| it.name == kind.name));
                findings.withdraw_violations();
                (findings.kinds, findings.permanent_loss) = (kinds, None);
            }
            Correction::Withdraw(_) | Correction::Void(_) | Correction::AfterKill(_) => {
                findings.withdraw_violations();
                (findings.verdict, findings.permanent_loss) = (self.what_is_left(), None);
            }
        }
        findings
    }
}

fn names(anomalies: &[Anomaly]) -> String {
    let names = BTreeSet::from_iter(anomalies.iter().map(|it| it.name.as_str()));
    Vec::from_iter(names).join(", ")
}

/// Keys without one of these anomalies get at worst the verdict `others`.
fn keep_only(analysis: &mut Analysis, anomalies: &[Anomaly], others: Verdict) {
    (analysis.anomalies, analysis.isolation) = (anomalies.to_vec(), None);
    for key in &mut analysis.keys {
        if !anomalies.iter().any(|it| key.key.is_none() || it.key == key.key) {
            key.verdict = key.verdict.min(others);
        }
    }
}

/// Asks a check about variants of its history.
pub struct Trial<'a> {
    check: Check<'a>,
    /// The operations from this one on are the final reads.
    pub first_final: OpId,
    stop: Stop<'a>,
}

impl<'a> Trial<'a> {
    pub fn new(check: Check<'a>, final_reads_began_ns: u64, stop: Stop<'a>) -> Trial<'a> {
        let mut operations = check.history.operations();
        let first_final = operations.position(|it| it.invoked.time >= final_reads_began_ns);
        Trial {
            first_final: first_final.unwrap_or(check.history.len()),
            check,
            stop,
        }
    }

    /// The history in which successful operations have ended as `change` says.
    pub fn changed(
        &self,
        change: impl Fn(OpId, &Operation<'_>) -> Option<(Outcome, Value)>,
    ) -> Option<History> {
        let mut changed = self.check.history.clone();
        for (id, operation) in self.check.history.operations().enumerate() {
            if operation.outcome == Outcome::Ok
                && let Some((outcome, result)) = change(id, &operation)
            {
                changed.restate(id, outcome, &result).ok()?;
            }
        }
        Some(changed)
    }

    fn without_final_reads(&self) -> Option<History> {
        self.changed(|id, _| (id >= self.first_final).then_some((Outcome::Info, Value::Null)))
    }

    /// Work that is still to be done is like an operation of unknown outcome.
    fn unacknowledged(&self) -> Option<History> {
        self.changed(|id, _| (id < self.first_final).then_some((Outcome::Info, Value::Null)))
    }

    pub fn verdict(&self, history: Option<History>) -> Option<Verdict> {
        let history = history?;
        let check = Check::new(&history, self.check.model, self.check.options);
        Some(check.judge(self.stop).ok()?.analysis().verdict)
    }

    fn is_invalid(&self, history: Option<History>) -> bool {
        self.verdict(history) == Some(Verdict::Invalid)
    }

    fn needs_acknowledgements(&self) -> bool {
        matches!(
            self.verdict(self.unacknowledged()),
            Some(Verdict::Valid | Verdict::NotExercised)
        )
    }

    /// All that the check finds in a history; none if it breaks on it, or can't decide.
    pub fn findings_in(&self, history: &History) -> Option<(Vec<Anomaly>, Findings)> {
        let mut options = self.check.options.clone();
        options.explained_max = usize::MAX;
        let found = Check::new(history, self.check.model, &options).run(self.stop);
        let (analysis, _, findings) = found.ok()?;
        matches!(analysis.verdict, Verdict::Valid | Verdict::Invalid)
            .then_some((analysis.anomalies, findings))
    }

    /// The first few of a script's anomalies that no waiting can repair: those that were complete before the final reads, and
    /// duplicates.
    pub fn certain(&self) -> Vec<Anomaly> {
        let Some((mut anomalies, findings)) = self.findings_in(self.check.history) else {
            return Vec::new();
        };
        let identity = |it: &Anomaly| (it.name.clone(), it.operations.clone());
        let found_in = |history: Option<History>| {
            let (anomalies, _) = self.findings_in(&history?)?;
            Some(BTreeSet::from_iter(anomalies.iter().map(identity)))
        };
        // A check that names one operation may only miss its work, which it does all the more without the final reads.
        let is_of_load =
            |it: &Anomaly| it.operations.len() > 1 && it.operations.iter().all(|&id| id < self.first_final);
        let before = (anomalies.iter().any(is_of_load)).then(|| found_in(self.without_final_reads()));
        let before = before.flatten().unwrap_or_default();
        let once = |id, it: &Operation<'_>| {
            (id >= self.first_final).then(|| (Outcome::Ok, without_repeats(it.output)))
        };
        let without_repeats = found_in(self.changed(once));
        let duplicated = findings.items.iter().filter(|it| it.fate == Fate::Duplicated);
        let duplicated = BTreeSet::from_iter(duplicated.filter_map(|it| it.added));
        anomalies.retain(|it| {
            is_of_load(it) && before.contains(&identity(it))
                || without_repeats
                    .as_ref()
                    .is_some_and(|rest| !rest.contains(&identity(it)))
                || is_about(it, self.first_final, &duplicated)
        });
        anomalies.truncate(self.check.options.explained_max);
        anomalies
    }
}

/// Whether all operations of the load that an anomaly names are among these.
fn is_about(anomaly: &Anomaly, first_final: OpId, operations: &BTreeSet<OpId>) -> bool {
    let mut of_load = anomaly
        .operations
        .iter()
        .filter(|&&id| id < first_final)
        .peekable();
    of_load.peek().is_some() && of_load.all(|id| operations.contains(id))
}

/// A result in which no list has an element twice.
fn without_repeats(value: &Value) -> Value {
    match value {
        Value::List(elements) => {
            let mut seen = BTreeSet::new();
            let first = elements.iter().filter(|&it| seen.insert(it));
            Value::List(first.map(without_repeats).collect())
        }
        Value::Map(members) => {
            let members = members.entries().iter();
            Value::map(members.map(|(name, it)| (name.clone(), without_repeats(it))))
        }
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use partita_checker::{CheckContext, CheckResult, HistoryChecker, InputError, Model, Options};
    use partita_history::Call;

    use super::*;

    /// Each accepted job is in the last list once, and no two jobs get one ticket. Its name makes it a script.
    struct Jobs;

    impl HistoryChecker for Jobs {
        fn name(&self) -> &str {
            "jobs.py"
        }

        fn summary(&self) -> &str {
            ""
        }

        fn check(&self, history: &History, _: &CheckContext<'_>) -> Result<CheckResult, InputError> {
            let last = history.len() - 1;
            let done = match history.operation(last).output {
                Value::List(done) => &done[..],
                _ => &[],
            };
            let mut anomalies = Vec::new();
            let mut found = |name, operations| anomalies.push(Anomaly::new(history, name, operations, ""));
            for (id, job) in history.operations().enumerate().take(last) {
                let is_ok = job.outcome == Outcome::Ok;
                match done.iter().filter(|&it| it == job.input).count() {
                    0 if is_ok => found("never ran", vec![id]),
                    0 | 1 => {}
                    _ => found("ran twice", vec![id, last]),
                }
                if is_ok && id > 0 && job.output == history.operation(0).output {
                    found("one ticket", vec![0, id]);
                }
            }
            Ok(match anomalies.is_empty() {
                true => CheckResult::new(Verdict::Valid, "Fine."),
                false => CheckResult::invalid("Wrong.", anomalies),
            })
        }
    }

    fn corrected(model: &Model, calls: Vec<Call>, work: Work) -> Analysis {
        let (history, options) = (History::from_calls(calls).unwrap(), Options::default());
        let analysis = partita_checker::check(&history, model, &options, &|| false).unwrap();
        let check = Check::new(&history, model, &options);
        let reads = FinalReads { began_ns: 100, work };
        reads
            .correction(check, analysis.verdict, &|| false)
            .applied(analysis)
    }

    fn list(elements: &[i64]) -> Value {
        Value::List(elements.iter().map(|&it| it.into()).collect())
    }

    #[test]
    fn of_what_a_script_finds_only_missing_work_is_in_doubt() {
        let reason = |second_ticket: i64, done: &[i64], work: fn(String) -> Work| {
            let calls = vec![
                Call::new(1, 0..10, "job", 1).returned(7),
                Call::new(1, 20..30, "job", 2).returned(second_ticket),
                Call::new(1, 100..110, "done", ()).returned(list(done)),
            ];
            let it = corrected(partita_checker::model::unlisted(&Jobs), calls, work("why".into()));
            format!("{}, {}: {}", it.verdict, it.anomalies.len(), it.reason)
        };
        assert_eq!(reason(8, &[1, 2], Work::InDoubt), "valid, 0: Fine.");
        assert_eq!(
            reason(8, &[1], Work::InDoubt),
            "unknown, 0: What the final reads miss may be late or lost: why."
        );
        let certain = "invalid, 1: The check found what no waiting can repair:";
        assert_eq!(reason(8, &[1, 1], Work::InDoubt), format!("{certain} ran twice."));
        assert_eq!(reason(7, &[], Work::InDoubt), format!("{certain} one ticket."));
        assert_eq!(
            reason(8, &[1], Work::Done),
            "invalid, 1: Wrong. What the final reads miss is lost: why."
        );
        assert_eq!(reason(8, &[1, 1, 2], Work::Done), "invalid, 1: Wrong.");
    }

    #[test]
    fn a_built_in_model_keeps_the_violations_that_are_not_about_missing_work() {
        let verdict = |during: i64, last: i64| {
            let calls = vec![
                Call::new(1, 0..10, "write", 1).returned(1),
                Call::new(1, 20..30, "write", 2).returned(2),
                Call::new(1, 40..50, "read", ()).returned(during),
                Call::new(1, 60..70, "write", 3).returned(3),
                Call::new(1, 100..110, "read", ()).returned(last),
            ];
            let register = Model::by_name("register").unwrap();
            corrected(register, calls, Work::InDoubt(String::new())).verdict
        };
        assert_eq!(verdict(2, 2), Verdict::Unknown);
        assert_eq!(verdict(1, 3), Verdict::Invalid, "it was stale before the waiting");
        assert_eq!(verdict(2, 9), Verdict::Invalid, "nobody wrote that");
    }
}
