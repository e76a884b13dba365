//! How many runs the machine has room for. Most clusters mainly wait, and a few keep every processor busy, so it is measured.
//!
//! All use of the machine is charged to the runs that are under way. So beside other work a hunt takes only what is left, down to one run.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use partita_kernel::procfs::Machine;

/// How often the machine is measured. A much longer time has passed while no run could begin, and says nothing about them.
const PERIOD: Duration = Duration::from_millis(500);
const PERIODS_MAX: u32 = 10;
/// The weight that earlier readings keep at each new one. They then span about one run, with its start and its check.
const MEMORY: f64 = 0.96;
/// The share of the processors to fill. The rest is for bursts, such as a restart, in which no timer should come late.
const BUSY: f64 = 0.8;
/// No run begins while more than this share is in use.
const FULL: f64 = 0.95;
/// Another run begins only if there is room for this many average runs, since the runs under way still grow.
const SPARE_RUNS: f64 = 3.0;
/// For each core: the most runs until one has ended, since a cluster may be idle while it starts; and the most ever.
const FIRST_PER_CORE: usize = 2;
pub(crate) const MOST_PER_CORE: usize = 8;

/// The state of the machine. What it does not tell is `None`.
#[derive(Clone, Copy, Debug, Default)]
struct Reading {
    busy: Option<f64>,
    /// The free bytes of the memory, and of the hunt's disk.
    free: [Option<u64>; 2],
}

/// Decides from the readings.
#[derive(Debug)]
struct Limit {
    cores: usize,
    /// The most runs at a time. It falls when runs starve, and rises by one with each run that does not.
    ceiling: usize,
    /// Sums over the readings, in which older ones weigh less.
    running: f64,
    busy: f64,
    used: [f64; 2],
    /// What was free when no run ran, and what is now.
    idle: [Option<u64>; 2],
    free: [Option<u64>; 2],
    /// How many runs may begin before the next reading. A start is the costliest part of many.
    starts: usize,
}

impl Limit {
    fn new(cores: usize) -> Limit {
        Limit {
            cores,
            ceiling: FIRST_PER_CORE * cores,
            running: 0.0,
            busy: 0.0,
            used: [0.0; 2],
            idle: [None; 2],
            free: [None; 2],
            starts: 0,
        }
    }

    /// Takes in a reading. `running` counts the runs that were under way since the last one.
    fn note(&mut self, reading: Reading, running: usize) {
        self.free = reading.free;
        if running == 0 {
            self.idle = reading.free;
            return;
        }
        // Where the kernel does not say, a cluster is taken to need two cores.
        let busy = reading
            .busy
            .unwrap_or(BUSY * 2.0 * running as f64 / self.cores as f64);
        self.running = MEMORY * self.running + running as f64;
        self.busy = MEMORY * self.busy + busy;
        for (at, used) in self.used.iter_mut().enumerate() {
            let taken = self.idle[at]
                .zip(self.free[at])
                .map(|(idle, free)| idle.saturating_sub(free));
            *used = MEMORY * *used + taken.unwrap_or(0) as f64;
        }
        self.starts = if busy < FULL { self.cores.div_ceil(2) } else { 0 };
    }

    fn jobs(&self) -> usize {
        let by_processors = (BUSY * self.running / self.busy.max(f64::MIN_POSITIVE)).round() as usize;
        by_processors.clamp(1, self.ceiling)
    }

    /// Whether another run may begin beside so many, which it then does.
    fn admits(&mut self, running: usize) -> bool {
        let is_spare =
            |at: usize| self.free[at].is_none_or(|it| it as f64 * self.running >= SPARE_RUNS * self.used[at]);
        let admits = running == 0 || self.starts > 0 && running < self.jobs() && is_spare(0) && is_spare(1);
        self.starts = self.starts.saturating_sub(usize::from(admits));
        admits
    }

    /// A run has ended that was one of `jobs`. Those beside it starve too, so they must not lower the ceiling once more.
    fn ended(&mut self, jobs: usize, is_starved: bool) {
        self.ceiling = match is_starved {
            true => self.ceiling.min(jobs * 3 / 4).max(1),
            false => (self.ceiling + 1).min(MOST_PER_CORE * self.cores),
        };
    }
}

/// Measures the machine while a hunt asks for room.
pub(super) struct Room {
    machine: Machine,
    folder: PathBuf,
    read_at: Instant,
    limit: Limit,
}

impl Room {
    /// For runs that are written into this folder.
    pub(super) fn new(folder: PathBuf) -> Room {
        Room {
            machine: Machine::default(),
            folder,
            read_at: Instant::now(),
            limit: Limit::new(crate::os::jobs::cores()),
        }
    }

    /// Whether another run may begin beside so many. It is to be asked several times a second.
    pub(super) fn admits(&mut self, running: usize) -> bool {
        let passed = self.read_at.elapsed();
        if passed >= PERIOD || running == 0 {
            let disk = nix::sys::statvfs::statvfs(&self.folder)
                .ok()
                .filter(|it| it.blocks() > 0);
            let reading = Reading {
                busy: self.machine.busy(),
                free: [
                    self.machine.free_memory(),
                    disk.map(|it| it.blocks_available().saturating_mul(it.fragment_size())),
                ],
            };
            self.read_at = Instant::now();
            if running == 0 || passed < PERIODS_MAX * PERIOD {
                self.limit.note(reading, running);
            }
        }
        self.limit.admits(running)
    }

    /// How many runs the processors have room for.
    pub(super) fn jobs(&self) -> usize {
        self.limit.jobs()
    }

    /// A run has ended, beside which at most so many `jobs` ran, itself included.
    pub(super) fn ended(&mut self, jobs: usize, is_starved: bool) {
        self.limit.ended(jobs, is_starved);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    /// How many runs of ten seconds run in the end, and the most that ever did. Each wants so many cores, and a gibibyte of the
    /// memory and of the disk, while other programs want `foreign` cores. Runs starve if more than `bearable` run.
    fn settled(cores: usize, (each, foreign): (f64, f64), free: [u64; 2], bearable: usize) -> (usize, usize) {
        let (mut limit, mut runs, mut counts) = (Limit::new(cores), Vec::<(u32, usize)>::new(), Vec::new());
        for now in 0..600 {
            let running = runs.len();
            let reading = Reading {
                busy: Some(((each * running as f64 + foreign) / cores as f64).min(1.0)),
                free: free.map(|it| Some(it.checked_sub(running as u64).unwrap() * GIB)),
            };
            limit.note(reading, running);
            for (_, jobs) in runs.extract_if(.., |it| it.0 + 20 <= now) {
                limit.ended(jobs, jobs > bearable);
            }
            while limit.admits(runs.len()) {
                runs.push((now, 0));
            }
            let running = runs.len();
            runs.iter_mut().for_each(|it| it.1 = it.1.max(running));
            counts.push(running);
        }
        let mean = counts[300..].iter().sum::<usize>() as f64 / 300.0;
        (mean.round() as usize, counts.into_iter().max().unwrap())
    }

    #[test]
    fn the_processors_are_filled_with_what_other_programs_leave() {
        let jobs = |cores, each, foreign| settled(cores, (each, foreign), [999; 2], 999).0;
        assert_eq!(
            [jobs(2, 0.33, 0.0), jobs(2, 1.0, 0.0), jobs(2, 3.0, 0.0)],
            [5, 2, 1]
        );
        assert_eq!([jobs(2, 0.33, 0.6), jobs(2, 0.33, 8.0)], [3, 1]);
        assert_eq!([jobs(16, 0.33, 0.0), jobs(1, 0.01, 0.0)], [39, MOST_PER_CORE]);
    }

    #[test]
    fn neither_the_memory_nor_the_disk_runs_out() {
        for free in [[8, 999], [999, 8]] {
            let (mean, most) = settled(4, (0.1, 0.0), free, 999);
            assert!(mean >= 5 && most < 8, "{mean}, {most}");
        }
    }

    #[test]
    fn fewer_runs_run_when_they_starve() {
        let (mean, _) = settled(2, (0.1, 0.0), [999; 2], 3);
        assert!((2..=4).contains(&mean), "{mean}");
    }
}
