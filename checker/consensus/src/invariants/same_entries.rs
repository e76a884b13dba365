//! All nodes commit and apply the same entry at an index, also by way of snapshots (state machine safety; Raft, section 5.4.3).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::evidence::{APPLY, COMMITTED, ENTRY, POSITION};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "same-entries",
    needs: &[APPLY | POSITION, ENTRY | COMMITTED | POSITION],
    in_paxos: InPaxos::Needs(&[APPLY]),
    start: || Box::new(check),
};

fn check(
    &NodeStep {
        cluster,
        event,
        effect,
        ..
    }: &NodeStep<'_>,
) -> Option<Breach> {
    if let Some(entry) = &event.entry {
        let applied = cluster
            .applied
            .get(&entry.index)
            .map(|it| (&it.content, it.line, "applied"));
        let logged = || {
            cluster
                .entries
                .contents
                .get(&entry.position())
                .filter(|_| cluster.is_raft())
                .map(|it| (&it.0, it.1, "logged"))
        };
        let chosen = || {
            cluster
                .chosen
                .get(&entry.index)
                .map(|it| (&it.content, it.line, "chosen"))
        };
        if let Some((_, line, how)) = applied
            .or_else(logged)
            .or_else(chosen)
            .filter(|it| *it.0 != entry.content)
        {
            return Some(Breach::new(
                format!(
                    "applied an entry at index {} that differs from the one that was {how} there before",
                    entry.index
                ),
                [line],
            ));
        }
    }
    let (own, (known, line)) = (effect.committed?, cluster.committed_by(u64::MAX)?);
    let index = own.index.min(known.index);
    let (own, known) = (cluster.entries.at(own, index)?, cluster.entries.at(known, index)?);
    (own != known).then(|| {
        Breach::new(
            format!(
                "treated {own} as committed, although the committed entry at that index is of term {}",
                known.term
            ),
            [line],
        )
    })
}
