//! Has the [judge](crate::judge) read a stored run, and puts its verdict into the form of `check`.

use partita_checker::findings::Findings;
use partita_checker::{Analysis, Model, Verdict, Witness};
use partita_history::History;
use partita_stored_run::{CheckKind, Standing, StoredRun};

use super::run_settings::RunSettings;
use crate::judge::Judgement;
use crate::judge::history::Checkers;

/// The results of all checks of a file or a run.
#[derive(Default)]
pub(super) struct Results {
    /// The result of each check. The model's result comes first.
    pub(super) checks: Vec<Analysis>,
    /// The target of the run, if it is one.
    pub(super) target: String,
    pub(super) findings: Vec<Findings>,
    pub(super) witnesses: Vec<Witness>,
    pub(super) notes: Vec<String>,
    pub(super) weaknesses: Vec<String>,
}

pub(super) fn judge(run: &StoredRun, history: &History, checkers: &Checkers<'_>) -> anyhow::Result<Results> {
    use CheckKind::{Outage, ReplicaProgress, StableLeader};
    let judgement = crate::judge::judge(run, history, checkers, |_| {})?;
    let mut summary = judgement.summary;
    partita_stored_run::secrets::recall(&run.directory);
    partita_secrets::known().hide_in(&mut summary);
    let facts = &summary.facts;
    let shown = (facts.outage.iter().map(|it| ("outage", it)))
        .chain(facts.of_earlier_release())
        .chain(facts.warnings());
    let mut notes = Vec::from_iter(shown.map(|(name, text)| format!("{name}: {text}")));
    // The figures of liveness are worth a line each.
    let is_only_named = |it: &mut Analysis| {
        it.verdict == Verdict::Valid && ![Outage, ReplicaProgress, StableLeader].contains(&CheckKind::of(it))
    };
    let passed = summary.checks.extract_if(checkers.models.len().., is_only_named);
    let passed = Vec::from_iter(passed.map(|it| it.checker)).join(", ");
    notes.extend((!passed.is_empty()).then(|| format!("checks of the nodes that passed: {passed}")));
    notes.extend(
        (summary.promises_with(Standing::NotPromised)).map(|it| format!("not checked: {}", it.reason)),
    );
    let undone = summary.not_exercised.join("; ");
    let mut weaknesses = Vec::from_iter(summary.tested.into_iter().flat_map(|it| it.why));
    weaknesses.retain(|_| summary.verdict == Verdict::Valid);
    summary
        .checks
        .extend((!undone.is_empty()).then(|| untested(undone)));
    Ok(Results {
        checks: summary.checks,
        target: summary.target,
        findings: judgement.findings,
        witnesses: judgement.witnesses,
        notes,
        weaknesses,
    })
}

/// The result of a history that can be judged, but is too little for a pass.
pub(super) fn untested(why: String) -> Analysis {
    Analysis {
        checker: CheckKind::Exercised.name().into(),
        verdict: Verdict::NotExercised,
        reason: why,
        ..Analysis::default()
    }
}

/// The models of a run; `None` unless this program has them all.
pub(crate) fn models_of(run: &StoredRun) -> Option<Vec<&'static Model>> {
    let models = Option::<Vec<_>>::from_iter(RunSettings::of(run).checks.iter().map(|it| Model::by_name(it)));
    models.filter(|it| !it.is_empty())
}

/// Judges a run with [its models](models_of) and the limits that it had. It runs no script.
pub(crate) fn judge_as_it_was(
    run: &StoredRun,
    history: &History,
    on_verdict: impl FnOnce(&Judgement),
) -> Option<anyhow::Result<Judgement>> {
    let (settings, mut checking) = (RunSettings::of(run), run.evidence.expected.checking.clone());
    checking.consistency = settings.consistency.unwrap_or_default();
    if checking.time.is_zero() {
        (checking.time, checking.memory_bytes) = (super::TIME, super::MEMORY_BYTES);
    }
    let checkers = Checkers {
        models: models_of(run)?,
        options: checking.options(),
        time: checking.time,
        wants_findings: true,
        ends_explanation: &|took| took >= checking.time,
        registry: crate::registry::FOR_JUDGE,
    };
    Some(crate::judge::judge(run, history, &checkers, on_verdict))
}
