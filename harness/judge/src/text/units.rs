//! Durations and sizes, as people write them.

use std::time::SystemTime;

pub use partita_history::{counted, duration};

/// As [`duration`], in milliseconds.
pub fn milliseconds(text: &str) -> Result<u64, String> {
    let milliseconds = duration(text)?.as_millis();
    u64::try_from(milliseconds).map_err(|error| error.to_string())
}

/// Bytes: `4GiB`, `512MiB`, `100MB`, `1000`.
pub fn bytes(text: &str) -> Result<u64, String> {
    let (number, unit) = split(text);
    let factor: u64 = match unit {
        "" | "B" => 1,
        "kB" | "KB" => 1_000,
        "MB" => 1_000_000,
        "GB" => 1_000_000_000,
        "KiB" | "K" => 1 << 10,
        "MiB" | "M" => 1 << 20,
        "GiB" | "G" => 1 << 30,
        _ => return Err("expected bytes, such as 4GiB or 512MiB".into()),
    };
    let number: u64 = number
        .parse()
        .map_err(|_| "expected a whole number of bytes, such as 4GiB".to_owned())?;
    number.checked_mul(factor).ok_or_else(|| "too large".into())
}

/// `1.2 GB`, `340 kB`, `17 B`.
pub fn size(bytes: u64) -> String {
    let units = [("GB", 1_000_000_000), ("MB", 1_000_000), ("kB", 1_000)];
    match units.iter().find(|(_, factor)| bytes >= *factor) {
        Some((unit, factor)) => format!("{:.1} {unit}", bytes as f64 / *factor as f64),
        None => format!("{bytes} B"),
    }
}

/// A time in UTC as the names of directories have it: `20261220T061250Z`.
pub fn stamp(time: SystemTime) -> String {
    humantime::format_rfc3339_seconds(time)
        .to_string()
        .replace(['-', ':'], "")
}

fn split(text: &str) -> (&str, &str) {
    let end = text
        .find(|c: char| !c.is_ascii_digit() && c != '.')
        .unwrap_or(text.len());
    text.split_at(end)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn times_in_names() {
        let time = SystemTime::UNIX_EPOCH + Duration::from_millis(1_797_747_170_999);
        assert_eq!(stamp(time), "20261220T061250Z");
    }

    #[test]
    fn durations() {
        assert_eq!(duration("30s"), Ok(Duration::from_secs(30)));
        assert_eq!(duration("1.5s"), Ok(Duration::from_millis(1500)));
        assert_eq!(duration("250ms"), Ok(Duration::from_millis(250)));
        assert_eq!(duration("1.1179999999999999s"), Ok(Duration::from_millis(1118)));
        assert_eq!(duration("2m"), Ok(Duration::from_secs(120)));
        for bad in ["", "30", "s", "-1s", "30 s", "1.2.3s", "3d"] {
            assert!(duration(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn sizes() {
        assert_eq!(bytes("4GiB"), Ok(4 << 30));
        assert_eq!(bytes("100MB"), Ok(100_000_000));
        assert_eq!(bytes("4G"), Ok(4 << 30));
        assert_eq!(bytes("17"), Ok(17));
        assert_eq!(
            [17, 340_000, 1_240_000_000].map(size),
            ["17 B", "340.0 kB", "1.2 GB"]
        );
        for bad in ["", "GiB", "1.5GiB", "99999999999999GiB", "4Gib"] {
            assert!(bytes(bad).is_err(), "{bad}");
        }
    }
}
