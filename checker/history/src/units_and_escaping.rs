//! Formats times, counts and untrusted text, and parses durations. Text and pictures use the same forms, so a time in
//! one can be found in the other.

use std::borrow::Cow;
use std::time::Duration;

/// `12.858 s`: the time of an event, in nanoseconds, with this many digits behind the point (9 at most).
///
/// It is truncated, not rounded: 12.8589 s becomes 12.858 s. So fewer digits are always a prefix of more digits.
///
/// ```
/// assert_eq!(partita_history::clock(12_858_900_000, 3), "12.858 s");
/// assert_eq!(partita_history::clock(12_858_900_000, 1), "12.8 s");
/// ```
pub fn clock(time: u64, digits: u32) -> String {
    let digits = digits.min(9);
    let units = time / 10_u64.pow(9 - digits);
    let second = 10_u64.pow(digits);
    match digits as usize {
        0 => format!("{units} s"),
        width => format!("{}.{:0width$} s", units / second, units % second),
    }
}

/// `1 key`, `2 keys`.
pub fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The text on one line, with Rust's escapes for every character that is not [printable](is_printable).
///
/// ```
/// assert_eq!(partita_history::printable("a\n\u{1b}[2J"), r"a\n\u{1b}[2J");
/// ```
pub fn printable(text: &str) -> Cow<'_, str> {
    if text.chars().all(is_printable) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    for char in text.chars() {
        match is_printable(char) {
            true => out.push(char),
            false => out.extend(char.escape_default()),
        }
    }
    Cow::Owned(out)
}

/// Whether a character is safe to print. Control characters other than the tab are not, nor are line separators and the
/// marks that change the direction of text.
pub fn is_printable(char: char) -> bool {
    let turns = matches!(char, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let other = matches!(char, '\u{2028}' | '\u{2029}' | '\u{fffe}' | '\u{ffff}');
    char == '\t' || !(char.is_control() || turns || other)
}

/// Reads `30s`, `500ms`, `2m`, `1h` or `1.5s`.
///
/// # Errors
/// A description of the expected form.
///
/// ```
/// assert_eq!(partita_history::duration("1.5s"), Ok(std::time::Duration::from_millis(1500)));
/// ```
pub fn duration(text: &str) -> Result<Duration, String> {
    // Stored plans have seconds as floating point prints them, such as `1.1179999999999999s`. `jiff` refuses so many digits,
    // and `humantime` has a clock, which this crate must not use.
    let is_number = |c: char| c.is_ascii_digit() || c == '.';
    let unit = text.trim_start_matches(is_number);
    let seconds = match unit {
        "ms" => 0.001,
        "s" => 1.0,
        "m" | "min" => 60.0,
        "h" => 3600.0,
        _ => return Err("expected a number and a unit (ms, s, m or h), such as 30s".into()),
    };
    let number: f64 = text[..text.len() - unit.len()]
        .parse()
        .map_err(|_| "expected a number and a unit, such as 30s".to_owned())?;
    Duration::try_from_secs_f64(number * seconds).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_of_one_is_singular() {
        assert_eq!(
            [0, 1, 2].map(|count| counted(count, "key")),
            ["0 keys", "1 key", "2 keys"]
        );
    }

    #[test]
    fn times_are_truncated_and_not_rounded() {
        let time = 12_858_999_999;
        let written = [0, 1, 3, 4, 9, 20].map(|digits| clock(time, digits));
        assert_eq!(
            written,
            [
                "12 s",
                "12.8 s",
                "12.858 s",
                "12.8589 s",
                "12.858999999 s",
                "12.858999999 s"
            ]
        );
        assert_eq!(
            (clock(0, 3), clock(5_000_000, 3)),
            ("0.000 s".into(), "0.005 s".into())
        );
    }
}
