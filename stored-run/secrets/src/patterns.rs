//! Masks whatever stands beside a telling name or has the shape of a secret. That hides ordinary values too, so it is only for captured
//! traffic and for excerpts.

use crate::HIDDEN;
use crate::names::{assigned, colour, in_name, is_secret, prefixed, shaped, span};

pub use crate::names::among;

/// These bytes as text, with escapes for all but printable ASCII.
pub fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for &byte in bytes {
        match byte {
            b' '..=b'~' => text.push(byte.into()),
            _ => text.extend(byte.escape_ascii().map(char::from)),
        }
    }
    text
}

/// Whether these bytes have a name that secrets have.
pub fn mentions(bytes: &[u8]) -> bool {
    bytes.split(|&byte| !in_name(byte)).any(is_secret)
}

/// A script or a document is no name, and is masked by itself.
pub fn names_secret(word: &[u8]) -> bool {
    std::str::from_utf8(word).is_ok() && !word.iter().any(|byte| b"\"(\n".contains(byte)) && mentions(word)
}

/// The text with `***` for its passwords, tokens and cookies, and for each known secret.
pub fn mask(text: &str) -> String {
    let line = |line: &str| {
        let upper = line.to_ascii_uppercase();
        let verbs = [
            "INSERT INTO ",
            "UPDATE ",
            "SELECT ",
            "DELETE FROM ",
            "SET PASSWORD ",
            "IDENTIFIED ",
        ];
        match verbs.iter().filter_map(|verb| upper.find(verb)).min() {
            Some(at) => format!("{}{}", &line[..at], literals(&line[at..], b"'", false)),
            None => line.into(),
        }
    };
    let text = crate::hide(text);
    named(&text.split('\n').map(line).collect::<Vec<_>>().join("\n"), false)
}

/// As [`mask`], for a statement whose literals stand in these quotes.
pub fn mask_sql(sql: &str, quotes: &[u8]) -> String {
    named(&literals(&crate::hide(sql), quotes, true), true)
}

/// Hides all literals of a statement that mentions a secret, as it takes a parser to tell which is which.
fn literals(sql: &str, quotes: &[u8], numbers: bool) -> String {
    if !mentions(sql.as_bytes()) {
        return sql.into();
    }
    let (mut rest, mut out) = (sql, String::new());
    while let Some(first) = rest.chars().next() {
        let bytes = rest.as_bytes();
        let dollar = usize::from(first == '$');
        let word = dollar
            + span(&bytes[dollar..], |byte| {
                byte.is_ascii_alphanumeric() || byte == b'_'
            });
        let through = |from: usize, end: &str| {
            rest[from..]
                .find(end)
                .map_or(rest.len(), |at| from + at + end.len())
        };
        let (length, shown) = if quotes.contains(&bytes[0]) {
            let end = through(1, &rest[..1]);
            // Whether a backslash escapes the quote depends on the server's settings.
            (
                if bytes[..end - 1].ends_with(b"\\") {
                    rest.len()
                } else {
                    end
                },
                Some("'***'"),
            )
        } else if first == '$' && rest[word..].starts_with('$') {
            (through(word + 1, &rest[..word + 1]), Some("'***'"))
        } else if rest.starts_with("/*") {
            (through(2, "*/"), Some(" "))
        } else if numbers && rest.starts_with("--") {
            (through(2, "\n"), Some(" "))
        } else {
            (
                word.max(first.len_utf8()),
                (numbers && first.is_ascii_digit()).then_some(HIDDEN),
            )
        };
        out.push_str(shown.unwrap_or(&rest[..length]));
        rest = &rest[length..];
    }
    out
}

/// In SQL, what follows a name is a placeholder, a column or a literal that is hidden already.
fn named(text: &str, sql: bool) -> String {
    let (mut rest, mut out) = (text.as_bytes(), Vec::new());
    while !rest.is_empty() {
        let length = match rest {
            [b'\\', b'x', a, b, ..] if a.is_ascii_hexdigit() && b.is_ascii_hexdigit() => 4,
            [b'\\', b'n' | b'r' | b't', ..] => 2,
            _ => colour(rest).max(span(rest, in_name)).max(1),
        };
        let (word, after) = rest.split_at(length);
        let found = if let Some(length) = prefixed(word, rest) {
            Some((0, length))
        } else {
            let found =
                shaped(word, after).or_else(|| (!sql && is_secret(word)).then(|| assigned(word, after))?);
            found.map(|(kept, hidden)| (length + kept, hidden))
        };
        let (kept, hidden) = found.unwrap_or((length, 0));
        out.extend(&rest[..kept]);
        if hidden > 0 {
            out.extend(HIDDEN.bytes());
        }
        rest = &rest[kept + hidden..];
    }
    String::from_utf8(out).unwrap_or_else(|error| escaped(error.as_bytes()))
}
