//! Rules for logs: an offset holds one item for ever, and there are no gaps.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::{Contradiction, HighWaterMark};
use crate::models::append_log::{APPEND, READ};
use crate::specification::items_of;
use crate::subhistory::{CompletedOp, Subhistory};

/// What a completed operation says of an offset.
#[derive(Clone, Copy)]
enum Says<'a> {
    /// This item is there.
    Holds(i64, &'a Value),
    /// The log does not reach so far.
    Ends(i64),
}

pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    let initial = ops.specification.initial();
    let initial = items_of(&initial);
    let is_append = |at: usize| ops.class(at).action == APPEND;
    let mut appends: FxHashMap<&Value, Vec<usize>> = FxHashMap::default();
    let mut appended = vec![0];
    for at in 0..ops.entries.len() {
        if is_append(at) {
            appends.entry(&ops.class(at).argument).or_default().push(at);
        }
        appended.push(appended[at] + usize::from(is_append(at)));
    }
    let done = ops.completed();
    let acknowledged: Vec<(u32, usize)> = done
        .iter()
        .filter(|done| is_append(done.at))
        .map(|done| (done.deadline, done.at))
        .collect();
    let mut shown: FxHashMap<i64, (&Value, usize)> = FxHashMap::default();
    // For each item, the offsets at which it was shown.
    let mut places: FxHashMap<&Value, Vec<usize>> = FxHashMap::default();
    // The highest offset that a completed operation saw filled.
    let mut reached = HighWaterMark::default();
    for op in &done {
        let Some(says) = says(op) else { continue };
        let begun = ops.begun_by(op.deadline);
        let among = |begun: usize| (0..begun).filter(|&at| is_append(at));
        let (offset, item) = match says {
            Says::Holds(offset, item) => (offset, item),
            Says::Ends(offset) => {
                let Ok(length) = usize::try_from(offset) else {
                    continue;
                };
                let ended = acknowledged.partition_point(|&(ended, _)| ended < op.invoked);
                if initial.len() + ended > length {
                    let enough = acknowledged
                        .iter()
                        .take((length + 1).saturating_sub(initial.len()));
                    return Some(Contradiction::new(op.at, enough.map(|&(_, at)| at)));
                }
                match reached.before(op) {
                    Some((highest, other)) if highest >= offset => {
                        return Some(Contradiction::new(op.at, among(begun).chain([other])));
                    }
                    _ => continue,
                }
            }
        };
        let first = usize::try_from(offset).ok().and_then(|at| initial.get(at));
        if let Some(first) = first {
            match first == item && op.class.action == READ {
                true => continue,
                false => return Some(Contradiction::new(op.at, [])),
            }
        }
        // Up to there something has to have been appended at each offset.
        let needed = offset.saturating_sub(initial.len() as i64).saturating_add(1);
        if offset < 0 || needed > appended[begun] as i64 {
            return Some(Contradiction::new(op.at, among(begun)));
        }
        match shown.get(&offset) {
            Some(&(other, by)) if other != item => {
                return Some(Contradiction::new(op.at, among(begun).chain([by])));
            }
            Some(_) => {}
            None => {
                shown.insert(offset, (item, op.at));
                let places = places.entry(item).or_default();
                places.push(op.at);
                let of_it = appends.get(item).map_or(&[][..], Vec::as_slice);
                let of_it_begun = of_it.partition_point(|&at| ops.entries[at].invoked <= op.deadline);
                if of_it_begun == 0 {
                    return Some(Contradiction::new(op.at, []));
                }
                if places.len() > of_it_begun {
                    let others = places.iter().copied();
                    return Some(Contradiction::new(op.at, among(begun).chain(others)));
                }
            }
        }
        reached.push(op, offset);
    }
    None
}

fn says<'a>(done: &CompletedOp<'a>) -> Option<Says<'a>> {
    let class = done.class;
    match (class.action, &class.argument, &class.result) {
        (APPEND, item, Value::Int(offset)) => Some(Says::Holds(*offset, item)),
        (READ, Value::Int(offset), Value::Null) => Some(Says::Ends(*offset)),
        (READ, Value::Int(offset), item) => Some(Says::Holds(*offset, item)),
        _ => None,
    }
}
