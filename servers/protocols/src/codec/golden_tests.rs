//! Pins the formats on disk and on the wire to the samples in `tests/golden`.
//!
//! A line of a file there is one sample, in four columns:
//!
//! 1. its bytes, in hexadecimal;
//! 2. the limit of each length and counter in it, as `offset:limit` (`n` is the limit of all counters);
//! 3. a digest of which of its mutations are refused, and of what the others decode to;
//! 4. its value.
//!
//! A line that has to change means that existing logs or older peers are no longer understood.

use std::fmt::Debug;

use super::{COUNTED_MAX, Decode, DecodeError, Encode, put_unsigned};

/// Decodes bytes. Returns the value as text, and encoded again.
type RoundTrip = fn(&[u8]) -> Result<(String, Vec<u8>), DecodeError>;

/// Over every limit.
const HUGE: u64 = 1 << 61;

/// Checks the samples of a type.
pub(crate) fn check<T: Encode + Decode + Debug>(samples: &str) {
    check_with(samples, |bytes| {
        T::from_bytes(bytes).map(|value| (format!("{value:?}"), value.to_bytes()))
    });
}

/// Checks samples with a codec that is not a plain [`Encode`] and [`Decode`].
pub(crate) fn check_with(samples: &str, round_trip: RoundTrip) {
    assert!(!samples.is_empty());
    for sample in samples.lines() {
        let digits = sample.split('\t').next().expect("a first column").as_bytes();
        let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).expect("text"), 16).expect("hex");
        let bytes: Vec<u8> = digits.chunks(2).map(byte).collect();
        assert_eq!(line(&bytes, round_trip), sample);
    }
}

fn line(bytes: &[u8], round_trip: RoundTrip) -> String {
    let (value, encoded) = round_trip(bytes).expect("a valid sample");
    let mut huge = Vec::new();
    put_unsigned(&mut huge, HUGE);
    let (mut limits, mut outcomes) = (Vec::new(), Vec::new());
    for at in 0..bytes.len() {
        let replaced = |by: &[u8]| round_trip(&[&bytes[..at], by, &bytes[at + 1..]].concat());
        if let Err(DecodeError::TooLong {
            length: HUGE, limit, ..
        }) = replaced(&huge)
        {
            limits.push(match limit {
                COUNTED_MAX => format!("{at}:n"),
                _ => format!("{at}:{limit}"),
            });
        }
        let others = [
            round_trip(&bytes[..at]),
            replaced(&[]),
            replaced(&huge),
            replaced(&[0xff; 9]),
        ];
        for result in (0..=u8::MAX).map(|byte| replaced(&[byte])).chain(others) {
            outcomes.push(u8::from(result.is_ok()));
            outcomes.extend(result.map(|(_, encoded)| encoded).unwrap_or_default());
        }
    }
    let digest = outcomes.iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, &byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    });
    let hex: String = encoded.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{hex}\t{}\t{digest:016x}\t{value}", limits.join(" "))
}

#[test]
fn recorded_inputs_keep_their_format() {
    type Steps = crate::input_log::Steps<u64>;
    check::<Steps>(include_str!("../../tests/golden/input_log.txt"));
}
