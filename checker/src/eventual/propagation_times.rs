//! Finds when the elements of sets reached each node, for figures and pictures.

use rustc_hash::FxHashMap;

use super::operation::Op;
use super::set_result::{Arrival, Element, Fate};
use crate::prose::node_or_client;

/// The elements of the sets so far, and the nodes that they name.
#[derive(Default)]
pub(super) struct Arrivals {
    pub(super) elements: Vec<Element>,
    pub(super) nodes: Vec<String>,
    places: FxHashMap<String, usize>,
}

impl Arrivals {
    fn node(&mut self, read: &Op<'_>) -> usize {
        *self
            .places
            .entry(node_or_client(read))
            .or_insert_with_key(|name| {
                self.nodes.push(name.clone());
                self.nodes.len() - 1
            })
    }

    /// Adds the elements of one set. Each read comes with its elements, as places in `elements`.
    pub(super) fn add<'r>(
        &mut self,
        mut elements: Vec<Element>,
        reads: impl Iterator<Item = (Op<'r>, &'r [u32])>,
        finals: impl Iterator<Item = (Op<'r>, &'r [u32])>,
    ) {
        let mut reads: Vec<_> = reads
            .map(|(read, found)| (self.node(&read), read.completed, read.invoked, found))
            .collect();
        reads.sort_by_key(|&(node, end, ..)| (node, end.map(|end| end.position)));
        for of_node in reads.chunk_by(|a, b| a.0 == b.0) {
            let mut missed = None;
            for &(node, end, invoked, found) in of_node {
                for &place in found {
                    let element = &mut elements[place as usize];
                    if element.arrivals.last().is_none_or(|last| last.node != node) {
                        element.arrivals.push(Arrival {
                            node,
                            missed_ns: missed.filter(|&missed| Some(missed) >= element.known_ns),
                            seen_ns: end.unwrap_or(invoked).time,
                        });
                    }
                }
                missed = missed.max(Some(invoked.time));
            }
        }
        let lost: Vec<u32> = (0..)
            .zip(&elements)
            .filter(|(_, it)| it.fate == Fate::Lost)
            .map(|(place, _)| place)
            .collect();
        for (read, found) in finals {
            let node = self.node(&read);
            for &place in lost.iter().filter(|place| found.binary_search(place).is_err()) {
                elements[place as usize].missing_on.push(node);
            }
        }
        self.elements.append(&mut elements);
    }
}
