//! Small queries on the operations and fault events of a history.

use partita_history::{FaultEvent, History, Operation, Value};

/// When an operation completed, or when it was invoked if it never completed.
pub fn ended(operation: &Operation<'_>) -> u64 {
    operation.completed.unwrap_or(operation.invoked).time
}

/// Whether the history has timestamps, and not only an order of events.
pub fn is_timed(history: &History) -> bool {
    history.operations().any(|operation| operation.invoked.time > 0)
}

/// Whether this event injects a fault that may have taken effect.
pub fn injected(fault: &FaultEvent) -> bool {
    fault.value.has_hit()
}

/// When a fault began to act. The event's own time is later: that of the probe which confirmed it.
pub fn began(fault: &FaultEvent) -> u64 {
    fault.between().0
}

/// What happened to the nodes that a fault hit, to follow "n1 was": `killed`.
pub fn were(fault: &FaultEvent) -> String {
    match &fault.value.effect {
        Some(effect) if !effect.nodes_were.is_empty() => effect.nodes_were.clone(),
        _ => format!("hit by {}", fault.f),
    }
}

/// The value that an operation puts into a register or a list.
pub fn written<'a>(operation: &Operation<'a>) -> Option<&'a Value> {
    match operation.f {
        "write" | "append" => Some(operation.input),
        "cas" => operation.input.items().get(1),
        _ => None,
    }
}
