//! Exact numbers other than 64-bit integers: decimals, and integers of any size.

use std::cmp::Ordering;
use std::fmt;

use super::Value;

/// An integer that ends in more zeros is written with an exponent, which scripts read as a float.
const ZEROS_MAX: i64 = 40;

/// An exact number, independent of its notation: `0.5`, `5e-1` and `0.50` are equal. 64-bit integers, including `1.0`,
/// are [`Value::Int`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Number(Box<str>);

/// Sign, digits without zeros at either end, and where the point is: `0.DIGITS` times ten to the `point`.
struct Parts {
    is_negative: bool,
    digits: String,
    point: i64,
}

impl Number {
    /// The value that a number means: an integer, or one of these. `None` if it is no decimal number.
    pub(crate) fn parse(text: &str) -> Option<Value> {
        let parts = Parts::of(text)?;
        let text = parts.to_string();
        Some(match text.parse() {
            Ok(int) => Value::Int(int),
            Err(_) => Value::Number(Number(text.into())),
        })
    }

    /// Its canonical decimal form.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Compares numbers that are written in decimal.
    fn compare(a: &str, b: &str) -> Ordering {
        let (Some(a), Some(b)) = (Parts::of(a), Parts::of(b)) else {
            return a.cmp(b);
        };
        let size = |parts: &Parts| (!parts.digits.is_empty()).then_some(parts.point);
        let by_size = || size(&a).cmp(&size(&b)).then_with(|| a.digits.cmp(&b.digits));
        match (a.is_negative, b.is_negative) {
            (false, false) => by_size(),
            (true, true) => by_size().reverse(),
            (a, b) => b.cmp(&a),
        }
    }

    pub(super) fn compare_to_int(&self, int: i64) -> Ordering {
        Number::compare(&self.0, &int.to_string())
    }
}

impl Ord for Number {
    fn cmp(&self, other: &Self) -> Ordering {
        Number::compare(&self.0, &other.0)
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Parts {
    fn of(text: &str) -> Option<Parts> {
        let (is_negative, rest) = match text.as_bytes().first()? {
            b'-' => (true, &text[1..]),
            b'+' => (false, &text[1..]),
            _ => (false, text),
        };
        let (mantissa, exponent) = match rest.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, i64::from(exponent.parse::<i32>().ok()?)),
            None => (rest, 0),
        };
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        if whole.is_empty() || !is_digits(whole) || !is_digits(fraction) {
            return None;
        }
        let all = format!("{whole}{fraction}");
        let significant = all.trim_start_matches('0');
        let zeros = (all.len() - significant.len()) as i64;
        let digits = significant.trim_end_matches('0');
        Some(match digits {
            "" => Parts {
                is_negative: false,
                digits: String::new(),
                point: 0,
            },
            digits => Parts {
                is_negative,
                digits: digits.to_owned(),
                point: whole.len() as i64 - zeros + exponent,
            },
        })
    }
}

/// One way to write each number.
impl fmt::Display for Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Parts {
            is_negative,
            ref digits,
            point,
        } = *self;
        if digits.is_empty() {
            return f.write_str("0");
        }
        f.write_str(if is_negative { "-" } else { "" })?;
        let length = digits.len() as i64;
        if point - length > ZEROS_MAX || point < -5 {
            let (first, rest) = digits.split_at(1);
            let dot = if rest.is_empty() { "" } else { "." };
            write!(f, "{first}{dot}{rest}e{}", point - 1)
        } else if point >= length {
            write!(f, "{digits}{}", "0".repeat((point - length) as usize))
        } else if point <= 0 {
            write!(f, "0.{}{digits}", "0".repeat(-point as usize))
        } else {
            let (whole, fraction) = digits.split_at(point as usize);
            write!(f, "{whole}.{fraction}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_number_is_one_value_however_it_is_written() {
        let same = |texts: &[&str], shown: &str| {
            for text in texts {
                let value = Number::parse(text).unwrap();
                assert_eq!(value, Number::parse(texts[0]).unwrap(), "{text}");
                assert_eq!(value.to_string(), shown);
            }
        };
        same(&["1", "1.0", "10e-1", "+1", "0.1E1", "01"], "1");
        same(&["0.5", "0.50", "5e-1"], "0.5");
        same(&["0", "-0", "-0.0", "0e9"], "0");
        same(&["9223372036854775807"], "9223372036854775807");
        same(
            &["9223372036854775808", "9223372036854775808.0"],
            "9223372036854775808",
        );
        let long = "1234567890".repeat(8);
        same(&[&long], &long);
        same(&["1e300", "10e299"], "1e300");
        same(&["-1.25e-9"], "-1.25e-9");
        assert_eq!(Number::parse("1.0"), Some(Value::Int(1)));
        assert_ne!(
            Number::parse("12345678901234567890123"),
            Number::parse("12345678901234567890124")
        );
        for no_number in ["", "-", "x", "1x", ".5", "1e", "1e99999999999", "0x10", "1.2.3"] {
            assert_eq!(Number::parse(no_number), None, "{no_number}");
        }
    }

    #[test]
    fn numbers_are_in_the_order_of_their_size() {
        let ordered = [
            "-1e300",
            "-9223372036854775809",
            "-9223372036854775808",
            "-10.5",
            "-2",
            "-0.5",
            "0",
            "1e-300",
            "0.05",
            "0.5",
            "1",
            "1.5",
            "2",
            "10.25",
            "11",
            "9223372036854775807",
            "9223372036854775808",
            "1e300",
        ];
        let values: Vec<Value> = ordered.iter().map(|text| Number::parse(text).unwrap()).collect();
        for (i, a) in values.iter().enumerate() {
            for (j, b) in values.iter().enumerate() {
                assert_eq!(a.cmp(b), i.cmp(&j), "{a} and {b}");
            }
        }
    }
}
