//! Finds and parses the timestamp in a line of a log.

use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::Offset;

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

/// The timestamp that begins at this byte of a line, if one does.
pub fn at(line: &str, from: usize) -> Option<Stamp> {
    let bytes = line.as_bytes();
    let (whole_us, length) = whole_seconds(bytes.get(from..)?)?;
    if from > 0 && bytes[from - 1].is_ascii_digit() {
        return None;
    }
    let (fraction_us, to) = fraction(bytes, from + length);
    let (offset_us, length) = offset(&bytes[to..]).unwrap_or((0, 0));
    Some(Stamp {
        at_us: whole_us + fraction_us - offset_us,
        from,
        to: to + length,
    })
}

/// The date and time with which a text begins, in microseconds since 1970, and their length in bytes.
fn whole_seconds(text: &[u8]) -> Option<(i64, usize)> {
    let (format, length) = match text {
        [b'0'..=b'9', _, _, _, b'-', _, _, b'-', _, _, b'T', ..] => ("%FT%T", 19),
        [b'0'..=b'9', _, _, _, b'-', _, _, b'-', _, _, b' ', ..] => ("%F %T", 19),
        [b'0'..=b'9', _, _, _, b'/', _, _, b'/', _, _, b'T', ..] => ("%Y/%m/%dT%T", 19),
        [b'0'..=b'9', _, _, _, b'/', _, _, b'/', _, _, b' ', ..] => ("%Y/%m/%d %T", 19),
        [b'0'..=b'3', _, b' ', _, _, _, b' ', ..] => ("%d %b %Y %T", 20),
        _ => return None,
    };
    let time = DateTime::strptime(format, text.get(..length)?).ok()?;
    let us = Offset::UTC.to_timestamp(time).ok()?.as_microsecond();
    // Go prints a time that was never set as the year 1.
    (us >= 0).then_some((us, length))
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

/// The offset from UTC with which a text begins, in microseconds, and its length in bytes: `Z`, `+01:00` or `+0100`.
fn offset(text: &[u8]) -> Option<(i64, usize)> {
    let (format, length) = match text {
        [b'Z', ..] => return Some((0, 1)),
        [b'+' | b'-', _, _, b':', ..] => ("%:z", 6),
        [b'+' | b'-', ..] => ("%z", 5),
        _ => return None,
    };
    let offset = strtime::parse(format, text.get(..length)?).ok()?.offset()?;
    Some((i64::from(offset.seconds()) * 1_000_000, length))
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
            ("2026-11-21T17:38:31-01:30: x", second * 1_000_000),
            ("1970-01-01T00:00:00Z", 0),
            ("2024-02-29T00:00:00Z", 1_709_164_800_000_000),
        ];
        for (line, expected) in cases {
            assert_eq!(stamp(line).map(|stamp| stamp.at_us), Some(expected), "{line}");
        }
        let first = stamp(cases[0].0).unwrap();
        assert_eq!((first.from, first.to), (0, 27));
        for line in [
            "",
            "no stamp",
            "2026-11-21",
            "12026-11-21T19:08:31",
            "0001-01-01T00:00:00Z",
        ] {
            assert_eq!(stamp(line), None, "{line}");
        }
        assert!(stamp("2026-11-21T19:08:31.99999999999999999999+9").is_some());
    }
}
