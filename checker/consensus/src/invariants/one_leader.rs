//! A term has at most one leader (Raft, section 5.2).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Kind;
use crate::evidence::PROPOSE;

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "one-leader",
    needs: &[PROPOSE],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(&NodeStep { cluster, event, .. }: &NodeStep<'_>) -> Option<Breach> {
    let term = event.term_of(Kind::Propose)?;
    let (other, line) = cluster
        .terms
        .get(&term)?
        .leader
        .as_ref()
        .filter(|it| it.0 != event.by)?;
    Some(Breach::new(
        format!(
            "acted as the leader of term {term}, although {} was already the leader of that term",
            cluster.label(other)
        ),
        [*line],
    ))
}
