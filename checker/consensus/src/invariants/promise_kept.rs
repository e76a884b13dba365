//! What a node has stored or vouched for stays on its disk, also across a restart. Only a later leader may replace entries, and
//! never those that were committed before it (Raft, sections 5.3 and 5.4).

use super::{Breach, InPaxos, Invariant, Step};
use crate::disk::Disk;
use crate::event::Kind;
use crate::evidence::{ACK, GRANT, LOG, PROPOSE, START, TERMS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "promise-kept",
    needs: &[START | LOG, START | TERMS, START | ACK, START | GRANT],
    in_paxos: InPaxos::Needs(&[START | LOG, START | TERMS, START | GRANT]),
    start: || Box::new(check),
};

fn check(step: &Step<'_>) -> Option<Breach> {
    let (before, now) = (step.node.disk.as_ref()?, step.effect.disk.as_ref()?);
    let is_start = step.event.kind == Kind::Start;
    let lost = if is_start { "restarted without" } else { "removed" };
    let (term, line) = step.node.promised.max((before.term, before.term_line));
    if is_start && now.term < term {
        return Some(Breach::new(
            format!(
                "restarted in term {}, although it had stored or agreed to term {term}",
                now.term
            ),
            [line],
        ));
    }
    if let Some((vote_term, candidate)) = &step.event.vote
        && let Some((to, line)) = step.node.votes.get(&now.term)
        && (is_start || step.event.term.is_some())
        && (*vote_term < now.term || *vote_term == now.term && candidate.is_nobody())
    {
        return Some(Breach::new(
            format!(
                "{lost} its vote for {} in term {}",
                step.cluster.label(to),
                now.term
            ),
            [*line],
        ));
    }
    let mut breach = step
        .event
        .changes_log()
        .then(|| lost_entry(step, before, now))??;
    breach.what = format!("{lost} {}", breach.what);
    // A `start` may name its snapshot and leave out its log.
    let shows_log = is_start && step.event.entries.is_some();
    Some(breach.needing(if shows_log { 0 } else { LOG }))
}

fn lost_entry(
    &Step {
        cluster, node, event, ..
    }: &Step<'_>,
    before: &Disk,
    now: &Disk,
) -> Option<Breach> {
    if now.first_missing(0, before.snapshot.index, |_| true).is_some() {
        return Some(Breach::new(
            format!(
                "some of the entries up to {}, which its snapshot had",
                before.snapshot.index
            ),
            [before.log_line],
        ));
    }
    if let Some(lost) = before.first_lost(now, cluster.protocol) {
        let stored = || Breach::new(format!("{lost}, which it had stored"), [before.log_line]);
        if !cluster.is_raft() {
            return Some(stored());
        }
        // It follows no leader from before this term any more.
        let term = before.last().term.max(node.acked.map_or(0, |it| it.0.0));
        if let Some((committed, line)) = cluster.committed_by(term)
            && cluster.entries.at(committed, lost.index) == Some(lost)
        {
            return Some(
                Breach::new(format!("{lost}, which was committed"), [before.log_line, line]).needing(LOG),
            );
        }
        if event.kind == Kind::Start && cluster.led_term <= lost.term {
            return Some(stored().needing(PROPOSE | LOG));
        }
    }
    let ((term, acked), line) = node.acked?;
    // An entry that it never stored breaks another invariant.
    let had_it = event.kind == Kind::Start || before.holds(acked);
    (cluster.led_term <= term && had_it && !now.holds(acked)).then(|| {
        Breach::new(
            format!("entry {}, which it had acknowledged in term {term}", acked.index),
            [line],
        )
        .needing(PROPOSE)
    })
}
