//! Who must agree to a decision of Raft, and whether enough of them have accepted an entry.

use super::{Cluster, Term};
use crate::event::{Event, Kind, Name, Position, Voters};
use crate::evidence::{ACK, LOG, MEMBERS, PROPOSE, START, TraceEvidence};
use crate::window::Limit;

/// Every set of voters with which a node may have decided, while its log grew from the index `since` to `end`. `None` if one is unknown.
/// The latest comes first.
pub(crate) fn possible_voters<'a>(
    cluster: &'a Cluster,
    node: Option<&Name>,
    since: u64,
    end: Position,
) -> Option<Vec<&'a Voters>> {
    let (entries, mut all) = (&cluster.entries, Vec::new());
    let node = node.and_then(|it| cluster.nodes.get(it));
    if entries.has_applied_changes || cluster.has(MEMBERS) {
        if node?.forgotten_voters >= Some(since) {
            cluster.reached.set(Some(Limit::VoterSets));
            return None;
        }
        all.push(&node?.voters.as_ref()?.0);
        all.extend(
            node?
                .earlier_voters
                .iter()
                .filter(|it| it.1 >= since)
                .map(|it| &it.0),
        );
    }
    if entries.has_applied_changes {
        return Some(all);
    }
    // What the node has said of its voters may be older than its log's last change.
    let said_at = node.and_then(|it| it.voters.as_ref()).map_or(0, |it| it.1);
    let mut in_log = voters_in_log(cluster, since, end)?;
    if entries.change_at(end)?.at.index > said_at {
        all.insert(0, in_log.remove(0));
    }
    all.extend(in_log);
    Some(all)
}

/// The voters that a log has had while it grew from the index `since` to `end`, if changes take effect when they are appended. The
/// latest comes first.
pub(crate) fn voters_in_log(cluster: &Cluster, since: u64, mut end: Position) -> Option<Vec<&Voters>> {
    let mut all = Vec::new();
    loop {
        let change = cluster.entries.change_at(end)?;
        all.push(&change.voters);
        if change.at.index <= since {
            return Some(all);
        }
        end = cluster.entries.at(change.at, change.at.index - 1)?;
    }
}

/// Where the log of a term's leader ends.
pub(crate) fn leaders_end(cluster: &Cluster, term: u64) -> Option<Position> {
    let own = cluster.entries.branches.get(&term).map(|it| Position {
        index: it.highest,
        term,
    });
    own.or_else(|| Some(cluster.terms.get(&term)?.candidates.get(cluster.leader(term)?)?.0))
}

/// What [`possible_voters`] relies on.
pub(crate) fn evidence_of_voters(cluster: &Cluster) -> TraceEvidence {
    if cluster.entries.has_applied_changes {
        MEMBERS | START | LOG
    } else {
        0
    }
}

/// Why an index is not committed.
pub(crate) struct Shortfall {
    /// A clause.
    pub(crate) why: String,
    pub(crate) lines: Vec<u64>,
    pub(crate) needs: TraceEvidence,
}

/// Returns `None` if the index may be committed at this event.
pub(crate) fn shortfall(cluster: &Cluster, event: &Event, index: u64) -> Option<Shortfall> {
    if index <= cluster.commit || !cluster.terms.values().rev().any(Term::had_election) {
        return None;
    }
    // A sole voter commits without any message, so messages alone tell only of the term whose leader speaks.
    if !cluster.has(LOG) {
        cluster
            .entries
            .branches
            .get(&event.term_of(Kind::Propose)?)
            .filter(|it| it.highest >= index)?;
    }
    let (mut latest, mut of_next_voters) = (None, 0);
    for (&number, term) in cluster.terms.iter().rev() {
        let (leader, branch) = (
            term.leader.as_ref().map(|it| &it.0),
            cluster.entries.branches.get(&number),
        );
        let Some(end) = leaders_end(cluster, number).filter(|it| it.index >= index) else {
            continue;
        };
        let possible = possible_voters(cluster, leader, index - 1, end).filter(|_| term.had_election())?;
        // Figure 8 of the paper: a majority proves something only for an entry of the leader's own term.
        let needed = branch.map_or(u64::MAX, |it| it.parent.map_or(index, |_| it.lowest.max(index)));
        let has = |name: &Name, index| match accepted(cluster, term, name) {
            _ if Some(name) == leader && (index < needed || !cluster.has(LOG)) => true,
            Some(it) => it.0 >= index,
            None => cluster.is_untraced(name),
        };
        if possible
            .iter()
            .any(|it| it.can_commit(|it| has(it, needed)) || it.each().all(|it| has(it, index)))
        {
            return None;
        }
        // A leader uses new voters before it has stored them, which only `members` or its messages show. The next change may end joint
        // consensus, or add or remove one voter, so that half of one group may be enough.
        let has_half =
            |group: &Vec<Name>| 2 * group.iter().filter(|it| has(it, needed)).count() >= group.len();
        if !cluster.has(MEMBERS) && possible[0].0.iter().any(has_half) {
            of_next_voters = PROPOSE;
        }
        latest.get_or_insert_with(|| {
            let mut holders = Vec::from_iter(
                possible[0]
                    .each()
                    .filter(|it| has(it, needed))
                    .map(|it| cluster.label(it)),
            );
            holders.sort_unstable();
            holders.dedup();
            let who = if holders.is_empty() {
                "none".into()
            } else {
                format!("only {}", holders.join(", "))
            };
            let what = if needed > index {
                "both it and an entry of the leader's own"
            } else {
                "it in"
            };
            let lines = possible[0]
                .each()
                .filter_map(|it| Some(accepted(cluster, term, it)?.1));
            (
                format!(
                    "of the voters {}, {who} had accepted {what} term {number}",
                    cluster.listed(possible[0])
                ),
                lines.collect(),
            )
        });
    }
    let (why, lines) = latest.unwrap_or(("no node had stored it".into(), Vec::new()));
    let needs = if cluster.has(LOG) {
        LOG | START
    } else {
        ACK | PROPOSE
    };
    Some(Shortfall {
        why,
        lines,
        needs: needs | of_next_voters | evidence_of_voters(cluster),
    })
}

/// How far a node has accepted the log of a term. Acknowledgements say more, since a stored entry may come from a later leader.
fn accepted(cluster: &Cluster, term: &Term, name: &Name) -> Option<(u64, u64)> {
    let is_follower = term.leader.as_ref().is_some_and(|it| it.0 != *name);
    let stored = term
        .stored
        .get(name)
        .filter(|_| !(is_follower && cluster.has(ACK)));
    stored.max(term.acked.get(name)).copied()
}
