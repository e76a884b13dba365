//! Works out which nodes a node was cut off from.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use partita_history::History;
use partita_stored_run::cuts::{Cut, cuts};

/// When the first cut of a link in this interval began, and when it was healed.
pub(super) fn link_cut(
    history: &History,
    from: &str,
    to: &str,
    times: &RangeInclusive<u64>,
) -> Option<(u64, Option<u64>)> {
    let cut = cuts(history).into_iter().find(|cut| {
        let has_link = cut.links.iter().any(|link| link.from == from && link.to == to);
        has_link && (cut.in_force(*times.start()) || times.contains(&cut.from.0))
    })?;
    Some((cut.from.0, cut.to.map(|(healed, _)| healed)))
}

/// How partitions cut a node off.
#[derive(Clone, Debug)]
pub(super) struct CutOff<'a> {
    pub(super) parts: Vec<Unreachable<'a>>,
}

impl CutOff<'_> {
    /// When it was confirmed that the node could not reach a majority; none if it could.
    pub(super) fn without_majority_since(&self) -> Option<u64> {
        self.parts.iter().find(|it| it.is_majority).map(|it| it.since.1)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum How {
    BothWays,
    /// Nothing that the node sent arrived.
    Mute,
    /// Nothing that was sent to it arrived.
    Deaf,
    /// Both ways, but the links were flapping.
    Repeatedly,
}

/// The peers that were unreachable in one way.
#[derive(Clone, Debug)]
pub(super) struct Unreachable<'a> {
    pub(super) how: How,
    pub(super) peers: Vec<&'a str>,
    /// Whether the others and the node were no majority.
    pub(super) is_majority: bool,
    /// When the cut began that made it so, and when that was confirmed.
    pub(super) since: (u64, u64),
}

/// Which nodes the partitions in force at `now` cut this node off from.
pub(super) fn cut_off<'a>(
    history: &History,
    nodes: &'a [String],
    node: &str,
    now: u64,
) -> Option<CutOff<'a>> {
    let mut cuts = cuts(history);
    cuts.retain(|cut| cut.in_force(now));
    let (intermittent, steady): (Vec<_>, Vec<_>) = cuts.into_iter().partition(|cut| cut.intermittent);
    let (steady, intermittent) = (reached(&steady, nodes, node), reached(&intermittent, nodes, node));
    let parts = [How::BothWays, How::Mute, How::Deaf].map(|how| gone(nodes, &steady, how));
    let parts = Vec::from_iter(
        parts
            .into_iter()
            .chain([gone(nodes, &intermittent, How::Repeatedly)])
            .flatten(),
    );
    (!parts.is_empty()).then_some(CutOff { parts })
}

/// The links between a node and one peer.
#[derive(Clone, Copy)]
struct Reach<'a> {
    peer: &'a str,
    /// Nothing that the node sent arrived.
    mute: bool,
    /// Nothing that was sent to it arrived.
    deaf: bool,
}

/// The links to all peers after a cut was added to the earlier ones.
struct Stage<'a> {
    from: (u64, u64),
    reach: Vec<Reach<'a>>,
}

/// The node's links after each of the cuts.
fn reached<'a, 'c>(cuts: &'c [Cut], nodes: &'a [String], node: &str) -> Vec<Stage<'a>> {
    let mut links: BTreeSet<(&str, &str)> = BTreeSet::new();
    let stage = |cut: &'c Cut| {
        links.extend(
            cut.links
                .iter()
                .map(|link| (link.from.as_str(), link.to.as_str())),
        );
        let peers = nodes.iter().map(String::as_str).filter(|peer| *peer != node);
        let reach = peers.map(|peer| Reach {
            peer,
            mute: links.contains(&(node, peer)),
            deaf: links.contains(&(peer, node)),
        });
        Stage {
            from: cut.from,
            reach: reach.collect(),
        }
    };
    cuts.iter().map(stage).collect()
}

/// The peers that were unreachable in the end, and since when a majority, or else all of them, had been.
fn gone<'a>(nodes: &[String], stages: &[Stage<'a>], how: How) -> Option<Unreachable<'a>> {
    let peers = gone_in(stages.last()?, how);
    stages.iter().find_map(|stage| {
        // A peer that was first cut one way and then both ways counts only as cut both ways.
        let count = gone_in(stage, how)
            .iter()
            .filter(|peer| peers.contains(peer))
            .count();
        let is_majority = nodes.len() - count <= nodes.len() / 2;
        (count > 0 && (is_majority || count == peers.len())).then(|| Unreachable {
            how,
            peers: peers.clone(),
            is_majority,
            since: stage.from,
        })
    })
}

fn gone_in<'a>(stage: &Stage<'a>, how: How) -> Vec<&'a str> {
    let wanted = (how != How::Deaf, how != How::Mute);
    stage
        .reach
        .iter()
        .filter(|reach| (reach.mute, reach.deaf) == wanted)
        .map(|reach| reach.peer)
        .collect()
}
