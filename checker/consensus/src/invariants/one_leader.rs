//! A term has at most one leader (Raft, section 5.2).

use super::{Breach, InPaxos, Invariant, Step};
use crate::event::Kind;
use crate::evidence::PROPOSE;

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "one-leader",
    needs: &[PROPOSE],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(&Step { cluster, event, .. }: &Step<'_>) -> Option<Breach> {
    let term = event.term_of(Kind::Propose)?;
    let (other, line) = cluster
        .terms
        .get(&term)?
        .leader
        .as_ref()
        .filter(|it| it.0 != event.by)?;
    Some(Breach::new(
        format!(
            "acted as the leader of term {term}, which {} already led",
            cluster.label(other)
        ),
        [*line],
    ))
}
