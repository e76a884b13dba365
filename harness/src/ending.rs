//! The one ending of every run: [`end`] judges, masks, stores and renders.
//!
//! Real runs, virtual time, hosts and built-in simulations differ only in how they gather their evidence. A verdict that is revised
//! later, or made for a run that was killed, takes the same way.

use std::path::Path;

use anyhow::Context;
use partita_checker::findings::Findings;
use partita_history::History;
use partita_reports::Report;
use partita_stored_run::secrets;
use partita_stored_run::{Run, Summary};

use crate::check::judge_as_it_was;
use crate::verdict;

/// How far a run has come when it is ended. Its directory has all its evidence.
#[expect(clippy::large_enum_variant, reason = "a run has one, and moves it once")]
pub(crate) enum Stage {
    /// The judge has not read it yet.
    Recorded(History),
    /// The judge has read it already, as it does while the nodes of a real run are stopped.
    Judged(Summary, History, Vec<Findings>),
    /// It has nothing to judge, or its verdict was revised.
    Decided(Summary),
}

/// What a way of running adds to the ending. Nothing here can change the verdict, which is on disk before any of it is called.
pub(crate) trait Hooks {
    /// The reports of the many runs of `shrink` would take longer than their loads.
    fn wants_report(&self) -> bool {
        true
    }

    /// Writes the files that only the report needs, for a run that was just judged.
    fn illustrate(&self, _: &Summary, _: &History) -> anyhow::Result<()> {
        Ok(())
    }

    fn render(&self, report: &Report<'_>) -> anyhow::Result<()> {
        Ok(report.write().map(drop)?)
    }

    /// Gets each error that leaves the verdict standing. The ending goes on unless this returns it.
    fn tolerate(&self, error: anyhow::Error) -> anyhow::Result<()> {
        Err(error)
    }
}

/// Adds nothing.
impl Hooks for () {}

/// Passes on the error of a step, unless the hooks tolerate it.
type Attempt<'a> = &'a dyn Fn(anyhow::Result<()>) -> anyhow::Result<()>;

/// A run as its report shows it, without its secrets.
pub(crate) struct Ended {
    pub(crate) run: Run,
    pub(crate) findings: Vec<Findings>,
}

/// Ends the run in this directory. The verdict is stored first, so that neither a kill nor a full disk costs a finding.
///
/// # Errors
/// When it can't be judged or has no stored verdict, and what the hooks don't tolerate.
pub(crate) fn end(directory: &Path, stage: Stage, hooks: &dyn Hooks) -> anyhow::Result<Ended> {
    let attempt = |done: anyhow::Result<()>| done.or_else(|error| hooks.tolerate(error));
    // A directory that the user has named may belong to somebody else. Its files are private all the same.
    let _ = partita_stored_run::close_directory(directory);
    let (summary, judged) = match stage {
        Stage::Recorded(history) => {
            let (summary, findings) = judge(directory, &history, &attempt)?;
            (summary, Some((history, findings)))
        }
        Stage::Judged(summary, history, findings) => (summary, Some((history, findings))),
        Stage::Decided(summary) => (summary, None),
    };
    match store_verdict(directory, &summary) {
        // The judge's verdict is on disk already, without its explanation.
        stored if judged.is_some() => attempt(stored)?,
        stored => stored?,
    }
    if let Some((history, _)) = judged.as_ref().filter(|_| hooks.wants_report()) {
        attempt(hooks.illustrate(&summary, history))?;
    }
    attempt(secrets::close(directory).context("can't hide secrets in the logs"))?;
    attempt(partita_stored_run::seal(directory).map_err(Into::into))?;
    if !hooks.wants_report() {
        return Ok(Ended::of_verdict(directory, &summary));
    }

    // If the explanation failed there are none; without the file, a later report makes them.
    let has_new_findings = judged.as_ref().is_some_and(|it| !it.1.is_empty());
    let (run, findings) = load(directory, summary, judged, &attempt)?;
    let ended = Ended::masked(run, findings);
    // Only the logs and the history show the secrets that the system itself has made.
    attempt(ended.store_verdict())?;
    if has_new_findings {
        let stored = partita_stored_run::write_findings(directory, &ended.findings);
        attempt(stored.context("can't store the findings"))?;
    }
    attempt(hooks.render(&ended.report()).context("can't write the report"))?;
    Ok(ended)
}

/// Loads as much of the run as can be read.
fn load(
    directory: &Path,
    summary: Summary,
    judged: Option<(History, Vec<Findings>)>,
    attempt: Attempt<'_>,
) -> anyhow::Result<(Run, Vec<Findings>)> {
    let Some((history, findings)) = judged else {
        let mut run = partita_stored_run::load(directory)?;
        // Also without a verdict, the user must learn what was done to the system.
        run.summary = verdict::with_counts(run.summary, &run.history);
        let findings = run.findings().0;
        return Ok((run, findings));
    };
    let mut run = verdict_only(directory, &summary);
    let loaded = partita_stored_run::load_judged(directory, summary, history).map(|it| run = it);
    attempt(loaded.context("the report has nothing but the verdict"))?;
    Ok((run, findings))
}

/// Stores the verdict as soon as the judge has it, and returns it with its explanation.
fn judge(
    directory: &Path,
    history: &History,
    attempt: Attempt<'_>,
) -> anyhow::Result<(Summary, Vec<Findings>)> {
    let (run, mut stored) = (partita_stored_run::open(directory)?, Ok(()));
    let judgement = judge_as_it_was(&run, history, |it| stored = store_verdict(directory, &it.summary));
    let judgement = judgement.context("the run names no model")??;
    stored?;
    attempt(judgement.write_measurements(directory))?;
    Ok((judgement.summary, judgement.findings))
}

/// Puts a verdict on record before its run has ended.
///
/// # Errors
/// When it can't be written.
pub(crate) fn store_verdict(directory: &Path, summary: &Summary) -> anyhow::Result<()> {
    Ended::of_verdict(directory, summary).store_verdict()
}

/// The run with nothing but its summary.
pub(crate) fn verdict_only(directory: &Path, summary: &Summary) -> Run {
    Run {
        directory: directory.to_owned(),
        summary: summary.clone(),
        judged: true,
        ..Run::default()
    }
}

impl Ended {
    fn masked(mut run: Run, mut findings: Vec<Findings>) -> Ended {
        secrets::hide(&mut run, &mut findings);
        Ended { run, findings }
    }

    /// What can be shown of a run before its files are read.
    pub(crate) fn of_verdict(directory: &Path, summary: &Summary) -> Ended {
        Ended::masked(verdict_only(directory, summary), Vec::new())
    }

    /// The only writer of `verdict.json`, so no verdict is stored with its secrets.
    ///
    /// # Errors
    /// When the file can't be written.
    pub(crate) fn store_verdict(&self) -> anyhow::Result<()> {
        let Run {
            directory, summary, ..
        } = &self.run;
        Ok(partita_stored_run::write_verdict(directory, summary)?)
    }

    pub(crate) fn report(&self) -> Report<'_> {
        Report::new(&self.run, &self.findings)
    }
}
