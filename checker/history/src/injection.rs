//! When a fault acted.
//!
//! Its events tell two spans: that in which it [certainly](Injection::certain) acted, and that in which it
//! [possibly](Injection::possible) did. What credits a run with a fault asks for the first, and what a fault may excuse or explain
//! asks for the second.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::fault_span::Between;
use crate::{FaultEvent, FaultOutcome, FaultPhase};

/// The name of the events among the faults that are none: they begin and end the step that an operator took after a majority was lost.
pub const AFTER_LOST_MAJORITY: &str = "after_lost_majority";

/// One fault, from its injection to its healing.
#[derive(Clone, Copy, Debug)]
pub struct Injection<'a> {
    /// The event of the injection, which may have been skipped.
    pub event: &'a FaultEvent,
    /// None if the run ended first, or there was nothing to heal.
    pub healed: Option<&'a FaultEvent>,
}

impl<'a> Injection<'a> {
    /// Pairs each injection among these events with its healing.
    pub fn all(events: &'a [FaultEvent]) -> impl DoubleEndedIterator<Item = Injection<'a>> {
        let in_phase = |phase| events.iter().filter(move |it| it.value.phase == phase);
        let mut healings = BTreeMap::<u64, Vec<_>>::new();
        for it in in_phase(FaultPhase::Healed) {
            healings.entry(it.value.id).or_default().push(it);
        }
        in_phase(FaultPhase::Injected)
            .map(move |it| Injection::of(it, healings.get(&it.value.id).into_iter().flatten().copied()))
    }

    /// Pairs one injection with its healing among these events.
    pub fn of(event: &'a FaultEvent, events: impl IntoIterator<Item = &'a FaultEvent>) -> Injection<'a> {
        // A history of another tool may give all its faults one id.
        let healed = events.into_iter().find(|it| {
            (it.value.id, it.value.phase, &it.f) == (event.value.id, FaultPhase::Healed, &event.f)
                && (it.time, it.index) >= (event.time, event.index)
        });
        Injection { event, healed }
    }

    /// Whether it was applied, confirmed or not.
    pub fn was_applied(&self) -> bool {
        self.event.value.outcome != Some(FaultOutcome::Skipped)
    }

    /// From the end of its probe until its healing began: if it took effect at all, it acted throughout. It ends at `u64::MAX` without
    /// a healing, and is empty if the fault was skipped.
    pub fn certain(&self) -> Range<u64> {
        self.span(self.event.time, self.healed.map(|it| it.between().0))
    }

    /// From when its injection began until the probe of its healing ended: it did not act before or after. The ends are as for
    /// [`certain`](Self::certain).
    pub fn possible(&self) -> Range<u64> {
        self.span(self.event.value.started, self.healed.map(|it| it.time))
    }

    fn span(&self, from: u64, to: Option<u64>) -> Range<u64> {
        match self.was_applied() {
            true => from..to.unwrap_or(u64::MAX),
            false => from..from,
        }
    }
}

impl FaultEvent {
    /// When this phase began, and when its probe had ended.
    pub fn between(&self) -> Between {
        match self.value.started {
            0 => (self.time, self.time),
            started => (started.min(self.time), self.time),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The certain and the possible span of each injection. An event has its fault, id, phase, outcome and start, and takes 1 ns.
    fn spans(events: &[(&str, u64, &str, &str, u64)]) -> Vec<[Range<u64>; 2]> {
        let events = (0..)
            .zip(events)
            .map(|(index, &(f, id, phase, outcome, started))| {
                let value =
                    serde_json::json!({"id": id, "phase": phase, "outcome": outcome, "started": started});
                FaultEvent {
                    index,
                    time: started + 1,
                    f: f.into(),
                    value: serde_json::from_value(value).unwrap(),
                }
            });
        Vec::from_iter(Injection::all(&Vec::from_iter(events)).map(|it| [it.certain(), it.possible()]))
    }

    #[test]
    fn a_fault_is_certain_between_its_probes_and_possible_around_them() {
        let events = [
            ("kill", 0, "injected", "took", 10),
            ("kill", 1, "injected", "uncertain", 20),
            ("kill", 2, "injected", "skipped", 30),
            ("kill", 0, "healed", "took", 40),
        ];
        let expected = [[11..40, 10..41], [21..u64::MAX, 20..u64::MAX], [31..31, 30..30]];
        assert_eq!(spans(&events), expected);
    }

    #[test]
    fn faults_with_one_id_are_told_apart_by_name_and_order() {
        let events = [
            ("kill", 0, "injected", "took", 10),
            ("pause", 0, "injected", "took", 20),
            ("pause", 0, "healed", "took", 30),
            ("kill", 0, "healed", "took", 40),
            ("kill", 0, "injected", "took", 40),
        ];
        let certain = Vec::from_iter(spans(&events).into_iter().map(|[it, _]| it));
        assert_eq!(certain, [11..40, 21..30, 41..u64::MAX]);
    }
}
