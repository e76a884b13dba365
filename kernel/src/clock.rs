//! The kinds of clocks, and how far a clock is from the true time, as a function of time. Pure: no clock is read here.
//!
//! The patched vDSO and virtual time both compute this function, so a clock fault means the same in either.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// How many clocks have a number of their own (linux/time.h).
pub const CLOCKS: usize = 12;

/// Which clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ClockKind {
    /// The time of day. It may be set, backwards too.
    Wall,
    /// The time that passes. It never goes back.
    Monotonic,
}

impl ClockKind {
    /// Both kinds.
    pub const ALL: [ClockKind; 2] = [ClockKind::Wall, ClockKind::Monotonic];

    /// The kind of the clock with this id (linux/time.h); `None` if we never distort it.
    pub fn of(number: usize) -> Option<ClockKind> {
        match number {
            // REALTIME, REALTIME_COARSE, TAI
            0 | 5 | 11 => Some(ClockKind::Wall),
            // MONOTONIC, MONOTONIC_RAW, MONOTONIC_COARSE, BOOTTIME
            1 | 4 | 6 | 7 => Some(ClockKind::Monotonic),
            _ => None,
        }
    }

    /// The number of the clock that stands for all of its kind.
    pub fn number(self) -> usize {
        match self {
            ClockKind::Wall => 0,
            ClockKind::Monotonic => 1,
        }
    }

    /// Its name in messages.
    pub fn name(self) -> &'static str {
        match self {
            ClockKind::Wall => "wall",
            ClockKind::Monotonic => "monotonic",
        }
    }
}

/// What one fault does to one clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClockFault {
    /// The clock is ahead by this many nanoseconds, or behind if the number is negative.
    Jump(i64),
    /// The clock gains this much of every second, in parts of [`UNIT`], or loses if the number is negative.
    Skew(i64),
    /// The clock is ahead by `by` nanoseconds for half of every period, and right for the other half.
    Strobe {
        /// Behind if negative.
        by: i64,
        /// Half a period, in nanoseconds: a power of two, below 2^31.
        half: i64,
    },
    /// The clock runs twice as fast for half of every period, and almost stops for the other half.
    Stutter {
        /// Half a period, in nanoseconds: a power of two, below 2^31.
        half: i64,
    },
}

/// The fixed-point 1 of rates: a clock that gains this much runs twice as fast.
pub const UNIT: i64 = 1 << 20;
/// The lowest rate, in parts of [`UNIT`]. A clock that stops makes programs divide by zero.
const SLOWEST: i64 = UNIT / 16;

/// A clock's offset over time. The patch in the process computes with exactly these numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Distortion {
    /// The offset at the epoch, in nanoseconds.
    pub step: i64,
    /// How fast the offset grows, in parts of [`UNIT`].
    pub rate: i64,
    /// What is added during the first half of each period, in nanoseconds.
    pub amplitude: i64,
    /// How fast the offset rises during the first half of each period and falls during the second, in parts of [`UNIT`].
    pub slope: i64,
    /// Half a period, in nanoseconds: a power of two, or 0 if there are no periods.
    pub half: i64,
    /// The lower bound for a slewing clock, extrapolated back to the epoch.
    pub floor: i64,
}

impl Default for Distortion {
    fn default() -> Distortion {
        Distortion::NONE
    }
}

/// Lower than any reading of a clock.
const NO_FLOOR: i64 = i64::MIN / 2;

impl Distortion {
    /// A clock that is right.
    pub const NONE: Distortion = Distortion {
        step: 0,
        rate: 0,
        amplitude: 0,
        slope: 0,
        half: 0,
        floor: NO_FLOOR,
    };

    /// How far the clock is ahead, in nanoseconds, at this time since the epoch.
    pub fn offset(&self, at: i64) -> i64 {
        let mut whole = self.step;
        let mut part = 0;
        if self.half > 0 {
            let phase = at & (2 * self.half - 1);
            if phase < self.half {
                whole += self.amplitude;
                part = phase * self.slope;
            } else {
                part = (2 * self.half - phase) * self.slope;
            }
        }
        let patched = (i128::from(at) * i128::from(self.rate) + i128::from(part)) >> 20;
        let patched = i64::try_from(patched).unwrap_or(i64::MAX);
        whole.saturating_add(patched).max(self.slewed_offset(at))
    }

    /// The least and the most that the clock is ahead between two times.
    pub fn range(&self, from: i64, to: i64) -> (i64, i64) {
        let mut offsets = vec![self.offset(from), self.offset(to)];
        if self.half > 0 {
            // The extremes are at the ends of half periods, and repeat after a few.
            let ends = (from / self.half + 1..=to / self.half).map(|number| number * self.half);
            let (first, last) = (ends.clone().take(4), ends.rev().take(4));
            offsets.extend(
                first
                    .chain(last)
                    .flat_map(|end| [self.offset(end - 1), self.offset(end)]),
            );
        }
        let least = offsets.iter().copied().min().unwrap_or(0);
        (least, offsets.into_iter().max().unwrap_or(0))
    }

    /// The distortion for a clock that must never go back, as POSIX promises for the monotonic one. Until `at` the process
    /// had `before`; `None` if it was not patched. A clock that is too far ahead runs slowly until the wanted time has caught
    /// up.
    pub fn never_decreasing(self, before: Option<&Distortion>, at: i64) -> Distortion {
        let shown = before.map_or(0, |before| before.offset(at));
        let offset = self.offset(at);
        if offset >= shown {
            self
        } else if before.is_none() {
            // A new process has seen no earlier time, so it starts from there at the rate of the others.
            let step = self.step - offset;
            Distortion { step, ..self }
        } else {
            let floor = shown + at - (at >> 3);
            Distortion { floor, ..self }
        }
    }

    /// When a clock that no fault distorts will have come back to the true time.
    pub fn arrival(&self, now: i64) -> i64 {
        // Slewing loses seven eighths of every second.
        let ahead = self.offset(now).max(0);
        let takes = ahead.saturating_mul(8) / 7 + i64::from(ahead > 0);
        now.saturating_add(takes)
    }

    /// The offset of a slewing clock, which runs at an eighth of the true rate.
    fn slewed_offset(&self, at: i64) -> i64 {
        self.floor - at + (at >> 3)
    }
}

/// The faults that are in force on one clock of a node.
#[derive(Clone, Debug, Default)]
pub struct ClockFaults {
    /// By fault, with the time since the epoch when it began.
    changes: BTreeMap<u64, (ClockFault, i64)>,
    distortion: Distortion,
}

impl ClockFaults {
    /// What all faults together do to the clock.
    pub fn distortion(&self) -> Distortion {
        self.distortion
    }

    /// Adds a fault, under a number that identifies it.
    pub fn begin(&mut self, fault: u64, change: ClockFault, now: i64) {
        self.changes.insert(fault, (change, now));
        self.turn(now);
    }

    /// Removes the fault with this number, if it is in force.
    pub fn end(&mut self, fault: u64, now: i64) {
        if self.changes.remove(&fault).is_some() {
            self.turn(now);
        }
    }

    /// Whether no fault is in force.
    pub fn is_free(&self) -> bool {
        self.changes.is_empty()
    }

    /// Follows what the faults want from now on.
    fn turn(&mut self, now: i64) {
        let mut distortion = Distortion::NONE;
        let mut wanted = 0_i64;
        for &(change, since) in self.changes.values() {
            match change {
                ClockFault::Jump(by) => wanted += by,
                ClockFault::Skew(gain) => {
                    let gained = (i128::from(gain) * i128::from(now - since)) >> 20;
                    wanted += i64::try_from(gained).unwrap_or(0);
                    distortion.rate += gain;
                }
                ClockFault::Strobe { by, half } => (distortion.amplitude, distortion.half) = (by, half),
                ClockFault::Stutter { half } => (distortion.slope, distortion.half) = (UNIT, half),
            }
        }
        distortion.rate = distortion.rate.max(SLOWEST - UNIT);
        // A stutter removes fifteen sixteenths of the rate that skews leave.
        distortion.slope = (UNIT + distortion.rate) / 16 * 15 * i64::from(distortion.slope > 0);
        let skewed = (i128::from(distortion.rate) * i128::from(now)) >> 20;
        distortion.step = wanted - i64::try_from(skewed).unwrap_or(0);
        self.distortion = distortion;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000_000_000;

    #[test]
    fn faults_add_up_and_are_healed_separately() {
        let mut faults = ClockFaults::default();
        faults.begin(1, ClockFault::Jump(-3 * SECOND), SECOND);
        faults.begin(2, ClockFault::Skew(UNIT / 2), 2 * SECOND);
        assert_eq!(faults.distortion().offset(4 * SECOND), -2 * SECOND);
        faults.end(1, 4 * SECOND);
        assert_eq!(faults.distortion().offset(6 * SECOND), 2 * SECOND);
        assert!(!faults.is_free());
        faults.end(2, 6 * SECOND);
        assert_eq!((faults.distortion(), faults.is_free()), (Distortion::NONE, true));
    }

    #[test]
    fn a_monotonic_clock_slews_back() {
        let ahead = Distortion {
            step: 7 * SECOND,
            ..Distortion::NONE
        };
        let back = Distortion::NONE.never_decreasing(Some(&ahead), 2 * SECOND);
        assert_eq!(back.offset(2 * SECOND), 7 * SECOND);
        assert_eq!(back.arrival(2 * SECOND), 10 * SECOND + 1);
        assert_eq!(back.offset(6 * SECOND), 7 * SECOND / 2);
        assert_eq!(back.offset(10 * SECOND), 0);
        // A reading in between changes nothing.
        assert_eq!(Distortion::NONE.never_decreasing(Some(&back), 5 * SECOND), back);
        assert_eq!(
            Distortion::NONE.never_decreasing(Some(&back), 10 * SECOND),
            Distortion::NONE
        );
        // One that is behind comes forward at once.
        let behind = Distortion {
            step: -SECOND,
            ..ahead
        };
        assert_eq!(
            Distortion::NONE.never_decreasing(Some(&behind), SECOND),
            Distortion::NONE
        );
    }

    #[test]
    fn a_process_started_while_clocks_are_behind_does_not_jump_back() {
        let mut faults = ClockFaults::default();
        faults.begin(1, ClockFault::Skew(-UNIT * 4 / 5), 0);
        let distortion = faults.distortion().never_decreasing(None, 10 * SECOND);
        assert_eq!(distortion.offset(10 * SECOND), 0);
        let lost = distortion.offset(20 * SECOND);
        assert!((lost + 8 * SECOND).abs() < SECOND / 1_000, "{lost}");
    }

    #[test]
    fn a_strobe_alternates() {
        let mut faults = ClockFaults::default();
        let half = 1 << 25;
        faults.begin(1, ClockFault::Strobe { by: SECOND, half }, 5);
        let offsets: Vec<_> = (0..4).map(|i| faults.distortion().offset(i * half + 7)).collect();
        assert_eq!(offsets, [SECOND, 0, SECOND, 0]);
        let range = |from, to| faults.distortion().range(from, to);
        assert_eq!(range(7, half - 1), (SECOND, SECOND));
        assert_eq!(
            (range(7, half), range(7, 2 * half + 7)),
            ((0, SECOND), (0, SECOND))
        );
        assert_eq!(range(half, 999 * half), (0, SECOND));
    }

    /// A process keeps its old distortion until it is stopped, which is after the change.
    #[test]
    fn a_monotonic_clock_never_goes_back() {
        let mut faults = ClockFaults::default();
        let changes = [
            ClockFault::Jump(2 * SECOND),
            ClockFault::Skew(-UNIT * 4 / 5),
            ClockFault::Stutter { half: 1 << 24 },
            ClockFault::Skew(UNIT),
        ];
        let mut state = 7_u64;
        let mut last = i64::MIN;
        let mut at = 0;
        let mut distortion = Distortion::NONE;
        let mut shows = |distortion: &Distortion, from: i64, until: i64| {
            let step = usize::try_from((until - from) / 500).unwrap();
            for at in (from..=until).step_by(step.max(1)) {
                let shown = at + distortion.offset(at);
                assert!(shown >= last, "at {at}: {distortion:?}");
                last = shown;
            }
        };
        for _ in 0..2_000 {
            // The constants of Knuth's MMIX.
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            let fault = state >> 60 & 3;
            if state >> 40 & 1 == 0 {
                faults.begin(fault, changes[fault as usize], at);
            } else {
                faults.end(fault, at);
            }
            let held = at + i64::try_from(state >> 20 & 0x1ff_ffff).unwrap();
            shows(&distortion, at, held);
            distortion = faults.distortion().never_decreasing(Some(&distortion), held);
            at = held + i64::try_from(state >> 36 & 0xfff_ffff).unwrap();
            shows(&distortion, held, at);
        }
    }
}
