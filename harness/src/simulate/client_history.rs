//! The requests of a protocol's built-in load, as a history for the checker and the report.

use partita_history::{EventType, OpEvent, Value};
use partita_protocols::Decode as _;
use partita_protocols::store::{Command, Operation, SessionSequence};
use partita_simulator::{ClientEvent, ClientEventKind, ClientRequest, ClientResponse};

use super::store_operations::{complete, from_store};

struct Client {
    process: u64,
    /// The open operation, and its session if it has one.
    open: Option<(OpEvent, Option<SessionSequence>)>,
}

/// The history of these events. All retries of a command in a session are one operation, because it must apply once.
pub(super) fn history(events: &[ClientEvent]) -> Vec<OpEvent> {
    let count = events.iter().map(|it| it.client as u64 + 1).max().unwrap_or(0);
    let mut clients: Vec<Client> = (0..count).map(|process| Client { process, open: None }).collect();
    let mut history = Vec::new();
    for event in events {
        let mut record = |op: OpEvent| {
            history.push(OpEvent {
                index: history.len() as u64,
                time: event.time_us * 1_000,
                node: Some(event.node.to_string()),
                ..op
            });
        };
        let client = &mut clients[event.client];
        let session = client.open.as_ref().and_then(|(_, session)| session.as_ref());
        match &event.what {
            ClientEventKind::Asked(ClientRequest::Apply(bytes) | ClientRequest::Query(bytes)) => {
                let Ok(command) = Command::from_bytes(bytes) else {
                    continue;
                };
                if session.is_some() && session == command.session.as_ref() {
                    continue;
                }
                // An operation that is still open was given up.
                client.end(&ClientResponse::Unknown, count, &mut record);
                if let Some(invoked) = invocation(client.process, command.operation) {
                    record(invoked.clone());
                    client.open = Some((invoked, command.session));
                }
            }
            // It will be retried.
            ClientEventKind::Saw(ClientResponse::Refused | ClientResponse::Unknown) if session.is_some() => {}
            ClientEventKind::Saw(response) => client.end(response, count, &mut record),
        }
    }
    history
}

impl Client {
    /// Completes the open operation, if there is one.
    fn end(&mut self, response: &ClientResponse, clients: u64, record: &mut dyn FnMut(OpEvent)) {
        let Some((mut event, _)) = self.open.take() else {
            return;
        };
        event.kind = EventType::Info;
        match response {
            ClientResponse::Answer(answer) => event.error = complete(&mut event, answer.clone()).err(),
            ClientResponse::Refused => event.kind = EventType::Fail,
            ClientResponse::Unknown => {}
        }
        if event.kind == EventType::Info {
            // The operation may still take effect, so the client goes on as a new process.
            self.process += clients;
        }
        record(event);
    }
}

/// `None` for operations that no built-in load has.
fn invocation(process: u64, operation: Operation) -> Option<OpEvent> {
    let (f, key, value) = match operation {
        Operation::Read { key } => ("read", key, Value::Null),
        Operation::Append { key, value } => ("append", key, from_store(value)),
        Operation::Propose { key, value } => ("propose", key, from_store(value)),
        _ => return None,
    };
    Some(OpEvent {
        key: Some(Value::Str(key)),
        ..OpEvent::new(process, EventType::Invoke, f, value)
    })
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, History};
    use partita_protocols::store::{self, Answer};
    use partita_protocols::{Encode as _, NodeId};

    use super::*;

    #[test]
    fn retries_until_an_acknowledgement_are_one_operation() {
        let append = |sequence: u64| {
            let command = Command {
                session: Some(SessionSequence {
                    session: "c0".into(),
                    sequence,
                }),
                operation: Operation::Append {
                    key: "c0".into(),
                    value: store::Value::Int(sequence.cast_signed()),
                },
            };
            ClientEventKind::Asked(ClientRequest::Apply(command.to_bytes().into()))
        };
        let read = Command {
            session: None,
            operation: Operation::Read { key: "c0".into() },
        };
        let read = || ClientEventKind::Asked(ClientRequest::Query(read.to_bytes().into()));
        let done = || ClientEventKind::Saw(ClientResponse::Answer(Answer::Done));
        let event = |time_us, client, node, what| ClientEvent {
            time_us,
            client,
            node: NodeId::new(node).unwrap(),
            what,
        };
        let events = [
            event(1, 0, "n1", append(1)),
            event(2, 0, "n1", ClientEventKind::Saw(ClientResponse::Unknown)),
            event(3, 1, "n1", read()),
            event(4, 1, "n1", ClientEventKind::Saw(ClientResponse::Unknown)),
            event(5, 0, "n2", append(1)),
            event(6, 0, "n2", ClientEventKind::Saw(ClientResponse::Refused)),
            event(7, 0, "n3", append(1)),
            event(8, 0, "n3", done()),
            event(9, 1, "n2", read()),
            event(9, 0, "n3", append(2)),
            event(10, 1, "n2", ClientEventKind::Saw(ClientResponse::Refused)),
        ];
        let history = History::from_events(history(&events).into_iter().map(Event::Op)).unwrap();
        let told: Vec<String> = history
            .operations()
            .map(|it| {
                let ended = it.completed.map(|moment| moment.time / 1_000);
                let node = it.node.unwrap_or_default();
                format!("{} {} {:?} {ended:?} {node}", it.process, it.f, it.outcome)
            })
            .collect();
        assert_eq!(
            told,
            [
                "0 append Ok Some(8) n3",
                "1 read Info Some(4) n1",
                // After an unknown outcome the client is another process.
                "3 read Fail Some(10) n2",
                "0 append Info None n3",
            ]
        );
    }
}
