//! Draws membership changes.

use std::ops::Range;

use partita_protocols::{NodeId, Random};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::{ClusterView, split};
use crate::event_queue::Time;
use crate::schedule::{Entry, Fault};

/// Changes don't give a host more voters than this.
const VOTERS_MAX: usize = 5;

/// The timing of membership changes.
pub(crate) struct Timing {
    /// The longest time between two changes.
    pub(crate) apart: Time,
    /// How soon the leader is cut off, if it is, and for how long.
    pub(crate) cut_within: Time,
    pub(crate) cut_for: Range<Time>,
}

/// Adds and removes up to three members in quick succession, keeping at least three. Often the leader is cut off at that
/// moment: with a change in its log that few others have, or together with a majority of the new members.
pub(crate) fn change(random: &mut Random, view: &ClusterView, timing: Timing) -> Vec<Entry> {
    let mut members = view.members.clone();
    let mut candidates = view.candidates.clone();
    let mut at_us = view.now + 1;
    let mut entries = Vec::new();
    let changes = random.random_range(1..=3);
    for _ in 0..changes {
        let removable = if members.len() > 3 { members.len() } else { 0 };
        // Large clusters tend to shrink: it takes two removals to get two disjoint majorities.
        let add_share = if members.len() > 4 { 0.3 } else { 0.5 };
        let add = removable == 0 || random.random_bool(add_share);
        let fault = if add && !candidates.is_empty() {
            let node = candidates.swap_remove(random.random_range(0..candidates.len()));
            Fault::AddMember(node)
        } else if removable > 0 {
            Fault::RemoveMember(members.swap_remove(random.random_range(0..removable)))
        } else {
            break;
        };
        entries.push(Entry {
            at_us,
            fault,
            for_us: 0,
        });
        at_us += random.random_range(1..timing.apart);
    }
    entries.extend(cut_leader(random, view, &members, timing));
    entries
}

/// Draws changes of the members for a user's host: with learners, down to one voter, and often with the leader as the node that
/// loses its vote.
pub(crate) fn change_roles(random: &mut Random, view: &ClusterView, timing: Timing) -> Vec<Entry> {
    let (mut voters, mut learners) = (view.members.clone(), view.learners.clone());
    let mut candidates = view.candidates.clone();
    let (mut at_us, mut entries) = (view.now + 1, Vec::new());
    for _ in 0..*[1, 1, 2, 3].choose(random).unwrap_or(&1) {
        let leader = view
            .leader
            .filter(|it| voters.contains(it) && random.random_bool(0.4));
        let voter = leader
            .or(voters.choose(random).copied())
            .filter(|_| voters.len() > 1);
        let (learner, new) = (
            learners.choose(random).copied(),
            candidates.choose(random).copied(),
        );
        let may_grow = voters.len() < VOTERS_MAX;
        let possible = [
            (voter.map(Fault::Demote), 3),
            (voter.map(Fault::RemoveMember), 2),
            (learner.map(Fault::RemoveMember), 1),
            (learner.filter(|_| may_grow).map(Fault::AddMember), 5),
            (new.filter(|_| may_grow).map(Fault::AddMember), 3),
            (new.map(Fault::AddLearner), 1),
        ];
        let possible = Vec::from_iter(possible.into_iter().filter_map(|it| Some((it.0?, it.1))));
        let Ok((fault, _)) = possible.choose_weighted(random, |it| it.1).cloned() else {
            break;
        };
        for nodes in [&mut voters, &mut learners, &mut candidates] {
            nodes.retain(|it| !fault.nodes().contains(it));
        }
        match fault {
            Fault::AddMember(node) => voters.push(node),
            Fault::AddLearner(node) | Fault::Demote(node) => learners.push(node),
            _ => {}
        }
        let for_us = 0;
        entries.push(Entry { at_us, fault, for_us });
        at_us += random.random_range(1..timing.apart);
    }
    entries.extend(cut_leader(random, view, &voters, timing));
    entries
}

/// Draws one change of two or three members of a user's host. It keeps a voter.
pub(crate) fn change_several(random: &mut Random, view: &ClusterView, timing: Timing) -> Vec<Entry> {
    let newcomers = [&view.learners[..], &view.candidates].concat();
    let room = (VOTERS_MAX + 1).saturating_sub(view.members.len());
    let added = random.random_range(0..=newcomers.len().min(room).min(2));
    let leaving = random.random_range(2usize.saturating_sub(added)..=3 - added);
    let leaving = leaving.min((view.members.len() + added).saturating_sub(1));
    let mut nodes = Vec::from_iter(newcomers.sample(random, added).copied());
    nodes.extend(view.members.sample(random, leaving));
    if nodes.len() < 2 {
        return Vec::new();
    }
    let mut voters = [&view.members[..], &nodes[..added]].concat();
    voters.retain(|it| !nodes[added..].contains(it));
    let change = Entry {
        at_us: view.now + 1,
        fault: Fault::ChangeMembers {
            nodes,
            added,
            demotes: random.random(),
        },
        for_us: 0,
    };
    [change]
        .into_iter()
        .chain(cut_leader(random, view, &voters, timing))
        .collect()
}

/// In half of the cases, a cut of the leader: with a few others, or with a majority of the `members` after a change.
fn cut_leader(random: &mut Random, view: &ClusterView, members: &[NodeId], timing: Timing) -> Option<Entry> {
    let leader = view.leader.filter(|_| random.random_bool(0.5))?;
    let mut nodes = view.shuffled_after(leader, random);
    let mut size = random.random_range(1..=nodes.len().div_ceil(2));
    if random.random_bool(0.5) {
        nodes[1..].sort_by_key(|node| !members.contains(node));
        size = members.len() / 2 + 1;
    }
    Some(Entry {
        at_us: view.now + random.random_range(1..timing.cut_within),
        fault: split(&nodes, size, false),
        for_us: random.random_range(timing.cut_for),
    })
}
