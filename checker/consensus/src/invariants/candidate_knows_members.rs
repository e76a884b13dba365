//! If members change when their entry is applied, a candidate may be one change behind its own log, but not two. The quorums of voters
//! that are two changes apart need not meet (Ongaro's thesis, section 4.1).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Kind;
use crate::evidence::{APPLY, ASK, ENTRY, MEMBERS, START, VOTERS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "candidate-knows-members",
    needs: &[START | ASK | VOTERS | ENTRY],
    in_paxos: InPaxos::Void,
    start: || Box::new(check),
};

fn check(
    &NodeStep {
        cluster, node, event, ..
    }: &NodeStep<'_>,
) -> Option<Breach> {
    let term = event
        .term_of(Kind::Ask)
        .filter(|_| cluster.entries.has_applied_changes)?;
    let (voters, since) = node.voters.as_ref()?;
    // A node that rejects a change applies its entry, and keeps its voters.
    let used = node.applied.max(*since);
    let mut unused = (cluster.entries.changes_to(event.last?.position()?))
        .take_while(|it| it.at.index > used && cluster.had_election(it.at.term));
    let (second, first) = (unused.next()?, unused.next()?);
    let what = format!(
        "asked for votes in term {term} while it still used the voters {}, although its log had two later changes of members, in entries {} and {}",
        cluster.listed(voters),
        first.at.index,
        second.at.index
    );
    Some(Breach::new(what, [first.line, second.line]).needing(START | MEMBERS | APPLY))
}
