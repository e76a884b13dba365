//! A leader's request carries no entry of a later term. A node that has such an entry leads no more, and a follower that takes the
//! request counts as agreeing to the wrong term (Raft, section 5.1).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::{Entry, Kind};
use crate::evidence::{ENTRY, PROPOSE};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "no-later-term",
    needs: &[PROPOSE | ENTRY],
    in_paxos: InPaxos::Void,
    start: || Box::new(check),
};

fn check(&NodeStep { event, .. }: &NodeStep<'_>) -> Option<Breach> {
    let term = event.term_of(Kind::Propose)?;
    let carried = event.entries().iter().map(Entry::position);
    let later = carried
        .chain(event.snapshot)
        .chain(event.prev)
        .find(|it| it.term > term)?;
    Some(Breach::new(
        format!("sent a request as the leader of term {term} that refers to {later}, which is a later term"),
        [],
    ))
}
