//! Watches what nodes do when a client reads.
//!
//! Maelstrom reads once in the end. Reading in rounds gives the same verdict sooner only if reads leave the nodes as they are.
//! But `seq-kv` and `lww-kv` get fresher by being asked, and a node may take a read as its occasion to gossip.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use super::diagnostics::{Diagnostic, DiagnosticKind, Diagnostics};
use super::message::{Envelope, Party};

/// What a node sends so soon after its reply is still put down to the read. Gossip that falls into this time by chance only
/// makes the run wait as long as Maelstrom does.
const AFTER_REPLY: Duration = Duration::from_millis(5);
/// A read without a reply is no longer watched after this time.
const UNANSWERED: Duration = Duration::from_secs(5);

const STALE_SEQ_KV: &str = "answered a `read` after seq-kv had given it an old value. seq-kv gets no fresher by waiting, so \
                            that can also happen to a final read. It shows its newest state to a node that has just changed \
                            something in it.";

pub(super) struct ReadEffects {
    /// One read of each node at a time.
    watched: Vec<Option<Read>>,
    reads: u64,
    /// How many of those led to a message between servers.
    with_messages: u64,
    uses_weak_service: bool,
    /// Whether reads have effects, for other threads to see.
    pub(super) are_seen: Arc<AtomicBool>,
    remarks: Arc<Diagnostics>,
}

struct Read {
    /// None once it has its reply.
    client: Option<String>,
    until: Instant,
    has_sent: bool,
    /// Whether the node has sent more than reads. It then takes care to be fresh, and can only miss concurrent writes.
    has_synced: bool,
    /// Whether the last value that the node asked for was old.
    is_stale: bool,
}

impl ReadEffects {
    pub(super) fn new(nodes: usize, remarks: &Arc<Diagnostics>) -> ReadEffects {
        ReadEffects {
            watched: (0..nodes).map(|_| None).collect(),
            reads: 0,
            with_messages: 0,
            uses_weak_service: false,
            are_seen: Arc::default(),
            remarks: Arc::clone(remarks),
        }
    }

    /// Takes every message as it is sent.
    pub(super) fn sent(&mut self, envelope: &Envelope, now: Instant) {
        let Some(node) = envelope.from.node().or(envelope.to.node()) else {
            return;
        };
        let (message, watched) = (&envelope.message, &mut self.watched[node]);
        watched.take_if(|read| read.until < now);
        match (envelope.from, envelope.to, watched.as_mut()) {
            (Party::Client, _, None) if envelope.kind == "read" => {
                self.reads += 1;
                *watched = Some(Read {
                    client: Some(message.src.clone()),
                    until: now + UNANSWERED,
                    has_sent: false,
                    has_synced: false,
                    is_stale: false,
                });
            }
            (Party::Node(_), Party::Client, Some(read)) if read.client.as_ref() == Some(&message.dest) => {
                (read.client, read.until) = (None, now + AFTER_REPLY);
                if read.is_stale && !read.has_synced {
                    self.remarks.add(Diagnostic {
                        kind: DiagnosticKind::StaleSeqKv,
                        node: message.src.clone(),
                        text: STALE_SEQ_KV.into(),
                    });
                }
            }
            (Party::Node(_), Party::Node(_) | Party::Service, Some(read)) => {
                self.with_messages += u64::from(!read.has_sent);
                (read.has_sent, read.is_stale) = (true, false);
                read.has_synced |= envelope.kind != "read";
            }
            _ => {}
        }
        self.uses_weak_service |= matches!(message.dest.as_str(), "seq-kv" | "lww-kv");
        self.are_seen.store(
            self.uses_weak_service || 2 * self.with_messages > self.reads,
            Relaxed,
        );
    }

    /// `seq-kv` has answered a node from a state in which the key had another value than now.
    pub(super) fn got_stale_value(&mut self, node: usize) {
        if let Some(read) = &mut self.watched[node] {
            read.is_stale = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::Message;
    use super::*;

    /// Whether reads have effects, and the number of notes, after messages such as `7 c2 n0 read`, which begin with their time.
    /// All that seq-kv answers is stale.
    fn after(messages: &str) -> (bool, usize) {
        let (remarks, start) = (Arc::default(), Instant::now());
        let mut effects = ReadEffects::new(2, &remarks);
        let party = |name: &str| match name {
            "n0" => Party::Node(0),
            "n1" => Party::Node(1),
            "c2" => Party::Client,
            _ => Party::Service,
        };
        for message in messages.split(", ") {
            let words = Vec::from_iter(message.split(' '));
            let envelope = Envelope {
                from: party(words[1]),
                to: party(words[2]),
                message: Message::new(words[1], words[2], &()).unwrap(),
                kind: words[3].into(),
            };
            effects.sent(
                &envelope,
                start + Duration::from_millis(words[0].parse().unwrap()),
            );
            if words[2] == "seq-kv" {
                effects.got_stale_value(0);
            }
        }
        (effects.are_seen.load(Relaxed), remarks.remarks().len())
    }

    #[test]
    fn gossip_on_a_read_and_weak_services_are_effects_and_gossip_on_a_timer_is_none() {
        for (messages, expected) in [
            ("1 n0 c2 read_ok, 90 n0 n1 tell", (false, 0)),
            ("1 n1 n0 tell, 1 n0 c2 read_ok", (false, 0)),
            ("1 n0 c2 read_ok, 2 n0 n1 pull", (true, 0)),
            ("90 n0 n1 pull, 91 n0 c2 read_ok", (true, 0)),
            ("1 n0 c2 read_ok, 90 n0 seq-kv read", (true, 0)),
            ("1 n0 seq-kv read, 2 n0 c2 read_ok", (true, 1)),
            ("1 n0 seq-kv write, 2 n0 seq-kv read, 3 n0 c2 read_ok", (true, 0)),
        ] {
            assert_eq!(
                after(&format!("0 c2 n0 read, {messages}")),
                expected,
                "{messages}"
            );
        }
    }
}
