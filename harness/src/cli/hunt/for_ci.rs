//! The result of a hunt as Markdown and as JUnit XML.

use partita_history::printable;
use partita_reports::junit_xml::{Outcome, Suite};
use partita_reports::markup::{escape_markdown, fence};

use super::Failure;
use super::output::details;
use crate::search::hunt::summary::HuntSummary;
use crate::triage::known;

/// With these limits, a summary fits into a comment on a pull request, which GitHub allows 65,536 characters.
const BLOCK_MAX: usize = 20_000;
const LINE_MAX: usize = 500;
const ROWS_MAX: usize = 20;

const CLASS: &str = "partita.hunt";

fn cut(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        Some((end, _)) => format!("{} (cut short; index.html has the rest)", &text[..end]),
        None => text.to_owned(),
    }
}

fn block(text: &str) -> String {
    let lines = Vec::from_iter(text.trim_matches('\n').lines().map(printable));
    let text = cut(&lines.join("\n"), BLOCK_MAX);
    let fence = fence(&text, 3);
    format!("{fence}text\n{text}\n{fence}\n")
}

pub(super) fn failure(failure: &Failure) -> String {
    format!("## The hunt could not run\n\n{}", block(&failure.message()))
}

pub(super) fn markdown(summary: &HuntSummary<'_>) -> String {
    let line = |text: &str| cut(&escape_markdown(text), LINE_MAX);
    let folded = |title: &str, text: &str| {
        format!(
            "\n<details><summary>{title}</summary>\n\n{}\n</details>\n",
            block(text)
        )
    };
    let mut text = format!("## Hunt: {}\n\n{}\n", summary.verdict(), line(&summary.reason()));
    let (night, excused) = (
        &summary.session.night,
        summary.groups.excused().map(|it| format!("Excused: {it}.")),
    );
    let notes = [night.line()]
        .into_iter()
        .chain(night.reset.clone())
        .chain(excused);
    text.extend(notes.map(|it| format!("\n{}\n", line(&it))));
    text.extend(known::blind_spots(summary.suppressions).map(|it| format!("\nWarning: {}\n", line(&it))));
    let listing = &summary.groups;
    let groups = Vec::from_iter(listing.groups());
    if !groups.is_empty() {
        text += "\n| finding | status | violation | when |\n|---|---|---|---|\n";
        for (number, group) in groups.iter().take(ROWS_MAX) {
            let (what, when) = (line(&group.headline()), line(&group.seen()));
            text += &format!("| {number} | {} | {what} | {when} |\n", group.status());
        }
        if groups.len() > ROWS_MAX {
            text += &format!("| | | and {} more | |\n", groups.len() - ROWS_MAX);
        }
        text += &folded("Explanations and suppressions", &listing.text());
    }
    text + &folded("What was done", &details(summary))
}

/// One test case has the verdict, so the suite passes only if the exit code is 0. Each group is one more.
pub(super) fn junit(summary: &HuntSummary<'_>) -> String {
    let (verdict, listing, mut suite) = (summary.verdict(), &summary.groups, Suite::default());
    let outcome = |message, details| Outcome::of(verdict, verdict.to_string(), message, details);
    let all = format!("{}\n{}{}", summary.reason(), details(summary), listing.text());
    suite.case(CLASS, "verdict", None, &outcome(summary.reason(), all));
    for (_, group) in listing.groups() {
        let seen = format!("{}: {}", group.status(), group.seen());
        let outcome = match group.fails() {
            true => {
                let stories = [group]
                    .into_iter()
                    .chain(&group.followed)
                    .map(|it| it.story.clone());
                outcome(
                    seen,
                    Vec::from_iter(group.in_order().into_iter().chain(stories)).join("\n"),
                )
            }
            false => Outcome::Skipped([vec![seen], group.in_order()].concat().join("; ")),
        };
        suite.case(CLASS, &group.test_name(), None, &outcome);
    }
    suite.finish(CLASS, summary.work().seconds, None)
}
