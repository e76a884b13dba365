//! A term has at most one leader (Raft, section 5.2).

use super::{Breach, Invariant, Step};
use crate::event::Kind;
use crate::evidence::PROPOSE;

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "one-leader",
    needs: &[PROPOSE],
    is_only_raft: false,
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
