//! From the judge's verdict to the finished directory. This is the only place where a run writes its own verdict.
//!
//! The verdict is stored and told first. It then stands whatever happens, so later errors are only warnings.

use anyhow::Context;
use partita_checker::Verdict;
use partita_checker::findings::Findings;
use partita_history::History;
use partita_reports::Report;
use partita_stored_run::secrets::{Secrets, load_hidden};
use partita_stored_run::{LONG_LOGS, Summary, times};

use super::after_verdict;
use super::judging::Judging;
use crate::run::cluster::setup::RunContext;
use crate::run::directory;
use crate::run::virtual_time::departures::{self, Departures};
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
            run.facts.note(departures::FACT, text);
        }
        self.warn(partita_stored_run::close_logs(&run.directory).context("can't hide secrets in the logs"));
        let judging = ran.judging.map_err(|error| departures.add_to(error));
        let (summary, judged) = match judging.and_then(|it| it.map(|it| self.settle(it)).transpose()) {
            Ok(Some((summary, history, findings))) => (summary, Some((history, findings))),
            Ok(None) => (ran.summary, None),
            Err(error) => {
                // The first error is the one to fix; that the report fails too is a consequence.
                let _ = self.report(self.with_all_facts(verdict::fail(ran.summary, &error)), None);
                return Err(error);
            }
        };
        let summary = self.repeats.make(run.facts.added_to(summary), false)?;
        // In virtual time, another file gives times to the bytes of a log.
        if !run.plan.virtual_time && !run.plan.target.facts().relays_messages {
            // A log that can't be shortened stays as it is.
            if let Ok(Some(note)) = directory::long_logs::shorten(&run.directory, &summary) {
                run.facts.note(LONG_LOGS, note);
            }
        }
        self.warn(partita_stored_run::seal(&run.directory).map_err(Into::into));
        let summary = self.with_all_facts(summary);
        match judged {
            Some(_) if self.no_report => self.without_report(summary),
            judged => self.report(summary, judged),
        }
    }

    /// Tells the verdict as soon as no repeat can change it, and returns it with its explanation.
    fn settle(&self, judging: Judging) -> anyhow::Result<(Summary, History, Vec<Findings>)> {
        let early = self.run.facts.added_to(judging.verdict.summary.clone());
        let must_wait = self.repeats.may_decide(&early);
        match must_wait {
            true => self.store(&early)?,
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
        let mut run = after_verdict::verdict_only(&self.run.directory, summary);
        Secrets::of(&run).hide_in_run(&mut run);
        // A full disk must not cost the user the verdict.
        let stored = self.store(&run.summary);
        self.audience.on_verdict(&Report::new(&run, &[]));
        stored?;
        self.run.progress.on_terminal(match summary.verdict {
            Verdict::Invalid => "still to come: the explanation, the report",
            _ => STILL_TO_COME,
        });
        Ok(())
    }

    fn store(&self, summary: &Summary) -> anyhow::Result<()> {
        Ok(partita_stored_run::write_verdict(&self.run.directory, summary)?)
    }

    fn warn(&self, done: anyhow::Result<()>) {
        done.err().iter().for_each(|error| self.audience.warn(error));
    }

    fn with_all_facts(&self, summary: Summary) -> Summary {
        self.run.facts.note("time taken", times(&self.run.times.phases()));
        self.run.facts.added_to(summary)
    }

    fn without_report(&self, summary: Summary) -> anyhow::Result<Summary> {
        let mut run = after_verdict::verdict_only(&self.run.directory, &summary);
        Secrets::of(&run).hide_in(&mut run.summary);
        self.store(&run.summary)?;
        // Files that can't be removed stay, as at the end of any run.
        let _ = after_verdict::tidy_up(&run.directory, summary.verdict == Verdict::Invalid);
        self.audience.on_end(&Report::new(&run, &[]));
        Ok(run.summary)
    }

    /// Writes the reports. There is a history if the run was judged, and its verdict has then been told.
    fn report(&self, summary: Summary, judged: Option<(History, Vec<Findings>)>) -> anyhow::Result<Summary> {
        let (lap, directory) = (self.run.times.lap("report"), &self.run.directory);
        let (stored, warn) = (self.store(&summary), |done| self.warn(done));
        let (mut run, findings) = match judged {
            Some((history, mut findings)) => {
                warn(stored);
                let mut run = after_verdict::load(directory, summary, history, &warn);
                let secrets = Secrets::of(&run);
                if secrets.hide_in_run(&mut run) {
                    secrets.hide_in(&mut findings);
                }
                // If the explanation failed there are none; without the file, a later report makes them.
                if !findings.is_empty() {
                    warn(
                        partita_stored_run::write_findings(directory, &findings)
                            .context("can't store the findings"),
                    );
                }
                (run, findings)
            }
            None => {
                stored?;
                let mut run = load_hidden(directory)?;
                // Also without a verdict, the user must learn what was done to the system.
                run.summary = verdict::with_counts(run.summary, &run.history);
                self.audience.on_verdict(&Report::new(&run, &[]));
                let findings = run.findings().0;
                (run, findings)
            }
        };
        let report = Report::new(&run, &findings);
        self.audience.on_explanation(&report);
        self.run.progress.on_terminal(STILL_TO_COME);
        after_verdict::write(self.run, &report, lap, self.keep_data, &warn);
        run.summary.phases = self.run.times.phases();
        warn(self.store(&run.summary));
        self.audience.on_end(&Report::new(&run, &findings));
        Ok(run.summary)
    }
}
