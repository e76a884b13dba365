//! Finds candidates for an unknown initial state.
//!
//! An unknown initial state is one state that all operations agree on. A model names a few initial states
//! (`Specification::origins`) such that if there is a linearization from any state, there is one from one of
//! these. So each of them can be tried by whatever judges histories with a known beginning.
//!
//! An operation that sees the initial state of a register takes effect before the first change, so it begins before the
//! first completed change ends. A value that was seen before any operation wrote it must be the initial one.

use std::collections::BTreeSet;

use partita_history::Value;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::specification::{Access, ClassifiedOp, OpClass};

/// More sums than these are not tried.
const SUMS_MAX: usize = 10_000;

/// The operations that may take effect before all changes, or be the first one.
pub(super) fn early<'r, 'a>(
    ran: &'r [ClassifiedOp<'a>],
    changes: impl Fn(&OpClass) -> bool,
) -> impl Iterator<Item = &'r ClassifiedOp<'a>> {
    let ends = ran
        .iter()
        .filter(|it| changes(it.class))
        .filter_map(|it| it.deadline);
    let first_end = ends.min().unwrap_or(u32::MAX);
    ran.iter().filter(move |it| it.invoked < first_end)
}

/// The completed operation that ended first, of those for which `extract` returns something; and what it returns.
pub(super) fn first_result<'r, 'a, T>(
    ran: &'r [ClassifiedOp<'a>],
    extract: impl Fn(&'a OpClass) -> Option<T>,
) -> Option<(&'r ClassifiedOp<'a>, T)> {
    let answer = ran.iter().filter(|it| it.deadline.is_some());
    let answer = answer.filter_map(|it| Some((it, extract(it.class)?)));
    answer.min_by_key(|(it, _)| it.deadline)
}

/// A value that is none of these: null if it can be.
pub(super) fn other_than(named: &FxHashSet<&Value>) -> Value {
    let names = (0..).map(|i| match i {
        0 => Value::Null,
        1 => "(unknown)".into(),
        _ => Value::Str(format!("(unknown {i})")),
    });
    let mut free = names.filter(|value| !named.contains(value));
    free.next().unwrap_or_default()
}

/// What a cell may have held.
pub(super) fn of_cell(ran: &[ClassifiedOp<'_>], access: for<'c> fn(&'c OpClass) -> Access<'c>) -> Vec<Value> {
    let mut first_left: FxHashMap<&Value, u32> = FxHashMap::default();
    for it in ran {
        if let Some(value) = access(it.class).produces() {
            let invoked = first_left.entry(value).or_insert(it.invoked);
            *invoked = it.invoked.min(*invoked);
        }
    }
    let from_nowhere = ran.iter().find_map(|it| {
        let value = access(it.class).requires()?;
        let left = first_left.get(value).copied().unwrap_or(u32::MAX);
        it.deadline
            .is_some_and(|deadline| deadline < left)
            .then_some(value)
    });
    if let Some(value) = from_nowhere {
        return vec![value.clone()];
    }
    let mut named: FxHashSet<&Value> = first_left.keys().copied().collect();
    for it in ran {
        named.extend(match access(it.class) {
            Access::Differs(value) => Some(value),
            access => access.requires(),
        });
    }
    let seen = early(ran, |class| access(class).produces().is_some());
    let seen: BTreeSet<&Value> = seen.filter_map(|it| access(it.class).requires()).collect();
    [other_than(&named)]
        .into_iter()
        .chain(seen.into_iter().cloned())
        .collect()
}

/// The possible initial counts, given an operation that saw `count` and the changes around it.
pub(super) fn of_counter(
    answer: &ClassifiedOp<'_>,
    count: i64,
    changes: &[(&ClassifiedOp<'_>, i64)],
) -> Option<Vec<Value>> {
    let mut setup = count;
    let mut sums = BTreeSet::from([0_i64]);
    for (it, amount) in changes {
        if it.precedes(answer) {
            setup = setup.wrapping_sub(*amount);
        } else if it.may_precede(answer) {
            let more: Vec<i64> = sums.iter().map(|sum| sum.wrapping_add(*amount)).collect();
            sums.extend(more);
            if sums.len() > SUMS_MAX {
                return None;
            }
        }
    }
    Some(
        sums.into_iter()
            .map(|sum| Value::Int(setup.wrapping_sub(sum)))
            .collect(),
    )
}
