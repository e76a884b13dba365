//! A topological order that is maintained as edges are added and removed (Marchetti-Spaccamela, Nanni and Rohnert, 1996).

use rustc_hash::FxHashMap;

use crate::level_subgraph::{View, components};
use crate::version_index::Dependency;

/// An added edge: its target, and the decision that added it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Added {
    pub(super) to: u32,
    pub(super) choice: u32,
    pub(super) kind: Dependency,
}

/// All vertices, in an order that every edge respects.
pub(super) struct TopologicalOrder<'g> {
    pub(super) view: View<'g>,
    place: Vec<u32>,
    line: Vec<u32>,
    added: FxHashMap<u32, Vec<Added>>,
    parent: Vec<u32>,
    mark: Vec<u32>,
    round: u32,
    pub(super) steps: u64,
}

/// The vertices of a path.
pub(super) type Path = Vec<u32>;

impl<'g> TopologicalOrder<'g> {
    /// The view must have no cycle.
    pub(super) fn new(view: View<'g>) -> TopologicalOrder<'g> {
        let mut line = components(&view, true).backwards;
        line.reverse();
        let mut place = vec![0; view.len() as usize];
        for (at, &vertex) in line.iter().enumerate() {
            place[vertex as usize] = at as u32;
        }
        TopologicalOrder {
            view,
            parent: vec![0; place.len()],
            mark: vec![0; place.len()],
            place,
            line,
            added: FxHashMap::default(),
            round: 0,
            steps: 0,
        }
    }

    pub(super) fn place(&self, vertex: u32) -> u32 {
        self.place[vertex as usize]
    }

    /// What was added between two vertices; none if the edge was there before.
    pub(super) fn added(&self, from: u32, to: u32) -> Option<Added> {
        let added = self.added.get(&from)?;
        let mut cursor = 0;
        while let Some(next) = self.view.successor(from, &mut cursor) {
            if next == to {
                return None;
            }
        }
        added.iter().copied().find(|edge| edge.to == to)
    }

    /// Adds an edge. If it would close a cycle, returns the path from its target back to its source.
    pub(super) fn add(&mut self, from: u32, edge: Added) -> Result<(), Path> {
        let (least, greatest) = (self.place(edge.to), self.place(from));
        if least <= greatest {
            if let Some(path) = self.path(edge.to, from) {
                return Err(path);
            }
            // The vertices reachable from the target move behind the source.
            let mut moved = Vec::new();
            let mut next = least;
            for at in least..=greatest {
                let vertex = self.line[at as usize];
                if self.mark[vertex as usize] == self.round {
                    moved.push(vertex);
                } else {
                    self.put(vertex, next);
                    next += 1;
                }
            }
            for vertex in moved {
                self.put(vertex, next);
                next += 1;
            }
            self.steps += u64::from(greatest - least);
        }
        self.added.entry(from).or_default().push(edge);
        Ok(())
    }

    fn put(&mut self, vertex: u32, place: u32) {
        self.line[place as usize] = vertex;
        self.place[vertex as usize] = place;
    }

    /// Takes back the last edge that was added there.
    pub(super) fn remove(&mut self, from: u32) {
        if let Some(added) = self.added.get_mut(&from) {
            added.pop();
        }
    }

    /// A path from one vertex to a later one. If there is none, all reached vertices before that one are marked.
    pub(super) fn path(&mut self, from: u32, to: u32) -> Option<Path> {
        self.round += 1;
        let last = self.place(to);
        if self.place(from) > last {
            return None;
        }
        let mut open = vec![from];
        self.mark[from as usize] = self.round;
        while let Some(vertex) = open.pop() {
            if vertex == to {
                let mut path = vec![to];
                while path.last() != Some(&from) {
                    path.push(self.parent[path[path.len() - 1] as usize]);
                }
                path.reverse();
                return Some(path);
            }
            let mut cursor = 0;
            let mut reach = |next: u32, line: &mut TopologicalOrder<'_>| {
                line.steps += 1;
                if line.mark[next as usize] != line.round && line.place[next as usize] <= last {
                    line.mark[next as usize] = line.round;
                    line.parent[next as usize] = vertex;
                    open.push(next);
                }
            };
            while let Some(next) = self.view.successor(vertex, &mut cursor) {
                reach(next, self);
            }
            let count = self.added.get(&vertex).map_or(0, Vec::len);
            for at in 0..count {
                let next = self.added[&vertex][at].to;
                reach(next, self);
            }
        }
        None
    }
}
