//! Asks the oracle about the transactions that an anomaly names, without the others.

use partita_history::{Call, History, OpId, Outcome, Value};
use partita_transactions::{Level, Objects};

use super::oracle::Oracle;

/// The most transactions whose orders are tried: if some of them are optional, and if none is.
const WITH_OPTIONAL_MAX: usize = 6;
const TRIED_MAX: usize = 9;

/// What becomes of the transactions that are not named.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum LeftOut {
    /// They may or may not have happened, and nobody knows what they read.
    Unknown,
    /// They are gone, and so is what was read from them.
    Gone,
}

/// One of these levels that the named transactions keep to. None also if they are too many to try.
pub(crate) fn kept_level(
    history: &History,
    objects: Objects,
    named: &[OpId],
    left_out: LeftOut,
    levels: &[Level],
) -> Option<Level> {
    let is_gone = |id: &OpId| left_out == LeftOut::Gone && !named.contains(id);
    let gone_steps = (0..history.len())
        .filter(is_gone)
        .flat_map(|id| history.operation(id).input.items());
    let gone = Vec::from_iter(gone_steps.map(Value::items).filter(|step| step[0] != "r".into()));
    let without_gone = |step: &Value| {
        let [f, key, found] = step.items() else {
            panic!("no step")
        };
        let stays = |value: &&Value| !gone.iter().any(|step| (&step[1], &step[2]) == (key, *value));
        let found = match found {
            Value::List(elements) => Value::List(elements.iter().filter(stays).cloned().collect()),
            value => Some(value).filter(stays)?.clone(),
        };
        Some(Value::List(vec![f.clone(), key.clone(), found]))
    };
    let calls = (0..history.len()).filter(|id| !is_gone(id)).map(|id| {
        let it = history.operation(id);
        let [began, ended] = [it.invoked, it.completed.expect("it ended")].map(|at| u64::from(at.position));
        let call = |steps: Value| Call::new(it.process, began..ended, "txn", steps);
        match it.outcome {
            Outcome::Fail => call(it.input.clone()).failed(),
            Outcome::Ok if named.contains(&id) => {
                let steps = Value::List(it.output.items().iter().filter_map(without_gone).collect());
                call(steps.clone()).returned(steps)
            }
            // A client that goes on after an unknown outcome would begin a new session.
            Outcome::Ok => Call::new(1_000 + id as u64, began..ended, "txn", it.input.clone()).unknown(),
            Outcome::Info => call(it.input.clone()).unknown(),
        }
    });
    let part = History::from_calls(Vec::from_iter(calls)).expect("times don't run backwards");
    let most = if left_out == LeftOut::Gone {
        TRIED_MAX
    } else {
        WITH_OPTIONAL_MAX
    };
    let oracle = (part.len() <= most).then(|| Oracle::new(&part, objects))?;
    levels
        .iter()
        .copied()
        .find(|&level| oracle.holds(level, &mut Vec::new()))
}
