//! A node never goes back to an earlier term, on its disk or in what it agrees to (Raft, section 5.1).
//!
//! One batch may store a new term and then send the answers of the old one, so answers are compared only with answers. And the tasks of
//! an asynchronous library may send their grants in any order. A grant whose vote was stored in time is only a late message.

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Kind;
use crate::evidence::{ACK, GRANT, START, TERMS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "rising-terms",
    needs: &[START | TERMS, GRANT, ACK],
    in_paxos: InPaxos::Needs(&[START | TERMS, GRANT]),
    start: || Box::new(check),
};

fn check(&NodeStep { node, event, .. }: &NodeStep<'_>) -> Option<Breach> {
    if let (Kind::Stored, Some(ballot), Some(disk)) = (event.kind, event.accepted, node.present_disk())
        && let Some(higher) = disk.accepted.filter(|&it| it > ballot)
    {
        let what = format!("accepted a log in term {ballot}, after it had accepted one in term {higher}");
        return Some(Breach::new(what, [disk.log_line]));
    }
    let term = event.term?;
    let is_late_grant = || {
        event.kind == Kind::Grant
            && event
                .to
                .clone()
                .is_some_and(|to| node.timely_votes.contains(&(term, to)))
    };
    let (did, (higher, line), had) = match event.kind {
        Kind::Stored => (
            "stored",
            node.present_disk().map(|it| (it.term, it.term_line))?,
            "stored",
        ),
        Kind::Grant => (
            "granted a vote in",
            node.promised,
            "voted or acknowledged entries in",
        ),
        Kind::Ack => (
            "acknowledged entries in",
            node.promised,
            "voted or acknowledged entries in",
        ),
        _ => return None,
    };
    (term < higher && !is_late_grant()).then(|| {
        Breach::new(
            format!("{did} term {term}, after it had already {had} term {higher}"),
            [line],
        )
    })
}
