//! Finds cycles of dependencies between operations: G0 and G1c.
//!
//! A sender precedes every poller of its message, the sender of the next message of the key, and whatever begins after it has
//! ended. Kafka interleaves the sends of transactions, so in a history with transactions a cycle is a violation only if it needs no edge of
//! the second kind.

use std::collections::VecDeque;

use partita_history::{OpId, Outcome};
use partita_transactions::{AnomalyKind, Cycle, ExtraOrder};
use rustc_hash::FxHashMap;

use super::anomalies::{Anomalies, Kind};
use super::claim::{Claim, Link};
use super::index::{Index, MessageId};
use crate::verdict::EdgeKind;
use crate::verdict::EdgeKind::{Process, RealTime, WriteRead, WriteWrite};

/// An operation; or, from the length of the history on, a moment at which one ended. Real time runs through the chain of
/// these moments, which takes a linear number of edges.
type Node = u32;
/// In place of a component: on no cycle.
const ALONE: u32 = u32::MAX;

struct Graph {
    /// Where the edges of each node begin, and where those of the last end.
    starts: Vec<usize>,
    edges: Vec<(Node, EdgeKind)>,
}

pub(super) fn check(index: &Index<'_>, anomalies: &mut Anomalies) {
    let graph = Graph::new(index);
    let all = graph.components(&[WriteRead, WriteWrite, RealTime], |_| true);
    if all.iter().all(|&component| component == ALONE) {
        return;
    }
    // From few kinds of edges to many, so that a tangle is reported once, and by its most serious cycle.
    let mut is_reported = vec![false; all.len()];
    for data in [&[WriteRead][..], &[WriteWrite], &[WriteRead, WriteWrite]] {
        for order in [&[][..], &[Process], &[RealTime]] {
            let kinds = [data, order].concat();
            let components = graph.components(&kinds, |node| all[node as usize] != ALONE);
            let mut tangled: Vec<Node> = (0..index.history.len() as Node).collect();
            tangled.retain(|&node| components[node as usize] != ALONE);
            tangled.sort_by_key(|&node| components[node as usize]);
            for members in tangled.chunk_by(|&a, &b| components[a as usize] == components[b as usize]) {
                if members.iter().all(|&node| !is_reported[node as usize]) {
                    let is_inside = |node: Node| components[node as usize] == components[members[0] as usize];
                    report(
                        index,
                        &graph.cycle(members[0], &kinds, is_inside, index.history.len()),
                        anomalies,
                    );
                }
                members.iter().for_each(|&node| is_reported[node as usize] = true);
            }
        }
    }
}

impl Graph {
    fn new(index: &Index<'_>) -> Graph {
        let mut starts = vec![0; 2 * index.history.len() + 1];
        let mut ended: Vec<(u32, OpId)> = (index.history.operations().enumerate())
            .filter_map(|(id, it)| Some((it.deadline().filter(|_| it.outcome == Outcome::Ok)?, id)))
            .collect();
        ended.sort_unstable();
        dependencies(index, &ended, |from, _, _| starts[from] += 1);
        for node in 1..starts.len() {
            starts[node] += starts[node - 1];
        }
        let mut edges = vec![(0, RealTime); starts[starts.len() - 1]];
        dependencies(index, &ended, |from, to, kind| {
            starts[from] -= 1;
            edges[starts[from]] = (to as Node, kind);
        });
        Graph { starts, edges }
    }

    fn edges(&self, node: Node) -> &[(Node, EdgeKind)] {
        &self.edges[self.starts[node as usize]..self.starts[node as usize + 1]]
    }

    /// The strongly connected component of each node (Tarjan, 1972), without recursion.
    fn components(&self, kinds: &[EdgeKind], is_included: impl Fn(Node) -> bool) -> Vec<u32> {
        const DONE: u32 = u32::MAX;
        let nodes = self.starts.len() - 1;
        // 0 for a node that was not visited yet.
        let (mut low, mut visited) = (vec![0; nodes], 0);
        let mut components = vec![ALONE; nodes];
        let (mut open, mut path) = (Vec::new(), Vec::new());
        for root in (0..nodes as Node).filter(|&node| is_included(node)) {
            let mut next = Some(root).filter(|_| low[root as usize] == 0);
            loop {
                if let Some(node) = next.take() {
                    visited += 1;
                    low[node as usize] = visited;
                    path.push((node as usize, visited, open.len(), self.edges(node).iter()));
                    open.push(node as usize);
                }
                let Some((node, number, height, edges)) = path.last_mut() else {
                    break;
                };
                match edges.find(|(to, kind)| kinds.contains(kind) && is_included(*to)) {
                    Some(&(to, _)) if low[to as usize] == 0 => next = Some(to),
                    Some(&(to, _)) => low[*node] = low[*node].min(low[to as usize]),
                    None => {
                        let node = *node;
                        if low[node] == *number {
                            let component = if open.len() - *height > 1 { *number } else { ALONE };
                            for member in open.drain(*height..) {
                                (components[member], low[member]) = (component, DONE);
                            }
                        }
                        path.pop();
                        if let Some(&(parent, ..)) = path.last() {
                            low[parent] = low[parent].min(low[node]);
                        }
                    }
                }
            }
        }
        components
    }

    /// A cycle through `start` with the fewest operations: each with the kind of the edge that leaves it.
    fn cycle(
        &self,
        start: Node,
        kinds: &[EdgeKind],
        is_inside: impl Fn(Node) -> bool,
        operations: usize,
    ) -> Vec<(OpId, EdgeKind)> {
        let mut reached_by: FxHashMap<Node, (Node, EdgeKind)> = FxHashMap::default();
        let mut queue = VecDeque::from([start]);
        while let Some(node) = queue.pop_front().filter(|_| !reached_by.contains_key(&start)) {
            for &(to, kind) in self.edges(node) {
                if kinds.contains(&kind) && is_inside(to) && !reached_by.contains_key(&to) {
                    reached_by.insert(to, (node, kind));
                    match (to as usize) < operations {
                        true => queue.push_back(to),
                        false => queue.push_front(to),
                    }
                }
            }
        }
        let (mut cycle, mut node) = (Vec::new(), start);
        loop {
            let (before, kind) = reached_by[&node];
            if (before as usize) < operations {
                cycle.push((before as OpId, kind));
            }
            node = before;
            if node == start {
                break;
            }
        }
        cycle.reverse();
        // A client's order is transitive, so what it did in between adds nothing.
        cycle.dedup_by(|later, earlier| later.1 == Process && earlier.1 == Process);
        cycle
    }
}

/// Calls `edge` for each dependency. `ended` has the ok operations in the order of their completions.
fn dependencies(index: &Index<'_>, ended: &[(u32, OpId)], mut edge: impl FnMut(usize, usize, EdgeKind)) {
    let moment = |number: usize| index.history.len() + number;
    for (number, &(_, id)) in ended.iter().enumerate() {
        edge(id, moment(number), RealTime);
        if number > 0 {
            edge(moment(number - 1), moment(number), RealTime);
        }
    }
    let mut last_ok: FxHashMap<u64, OpId> = FxHashMap::default();
    let mut passed = 0;
    for (id, operation) in index.history.operations().enumerate() {
        if !index.has_poll[id] && index.sent(id).is_empty() {
            continue;
        }
        while ended
            .get(passed)
            .is_some_and(|&(end, _)| end < operation.invoked.position)
        {
            passed += 1;
        }
        if passed > 0 {
            edge(moment(passed - 1), id, RealTime);
        }
        if let Some(&before) = last_ok.get(&operation.process) {
            edge(before, id, Process);
        }
        if operation.outcome == Outcome::Ok {
            last_ok.insert(operation.process, id);
        }
        for send in index
            .polled(id)
            .iter()
            .filter_map(|record| index.message(record.message).send)
        {
            if send != id {
                edge(send, id, WriteRead);
            }
        }
    }
    for rank in 1..index.slots.len() as u32 {
        let [a, b] = [rank - 1, rank].map(|rank| index.message(index.at(rank).message));
        if let Some((from, to)) = a
            .send
            .zip(b.send)
            .filter(|(from, to)| a.key == b.key && from != to)
        {
            edge(from, to, WriteWrite);
        }
    }
}

fn report(index: &Index<'_>, cycle: &[(OpId, EdgeKind)], anomalies: &mut Anomalies) {
    let has = |kind| cycle.iter().any(|edge| edge.1 == kind);
    let class = if has(WriteRead) { Cycle::G1c } else { Cycle::G0 };
    let through = match (has(RealTime), has(Process)) {
        (true, _) => ExtraOrder::RealTime,
        (false, true) => ExtraOrder::Process,
        (false, false) => ExtraOrder::Data,
    };
    let kind = Kind::Cycle {
        needs_send_order: has(WriteWrite),
        kind: AnomalyKind::Cycle(class, through),
    };
    anomalies.add(kind, 1, || {
        let link = |(&(before, kind), &(after, _)): (&(OpId, EdgeKind), &(OpId, EdgeKind))| Link {
            before,
            after,
            kind,
            message: reason(index, before, after, kind),
        };
        Claim::Cycle(cycle.iter().zip(cycle.iter().cycle().skip(1)).map(link).collect())
    });
}

/// The message of the earlier operation that is the reason for an edge.
fn reason(index: &Index<'_>, before: OpId, after: OpId, kind: EdgeKind) -> Option<MessageId> {
    let is_its = |message: &MessageId| index.message(*message).send == Some(before);
    match kind {
        WriteRead => index
            .polled(after)
            .iter()
            .map(|record| record.message)
            .find(is_its),
        WriteWrite => index.sent(after).iter().find_map(|record| {
            let previous = index.at(record.rank?.checked_sub(1)?);
            Some(previous.message).filter(|it| previous.key == record.key && is_its(it))
        }),
        _ => None,
    }
}
