//! Checks the regular, safe and eventual register. All three can be decided with repeated values.

use std::collections::BTreeMap;

use super::read_origin::Origin;
use super::register_history::{RegisterHistory, RegisterOp, refuted};
use crate::prose::list;
use crate::verdict::severity::Holds;

/// No operation found what had certainly been overwritten before it began, or what nothing can have left yet.
pub(super) fn regular(register: &RegisterHistory<'_>, origins: &[Origin]) -> Holds {
    first_wrong(register, origins, |_| true)
}

/// Checks the condition of [`regular`] only for operations that overlap no other write.
pub(super) fn safe(register: &RegisterHistory<'_>, origins: &[Origin]) -> Holds {
    let mutators = || register.ops.iter().filter(|op| op.step.produces().is_some());
    let mut begins: Vec<u32> = mutators().map(|op| op.invoked).collect();
    let mut ends: Vec<u32> = mutators().map(|op| op.deadline).collect();
    begins.sort_unstable();
    ends.sort_unstable();
    first_wrong(register, origins, |op| {
        let begun = begins.partition_point(|&begin| begin < op.deadline);
        let over = ends.partition_point(|&end| end < op.invoked);
        // A compare-and-set overlaps itself.
        begun - over == usize::from(op.step.produces().is_some())
    })
}

fn first_wrong(
    register: &RegisterHistory<'_>,
    origins: &[Origin],
    counts: impl Fn(&RegisterOp) -> bool,
) -> Holds {
    for (i, (op, origin)) in (0..).zip(register.ops.iter().zip(origins)) {
        let Some(value) = op
            .step
            .requires()
            .filter(|_| *origin != Origin::Possible && counts(op))
        else {
            continue;
        };
        let found = format!("{} found {}", register.who(op), register.name(value));
        return match *origin {
            Origin::Overwritten {
                writer, overwriter, ..
            } => refuted(
                register,
                writer.into_iter().chain([overwriter, i]),
                format!(
                    "{found}, which {} had certainly overwritten",
                    register.who(&register.ops[overwriter as usize])
                ),
            ),
            Origin::Nowhere | Origin::Possible => {
                refuted(register, [i], format!("{found}, which nothing had written yet"))
            }
        };
    }
    Holds::Yes
}

/// The last reads at all nodes after the last write was over agree. A client stands for its node if that is unknown.
pub(super) fn eventual(register: &RegisterHistory<'_>, origins: &[Origin]) -> Holds {
    let mutators = || register.ops.iter().filter(|op| op.step.produces().is_some());
    let quiet = mutators()
        .filter(|op| !op.is_pending())
        .map(|op| op.deadline)
        .max();
    let mut last: BTreeMap<u32, u32> = BTreeMap::new();
    for (i, op) in (0..).zip(&register.ops) {
        let is_read = op.step.requires().is_some() && !op.is_pending();
        if is_read && quiet.is_none_or(|quiet| op.invoked > quiet) {
            last.insert(op.session, i);
        }
    }
    let value = |i: u32| register.ops[i as usize].step.requires();
    // A client that has merely stopped early does not lag.
    let mut of_nodes = BTreeMap::new();
    for (&session, &read) in &last {
        let node = register
            .object
            .history
            .operation(register.ops[read as usize].id)
            .node;
        let latest = of_nodes.entry(node.ok_or(session)).or_insert(read);
        *latest = read.max(*latest);
    }
    let mut reads = of_nodes.into_values();
    let Some(first) = reads.next().filter(|_| last.len() > 1) else {
        return Holds::not_known("fewer than two clients read after the last write had ended");
    };
    let Some(other) = reads.find(|&read| value(read) != value(first)) else {
        return match first_wrong(register, origins, |op| op.id == register.ops[first as usize].id) {
            Holds::No { .. } => Holds::not_known("the last reads agree, but not on the latest value"),
            _ => Holds::Yes,
        };
    };
    if mutators().any(RegisterOp::is_pending) {
        return Holds::not_known(
            "the last reads differ, but a write of unknown outcome may have taken effect between them",
        );
    }
    let describe: Vec<String> = [first, other]
        .into_iter()
        .map(|read| {
            let seen = value(read)
                .map(|value| register.name(value).to_string())
                .unwrap_or_default();
            format!("{} last read {seen}", register.who(&register.ops[read as usize]))
        })
        .collect();
    refuted(
        register,
        [first, other],
        format!("after all writes had ended, {}", list(&describe)),
    )
}
