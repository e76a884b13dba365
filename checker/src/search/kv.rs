//! A special search for strings with write and append. All strings that no read begins with are one state, which only a write
//! ends. Otherwise each order of appends that nobody read would be a state of its own.
//!
//! For example, if the only read found `ab`, the states are the empty string, `a`, `ab` and "unread". `ba`, `bac` and `abc` are all
//! "unread": whatever is appended to them, no read can see the result.

use partita_history::Value;

use super::configuration_graph::Graph;
use super::history_layout::Layout;
use super::transition_cache::Transitions;
use super::{Budget, SearchResult, Strategy};
use crate::models::kv::{APPEND, READ, text};
use crate::specification::OpClass;
use crate::subhistory::Subhistory;

/// The state of a string that no read begins with.
const UNREAD: Value = Value::Null;

pub(crate) fn search(
    layout: &Layout,
    ops: Subhistory<'_>,
    budget: Budget<'_>,
) -> Option<(SearchResult, u64)> {
    let reads = (0..ops.entries.len())
        .map(|at| ops.class(at))
        .filter(|class| class.action == READ);
    let mut results: Vec<&str> = reads.map(|class| text(&class.result)).collect();
    results.sort_unstable();
    let step = |state: &Value, class: &OpClass| {
        if class.action == APPEND && *state == UNREAD {
            return Some(UNREAD);
        }
        let next = ops.specification.step(state, class)?;
        let first = results.partition_point(|result| *result < text(&next));
        let is_read = results.get(first).is_some_and(|it| it.starts_with(text(&next)));
        Some(if is_read { next } else { UNREAD })
    };
    let graph = Graph::new(
        layout,
        Transitions::new(ops.specification.initial(), &step, ops.classes),
    );
    Some(super::walk(
        Strategy::DepthFirst { foresight: true },
        graph,
        budget,
    ))
}
