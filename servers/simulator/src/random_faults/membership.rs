//! Draws membership changes.

use std::ops::Range;

use partita_protocols::Random;
use rand::RngExt;

use super::{ClusterView, split};
use crate::event_queue::Time;
use crate::schedule::{Entry, Fault};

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
    if let Some(leader) = view.leader.filter(|_| random.random_bool(0.5)) {
        let mut nodes = view.shuffled_after(leader, random);
        let mut size = random.random_range(1..=nodes.len().div_ceil(2));
        if random.random_bool(0.5) {
            nodes[1..].sort_by_key(|node| !members.contains(node));
            size = members.len() / 2 + 1;
        }
        entries.push(Entry {
            at_us: view.now + random.random_range(1..timing.cut_within),
            fault: split(&nodes, size, false),
            for_us: random.random_range(timing.cut_for),
        });
    }
    entries
}
