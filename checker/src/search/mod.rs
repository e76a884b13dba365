//! The search for a linearization, which works for every model.
//!
//! The search goes through the returns of the history in order; each is a *level*. An operation must have taken effect when it returns.
//! If it has not, the search chooses open operations to take effect, one at a time, until it has. All that it must remember of its
//! choices is a *configuration*: the object's state, which of the open operations have taken effect, and how many *crashed* ones,
//! those of unknown outcome, it has used. Different orders often lead to the same configuration, which is then explored only once.
//!
//! ```text
//! A  write 1    |-------|
//! B  write 2      |---------|
//! C  read 1                     |---|
//! ```
//!
//! | level | returns | configurations that get past it |
//! |---|---|---|
//! | 0 | A | the value is 1 and B is still to come; or the value is 1 and B came before A |
//! | 1 | B | the value is 2; or the value is 1 |
//! | 2 | C | the value is 1 |
//!
//! A configuration is left at the end, so the history is linearizable, in the order B, A, C. If none gets past a level, it is not.
//!
//! - [`history_layout`] works out the levels, and [`configuration_graph`] the choices at each.
//! - [`depth_first`] and [`breadth_first`] walk that graph. [`register_pruning`] and [`counter_pruning`] spare the first some dead ends.
//! - [`counter`], [`fifo_queue`], [`kv`], [`register_sources`] and [`set`] are faster searches for single models.
//! - The other modules are compact tables for states, slots and counts.

mod bitset;
mod breadth_first;
mod configuration;
mod configuration_graph;
pub(crate) mod counter;
mod counter_pruning;
mod crashed_operations_used;
mod depth_first;
pub(crate) mod fifo_queue;
mod hash_table;
pub(crate) mod history_layout;
pub(crate) mod kv;
mod register_pruning;
pub(crate) mod register_sources;
pub(crate) mod set;
mod transition_cache;

use self::configuration_graph::{Graph, Pruning};
use self::history_layout::Layout;
use self::register_pruning::Lookahead;
use self::transition_cache::Transitions;
pub(crate) use self::transition_cache::heap_bytes;
use crate::subhistory::Subhistory;

/// How many steps are made between two looks at the caller's stop and at the memory.
const STOP_INTERVAL: u64 = 1024;

/// About one in this many revisits of a configuration counts against the budget, as revisits take time too.
pub(crate) const SEEN_AGAIN: u64 = 4;

/// What a search may spend.
#[derive(Clone, Copy)]
pub(crate) struct Budget<'a> {
    pub(crate) configurations: u64,
    pub(crate) bytes: u64,
    pub(crate) stop: &'a (dyn Fn() -> bool + Sync),
}

impl Budget<'_> {
    /// Whether the search must end, after so many steps (counted from 1) and configurations.
    pub(crate) fn is_spent(&self, steps: u64, visited: u64, bytes: impl Fn() -> u64) -> bool {
        visited > self.configurations || steps % STOP_INTERVAL == 1 && (bytes() > self.bytes || (self.stop)())
    }
}

/// What a search found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SearchResult {
    /// A linearization, as entries in order, if the search keeps it.
    Linearizable(Option<Vec<u32>>),
    /// There is none: the return at this level is the first that no configuration gets past.
    Violation {
        /// Index into [`Layout::levels`].
        level: usize,
    },
    /// The budget was spent; all returns before this level can be got past.
    Spent {
        /// Index into [`Layout::levels`].
        level: usize,
    },
}

/// Which search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Strategy {
    /// Finds linearizations fast, and remembers every configuration.
    DepthFirst {
        /// Whether to use the model's [`SpecialSearch`], or else [`Lookahead`]. These give up doomed paths early, so the level of a
        /// violation is then only a lower bound.
        foresight: bool,
    },
    /// Visits all configurations of a level, and remembers only those.
    BreadthFirst,
}

/// A search for the objects of one model, which gives what [`run`] does; none if it can't search this history.
pub(crate) type SpecialSearch = fn(&Layout, Subhistory<'_>, Budget<'_>) -> Option<(SearchResult, u64)>;

/// Searches the operations that `layout` lays out; also returns the number of configurations visited.
pub(crate) fn run(
    order: Strategy,
    layout: &Layout,
    ops: Subhistory<'_>,
    special: Option<SpecialSearch>,
    budget: Budget<'_>,
) -> (SearchResult, u64) {
    let foresight = order == Strategy::DepthFirst { foresight: true };
    if foresight && let Some(found) = special.and_then(|search| search(layout, ops, budget)) {
        return found;
    }
    let step = |state: &_, class: &_| ops.specification.step(state, class);
    let mut graph = Graph::new(
        layout,
        Transitions::new(ops.specification.initial(), &step, ops.classes),
    );
    if foresight {
        graph.pruning = Lookahead::new(layout, ops).map(Pruning::Register);
    }
    walk(order, graph, budget)
}

fn walk(order: Strategy, mut graph: Graph<'_>, budget: Budget<'_>) -> (SearchResult, u64) {
    macro_rules! with_mask {
        ($mask:ty) => {
            match order {
                Strategy::DepthFirst { .. } => depth_first::search::<$mask>(&mut graph, budget),
                Strategy::BreadthFirst => breadth_first::search::<$mask>(&mut graph, budget),
            }
        };
    }
    // The narrowest mask that has a bit for each slot keeps configurations small.
    match graph.layout.slots {
        0..=64 => with_mask!(u64),
        65..=128 => with_mask!(u128),
        _ => with_mask!(Box<[u64]>),
    }
}
