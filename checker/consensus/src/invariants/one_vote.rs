//! A node votes for at most one candidate in a term (Raft, section 5.2).

use super::{Breach, InPaxos, Invariant, Step};
use crate::evidence::{GRANT, VOTES};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "one-vote",
    needs: &[GRANT, VOTES],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(
    &Step {
        cluster, node, event, ..
    }: &Step<'_>,
) -> Option<Breach> {
    let (term, second) = event.cast_vote()?;
    let (first, line) = node.votes.get(&term).filter(|it| it.0 != *second)?;
    let [first, second] = [first, second].map(|it| cluster.label(it));
    Some(Breach::new(
        format!("voted for both {first} and {second} in term {term}"),
        [*line],
    ))
}
