//! The doubts about a violation that only further runs can settle: the control, and a run in real time.

use partita_checker::Verdict;
use partita_checker::findings::Findings;
use partita_history::History;
use partita_reports::run::Summary;

use super::exact_replay::{self, REAL_TIME};
use crate::run::cluster::setup::RunContext;
use crate::run::control;
use crate::run::finish::explanation::PendingExplanation;
use crate::run::virtual_time::departures::Departures;
use crate::verdict::{self, CheckKind, Doubt};

pub(crate) struct Confirmation<'a> {
    pub(crate) run: &'a RunContext<'a>,
    pub(crate) has_control: bool,
    /// `None` if real time has shown the violation before.
    pub(crate) departures: Option<&'a Departures>,
}

impl Confirmation<'_> {
    /// Calls `on_verdict` as soon as the verdict is final, and returns the explanation.
    pub(crate) fn settle(
        &self,
        summary: &mut Summary,
        pending: PendingExplanation,
        on_verdict: impl Fn(&Summary) -> anyhow::Result<()>,
    ) -> anyhow::Result<(History, Vec<Findings>)> {
        let departures = self
            .departures
            .filter(|it| summary.verdict == Verdict::Invalid && it.cast_doubt());
        let doubt = self.control(summary)?;
        let weigh = |summary: &mut Summary| {
            if doubt.is_some() {
                verdict::weigh(summary, doubt.as_slice())
            }
        };
        if departures.is_none() {
            // The explanation will replace the results of the history's checks.
            let mut early = summary.clone();
            weigh(&mut early);
            on_verdict(&early)?;
        }
        let explained = self.run.runtime.block_on(pending.wait(summary))?;
        weigh(summary);
        if let Some(departures) = departures {
            self.in_real_time(summary, departures);
            on_verdict(summary)?;
        }
        Ok(explained)
    }

    fn control(&self, summary: &Summary) -> anyhow::Result<Option<Doubt>> {
        let failed = summary.checks.iter().filter(|it| it.verdict == Verdict::Invalid);
        let (run, failed) = (self.run, Vec::from_iter(failed.map(CheckKind::of)));
        if !self.has_control || !control::is_wanted(run.plan, &failed) {
            return Ok(None);
        }
        let _lap = run.times.lap("control");
        // The violation is on record, whatever happens now.
        verdict::write(&run.directory, summary)?;
        run.progress.phase("trying the same with one client");
        let failed = control::explain(run.plan, &failed, &run.directory, &|| {
            run.progress.is_interrupted()
        });
        Ok(failed.map(|it| it.doubt(&run.directory)))
    }

    /// Lets a violation stand only if real time shows it too.
    fn in_real_time(&self, summary: &mut Summary, departures: &Departures) {
        let run = self.run;
        let _lap = run.times.lap(REAL_TIME);
        run.progress.phase("trying the same in real time");
        let (text, is_confirmed) = exact_replay::run_in_real_time(&run.directory, summary, run.plan, &|| {
            run.progress.is_interrupted()
        });
        summary.facts.insert(REAL_TIME.to_owned(), text);
        if !is_confirmed {
            verdict::weigh(summary, &[departures.doubt()]);
        }
    }
}
