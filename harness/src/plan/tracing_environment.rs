//! What the runtimes of nodes must be told if their threads are traced.

use partita_generator::possible_fault::{FUNCTIONS, FaultRole};
use partita_nemesis::event::{Event, Kind};
use partita_nemesis::fault;

use super::Plan;

/// Go's collector stops all threads until a held one goes on, and a held thread keeps one of Go's processors. Either would turn a
/// stall into a pause. So the collector runs a third as often, which at most doubles the heap, and there are processors to spare.
const GO: [(&str, &str); 2] = [("GOGC", "300"), ("GOMAXPROCS", "6")];
/// The leak checker of AddressSanitizer needs to be the tracer, and fails the program at its exit if it can't be.
const LEAKS: (&str, &str) = ("LSAN_OPTIONS", "detect_leaks=0");

impl Plan {
    /// Whether a fault holds threads at breakpoints.
    pub(crate) fn holds_in_functions(&self) -> bool {
        self.faults.iter().any(|it| {
            it.settings.text(FUNCTIONS).is_some()
                || Event::of(&it.settings).is_some_and(|it| it.kind == Kind::Function)
        })
    }

    /// The variables that nodes get, unless the user has set them.
    pub(crate) fn tracing_environment(&self) -> Vec<(&'static str, &'static str)> {
        let holds = self.holds_in_functions();
        let is_traced = holds
            || self.virtual_time
            || self
                .planned()
                .any(|it| fault::roles(it.0).contains(&FaultRole::ThreadStall));
        GO.into_iter()
            .filter(|_| holds)
            .chain(is_traced.then_some(LEAKS))
            .collect()
    }
}
