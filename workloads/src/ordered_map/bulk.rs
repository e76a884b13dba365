//! The large writes of a test case with thousands of keys. They first fill the store, so that a tree grows deep. Then they overwrite and
//! delete many keys at once, so that files overlap and pages merge.

use partita_generator::{Op, Random};
use partita_history::Value;
use rand::RngExt;
use rand::seq::SliceRandom;

use super::mix::{Mix, call};

/// How many calls fill the store. Each may become a file of its own.
const FILLS: std::ops::Range<usize> = 10..25;
/// After them, one call in so many is large.
const LARGE_ONE_IN: u32 = 5;

pub(super) struct Bulk {
    functions: Vec<&'static str>,
    deletes: bool,
    /// The positions of the keys that are still to be written, the next one last.
    unwritten: Vec<usize>,
    keys: usize,
    writes: usize,
}

impl Bulk {
    /// `None` if the store can't write and read many keys in one call.
    pub(super) fn new(offered: &[&str], keys: usize, rng: &mut Random) -> Option<Bulk> {
        let mut functions = vec!["batch", "multi-batch", "load"];
        functions.retain(|f| offered.contains(f));
        if functions.is_empty() || !["scan", "range"].iter().any(|f| offered.contains(f)) {
            return None;
        }
        functions.shuffle(rng);
        functions.truncate(rng.random_range(1..=2));
        let mut unwritten = Vec::from_iter(0..keys);
        match rng.random_range(0..4) {
            0 => {}
            1 => unwritten.reverse(),
            _ => unwritten.shuffle(rng),
        }
        Some(Bulk {
            functions,
            deletes: offered.contains(&"delete"),
            unwritten,
            keys,
            writes: keys.div_ceil(rng.random_range(FILLS)),
        })
    }

    /// The next call, if it is a large one.
    pub(super) fn next(&mut self, mix: &mut Mix, space: &Value, rng: &mut Random) -> Option<Op> {
        let f = self.functions[rng.random_range(0..self.functions.len())];
        let mut positions = self
            .unwritten
            .split_off(self.unwritten.len().saturating_sub(self.writes));
        positions.reverse();
        let mut deletes = false;
        if positions.is_empty() {
            if !rng.random_ratio(1, LARGE_ONE_IN) {
                return None;
            }
            deletes = self.deletes && f != "load" && rng.random();
            let stride = [1, 1, 2, self.keys / self.writes][rng.random_range(0..4)];
            let count = if deletes { 2 * self.writes } else { self.writes };
            let first = rng.random_range(0..self.keys);
            positions.extend(
                (first..first + self.keys)
                    .step_by(stride)
                    .take(count)
                    .map(|at| at % self.keys),
            );
        }
        if f == "load" {
            positions.sort_unstable();
        }
        let writes = positions.into_iter().map(|at| {
            let (key, value) = (mix.key_at(at), if deletes { Value::Null } else { mix.value() });
            match f {
                "multi-batch" => Value::List(vec![space.clone(), key, value]),
                _ => Value::pair(key, value),
            }
        });
        let writes = Value::List(writes.collect());
        Some(match f {
            "multi-batch" => call(f, [writes]),
            _ => call(f, [space.clone(), writes]),
        })
    }
}
