//! The data for the commit index and the applied index of each node over time.

use std::collections::{BTreeMap, BTreeSet};

use partita_stored_run::Metric;
use serde::Serialize;

use super::seconds;

/// How many points a node has at most; of each stretch of time the last.
const POINTS_MAX: u64 = 250;

/// The indexes of one node.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Progress {
    node: String,
    /// Triples of seconds, commit index and applied index. -1 stands for unknown, and breaks the line.
    points: Vec<f64>,
}

/// The indexes of every node that reported any, in the order of the nodes. Empty if the system has no log.
pub(super) fn progress(metrics: &[Metric], nodes: &[String], end_ns: u64) -> Vec<Progress> {
    let cell_ns = (end_ns / POINTS_MAX).max(1);
    // For each node and cell of time: the last sample, and whether the node gave no index since the one before.
    let mut by_node: BTreeMap<&str, BTreeMap<u64, (&Metric, bool)>> = BTreeMap::new();
    let mut silent: BTreeSet<&str> = BTreeSet::new();
    for metric in metrics {
        if metric.commit.max(metric.applied) > Some(0) {
            let cells = by_node.entry(&metric.node).or_default();
            let cell = cells.entry(metric.time / cell_ns).or_insert((metric, false));
            *cell = (metric, silent.remove(metric.node.as_str()) || cell.1);
        } else if !metric.up || metric.commit.or(metric.applied).is_some() {
            // A status has 0 for what the node did not report.
            silent.insert(&metric.node);
        }
    }
    let mut all: Vec<Progress> = by_node
        .into_iter()
        .map(|(node, cells)| Progress {
            node: node.to_owned(),
            points: points(cells.into_values()),
        })
        .collect();
    let place = |node: &str| nodes.iter().position(|known| known == node);
    all.sort_by_key(|progress| place(&progress.node).unwrap_or(usize::MAX));
    all
}

/// The line breaks where the node gave no index, and where an index falls: it restarted, and knows less than before.
fn points<'a>(samples: impl Iterator<Item = (&'a Metric, bool)>) -> Vec<f64> {
    let mut points = Vec::new();
    let mut before: Option<&Metric> = None;
    for (metric, was_silent) in samples {
        let time = (seconds(metric.time) * 1e3).round() / 1e3;
        let breaks =
            |before: &Metric| was_silent || metric.commit < before.commit || metric.applied < before.applied;
        if before.is_some_and(breaks) {
            points.extend([time, -1.0, -1.0]);
        }
        let number = |index: Option<u64>| index.filter(|&it| it > 0).map_or(-1.0, |index| index as f64);
        points.extend([time, number(metric.commit), number(metric.applied)]);
        before = Some(metric);
    }
    points
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_each_stretch_the_last_is_kept_and_silence_is_reported() {
        let says = |time: u64, commit: Option<u64>| Metric {
            time,
            node: "n1".into(),
            commit,
            applied: Some(time),
            ..Metric::default()
        };
        let metrics: Vec<Metric> = (0..1_000).map(|i| says(i * 1_000_000_000, None)).collect();
        let progress = progress(&metrics, &["n1".into()], 1_000_000_000_000);
        assert_eq!(progress.len(), 1);
        assert_eq!(progress[0].points.len() as u64, POINTS_MAX * 3);
        assert_eq!(progress[0].points[..3], [3.0, -1.0, 3e9]);
    }

    #[test]
    fn no_line_crosses_what_was_not_reported_or_leads_down() {
        let said = [Some(50), None, Some(60), Some(70), Some(0), Some(80), Some(5)];
        let says = |(second, position): (u64, Option<u64>)| Metric {
            time: second * 1_000_000_000,
            node: "n1".into(),
            up: position.is_some(),
            commit: position,
            applied: position,
            ..Metric::default()
        };
        let metrics: Vec<Metric> = (0..).zip(said).map(says).collect();
        let points = &progress(&metrics, &[], 6_000_000_000)[0].points;
        let committed: Vec<f64> = points.chunks(3).map(|point| point[1]).collect();
        assert_eq!(committed, [50.0, -1.0, 60.0, 70.0, -1.0, 80.0, -1.0, 5.0]);
    }
}
