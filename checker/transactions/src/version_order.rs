//! Searches for an order of the versions whose order the history does not show.
//!
//! A level holds if some version order leaves its view acyclic. A likely order is tried first. If it has cycles, a
//! [search](search) orders the versions of the keys in those cycles, ignoring other keys. If that fails, no order exists.
//! Otherwise its result is the next order to try.

mod search;
mod topological_order;

use rustc_hash::FxHashSet;

use crate::cycle::Link;
use crate::g_single;
use crate::graph::Graph;
use crate::level_subgraph::{View, components};
use crate::version_index::{NONE, Txn, VersionIndex};

/// The most pairs of writes that a search orders.
pub(crate) const PAIRS_MAX: usize = 3_000_000;

/// Whether there is an order.
pub(crate) enum Decision<'a> {
    /// With this one the level holds.
    Yes(Box<VersionIndex<'a>>),
    /// There is none. This is a cycle of the likeliest order.
    No(Vec<Link>),
    /// The search gave up.
    Unknown,
}

/// Is there a key with several versions whose order is not known?
pub(crate) fn is_open(index: &VersionIndex<'_>) -> bool {
    (0..index.keys.len() as u32).any(|key| index.loose_writers(key).nth(1).is_some())
}

/// Looks for an order. The view must have no forbidden cycle without the open versions. With `only_skew`, a cycle is
/// forbidden only if it has at most one anti-dependency.
pub(crate) fn decide<'a>(
    index: &VersionIndex<'a>,
    view: View<'_>,
    only_skew: bool,
    (pairs_max, steps_max): (usize, u64),
    stop: &dyn Fn() -> bool,
) -> Decision<'a> {
    let likely = likely(index);
    let mut decided = index.in_order(&|_, writer| likely[writer as usize]);
    let mut keys: FxHashSet<u32> = FxHashSet::default();
    loop {
        if stop() {
            return Decision::Unknown;
        }
        let graph = &Graph::new(&decided);
        let txns_in_cycles = match txns_in_cycles(View { graph, ..view }, only_skew, stop) {
            Ok(txns_in_cycles) if txns_in_cycles.is_empty() => return Decision::Yes(Box::new(decided)),
            Ok(txns_in_cycles) => txns_in_cycles,
            Err(()) => return Decision::Unknown,
        };
        let before = keys.len();
        for txn in txns_in_cycles {
            let written = index.accesses_of(txn).iter().filter(|access| access.at != NONE);
            let is_open = |&key: &u32| index.loose_writers(key).nth(1).is_some();
            keys.extend(written.map(|access| access.key()).filter(is_open));
        }
        if keys.len() == before {
            return Decision::Unknown;
        }
        let mut chosen: Vec<u32> = keys.iter().copied().collect();
        chosen.sort_unstable();
        let Some(choices) = search::choices(index, view.kinds, &chosen, pairs_max) else {
            return Decision::Unknown;
        };
        match search::solve(view, only_skew, &choices, &likely, steps_max, stop) {
            search::SearchResult::Order(ranks) => {
                decided = index.in_order(&|_, writer| u64::from(ranks[writer as usize]));
            }
            search::SearchResult::None(cycle) => return Decision::No(cycle),
            search::SearchResult::Unknown => return Decision::Unknown,
        }
    }
}

/// The transactions in forbidden cycles.
fn txns_in_cycles(view: View<'_>, only_skew: bool, stop: &dyn Fn() -> bool) -> Result<Vec<Txn>, ()> {
    let cyclic = components(&view, false).cyclic;
    if only_skew {
        let dependencies = View {
            kinds: g_single::DEPENDENCIES,
            shape: crate::level_subgraph::Shape::Whole,
            ..view
        };
        let cycles = components(&dependencies, false).cyclic;
        if !cycles.is_empty() {
            return Ok(dependencies.txns(&cycles.concat()));
        }
        let cycle = g_single::single(&view, &cyclic, stop)?;
        return Ok(cycle.into_iter().flatten().map(|link| link.before).collect());
    }
    Ok(view.txns(&cyclic.concat()))
}

/// A guess at when each transaction took effect, from its own interval and those of its readers. If each key on its own is
/// linearizable, this order of its writers is a linearization (Gibbons and Korach's zones).
fn likely(index: &VersionIndex<'_>) -> Vec<u64> {
    let history = index.history;
    let span = |txn: Txn| {
        let operation = history.operation(txn as usize);
        let end = operation.deadline().unwrap_or(history.events());
        (operation.invoked.position, end)
    };
    let mut zones: Vec<(u32, u32)> = (0..index.len() as Txn).map(span).collect();
    for reader in 0..index.len() as Txn {
        let (begin, end) = span(reader);
        for writer in index.reads(reader).filter_map(|read| index.source(read)) {
            let zone = &mut zones[writer as usize];
            *zone = (zone.0.max(begin), zone.1.min(end));
        }
    }
    zones
        .into_iter()
        .map(|(begin, end)| u64::from(begin) + u64::from(end))
        .collect()
}
