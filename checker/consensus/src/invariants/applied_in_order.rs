//! A state gets each command once, in the order of the log (Raft, section 5.3).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Content;
use crate::evidence::AFTER;

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "applied-in-order",
    needs: &[AFTER],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(&NodeStep { cluster, event, .. }: &NodeStep<'_>) -> Option<Breach> {
    let (after, at) = (event.after?, event.entry.as_ref()?.position());
    if after >= at.index {
        return Some(Breach::new(
            format!(
                "applied entry {} to a state that already had the entries up to {after}",
                at.index
            ),
            [],
        ));
    } else if after + 1 == at.index {
        return None;
    }
    let elsewhere = cluster
        .applied
        .range(after + 1..at.index)
        .find(|it| matches!(it.1.content, Content::Command(_)));
    let in_log = || {
        cluster.entries.command_after(
            after,
            cluster
                .entries
                .at(at, at.index - 1)
                .filter(|_| cluster.is_raft())?,
        )
    };
    let skipped = elsewhere.map(|it| *it.0).or_else(|| Some(in_log()?.index))?;
    Some(Breach::new(
        format!(
            "applied entry {} to a state that lacked entry {skipped}",
            at.index
        ),
        elsewhere.map(|it| it.1.line),
    ))
}
