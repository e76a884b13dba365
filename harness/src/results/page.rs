//! The page of a result: one HTML file without scripts, with links to the reports of its runs.

use std::path::Path;

use partita_checker::Verdict;
use partita_stored_run::RunFile;

use super::nights::Night;
use super::test::{Attempt, TestResult};
use super::{Overview, Row};
use crate::text::html_builder::Column::{Labeled, Long, Name, Number, Short};
use crate::text::html_builder::{Frame, Html, bars, cells, html, mark, table};

pub(super) fn page(it: &Overview<'_>) -> String {
    let verdicts = it.nights.iter().map(|it| it.verdict).chain([it.verdict]);
    let verdicts = html!(
        "<p>Each night, the latest last: {}",
        Html::from_iter(verdicts.map(mark))
    );
    let findings = it.findings.iter();
    let findings = findings.map(|(target, it)| html!("<h2>Findings in {}</h2>\n{}", target, it.html()));
    let has_passed = |done: &TestResult| done.verdict == Verdict::Valid;
    let left = it.tests.iter().filter(|it| it.result.is_none());
    let evidence = [
        it.notes().map(|it| html!("<p>{}\n", it)).collect(),
        findings.collect(),
        tests("Failed", it, |row, done| !row.is_canary && !has_passed(done)),
        tests(
            "Canaries: runs with a deliberate bug that must be found",
            it,
            |row, _| row.is_canary,
        ),
        tests("Passed", it, |row, done| !row.is_canary && has_passed(done)),
        list("Not done", left.map(|it| html!("{}", it.name))),
        earlier_nights(it.nights),
    ];
    let runs = it.other_runs.iter();
    let runs = Html::from_iter(runs.map(|(run, why)| html!("<li>{}\n", link(run, why))));
    let side = [
        bars(it.charts.iter().map(|(title, counts)| (&**title, counts.clone()))),
        list("What was not checked", it.gaps.iter().map(|it| html!("{}", it))),
        only_if(
            !it.other_runs.is_empty(),
            html!(
                "<details><summary>Other runs that were kept</summary><ul>\n{}</ul></details>\n",
                runs
            ),
        ),
        only_if(
            !it.details.is_empty(),
            html!(
                "<details><summary>All figures</summary><pre>{}</pre></details>\n",
                it.details
            ),
        ),
    ];
    let frame = Frame {
        verdict: it.verdict,
        subject: it.subject.clone(),
        reason: &it.reason,
        findings: it.findings.iter().map(|(_, it)| it.links()).collect(),
        strip: html!(
            "{}<p class=\"brief\">{}\n",
            only_if(!it.nights.is_empty(), verdicts),
            it.work
        ),
        evidence: Html::from_iter(evidence),
        side: Html::from_iter(side),
    };
    frame.page(&format!("{}, {}", it.command, it.verdict))
}

fn only_if(is_shown: bool, part: Html) -> Html {
    Html::from_iter(is_shown.then_some(part))
}

fn link(run: &Path, text: &str) -> Html {
    html!("<a href=\"{}\">{}</a>", RunFile::Report.of(run).display(), text)
}

fn list(heading: &str, items: impl Iterator<Item = Html>) -> Html {
    let items = Html::from_iter(items.map(|it| html!("<li>{}\n", it)));
    only_if(
        !items.0.is_empty(),
        html!("<h2>{}</h2>\n<ul>\n{}</ul>\n", heading, items),
    )
}

/// A table of the tests that have a result, and belong below this heading.
fn tests(heading: &str, overview: &Overview<'_>, belongs: impl Fn(&Row<'_>, &TestResult) -> bool) -> Html {
    let attempt = |it: &Attempt| {
        let report = Html::from_iter(it.run.iter().map(|run| link(run, "report")));
        html!("<p>{} {} <code>{}</code>", mark(it.verdict), report, it.command)
    };
    let rows = Vec::from_iter(overview.tests.iter().filter_map(|row| {
        let done = row.result.filter(|done| belongs(row, done))?;
        // A canary passes when one of its runs is invalid, so "valid" would contradict the attempt beside it.
        let outcome = match row.is_canary && done.verdict == Verdict::Valid {
            true => html!(r#"<span class="mark valid">✓ {}</span>"#, "caught"),
            false => mark(done.verdict),
        };
        let why = html!(
            "{}{}",
            done.reason,
            Html::from_iter(done.attempts.iter().map(attempt))
        );
        Some(cells![
            row.name,
            outcome,
            why,
            done.rate().unwrap_or_default(),
            done.seconds.round()
        ])
    }));
    let columns = [
        Name("what"),
        Short("verdict"),
        Long("why, and each attempt"),
        Number("ok/s"),
        Number("seconds"),
    ];
    only_if(
        !rows.is_empty(),
        html!("<h2>{}</h2>\n{}", heading, table(columns, rows.into_iter())),
    )
}

fn earlier_nights(nights: &[Night]) -> Html {
    let rows = nights.iter().rev().map(|it| {
        let reset = Html::from_iter(it.reset.iter().map(|it| html!("<p class=\"dim\">{}", it)));
        cells![
            it.started,
            it.checkout(),
            mark(it.verdict),
            html!("{}{}", it.reason, reset)
        ]
    });
    let columns = [
        Name("started"),
        Labeled("commit"),
        Short("verdict"),
        Long("result"),
    ];
    only_if(
        !nights.is_empty(),
        html!("<h2>Earlier nights</h2>\n{}", table(columns, rows)),
    )
}
