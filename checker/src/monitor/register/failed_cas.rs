//! Places failed compare-and-sets, which only say that the value was not u.
//!
//! For example, a write of 1 ended, then a compare-and-set from 1 was refused, and then a read found 1. Values are unique, so the
//! register held 1 all the time between the write and the read, and the refusal is a violation. [`contradict`] finds such cases.
//! [`insert`] looks for a place for each refusal in an order of the other operations. If it finds none, another order may still have
//! one, so that proves nothing.
//!
//! The monitor first judges the history without its refusals. A violation there is real, because only
//! observers were deleted.
//!
//! With refusals the problem is NP-complete even for unique values, by reduction from 3-PARTITION. The items
//! become writes whose values are forbidden at fixed distances, so that the time between separators has to be
//! filled exactly. Pending writes can't be dropped either, as one of them may be what changed the value.

use super::version_chains::{Bound, Chains, at, successors, written};
use super::version_predecessors::Versions;
use super::{BEGINNING, Failure, INITIAL, NEVER, NONE, Operation, RegisterStep, Time};

/// The completed refusals, in the order of their invocations.
fn refusals(operations: &[Operation]) -> Vec<Refusal> {
    (0..)
        .zip(operations)
        .filter(|(_, operation)| !operation.is_pending())
        .filter_map(|(i, operation)| match operation.step {
            RegisterStep::Differs(value) => Some(Refusal { operation: i, value }),
            _ => None,
        })
        .collect()
}

/// Puts the refusals into an order of all other operations, each at its first possible place. Returns `None` if one has no place.
pub(super) fn insert(operations: &[Operation], order: Vec<u32>) -> Option<Vec<u32>> {
    let refusals = refusals(operations);
    if refusals.is_empty() {
        return Some(order);
    }
    let gaps = Places::new(operations, &order).choose(operations, &refusals)?;
    let mut placed: Vec<(usize, u32)> = gaps
        .into_iter()
        .zip(refusals.iter().map(|refusal| refusal.operation))
        .collect();
    // In one gap, by invocation.
    placed.sort_unstable();
    let mut placed = placed.into_iter().peekable();
    let mut complete = Vec::with_capacity(operations.len());
    for (gap, next) in order.into_iter().map(Some).chain([None]).enumerate() {
        while let Some((_, refusal)) = placed.next_if(|&(at, _)| at == gap) {
            complete.push(refusal);
        }
        complete.extend(next);
    }
    Some(complete)
}

#[derive(Clone, Copy)]
struct Refusal {
    operation: u32,
    /// The value that was not there.
    value: u32,
}

/// Fails if some value was certainly there all the while that it was found missing.
pub(super) fn contradict(
    operations: &[Operation],
    versions: &Versions,
    chains: &Chains,
) -> Result<(), Failure> {
    let refusals = refusals(operations);
    if refusals.is_empty() {
        return Ok(());
    }
    // For each value that was there, the moments between which it certainly was.
    let mut periods: Vec<(Bound, Bound)> = vec![((NEVER, 0), (BEGINNING, 0)); versions.len()];
    for root in chains.all().iter().map(|chain| chain.root) {
        let chain: Vec<u32> = successors(versions, root).collect();
        // A version had been written once any operation of it, or of a later version in its chain, had ended.
        let mut first_end = (NEVER, root);
        for &value in chain.iter().rev() {
            let version = versions.get(value);
            let ended = written(operations, version).1.min(version.read_ended);
            first_end = first_end.min((ended, value));
            periods[value as usize].0 = first_end;
        }
        // It can't have been overwritten before all operations of it and of earlier versions had begun, and the compare-and-set that
        // replaced it too.
        let mut last_begin = (BEGINNING, root);
        for &value in &chain {
            let version = versions.get(value);
            let began = written(operations, version).0.max(version.read_began);
            last_begin = last_begin.max((began, value));
            let mut until = last_begin;
            if version.successor != NONE {
                let next = versions.get(version.successor);
                until = until.max((written(operations, next).0, version.successor));
            }
            periods[value as usize].1 = until;
        }
    }
    for refusal in refusals {
        let Operation { began, ended, .. } = operations[refusal.operation as usize];
        let (since, until) = periods[refusal.value as usize];
        if since.0 < began && ended < until.0 {
            let bounds = [at(operations, since, false), at(operations, until, true)];
            let found = bounds.into_iter().flatten().chain([refusal.operation]);
            let possible = possible_overwriters(operations, versions, refusal);
            return Err(Failure::Violation(found.chain(possible).collect()));
        }
    }
    Ok(())
}

/// The changes whose times would allow them to have overwritten the refused value. The core needs them: without them the refusal
/// would look wrong at once, and the reads that prove it wrong would seem needless.
fn possible_overwriters(
    operations: &[Operation],
    versions: &Versions,
    refusal: Refusal,
) -> impl Iterator<Item = u32> {
    let since = written(operations, versions.get(refusal.value)).0;
    let until = operations[refusal.operation as usize].ended;
    let may_overwrite = move |operation: &Operation| {
        operation.step.produces().is_some() && operation.ended >= since && operation.began <= until
    };
    (0..)
        .zip(operations)
        .filter(move |(_, operation)| may_overwrite(operation))
        .map(|(i, _)| i)
}

/// Gaps of an order: gap g comes before its operation g, and the last one after all.
struct Places {
    /// For each gap, when the last operation before it began.
    begun: Vec<Time>,
    /// For each gap, when the first operation after it ended.
    ends: Vec<Time>,
    /// For each gap, the value there, and the next gap with another one.
    held: Vec<(u32, usize)>,
}

impl Places {
    fn new(operations: &[Operation], order: &[u32]) -> Places {
        let mut begun = vec![BEGINNING; order.len() + 1];
        let mut ends = vec![NEVER; order.len() + 1];
        for (gap, &i) in order.iter().enumerate() {
            begun[gap + 1] = begun[gap].max(operations[i as usize].began);
        }
        for (gap, &i) in order.iter().enumerate().rev() {
            ends[gap] = ends[gap + 1].min(operations[i as usize].ended);
        }
        let mut held = vec![(INITIAL, order.len() + 1); order.len() + 1];
        for (gap, &i) in order.iter().enumerate() {
            held[gap + 1].0 = operations[i as usize].step.produces().unwrap_or(held[gap].0);
        }
        for gap in (0..order.len()).rev() {
            let (value, next) = held[gap + 1];
            held[gap].1 = if value == held[gap].0 { next } else { gap + 1 };
        }
        Places { begun, ends, held }
    }

    /// A gap for each, none before that of one that ended before it began. (The refusals are in the order of
    /// their invocations; gaps found are in the same order only where they must be.)
    fn choose(&self, operations: &[Operation], refusals: &[Refusal]) -> Option<Vec<usize>> {
        let mut gaps: Vec<usize> = Vec::with_capacity(refusals.len());
        let mut by_end: Vec<usize> = (0..refusals.len()).collect();
        by_end.sort_unstable_by_key(|&i| operations[refusals[i].operation as usize].ended);
        let (mut over, mut least) = (0, 0);
        for refusal in refusals {
            let Operation { began, ended, .. } = operations[refusal.operation as usize];
            while let Some(&earlier) = by_end.get(over)
                && operations[refusals[earlier].operation as usize].ended < began
            {
                least = least.max(gaps[earlier]);
                over += 1;
            }
            let mut gap = self.ends.partition_point(|&end| end < began).max(least);
            if self.held[gap].0 == refusal.value {
                gap = self.held[gap].1;
            }
            if *self.begun.get(gap)? > ended {
                return None;
            }
            gaps.push(gap);
        }
        Some(gaps)
    }
}
