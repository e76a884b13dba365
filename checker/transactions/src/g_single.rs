//! Finds G-single cycles (read skew), which have exactly one anti-dependency.
//!
//! No view of the graph has exactly these cycles, so there is a search from each transaction with an anti-dependency. 64
//! searches run at once, as the bits of a word.

use rustc_hash::FxHashMap;

use crate::budget::{Budget, Spent};
use crate::cycle::Link;
use crate::level_subgraph::{UPDATES, View, components};
use crate::version_index::{Dependency, Txn};

/// The transactions of a strongly connected component, and the dependencies among them.
struct Component {
    txns: Vec<Txn>,
    /// The index of each transaction in `txns`, which is sorted topologically.
    places: FxHashMap<Txn, u32>,
}

/// A cycle with exactly one anti-dependency; it lies within one of the components of the view of snapshot
/// isolation. The other dependencies must be acyclic.
pub(crate) fn single(
    view: &View<'_>,
    split: &[Vec<u32>],
    budget: &mut Budget<'_>,
) -> Result<Option<Vec<Link>>, Spent> {
    let dependencies = View::whole(view.graph, UPDATES);
    let mut ranks = Vec::new();
    for component in split {
        if ranks.is_empty() {
            let order = components(&dependencies, true).backwards;
            ranks = vec![0; dependencies.len() as usize];
            for (rank, &vertex) in order.iter().rev().enumerate() {
                ranks[vertex as usize] = rank as u32;
            }
        }
        let mut txns = view.txns(component);
        txns.sort_unstable_by_key(|&txn| ranks[txn as usize]);
        let places = txns.iter().copied().zip(0..).collect();
        let part = Component { txns, places };
        if let Some(cycle) = part.search(view, budget)? {
            return Ok(Some(cycle));
        }
    }
    Ok(None)
}

impl Component {
    fn search(&self, view: &View<'_>, budget: &mut Budget<'_>) -> Result<Option<Vec<Link>>, Spent> {
        let missed: Vec<(u32, Vec<u32>)> = self
            .txns
            .iter()
            .zip(0..)
            .map(|(&txn, place)| (place, self.missed(view, txn)))
            .filter(|(_, missed)| !missed.is_empty())
            .collect();
        let mut reached = vec![0_u64; self.txns.len()];
        for readers in missed.chunks(64) {
            budget.spend(self.txns.len())?;
            reached.fill(0);
            for (bit, (_, missed)) in readers.iter().enumerate() {
                for &place in missed {
                    reached[place as usize] |= 1 << bit;
                }
            }
            for place in 0..self.txns.len() {
                if reached[place] != 0 {
                    for next in self.depending(view, place as u32) {
                        reached[next as usize] |= reached[place];
                    }
                }
            }
            let hits = readers.iter().enumerate();
            let hits = hits.filter(|&(bit, &(reader, _))| reached[reader as usize] >> bit & 1 == 1);
            let cycles = hits.filter_map(|(_, (reader, missed))| self.cycle(view, *reader, missed));
            if let Some(shortest) = cycles.min_by_key(Vec::len) {
                return Ok(Some(shortest));
            }
        }
        Ok(None)
    }

    /// The transactions that overwrote what this one read.
    fn missed(&self, view: &View<'_>, reader: Txn) -> Vec<u32> {
        let writers = view.graph.overwriters(reader);
        let mut missed: Vec<u32> = writers.filter_map(|txn| self.places.get(&txn).copied()).collect();
        missed.sort_unstable();
        missed.dedup();
        missed
    }

    fn depending(&self, view: &View<'_>, place: u32) -> impl Iterator<Item = u32> {
        let edges = view.graph.edges(self.txns[place as usize]);
        edges
            .filter(|(_, kind)| UPDATES & kind.bit() != 0)
            .filter_map(|(to, _)| self.places.get(&to).copied())
    }

    /// The shortest path back to a reader from the writes that it missed.
    fn cycle(&self, view: &View<'_>, reader: u32, missed: &[u32]) -> Option<Vec<Link>> {
        let mut parent: FxHashMap<u32, Option<u32>> = missed.iter().map(|&place| (place, None)).collect();
        let mut layer = missed.to_vec();
        while !parent.contains_key(&reader) && !layer.is_empty() {
            let mut next = Vec::new();
            for from in layer {
                for to in self.depending(view, from) {
                    parent.entry(to).or_insert_with(|| {
                        next.push(to);
                        Some(from)
                    });
                }
            }
            layer = next;
        }
        let mut links = Vec::new();
        let mut after = reader;
        while let Some(before) = *parent.get(&after)? {
            links.push(self.link(view, before, after));
            after = before;
        }
        let [before, after] = [reader, after].map(|place| self.txns[place as usize]);
        links.push(Link::new(before, after, Some(Dependency::Rw)));
        links.reverse();
        Some(links)
    }

    fn link(&self, view: &View<'_>, before: u32, after: u32) -> Link {
        let [before, after] = [before, after].map(|place| self.txns[place as usize]);
        let edges = view
            .graph
            .edges(before)
            .filter(|&(to, kind)| to == after && !kind.is_anti());
        let dependencies = edges.filter(|(_, kind)| UPDATES & kind.bit() != 0);
        Link::new(before, after, dependencies.map(|(_, kind)| kind).min())
    }
}
