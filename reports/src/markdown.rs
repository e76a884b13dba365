//! The summary for a page that renders Markdown: a step summary of GitHub Actions, a bug report.

use std::fmt::Write as _;

use partita_checker::{Analysis, Anomaly, Severity, Verdict};

use crate::display;
use crate::evidence;
use crate::failover::no_failover;
use crate::headline::{self, Headline};
use crate::load::Run;
use crate::lost_items::{self, Ledger};
use crate::markup::{escape_markdown as plain, fence};

/// How many violations are told in full.
const ANOMALIES_MAX: usize = 3;
/// How many items of a set or queue are told of.
const ITEMS_MAX: usize = 10;

/// The summary of a run in GitHub's Markdown: verdict and reason, the story of the violation and its evidence, the
/// command that repeats it, and how hard the run looked.
pub fn markdown(run: &Run) -> String {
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
    for note in no_failover(run).iter().chain(&run.notes) {
        paragraph(&mut out, note);
    }
    let anomalies: Vec<_> = run.anomalies().collect();
    for (check, anomaly) in anomalies.iter().take(ANOMALIES_MAX) {
        told(&mut out, run, check, anomaly);
    }
    if anomalies.len() > ANOMALIES_MAX {
        let more = (anomalies.len() - ANOMALIES_MAX) as u64;
        paragraph(
            &mut out,
            &format!("{} in the report.", display::counted(more, "more violation")),
        );
    }
    if !summary.command.is_empty() {
        let command = display::printable(&summary.command);
        let fence = fence(&command, 3);
        let _ = write!(out, "Reproduce:\n\n{fence}sh\n{command}\n{fence}\n\n");
    }
    operations(&mut out, run);
    faults(&mut out, run);
    if !summary.not_exercised.is_empty() {
        out.push_str("**Not tested:**\n\n");
        for missing in &summary.not_exercised {
            let _ = writeln!(out, "- {}", plain(missing));
        }
        out.push('\n');
    }
    out
}

fn told(out: &mut String, run: &Run, check: &Analysis, anomaly: &Anomaly) {
    let title = headline::title(anomaly);
    let _ = write!(out, "### {}\n\n", plain(&title));
    paragraph(out, &display::story(&anomaly.story));
    let evidence = evidence::evidence(run, anomaly).sentences.join(" ");
    paragraph(out, &display::printable(&evidence));
    for line in anomaly.severity.iter().flat_map(Severity::lines) {
        let _ = writeln!(out, "- {}", plain(&line));
    }
    if anomaly.severity.is_some() {
        out.push('\n');
    }
    if let Some(ledger) = lost_items::ledger(run, check, anomaly, ITEMS_MAX) {
        items(out, &ledger);
    }
}

/// What became of the items of a set or queue.
fn items(out: &mut String, ledger: &Ledger) {
    out.push_str("| item | problem | added | contradicted by | last seen |\n|---|---|---|---|---|\n");
    for line in &ledger.rows {
        let cells = [
            line.item.as_str(),
            line.fate,
            &line.added,
            &line.missed,
            &line.seen,
        ]
        .map(plain);
        let _ = writeln!(out, "| {} |", cells.join(" | "));
    }
    out.push('\n');
    if !ledger.more.is_empty() {
        paragraph(out, &format!("Also {}.", ledger.more));
    }
}

fn operations(out: &mut String, run: &Run) {
    let summary = &run.summary;
    if summary.operations.is_empty() {
        return;
    }
    out.push_str("| operations | ok | failed | unknown |\n|---|--:|--:|--:|\n");
    for (f, count) in &summary.operations {
        let [ok, fail, info] = [count.ok, count.fail, count.info].map(display::thousands);
        let _ = writeln!(out, "| {} | {ok} | {fail} | {info} |", plain(f));
    }
    out.push('\n');
}

fn faults(out: &mut String, run: &Run) {
    let summary = &run.summary;
    if summary.faults.is_empty() {
        return;
    }
    out.push_str("| faults | planned | injected | skipped | uncertain | healed | nodes hit |\n|---|--:|--:|--:|--:|--:|---|\n");
    for (name, count) in &summary.faults {
        let _ = writeln!(
            out,
            "| {} | {} | {} | {} | {} | {} | {} |",
            plain(name),
            count.planned,
            count.took,
            count.skipped,
            count.uncertain,
            count.healed,
            plain(&display::roles(count)),
        );
    }
    out.push('\n');
}

fn paragraph(out: &mut String, text: &str) {
    if !text.is_empty() {
        // Within one line of Markdown, a line of a log can't become a heading or a list.
        let lines: Vec<String> = display::lines(text).map(|line| plain(&line)).collect();
        let _ = write!(out, "{}\n\n", lines.join("<br>"));
    }
}
