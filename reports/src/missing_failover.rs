//! Notes when faults hit the leader and no other node ever took over. A pass then says nothing about failovers, which is where
//! replicated systems lose data.

use partita_checker::Verdict;
use partita_stored_run::Run;
use partita_stored_run::timeline::Timeline;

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
