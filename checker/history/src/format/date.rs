//! Parses dates of ISO 8601 and RFC 3339: `2024-05-31T09:30:00.125Z`. Other forms are ambiguous about the month. (Date
//! crates include a clock, which a pure crate must not have.)

const SECONDS_A_DAY: i64 = 24 * 60 * 60;

/// A date and a time of that day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Date {
    /// Nanoseconds since 1970 in UTC, or in whichever zone it is.
    pub(super) nanoseconds: i128,
    pub(super) has_zone: bool,
}

/// Reads a date with a time; `None` if it is no such thing.
pub(super) fn parse(text: &str) -> Option<Date> {
    let (date, rest) = text.split_at_checked(10)?;
    let [year, month, day] = numbers(date, '-', [4, 2, 2])?;
    let rest = rest.strip_prefix(['T', 't', ' '])?;
    let zone = rest.find(['Z', 'z', '+', '-']).unwrap_or(rest.len());
    let (time, zone) = rest.split_at(zone);
    let (time, fraction) = time
        .trim_end()
        .split_once(['.', ','])
        .unwrap_or((time.trim_end(), "0"));
    let [hour, minute, second] = match time.len() {
        5 => numbers(&format!("{time}:00"), ':', [2, 2, 2])?,
        _ => numbers(time, ':', [2, 2, 2])?,
    };
    let is_date = (1..=12).contains(&month) && (1..=31).contains(&day);
    // A minute may have a leap second.
    if !is_date || hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    let seconds = days_since_1970(year, month, day) * SECONDS_A_DAY + hour * 3600 + minute * 60 + second;
    Some(Date {
        nanoseconds: i128::from(seconds - offset(zone)?) * 1_000_000_000 + nanoseconds(fraction)?,
        has_zone: !zone.is_empty(),
    })
}

/// Three numbers of these lengths.
fn numbers(text: &str, separator: char, digits: [usize; 3]) -> Option<[i64; 3]> {
    let mut parts = text.split(separator);
    let mut next = |digits| {
        let part = parts.next().filter(|part| part.len() == digits)?;
        let is_number = part.bytes().all(|byte| byte.is_ascii_digit());
        part.parse().ok().filter(|_| is_number)
    };
    let found = [next(digits[0])?, next(digits[1])?, next(digits[2])?];
    parts.next().is_none().then_some(found)
}

/// The part of a second, cut after nanoseconds.
fn nanoseconds(fraction: &str) -> Option<i128> {
    let is_number = !fraction.is_empty() && fraction.bytes().all(|byte| byte.is_ascii_digit());
    format!("{fraction:0<9}")
        .get(..9)?
        .parse()
        .ok()
        .filter(|_| is_number)
}

/// By how many seconds a zone is ahead of UTC: `Z`, `+02:00`, `-0500`, `+01`, or none.
fn offset(zone: &str) -> Option<i64> {
    let sign = match zone.chars().next() {
        None | Some('Z' | 'z') => return (zone.len() <= 1).then_some(0),
        Some('-') => -1,
        _ => 1,
    };
    let digits = zone[1..].replacen(':', "", 1);
    let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
    let (hours, minutes) = match digits.len() {
        2 if is_number => (digits.parse::<i64>().ok()?, 0),
        4 if is_number => (digits[..2].parse().ok()?, digits[2..].parse().ok()?),
        _ => return None,
    };
    Some(sign * (hours * 3600 + minutes * 60))
}

/// Counts days as if years began in March, so that the leap day comes last.
fn days_since_1970(year: i64, month: i64, day: i64) -> i64 {
    let (year, month) = if month > 2 {
        (year, month - 3)
    } else {
        (year - 1, month + 9)
    };
    let leap_days = year / 4 - year / 100 + year / 400;
    // 719,468 days went by between March of year 0 and 1970.
    year * 365 + leap_days + (month * 153 + 2) / 5 + day - 1 - 719_468
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_those_of_other_programs() {
        // By `date -d ... +%s`.
        for (text, seconds, has_zone) in [
            ("1970-01-01T00:00:00Z", 0, true),
            ("2000-02-29 23:59:59Z", 951_868_799, true),
            ("2024-05-31T09:30:00Z", 1_717_147_800, true),
            ("2024-05-31T11:30:00+02:00", 1_717_147_800, true),
            ("2024-05-31 04:30-0500", 1_717_147_800, true),
            ("2024-05-31 09:30:00", 1_717_147_800, false),
            ("2100-03-01T00:00:00Z", 4_107_542_400, true),
        ] {
            let date = parse(text).unwrap_or_else(|| panic!("{text}"));
            assert_eq!(
                (date.nanoseconds, date.has_zone),
                (seconds * 1_000_000_000, has_zone),
                "{text}"
            );
        }
        let fraction = parse("1970-01-01T00:00:01,0000000019Z").unwrap();
        assert_eq!(fraction.nanoseconds, 1_000_000_001);
    }

    #[test]
    fn invalid_dates_are_refused() {
        for text in [
            "",
            "2024-05-31",
            "31/05/2024 09:30",
            "2024-13-01T00:00:00Z",
            "2024-05-31T24:00:00",
            "2024-05-31T9:30",
            "2024-05-31T09:30:00.",
            "2024-05-31T09:30:00 CET",
            "2024-05-31T09:30:00+2",
            "2024-05-31T09:30:00Zx",
            "２024-05-31T09:30:00Z",
        ] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
