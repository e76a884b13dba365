//! Two runs side by side.

use std::fmt::Write as _;

use partita_reports::escaped;

use super::index::head;
use super::runs::Row;
use super::url::encode;
use crate::html::mark;

/// `/compare?a=...&b=...`.
pub(super) fn page(a: &Row, b: &Row, latency: impl Fn(&Row) -> Option<(f64, f64)>) -> String {
    let latencies = [latency(a), latency(b)];
    let mut out = head("two runs");
    out.push_str("<h1>Two runs side by side</h1>\n<p><a href=\"/\">All runs</a>\n<div class=\"wide\"><table class=\"pairs\"><thead><tr><td>");
    for row in [a, b] {
        let path = escaped(&encode(&row.path));
        let _ = write!(
            out,
            "<th scope=\"col\"><a href=\"/files/{path}/report.html\">{}</a>",
            escaped(&row.path)
        );
    }
    out.push_str("</thead>\n");
    let ms = |latency: Option<f64>| latency.map_or_else(|| "unknown".into(), |ms| format!("{ms:.1}"));
    let mut line = |name: &str, text: &dyn Fn(&Row) -> String| {
        let (left, right) = (text(a), text(b));
        // What differs is what one looks for.
        let (on, off) = if left == right { ("", "") } else { ("<b>", "</b>") };
        let _ = writeln!(
            out,
            "<tr><th scope=\"row\">{}<td>{on}{left}{off}<td>{on}{right}{off}",
            escaped(name)
        );
    };
    let text = |text: &str| escaped(text);
    line("verdict", &|row| {
        row.verdict().map_or_else(|| "none".into(), mark)
    });
    line("why", &|row| text(&row.reason));
    line("anomalies", &|row| text(&row.anomalies().join(", ")));
    line("target", &|row| text(&row.target));
    line("workload", &|row| text(&row.workload));
    line("defect", &|row| text(row.defect.as_deref().unwrap_or("none")));
    line("nodes", &|row| row.nodes.len().to_string());
    line("seed", &|row| row.seed.to_string());
    line("started", &|row| text(&row.started));
    line("seconds", &|row| {
        format!("{:.1}", row.duration_ms as f64 / 1000.0)
    });
    line("operations per second, asked", &|row| {
        format!("{:.0}", row.rate.asked)
    });
    line("operations per second, invoked", &|row| {
        format!("{:.0}", row.rate.invoked)
    });
    line("operations per second, ok", &|row| format!("{:.0}", row.rate.ok));
    let latency = |row: &Row| latencies[usize::from(!std::ptr::eq(row, a))];
    line("median latency, ms", &|row| ms(latency(row).map(|it| it.0)));
    line("99th percentile of latency, ms", &|row| {
        ms(latency(row).map(|it| it.1))
    });
    let names = |of: &dyn Fn(&Row) -> Vec<String>| {
        let mut names = of(a);
        names.extend(of(b));
        names.sort();
        names.dedup();
        names
    };
    for f in names(&|row| row.operations.keys().cloned().collect()) {
        line(&format!("{f}: ok, failed, unknown"), &|row| {
            let count = row.operations.get(&f).cloned().unwrap_or_default();
            format!("{}, {}, {}", count.ok, count.fail, count.info)
        });
    }
    for fault in names(&|row| row.faults.keys().cloned().collect()) {
        line(&format!("{fault}: injected of planned"), &|row| {
            let count = row.faults.get(&fault).cloned().unwrap_or_default();
            format!("{} of {}", count.took, count.planned)
        });
    }
    for fact in names(&|row| row.facts.keys().cloned().collect()) {
        line(&fact, &|row| {
            text(row.facts.get(&fact).map_or("", String::as_str))
        });
    }
    line("reproduce", &|row| format!("<code>{}</code>", text(&row.command)));
    out.push_str("</table></div>\n");
    out
}

#[cfg(test)]
mod tests {
    use super::super::runs::tests::row;
    use super::*;
    use crate::html::STYLE;

    #[test]
    fn two_runs_as_a_page() {
        let rows = (row("20261121T020000Z-<raft>-7", "valid"), row("b", "invalid"));
        let page = page(&rows.0, &rows.1, |row| (row.path == "b").then_some((2.0, 31.25)));
        assert!(!page.contains("<raft>") && !page.contains("<script>"), "{page}");
        insta::assert_snapshot!(page.replace(STYLE, ""));
    }
}
