//! Makes the batches among the steps of a life smaller.

use partita_generator::Op;
use partita_history::Value;

use crate::plan::Step;

/// The writes of a step, if it has a list of them.
pub(super) fn writes(step: &Step) -> Vec<Value> {
    step.call()
        .map_or_else(Vec::new, |op| op.value.member("value").items().to_vec())
}

/// The step with only these writes. `None` if there are none: a store need not take an empty batch.
pub(super) fn with_writes(step: &Step, writes: Vec<Value>) -> Option<Step> {
    let op = step.call().filter(|_| !writes.is_empty())?;
    let Value::Map(members) = &op.value else {
        return None;
    };
    let members = members.entries().iter().cloned();
    let value = Value::map(members.chain([("value".into(), Value::List(writes))]));
    Some(Step::of(&Op { value, ..op }))
}
