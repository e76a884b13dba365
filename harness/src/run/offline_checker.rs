//! The history is judged as soon as the last client is done, while the nodes are still looked at and stopped. The verdict
//! comes first; the explanation of a violation follows.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context;
use partita_checker::{Analysis, InitialState, InputError, Model, Verdict};
use partita_history::{History, jsonl};
use tokio::sync::oneshot;

use super::context::RunContext;
use super::timings::PhaseTimer;
use crate::names;
use crate::plan::Plan;

/// How long a violation may be explained: as much as a person waits for who knows the verdict. What is not found in this
/// time is told in short; `partita check` takes as long as it needs.
const EXPLANATION_LIMIT: Duration = Duration::from_secs(3);

/// The phase in which the verdict is found.
pub(super) const CHECK: &str = "check";

/// The thread that judges, from outside.
pub(crate) struct OfflineChecker {
    judged: oneshot::Receiver<anyhow::Result<(Arc<History>, Vec<Analysis>)>>,
    explained: oneshot::Receiver<Analysis>,
    waiting: PhaseTimer,
}

/// A history, and whether it is linearizable.
pub(crate) struct OfflineResult {
    pub(crate) history: Arc<History>,
    /// One for each check of the workload. The first is that of its model, and has no anomalies yet.
    pub(crate) analyses: Vec<Analysis>,
    /// What is still to come from the checker.
    pub(crate) explained: oneshot::Receiver<Analysis>,
    /// Goes on from the last operation to the verdict of the run.
    pub(crate) waiting: PhaseTimer,
}

impl OfflineChecker {
    /// Begins to judge what was recorded, which must be whole.
    ///
    /// # Errors
    /// When there can't be a thread for it.
    pub(crate) fn begin(run: &RunContext<'_>) -> anyhow::Result<OfflineChecker> {
        let waiting = run.times.lap("verdict");
        let (tell_judged, judged) = oneshot::channel();
        let (tell_explained, explained) = oneshot::channel();
        let models = models(run)?;
        let options = checker_options(run.plan);
        let patience = Duration::from_millis(run.plan.checker_time_ms);
        let path = run.directory.join("history.jsonl");
        let (progress, times) = (run.progress.clone(), run.times.clone());
        let work = move || {
            let lap = times.lap("reading back");
            let history = match read_history(&path) {
                Ok(history) => Arc::new(history),
                Err(error) => return drop(tell_judged.send(Err(error))),
            };
            drop(lap);
            let lap = times.lap(CHECK);
            let in_time = until(patience);
            let stop = || !in_time();
            let judged = partita_checker::judge(&history, models[0], &options, &stop);
            let first = judged
                .as_ref()
                .map(|judged| judged.analysis().clone())
                .map_err(Clone::clone);
            let extra = models[1..].iter().map(|model| {
                // Each has the whole budget, so that a slow check does not leave the next undecided.
                let in_time = until(patience);
                partita_checker::check(&history, model, &options, &|| !in_time())
            });
            let all = std::iter::once(first).chain(extra).zip(&models);
            let analyses = match all.map(or_not_exercised).collect::<anyhow::Result<Vec<_>>>() {
                Ok(analyses) => analyses,
                Err(error) => return drop(tell_judged.send(Err(error))),
            };
            drop(lap);
            let unexplained = analyses[0].clone();
            let verdict = (Arc::clone(&history), analyses);
            // If nobody listens any more, nobody wants to know why either.
            if tell_judged.send(Ok(verdict)).is_err() {
                return;
            }
            let lap = times.lap("explanation");
            let in_time = until(EXPLANATION_LIMIT);
            // Whoever was asked to end before has still to tell what was found until then.
            let was_interrupted = progress.is_interrupted();
            let stop = || !in_time() || (progress.is_interrupted() && !was_interrupted);
            let analysis = judged.map_or(unexplained, |judged| judged.explain(&stop).0);
            drop(lap);
            drop(history);
            let _ = tell_explained.send(analysis);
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
        let (history, analyses) = self.judged.await.context("the checker panicked")??;
        Ok(OfflineResult {
            history,
            analyses,
            explained: self.explained,
            waiting: self.waiting,
        })
    }
}

/// Whether there is still time.
fn until(patience: Duration) -> impl Fn() -> bool + Sync {
    // A time too long to be counted is no limit.
    let deadline = Instant::now().checked_add(patience);
    move || deadline.is_none_or(|deadline| Instant::now() < deadline)
}

fn read_history(path: &Path) -> anyhow::Result<History> {
    let read = || -> anyhow::Result<History> {
        let file = BufReader::with_capacity(1 << 20, File::open(path)?);
        Ok(jsonl::read(file, false)?)
    };
    read().with_context(|| format!("`{}` can't be read back", path.display()))
}

/// The model of the workload, and then its extra checks.
pub(super) fn models(run: &RunContext<'_>) -> anyhow::Result<Vec<&'static Model>> {
    let models: anyhow::Result<_> = names::checks(run.workload).map(names::model).collect();
    models.with_context(|| format!("the workload `{}`", run.workload.name()))
}

/// Results that a model never understood make a run not exercised. Any other bad input is a failure of the harness.
fn or_not_exercised((checked, model): (Result<Analysis, InputError>, &&Model)) -> anyhow::Result<Analysis> {
    match checked {
        Err(error) if error.is_not_understood() => Ok(Analysis {
            checker: crate::verdict::CheckKind::Answers.name().to_owned(),
            model: model.name.to_owned(),
            verdict: Verdict::NotExercised,
            reason: format!("nothing could be judged: {error}"),
            ..Analysis::default()
        }),
        checked => Ok(checked?),
    }
}

/// What both checkers assume, and how much the offline one may spend.
pub(super) fn checker_options(plan: &Plan) -> partita_checker::Options {
    partita_checker::Options {
        // A run begins with empty nodes, or with keys of its own.
        before: InitialState::nothing(),
        memory_bytes_max: plan.checker_memory_bytes,
        consistency: plan.consistency.unwrap_or_default(),
        ..partita_checker::Options::default()
    }
}
