//! Which node was the leader when, and when there was none. It is derived from the [`Timeline`] of the nodes,
//! from the faults that hit them, and from the writes that they acknowledged.
//!
//! A leadership begins when the node first reports that it leads. It ends at the first of these:
//!
//! - the node reports another role;
//! - the node is paused, or stops answering right after a fault such as a kill;
//! - partitions cut it off from the majority, even if it still reports that it leads;
//! - another node leads a later term.
//!
//! *Without a leader* is all time after the first election that no leadership covers. A node that comes back as the
//! leader, as after a short pause, leads again from then on.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use partita_history::{FaultEvent, History, Injection, Operation, Outcome};

use crate::cuts::{NoMajority, without_majority};
use crate::history_queries::{began, were};
use crate::measures::Writes;
use crate::timeline::{Timeline, is_pause, leads, with_pauses};
use crate::{Metric, Summary};

/// Why a leadership ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The node reported another role.
    SteppedDown,
    /// A fault hit the node, and it stopped answering. The text follows "n1 was".
    Hit(String),
    /// Partitions cut it off from the majority.
    CutOff,
    /// It stopped answering for no known reason.
    Silent,
    /// Another node led a later term.
    Deposed,
    /// It still led at the end.
    Lasted,
}

/// The time in which a node led.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Reign {
    node: String,
    term: Option<u64>,
    from: u64,
    to: u64,
    end: End,
    /// Whether this is the time after an interruption, and not after an election.
    resumed: bool,
}

impl Reign {
    /// The time without a leader after this one.
    fn gap(&self, to: u64, next: Option<&Reign>) -> Gap {
        Gap {
            from: self.to,
            to,
            last: self.node.clone(),
            why: self.end.clone(),
            next: next.map(|next| (next.node.clone(), next.term)),
        }
    }
}

/// A stretch of time without a leader, in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub from: u64,
    pub to: u64,
    /// The previous leader, and why its leadership ended.
    pub last: String,
    pub why: End,
    /// The next leader and its term; none if there was none until the end.
    pub next: Option<(String, Option<u64>)>,
}

/// A change of leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub node: String,
    pub term: Option<u64>,
    pub at: u64,
    /// How long there was no leader before; 0 if one followed the other at once.
    pub without_ns: u64,
}

/// The leaders of a run, and the gaps between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaderHistory {
    /// The first leader.
    pub first: String,
    pub changes: Vec<Change>,
    pub gaps: Vec<Gap>,
    /// From the first leadership to the end, in nanoseconds.
    pub watched_ns: u64,
}

impl LeaderHistory {
    /// How long there was no leader, in all.
    pub fn without_ns(&self) -> u64 {
        self.gaps.iter().map(|gap| gap.to - gap.from).sum()
    }

    /// The longest time without a leader.
    pub fn longest_ns(&self) -> u64 {
        self.gaps.iter().map(|gap| gap.to - gap.from).max().unwrap_or(0)
    }
}

/// The times at which each node acknowledged writes, in order. They show that it still led.
struct Acknowledgements<'a>(BTreeMap<&'a str, Vec<u64>>);

impl<'a> Acknowledgements<'a> {
    /// Empty if it is unknown which operations are writes.
    fn of(summary: &Summary, history: &'a History) -> Acknowledgements<'a> {
        let mut acks: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        if let Some(writes) = Writes::of(&summary.checks, history) {
            let is_sign =
                |operation: &Operation<'_>| operation.outcome == Outcome::Ok && writes.has(operation);
            for operation in history.operations().filter(is_sign) {
                if let (Some(node), Some(ended)) = (operation.node, operation.completed) {
                    acks.entry(node).or_default().push(ended.time);
                }
            }
        }
        acks.values_mut().for_each(|times| times.sort_unstable());
        Acknowledgements(acks)
    }

    /// The node's last acknowledged write between two times, or `from` if there is none.
    fn last(&self, node: &str, from: u64, to: u64) -> u64 {
        let times = self.0.get(node).map_or(&[][..], Vec::as_slice);
        let before = times.partition_point(|&at| at <= to).checked_sub(1);
        before.map_or(from, |last| times[last].max(from))
    }
}

/// The leaders up to `until`, in nanoseconds; none if no node ever reported that it leads.
pub fn leadership(
    summary: &Summary,
    history: &History,
    timeline: &Timeline,
    until: u64,
) -> Option<LeaderHistory> {
    let (faults, nodes) = (Vec::from_iter(history.applied_faults()), &summary.nodes);
    let acks = Acknowledgements::of(summary, history);
    let mut by_node: BTreeMap<&str, Vec<&Metric>> = BTreeMap::new();
    let metrics = with_pauses(&timeline.samples, &history.faults);
    for metric in metrics.iter().filter(|metric| metric.time < until) {
        by_node.entry(&metric.node).or_default().push(metric);
    }
    let mut named: BTreeSet<&str> = nodes.iter().map(String::as_str).collect();
    named.extend(by_node.keys());
    let nodes: Vec<String> = named.into_iter().map(str::to_owned).collect();
    let mut reigns = Vec::new();
    for (node, said) in by_node {
        let cuts = without_majority(history, &nodes, node, until);
        let own = reigns_of(node, &said, &faults, &acks, until);
        reigns.extend(own.into_iter().flat_map(|reign| outside(reign, &cuts, &acks)));
    }
    let reigns = without_replaced(deposed(reigns));
    let first = reigns.first()?;
    let mut leaders = LeaderHistory {
        first: first.node.clone(),
        watched_ns: until - first.from,
        ..LeaderHistory::default()
    };
    let mut covered: Option<&Reign> = None;
    let mut leader: Option<&Reign> = None;
    for reign in &reigns {
        let gap = covered.filter(|before| before.to < reign.from);
        if let Some(before) = gap {
            leaders.gaps.push(before.gap(reign.from, Some(reign)));
        }
        // Without terms, nothing tells a node that was elected again from one that always leads.
        let is_another = |before: &Reign| before.node != reign.node || !reign.resumed && reign.term > Some(0);
        if leader.is_some_and(is_another) {
            leaders.changes.push(Change {
                node: reign.node.clone(),
                term: reign.term,
                at: reign.from,
                without_ns: gap.map_or(0, |before| reign.from - before.to),
            });
        }
        leader = Some(reign);
        if covered.is_none_or(|before| before.to < reign.to) {
            covered = Some(reign);
        }
    }
    if let Some(last) = covered.filter(|last| last.to < until) {
        leaders.gaps.push(last.gap(until, None));
    }
    Some(leaders)
}

/// When a node led, judging only by its reports and its silence.
fn reigns_of(
    node: &str,
    said: &[&Metric],
    faults: &[Injection<'_>],
    acks: &Acknowledgements<'_>,
    until: u64,
) -> Vec<Reign> {
    let mut reigns: Vec<Reign> = Vec::new();
    let mut open: Option<Reign> = None;
    let mut heard = 0;
    // Since when it has not answered.
    let mut silent: Option<u64> = None;
    // Network faults leave the process running.
    let is_on_it =
        |it: &FaultEvent| it.value.links.is_empty() && it.value.nodes.iter().any(|hit| hit == node);
    let faults = Vec::from_iter(faults.iter().copied().filter(|it| is_on_it(it.event)));
    // When a fault ended a leadership that was last seen at `heard`, and was known to be over at `known`.
    let hit = |heard: u64, known: u64| {
        let fault = hit(&faults, heard, known)?;
        // Before a fault acts, its victims are chosen, for which all nodes are asked.
        let at = acks.last(node, began(fault).max(heard), fault.time.min(known));
        Some((at, fault))
    };
    let ended = |heard: u64, known: u64, otherwise: End| match hit(heard, known) {
        Some((at, fault)) => (at, End::Hit(were(fault))),
        None => (known, otherwise),
    };
    for metric in said {
        let now = metric.time;
        if !metric.up {
            silent.get_or_insert(now);
            continue;
        }
        let is_leader = metric.role.as_deref().is_some_and(leads);
        match open.take() {
            Some(mut reign) if is_leader => {
                // It may only have been slow to answer: then nothing has ended.
                let stopped = silent.and_then(|silent| hit(heard, silent));
                if let Some((at, fault)) = stopped {
                    let same_term = metric.term == reign.term && (metric.term.is_some() || is_pause(fault));
                    let next = Reign {
                        term: metric.term,
                        from: if same_term { healed(&faults, at, now) } else { now },
                        resumed: same_term,
                        ..reign.clone()
                    };
                    (reign.to, reign.end) = (at, End::Hit(were(fault)));
                    reigns.push(reign);
                    open = Some(next);
                } else {
                    reign.term = reign.term.max(metric.term);
                    open = Some(reign);
                }
            }
            Some(mut reign) => {
                (reign.to, reign.end) = match silent {
                    Some(silent) => ended(heard, silent, End::Silent),
                    None => ended(heard, now, End::SteppedDown),
                };
                reigns.push(reign);
            }
            None if is_leader => {
                open = Some(Reign {
                    node: node.to_owned(),
                    term: metric.term,
                    from: now,
                    to: until,
                    end: End::Lasted,
                    resumed: false,
                });
            }
            None => {}
        }
        (heard, silent) = (now, None);
    }
    if let Some(mut reign) = open {
        if let Some(silent) = silent {
            (reign.to, reign.end) = ended(heard, silent, End::Silent);
        }
        reigns.push(reign);
    }
    reigns
}

/// The first of a node's faults that was being injected between two times.
fn hit<'a>(faults: &[Injection<'a>], heard: u64, known: u64) -> Option<&'a FaultEvent> {
    let injected = faults.iter().map(|it| it.event);
    let near = injected.filter(|fault| began(fault) <= known && fault.time >= heard);
    near.min_by_key(|fault| began(fault))
}

/// When the node was resumed between two times; `to` if that is unknown.
fn healed(faults: &[Injection<'_>], from: u64, to: u64) -> u64 {
    let ends = faults.iter().map(|it| it.certain().end);
    ends.filter(|at| (from..=to).contains(at)).max().unwrap_or(to)
}

/// The parts of a leadership outside of these sorted intervals.
fn outside(reign: Reign, cuts: &[NoMajority], acks: &Acknowledgements<'_>) -> Vec<Reign> {
    let mut left = Vec::new();
    let mut rest = reign;
    for &NoMajority { from, sure, to } in cuts {
        let from = acks.last(&rest.node, from, sure.min(to));
        if to <= rest.from || from >= rest.to {
            continue;
        }
        if from > rest.from {
            left.push(Reign {
                to: from,
                end: End::CutOff,
                ..rest.clone()
            });
        }
        if to >= rest.to {
            return left;
        }
        (rest.from, rest.resumed) = (to, true);
    }
    left.push(rest);
    left
}

/// Ends each leadership when a later term begins, and sorts them by time.
fn deposed(mut reigns: Vec<Reign>) -> Vec<Reign> {
    // When a term or a later one began.
    let mut begins: BTreeMap<u64, u64> = BTreeMap::new();
    for (term, from) in reigns.iter().filter_map(|reign| Some((reign.term?, reign.from))) {
        let first = begins.entry(term).or_insert(from);
        *first = from.min(*first);
    }
    let mut earliest = u64::MAX;
    for first in begins.values_mut().rev() {
        earliest = earliest.min(*first);
        *first = earliest;
    }
    for reign in &mut reigns {
        let later = reign
            .term
            .and_then(|term| begins.range((Excluded(term), Unbounded)).next());
        if let Some((_, &since)) = later
            && since < reign.to
        {
            (reign.to, reign.end) = (since, End::Deposed);
        }
    }
    reigns.retain(|reign| reign.from < reign.to);
    reigns.sort_by_key(|reign| reign.from);
    reigns
}

/// For systems without terms: drops a leader that comes back and does not yet know that it was replaced.
fn without_replaced(reigns: Vec<Reign>) -> Vec<Reign> {
    let mut left: Vec<Reign> = Vec::new();
    for reign in reigns {
        let is_replaced = |last: &Reign| last.node != reign.node && reign.to <= last.to;
        if !(reign.resumed && reign.term.is_none() && left.last().is_some_and(is_replaced)) {
            left.push(reign);
        }
    }
    left
}

#[cfg(test)]
mod tests;
