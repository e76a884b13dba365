//! Runs many seeds on all cores, and joins their results into one verdict.

use std::num::NonZeroUsize;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::sys::resource::{UsageWho, getrusage};
use partita_checker::Verdict;
use partita_simulator::{Counts, Options, Overrides, Report, Scenario, Violation};

use super::{SimulatedRun, Simulation, store_operations};
use crate::os::jobs::{self, Job};
use crate::text::units;

/// The seeds to run, and when to stop.
pub(crate) struct Sweep {
    pub(crate) seeds: Range<u64>,
    /// Whether to stop after the first seed that fails.
    pub(crate) until_found: bool,
    pub(crate) jobs: Option<NonZeroUsize>,
    pub(crate) time_limit: Option<Duration>,
}

/// The results of some seeds.
#[derive(Default)]
pub(crate) struct Totals {
    pub(crate) seeds: u64,
    /// The seeds that failed, in order.
    pub(crate) found: Vec<(u64, Violation)>,
    /// How many histories the checker gave up on.
    undecided: u64,
    /// Whether the workload has no operation that only reads.
    only_writes: bool,
    pub(crate) counts: Counts,
    /// Only a single run has one.
    pub(crate) fingerprint: Option<u64>,
    pub(crate) virtual_us: u64,
    pub(crate) processor_seconds: f64,
    pub(crate) wall: Duration,
}

/// Runs a seed, given the number of the job and the seed. Returns whether it has failed, and its result.
type RunSeed<'a, T> = &'a (dyn Fn(usize, u64) -> anyhow::Result<(bool, T)> + Sync);

impl Sweep {
    /// Runs the seeds, and passes each result to `take`. That is called at least once a second, if need be with none.
    ///
    /// # Errors
    /// The first of `run`.
    pub(crate) fn each<T: Send>(
        &self,
        run: RunSeed<'_, T>,
        is_cancelled: &(dyn Fn() -> bool + Sync),
        take: &mut dyn FnMut(Option<T>),
    ) -> anyhow::Result<()> {
        let (began, is_found) = (Instant::now(), AtomicBool::new(false));
        let seeds = self.seeds.clone().take_while(|_| {
            let has_time = self.time_limit.is_none_or(|limit| began.elapsed() < limit);
            has_time && !is_found.load(Ordering::Relaxed) && !is_cancelled()
        });
        let work = |seed, job: &Job<anyhow::Result<T>>| {
            let result = run(job.number, seed);
            if self.until_found && matches!(result, Ok((true, _))) {
                is_found.store(true, Ordering::Relaxed);
            }
            job.send(result.map(|(_, result)| result));
        };
        let count = self.jobs.map_or_else(jobs::cores, NonZeroUsize::get);
        jobs::run(count, seeds, work, |result| result.transpose().map(&mut *take))
    }

    /// Simulates the seeds, each with its `options`, and calls `progress` at least once a second.
    ///
    /// # Errors
    /// When a history can't be checked.
    pub(crate) fn run(
        &self,
        simulation: Simulation,
        options: &(dyn Fn(u64) -> Options + Sync),
        progress: &mut dyn FnMut(&Totals),
    ) -> anyhow::Result<Totals> {
        let (began, processor_before) = (Instant::now(), processor_seconds());
        let mut totals = Totals::new(simulation);
        let run = |_, seed| {
            let result = simulation
                .run(seed, &options(seed), Overrides::default())?
                .result();
            Ok((result.0.violation.is_some(), result))
        };
        self.each(&run, &|| false, &mut |result| {
            result.into_iter().for_each(|result| totals.add(result));
            progress(&totals);
        })?;
        totals.found.sort_by_key(|&(seed, _)| seed);
        if self.until_found {
            // Concurrent seeds may have failed, too. All earlier seeds have run, so the first is always the same.
            totals.found.truncate(1);
        }
        totals.processor_seconds = processor_seconds() - processor_before;
        totals.wall = began.elapsed();
        Ok(totals)
    }
}

impl SimulatedRun {
    /// The report, and whether the checker gave up.
    fn result(self) -> (Report, bool) {
        (self.recorded.report, self.is_undecided)
    }
}

impl Totals {
    fn new(simulation: Simulation) -> Totals {
        Totals {
            only_writes: simulation
                .workload
                .is_some_and(|it| !store_operations::has_reads(it)),
            ..Totals::default()
        }
    }

    /// Runs one scenario.
    pub(crate) fn of(simulation: Simulation, scenario: &Scenario) -> anyhow::Result<Totals> {
        let mut totals = Totals::new(simulation);
        totals.add(simulation.replay(scenario, false)?.result());
        Ok(totals)
    }

    fn add(&mut self, (report, is_undecided): (Report, bool)) {
        self.seeds += 1;
        self.undecided += u64::from(is_undecided);
        self.fingerprint = Some(report.trace).filter(|_| self.seeds == 1);
        self.counts += report.counts;
        self.virtual_us += report.virtual_us;
        self.found.extend(report.violation.map(|it| (report.seed, it)));
    }

    /// A pass needs work to have been done: clients were served and, unless a single run was asked for, the faults that
    /// every protocol must tolerate took effect.
    pub(crate) fn verdict(&self, is_single_run: bool) -> Verdict {
        let counts = &self.counts;
        let served = counts.writes > 0 && (counts.reads > 0 || self.only_writes);
        let faults = [
            counts.crashes,
            counts.pauses,
            counts.partitions,
            counts.messages_lost,
        ];
        if !self.found.is_empty() {
            Verdict::Invalid
        } else if self.undecided > 0 {
            Verdict::Unknown
        } else if served && (is_single_run || !faults.contains(&0)) {
            Verdict::Valid
        } else {
            Verdict::NotExercised
        }
    }

    /// The reason for the verdict, in one sentence.
    pub(crate) fn reason(&self, verdict: Verdict) -> String {
        let seeds = units::counted(self.seeds, "seed");
        match self.found.first() {
            Some((seed, violation)) => format!(
                "{} of {seeds} violated a property, first seed {seed}: {}: {}",
                self.found.len(),
                violation.property,
                violation.what
            ),
            None if verdict == Verdict::Unknown => {
                format!("the checker gave up on {} of {seeds}", self.undecided)
            }
            None if verdict == Verdict::NotExercised => {
                format!("nothing was violated in {seeds}, but too little was done to call that a pass")
            }
            None => format!("nothing was violated in {seeds}"),
        }
    }
}

/// The CPU time of this process.
fn processor_seconds() -> f64 {
    let Ok(usage) = getrusage(UsageWho::RUSAGE_SELF) else {
        return 0.0;
    };
    let seconds = |time: nix::sys::time::TimeVal| time.tv_sec() as f64 + time.tv_usec() as f64 / 1e6;
    seconds(usage.user_time()) + seconds(usage.system_time())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_needs_reads_if_the_workload_has_any_and_a_decided_history() {
        let verdict = |workload, undecided| {
            let mut totals = Totals::new(Simulation::new("raft", Some(workload)).unwrap());
            (totals.counts.writes, totals.undecided) = (1, undecided);
            totals.verdict(true)
        };
        assert_eq!(verdict("register", 0), Verdict::NotExercised);
        assert_eq!(verdict("queue", 0), Verdict::Valid);
        assert_eq!(verdict("queue", 1), Verdict::Unknown);
    }
}
