//! An entry counts as committed only once a majority of the voters has accepted it, in Raft together with an entry of the leader's
//! own term (Raft, section 5.4.2). Learners don't count, and [half may be enough](crate::event::Voters::can_commit).

use std::collections::BTreeMap;

use super::{Breach, InPaxos, Invariant, Step};
use crate::event::{Kind, Name, Position};
use crate::evidence::{ACK, APPLY, LOG, MEMBERS, PROPOSE, START, VOTERS, VOTES};
use crate::quorum;
use crate::window::{self, ENTRIES};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "commit-needs-quorum",
    needs: &[VOTERS | PROPOSE | ACK, VOTERS | START | LOG | APPLY | VOTES],
    in_paxos: InPaxos::Needs(&[START | MEMBERS | VOTERS | LOG | APPLY]),
    start: || {
        let mut memory = Default::default();
        Box::new(move |step| check(&mut memory, step))
    },
};

/// In Paxos, who has stored each slot in each ballot.
type Acceptors = BTreeMap<Position, Vec<Name>>;

fn check(acceptors: &mut Acceptors, step: &Step<'_>) -> Option<Breach> {
    let &Step {
        cluster,
        event,
        effect,
        ..
    } = step;
    if !cluster.is_raft() {
        return check_slot(acceptors, step);
    }
    // Its snapshot may be older than the trace.
    if event.kind == Kind::Start {
        return None;
    }
    let it = quorum::shortfall(cluster, event, effect.commit)?;
    Some(
        Breach::new(
            format!("took entry {} for committed, but {}", effect.commit, it.why),
            it.lines,
        )
        .needing(it.needs),
    )
}

fn check_slot(acceptors: &mut Acceptors, &Step { cluster, event, .. }: &Step<'_>) -> Option<Breach> {
    for entry in event
        .entries()
        .iter()
        .filter(|_| matches!(event.kind, Kind::Start | Kind::Stored))
    {
        let nodes = acceptors.entry(entry.position()).or_default();
        nodes.extend((!nodes.contains(&event.by)).then(|| event.by.clone()));
        window::trim(acceptors, ENTRIES);
    }
    let entry = event
        .entry
        .as_ref()
        .filter(|it| it.index > cluster.inherited && !cluster.applied.contains_key(&it.index))?;
    let [first, last] = [0, u64::MAX].map(|term| Position {
        index: entry.index,
        term,
    });
    let (_, (voters, line)) = cluster.slot_voters.range(..entry.index).next_back()?;
    let is_chosen = acceptors.range(first..=last).any(|(at, nodes)| {
        cluster
            .entries
            .contents
            .get(at)
            .is_none_or(|it| it.0 == entry.content)
            && voters.can_commit(|it| nodes.contains(it) || cluster.is_untraced(it))
    });
    (!is_chosen && !window::has_forgotten(acceptors, ENTRIES, &first)).then(|| {
        let what = format!(
            "applied entry {}, but in no term had a majority of {} accepted it",
            entry.index,
            cluster.listed(voters)
        );
        Breach::new(what, [*line]).needing(START | LOG | MEMBERS)
    })
}
