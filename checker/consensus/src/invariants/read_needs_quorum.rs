//! A leader may have been replaced without knowing it. So unless a read rests on a lease, voters that meet every majority have answered
//! the leader since the read began (Ongaro's thesis, section 6.4). The leader and the node that serves the read need no message, but
//! count only if they vote.

use std::collections::BTreeSet;

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::cluster::{Cluster, quorum};
use crate::event::{Name, Voters};
use crate::evidence::{FOLLOW, MEMBERS, PROPOSE, READ, START, UNLEASED, VOTERS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "read-needs-quorum",
    needs: &[READ | UNLEASED | FOLLOW | PROPOSE | VOTERS],
    in_paxos: InPaxos::Needs(&[READ | UNLEASED | FOLLOW | PROPOSE | VOTERS | START | MEMBERS]),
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
    let read = effect.read.filter(|_| event.lease != Some(true))?;
    let (since, highest) = (read.commit.min(event.index?), event.term.unwrap_or(u64::MAX));
    let mut latest = None;
    for (&number, term) in cluster.terms.range(read.term.min(highest)..=highest).rev() {
        // A sole voter leads without any message.
        let leader = match cluster.leader(number) {
            None if term.stood.contains(&event.by) => &event.by,
            None => continue,
            Some(it) => it,
        };
        let confirms = |name: &Name| {
            let has_answered = term.answered.get(name).is_some_and(|&it| it > read.line);
            has_answered || [leader, &event.by].contains(&name) || cluster.is_untraced(name)
        };
        let possible = match cluster.is_raft() {
            true => {
                let elected_with = term.candidates.get(leader).map(|it| it.0);
                quorum::possible_voters(
                    cluster,
                    Some(leader),
                    since,
                    quorum::leaders_end(cluster, number).or(elected_with)?,
                )?
            }
            false => voters_of_slots(cluster, since)?,
        };
        if possible.iter().any(|it| it.are_blocked_by(confirms)) {
            return None;
        }
        let voters = *possible.first()?;
        let answers = voters.each().filter_map(|it| term.answered.get(it).copied());
        let confirmers = BTreeSet::from_iter(
            voters
                .each()
                .filter(|it| confirms(it))
                .map(|it| cluster.label(it)),
        );
        latest.get_or_insert((number, voters, confirmers, Vec::from_iter(answers)));
    }
    let (term, voters, confirmers, answers) = latest?;
    let who = match confirmers.is_empty() {
        true => "none".into(),
        false => format!("only {}", Vec::from_iter(confirmers).join(", ")),
    };
    let what = format!(
        "answered a read with neither a lease nor a quorum: of the voters {}, {who} had confirmed the leader of term {term} since the read arrived",
        cluster.listed(voters)
    );
    let needs = if cluster.is_raft() {
        quorum::evidence_of_voters(cluster)
    } else {
        START | MEMBERS
    };
    Some(Breach::new(what, answers.into_iter().chain([read.line])).needing(FOLLOW | PROPOSE | needs))
}

/// In Paxos, those of the slots after this one.
fn voters_of_slots(cluster: &Cluster, after: u64) -> Option<Vec<&Voters>> {
    let (&first, _) = cluster.slot_voters.range(..=after).next_back()?;
    Some(cluster.slot_voters.range(first..).map(|it| &it.1.0).collect())
}
