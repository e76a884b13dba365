//! The page of a result: one HTML file in the frame of a report, with links to the reports of its runs.

use std::path::Path;

use maud::{Markup, html};
use partita_checker::Verdict;
use partita_stored_run::RunFile;

use super::nights::Night;
use super::test::TestResult;
use super::{Overview, Row};
use crate::text::html::Column::{Labeled, Long, Name, Number, Short};
use crate::text::html::{cells, colours, copied, mark, prose, table};

pub(super) fn page(it: &Overview<'_>) -> String {
    let main = html! {
        main #page {
            header.banner.(colours(it.verdict)) {
                div.told tabindex="0" {
                    h1 { (mark(it.verdict)) (it.news()) span.name { (it.subject) } }
                    p.reason { (prose(&it.reason)) }
                }
                @if it.findings.iter().any(|(_, it)| !it.cases.is_empty()) {
                    nav.findings aria-label="Findings" { @for (_, listing) in &it.findings { (listing.links()) } }
                }
            }
            div.strip {
                @if !it.nights.is_empty() {
                    p { "Each night, the latest last: " @for night in it.nights { (mark(night.verdict)) } (mark(it.verdict)) }
                }
                p.brief { (it.work) }
            }
            div.pane { section.panel aria-label="Evidence" tabindex="0" { (evidence(it)) } }
            section.panel.side aria-label="What was tested" tabindex="0" { (side(it)) }
        }
    };
    crate::text::html::page(&format!("{}, {}{}", it.command, it.verdict, it.news()), &main)
}

fn evidence(it: &Overview<'_>) -> Markup {
    const CANARIES: &str = "Canaries: runs with a deliberate bug that must be found";
    let has_passed = |done: &TestResult| done.verdict == Verdict::Valid;
    let left = it.tests.iter().filter(|it| it.result.is_none());
    html! {
        @for note in it.notes() { p { (prose(&note)) } }
        @for (target, listing) in &it.findings { h2 { "Findings in " (target) } (listing.html()) }
        (tests("Failed", it, |row, done| !row.is_canary && !has_passed(done)))
        (tests(CANARIES, it, |row, _| row.is_canary))
        (tests("Passed", it, |row, done| !row.is_canary && has_passed(done)))
        (list("Not done", &Vec::from_iter(left.map(|it| it.name))))
        (earlier_nights(it.nights))
    }
}

fn side(it: &Overview<'_>) -> Markup {
    let charts = Vec::from_iter(
        it.charts
            .iter()
            .filter_map(|(title, counts)| chart(title, counts)),
    );
    html! {
        @if !charts.is_empty() {
            h2 { "What was reached" }
            div.bars { @for chart in charts { (chart) } }
        }
        (list("What was not checked", &it.gaps))
        @for (label, command) in &it.commands { h2 { (label) } (copied(command)) }
        @if !it.other_runs.is_empty() {
            details {
                summary { "Other runs that were kept" }
                ul { @for (run, why) in &it.other_runs { li { (link(run, why)) } } }
            }
        }
        @if !it.details.is_empty() {
            details {
                summary { "All figures" }
                pre { @for line in it.details.lines() { (prose(line)) "\n" } }
            }
        }
    }
}

/// A bar for each count. The counts of zero share a line.
fn chart(title: &str, counts: &[(String, u64)]) -> Option<Markup> {
    let most = counts.iter().map(|it| it.1).max()?;
    let never = Vec::from_iter(counts.iter().filter(|it| it.1 == 0).map(|it| &*it.0));
    Some(html! {
        table {
            caption { (title) }
            @for (name, count) in counts.iter().filter(|it| it.1 > 0) {
                tr {
                    th scope="row" { (name) }
                    td.number { (count) }
                    td { i style={ "width: " ((100 * count).div_ceil(most)) "px" } {} }
                }
            }
            @if !never.is_empty() {
                tr { td colspan="3" { span.mark.unknown { "never" } " " (never.join(", ")) } }
            }
        }
    })
}

fn link(run: &Path, text: &str) -> Markup {
    html! { a href=(RunFile::Report.of(run).display()) { (text) } }
}

fn list(heading: &str, items: &[impl AsRef<str>]) -> Markup {
    html! {
        @if !items.is_empty() {
            h2 { (heading) }
            ul { @for item in items { li { (prose(item.as_ref())) } } }
        }
    }
}

/// A table of the tests that have a result, and belong below this heading.
fn tests(heading: &str, overview: &Overview<'_>, belongs: impl Fn(&Row<'_>, &TestResult) -> bool) -> Markup {
    let rows = Vec::from_iter(overview.tests.iter().filter_map(|row| {
        let done = row.result.filter(|done| belongs(row, done))?;
        // A canary passes when one of its runs is invalid, so "valid" would contradict the attempt beside it.
        let outcome = match row.is_canary && done.verdict == Verdict::Valid {
            true => html! { span.mark.valid { "✓ caught" } },
            false => mark(done.verdict),
        };
        let why = html! {
            (prose(&done.reason))
            @for it in &done.attempts {
                p { (mark(it.verdict)) @if let Some(run) = &it.run { " " (link(run, "report")) } }
                (copied(&it.command))
            }
        };
        let (rate, seconds) = (done.rate().unwrap_or_default(), done.seconds.round());
        Some(cells![row.name, outcome, why, rate, seconds.to_string()])
    }));
    let columns = [
        Name("what"),
        Short("verdict"),
        Long("why, and the command of each attempt"),
        Number("ok/s"),
        Number("seconds"),
    ];
    html! { @if !rows.is_empty() { h2 { (heading) } (table(columns, rows.into_iter())) } }
}

fn earlier_nights(nights: &[Night]) -> Markup {
    let rows = nights.iter().rev().map(|it| {
        let result =
            html! { (prose(&it.reason)) @if let Some(reset) = &it.reset { p.dim { (prose(reset)) } } };
        cells![it.started, it.checkout(), mark(it.verdict), result]
    });
    let columns = [
        Name("started"),
        Labeled("commit"),
        Short("verdict"),
        Long("result"),
    ];
    html! { @if !nights.is_empty() { h2 { "Earlier nights" } (table(columns, rows)) } }
}
