//! Tells the verdict of a real run, makes the repeats that it needs, and hands the run to the [ending].
//!
//! The verdict is stored and told first. It then stands whatever happens, so later errors are only warnings.

use std::cell::Cell;

use anyhow::Context;
use partita_checker::Verdict;
use partita_checker::findings::Findings;
use partita_history::History;
use partita_reports::Report;
use partita_stored_run::{Summary, times};

use super::after_verdict;
use super::judging::Judging;
use crate::ending::{self, Ended, Hooks, Stage};
use crate::run::cluster::setup::RunContext;
use crate::run::directory;
use crate::run::observe::phase_timings::PhaseTimer;
use crate::run::virtual_time::departures::Departures;
use crate::verdict;

/// The progress message while only the report is missing.
pub(crate) const STILL_TO_COME: &str = "still to come: the report";

/// What has come of a run whose nodes are stopped.
pub(crate) struct Ran {
    /// The verdict, whose violations are not explained yet. After an error it may only say which run this is.
    pub(crate) summary: Summary,
    /// `None` if the run was interrupted before clients began. An error says that the harness failed or the target did not start.
    pub(crate) judging: anyhow::Result<Option<Judging>>,
    pub(crate) departures: Departures,
}

/// Whoever shows the results of a run, as they become known.
pub(crate) trait Audience {
    /// No repeat can change this verdict. Its violation may not be explained yet.
    fn on_verdict(&self, report: &Report<'_>);
    fn on_explanation(&self, report: &Report<'_>);
    /// All files are written.
    fn on_end(&self, report: &Report<'_>);
    fn warn(&self, error: &anyhow::Error);
}

/// The further runs that a violation needs.
pub(crate) trait Repeats {
    /// Whether one of them could still change this verdict.
    fn may_decide(&self, summary: &Summary) -> bool;
    /// Makes the repeats that `decide` the verdict, or else the others.
    fn make(&self, summary: Summary, decide: bool) -> anyhow::Result<Summary>;
}

pub(crate) struct Conclusion<'a> {
    pub(crate) run: &'a RunContext<'a>,
    pub(crate) repeats: &'a dyn Repeats,
    pub(crate) audience: &'a dyn Audience,
    pub(crate) keep_data: bool,
    /// The reports of the many runs of `shrink` would take longer than their loads.
    pub(crate) no_report: bool,
}

impl Conclusion<'_> {
    /// Returns the verdict as it is stored.
    ///
    /// # Errors
    /// When the run broke, or its verdict can't be written.
    pub(crate) fn conclude(&self, ran: Ran) -> anyhow::Result<Summary> {
        let (run, departures) = (self.run, &ran.departures);
        if let Some(text) = departures.describe().filter(|_| ran.judging.is_ok()) {
            run.facts.set(|it| it.unlike_linux = Some(text));
        }
        // The repeats may take long, and be interrupted.
        self.warn(
            partita_stored_run::secrets::close(&run.directory).context("can't hide secrets in the logs"),
        );
        let judging = ran.judging.map_err(|error| departures.add_to(error));
        let (summary, judged) = match judging.and_then(|it| it.map(|it| self.settle(it)).transpose()) {
            Ok(Some((summary, history, findings))) => (summary, Some((history, findings))),
            Ok(None) => (ran.summary, None),
            Err(error) => {
                // The first error is the one to fix; that the report fails too is a consequence.
                let _ = self.end(verdict::fail(ran.summary, &error), None);
                return Err(error);
            }
        };
        let summary = self.repeats.make(run.facts.added_to(summary), false)?;
        // In virtual time, another file gives times to the bytes of a log.
        if !run.plan.virtual_time && !run.plan.target.facts().relays_messages {
            // A log that can't be shortened stays as it is.
            if let Ok(Some(note)) = directory::long_logs::shorten(&run.directory, &summary) {
                run.facts.set(|it| it.long_logs = Some(note));
            }
        }
        self.end(summary, judged)
    }

    /// Tells the verdict as soon as no repeat can change it, and returns it with its explanation.
    fn settle(&self, judging: Judging) -> anyhow::Result<(Summary, History, Vec<Findings>)> {
        let early = self.run.facts.added_to(judging.verdict.summary.clone());
        let must_wait = self.repeats.may_decide(&early);
        match must_wait {
            true => ending::store_verdict(&self.run.directory, &early)?,
            false => self.announce(&early)?,
        }
        let (explained, history) = self.run.runtime.block_on(judging.finish(self.run))?;
        let mut summary = explained.summary;
        if must_wait {
            summary = self.repeats.make(self.run.facts.added_to(summary), true)?;
            self.announce(&summary)?;
        }
        Ok((summary, history, explained.findings))
    }

    fn announce(&self, summary: &Summary) -> anyhow::Result<()> {
        let early = Ended::of_verdict(&self.run.directory, summary);
        // A full disk must not cost the user the verdict.
        let stored = early.store_verdict();
        self.audience.on_verdict(&early.report());
        stored?;
        self.run.progress.on_terminal(match summary.verdict {
            Verdict::Invalid => "still to come: the explanation, the report",
            _ => STILL_TO_COME,
        });
        Ok(())
    }

    fn warn(&self, done: anyhow::Result<()>) {
        done.err().iter().for_each(|error| self.audience.warn(error));
    }

    /// There is a history if the run was judged, and its verdict has then been told.
    fn end(&self, summary: Summary, judged: Option<(History, Vec<Findings>)>) -> anyhow::Result<Summary> {
        let RunContext {
            directory,
            facts,
            times: timings,
            ..
        } = self.run;
        facts.note("time taken", times(&timings.phases()));
        let (summary, is_told) = (facts.added_to(summary), judged.is_some());
        let stage = match judged {
            Some((history, findings)) => Stage::Judged(summary, history, findings),
            None => Stage::Decided(summary),
        };
        let hooks = RealRun {
            conclusion: self,
            is_told,
            lap: Cell::default(),
        };
        hooks.lap.set(hooks.wants_report().then(|| timings.lap("report")));
        let mut ended = ending::end(directory, stage, &hooks)?;
        if hooks.wants_report() {
            ended.run.summary.phases = timings.phases();
            self.warn(ended.store_verdict());
        } else {
            // Files that can't be removed stay, as at the end of any run.
            let _ = after_verdict::tidy_up(directory, ended.run.summary.verdict == Verdict::Invalid);
        }
        self.audience.on_end(&ended.report());
        Ok(ended.run.summary)
    }
}

/// What a real run adds to its ending.
struct RealRun<'a> {
    conclusion: &'a Conclusion<'a>,
    /// Whether the audience has the verdict.
    is_told: bool,
    /// Times the report.
    lap: Cell<Option<PhaseTimer>>,
}

impl Hooks for RealRun<'_> {
    fn wants_report(&self) -> bool {
        !self.conclusion.no_report || !self.is_told
    }

    fn illustrate(&self, summary: &Summary, history: &History) -> anyhow::Result<()> {
        after_verdict::draw(&self.conclusion.run.directory, summary, history)
    }

    fn render(&self, report: &Report<'_>) -> anyhow::Result<()> {
        let Conclusion {
            run,
            audience,
            keep_data,
            ..
        } = *self.conclusion;
        if !self.is_told {
            audience.on_verdict(&Report::new(report, &[]));
        }
        audience.on_explanation(report);
        run.progress.on_terminal(STILL_TO_COME);
        after_verdict::write(run, report, self.lap.take(), keep_data, &|done| {
            self.conclusion.warn(done);
        })
    }

    fn tolerate(&self, error: anyhow::Error) -> anyhow::Result<()> {
        self.conclusion.audience.warn(&error);
        Ok(())
    }
}
