//! Finds the values in a text that stand under a telling name, or have the shape of a secret. Only the words around a clue are read,
//! so a long log takes one pass.

use std::ops::Range;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, MatchKind};

use crate::names::{PARTS, PREFIXES, STEMS, among, assigned, in_name, prefixed, shaped, span};
use crate::secret::Name;

/// These stand before the secret in an `Authorization` header.
pub(super) const SCHEMES: &str = "bearer basic token";
/// Each shape has one of these, and each name that has several parts.
const CLUES: &str =
    r"key authentication :// :\/\/ @tcp( @unix( --user -encrypt bearer basic identified setuser";
/// How far after its name a value may end, in bytes.
const REACH: usize = 8 << 10;
const NAME_MAX: usize = 80;

/// A value that may be a secret.
pub(super) struct Found {
    pub(super) name: Name,
    pub(super) place: Range<usize>,
    /// Whether quotes or its line say where it ends. Otherwise it is one word.
    pub(super) is_delimited: bool,
}

pub(super) fn values(text: &[u8]) -> Vec<Found> {
    static SEARCHER: LazyLock<AhoCorasick> = LazyLock::new(|| {
        let mut builder = AhoCorasick::builder();
        builder
            .ascii_case_insensitive(true)
            .match_kind(MatchKind::LeftmostFirst);
        let clues = [STEMS, PARTS, PREFIXES, CLUES]
            .into_iter()
            .flat_map(|it| it.split(' '));
        builder.build(clues).expect("the clues are few")
    });
    let (mut found, mut done) = (Vec::new(), 0);
    for clue in SEARCHER.find_iter(text) {
        let at = clue.start();
        let back = |test: fn(u8) -> bool| at - text[..at].iter().rev().take_while(|&&it| test(it)).count();
        let word = match text[at] {
            _ if at < done => continue,
            b':' => at..at + 1,
            b'@' => {
                let password = back(|it| it > b' ' && it != b':');
                password.saturating_sub(1)..password
            }
            _ => back(in_name)..at + span(&text[at..], in_name),
        };
        done = word.end;
        add_values(text, word, &mut found);
    }
    found
}

/// Whether the word at this offset stands where a password would.
pub(crate) fn is_named(text: &[u8], at: usize) -> bool {
    values(text)
        .iter()
        .any(|it| it.name == Name::Sure && it.place.contains(&at))
}

/// Adds what follows this word, if that is a name or begins a shape.
fn add_values(text: &[u8], word: Range<usize>, found: &mut Vec<Found>) {
    let text = &text[..text.len().min(word.end + REACH)];
    let (name, after) = (&text[word.clone()], &text[word.end..]);
    let mut add = |name, place, is_delimited| {
        found.push(Found {
            name,
            place,
            is_delimited,
        });
    };
    if let Some(length) = prefixed(name, &text[word.start..]) {
        return add(Name::Likely, word.start..word.start + length, false);
    }
    if let Some((kept, length)) = shaped(name, after) {
        let start = word.end + kept;
        let last = text[start..start + length]
            .rsplit(|&it| it == b' ')
            .next()
            .unwrap_or_default();
        return add(Name::Sure, start + length - last.len()..start + length, false);
    }
    // A bare `key` in running text is one of the store.
    let is_name = name.len() <= NAME_MAX && !among("key", name);
    let Some(kind) = is_name.then(|| Name::of(name)).flatten() else {
        return;
    };
    if let Some(list) = list(after) {
        return items(text, word.end + list).for_each(|it| add(kind, it, true));
    }
    let Some((kept, length)) = assigned(name, after).filter(|it| it.0 > 0) else {
        return;
    };
    let mut start = word.end + kept;
    if b"\"'`".contains(&text[start - 1]) {
        return add(kind, start..start + length, true);
    }
    // A block of YAML, or a scheme, stands before the value.
    let next = |at: usize| span(&text[at..], |it| it > b' ');
    while [SCHEMES, "| |- |+ - +"]
        .iter()
        .any(|it| among(it, &text[start..start + next(start)]))
    {
        start += next(start);
        start += span(&text[start..], |it| it <= b' ');
    }
    // The name after `credentials:` has a value of its own.
    if text[start..start + next(start)].ends_with(b":") {
        return;
    }
    let mut before = text[..word.start].iter().rev().take_while(|&&it| it != b'\n');
    let is_setting = before.all(|it| b" \t".contains(it)) && after.trim_ascii_start().starts_with(b":");
    let line = &text[start..start + span(&text[start..], |it| it != b'\n')];
    let length = match is_setting {
        true => line.windows(2).position(|it| it == b" #").unwrap_or(line.len()),
        false => word_length(line),
    };
    add(
        kind,
        start..start + line[..length].trim_ascii_end().len(),
        is_setting,
    );
}

/// The length of a value without quotes, which lacks the punctuation after it.
fn word_length(line: &[u8]) -> usize {
    let word = &line[..span(line, |it| it > b' ' && !b"\"',;&<\\".contains(&it))];
    let closes_nothing = |it: &&u8| b".:)]>`".contains(it) || **it == b'}' && !word.contains(&b'{');
    word.len() - word.iter().rev().take_while(closes_nothing).count()
}

/// The offset of the list that follows a name, also in `NAME = { values = [...] }`.
fn list(after: &[u8]) -> Option<usize> {
    let gap = |at: usize| at + span(&after[at..], |it| b" \t\r\n\\\"':={]".contains(&it));
    let at = match gap(0) {
        at if after[at..].starts_with(b"values") => gap(at + "values".len()),
        at => at,
    };
    let has_sign = after[..at].iter().any(|it| b":=".contains(it));
    let is_in_quotes = after[..at].ends_with(b"\"") || after[..at].ends_with(b"'");
    (has_sign && !is_in_quotes && after.get(at) == Some(&b'[')).then_some(at + 1)
}

/// The items of the list that begins here.
fn items(text: &[u8], mut at: usize) -> impl Iterator<Item = Range<usize>> {
    std::iter::from_fn(move || {
        at += span(&text[at..], |it| b" \t\r\n\\\"',".contains(&it));
        let start = at;
        at += span(&text[at..], |it| !b"\n\\\"',]{".contains(&it));
        (at > start).then_some(start..at)
    })
}

/// What stands between the lines that mark a private key in PEM. Line breaks may be escaped, and the last line may be missing.
pub(super) fn key_bodies(text: &[u8]) -> impl Iterator<Item = String> {
    static SEARCHER: LazyLock<AhoCorasick> = LazyLock::new(|| {
        AhoCorasick::new(["PRIVATE KEY-----", "PRIVATE KEY BLOCK-----"]).expect("the marks are few")
    });
    SEARCHER.find_iter(text).filter_map(|mark| {
        let before = &text[mark.start().saturating_sub(24)..mark.start()];
        before.rsplit(|&it| it == b'-').next()?.strip_prefix(b"BEGIN")?;
        let rest = String::from_utf8_lossy(&text[mark.end()..text.len().min(mark.end() + REACH)]);
        let is_base64 = |it: char| it.is_ascii_alphanumeric() || "+/=\\".contains(it);
        let is_of_key = |it: char| is_base64(it) || it.is_ascii_whitespace() || ":,-".contains(it);
        let body = match rest.split_once("-----END") {
            Some((body, _)) if body.chars().all(is_of_key) => body.to_owned(),
            // A logger may have put a time before each line.
            _ => {
                let lines = rest.lines().take_while(|it| !it.contains("-----"));
                let words = lines.flat_map(|it| it.split(|it| !is_base64(it)));
                Vec::from_iter(words.filter(|it| it.len() >= 64)).join("\n")
            }
        };
        let body = body.trim().trim_start_matches("\\n").trim_end_matches("\\n");
        Some(body.to_owned())
    })
}
