//! How things take turns from one run to the next: workloads, and the values of variables.
//!
//! Independent draws would leave one of five workloads out of the first ten runs one time in nine. So the turns of each item are
//! spread evenly, as the method of Sainte-Laguë spreads seats: the weights 3 and 1 give A, A, B, A, and then the same again.

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::search_space::{Schedule, SearchSpace};
use crate::random;

/// An election that takes this long is slow.
pub(super) const SLOW_ELECTION_MS: u64 = 3_000;
/// A variable that changes has at most so many values in a run.
const CHANGES_MAX: usize = 4;

/// What a strategy makes its schedule from.
pub(super) struct Turn {
    /// How many runs have had this strategy before.
    pub(super) number: u64,
    /// The seed of the hunt.
    pub(super) seed: u64,
    /// The share of the runs so far in which too little succeeded.
    pub(super) starved: f64,
    /// How long the system takes to replace a leader, which is the scale of its timeouts.
    pub(super) election_ms: u64,
    /// A random schedule, for all that the strategy leaves open.
    pub(super) random: Schedule,
}

impl Turn {
    /// The random schedule, but in the first so many turns with the first value of each variable.
    /// Most people run a system as it comes.
    pub(super) fn usual_at_first(&self, turns: u64) -> Schedule {
        let mut schedule = self.random.clone();
        if self.number < turns {
            schedule.variables.clear();
        }
        schedule
    }
}

/// How often a strategy has its turn.
pub(super) struct Share {
    pub(super) weight: f64,
    /// Whether its first turn is due at once. Without weight, that is its only one.
    pub(super) opens: bool,
}

/// The index of the item that has this turn.
fn nth(weights: &[f64], turn: u64) -> usize {
    // No item is more than one turn ahead of its share, so all but the last few turns can be counted without taking them.
    let rounds = turn.saturating_sub(weights.len() as u64) as f64 / weights.iter().sum::<f64>();
    let mut had = Vec::from_iter(weights.iter().map(|weight| (rounds * weight) as u64));
    loop {
        let due = |at: usize| (had[at] as f64 + 0.5) / weights[at];
        match (0..weights.len()).min_by(|&a, &b| due(a).total_cmp(&due(b))) {
            Some(next) if had.iter().sum::<u64>() < turn => had[next] += 1,
            next => return next.unwrap_or(0),
        }
    }
}

/// The item whose turn it is. Nearby turns are shuffled, or else a workload might always meet the same strategy.
pub(super) fn in_turn<'a, T>(
    items: &'a [T],
    weight: fn(&T) -> f64,
    seed: u64,
    topic: &str,
    turn: u64,
) -> Option<&'a T> {
    let count = items.len() as u64;
    let round = turn.checked_div(count)?;
    let mut nearby = Vec::from_iter(round * count..(round + 1) * count);
    nearby.shuffle(&mut random(seed, &format!("round {round} of {topic}")));
    let weights = Vec::from_iter(items.iter().map(weight));
    items.get(nth(&weights, nearby[(turn % count) as usize]))
}

/// The workload of a run, unless it is the default one. A hunt begins with that.
pub(super) fn workload(space: &SearchSpace, seed: u64, turn: u64) -> Option<String> {
    let (name, _) = in_turn(
        &space.workloads,
        |it| it.1,
        seed,
        "workloads",
        turn.checked_sub(1)?,
    )?;
    name.clone()
}

/// The values of all variables for a run, as `--variable` takes them.
pub(super) fn variables(space: &SearchSpace, seed: u64, turn: u64) -> Vec<String> {
    let mut all = Vec::new();
    for variable in &space.variables {
        let rng = &mut random(seed, &format!("changes of {} in turn {turn}", variable.name));
        let starts = if variable.changes {
            rng.random_range(1..=CHANGES_MAX)
        } else {
            1
        };
        let first = in_turn(&variable.values, |_| 1.0, seed, &variable.name, turn);
        let later = (1..starts).filter_map(|_| variable.values.choose(rng));
        let mut values = Vec::from_iter(first.into_iter().chain(later));
        if values.iter().all(|value| *value == values[0]) {
            values.truncate(1);
        }
        all.extend(values.iter().map(|value| format!("{}={value}", variable.name)));
    }
    all
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_item_gets_its_share() {
        let (weights, mut had) = ([7.0, 0.75, 0.0, 2.25], [0; 4]);
        (0..400).for_each(|turn| had[nth(&weights, turn)] += 1);
        assert_eq!(had, [280, 30, 0, 90]);
    }

    #[test]
    fn every_round_has_every_item_in_an_order_of_its_own() {
        let round = |round: u64| {
            Vec::from_iter(
                (0..5).map(|at| *in_turn(&[1, 2, 3, 4, 5], |_| 1.0, 7, "", 5 * round + at).unwrap()),
            )
        };
        let rounds = BTreeSet::from_iter((0..20).map(round));
        assert!(rounds.len() > 10 && rounds.iter().all(|it| BTreeSet::from_iter(it).len() == 5));
        assert_eq!(in_turn(&[0; 0], |_| 1.0, 7, "", 3), None);
    }
}
