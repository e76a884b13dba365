//! The terminal: color, verbosity, width and wrapping; and the step summary of a CI job.

use std::fs::OpenOptions;
use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicI8, Ordering};

use anstream::{AutoStream, ColorChoice};
use clap::builder::styling::{AnsiColor, Style};
use partita_checker::Verdict;
use textwrap::WordSplitter;
use textwrap::core::display_width;
use tracing_subscriber::filter::LevelFilter;

use crate::text::console::STEP_SUMMARY;

/// The default width of the summary, in columns.
const WIDTH: usize = 100;
/// Beyond this, lines are hard to read.
const WIDTH_MAX: usize = 120;

/// Headings.
pub(super) const BOLD: Style = Style::new().bold();
/// What went wrong, or is missing.
pub(super) const BAD: Style = AnsiColor::Red.on_default().bold();

/// A weak pass.
pub(super) const WEAK: Style = AnsiColor::Yellow.on_default().bold();

/// A verdict in its color.
pub(super) fn painted(verdict: Verdict) -> String {
    let color = match verdict {
        Verdict::Valid => AnsiColor::Green,
        Verdict::Invalid => AnsiColor::Red,
        Verdict::HarnessFailure => AnsiColor::Magenta,
        Verdict::Unknown | Verdict::NotExercised => AnsiColor::Yellow,
    };
    let style = color.on_default().bold();
    format!("{style}{verdict}{style:#}")
}

/// How much to print: below 0 results and errors only, above 0 details.
static VERBOSITY: AtomicI8 = AtomicI8::new(0);

/// The heading of the options that all commands have.
pub(super) const HEADING: &str = "Common options";

/// The options for color and verbosity.
#[derive(clap::Args)]
pub(super) struct OutputOptions {
    /// When to use color; `auto`: on terminals
    #[arg(long, global = true, help_heading = HEADING, value_enum, value_name = "WHEN", default_value_t = clap::ColorChoice::Auto)]
    color: clap::ColorChoice,
    /// Print more
    #[arg(long, short, global = true, help_heading = HEADING, action = clap::ArgAction::Count)]
    verbose: u8,
    /// Print only results and errors
    #[arg(long, short, global = true, help_heading = HEADING, conflicts_with = "verbose")]
    quiet: bool,
}

impl OutputOptions {
    pub(super) fn apply(&self) {
        paint(self.color);
        let more = i8::try_from(self.verbose).unwrap_or(i8::MAX);
        VERBOSITY.store(if self.quiet { -1 } else { more }, Ordering::Relaxed);
    }
}

/// Sets when color is used.
pub(super) fn paint(choice: clap::ColorChoice) {
    let choice = match choice {
        clap::ColorChoice::Auto => ColorChoice::Auto,
        clap::ColorChoice::Always => ColorChoice::Always,
        clap::ColorChoice::Never => ColorChoice::Never,
    };
    choice.write_global();
}

pub(super) fn is_quiet() -> bool {
    VERBOSITY.load(Ordering::Relaxed) < 0
}

pub(super) fn is_verbose() -> bool {
    VERBOSITY.load(Ordering::Relaxed) > 0
}

/// Whether each step of a command gets a line that stays. Otherwise it is shown in place.
#[cfg(target_os = "linux")]
pub(super) fn keeps_progress() -> bool {
    is_verbose() || !io::stderr().is_terminal()
}

/// Which log messages are shown.
pub(super) fn log_level() -> LevelFilter {
    match VERBOSITY.load(Ordering::Relaxed) {
        ..0 => LevelFilter::ERROR,
        0 => LevelFilter::WARN,
        1 => LevelFilter::INFO,
        2.. => LevelFilter::DEBUG,
    }
}

/// How many columns the terminal on standard output has, if it is one.
fn columns() -> Option<usize> {
    let stdout = io::stdout();
    let size = rustix::termios::tcgetwinsize(&stdout).ok();
    let size = size.filter(|_| stdout.is_terminal())?;
    Some(usize::from(size.ws_col)).filter(|&columns| columns > 0)
}

/// How wide a text may be.
pub(super) fn width() -> usize {
    let from_environment = || std::env::var("COLUMNS").ok()?.parse().ok();
    columns()
        .or_else(from_environment)
        .unwrap_or(WIDTH)
        .min(WIDTH_MAX)
}

/// How wide a table may be; none in a pipe, where each entry has a line of its own, for `grep`.
pub(super) fn table_width() -> Option<usize> {
    columns().map(|columns| columns.min(WIDTH_MAX))
}

/// For the result of a run.
#[cfg(target_os = "linux")]
pub(super) fn screen() -> partita_reports::Screen {
    partita_reports::Screen::new(width(), color(), columns().is_some())
}

/// Whether standard output takes color.
pub(super) fn color() -> bool {
    AutoStream::choice(&io::stdout()) != ColorChoice::Never
}

/// Lines that are too long for the terminal, wrapped and indented.
pub(super) fn fitted(text: &str) -> String {
    let Some(width) = table_width() else {
        return text.to_owned();
    };
    let line = |line: &str| {
        let indent = line.len() - line.trim_start().len();
        let fits = display_width(line) <= width;
        let line = if fits {
            line.to_owned()
        } else {
            hanging(line, indent + 2, Some(width))
        };
        let indent = if fits { 0 } else { indent };
        format!("{:indent$}{line}\n", "")
    };
    text.lines().map(line).collect()
}

/// Wraps a text that starts at column `margin` to the width, if there is one.
pub(super) fn hanging(text: &str, margin: usize, width: Option<usize>) -> String {
    let Some(width) = width else {
        return text.to_owned();
    };
    // On a very narrow terminal, lines may overflow.
    let room = width.saturating_sub(margin).max(20);
    // Paths and options stay whole, so that they can be copied.
    let options = textwrap::Options::new(room)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation);
    let words = Vec::from_iter(partita_secrets::hide(text).split_whitespace()).join(" ");
    textwrap::wrap(&words, options).join(&format!("\n{:margin$}", ""))
}

/// Adds Markdown to the step's summary, where there is one.
pub(super) fn add_to_step_summary(markdown: impl FnOnce() -> String) -> io::Result<()> {
    let Some(path) = std::env::var_os(STEP_SUMMARY).filter(|path| !path.is_empty()) else {
        return Ok(());
    };
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    file.write_all(partita_secrets::hide(&markdown()).as_bytes())
}

/// Shortens a foreign text to as much as can be read in one line.
#[cfg(target_os = "linux")]
pub(super) fn excerpt(text: &str) -> String {
    const CHARS_MAX: usize = 300;
    crate::text::console::shortened(&partita_history::printable(text), CHARS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_hang_behind_their_name() {
        let text = "one two three four five six seven";
        assert_eq!(hanging(text, 4, None), text);
        assert_eq!(
            hanging(text, 4, Some(24)),
            "one two three four\n    five six seven"
        );
        // A word that is too long stays whole, to be copied.
        let long = "x".repeat(50);
        assert_eq!(
            hanging(&format!("a {long} b"), 2, Some(30)),
            format!("a\n  {long}\n  b")
        );
        assert_eq!(
            hanging("one two three --time-limit", 0, Some(22)),
            "one two three\n--time-limit"
        );
        let colored = format!("{BAD}one two{BAD:#} three four five");
        assert_eq!(hanging(&colored, 0, Some(23)), colored);
    }
}
