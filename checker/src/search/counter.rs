//! The search on a counter that only rises: the general one, with [its pruning](super::counter_pruning).

use super::configuration_graph::{Graph, Pruning};
use super::counter_pruning::Rising;
use super::history_layout::Layout;
use super::transition_cache::Transitions;
use super::{Budget, SearchResult, Strategy};
use crate::subhistory::Subhistory;

pub(crate) fn search(
    layout: &Layout,
    ops: Subhistory<'_>,
    budget: Budget<'_>,
) -> Option<(SearchResult, u64)> {
    let rising = Rising::new(layout, ops)?;
    let step = |state: &_, class: &_| ops.specification.step(state, class);
    let transitions = Transitions::new(ops.specification.initial(), &step, ops.classes);
    let mut graph = Graph::new(layout, transitions);
    graph.pruning = Some(Pruning::Counter(rising));
    Some(super::walk(
        Strategy::DepthFirst { foresight: true },
        graph,
        budget,
    ))
}
