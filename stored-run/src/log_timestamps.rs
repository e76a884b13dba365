//! Finds and parses the timestamp in a line of a log.

use std::time::{SystemTime, UNIX_EPOCH};

/// How far into a line a timestamp may begin, in bytes.
const STAMP_WITHIN: usize = 60;

/// A timestamp in a line.
#[derive(Debug, PartialEq, Eq)]
pub struct Stamp {
    /// Microseconds since 1970, in UTC.
    pub at_us: i64,
    /// Its position in the line, in bytes.
    pub from: usize,
    pub to: usize,
}

/// The timestamp of a log line, by its node's clock, in microseconds since 1970 (UTC). None if it has none.
pub fn logged_us(line: &str) -> Option<i64> {
    stamp(line).map(|stamp| stamp.at_us)
}

/// The first timestamp like `2026-11-21T19:08:31.926906Z` near the start of a line. It may have a space instead of the
/// `T`, a comma instead of the point, and a UTC offset instead of the `Z`. The date may also be written as by Go, `2026/11/21`,
/// or by Redis, `21 Nov 2026`.
pub fn stamp(line: &str) -> Option<Stamp> {
    (0..line.len().min(STAMP_WITHIN)).find_map(|from| at(line, from))
}

pub fn at(line: &str, from: usize) -> Option<Stamp> {
    let (time, length) = whole_seconds(line.get(from..)?)?;
    let (bytes, to) = (line.as_bytes(), from + length);
    if from > 0 && bytes[from - 1].is_ascii_digit() {
        return None;
    }
    let whole_us = i64::try_from(time.duration_since(UNIX_EPOCH).ok()?.as_micros()).ok()?;
    let (fraction_us, to) = fraction(bytes, to);
    let (offset_us, to) = offset(bytes, to);
    Some(Stamp {
        at_us: whole_us + fraction_us - offset_us,
        from,
        to,
    })
}

/// The date and the time with which a text begins, and their length.
fn whole_seconds(text: &str) -> Option<(SystemTime, usize)> {
    const LENGTH: usize = "0000-00-00T00:00:00".len();
    let parse = |text: &str, length| Some((humantime::parse_rfc3339_weak(text).ok()?, length));
    match text.as_bytes() {
        [b'0'..=b'9', _, _, _, b'/', _, _, b'/', ..] => parse(&text.get(..LENGTH)?.replace('/', "-"), LENGTH),
        [b'0'..=b'3', _, b' ', _, _, _, b' ', ..] => {
            let mut months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(' ');
            let month = 1 + months.position(|it| Some(it) == text.get(3..6))?;
            let (day, year, time) = (text.get(..2)?, text.get(7..11)?, text.get(11..=LENGTH)?);
            parse(&format!("{year}-{month:02}-{day}{time}"), LENGTH + 1)
        }
        _ => parse(text.get(..LENGTH)?, LENGTH),
    }
}

/// The fraction of a second, in microseconds, and where it ends.
fn fraction(bytes: &[u8], from: usize) -> (i64, usize) {
    if !matches!(bytes.get(from), Some(b'.' | b',')) {
        return (0, from);
    }
    let digits = bytes[from + 1..].iter().take_while(|byte| byte.is_ascii_digit());
    let (mut us, mut unit, mut to) = (0, 100_000, from + 1);
    for digit in digits {
        us += i64::from(digit - b'0') * unit;
        unit /= 10;
        to += 1;
    }
    (us, to)
}

/// `Z`, `+0100` or `+01:00`: how far ahead of UTC, in microseconds, and where it ends.
fn offset(bytes: &[u8], from: usize) -> (i64, usize) {
    let sign = match bytes.get(from) {
        Some(b'Z') => return (0, from + 1),
        Some(b'+') => 1,
        Some(b'-') => -1,
        _ => return (0, from),
    };
    let mut digits = [0_i64; 4];
    let mut to = from + 1;
    for digit in &mut digits {
        if bytes.get(to) == Some(&b':') {
            to += 1;
        }
        let Some(byte) = bytes.get(to).filter(|byte| byte.is_ascii_digit()) else {
            return (0, from);
        };
        *digit = i64::from(byte - b'0');
        to += 1;
    }
    let minutes = (digits[0] * 10 + digits[1]) * 60 + digits[2] * 10 + digits[3];
    (sign * minutes * 60_000_000, to)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamps_of_all_our_targets_are_read() {
        let second = 1_795_288_111;
        let cases = [
            (
                "2026-11-21T19:08:31.926906Z  INFO now",
                second * 1_000_000 + 926_906,
            ),
            (
                r#"{"level":"info","ts":"2026-11-21T19:08:31.926+0000","#,
                second * 1_000_000 + 926_000,
            ),
            (
                "2026-11-21 19:08:31,926 [myid:1] - INFO",
                second * 1_000_000 + 926_000,
            ),
            ("2026-11-21T20:08:31+01:00 x", second * 1_000_000),
            ("[53] 2026/11/21 19:08:31.5 [INF]", second * 1_000_000 + 500_000),
            (
                "14:M 21 Nov 2026 19:08:31.751 * Ready",
                second * 1_000_000 + 751_000,
            ),
            ("1970-01-01T00:00:00Z", 0),
            ("2024-02-29T00:00:00Z", 1_709_164_800_000_000),
        ];
        for (line, expected) in cases {
            assert_eq!(stamp(line).map(|stamp| stamp.at_us), Some(expected), "{line}");
        }
        let first = stamp(cases[0].0).unwrap();
        assert_eq!((first.from, first.to), (0, 27));
        for line in ["", "no stamp", "2026-11-21", "12026-11-21T19:08:31"] {
            assert_eq!(stamp(line), None, "{line}");
        }
        assert!(stamp("2026-11-21T19:08:31.99999999999999999999+9").is_some());
    }
}
