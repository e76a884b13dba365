//! When a node of Sequence Paxos may give up entries: for the log of a later leader, which has all that was chosen before its ballot.

use crate::disk::Disk;
use crate::event::{Name, Protocol};
use crate::evidence::{GRANT, PROPOSE};
use crate::invariants::{Breach, NodeStep};

pub(super) fn check_loss(step: &NodeStep<'_>, before: &Disk, now: &Disk) -> Option<Breach> {
    let &NodeStep { cluster, event, .. } = step;
    // An entry that is written again in another ballot is not lost.
    let replaced = (event.entries().iter())
        .find(|new| {
            cluster
                .content_on(before, new.index)
                .is_some_and(|old| *old != new.content)
        })
        .and_then(|it| before.at(it.index));
    let removed = before.first_lost(now, Protocol::SequencePaxos);
    let lost = replaced.into_iter().chain(removed).min()?;
    // The log may be cut before the new ballot is stored as accepted.
    let ballot = match now.ballot() > before.ballot() {
        true => now.ballot(),
        false => now.term,
    };
    let choice = cluster.chosen_before(ballot, lost.index);
    if let Some(choice) = choice.filter(|it| cluster.content_on(before, lost.index) == Some(&it.content)) {
        let what = format!("entry {}, which was chosen in term {}", lost.index, choice.ballot);
        return Some(Breach::new(what, [before.log_line, choice.line]));
    }
    let has_later_leader =
        ballot > before.ballot() && (before.ballot() < cluster.led_term || has_won(step, ballot, lost.index));
    // A leader cuts no log at its front or in its middle.
    let leaves_gap = removed.is_some_and(|it| it.index < now.last().index);
    match (leaves_gap, has_later_leader) {
        (true, _) => Some(super::had_stored(lost, before)),
        (false, false) => Some(super::had_stored(lost, before).needing(PROPOSE | GRANT)),
        (false, true) => None,
    }
}

/// A new leader adopts a log before it sends anything, so only its promises show that it leads.
fn has_won(&NodeStep { cluster, event, .. }: &NodeStep<'_>, ballot: u64, slot: u64) -> bool {
    let Some(term) = cluster
        .terms
        .get(&ballot)
        .filter(|it| it.stood.contains(&event.by))
    else {
        return false;
    };
    let agrees = |name: &Name| {
        *name == event.by || cluster.is_untraced(name) || term.votes.iter().any(|it| it.0 == *name)
    };
    cluster
        .voters_of_slot(slot)
        .is_none_or(|it| it.0.have_quorum(agrees))
}
