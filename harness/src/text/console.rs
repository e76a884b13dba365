//! Sanitizes everything that is printed, so that terminals and CI systems show text from a history, a node or a client
//! program and never obey it, and so that no secret is shown.
//!
//! This module can't tell our line breaks from theirs. Code that puts foreign text on a line must make it [`printable`]
//! first.

use std::fmt::Write as _;
use std::io::{self, Write};

use partita_checker::Verdict;
use partita_history::{is_printable, printable};

/// The environment variable with the file that GitHub Actions shows as the summary of a step.
pub(crate) const STEP_SUMMARY: &str = "GITHUB_STEP_SUMMARY";

/// The object that `--json` prints: these members, and the format, verdict and exit code that every result has.
pub(crate) fn json_result(verdict: Verdict, mut members: serde_json::Value) -> serde_json::Value {
    members["format"] = partita_stored_run::FORMAT.into();
    members["verdict"] = serde_json::json!(verdict);
    members["exit_code"] = verdict.exit_code().into();
    members
}

/// The text without color and secrets, with control characters made visible, and without commands for a CI system.
pub(crate) fn plain(text: &str) -> String {
    inert(&partita_secrets::hide(text), false)
}

/// Like [`plain`], but keeps color. Foreign text in it must be [`printable`] already.
pub(crate) fn painted(text: &str) -> String {
    inert(&partita_secrets::hide(text), true)
}

/// Like [`plain`], but keeps the text on one line.
pub(crate) fn line(text: &str) -> String {
    plain(&printable(text))
}

/// Like [`plain`], for the result of `--json`. A program will open the paths in it, so they stay whole.
pub(crate) fn json(result: &serde_json::Value) -> String {
    let mut result = result.clone();
    partita_secrets::known().hide_in_json(&mut result, &|it| std::path::Path::new(it).exists());
    inert(&format!("{result}\n"), false)
}

/// At most so many characters of a text. It is cut after a sentence if that keeps half of them, or else after a word.
pub(crate) fn shortened(text: &str, chars_max: usize) -> String {
    let Some((end, _)) = text.char_indices().nth(chars_max) else {
        return text.into();
    };
    let sentence = text[..end]
        .rfind(". ")
        .map(|it| it + 1)
        .filter(|&it| it >= end / 2);
    let end = sentence.or(text[..end].rfind(' ')).unwrap_or(end);
    format!("{} ...", &text[..end])
}

fn inert(text: &str, keeps_color: bool) -> String {
    // JSON escapes keep the meaning of a JSON object.
    let is_json = text.starts_with('{');
    let mut out = String::with_capacity(text.len());
    let (mut rest, mut begins_line) = (text, true);
    // Color that is dropped could stand in the middle of a command, so commands are looked for afterwards.
    let uncolored;
    if !keeps_color {
        uncolored = without_color(text);
        rest = &uncolored;
    }
    while let Some(char) = rest.chars().next() {
        if let Some(after) = after_color(rest).filter(|_| keeps_color) {
            out.push_str(&rest[..rest.len() - after.len()]);
            rest = after;
            continue;
        }
        if (char == '\n' || is_printable(char)) && !is_command(rest, begins_line) {
            out.push(char);
        } else if is_json {
            let _ = write!(out, "\\u{:04x}", u32::from(char));
        } else {
            let _ = write!(out, "\\u{{{:x}}}", u32::from(char));
        }
        begins_line = char == '\n' || (begins_line && char.is_whitespace());
        rest = &rest[char.len_utf8()..];
    }
    out
}

fn without_color(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('\u{1b}') {
        let after = after_color(&rest[at..]);
        out.push_str(&rest[..at + usize::from(after.is_none())]);
        rest = after.unwrap_or(&rest[at + 1..]);
    }
    out + rest
}

/// What follows the sequence that sets a color (ECMA-48, 8.3.117), if the text begins with one.
fn after_color(text: &str) -> Option<&str> {
    let parameters = text.strip_prefix("\u{1b}[")?;
    let is_parameter = |char: char| char.is_ascii_digit() || char == ';';
    parameters.trim_start_matches(is_parameter).strip_prefix('m')
}

/// Whether a command for a CI system begins here. GitHub Actions obeys `::error::` at the start of a line, indented or
/// not, and `##[error]` anywhere; Azure Pipelines `##vso[`, and TeamCity `##teamcity[`.
fn is_command(text: &str, begins_line: bool) -> bool {
    let is_letter = |char: char| char.is_ascii_alphabetic();
    if let Some(name) = text.strip_prefix("::") {
        return begins_line && name.starts_with(is_letter);
    }
    let name = text.strip_prefix("##");
    name.is_some_and(|name| name.trim_start_matches(is_letter).starts_with('['))
}

/// Standard error, for log messages, each of which is written at once.
pub(crate) struct Log;

impl Write for Log {
    fn write(&mut self, message: &[u8]) -> io::Result<usize> {
        let text = plain(&String::from_utf8_lossy(message));
        io::stderr().write_all(text.as_bytes())?;
        Ok(message.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_has_nothing_to_obey() {
        let text = "\u{1b}[1mk\u{1b}[0m\u{1b}[2J\u{1b}]0;t\u{7}\r\u{9b}2J\u{202e}\tä\n";
        let rest = "\\u{1b}[2J\\u{1b}]0;t\\u{7}\\u{d}\\u{9b}2J\\u{202e}\tä\n";
        assert_eq!(plain(text), format!("k{rest}"));
        assert_eq!(painted(text), format!("\u{1b}[1mk\u{1b}[0m{rest}"));
        assert_eq!(line("a\nb\u{1b}[8m"), "a\\nb\\u{1b}[8m");
        assert_eq!(plain("\u{1b}\u{1b}[0m[31m"), "\\u{1b}[31m");
    }

    #[test]
    fn a_ci_system_has_nothing_to_obey() {
        assert_eq!(
            plain("::error::a\n \t::stop-commands::b\n:\u{1b}[0m:error::c ##[error]d ###vso[task.complete]"),
            "\\u{3a}:error::a\n \t\\u{3a}:stop-commands::b\n\\u{3a}:error::c \\u{23}#[error]d #\\u{23}#vso[task.complete]"
        );
        let harmless = "## heading\n::1 is std::net::Ipv6Addr::LOCALHOST\n";
        assert_eq!(plain(harmless), harmless);
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = serde_json::json!({"key": "\u{1b}[1m\u{7f}\u{9b}\u{202e}\n::error::##[error]"});
        for text in [format!("{value}\n"), format!("{value:#}\n")] {
            let printed = plain(&text);
            assert!(printed.is_ascii() && !printed.contains("##["), "{printed}");
            assert_eq!(
                serde_json::from_str::<serde_json::Value>(&printed).unwrap(),
                value
            );
        }
    }
}
