//! Which links faults have cut and when, and when that left a node without a majority.

use std::collections::BTreeSet;

use partita_history::fault_span::FaultSpan;
use partita_history::{DirectedLink, FaultOutcome, History};

/// Links that a fault cut, and for how long. All times are in nanoseconds.
pub struct Cut {
    pub links: Vec<DirectedLink>,
    /// Whether the links were flapping.
    pub intermittent: bool,
    /// When it began, and when it was certainly complete.
    pub from: (u64, u64),
    /// When its healing began, and when that was certainly complete; none if it never was healed.
    pub to: Option<(u64, u64)>,
}

impl Cut {
    pub fn in_force(&self, now: u64) -> bool {
        self.from.0 <= now && self.to.is_none_or(|(healed, _)| healed > now)
    }

    pub fn touches(&self, node: &str) -> bool {
        self.links.iter().any(|link| link.from == node || link.to == node)
    }
}

/// All confirmed cuts, in the order in which they began.
pub fn cuts(history: &History) -> Vec<Cut> {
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

/// A time in which a node had no majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoMajority {
    pub from: u64,
    /// When it was confirmed: cutting links takes a moment.
    pub sure: u64,
    pub to: u64,
}

/// The intervals before `until` in which steady partitions kept a node from a majority, so that it could not lead.
pub fn without_majority(history: &History, nodes: &[String], node: &str, until: u64) -> Vec<NoMajority> {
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
