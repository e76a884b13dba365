//! A node never goes back to an earlier term, on its disk or in what it agrees to (Raft, section 5.1).
//!
//! One batch may store a new term and then send the answers of the old one, so answers are compared only with answers.

use super::{Breach, InPaxos, Invariant, Step};
use crate::event::Kind;
use crate::evidence::{ACK, GRANT, START, TERMS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "rising-terms",
    needs: &[START | TERMS, GRANT, ACK],
    in_paxos: InPaxos::Needs(&[START | TERMS, GRANT]),
    start: || Box::new(check),
};

fn check(&Step { node, event, .. }: &Step<'_>) -> Option<Breach> {
    let term = event.term?;
    let (did, (higher, line), had) = match event.kind {
        Kind::Stored => (
            "stored",
            node.present_disk().map(|it| (it.term, it.term_line))?,
            "stored",
        ),
        Kind::Grant => ("granted a vote in", node.promised, "agreed to"),
        Kind::Ack => ("acknowledged entries in", node.promised, "agreed to"),
        _ => return None,
    };
    (term < higher).then(|| {
        Breach::new(
            format!("{did} term {term}, after it had {had} term {higher}"),
            [line],
        )
    })
}
