//! Finds the few operations that show a violation of sequential consistency.
//!
//! Keys and observers are removed first, which can only make an order easier to find. A change is removed
//! only if the results that remain are possible in some order.

use std::cell::Cell;
use std::collections::BTreeSet;

use partita_delta_debug::shrink;
use partita_history::OpId;

use super::search::{Found, Keeps, search, search_to_the_end};
use super::story::{LISTED_MAX, Story};
use super::unique_registers::with_sources;
use super::{Objects, Op, grow_only_pruning, unique_registers};
use crate::search::Budget;

/// How many operations may be looked at for one counterexample, and how many configurations in one attempt: about a second.
const WORK_MAX: u64 = 1_000_000;
const ATTEMPT_MAX: u64 = 5_000;

/// Explains why `ops` have no order. `hint` are some of them that may be enough.
pub(super) fn explain(objects: &Objects<'_>, ops: &[Op], hint: &[OpId], budget: Budget<'_>) -> Story {
    let work = Cell::new(0);
    let is_spent = || work.get() > WORK_MAX || (budget.stop)();
    // A small counterexample gets its story even after the time limit.
    let brief = |ops: &[Op]| Budget {
        configurations: ATTEMPT_MAX + ops.len() as u64,
        stop: &|| false,
        ..budget
    };
    let attempt = |ops: &[Op], keeps| {
        let found = search(objects, ops, keeps, brief(ops));
        let cost = if matches!(found, Found::Spent) {
            8 * ATTEMPT_MAX
        } else {
            0
        };
        work.set(work.get() + cost + 2 * ops.len() as u64);
        found
    };
    // Where that rule applies, it is all that is asked: the search would spend its budget on each attempt that passes.
    let goes_back = grow_only_pruning::goes_back(objects, ops);
    let fails = |ops: &[Op]| {
        if goes_back {
            work.set(work.get() + ops.len() as u64);
            return grow_only_pruning::goes_back(objects, ops);
        }
        match attempt(ops, Keeps::ClientOrder) {
            Found::Spent | Found::OutOfMemory => {
                matches!(unique_registers::decide(objects, ops, budget), Some(Err(_)))
            }
            found => matches!(found, Found::Stuck(_)),
        }
    };
    let is_possible = |ops: &[Op]| matches!(attempt(ops, Keeps::Nothing), Found::Order(_));
    let hinted = with_sources(objects, ops, |op| hint.contains(&op.id));
    let mut core = if !hinted.is_empty() && fails(&hinted) {
        hinted
    } else {
        ops.to_vec()
    };

    // Leaving out keys and observers only makes an order easier to find.
    let only = |ops: &[Op], keep: &dyn Fn(&Op) -> bool| ops.iter().copied().filter(keep).collect::<Vec<_>>();
    let keys: BTreeSet<usize> = core.iter().map(|op| op.key).collect();
    let on = |keys: &[usize]| only(&core, &|op| keys.binary_search(&op.key).is_ok());
    core = on(&shrink(keys.into_iter().collect(), is_spent, |keys| {
        fails(&on(keys))
    }));
    for are_observers in [true, false] {
        // Without a change, a result may come from nowhere, and that would be another violation than the one found.
        let is_alike = |ops: &[Op]| fails(ops) && (are_observers || is_possible(ops));
        let is_candidate = |op: &Op| objects.is_observer(op) == are_observers;
        let with = |kept: &[u32]| {
            only(&core, &|op| {
                !is_candidate(op) || kept.binary_search(&op.invoked).is_ok()
            })
        };
        let candidates = core.iter().filter(|op| is_candidate(op)).map(|op| op.invoked);
        core = with(&shrink(candidates.collect(), is_spent, |kept| {
            is_alike(&with(kept))
        }));
    }
    let minimal = !is_spent();
    let is_impossible = matches!(attempt(&core, Keeps::Nothing), Found::Stuck(_));
    let is_short = core.len() <= LISTED_MAX;
    // Many changes may be needed only to make the values. They are left out of the story if their place does not matter, which
    // shows when each is given a client of its own.
    let with_free = |bound: &[u32]| {
        let free = |op: &Op| Op {
            process: u64::MAX - u64::from(op.invoked),
            ..*op
        };
        core.iter()
            .map(|op| {
                if bound.binary_search(&op.invoked).is_ok() {
                    *op
                } else {
                    free(op)
                }
            })
            .collect::<Vec<_>>()
    };
    let mut bound: Vec<u32> = core.iter().map(|op| op.invoked).collect();
    if !is_short && !is_impossible {
        work.set(work.get().min(WORK_MAX / 2));
        bound = shrink(bound, is_spent, |bound| fails(&with_free(bound)));
    }
    let listed = only(&core, &|op| {
        objects.is_observer(op) || bound.binary_search(&op.invoked).is_ok()
    });
    let keeps = if is_impossible {
        Keeps::Nothing
    } else {
        Keeps::ClientOrder
    };
    let longest = match search_to_the_end(objects, &core, keeps, brief(&core)) {
        Found::Stuck(longest) if is_short || listed.len() == core.len() => Some(longest),
        _ => None,
    };
    Story {
        core,
        listed,
        is_impossible,
        longest,
        is_minimal: minimal,
    }
}
