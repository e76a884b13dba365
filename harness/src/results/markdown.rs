//! A result in Markdown, for the page of a CI job.

use partita_checker::Verdict;
use partita_history::printable;
use partita_reports::markup::{escape_markdown, fence};

use super::listing;
use super::{Overview, PAGE};

/// With these limits, the summary of a hunt fits into a comment on a pull request, which GitHub allows 65,536 characters.
const BLOCK_MAX: usize = 20_000;
const LINE_MAX: usize = 500;
const ROWS_MAX: usize = 20;

/// The verdict, and each finding and each failed test with the command that reproduces it.
pub(crate) fn markdown(it: &Overview<'_>) -> String {
    let sign = if it.verdict == Verdict::Valid {
        "✅"
    } else {
        "❌"
    };
    let mut text = format!("## {sign} Partita: {}{}\n", it.verdict, it.news());
    let lines = [&it.reason, &it.subject, &it.work].map(String::clone);
    text.extend(
        lines
            .into_iter()
            .chain(it.notes())
            .map(|it| format!("\n{}\n", line(&it))),
    );
    for (target, listing) in it.findings.iter().filter(|it| !it.1.cases.is_empty()) {
        let rows = listing.groups();
        let rows = rows.map(|(number, it)| {
            [
                number.to_string(),
                it.status(),
                line(&listing::headline(it)),
                line(&it.seen()),
            ]
        });
        text += &table(
            [
                &format!("finding in {}", line(target)),
                "status",
                "violation",
                "when",
            ],
            rows,
        );
        text += &folded("Explanations and suppressions", &listing.text());
    }
    let done = it.tests.iter().filter_map(|it| it.result);
    let failed = done.filter(|it| it.verdict != Verdict::Valid).map(|it| {
        let command = it.worst_attempt().map_or(String::new(), |it| code(&it.command));
        [line(&it.name), it.verdict.to_string(), line(&it.reason), command]
    });
    text += &table(["test", "verdict", "reason", "reproduce"], failed);
    text.extend(
        it.commands
            .iter()
            .map(|(label, command)| format!("\n{label}:\n\n{}", block(command))),
    );
    text + &folded("What was done", &it.details)
}

/// Text that stays as it is.
pub(crate) fn block(text: &str) -> String {
    let lines = Vec::from_iter(text.trim_matches('\n').lines().map(printable));
    let text = cut(&lines.join("\n"), BLOCK_MAX);
    let fence = fence(&text, 3);
    format!("{fence}text\n{text}\n{fence}\n")
}

fn folded(title: &str, text: &str) -> String {
    match text.is_empty() {
        true => String::new(),
        false => format!(
            "\n<details><summary>{title}</summary>\n\n{}\n</details>\n",
            block(text)
        ),
    }
}

fn table(heads: [&str; 4], mut rows: impl Iterator<Item = [String; 4]>) -> String {
    let shown = rows.by_ref().take(ROWS_MAX);
    let mut text = String::from_iter(shown.map(|it| format!("| {} |\n", it.join(" | "))));
    if let more @ 1.. = rows.count() {
        text += &format!("| | | and {more} more in {PAGE} | |\n");
    }
    match text.is_empty() {
        true => text,
        false => format!("\n| {} |\n|---|---|---|---|\n{text}", heads.join(" | ")),
    }
}

fn cut(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        Some((end, _)) => format!("{} (cut short; {PAGE} has the rest)", &text[..end]),
        None => text.to_owned(),
    }
}

/// Plain text on one line.
fn line(text: &str) -> String {
    cut(&escape_markdown(&on_one_line(text)), LINE_MAX)
}

/// A command as code, within a table.
fn code(text: &str) -> String {
    let fence = fence(text, 1);
    format!("{fence}{}{fence}", on_one_line(text).replace('|', "\\|"))
}

fn on_one_line(text: &str) -> String {
    text.replace(|it| !partita_history::is_printable(it), " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_text_is_escaped() {
        assert_eq!(line("a|b<i>*`\n@x"), "a\\|b&lt;i&gt;\\*\\` &#64;x");
        assert_eq!(code("a`|b"), "``a`\\|b``");
    }
}
