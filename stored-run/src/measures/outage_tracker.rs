//! Tracks outages of writes while a run goes on, so that faults can keep the system's pace.
//!
//! It shares its threshold and its notion of an answer with [`outages`](super::outages()), and agrees with it under a steady
//! load. It can't recognise pauses of the load, which takes the whole history.

use std::collections::BTreeMap;

use partita_history::{EventType, OpEvent, Outcome, object};

use super::{OUTAGE_NS_MIN, is_answer};

/// How writes were served so far. Times are in milliseconds since the start of the run.
#[derive(Clone, Debug, Default)]
pub struct OutageTracker {
    /// Writes that have not ended.
    open: u32,
    /// Since when writes were asked for and none was answered.
    waiting_since: Option<u64>,
    /// When the last write was answered.
    answered: Option<u64>,
    /// When the last outage ended.
    serving_since: u64,
    /// All outages that have ended, together.
    past_outages: u64,
    /// When the last read was sent to each node.
    last_reads: BTreeMap<String, u64>,
}

impl OutageTracker {
    /// An operation began or ended.
    pub fn note(&mut self, event: &OpEvent) {
        let now = event.time / 1_000_000;
        if object::signature(&event.f).is_read_only {
            if let (EventType::Invoke, Some(node)) = (event.kind, &event.node) {
                self.last_reads.insert(node.clone(), now);
            }
            return;
        }
        let outcome = match event.kind {
            EventType::Invoke => {
                self.open += 1;
                self.waiting_since.get_or_insert(now);
                return;
            }
            EventType::Ok => Outcome::Ok,
            EventType::Fail => Outcome::Fail,
            EventType::Info => Outcome::Info,
        };
        self.open = self.open.saturating_sub(1);
        if is_answer(outcome, event.observed.is_some(), event.error.is_some()) {
            let outage = self.outage(now);
            if outage > 0 {
                self.past_outages += outage;
                self.serving_since = now;
            }
            self.answered = Some(now);
            self.waiting_since = (self.open > 0).then_some(now);
        }
    }

    /// How long the present outage has lasted; 0 if there is none.
    pub fn outage(&self, now: u64) -> u64 {
        let waited = self.waiting_since.map_or(0, |since| now.saturating_sub(since));
        if waited < OUTAGE_NS_MIN / 1_000_000 {
            0
        } else {
            waited
        }
    }

    /// All outages together, the present one included.
    pub fn outages(&self, now: u64) -> u64 {
        self.past_outages + self.outage(now)
    }

    /// When the last read was sent to this node, if that is known.
    pub fn last_read(&self, node: &str) -> Option<u64> {
        self.last_reads.get(node).copied()
    }

    /// Whether any write was ever answered.
    pub fn has_begun(&self) -> bool {
        self.answered.is_some()
    }

    /// For how long writes have been served without an outage, counted from `since` at the earliest.
    pub fn served(&self, since: u64, now: u64) -> u64 {
        match self.answered {
            Some(answered) if self.outage(now) == 0 => answered.saturating_sub(since.max(self.serving_since)),
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, History, Value};

    use super::*;

    #[test]
    fn an_outage_lasts_from_the_first_write_that_waits_to_the_next_answer() {
        let mut service = OutageTracker::default();
        let mut note = |ms: u64, kind, f| {
            service.note(&OpEvent {
                time: ms * 1_000_000,
                ..OpEvent::new(0, kind, f, Value::Null)
            });
            service.clone()
        };
        note(0, EventType::Invoke, "write");
        assert_eq!(note(10, EventType::Ok, "write").outages(5_000), 0, "nobody asks");
        note(5_000, EventType::Invoke, "write");
        note(6_000, EventType::Info, "write");
        note(6_000, EventType::Invoke, "range");
        note(6_000, EventType::Invoke, "read");
        note(6_005, EventType::Ok, "range");
        let down = note(6_010, EventType::Ok, "read");
        assert_eq!((down.outage(7_000), down.served(0, 7_000)), (2_000, 0));
        note(7_000, EventType::Invoke, "write");
        note(7_500, EventType::Ok, "write");
        note(7_890, EventType::Invoke, "write");
        let up = note(7_900, EventType::Ok, "write");
        assert_eq!((up.outage(8_000), up.outages(8_000)), (0, 2_500));
        assert_eq!((up.served(0, 8_000), up.served(7_800, 8_000)), (400, 100));
    }

    #[test]
    fn it_agrees_with_the_outages_of_the_whole_history() {
        let (mut tracker, mut history) = (OutageTracker::default(), History::default());
        for at in (0..4_000).step_by(10) {
            let is_down = (1_000..1_700).contains(&at) || (3_000..3_300).contains(&at);
            let ended = if is_down { EventType::Info } else { EventType::Ok };
            for (kind, ms) in [(EventType::Invoke, at), (ended, at + 2)] {
                let event = OpEvent {
                    time: ms * 1_000_000,
                    ..OpEvent::new(at, kind, "write", Value::Null)
                };
                tracker.note(&event);
                history.push(Event::Op(event)).unwrap();
            }
        }
        let whole = crate::measures::outages(history.operations(), u64::MAX, OUTAGE_NS_MIN);
        assert_eq!((tracker.outages(4_000), whole.without_ns()), (702, 702_000_000));
    }
}
