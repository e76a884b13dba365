//! When ticks are due.

use tokio::time::{Instant, sleep_until};

use crate::options::TICK;

/// More than this were missed because the process was stopped, not because its clock is fast.
const MISSED_TICKS_MAX: u32 = 5;

/// A node's ticks.
///
/// They follow the process's monotonic clock; a timer only says when to look at it. A few missed ticks are delivered
/// late. Otherwise a node with a fast clock, whose timers fire as usual, would not run fast.
///
/// A process that was paused has missed many. Normally they count as one, because a burst would only make it campaign
/// too early. With lease reads none may be lost: a lease is counted in ticks, so a paused leader would take an expired
/// lease for a valid one.
#[derive(Debug)]
pub(crate) struct Ticks {
    next: Instant,
    lose_none: bool,
}

impl Ticks {
    pub(crate) fn new(lose_none: bool) -> Ticks {
        Ticks {
            next: Instant::now() + TICK,
            lose_none,
        }
    }

    /// Ends when the next is due.
    pub(crate) async fn wait(&self) {
        sleep_until(self.next).await;
    }

    /// How many are due by now. They are then taken to have been given.
    pub(crate) fn take_due(&mut self) -> u32 {
        self.take_due_at(Instant::now())
    }

    fn take_due_at(&mut self, now: Instant) -> u32 {
        if !self.lose_none && now > self.next + TICK * MISSED_TICKS_MAX {
            self.next = now + TICK;
            return 1;
        }
        let mut due = 0;
        while self.next <= now {
            due += 1;
            self.next += TICK;
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fast_clock_is_seen() {
        for lose_none in [false, true] {
            let mut ticks = Ticks::new(lose_none);
            let begin = ticks.next - TICK;
            // The timer comes every 10 ms of true time, when the clock has gone three times as far.
            let given: u32 = (1..=100)
                .map(|timer| ticks.take_due_at(begin + TICK * 3 * timer))
                .sum();
            assert_eq!(given, 300);
        }
    }

    #[test]
    fn missed_ticks_count_once_or_all() {
        for (lose_none, expected) in [(false, 1), (true, 50)] {
            let mut ticks = Ticks::new(lose_none);
            let begin = ticks.next - TICK;
            assert_eq!(ticks.take_due_at(begin + TICK / 2), 0);
            let late = begin + TICK * 50 + TICK / 2;
            assert_eq!((ticks.take_due_at(late), ticks.take_due_at(late)), (expected, 0));
            assert_eq!(ticks.take_due_at(late + TICK), 1);
        }
    }
}
