//! What a story of an ordered map may say. Each claim becomes one sentence, and names the calls that prove it.
//!
//! `tests/claims.rs` verifies every kind against the history. So a new kind of sentence needs a variant here, its words in `words.rs`,
//! and its check there.

use partita_history::{OpId, Value};

use super::steps::{Flaw, Place};
use crate::verdict::AnomalyKind;

/// A place, and its value if it has one.
pub(super) type Entry<'h> = (Place<'h>, Option<&'h Value>);

/// Why no call can have stored a value in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Instead {
    Nobody,
    /// This one tried in time, and failed.
    Failed(OpId),
    /// This is the first that may have succeeded, and it began too late.
    Later(OpId),
}

/// The moment of a read in a snapshot is that of the snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Claim<'h> {
    /// A result is wrong whatever the store holds.
    Flawed(Flaw<'h>),
    /// A result has these entries.
    Returned {
        read: OpId,
        entries: Vec<Entry<'h>>,
        /// Whether this result speaks against the first result of the story.
        objects: bool,
    },
    /// The read is in this snapshot.
    InSnapshot { read: OpId, snapshot: OpId },
    /// Both reads are in this snapshot.
    SameSnapshot { reads: [OpId; 2], snapshot: OpId },
    /// The read's snapshot had been taken when `by` ended, and `before` began later.
    TakenBefore { read: OpId, by: OpId, before: OpId },
    /// No call can have stored it by the moment of the read.
    NoSource {
        read: OpId,
        entry: Entry<'h>,
        instead: Instead,
    },
    /// The result has this entry too, and only this call stores it.
    OnlySource {
        read: OpId,
        entry: Entry<'h>,
        write: OpId,
    },
    /// The result lacks what the write leaves at this place, and nothing after the write can have made it so.
    InPart {
        read: OpId,
        place: Place<'h>,
        write: OpId,
    },
    /// The write leaves this. Unless it `is_certain`, its outcome is unknown.
    LeftBy {
        entry: Entry<'h>,
        write: OpId,
        is_certain: bool,
    },
    /// The write had been acknowledged before the moment of the read, which lacks it at this place. Nothing after the write can have
    /// made it so.
    Missed {
        read: OpId,
        place: Place<'h>,
        write: OpId,
    },
    /// The write had been acknowledged when `later` began, and the read lacks it at this place. Nothing after the write can have
    /// made it so.
    Gap {
        read: OpId,
        place: Place<'h>,
        write: OpId,
        later: OpId,
    },
    /// The sync began when `after` had ended, and was acknowledged before the read ended.
    Synced { sync: OpId, after: OpId, read: OpId },
    /// These restarts or reopens came after `after` began, and before the read ended.
    Restarted {
        calls: Vec<OpId>,
        after: OpId,
        read: OpId,
        is_clean: bool,
    },
    /// These calls began between the two, and must leave the place alone.
    Bystanders {
        calls: Vec<OpId>,
        place: Place<'h>,
        after: OpId,
        read: OpId,
    },
    /// Later reads have looked at the place, and none returned this.
    NotSeenAgain { read: OpId, entry: Entry<'h> },
    /// The further reads that belong to the story.
    MoreReads(Vec<OpId>),
    /// No order explains the results of the story if these calls are as recorded, whichever other writes took effect.
    NoOrder { calls: Vec<OpId> },
}

impl Claim<'_> {
    pub(super) fn calls(&self) -> Vec<OpId> {
        match *self {
            Claim::Flawed(Flaw::Twice(read, _) | Flaw::OutOfBounds(read, _) | Flaw::OutOfOrder(read, ..))
            | Claim::Returned { read, .. }
            | Claim::NotSeenAgain { read, .. } => vec![read],
            Claim::InSnapshot { snapshot, .. } | Claim::SameSnapshot { snapshot, .. } => vec![snapshot],
            Claim::TakenBefore { by, .. } => vec![by],
            Claim::NoSource { instead, .. } => match instead {
                Instead::Nobody => Vec::new(),
                Instead::Failed(write) | Instead::Later(write) => vec![write],
            },
            Claim::OnlySource { write, .. }
            | Claim::InPart { write, .. }
            | Claim::LeftBy { write, .. }
            | Claim::Missed { write, .. }
            | Claim::Gap { write, .. }
            | Claim::Synced { sync: write, .. } => vec![write],
            Claim::Restarted { ref calls, .. }
            | Claim::Bystanders { ref calls, .. }
            | Claim::MoreReads(ref calls)
            | Claim::NoOrder { ref calls } => calls.clone(),
        }
    }
}

/// The kind of a violation, and the claims that show it.
#[derive(Clone, Debug)]
pub(super) struct Story<'h> {
    pub(super) kind: AnomalyKind,
    pub(super) claims: Vec<Claim<'h>>,
    /// The read that is blamed.
    pub(super) culprit: OpId,
    /// In ascending order. They are invalid by themselves.
    pub(super) calls: Vec<OpId>,
    pub(super) is_minimal: bool,
}
