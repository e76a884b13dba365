//! Objects that only grow. Once one is past what an operation has yet to see, no order can follow, and the search turns back.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::{Objects, Op};
use crate::models::set::{REMOVE, REMOVED};
use crate::specification::{OpClass, Specification, items_of};
use crate::subhistory::Classes;

/// How an object grows.
#[derive(Clone, Copy, Debug)]
pub(super) enum Growth {
    Set,
    List,
    Counter,
}

impl Growth {
    /// None if the operations of these classes can bring back an earlier state.
    pub(super) fn of(specification: &dyn Specification, classes: &Classes) -> Option<Growth> {
        let mut all = classes.iter();
        match specification.facts().model {
            "grow-only-set" => Some(Growth::Set),
            "set" => all
                .all(|class| ![REMOVE, REMOVED].contains(&class.action))
                .then_some(Growth::Set),
            "list" => Some(Growth::List),
            "counter" => {
                // Small enough that the count can't wrap around.
                let is_small = |value: &Value| matches!(value, Value::Null | Value::Int(0..0x2000_0000));
                let rises = is_small(&specification.initial()) && all.all(|class| is_small(&class.argument));
                rises.then_some(Growth::Counter)
            }
            _ => None,
        }
    }

    /// The size of the state that an operation of this class reports, if it reports one.
    pub(super) fn size(self, class: &OpClass) -> Option<i64> {
        match (self, &class.result) {
            (Growth::Set | Growth::List, Value::List(items)) => Some(items.len() as i64),
            (Growth::Counter, Value::Int(count)) => Some(*count),
            _ => None,
        }
    }

    /// Whether the state can still grow into the one that this class reports.
    pub(super) fn may_reach(self, state: &Value, class: &OpClass) -> bool {
        let (has, wanted) = (items_of(state), items_of(&class.result));
        match self {
            Growth::Set => {
                // Both are sorted.
                let mut wanted = wanted.iter();
                has.iter().all(|element| wanted.any(|other| other == element))
            }
            Growth::List => wanted.starts_with(has),
            Growth::Counter => {
                !matches!((state, &class.result), (Value::Int(now), Value::Int(then)) if now > then)
            }
        }
    }
}

/// Whether an object that only grows was seen to shrink: a client found less than it had seen or added before, or of two
/// reports neither can have grown into the other. It takes no search.
pub(super) fn goes_back(objects: &Objects<'_>, ops: &[Op]) -> bool {
    // For each key and client, the least that it can find.
    let mut floors: FxHashMap<(usize, u64), Value> = FxHashMap::default();
    // What it has added to a set since. To add each to the floor would copy that every time.
    let mut added: FxHashMap<(usize, u64), Vec<Value>> = FxHashMap::default();
    let mut reports = Vec::new();
    for op in ops.iter().filter(|op| op.deadline.is_some()) {
        let (key, class) = (&objects.keys[op.key], objects.class(op));
        let Some(growth) = key.growth else { continue };
        let floor = floors
            .entry((op.key, op.process))
            .or_insert_with(|| key.specification.initial());
        match (growth.size(class), growth) {
            (Some(_), _) if !growth.may_reach(floor, class) => return true,
            (Some(size), _) => {
                let own = added.remove(&(op.key, op.process)).unwrap_or_default();
                if own
                    .iter()
                    .any(|it| items_of(&class.result).binary_search(it).is_err())
                {
                    return true;
                }
                floor.clone_from(&class.result);
                reports.push((op.key, size, growth, class));
            }
            // Others may append in between.
            (None, Growth::List) => {}
            (None, Growth::Set) => {
                let alone = key.specification.step(&Value::List(Vec::new()), class);
                let own = added.entry((op.key, op.process)).or_default();
                own.extend(alone.iter().flat_map(items_of).cloned());
            }
            (None, Growth::Counter) => {
                *floor = key
                    .specification
                    .step(floor, class)
                    .unwrap_or_else(|| floor.clone())
            }
        }
    }
    reports.sort_by_key(|&(key, size, ..)| (key, size));
    reports
        .windows(2)
        .any(|pair| pair[0].0 == pair[1].0 && !pair[0].2.may_reach(&pair[0].3.result, pair[1].3))
}
