//! The entry points. A check has two steps: the verdict, which is known early, and then the explanations.

mod behind_invented;
mod by_key;
mod clearest;
pub(crate) mod external;
mod lost_at_the_leader;
mod sequential_check;
pub(crate) mod verdict_sentence;
pub(crate) mod with_findings;

use partita_history::{History, Outcome, Value};

use self::by_key::ByKey;
use self::sequential_check::Sequential;
use self::with_findings::Check;
use crate::findings::Findings;
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker, unspecified};
use crate::input_error::InputError;
use crate::lints::{self, Finding};
use crate::specification::{Model, Options};
use crate::verdict::{Analysis, KeyResult, Verdict};
use crate::witness::{self, Witness, WitnessError};
use crate::{registry, unreadable_results};

/// A verdict, with what it takes to explain it.
enum Decision<'h> {
    ByKey(Box<ByKey<'h>>),
    /// Checked as a whole, or with unreadable results: the explanation is already there.
    Explained(Box<Explained>),
}

struct Explained {
    /// All but the anomalies.
    verdict: Analysis,
    analysis: Analysis,
    witnesses: Vec<Witness>,
}

/// Calls `work` with the model's check of whole histories; with none if it is checked key by key.
fn with_checker<T>(
    model: &Model,
    options: &Options,
    work: impl FnOnce(Option<&dyn HistoryChecker>) -> T,
) -> T {
    match model.sequential_of() {
        Some(linearizable) => work(Some(&Sequential(linearizable))),
        None => work(registry::of(model, options).history_checker(options.engine)),
    }
}

/// Checks a history with a [`HistoryChecker`], which need not be registered. Otherwise like [`check`].
///
/// # Errors
/// When an operation makes no sense to the checker.
pub fn check_with(
    history: &History,
    checker: &dyn HistoryChecker,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<Analysis, InputError> {
    let (judged, _) = judge_by(
        history,
        &unspecified("", ""),
        Some(checker),
        &CheckContext::new(options, stop),
    )?;
    Ok(Analysis {
        model: checker.name().to_owned(),
        ..judged.explain(stop).0
    })
}

/// Judges with this checker, or else key by key.
fn judge_by<'h>(
    history: &'h History,
    model: &Model,
    checker: Option<&dyn HistoryChecker>,
    context: &CheckContext<'_>,
) -> Result<(Decision<'h>, Findings), InputError> {
    let CheckContext { options, stop, .. } = *context;
    // Most histories have no unreadable answer, and are gone through only once.
    let refusal = match unreadable_results::has_undecoded(history) {
        true => None,
        false => match judge_understood(history, model, checker, context) {
            Err(error) => Some(error),
            judged => return judged,
        },
    };
    let specification = (model.specification)(options);
    let unreadable = match (
        unreadable_results::unreadable(history.operations().enumerate(), &*specification),
        refusal,
    ) {
        (Ok(found), _) if !found.is_empty() => found,
        (Err(error), _) if error.is_not_understood() => return Err(error),
        (_, Some(error)) | (Err(error), None) => return Err(error),
        (Ok(_), None) => return judge_understood(history, model, checker, context),
    };
    let mut rest = history.clone();
    for it in &unreadable {
        rest.restate(it.operation, Outcome::Info, &Value::Null)
            .expect("null has a number in every history");
    }
    let (judged, findings) = judge_understood(&rest, model, checker, context)?;
    let (mut analysis, _) = judged.explain(stop);
    unreadable_results::add(&mut analysis, history, &unreadable, options.explained_max);
    Ok((explained(analysis, Vec::new()), findings))
}

/// Judges a history whose results the model can read.
fn judge_understood<'h>(
    history: &'h History,
    model: &Model,
    checker: Option<&dyn HistoryChecker>,
    context: &CheckContext<'_>,
) -> Result<(Decision<'h>, Findings), InputError> {
    let Some(checker) = checker else {
        let judged = by_key::judge(history, model, context.options, context.stop)?;
        return Ok((Decision::ByKey(Box::new(judged)), Findings::default()));
    };
    let mut found = match checker.check(history, context) {
        Err(error) if error.is_interrupted() => CheckResult::new(Verdict::Unknown, error.to_string()),
        found => found?,
    };
    if !found.anomalies.is_empty() {
        found.verdict = found.verdict.join(Verdict::Invalid);
    }
    // Either the verdict or the findings are wrong, and nothing says which.
    if found.verdict == Verdict::Valid && found.findings.has_violation() {
        found.verdict = Verdict::Unknown;
        found.reason = format!(
            "The check `{}` contradicts itself: it passes the history, but its findings hold a loss or a violation.",
            checker.name()
        );
    }
    let is_valid = found.verdict == Verdict::Valid;
    let key = KeyResult {
        key: None,
        verdict: found.verdict,
        operations: found.operations.unwrap_or(history.len()),
        verified_events: if is_valid { history.events() } else { 0 },
        configurations: 0,
    };
    // A lone result may be wrong only beside the initial state of its own key.
    let first = history.rows().find(|it| it.outcome() == Outcome::Ok);
    let options = context.options.of_key(first.and_then(|it| it.key()));
    let unexercised = verdict_sentence::unexercised(history, &*(model.specification)(&options))
        .or((found.operations == Some(0)).then_some(verdict_sentence::NOTHING_OBSERVED));
    let (verdict, reason) = match unexercised {
        Some(why) if is_valid => (Verdict::NotExercised, why.to_owned()),
        _ => (found.verdict, found.reason),
    };
    let analysis = Analysis {
        checker: checker.name().to_owned(),
        model: model.name.to_owned(),
        verdict,
        reason,
        anomalies: found.anomalies,
        keys: found.keys.unwrap_or_else(|| vec![key]),
        assumptions: found.assumptions,
        isolation: found.isolation,
    };
    let witness = found.order.map(|order| Witness { key: None, order });
    Ok((explained(analysis, witness.into_iter().collect()), found.findings))
}

fn explained(analysis: Analysis, witnesses: Vec<Witness>) -> Decision<'static> {
    let mut verdict = Analysis {
        anomalies: Vec::new(),
        ..analysis.clone()
    };
    let levels = verdict
        .isolation
        .iter_mut()
        .flat_map(|isolation| &mut isolation.levels);
    levels.for_each(|level| level.broken_by = None);
    Decision::Explained(Box::new(Explained {
        verdict,
        analysis,
        witnesses,
    }))
}

impl Decision<'_> {
    fn analysis(&self) -> &Analysis {
        match self {
            Decision::ByKey(judged) => judged.analysis(),
            Decision::Explained(explained) => &explained.verdict,
        }
    }

    fn explain(self, stop: &(dyn Fn() -> bool + Sync)) -> (Analysis, Vec<Witness>) {
        match self {
            Decision::ByKey(judged) => judged.explain(stop),
            Decision::Explained(explained) => (explained.analysis, explained.witnesses),
        }
    }
}

/// Checks a history against a model, and explains its violations. `stop` is polled for a time limit or a cancelled run;
/// once it returns true, all that is undecided is [`Verdict::Unknown`].
///
/// A [`Check`] can do more, such as giving the verdict before the explanations.
///
/// # Errors
/// When an operation makes no sense to the model.
pub fn check(
    history: &History,
    model: &Model,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<Analysis, InputError> {
    check_with_witness(history, model, options, stop).map(|(analysis, _)| analysis)
}

/// Like [`check`], and also returns the linearization of each valid key. The breadth-first search, a fallback for large
/// keys, keeps none. If the verdict is valid and every key has one, [`verify`] accepts them.
///
/// # Errors
/// As [`check`].
pub fn check_with_witness(
    history: &History,
    model: &Model,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<(Analysis, Vec<Witness>), InputError> {
    let check = Check::new(history, model, options).without_findings();
    check
        .run(stop)
        .map(|(analysis, witnesses, _)| (analysis, witnesses))
}

/// Checks that `witnesses` prove `history` linearizable: one for each key, each complete, in real-time order,
/// and accepted by the model.
///
/// # Errors
/// The first thing that is wrong.
pub fn verify(
    history: &History,
    model: &Model,
    options: &Options,
    witnesses: &[Witness],
) -> Result<(), WitnessError> {
    with_checker(model, options, |checker| match (checker, witnesses) {
        (None, _) => witness::verify_by_key(history, model, options, witnesses),
        (Some(checker), [witness]) => checker.verify(history, options, &witness.order),
        (Some(_), []) if !model.has_specification() => Err(WitnessError::NoOrder),
        (Some(_), other) => Err(WitnessError::Keys {
            key: None,
            count: other.len(),
        }),
    })
}

/// Looks for signs of a wrong or weak test in a history. Mistakes come first. Operations that the model does not understand
/// are skipped: [`check`] reports them.
///
/// Takes time and memory near-linear in the length of the history.
pub fn lint(history: &History, model: &Model, options: &Options) -> Vec<Finding> {
    lints::findings(history, model, options, registry::of(model, options).lints)
}
