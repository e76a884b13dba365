//! Draws the steps of one test case of a store: tens of calls, with a few reopens and faults between them.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_generator::{Op, Random, random};
use partita_history::Value;
use partita_history::ordered_map::{MAINTAIN, REOPEN};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::bulk::Bulk;
use super::keyed;
use super::mix::{self, Mix, call};
use super::spelling::Spelling;

/// One step of a test case.
#[derive(Clone, Debug, PartialEq)]
pub enum DrawnStep<Fault> {
    /// A call, or a clean reopen.
    Call(Op),
    /// A fault, which the caller has drawn.
    Fault(Fault),
}

/// What a test case may ask of its store.
#[derive(Clone, Copy, Debug, Default)]
pub struct Offer<'a> {
    /// The functions of an ordered map, a list, a set or a register.
    pub functions: &'a [&'a str],
    /// The most bytes of a key, if long ones are allowed.
    pub longest_key: Option<usize>,
    /// Whether keys may have any bytes.
    pub has_binary_keys: bool,
    /// The mean size of a value in this test case.
    pub value_bytes: usize,
}

/// The sizes of a test case.
struct Size {
    /// How many of a thousand test cases have this size.
    weight: u32,
    calls: Range<usize>,
    keys: &'static [usize],
}

/// Most bugs of single calls need few steps on few keys, and a short test case is quickly shrunk. A compaction into a lower level needs
/// more data. Each size gets about a quarter of the calls.
const SIZES: [Size; 4] = [
    Size {
        weight: 760,
        calls: 8..40,
        keys: &[2, 4, 4, 8],
    },
    Size {
        weight: 190,
        calls: 40..150,
        keys: &[4, 8, 20, 84],
    },
    Size {
        weight: 43,
        calls: 150..600,
        keys: &[20, 84, 340],
    },
    Size {
        weight: 7,
        calls: 600..3_000,
        keys: &[84, 340],
    },
];
/// One test case in so many has thousands of keys, if the store has the calls for that.
const LARGE_ONE_IN: u32 = 25;
const LARGE_KEYS: Range<usize> = 1_000..5_000;
const LARGE_CALLS: Range<usize> = 50..120;
/// The most bytes of its keys and values. All are read after each restart, in one answer.
const LARGE_BYTES: usize = 2 << 20;
/// After so many calls the mix changes, so that a long test case fills the store, thins it out, and leaves old keys alone.
const CALLS_PER_MIX: usize = 150;
/// A long test case makes so many calls between two that empty a space, on average. Otherwise it would stay small.
const CALLS_PER_CLEAR: u32 = 60;
const SPACES_MAX: usize = 4;
const SNAPSHOTS_MAX: usize = 2;
/// The most reopens and faults before the end. They take longer than all else, and one or two suffice for most bugs.
const RESTARTS_MAX: usize = 3;
/// The choices for how many of a hundred steps are a call of one kind that must change nothing.
const MAINTENANCE_PERCENT: [u32; 4] = [0, 0, 4, 15];

/// The steps of a test case. `fault` draws a fault, or none for a clean reopen.
pub fn draw<Fault>(
    offer: Offer<'_>,
    maintenance: &[&str],
    mut fault: impl FnMut(&mut Random) -> Option<Fault>,
    rng: &mut Random,
) -> Vec<DrawnStep<Fault>> {
    let offered = offer.functions;
    // A stream of its own, so that a seed gives much the same test cases with and without `key_size` and `binary_keys`.
    let of_keys = &mut random(rng.clone().random(), "keys");
    let is_large = of_keys.random_ratio(1, LARGE_ONE_IN);
    let spelling = Spelling::draw(offer.longest_key, offer.has_binary_keys, of_keys);
    let many = of_keys
        .random_range(LARGE_KEYS)
        .min(LARGE_BYTES / (offer.value_bytes + spelling.longest).max(1));
    let mut bulk = (is_large && LARGE_KEYS.contains(&many))
        .then(|| Bulk::new(offered, many, of_keys))
        .flatten();
    let size = SIZES.choose_weighted(rng, |it| it.weight).unwrap_or(&SIZES[0]);
    let (calls, keys, spaces) = match bulk {
        Some(_) => (rng.random_range(LARGE_CALLS), many, 1),
        None => (
            rng.random_range(size.calls.clone()),
            size.keys[rng.random_range(0..size.keys.len())],
            SPACES_MAX,
        ),
    };
    let mut keyed = keyed::is_offered(offered).then(|| keyed::draw(offered, calls, keys, rng).into_iter());
    let mut test_case = Drawn {
        mix: Mix::new(offered, keys, rng),
        spaces: mix::spaces(offered, rng.random_range(1..=spaces)),
        existing: BTreeSet::from([Value::Null]),
        dropped: BTreeSet::new(),
        snapshots: Vec::new(),
        last_snapshot: 0,
        scans_snapshots: offered.contains(&"snapshot-scan"),
        steps: Vec::new(),
    };
    test_case.mix.respell(&spelling, of_keys);
    let first_space = test_case.spaces[0].clone();
    if bulk.is_some() && !first_space.is_null() {
        test_case.add("create-space", rng);
    }
    let percents = |rng: &mut Random| {
        Vec::from_iter(
            maintenance
                .iter()
                .map(|_| MAINTENANCE_PERCENT[rng.random_range(0..4)]),
        )
    };
    let mut maintenance_percents = percents(rng);
    let restarts =
        Vec::from_iter((0..rng.random_range(0..=RESTARTS_MAX)).map(|_| rng.random_range(1..calls)));
    for number in 1..=calls {
        if number.is_multiple_of(CALLS_PER_MIX) {
            test_case.mix.change(offered, rng);
            maintenance_percents = percents(rng);
        }
        let f = test_case.mix.function(rng);
        let empties = matches!(f, "clear" | "drop-space");
        if let Some(keyed) = &mut keyed {
            test_case.steps.extend(keyed.next().map(DrawnStep::Call));
        } else if let Some(op) = bulk
            .as_mut()
            .and_then(|it| it.next(&mut test_case.mix, &first_space, rng))
        {
            test_case.steps.push(DrawnStep::Call(op));
        } else if !empties
            || bulk.is_none() && (calls < CALLS_PER_MIX || rng.random_ratio(10, CALLS_PER_CLEAR))
        {
            test_case.add(f, rng);
        }
        for (&name, &percent) in maintenance.iter().zip(&maintenance_percents) {
            if rng.random_ratio(percent, 100) {
                test_case
                    .steps
                    .push(DrawnStep::Call(call(MAINTAIN, [name.into()])));
            }
        }
        for _ in restarts.iter().filter(|&&at| at == number) {
            test_case.dropped.clear();
            test_case.end_snapshots(|_| true);
            test_case
                .steps
                .push(fault(rng).map_or(DrawnStep::Call(call(REOPEN, [])), DrawnStep::Fault));
        }
    }
    test_case.end_snapshots(|_| true);
    test_case
        .steps
        .push(fault(rng).map_or(DrawnStep::Call(call(REOPEN, [])), DrawnStep::Fault));
    test_case.steps
}

/// A test case so far, and what the store has if all its calls succeed. Steps that turn out to be impossible are skipped in the run.
struct Drawn<Fault> {
    mix: Mix,
    spaces: Vec<Value>,
    existing: BTreeSet<Value>,
    /// The spaces that were dropped since the last restart. Other calls avoid them, or a store would hardly ever restart without one.
    dropped: BTreeSet<Value>,
    snapshots: Vec<i64>,
    last_snapshot: i64,
    scans_snapshots: bool,
    steps: Vec<DrawnStep<Fault>>,
}

impl<Fault> Drawn<Fault> {
    /// Adds a call of this function, after the calls that it needs.
    fn add(&mut self, f: &'static str, rng: &mut Random) {
        let mut spaces = self.spaces.clone();
        if f != "create-space" && self.dropped.len() < spaces.len() {
            spaces.retain(|it| !self.dropped.contains(it));
        }
        let space = spaces.swap_remove(rng.random_range(0..spaces.len()));
        self.dropped.remove(&space);
        if !self.existing.contains(&space) || f == "create-space" {
            self.end_snapshots(|_| true);
            self.existing.insert(space.clone());
            self.steps
                .push(DrawnStep::Call(call("create-space", [space.clone()])));
        }
        let (f, snapshot) = match (f, self.snapshots.choose(rng)) {
            ("create-space", _) | ("release", None) => return,
            ("snapshot", _) if self.snapshots.len() == SNAPSHOTS_MAX => ("release", self.snapshots[0]),
            ("snapshot", _) | ("snapshot-get" | "snapshot-scan", None) => {
                self.last_snapshot += 1;
                self.snapshots.push(self.last_snapshot);
                ("snapshot", self.last_snapshot)
            }
            (f, snapshot) => (f, snapshot.copied().unwrap_or_default()),
        };
        let existing = Vec::from_iter(self.existing.iter().filter(|it| !it.is_null()).cloned());
        let op = self.mix.call(f, &space, &existing, snapshot, rng);
        self.end_snapshots(|it| matches!(f, "clear" | "drop-space") || f == "release" && it == snapshot);
        self.steps.push(DrawnStep::Call(op));
        if f == "drop-space" {
            self.existing.remove(&space);
            self.dropped.insert(space);
        }
    }

    /// Reads the snapshots that the next step ends. By then, most has happened that could have changed them.
    fn end_snapshots(&mut self, ends: impl Fn(i64) -> bool) {
        for snapshot in self.snapshots.extract_if(.., |it| ends(*it)) {
            let spaces = self
                .spaces
                .iter()
                .filter(|it| self.scans_snapshots && self.existing.contains(it));
            self.steps.extend(
                spaces.map(|it| DrawnStep::Call(call("snapshot-scan", [it.clone(), snapshot.into()]))),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use partita_history::object::ORDERED_MAP;
    use partita_history::ordered_map::{parse, written};

    use super::*;

    fn calls(offered: &[&str], seed: u64) -> Vec<Op> {
        let offer = Offer {
            functions: offered,
            ..Offer::default()
        };
        let steps = draw(offer, &["flush"], |_| None::<()>, &mut random(seed, "life"));
        let calls = steps.into_iter().map(|step| match step {
            DrawnStep::Call(op) => op,
            DrawnStep::Fault(()) => unreachable!("none is drawn"),
        });
        calls.collect()
    }

    #[test]
    fn test_cases_make_all_calls_that_are_offered_and_no_others_and_each_only_some() {
        for offered in [
            ORDERED_MAP.functions,
            &["put", "get"],
            &["put", "range", "delete-range", "clear"],
        ] {
            let test_cases = Vec::from_iter((0..200).map(|seed| calls(offered, seed)));
            let called = |test_case: &[Op]| BTreeSet::from_iter(test_case.iter().map(|op| op.f));
            let all = BTreeSet::from_iter(offered.iter().copied().chain([REOPEN, MAINTAIN]));
            assert_eq!(called(&test_cases.concat()), all);
            assert!(
                test_cases
                    .iter()
                    .filter(|test_case| called(test_case) != all)
                    .count()
                    > 100
            );
            assert!(test_cases.iter().any(|test_case| test_case.len() > 150));
            for op in test_cases.concat() {
                assert_eq!(parse(&written(op.f, &op.value)), Ok((op.f, op.value)));
            }
        }
    }
}
