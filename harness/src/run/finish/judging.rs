//! Has the judge read the run on a thread of its own, so that a violation is explained while the nodes are stopped.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context;
use futures_util::future::OptionFuture;
use partita_history::History;
use tokio::sync::oneshot;

use crate::judge::history::Checkers;
use crate::judge::{self, Judgement};
use crate::run::cluster::setup::RunContext;
use crate::run::watchers::online_checker::{OnlineChecker, OnlineResult, Tap};

/// How long to spend on explaining a violation: about what a person who already has the verdict will wait. After that the
/// explanation is brief; `partita check` takes as long as it needs.
const EXPLANATION_LIMIT: Duration = Duration::from_secs(3);
/// How long the verdict waits for the online checker, which can be far behind when many outcomes are unknown.
const ONLINE_CHECKER_WAIT: Duration = Duration::from_secs(2);

/// A verdict whose explanation may still be in the making.
pub(crate) struct Judging {
    /// The latest verdict that the judge has given.
    pub(crate) verdict: Judgement,
    pub(crate) history: Arc<History>,
    explained: Option<oneshot::Receiver<Judgement>>,
    online: OnlineResult,
}

/// Waits for the verdict.
///
/// # Errors
/// When the history makes no sense to the model, a file can't be read or written, or the checker panicked.
pub(crate) async fn begin(
    run: &RunContext<'_>,
    history: History,
    online: Option<OnlineChecker>,
    tap: Option<Tap>,
) -> anyhow::Result<Judging> {
    let (history, began) = (Arc::new(history), Instant::now());
    let ((send_verdict, verdict), (send_explained, explained)) = (oneshot::channel(), oneshot::channel());
    let stored = partita_stored_run::open(&run.directory)?;
    let (progress, times) = (run.progress.clone(), run.times.clone());
    let (models, checking, checked) = (run.plan.models.clone(), run.plan.checking(), Arc::clone(&history));
    let work = move || {
        // A run that was interrupted earlier still explains what it found. Only a new interruption cuts that short.
        let was_interrupted = AtomicBool::new(false);
        let ends_explanation =
            |took| took >= EXPLANATION_LIMIT || progress.is_interrupted() && !was_interrupted.load(Relaxed);
        let checkers = Checkers {
            models,
            options: checking.options(),
            time: checking.time,
            wants_findings: true,
            ends_explanation: &ends_explanation,
            registry: crate::registry::FOR_JUDGE,
        };
        let (mut lap, mut send_verdict) = (times.lap("check"), Some(send_verdict));
        let judged = judge::judge(&stored, &checked, &checkers, |verdict| {
            was_interrupted.store(progress.is_interrupted(), Relaxed);
            lap = times.lap("explanation");
            if let Some(send) = send_verdict.take() {
                drop(send.send(Ok(verdict.clone())));
            }
        });
        drop((lap, checked));
        // If nobody waits any more, neither result is wanted.
        match (judged, send_verdict) {
            (Ok(judgement), _) => drop(send_explained.send(judgement)),
            (Err(error), Some(send)) => drop(send.send(Err(error))),
            (Err(_), None) => {}
        }
    };
    let thread = thread::Builder::new().name("checker".to_owned());
    thread.spawn(work).context("can't start the checker's thread")?;
    let verdict: Judgement = verdict.await.context("the checker panicked")??;
    run.facts
        .note("checker time", format!("{} ms", began.elapsed().as_millis()));
    verdict.write_measurements(&run.directory)?;
    let online = OptionFuture::from(online.map(|it| finish_online(run, it, tap))).await;
    Ok(Judging {
        verdict,
        history,
        explained: Some(explained),
        online: online.transpose()?.unwrap_or_default(),
    })
}

/// Gives the online checker a little time to catch up, and notes what it has found.
pub(crate) async fn finish_online(
    run: &RunContext<'_>,
    online: OnlineChecker,
    tap: Option<Tap>,
) -> anyhow::Result<OnlineResult> {
    let found = online.finish(tap, ONLINE_CHECKER_WAIT).await?;
    run.facts.note("online checker", found.describe());
    Ok(found)
}

impl Judging {
    /// # Errors
    /// When the online checker disagrees.
    pub(crate) fn agreed(self) -> anyhow::Result<Judging> {
        if let Some(check) = self.verdict.summary.model_check() {
            self.online.agree(check)?;
        }
        Ok(self)
    }

    /// Waits until the [`verdict`](Self::verdict) has its explanation. The wait may be given up, and begun again.
    pub(crate) async fn explain(&mut self, run: &RunContext<'_>) {
        let Some(explained) = &mut self.explained else {
            return;
        };
        match explained.await {
            Ok(judgement) => self.verdict = judgement,
            Err(_) => run.facts.note(
                "the violation",
                "could not be explained, because the checker panicked; the verdict stands",
            ),
        }
        self.explained = None;
    }

    /// Waits for the explanation, and returns the history too.
    ///
    /// # Errors
    /// When the online checker disagrees with it.
    pub(crate) async fn finish(mut self, run: &RunContext<'_>) -> anyhow::Result<(Judgement, History)> {
        self.explain(run).await;
        let Judging { verdict, history, .. } = self.agreed()?;
        Ok((verdict, Arc::unwrap_or_clone(history)))
    }
}
