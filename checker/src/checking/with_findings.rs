//! Runs a check once, for its verdict and its [`Findings`], and sees to it that they agree.

use partita_history::{History, Value};

use super::behind_invented;
use super::{Decision, judge_by, lost_at_the_leader, with_checker};
use crate::eventual;
use crate::explain::item_fates;
use crate::findings::{AnomalyCount, Findings};
use crate::history_checker::CheckContext;
use crate::input_error::InputError;
use crate::specification::{FailMeaning, InitialState, Model, NilReads, Options};
use crate::verdict::{Analysis, Verdict};
use crate::witness::Witness;

/// One check of one history. [`check`](crate::check) is the short form.
///
/// ```
/// use partita_checker::history::{Call, History};
/// use partita_checker::{Check, Model, Options, Verdict};
///
/// let history = History::from_calls([Call::new(1, 0..10, "read", ()).returned(7)])?;
/// let (register, options) = (Model::try_from("register")?, Options::default());
/// let judged = Check::new(&history, &register, &options).judge(&|| false)?;
/// assert_eq!(judged.analysis().verdict, Verdict::Invalid); // at once
/// let (analysis, _witnesses, _findings) = judged.explain(&|| false); // may take a second
/// assert_eq!(analysis.anomalies[0].name, "read from nowhere");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy)]
pub struct Check<'a> {
    /// What is checked.
    pub history: &'a History,
    /// What it is checked against.
    pub model: &'a Model,
    /// The options of the model and of the search.
    pub options: &'a Options,
    /// Whether to collect the data for tables and charts. If not, the findings are empty, and cost nothing.
    pub wants_findings: bool,
    /// Whether to look behind the first anomaly of a history that is not linearizable: for a loss for good, and for a wrong order
    /// behind invented values.
    pub wants_permanent_loss: bool,
    /// Why what the final reads lack may only be late, as a clause.
    pub unsettled: Option<&'a str>,
}

/// A [`Check`] that has its verdict, and no explanation yet.
pub struct Judged<'a> {
    check: Check<'a>,
    decision: Decision<'a>,
    /// The findings, but for those that come with the explanation.
    pub findings: Findings,
}

impl<'a> Check<'a> {
    /// A check that collects findings.
    pub fn new(history: &'a History, model: &'a Model, options: &'a Options) -> Check<'a> {
        Check {
            history,
            model,
            options,
            wants_findings: true,
            wants_permanent_loss: false,
            unsettled: None,
        }
    }

    /// Turns the findings off, for a caller who needs no tables or charts.
    #[must_use]
    pub fn without_findings(self) -> Check<'a> {
        Check {
            wants_findings: false,
            ..self
        }
    }

    /// [Judges](Check::judge) the history, and [explains](Judged::explain) the verdict.
    ///
    /// # Errors
    /// As [`Check::judge`].
    pub fn run(
        self,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<(Analysis, Vec<Witness>, Findings), InputError> {
        Ok(self.judge(stop)?.explain(stop))
    }

    /// Finds the verdict of the history, and of each key. `stop` is polled for a time limit or a cancelled run; once it returns
    /// true, all that is undecided is [`Verdict::Unknown`].
    ///
    /// # Errors
    /// When an operation makes no sense to the model, or the results of a function [never did](InputError::is_not_understood).
    pub fn judge(self, stop: &(dyn Fn() -> bool + Sync)) -> Result<Judged<'a>, InputError> {
        let context = CheckContext {
            options: self.options,
            stop,
            wants_findings: self.wants_findings,
            unsettled: self.unsettled,
        };
        let (decision, findings) = with_checker(self.model, self.options, |checker| {
            judge_by(self.history, self.model, checker, &context)
        })?;
        Ok(Judged {
            check: self,
            decision,
            findings,
        })
    }

    /// Adds what follows from the result and the options, whichever check it was.
    fn complete(&self, mut findings: Findings, analysis: &Analysis) -> Findings {
        findings.model.clone_from(&analysis.model);
        findings.verdict = analysis.verdict;
        findings.options.extend(options_used(self.options, analysis));
        add_kinds(&mut findings.kinds, analysis);
        if let Some(collection) = self.model.items() {
            findings.items = item_fates::of(self.history, collection, self.options, &analysis.anomalies);
        }
        // JSON has no other numbers.
        for points in findings.series.iter_mut().flat_map(|it| it.lanes.values_mut()) {
            points.retain(|(_, value)| value.is_finite());
        }
        if !matches!(analysis.verdict, Verdict::Valid | Verdict::Invalid) {
            findings.withdraw_violations();
        }
        findings
    }
}

impl Judged<'_> {
    /// The result without anomalies. Its reason names them only after [`Judged::explain`].
    pub fn analysis(&self) -> &Analysis {
        self.decision.analysis()
    }

    /// Explains the violations, and returns the linearization of each valid key, like [`check_with_witness`](crate::check_with_witness).
    /// This has its own budget in steps: about a second per violation, or a fraction of that if `stop` is already true. If `stop`
    /// turns true later, the remaining explanations are shorter.
    pub fn explain(self, stop: &(dyn Fn() -> bool + Sync)) -> (Analysis, Vec<Witness>, Findings) {
        let Judged {
            check,
            decision,
            mut findings,
        } = self;
        // Before the explanation, which may use up the time.
        let linearizable = check.model.sequential_of().unwrap_or(check.model);
        let context = CheckContext::new(check.options, stop);
        let losses = || eventual::Losses::of(decision.analysis(), linearizable.name, check.history, &context);
        let losses = check.wants_permanent_loss.then(losses).flatten();
        if let Decision::ByKey(by_key) = &decision
            && check.wants_findings
        {
            findings.wrong_answers = by_key.wrong_answers(stop);
        }
        let (mut analysis, witnesses) = decision.explain(stop);
        // The sentence about loss must know every anomaly, or it may deny one.
        if check.wants_permanent_loss {
            behind_invented::add(&mut analysis, check.history, check.model, check.options, stop);
        }
        if let Some(losses) = losses {
            lost_at_the_leader::rename(&mut analysis, check.history);
            findings.permanent_loss = losses.add_to(&mut analysis, check.history);
        }
        let findings = match check.wants_findings {
            true => check.complete(findings, &analysis),
            false => Findings::default(),
        };
        (analysis, witnesses, findings)
    }
}

/// Counts the explained anomalies whose kinds the check did not count itself.
fn add_kinds(kinds: &mut Vec<AnomalyCount>, analysis: &Analysis) {
    let counted = kinds.len();
    let allowed = analysis.isolation.iter().flat_map(|it| &it.allowed);
    let violations = analysis.anomalies.iter().map(|it| (it, false));
    for (anomaly, is_allowed) in violations.chain(allowed.map(|it| (it, true))) {
        match kinds.iter().position(|kind| kind.name == anomaly.name) {
            Some(place) => kinds[place].count += usize::from(place >= counted),
            None => kinds.push(AnomalyCount {
                name: anomaly.name.clone(),
                count: 1,
                is_loss: anomaly.is_loss(),
                is_allowed,
                examples: vec![anomaly.story.clone()],
            }),
        }
    }
}

fn options_used(options: &Options, analysis: &Analysis) -> impl Iterator<Item = (String, Value)> {
    let fail = match options.fail {
        FailMeaning::Dropped => "dropped",
        FailMeaning::Observed => "observed",
    };
    let nil_reads = match options.nil_reads {
        NilReads::Exact => "exact",
        NilReads::Any => "any",
    };
    let by_key = match &options.before {
        InitialState::Each(each) => {
            let pairs = each
                .iter()
                .map(|(key, value)| Value::pair(key.clone(), value.clone()));
            Some(Value::List(pairs.collect()))
        }
        InitialState::Same | InitialState::Any => None,
    };
    let all = [
        (
            "initial",
            (options.before != InitialState::Any).then(|| options.initial.clone()),
        ),
        ("initial_by_key", by_key),
        ("fail", Some(fail.into())),
        ("nil_reads", Some(nil_reads.into())),
        (
            "consistency",
            analysis.isolation.as_ref().map(|it| it.consistency.name().into()),
        ),
    ];
    all.into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
}

/// The checks that had charts or figures before findings were stored. All take near-linear time; others could take minutes to
/// find nothing that their stored result lacks.
const JUDGED_AGAIN: [&str; 8] = [
    "eventual-set",
    "eventual-counter",
    "eventual-queue",
    "kafka-log",
    "revisions",
    "watch",
    "echo",
    "unique-ids",
];

/// The findings for a result that was stored without them. Its verdict stands; none if they would contradict it.
pub fn findings_of_old_run(history: &History, stored: &Analysis) -> Option<Findings> {
    let model = Model::by_name(&stored.model)?;
    // Every run began with empty objects, and had no other option that these checks depend on.
    let options = Options {
        before: InitialState::nothing(),
        ..Options::default()
    };
    let check = Check::new(history, model, &options);
    let mut findings = match JUDGED_AGAIN.contains(&model.name) {
        true => check.judge(&|| false).ok()?.findings,
        false => Findings::default(),
    };
    findings.permanent_loss = eventual::loss_sentence(stored).map(str::to_owned);
    (stored.verdict != Verdict::Valid || !findings.has_violation()).then(|| check.complete(findings, stored))
}

#[cfg(test)]
mod tests {
    use partita_history::Call;

    use super::*;
    use crate::findings::{Fate, Item};
    use crate::history_checker::{CheckResult, HistoryChecker};

    fn lost_element() -> History {
        let read = Call::new(2, 20..30, "read", ()).returned(Value::List(Vec::new()));
        History::from_calls([Call::new(1, 0..10, "add", 7), read]).unwrap()
    }

    #[test]
    fn a_loss_is_only_doubted_if_the_system_had_not_settled() {
        let (history, options) = (lost_element(), Options::default());
        let check = Check::new(&history, Model::by_name("eventual-set").unwrap(), &options);
        for (unsettled, expected) in [
            (None, (Verdict::Invalid, Fate::Lost, 1)),
            (Some("n2 was slow"), (Verdict::NotExercised, Fate::LateOrLost, 0)),
        ] {
            let judged = Check { unsettled, ..check }.judge(&|| false).unwrap();
            let (analysis, _, findings) = judged.explain(&|| false);
            assert_eq!(
                (analysis.verdict, findings.items[0].fate, findings.kinds.len()),
                expected
            );
            assert_eq!(
                findings_of_old_run(&history, &analysis).unwrap().items,
                findings.items
            );
        }
        let unwanted = Check {
            wants_findings: false,
            ..check
        }
        .judge(&|| false)
        .unwrap()
        .findings;
        assert!(unwanted.items.is_empty() && unwanted.series.is_empty());
    }

    #[test]
    fn a_pass_with_a_lost_item_is_unknown() {
        struct Careless;

        impl HistoryChecker for Careless {
            fn name(&self) -> &str {
                "careless"
            }

            fn summary(&self) -> &str {
                ""
            }

            fn check(&self, _: &History, _: &CheckContext<'_>) -> Result<CheckResult, InputError> {
                let mut result = CheckResult::new(Verdict::Valid, "All is well.");
                result.findings.items.push(Item::new(None, 7.into(), Fate::Lost));
                Ok(result)
            }
        }

        let analysis = crate::check_with(&lost_element(), &Careless, &Options::default(), &|| false);
        assert_eq!(analysis.unwrap().verdict, Verdict::Unknown);
    }
}
