//! What a story about revisions or watches may say, as data that names the operations which prove it.
//!
//! `words` makes the sentences, and `tests/claims.rs` verifies each claim against the history.

use partita_history::{History, OpId, Value};

use super::index::{Key, ObservedRevision, Revision};

/// A put or delete of one key at one revision, which `author` made, or `seen_by` saw.
#[derive(Clone, Debug)]
pub(super) struct Event {
    pub(super) key: Key,
    pub(super) revision: Revision,
    pub(super) is_delete: bool,
    pub(super) value: Option<Value>,
    pub(super) author: Option<OpId>,
    pub(super) seen_by: Option<OpId>,
}

impl Event {
    /// The operation that best shows that it happened.
    pub(super) fn witness(&self) -> OpId {
        self.author.or(self.seen_by).expect("a change was made or seen")
    }

    /// The operations that show that it happened at its revision.
    fn proof(&self, history: &History) -> Vec<OpId> {
        let is_acknowledged = self
            .author
            .is_some_and(|it| history.operation(it).output.get("revision").is_some());
        self.author
            .into_iter()
            .chain(self.seen_by.filter(|_| !is_acknowledged))
            .collect()
    }
}

/// A member of an entry.
#[derive(Clone, Copy, Debug)]
pub(super) enum Member {
    Lease,
    Create,
    Version,
}

/// Which write has the value of an entry that can't be there.
#[derive(Clone, Copy, Debug)]
pub(super) enum Writer {
    Nobody,
    /// The entry has no value.
    NotKnown,
    /// The write began after the entry's revision.
    Later(OpId),
    /// The write was refused, or took its other branch.
    Refused(OpId),
    /// The write has this other revision.
    At(ObservedRevision),
    /// The write is one of fewer writes than the value has revisions.
    TooFew(OpId),
    Other(OpId),
}

/// What a response says of a key.
#[derive(Clone, Copy, Debug)]
pub(super) enum Said {
    DeleteEvent,
    /// Its lease was revoked, at a revision that another write has.
    LeaseEnded,
    Branch {
        succeeded: bool,
        is_version: bool,
        equals: i64,
    },
    /// The response counted keys: this key alone, or a range that held at least `fewest`.
    Count {
        is_delete: bool,
        count: i64,
        fewest: Option<i64>,
    },
    Absent,
    OtherValue,
    ValueOf(Revision),
}

/// What a key held instead.
#[derive(Clone, Debug)]
pub(super) enum Held {
    After(Event),
    /// This operation shows that it was absent.
    Nothing(OpId),
    NeverWritten,
}

/// What is wrong with the result of a read, whatever the store held.
#[derive(Clone, Copy, Debug)]
pub(super) enum Malformed {
    OtherKey,
    Unsorted,
    OverLimit,
    Miscounted,
}

/// One violation. An operation that is called `earlier` had ended when `op` began.
#[derive(Clone, Debug)]
pub(super) enum Claim {
    /// The operation read a revision above that of its own response.
    ReadAhead {
        op: OpId,
        asked: Revision,
        revision: Revision,
    },
    ReadCompacted {
        earlier: ObservedRevision,
        op: OpId,
        asked: Revision,
    },
    RefusedAsFuture {
        earlier: ObservedRevision,
        op: OpId,
        asked: Revision,
    },
    /// The operation was told a lower revision, or made a change at one that is no higher.
    Behind {
        earlier: ObservedRevision,
        op: OpId,
        revision: Revision,
        wrote: bool,
    },
    SharedRevision {
        writes: [OpId; 2],
        revision: Revision,
    },
    /// Two operations differ in a member of one change.
    Differ {
        change: Event,
        member: Member,
        found: [(i64, OpId); 2],
    },
    /// An entry shows a change that no write accounts for. The revision belongs to `rival`, with this change if it is known.
    Unaccounted {
        change: Event,
        is_previous: bool,
        writer: Writer,
        rival: Option<(OpId, Option<Event>)>,
    },
    /// Between two revisions, `count` others are left over by all that may have made one.
    Gap {
        from: Revision,
        after: Option<OpId>,
        until: ObservedRevision,
        count: u64,
    },
    PutAfterRevocation {
        revocation: OpId,
        put: OpId,
        lease: i64,
        key: Key,
    },
    /// No grant can lie between these two revocations, which both succeeded.
    RevokedTwice {
        revocations: [OpId; 2],
        lease: i64,
    },
    /// `earlier` saw what `op` wrote.
    SeenBeforeWrite {
        earlier: OpId,
        op: OpId,
        change: Event,
    },
    /// What `earlier` wrote has a higher revision than the change of `op`.
    Reordered {
        earlier: ObservedRevision,
        op: OpId,
        change: Event,
    },
    Contradicts {
        op: OpId,
        revision: Revision,
        key: Key,
        said: Said,
        held: Held,
    },
    /// `op` shows a change with a member that does not follow from the previous change, or from there being none.
    WrongMember {
        op: OpId,
        change: Event,
        member: Member,
        found: i64,
        due: i64,
        previous: Option<Event>,
    },
    /// Nothing can have made this delete: not the owner of its revision, if it has one.
    UnmadeDelete {
        change: Event,
        owner: Option<OpId>,
    },
    TooMany {
        op: OpId,
        revision: Revision,
        is_delete: bool,
        count: i64,
        most: Option<i64>,
    },
    Malformed {
        op: OpId,
        how: Malformed,
    },
    ReturnedNewer {
        op: OpId,
        revision: Revision,
        change: Event,
    },
    /// Nobody was told revision `open`. Whichever of these writes or of the leases made it, that fails at `revision`: at this
    /// response, or else at what was seen of the revision that `reached` reports.
    Unexplained {
        open: Revision,
        revision: Revision,
        tried: Vec<OpId>,
        has_leases: bool,
        response: Option<OpId>,
        reached: Option<OpId>,
    },
    /// What this poll brought for the watch with this number is wrong.
    Watch {
        watch: usize,
        poll: OpId,
        claim: OfWatch,
    },
}

/// A compaction that bears on events which a watch missed.
#[derive(Clone, Copy, Debug)]
pub(super) enum Compaction {
    /// Only a delete is missing, at its very revision.
    Exact(ObservedRevision),
    Above(ObservedRevision),
    /// Only a delete is missing, in a store that is compacted now and then.
    Suspected,
}

/// What is wrong with a poll. `ahead` is a revision that the watch had got before, and the poll that brought it.
#[derive(Clone, Debug)]
pub(super) enum OfWatch {
    ProgressWentBack {
        ahead: ObservedRevision,
        revision: Revision,
    },
    Unwanted(Event),
    Duplicate {
        change: Event,
        first: OpId,
        reached: Revision,
    },
    BeforeStart(Event),
    Unordered {
        change: Event,
        ahead: ObservedRevision,
    },
    /// `ahead` is a progress notification.
    Overtaken {
        change: Event,
        ahead: ObservedRevision,
    },
    /// The poll `part` had brought another event of that revision.
    Split {
        change: Event,
        part: OpId,
    },
    /// The watch was cancelled for a compaction that keeps all it still wanted.
    Cancelled {
        compaction: Revision,
        wanted: Revision,
        last_event: Option<OpId>,
    },
    WrongPrevious {
        change: Event,
        value: Option<Value>,
        modified: Option<Revision>,
        before: Option<Event>,
    },
    /// The watch never got `first`, nor so many more up to a revision. The poll brought an event or a notification of revision `next`.
    Hole {
        first: Event,
        more: (u64, Revision),
        next: Revision,
        is_event: bool,
        compaction: Option<Compaction>,
    },
    /// The watch never got an event for `write`, but got `revision`, whose write began after that had ended.
    UnseenWrite {
        write: OpId,
        key: Key,
        is_range: bool,
        revision: Revision,
        later: Option<OpId>,
    },
}

/// How many writes of unknown outcome a story names.
pub(super) const NAMED_MAX: usize = 3;

impl Claim {
    /// The operations that show it, besides the request of a watch.
    pub(super) fn operations(&self, history: &History) -> Vec<OpId> {
        let present = |ops: &[Option<OpId>]| ops.iter().flatten().copied().collect();
        match *self {
            Claim::ReadAhead { op, .. } | Claim::TooMany { op, .. } | Claim::Malformed { op, .. } => vec![op],
            Claim::ReadCompacted { earlier, op, .. }
            | Claim::RefusedAsFuture { earlier, op, .. }
            | Claim::Behind { earlier, op, .. } => vec![earlier.1, op],
            Claim::SharedRevision { writes: both, .. }
            | Claim::RevokedTwice {
                revocations: both, ..
            } => both.to_vec(),
            Claim::Differ { found, .. } => found.map(|it| it.1).to_vec(),
            Claim::Unaccounted {
                ref change,
                writer,
                ref rival,
                ..
            } => {
                let writer = match writer {
                    Writer::Nobody | Writer::NotKnown => None,
                    Writer::Later(op)
                    | Writer::Refused(op)
                    | Writer::At((_, op))
                    | Writer::TooFew(op)
                    | Writer::Other(op) => Some(op),
                };
                present(&[change.seen_by, writer, rival.as_ref().map(|it| it.0)])
            }
            Claim::Gap { after, until, .. } => present(&[after, Some(until.1)]),
            Claim::PutAfterRevocation { revocation, put, .. } => vec![revocation, put],
            Claim::SeenBeforeWrite { earlier, op, .. } => vec![earlier, op],
            Claim::Reordered {
                earlier,
                op,
                ref change,
            } => present(&[Some(earlier.1), Some(op), change.seen_by]),
            Claim::Contradicts { op, ref held, .. } => match held {
                Held::After(change) => [change.proof(history), vec![op]].concat(),
                Held::Nothing(by) => vec![*by, op],
                Held::NeverWritten => vec![op],
            },
            Claim::WrongMember {
                op,
                ref change,
                ref previous,
                ..
            } => present(&[
                Some(op),
                Some(change.witness()),
                previous.as_ref().map(Event::witness),
            ]),
            Claim::UnmadeDelete { ref change, owner } => present(&[owner, Some(change.witness())]),
            Claim::ReturnedNewer { op, ref change, .. } => vec![op, change.witness()],
            Claim::Unexplained {
                ref tried,
                response,
                reached,
                ..
            } => tried
                .iter()
                .copied()
                .take(NAMED_MAX)
                .chain(response.or(reached))
                .collect(),
            Claim::Watch { poll, ref claim, .. } => [claim.operations(history), vec![poll]].concat(),
        }
    }
}

impl OfWatch {
    fn operations(&self, history: &History) -> Vec<OpId> {
        match *self {
            OfWatch::Unwanted(_) | OfWatch::BeforeStart(_) => Vec::new(),
            OfWatch::ProgressWentBack { ahead: (_, op), .. }
            | OfWatch::Unordered { ahead: (_, op), .. }
            | OfWatch::Duplicate { first: op, .. } => vec![op],
            OfWatch::Overtaken {
                ref change,
                ahead: (_, op),
            }
            | OfWatch::Split { ref change, part: op } => vec![op, change.witness()],
            OfWatch::Cancelled { last_event, .. } => Vec::from_iter(last_event),
            OfWatch::WrongPrevious { ref before, .. } => {
                before.iter().flat_map(|it| it.proof(history)).collect()
            }
            OfWatch::Hole {
                ref first,
                compaction,
                ..
            } => match compaction {
                Some(Compaction::Exact((_, op)) | Compaction::Above((_, op))) => {
                    [first.proof(history), vec![op]].concat()
                }
                _ => first.proof(history),
            },
            OfWatch::UnseenWrite { write, later, .. } => later.into_iter().chain([write]).collect(),
        }
    }
}
