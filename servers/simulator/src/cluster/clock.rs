//! A node's clock.

use crate::event_queue::{TICK, Time};

/// Decides when a node's ticks are due.
///
/// Ticks may be late. If reads use leases, none is lost, and due ticks come before any other input: a leader that was
/// paused must not consider its lease valid. The same holds for the ticks that the node of a host has missed in a pause. A built-in
/// protocol without leases loses those.
///
/// Ticks are the only time that a core knows. So a jump forward is many ticks at once, and a jump back is a while without
/// any. The real replica uses the monotonic clock, which never jumps, but a virtual machine that is suspended or migrated
/// has the same effect. Only leases may assume that it does not happen.
#[derive(Debug)]
pub(crate) struct Clock {
    speed_percent: u32,
    drawn_percent: u32,
    /// Whether a fault has set its speed.
    pub(crate) is_skewed: bool,
    keeps_time: bool,
    /// Whether the ticks of a pause are still to be made up.
    is_behind: bool,
    due: Time,
}

impl Clock {
    pub(crate) fn new(speed_percent: u32, keeps_time: bool) -> Clock {
        Clock {
            speed_percent,
            drawn_percent: speed_percent,
            is_skewed: false,
            keeps_time,
            is_behind: false,
            due: 0,
        }
    }

    pub(crate) fn tick_us(&self) -> Time {
        // Rounded up: no tick comes early.
        (TICK * 100).div_ceil(Time::from(self.speed_percent))
    }

    /// The node starts, somewhere within a tick.
    pub(crate) fn start(&mut self, now: Time, share_of_tick: f64) {
        self.due = now + 1 + (self.tick_us() as f64 * share_of_tick) as Time;
    }

    /// When the next tick is due.
    pub(crate) fn due(&self) -> Time {
        self.due
    }

    /// Whether due ticks come before any other input.
    pub(crate) fn keeps_time(&self) -> bool {
        self.keeps_time || self.is_behind
    }

    /// The node resumes, and is to get all ticks that it has missed.
    pub(crate) fn make_up_pause(&mut self) {
        self.is_behind = true;
    }

    /// Consumes the next tick, if it is due.
    pub(crate) fn take(&mut self, now: Time) -> bool {
        let due = self.due <= now;
        if due {
            let from = if self.keeps_time() { self.due } else { now };
            self.due = from + self.tick_us();
        }
        self.is_behind &= due;
        due
    }

    /// A jump back: delays the next tick.
    pub(crate) fn stand_still(&mut self, for_us: Time) {
        self.due += for_us;
    }

    /// Cancels what is left of jumps back.
    pub(crate) fn resume(&mut self, now: Time) {
        self.due = self.due.min(now + self.tick_us());
    }

    /// The number of ticks in this time.
    pub(crate) fn ticks_in(&self, us: Time) -> u64 {
        us / self.tick_us()
    }

    /// Sets the speed; `None` restores the original one.
    pub(crate) fn set_speed(&mut self, percent: Option<u32>) {
        self.is_skewed = percent.is_some();
        self.speed_percent = percent.unwrap_or(self.drawn_percent).max(1);
    }
}
