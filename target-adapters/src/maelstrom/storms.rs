//! Notices messages that never stop. Real nodes slow such a storm down themselves, but in virtual time it only looks like a hang.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use tokio::time::Instant;

use super::diagnostics::quoted;
use super::message::{Envelope, Party};

/// More messages in a second than real nodes could handle.
const MESSAGES_MAX: u64 = 200_000;
/// Fewer for each node are enough if they go in circles. A leader and a follower that answer each other without a pause send 7,000.
const CIRCLING_MAX: u64 = 8_000;
/// Messages go in circles if each is sent this often in a second, on average. A timer that repeats what was not acknowledged is slower.
const REPEATS: u64 = 50;

/// What nodes have sent in the current second.
pub(super) struct Storms {
    names: Vec<String>,
    since: Instant,
    messages: u64,
    /// How often each was sent, by a hash of its link and its body.
    repeats: HashMap<u64, u64>,
    hasher: RandomState,
}

impl Storms {
    pub(super) fn new(names: &[String]) -> Storms {
        Storms {
            names: names.to_vec(),
            since: Instant::now(),
            messages: 0,
            repeats: HashMap::new(),
            hasher: RandomState::new(),
        }
    }

    /// Counts a node's message. Describes the storm, if this is one too many.
    pub(super) fn count(&mut self, envelope: &Envelope, now: Instant) -> Option<String> {
        if now - self.since >= Duration::from_secs(1) {
            (self.since, self.messages) = (now, 0);
            self.repeats.clear();
        }
        let body = envelope.message.body.get();
        let identity = self
            .hasher
            .hash_one((envelope.from, envelope.to, without_id(body)));
        let repeats = *self
            .repeats
            .entry(identity)
            .and_modify(|it| *it += 1)
            .or_insert(1);
        self.messages += 1;
        let circles = self.messages > CIRCLING_MAX * self.names.len() as u64
            && repeats.min(self.messages / self.repeats.len() as u64) >= REPEATS;
        if !circles && self.messages <= MESSAGES_MAX {
            return None;
        }
        let name = |party: Party, said| party.node().map_or(said, |node| &self.names[node]);
        let (from, to) = (
            name(envelope.from, &envelope.message.src),
            name(envelope.to, &envelope.message.dest),
        );
        let example = match circles {
            true => format!("They go in circles: {from} has sent this to {to} {repeats} times"),
            false => format!("The last went from {from} to {to}"),
        };
        Some(format!(
            "the nodes have sent {} messages in one second of virtual time. {example}: {}. A node must not pass on a message that it \
             has seen before, or a request to the node that it came from",
            self.messages,
            quoted(body)
        ))
    }
}

/// The text before and after the number of the last `msg_id`, which a node may change each time that it passes a request on.
fn without_id(body: &str) -> (&str, &str) {
    let (before, after) = body.rsplit_once("\"msg_id\"").unwrap_or((body, ""));
    (
        before,
        after.trim_start_matches(|it: char| it.is_ascii_digit() || ": ".contains(it)),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::message::Message;
    use super::*;

    /// What is said of two seconds in which n1 sends so many different requests to n2 in turn, 30,000 times a second.
    fn said(requests: u64) -> Option<String> {
        let mut storms = Storms::new(&["n1", "n2", "n3"].map(String::from));
        let began = storms.since;
        (0..60_000).find_map(|number| {
            let body = json!({"type": "write", "msg_id": number, "value": number % requests});
            let envelope = Envelope {
                from: Party::Node(0),
                to: Party::Node(1),
                message: Message::new("c4", "n2", &body).unwrap(),
                kind: "write".into(),
            };
            storms.count(&envelope, began + Duration::from_micros(number * 33))
        })
    }

    #[test]
    fn a_circle_is_named_and_as_many_retries_by_a_timer_pass() {
        let circle = said(10).unwrap();
        assert!(
            circle.contains("n1 has sent this to n2 2401 times") && circle.contains("write"),
            "{circle}"
        );
        assert_eq!(said(3_000), None);
    }
}
