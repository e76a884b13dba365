//! Whether the system serves writes, while the run goes on. `partita_reports::tested` measures the same afterwards.

use std::collections::BTreeMap;

use partita_history::{EventType, OpEvent, Outcome};

/// From this length on, a time in which writes wait is an outage, in milliseconds.
const OUTAGE_MS_MIN: u64 = 500;

/// How writes were served so far. Times are in milliseconds since the start of the run.
#[derive(Clone, Debug, Default)]
pub(super) struct OutageTracker {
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
    pub(super) fn note(&mut self, event: &OpEvent) {
        let now = event.time / 1_000_000;
        if matches!(event.f.as_str(), "read" | "peek" | "contains") {
            if let (EventType::Invoke, Some(node)) = (event.kind, &event.node) {
                self.last_reads.insert(node.clone(), now);
            }
            return;
        }
        if event.kind == EventType::Invoke {
            self.open += 1;
            self.waiting_since.get_or_insert(now);
            return;
        }
        self.open = self.open.saturating_sub(1);
        if is_answer_event(event) {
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
    pub(super) fn outage(&self, now: u64) -> u64 {
        let waited = self.waiting_since.map_or(0, |since| now.saturating_sub(since));
        if waited < OUTAGE_MS_MIN { 0 } else { waited }
    }

    /// All outages together, the present one included.
    pub(super) fn outages(&self, now: u64) -> u64 {
        self.past_outages + self.outage(now)
    }

    /// When the last read was sent to this node, if that is known.
    pub(super) fn last_read(&self, node: &str) -> Option<u64> {
        self.last_reads.get(node).copied()
    }

    /// Whether any write was ever answered.
    pub(super) fn has_begun(&self) -> bool {
        self.answered.is_some()
    }

    /// For how long writes have been served without an outage, counted from `since` at the earliest.
    pub(super) fn served(&self, since: u64, now: u64) -> u64 {
        match self.answered {
            Some(answered) if self.outage(now) == 0 => answered.saturating_sub(since.max(self.serving_since)),
            _ => 0,
        }
    }
}

/// Whether the system did its part: it did what it was asked for, or said that the state of the object forbids it.
pub(super) fn is_answer(outcome: Outcome, has_observed: bool, has_error: bool) -> bool {
    outcome == Outcome::Ok || outcome == Outcome::Fail && (has_observed || !has_error)
}

pub(super) fn is_answer_event(event: &OpEvent) -> bool {
    let outcome = match event.kind {
        EventType::Ok => Outcome::Ok,
        EventType::Fail => Outcome::Fail,
        _ => Outcome::Info,
    };
    is_answer(outcome, event.observed.is_some(), event.error.is_some())
}

#[cfg(test)]
mod tests {
    use partita_history::Value;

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
        note(6_000, EventType::Invoke, "read");
        let down = note(6_010, EventType::Ok, "read");
        assert_eq!((down.outage(7_000), down.served(0, 7_000)), (2_000, 0));
        note(7_000, EventType::Invoke, "write");
        note(7_500, EventType::Ok, "write");
        note(7_890, EventType::Invoke, "write");
        let up = note(7_900, EventType::Ok, "write");
        assert_eq!((up.outage(8_000), up.outages(8_000)), (0, 2_500));
        assert_eq!((up.served(0, 8_000), up.served(7_800, 8_000)), (400, 100));
    }
}
