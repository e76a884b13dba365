//! Runs the plans of a search as child processes, within its time, and stores the best.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::ensure;
use partita_checker::Verdict;
use partita_nemesis::fault::Failpoint;
use partita_stored_run::RunFile;
use partita_stored_run::{CheckKind, EndReason};

use super::pins::is_pinned;
use super::plan_reductions::{changed, with_seed};
use super::sighting::{Sighting, Violations};
use super::time_budget::TimeBudget;
use super::trials::{Failing, Purpose, Runner, Tally, Tried};
use crate::os::files;
use crate::os::jobs::{self, keep_to_processor};
use crate::plan::{Plan, RunRequest, TestCaseStep, error_ending};
use crate::reproduce::small_run::{self, SMALL_PLAN};
use crate::run::job::Job;
use crate::run::subprocess::{self, FinishedRun};
use crate::triage::signature::Signature;

const REPEATS: &str = RunFile::Repeats.name();
/// How many other seeds are run to tell how well a pinned plan can test a fix.
const OTHER_SEEDS: u64 = 4;
/// A plan with more faults has no cause that a sentence could tell.
const CAUSES_MAX: usize = 4;
/// How many runs without a fault must pass, if there is time for them.
const CONTROLS: u64 = 2;

/// How often the plan of this small run has failed with other seeds.
pub(crate) fn rate_of_other_seeds(run: &Path) -> Option<Tally> {
    files::read_json::<BTreeMap<String, Tally>>(&run.join(REPEATS))
        .ok()?
        .remove("other_seeds")
}

/// The id of each fault, and the plan without it.
fn without_each(plan: &Plan) -> Vec<(u64, Plan)> {
    let steps = plan
        .steps
        .iter()
        .flatten()
        .enumerate()
        .filter(|it| matches!(it.1, TestCaseStep::Fault(_)));
    let steps = (0..).zip(steps).map(|(id, (at, _))| {
        (
            id,
            changed(plan, |it| it.steps.iter_mut().for_each(|it| drop(it.remove(at)))),
        )
    });
    let faults = plan
        .faults
        .iter()
        .map(|own| (own.id, changed(plan, |it| it.faults.retain(|it| it.id != own.id))));
    steps
        .chain(faults)
        .filter_map(|(id, plan)| Some((id, plan?)))
        .collect()
}

/// How a run is shrunk.
pub(crate) struct Options<'a> {
    /// The directory of the run that failed. It gets the smallest plan and the rates, for a bug report.
    pub(crate) original: PathBuf,
    /// Where to create run directories.
    pub(crate) runs_dir: PathBuf,
    /// Keeps the text of the smallest plan so far.
    pub(crate) save: &'a (dyn Fn(&str) -> anyhow::Result<()> + Sync),
    /// The folder in the original for a run of that plan.
    pub(crate) small_run: &'a str,
    /// How often to run the original plan first. If at all, its rate decides the number of tries.
    pub(crate) repeats: u64,
    /// How often to try a smaller plan before it counts as passing.
    pub(crate) tries: u64,
    /// How often to run the final plan.
    pub(crate) final_runs: u64,
    /// How many runs to make at a time.
    pub(crate) jobs: usize,
    pub(crate) time: Duration,
    /// Whether to begin no more runs.
    pub(crate) is_interrupted: &'a dyn Fn() -> bool,
}

pub(super) struct ChildRuns<'a> {
    options: &'a Options<'a>,
    signature: &'a Signature,
    jobs: usize,
    budget: TimeBudget,
    lasting_error: Option<String>,
    /// Whether the search waits only briefly for work that stands still.
    pub(super) has_short_waits: bool,
    /// The runs that have passed all their checks, each with its plan.
    passes: RefCell<Vec<(Plan, PathBuf)>>,
    /// The plans of the others.
    doubted: RefCell<Vec<Plan>>,
}

/// How the error ends with which a test case has given up on its store, if it has.
fn lasting_error(run: &Path) -> Option<String> {
    let run = partita_stored_run::load(run).ok()?;
    let mut failed = run
        .summary
        .checks
        .iter()
        .filter(|it| it.verdict == Verdict::Invalid);
    failed.find(|it| CheckKind::of(it) == CheckKind::Recovery)?;
    error_ending(run.history.operations().last()?.error?)
}

impl<'a> ChildRuns<'a> {
    pub(super) fn new(options: &'a Options<'a>, signature: &'a Signature, plan: &Plan) -> ChildRuns<'a> {
        ChildRuns {
            options,
            signature,
            // Other runs beside it could be what makes a run late.
            jobs: if signature.is_incidental() && !plan.virtual_time {
                1
            } else {
                options.jobs
            },
            has_short_waits: false,
            passes: RefCell::default(),
            doubted: RefCell::default(),
            budget: TimeBudget::new(options.time),
            lasting_error: plan
                .steps
                .as_ref()
                .filter(|_| !plan.virtual_time)
                .and_then(|_| lasting_error(&options.original)),
        }
    }

    /// Notes in the directory of a run how often the plan of this name failed.
    pub(super) fn record_rate(run: &Path, plan: &str, Tally { hits, runs }: Tally) {
        let mut rates: serde_json::Map<_, _> = files::read_json(&run.join(REPEATS)).unwrap_or_default();
        rates.insert(plan.into(), serde_json::json!({"hits": hits, "runs": runs}));
        // The run may be somebody else's, and read-only.
        let _ = files::write(run, REPEATS, &serde_json::Value::from(rates).to_string());
    }

    /// Runs each plan once, all at the same time. The error is what came of a run that has no verdict.
    fn outcomes(
        &self,
        plans: &[&Plan],
        purpose: Purpose,
        has_short_waits: bool,
    ) -> Vec<Result<FinishedRun, Box<Tried>>> {
        let end = match purpose {
            Purpose::Repeat => self.budget.for_counting(),
            Purpose::Move => self.budget.end_of_move(),
            // The last run has the whole wait.
            Purpose::Search if has_short_waits => self.budget.total / 2,
            Purpose::Search => self
                .budget
                .end_of_search(self.options.final_runs.div_ceil(self.jobs as u64) + CONTROLS),
            Purpose::Confirm => self.budget.total,
        };
        let load = Duration::from_millis(plans.iter().map(|it| it.time_limit_ms).max().unwrap_or(0));
        if (self.options.is_interrupted)() || !self.budget.allows(load, end) {
            return plans.iter().map(|_| Err(Tried::NoTime.into())).collect();
        }
        let spared = if purpose == Purpose::Move {
            self.budget.total - end
        } else {
            Duration::ZERO
        };
        let (began, left) = (Instant::now(), self.budget.left().saturating_sub(spared));
        let (runs_dir, jobs) = (&self.options.runs_dir, NonZeroUsize::new(self.jobs));
        let trial = Job {
            no_report: true,
            // A call that virtual time refuses must not stand in for the bug.
            is_confirmed: purpose != Purpose::Move,
            has_short_waits,
            lasting_error: self.lasting_error.clone(),
            ..Job::default()
        };
        let is_late = || began.elapsed() >= left;
        let run = |(job, plan): (usize, &Plan)| {
            if plan.virtual_time && plans.len() > 1 {
                keep_to_processor(job, jobs);
            }
            let outcome = subprocess::run(plan, runs_dir, trial.clone(), left, &is_late)?;
            if outcome.end_reason() == EndReason::Interrupted || is_late() {
                return Ok(None);
            }
            ensure!(
                outcome.verdict != Verdict::HarnessFailure,
                "the harness failed: {}",
                outcome.reason
            );
            Ok(Some(outcome))
        };
        let results = jobs::map(plans.len(), plans.iter().copied().enumerate(), run);
        // The next runs may be in real time again, or need no long wait.
        if purpose != Purpose::Move && !(self.has_short_waits && purpose == Purpose::Confirm) {
            self.budget.record(load, began.elapsed());
        }
        let outcomes = results.into_iter().map(|result| match result {
            Ok(outcome) => outcome.ok_or_else(|| Tried::NoTime.into()),
            // Ctrl-C reaches the runs, too.
            Err(_) if is_late() || (self.options.is_interrupted)() => Err(Tried::NoTime.into()),
            Err(error) => Err(Tried::Broke(format!("{error:#}")).into()),
        });
        outcomes.collect()
    }

    /// By the id of a fault: the runs that have passed without it, if all did.
    fn controls(&self, plan: &Plan) -> BTreeMap<u64, Vec<PathBuf>> {
        let mut without = without_each(plan);
        without.truncate(if without.len() > CAUSES_MAX { 0 } else { CAUSES_MAX });
        let is_like = |one: &Plan, other: &Plan| {
            RunRequest {
                seed: Some(other.seed),
                ..one.to_request()
            } == other.to_request()
        };
        let passes = |plan: &Plan| {
            Vec::from_iter(
                self.passes
                    .borrow()
                    .iter()
                    .filter(|it| is_like(&it.0, plan))
                    .map(|it| it.1.clone()),
            )
        };
        // The search has made most of them.
        for round in 0..if self.has_short_waits { 1 } else { CONTROLS } {
            let lacking = without.iter().filter(|it| passes(&it.1).len() as u64 == round);
            for batch in
                Vec::from_iter(lacking.filter_map(|it| with_seed(&it.1, round << 4))).chunks(self.jobs)
            {
                self.run(&Vec::from_iter(batch), Purpose::Confirm);
            }
        }
        without.retain(|(_, plan)| !self.doubted.borrow().iter().any(|it| is_like(it, plan)));
        without
            .iter()
            .map(|(id, plan)| (*id, passes(plan)))
            .filter(|it| !it.1.is_empty())
            .collect()
    }

    fn note(&self, plan: &Plan, outcome: &FinishedRun, has_short_waits: bool) {
        // Without one fault, the event of another may never come. The run is then not exercised, but its checks are.
        let may_miss = plan
            .faults
            .iter()
            .any(|it| is_pinned(it) || Failpoint::of(&it.settings).is_some())
            || plan.steps.iter().flatten().any(TestCaseStep::is_aimed);
        let are_valid = || outcome.checks.iter().all(|it| it.verdict == Verdict::Valid);
        if outcome.verdict >= Verdict::Unknown {
            self.doubted
                .borrow_mut()
                .extend((!has_short_waits).then(|| plan.clone()));
        } else if outcome.verdict == Verdict::Valid || may_miss && are_valid() {
            self.passes
                .borrow_mut()
                .push((plan.clone(), outcome.run_dir.clone()));
        }
    }
}

impl Runner for ChildRuns<'_> {
    fn jobs(&self) -> usize {
        self.jobs
    }

    fn run(&self, plans: &[&Plan], purpose: Purpose) -> Vec<Tried> {
        let has_short_waits = self.has_short_waits
            && matches!(purpose, Purpose::Move | Purpose::Search)
            && plans.iter().all(|it| it.virtual_time);
        let outcomes = self.outcomes(plans, purpose, has_short_waits);
        let tried = outcomes.into_iter().zip(plans).map(|(outcome, plan)| {
            let run = match outcome.inspect(|it| self.note(plan, it, has_short_waits)) {
                Err(tried) => return *tried,
                Ok(outcome) if outcome.verdict != Verdict::Invalid => return Tried::Passes,
                Ok(outcome) => outcome.run_dir,
            };
            // As a consequence of another bug, it would lead the search to that one.
            let seen = Violations::read(&run, plan).and_then(|it| {
                let is_own = it.has_finding(self.signature);
                Ok(it.sighting(self.signature, &run, plan)?.filter(|_| is_own))
            });
            match seen {
                Ok(Some(sighting)) => Tried::Fails(Box::new(Sighting {
                    has_short_waits,
                    ..sighting
                })),
                // It may have been only late.
                Ok(None) if has_short_waits => Tried::Passes,
                Ok(None) => Tried::FailsOtherwise(run),
                Err(error) => Tried::Broke(format!("{error:#}")),
            }
        });
        tried.collect()
    }

    fn keep(&self, plan: &Plan, again: Tally) -> anyhow::Result<()> {
        let text = plan.stored()?;
        let _ = files::write(&self.options.original, SMALL_PLAN, &text);
        Self::record_rate(&self.options.original, "small", again);
        (self.options.save)(&text)
    }

    fn keep_run(&self, Failing { plan, sighting, .. }: &Failing) -> Option<PathBuf> {
        let original = &self.options.original;
        let folder = original.join(self.options.small_run);
        if sighting.run == *original || sighting.has_short_waits {
            return None;
        }
        // The original may be read-only. Its own report then stands in.
        let report = small_run::keep(&sighting.run, plan, &folder, &self.controls(plan)).ok()?;
        if plan.virtual_time && plan.faults.iter().any(is_pinned) && !self.has_short_waits {
            // The search has tried the nearest seeds, and has chosen among them.
            let plans = Vec::from_iter((1..=OTHER_SEEDS).filter_map(|more| with_seed(plan, more << 8)));
            let mut rate = Tally::default();
            for batch in plans.chunks(self.jobs) {
                self.run(&Vec::from_iter(batch), Purpose::Confirm)
                    .iter()
                    .for_each(|it| rate += Tally::of(it));
            }
            Self::record_rate(&folder, "other_seeds", rate);
        }
        Some(report)
    }
}
