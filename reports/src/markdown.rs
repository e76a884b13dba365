//! The summary of a run in Markdown, for a step summary of GitHub Actions.

use std::fmt::Write as _;

use partita_checker::{Analysis, Anomaly, Severity, Verdict};
use partita_stored_run::{Run, Summary};

use crate::anomaly_context;
use crate::cause::confidence::cause_confidence;
use crate::cause::picture::picture;
use crate::display;
use crate::headline::{self, Headline};
use crate::item_table::{self, ItemTable, Line};
use crate::markup::{escape_markdown as plain, fence};
use crate::report::Report;
use crate::run_words::RunWords;

/// How many violations are shown in full.
const ANOMALIES_MAX: usize = 3;
/// How many items of a set or queue are listed.
const ITEMS_MAX: usize = 10;

/// The summary of a run in GitHub's Markdown: the verdict and its reason, the explanation of each violation, the
/// command that repeats the run, and counts of operations and faults.
pub fn markdown(run: &Run) -> String {
    Report::of(run).markdown()
}

impl Report<'_> {
    /// As [`markdown`](fn@markdown).
    pub fn markdown(&self) -> String {
        render(self)
    }
}

fn render(run: &Report<'_>) -> String {
    let summary = &run.summary;
    let sign = match run.verdict() {
        Verdict::Valid if summary.weakness().is_some() => "⚠️",
        Verdict::Valid => "✅",
        Verdict::Invalid => "❌",
        Verdict::Unknown => "❓",
        Verdict::NotExercised => "⚪",
        Verdict::HarnessFailure => "💥",
    };
    let mut out = format!("## {sign} {}: {}\n\n", summary.headline(), plain(&summary.run));
    if let Some(why) = summary.weakness() {
        paragraph(&mut out, &run.sentence(&why));
    }
    paragraph(&mut out, &Headline::of(run).whole());
    for note in summary.facts.missing_failover.iter().chain(&run.all_notes()) {
        paragraph(&mut out, note);
    }
    if let Some((crash, stack)) = run.stack() {
        if let Some(crash) = crash {
            paragraph(&mut out, &crash);
        }
        let stack = Vec::from_iter(stack.lines().map(display::printable)).join("\n");
        let fence = fence(&stack, 3);
        let _ = write!(out, "{fence}text\n{stack}\n{fence}\n\n");
    }
    let lines = run.violation_lines();
    for (follows, line) in &lines {
        let _ = writeln!(
            out,
            "{}{}",
            if *follows { "  - then " } else { "- " },
            plain(line)
        );
    }
    out.extend((!lines.is_empty()).then_some('\n'));
    cause(&mut out, run, usize::MAX);
    for (check, anomaly) in run.anomalies().take(ANOMALIES_MAX) {
        describe(&mut out, run, check, anomaly);
    }
    if let Some(more) = run.more_violations(ANOMALIES_MAX) {
        paragraph(&mut out, &more);
    }
    if !summary.command.is_empty() {
        let command = display::printable(&summary.command);
        let fence = fence(&command, 3);
        let _ = write!(out, "Reproduce:\n\n{fence}sh\n{command}\n{fence}\n\n");
    }
    counts(&mut out, summary);
    for (name, text) in summary.facts.figures() {
        paragraph(&mut out, &format!("{}: {text}.", display::capitalized(name)));
    }
    for (name, text) in run.check_figures() {
        paragraph(&mut out, &format!("{name}: {text}."));
    }
    if !summary.not_exercised.is_empty() {
        out.push_str("**Not tested:**\n\n");
        for missing in &summary.not_exercised {
            let _ = writeln!(out, "- {}", plain(missing));
        }
        out.push('\n');
    }
    out
}

/// How far the cause is established, and the picture as a table of at `most` so many rows.
pub(crate) fn cause(out: &mut String, run: &Report<'_>, most: usize) {
    paragraph(out, &cause_confidence(run).unwrap_or_default());
    let Some(picture) = picture(run) else { return };
    let _ = write!(out, "### {}\n\n", picture.title);
    let rows = picture
        .rows
        .iter()
        .take(most)
        .map(|it| [it.time.clone(), it.in_words()]);
    table(out, "| time | event |\n|--:|---|", rows);
    paragraph(out, &picture.caption);
    if picture.rows.len() > most {
        paragraph(out, "The later events are in report.html.");
    }
}

pub(crate) fn describe(out: &mut String, run: &Report<'_>, check: &Analysis, anomaly: &Anomaly) {
    let title = headline::title(anomaly);
    let _ = write!(out, "### {}\n\n", plain(&title));
    paragraph(out, &display::story(&anomaly.story));
    let evidence = anomaly_context::evidence(run, run.timeline(), anomaly)
        .sentences
        .join(" ");
    paragraph(out, &display::printable(&evidence));
    for line in anomaly.severity.iter().flat_map(Severity::lines) {
        let _ = writeln!(out, "- {}", plain(&line));
    }
    if anomaly.severity.is_some() {
        out.push('\n');
    }
    if let Some(test_case) = run.sql_test_case(check, anomaly) {
        let script = Vec::from_iter(test_case.script.lines().map(display::printable)).join("\n");
        let fence = fence(&script, 3);
        let _ = write!(out, "{fence}sql\n{script}\n{fence}\n\n");
    }
    if let Some(table) = item_table::of(run, check, anomaly, ITEMS_MAX) {
        items(out, &table);
    }
}

/// What became of the items of a set or queue.
fn items(out: &mut String, items: &ItemTable) {
    let row = |it: &Line| [&it.item, &it.fate, &it.added, &it.missed, &it.seen].map(String::clone);
    let head = "| item | problem | added | contradicted by | last seen |\n|---|---|---|---|---|";
    table(out, head, items.rows.iter().map(row));
    if !items.more.is_empty() {
        paragraph(out, &format!("Also {}.", items.more));
    }
}

fn counts(out: &mut String, summary: &Summary) {
    let operations = summary.operations.iter().map(|(f, count)| {
        let [ok, fail, info] = [count.ok, count.fail, count.info].map(display::thousands);
        [f.clone(), ok, fail, info]
    });
    table(
        out,
        "| operations | ok | failed | unknown |\n|---|--:|--:|--:|",
        operations,
    );
    let faults = summary.faults.iter().map(|(name, it)| {
        let counts = [it.planned, it.took, it.skipped, it.uncertain, it.healed].map(|n| n.to_string());
        [std::slice::from_ref(name), &counts, &[display::roles(it)]].concat()
    });
    let head = "| faults | planned | injected | skipped | unconfirmed | healed | nodes hit |\n|---|--:|--:|--:|--:|--:|---|";
    table(out, head, faults);
}

/// A table with escaped cells; nothing if it has no rows.
pub(crate) fn table(
    out: &mut String,
    head: &str,
    rows: impl Iterator<Item = impl IntoIterator<Item = String>>,
) {
    let rows = rows.map(|cells| cells.into_iter().map(|cell| format!("| {} ", plain(&cell))));
    let rows: String = rows.map(|cells| String::from_iter(cells) + "|\n").collect();
    if !rows.is_empty() {
        let _ = writeln!(out, "{head}\n{rows}");
    }
}

pub(crate) fn paragraph(out: &mut String, text: &str) {
    if !text.is_empty() {
        // Within one line of Markdown, a line of a log can't become a heading or a list.
        let lines: Vec<String> = display::lines(text).map(|line| plain(&line)).collect();
        let _ = write!(out, "{}\n\n", lines.join("<br>"));
    }
}
