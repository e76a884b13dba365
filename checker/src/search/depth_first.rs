//! Depth-first search: tries operations in the order of their returns, and backtracks.
//!
//! In a correct history the operation that returns first has mostly taken effect first, so this seldom has to go back far. It remembers
//! every configuration that it has visited, so as not to explore one twice, and that is what costs memory.

use super::bitset::Mask;
use super::configuration::Configuration;
use super::configuration_graph::{Choice, Graph};
use super::crashed_operations_used::{Antichain, Antichains};
use super::hash_table::GrowingMap;
use super::{Budget, SEEN_AGAIN, SearchResult};

/// A configuration on the current path, and how far its choices were tried.
struct Frame<M> {
    level: usize,
    configuration: Configuration<M>,
    /// The next choice to try.
    next: usize,
}

/// Visits the graph depth first.
pub(crate) fn search<M: Mask>(graph: &mut Graph<'_>, budget: Budget<'_>) -> (SearchResult, u64) {
    let levels = graph.layout.levels.len();
    let mut seen: GrowingMap<(u32, u32, M), Antichain> = GrowingMap::new();
    let mut antichains = Antichains::default();
    let mut path: Vec<Frame<M>> = Vec::new();
    let (mut steps, mut visited, mut furthest) = (0, 0, 0);
    let mut arrived = start::<M>(graph);
    loop {
        let (level, configuration) = arrived;
        if level == levels {
            let choices = path.iter().map(|frame| frame.next - 1);
            return (
                SearchResult::Linearizable(Some(retrace::<M>(graph, choices))),
                visited,
            );
        }
        furthest = furthest.max(level);
        let key = (level as u32, configuration.state, configuration.mask.clone());
        let is_new = antichains.insert(seen.get_or_default(key), configuration.usage, &graph.usages);
        steps += 1;
        // Revisits take time too, so some of them count against the budget.
        visited += u64::from(is_new || steps % SEEN_AGAIN == 0);
        let bytes = || {
            let masks = (seen.len() + path.len()) as u64 * configuration.mask.heap_bytes();
            // While a vector grows, it holds both its old buffer and one of twice the size.
            let path = path.capacity() as u64 * 3 * size_of::<Frame<M>>() as u64;
            seen.bytes() + masks + antichains.bytes() + path + graph.bytes()
        };
        if budget.is_spent(steps, visited, bytes) {
            return (SearchResult::Spent { level: furthest }, visited);
        }
        if is_new {
            path.push(Frame {
                level,
                configuration,
                next: 0,
            });
        }
        match descend(graph, &mut path) {
            Some(next) => arrived = next,
            None => return (SearchResult::Violation { level: furthest }, visited),
        }
    }
}

/// The next configuration from the deepest frame that has choices left; pops those that have none.
fn descend<M: Mask>(graph: &mut Graph<'_>, path: &mut Vec<Frame<M>>) -> Option<(usize, Configuration<M>)> {
    loop {
        let frame = path.last_mut()?;
        let choice = graph.choose(frame.level, &frame.configuration, frame.next);
        frame.next += 1;
        match choice {
            Choice::Taken(mut configuration) => {
                let level = graph.settle(frame.level, &mut configuration);
                return Some((level, configuration));
            }
            Choice::Barred => {}
            Choice::NoMore => {
                path.pop();
            }
        }
    }
}

fn start<M: Mask>(graph: &mut Graph<'_>) -> (usize, Configuration<M>) {
    let mut configuration = graph.initial();
    if graph.layout.levels.is_empty() {
        return (0, configuration);
    }
    graph.enter(0, &mut configuration);
    (graph.settle(0, &mut configuration), configuration)
}

/// Walks the successful path again to note the order of its operations, which the search itself does not store.
fn retrace<M: Mask>(graph: &mut Graph<'_>, choices: impl Iterator<Item = usize>) -> Vec<u32> {
    graph.trace = Some(Vec::new());
    let (mut level, mut configuration) = start::<M>(graph);
    for choice in choices {
        let Choice::Taken(next) = graph.choose(level, &configuration, choice) else {
            unreachable!("a choice that was possible stays possible");
        };
        configuration = next;
        level = graph.settle(level, &mut configuration);
    }
    graph.trace.take().unwrap_or_default()
}
