//! Runs the tries of a search, several at a time, and decides when it is over.

use std::convert::Infallible;
use std::ops::Range;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::tally::{Ending, Tally};
use crate::os::jobs::{self, Job};

/// A search gives up after this many broken tries in a row.
const BROKEN_MAX: usize = 3;
/// How often a waiting job checks whether the other tries have ended.
const POLL_EVERY: Duration = Duration::from_millis(100);

/// What a search knows. Only one job at a time calls it, so no try begins while it takes an outcome.
pub(crate) trait Search: Send {
    type Try;
    type Outcome;

    /// The next try, or `None` if there are no more.
    fn next(&mut self) -> anyhow::Result<Option<Self::Try>>;
    /// Learns from a try, and says how it counts.
    fn take(&mut self, outcome: Self::Outcome) -> anyhow::Result<Ending>;

    /// Whether a try may begin now, beside so many. If not, it is asked again soon, unless none is running.
    fn admits(&mut self, _running: usize) -> bool {
        true
    }

    /// How many more tries than usual may break in a row.
    fn patience(&self) -> usize {
        0
    }
}

/// How a search is run.
#[derive(Clone, Copy)]
pub(crate) struct Driver<'a> {
    pub(crate) jobs: usize,
    /// No try begins after this time.
    pub(crate) time: Option<Duration>,
    /// Whether it goes on after a violation.
    pub(crate) keeps_going: bool,
    pub(crate) is_interrupted: &'a (dyn Fn() -> bool + Sync),
}

/// What a running try is told.
pub(crate) struct Turn<'a> {
    /// The number of its job, from 0.
    pub(crate) job: usize,
    /// Whether another try has ended the search with a violation.
    pub(crate) is_outdated: &'a dyn Fn() -> bool,
}

/// Lets a job have several tries running. It must end each that it has got.
pub(crate) struct Tries<'a, Try, Outcome> {
    pub(crate) begin: &'a dyn Fn() -> Option<Try>,
    pub(crate) end: &'a dyn Fn(Outcome),
}

struct Shared<'a, S> {
    search: &'a mut S,
    tally: Tally,
    running: usize,
    /// The errors of the tries that broke since the last one that finished.
    broken: Vec<anyhow::Error>,
    error: Option<anyhow::Error>,
}

impl Driver<'_> {
    /// Runs tries until the search is over. The caller's thread calls `progress` at least once a second.
    ///
    /// # Errors
    /// The first of the search, or the last of its tries if they keep breaking, or all did. No error undoes a violation, so after one it
    /// is only returned beside the tally.
    pub(crate) fn run<S: Search>(
        &self,
        search: &mut S,
        run: impl Fn(S::Try, &Turn<'_>) -> S::Outcome + Sync,
        progress: &mut dyn FnMut(&Tally),
    ) -> anyhow::Result<(Tally, Option<String>)> {
        self.run_jobs(search, |it, turn, tries| (tries.end)(run(it, turn)), progress)
    }

    fn run_jobs<S: Search>(
        &self,
        search: &mut S,
        run: impl Fn(S::Try, &Turn<'_>, Tries<'_, S::Try, S::Outcome>) + Sync,
        progress: &mut dyn FnMut(&Tally),
    ) -> anyhow::Result<(Tally, Option<String>)> {
        let (began, is_found) = (Instant::now(), AtomicBool::new(false));
        let shared = Mutex::new(Shared {
            search,
            tally: Tally::default(),
            running: 0,
            broken: Vec::new(),
            error: None,
        });
        let locked = || shared.lock().unwrap_or_else(PoisonError::into_inner);
        let next = || loop {
            let mut now = locked();
            let is_late = self.time.is_some_and(|time| began.elapsed() >= time);
            if is_late || now.error.is_some() || is_found.load(Relaxed) || (self.is_interrupted)() {
                return None;
            }
            let running = now.running;
            if !now.keeps_breaking() && now.search.admits(running) {
                return now.begin();
            }
            // A failed start is quick, so a try that is still running may yet show that the target works.
            if running == 0 {
                return None;
            }
            drop(now);
            std::thread::sleep(POLL_EVERY);
        };
        let work = |task, job: &Job<Tally>| {
            let turn = Turn {
                job: job.number,
                // After Ctrl-C, the tries have had a signal already.
                is_outdated: &|| is_found.load(Relaxed) && !(self.is_interrupted)(),
            };
            let end = &|outcome| {
                let mut now = locked();
                now.end(outcome);
                is_found.store(now.tally.violated > 0 && !self.keeps_going, Relaxed);
                job.send(now.tally);
            };
            run(task, &turn, Tries { begin: &next, end });
        };
        let mut latest = Tally::default();
        let Ok(()) = jobs::run(self.jobs, std::iter::from_fn(next), work, |tally| {
            latest = tally.unwrap_or(latest);
            progress(&latest);
            Ok::<(), Infallible>(())
        });
        let mut end = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
        end.tally.wall = began.elapsed();
        let gave_up = end.keeps_breaking() || end.tally.finished == 0;
        let broken = end.broken.pop().filter(|_| gave_up && !(self.is_interrupted)());
        match end.error.or(broken) {
            Some(error) if end.tally.violated == 0 => Err(error),
            error => Ok((end.tally, error.map(|it| format!("{it:#}")))),
        }
    }

    /// Like [`Driver::run`] for a search that learns nothing. The seeds begin in their order.
    pub(crate) fn each_seed<T>(
        &self,
        seeds: Range<u64>,
        run: impl Fn(u64, &Turn<'_>) -> T + Sync,
        take: &mut (dyn FnMut(u64, T) -> anyhow::Result<Ending> + Send),
        progress: &mut dyn FnMut(&Tally),
    ) -> anyhow::Result<(Tally, Option<String>)> {
        let run = |seed, turn: &Turn<'_>, tries: Tries<'_, _, _>| (tries.end)((seed, run(seed, turn)));
        self.overlap_seeds(seeds, run, take, progress)
    }

    /// Likewise, but a job gets one seed and may begin others beside it.
    pub(crate) fn overlap_seeds<T>(
        &self,
        seeds: Range<u64>,
        run: impl Fn(u64, &Turn<'_>, Tries<'_, u64, (u64, T)>) + Sync,
        take: &mut (dyn FnMut(u64, T) -> anyhow::Result<Ending> + Send),
        progress: &mut dyn FnMut(&Tally),
    ) -> anyhow::Result<(Tally, Option<String>)> {
        let (mut tally, error) = self.run_jobs(&mut Seeds { seeds, take }, run, progress)?;
        if !self.keeps_going {
            // Seeds beside the first failing one may have failed too. All earlier ones have run, so only the first is always the same.
            let later = tally.violated.saturating_sub(1);
            (tally.finished, tally.violated) = (tally.finished - later, tally.violated - later);
        }
        Ok((tally, error))
    }
}

impl<S: Search> Shared<'_, S> {
    fn keeps_breaking(&self) -> bool {
        self.broken.len() >= BROKEN_MAX + self.search.patience()
    }

    fn begin(&mut self) -> Option<S::Try> {
        let next = self.search.next().map_err(|error| self.error = Some(error));
        next.ok().flatten().inspect(|_| self.running += 1)
    }

    fn end(&mut self, outcome: S::Outcome) {
        self.running -= 1;
        match self.search.take(outcome).inspect(|ending| self.tally.add(ending)) {
            Ok(Ending::Broke(error)) => self.broken.push(error),
            Ok(Ending::CutShort) => {}
            Ok(_) => self.broken.clear(),
            Err(error) => self.error = self.error.take().or(Some(error)),
        }
    }
}

struct Seeds<'a, T> {
    seeds: Range<u64>,
    take: &'a mut (dyn FnMut(u64, T) -> anyhow::Result<Ending> + Send),
}

impl<T> Search for Seeds<'_, T> {
    type Try = u64;
    type Outcome = (u64, T);

    fn next(&mut self) -> anyhow::Result<Option<u64>> {
        Ok(self.seeds.next())
    }

    fn take(&mut self, (seed, outcome): (u64, T)) -> anyhow::Result<Ending> {
        (self.take)(seed, outcome)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many tries finish, and how many of them fail. They pass (`p`), violate (`v`), show a known bug (`k`) or break (`b`).
    fn drive(endings: &str, keeps_going: bool) -> Result<(u64, u64), String> {
        let driver = Driver {
            jobs: 1,
            time: None,
            keeps_going,
            is_interrupted: &|| false,
        };
        let run = |seed: u64, _: &Turn<'_>| match endings.as_bytes()[seed as usize] {
            b'p' => Ending::Passed,
            b'v' => Ending::Violated,
            b'k' => Ending::Known,
            _ => Ending::Broke(anyhow::anyhow!("seed {seed}")),
        };
        let tally = driver.each_seed(0..endings.len() as u64, run, &mut |_, it| Ok(it), &mut |_| {});
        tally
            .map(|(it, _)| (it.finished, it.violated))
            .map_err(|it| it.to_string())
    }

    #[test]
    fn only_a_new_violation_ends_a_search_and_none_ends_one_that_keeps_going() {
        assert_eq!(drive("pkpvpv", false), Ok((4, 1)));
        assert_eq!(drive("pkpvpv", true), Ok((6, 2)));
    }

    #[test]
    fn a_search_gives_up_when_its_tries_keep_breaking_or_all_did() {
        assert_eq!(drive("bbpbbp", true), Ok((2, 0)));
        assert_eq!(drive("pbbbp", true), Err("seed 3".into()));
        assert_eq!(drive("b", true), Err("seed 0".into()));
        assert_eq!(drive("vbbbp", true), Ok((1, 1)), "a violation outlasts that");
    }
}
