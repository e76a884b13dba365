//! This program: its command line, the commands that it prints, and how it is started again.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::Context;

/// The command line.
static LINE: OnceLock<Vec<OsString>> = OnceLock::new();
/// What users type to start this program, if it is not `partita`.
static NAME: OnceLock<String> = OnceLock::new();
/// What starts this program, if that takes more than its own file.
static STARTER: OnceLock<PathBuf> = OnceLock::new();

/// Sets the command line. Only the first call counts.
pub(crate) fn set_line(line: Vec<OsString>) -> &'static [OsString] {
    LINE.get_or_init(|| line)
}

/// The command line, without the name of the program.
pub(crate) fn words() -> &'static [OsString] {
    LINE.get().and_then(|line| line.get(1..)).unwrap_or_default()
}

/// Sets the first word of the commands that we print: `partita` doesn't know the systems that were added to this program.
pub(crate) fn set_name(name: String) {
    NAME.get_or_init(|| name);
}

/// The first word of the commands that we print.
pub(crate) fn name() -> &'static str {
    NAME.get().map_or("partita", String::as_str)
}

/// Sets what starts this program with a command line of ours.
pub(crate) fn set_starter(starter: PathBuf) {
    STARTER.get_or_init(|| starter);
}

/// The program to start for another command of ours.
///
/// # Errors
/// When it is not there any more.
pub(crate) fn path() -> anyhow::Result<PathBuf> {
    match STARTER.get() {
        Some(starter) => Ok(starter.clone()),
        None => std::env::current_exe().context("can't find the path of this program"),
    }
}

/// A command line of this program, quoted for a shell.
pub(crate) fn command(words: &[String]) -> String {
    let words: Vec<_> = words.iter().map(|word| quoted(word)).collect();
    format!("{} {}", quoted(name()), words.join(" "))
}

/// A path from the working directory, if it lies below that. A command with it holds for an artifact in another checkout.
pub(crate) fn from_here(path: &Path) -> &Path {
    std::env::current_dir()
        .ok()
        .and_then(|it| path.strip_prefix(it).ok())
        .unwrap_or(path)
}

/// Quotes a word for a shell, if necessary.
pub(crate) fn quoted(word: &str) -> String {
    // A word with NUL can't reach a program, but may still be shown.
    let quoter = shlex::Quoter::new().allow_nul(true);
    // shlex also quotes these, which no shell interprets in an argument. `kill,pause` and `n1=host` read better without.
    let masked = word.replace([',', '=', '%'], "_");
    if quoter.quote(&masked).is_ok_and(|quoted| quoted == masked) {
        return word.to_owned();
    }
    quoter.quote(word).expect("only NUL is ever refused").into_owned()
}

/// Quotes a path for a shell, if necessary.
pub(crate) fn quoted_path(path: &Path) -> String {
    quoted(&path.display().to_string())
}

/// What is wrong with a command line, without the usage text.
pub(crate) fn first_line(error: &clap::Error) -> String {
    let text = error.to_string();
    let line = text.lines().next().unwrap_or_default();
    line.trim_start_matches("error: ").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_words_are_not_quoted() {
        for word in ["kill,pause", "n1=me@host:22", "50%", "./a_b-c+d"] {
            assert_eq!(quoted(word), word);
        }
        assert_eq!(quoted("partition:n1>n2,kill"), "'partition:n1>n2,kill'");
    }

    #[test]
    fn a_shell_reads_quoted_words_unchanged() {
        let words = [
            "", "a b", "it's", "é'$x\"", "a\\b", "{a,b}", "~", "k=~", "*", "#", "a\nb", "^a!",
        ];
        let script = format!("printf '%s|' {}", words.map(quoted).join(" "));
        let output = std::process::Command::new("sh").args(["-c", &script]).output();
        assert_eq!(output.unwrap().stdout, (words.join("|") + "|").as_bytes());
    }
}
