//! The commit index of a process never falls (Raft, figure 2).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Kind;
use crate::evidence::{COMMIT, START};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "rising-commits",
    needs: &[START | COMMIT],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(
    &NodeStep {
        node, event, effect, ..
    }: &NodeStep<'_>,
) -> Option<Breach> {
    let ((from, line), to) = (node.commit, effect.commit);
    (event.kind == Kind::Commit && to < from)
        .then(|| Breach::new(format!("lowered its commit index from {from} to {to}"), [line]).needing(START))
}
