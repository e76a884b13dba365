//! Patterns that select the files of a disk fault, such as `*.wal`.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::file_kind::file_kind;

/// Paths below a node's data directory: `*` stands for any text, of any length and with slashes in it, `?` for any one
/// character; all else for itself. One with `#` is also tried on the [kind](file_kind) of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FilePattern(String);

impl FilePattern {
    pub(crate) fn new(text: &str) -> FilePattern {
        FilePattern(text.to_owned())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// Names the pattern, if there is one, after the description of a fault.
    pub(crate) fn suffix(pattern: Option<&FilePattern>) -> String {
        pattern.map_or_else(String::new, |pattern| format!(" (of `{}`)", pattern.0))
    }

    /// Whether this path matches. Invalid UTF-8 is converted lossily.
    pub(crate) fn matches(&self, path: &Path) -> bool {
        let may_be_kind = self.0.contains('#') || self.0 == ".";
        may_be_kind && self.matches_text(&file_kind(path)) || self.matches_text(&path.to_string_lossy())
    }

    fn matches_text(&self, text: &str) -> bool {
        let pattern: Vec<char> = self.0.chars().collect();
        let text: Vec<char> = text.chars().collect();
        let (mut at, mut in_text) = (0, 0);
        // For backtracking: the position of the last star, and the end of the text that it matches so far.
        let mut star: Option<(usize, usize)> = None;
        while in_text < text.len() {
            match pattern.get(at) {
                Some('*') => {
                    star = Some((at, in_text));
                    at += 1;
                }
                Some(&wanted) if wanted == '?' || wanted == text[in_text] => {
                    at += 1;
                    in_text += 1;
                }
                _ => {
                    // Let the star match one more character.
                    let Some((place, end)) = star else { return false };
                    star = Some((place, end + 1));
                    (at, in_text) = (place + 1, end + 1);
                }
            }
        }
        pattern[at..].iter().all(|&left| left == '*')
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stars_stand_for_any_text_and_question_marks_for_one_character() {
        for (pattern, path, is_meant) in [
            ("*.wal", "a.wal", true),
            ("*.wal", "member/wal/0.wal", true),
            ("*.wal", "a.wal.tmp", false),
            ("*.wal", "b.snap", false),
            ("*.wal", ".wal", true),
            ("a?.log", "a1.log", true),
            ("a?.log", "a.log", false),
            ("a?.log", "a12.log", false),
            ("wal/*-*.wal", "wal/0-1-2.wal", true),
            ("wal/*-*.wal", "wal/0.wal", false),
            ("*a*b", "aab-ab", true),
            ("*a*b", "aab-aba", false),
            ("log", "log", true),
            ("log", "logs", false),
            ("log*", "log", true),
            ("*", "", true),
            ("*", "any/thing", true),
            ("?", "ä", true),
            ("[a]", "a", false),
            ("log-#", "log-12", true),
            ("log-#", "log-12.tmp", false),
            ("*/#.log", "wal/12.log", true),
            ("*/#.log", "wal/main.log", false),
            (".", "", true),
        ] {
            assert_eq!(
                FilePattern::new(pattern).matches(Path::new(path)),
                is_meant,
                "{pattern} {path}"
            );
        }
    }
}
