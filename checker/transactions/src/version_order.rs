//! Searches for an order of the versions whose order the history does not show.
//!
//! A level holds if some version order leaves its view acyclic. The search keeps one topological order of the view, which
//! begins as the likeliest one, and which also orders the writers of each key. It is a solution once no transaction reads a
//! version that was overwritten before. Wherever one does, the search decides the order of those two writes, adds the edges
//! that follow, and mends the topological order. If they close a cycle, it learns which decisions conflict.
//!
//! So only those pairs of writes are ever looked at that the likeliest order gets wrong. In a history with real time these are
//! few, and each concerns only its neighbourhood.

mod backtracking_repairs;
mod chains;
mod incremental_toposort;
mod learning;
mod parallel_snapshot_isolation;
mod refutation;
mod repair_queue;
mod search;

pub(crate) use refutation::Refutation;

use crate::Level;
use crate::budget::{Budget, Spent};
use crate::graph::Graph;
use crate::level_subgraph::View;
use crate::likely_order::EstimatedTimes;
use crate::version_index::VersionIndex;
use search::Search;

/// What it costs to set a search up, in steps for each vertex and each access.
const SETUP_STEPS: usize = 10;

/// Whether there is an order.
pub(crate) enum Decision {
    /// The level holds if transactions start and commit at these times.
    Yes(EstimatedTimes),
    No(Refutation),
}

/// Looks for an order with which a level holds. The known edges must have no cycle that it forbids.
pub(crate) fn decide<'g>(
    index: &VersionIndex<'_>,
    graph: &Graph,
    level: Level,
    guess: impl FnOnce() -> &'g EstimatedTimes,
    budget: &mut Budget<'_>,
) -> Result<Decision, Spent> {
    budget.spend(SETUP_STEPS * (index.len() + index.accesses.len()))?;
    let (view, guess) = (View::of(graph, level), guess());
    let mut search = Search::new(index, view, guess);
    let solved = match level {
        Level::ParallelSnapshotIsolation => parallel_snapshot_isolation::solve(&mut search, budget)?,
        _ => search.solve(budget)?,
    };
    Ok(match solved {
        Ok(()) => {
            let times = |txn| [txn, view.commit(txn)].map(|vertex| search.order.place(vertex));
            Decision::Yes(EstimatedTimes((0..graph.txns).map(times).collect()))
        }
        Err(conflict) => Decision::No(Refutation::new(&search, conflict, guess)),
    })
}
