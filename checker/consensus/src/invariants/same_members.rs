//! The voters that a node uses, or that a snapshot names, are those of the log at that entry (Raft, sections 6 and 7).
//!
//! A new cluster may be given one entry for each member. A node then uses them all at once, but one by one when it replays its log.

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Kind;
use crate::evidence::{MEMBERS, SNAPSHOT, VOTERS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "same-members",
    needs: &[MEMBERS, SNAPSHOT | VOTERS],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(&NodeStep { cluster, event, .. }: &NodeStep<'_>) -> Option<Breach> {
    let own = event.voters.as_ref().filter(|it| it.are_known())?;
    // A node that joins may begin with any list.
    let at = event
        .last
        .or(event.snapshot.map(Into::into))
        .filter(|it| it.index > 0)?;
    let is_founding = at.term.is_some_and(|term| {
        let entries = &cluster.entries;
        let first = entries
            .branches
            .get(&term)
            .filter(|it| it.lowest == 1 && at.index <= it.highest);
        entries.has_applied_changes && first.is_some() && !cluster.had_election(term)
    });
    if is_founding {
        return None;
    }
    let (known, line) = match cluster.is_raft() {
        true => cluster
            .entries
            .change_at(at.position()?)
            .map(|it| (&it.voters, it.line)),
        false => cluster.slot_voters.get(&at.index).map(|it| (&it.0, it.1)),
    }?;
    (known != own).then(|| {
        let did = if event.kind == Kind::Members {
            "used"
        } else {
            "had a snapshot with"
        };
        let [own, known] = [own, known].map(|it| cluster.listed(it));
        Breach::new(
            format!(
                "{did} the voters {own} at entry {}, although the voters at that entry were {known}",
                at.index
            ),
            [line],
        )
    })
}
