//! Draws changes of members.

use std::ops::Range;

use partita_protocols::Random;
use rand::RngExt;
use rand::seq::SliceRandom;

use crate::faults::{View, split};
use crate::queue::Time;
use crate::schedule::{Entry, Fault};

/// The times of such changes.
pub(crate) struct Spans {
    /// How far apart two are at most.
    pub(crate) apart: Time,
    /// How soon the leader is cut off, if it is, and for how long.
    pub(crate) cut_within: Time,
    pub(crate) cut_for: Range<Time>,
}

/// Adds and removes members, some shortly after another, so that there are never fewer than three of them
/// for long. Often the leader is cut off just then, with a change in its log that few others have; or with
/// so many of those who stay that they are a majority of the new members.
pub(crate) fn change(random: &mut Random, view: &View, spans: Spans) -> Vec<Entry> {
    let mut members = view.members.clone();
    let mut candidates = view.candidates.clone();
    let mut at_us = view.now + 1;
    let mut entries = Vec::new();
    let changes = random.random_range(1..=3);
    for _ in 0..changes {
        let removable = if members.len() > 3 { members.len() } else { 0 };
        // Of many rather fewer: two majorities that do not meet are two removals apart.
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
        at_us += random.random_range(1..spans.apart);
    }
    if let Some(leader) = view.leader.filter(|_| random.random_bool(0.5)) {
        let mut nodes = view.nodes.clone();
        nodes.retain(|&node| node != leader);
        nodes.shuffle(random);
        nodes.insert(0, leader);
        let mut size = random.random_range(1..=nodes.len().div_ceil(2));
        if random.random_bool(0.5) {
            nodes[1..].sort_by_key(|node| !members.contains(node));
            size = members.len() / 2 + 1;
        }
        entries.push(Entry {
            at_us: view.now + random.random_range(1..spans.cut_within),
            fault: split(&nodes, size, false),
            for_us: random.random_range(spans.cut_for),
        });
    }
    entries
}
