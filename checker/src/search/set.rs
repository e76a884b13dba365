//! A special search for sets that are never read whole. Their elements are independent, and each is searched by itself.

use std::collections::BTreeMap;

use super::history_layout::Layout;
use super::{Budget, SearchResult, Strategy};
use crate::models::set::READ;
use crate::subhistory::{Entry, Subhistory};

pub(crate) fn search(_: &Layout, ops: Subhistory<'_>, budget: Budget<'_>) -> Option<(SearchResult, u64)> {
    let mut elements: BTreeMap<_, Vec<u32>> = BTreeMap::new();
    for at in 0..ops.entries.len() {
        let class = Some(ops.class(at)).filter(|class| class.action != READ)?;
        elements.entry(&class.argument).or_default().push(at as u32);
    }
    let (mut all, mut visited) = (Vec::with_capacity(ops.entries.len()), 0);
    for places in elements.values() {
        let entries: Vec<Entry> = places.iter().map(|&at| ops.entries[at as usize]).collect();
        let own = Subhistory {
            entries: &entries,
            ..ops
        };
        let left = Budget {
            configurations: budget.configurations.saturating_sub(visited),
            ..budget
        };
        let (found, more) = super::run(
            Strategy::DepthFirst { foresight: true },
            &Layout::new(own),
            own,
            None,
            left,
        );
        visited += more;
        // Other elements may fail earlier, so the only level that is certain to be reached is 0.
        let order = match found {
            SearchResult::Linearizable(order) => order?,
            SearchResult::Violation { .. } => return Some((SearchResult::Violation { level: 0 }, visited)),
            SearchResult::Spent { .. } => return Some((SearchResult::Spent { level: 0 }, visited)),
        };
        // Each operation gets the earliest moment that its order allows. Sorting by these merges the orders of all elements.
        let mut moment = 0;
        for at in order {
            moment = entries[at as usize].invoked.max(moment);
            all.push((moment, places[at as usize]));
        }
    }
    all.sort_by_key(|&(moment, _)| moment);
    Some((
        SearchResult::Linearizable(Some(all.into_iter().map(|(_, at)| at).collect())),
        visited,
    ))
}
