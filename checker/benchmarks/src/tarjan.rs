//! The plain way to check that transactions on lists are strict serializable: every dependency becomes an edge of a graph, in
//! which Tarjan's algorithm looks for a cycle. It relies on unique elements, and on that every transaction ended ok.
//!
//! It keeps only the real-time edges that no others imply, as Elle does: those to transactions that began before any that
//! lies in between had ended. With pairs of all others there would be as many as half the square of the transactions.

use partita_history::{History, Value};
use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use rustc_hash::FxHashMap;

/// What is known of one list.
#[derive(Default)]
struct List<'a> {
    longest: &'a [Value],
    writers: FxHashMap<&'a Value, u32>,
    /// Who read how many elements.
    reads: Vec<(u32, &'a [Value])>,
}

/// Whether there is an order of the transactions that explains what they read, and keeps to real time.
pub fn check(history: &History) -> bool {
    let mut lists: FxHashMap<&Value, List<'_>> = FxHashMap::default();
    for (id, operation) in history.operations().enumerate() {
        for step in items(operation.output) {
            let [Value::Str(f), key, value] = items(step) else {
                continue;
            };
            let list = lists.entry(key).or_default();
            if f != "r" {
                list.writers.insert(value, id as u32);
                continue;
            }
            let read = items(value);
            if read.len() > list.longest.len() {
                list.longest = read;
            }
            list.reads.push((id as u32, read));
        }
    }
    let mut graph: DiGraph<(), (), u32> = DiGraph::new();
    for _ in 0..history.len() {
        graph.add_node(());
    }
    let mut edge = |from: u32, to: u32| {
        if from != to {
            graph.add_edge(NodeIndex::new(from as usize), NodeIndex::new(to as usize), ());
        }
    };
    if !lists.values().all(|list| list.edges(&mut edge)) {
        return false;
    }
    real_time(history, &mut edge);
    tarjan_scc(&graph).iter().all(|component| component.len() == 1)
}

fn items(value: &Value) -> &[Value] {
    match value {
        Value::List(items) => items,
        _ => &[],
    }
}

impl List<'_> {
    /// Adds the dependencies; false if the reads contradict each other, or show what nobody appended.
    fn edges(&self, edge: &mut impl FnMut(u32, u32)) -> bool {
        let order: Option<Vec<u32>> = self
            .longest
            .iter()
            .map(|element| self.writers.get(element).copied())
            .collect();
        let Some(order) = order else { return false };
        order.windows(2).for_each(|pair| edge(pair[0], pair[1]));
        let unread: Vec<u32> = self
            .writers
            .iter()
            .filter(|(element, _)| !self.longest.contains(element))
            .map(|(_, &writer)| writer)
            .collect();
        if let Some(&last) = order.last() {
            unread.iter().for_each(|&writer| edge(last, writer));
        }
        for &(reader, read) in &self.reads {
            // What a transaction appended itself before is at the end of what it read.
            let own = read
                .iter()
                .rev()
                .take_while(|element| self.writers.get(element) == Some(&reader));
            let seen = read.len() - own.count();
            if !self.longest.starts_with(&read[..seen]) {
                return false;
            }
            if let Some(&writer) = seen.checked_sub(1).and_then(|last| order.get(last)) {
                edge(writer, reader);
            }
            match order[seen..].iter().find(|&&writer| writer != reader) {
                Some(&writer) => edge(reader, writer),
                None => unread.iter().for_each(|&writer| edge(reader, writer)),
            }
        }
        true
    }
}

fn real_time(history: &History, edge: &mut impl FnMut(u32, u32)) {
    let began = |id: u32| history.operation(id as usize).invoked.position;
    let mut events: Vec<(u32, bool, u32)> = Vec::with_capacity(2 * history.len());
    for (id, operation) in history.operations().enumerate() {
        events.push((operation.invoked.position, true, id as u32));
        events.extend(operation.deadline().map(|ended| (ended, false, id as u32)));
    }
    events.sort_unstable();
    // Those that ended, each with when; but not those that ended before another of them began.
    let mut last: Vec<(u32, u32)> = Vec::new();
    for (position, begins, id) in events {
        if begins {
            last.iter().for_each(|&(_, before)| edge(before, id));
        } else {
            last.retain(|&(ended, _)| ended > began(id));
            last.push((position, id));
        }
    }
}
