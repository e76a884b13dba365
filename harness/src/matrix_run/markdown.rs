//! The summary of a matrix run for the page of a CI job, in Markdown.

use std::fmt::Write as _;

use partita_checker::Verdict;
use partita_history::is_printable;
use partita_reports::markup::{escape_markdown, fence};

use super::directory::MatrixDir;
use super::summary::MatrixSummary;

/// Failures listed one by one; a job's page holds at most 1 MiB.
const FAILURES_MAX: usize = 50;

/// The verdict, the work done, and each failure with the command that reproduces it.
pub(crate) fn markdown(dir: &MatrixDir, summary: &MatrixSummary) -> String {
    let (matrix, verdict) = (&dir.matrix, summary.verdict);
    let sign = if verdict == Verdict::Valid { "✅" } else { "❌" };
    let (reason, work) = (inline(&summary.reason), inline(&summary.work()));
    let mut out = format!(
        "## {sign} Partita: {verdict}\n\n{reason}\n\n{work}. Seed {}{}.\n",
        matrix.seed,
        matrix.part()
    );
    for warning in summary.warnings.iter().cloned().chain(dir.blind_spots()) {
        let _ = writeln!(out, "\nWarning: {}", inline(&warning));
    }
    for (target, listing) in dir.groups() {
        let _ = writeln!(
            out,
            "\n| violations of {} | status | when | reproduce |\n|---|---|---|---|",
            inline(target)
        );
        for (_, group) in listing.groups().take(FAILURES_MAX) {
            let (headline, seen) = (inline(&group.headline()), inline(&group.seen()));
            let (status, command) = (
                group.status(),
                listing.command(group).map_or(String::new(), |it| code(&it)),
            );
            let _ = writeln!(out, "| {headline} | {status} | {seen} | {command} |");
        }
    }
    let failed: Vec<_> = dir
        .done
        .values()
        .filter(|it| it.verdict != Verdict::Valid)
        .collect();
    if !failed.is_empty() {
        out.push_str("\n| test | verdict | reason | reproduce |\n|---|---|---|---|\n");
    }
    for done in failed.iter().take(FAILURES_MAX) {
        let (name, reason) = (inline(&done.name), inline(&done.reason));
        let command = done.worst_attempt().map_or(String::new(), |it| code(&it.command));
        let _ = writeln!(out, "| {name} | {} | {reason} | {command} |", done.verdict);
    }
    if failed.len() > FAILURES_MAX {
        let _ = writeln!(out, "\n{} more are in index.html.", failed.len() - FAILURES_MAX);
    }
    out +=
        "\n<details><summary>All tests</summary>\n\n| test | verdict | ok/s | seconds |\n|---|---|---|---|\n";
    for (number, test) in matrix.tests.iter().enumerate() {
        let result = dir.done.get(&number).map_or("not done | - | -".into(), |done| {
            let rate = done.rate().unwrap_or("-".into());
            format!("{} | {rate} | {:.0}", done.verdict, done.seconds)
        });
        let _ = writeln!(out, "| {} | {result} |", inline(&test.name));
    }
    out + "\n</details>\n"
}

/// Plain text on one line.
fn inline(text: &str) -> String {
    escape_markdown(&text.replace(|char| !is_printable(char), " "))
}

/// A command as code, within a table.
fn code(text: &str) -> String {
    let (text, fence) = (text.replace(|char| !is_printable(char), " "), fence(text, 1));
    format!("{fence}{}{fence}", text.replace('|', "\\|"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix_run::summary::tests::sample_matrix_run;

    #[test]
    fn a_matrix_run_in_markdown() {
        let home = tempfile::tempdir().unwrap();
        let dir = sample_matrix_run(home.path());
        insta::assert_snapshot!(markdown(&dir, &MatrixSummary::of(&dir)));
    }

    #[test]
    fn user_text_is_escaped() {
        assert_eq!(inline("a|b<i>*`\n@x"), "a\\|b&lt;i&gt;\\*\\` &#64;x");
        assert_eq!(code("a`|b"), "``a`\\|b``");
    }
}
