//! Decides a group of operations that shares no client and no key with any other, in rounds with growing budgets.

use std::collections::BTreeMap;

use partita_history::OpId;
use petgraph::unionfind::UnionFind;
use rustc_hash::FxHashMap;

use super::search::{self, Found, Keeps};
use super::timeline::Timeline;
use super::{FIRST_ROUND, Objects, Op, PER_OPERATION, unique_registers};
use crate::search::Budget;

/// How many moves of the local search take about as long as one configuration of the depth-first search.
const MOVES_A_CONFIGURATION: u64 = 8;

/// The operations of each group, in the order of their invocations.
pub(super) fn split(objects: &Objects<'_>) -> Vec<Vec<Op>> {
    let mut keys = UnionFind::new(objects.keys.len());
    let mut first_key = FxHashMap::default();
    for op in &objects.ops {
        keys.union(*first_key.entry(op.process).or_insert(op.key), op.key);
    }
    let mut groups: BTreeMap<usize, Vec<Op>> = BTreeMap::new();
    for op in &objects.ops {
        groups.entry(keys.find_mut(op.key)).or_default().push(*op);
    }
    groups.into_values().collect()
}

/// What a round found.
pub(super) enum Progress<'a> {
    Order(Vec<OpId>),
    /// The operations that have no order, and some of them that may be enough to show it.
    Violation(&'a [Op], Vec<OpId>),
    NeedsTime,
    NeedsMemory,
}

pub(super) struct Group<'a> {
    objects: &'a Objects<'a>,
    ops: &'a [Op],
    /// The operations of each key that may have no order even by itself.
    pub(super) open: Vec<&'a [Op]>,
    /// The searches that may still decide.
    attempts: Vec<Keeps>,
    timeline: Option<Timeline<'a>>,
}

impl<'a> Group<'a> {
    pub(super) fn new(objects: &'a Objects<'a>, ops: &'a [Op], mut suspects: Vec<&'a [Op]>) -> Group<'a> {
        suspects.retain(|key| key.len() < ops.len());
        Group {
            objects,
            ops,
            open: suspects,
            // Most systems that promise this level order their writes in real time, and only answer reads from the past.
            attempts: vec![Keeps::RealTimeOfWrites, Keeps::ClientOrder],
            timeline: Timeline::new(objects, ops),
        }
    }

    /// Each search gets `factor` times what it got in the first round.
    pub(super) fn round(&mut self, factor: u64, budget: Budget<'_>) -> Progress<'a> {
        let objects = self.objects;
        let share = |ops: &[Op]| {
            let first = FIRST_ROUND + PER_OPERATION * ops.len() as u64;
            first.saturating_mul(factor).min(budget.configurations)
        };
        let search = |ops: &[Op], keeps| {
            let configurations = share(ops);
            search::search(
                objects,
                ops,
                keeps,
                Budget {
                    configurations,
                    ..budget
                },
            )
        };
        let moves = share(self.ops).saturating_mul(MOVES_A_CONFIGURATION);
        if let Some(order) = self
            .timeline
            .as_mut()
            .and_then(|it| it.repair(moves, budget.stop))
        {
            return Progress::Order(order);
        }
        let mut may_grow = false;
        for keeps in self.attempts.clone() {
            match search(self.ops, keeps) {
                Found::Order(order) => return Progress::Order(order),
                Found::Stuck(_) if keeps == Keeps::ClientOrder => {
                    return Progress::Violation(self.ops, Vec::new());
                }
                Found::Stuck(_) | Found::OutOfMemory => self.attempts.retain(|other| *other != keeps),
                Found::Spent => may_grow = true,
            }
        }
        for key in std::mem::take(&mut self.open) {
            if matches!(search(key, Keeps::RealTimeOfWrites), Found::Order(_)) {
                continue;
            }
            match search(key, Keeps::ClientOrder) {
                Found::Order(_) => continue,
                Found::Stuck(_) => return Progress::Violation(key, Vec::new()),
                Found::Spent => may_grow = true,
                Found::OutOfMemory => {}
            }
            self.open.push(key);
        }
        let is_first = factor == 1 && !(budget.stop)();
        match is_first
            .then(|| unique_registers::decide(objects, self.ops, budget))
            .flatten()
        {
            Some(Ok(order)) => Progress::Order(order),
            Some(Err(hint)) => Progress::Violation(self.ops, hint),
            None if may_grow => Progress::NeedsTime,
            None => Progress::NeedsMemory,
        }
    }
}
