//! Works out which nodes a node was cut off from, and when it had no majority.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use partita_history::{DirectedLink, FaultEvent, FaultOutcome, FaultPhase};

use super::moment;
use crate::history_queries::{began, phase_of};

/// Links that a fault cut, and for how long. All times are in nanoseconds.
struct Cut<'a> {
    links: &'a [DirectedLink],
    /// Whether the links were flapping.
    intermittent: bool,
    /// When it began, and when it was certainly complete.
    from: (u64, u64),
    /// When its healing began, and when that was certainly complete; none if it never was healed.
    to: Option<(u64, u64)>,
}

impl Cut<'_> {
    fn in_force(&self, now: u64) -> bool {
        self.from.0 <= now && self.to.is_none_or(|(healed, _)| healed > now)
    }

    fn touches(&self, node: &str) -> bool {
        self.links.iter().any(|link| link.from == node || link.to == node)
    }
}

/// All confirmed cuts, in the order in which they began.
fn cuts(faults: &[FaultEvent]) -> Vec<Cut<'_>> {
    let when = |fault: &FaultEvent| (began(fault), fault.time);
    let took = faults
        .iter()
        .filter(|fault| fault.value.outcome == Some(FaultOutcome::Took));
    let mut cuts: Vec<Cut<'_>> = took
        .filter_map(|fault| Some((fault, fault.value.effect.as_ref()?)))
        .filter(|(_, effect)| !effect.cut.is_empty())
        .map(|(fault, effect)| Cut {
            links: &effect.cut,
            intermittent: effect.intermittent,
            from: when(fault),
            to: phase_of(faults, fault, FaultPhase::Healed).map(when),
        })
        .collect();
    cuts.sort_by_key(|cut| cut.from.0);
    cuts
}

/// When the first cut of a link in this interval began, and when it was healed.
pub(super) fn link_cut(
    faults: &[FaultEvent],
    from: &str,
    to: &str,
    times: &RangeInclusive<u64>,
) -> Option<(u64, Option<u64>)> {
    let cut = cuts(faults).into_iter().find(|cut| {
        let has_link = cut.links.iter().any(|link| link.from == from && link.to == to);
        has_link && (cut.in_force(*times.start()) || times.contains(&cut.from.0))
    })?;
    Some((cut.from.0, cut.to.map(|(healed, _)| healed)))
}

/// A description of how partitions cut a node off.
pub(super) struct CutOff {
    /// `was cut off`, `could not hear n1`.
    pub(super) short: String,
    /// `had been cut off from the majority since 12.000 s`.
    pub(super) long: String,
    /// Whether it could not reach a majority.
    pub(super) from_majority: bool,
}

/// Which nodes the partitions in force at `now` cut this node off from.
pub(super) fn cut_off(faults: &[FaultEvent], nodes: &[String], node: &str, now: u64) -> Option<CutOff> {
    let mut cuts = cuts(faults);
    cuts.retain(|cut| cut.in_force(now));
    let (intermittent, steady): (Vec<_>, Vec<_>) = cuts.into_iter().partition(|cut| cut.intermittent);
    let steady = reached(&steady, nodes, node);
    let intermittent = reached(&intermittent, nodes, node);
    let lost = |reach: &Reach<'_>| reach.mute && reach.deaf;
    let mute = |reach: &Reach<'_>| reach.mute && !reach.deaf;
    let deaf = |reach: &Reach<'_>| reach.deaf && !reach.mute;
    let text = [
        gone(nodes, &steady, now, lost)
            .map(|gone| gone.describe("was cut off from", "had been cut off from")),
        gone(nodes, &steady, now, mute).map(|gone| gone.describe("could not send to", "could not send to")),
        gone(nodes, &steady, now, deaf).map(|gone| gone.describe("could not hear", "could not hear")),
        gone(nodes, &intermittent, now, lost)
            .map(|gone| gone.describe("was repeatedly cut off from", "was repeatedly cut off from")),
    ];
    let both = |first: CutOff, second: CutOff| CutOff {
        long: format!("{}, {}", first.long, second.long),
        from_majority: first.from_majority || second.from_majority,
        ..first
    };
    text.into_iter().flatten().reduce(both)
}

/// The unreachable peers, and since when.
struct Unreachable {
    peers: String,
    since: String,
    is_majority: bool,
}

impl Unreachable {
    fn describe(self, was: &str, had_been: &str) -> CutOff {
        let Unreachable {
            peers,
            since,
            is_majority,
        } = self;
        let short = format!("{was} {peers}");
        CutOff {
            short: short.trim_end_matches(" from the majority").to_owned(),
            long: format!("{had_been} {peers} since {since}"),
            from_majority: is_majority,
        }
    }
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
fn reached<'a>(cuts: &[Cut<'a>], nodes: &'a [String], node: &str) -> Vec<Stage<'a>> {
    let mut links: BTreeSet<(&str, &str)> = BTreeSet::new();
    let stage = |cut: &Cut<'a>| {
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
fn gone(
    nodes: &[String],
    stages: &[Stage<'_>],
    now: u64,
    is_gone: impl Fn(&Reach<'_>) -> bool,
) -> Option<Unreachable> {
    let at_last: Vec<&str> = gone_in(stages.last()?, &is_gone);
    let is_majority = |gone: usize| nodes.len() - gone <= nodes.len() / 2;
    stages.iter().find_map(|stage| {
        // A peer that was first cut one way and then both ways counts only as cut both ways.
        let gone = gone_in(stage, &is_gone);
        let count = gone.iter().filter(|peer| at_last.contains(peer)).count();
        let is_majority = is_majority(count);
        if count == 0 || !(is_majority || count == at_last.len()) {
            return None;
        }
        // It takes a moment to cut links, and its end is when a probe saw it.
        let since = match stage.from {
            (_, complete) if complete <= now => moment(complete),
            (began, _) => format!("about {}", moment(began)),
        };
        Some(Unreachable {
            peers: if is_majority {
                "the majority".to_owned()
            } else {
                at_last.join(", ")
            },
            since,
            is_majority,
        })
    })
}

fn gone_in<'a>(stage: &Stage<'a>, gone: impl Fn(&Reach<'_>) -> bool) -> Vec<&'a str> {
    let gone = stage.reach.iter().filter(|reach| gone(reach));
    gone.map(|reach| reach.peer).collect()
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
    faults: &[FaultEvent],
    nodes: &[String],
    node: &str,
    until: u64,
) -> Vec<NoMajority> {
    let mut cuts = cuts(faults);
    cuts.retain(|cut| !cut.intermittent && cut.touches(node));
    let changes = cuts.iter().flat_map(|cut| [Some(cut.from), cut.to]);
    let mut changes: Vec<(u64, u64)> = changes.flatten().collect();
    changes.sort_unstable();
    changes.dedup_by_key(|change| change.0);
    let is_alone = |now: u64| {
        let gone: BTreeSet<&str> = cuts
            .iter()
            .filter(|cut| cut.in_force(now))
            .flat_map(|cut| cut.links)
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
