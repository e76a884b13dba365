//! Finds a short cycle in a strongly connected component, and classifies it.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use crate::budget::Budget;
use crate::level_subgraph::{Shape, View};
use crate::version_index::{Dependency, Txn};
use crate::{AnomalyKind, Cycle, EdgeKind, ExtraOrder};

/// How many edges to follow in search of a cycle that is shorter than the first.
const STEPS_MAX: usize = 2_000_000;

/// One transaction comes before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Link {
    pub(crate) before: Txn,
    pub(crate) after: Txn,
    pub(crate) kind: EdgeKind,
    /// The edge assumes that no update is lost: both transactions changed a key, and the earlier one read it without seeing the
    /// later one's change. So it can be shown as `ww` or as `rw`.
    pub(crate) is_update: bool,
    /// The key, if the edge follows from an order of writes that the graph does not have.
    pub(crate) key: Option<u32>,
    /// The reader from which that order follows: it saw the earlier transaction, and read the later one's write.
    pub(crate) reader: Option<Txn>,
    /// Nothing shows that order: it is one that a search tried.
    pub(crate) is_assumed: bool,
}

impl Link {
    /// `None` is a real-time edge.
    pub(crate) fn new(before: Txn, after: Txn, kind: Option<Dependency>) -> Link {
        Link {
            before,
            after,
            kind: match kind {
                Some(Dependency::Ww | Dependency::CursorWw) => EdgeKind::WriteWrite,
                Some(Dependency::Wr) => EdgeKind::WriteRead,
                Some(Dependency::Rw | Dependency::Helper) => EdgeKind::ReadWrite,
                Some(Dependency::Process) => EdgeKind::Process,
                None => EdgeKind::RealTime,
            },
            is_update: kind == Some(Dependency::CursorWw),
            key: None,
            reader: None,
            is_assumed: false,
        }
    }
}

/// A short cycle within a strongly connected component. There always is one: the budget only limits the search
/// for a shorter one.
pub(crate) fn shortest(view: &View<'_>, component: &[u32], budget: &mut Budget<'_>) -> Vec<Link> {
    let mut visited = vec![u32::MAX; view.len() as usize];
    component.iter().for_each(|&vertex| visited[vertex as usize] = 0);
    let mut search = Search {
        view,
        parent: vec![0; view.len() as usize],
        visited,
        round: 0,
        steps: 0,
    };
    let mut best: Option<Vec<u32>> = None;
    for &start in component {
        if view.txn(start).is_none() {
            continue;
        }
        let limit = best.as_ref().map_or(usize::MAX, Vec::len);
        let before = search.steps;
        if let Some(cycle) = search.from(start, limit) {
            best = Some(cycle);
        }
        if best.is_some() && (search.steps > STEPS_MAX || budget.spend(search.steps - before).is_err()) {
            break;
        }
    }
    let links = links(view, &best.unwrap_or_default(), &|_| None);
    simplify(links, view.shape)
}

/// A shortest path between two transactions in a view of whole transactions; empty if there is none.
pub(crate) fn path(view: &View<'_>, from: Txn, to: Txn) -> Vec<Link> {
    let mut parents = FxHashMap::from_iter([(from, from)]);
    let mut open = VecDeque::from([from]);
    while let Some(vertex) = open.pop_front().filter(|_| !parents.contains_key(&to)) {
        let mut cursor = 0;
        while let Some(next) = view.successor(vertex, &mut cursor) {
            parents.entry(next).or_insert_with(|| {
                open.push_back(next);
                vertex
            });
        }
    }
    let (mut links, mut after) = (Vec::new(), to);
    while let Some(&before) = parents.get(&after).filter(|_| after != from) {
        links.push(Link::new(before, after, view.kind(before, after)));
        after = before;
    }
    links.reverse();
    join_orders(links)
}

struct Search<'v, 'g> {
    view: &'v View<'g>,
    /// By vertex.
    parent: Vec<u32>,
    /// By vertex: the last round that reached it. Those outside of the component count as reached in every round.
    visited: Vec<u32>,
    round: u32,
    steps: usize,
}

impl Search<'_, '_> {
    /// The shortest path from a vertex back to itself, if it has fewer vertices than the limit.
    fn from(&mut self, start: u32, limit: usize) -> Option<Vec<u32>> {
        self.round += 1;
        let (mut layer, mut next, mut length) = (vec![start], Vec::new(), 1);
        while !layer.is_empty() && length < limit {
            for &from in &layer {
                let mut cursor = 0;
                while let Some(to) = self.view.successor(from, &mut cursor) {
                    self.steps += 1;
                    if to == start {
                        return Some(self.path(start, from));
                    }
                    if self.visited[to as usize] < self.round {
                        self.visited[to as usize] = self.round;
                        self.parent[to as usize] = from;
                        next.push(to);
                    }
                }
            }
            (layer, next) = (next, Vec::new());
            length += 1;
        }
        None
    }

    fn path(&self, start: u32, end: u32) -> Vec<u32> {
        let mut path = vec![end];
        let mut at = end;
        while at != start {
            at = self.parent[at as usize];
            path.push(at);
        }
        path.reverse();
        path
    }
}

/// The dependencies between transactions along a closed walk, without helpers and barriers. `added` gives the edges that are not
/// in the view, with their keys, by the index of their source in the walk.
pub(crate) fn links(
    view: &View<'_>,
    cycle: &[u32],
    added: &dyn Fn(usize) -> Option<(Dependency, u32)>,
) -> Vec<Link> {
    let txn = |number| view.txn(number);
    let Some(&first) = cycle.first() else {
        return Vec::new();
    };
    let mut links = Vec::new();
    let mut open: Option<(Txn, Option<Dependency>, Option<u32>)> = None;
    // Start at a transaction.
    let begin = cycle
        .iter()
        .position(|&vertex| txn(vertex).is_some())
        .unwrap_or(0);
    for at in (begin..cycle.len()).chain(0..begin) {
        let (from, to) = (cycle[at], cycle.get(at + 1).copied().unwrap_or(first));
        if let Some(txn) = txn(from) {
            let (kind, key) = added(at).unzip();
            open = Some((txn, kind.or_else(|| view.kind(from, to)), key));
        }
        if let (Some((before, kind, key)), Some(after)) = (open, txn(to))
            && before != after
        {
            links.push(Link {
                key,
                is_assumed: key.is_some(),
                ..Link::new(before, after, kind)
            });
            open = None;
        }
    }
    links
}

/// The cycle as it is shown: without detours, and with an `rw` edge if possible, which explains a lost update better than `ww`.
/// But a second `rw` edge could turn it into a cycle that the level allows.
pub(crate) fn simplify(links: Vec<Link>, shape: Shape) -> Vec<Link> {
    let mut links = join_orders(without_detours(links, shape));
    if links.iter().all(|link| link.kind != EdgeKind::ReadWrite)
        && let Some(update) = links.iter_mut().find(|link| link.is_update)
    {
        update.kind = EdgeKind::ReadWrite;
    }
    links
}

/// Makes one edge of each run of process edges, and of each run of real-time edges: these orders are transitive.
fn join_orders(mut links: Vec<Link>) -> Vec<Link> {
    let are_one =
        |a: &Link, b: &Link| a.kind == b.kind && matches!(a.kind, EdgeKind::Process | EdgeKind::RealTime);
    if links.first().map(|first| first.before) == links.last().map(|last| last.after) {
        // A run may go through the cycle's beginning.
        let last_run = links.chunk_by(are_one).next_back().map_or(0, <[Link]>::len);
        if links.len() > last_run && are_one(&links[links.len() - 1], &links[0]) {
            links.rotate_right(last_run);
        }
    }
    let join = |run: &[Link]| Link {
        after: run[run.len() - 1].after,
        ..run[0]
    };
    links.chunk_by(are_one).map(join).collect()
}

/// A part of a closed walk that visits no transaction twice, and is still forbidden.
fn without_detours(mut links: Vec<Link>, shape: Shape) -> Vec<Link> {
    let twice = |links: &[Link]| {
        let mut seen = FxHashMap::default();
        let mut links = links.iter().enumerate();
        links.find_map(|(again, link)| Some((seen.insert(link.before, again)?, again)))
    };
    while let Some((first, again)) = twice(&links) {
        let inner = links[first..again].to_vec();
        let outer = [&links[..first], &links[again..]].concat();
        // If the whole has no adjacent anti-dependencies, one of the two parts has none either.
        let is_good = |links: &[Link]| shape == Shape::Whole || !has_adjacent(links);
        links = match (is_good(&inner), is_good(&outer)) {
            (true, true) if inner.len() > outer.len() => outer,
            (true, _) => inner,
            (false, _) => outer,
        };
    }
    links
}

/// Are two anti-dependencies adjacent?
fn has_adjacent(links: &[Link]) -> bool {
    let is_anti = |link: &Link| link.kind == EdgeKind::ReadWrite;
    let next = links.iter().skip(1).chain(links.first());
    links.iter().zip(next).any(|(a, b)| is_anti(a) && is_anti(b))
}

/// What the literature calls such a cycle.
pub(crate) fn classify(links: &[Link]) -> AnomalyKind {
    let count = |kind| links.iter().filter(|link| link.kind == kind).count();
    let class = match count(EdgeKind::ReadWrite) {
        0 if count(EdgeKind::WriteRead) == 0 => Cycle::G0,
        0 => Cycle::G1c,
        1 => Cycle::GSingle,
        _ if has_adjacent(links) => Cycle::G2Item,
        _ => Cycle::GNonadjacent,
    };
    let through = match (count(EdgeKind::RealTime), count(EdgeKind::Process)) {
        (0, 0) => ExtraOrder::Data,
        (0, _) => ExtraOrder::Process,
        _ => ExtraOrder::RealTime,
    };
    AnomalyKind::Cycle(class, through)
}
