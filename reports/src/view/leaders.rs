//! Who led, and when nobody did, in words.

use std::collections::BTreeMap;

use serde::Serialize;

use super::seconds;
use crate::leadership::{Change, End, Gap, leadership};
use crate::load::Run;
use crate::roles::RoleSamples;
use crate::run::Metric;

/// How many stretches and changes are listed.
const LISTED_MAX: usize = 200;

/// How the cluster was led. All times are in seconds.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Leaders {
    /// The share of the time in which there was a leader.
    led: f64,
    /// When there was none.
    without: Vec<(f64, f64)>,
    /// How often that was, and for how long in all, and at the longest.
    times: usize,
    total: f64,
    longest: f64,
    /// How often another leader was elected.
    changes: usize,
    /// Every time without a leader, and every change, in order.
    events: Vec<Happened>,
    left_out: usize,
    /// How often each node was asked.
    resolution: f64,
    /// Whether the logs of all nodes tell of every change.
    exact: bool,
}

/// What became of the leader.
#[derive(Debug, PartialEq, Serialize)]
struct Happened {
    at: f64,
    /// For how long there was none; 0 where one followed the other at once.
    without: f64,
    text: String,
}

/// Of a run whose nodes tell who leads; none of others.
pub(super) fn leaders(run: &Run, told: &RoleSamples<'_>, end_ns: u64) -> Option<Leaders> {
    let led = leadership(run, told, end_ns)?;
    let without = led.gaps.iter().take(LISTED_MAX);
    let at_once = led.changes.iter().filter(|change| change.without_ns == 0);
    let mut events: Vec<Happened> = led.gaps.iter().map(gap).chain(at_once.map(change)).collect();
    events.sort_by(|a, b| a.at.total_cmp(&b.at));
    let left_out = events.len().saturating_sub(LISTED_MAX);
    events.truncate(LISTED_MAX);
    Some(Leaders {
        led: 1.0 - led.without_ns() as f64 / led.watched_ns.max(1) as f64,
        without: without.map(|gap| (seconds(gap.from), seconds(gap.to))).collect(),
        times: led.gaps.len(),
        total: seconds(led.without_ns()),
        longest: seconds(led.longest_ns()),
        changes: led.changes.len(),
        events,
        left_out,
        resolution: resolution(&run.metrics),
        exact: run
            .summary
            .nodes
            .iter()
            .all(|node| told.logged.contains(node.as_str())),
    })
}

fn gap(gap: &Gap) -> Happened {
    let last = &gap.last;
    let why = match &gap.why {
        End::SteppedDown => format!("{last} stepped down"),
        End::Hit(fault) => format!("{last} was {fault}"),
        End::CutOff => format!("{last} was cut off from the majority"),
        End::Silent => format!("{last} stopped answering"),
        End::Deposed => format!("{last} was replaced in a later term"),
        End::Lasted => format!("{last} was no longer leader"),
    };
    let next = match &gap.next {
        Some((node, _)) if node == last => format!("{node} became leader again"),
        Some((node, term)) => format!("{node} became leader{}", in_term(*term)),
        None => "there was no leader until the end".to_owned(),
    };
    Happened {
        at: seconds(gap.from),
        without: seconds(gap.to - gap.from),
        text: format!("{why}, {next}"),
    }
}

fn change(change: &Change) -> Happened {
    Happened {
        at: seconds(change.at),
        without: 0.0,
        text: format!("{} became leader at once{}", change.node, in_term(change.term)),
    }
}

fn in_term(term: Option<u64>) -> String {
    term.map_or(String::new(), |term| format!(" (term {term})"))
}

/// The usual time between two answers of a node, in seconds.
fn resolution(metrics: &[Metric]) -> f64 {
    let mut before: BTreeMap<&str, u64> = BTreeMap::new();
    let mut steps: Vec<u64> = metrics
        .iter()
        .filter_map(|metric| {
            let before = before.insert(&metric.node, metric.time)?;
            Some(metric.time.saturating_sub(before))
        })
        .collect();
    steps.sort_unstable();
    let middle = steps.get(steps.len() / 2).copied().unwrap_or(0);
    (seconds(middle) * 100.0).round() / 100.0
}
