//! Simulates many seeds of one of our own protocols.

use std::ops::Range;

use anyhow::Context;
use nix::sys::resource::{UsageWho, getrusage};
use partita_simulator::{Counts, Options, Overrides, Report, Scenario, Violation};

use super::driver::{Driver, Turn};
use super::tally::{Ending, Summary, Tally};
use crate::simulate::{Simulation, store_operations};

/// What some seeds have done and found.
#[derive(Default)]
pub(crate) struct Sweep {
    pub(crate) tally: Tally,
    /// The seeds that failed, in order.
    pub(crate) found: Vec<(u64, Violation)>,
    /// The first seed on whose history the checker gave up.
    unjudged: Option<u64>,
    /// What has gone wrong after a violation.
    error: Option<String>,
    /// Whether the workload has no operation that only reads.
    only_writes: bool,
    pub(crate) counts: Counts,
    /// Only a single run has one.
    pub(crate) fingerprint: Option<u64>,
    pub(crate) virtual_us: u64,
    pub(crate) processor_seconds: f64,
}

impl Sweep {
    fn new(simulation: Simulation) -> Sweep {
        Sweep {
            only_writes: simulation
                .workload
                .is_some_and(|it| !store_operations::has_reads(it)),
            ..Sweep::default()
        }
    }

    /// Simulates the seeds, each with its `options`.
    ///
    /// # Errors
    /// When a history can't be checked, and no seed has had a violation.
    pub(crate) fn run(
        driver: Driver<'_>,
        seeds: Range<u64>,
        simulation: Simulation,
        options: &(dyn Fn(u64) -> Options + Sync),
        progress: &mut dyn FnMut(&Tally),
    ) -> anyhow::Result<Sweep> {
        let (mut sweep, processor_before) = (Sweep::new(simulation), processor_seconds());
        let run = |seed, _: &Turn<'_>| {
            let run = simulation.run(seed, &options(seed), Overrides::default())?;
            anyhow::Ok((run.recorded.report, run.is_undecided))
        };
        let take =
            &mut |seed, run: anyhow::Result<_>| Ok(sweep.add(run.with_context(|| format!("seed {seed}"))?));
        (sweep.tally, sweep.error) = driver.each_seed(seeds, run, take, progress)?;
        sweep
            .fingerprint
            .take_if(|_| sweep.tally.finished > 1 || sweep.found.len() > 1);
        sweep.found.sort_by_key(|&(seed, _)| seed);
        sweep.found.truncate(sweep.tally.violated as usize);
        sweep.processor_seconds = processor_seconds() - processor_before;
        Ok(sweep)
    }

    /// Runs one scenario.
    pub(crate) fn of(simulation: Simulation, scenario: &Scenario) -> anyhow::Result<Sweep> {
        let (mut sweep, run) = (Sweep::new(simulation), simulation.replay(scenario, false)?);
        let ending = sweep.add((run.recorded.report, run.is_undecided));
        sweep.tally.add(&ending);
        Ok(sweep)
    }

    fn add(&mut self, (report, is_undecided): (Report, bool)) -> Ending {
        self.fingerprint = Some(report.trace);
        self.counts += report.counts;
        self.virtual_us += report.virtual_us;
        if let Some(violation) = report.violation {
            self.found.push((report.seed, violation));
            Ending::Violated
        } else if is_undecided {
            self.unjudged = Some(self.unjudged.unwrap_or(u64::MAX).min(report.seed));
            Ending::Unjudged
        } else {
            Ending::Passed
        }
    }

    /// A pass needs work to have been done: clients were served and, unless a single run was asked for, the faults that
    /// every protocol must tolerate took effect.
    pub(crate) fn summary(&self, is_single_run: bool) -> Summary {
        let counts = &self.counts;
        let served = counts.writes > 0 && (counts.reads > 0 || self.only_writes);
        let faults = [
            counts.crashes,
            counts.pauses,
            counts.partitions,
            counts.messages_lost,
        ];
        let has_worked = served && (is_single_run || !faults.contains(&0));
        let first = self.found.first();
        let first = first.map(|(seed, it)| format!("seed {seed}: {}: {}", it.property, it.what));
        Summary {
            tally: self.tally,
            noun: "seed",
            first: first.or(self
                .unjudged
                .map(|seed| format!("seed {seed}: the checker gave up"))),
            lack: (!has_worked).then_some("too little was done to call that a pass"),
            error: self.error.clone(),
            ..Summary::default()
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
    use partita_checker::Verdict;

    use super::*;

    #[test]
    fn a_pass_needs_reads_if_the_workload_has_any_and_a_decided_history() {
        let verdict = |workload, undecided| {
            let mut sweep = Sweep::new(Simulation::new("raft", Some(workload)).unwrap());
            (sweep.counts.writes, sweep.tally.finished, sweep.tally.unjudged) = (1, 1, undecided);
            sweep.summary(true).judged().0
        };
        assert_eq!(verdict("register", 0), Verdict::NotExercised);
        assert_eq!(verdict("queue", 0), Verdict::Valid);
        assert_eq!(verdict("queue", 1), Verdict::Unknown);
    }
}
