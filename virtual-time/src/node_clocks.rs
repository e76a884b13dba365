//! What the clocks of one node show, with the faults that are in force on them. Pure.

use partita_generator::random;
use partita_kernel::clock::{ClockFault, ClockFaults, ClockKind, Distortion};
use rand::RngExt as _;

use super::{SECOND, Time};

/// 2026-01-01, in seconds since 1970.
const FIRST_DAY: i64 = 1_767_225_600;
/// How long the machine has been up at the start.
const UPTIME: Time = 1_000 * SECOND;

/// The true time of day at the start, in nanoseconds since 1970. It varies with the seed, because programs seed their own random
/// numbers with it.
pub(crate) fn start_of_day(seed: u64) -> i64 {
    (FIRST_DAY + random(seed, "time of day").random_range(0..86_400)) * SECOND
}

#[derive(Clone, Debug)]
pub(crate) struct NodeClocks {
    start_of_day: i64,
    wall: ClockFaults,
    monotonic: ClockFaults,
    /// The distortion of the monotonic clock. It differs from that of its faults while the clock runs slowly to avoid going back.
    shown: Distortion,
}

impl NodeClocks {
    pub(crate) fn new(seed: u64) -> NodeClocks {
        NodeClocks {
            start_of_day: start_of_day(seed),
            wall: ClockFaults::default(),
            monotonic: ClockFaults::default(),
            shown: Distortion::default(),
        }
    }

    /// How far a clock is ahead of the true time, in nanoseconds.
    pub(crate) fn ahead(&self, kind: ClockKind, now: Time) -> i64 {
        match kind {
            ClockKind::Wall => self.wall.distortion().offset(now),
            ClockKind::Monotonic => self.shown.offset(now),
        }
    }

    /// What a clock shows, in nanoseconds.
    pub(crate) fn read(&self, kind: ClockKind, now: Time) -> i64 {
        let start = match kind {
            ClockKind::Wall => self.start_of_day,
            ClockKind::Monotonic => UPTIME,
        };
        start + now + self.ahead(kind, now)
    }

    pub(crate) fn begin(&mut self, fault: u64, kind: ClockKind, change: ClockFault, now: Time) {
        match kind {
            ClockKind::Wall => self.wall.begin(fault, change, now),
            ClockKind::Monotonic => self.monotonic.begin(fault, change, now),
        }
        self.follow(now);
    }

    pub(crate) fn end(&mut self, fault: u64, now: Time) {
        self.wall.end(fault, now);
        self.monotonic.end(fault, now);
        self.follow(now);
    }

    /// Ends all faults. Returns whether there were any.
    pub(crate) fn end_all(&mut self, now: Time) -> bool {
        let faults = [&mut self.wall, &mut self.monotonic].map(std::mem::take);
        self.follow(now);
        !faults.iter().all(ClockFaults::is_free)
    }

    fn follow(&mut self, now: Time) {
        self.shown = self
            .monotonic
            .distortion()
            .never_decreasing(Some(&self.shown), now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_a_jump_only_the_time_of_day_goes_back() {
        let mut clocks = NodeClocks::new(1);
        for kind in ClockKind::ALL {
            clocks.begin(0, kind, ClockFault::Jump(7 * SECOND), SECOND);
        }
        let before = ClockKind::ALL.map(|kind| clocks.read(kind, 2 * SECOND));
        clocks.end(0, 2 * SECOND);
        let after = ClockKind::ALL.map(|kind| clocks.read(kind, 2 * SECOND));
        assert_eq!([before[0] - after[0], before[1] - after[1]], [7 * SECOND, 0]);
        assert_eq!(clocks.ahead(ClockKind::Monotonic, 11 * SECOND), 0);
    }
}
