//! Notes when faults hit the leader and no other node ever took over. A pass then says nothing about failovers, which is where
//! replicated systems lose data.

use std::collections::BTreeSet;

use partita_checker::Verdict;
use partita_history::{History, Injection, clock};
use partita_stored_run::Summary;
use partita_stored_run::crash_between::ends_node;
use partita_stored_run::leadership::{End, Gap, leadership};
use partita_stored_run::node_record::{Event, NodeRecord};
use partita_stored_run::timeline::{Timeline, is_pause};

/// A note to show beside the verdict, if faults took the leader away and no other node ever led. Returns `None` for a run
/// that has not passed, which has more urgent news.
pub(crate) fn note(summary: &Summary, history: &History, record: &NodeRecord) -> Option<String> {
    if summary.verdict != Verdict::Valid || summary.nodes.len() < 2 || history.faults.is_empty() {
        return None;
    }
    // Of many Raft groups, some may have failed over.
    if (record.entries.iter()).any(|it| matches!(it.event, Event::InGroup { .. })) {
        return None;
    }
    let timeline = Timeline::of(record);
    let led = leadership(summary, history, &timeline, timeline.samples.last()?.time)?;
    let is_by_fault = |gap: &&Gap| matches!(gap.why, End::Hit(_) | End::CutOff);
    let hits: Vec<&Gap> = led.gaps.iter().filter(is_by_fault).collect();
    let leader = &hits.first()?.last;
    if led.first != *leader || led.changes.iter().any(|change| change.node != *leader) {
        return None;
    }
    // A longer fault helps only if it leaves a majority to elect another.
    let hits = Vec::from_iter(
        hits.into_iter()
            .filter(|gap| was_majority_left(history, summary.nodes.len(), gap)),
    );
    if hits.is_empty() {
        return Some(format!(
            "No failover was tested: whenever the leader, {leader}, was hit, too few nodes were left to take over."
        ));
    }
    let longest_ns = hits.iter().map(|gap| gap.to - gap.from).max()?;
    let (often, up_to) = match hits.len() {
        1 => ("once".to_owned(), ""),
        times => (format!("{times} times"), "up to "),
    };
    let length = match longest_ns / 1_000_000 {
        ms @ ..1_000 => format!("{ms} ms"),
        _ => clock(longest_ns, 1),
    };
    let advice = match summary.facts.long_outage.is_some() {
        true => "",
        false => {
            " Make faults last longer than the system needs to replace it, with a longer --nemesis-interval."
        }
    };
    Some(format!(
        "The leader, {leader}, was hit {often} and never changed, although it was away for {up_to}{length}: no failover was \
         tested.{advice}"
    ))
}

/// Whether, at some time while faults kept the leader away, a majority of the nodes was not down.
fn was_majority_left(history: &History, nodes: usize, gap: &Gap) -> bool {
    let takes_nodes_down =
        |it: &Injection<'_>| ends_node(it.event) || is_pause(it.event) || it.event.f == "stop";
    let faults = Vec::from_iter(history.applied_faults().filter(takes_nodes_down));
    let down_at = |time: u64| {
        let in_force = faults.iter().filter(|it| it.possible().contains(&time));
        BTreeSet::from_iter(in_force.flat_map(|it| &it.event.value.nodes))
    };
    // Only a healing brings nodes back.
    let healings = faults.iter().map(|it| it.possible().end);
    let mut later = healings.filter(|it| (gap.from..gap.to).contains(it)).map(down_at);
    let has_majority = |down: &BTreeSet<&String>| 2 * down.len() < nodes;
    has_majority(&down_at(gap.from)) || later.any(|down| down.contains(&gap.last) && has_majority(&down))
}

#[cfg(test)]
mod tests {
    use partita_history::jsonl;
    use partita_stored_run::Metric;

    use super::*;
    use crate::tests::node_names;

    const MS: u64 = 1_000_000;

    /// Of a run in which the `victims` are paused from 1 s to 3.5 s. n1 leads at first, and `later` from 3 s on.
    fn noted(verdict: Verdict, victims: &[&str], later: &str) -> Option<String> {
        let events = [("injected", 1_000), ("healed", 3_500)].map(|(phase, ms)| {
            let value = serde_json::json!({"id": 0, "phase": phase, "outcome": "took", "what": "", "started": ms * MS, "nodes": victims});
            serde_json::json!({"time": ms * MS, "process": "nemesis", "type": "fault", "f": "pause", "value": value}).to_string()
        });
        let history = jsonl::read(events.join("\n").as_bytes(), false).unwrap();
        let (nodes, mut metrics) = (node_names(3), Vec::new());
        for ms in (50..6_000).step_by(200) {
            let leader = if ms < 3_000 { "n1" } else { later };
            metrics.extend(nodes.iter().map(|node| Metric {
                time: ms * MS,
                node: node.clone(),
                up: true,
                role: Some(if node == leader { "leader" } else { "follower" }.into()),
                term: Some(if leader == "n1" { 1 } else { 2 }),
                ..Metric::default()
            }));
        }
        let summary = Summary {
            verdict,
            nodes,
            ..Summary::default()
        };
        note(&summary, &history, &NodeRecord::of_metrics(metrics))
    }

    #[test]
    fn a_pass_whose_leader_was_hit_and_never_changed_says_so() {
        use Verdict::{Invalid, Valid};
        let note = noted(Valid, &["n1"], "n1").unwrap();
        let told = "The leader, n1, was hit once and never changed, although it was away for 2.5 s";
        assert!(
            note.starts_with(told) && note.contains("--nemesis-interval"),
            "{note}"
        );
        assert_eq!(
            noted(Valid, &["n1", "n2", "n3"], "n1").unwrap(),
            "No failover was tested: whenever the leader, n1, was hit, too few nodes were left to take over."
        );
        assert_eq!(noted(Valid, &["n2"], "n1"), None, "only a follower was hit");
        assert_eq!(noted(Valid, &["n1"], "n2"), None);
        assert_eq!(noted(Invalid, &["n1"], "n1"), None);
    }
}
