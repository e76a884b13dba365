//! Searches for an order of the versions whose order the history does not show.
//!
//! A level holds if some version order leaves its view acyclic. The search keeps one topological order of the view, which
//! begins as the likeliest one, and which also orders the writers of each key. It is a solution once no transaction reads a
//! version that was overwritten before. Wherever one does, the search decides the order of those two writes, adds the edges
//! that follow, and mends the topological order. If they close a cycle, it learns which decisions conflict.
//!
//! So only those pairs of writes are ever looked at that the likeliest order gets wrong. In a history with real time these are
//! few, and each concerns only its neighbourhood.
//!
//! Without real time and sessions in the view, a wrong decision seldom closes a cycle. It moves transactions
//! far, and breaks other pairs. Three methods keep that damage local. Each starts from the order that the
//! previous one reached:
//!
//! 1. `windows` keeps each transaction near its place in real time or in its session.
//! 2. If that gets stuck, `approximation` sets the reads that are to blame aside until all others fit. Then
//!    all reads count again, the windows are dropped, and `forced_orders` infers the orders whose opposite
//!    would close a cycle.
//! 3. `backtracking_repairs` mends what is still broken.
//!
//! One case stays hard: a transaction that reads a very old snapshot and also writes, among blind writes to
//! many keys that are each seldom used. Few orders are forced there, and wherever the transaction is put, it
//! displaces others. In a simulated store with 1,000 uniform keys, ten such transactions among 20,000, each
//! 5,000 commits late, can leave snapshot isolation unknown.

mod approximation;
mod backtracking_repairs;
mod chains;
mod forced_orders;
mod incremental_toposort;
mod learning;
pub(crate) mod null_reads;
mod parallel_snapshot_isolation;
mod refutation;
mod repair_queue;
mod search;
mod windows;

pub(crate) use refutation::Refutation;

use crate::Level;
use crate::budget::{Budget, Patience, Spent};
use crate::graph::Graph;
use crate::level_subgraph::View;
use crate::likely_order::EstimatedTimes;
use crate::version_index::VersionIndex;
use search::Search;
use windows::Windows;

/// What it costs to set a search up, in steps for each vertex and each access.
const SETUP_STEPS: usize = 10;

/// Mending may spend this part of its budget on one place, or else so many steps.
const PATIENCE_SHARE: u64 = 8;
const PATIENCE_MIN: u64 = 3_000_000;

/// What keeps a search near the true order, besides the edges of its level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guide {
    RealTime,
    Sessions,
    Nothing,
}

/// How a search goes about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    /// It mends what is broken. That is fast, unless it meets a hard place.
    Mending(Guide),
    /// It first infers the orders that are forced.
    Inferring,
}

/// How far a search came.
pub(crate) struct OrderSearch {
    /// No refutation means that the level holds.
    pub(crate) refutation: Result<Option<Refutation>, Spent>,
    /// When transactions start and commit in the last order. If the level holds, they prove it.
    pub(crate) times: EstimatedTimes,
}

/// Looks for an order with which a level holds. The known edges must have no cycle that it forbids. `guesses` are
/// the times to begin with, and those that the history itself suggests, by which the clearest evidence is chosen.
///
/// # Errors
/// If the budget ends before the search begins.
pub(crate) fn decide<'g>(
    index: &VersionIndex<'_>,
    graph: &Graph,
    level: Level,
    method: Method,
    guesses: impl FnOnce() -> [&'g EstimatedTimes; 2],
    budget: &mut Budget<'_>,
) -> Result<OrderSearch, Spent> {
    budget.spend(SETUP_STEPS * (index.len() + index.accesses.len()))?;
    let [guess, likeliest] = guesses();
    let guide = match method {
        Method::Mending(guide) => guide,
        Method::Inferring => Guide::Nothing,
    };
    let mut search = begin(index, View::of(graph, level), guide, guess, budget)?;
    let lacks_edges = search.windows.as_ref().is_some_and(|windows| windows.lacks_edges);
    assert!(!lacks_edges, "the known edges have no cycle");
    let refutation = refute(&mut search, level, method, likeliest, budget);
    Ok(OrderSearch {
        refutation,
        times: times(&search),
    })
}

fn refute(
    search: &mut Search<'_, '_>,
    level: Level,
    method: Method,
    likeliest: &EstimatedTimes,
    budget: &mut Budget<'_>,
) -> Result<Option<Refutation>, Spent> {
    let inferred = match method {
        Method::Mending(_) => {
            search.patience = Patience::new((budget.left() / PATIENCE_SHARE).max(PATIENCE_MIN));
            Ok(())
        }
        Method::Inferring => search.force_orders(budget)?,
    };
    let solved = match (inferred, level) {
        (Err(empty), _) => Err(empty),
        (Ok(()), Level::ParallelSnapshotIsolation) => parallel_snapshot_isolation::solve(search, budget)?,
        (Ok(()), _) => search.solve(budget)?,
    };
    let Err(empty) = solved else {
        return Ok(None);
    };
    // It would be a waste to lose a refutation for want of steps.
    let proof = search.proof(empty, &mut budget.with(u64::MAX))?;
    Ok(Some(Refutation::new(search, level, &proof, likeliest)))
}

/// Times that fit as many reads as the budget allows.
///
/// # Errors
/// If the budget ends before the search begins.
pub(crate) fn approximate(
    index: &VersionIndex<'_>,
    graph: &Graph,
    level: Level,
    guide: Guide,
    guess: &EstimatedTimes,
    budget: &mut Budget<'_>,
) -> Result<EstimatedTimes, Spent> {
    budget.spend(SETUP_STEPS * (index.len() + index.accesses.len()))?;
    let mut search = begin(index, View::of(graph, level), guide, guess, budget)?;
    match approximation::solve(&mut search, budget) {
        Err(Spent::Time) => Err(Spent::Time),
        _ => Ok(times(&search)),
    }
}

fn begin<'s, 'a>(
    index: &'s VersionIndex<'a>,
    view: View<'s>,
    guide: Guide,
    guess: &EstimatedTimes,
    budget: &mut Budget<'_>,
) -> Result<Search<'s, 'a>, Spent> {
    budget.poll()?;
    let windows = match guide {
        Guide::RealTime => Some(Windows::of_real_time(index, &view)),
        Guide::Sessions => Some(Windows::of_sessions(&view)),
        Guide::Nothing => None,
    };
    Search::new(index, view, windows, guess, budget)
}

fn times(search: &Search<'_, '_>) -> EstimatedTimes {
    let times = |txn| [txn, search.view.commit(txn)].map(|vertex| search.order.place(vertex));
    EstimatedTimes((0..search.view.graph.txns).map(times).collect())
}
