//! The section of the index that shows verdicts and throughput from one matrix run to the next.

use std::collections::BTreeMap;

use maud::{Markup, html};

use super::url::encode;
use crate::results::matrix::MatrixDir;
use crate::results::matrix::summary::MatrixSummary;
use crate::text::html::Column::{Labeled, Long, Name, Short};
use crate::text::html::{cells, mark, prose, table};

/// How many matrix runs are shown: the last ones.
const MATRIX_RUNS: usize = 30;

/// A table of the matrix runs, the newest first, and a line for each target's throughput. Nothing where there is no matrix run.
pub(super) fn section(matrix_runs: &[(String, MatrixDir)]) -> Markup {
    if matrix_runs.is_empty() {
        return Markup::default();
    }
    let shown = &matrix_runs[matrix_runs.len().saturating_sub(MATRIX_RUNS)..];
    let rows = shown.iter().rev().map(|(name, dir)| {
        let summary = MatrixSummary::of(dir);
        let link = html! { a href={ "/files/" (encode(name)) "/index.html" } { (dir.matrix.started) } };
        let canaries = format!("{} of {}", summary.canaries.0, summary.canaries.1);
        cells![
            link,
            mark(summary.verdict),
            summary.counts().join(", "),
            canaries,
            prose(&summary.reason)
        ]
    });
    let columns = [
        Name("matrix run"),
        Short("verdict"),
        Short("tests"),
        Labeled("canaries"),
        Long("why"),
    ];
    let throughput = throughput(shown);
    html! {
        h2 { "Matrix runs" }
        (table(columns, rows))
        @if shown.len() > 1 && !throughput.is_empty() {
            h3 { "Median throughput of valid runs per matrix run (ok operations per second)" }
            table.cards {
                @for (target, points) in &throughput {
                    tr {
                        th scope="row" { (target) }
                        td { (sparkline(target, points, shown.len())) }
                        td.number { (points.last().map_or(0.0, |(_, rate)| rate.round()).to_string()) }
                    }
                }
            }
        }
    }
}

/// For each target, the matrix runs by number, and the median of its runs in each.
fn throughput(matrix_runs: &[(String, MatrixDir)]) -> BTreeMap<&str, Vec<(usize, f64)>> {
    let mut lines: BTreeMap<&str, Vec<(usize, f64)>> = BTreeMap::new();
    for (number, (_, dir)) in matrix_runs.iter().enumerate() {
        for (target, mut rates) in dir.throughput(|test| &test.target) {
            rates.sort_by(f64::total_cmp);
            lines
                .entry(target)
                .or_default()
                .push((number, rates[rates.len() / 2]));
        }
    }
    lines
}

/// A small picture of the points.
fn sparkline(name: &str, points: &[(usize, f64)], matrix_runs: usize) -> Markup {
    const WIDTH: f64 = 360.0;
    const HEIGHT: f64 = 40.0;
    let most = points.iter().map(|(_, rate)| *rate).fold(1.0, f64::max);
    let step = WIDTH / (matrix_runs.max(2) - 1) as f64;
    let places: Vec<_> = points
        .iter()
        .map(|(matrix, rate)| {
            format!(
                "{:.1},{:.1}",
                *matrix as f64 * step,
                HEIGHT - HEIGHT * rate / most
            )
        })
        .collect();
    let first = points.first().map_or(0.0, |(_, rate)| *rate);
    let last = points.last().map_or(0.0, |(_, rate)| *rate);
    let label = format!("{name}: {first:.0} at first, {last:.0} in the end, {most:.0} at most");
    let view = format!("-3 -3 {} {}", WIDTH + 6.0, HEIGHT + 6.0);
    html! {
        svg viewBox=(view) width="360" height="46" role="img" aria-label=(label) {
            polyline points=(places.join(" ")) fill="none" stroke="currentColor" stroke-width="2" {}
            // A single matrix run has no line, so it needs a dot.
            @for (x, y) in places.iter().filter_map(|it| it.split_once(',')) {
                circle cx=(x) cy=(y) r="3" fill="currentColor" {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::matrix::summary::tests::sample_matrix_run;

    #[test]
    fn matrix_runs_are_rows_and_targets_are_lines() {
        let homes = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let matrix_runs: Vec<_> = homes
            .iter()
            .map(|home| ("night-<1>".to_owned(), sample_matrix_run(home.path())))
            .collect();
        let section = section(&matrix_runs).0;
        assert!(section.contains("/files/night-%3C1%3E/index.html"), "{section}");
        assert!(
            section.contains("1 of 1") && section.contains("raft: 388 at first"),
            "{section}"
        );
        assert!(
            !section.contains("<1>") && !section.contains("<write>"),
            "{section}"
        );
        assert_eq!(super::section(&[]).0, "");
    }
}
