//! How often the plan of a finding has shown it again, and what it means that the plan no longer does.

use serde::{Deserialize, Serialize};

use super::trigger::Need;

/// A finding is probably fixed if so many misses in a row would be less likely than this, were the bug still there.
const CHANCE_MAX: f64 = 0.05;
/// It is tried often enough to show that within so many nights.
const NIGHTS: u64 = 3;
/// But no more often than this in one night.
const PER_NIGHT_MAX: u64 = 20;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tries {
    /// The tries up to the last night in which the bug came, when it was certainly there.
    pub hits: u64,
    pub runs: u64,
    /// The tries of later nights, which have all missed it.
    pub misses: u64,
    /// The tries of this night, which belong to one or the other when it is over.
    pub recent_hits: u64,
    pub recent_runs: u64,
}

/// Why a night's runs were no tries of a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Obstacle {
    /// The hunt has ended at its first violation.
    Stopped,
    /// Other violations have ended the runs, or can have caused it in them.
    OtherViolation,
    /// No seed had this.
    Lacks(Need),
    MissedFault,
    TooLittle,
    /// The check that has found it was not made.
    Unchecked,
}

impl Tries {
    pub fn add(&mut self, hits: u64, runs: u64) {
        self.recent_hits += hits;
        self.recent_runs += runs;
    }

    /// As they stand if this night ends now.
    pub fn settled(self, was_seen: bool) -> Tries {
        let misses = self.misses + self.recent_runs;
        let (hits, runs, misses) = match was_seen {
            true => (self.hits + self.recent_hits, self.runs + misses, 0),
            false => (self.hits, self.runs, misses),
        };
        Tries {
            hits,
            runs,
            misses,
            ..Tries::default()
        }
    }

    /// The chance that the bug would be missed so often in a row. Any rate counts as equally likely before the first run, so each miss
    /// also lowers the rate that is expected of the next (Laplace's rule of succession).
    fn chance_of(self, misses: u64) -> f64 {
        let missed_before = self.runs.saturating_sub(self.hits);
        (0..misses)
            .map(|it| (missed_before + 1 + it) as f64 / (self.runs + 2 + it) as f64)
            .product()
    }

    /// The misses of a plan that has never shown the bug again say nothing.
    pub fn show_fix(self) -> bool {
        self.hits > 0 && self.chance_of(self.misses) < CHANCE_MAX
    }

    /// How often to try it in this night, unless it comes.
    pub fn wanted(self) -> u64 {
        let is_enough = |each: &u64| self.show_fix() || self.chance_of(each * NIGHTS) < CHANCE_MAX;
        (1..PER_NIGHT_MAX).find(is_enough).unwrap_or(PER_NIGHT_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tries(hits: u64, runs: u64) -> Tries {
        Tries {
            hits,
            runs,
            ..Tries::default()
        }
    }

    #[test]
    fn a_rarer_bug_is_tried_more_often_and_three_such_nights_show_its_fix() {
        for (hits, runs, wanted) in [(9, 9, 1), (1, 1, 2), (3, 9, 4), (2, 20, 12)] {
            let mut it = tries(hits, runs);
            assert_eq!(it.wanted(), wanted, "{hits} of {runs}");
            let fixed = [(); 3].map(|()| {
                it.add(0, it.wanted());
                it = it.settled(false);
                it.show_fix()
            });
            assert!(!fixed[0] && fixed[2], "{hits} of {runs}: {fixed:?}");
            assert_eq!(it.wanted(), 1);
        }
    }

    #[test]
    fn the_manual_has_the_misses_that_are_needed() {
        let needed = |(hits, runs)| {
            (0..).find(|&misses| {
                Tries {
                    misses,
                    ..tries(hits, runs)
                }
                .show_fix()
            })
        };
        assert_eq!([(2, 2), (3, 9), (2, 20)].map(needed), [4, 10, 35].map(Some));
    }

    #[test]
    fn misses_before_a_sighting_lower_the_rate_and_those_of_a_plan_without_a_hit_show_nothing() {
        let mut it = tries(0, 0);
        it.add(0, 500);
        it = it.settled(false);
        assert!(!it.show_fix());
        it.add(1, 2);
        assert_eq!(it.settled(true), tries(1, 502));
    }
}
