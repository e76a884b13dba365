//! The [spans](crate::fault_span) of the faults in a history.

use super::History;
use crate::fault_span::{FaultSpan, FaultSpans, Injection};
use crate::{FaultEvent, FaultPhase};

impl History {
    /// The faults that were applied, in the order of their injections. Those that were skipped are left out.
    #[doc(hidden)]
    pub fn applied_faults(&self) -> impl DoubleEndedIterator<Item = Injection<'_>> {
        Injection::all(&self.faults).filter(Injection::was_applied)
    }

    /// The fault that this event injects.
    #[doc(hidden)]
    pub fn injection<'a>(&'a self, injected: &'a FaultEvent) -> Injection<'a> {
        Injection::of(injected, &self.faults)
    }

    /// The spans of the fault that this event injects.
    #[doc(hidden)]
    pub fn fault_spans(&self, injected: &FaultEvent) -> FaultSpans {
        let value = &injected.value;
        let recorded = |phase| self.spans.get(&(value.id, phase)).into_iter().flatten().cloned();
        let mut later = recorded(FaultPhase::Healed);
        let own = later.next();
        let is_recorded = own.is_some();
        let by_events = || {
            let healed = self.injection(injected).healed;
            let cut = value.effect.iter().flat_map(|it| it.cut.clone());
            (cut.collect(), healed.map(FaultEvent::between))
        };
        let (links, lifted) = own.map_or_else(by_events, |it| (it.links, it.lifted));
        FaultSpans {
            first: recorded(FaultPhase::Injected).collect(),
            main: FaultSpan {
                nodes: value.nodes.clone(),
                links,
                imposed: injected.between(),
                lifted,
            },
            again: later.collect(),
            is_recorded,
        }
    }

    /// Records the spans that ended in this phase of a fault.
    #[doc(hidden)]
    pub fn set_fault_spans(&mut self, fault: &FaultEvent, spans: Vec<FaultSpan>) {
        if !spans.is_empty() {
            self.spans.insert((fault.value.id, fault.value.phase), spans);
        }
    }
}
