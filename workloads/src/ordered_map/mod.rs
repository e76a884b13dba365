//! The workloads that make every call of a store: `ordered-map` with several clients, and `short-lives` with one.
//!
//! - `mix`: draws calls from a random part of those that the store offers.
//! - `concurrent`: the generator of `ordered-map`. `races`: which of its writes overlap.
//! - [`test_case`](mod@test_case): draws the steps of one test case. [`inventory`]: which of them are possible by then, and how the whole store is read.
//! - `bulk`: test cases with thousands of keys. `spelling`: long and binary keys. [`keyed`]: test cases on lists, sets and registers.

mod bulk;
mod concurrent;
pub mod inventory;
pub mod keyed;
mod mix;
mod races;
mod spelling;
pub mod test_case;

use partita_history::object;

use crate::builtin_definition::Builtin;
use crate::{Workload, list_append, register, set};

pub(crate) const ORDERED_MAP: Builtin = Builtin {
    name: "ordered-map",
    summary: "all calls that a store offers on sorted keys, such as batches, scans and snapshots, from several clients",
    object: object::ORDERED_MAP,
    // It makes the other calls if they are offered.
    functions: Some(&["put"]),
    model: "ordered-map",
    remembers: false,
    settings: &[],
    generator: |parameters| Box::new(concurrent::Concurrent::new(parameters)),
};

/// A run draws its steps by [`test_case::draw`], and does not ask its generator.
pub(crate) const SHORT_LIVES: Builtin = Builtin {
    name: "short-lives",
    summary: "many short test cases, each on an empty store: calls from one client, with reopens and crashes in between",
    ..ORDERED_MAP
};

/// The forms of `short-lives`, the best first. A list never overwrites, so it hides no loss.
pub const TEST_CASES: [&dyn Workload; 6] = [
    &SHORT_LIVES,
    &in_test_cases(list_append::LIST_APPEND),
    &in_test_cases(set::SET),
    &in_test_cases(register::REGISTER),
    &in_test_cases(register::PLAIN),
    &in_test_cases(set::GROWING),
];

const fn in_test_cases(workload: Builtin) -> Builtin {
    Builtin {
        name: SHORT_LIVES.name,
        summary: SHORT_LIVES.summary,
        ..workload
    }
}

/// Whether a workload is on an ordered map.
pub fn is_on_map(workload: &dyn Workload) -> bool {
    [ORDERED_MAP.name, SHORT_LIVES.name].contains(&workload.name())
        && workload.object() == object::ORDERED_MAP.name
}

/// Whether it consists of test cases.
pub fn has_test_cases(workload: &dyn Workload) -> bool {
    workload.name() == SHORT_LIVES.name
}
