//! Rules for versioned registers: a version has one value for ever, and versions only grow.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::{Contradiction, HighWaterMark};
use crate::models::versioned_register::{CAS, READ, READ_VALUE, WRITE};
use crate::specification::OpClass;
use crate::subhistory::{CompletedOp, Subhistory};

/// The value that an operation writes.
fn written(class: &OpClass) -> Option<&Value> {
    match class.action {
        WRITE => Some(&class.argument),
        CAS => class.argument.as_pair().map(|(_, value)| value),
        _ => None,
    }
}

/// The version that was there after an operation, and its value.
fn shown<'a>(done: &CompletedOp<'a>) -> Option<(i64, &'a Value)> {
    let class = done.class;
    match (class.action, class.result.as_pair(), &class.result) {
        (READ, Some((Value::Int(version), value)), _) => Some((*version, value)),
        (_, _, Value::Int(version)) => Some((*version, written(class)?)),
        _ => None,
    }
}

pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    let initial = ops.specification.initial();
    let (Value::Int(start), first) = initial.as_pair()? else {
        return None;
    };
    // What wrote each value, and all that wrote.
    let mut writers: FxHashMap<&Value, Vec<usize>> = FxHashMap::default();
    let mut writes = Vec::new();
    for at in 0..ops.entries.len() {
        if let Some(value) = written(ops.class(at)) {
            writers.entry(value).or_default().push(at);
            writes.push(at);
        }
    }
    let done = ops.completed();
    let begun = |list: &[usize], by: u32| list.partition_point(|&at| ops.entries[at].invoked <= by);
    let ended: Vec<(u32, usize)> = done
        .iter()
        .filter(|done| written(done.class).is_some())
        .map(|done| (done.deadline, done.at))
        .collect();
    let mut values: FxHashMap<i64, (&Value, usize)> = FxHashMap::default();
    values.insert(*start, (first, usize::MAX));
    let mut highest = HighWaterMark::default();
    for op in &done {
        let all = || writes[..begun(&writes, op.deadline)].iter().copied();
        let read = match (op.class.action, shown(op)) {
            (READ_VALUE, _) => Some(&op.class.result),
            (READ, shown) => shown.map(|(_, value)| value),
            _ => None,
        };
        if let Some(read) = read.filter(|&read| read != first) {
            let of_it = writers.get(read).map_or(&[][..], Vec::as_slice);
            if begun(of_it, op.deadline) == 0 {
                return Some(Contradiction::new(op.at, []));
            }
        }
        let Some((version, value)) = shown(op) else {
            continue;
        };
        let made = i128::from(version) - i128::from(*start);
        let acknowledged = ended.partition_point(|&(ended, _)| ended < op.invoked);
        if made > begun(&writes, op.deadline) as i128 || made < acknowledged as i128 {
            return Some(Contradiction::new(op.at, all()));
        }
        match values.get(&version) {
            Some(&(other, by)) if other != value => {
                let by = (by != usize::MAX).then_some(by);
                return Some(Contradiction::new(op.at, all().chain(by)));
            }
            Some(_) => {}
            None => {
                values.insert(version, (value, op.at));
            }
        }
        if let Some((_, by)) = highest.before(op).filter(|&(other, _)| other > version) {
            return Some(Contradiction::new(op.at, all().chain([by])));
        }
        highest.push(op, version);
    }
    None
}
