//! Builds a history from some operations of another.

use partita_history::{Event, EventType, History, Moment, OpEvent, OpId, Operation, PairingError, Value};

/// A history of these operations only, with their original order and times.
///
/// # Errors
/// Never for operations of a history: each process still does one thing at a time.
pub(crate) fn only(history: &History, operations: &[OpId]) -> Result<(History, Vec<Event>), PairingError> {
    only_parts(history, operations, |operation| {
        (operation.input.clone(), operation.output.clone())
    })
}

/// Like [`only`], but replaces the input and output of each operation.
///
/// # Errors
/// As [`only`].
pub(crate) fn only_parts(
    history: &History,
    operations: &[OpId],
    values: impl Fn(&Operation<'_>) -> (Value, Value),
) -> Result<(History, Vec<Event>), PairingError> {
    let events = events(operations.iter().filter_map(|&id| history.get(id)), values);
    let events: Vec<Event> = (0..)
        .zip(events)
        .map(|(index, event)| Event::Op(OpEvent { index, ..event }))
        .collect();
    Ok((History::from_events(events.iter().cloned())?, events))
}

/// The events of these operations in their order, with these inputs and outputs. The index of each is its position in the history.
pub(crate) fn events<'a>(
    operations: impl Iterator<Item = Operation<'a>>,
    values: impl Fn(&Operation<'_>) -> (Value, Value),
) -> Vec<OpEvent> {
    let mut events = Vec::new();
    for operation in operations {
        let (input, output) = values(&operation);
        let event = |kind, moment: Moment, value: &Value| OpEvent {
            index: moment.position.into(),
            time: moment.time,
            key: operation.key.cloned(),
            node: operation.node.map(str::to_owned),
            ..OpEvent::new(operation.process, kind, operation.f, value.clone())
        };
        events.push(event(EventType::Invoke, operation.invoked, &input));
        if let Some(completed) = operation.completed {
            let mut event = event(operation.outcome.into(), completed, &output);
            event.observed = operation.observed.cloned();
            event.error = operation.error.map(str::to_owned);
            events.push(event);
        }
    }
    events.sort_by_key(|event| event.index);
    events
}
