//! Finds the periods in which the same majority of the members had no fault, and no fault lay on a link between two of them.
//!
//! Periods overlap. If only the link between n1 and n3 is cut, n1 and n2 are such a majority, and so are n2 and n3.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_stored_run::evidence::{Conditions, Impairment};
use partita_stored_run::node_record::NodeRecord;

use super::SECOND;

/// Timers expire while a machine is starved for so long, and what follows is like the recovery from a fault of all nodes.
const LONG_STARVATION: u64 = SECOND;
/// Random cuts leave a large cluster very many majorities. Those that are dropped can only hide a finding.
const CANDIDATES_MAX: usize = 64;

type Nodes = BTreeSet<usize>;

/// The nodes that may serve, and the sets of members of which they need a majority.
pub(super) struct Quorums {
    nodes: Nodes,
    members: BTreeSet<Nodes>,
}

impl Quorums {
    /// The quorums of a cluster with one group.
    pub(super) fn of_all(conditions: &Conditions) -> Quorums {
        let nodes = Nodes::from_iter(0..conditions.nodes.len());
        Quorums {
            members: [nodes.clone()].into(),
            nodes,
        }
    }

    /// The quorums of one part of the record. If its replicas have moved, each of its lists counts throughout.
    pub(super) fn of_group(conditions: &Conditions, part: &NodeRecord) -> Quorums {
        if part.header.group.is_empty() {
            return Quorums::of_all(conditions);
        }
        let known = |names: &[String]| {
            Nodes::from_iter((0..conditions.nodes.len()).filter(|&it| names.contains(&conditions.nodes[it])))
        };
        let nodes = known(&part.header.nodes);
        Quorums {
            members: part
                .leaders_lists()
                .map(known)
                .chain([nodes.clone()])
                .filter(|it| !it.is_empty())
                .collect(),
            nodes,
        }
    }

    /// The quorums by which every one of these groups can serve. Nothing says which of them has a key.
    pub(super) fn of_each(conditions: &Conditions, groups: Vec<Quorums>) -> Quorums {
        Quorums {
            members: groups.into_iter().flat_map(|it| it.members).collect(),
            ..Quorums::of_all(conditions)
        }
    }
}

/// A majority, and a time throughout which it was healthy and connected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub(super) nodes: Nodes,
    pub(super) during: Range<u64>,
}

impl Period {
    pub(super) fn part(&self, during: Range<u64>) -> Period {
        Period {
            nodes: self.nodes.clone(),
            during,
        }
    }
}

/// All that can't be made longer, nor get another node. A node is back from a fault at its `first_answer` after that.
pub(super) fn periods(
    conditions: &Conditions,
    quorums: &Quorums,
    first_answer: impl Fn(usize, u64) -> u64,
) -> Vec<Period> {
    let all = &quorums.nodes;
    let mut impairments = conditions.impairments.clone();
    let of_nodes = |during, nodes| Impairment {
        during,
        nodes,
        ..Impairment::default()
    };
    for Impairment { during, nodes, .. } in &conditions.impairments {
        impairments.extend(
            nodes
                .iter()
                .map(|&node| of_nodes(during.end..first_answer(node, during.end), vec![node])),
        );
    }
    let long = conditions
        .starved
        .iter()
        .filter(|it| it.end.saturating_sub(it.start) >= LONG_STARVATION);
    impairments.extend(long.map(|it| of_nodes(it.clone(), Vec::from_iter(all.clone()))));
    impairments.sort_by_key(|it| it.during.start);
    let changes = BTreeSet::from_iter(
        impairments
            .iter()
            .flat_map(|it| [it.during.start, it.during.end])
            .chain([0]),
    );

    let (mut later, mut in_force) = (impairments.iter().peekable(), Vec::new());
    let (mut open, mut ended) = (Vec::<Period>::new(), Vec::new());
    for &now in changes.range(..conditions.until) {
        in_force.extend(std::iter::from_fn(|| later.next_if(|it| it.during.start <= now)));
        in_force.retain(|it| now < it.during.end);
        let fresh = Period {
            nodes: all.clone(),
            during: now..conditions.until,
        };
        let next = survivors([&open[..], &[fresh]].concat(), &in_force, quorums);
        ended.extend(
            open.iter()
                .filter(|it| !next.contains(it))
                .map(|it| it.part(it.during.start..now)),
        );
        open = next;
    }
    ended.extend(open);
    ended
}

/// The largest parts of the candidates that are healthy majorities under these impairments.
fn survivors(mut candidates: Vec<Period>, in_force: &[&Impairment], quorums: &Quorums) -> Vec<Period> {
    let removed = Nodes::from_iter(
        in_force
            .iter()
            .filter(|it| it.are_removed)
            .flat_map(|it| it.nodes.clone()),
    );
    let is_majority = |nodes: &Nodes| {
        let mut all = quorums.members.iter();
        all.all(|members| 2 * members.intersection(nodes).count() > members.difference(&removed).count())
    };
    // A fault of a node is like one of the link from it to itself: either way, one end has to go.
    let conflicts = in_force
        .iter()
        .flat_map(|it| it.nodes.iter().map(|&node| (node, node)).chain(it.links.clone()));
    for (a, b) in conflicts {
        let split =
            Vec::from_iter(candidates.extract_if(.., |it| it.nodes.contains(&a) && it.nodes.contains(&b)));
        for candidate in split {
            candidates.extend([a, b].map(|end| Period {
                nodes: &candidate.nodes - &[end].into(),
                ..candidate.clone()
            }));
        }
        candidates = best(candidates, is_majority);
    }
    best(candidates, is_majority)
}

/// Without those that are too small, or a part of one that is at least as old.
fn best(mut candidates: Vec<Period>, is_majority: impl Fn(&Nodes) -> bool) -> Vec<Period> {
    candidates.sort_by_key(|it| (it.during.start, usize::MAX - it.nodes.len()));
    let mut kept = Vec::<Period>::new();
    for candidate in candidates.into_iter().filter(|it| is_majority(&it.nodes)) {
        if kept.len() < CANDIDATES_MAX && !kept.iter().any(|it| candidate.nodes.is_subset(&it.nodes)) {
            kept.push(candidate);
        }
    }
    kept
}

/// The times in which any majority was healthy, without overlaps.
pub(super) fn union(periods: &[Period]) -> Vec<Range<u64>> {
    let mut times = Vec::from_iter(periods.iter().map(|it| it.during.clone()));
    times.sort_by_key(|it| it.start);
    times.dedup_by(|next, kept| {
        let overlaps = next.start <= kept.end;
        if overlaps {
            kept.end = kept.end.max(next.end);
        }
        overlaps
    });
    times
}
