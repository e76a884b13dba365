//! Prunes the search on a counter that only rises, so that it copes with many crashed additions of different amounts.
//!
//! The count must not pass one that an operation has yet to find. And a crashed addition can always wait until just before the next
//! operation that finds the count. So it is tried only if that one is open, and other crashed additions make up exactly the rest.

use std::cmp::Reverse;

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::bitset::Mask;
use super::configuration::Configuration;
use super::crashed_operations_used::Usages;
use super::history_layout::Layout;
use super::transition_cache::Transitions;
use crate::models::counter::ADD;
use crate::subhistory::Subhistory;

/// Subset sums are NP-hard. Beyond so many amounts or steps, a sum is taken to be possible.
const AMOUNTS_MAX: usize = 32;
const STEPS_MAX: u32 = 1 << 19;

/// What the operations of a class do.
#[derive(Clone, Copy)]
struct Step {
    amount: i64,
    /// The count that they must find, if their result tells it.
    finds: Option<i64>,
}

pub(crate) struct Rising {
    by_class: FxHashMap<u32, Step>,
    /// For each level, the least count that a completed operation finds which is invoked after it.
    found_later: Vec<i64>,
    /// The last level, gap and usage from which a crashed addition was tried, and whether the gap could be filled.
    last_gap: Option<((usize, i64, u32), bool)>,
}

impl Rising {
    /// None if the count may fall, stay or overflow by an addition.
    pub(crate) fn new(layout: &Layout, ops: Subhistory<'_>) -> Option<Rising> {
        let mut most = int(&ops.specification.initial()).filter(|&it| it >= 0)?;
        let (mut by_class, mut found_later) = (FxHashMap::default(), vec![i64::MAX; layout.levels.len()]);
        for entry in ops.entries {
            let class = ops.classes.get(entry.class);
            let amount = match class.action {
                ADD => int(&class.argument).filter(|&it| it > 0)?,
                _ => 0,
            };
            most = most.checked_add(amount)?;
            let finds = int(&class.result).map(|it| it.saturating_sub(amount));
            by_class.insert(entry.class, Step { amount, finds });
            let earlier = layout.levels.partition_point(|it| it.position < entry.invoked);
            if let (Some(count), Some(level)) = (entry.deadline.and(finds), earlier.checked_sub(1)) {
                found_later[level] = count.min(found_later[level]);
            }
        }
        for level in (1..found_later.len()).rev() {
            found_later[level - 1] = found_later[level - 1].min(found_later[level]);
        }
        Some(Rising {
            by_class,
            found_later,
            last_gap: None,
        })
    }

    /// Whether no linearization needs the step between these configurations, before the return of `level`.
    pub(crate) fn is_needless<M: Mask>(
        &mut self,
        layout: &Layout,
        transitions: &Transitions<'_>,
        usages: &Usages,
        level: usize,
        [from, to]: [&Configuration<M>; 2],
    ) -> bool {
        let [before, count] = [from, to].map(|it| int(transitions.state(it.state)).unwrap_or(0));
        let open = layout.observers(level).iter().chain(layout.mutators(level));
        let waiting = open.filter(|it| !to.mask.contains(it.slot));
        let next = waiting.filter_map(|it| self.by_class[&it.class].finds).min();
        if count > next.unwrap_or(i64::MAX).min(self.found_later[level]) {
            return true;
        }
        let step = |crashed: u32| self.by_class[&layout.crashed[crashed as usize].class];
        let live = layout.live(level);
        // In a prefix of the history, an addition may be pending although its result is known. That one can't wait.
        if from.usage == to.usage || live.iter().any(|&it| step(it).finds.is_some()) {
            return false;
        }
        let Some(next) = next.filter(|&it| it <= self.found_later[level]) else {
            return true;
        };
        let can_fill = |gap, usage| {
            let unused = |&it: &u32| {
                (
                    step(it).amount,
                    layout.unused(it, usages.count(usage, it), level).into(),
                )
            };
            live.len() > AMOUNTS_MAX || is_sum(gap, live.iter().map(unused).collect())
        };
        let gap = (level, next - before, from.usage);
        let known = self.last_gap.filter(|it| it.0 == gap);
        let known = known.unwrap_or_else(|| (gap, can_fill(next - before, from.usage)));
        let is_needed = known.1 && can_fill(next - count, to.usage);
        self.last_gap = Some(known);
        !is_needed
    }
}

fn int(value: &Value) -> Option<i64> {
    match value {
        Value::Int(it) => Some(*it),
        _ => None,
    }
}

/// Whether some of these amounts may add up to `sum`. Each comes with how often it is there.
fn is_sum(sum: i64, mut amounts: Vec<(i64, i64)>) -> bool {
    fn fill(sum: i64, amounts: &[(i64, i64)], total: i64, steps: &mut u32) -> bool {
        *steps += 1;
        let Some((&(amount, times), smaller)) = amounts.split_first().filter(|_| sum > 0) else {
            return sum == 0;
        };
        let rest = total - amount * times;
        let enough = (0..=times.min(sum / amount)).rev().map(|it| sum - it * amount);
        let mut enough = enough.take_while(|&left| left <= rest);
        *steps > STEPS_MAX || enough.any(|left| fill(left, smaller, rest, steps))
    }
    amounts.sort_unstable_by_key(|it| Reverse(it.0));
    let total = amounts.iter().map(|it| it.0 * it.1).sum();
    fill(sum, &amounts, total, &mut 0)
}

#[cfg(test)]
mod tests {
    use partita_history::{Call, History};
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;
    use crate::tests::differential::compare;
    use crate::{Check, Model, Options, Verdict};

    fn counter() -> &'static Model {
        Model::by_name("counter").unwrap()
    }

    /// Operation `at` takes effect at about time `10 * at`, or if it has crashed, later or never. One result in `wrong` is too high.
    fn drawn(seed: u64, length: u64, amount_max: i64, crashes: u64, wrong: u32) -> History {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (mut count, mut pending, mut calls) = (0, Vec::new(), Vec::new());
        for at in 0..length {
            let time = 10 * at + 30 - rng.random_range(0..25)..10 * at + 31 + rng.random_range(0..25);
            let amount = rng.random_range(1..=amount_max);
            let add = Call::new(at, time.clone(), "add", amount);
            if at < 2 * crashes && at % 2 == 0 {
                pending.push(amount);
                calls.push(add.unknown());
                continue;
            }
            if rng.random_ratio(1, 8) {
                count += pending.extract_if(.., |_| rng.random_ratio(1, 3)).sum::<i64>();
            }
            let error = if rng.random_ratio(1, wrong) { amount } else { 0 };
            calls.push(if rng.random() {
                Call::new(at, time, "read", ()).returned(count + error)
            } else {
                count += amount;
                match seed % 2 {
                    0 => add,
                    _ => add.returned(Value::pair(amount.into(), (count + error).into())),
                }
            });
        }
        History::from_calls(calls).unwrap()
    }

    #[test]
    fn the_pruned_search_agrees_with_the_oracle() {
        let mut valid = 0;
        for seed in 0..600 {
            let history = drawn(seed, 8, 4, 3, 3);
            let found = compare(&history, counter(), &Options::default());
            valid += u32::from(found.unwrap_or_else(|it| panic!("seed {seed}: {it}")));
        }
        assert!((60..540).contains(&valid), "{valid}");
    }

    #[test]
    fn twenty_crashed_additions_neither_hide_a_wrong_count_nor_take_long() {
        let options = Options {
            configurations_max: 100_000,
            ..Options::default()
        };
        for (wrong, expected) in [(u32::MAX, Verdict::Valid), (20, Verdict::Invalid)] {
            for seed in 0..2 {
                let history = drawn(seed, 300, 999_999, 20, wrong);
                let check = Check::new(&history, counter(), &options).without_findings();
                let judged = check.judge(&|| false).unwrap();
                assert_eq!(judged.analysis().verdict, expected, "seed {seed}");
            }
        }
    }
}
