//! Rules for locks with fencing tokens: tokens grow, and a held lock can't be acquired.

use partita_history::Value;

use super::{Contradiction, HighWaterMark};
use crate::models::lock_common::{ACQUIRE, HELD};
use crate::subhistory::{CompletedOp, Subhistory};

pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    let done = ops.completed();
    let acquired: Vec<&CompletedOp<'_>> = done.iter().filter(|done| done.class.action == ACQUIRE).collect();
    let releases: Vec<usize> = (0..ops.entries.len())
        .filter(|&at| !matches!(ops.class(at).action, ACQUIRE | HELD))
        .collect();
    let released = |begun: usize| releases[..begun].iter().copied();
    // The highest token among the completed ones.
    let mut highest = HighWaterMark::default();
    for (before, op) in acquired.iter().enumerate() {
        // As many as acquired it before have released it by now.
        let begun = releases.partition_point(|&at| ops.entries[at].invoked <= op.deadline);
        if before > begun {
            let others = acquired[..before].iter().map(|done| done.at);
            return Some(Contradiction::new(op.at, others.chain(released(begun))));
        }
        let Value::Int(token) = op.class.result else {
            continue;
        };
        if let Some((_, by)) = highest.before(op).filter(|&(other, _)| other >= token) {
            let others = acquired[..before].iter().map(|done| done.at);
            return Some(Contradiction::new(
                op.at,
                others.chain(released(begun)).chain([by]),
            ));
        }
        highest.push(op, token);
    }
    None
}
