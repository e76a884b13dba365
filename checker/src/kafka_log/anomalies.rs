//! The kinds of anomalies in logs, the rules for which of them count, and the phrases of their stories.

use partita_history::{OpId, Value};
use partita_transactions::AnomalyKind as OfTransactions;

use super::index::{Index, Key, MessageId, Offset};
use crate::collector::{CheckedKind, Collector, EXAMPLES_MAX};
use crate::prose::{Clock, client_via};
use crate::specification::items_of;
use crate::unreadable_results::shown;
use crate::verdict::{Anomaly, AnomalyKind};

/// The anomalies of one kind.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Errors {
    /// Jepsen's name for them, where it has one: `lost-write`, `poll-skip`, `G1c-realtime`, ...
    pub name: &'static str,
    /// How many there are.
    pub count: usize,
    /// Whether Kafka allows them, so that they leave the history valid.
    pub is_allowed: bool,
    /// The first few.
    pub examples: Vec<Anomaly>,
}

/// In the order in which they are reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    LostWrite,
    Unseen,
    InconsistentOffsets,
    Duplicate,
    UnexpectedMessage,
    AbortedRead,
    PrecommittedRead,
    CommittedAhead,
    InternalPollSkip,
    InternalNonmonotonicPoll,
    PollSkip,
    NonmonotonicPoll,
    InternalNonmonotonicSend,
    NonmonotonicSend,
    InternalSendSkip,
    Cycle {
        needs_send_order: bool,
        kind: OfTransactions,
    },
}

impl CheckedKind for Kind {
    fn kind_and_gloss(self) -> (AnomalyKind, &'static str) {
        match self {
            Kind::LostWrite => (
                AnomalyKind::LostMessage,
                "A committed message is gone, though polls have passed its offset.",
            ),
            Kind::Unseen => (
                AnomalyKind::UnseenMessage,
                "An acknowledged message was never polled, not even in the end.",
            ),
            Kind::InconsistentOffsets => (
                AnomalyKind::InconsistentOffsets,
                "One offset has several messages.",
            ),
            Kind::Duplicate => (AnomalyKind::DuplicateMessage, "One message has several offsets."),
            Kind::UnexpectedMessage => (
                AnomalyKind::UnexpectedMessage,
                "A poll returned what nobody sent to that key.",
            ),
            Kind::AbortedRead => (
                AnomalyKind::Isolation(OfTransactions::G1a),
                "Aborted read: a poll returned a message whose send had failed.",
            ),
            Kind::PrecommittedRead => (
                AnomalyKind::PrecommittedRead,
                "A transaction polled its own message before it committed.",
            ),
            Kind::CommittedAhead => (
                AnomalyKind::CommittedAhead,
                "A committed offset is beyond a message that nobody has processed.",
            ),
            Kind::InternalPollSkip => (
                AnomalyKind::InternalPollSkip,
                "Within one operation, polls left out a message.",
            ),
            Kind::InternalNonmonotonicPoll => (
                AnomalyKind::InternalNonmonotonicPoll,
                "Within one operation, polls repeated a message or went back.",
            ),
            Kind::PollSkip => (
                AnomalyKind::PollSkip,
                "From one poll to its next, a client missed a message.",
            ),
            Kind::NonmonotonicPoll => (
                AnomalyKind::NonmonotonicPoll,
                "From one poll to its next, a client got a message again or went back.",
            ),
            Kind::InternalNonmonotonicSend => (
                AnomalyKind::InternalNonmonotonicSend,
                "The messages of one transaction are in the wrong order.",
            ),
            Kind::NonmonotonicSend => (
                AnomalyKind::NonmonotonicSend,
                "The messages of one client are in the wrong order.",
            ),
            Kind::InternalSendSkip => (
                AnomalyKind::InternalSendSkip,
                "Another message lies between two of one transaction.",
            ),
            Kind::Cycle { kind, .. } => (
                AnomalyKind::Isolation(kind),
                "Each of these operations must have come before the next, in a circle.",
            ),
        }
    }

    fn is_loss(self) -> bool {
        matches!(self, Kind::LostWrite | Kind::Unseen)
    }
}

impl Kind {
    /// Kafka does not isolate the sends of transactions, and a rebalance may move a subscriber anywhere.
    pub(super) fn is_allowed(self, has_subscribers: bool) -> bool {
        match self {
            Kind::InternalSendSkip => true,
            Kind::Cycle { needs_send_order, .. } => needs_send_order,
            Kind::PollSkip | Kind::NonmonotonicPoll => has_subscribers,
            _ => false,
        }
    }
}

/// Phrases for stories.
#[derive(Clone, Copy)]
pub(super) struct Words<'a> {
    index: &'a Index<'a>,
    clock: Clock,
}

impl Words<'_> {
    /// `client 4 (via n1)`.
    pub(super) fn who(self, id: OpId) -> String {
        client_via(self.index.history.operation(id))
    }

    /// `at 12.402 s`: when the operation ended.
    pub(super) fn when(self, id: OpId) -> String {
        self.clock.ended(self.index.history.operation(id))
    }

    pub(super) fn key(self, key: Key) -> String {
        format!("key {}", shown(self.index.keys[key as usize]))
    }

    /// `message 7`.
    pub(super) fn message(self, message: MessageId) -> String {
        match self.index.message(message).value {
            Value::Str(text) => format!("message \"{}\"", shown(&text.as_str().into())),
            value => format!("message {}", shown(value)),
        }
    }

    /// `message 7 at offset 3`.
    pub(super) fn placed(self, message: MessageId, offset: Option<Offset>) -> String {
        let at = offset.map(|offset| format!(" at offset {offset}"));
        self.message(message) + &at.unwrap_or_default()
    }
}

/// What has been found so far.
pub(super) struct Anomalies<'a> {
    words: Words<'a>,
    pub(super) found: Collector<'a, Kind>,
}

impl<'a> Anomalies<'a> {
    pub(super) fn new(index: &'a Index<'a>) -> Anomalies<'a> {
        let clock = Clock::new(index.history);
        Anomalies {
            words: Words { index, clock },
            found: Collector::new(index.history, EXAMPLES_MAX),
        }
    }

    /// As [`Collector::add`], for one anomaly on this key.
    pub(super) fn add(
        &mut self,
        kind: Kind,
        key: Option<Key>,
        explain: impl FnOnce(Words<'a>) -> (Vec<OpId>, String),
    ) -> Option<&mut Anomaly> {
        let index = self.words.index;
        let anomaly = self.found.add(kind, 1, || explain(self.words))?;
        anomaly.key = key.map(|key| index.keys[key as usize].clone());
        if let Some(key) = &anomaly.key {
            for operation in &mut anomaly.involved {
                operation.result = polls_of(key, &operation.result);
            }
        }
        Some(anomaly)
    }
}

/// A result whose polls have only this key: a final poll may have thousands.
fn polls_of(key: &Value, result: &Value) -> Value {
    let Value::List(steps) = result else {
        return result.clone();
    };
    let name = key.to_string();
    let narrowed = |step: &Value| match items_of(step) {
        [f, Value::Map(keys)] => {
            let kept = keys
                .entries()
                .iter()
                .filter(|(other, _)| other.to_string() == name);
            Value::pair(f.clone(), Value::map(kept.cloned()))
        }
        _ => step.clone(),
    };
    Value::List(steps.iter().map(narrowed).collect())
}
