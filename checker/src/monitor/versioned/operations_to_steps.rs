//! Translates operations of counters, logs and versioned registers into steps on numbered states.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::{Numbered, VersionedStep};
use crate::models::{append_log as log, counter, versioned_register as register};
use crate::monitor::Monitor;
use crate::specification::{OpClass, Specification};
use crate::subhistory::{Classes, intern};

/// Values as numbers.
type Names<'a> = FxHashMap<&'a Value, u32>;

fn monitor(steps: Vec<Result<VersionedStep, &'static str>>, states_max: i64) -> Box<dyn Monitor> {
    Box::new(Numbered { steps, states_max })
}

/// A counter whose increments return the count.
pub(in crate::monitor) fn counting(classes: &Classes, initial: i64) -> Box<dyn Monitor> {
    let state = |count: i64| count.saturating_sub(initial);
    let step = |class: &OpClass| match (class.action, &class.argument, &class.result) {
        (counter::READ, _, Value::Int(count)) => Ok(observe(state(*count), state(*count), None)),
        (counter::ADD, Value::Int(1), count) => Ok(change(count, state, 0)),
        _ => Err(crate::monitor::NOT_BY_ONE),
    };
    monitor(
        classes.iter().map(step).collect(),
        i64::MAX.saturating_sub(initial),
    )
}

/// A log that is read by offset.
pub(crate) fn append_log(classes: &Classes, specification: &dyn Specification) -> Option<Box<dyn Monitor>> {
    let Value::List(initial) = specification.initial() else {
        return None;
    };
    let first = initial.len() as i64;
    let state = |offset: i64| offset.saturating_sub(first).saturating_add(1);
    let mut names = Names::default();
    let steps = classes
        .iter()
        .map(|class| match (class.action, &class.argument, &class.result) {
            (log::APPEND, item, offset) => change(offset, state, intern(&mut names, item)),
            (_, Value::Int(offset), seen) => read_at(*offset, seen, &initial, &mut names),
            _ => VersionedStep::Never,
        })
        .map(Ok)
        .collect();
    Some(monitor(steps, i64::MAX - first))
}

fn read_at<'a>(offset: i64, seen: &'a Value, initial: &[Value], names: &mut Names<'a>) -> VersionedStep {
    let first = initial.len() as i64;
    let there = usize::try_from(offset).ok().and_then(|at| initial.get(at));
    let anywhere = observe(0, i64::MAX, None);
    match (there, seen) {
        (Some(there), seen) if there == seen => anywhere,
        (Some(_), _) => VersionedStep::Never,
        (None, Value::Null) if offset < 0 => anywhere,
        (None, _) if offset < 0 => VersionedStep::Never,
        (None, Value::Null) => observe(0, offset - first, None),
        (None, item) => {
            let from = (offset - first).saturating_add(1);
            observe(from, i64::MAX, Some((from, intern(names, item))))
        }
    }
}

/// A register with versions.
pub(crate) fn versioned_register(
    classes: &Classes,
    specification: &dyn Specification,
) -> Option<Box<dyn Monitor>> {
    let initial = specification.initial();
    let (Value::Int(first), initial) = initial.as_pair()? else {
        return None;
    };
    let mut names = Names::default();
    let state = |version: i64| version.saturating_sub(*first);
    let steps = classes
        .iter()
        .map(|class| match (class.action, &class.argument, &class.result) {
            (register::WRITE, value, made) => Ok(change(made, state, intern(&mut names, value))),
            (register::CAS, argument, made) => Ok(match argument.as_pair() {
                Some((Value::Int(expected), value)) => match (expected.checked_add(1), made) {
                    (Some(next), made) if made.is_null() || *made == Value::Int(next) => {
                        VersionedStep::Change {
                            state: Some(state(next)),
                            value: intern(&mut names, value),
                        }
                    }
                    _ => VersionedStep::Never,
                },
                _ => VersionedStep::Never,
            }),
            (register::READ, _, seen) => Ok(match seen.as_pair() {
                Some((Value::Int(version), value)) if version == first && value != initial => {
                    VersionedStep::Never
                }
                Some((Value::Int(version), value)) => {
                    let at = state(*version);
                    observe(at, at, (at > 0).then(|| (at, intern(&mut names, value))))
                }
                _ => VersionedStep::Never,
            }),
            (register::DIFFERS, Value::Int(version), _) => Ok(VersionedStep::Differ(state(*version))),
            (register::NEVER, _, _) => Ok(VersionedStep::Never),
            _ => Err("the version of what was read is not known"),
        })
        .collect();
    Some(monitor(steps, i64::MAX.saturating_sub(*first)))
}

/// A change that puts `value` there. `result` is its number if it returns one, and `state` makes a state of that.
fn change(result: &Value, state: impl Fn(i64) -> i64, value: u32) -> VersionedStep {
    let state = match result {
        Value::Int(number) => Some(state(*number)),
        _ => None,
    };
    VersionedStep::Change { state, value }
}

fn observe(from: i64, to: i64, saw: Option<(i64, u32)>) -> VersionedStep {
    VersionedStep::Observe { from, to, saw }
}
