//! Rules for write-once registers: all clients see the same decision, a client proposed it, and it stays.

use partita_history::Value;

use super::Contradiction;
use crate::models::write_once_register::{PROPOSE, READ};
use crate::subhistory::{CompletedOp, Subhistory};

pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    let initial = ops.specification.initial();
    let initially = |op: &CompletedOp<'_>| ops.specification.step(&initial, op.class).is_some();
    let done = ops.completed();
    let mut decided: Option<(&Value, usize)> = None;
    // The first after which something was decided.
    let mut first: Option<&CompletedOp<'_>> = None;
    for op in &done {
        let value = &op.class.result;
        if op.class.action == READ && value.is_null() {
            match first.filter(|first| first.deadline < op.invoked) {
                _ if !initially(op) => return Some(Contradiction::new(op.at, [])),
                Some(first) => {
                    let proposals = (0..ops.begun_by(op.deadline)).filter(|&at| {
                        first.class.action == READ && ops.class(at).argument == first.class.result
                    });
                    return Some(Contradiction::new(op.at, proposals.chain([first.at])));
                }
                None => continue,
            }
        }
        first = first.or(Some(op));
        if value.is_null() {
            continue;
        }
        let mut proposals = (0..ops.begun_by(op.deadline))
            .filter(|&at| ops.class(at).action == PROPOSE && ops.class(at).argument == *value);
        match decided {
            Some((other, by)) if other != value => {
                let both = (0..ops.begun_by(op.deadline)).filter(|&at| {
                    let class = ops.class(at);
                    class.action == PROPOSE && (class.argument == *value || class.argument == *other)
                });
                return Some(Contradiction::new(op.at, both.chain([by])));
            }
            Some(_) => continue,
            None if !initially(op) && (!initial.is_null() || proposals.next().is_none()) => {
                return Some(Contradiction::new(op.at, []));
            }
            None => decided = Some((value, op.at)),
        }
    }
    None
}
