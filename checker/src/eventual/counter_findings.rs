//! The findings of counters: how far each read was off, and the reads that the check found impossible.

use partita_history::{OpId, Value};

use super::split_by_key::Object;
use crate::findings::{Fate, Item, Series};
use crate::input_error::InputError;

pub(super) fn series() -> Series {
    let mut series = Series::new(
        "How far each node's count was off",
        "Each bar stands for the reads at that time, and shows by how much they differed from what had been added.",
    );
    series.loss_label = Some("impossible count".to_owned());
    series
}

pub(super) fn impossible_read(object: &Object<'_, '_>, id: OpId) -> Item {
    let read = object.op(id);
    Item {
        seen: Some(id),
        ..Item::new(object.key, read.output.clone(), Fate::Impossible).at(&read)
    }
}

/// Adds a point for each read of one counter, unless nobody knows where it began.
pub(super) fn add_reads(object: &Object<'_, '_>, series: &mut Series) -> Result<(), InputError> {
    let Some(Value::Int(initial)) = object.initial else {
        return Ok(());
    };
    // What each event adds to the least and the greatest count that an up-to-date node can have.
    let (mut bounds, mut reads) = (vec![(0, [i128::from(initial); 2])], Vec::new());
    for op in object.ops() {
        match object.classify(&op)?.map(|class| (class.argument, class.result)) {
            Some((Value::Int(amount), _)) => {
                let (down, up) = (i128::from(amount.min(0)), i128::from(amount.max(0)));
                bounds.push((op.invoked.position, [down, up]));
                bounds.extend(op.deadline().map(|end| (end, [up, down])));
            }
            Some((_, Value::Int(count))) => reads.push((op.id, i128::from(count))),
            _ => {}
        }
    }
    bounds.sort_by_key(|&(position, _)| position);
    for at in 1..bounds.len() {
        bounds[at].1 = [0, 1].map(|side| bounds[at].1[side] + bounds[at - 1].1[side]);
    }
    let at = |position| bounds[bounds.partition_point(|&(at, _)| at <= position) - 1].1;
    for (id, count) in reads {
        let read = object.op(id);
        let (first, last) = (at(read.invoked.position), at(read.end()));
        let off = (first[0].min(last[0]) - count).max(count - first[1].max(last[1]));
        series.add(&read, read.invoked.time, off.max(0) as f64);
    }
    Ok(())
}
