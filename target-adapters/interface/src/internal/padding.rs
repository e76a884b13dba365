//! Values of a chosen size. Workloads and checkers see small integers, and the system gets texts such as `Pad_17_x3Qm…Zk.`
//!
//! A text, because a long number does not survive a JSON parser. It is a pure function of its integer, so that a
//! compare-and-set finds equal values equal, and a read can verify every byte. `client` puts this around any client.

mod client;

use std::borrow::Cow;

use partita_history::Value;

/// The smallest size: room for the longest integer and some padding.
pub const BYTES_MIN: usize = 32;
/// What every padded value begins with.
pub const START: &str = "Pad_";
/// What it ends with, and has nowhere else.
pub const END: char = '.';

/// The beginning of a padded value as it is, in base64, and in base64 with its quote.
const STARTS: [&str; 3] = [START, "UGFkX", "IlBhZF"];

/// Needs no escaping in JSON, a URL or SQL. Without vowels it never spells a word that could be taken for an error.
const ALPHABET: &[u8; 52] = b"bcdfghjklmnpqrstvwxyzBCDFGHJKLMNPQRSTVWXYZ0123456789";

/// The letter for each random byte.
static LETTERS: [u8; 256] = {
    let (mut letters, mut byte) = ([0; 256], 0);
    while byte < letters.len() {
        letters[byte] = ALPHABET[byte % ALPHABET.len()];
        byte += 1;
    }
    letters
};

/// The sizes of padded values, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Padding {
    least: usize,
    most: usize,
}

impl Padding {
    /// Sizes from `least` to `most`, but at least [`BYTES_MIN`]. Each doubling is equally likely, so a wide range has small
    /// values, too.
    pub fn new(least: usize, most: usize) -> Padding {
        let least = least.max(BYTES_MIN);
        Padding {
            least,
            most: most.max(least),
        }
    }

    /// The smallest size.
    pub fn least(self) -> usize {
        self.least
    }

    /// The largest size.
    pub fn most(self) -> usize {
        self.most
    }

    /// The mean size.
    pub fn mean(self) -> usize {
        match self.most - self.least {
            0 => self.most,
            span => (span as f64 / self.ratio().ln()) as usize,
        }
    }

    fn ratio(self) -> f64 {
        self.most as f64 / self.least as f64
    }

    /// The text that stands for `value`.
    pub fn pad(self, value: i64) -> String {
        // Mixed once more, or the streams of neighbouring values could be shifted copies of each other.
        let mut state = split_mix(&mut value.cast_unsigned());
        let share = (split_mix(&mut state) >> 11) as f64 / (1_u64 << 53) as f64;
        let size = (self.least as f64 * self.ratio().powf(share)) as usize;
        let size = size.clamp(self.least, self.most);
        let mut text = format!("{START}{value}_");
        // Every value of every scan comes through here, so a byte costs no call even in a build that is not optimised.
        let mut words = vec![[0; 8]; (size - text.len()).div_ceil(8)];
        for word in &mut words {
            let [a, b, c, d, e, f, g, h] = split_mix(&mut state).to_le_bytes();
            *word = [
                LETTERS[a as usize],
                LETTERS[b as usize],
                LETTERS[c as usize],
                LETTERS[d as usize],
                LETTERS[e as usize],
                LETTERS[f as usize],
                LETTERS[g as usize],
                LETTERS[h as usize],
            ];
        }
        text.push_str(str::from_utf8(words.as_flattened()).expect("the alphabet is ASCII"));
        text.truncate(size - 1);
        text.push(END);
        text
    }

    /// The value that `text` stands for.
    ///
    /// # Errors
    /// If it is not exactly what was written: what it is instead, in a few words.
    pub fn strip(self, text: &str) -> Result<i64, String> {
        let header = text.strip_prefix(START).and_then(|rest| rest.split_once('_'));
        let Some(value) = header.and_then(|(value, _)| value.parse().ok()) else {
            let start: String = text.chars().take(16).collect();
            return Err(format!(
                "{} bytes that are no padded value, beginning with {start}",
                text.len()
            ));
        };
        let written = self.pad(value);
        if text == written {
            return Ok(value);
        }
        let (found, size) = (text.len(), written.len());
        let pairs = text.bytes().zip(written.bytes()).enumerate();
        let mut wrong = pairs.filter_map(|(at, (found, written))| (found != written).then_some(at));
        let what = match wrong.next() {
            None if found < size => format!("its padding cut short: {found} of {size} bytes"),
            None => format!("{} foreign bytes after its padding", found - size),
            Some(first) if found == size => format!(
                "damaged or foreign padding: wrong in {} of {size} bytes, first at byte {first}",
                wrong.count() + 1
            ),
            Some(first) => {
                format!(
                    "damaged or foreign padding: {found} bytes instead of {size}, wrong from byte {first}"
                )
            }
        };
        Err(format!("the value {value} with {what}"))
    }
}

/// SplitMix64.
fn split_mix(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Whether it is a padded value, intact or not.
pub fn is_padded(value: &Value) -> bool {
    matches!(value, Value::Str(text) if text.starts_with(START))
}

/// The padded value that a text is, if it is one. A system that stores a request's body as it is returns the quotes, too.
pub fn unquoted(text: &str) -> Option<&str> {
    let text = text.trim();
    let text = text.strip_prefix('"').unwrap_or(text);
    text.starts_with(START)
        .then(|| text.strip_suffix('"').unwrap_or(text))
}

/// A response or an error in which `Pad_...` stands for each padded value, also for one in base64.
pub fn elided(text: &str) -> Cow<'_, str> {
    if !STARTS.iter().any(|start| text.contains(start)) {
        return text.into();
    }
    let is_apart = |c: char| !c.is_ascii_alphanumeric() && !"_-+/".contains(c);
    let mut short = String::new();
    for piece in text.split_inclusive(is_apart) {
        let word = piece.trim_end_matches(is_apart);
        let start = STARTS.iter().filter_map(|start| word.find(start)).min();
        match start.filter(|start| word.len() - start >= BYTES_MIN - 1) {
            Some(start) => short.extend([&word[..start], START, "...", &piece[word.len()..]]),
            None => short.push_str(piece),
        }
    }
    short.into()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_value_has_the_size_asked_for_and_comes_back() {
        for size in [BYTES_MIN, 33, 4096] {
            let padding = Padding::new(size, size);
            for value in [0, 1, -1, 17, i64::MIN, i64::MAX] {
                let text = padding.pad(value);
                assert_eq!((text.len(), padding.strip(&text)), (size, Ok(value)));
            }
        }
    }

    #[test]
    fn a_range_has_small_and_large_values_and_its_mean() {
        let padding = Padding::new(100, 10_000);
        let sizes = Vec::from_iter((0..1000).map(|value| padding.pad(value).len()));
        assert!(sizes.iter().all(|size| (100..=10_000).contains(size)));
        assert!((450..550).contains(&sizes.iter().filter(|size| **size < 1000).count()));
        assert!((sizes.iter().sum::<usize>() / 1000).abs_diff(padding.mean()) < 200);
    }

    #[test]
    fn a_compressor_finds_no_repetition_within_or_between_values() {
        let texts = Vec::from_iter((0..20).map(|value| Padding::new(2048, 2048).pad(value)));
        let windows = Vec::from_iter(texts.iter().flat_map(|text| text.as_bytes()[8..].windows(8)));
        assert_eq!(BTreeSet::from_iter(&windows).len(), windows.len());
    }

    #[test]
    fn each_kind_of_damage_is_told_briefly() {
        let padding = Padding::new(4096, 4096);
        let (text, other) = (padding.pad(17), padding.pad(18));
        let zeroed = format!("{}\0\0\0{}", &text[..512], &text[515..]);
        let mixed = format!("{}{}", &text[..512], &other[512..]);
        for (damaged, expected) in [
            (&text[..100], "17 with its padding cut short: 100 of 4096 bytes"),
            (&zeroed, "wrong in 3 of 4096 bytes, first at byte 512"),
            (&mixed, "17 with damaged or foreign padding"),
            (&zeroed[..1000], "1000 bytes instead of 4096, wrong from byte 512"),
            (
                &text.replacen("17", "18", 1),
                "18 with damaged or foreign padding",
            ),
            (&text.repeat(2), "4096 foreign bytes after its padding"),
            (&text[1..], "4095 bytes that are no padded value"),
        ] {
            let why = padding.strip(damaged).unwrap_err();
            assert!(why.contains(expected) && why.len() < 120, "{why}");
        }
    }

    #[test]
    fn padding_is_left_out_of_a_text_and_all_else_stays() {
        let value = Padding::new(32, 32).pad(1);
        let error = format!("ä: \"{value}\" is no Pad_thai");
        assert_eq!(elided(&error), "ä: \"Pad_....\" is no Pad_thai");
        assert_eq!(unquoted(&format!("\"{value}\"\n")), Some(value.as_str()));
        assert_eq!(unquoted("\"17\""), None);
    }
}
