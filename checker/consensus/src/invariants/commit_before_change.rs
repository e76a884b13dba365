//! A change of members in one step, which takes effect when it is appended, waits until its leader has committed an entry of its own
//! term. Until then, an earlier leader's change may still win, and the quorums of the two need not meet (Ongaro's correction of his
//! thesis, 2015). A sole voter has no earlier leader to fear.

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::cluster::quorum;
use crate::evidence::{ACK, LOG, PROPOSE, START, VOTERS, VOTES};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "commit-before-change",
    needs: &[VOTERS | PROPOSE | ACK, VOTERS | START | LOG | VOTES],
    in_paxos: InPaxos::Void,
    start: || Box::new(check),
};

fn check(step: &NodeStep<'_>) -> Option<Breach> {
    let (cluster, entries) = (step.cluster, &step.cluster.entries);
    let mut changes = step
        .changes()
        .filter(|it| !entries.has_applied_changes && cluster.had_election(it.at.term));
    changes.find_map(|change| {
        let [old, new] = [entries.change_before(change)?, change].map(|it| &it.voters);
        if old == new || old.are_joint() || new.are_joint() || old.each().count() == 1 {
            return None;
        }
        let (at, first) = (
            change.at,
            entries.branches.get(&change.at.term)?.parent?.index + 1,
        );
        let what = format!("changed the members in {at}, before an entry of that term was committed");
        if first == at.index {
            return Some(Breach::new(what, [change.line]));
        }
        let it = quorum::shortfall(cluster, step.event, first)?;
        Some(Breach::new(format!("{what}: {}", it.why), it.lines).needing(it.needs))
    })
}
