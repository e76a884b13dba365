//! The same monitor, fed straight from the history. With unique values nearly every operation has a class of its own, and
//! keeping those takes more time than judging. They are only needed if there is something to search or to explain.

use partita_history::{History, OpId, Value};
use rustc_hash::FxHashMap;

use super::{NEVER, Operation, RegisterStep, judge};
use crate::interruption::Interruption;
use crate::monitor::MonitorResult;
use crate::specification::Specification;

/// See [`InOnePass`](crate::monitor::InOnePass).
pub(crate) fn linearization(
    history: &History,
    ids: &[OpId],
    specification: &dyn Specification,
    interruption: &Interruption<'_>,
) -> Option<(usize, Vec<OpId>)> {
    let mut values = Values {
        of_integers: vec![0; 4 * ids.len()],
        of_others: FxHashMap::default(),
        is_written: Vec::with_capacity(ids.len() + 1),
    };
    values.number(&specification.initial());
    let (mut operations, mut kept) = (Vec::with_capacity(ids.len()), Vec::with_capacity(ids.len()));
    let mut repeated = None;
    for &id in ids {
        interruption.before(1).ok()?;
        let operation = history.row(id).operation();
        let Some(class) = specification.classify(&operation).ok()? else {
            continue;
        };
        let deadline = operation.deadline();
        if deadline.is_none() && specification.is_observer(&class) {
            continue;
        }
        let step = RegisterStep::of(specification.access(&class)?, |value| values.number(value));
        // With several repeated values, give up before much is wasted.
        if let Some(value) = step.produces()
            && std::mem::replace(&mut values.is_written[value as usize], true)
            && *repeated.get_or_insert(value) != value
        {
            return None;
        }
        kept.push(id as u32);
        operations.push(Operation {
            step,
            began: operation.invoked.position + 1,
            ended: deadline.map_or(NEVER, |deadline| deadline + 1),
        });
    }
    match judge(&operations, values.is_written.len() as u32) {
        MonitorResult::Pass(order) => Some((
            kept.len(),
            order.iter().map(|&at| kept[at as usize] as OpId).collect(),
        )),
        MonitorResult::Fail(_) | MonitorResult::NotApplicable(_) => None,
    }
}

/// Numbers values in the order in which they first occur. The tables hold each number plus one.
struct Values {
    /// Small integers index this table directly. Tests count their values up, so it is read in order, which is faster than hashing.
    of_integers: Vec<u32>,
    of_others: FxHashMap<Value, u32>,
    /// By number.
    is_written: Vec<bool>,
}

impl Values {
    #[inline]
    fn number(&mut self, value: &Value) -> u32 {
        let index = match value {
            Value::Int(int) => usize::try_from(*int).ok(),
            _ => None,
        };
        let known = match index.and_then(|index| self.of_integers.get_mut(index)) {
            Some(known) => known,
            None => self.of_others.entry(value.clone()).or_default(),
        };
        if *known == 0 {
            self.is_written.push(false);
            *known = self.is_written.len() as u32;
        }
        *known - 1
    }
}
