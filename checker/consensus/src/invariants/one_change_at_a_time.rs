//! A leader appends a change of members only when the one before it is committed (Ongaro's thesis, section 4.1).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::cluster::quorum;
use crate::evidence::{ACK, LOG, PROPOSE, START, VOTERS, VOTES};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "one-change-at-a-time",
    needs: &[VOTERS | PROPOSE | ACK, VOTERS | START | LOG | VOTES],
    in_paxos: InPaxos::Void,
    start: || Box::new(check),
};

fn check(step: &NodeStep<'_>) -> Option<Breach> {
    let &NodeStep { cluster, event, .. } = step;
    let mut changes = step.changes().filter(|it| !cluster.entries.restates(it));
    changes.find_map(|change| {
        let earlier = cluster.entries.changes_to(change.at).nth(1)?;
        let (index, it) = (
            earlier.at.index,
            quorum::shortfall(cluster, event, earlier.at.index)?,
        );
        let what = format!(
            "changed the members in entry {} before the change in entry {index} was committed: {}",
            change.at.index, it.why
        );
        Some(Breach::new(what, it.lines.into_iter().chain([earlier.line])).needing(it.needs))
    })
}
