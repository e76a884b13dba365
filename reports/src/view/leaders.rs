//! The data for the section on leaders: elections, and times without a leader.

use std::collections::BTreeMap;

use partita_stored_run::leadership::{Change, End, Gap, leadership};
use partita_stored_run::timeline::Timeline;
use partita_stored_run::{Metric, Run};
use serde::Serialize;

use super::seconds;

/// How many stretches and changes are listed.
const LISTED_MAX: usize = 200;

/// The leadership of the cluster. All times are in seconds.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Leaders {
    /// The share of the time in which there was a leader.
    led: f64,
    /// The intervals without a leader.
    without: Vec<(f64, f64)>,
    /// Their number, total length and greatest length.
    times: usize,
    total: f64,
    longest: f64,
    /// How often another leader was elected.
    changes: usize,
    /// Every time without a leader, and every change, in order.
    events: Vec<LeaderEvent>,
    left_out: usize,
    /// The interval at which nodes were polled.
    resolution: f64,
    /// Whether all nodes log every change of role.
    exact: bool,
}

/// A change or loss of the leader.
#[derive(Debug, PartialEq, Serialize)]
struct LeaderEvent {
    at: f64,
    /// For how long there was none; 0 where one followed the other at once.
    without: f64,
    text: String,
}

/// None if the nodes do not report their roles.
pub(super) fn leaders(run: &Run, timeline: &Timeline, end_ns: u64) -> Option<Leaders> {
    let led = leadership(&run.summary, &run.history, timeline, end_ns)?;
    let without = led.gaps.iter().take(LISTED_MAX);
    let at_once = led.changes.iter().filter(|change| change.without_ns == 0);
    let mut events: Vec<LeaderEvent> = led
        .gaps
        .iter()
        .map(gap)
        .chain(at_once.map(|it| change(it, timeline)))
        .collect();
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
            .all(|node| timeline.logged.contains(node)),
    })
}

fn gap(gap: &Gap) -> LeaderEvent {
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
        Some((node, _)) if node == last => format!("{node} was the next leader too"),
        Some((node, term)) => format!("{node} became leader{}", in_term(*term)),
        None => "there was no leader until the end".to_owned(),
    };
    LeaderEvent {
        at: seconds(gap.from),
        without: seconds(gap.to - gap.from),
        text: format!("{why}, {next}"),
    }
}

fn change(Change { node, term, at, .. }: &Change, timeline: &Timeline) -> LeaderEvent {
    let text = match term.and_then(|term| Some((term, timeline.rival(node, term)?))) {
        Some((term, rival)) => format!("{node} became leader of term {term}, which {rival} led too"),
        None => format!("{node} became leader at once{}", in_term(*term)),
    };
    LeaderEvent {
        at: seconds(*at),
        without: 0.0,
        text,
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

#[cfg(test)]
mod tests {
    use partita_checker::Verdict;
    use partita_stored_run::{Metric, Run};

    fn page(run: &Run) -> String {
        serde_json::to_string(&crate::view::contents(&crate::Report::of(run)).page).unwrap()
    }

    #[test]
    fn a_system_without_terms_has_no_term_0() {
        let mut run = Run::default();
        run.summary.nodes = vec!["n1".into()];
        run.metrics.extend((0..60).map(|at| Metric {
            time: at * 200_000_000,
            node: "n1".into(),
            up: true,
            role: Some("leader".into()),
            term: Some(0),
            ..Metric::default()
        }));
        let page = page(&run);
        assert!(page.contains(r#""role":"leader","term":null"#), "{page}");
        assert!(!page.contains(r#""term":0"#), "{page}");
    }

    #[test]
    fn a_missing_failover_is_noted_everywhere() {
        let (mut run, told) = (Run::default(), "No failover was tested.");
        (run.summary.verdict, run.summary.facts.missing_failover) = (Verdict::Valid, Some(told.into()));
        for shown in [crate::text(&run, 400, false), crate::markdown(&run), page(&run)] {
            assert!(shown.contains(told) && !shown.contains("weakly"), "{shown}");
        }
    }
}
