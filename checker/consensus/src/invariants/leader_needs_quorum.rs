//! A leader has the votes of a majority of the voters, and in joint consensus of both groups (Raft, sections 5.2 and 6).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::cluster::quorum;
use crate::event::Name;
use crate::evidence::{ASK, GRANT, MEMBERS, PROPOSE, START, VOTERS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "leader-needs-quorum",
    needs: &[ASK | GRANT | PROPOSE | VOTERS],
    in_paxos: InPaxos::Needs(&[START | MEMBERS | VOTERS | GRANT | PROPOSE]),
    start: || Box::new(check),
};

fn check(step: &NodeStep<'_>) -> Option<Breach> {
    let (&NodeStep { cluster, event, .. }, (number, term)) = (step, step.won_term()?);
    let (possible, line, needs) = match cluster.is_raft() {
        true => {
            let &(asked, line) = term.candidates.get(&event.by)?;
            let last = step.winning_log(number, asked);
            (
                quorum::possible_voters(cluster, Some(&event.by), asked.index.min(last.index), last)?,
                line,
                quorum::evidence_of_voters(cluster),
            )
        }
        // The voters of the next slot are unknown.
        false if *cluster.slot_voters.first_key_value()?.0 > cluster.commit => return None,
        // A ballot is for all slots from some slot on, which the trace does not name.
        false => (
            cluster.slot_voters.values().rev().map(|it| &it.0).collect(),
            0,
            MEMBERS | START,
        ),
    };
    let is_for_it = |to: &Name| *to == event.by || cluster.is_untraced(to);
    let agrees =
        |name: &Name| is_for_it(name) || term.votes.iter().any(|it| it.0 == *name && is_for_it(&it.1));
    let voters = possible
        .first()
        .filter(|_| !possible.iter().any(|it| it.have_quorum(agrees)))?;
    let what = format!(
        "acted as the leader of term {number} without the votes of a majority of {}",
        cluster.listed(voters)
    );
    let votes = cluster
        .nodes
        .values()
        .filter_map(|it| Some(it.votes.get(&number)?.line));
    Some(Breach::new(what, votes.chain([line])).needing(GRANT | needs))
}
