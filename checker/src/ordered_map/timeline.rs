//! Gives each node a time within its window, and moves a few nodes when one more must come before another.
//!
//! A new edge that goes against the times concerns only the nodes between its ends (Pearce and Kelly, *A dynamic topological sort
//! algorithm for directed acyclic graphs*, 2006). When an edge is taken back, the times stay.

use std::collections::BinaryHeap;

use super::lists::{List, NONE};

pub(super) type Node = u32;

/// A slot, a place within it, and the node. Slot `n` lies between the positions `n` and `n + 1` of the history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Time(u128);

impl Time {
    pub(super) const NEVER: Time = Time(u128::MAX);

    fn new(slot: u32, node: Node) -> Time {
        Time(u128::from(slot) << 96 | 1 << 95 | u128::from(node))
    }

    #[inline]
    pub(super) fn slot(self) -> u32 {
        (self.0 >> 96) as u32
    }

    #[inline]
    pub(super) fn node(self) -> Node {
        self.0 as u32
    }

    /// A time for another node right beside this one.
    fn beside(self, side: usize, node: Node) -> Time {
        let place = self.0 >> 32;
        Time((if side == LATER { place + 1 } else { place - 1 }) << 32 | u128::from(node))
    }

    /// The time as a number that grows towards this side.
    #[inline]
    fn towards(self, side: usize) -> u128 {
        if side == LATER { self.0 } else { !self.0 }
    }
}

const EARLIER: usize = 0;
const LATER: usize = 1;

/// The first and the last slot that a node may have.
pub(super) type Window = [u32; 2];

struct Point {
    time: Time,
    window: Window,
    /// The latest edge to either side.
    edges: [u32; 2],
    /// The edge by which the walk that is under way has come here.
    via: u32,
    /// How much is likely to break if it moves.
    weight: u32,
}

struct Edge<L> {
    ends: [Node; 2],
    next: [u32; 2],
    label: L,
}

#[derive(Default)]
pub(super) struct Timeline<L> {
    points: List<Point>,
    edges: List<Edge<L>>,
    /// The nodes whose times have changed. The caller empties it.
    pub(super) moved: Vec<Node>,
    walked: Vec<Node>,
    pushed: BinaryHeap<u128>,
}

fn is_tighter(bound: u32, other: u32, side: usize) -> bool {
    if side == LATER {
        bound < other
    } else {
        bound > other
    }
}

impl<L: Copy> Timeline<L> {
    pub(super) fn add(&mut self, window: Window, slot: u32, weight: u32) -> Node {
        self.points.add(Point {
            time: Time::new(slot, self.points.end()),
            window,
            edges: [NONE; 2],
            via: NONE,
            weight,
        })
    }

    pub(super) fn nodes(&self) -> usize {
        self.points.0.len()
    }

    #[inline]
    pub(super) fn time(&self, node: Node) -> Time {
        self.points[node].time
    }

    #[inline]
    pub(super) fn window(&self, node: Node) -> Window {
        self.points[node].window
    }

    /// Whether the windows allow it.
    #[inline]
    pub(super) fn may_precede(&self, first: Node, second: Node) -> bool {
        first != second && self.window(first)[EARLIER] <= self.window(second)[LATER]
    }

    pub(super) fn edges(&self) -> usize {
        self.edges.0.len()
    }

    /// Takes back all edges but the first so many.
    pub(super) fn truncate(&mut self, count: usize) {
        for edge in self.edges.0.drain(count..).rev() {
            for side in [EARLIER, LATER] {
                self.points[edge.ends[1 - side]].edges[side] = edge.next[side];
            }
        }
    }

    /// Puts one node before another.
    ///
    /// # Errors
    /// The labels of the edges that forbid it.
    pub(super) fn order(&mut self, ends: [Node; 2], label: L) -> Result<(), Vec<L>> {
        if self.time(ends[EARLIER]) > self.time(ends[LATER]) {
            let room = self.room(ends);
            while let Some(node) = self.walked.pop() {
                self.points[node].via = NONE;
            }
            let (side, bound) = room?;
            let (mover, other) = (ends[side], ends[1 - side]);
            if is_tighter(bound, self.time(other).slot(), side) {
                self.push(Time::new(bound, other), 1 - side);
            }
            if self.time(ends[EARLIER]) > self.time(ends[LATER]) {
                self.push(self.time(other).beside(side, mover), side);
            }
        }
        let id = self.edges.end();
        let next =
            [EARLIER, LATER].map(|side| std::mem::replace(&mut self.points[ends[1 - side]].edges[side], id));
        self.edges.add(Edge { ends, next, label });
        Ok(())
    }

    /// Narrows the windows by an edge. No edge so far may ever be taken back.
    pub(super) fn narrow(&mut self, ends: [Node; 2]) {
        for side in [EARLIER, LATER] {
            let bound = self.window(ends[1 - side])[1 - side];
            self.walked.push(ends[side]);
            while let Some(node) = self.walked.pop() {
                let point = &mut self.points[node];
                if is_tighter(bound, point.window[1 - side], 1 - side) {
                    point.window[1 - side] = bound;
                    let mut edge = point.edges[side];
                    while edge != NONE {
                        self.walked.push(self.edges[edge].ends[side]);
                        edge = self.edges[edge].next[side];
                    }
                }
            }
        }
    }

    /// Which end is easier to move past the other, and up to which slot it can go.
    fn room(&mut self, ends: [Node; 2]) -> Result<(usize, u32), Vec<L>> {
        let (mut tightest, mut weights) = (ends, [0; 2]);
        for side in [EARLIER, LATER] {
            let (goal, mut at) = (self.time(ends[1 - side]), self.walked.len());
            self.walked.push(ends[side]);
            while let Some(&node) = self.walked.get(at) {
                if node == goal.node() {
                    return Err(self.way(node, side).collect());
                }
                if is_tighter(self.window(node)[side], self.window(tightest[side])[side], side) {
                    tightest[side] = node;
                }
                weights[side] += self.points[node].weight;
                let mut edge = self.points[node].edges[side];
                while edge != NONE {
                    let next = &mut self.points[self.edges[edge].ends[side]];
                    if next.via == NONE && next.time.towards(side) <= goal.towards(side) {
                        next.via = edge;
                        self.walked.push(next.time.node());
                    }
                    edge = self.edges[edge].next[side];
                }
                at += 1;
            }
        }
        if !self.may_precede(tightest[EARLIER], tightest[LATER]) {
            let ways = [EARLIER, LATER].map(|side| self.way(tightest[side], side));
            return Err(ways.into_iter().flatten().collect());
        }
        let side = usize::from(weights[LATER] <= weights[EARLIER]);
        Ok((side, self.window(tightest[side])[side]))
    }

    /// The labels of the edges by which the walk has come to a node.
    fn way(&self, mut node: Node, side: usize) -> impl Iterator<Item = L> {
        std::iter::from_fn(move || {
            let edge = self.edges.0.get(self.points[node].via as usize)?;
            node = edge.ends[1 - side];
            Some(edge.label)
        })
    }

    /// Moves a node to a time, along with those that must stay on that side of it. In the order of their old times, each is due once.
    fn push(&mut self, time: Time, side: usize) {
        self.points[time.node()].time = time;
        let mut due = Some(time.node());
        while let Some(node) = due {
            self.moved.push(node);
            self.points[node].via = NONE;
            let (time, mut edge) = (self.time(node), self.points[node].edges[side]);
            while edge != NONE {
                let next = &mut self.points[self.edges[edge].ends[side]];
                if next.time.towards(side) < time.towards(side) {
                    if std::mem::replace(&mut next.via, edge) == NONE {
                        self.pushed.push(next.time.towards(1 - side));
                    }
                    next.time = time.beside(side, next.time.node());
                }
                edge = self.edges[edge].next[side];
            }
            due = self
                .pushed
                .pop()
                .map(|old| Time(Time(old).towards(1 - side)).node());
        }
    }
}
