//! A node votes for at most one candidate in a term (Raft, section 5.2).
//!
//! It may replace a stored vote that it has never cast, and it may store the term's leader in place of any.

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Kind;
use crate::evidence::{ASK, GRANT, VOTES};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "one-vote",
    needs: &[GRANT, VOTES],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(
    &NodeStep {
        cluster,
        node,
        event,
        effect,
    }: &NodeStep<'_>,
) -> Option<Breach> {
    let (term, second) = effect.vote.as_ref()?;
    let first = node.votes.get(term).filter(|it| it.to != *second)?;
    // A name that is only on a disk may be a spelling of no vote.
    let would_show = cluster.has(if first.to == event.by { ASK } else { GRANT });
    let counts = first.is_cast || !would_show && !cluster.is_untraced(&first.to);
    let is_vote = event.kind == Kind::Grant || !cluster.is_untraced(second);
    let names = [&first.to, second].map(|it| cluster.label(it));
    let what = || format!("voted for both {} and {} in term {term}", names[0], names[1]);
    (counts && is_vote).then(|| Breach::new(what(), [first.line]))
}
