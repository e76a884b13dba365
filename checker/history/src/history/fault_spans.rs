//! The [spans](crate::fault_span) of the faults in a history.

use super::History;
use crate::FaultEvent;
use crate::Injection;
use crate::fault_span::{FaultSpan, FaultSpans};

impl History {
    /// The faults that were applied, in the order of their injections. Those that were skipped are left out.
    pub fn applied_faults(&self) -> impl DoubleEndedIterator<Item = Injection<'_>> {
        Injection::all(&self.faults).filter(Injection::was_applied)
    }

    /// The fault that this event injects.
    pub fn injection<'a>(&'a self, injected: &'a FaultEvent) -> Injection<'a> {
        Injection::of(injected, &self.faults)
    }

    /// The spans of the fault that this event injects.
    pub fn fault_spans(&self, injected: &FaultEvent) -> FaultSpans {
        let value = &injected.value;
        let healed = self.injection(injected).healed;
        let mut later = healed.into_iter().flat_map(|it| it.value.spans.clone());
        let own = later.next();
        let is_recorded = own.is_some();
        let by_events = || {
            let cut = value.effect.iter().flat_map(|it| it.cut.clone());
            (cut.collect(), healed.map(FaultEvent::between))
        };
        let (links, lifted) = own.map_or_else(by_events, |it| (it.links, it.lifted));
        FaultSpans {
            first: value.spans.clone(),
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
}
