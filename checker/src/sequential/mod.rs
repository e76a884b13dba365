//! Sequential consistency (docs/algorithms.md, Sequential consistency): is there one order of the operations on all keys that
//! the model accepts, and that keeps each client's own order? Real time does not count.
//!
//! Unlike linearizability this can't be decided key by key: a violation on one key is one of the history, but keys that pass
//! alone may contradict each other.

mod counterexample;
mod grow_only_pruning;
mod search;
#[cfg(test)]
mod tests;
mod unique_registers;
mod verify;

use partita_history::{History, OpId, Value};

use self::grow_only_pruning::Growth;
use self::search::{Found, Keeps};
pub(crate) use self::verify::verify;
use crate::input_error::InputError;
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
    ) -> Result<Objects<'a>, InputError> {
        let (mut keys, mut ops) = (Vec::new(), Vec::new());
        for (key, (name, operations)) in by_key.iter().enumerate() {
            let specification = specifications.first(key);
            let (entries, classes) = subhistory::classify(history, operations, specification)?;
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

    /// Decides the whole history. `suspects` are the indices of the keys that may fail alone: those not known to be linearizable.
    pub(crate) fn decide(&self, suspects: &[usize], budget: Budget<'_>) -> Decision {
        let violation = |ops: &[Op], hint: &[OpId]| {
            Decision::Violation(Box::new(counterexample::explain(self, ops, hint, budget)))
        };
        let mut by_key = vec![Vec::new(); self.keys.len()];
        self.ops.iter().for_each(|op| by_key[op.key].push(*op));
        for ops in suspects.iter().map(|&key| &by_key[key]) {
            if grow_only_pruning::goes_back(self, ops) {
                return violation(ops, &[]);
            }
            if let Some(few) = unique_registers::refute_key(self, ops, budget) {
                return violation(&few, &[]);
            }
        }
        let mut open = if self.keys.len() > 1 {
            suspects.to_vec()
        } else {
            Vec::new()
        };
        // Most systems that promise this level order their writes in real time, and only answer reads from the past.
        let mut attempts = vec![Keeps::RealTimeOfWrites, Keeps::ClientOrder];
        let mut round = FIRST_ROUND;
        loop {
            let search = |ops: &[Op], keeps| {
                let configurations = round
                    .saturating_add(PER_OPERATION * ops.len() as u64)
                    .min(budget.configurations);
                search::search(
                    self,
                    ops,
                    keeps,
                    Budget {
                        configurations,
                        ..budget
                    },
                )
            };
            let mut may_grow = false;
            for keeps in attempts.clone() {
                match search(&self.ops, keeps) {
                    Found::Order(order) => return Decision::Order(order),
                    Found::Stuck(_) if keeps == Keeps::ClientOrder => return violation(&self.ops, &[]),
                    Found::Stuck(_) | Found::OutOfMemory => attempts.retain(|other| *other != keeps),
                    Found::Spent => may_grow = true,
                }
            }
            for key in std::mem::take(&mut open) {
                if matches!(search(&by_key[key], Keeps::RealTimeOfWrites), Found::Order(_)) {
                    continue;
                }
                match search(&by_key[key], Keeps::ClientOrder) {
                    Found::Order(_) => continue,
                    Found::Stuck(_) => return violation(&by_key[key], &[]),
                    Found::Spent => may_grow = true,
                    Found::OutOfMemory => {}
                }
                open.push(key);
            }
            if round == FIRST_ROUND {
                match unique_registers::decide(self, &self.ops, budget) {
                    Some(Ok(order)) => return Decision::Order(order),
                    Some(Err(hint)) => return violation(&self.ops, &hint),
                    None => {}
                }
            }
            if !may_grow || round >= budget.configurations || (budget.stop)() {
                return Decision::Spent(open);
            }
            round = round.saturating_mul(4);
        }
    }
}
