//! Builds a history from some operations of another.

use partita_history::{Event, EventType, History, OpEvent, OpId, Operation, Outcome, PairingError, Value};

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
    let mut events = Vec::new();
    for operation in operations.iter().filter_map(|&id| history.get(id)) {
        let (input, output) = values(&operation);
        let event = |kind, time, value: &Value| OpEvent {
            index: 0,
            time,
            process: operation.process,
            kind,
            f: operation.f.to_owned(),
            key: operation.key.cloned(),
            value: value.clone(),
            observed: None,
            node: operation.node.map(str::to_owned),
            error: None,
        };
        let invoked = operation.invoked;
        events.push((invoked.position, event(EventType::Invoke, invoked.time, &input)));
        if let Some(completed) = operation.completed {
            let kind = match operation.outcome {
                Outcome::Ok => EventType::Ok,
                Outcome::Fail => EventType::Fail,
                Outcome::Info => EventType::Info,
            };
            let mut event = event(kind, completed.time, &output);
            event.observed = operation.observed.cloned();
            event.error = operation.error.map(str::to_owned);
            events.push((completed.position, event));
        }
    }
    events.sort_by_key(|(position, _)| *position);
    let events: Vec<Event> = (0..)
        .zip(events)
        .map(|(index, (_, event))| Event::Op(OpEvent { index, ..event }))
        .collect();
    Ok((History::from_events(events.iter().cloned())?, events))
}
