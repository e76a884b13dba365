//! What a report may say of the nodes around an anomaly. Each claim becomes one sentence, and names the operations and
//! faults that prove it. `tests/verify.rs` checks every kind against the run.

use partita_history::disk_loss::DiskLoss;
use partita_history::fault_span::FaultSpan;
use partita_history::{ClockChange, FaultEvent, OpId};
use partita_stored_run::cuts::NoMajority;

use super::partitions::CutOff;
use super::role_history::{Known, Newer};

/// When a fault struck, compared with an earlier operation and the culprit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// It was confirmed before this operation began.
    Before(OpId),
    /// It was being injected while this operation ran, so which came first is not known.
    Around(OpId),
    /// After this operation, and before the culprit ended.
    After(OpId),
}

/// One sentence. Times are in nanoseconds.
#[derive(Debug)]
pub(super) enum Claim<'r> {
    /// The state of the node that answered an operation, when it ended.
    Answering {
        of: OpId,
        cut: Option<CutOff<'r>>,
        role: Option<Known>,
        newer: Option<Newer>,
    },
    /// The culprit's node led when the culprit began, and no longer when it ended.
    LedAtFirst(Known),
    /// Faults of one kind hit the same nodes. Without an order, they came before the culprit ended.
    Hit {
        faults: Vec<&'r FaultEvent>,
        order: Option<Order>,
    },
    /// So many faults hit nodes during or between the operations, besides those of the claims before this one.
    MoreHits(usize),
    /// What a node's disk lost at the fault that the claim before this one names.
    DiskLost(&'r DiskLoss),
    /// A clock was changed, and not set right before the operations began.
    Clock {
        fault: &'r FaultEvent,
        change: &'r ClockChange,
        /// When healing began, if that was before the culprit ended.
        healed: Option<u64>,
    },
    /// A node had no majority for some of the time between the two operations. That may have been over when the culprit ended.
    Isolated {
        node: &'r str,
        during: NoMajority,
        is_over: bool,
    },
    /// A fault that cuts nothing, such as a hold, was on links of the culprit's node for some of the time of the operations. The span
    /// has only these links, and is lifted only if that began before the culprit ended.
    Traffic { fault: &'r FaultEvent, span: FaultSpan },
    /// A link that an element had to take was cut.
    LinkCut(LinkCut<'r>),
    /// The message that carried it did not arrive.
    Dropped {
        word: &'r str,
        from: &'r str,
        to: &'r str,
        sent: u64,
    },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct LinkCut<'r> {
    pub(super) add: OpId,
    pub(super) from: &'r str,
    pub(super) to: &'r str,
    pub(super) began: u64,
    pub(super) healed: Option<u64>,
}

/// The few words below a headline: what most likely led to the anomaly. It says in which order things happened, and
/// never that one caused the other.
#[derive(Debug)]
pub(super) enum Gist<'r> {
    /// The node had no majority from before this operation began until it ended.
    AnsweredCutOff {
        of: OpId,
        cut: CutOff<'r>,
        as_leader: bool,
    },
    /// The node lost the majority at about the time of this operation, or after it.
    ThenCutOff {
        of: OpId,
        is_after: bool,
    },
    /// The culprit's node took itself for the leader when this one had been elected.
    Deposed(Newer),
    /// These faults hit the node of the missed operation after it, and `before` had made its disk lose something.
    ThenHit {
        of: OpId,
        before: Option<&'r FaultEvent>,
        faults: Vec<&'r FaultEvent>,
    },
    /// This fault hit the culprit's node, after an operation of the anomaly. That is the missed one, if it is known.
    HitBetween {
        fault: &'r FaultEvent,
        missed: Option<OpId>,
    },
    /// The culprit's node was under this fault, or else cut off, all the time that the missed operation ran on another.
    Away {
        of: OpId,
        fault: Option<&'r FaultEvent>,
    },
    /// The clock of the culprit's node was wrong all the time that it ran.
    WrongClock,
    LinkCut(LinkCut<'r>),
}
