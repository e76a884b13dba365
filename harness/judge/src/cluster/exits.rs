//! Checks that no node exited by itself, or panicked.

use std::ops::RangeInclusive;

use partita_history::{FaultOutcome, History, clock, counted, printable};
use partita_stored_run::evidence::recovery_failure::last_losses;
use partita_stored_run::node_record::{Entry, Event, NodeRecord};
use partita_stored_run::{CheckOutcome, Held};

pub(super) fn check(record: &NodeRecord, history: &History) -> Option<CheckOutcome> {
    if !record.header.sees_exits? {
        let why = "nobody watched whether nodes exited, since Partita can't see their processes";
        return Some(CheckOutcome::Skipped(why.into()));
    }
    let (mut count, mut excused, mut distinct, mut cause, mut hidden) = (0, 0, Vec::new(), None, None);
    let mut panic = None;
    for Entry { time, node, event } in &record.entries {
        match event {
            Event::Exited { how, data_since } => {
                count += 1;
                cause.get_or_insert_with(|| last_fault(history, node, *data_since..=*time));
                // A node that can't start says the same each time.
                let said = format!("{node}: {how}");
                if !distinct.contains(&said) {
                    distinct.push(said);
                }
            }
            Event::Panicked { gist } => {
                panic.get_or_insert(format!("{node} logged a panic: {}", printable(gist)));
            }
            Event::Excused { .. } => excused += 1,
            Event::ChildCrashed { line } => {
                hidden.get_or_insert(format!(
                    "{node} went on, but one of its processes seems to have crashed: `{}`. If a script restarts your server, leave that to Partita",
                    printable(line)
                ));
            }
            _ => {}
        }
    }
    let (said, cause) = (distinct.join("; and "), cause.flatten().unwrap_or_default());
    Some(match count {
        0 if let Some(panic) = panic => CheckOutcome::Invalid(panic),
        0 => Held::new(
            "no node ended by itself",
            "among",
            record.header.nodes.len() as u64,
            "watched node",
        )
        .with_note((excused > 0).then(|| format!("Faults explain {}", counted(excused, "exit"))))
        .unless_in_doubt(hidden),
        1 => CheckOutcome::Invalid(format!("a node ended by itself: {said}{cause}")),
        _ => CheckOutcome::Invalid(format!("nodes ended by themselves, {count} times: {said}{cause}")),
    })
}

/// What was last done to a node in this time. For a crash, that names the crash point.
fn last_fault(history: &History, node: &String, during: RangeInclusive<u64>) -> Option<String> {
    let (fault, healed, were) = history.applied_faults().rev().find_map(|it| {
        let (fault, were) = (it.event, &it.event.value.effect.as_ref()?.nodes_were);
        let is_its = during.contains(&fault.time) && fault.value.nodes.contains(node) && !were.is_empty();
        is_its.then_some((fault, it.healed, were))
    })?;
    // A restart that failed may have been crashed again, and only its record says where.
    let healed = healed.filter(|it| it.value.outcome != Some(FaultOutcome::Confirmed));
    let then = healed.map_or(String::new(), |it| {
        format!(", and then: {}", printable(&it.value.evidence))
    });
    let lost = last_losses(history, std::slice::from_ref(node), *during.end(), Some(fault));
    Some(format!(
        "; before that, {node} was {were} at {}{lost}{then}",
        clock(fault.time, 3)
    ))
}
