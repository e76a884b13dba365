//! The kinds of anomalies in logs, and the rules for which of them count.

use partita_transactions::AnomalyKind as OfTransactions;

use super::claim::Claim;
use super::index::Index;
use crate::collector::{CheckedKind, Collector};
use crate::verdict::AnomalyKind;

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
    pub(super) fn is_allowed(self, index: &Index<'_>) -> bool {
        match self {
            Kind::InternalSendSkip => true,
            Kind::Cycle { needs_send_order, .. } => needs_send_order && index.may_reorder_sends,
            Kind::PollSkip | Kind::NonmonotonicPoll => index.has_subscribers,
            _ => false,
        }
    }
}

/// What has been found so far.
pub(super) type Anomalies = Collector<Kind, Claim>;
