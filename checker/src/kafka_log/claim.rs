//! What a story about logs may say, as data that names the operations which prove it.
//!
//! `words` makes the sentences, and `tests/differential.rs` verifies each claim against the history.

use partita_history::OpId;

use super::index::{MessageId, Offset, Placement};
use crate::verdict::EdgeKind;

/// An operation sent or polled a message, which has this offset.
#[derive(Clone, Copy, Debug)]
pub(super) struct Handled {
    pub(super) by: OpId,
    pub(super) message: MessageId,
    pub(super) offset: Option<Offset>,
}

/// Why an operation of a cycle came before the next. `message` is one that it sent, if that is the reason.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) before: OpId,
    pub(super) after: OpId,
    pub(super) kind: EdgeKind,
    pub(super) message: Option<MessageId>,
}

/// One violation.
#[derive(Clone, Debug)]
pub(super) enum Claim {
    /// No poll returned a committed message, though this one returned its offset or a later one.
    Lost {
        sent: Handled,
        polled: Handled,
        is_in_its_place: bool,
    },
    /// No poll returned an acknowledged message or a later one, not even this final poll.
    Unseen {
        sent: Handled,
        poll: OpId,
    },
    /// One message has two offsets, or one offset two messages. Each comes with whether its operation sent it.
    TwoPlaces([(Handled, bool); 2]),
    /// Nobody sent what was polled, or the poller itself did, or a send that failed.
    Uncommitted {
        polled: Handled,
        send: Option<OpId>,
    },
    /// A client sent or polled these one after the other. Either the second is no later in the log, or a message and so many
    /// more lie between them.
    Succession {
        are_sent: bool,
        first: Handled,
        second: Handled,
        between: Option<(Handled, u32)>,
    },
    /// `listing` was told this committed offset, when nobody had polled beyond `polled`. `missed` lies between the two.
    CommittedAhead {
        listing: OpId,
        committed: Offset,
        polled: Option<Offset>,
        missed: Handled,
    },
    Cycle(Vec<Link>),
}

impl Claim {
    pub(super) fn operations(&self) -> Vec<OpId> {
        match self {
            Claim::Lost { sent, polled, .. } => vec![sent.by, polled.by],
            Claim::Unseen { sent, poll } => vec![sent.by, *poll],
            Claim::TwoPlaces([(a, _), (b, _)]) => vec![a.by, b.by],
            Claim::Uncommitted { polled, send } => send.iter().copied().chain([polled.by]).collect(),
            Claim::Succession {
                first,
                second,
                between,
                ..
            } => between
                .iter()
                .map(|(it, _)| it.by)
                .chain([first.by, second.by])
                .collect(),
            Claim::CommittedAhead { listing, missed, .. } => vec![missed.by, *listing],
            Claim::Cycle(links) => links.iter().map(|link| link.before).collect(),
        }
    }

    /// A message of the one key that it is about.
    pub(super) fn message(&self) -> Option<MessageId> {
        match self {
            Claim::Lost { sent: it, .. }
            | Claim::Unseen { sent: it, .. }
            | Claim::TwoPlaces([(it, _), _])
            | Claim::Uncommitted { polled: it, .. }
            | Claim::Succession { first: it, .. }
            | Claim::CommittedAhead { missed: it, .. } => Some(it.message),
            Claim::Cycle(_) => None,
        }
    }
}

impl From<Placement> for Handled {
    fn from(it: Placement) -> Handled {
        Handled {
            by: it.witness,
            message: it.message,
            offset: Some(it.offset),
        }
    }
}
