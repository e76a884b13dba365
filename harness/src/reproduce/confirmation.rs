//! The doubts about a violation that only further runs can settle: the control, and a run in real time.

use partita_checker::Verdict;
use partita_checker::findings::Findings;
use partita_history::History;
use partita_reports::run::Summary;

use super::exact_replay::{self, REAL_TIME};
use crate::judge;
use crate::run::cluster::setup::RunContext;
use crate::run::control;
use crate::run::finish::judging::Judging;
use crate::run::virtual_time::departures::Departures;
use crate::verdict::{self, CheckKind, Doubt};

pub(crate) struct Confirmation<'a> {
    pub(crate) run: &'a RunContext<'a>,
    pub(crate) has_control: bool,
    /// `None` if real time has shown the violation before.
    pub(crate) departures: Option<&'a Departures>,
}

impl Confirmation<'_> {
    /// Calls `on_verdict` as soon as the verdict is final, and returns it with its explanation.
    pub(crate) fn settle(
        &self,
        judging: Judging,
        on_verdict: impl Fn(&Summary) -> anyhow::Result<()>,
    ) -> anyhow::Result<(Summary, History, Vec<Findings>)> {
        let (run, early) = (self.run, judging.verdict.summary.clone());
        let departures = self
            .departures
            .filter(|it| early.verdict == Verdict::Invalid && it.cast_doubt());
        let doubt = self.control(&early)?;
        let doubted = |summary| match &doubt {
            Some(doubt) => judge::add_doubt(&run.directory, summary, doubt),
            None => Ok(summary),
        };
        if departures.is_none() {
            on_verdict(&doubted(early)?)?;
        }
        let (explained, history) = run.runtime.block_on(judging.finish(run))?;
        let mut summary = doubted(explained.summary)?;
        if let Some(departures) = departures {
            summary = self.in_real_time(summary, departures)?;
            on_verdict(&summary)?;
        }
        Ok((summary, history, explained.findings))
    }

    fn control(&self, summary: &Summary) -> anyhow::Result<Option<Doubt>> {
        let failed = summary.checks.iter().filter(|it| it.verdict == Verdict::Invalid);
        let (run, failed) = (self.run, Vec::from_iter(failed.map(CheckKind::of)));
        if !self.has_control || !control::is_wanted(run.plan, &failed) {
            return Ok(None);
        }
        let _lap = run.times.lap("control");
        // The violation is on record, whatever happens now.
        verdict::write(&run.directory, &run.facts.added_to(summary.clone()))?;
        run.progress.phase("trying the same with one client");
        let failed = control::explain(run.plan, &failed, &run.directory, &|| {
            run.progress.is_interrupted()
        });
        Ok(failed.map(|it| it.doubt(&run.directory)))
    }

    /// Lets a violation stand only if real time shows it too.
    fn in_real_time(&self, summary: Summary, departures: &Departures) -> anyhow::Result<Summary> {
        let run = self.run;
        let _lap = run.times.lap(REAL_TIME);
        run.progress.phase("trying the same in real time");
        let (text, is_confirmed) =
            exact_replay::run_in_real_time(&run.directory, &summary, run.plan, &|| {
                run.progress.is_interrupted()
            });
        run.facts.note(REAL_TIME, text);
        match is_confirmed {
            true => Ok(summary),
            false => judge::add_doubt(&run.directory, summary, &departures.doubt()),
        }
    }
}
