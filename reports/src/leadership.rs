//! Who led when, and when nobody did: from what the nodes said of themselves, in their logs and when they were asked,
//! from the faults that were done to them, and from the writes that they answered meanwhile.
//!
//! A leadership begins when the node first says that it leads. It ends at the first of these:
//!
//! - the node says that it is something else;
//! - the node is paused; or it falls silent, and a fault had just been done to it, such as a kill;
//! - partitions part it from so many others that no majority is left to it. It may go on saying that it leads;
//! - another node leads a later term.
//!
//! *Without a leader* is all the time between the first leadership and the end that none covers. A leader that comes
//! back as such, as after a short pause, leads again from then on.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use partita_checker::run::Writes;
use partita_history::{FaultEvent, FaultPhase, Operation, Outcome};

use crate::events::{began, injected};
use crate::evidence::{self, Alone};
use crate::load::Run;
use crate::roles::{RoleSamples, is_pause, leads};
use crate::run::Metric;

/// Why a leadership ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The node said that it leads no more.
    SteppedDown,
    /// A fault hit the node, and it fell silent: what happened to it, to follow "n1 was".
    Hit(String),
    /// Partitions left no majority to it.
    CutOff,
    /// It fell silent, and nobody knows why.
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

/// A stretch of time without a leader, in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Gap {
    pub(crate) from: u64,
    pub(crate) to: u64,
    /// Who led before, and why no longer.
    pub(crate) last: String,
    pub(crate) why: End,
    /// Who led next, and in which term; none until the end.
    pub(crate) next: Option<(String, Option<u64>)>,
}

/// Another leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) node: String,
    pub(crate) term: Option<u64>,
    pub(crate) at: u64,
    /// How long there was none before; 0 where one followed the other at once.
    pub(crate) without_ns: u64,
}

/// Who led when.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LeaderHistory {
    /// Who led first.
    pub(crate) first: String,
    pub(crate) changes: Vec<Change>,
    pub(crate) gaps: Vec<Gap>,
    /// From the first leadership to the end, in nanoseconds.
    pub(crate) watched_ns: u64,
}

impl LeaderHistory {
    /// How long there was no leader, in all.
    pub(crate) fn without_ns(&self) -> u64 {
        self.gaps.iter().map(|gap| gap.to - gap.from).sum()
    }

    /// The longest time without a leader.
    pub(crate) fn longest_ns(&self) -> u64 {
        self.gaps.iter().map(|gap| gap.to - gap.from).max().unwrap_or(0)
    }
}

/// When each node answered writes with success, in order: a sign that it still led.
pub(crate) struct Signs<'a>(BTreeMap<&'a str, Vec<u64>>);

impl<'a> Signs<'a> {
    /// Of a run; there are none where it is not known which operations are writes.
    pub(crate) fn of(run: &'a Run) -> Signs<'a> {
        let mut signs: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        if let Some(writes) = Writes::of(&run.summary.checks, &run.history) {
            let is_sign =
                |operation: &Operation<'_>| operation.outcome == Outcome::Ok && writes.has(operation);
            for operation in run.history.operations().filter(is_sign) {
                if let (Some(node), Some(ended)) = (operation.node, operation.completed) {
                    signs.entry(node).or_default().push(ended.time);
                }
            }
        }
        signs.values_mut().for_each(|times| times.sort_unstable());
        Signs(signs)
    }

    /// The last sign of a node between two times; the first of them if there is none.
    fn last(&self, node: &str, from: u64, to: u64) -> u64 {
        let times = self.0.get(node).map_or(&[][..], Vec::as_slice);
        let before = times.partition_point(|&at| at <= to).checked_sub(1);
        before.map_or(from, |last| times[last].max(from))
    }
}

/// Who led until a time, in nanoseconds; none where no node ever said that it leads.
pub(crate) fn leadership(run: &Run, told: &RoleSamples<'_>, until: u64) -> Option<LeaderHistory> {
    let (faults, nodes) = (&run.history.faults, &run.summary.nodes);
    let signs = Signs::of(run);
    let mut by_node: BTreeMap<&str, Vec<&Metric>> = BTreeMap::new();
    let metrics = told.with_pauses(faults);
    for metric in metrics.iter().filter(|metric| metric.time < until) {
        by_node.entry(&metric.node).or_default().push(metric);
    }
    let mut named: BTreeSet<&str> = nodes.iter().map(String::as_str).collect();
    named.extend(by_node.keys());
    let nodes: Vec<String> = named.into_iter().map(str::to_owned).collect();
    let mut reigns = Vec::new();
    for (node, said) in by_node {
        let cuts = evidence::without_majority(faults, &nodes, node, until);
        let own = reigns_of(node, &said, faults, &signs, until);
        reigns.extend(own.into_iter().flat_map(|reign| less(reign, &cuts, &signs)));
    }
    let reigns = without_replaced(deposed(reigns));
    let first = reigns.first()?;
    let mut led = LeaderHistory {
        first: first.node.clone(),
        watched_ns: until - first.from,
        ..LeaderHistory::default()
    };
    let mut covered: Option<&Reign> = None;
    let mut leader: Option<&Reign> = None;
    for reign in &reigns {
        let gap = covered.filter(|before| before.to < reign.from);
        if let Some(before) = gap {
            led.gaps.push(Gap {
                from: before.to,
                to: reign.from,
                last: before.node.clone(),
                why: before.end.clone(),
                next: Some((reign.node.clone(), reign.term)),
            });
        }
        let is_another = |before: &Reign| before.node != reign.node || !reign.resumed;
        if leader.is_some_and(is_another) {
            led.changes.push(Change {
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
        led.gaps.push(Gap {
            from: last.to,
            to: until,
            last: last.node.clone(),
            why: last.end.clone(),
            next: None,
        });
    }
    Some(led)
}

/// When a node led, as far as its own words and its silence tell.
fn reigns_of(
    node: &str,
    said: &[&Metric],
    faults: &[FaultEvent],
    signs: &Signs<'_>,
    until: u64,
) -> Vec<Reign> {
    let mut reigns: Vec<Reign> = Vec::new();
    let mut open: Option<Reign> = None;
    let mut heard = 0;
    // Since when it has not answered.
    let mut silent: Option<u64> = None;
    let faults: Vec<&FaultEvent> = faults
        .iter()
        // What is done to links leaves the process alone.
        .filter(|fault| fault.value.links.is_empty() && fault.value.nodes.iter().any(|hit| hit == node))
        .collect();
    // When a leadership ended of which the node was last heard at one time, and of which it was known at another that it
    // was over; `otherwise`, if no fault explains it.
    let hit = |heard: u64, known: u64| {
        let fault = hit(&faults, heard, known)?;
        // Before a fault acts, its victims are chosen, for which all nodes are asked.
        let at = signs.last(node, began(fault).max(heard), fault.time.min(known));
        Some((at, fault))
    };
    let ended = |heard: u64, known: u64, otherwise: End| match hit(heard, known) {
        Some((at, fault)) => (at, End::Hit(evidence::were(fault))),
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
                    (reign.to, reign.end) = (at, End::Hit(evidence::were(fault)));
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

/// Of the faults that were done to a node, the one that was under way between two times.
fn hit<'a>(faults: &[&'a FaultEvent], heard: u64, known: u64) -> Option<&'a FaultEvent> {
    let injected = faults.iter().copied().filter(|fault| injected(fault));
    let near = injected.filter(|fault| began(fault) <= known && fault.time >= heard);
    near.min_by_key(|fault| began(fault))
}

/// When the node was let go on, between two times; the later one if nobody knows.
fn healed(faults: &[&FaultEvent], from: u64, to: u64) -> u64 {
    let healed = faults
        .iter()
        .filter(|fault| fault.value.phase == FaultPhase::Healed);
    let times = healed
        .map(|fault| began(fault))
        .filter(|at| (from..=to).contains(at));
    times.max().unwrap_or(to)
}

/// What is left of a leadership without these times, which are in order.
fn less(reign: Reign, cuts: &[Alone], signs: &Signs<'_>) -> Vec<Reign> {
    let mut left = Vec::new();
    let mut rest = reign;
    for &Alone { from, sure, to } in cuts {
        let from = signs.last(&rest.node, from, sure.min(to));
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

/// In order of time, and without what was left of a leadership when a later term had begun.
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

/// Where there are no terms: without a leader that comes back and has not yet heard that another was elected meanwhile.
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
