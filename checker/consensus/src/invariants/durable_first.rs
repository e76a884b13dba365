//! A node stores its term, its vote and its entries before it vouches for them (Raft, figure 2).
//!
//! A stored later term excuses it. One batch may pass through several terms, and stores only where it has ended. In Multi-Paxos, an
//! acceptor that knows a slot to be chosen has nothing to write, so an acknowledgement needs only the slot, in any ballot.
//!
//! A candidate that asks before it has stored its term may stand in that term again after a crash, perhaps with a shorter log. That is
//! safe if it tells the old grants from the new, which a library with a connection for each request does.

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::disk::Disk;
use crate::event::{Kind, Position};
use crate::evidence::{ACCEPTED, ACK, GRANT, LOG, START, TERMS, VOTES};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "durable-first",
    needs: &[START | TERMS | VOTES | GRANT | LOG | ACK],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(step: &NodeStep<'_>) -> Option<Breach> {
    let &NodeStep {
        cluster, node, event, ..
    } = step;
    let (term, disk) = (event.term?, node.present_disk()?);
    if event.kind == Kind::Ack && cluster.has_free_slots() {
        let last = event.last?.index;
        let missing = disk.first_missing(event.first.unwrap_or(last), last, |_| true)?;
        return Some(not_stored(missing, term, disk));
    }
    if event.kind == Kind::Ack && !cluster.is_raft() && disk.term >= term {
        return check_sequence(event.last?.index, term, disk);
    }
    let did = match event.kind {
        Kind::Grant => "granted a vote",
        Kind::Ack => "acknowledged entries",
        Kind::Propose => "acted as the leader",
        Kind::Ask if cluster.is_raft() => "asked for votes",
        _ => return None,
    };
    if disk.term != term {
        let what = || format!("{did} in term {term}, but had stored only term {}", disk.term);
        let condition = (event.kind == Kind::Ask).then_some("no grant can reach its next process");
        let breach = || {
            Breach::new(what(), [disk.term_line])
                .needing(TERMS)
                .safe_if(condition)
        };
        return (disk.term < term).then(breach);
    }
    if let Some((_, to)) = &step.effect.vote {
        // The node may have stored the winner in its place since.
        let was_stored =
            cluster.leader(term).is_some() && node.votes.get(&term).is_some_and(|it| it.to == *to);
        let is_stored = was_stored
            || disk
                .vote
                .as_ref()
                .is_some_and(|it| it.0 > term || (it.0, &it.1) == (term, to));
        let what = || {
            format!(
                "granted {} its vote in term {term}, but had not stored it",
                cluster.label(to)
            )
        };
        return (!is_stored).then(|| Breach::new(what(), [disk.term_line]).needing(TERMS | VOTES));
    }
    let last = event.last.filter(|_| event.kind == Kind::Ack)?;
    let leaders_end = cluster.entries.branches.get(&term).map(|it| Position {
        index: it.highest,
        term,
    });
    let entry = last
        .position()
        .or_else(|| cluster.entries.at(leaders_end?, last.index));
    (!disk.holds(entry.map_or(last, Into::into))).then(|| not_stored(last.index, term, disk).needing(TERMS))
}

/// In Sequence Paxos, only a log that is accepted in a later ballot excuses an acknowledgement.
fn check_sequence(last: u64, ballot: u64, disk: &Disk) -> Option<Breach> {
    if let Some(accepted) = disk.accepted.filter(|&it| it < ballot) {
        let what = format!(
            "acknowledged entries in term {ballot}, but had stored its log as accepted only in term {accepted}"
        );
        return Some(Breach::new(what, [disk.log_line]).needing(ACCEPTED));
    }
    let missing = disk.first_missing(0, last, |_| true)?;
    (disk.accepted.unwrap_or(disk.term) == ballot).then(|| not_stored(missing, ballot, disk))
}

fn not_stored(index: u64, term: u64, disk: &Disk) -> Breach {
    let what = format!("acknowledged entry {index} in term {term}, but had not stored it");
    Breach::new(what, [disk.log_line]).needing(LOG)
}
