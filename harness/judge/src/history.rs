//! Checks a history with all its models, and allows for what its run did to the system. The verdicts come first, and the explanation
//! of a violation follows.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use partita_checker::findings::Findings;
use partita_checker::{Analysis, Check, InputError, Model, Options, Witness};
use partita_history::History;
use partita_stored_run::evidence::{Evidence, UnpromisedKill};

use super::{before_kill, echoes, work_in_flight};
use crate::checker_budget::CheckerBudget;
use crate::late_work::{Correction, FinalReads};
use crate::rewinds::{Rewind, deciding_branch};

/// What checks a history, and how much it may spend.
pub struct Checkers<'a> {
    /// The workload's model, and then its extra checks.
    pub models: Vec<&'static Model>,
    pub options: Options,
    /// For each model, so that a slow check does not leave the next undecided.
    pub time: Duration,
    pub wants_findings: bool,
    /// Says whether to cut short an explanation that has taken so long.
    pub ends_explanation: &'a (dyn Fn(Duration) -> bool + Sync),
    pub registry: Registry,
}

/// What only the calling program knows, since users can add targets, workloads and scripts to it.
#[derive(Clone, Copy)]
pub struct Registry {
    pub is_built_in_target: fn(&str) -> bool,
    pub is_built_in_workload: fn(&str) -> bool,
    /// Returns the model. If it is a script's, its check is told the prefix that the cluster got before each key.
    pub with_key_prefix: fn(&'static Model, &str) -> &'static Model,
}

/// What a run knows that can take a violation of its history back. A history from elsewhere has none of it.
#[derive(Default)]
pub struct Allowances {
    pub(crate) key_prefix: String,
    pub(crate) unpromised_kill: Option<UnpromisedKill>,
    pub(crate) final_reads: Option<FinalReads>,
    /// Why what the last reads lack may only be late, as a clause.
    pub(crate) unsettled: Option<String>,
    /// Whether a user has written the client, which may then return only what it was given.
    pub(crate) has_users_client: bool,
}

impl Allowances {
    pub fn new(evidence: &Evidence) -> Allowances {
        Allowances {
            key_prefix: evidence.key_prefix.clone(),
            unpromised_kill: evidence.unpromised_kill.clone(),
            final_reads: work_in_flight::at_final_reads(&evidence.recovery),
            unsettled: evidence.recovery.unsettled.clone(),
            has_users_client: evidence.expected.has_users_client,
        }
    }
}

/// What follows the verdicts.
#[derive(Default)]
pub struct Explained {
    /// The result of the first model with its anomalies, unless it refused the history.
    pub first: Option<Analysis>,
    /// The linearization of each of its valid keys.
    pub witnesses: Vec<Witness>,
    /// The findings of each model that took the history, if they were wanted.
    pub findings: Vec<Findings>,
}

/// `on_verdicts` gets each model's result and findings. The first result has no anomalies yet. `run` is the directory of the history.
///
/// # Errors
/// When the record of the nodes can't be read, and those of `on_verdicts`.
pub fn check<T>(
    run: &Path,
    history: &History,
    checkers: &Checkers<'_>,
    allowances: &Allowances,
    on_verdicts: impl FnOnce(Vec<Result<Analysis, InputError>>, &[&Findings]) -> anyhow::Result<T>,
) -> anyhow::Result<(T, Explained)> {
    ensure!(!checkers.models.is_empty(), "the run names no model");
    let models = checkers.models.iter();
    let models =
        Vec::from_iter(models.map(|it| (checkers.registry.with_key_prefix)(it, &allowances.key_prefix)));
    let new_budget = || CheckerBudget::begin(checkers.time, checkers.options.memory_bytes_max);
    let budget = new_budget();
    let whole = Check::new(history, models[0], &checkers.options);
    let branch = deciding_branch(whole, &Rewind::of_run(run, history)?, &|| budget.is_spent())?;
    let echoes = (allowances.has_users_client).then(|| echoes::only_echoes(history));
    let judge = |model, wants_permanent_loss, budget: &CheckerBudget| {
        let stop = || budget.is_spent();
        let check = Check {
            wants_findings: checkers.wants_findings,
            wants_permanent_loss,
            unsettled: allowances.unsettled.as_deref(),
            ..Check::new(&branch, model, &checkers.options)
        };
        let judged = check.judge(&stop)?;
        let verdict = judged.analysis().verdict;
        let correction = (echoes.clone().flatten().map(Correction::Void))
            .or_else(|| before_kill::correction(allowances.unpromised_kill.as_ref(), check, verdict, &stop))
            .or_else(|| Some(allowances.final_reads.as_ref()?.correction(check, verdict, &stop)));
        Ok::<_, InputError>((judged, correction.unwrap_or(Correction::Nothing)))
    };

    let first = judge(models[0], true, &budget);
    let unexplained = first.as_ref().map_err(Clone::clone);
    let unexplained =
        unexplained.map(|(judged, it)| budget.with_cause(it.applied(judged.analysis().clone())));
    let (mut results, mut findings) = (vec![unexplained], Vec::new());
    for model in &models[1..] {
        let budget = new_budget();
        let (result, found) = match judge(model, false, &budget) {
            Ok((judged, correction)) => {
                let (analysis, _, found) = judged.explain(&|| budget.is_spent());
                let analysis = budget.with_cause(correction.applied(analysis));
                (Ok(analysis), Some(correction.applied_to_findings(found)))
            }
            Err(error) => (Err(error), None),
        };
        results.push(result);
        findings.push(found);
    }
    let none = Findings::default();
    let so_far = [first.as_ref().ok().map(|it| &it.0.findings)].into_iter();
    let so_far = so_far.chain(findings.iter().map(Option::as_ref));
    let decided = on_verdicts(results, &Vec::from_iter(so_far.map(|it| it.unwrap_or(&none))))?;

    let mut explained = Explained::default();
    if let Ok((judged, correction)) = first {
        let began = Instant::now();
        let (analysis, witnesses, found) = judged.explain(&|| (checkers.ends_explanation)(began.elapsed()));
        explained.first = Some(budget.with_cause(correction.applied(analysis)));
        explained.witnesses = witnesses;
        findings.insert(0, Some(correction.applied_to_findings(found)));
    }
    explained.findings = Vec::from_iter(findings.into_iter().flatten().filter(|_| checkers.wants_findings));
    Ok((decided, explained))
}
