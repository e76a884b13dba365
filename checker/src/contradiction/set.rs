//! Rules for sets that are read as a whole: a read says of every element whether it is present.
//!
//! What is said without such reads, a monitor judges.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::Contradiction;
use super::orphan_read::{self, Touch};
use crate::models::set::{ABSENT, ADD, ADDED, FOUND, READ, REMOVE, REMOVED};
use crate::specification::{Access, items_of};
use crate::subhistory::{CompletedOp, Subhistory};

/// An element is a register that holds one of these.
const THERE: Value = Value::Int(1);
const GONE: Value = Value::Int(0);

pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    let found = wrong_membership(ops)?;
    // With what added the other elements of the read: otherwise that would be missed, and not what is wrong.
    let read = items_of(&ops.class(found.culprit).result);
    let deadline = ops.entries[found.culprit].deadline?;
    let adds = (0..ops.begun_by(deadline)).filter(|&at| {
        let class = ops.class(at);
        matches!(class.action, ADD | ADDED) && read.binary_search(&class.argument).is_ok()
    });
    Some(Contradiction::new(
        found.culprit,
        adds.chain(found.operations.iter().copied()),
    ))
}

fn wrong_membership(ops: Subhistory<'_>) -> Option<Contradiction> {
    let initial = ops.specification.initial();
    let initial = items_of(&initial);
    let done = ops.completed();
    let reads: Vec<&CompletedOp<'_>> = done.iter().filter(|done| done.class.action == READ).collect();
    let twice = reads.iter().find(|read| {
        let mut pairs = items_of(&read.class.result).windows(2);
        pairs.any(|pair| pair[0] == pair[1])
    });
    if let Some(read) = twice {
        return Some(Contradiction::new(read.at, []));
    }
    let mut touches: FxHashMap<&Value, Vec<Touch<'_>>> = FxHashMap::default();
    for at in 0..ops.entries.len() {
        let class = ops.class(at);
        let (named, access) = match class.action {
            READ => (items_of(&class.result), Access::Read(&THERE)),
            // (Whether or not it changed anything, that is how it left the element.)
            ADD | ADDED => (std::slice::from_ref(&class.argument), Access::Write(&THERE)),
            REMOVE | REMOVED => (std::slice::from_ref(&class.argument), Access::Write(&GONE)),
            _ => continue,
        };
        for element in named {
            touches.entry(element).or_default().push(Touch {
                entry: at,
                access,
                initially: initial.binary_search(element).is_ok(),
            });
        }
    }
    let orphans = touches
        .values()
        .filter_map(|touches| orphan_read::among(ops.entries, touches));
    let stale = orphans.min_by_key(|orphan| ops.entries[orphan.reader].deadline);
    if let Some(orphan) = stale {
        return Some(Contradiction::new(orphan.reader, orphan.core()));
    }
    missed(ops, initial, &done, &reads)
}

/// A read without an element that was there before it began, and that nothing ever removed.
fn missed(
    ops: Subhistory<'_>,
    initial: &[Value],
    done: &[CompletedOp<'_>],
    reads: &[&CompletedOp<'_>],
) -> Option<Contradiction> {
    let all = (0..ops.entries.len()).map(|at| ops.class(at));
    let removed: rustc_hash::FxHashSet<&Value> = all
        .filter(|class| matches!(class.action, REMOVE | REMOVED | ABSENT))
        .map(|class| &class.argument)
        .collect();
    // When each was there for certain, and by what.
    let mut since: FxHashMap<&Value, (i64, Option<usize>)> = FxHashMap::default();
    let mut order: Vec<(i64, &Value)> = Vec::new();
    let first = initial.iter().map(|element| (element, -1, None));
    let op = done
        .iter()
        .filter(|done| matches!(done.class.action, ADD | ADDED | FOUND))
        .map(|done| (&done.class.argument, i64::from(done.deadline), Some(done.at)));
    for (element, from, by) in first.chain(op).filter(|(element, ..)| !removed.contains(element)) {
        since.entry(element).or_insert_with(|| {
            order.push((from, element));
            (from, by)
        });
    }
    reads.iter().find_map(|read| {
        let began = i64::from(read.invoked);
        let there = order.partition_point(|&(from, _)| from < began);
        let seen = items_of(&read.class.result);
        let known = |element: &&Value| since.get(element).is_some_and(|&(from, _)| from < began);
        if seen.iter().filter(known).count() == there {
            return None;
        }
        let (_, missing) = order[..there]
            .iter()
            .find(|(_, element)| seen.binary_search(element).is_err())?;
        Some(Contradiction::new(read.at, since[missing].1))
    })
}
