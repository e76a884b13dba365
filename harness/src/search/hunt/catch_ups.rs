//! Counts how often a node has caught up in a run, and the faults that hit it meanwhile.
//!
//! A catch-up begins when the last fault that kept a node away is healed, if the others have gone on without it. It ends with the first
//! status in which the node knows a leader, and is as far as that leader was at its last status before. A fault that hits the node ends it too.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_history::{FaultEvent, FaultPhase};
use partita_stored_run::node_record::{Event, LEADER, NodeRecord, Sample};

/// The numbers of catch-ups and of faults within them. `takes_away` tells the faults that keep their nodes from the others.
pub(super) fn count(
    faults: &[FaultEvent],
    record: &NodeRecord,
    takes_away: impl Fn(&str) -> bool,
) -> (u64, u64) {
    let statuses = Vec::from_iter(record.entries.iter().filter_map(|it| match &it.event {
        Event::Status(sample) => Some((it.time, it.node.as_str(), sample)),
        _ => None,
    }));
    let injections = Vec::from_iter(faults.iter().filter(|it| it.value.has_hit()));
    let mut absences = Vec::new();
    for fault in injections.iter().filter(|it| takes_away(&it.f)) {
        let is_healing =
            |it: &&FaultEvent| it.value.id == fault.value.id && it.value.phase == FaultPhase::Healed;
        let until = faults
            .iter()
            .find(is_healing)
            .map_or(u64::MAX, |it| it.value.started);
        absences.extend(
            fault
                .value
                .nodes
                .iter()
                .map(|it| (it, fault.value.started..until)),
        );
    }
    let (mut catch_ups, mut struck) = (0, BTreeSet::new());
    for (node, away) in &absences {
        let stays_away = absences
            .iter()
            .any(|it| it.0 == *node && it.1.contains(&away.end));
        let Some(during) = catch_up(&statuses, node, away).filter(|_| !stays_away) else {
            continue;
        };
        catch_ups += 1;
        let hits = (injections.iter().map(|it| &it.value))
            .filter(|it| it.nodes.contains(node) && during.contains(&it.started));
        struck.extend(hits.min_by_key(|it| it.started).map(|it| it.id));
    }
    (catch_ups, struck.len() as u64)
}

fn catch_up(statuses: &[(u64, &str, &Sample)], node: &str, away: &Range<u64>) -> Option<Range<u64>> {
    let position = |it: &Sample| (it.term, it.applied);
    let leaders = statuses.iter().filter(|it| it.2.role == LEADER);
    let furthest = |until: u64| {
        leaders
            .clone()
            .filter(|it| it.0 < until)
            .map(|it| position(it.2))
            .max()
    };
    let goal = furthest(away.end).filter(|&it| away.end < u64::MAX && Some(it) > furthest(away.start))?;
    let mut own = statuses.iter().filter(|it| it.1 == node && it.0 > away.end);
    let level = own.find(|it| it.2.leader.is_some() && position(it.2) >= goal);
    Some(away.end..level.map_or(u64::MAX, |it| it.0))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Statuses are 200 ms apart, from 0 on. The leader n1 goes on while n2 is away from 0.1 s to 0.3 s, and n2 is level at 0.8 s.
    fn counted(leader_goes_to: u64, kills: &[(&str, u64)]) -> (u64, u64) {
        let status = |(node, applied): (u8, u64)| {
            let sample = Sample {
                role: if node == 1 { LEADER } else { "follower" }.into(),
                leader: Some("n1".into()),
                applied,
                ..Sample::default()
            };
            (node, Event::Status(sample))
        };
        let statuses = [(1, 5), (1, leader_goes_to), (2, 5), (1, 20), (2, 9)];
        let record = NodeRecord::of_events(Default::default(), statuses.map(status));
        let cut = [
            ("partition", "injected", "n2", 100),
            ("partition", "healed", "n2", 300),
        ];
        let kills = kills.iter().map(|&(node, ms)| ("kill", "injected", node, ms));
        let event = |(fault, phase, node, ms): (&str, &str, &str, u64)| {
            let value = json!({"id": u64::from(fault == "kill") * ms, "phase": phase, "nodes": [node], "started": ms * 1_000_000});
            FaultEvent {
                index: 0,
                time: ms * 1_000_000,
                f: fault.into(),
                value: serde_json::from_value(value).unwrap(),
            }
        };
        let faults = Vec::from_iter(cut.into_iter().chain(kills).map(event));
        count(&faults, &record, |_| true)
    }

    #[test]
    fn only_a_fault_on_a_node_that_has_returned_and_is_behind_counts() {
        assert_eq!(counted(9, &[("n2", 500), ("n2", 600)]), (1, 1));
        assert_eq!(counted(9, &[("n3", 500), ("n2", 900)]), (1, 0));
        assert_eq!(counted(9, &[("n2", 200), ("n2", 500)]), (0, 0));
        assert_eq!(counted(5, &[("n2", 500)]), (0, 0));
    }
}
