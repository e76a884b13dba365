//! Makes findings of the [failing runs that a hunt has not recorded](crate::reproduce::unrecorded).

use std::path::Path;

use anyhow::{Context, ensure};
use partita_checker::Verdict;
use partita_stored_run::RunFile;

use super::budget::Budget;
use super::saved_state::StoredViolation;
use super::{Hunt, TAG};
use crate::reproduce::confirmation::{Confirmation, InHunt};
use crate::reproduce::shrink::triage::at_sight;
use crate::reproduce::unrecorded;
use crate::search::host::Hosted;
use crate::triage::Case;

impl Hunt {
    /// A night calls this before its first run, for the nights before it, and after its last.
    ///
    /// # Errors
    /// When such a run can't be read, which is said only once, or the state can't be written.
    pub(crate) fn adopt_failures(
        &mut self,
        budget: Budget,
        is_interrupted: &dyn Fn() -> bool,
    ) -> anyhow::Result<()> {
        let found = &self.dir.corpus.found;
        let is_unrecorded = |tag: &str, name: &str| tag == TAG && found.iter().all(|it| it.run != name);
        let failures = unrecorded::failures(&self.dir.runs(), is_unrecorded);
        let adopted = Vec::from_iter(failures.iter().map(|it| {
            let name = it.run_dir.file_name().unwrap_or_default().to_string_lossy();
            let adopted = self.adopt(&it.run_dir, &name, budget, is_interrupted);
            let corpus = &mut self.dir.corpus;
            corpus.found.push(StoredViolation {
                run: name.into(),
                findings: it.findings(),
            });
            adopted
                .with_context(|| format!("the run `{}` has failed, but can't be read", it.run_dir.display()))
        }));
        if !adopted.is_empty() {
            self.dir.save()?;
        }
        adopted.into_iter().collect()
    }

    fn adopt(
        &mut self,
        run: &Path,
        name: &str,
        budget: Budget,
        is_interrupted: &dyn Fn() -> bool,
    ) -> anyhow::Result<()> {
        let target = self.plan.target_as_named();
        let cases = if RunFile::Scenario.is_in(run) {
            let mut hosted = Hosted::required(target, None, &[])?;
            hosted.suppressions.clone_from(&self.suppressions);
            hosted.cases_of_run(run)?
        } else {
            let plan = unrecorded::plan(run, target)?;
            let confirmation = Confirmation {
                run,
                plan: &plan,
                departures: None,
                suppressions: &self.suppressions,
                time_in_hunt: Some(budget.for_each_violation()),
                is_cancelled: is_interrupted,
            };
            // If no doubt can be stored, the violation stands.
            let confirmed = confirmation.make_later(|it| it.in_hunt == InHunt::Each, |_| {});
            if let Some(it) = confirmed.ok().filter(|it| it.summary.verdict != Verdict::Invalid) {
                self.dir
                    .corpus
                    .keep_unexplained(Some(name.into()), &it.summary.reason);
                self.session.tally.unjudged += 1;
                return Ok(());
            }
            at_sight(&plan, run, &self.suppressions)?
        };
        ensure!(!cases.is_empty(), "it names no violation");
        let (corpus, run) = (&mut self.dir.corpus, Path::new("runs").join(name));
        for case in cases {
            let case = Case {
                first: corpus.begun(),
                last: corpus.begun(),
                run: run.clone(),
                ..case
            };
            case.add_to(&mut corpus.cases);
        }
        Ok(())
    }
}
