//! Works out which nodes a node was cut off from, and when it had no majority.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use partita_history::fault_span::FaultSpan;
use partita_history::{DirectedLink, FaultOutcome, History};

/// Links that a fault cut, and for how long. All times are in nanoseconds.
struct Cut {
    links: Vec<DirectedLink>,
    /// Whether the links were flapping.
    intermittent: bool,
    /// When it began, and when it was certainly complete.
    from: (u64, u64),
    /// When its healing began, and when that was certainly complete; none if it never was healed.
    to: Option<(u64, u64)>,
}

impl Cut {
    fn in_force(&self, now: u64) -> bool {
        self.from.0 <= now && self.to.is_none_or(|(healed, _)| healed > now)
    }

    fn touches(&self, node: &str) -> bool {
        self.links.iter().any(|link| link.from == node || link.to == node)
    }
}

/// All confirmed cuts, in the order in which they began.
fn cuts(history: &History) -> Vec<Cut> {
    let mut cuts = Vec::new();
    for fault in history
        .faults
        .iter()
        .filter(|it| it.value.outcome == Some(FaultOutcome::Confirmed))
    {
        let Some(effect) = fault.value.effect.as_ref().filter(|it| !it.cut.is_empty()) else {
            continue;
        };
        let cut = |span: &FaultSpan| Cut {
            links: span.links.clone(),
            intermittent: effect.intermittent,
            from: span.imposed,
            to: span.lifted,
        };
        let spans = history.fault_spans(fault);
        // A first cut is lifted only when the main one is in force, so the links of both never open.
        for first in &spans.first {
            let mut both = Cut {
                to: spans.main.lifted,
                ..cut(first)
            };
            both.links.retain(|it| effect.cut.contains(it));
            cuts.extend([both, cut(first)]);
        }
        cuts.extend([&spans.main].into_iter().chain(&spans.again).map(cut));
    }
    cuts.sort_by_key(|cut| cut.from.0);
    cuts
}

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

/// A time in which a node had no majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NoMajority {
    pub(crate) from: u64,
    /// When it was confirmed: cutting links takes a moment.
    pub(crate) sure: u64,
    pub(crate) to: u64,
}

/// The intervals before `until` in which steady partitions kept a node from a majority, so that it could not lead.
pub(crate) fn without_majority(
    history: &History,
    nodes: &[String],
    node: &str,
    until: u64,
) -> Vec<NoMajority> {
    let mut cuts = cuts(history);
    cuts.retain(|cut| !cut.intermittent && cut.touches(node));
    let changes = cuts.iter().flat_map(|cut| [Some(cut.from), cut.to]);
    let mut changes: Vec<(u64, u64)> = changes.flatten().collect();
    changes.sort_unstable();
    changes.dedup_by_key(|change| change.0);
    let is_alone = |now: u64| {
        let gone: BTreeSet<&str> = cuts
            .iter()
            .filter(|cut| cut.in_force(now))
            .flat_map(|cut| &cut.links)
            .filter_map(|link| match (link.from.as_str(), link.to.as_str()) {
                (from, to) if from == node => Some(to),
                (from, to) if to == node => Some(from),
                _ => None,
            })
            .filter(|peer| nodes.iter().any(|known| known == peer))
            .collect();
        nodes.len() - gone.len() <= nodes.len() / 2
    };
    let mut alone: Vec<NoMajority> = Vec::new();
    let ends = changes.iter().skip(1).map(|change| change.0).chain([u64::MAX]);
    for (&(from, sure), to) in changes.iter().zip(ends) {
        if from >= until || !is_alone(from) {
            continue;
        }
        let to = to.min(until);
        match alone.last_mut() {
            Some(before) if before.to == from => before.to = to,
            _ => alone.push(NoMajority { from, sure, to }),
        }
    }
    alone
}
