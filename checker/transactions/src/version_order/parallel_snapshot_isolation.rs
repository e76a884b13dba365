//! The search for parallel snapshot isolation. That forbids only cycles with a single anti-dependency, so the topological
//! order has none of those. Each read that is stale in that order is tested: does its reader depend on the overwriter?

use super::incremental_toposort::{Cause, Path};
use super::search::{Search, Solved};
use crate::budget::{Budget, Spent};
use crate::version_index::{Access, Dependency, Txn};

/// Goes on until no reader depends on a transaction that overwrote what it read.
pub(super) fn solve(search: &mut Search<'_, '_>, budget: &mut Budget<'_>) -> Result<Solved, Spent> {
    let (index, txns) = (search.index, search.view.graph.txns);
    let (mut reader, mut clean) = (0, 0);
    // A change may break what was tested before, so it ends after a whole round without one.
    loop {
        if let Err(empty) = search.solve(budget)? {
            return Ok(Err(empty));
        }
        if clean == txns {
            return Ok(Ok(()));
        }
        let Some((path, closing)) = index.reads(reader).find_map(|read| skew(search, reader, read)) else {
            (reader, clean) = ((reader + 1) % txns, clean + 1);
            continue;
        };
        clean = 0;
        let literals = path.iter().filter_map(|&(_, cause)| cause).chain(closing);
        let open = literals.filter(|&(literal, _)| !search.learner.holds(literal));
        let reversed = open.map(|(literal, _)| search.questions.pairs[literal as usize ^ 1]);
        match reversed.min_by_key(|&pair| search.distance(pair)) {
            Some(pair) => search.decide(pair),
            None => {
                let conflict = search.conflict(path, closing);
                if let Err(empty) = search.learn(conflict) {
                    return Ok(Err(empty));
                }
            }
        }
    }
}

/// A path of dependencies to a reader from the next writer of what it read, with the writers of each key in their present
/// order; and the decision that makes that writer the next one, if it takes one.
fn skew(search: &mut Search<'_, '_>, reader: Txn, read: Access) -> Option<(Path, Option<Cause>)> {
    let certain = search.certain_edges();
    let Search {
        index,
        chains,
        order,
        learner,
        questions,
        ..
    } = search;
    order.steps += 1;
    let known = index
        .updater(read)
        .or_else(|| index.next_writer(read.key(), read.at));
    let (writer, pair) = match (known, chains.of(index, read)) {
        (Some(writer), _) => (writer, None),
        (None, None) => (chains.get(chains.first_of(read.key())?).first, None),
        (None, Some(chain)) => {
            let next = chains.neighbour(chain, true)?;
            (chains.get(next).first, Some([chain, next]))
        }
    };
    if order.place(writer) >= order.place(reader) {
        return None;
    }
    let overwriters = |txn: u32, edges: &mut Vec<(u32, Cause)>| {
        let last_of = index.writes(txn).filter_map(|write| chains.of(index, write));
        for chain in last_of.filter(|&chain| chains.get(chain).last == txn) {
            if let Some(next) = chains.neighbour(chain, true) {
                let literal = questions.literal(learner, [chain, next]);
                edges.push((chains.get(next).first, (literal, Dependency::Ww)));
            }
        }
    };
    let path = order.path([writer, reader], certain, overwriters)?;
    Some((
        path,
        pair.map(|pair| (questions.literal(learner, pair), Dependency::Rw)),
    ))
}
