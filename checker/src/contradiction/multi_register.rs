//! Rules for several registers: looks for an orphan read on each register separately.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::Contradiction;
use super::orphan_read::{self, Orphan, Touch};
use crate::models::multi_register;
use crate::specification::Access;
use crate::subhistory::Subhistory;

pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    let (_, orphan) = orphan(ops)?;
    Some(Contradiction {
        is_partial: true,
        ..Contradiction::new(orphan.reader, orphan.core())
    })
}

/// The register that was read wrongly, and how.
pub(crate) fn orphan(ops: Subhistory<'_>) -> Option<(&Value, Orphan)> {
    let initial = ops.specification.initial();
    let mut registers: FxHashMap<&Value, Vec<Touch<'_>>> = FxHashMap::default();
    // What was asked of a register, and whether it may have been so from the beginning.
    let mut asked: FxHashMap<(&Value, &Value), bool> = FxHashMap::default();
    for at in 0..ops.entries.len() {
        for (register, found, left) in touched(ops, at) {
            let access = match (found, left) {
                (Some(found), None) => Access::Read(found),
                (Some(from), Some(to)) if from == to => Access::Read(from),
                (Some(from), Some(to)) => Access::Swap { from, to },
                (None, Some(left)) => Access::Write(left),
                (None, None) => continue,
            };
            let initially = found.is_some_and(|found| {
                *asked.entry((register, found)).or_insert_with(|| {
                    let read = multi_register::read_of(register, found);
                    ops.specification.step(&initial, &read).is_some()
                })
            });
            registers.entry(register).or_default().push(Touch {
                entry: at,
                access,
                initially,
            });
        }
    }
    let orphans = registers
        .iter()
        .filter_map(|(register, touches)| Some((*register, orphan_read::among(ops.entries, touches)?)));
    orphans.min_by_key(|(register, orphan)| (ops.entries[orphan.reader].deadline, *register))
}

/// For each register that an operation touched: what it found there before it wrote to it, and what it left.
fn touched<'a>(ops: Subhistory<'a>, at: usize) -> Vec<(&'a Value, Option<&'a Value>, Option<&'a Value>)> {
    let mut touched: Vec<(&Value, Option<&Value>, Option<&Value>)> = Vec::new();
    for part in multi_register::parts_of(ops.class(at)) {
        let place = match touched
            .iter()
            .position(|(register, ..)| *register == part.register)
        {
            Some(place) => place,
            None => {
                touched.push((part.register, None, None));
                touched.len() - 1
            }
        };
        let (_, found, left) = &mut touched[place];
        match part.is_read {
            false => *left = Some(part.value),
            // What it reads after its own write says nothing of others.
            true if left.is_none() && found.is_none() => *found = Some(part.value),
            true => {}
        }
    }
    touched
}
