//! Which sites of a process have a breakpoint, when threads are held at drawn ones.
//!
//! At first all have one, and lose it when they are reached. After that, one reached site after another is drawn to get it back, and
//! may hold the next thread. The longer that takes to come, the likelier it is held: a race that survives ordinary testing is in code
//! that seldom runs. The draw picks a thread first, and then one of the sites that this has discovered. Otherwise the long paths of
//! requests and connections would crowd out the short ones of work in the background.

use std::collections::VecDeque;
use std::time::Duration;

use partita_generator::Random;
use rand::RngExt;
use rand::seq::IndexedRandom;

/// How many drawn sites wait at a time. With more, a rare path such as an election would be held at every step.
const WAITING_MAX: usize = 64;
/// A site is rare if no thread has come for so long, or if it had to make room.
const RARE: Duration = Duration::from_millis(250);
/// A site that has waited so long holds its thread for certain, and any site has at least this chance.
const CERTAIN_AFTER: Duration = Duration::from_millis(100);
const CHANCE_MIN: f64 = 0.05;
/// The first new site of a path holds its thread, and the site after this many has half that chance.
const NEW_AT_HALF_CHANCE: f64 = 4.0;
/// After this time, a new site counts half.
const HALF_LIFE: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Frequency {
    Common,
    Rare,
}

#[derive(Debug)]
pub(super) struct Rotation {
    began: Duration,
    /// For each site; `None` until it is reached.
    frequencies: Vec<Option<Frequency>>,
    /// The reached sites, by the thread that came first.
    reached: Vec<(i32, Vec<usize>)>,
    /// The drawn sites that have a breakpoint, each with the time since when.
    waiting: VecDeque<(usize, Duration)>,
    /// How many sites were new lately, and when the last one was.
    new: (f64, Duration),
}

impl Rotation {
    pub(super) fn new(sites: usize, now: Duration) -> Rotation {
        Rotation {
            began: now,
            frequencies: vec![None; sites],
            reached: Vec::new(),
            waiting: VecDeque::new(),
            new: (0.0, now),
        }
    }

    /// A thread has reached a site, which has lost its breakpoint. `None` if the thread is not to be held.
    pub(super) fn reach(
        &mut self,
        thread: i32,
        site: usize,
        now: Duration,
        rng: &mut Random,
    ) -> Option<Frequency> {
        let Some(known) = self.frequencies[site].replace(Frequency::Common) else {
            match self.reached.iter_mut().rfind(|it| it.0 == thread) {
                Some((_, sites)) => sites.push(site),
                None => self.reached.push((thread, vec![site])),
            }
            let lately = self.new.0 * 0.5_f64.powf((now - self.new.1).div_duration_f64(HALF_LIFE));
            self.new = (lately + 1.0, now);
            let frequency = if now - self.began > RARE {
                Frequency::Rare
            } else {
                Frequency::Common
            };
            // It may never be reached again.
            return rng
                .random_bool(1.0 / (1.0 + lately / NEW_AT_HALF_CHANCE))
                .then_some(frequency);
        };
        // Two threads may have run into it at once.
        let (_, since) = self
            .waiting
            .remove(self.waiting.iter().position(|it| it.0 == site)?)?;
        let chance = (now - since)
            .div_duration_f64(CERTAIN_AFTER)
            .clamp(CHANCE_MIN, 1.0);
        let frequency = if now - since > RARE {
            Frequency::Rare
        } else {
            known
        };
        (frequency == Frequency::Rare || rng.random_bool(chance)).then_some(frequency)
    }

    pub(super) fn reached(&self) -> usize {
        self.reached.iter().map(|it| it.1.len()).sum()
    }

    /// The site that gets its breakpoint back, and the one that makes room for it.
    pub(super) fn draw(&mut self, now: Duration, rng: &mut Random) -> Option<(usize, Option<usize>)> {
        let site = *self
            .reached
            .choose(rng)?
            .1
            .choose(rng)
            .filter(|&&site| self.waiting.iter().all(|it| it.0 != site))?;
        let oldest = (self.waiting.len() == WAITING_MAX)
            .then(|| self.waiting.pop_front())
            .flatten()
            .map(|it| it.0);
        if let Some(oldest) = oldest {
            self.frequencies[oldest] = Some(Frequency::Rare);
        }
        self.waiting.push_back((site, now));
        Some((site, oldest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_that_runs_a_hundred_times_as_often_holds_fewer_threads_but_some() {
        let (mut rotation, rng) = (
            Rotation::new(300, Duration::ZERO),
            &mut partita_generator::random(1, "test"),
        );
        let (mut is_set, mut holds) = ([true; 300], [0, 0]);
        for step in 0..10_000 {
            let now = Duration::from_millis(10 * step);
            for site in 0..if step % 100 == 0 { 300 } else { 150 } {
                if std::mem::take(&mut is_set[site])
                    && let Some(frequency) = rotation.reach(1, site, now, rng)
                {
                    assert!(site >= 150 || frequency == Frequency::Common);
                    holds[site / 150] += 1;
                }
            }
            if let Some((site, _)) = rotation.draw(now, rng) {
                is_set[site] = true;
            }
        }
        assert!(holds[1] > 3_000 && (300..1_000).contains(&holds[0]), "{holds:?}");
    }
}
