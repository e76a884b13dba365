//! The trace of a run as text, and as a message sequence diagram.

use std::collections::BTreeMap;

use partita_simulator::{EventKind, Recorded, TraceEvent};
use partita_stored_run::diagram::{Arrow, Diagram, Mark, MarkKind, State, StateKind};

/// A diagram shows at most this many messages: the last ones before the violation.
const ARROWS_MAX: usize = 90;

/// The events up to the violation, if there is one.
pub(super) fn until_violation(events: &[TraceEvent]) -> &[TraceEvent] {
    let violated = |event: &TraceEvent| matches!(event.what, EventKind::Violated { .. });
    match events.iter().position(violated) {
        Some(place) => &events[..=place],
        None => events,
    }
}

/// One line for each event.
pub(crate) fn text(events: &[TraceEvent]) -> String {
    until_violation(events)
        .iter()
        .map(|event| format!("{event}\n"))
        .collect()
}

/// The diagram of the end of a run. A message without one of `message_kinds` is named by its first word.
pub(crate) fn diagram(protocol: &str, recorded: &Recorded, message_kinds: &BTreeMap<u64, &str>) -> Diagram {
    let events = until_violation(&recorded.events);
    let mut builder = Builder::default();
    events.iter().for_each(|event| builder.take(event, message_kinds));
    let mut diagram = builder.diagram;
    diagram
        .arrows
        .drain(..diagram.arrows.len().saturating_sub(ARROWS_MAX));
    let from_us = diagram.arrows.first().map_or(0, |arrow| arrow.sent_us);
    // Earlier states stay: the last of each lane is how it begins.
    diagram.marks.retain(|mark| mark.time_us >= from_us);
    let violated = recorded.report.violation.as_ref();
    let title = violated.map_or("nothing was violated".to_owned(), |violation| {
        format!("{}: {}", violation.property, violation.what)
    });
    Diagram {
        format: partita_stored_run::FORMAT,
        title: format!("{protocol}, seed {}: {title}", recorded.report.seed),
        from_us,
        to_us: events.last().map_or(0, |event| event.time_us),
        ..diagram
    }
}

#[derive(Default)]
struct Builder {
    diagram: Diagram,
    /// The index of each message's arrow.
    in_flight: BTreeMap<u64, usize>,
    /// The first index of the last mark of applied entries.
    first_applied: u64,
}

impl Builder {
    fn lane(&mut self, node: &str) -> usize {
        let lanes = &mut self.diagram.lanes;
        lanes.iter().position(|lane| lane == node).unwrap_or_else(|| {
            lanes.push(node.to_owned());
            lanes.len() - 1
        })
    }

    fn take(&mut self, event: &TraceEvent, message_kinds: &BTreeMap<u64, &str>) {
        let time_us = event.time_us;
        let lane = event.node.as_deref().map(|node| self.lane(node));
        let mut state = |kind| {
            if let Some(lane) = lane {
                self.diagram.states.push(State {
                    lane,
                    from_us: time_us,
                    kind,
                });
            }
        };
        let (kind, text) = match &event.what {
            EventKind::Sent { message, to, text } => {
                let to = self.lane(to);
                if let Some(from) = lane {
                    self.in_flight.insert(*message, self.diagram.arrows.len());
                    self.diagram.arrows.push(Arrow {
                        from,
                        to,
                        sent_us: time_us,
                        arrived_us: None,
                        word: message_kinds
                            .get(message)
                            .copied()
                            .or(text.split_whitespace().next())
                            .unwrap_or("Message")
                            .to_owned(),
                        label: text.clone(),
                    });
                }
                return;
            }
            EventKind::Delivered { message, .. } => {
                if let Some(&at) = self.in_flight.get(message) {
                    self.diagram.arrows[at].arrived_us.get_or_insert(time_us);
                }
                return;
            }
            EventKind::Became { role, term } => {
                state(match role.as_str() {
                    "leader" => StateKind::Leads,
                    "candidate" => StateKind::Stands,
                    _ => StateKind::Follows,
                });
                (MarkKind::State, format!("{role} {term}"))
            }
            EventKind::Started => {
                state(StateKind::Follows);
                (MarkKind::State, "starts".to_owned())
            }
            EventKind::Crashed { .. } => {
                state(StateKind::Down);
                (MarkKind::Fault, "crashes".to_owned())
            }
            EventKind::FaultBegan { fault, .. } => (MarkKind::Fault, fault.to_string()),
            EventKind::FaultEnded { fault, .. } => (MarkKind::Fault, format!("over: {fault}")),
            EventKind::Healed => (MarkKind::Fault, "all faults are over".to_owned()),
            EventKind::Synced { write } => (MarkKind::Disk, format!("synced {write}")),
            EventKind::Restored { index } => (MarkKind::Disk, format!("snapshot {index}")),
            EventKind::Applied { index } => (MarkKind::Applied, format!("applies {index}")),
            EventKind::Violated { property, text } => (MarkKind::Violation, format!("{property}: {text}")),
            EventKind::FaultSkipped { .. }
            | EventKind::Logged { .. }
            | EventKind::Lost { .. }
            | EventKind::Wrote { .. }
            | EventKind::Compacted { .. }
            | EventKind::Asked { .. }
            | EventKind::Ended { .. } => return,
        };
        if let EventKind::Applied { index } = event.what {
            if let Some(before) = self.diagram.marks.last_mut()
                && (before.lane, before.time_us, before.kind) == (lane, time_us, kind)
            {
                // Entries that are applied in one step share a mark.
                before.text = format!("applies {}..{index}", self.first_applied);
                return;
            }
            self.first_applied = index;
        }
        self.diagram.marks.push(Mark {
            lane,
            time_us,
            kind,
            text,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_messages_of_a_run_are_documented() {
        let text = r#"{"format": 1, "title": "raft", "lanes": ["n1", "n2"], "from_us": 1, "to_us": 9,
            "arrows": [{"from": 0, "to": 1, "sent_us": 2, "arrived_us": null, "word": "Append", "label": "term: 1"}],
            "marks": [{"lane": null, "time_us": 3, "kind": "fault", "text": "storm"}],
            "states": [{"lane": 0, "from_us": 0, "kind": "leads"}]}"#;
        let diagram: Diagram = serde_json::from_str(text).unwrap();
        crate::text::documented_formats::assert_documented(
            "messages.json",
            &serde_json::to_value(diagram).unwrap(),
        );
    }

    #[test]
    fn every_protocol_names_the_kinds_of_its_messages() {
        for protocol in partita_protocols::ProtocolKind::ALL {
            let simulation = crate::simulate::Simulation::new(protocol.name(), None).unwrap();
            let options = partita_simulator::Options {
                faulty_ms: 200,
                calm_ms: 800,
                ..Default::default()
            };
            let run = simulation
                .replay(&simulation.scenario(1, options).unwrap(), true)
                .unwrap();
            let arrows = run.diagram(protocol.name()).arrows;
            assert!(
                arrows.iter().any(|arrow| arrow.word != arrows[0].word),
                "{arrows:?}"
            );
            for arrow in arrows {
                assert!(
                    arrow.word != "Message" && arrow.label.contains(&arrow.word),
                    "{arrow:?}"
                );
            }
        }
    }

    #[test]
    fn entries_that_are_applied_in_one_step_share_a_mark() {
        let mut builder = Builder::default();
        for (time_us, index) in [(1, 3), (2, 4), (2, 5), (2, 6)] {
            let (node, what) = (Some("n1".into()), EventKind::Applied { index });
            builder.take(&TraceEvent { time_us, node, what }, &BTreeMap::new());
        }
        let texts = Vec::from_iter(builder.diagram.marks.iter().map(|mark| &mark.text));
        assert_eq!(texts, ["applies 3", "applies 4..6"]);
    }
}
