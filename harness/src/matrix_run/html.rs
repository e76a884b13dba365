//! The page of a matrix run: one HTML file without scripts, with links to the reports of its runs.

use partita_checker::Verdict;

use super::directory::MatrixDir;
use super::matrix_test::{Attempt, MatrixTest, TestResult};
use super::summary::MatrixSummary;
use crate::text::html_builder::Column::{Long, Name, Number, Short};
use crate::text::html_builder::{Html, banner, bars, cells, html, mark, table};

/// `index.html`.
pub(super) fn page(dir: &MatrixDir, summary: &MatrixSummary) -> String {
    let matrix = &dir.matrix;
    let (mut failed, mut canaries, mut passed, mut left) = (vec![], vec![], vec![], vec![]);
    for (number, test) in matrix.tests.iter().enumerate() {
        let done = dir.done.get(&number);
        match done {
            _ if test.canary.is_some() => canaries.push(row(test, done)),
            Some(it) if it.verdict == Verdict::Valid => passed.push(row(test, done)),
            Some(_) => failed.push(row(test, done)),
            None => {}
        }
        left.extend(done.is_none().then(|| html!("<li>{}\n", test.name)));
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
        matrix.file,
        matrix.started,
        matrix.seed,
        matrix.part(),
        matrix.jobs,
        matrix.version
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
                if matrix.missing_shards.is_empty() {
                    "Not started in time"
                } else {
                    "Not done"
                },
                Html::from_iter(left)
            )
        }),
    ];
    let title = format!("{}, {}", summary.verdict, matrix.started);
    crate::text::html_builder::page(&title, &parts.into_iter().flatten().collect())
}

fn row(test: &MatrixTest, done: Option<&TestResult>) -> [Html; 6] {
    let Some(done) = done else {
        return cells![test.name, "not done", "", "", "", ""];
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
    let outcome = match test.canary.is_some() && done.verdict == Verdict::Valid {
        true => html!(r#"<span class="mark valid">✓ {}</span>"#, "caught"),
        false => mark(done.verdict),
    };
    let (rate, seconds) = (done.rate().unwrap_or_default(), done.seconds.round());
    cells![test.name, outcome, done.reason, rate, seconds, attempts]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix_run::summary::tests::sample_matrix_run;
    use crate::text::html_builder::tests::unstyled;

    #[test]
    fn a_matrix_run_as_a_page() {
        let home = tempfile::tempdir().unwrap();
        let dir = sample_matrix_run(home.path());
        let page = page(&dir, &MatrixSummary::of(&dir));
        assert!(!page.contains("<b>") && !page.contains("<write>"), "{page}");
        assert!(page.contains("<a href=\"runs/a/report.html\">"), "{page}");
        insta::assert_snapshot!(unstyled(&page));
    }
}
