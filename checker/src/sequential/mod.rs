//! Sequential consistency: is there one order of the operations on all keys that the model accepts, and that
//! keeps each client's own order? Real time does not count.
//!
//! Unlike linearizability this can't be decided key by key: a violation on one key is one of the history, but keys that pass
//! alone may contradict each other.
//!
//! The problem is NP-complete, even for registers with unique values. The caller has already tried
//! linearizability. Rules in linear time then look for a violation on each single key. What remains is split
//! into groups that share no client and no key (`group`). The groups take turns, with growing budgets. In
//! each round, a group gets:
//!
//! 1. a local search, if it consists of registers (`timeline`);
//! 2. a depth-first search that keeps changes in their real-time order, and one that ignores real time
//!    (`search`);
//! 3. the same search on each key that may have no order by itself.
//!
//! After the first round, registers with unique values go to the checker of transactions
//! (`unique_registers`).

mod counterexample;
mod group;
mod grow_only_pruning;
mod search;
mod story;
#[cfg(test)]
mod tests;
mod timeline;
mod unique_registers;
mod verify;

use partita_history::{History, OpId, Value};

use self::group::{Group, Progress};
use self::grow_only_pruning::Growth;
pub(crate) use self::verify::verify;
use crate::input_error::InputError;
use crate::interruption::{INTERVAL, Interruption};
use crate::per_key_specification::KeySpecifications;
use crate::search::Budget;
use crate::specification::{Access, OpClass, Specification};
use crate::subhistory::{self, Classes};
use crate::verdict::Anomaly;

/// The configurations that each search gets in the first round, beside some for each operation. Each round has four times more,
/// so that a hard search does not keep an easy one from deciding.
const FIRST_ROUND: u64 = 2_000;
const PER_OPERATION: u64 = 4;

/// An operation that says something about its object.
#[derive(Clone, Copy, Debug)]
struct Op {
    id: OpId,
    /// An index into [`Objects::keys`], and one into that key's classes.
    key: usize,
    class: u32,
    process: u64,
    invoked: u32,
    /// None if it may never have happened.
    deadline: Option<u32>,
}

struct Key<'a> {
    name: Option<&'a Value>,
    specification: &'a dyn Specification,
    classes: Classes,
    growth: Option<Growth>,
    /// Whether all that its operations do is to need one value, leave one, or both.
    is_register: bool,
}

/// All objects of a history, and their operations in the order of their invocations.
pub(crate) struct Objects<'a> {
    history: &'a History,
    keys: Vec<Key<'a>>,
    ops: Vec<Op>,
}

/// Whether there is an order.
pub(crate) enum Decision {
    Order(Vec<OpId>),
    Violation(Box<Anomaly>),
    /// The budget was spent. These keys, by their index, could not even be decided alone.
    Spent(Vec<usize>),
}

impl<'a> Objects<'a> {
    /// # Errors
    /// When an operation makes no sense to the model.
    pub(crate) fn new(
        history: &'a History,
        by_key: &[(Option<&'a Value>, Vec<OpId>)],
        specifications: &'a KeySpecifications,
        interruption: &Interruption<'_>,
    ) -> Result<Objects<'a>, InputError> {
        let (mut keys, mut ops) = (Vec::new(), Vec::new());
        for (key, (name, operations)) in by_key.iter().enumerate() {
            let specification = specifications.first(key);
            let (entries, classes) =
                subhistory::classify_until(history, operations, specification, interruption)?;
            ops.extend(entries.iter().map(|entry| Op {
                id: entry.id,
                key,
                class: entry.class,
                process: history.operation(entry.id).process,
                invoked: entry.invoked,
                deadline: entry.deadline,
            }));
            let is_register = classes.iter().all(|class| {
                matches!(
                    specification.access(class),
                    Some(Access::Read(_) | Access::Write(_) | Access::Swap { .. })
                )
            });
            keys.push(Key {
                name: *name,
                specification,
                growth: Growth::of(specification, &classes),
                is_register,
                classes,
            });
        }
        ops.sort_unstable_by_key(|op| op.invoked);
        Ok(Objects { history, keys, ops })
    }

    fn class(&self, op: &Op) -> &OpClass {
        self.keys[op.key].classes.get(op.class)
    }

    fn is_observer(&self, op: &Op) -> bool {
        self.keys[op.key].classes.is_observer(op.class)
    }

    /// Decides the whole history. `suspects` are the indices of the keys that may fail alone, in ascending order. The others
    /// are linearizable, in the order `linearized`.
    pub(crate) fn decide(&self, suspects: &[usize], linearized: &[OpId], budget: Budget<'_>) -> Decision {
        let violation = |ops: &[Op], hint: &[OpId]| {
            Decision::Violation(Box::new(story::anomaly(
                self,
                &counterexample::explain(self, ops, hint, budget),
            )))
        };
        let mut by_key = vec![Vec::new(); self.keys.len()];
        self.ops.iter().for_each(|op| by_key[op.key].push(*op));
        for ops in suspects.iter().map(|&key| &by_key[key]) {
            if ops.len() > INTERVAL && (budget.stop)() {
                return Decision::Spent(suspects.to_vec());
            }
            if grow_only_pruning::goes_back(self, ops) {
                return violation(ops, &[]);
            }
            if let Some(few) = unique_registers::refute_key(self, ops, budget) {
                return violation(&few, &[]);
            }
        }
        let parts = group::split(self);
        let (mut groups, mut is_settled) = (Vec::new(), vec![false; self.history.len()]);
        for ops in &parts {
            let is_first_of_suspect =
                |op: &&Op| by_key[op.key][0].id == op.id && suspects.binary_search(&op.key).is_ok();
            let own: Vec<&[Op]> = ops
                .iter()
                .filter(is_first_of_suspect)
                .map(|op| &by_key[op.key][..])
                .collect();
            match own.is_empty() {
                true => ops.iter().for_each(|op| is_settled[op.id] = true),
                false => groups.push(Group::new(self, ops, own)),
            }
        }
        let mut order: Vec<OpId> = linearized.iter().copied().filter(|&id| is_settled[id]).collect();
        let mut factor = 1;
        loop {
            let mut may_grow = false;
            for mut group in std::mem::take(&mut groups) {
                if (budget.stop)() && self.ops.len() > INTERVAL {
                    groups.push(group);
                    continue;
                }
                match group.round(factor, budget) {
                    Progress::Order(own) => order.extend(own),
                    Progress::Violation(ops, hint) => return violation(ops, &hint),
                    Progress::NeedsTime => {
                        may_grow = true;
                        groups.push(group);
                    }
                    Progress::NeedsMemory => groups.push(group),
                }
            }
            if groups.is_empty() {
                return Decision::Order(order);
            }
            if !may_grow || FIRST_ROUND.saturating_mul(factor) >= budget.configurations || (budget.stop)() {
                let open = groups.iter().flat_map(|group| &group.open);
                return Decision::Spent(open.map(|ops| ops[0].key).collect());
            }
            factor = factor.saturating_mul(4);
        }
    }
}
