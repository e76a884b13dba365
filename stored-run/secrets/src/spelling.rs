//! The ways in which programs write a secret: with escapes for its signs, or in base64.

use std::collections::BTreeSet;
use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// What RFC 3986 has encoded in a part of a URL.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
/// The most bytes that stand for one byte of a sign.
pub(crate) const ESCAPE_MAX: usize = 10;

/// What base64 makes of a secret, at each of the three places that it can have in a longer text.
pub(crate) fn in_base64(secret: &str) -> BTreeSet<String> {
    let mut forms = BTreeSet::new();
    for text in [
        secret.to_owned(),
        utf8_percent_encode(secret, RESERVED).to_string(),
    ] {
        for (engine, before) in [&STANDARD, &URL_SAFE]
            .into_iter()
            .flat_map(|it| [0, 1, 2].map(|at| (it, at)))
        {
            let encoded = engine.encode(" ".repeat(before) + &text);
            // A character at either end also has bits of the neighbours, unless the secret is the last.
            let (start, end) = ((8 * before).div_ceil(6), 8 * (before + text.len()) / 6);
            forms.extend([encoded[start..end].to_owned(), encoded[start..].to_owned()]);
        }
    }
    forms
}

/// The longest run of letters and digits in a secret, which no escape changes. Without any, it is the whole secret.
pub(crate) fn anchor(secret: &str) -> Range<usize> {
    let pieces = secret
        .as_bytes()
        .chunk_by(|a, b| a.is_ascii_alphanumeric() && b.is_ascii_alphanumeric());
    let (mut at, mut longest) = (0, 0..0);
    for piece in pieces {
        if piece[0].is_ascii_alphanumeric() && piece.len() > longest.len() {
            longest = at..at + piece.len();
        }
        at += piece.len();
    }
    if longest.is_empty() { 0..at } else { longest }
}

/// Where the secret stands, if its [`anchor`], which has so many bytes `before` it, is at this place of the text.
pub(crate) fn around(secret: &str, before: usize, text: &[u8], at: usize) -> Option<Range<usize>> {
    let signs = secret
        .bytes()
        .take(before)
        .filter(|it| !it.is_ascii_alphanumeric());
    let latest = at.checked_sub(before)?;
    let earliest = latest.saturating_sub(signs.count() * ESCAPE_MAX);
    (earliest..=latest).find_map(|start| {
        let end = start + spelled(secret, &text[start..])?;
        (end > at).then_some(start..end)
    })
}

/// How many bytes at the beginning of the text spell the secret.
fn spelled(mut secret: &str, text: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        let plain = secret.bytes().take_while(u8::is_ascii_alphanumeric).count();
        text[at..].strip_prefix(&secret.as_bytes()[..plain])?;
        let mut rest = secret[plain..].chars();
        let Some(sign) = rest.next() else {
            return Some(at + plain);
        };
        (at, secret) = (at + plain, rest.as_str());
        match spellings(sign, &text[at..])[..] {
            [only] => at += only,
            ref all => {
                return all
                    .iter()
                    .find_map(|it| Some(at + it + spelled(secret, &text[at + it..])?));
            }
        }
    }
}

/// The lengths of the beginnings of the text that stand for this sign in a URL, HTML, Markdown, JSON or a shell. The longest is first.
fn spellings(sign: char, text: &[u8]) -> Vec<usize> {
    let begins = |at: usize, with: &str| {
        let found = text.get(at..at + with.len())?;
        found
            .eq_ignore_ascii_case(with.as_bytes())
            .then_some(at + with.len())
    };
    let itself = sign.to_string();
    let mut lengths = Vec::from_iter(begins(0, &itself));
    match text.first() {
        Some(b'%') => {
            let encoded = utf8_percent_encode(&itself, NON_ALPHANUMERIC).to_string();
            lengths.extend(begins(0, &encoded).or(begins(0, &encoded.replace('%', "%25"))));
        }
        Some(b'&') => {
            let names = [
                ('&', "amp"),
                ('<', "lt"),
                ('>', "gt"),
                ('"', "quot"),
                ('\'', "apos"),
            ];
            let named = names.iter().filter(|it| it.0 == sign).map(|it| it.1.to_owned());
            let forms = named.chain([
                format!("#{}", u32::from(sign)),
                format!("#x{:x}", u32::from(sign)),
            ]);
            lengths.extend(forms.filter_map(|it| begins(1, &(it + ";"))));
        }
        Some(b'\\') => {
            let letter = sign.is_control().then(|| sign.escape_default().skip(1).collect());
            let forms = Vec::from_iter(
                letter
                    .into_iter()
                    .chain([itself, format!("u{:04x}", u32::from(sign))]),
            );
            // A string within a string has its backslashes doubled.
            for slashes in 1..=text.iter().take(4).take_while(|&&it| it == b'\\').count() {
                lengths.extend(forms.iter().filter_map(|it| begins(slashes, it)));
            }
        }
        Some(b'\'') if sign == '\'' => lengths.extend(begins(0, r"'\''").or(begins(0, r#"'"'"'"#))),
        Some(b'+') if sign == ' ' => lengths.push(1),
        _ => {}
    }
    lengths.reverse();
    lengths
}
