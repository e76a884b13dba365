//! What a node has stored or vouched for stays on its disk, also across a restart. Only a later leader may replace entries, and
//! never those that were committed before it (Raft, sections 5.3 and 5.4).

mod raft;
mod sequence_paxos;

use std::collections::BTreeMap;

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::disk::Disk;
use crate::event::{Kind, Name, Position, Protocol};
use crate::evidence::{LOG, PROPOSE, START, TERMS, VOTES};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "promise-kept",
    needs: &[START | TERMS | VOTES | LOG],
    in_paxos: InPaxos::Same,
    start: || {
        let mut memory = Memory::default();
        Box::new(move |step| check(&mut memory, step))
    },
};

#[derive(Default)]
struct Memory {
    /// Whether a node has been seen to clear its vote once the term had a leader.
    clears_votes: bool,
    /// For each node, the line of an acknowledgement whose entries it has safely given up.
    released_acks: BTreeMap<Name, u64>,
}

fn check(memory: &mut Memory, step: &NodeStep<'_>) -> Option<Breach> {
    let (before, now) = (step.node.disk.as_ref()?, step.effect.disk.as_ref()?);
    let is_start = step.event.kind == Kind::Start;
    let lost = if is_start { "restarted without" } else { "removed" };
    let (term, line) = step.node.promised.max((before.term, before.term_line));
    if is_start && now.term < term {
        return Some(Breach::new(
            format!(
                "restarted in term {}, although it had already reached term {term}",
                now.term
            ),
            [line],
        ));
    }
    if is_start && let Some((ballot, higher)) = now.accepted.zip(before.accepted).filter(|it| it.0 < it.1) {
        let what =
            format!("restarted with a log of term {ballot}, although it had accepted one in term {higher}");
        return Some(Breach::new(what, [before.log_line]));
    }
    let lost_vote = step.event.vote.as_ref().and_then(|stored| {
        let vote = step.node.votes.get(&now.term)?;
        let is_lost = stored.0 < now.term || stored.0 == now.term && step.cluster.is_blank(stored);
        (is_lost && (is_start || step.event.term.is_some())).then(|| {
            // A process may die between such a write and its line.
            let is_for_leader = step.cluster.leader(now.term).is_some() && (!is_start || memory.clears_votes);
            memory.clears_votes |= is_for_leader;
            let what = format!(
                "{lost} its vote for {} in term {}",
                step.cluster.label(&vote.to),
                now.term
            );
            let condition = "it has stored the leader instead, which the trace should then give as the vote";
            Breach::new(what, [vote.line]).safe_if(is_for_leader.then_some(condition))
        })
    });
    let may_lose_entry = step.event.changes_log() && lost_vote.as_ref().is_none_or(|it| it.safe_if.is_some());
    let Some(mut breach) = may_lose_entry
        .then(|| lost_entry(&mut memory.released_acks, step, before, now))
        .flatten()
    else {
        return lost_vote;
    };
    breach.what = format!("{lost} {}", breach.what);
    // A `start` may name its snapshot and leave out its log.
    let shows_log = is_start && step.event.entries.is_some();
    Some(breach.needing(if shows_log { 0 } else { LOG }))
}

fn lost_entry(
    released_acks: &mut BTreeMap<Name, u64>,
    step: &NodeStep<'_>,
    before: &Disk,
    now: &Disk,
) -> Option<Breach> {
    let &NodeStep {
        cluster, node, event, ..
    } = step;
    if now.first_missing(0, before.snapshot.index, |_| true).is_some() {
        return Some(Breach::new(
            format!(
                "some of the entries up to {}, which its snapshot had",
                before.snapshot.index
            ),
            [before.log_line],
        ));
    }
    let breach = match (cluster.protocol, before.first_lost(now, cluster.protocol)) {
        (Protocol::SequencePaxos, _) => sequence_paxos::check_loss(step, before, now),
        (_, None) => None,
        (Protocol::MultiPaxos, Some(lost)) => Some(had_stored(lost, before)),
        (Protocol::Raft, Some(lost)) if raft::is_safe_cut(step, before, now, lost) => {
            released_acks.extend(node.acked.map(|it| (event.by.clone(), it.1)));
            None
        }
        (Protocol::Raft, Some(lost)) => raft::check_loss(step, before, lost),
    };
    if breach.is_some() {
        return breach;
    }
    let ((term, acked), line) = node
        .acked
        .filter(|it| released_acks.get(&event.by) != Some(&it.1))?;
    // An entry that it never stored breaks another invariant.
    let had_it = event.kind == Kind::Start || before.holds(acked);
    // A new leader of Sequence Paxos adopts a log before it proposes anything.
    let led_term = cluster.led_term.max(now.accepted.unwrap_or(0));
    (led_term <= term && had_it && !now.holds(acked)).then(|| {
        Breach::new(
            format!("entry {}, which it had acknowledged in term {term}", acked.index),
            [line],
        )
        .needing(PROPOSE)
    })
}

fn had_stored(lost: Position, before: &Disk) -> Breach {
    Breach::new(format!("{lost}, which it had stored"), [before.log_line])
}
