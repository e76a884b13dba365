//! Notes when faults hit the leader and no other node ever took over. A pass then says nothing about failovers, which is where
//! replicated systems lose data.

use std::collections::BTreeSet;

use partita_checker::Verdict;
use partita_history::Injection;
use partita_stored_run::Run;
use partita_stored_run::crash_between::ends_node;
use partita_stored_run::timeline::{Timeline, is_pause};

use crate::display;
use crate::leadership::{End, Gap, leadership};

/// A note to show beside the verdict, if faults took the leader away and no other node ever led. Returns `None` for a run
/// that has not passed, which has more urgent news.
pub fn no_failover(run: &Run) -> Option<String> {
    failover_note(run, &Timeline::of_run(run))
}

pub(crate) fn failover_note(run: &Run, timeline: &Timeline) -> Option<String> {
    if run.verdict() != Verdict::Valid || run.summary.nodes.len() < 2 {
        return None;
    }
    // Other groups may have failed over.
    if run
        .summary
        .facts
        .contains_key(partita_stored_run::shown_group::SHOWN)
    {
        return None;
    }
    let led = leadership(run, timeline, timeline.samples.last()?.time)?;
    let is_by_fault = |gap: &&Gap| matches!(gap.why, End::Hit(_) | End::CutOff);
    let hits: Vec<&Gap> = led.gaps.iter().filter(is_by_fault).collect();
    let leader = &hits.first()?.last;
    if led.first != *leader || led.changes.iter().any(|change| change.node != *leader) {
        return None;
    }
    // A longer fault helps only if it leaves a majority to elect another.
    let hits = Vec::from_iter(hits.into_iter().filter(|gap| was_majority_left(run, gap)));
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
        ms => display::duration(ms),
    };
    let advice = match run.summary.facts.contains_key(partita_stored_run::LONG_OUTAGE) {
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
fn was_majority_left(run: &Run, gap: &Gap) -> bool {
    let takes_nodes_down =
        |it: &Injection<'_>| ends_node(it.event) || is_pause(it.event) || it.event.f == "stop";
    let faults = Vec::from_iter(run.history.applied_faults().filter(takes_nodes_down));
    let down_at = |time: u64| {
        let in_force = faults.iter().filter(|it| it.possible().contains(&time));
        BTreeSet::from_iter(in_force.flat_map(|it| &it.event.value.nodes))
    };
    // Only a healing brings nodes back.
    let healings = faults.iter().map(|it| it.possible().end);
    let mut later = healings.filter(|it| (gap.from..gap.to).contains(it)).map(down_at);
    let has_majority = |down: &BTreeSet<&String>| 2 * down.len() < run.summary.nodes.len();
    has_majority(&down_at(gap.from)) || later.any(|down| down.contains(&gap.last) && has_majority(&down))
}
