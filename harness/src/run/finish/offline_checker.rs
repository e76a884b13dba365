//! The offline checker: judges the complete history on its own thread, while the nodes are still being inspected and stopped.
//! The verdict comes first; the explanation of a violation follows.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context;
use partita_checker::{Analysis, Check, InputError, Model, Verdict};
use partita_history::{History, jsonl};
use tokio::sync::oneshot;

use super::explanation::Explained;
use crate::check::late_work::{Correction, FinalReads};
use crate::check::rewinds::{Rewind, deciding_branch};
use crate::check::{before_kill, likely_slips};
use crate::os::checker_budget::CheckerBudget;
use crate::run::cluster::setup::RunContext;
use crate::run::observe::controller_observations::Observations;
use crate::run::observe::gossip_stats::StableLatency;
use crate::run::observe::phase_timings::PhaseTimer;
use crate::script;

/// How long to spend on explaining a violation: about what a person who already has the verdict will wait. After that the
/// explanation is brief; `partita check` takes as long as it needs.
const EXPLANATION_LIMIT: Duration = Duration::from_secs(3);

/// The phase in which the verdict is found.
pub(crate) const CHECK: &str = "check";

/// What the verdict of the run waits for.
type Verdicts = (Arc<History>, Vec<Analysis>, Option<StableLatency>);

/// A handle to the checker's thread.
pub(crate) struct OfflineChecker {
    judged: oneshot::Receiver<anyhow::Result<Verdicts>>,
    explained: oneshot::Receiver<Explained>,
    waiting: PhaseTimer,
}

/// A history, and whether it is linearizable.
pub(crate) struct OfflineResult {
    pub(crate) history: Arc<History>,
    /// One for each check of the workload. The first is that of its model, and has no anomalies yet.
    pub(crate) analyses: Vec<Analysis>,
    pub(crate) stable_latency: Option<StableLatency>,
    pub(crate) explained: oneshot::Receiver<Explained>,
    /// Times the wait from the last operation to the verdict of the run.
    pub(crate) waiting: PhaseTimer,
}

impl OfflineChecker {
    /// Starts to judge the recorded history, which must be complete.
    ///
    /// # Errors
    /// When the thread can't be started.
    pub(crate) fn begin(run: &RunContext<'_>, observed: &Observations) -> anyhow::Result<OfflineChecker> {
        let unsettled = observed.unsettled.clone();
        let final_reads = observed.settling.as_ref().map(|settling| FinalReads {
            began_ns: observed.final_reads_began_ns,
            work: settling.work(),
        });
        let has_users_client = run.target.facts().definition.is_some() && !run.plan.has_workload_script();
        let waiting = run.times.lap("verdict");
        let (send_judged, judged) = oneshot::channel();
        let (send_explained, explained) = oneshot::channel();
        let (prefix, kill) = (
            &observed.circumstances.key_prefix,
            observed.circumstances.unpromised_kill.clone(),
        );
        let models = Vec::from_iter(
            run.plan
                .models
                .iter()
                .map(|it| script::with_key_prefix(it, prefix)),
        );
        let options = run.plan.checker_options();
        let limit = Duration::from_millis(run.plan.checker_time_ms);
        let directory = run.directory.clone();
        let (progress, times) = (run.progress.clone(), run.times.clone());
        let work = move || {
            let lap = times.lap("reading back");
            let history = match read_history(&directory.join("history.jsonl")) {
                Ok(history) => Arc::new(history),
                Err(error) => return drop(send_judged.send(Err(error))),
            };
            drop(lap);
            let lap = times.lap(CHECK);
            let budget = CheckerBudget::begin(limit, options.memory_bytes_max);
            let stop = || budget.is_spent();
            let rewinds = Rewind::of_run(&directory, &history);
            let branch = match rewinds
                .and_then(|it| deciding_branch(Check::new(&history, models[0], &options), &it, &stop))
            {
                Ok(branch) => branch,
                Err(error) => return drop(send_judged.send(Err(error))),
            };
            let check = Check {
                wants_permanent_loss: true,
                unsettled: unsettled.as_deref(),
                ..Check::new(&branch, models[0], &options)
            };
            let judged = check.judge(&stop);
            let echoes = has_users_client
                .then(|| likely_slips::only_echoes(&history))
                .flatten();
            let correction = |check: Check<'_>, verdict| match &echoes {
                Some(why) => Correction::Void(why.clone()),
                None => before_kill::correction(kill.as_ref(), check, verdict, &stop)
                    .or_else(|| Some(final_reads.as_ref()?.correction(check, verdict, &stop)))
                    .unwrap_or(Correction::Nothing),
            };
            let of_first = judged
                .as_ref()
                .map_or(Correction::Nothing, |it| correction(check, it.analysis().verdict));
            let first = judged
                .as_ref()
                .map(|judged| budget.with_cause(of_first.applied(judged.analysis().clone())))
                .map_err(Clone::clone);
            let mut findings = Vec::new();
            let extra = models[1..].iter().map(|model| {
                // Each has the whole budget, so that a slow check does not leave the next undecided.
                let budget = CheckerBudget::begin(limit, options.memory_bytes_max);
                let (analysis, found) =
                    partita_checker::check_with_findings(&branch, model, &options, &|| budget.is_spent())?;
                let correction = correction(Check::new(&branch, model, &options), analysis.verdict);
                findings.push(correction.applied_to_findings(found));
                Ok(budget.with_cause(correction.applied(analysis)))
            });
            let analyses = match analyses(std::iter::once(first).chain(extra).collect(), &models) {
                Ok(analyses) => analyses,
                Err(error) => return drop(send_judged.send(Err(error))),
            };
            drop(lap);
            let unexplained = analyses[0].clone();
            let stable_latency = judged
                .iter()
                .map(|it| &it.findings)
                .chain(&findings)
                .zip(&models)
                // Items of a user's check may have latencies too, which the thresholds don't mean.
                .filter(|(_, model)| model.name == "eventual-set")
                .find_map(|(found, _)| StableLatency::of(found));
            let verdict = (Arc::clone(&history), analyses, stable_latency);
            // If the verdict is no longer wanted, neither is the explanation.
            if send_judged.send(Ok(verdict)).is_err() {
                return;
            }
            let lap = times.lap("explanation");
            let in_time = until(EXPLANATION_LIMIT);
            // A run that was interrupted earlier still explains what it found. Only a new interruption cuts that short.
            let was_interrupted = progress.is_interrupted();
            let stop = || !in_time() || (progress.is_interrupted() && !was_interrupted);
            let analysis = judged.map_or(unexplained, |judged| {
                let (analysis, _, found) = judged.explain(&stop);
                findings.insert(0, of_first.applied_to_findings(found));
                budget.with_cause(of_first.applied(analysis))
            });
            drop(lap);
            drop(branch);
            drop(history);
            let _ = send_explained.send((analysis, findings));
        };
        thread::Builder::new()
            .name("checker".to_owned())
            .spawn(work)
            .context("can't start the checker's thread")?;
        Ok(OfflineChecker {
            judged,
            explained,
            waiting,
        })
    }

    /// Waits until the history is judged.
    ///
    /// # Errors
    /// When the history can't be read back, makes no sense to the model, or the checker panicked.
    pub(crate) async fn judged(self) -> anyhow::Result<OfflineResult> {
        let (history, analyses, stable_latency) = self.judged.await.context("the checker panicked")??;
        Ok(OfflineResult {
            history,
            analyses,
            stable_latency,
            explained: self.explained,
            waiting: self.waiting,
        })
    }
}

/// Whether there is still time.
pub(crate) fn until(limit: Duration) -> impl Fn() -> bool + Sync {
    // A deadline that overflows is no limit.
    let deadline = Instant::now().checked_add(limit);
    move || deadline.is_none_or(|deadline| Instant::now() < deadline)
}

pub(crate) fn read_history(path: &Path) -> anyhow::Result<History> {
    let read = || -> anyhow::Result<History> {
        let file = BufReader::with_capacity(1 << 20, File::open(path)?);
        Ok(jsonl::read(file, false)?)
    };
    read().with_context(|| format!("`{}` can't be read back", path.display()))
}

/// One analysis for each model. Results that a model never understood make a run not exercised. Any other bad input is a
/// failure of the harness, unless that would hide a violation that another check found.
fn analyses(results: Vec<Result<Analysis, InputError>>, models: &[&Model]) -> anyhow::Result<Vec<Analysis>> {
    let is_violated = results.iter().flatten().any(|it| it.verdict == Verdict::Invalid);
    let analysis = |(result, model): (Result<Analysis, InputError>, &&Model)| match result {
        Err(error) if error.is_not_understood() || is_violated => Ok(Analysis {
            checker: crate::verdict::CheckKind::Answers.name().to_owned(),
            model: model.name.to_owned(),
            verdict: Verdict::NotExercised,
            reason: format!("nothing could be judged: {error}"),
            ..Analysis::default()
        }),
        result => Ok(result?),
    };
    results.into_iter().zip(models).map(analysis).collect()
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, EventType, OpEvent, Value};

    use super::*;

    #[test]
    fn an_error_of_one_check_does_not_hide_the_violation_of_another() {
        let model = Model::by_name("register").unwrap();
        let unknown = OpEvent {
            index: 0,
            time: 0,
            process: 0,
            kind: EventType::Invoke,
            f: "juggle".into(),
            key: None,
            value: Value::Null,
            observed: None,
            node: None,
            error: None,
        };
        let history = History::from_events([Event::Op(unknown)]).unwrap();
        let error = InputError::new(0, &history.operation(0), "no such function".to_owned());
        let verdicts = |verdict| {
            let first = Analysis {
                verdict,
                ..Analysis::default()
            };
            let all = analyses(vec![Ok(first), Err(error.clone())], &[model, model]).ok()?;
            Some(all.iter().map(|it| it.verdict).collect::<Vec<_>>())
        };
        assert_eq!(
            verdicts(Verdict::Invalid),
            Some(vec![Verdict::Invalid, Verdict::NotExercised])
        );
        assert_eq!(verdicts(Verdict::Valid), None);
    }
}
