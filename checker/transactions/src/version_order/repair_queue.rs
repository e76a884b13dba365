//! The chains whose edges to their next one may lead backwards, in the order in which they are looked at.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// When a chain is looked at; the least first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RepairPriority {
    /// 0 if the present repair broke it. Otherwise the attempt at repairing it, from 1.
    pub(super) attempt: u32,
    /// How many long moves of the present repair led to it.
    pub(super) generation: u32,
    pub(super) place: u32,
    pub(super) chain: u32,
}

pub(super) struct RepairQueue {
    turns: BinaryHeap<Reverse<RepairPriority>>,
    /// By chain.
    is_listed: Vec<bool>,
}

impl RepairQueue {
    pub(super) fn new(chains: usize) -> RepairQueue {
        RepairQueue {
            turns: BinaryHeap::new(),
            is_listed: vec![false; chains],
        }
    }

    pub(super) fn contains(&self, chain: u32) -> bool {
        self.is_listed[chain as usize]
    }

    pub(super) fn push(&mut self, turn: RepairPriority) {
        self.is_listed[turn.chain as usize] = true;
        self.turns.push(Reverse(turn));
    }

    pub(super) fn first(&self) -> Option<RepairPriority> {
        self.turns.peek().map(|first| first.0)
    }

    pub(super) fn pop(&mut self) {
        if let Some(Reverse(turn)) = self.turns.pop() {
            self.is_listed[turn.chain as usize] = false;
        }
    }
}

/// A repair that is under way.
pub(super) struct Repair {
    pub(super) first: RepairPriority,
    /// How long the trail was before it.
    pub(super) trail: usize,
    pub(super) moves: u64,
    pub(super) generation: u32,
    /// The chains that it has swapped.
    pub(super) swaps: Vec<[u32; 2]>,
}
