//! Decides from runs that don't repeat exactly which plans still fail, and which of them to deliver.
//!
//! Of many plans that are tried, one may fail by luck. So a plan becomes the best only when it has failed a second time, and about as
//! often as the one before it.

use std::ops::AddAssign;
use std::path::PathBuf;

use super::progress::Progress;
use super::sighting::Sighting;
use crate::plan::{Plan, RunRequest};

/// A plan gets its next try when this many plans after it have had theirs.
const RETRY_AFTER: u64 = 3;
/// With more faults than these, fewer are worth a plan that fails less often.
pub(crate) const FEW_FAULTS: usize = 3;
/// With at most these steps, more tries cost little, so a single miss is reason enough for them.
const FEW_STEPS: usize = 8;
/// If this many final runs all pass, the plan before is preferred.
const PASSES_MAX: u64 = 3;
/// The search ends when all runs broke this many times in a row.
const BROKEN_MAX: u32 = 3;

/// What came of one run.
pub(super) enum Tried {
    Fails(Box<Sighting>),
    /// The run has another violation, in this directory.
    FailsOtherwise(PathBuf),
    Passes,
    /// The run has no verdict, for this reason. So it is no evidence that the plan passes.
    Broke(String),
    /// The run was not begun, or was cut short.
    NoTime,
}

/// What runs are for, which decides how much of the time they may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To count how often the original plan fails.
    Repeat,
    /// To see whether the violation shows in virtual time, where some systems never start.
    Move,
    Search,
    /// To see whether a plan fails again.
    Confirm,
}

/// All that the search needs of the world.
pub(super) trait Runner {
    /// How many plans can run at a time.
    fn jobs(&self) -> usize;
    /// Runs each plan once, all at the same time.
    fn run(&self, plans: &[&Plan], purpose: Purpose) -> Vec<Tried>;
    /// Stores the best plan so far, so that it is there however the search ends.
    fn keep(&self, plan: &Plan, again: Tally) -> anyhow::Result<()>;
    /// Keeps the run of a plan that has failed, if it can. Returns the path of its report.
    fn keep_run(&self, _: &Failing) -> Option<PathBuf> {
        None
    }
}

/// How many runs of a plan failed the same way, and of how many.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Deserialize)]
pub(crate) struct Tally {
    pub(crate) hits: u64,
    pub(crate) runs: u64,
}

impl Tally {
    pub(super) fn of(tried: &Tried) -> Tally {
        Tally {
            hits: matches!(tried, Tried::Fails(_)).into(),
            runs: matches!(tried, Tried::Fails(_) | Tried::FailsOtherwise(_) | Tried::Passes).into(),
        }
    }

    /// The chance that the next run fails, by Laplace's rule of succession.
    fn chance(self) -> f64 {
        (self.hits + 1) as f64 / (self.runs + 2) as f64
    }
}

impl AddAssign for Tally {
    fn add_assign(&mut self, more: Tally) {
        (self.hits, self.runs) = (self.hits + more.hits, self.runs + more.runs);
    }
}

/// A plan that has failed.
#[derive(Clone)]
pub(super) struct Failing {
    pub(super) plan: Plan,
    pub(super) sighting: Sighting,
    /// Its runs after the one in which it was found. The reported rate counts all of them. The first of them
    /// decided that the plan is kept, so that rate errs on the high side.
    pub(super) again: Tally,
}

/// What is known of a plan that the search has proposed.
struct Record {
    request: RunRequest,
    /// Its runs in search of a first failure.
    tries: u64,
    tally: Tally,
    /// A failure that is not yet followed up.
    sighting: Option<Sighting>,
    /// Whether it was accepted or rejected.
    is_decided: bool,
}

/// All runs so far.
#[derive(Default)]
pub(crate) struct Totals {
    pub(crate) tally: Tally,
    /// The runs that were single test cases.
    pub(super) test_cases: Tally,
    /// The directories of those that had only another violation.
    pub(crate) others: Vec<PathBuf>,
    /// Why those without a verdict had none.
    pub(crate) broken: Vec<String>,
}

pub(super) struct Trials<'a> {
    runner: &'a dyn Runner,
    pub(super) report: &'a dyn Fn(Progress<'_>),
    /// How often a plan is tried before it counts as passing.
    pub(super) tries: u64,
    /// Plans that are the original until its violation, so that their first failure is a second one.
    pub(super) unchanged: Vec<Plan>,
    /// Whether a smaller plan must fail a second time. One failure is enough to show what a violation does not need.
    pub(super) confirms: bool,
    best: Failing,
    /// The best plans before it, from the original on.
    earlier: Vec<Failing>,
    records: Vec<Record>,
    pub(super) totals: Totals,
    /// The runs of test cases that had failed before.
    test_cases_again: Tally,
    latest: Option<Sighting>,
    broken_in_a_row: u32,
    is_out_of_time: bool,
}

impl<'a> Trials<'a> {
    pub(super) fn new(
        plan: Plan,
        sighting: Sighting,
        tries: u64,
        runner: &'a dyn Runner,
        report: &'a dyn Fn(Progress<'_>),
    ) -> Trials<'a> {
        Trials {
            runner,
            report,
            tries,
            unchanged: Vec::new(),
            confirms: true,

            best: Failing {
                plan,
                sighting,
                again: Tally::default(),
            },
            earlier: Vec::new(),
            records: Vec::new(),
            totals: Totals::default(),
            test_cases_again: Tally::default(),
            latest: None,
            broken_in_a_row: 0,
            is_out_of_time: false,
        }
    }

    pub(super) fn best(&self) -> &Failing {
        &self.best
    }

    pub(super) fn original(&self) -> &Failing {
        self.earlier.first().unwrap_or(&self.best)
    }

    /// Whether the violation has come again.
    pub(super) fn is_repeated(&self) -> bool {
        !self.earlier.is_empty() || self.best.again.hits > 0
    }

    /// Whether the best plan is a test case, and test cases that have failed mostly did so again. One pass then says enough about a smaller one.
    pub(super) fn test_cases_repeat(&self) -> bool {
        let Tally { hits, runs } = self.test_cases_again;
        self.best
            .plan
            .steps
            .as_ref()
            .is_some_and(|steps| hits == runs || steps.len() > FEW_STEPS && 4 * hits >= 3 * runs)
    }

    /// Whether a run of the original plan, at least until its violation, has had a verdict.
    pub(super) fn has_run_original(&self) -> bool {
        let is_original =
            |record: &&Record| self.unchanged.iter().any(|it| it.to_request() == record.request);
        self.best.again.runs > 0
            || self
                .records
                .iter()
                .filter(is_original)
                .any(|it| it.tally.runs > 0)
    }

    /// Keeps the plans that fail the same way in one run. The best plan stays as it is.
    pub(super) fn failing(&mut self, mut plans: Vec<Plan>) -> Vec<Plan> {
        let batches = plans.chunks(self.runner.jobs());
        let tried = batches
            .flat_map(|batch| self.run("trying similar plans", &Vec::from_iter(batch), Purpose::Confirm));
        let mut tried = Vec::from_iter(tried).into_iter();
        plans.retain(|_| matches!(tried.next(), Some(Tried::Fails(_))));
        plans
    }

    /// Whether this plan has had all its tries, and has passed each.
    pub(super) fn has_only_passed(&self, plan: &Plan) -> bool {
        let request = plan.to_request();
        let mut records = self.records.iter().filter(|record| record.request == request);
        let tries = if plan.virtual_time { 1 } else { self.tries };
        records.any(|record| record.tally.runs >= tries && record.tally.hits == 0)
    }

    /// Whether no more plans will be tried.
    pub(super) fn is_over(&self) -> bool {
        self.is_out_of_time || self.is_broken()
    }

    fn is_broken(&self) -> bool {
        // A run that broke may have left a fault in a cluster that outlives it.
        self.broken_in_a_row
            >= if self.best.plan.placement.is_attached() {
                1
            } else {
                BROKEN_MAX
            }
    }

    /// Counts how often the original plan fails.
    pub(super) fn repeat_original(&mut self, times: u64) -> Tally {
        let plan = self.best.plan.clone();
        self.best.again = self.count("repeating the plan", &plan, times, Purpose::Repeat, &|_| false);
        self.best.again
    }

    /// Runs a plan after the search, with the time that is left.
    pub(super) fn repeat(&mut self, plan: &Plan, times: u64) -> Tally {
        self.count("repeating the plan", plan, times, Purpose::Confirm, &|_| false)
    }

    /// Makes the first of these plans in virtual time the best that fails. Nothing else that happens there counts.
    pub(super) fn move_to(&mut self, plans: Vec<Plan>) {
        for plan in plans {
            let (what, runs) = ("trying virtual time", self.totals.tally.runs);
            (self.report)(Progress::Status {
                what,
                runs,
                best: &self.best.plan,
            });
            match self.runner.run(&[&plan], Purpose::Move).pop() {
                Some(Tried::Fails(sighting)) => {
                    self.totals.tally += Tally { hits: 1, runs: 1 };
                    let best = Failing {
                        plan,
                        sighting: *sighting,
                        again: Tally::default(),
                    };
                    self.earlier.push(std::mem::replace(&mut self.best, best));
                    return;
                }
                Some(Tried::Passes | Tried::FailsOtherwise(_)) => {}
                _ => return,
            }
        }
    }

    /// Whether the violation was found in real time, and the best plan has servers in virtual time.
    pub(super) fn has_moved(&self) -> bool {
        self.best.plan.has_virtual_servers() && self.earlier.first().is_some_and(|it| !it.plan.virtual_time)
    }

    /// Tries plans, of which the first are the likeliest, until one of them is the new best. Returns its position.
    ///
    /// # Errors
    /// When the plan can't be stored.
    pub(super) fn improve(&mut self, what: &'static str, plans: &[Plan]) -> anyhow::Result<Option<usize>> {
        let is_exact = self.best.plan.virtual_time;
        let tries = if is_exact { 1 } else { self.tries };
        // The position of each distinct plan, and that of its record.
        let mut open: Vec<(usize, usize)> = Vec::new();
        for (position, plan) in plans.iter().enumerate() {
            let record = self.record_of(plan);
            if open.iter().all(|&(_, other)| other != record)
                && (*plan != self.best.plan || !self.is_repeated())
            {
                open.push((position, record));
            }
        }
        loop {
            open.retain(|&(_, at)| {
                let record = &self.records[at];
                !record.is_decided && (record.sighting.is_some() || record.tries < tries)
            });
            // In virtual time the order alone decides, so that the result is the same for any number of jobs.
            let failed = open.iter().take(if is_exact { 1 } else { usize::MAX });
            let failed = failed.filter(|&&(_, at)| self.records[at].sighting.is_some());
            if let Some(&(position, at)) = failed.min_by_key(|&&(position, _)| plans[position].faults.len()) {
                if self.follow_up(&plans[position], at)? {
                    return Ok(Some(position));
                }
                continue;
            }
            if open.is_empty() || self.is_over() {
                return Ok(None);
            }
            let mut turns = Vec::new();
            for (rank, &(position, at)) in (0..).zip(&open) {
                let left = (self.records[at].tries..tries).take(self.runner.jobs());
                turns.extend(left.map(|number| (rank + RETRY_AFTER * number, number, position, at)));
            }
            turns.sort_unstable();
            turns.truncate(self.runner.jobs());
            let batch = Vec::from_iter(turns.iter().map(|&(_, _, position, _)| &plans[position]));
            for (tried, &(.., at)) in self.run(what, &batch, Purpose::Search).into_iter().zip(&turns) {
                let record = &mut self.records[at];
                record.tries += 1;
                record.tally += Tally::of(&tried);
                if let Tried::Fails(sighting) = tried {
                    record.sighting = Some(*sighting);
                }
            }
        }
    }

    fn record_of(&mut self, plan: &Plan) -> usize {
        let request = plan.to_request();
        let known = self.records.iter().position(|record| record.request == request);
        known.unwrap_or_else(|| {
            self.records.push(Record {
                request,
                tries: 0,
                tally: Tally::default(),
                sighting: None,
                is_decided: false,
            });
            self.records.len() - 1
        })
    }

    /// Makes a plan that has failed the best, if it fails again often enough.
    fn follow_up(&mut self, plan: &Plan, at: usize) -> anyhow::Result<bool> {
        let record = &mut self.records[at];
        record.is_decided = true;
        let Some(sighting) = record.sighting.take() else {
            return Ok(false);
        };
        let again = if plan.virtual_time || !self.confirms {
            Tally::default()
        } else if self.unchanged.contains(plan) {
            if plan.steps.is_some() {
                self.test_cases_again += record.tally;
            }
            record.tally
        } else {
            let (tries, needed) = (self.tries, self.hits_needed(plan));
            let is_decided =
                |it: Tally| it.hits >= needed || it.hits + tries.saturating_sub(it.runs) < needed;
            let again = self.count(
                "confirming a smaller plan",
                plan,
                tries,
                Purpose::Confirm,
                &is_decided,
            );
            if again.hits < needed {
                // One pass is too little against a test case that may still get more tries.
                self.records[at].is_decided = tries > 1 || plan.steps.is_none();
                return Ok(false);
            }
            again
        };
        self.runner.keep(plan, again)?;
        let best = Failing {
            plan: plan.clone(),
            sighting,
            again,
        };
        self.earlier.push(std::mem::replace(&mut self.best, best));
        Ok(true)
    }

    /// In how many of its tries a plan must fail again. Less load is not worth a plan that fails less often.
    fn hits_needed(&self, plan: &Plan) -> u64 {
        let faults = self.best.plan.faults.len();
        let share = match plan.faults.len() < faults {
            _ if !self.is_repeated() => 0.0,
            true if faults > FEW_FAULTS => 0.0,
            true => 0.5,
            false => 1.0,
        };
        // Measured against the last plan alone, the bar could sink step by step.
        let alike = self.earlier.iter().chain([&self.best]);
        let alike = alike.filter(|it| it.plan.faults.len() == faults && it.again.runs > 0);
        let chance = alike.map(|it| it.again.chance()).fold(0.0, f64::max);
        ((share * chance * self.tries as f64).ceil() as u64).max(1)
    }

    /// Runs a plan this many times, or until the result is decided or no more runs are possible.
    fn count(
        &mut self,
        what: &'static str,
        plan: &Plan,
        times: u64,
        purpose: Purpose,
        is_decided: &dyn Fn(Tally) -> bool,
    ) -> Tally {
        let mut tally = Tally::default();
        while tally.runs < times && !is_decided(tally) && !self.is_broken() {
            let left = usize::try_from(times - tally.runs).unwrap_or(usize::MAX);
            let tried = self.run(what, &vec![plan; left.min(self.runner.jobs())], purpose);
            tried.iter().for_each(|tried| tally += Tally::of(tried));
            if tried.iter().any(|it| matches!(it, Tried::NoTime)) {
                break;
            }
        }
        if plan.steps.is_some() {
            self.test_cases_again += tally;
        }
        tally
    }

    /// Runs plans, and keeps count.
    fn run(&mut self, what: &'static str, plans: &[&Plan], purpose: Purpose) -> Vec<Tried> {
        (self.report)(Progress::Status {
            what,
            runs: self.totals.tally.runs,
            best: &self.best.plan,
        });
        let tried = self.runner.run(plans, purpose);
        let all_broke = tried.iter().all(|it| matches!(it, Tried::Broke(_)));
        self.broken_in_a_row = if all_broke { self.broken_in_a_row + 1 } else { 0 };
        for (tried, plan) in tried.iter().zip(plans) {
            self.totals.tally += Tally::of(tried);
            if plan.steps.is_some() {
                self.totals.test_cases += Tally::of(tried);
                // The run that found a test case has had others before it.
                if let Tried::Fails(sighting) = tried
                    && purpose == Purpose::Repeat
                {
                    self.best.sighting = Sighting::clone(sighting);
                }
            }
            match tried {
                Tried::Fails(sighting) => {
                    self.latest = Some(Sighting::clone(sighting));
                }
                Tried::FailsOtherwise(run) => self.totals.others.push(run.clone()),
                Tried::Broke(error) => self.totals.broken.push(error.clone()),
                Tried::NoTime if purpose == Purpose::Search && !self.is_out_of_time => {
                    self.is_out_of_time = true;
                    (self.report)(Progress::CutShort);
                }
                _ => {}
            }
        }
        if let Some(error) = self.totals.broken.last().filter(|_| self.is_broken()) {
            (self.report)(Progress::Broke(error));
        }
        tried
    }

    /// Runs the best plan `final_runs` more times (once in virtual time), and delivers it, unless it has stopped failing: then the one before it gets its
    /// turn. No plan is delivered of which all further runs passed.
    pub(super) fn deliver(&mut self, final_runs: u64) -> Option<Failing> {
        if !self.is_repeated() {
            // The original has failed, and only a run of its own speaks against it. If smaller plans have only passed,
            // though, nothing shows that the violation can come again.
            let Totals {
                tally,
                test_cases,
                broken,
                ..
            } = &self.totals;
            // A test case that passes says nothing against a race of clients.
            let unlike = if self.best.plan.test_case().is_none() {
                test_cases.runs
            } else {
                0
            };
            let stands =
                !self.has_run_original() && broken.is_empty() && (tally.runs == unlike || tally.hits > 0);
            return stands.then(|| self.best.clone());
        }
        let (mut doubtful, mut is_exact) = (None, self.best.plan.virtual_time);
        // Whether a last run on the clock of the original speaks against it.
        let mut has_passed = false;
        loop {
            let plan = self.best.plan.clone();
            let last = self.count(
                "counting how often it fails",
                &plan,
                if plan.virtual_time { 1 } else { final_runs },
                Purpose::Confirm,
                &|_| false,
            );
            self.best.again += last;
            if let Some(latest) = self.latest.take().filter(|_| last.hits > 0) {
                self.best.sighting = latest;
            }
            let Tally { hits, runs } = self.best.again;
            let is_doubtful = last.hits == 0 && last.runs >= PASSES_MAX;
            // In virtual time one failure is proof, unless the nodes have just shown that they don't repeat.
            if hits > 0 && !is_doubtful || is_exact && runs == 0 && !self.best.sighting.has_short_waits {
                return Some(self.best.clone());
            }
            is_exact = false;
            has_passed |= last.runs > last.hits
                && self
                    .earlier
                    .first()
                    .is_none_or(|it| it.plan.virtual_time == plan.virtual_time);
            if hits > 0 {
                doubtful.get_or_insert_with(|| self.best.clone());
            }
            match self.earlier.pop() {
                Some(earlier) => self.best = earlier,
                None => return doubtful.or_else(|| (!has_passed && runs == 0).then(|| self.best.clone())),
            }
        }
    }
}
