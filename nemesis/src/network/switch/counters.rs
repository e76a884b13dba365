//! Counts what happened to the frames of a directed link.

use std::fmt;
use std::iter::Sum;
use std::ops::Sub;

/// Counted since the switch began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Counters {
    /// Frames received.
    pub(crate) arrived: u64,
    /// Frames forwarded, including duplicates.
    pub(crate) forwarded: u64,
    /// Bytes forwarded.
    pub(crate) bytes: u64,
    /// Frames delayed.
    pub(crate) delayed: u64,
    /// Frames delayed by a rate limit.
    pub(crate) throttled: u64,
    /// Frames reordered.
    pub(crate) reordered: u64,
    /// Frames duplicated.
    pub(crate) duplicated: u64,
    /// Frames forwarded with a flipped bit.
    pub(crate) corrupted: u64,
    /// Frames dropped at random.
    pub(crate) lost: u64,
    /// Frames dropped because the queue was full.
    pub(crate) overflowed: u64,
    /// Frames held until the link was released.
    pub(crate) held: u64,
    /// Frames dropped because the link was cut.
    pub(crate) cut: u64,
    /// Frames answered with a reset.
    pub(crate) refused: u64,
}

impl Counters {
    pub(super) fn forward(&mut self, length: usize) {
        self.forwarded += 1;
        self.bytes += length as u64;
    }

    /// Combines two sets of counters, field by field.
    fn zip(self, other: Counters, combine: fn(u64, u64) -> u64) -> Counters {
        Counters {
            arrived: combine(self.arrived, other.arrived),
            forwarded: combine(self.forwarded, other.forwarded),
            bytes: combine(self.bytes, other.bytes),
            delayed: combine(self.delayed, other.delayed),
            throttled: combine(self.throttled, other.throttled),
            reordered: combine(self.reordered, other.reordered),
            duplicated: combine(self.duplicated, other.duplicated),
            corrupted: combine(self.corrupted, other.corrupted),
            lost: combine(self.lost, other.lost),
            overflowed: combine(self.overflowed, other.overflowed),
            held: combine(self.held, other.held),
            cut: combine(self.cut, other.cut),
            refused: combine(self.refused, other.refused),
        }
    }
}

impl Sub for Counters {
    type Output = Counters;

    fn sub(self, earlier: Counters) -> Counters {
        self.zip(earlier, u64::saturating_sub)
    }
}

impl Sum for Counters {
    fn sum<I: Iterator<Item = Counters>>(all: I) -> Counters {
        all.fold(Counters::default(), |sum, next| {
            sum.zip(next, u64::saturating_add)
        })
    }
}

/// "of 412 frames 20 were lost, 3 arrived twice"
impl fmt::Display for Counters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "of {} frames", self.arrived)?;
        let told = [
            (self.delayed, "were delayed"),
            (self.throttled, "were throttled"),
            (self.reordered, "were overtaken"),
            (self.duplicated, "were doubled"),
            (self.corrupted, "were corrupted"),
            (self.lost, "were lost"),
            (self.overflowed, "did not fit into the queue"),
            (self.held, "were held"),
            (self.cut, "were cut off"),
            (self.refused, "were refused"),
        ];
        let told: Vec<String> = told
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}"))
            .collect();
        match told.as_slice() {
            [] => f.write_str(" all passed"),
            told => write!(f, " {}", told.join(", ")),
        }
    }
}
