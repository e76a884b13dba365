//! What a hunt does with a violation. It is stored and told at once, and shrunk when no run is under way any more.

use std::time::Instant;

use anyhow::ensure;
use partita_checker::Verdict;
use partita_stored_run::{CheckKind, EndReason};

use super::{Finding, Hunting, Planned, REPLAY, RunEnd};
use crate::reproduce::confirmation::{self, failed_start};
use crate::reproduce::shrink;
use crate::reproduce::shrink::triage::{Triage, at_sight};
use crate::run::directory;
use crate::run::subprocess::FinishedRun;
use crate::search::hunt::one_run::{self, Broken, Finished};
use crate::search::hunt::replays;
use crate::search::hunt::saved_state::RunResult;
use crate::search::tally::Ending;
use crate::triage::{Case, are_known, unjudged_percent};

const BESIDE_KNOWN: &str = "beside a known violation";

/// The runs that wait to be shrunk, with their cases.
#[derive(Default)]
pub(super) struct Unshrunk {
    runs: Vec<(Finding, Vec<Case>)>,
    /// The hunt's cases without these. Shrinking may move a violation to another case.
    others: Vec<Case>,
}

impl Unshrunk {
    pub(super) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }
}

impl Hunting<'_> {
    /// Counts a run of the plan of earlier findings as a try of each.
    pub(super) fn count_try(
        &mut self,
        planned: &Planned,
        (outcome, _, result): &Finished,
    ) -> anyhow::Result<()> {
        for (at, hit) in replays::tries(
            &self.hunt.dir.corpus.cases,
            &planned.replayed,
            &planned.plan,
            outcome,
            result,
        )? {
            // While runs wait to be shrunk, the hunt's cases are made anew from the others.
            let both = [&mut self.hunt.dir.corpus.cases, &mut self.unshrunk.others];
            for case in both.into_iter().filter_map(|it| it.get_mut(at)) {
                match &hit {
                    Ok(hit) => case.tries.add(u64::from(*hit), 1),
                    Err(obstacle) => case.obstacle = Some(obstacle.clone()),
                }
            }
        }
        Ok(())
    }

    /// Records a run without a verdict. A crash at its start is a violation, once another run has started.
    pub(super) fn failed(&mut self, planned: Planned, broken: Broken) -> anyhow::Result<Ending> {
        let crashed = broken
            .outcome
            .clone()
            .filter(|it| failed_start::is_crash(&it.run_dir));
        match crashed {
            Some(outcome) if self.has_started => self.crashed_at_start(planned, *outcome),
            crashed => {
                let ending = self.broke(&planned, broken);
                self.crashed.extend(crashed.map(|outcome| (planned, *outcome)));
                Ok(ending)
            }
        }
    }

    /// A cluster has started. The crashes that came before the first have counted as broken so far.
    pub(super) fn count_earlier_crashes(&mut self) -> anyhow::Result<()> {
        self.has_started = true;
        self.hunt.dir.corpus.broken -= self.crashed.len() as u64;
        for (planned, outcome) in std::mem::take(&mut self.crashed) {
            let corpus = &mut self.hunt.dir.corpus;
            let is_other = |run: &String| !outcome.run_dir.ends_with(run);
            corpus
                .unexplained
                .retain(|it| it.run.as_ref().is_none_or(is_other));
            let ending = self.crashed_at_start(planned, outcome)?;
            self.hunt.session.tally.add(&ending);
        }
        Ok(())
    }

    fn crashed_at_start(&mut self, planned: Planned, outcome: FinishedRun) -> anyhow::Result<Ending> {
        let summary = failed_start::count(&outcome.run_dir, &planned.plan)?;
        let run = summary.run.clone();
        let result = RunResult {
            is_starved: true,
            ..RunResult::default()
        };
        self.violated(planned, (FinishedRun { summary, ..outcome }, run, result))
    }

    pub(super) fn violated(
        &mut self,
        planned: Planned,
        (outcome, run, result): Finished,
    ) -> anyhow::Result<Ending> {
        // Otherwise the search would go back to the point that has failed, before all others.
        self.count_visits(&outcome)?;
        let plan = one_run::as_carried_out(&planned.plan, &outcome.run_dir)?;
        let mut cases = at_sight(&plan, &outcome.run_dir, &self.hunt.suppressions)?;
        ensure!(
            !cases.is_empty(),
            "`{run}` is invalid, but names no violation: {}",
            outcome.reason
        );
        // Only with its cases: a run that an error keeps from being recorded is adopted later.
        self.keep_failed(&outcome, run.clone());
        let corpus = &mut self.hunt.dir.corpus;
        corpus.note_use(&planned.schedule, &result);
        corpus.note_work(&result);
        corpus.starved += u64::from(result.is_starved && outcome.end_reason() != EndReason::Violation);
        self.hunt.session.has_tested |= !result.is_starved && planned.number != REPLAY;
        cases
            .iter_mut()
            .for_each(|it| (it.first, it.last) = (corpus.begun(), corpus.begun()));
        let ending = match are_known(&cases) {
            true => match outcome.left_open() {
                Some((Verdict::Unknown, why)) => {
                    corpus.keep_unexplained(Some(run), &format!("{BESIDE_KNOWN}: {why}"));
                    // The verdict's reason must not deny the suppressed violation.
                    self.hunt.session.tally.known += 1;
                    Ending::Unjudged
                }
                Some((_, why)) => {
                    corpus.keep_unexplained(Some(run), &format!("{BESIDE_KNOWN}: {why}"));
                    corpus.unchecked += 1;
                    Ending::Known
                }
                None => Ending::Known,
            },
            false => Ending::Violated,
        };
        if self.unshrunk.is_empty() {
            self.unshrunk.others.clone_from(&corpus.cases);
        }
        let (number, seconds) = (corpus.runs, self.how.budget.began.elapsed().as_secs_f64());
        let counted = Vec::from_iter(cases.iter().map(|it| it.clone().add_to(&mut corpus.cases)));
        self.save()?;

        // The violation that ends a hunt is shrunk afterwards, with more time.
        let has_triggers = self
            .hunt
            .suppressions
            .iter()
            .any(|it| it.triggers().next().is_some());
        // A crash at the start has had no load and no fault that could be taken out.
        let can_shrink = failed_start::has_started(&outcome.run_dir);
        let is_sorted = !can_shrink
            || self.how.budget.keeps_going
            || has_triggers && self.found.is_none()
            || cases[0].is_sql();
        let mut waits = false;
        for (case, at) in cases.iter().zip(counted) {
            let is_open = is_sorted && can_shrink && self.triage().is_open(&plan, case);
            let Case {
                count,
                recent,
                absent_for,
                ..
            } = self.hunt.dir.corpus.cases[at];
            self.tell(RunEnd::Violated(
                &Case {
                    count,
                    recent,
                    absent_for,
                    ..case.clone()
                },
                is_open,
            ));
            waits |= is_open;
        }
        let case = cases.iter().find(|it| it.fails()).unwrap_or(&cases[0]).clone();
        let finding = Finding {
            number,
            case,
            seconds,
            outcome,
            plan,
            is_sorted,
        };
        match waits {
            true => self.unshrunk.runs.push((finding, cases)),
            false => self.settle(finding, cases),
        }
        Ok(ending)
    }

    fn triage(&self) -> Triage<'_> {
        Triage {
            suppressions: &self.hunt.suppressions,
            earlier: &self.unshrunk.others,
            time: self.how.budget.for_each_violation(),
            deadline: (self.how.budget.for_shrinking(self.hunt.session.sorting))
                .map(|it| Instant::now() + it),
            jobs: shrink::jobs(self.hunt.session.jobs),
            is_interrupted: self.how.is_interrupted,
        }
    }

    pub(super) fn shrink_all(&mut self) -> anyhow::Result<()> {
        while !self.unshrunk.is_empty() {
            let (finding, before) = self.unshrunk.runs.remove(0);
            let (began, mut cases) = (Instant::now(), before.clone());
            if let Err(error) = self
                .triage()
                .shrink(&finding.plan, &finding.outcome.run_dir, &mut cases)
            {
                self.hunt
                    .dir
                    .corpus
                    .keep_unexplained(None, &format!("a violation could not be shrunk: {error:#}"));
            }
            self.hunt.session.sorting += began.elapsed();
            // Beside another violation, nothing has ruled out yet that a busy machine made the recovery late.
            let is_late =
                |it: &Case| it.signature.kind() == CheckKind::Recovery && it.signature.is_incidental();
            let is_beside_another =
                !before.iter().all(is_late) && !cases.iter().any(|it| is_late(it) && it.repeats());
            let is_doubtful = |it: &mut Case| it.fails() && is_late(it) && !it.repeats() && is_beside_another;
            for it in cases.extract_if(.., is_doubtful) {
                confirmation::doubt_unrepeated_recovery(&finding.outcome.run_dir)?;
                let run = it.run.file_name().map(|it| it.to_string_lossy().into_owned());
                self.hunt
                    .dir
                    .corpus
                    .keep_unexplained(run, &format!("{}; but that did not repeat", it.story));
                self.hunt.session.tally.unjudged += 1;
            }
            let doubt = finding.outcome.left_open().filter(|it| it.0 == Verdict::Unknown);
            if let Some((_, why)) = doubt.filter(|_| are_known(&cases) && !are_known(&before)) {
                let run = finding
                    .outcome
                    .run_dir
                    .file_name()
                    .map(|it| it.to_string_lossy().into_owned());
                self.hunt
                    .dir
                    .corpus
                    .keep_unexplained(run, &format!("{BESIDE_KNOWN}: {why}"));
                self.hunt.session.tally.unjudged += 1;
            }
            cases
                .iter_mut()
                .for_each(|it| (it.first, it.last) = (before[0].first, before[0].last));
            self.settle(finding, cases.clone());
            self.save()?;
            cases
                .iter()
                .filter(|it| !before.contains(it))
                .for_each(|it| self.tell(RunEnd::Shrunk(it)));
        }
        Ok(())
    }

    /// Counts the violations as they are that still wait, because an error has ended the hunt.
    pub(super) fn leave_unshrunk(&mut self) {
        while !self.unshrunk.is_empty() {
            let (finding, cases) = self.unshrunk.runs.remove(0);
            self.settle(finding, cases);
        }
    }

    /// Counts the cases of a run for good. Two bugs can share a signature, so the run stays unless it only repeats what the user has
    /// suppressed.
    fn settle(&mut self, finding: Finding, cases: Vec<Case>) {
        let (Unshrunk { runs, others }, corpus) = (&mut self.unshrunk, &mut self.hunt.dir.corpus);
        self.hunt.session.unjudged_ms += finding.plan.time_limit_ms * unjudged_percent(&cases) / 100;
        let (run, fails) = (&finding.outcome.run_dir, cases.iter().any(Case::fails));
        let is_suppressed = are_known(&cases) && finding.outcome.left_open().is_none();
        let mut is_example = fails && self.found.is_none();
        for case in cases {
            let (own, at) = (case.run.clone(), case.add_to(others));
            is_example |= others[at].run == own;
            self.steering.showed(&finding.plan, at, &others[at]);
        }
        corpus.cases.clone_from(others);
        for case in runs.iter().flat_map(|it| &it.1) {
            case.clone().add_to(&mut corpus.cases);
        }
        if is_suppressed && !is_example {
            corpus.found.retain(|it| !run.ends_with(&it.run));
            self.hunt.dir.release(run);
        }
        if is_suppressed || fails && !is_example {
            // The nodes' data is most of an artifact, and serves only to find a cause.
            let _ = directory::remove_data(run);
        }
        if fails {
            self.found.get_or_insert(finding);
        }
    }
}
