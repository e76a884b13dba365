//! The page of a night: one HTML file without scripts, with links to the reports of its runs.

use partita_checker::Verdict;

use super::cell::{Attempt, Cell, CellResult};
use super::directory::NightDir;
use super::summary::NightSummary;
use crate::text::html_builder::Column::{Long, Name, Number, Short};
use crate::text::html_builder::{Html, banner, bars, cells, html, mark, table};

/// `index.html`.
pub(super) fn page(dir: &NightDir, summary: &NightSummary) -> String {
    let night = &dir.night;
    let (mut failed, mut canaries, mut passed, mut left) = (vec![], vec![], vec![], vec![]);
    for (number, cell) in night.cells.iter().enumerate() {
        let done = dir.done.get(&number);
        match done {
            _ if cell.canary.is_some() => canaries.push(row(cell, done)),
            Some(it) if it.verdict == Verdict::Valid => passed.push(row(cell, done)),
            Some(_) => failed.push(row(cell, done)),
            None => {}
        }
        left.extend(done.is_none().then(|| html!("<li>{}\n", cell.name)));
    }
    let section = |heading: &str, rows: Vec<[Html; 6]>| {
        let columns = [
            Name("what"),
            Short("verdict"),
            Long("why"),
            Number("ok/s"),
            Number("seconds"),
            Long("attempts"),
        ];
        html!("<h2>{}</h2>\n{}", heading, table(columns, rows.into_iter()))
    };
    let about = format!(
        "{}, started {}, seed {}{}, {} at a time, Partita {}",
        night.matrix,
        night.started,
        night.seed,
        night.part(),
        night.jobs,
        night.version
    );
    let parts = [
        Some(banner(summary.verdict, &summary.reason)),
        Some(html!("<p>{}.\n<p class=\"dim\">{}\n", summary.work(), about)),
        Some(
            summary
                .warnings
                .iter()
                .map(|warning| html!("<p>Warning: {}\n", warning))
                .collect(),
        ),
        Some(Html::from_iter(dir.groups().iter().map(|(target, groups)| {
            html!("<h2>Findings in {}</h2>\n{}", target, groups.html())
        }))),
        (!failed.is_empty()).then(|| section("Failed", failed)),
        Some(bars([(
            "Faults that took effect",
            summary.faults.clone().into_iter().collect(),
        )])),
        Some(section(
            "Canaries: runs with a deliberate bug that must be found",
            canaries,
        )),
        Some(section("Passed", passed)),
        (!left.is_empty()).then(|| {
            html!(
                "<h2>{}</h2>\n<ul>\n{}</ul>\n",
                if night.missing_shards.is_empty() {
                    "Not started in time"
                } else {
                    "Not done"
                },
                Html::from_iter(left)
            )
        }),
    ];
    let title = format!("{}, {}", summary.verdict, night.started);
    crate::text::html_builder::page(&title, &parts.into_iter().flatten().collect())
}

fn row(cell: &Cell, done: Option<&CellResult>) -> [Html; 6] {
    let Some(done) = done else {
        return cells![cell.name, "not done", "", "", "", ""];
    };
    let attempt = |it: &Attempt| {
        let link = it
            .run
            .iter()
            .map(|run| html!(r#"<a href="{}/report.html">report</a> "#, run.display()));
        html!(
            "<div>{} {}<code>{}</code></div>",
            mark(it.verdict),
            Html::from_iter(link),
            it.command
        )
    };
    let attempts: Html = done.attempts.iter().map(attempt).collect();
    // A canary passes when one of its runs is invalid, so "valid" would contradict the attempt beside it.
    let outcome = match cell.canary.is_some() && done.verdict == Verdict::Valid {
        true => html!(r#"<span class="mark valid">✓ {}</span>"#, "caught"),
        false => mark(done.verdict),
    };
    let (rate, seconds) = (done.rate().unwrap_or_default(), done.seconds.round());
    cells![cell.name, outcome, done.reason, rate, seconds, attempts]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nights::night::summary::tests::sample_night;
    use crate::text::html_builder::STYLE;

    #[test]
    fn a_night_as_a_page() {
        let home = tempfile::tempdir().unwrap();
        let dir = sample_night(home.path());
        let page = page(&dir, &NightSummary::of(&dir));
        assert!(!page.contains("<b>") && !page.contains("<write>"), "{page}");
        assert!(page.contains("<a href=\"runs/a/report.html\">"), "{page}");
        insta::assert_snapshot!(
            page.replace(STYLE, "")
                .replace(partita_reports::markup::STYLE, "")
        );
    }
}
