//! What wastes the time of a hunt: faults that never take effect, links that carry nothing, and values with which nothing works.
//! Each becomes rarer, and never impossible, so that a later run can prove the judgement wrong.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::search_space::{SearchSpace, Variable};
use super::strategy_schedule::StrategySchedule;
use crate::possible_fault::PossibleFault;

/// What wastes time is drawn so many times less often.
pub(super) const RARER: u32 = 4;
/// After so many tries without a hit, a fault or a link is taken to be useless. A fault that needs a leader misses now and then.
const TRIES: u64 = 4;
/// The name under which the strikes count that wait for a rename in a catch-up. Many systems only append to a log then.
pub const STRIKE_AT_RENAME: &str = "a strike at a rename in a catch-up";
/// The number of recent elections that are kept.
const ELECTIONS_MAX: usize = 32;

/// What runs have tried, and what that cost. A hunt stores it in `corpus.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Effort {
    faults: BTreeMap<String, Tries>,
    /// By the shape that names the link.
    links: BTreeMap<String, Tries>,
    /// By `NAME=VALUE`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    values: BTreeMap<String, Tries>,
    /// The time that each strategy has had.
    #[serde(rename = "themes")]
    pub strategies: StrategySchedule,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    elections_ms: Vec<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Tries {
    tries: u64,
    hits: u64,
}

/// What one run adds to the [`Effort`].
#[derive(Clone, Debug, Default)]
pub struct Spent {
    /// For each injection, its fault and whether it took effect. One that aims at a state also counts as `FAULT:SHAPE`, with whether
    /// that state came.
    pub faults: Vec<(String, bool)>,
    /// For each injection that looked for connections, the shape that names its link and whether that may be in use.
    pub links: Vec<(String, bool)>,
    /// For each fault that took a leader away, how long it was until another node led.
    pub elections_ms: Vec<u64>,
}

/// What a hunt has learnt to draw less often.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Waste {
    /// The faults that never took effect, and those shapes of faults that never reached their aim.
    pub faults: BTreeSet<String>,
    /// The links that never had a connection, such as `db>worker`.
    pub links: BTreeSet<String>,
    /// The values of variables with which no operation ever succeeded, although it did with another value.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub values: BTreeSet<String>,
    /// Whether threads could not be held in functions. The gaps of the hunt say so.
    #[serde(skip)]
    pub breakpoints: bool,
}

impl Effort {
    /// Adds a run.
    pub fn add(&mut self, spent: Spent) {
        for (counts, tries) in [(&mut self.faults, spent.faults), (&mut self.links, spent.links)] {
            for (name, is_hit) in tries {
                let count = counts.entry(name).or_default();
                count.tries += 1;
                count.hits += u64::from(is_hit);
            }
        }
        self.elections_ms.extend(spent.elections_ms);
        self.elections_ms
            .drain(..self.elections_ms.len().saturating_sub(ELECTIONS_MAX));
    }

    /// Adds a run with these values of variables.
    pub fn add_values(&mut self, values: &[String], has_served: bool) {
        for value in values {
            let count = self.values.entry(value.clone()).or_default();
            count.tries += 1;
            count.hits += u64::from(has_served);
        }
    }

    /// The upper quartile of the times of elections. Timeouts are random, so faults that are timed by the median often end too soon.
    pub fn election_ms(&self) -> Option<u64> {
        let mut times = self.elections_ms.clone();
        times.sort_unstable();
        times.get(times.len() * 3 / 4).copied()
    }

    /// What has been learnt so far.
    pub fn waste(&self) -> Waste {
        let in_vain = |counts: &BTreeMap<String, Tries>| {
            let missed = counts.iter().filter(|(_, it)| it.hits == 0 && it.tries >= TRIES);
            missed.map(|(name, _)| name.clone()).collect()
        };
        Waste {
            faults: in_vain(&self.faults),
            links: in_vain(&self.links),
            values: match self.values.values().any(|it| it.hits > 0) {
                true => in_vain(&self.values),
                false => BTreeSet::new(),
            },
            breakpoints: false,
        }
    }
}

impl Waste {
    /// What is left of the space without it.
    pub(super) fn taken_from(&self, space: &SearchSpace) -> SearchSpace {
        let mut left = space.clone();
        for (_, kinds) in left.clusters.iter_mut().chain(&mut left.rare_clusters) {
            // A run without any fault would waste still more.
            if kinds.iter().any(|it| !self.faults.contains(&it.name)) {
                kinds.retain(|it| !self.faults.contains(&it.name));
            }
            for PossibleFault { name, shapes, .. } in kinds {
                shapes.retain(|it| !self.faults.contains(&format!("{name}:{}", it.name)));
            }
        }
        for fault in [&mut left.failed_call, &mut left.strict_crash] {
            fault.take_if(|it| self.faults.contains(&it.name));
        }
        left.links.retain(|link| !self.links.contains(&link.shape()));
        for Variable { name, values, .. } in &mut left.variables {
            let works = |value: &String| !self.values.contains(&format!("{name}={value}"));
            if values.iter().any(works) {
                values.retain(works);
            }
        }
        left.lacks_breakpoints |= self.breakpoints;
        left.lacks_renames |= self.faults.contains(STRIKE_AT_RENAME);
        left
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunt::random_schedule::EarlierRuns;
    use crate::hunt::search_space::{Focus, Schedule};
    use crate::hunt::strategies::tests::{application, drawn, space};

    /// Hunts on a system where something is useful, and on one where it is wasted. `count` says how much of it a schedule has.
    fn assert_rarer(
        space: &SearchSpace,
        count: impl Fn(&Schedule) -> usize,
        spent: impl Fn(usize, bool) -> Spent,
    ) {
        let [useful, wasted] = [true, false].map(|is_useful| {
            let (mut effort, mut earlier) = (Effort::default(), EarlierRuns::default());
            let counts = Vec::from_iter((0..500).map(|number| {
                let schedule = drawn(&mut effort.strategies, &earlier, space, 1, number);
                effort.add(spent(count(&schedule), is_useful));
                earlier.waste = effort.waste();
                count(&schedule)
            }));
            assert_eq!(earlier.waste == Waste::default(), is_useful);
            counts[50..].iter().sum::<usize>()
        });
        assert!(0 < wasted && 2 * wasted < useful, "{wasted} of {useful}");
    }

    #[test]
    fn a_fault_that_never_takes_gets_rarer_and_so_does_a_strategy_that_needs_it() {
        for name in ["stop", "stall", "failed-call"] {
            assert_rarer(
                &space(Focus::Cluster),
                |schedule| schedule.faults.iter().filter(|it| it.fault == name).count(),
                |count, took| Spent {
                    faults: vec![(name.into(), took); count],
                    ..Spent::default()
                },
            );
        }
    }

    #[test]
    fn a_link_that_carries_nothing_is_hit_less_often() {
        let link = "cache>worker";
        assert_rarer(
            &application(),
            |schedule| schedule.faults.iter().filter(|it| it.shape == link).count(),
            |count, is_used| Spent {
                links: vec![(link.into(), is_used); count],
                ..Spent::default()
            },
        );
    }

    #[test]
    fn a_value_with_which_nothing_works_is_named_and_gets_rarer() {
        let mut space = space(Focus::Cluster);
        let variable = |name: &str| Variable {
            name: name.into(),
            values: vec!["1".into(), "0".into()],
            changes: false,
        };
        space.variables = vec![variable("batch"), variable("pre_vote")];
        let (mut effort, mut earlier, mut wasted) = (Effort::default(), EarlierRuns::default(), 0);
        for number in 0..200 {
            let values = drawn(&mut effort.strategies, &earlier, &space, 1, number).variables;
            let works = !values.contains(&"batch=0".into());
            effort.add_values(&values, works);
            (earlier.waste, wasted) = (effort.waste(), wasted + u32::from(!works));
        }
        assert_eq!(Vec::from_iter(earlier.waste.values), ["batch=0"]);
        assert!((10..50).contains(&wasted), "{wasted}");
    }

    #[test]
    fn the_only_fault_stays_and_one_hit_clears_it() {
        let mut space = space(Focus::RandomFaults);
        space.clusters[0].1.truncate(1);
        let mut effort = Effort::default();
        for (took, times) in [(false, 9), (true, 1)] {
            let faults = vec![("kill".into(), took); times];
            effort.add(Spent {
                faults,
                ..Spent::default()
            });
            assert_eq!(effort.waste().faults.is_empty(), took);
            assert_eq!(effort.waste().taken_from(&space).faults().len(), 1);
        }
    }
}
