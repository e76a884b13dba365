//! What was said on a TCP connection, as text that may be passed on.
//!
//! Each piece is masked before it is shortened, as a cut could remove what marks it as a secret.

mod etcd;
mod http;
mod http2;
mod mysql;
pub(crate) mod peers;
mod postgres;
mod redis;
#[cfg(test)]
mod tests;

use partita_protocols::described::{Described, Purpose};

use partita_secrets::HIDDEN;
use partita_secrets::patterns::{escaped, mask, mask_sql};

/// Requests and replies are recorded up to this many bytes.
const RECORDED: usize = 2048;
const LOGIN: &str = "(login)";
/// Stands for bytes whose beginning, which would tell whether they are secret, is missing.
const FRAGMENT: &str = "(part of a message)";

type Exchange<'a> = [&'a [u8]; 2];

/// The texts of a request and its reply. `earlier` has the connection's first exchanges, which tell
/// the protocol, and those that prepared a statement.
pub(crate) fn texts(earlier: &[[Vec<u8>; 2]], request: &[u8], reply: &[u8]) -> [String; 2] {
    let now = [request, reply];
    let earlier: Vec<Exchange> = earlier
        .iter()
        .map(|[request, reply]| [&request[..], reply])
        .collect();
    let opening: Vec<Exchange> = earlier.iter().copied().chain([now]).take(4).collect();
    let asked = |test: fn(&[u8]) -> bool| opening.iter().any(|[request, _]| test(request));
    let texts = if asked(|bytes| matches!(bytes, [22, 3, 0..=4, _, _, 1, ..] | [23, 3, 3, ..])) {
        both("encrypted")
    } else if mysql::greets(opening[0][1]) {
        mysql::texts(&earlier, now)
    } else if asked(postgres::starts) {
        postgres::texts(&earlier, now)
    } else if asked(http2::starts) {
        now.map(http2::text)
    } else if asked(http::starts) {
        now.map(http::text)
    } else if asked(redis::starts) {
        redis::texts(now)
    } else {
        now.map(unknown)
    };
    [0, 1].map(|side| finish(&texts[side], now[side].len()))
}

/// The lines of one side, or `other` if it has none.
fn lines_or(lines: &[String], other: &str) -> String {
    match lines {
        [] => other.into(),
        _ => lines.join("\n"),
    }
}

fn both(text: &str) -> [String; 2] {
    [text.into(), text.into()]
}

fn finish(text: &str, recorded: usize) -> String {
    if recorded == 0 {
        return String::new();
    }
    let mut safe = String::new();
    for c in text.chars() {
        match c {
            '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => safe.extend(c.escape_default()),
            _ if c.is_control() && c != '\n' => safe.extend(c.escape_default()),
            _ => safe.push(c),
        }
    }
    if recorded >= RECORDED && !safe.ends_with('…') && safe != "encrypted" {
        safe.push('…');
    }
    shorten(&safe, 600)
}

/// At most `most` characters and a mark. Long ids keep both ends, as many begin with the time.
fn shorten(text: &str, most: usize) -> String {
    let ends_id = |c: char| !c.is_ascii_hexdigit() && c != '-';
    let mut short = String::new();
    for piece in text.split_inclusive(ends_id) {
        let id = piece.trim_end_matches(ends_id);
        if id.len() >= 24 && id.contains(char::is_alphabetic) {
            short.extend([&id[..6], "…", &piece[id.len() - 4..]]);
        } else {
            short.push_str(piece);
        }
    }
    match short.char_indices().nth(most) {
        Some((end, _)) => format!("{}…", &short[..end]),
        None => short,
    }
}

fn unknown(bytes: &[u8]) -> String {
    // SASL PLAIN may come without its name: a user and a password, each after a zero byte.
    let is_word = |part: &&[u8]| part.len() > 1 && !part.iter().any(u8::is_ascii_control);
    let last: Vec<_> = bytes
        .strip_suffix(&[0])
        .unwrap_or(bytes)
        .rsplitn(3, |&byte| byte == 0)
        .collect();
    if last.len() == 3 && last[..2].iter().all(is_word) {
        return mask(&format!(
            "{}\\x00{}\\x00{HIDDEN}",
            escaped(last[2]),
            escaped(last[1])
        ));
    }
    mask(&escaped(bytes))
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Masked and on one line, whether the bytes are text or not.
fn content(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains(|c: char| c.is_control() && !"\r\n\t".contains(c)) => {
            one_line(&mask(text))
        }
        _ => unknown(bytes),
    }
}

/// An argument, a parameter or a cell.
fn value(bytes: &[u8], secret: bool) -> String {
    match bytes {
        _ if secret => HIDDEN.into(),
        [] => "\"\"".into(),
        _ => shorten(&content(bytes), 120),
    }
}

/// Errors quote the values that they are about.
fn error(bytes: &[u8], secret: bool) -> String {
    match bytes.iter().position(|byte| b"'\"`".contains(byte)) {
        Some(quote) if secret => format!("{} {HIDDEN}", content(&bytes[..quote])),
        _ => content(bytes),
    }
}

/// SQL with its parameters. `quotes` are those that enclose literals in the dialect.
fn statement(sql: &[u8], quotes: &[u8], parameters: &[String]) -> String {
    let sql = one_line(&mask_sql(&String::from_utf8_lossy(sql), quotes));
    if parameters.is_empty() {
        sql
    } else {
        format!("{} [{}]", shorten(&sql, 360), parameters.join(", "))
    }
}

/// Why a stream gives no next message.
enum Unread {
    Incomplete,
    Garbled,
}

/// A message that only opens a connection, or keeps it open.
fn transport(kind: &str) -> Described {
    Described {
        kind: kind.into(),
        purpose: Some(Purpose::Transport),
        ..Described::default()
    }
}

/// Reads bytes that may end anywhere.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn up_to(&mut self, count: u64) -> &'a [u8] {
        let (taken, rest) = self.0.split_at(count.min(self.0.len() as u64) as usize);
        self.0 = rest;
        taken
    }

    fn exactly(&mut self, count: u64) -> Option<&'a [u8]> {
        Some(self.up_to(count)).filter(|taken| taken.len() as u64 == count)
    }

    fn until(&mut self, end: u8) -> &'a [u8] {
        let taken = self.up_to(self.0.iter().take_while(|&&byte| byte != end).count() as u64);
        self.up_to(1);
        taken
    }

    fn line(&mut self) -> &'a [u8] {
        self.until(b'\n').trim_ascii_end()
    }

    fn big(&mut self, width: u64) -> Option<u64> {
        Some(
            self.exactly(width)?
                .iter()
                .fold(0, |sum, &byte| (sum << 8) | u64::from(byte)),
        )
    }

    fn little(&mut self, width: u64) -> Option<u64> {
        Some(
            self.exactly(width)?
                .iter()
                .rfold(0, |sum, &byte| (sum << 8) | u64::from(byte)),
        )
    }
}

fn signed(number: u64, width: u64) -> String {
    (((number << (64 - 8 * width)) as i64) >> (64 - 8 * width)).to_string()
}
