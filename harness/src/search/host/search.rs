//! Runs many seeds of a host, counts their findings, and keeps a shrunk run of each new one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use partita_checker::Verdict;
use partita_history::printable;
use partita_simulator::{CallOutcome, Phase, Scenario};
use partita_stored_run::RunFile;

use super::process::OPTIONAL_COMMANDS;
use super::seed::{Judged, Runner};
use super::{Hosted, shrink, store};
use crate::os::jobs;
use crate::search::driver::{Driver, Turn};
use crate::search::tally::{Ending, Summary, Tally};
use crate::simulate::run_directory::RunDirectory;
use crate::simulate::scenario_file;
use crate::text::units::counted;
use crate::triage::{Case, Shrank, are_known};

/// How many of the first seeds run twice, to see whether the host repeats them.
const REPEATED_SEEDS: u64 = 4;

pub(crate) struct HostSearch<'a> {
    pub(crate) hosted: &'a Hosted,
    pub(crate) driver: Driver<'a>,
    /// Stored scenarios, which come before the seeds.
    pub(crate) scenarios: Vec<Scenario>,
    pub(crate) seeds: Range<u64>,
    /// For each new finding, and for all of them.
    pub(crate) shrink_time: Duration,
    pub(crate) all_shrink_time: Duration,
    /// Where the runs are kept.
    pub(crate) runs: &'a Path,
}

/// What the seeds have done and found.
#[derive(Default)]
pub(crate) struct Totals {
    pub(crate) tally: Tally,
    pub(crate) cases: Vec<Case>,
    /// For each case that fails: the run in which it came soonest.
    examples: BTreeMap<usize, (Arc<Judged>, Case)>,
    /// The changes of the leader.
    pub(crate) elections: u64,
    pub(crate) operations: u64,
    pub(crate) virtual_us: u64,
    /// By name, those that took effect.
    pub(crate) faults: BTreeMap<&'static str, u64>,
    /// The invariants that any seed could check, and those that any could not.
    pub(crate) checked: BTreeSet<&'static str>,
    unchecked: BTreeSet<&'static str>,
    commands: Vec<String>,
    /// The first seed in which the host did something else the second time.
    pub(crate) unrepeated: Option<u64>,
    /// The first seed that can't be judged, and the first that did too little, each with its reason.
    unjudged: Option<String>,
    too_little: Option<String>,
    pub(crate) error: Option<String>,
    pub(crate) is_interrupted: bool,
}

impl HostSearch<'_> {
    /// Calls `progress` at least once a second. An error after the host has started ends the search, and is part of the result.
    ///
    /// # Errors
    /// When the host can't be started.
    pub(crate) fn run(&self, progress: &mut dyn FnMut(&Tally)) -> anyhow::Result<Totals> {
        let mut totals = Totals {
            commands: Runner::new(self.hosted).commands()?,
            ..Totals::default()
        };
        let runners = Vec::from_iter((0..self.driver.jobs).map(|_| Mutex::new(None)));
        // A run that can't be repeated for its report must have its messages and logs at once.
        let is_fickle = AtomicBool::new(false);
        let (stored, keep_to_processor) = (self.scenarios.len() as u64, jobs::own_processors());
        let run = |number: u64, turn: &Turn<'_>| {
            let mut runner = runners[turn.job].lock().unwrap_or_else(PoisonError::into_inner);
            let runner = runner.get_or_insert_with(|| {
                // The host inherits that. Two processes that take turns are much faster on one processor.
                keep_to_processor(turn.job);
                Runner::new(self.hosted)
            });
            let traced = is_fickle.load(Relaxed);
            let judged = match number.checked_sub(stored) {
                Some(offset) => runner.seed(self.seeds.start + offset, traced)?,
                None => runner.replay(&self.scenarios[number as usize], traced)?,
            };
            let is_repeated = number < stored + REPEATED_SEEDS && judged.error.is_none();
            let differs = is_repeated && !runner.replay(&judged.scenario, false)?.is_like(&judged);
            is_fickle.fetch_or(differs, Relaxed);
            anyhow::Ok((judged.cases(self.hosted), judged, differs))
        };
        let mut take = |_, tried: anyhow::Result<(Vec<Case>, Judged, bool)>| {
            let (cases, judged, differs) = tried?;
            totals.unrepeated = totals.unrepeated.or(differs.then_some(judged.scenario.seed));
            let error = judged.error.clone().map(anyhow::Error::msg);
            let ending = totals.add(judged, cases);
            totals.tally.add(&ending);
            error.map_or(Ok(ending), Err)
        };
        let count = stored.saturating_add(self.seeds.end - self.seeds.start);
        let began = Instant::now();
        let driven = self.driver.each_seed(0..count, run, &mut take, progress);
        totals.tally.wall = began.elapsed();
        totals.error = driven.map_or_else(|error| Some(format!("{error:#}")), |it| it.1);
        totals.is_interrupted = (self.driver.is_interrupted)();
        drop(runners);
        for case in &mut totals.cases {
            case.tries.add(case.count, totals.tally.finished);
        }
        Ok(totals)
    }

    /// Repeats, shrinks and stores the example of each case that fails. Returns the directories.
    pub(crate) fn keep_examples(&self, totals: &mut Totals) -> Vec<RunDirectory> {
        let (began, examples) = (
            Instant::now(),
            Vec::from_iter(std::mem::take(&mut totals.examples)),
        );
        let keep = |(at, (judged, case)): (usize, (Arc<Judged>, Case))| {
            let until = self
                .all_shrink_time
                .min(began.elapsed().saturating_add(self.shrink_time));
            let is_over = || began.elapsed() >= until || (self.driver.is_interrupted)();
            (at, judged.scenario.seed, self.keep(judged, case, &is_over))
        };
        let mut directories = Vec::new();
        for (at, seed, kept) in jobs::map(self.driver.jobs, examples.into_iter(), keep) {
            match kept {
                Ok((example, directory)) => {
                    totals.unrepeated = totals.unrepeated.or((!example.repeats()).then_some(seed));
                    adopt(&mut totals.cases[at], example);
                    directories.push(directory);
                }
                Err(error) => drop(
                    totals
                        .error
                        .get_or_insert(format!("a run could not be kept: {error:#}")),
                ),
            }
        }
        directories
    }

    fn keep(
        &self,
        first: Arc<Judged>,
        case: Case,
        is_over: &dyn Fn() -> bool,
    ) -> anyhow::Result<(Case, RunDirectory)> {
        jobs::own_processors()(0);
        let mut runner = Runner::new(self.hosted);
        let with_case = |judged: Judged| {
            let mut cases = judged.cases(self.hosted).into_iter();
            Some((cases.find(|it| it.signature == case.signature)?, Arc::new(judged)))
        };
        // A host that has hung is not asked to do so again.
        let is_whole = first.error.is_none();
        let again = is_whole
            .then(|| runner.replay(&first.scenario, true).ok())
            .flatten();
        let (mut example, judged) = match again.filter(|it| it.is_like(&first)).and_then(with_case) {
            None if is_whole => (
                Case {
                    shrank: Shrank::NotRepeated,
                    ..case.clone()
                },
                first,
            ),
            None => (case.clone(), first),
            Some(whole) if is_over() => whole,
            Some(whole) => {
                let small = shrink::shrink(&mut runner, &first.scenario, &case.signature, is_over);
                let small = runner.replay(&small, true).ok().and_then(with_case);
                small.map_or(whole, |(case, judged)| {
                    let (mut steps, was_shrunk) = (shrink::steps(&judged.scenario), true);
                    if is_over() {
                        steps = vec![format!(
                            "{}; the time for shrinking ran out, and `partita shrink RUN` goes on",
                            steps[0]
                        )];
                    }
                    (
                        Case {
                            steps,
                            was_shrunk,
                            ..case
                        },
                        judged,
                    )
                })
            }
        };
        let directory = RunDirectory::create(None, self.runs, &self.hosted.host.name)?;
        example.saved_plan = scenario_file::text(&judged.scenario)?;
        (example.run, example.plan) = (directory.path.clone(), RunFile::Scenario.name().into());
        store::write(self.hosted, &judged, Some(&example), &directory)?;
        Ok((example, directory))
    }
}

/// Makes a stored run the example of a case, which keeps its counts.
fn adopt(case: &mut Case, mut example: Case) {
    example.add_names(&case.anomalies);
    example.add_followed(&case.followed);
    *case = Case {
        count: case.count,
        recent: case.recent,
        tries: case.tries,
        known: None,
        first_seen: std::mem::take(&mut case.first_seen),
        last_seen: std::mem::take(&mut case.last_seen),
        ..example
    };
}

impl Totals {
    fn add(&mut self, judged: Judged, cases: Vec<Case>) -> Ending {
        let (report, summary) = (&judged.run.recorded.report, &judged.summary);
        self.elections += report.counts.leaderships.saturating_sub(1);
        let succeeded = judged
            .run
            .calls
            .iter()
            .filter(|it| matches!(it.ended, Some((_, CallOutcome::Ok(_)))));
        self.operations += succeeded.count() as u64;
        self.virtual_us += report.virtual_us;
        for record in judged.run.faults.iter().filter(|it| it.phase == Phase::Injected) {
            *self.faults.entry(record.fault.name()).or_default() += 1;
        }
        self.checked.extend(&judged.checked);
        self.unchecked.extend(&judged.unchecked);
        let told = |why: &str| format!("seed {}: {}", report.seed, printable(why));
        let open = summary.checks.iter().find(|it| it.verdict == Verdict::Unknown);
        let ending = match open {
            _ if !cases.is_empty() && !are_known(&cases) => Ending::Violated,
            Some(check) => {
                self.unjudged.get_or_insert_with(|| told(&check.reason));
                Ending::Unjudged
            }
            None if !cases.is_empty() => Ending::Known,
            None if summary.verdict == Verdict::Valid => Ending::Passed,
            None => {
                self.too_little.get_or_insert_with(|| told(&summary.reason));
                Ending::TooLittle
            }
        };
        let judged = Arc::new(judged);
        for case in cases {
            let at = case.clone().add_to(&mut self.cases);
            if case.fails()
                && self
                    .examples
                    .get(&at)
                    .is_none_or(|old| size(&case) < size(&old.1))
            {
                self.examples.insert(at, (Arc::clone(&judged), case));
            }
        }
        ending
    }

    /// What no seed has checked or tried, each as a clause.
    pub(crate) fn gaps(&self) -> Vec<String> {
        let listed = |names: Vec<&str>| (!names.is_empty()).then(|| format!("`{}`", names.join("`, `")));
        let unchecked = listed(self.unchecked.difference(&self.checked).copied().collect());
        let invariants = match self.checked.is_empty() && self.unchecked.is_empty() {
            true => Some("the invariants of consensus, since the host writes no trace".to_owned()),
            false => unchecked.map(|it| format!("{it}, whose events the trace lacks")),
        };
        let lacking = OPTIONAL_COMMANDS
            .into_iter()
            .filter(|it| !self.commands.iter().any(|own| own == it));
        let commands = listed(lacking.collect())
            .map(|it| format!("{it}, which the host does not list among its commands"));
        let failover =
            (self.elections == 0).then(|| "failovers, since no status showed a second leader".into());
        invariants.into_iter().chain(commands).chain(failover).collect()
    }

    /// Says that the host does not repeat its runs, if that was seen.
    pub(crate) fn repeat_warning(&self) -> Option<String> {
        self.unrepeated.map(|seed| {
            format!("the host did something else when seed {seed} ran again, so its failures may not repeat (docs/reference/hosts.md#repeating-a-seed)")
        })
    }

    pub(crate) fn summary(&self) -> Summary {
        let (count, seeds) = (self.tally.too_little, counted(self.tally.finished, "seed"));
        Summary {
            tally: self.tally,
            noun: "seed",
            aside: Some(format!(
                "{}, {}",
                counted(self.elections, "election"),
                counted(self.operations, "operation")
            )),
            first: self.unjudged.clone().filter(|_| self.tally.violated == 0),
            too_little: (self.too_little.as_ref())
                .map(|it| format!("{count} of {seeds} did too little for a pass, first {it}")),
            lack: match self.is_interrupted {
                true => Some("then the search was interrupted"),
                false => {
                    (self.tally.finished > 0 && self.operations == 0).then_some("no operation succeeded")
                }
            },
            error: self.error.clone(),
        }
    }
}

/// Examples with less before their violation shrink sooner.
fn size(case: &Case) -> (u64, usize) {
    (case.site.time.unwrap_or(u64::MAX), case.trigger.len())
}
