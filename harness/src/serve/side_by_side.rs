//! The page that shows two runs side by side.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::find_runs::RunRow;
use crate::text::html::prose;

/// `/compare?a=...&b=...`.
pub(super) fn page(a: &RunRow, b: &RunRow, latency: impl Fn(&RunRow) -> Option<(f64, f64)>) -> String {
    let runs = [a, b];
    let mut lines = vec![
        line("verdict", runs.map(RunRow::mark)),
        line("why", runs.map(|run| prose(&run.reason))),
        text("anomalies", runs.map(|run| run.anomalies().join(", "))),
        text("target", runs.map(|run| &run.target)),
        text("workload", runs.map(|run| &run.workload)),
        text(
            "deliberate bug",
            runs.map(|run| run.defect.as_deref().unwrap_or("none")),
        ),
        text("nodes", runs.map(|run| run.nodes.len())),
        text("seed", runs.map(|run| run.seed)),
        text("started", runs.map(|run| &run.started)),
        text(
            "seconds",
            runs.map(|run| format!("{:.1}", run.duration_ms as f64 / 1e3)),
        ),
        text(
            "operations per second, asked",
            runs.map(|run| run.rate.asked.round()),
        ),
        text(
            "operations per second, invoked",
            runs.map(|run| run.rate.invoked.round()),
        ),
        text("operations per second, ok", runs.map(|run| run.rate.ok.round())),
    ];
    let latencies = runs.map(|run| latency(run).map(<[f64; 2]>::from));
    for (at, name) in ["median latency, ms", "99th percentile of latency, ms"]
        .iter()
        .enumerate()
    {
        let ms = |it: Option<[f64; 2]>| it.map_or("unknown".into(), |it| format!("{:.1}", it[at]));
        lines.push(text(name, latencies.map(ms)));
    }
    for f in BTreeSet::from_iter(a.operations.keys().chain(b.operations.keys())) {
        let counts = runs.map(|run| run.operations.get(f).cloned().unwrap_or_default());
        let counts = counts.map(|it| format!("{}, {}, {}", it.ok, it.fail, it.info));
        lines.push(text(&format!("{f}: ok, failed, unknown"), counts));
    }
    for fault in BTreeSet::from_iter(a.faults.keys().chain(b.faults.keys())) {
        let counts = runs.map(|run| run.faults.get(fault).cloned().unwrap_or_default());
        let counts = counts.map(|it| format!("{} of {}", it.took, it.planned));
        lines.push(text(&format!("{fault}: injected of planned"), counts));
    }
    for fact in BTreeSet::from_iter(a.facts.keys().chain(b.facts.keys())) {
        lines.push(text(
            fact,
            runs.map(|run| run.facts.get(fact).map_or("", String::as_str)),
        ));
    }
    lines.push(line(
        "reproduce",
        runs.map(|run| html! { code { (run.command) } }),
    ));
    let main = html! {
        main {
            h1 { "Two runs side by side" }
            p { a href="/" { "All runs" } }
            div.wide { table.pairs {
                thead { tr { td {} @for run in runs { th scope="col" { (run.link()) } } } }
                @for line in lines { (line) }
            } }
        }
    };
    crate::text::html::page("two runs", &main)
}

/// A row of the table, in bold if the runs differ in it.
fn line(name: &str, cells: [Markup; 2]) -> Markup {
    let differ = cells[0].0 != cells[1].0;
    html! {
        tr {
            th scope="row" { (name) }
            @for cell in cells { td { @if differ { b { (cell) } } @else { (cell) } } }
        }
    }
}

fn text(name: &str, values: [impl std::fmt::Display; 2]) -> Markup {
    line(name, values.map(|value| html! { (value) }))
}

#[cfg(test)]
mod tests {
    use super::super::find_runs::tests::row;
    use super::*;
    use crate::text::html::tests::unstyled;

    #[test]
    fn two_runs_as_a_page() {
        let rows = (row("20261121T020000Z-<raft>-7", "valid"), row("b", "invalid"));
        let latency = |row: &RunRow| (row.path == "b").then_some((2.0, 31.25));
        let page = unstyled(&page(&rows.0, &rows.1, latency));
        assert!(!page.contains("<raft>") && !page.contains("<script>"), "{page}");
        insta::assert_snapshot!(page);
    }
}
