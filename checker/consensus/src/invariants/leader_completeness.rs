//! A leader has every entry that was committed in an earlier term (Raft, section 5.4). In Paxos it may fetch them later, but
//! proposes no other value for their slots (Paxos Made Simple, P2b). In Sequence Paxos, every log that is accepted in its ballot has them.

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::{Kind, Protocol};
use crate::evidence::{ACCEPTED, APPLY, ASK, COMMITTED, ENTRY, LOG, PROPOSE, START, VOTERS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "leader-completeness",
    needs: &[ASK | PROPOSE | COMMITTED],
    in_paxos: InPaxos::NeedsEach {
        multi: &[PROPOSE | ENTRY | APPLY],
        sequence: &[START | VOTERS | LOG | ACCEPTED],
    },
    start: || Box::new(check),
};

fn check(step: &NodeStep<'_>) -> Option<Breach> {
    let &NodeStep { cluster, event, .. } = step;
    if cluster.protocol == Protocol::SequencePaxos && event.kind != Kind::Propose {
        return check_accepted_log(step);
    }
    if !cluster.is_raft() {
        let term = event.term_of(Kind::Propose)?;
        return event.entries().iter().find_map(|entry| {
            let chosen = cluster
                .applied
                .get(&entry.index)
                .filter(|it| it.by_term < term && it.content != entry.content)?;
            Some(Breach::new(
                format!(
                    "proposed an entry for index {} in term {term} that differs from the one that was committed there",
                    entry.index
                ),
                [chosen.line],
            ))
        });
    }
    let (number, term) = step.won_term()?;
    let (&(asked, asked_in), before) = (term.candidates.get(&event.by)?, number.checked_sub(1)?);
    let last = step.winning_log(number, asked);
    let other = cluster.committed_by(before).filter(|(committed, _)| {
        last.index < committed.index
            || cluster
                .entries
                .at(last, committed.index)
                .is_some_and(|it| it != *committed)
    });
    let beyond = cluster.commit_by(before).filter(|it| last.index < it.0);
    let (entry, line) =
        (other.map(|it| (it.0.to_string(), it.1))).or(beyond.map(|it| (format!("entry {}", it.0), it.1)))?;
    let what = format!("became the leader of term {number} without {entry}, which was committed");
    Some(Breach::new(what, [asked_in, line]))
}

/// Checks a log when it gets a new ballot. What is appended later comes after all that earlier ballots have chosen.
fn check_accepted_log(
    &NodeStep {
        cluster,
        node,
        effect,
        ..
    }: &NodeStep<'_>,
) -> Option<Breach> {
    let (before, now) = (node.disk.as_ref()?, effect.disk.as_ref()?);
    let ballot = now.accepted.filter(|_| now.accepted > before.accepted)?;
    // A snapshot holds only what is chosen.
    let choices = cluster.chosen.range(now.snapshot.index.checked_add(1)?..);
    let (slot, choice) = choices
        .take_while(|it| it.1.ballot < ballot)
        .find(|&(&slot, choice)| {
            slot > now.last().index
                || cluster
                    .content_on(now, slot)
                    .is_some_and(|it| *it != choice.content)
        })?;
    let what = format!(
        "accepted a log in term {ballot} without entry {slot}, which was chosen in term {}",
        choice.ballot
    );
    Some(Breach::new(what, [choice.line]).needing(LOG))
}
