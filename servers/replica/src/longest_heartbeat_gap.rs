//! The longest recent gap between messages of the leader, which an election timeout must exceed.

use std::time::{Duration, Instant};

/// The result covers the last one to two windows, so polling more often than this misses no gap.
const WINDOW: Duration = Duration::from_millis(500);

/// Silences between the messages of a leader.
#[derive(Debug, Default)]
pub(crate) struct LeaderSilence {
    /// When it was last heard.
    heard: Option<Instant>,
    /// The longest gap in the previous window, and in the current one.
    longest: [Duration; 2],
    began: Option<Instant>,
}

impl LeaderSilence {
    /// A message of the leader came.
    pub(crate) fn heard(&mut self, now: Instant) {
        if let Some(before) = self.heard.replace(now) {
            self.turn(now);
            self.longest[1] = self.longest[1].max(now - before);
        }
    }

    /// There is another leader, or none.
    pub(crate) fn forget(&mut self) {
        *self = LeaderSilence::default();
    }

    /// The longest recent gap, including the current one; `None` before the leader was heard.
    pub(crate) fn longest(&mut self, now: Instant) -> Option<Duration> {
        let goes_on = now - self.heard?;
        self.turn(now);
        Some(goes_on.max(self.longest[0]).max(self.longest[1]))
    }

    fn turn(&mut self, now: Instant) {
        let began = *self.began.get_or_insert(now);
        if now - began >= WINDOW {
            let is_old = now - began >= 2 * WINDOW;
            let before = if is_old { Duration::ZERO } else { self.longest[1] };
            self.longest = [before, Duration::ZERO];
            self.began = Some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_recent_gap_is_reported() {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let mut silence = LeaderSilence::default();
        assert_eq!(silence.longest(at(0)), None, "nobody was heard");
        for ms in [10, 60, 110, 250, 300] {
            silence.heard(at(ms));
        }
        let told = |silence: &mut LeaderSilence, ms| silence.longest(at(ms)).map(|it| it.as_millis());
        assert_eq!(told(&mut silence, 310), Some(140));
        assert_eq!(told(&mut silence, 480), Some(180), "it goes on");
        silence.heard(at(500));
        for ms in (520..2_000).step_by(20) {
            silence.heard(at(ms));
        }
        assert_eq!(told(&mut silence, 1_990), Some(20), "what was long ago is over");
        silence.forget();
        assert_eq!(told(&mut silence, 2_000), None);
    }
}
