//! The kinds of evidence that a trace can have. That an event is missing means something only if its kind is reported at all.

use crate::event::{Content, Event, Kind};

/// A set of the flags below.
pub(crate) type TraceEvidence = u32;

pub(crate) const START: TraceEvidence = 1;
pub(crate) const TERMS: TraceEvidence = 1 << 1;
pub(crate) const VOTES: TraceEvidence = 1 << 2;
pub(crate) const LOG: TraceEvidence = 1 << 3;
pub(crate) const ASK: TraceEvidence = 1 << 4;
pub(crate) const GRANT: TraceEvidence = 1 << 5;
pub(crate) const PROPOSE: TraceEvidence = 1 << 6;
pub(crate) const ACK: TraceEvidence = 1 << 7;
pub(crate) const COMMIT: TraceEvidence = 1 << 8;
pub(crate) const APPLY: TraceEvidence = 1 << 9;
pub(crate) const CAPTURE: TraceEvidence = 1 << 10;
pub(crate) const MEMBERS: TraceEvidence = 1 << 11;
pub(crate) const VOTERS: TraceEvidence = 1 << 12;
pub(crate) const SNAPSHOT: TraceEvidence = 1 << 13;
pub(crate) const AFTER: TraceEvidence = 1 << 14;
pub(crate) const STATE: TraceEvidence = 1 << 15;
pub(crate) const FOLLOW: TraceEvidence = 1 << 16;
pub(crate) const ACCEPTED: TraceEvidence = 1 << 17;
/// The flags from here on say that there was something to check. No declaration sets them.
pub(crate) const ENTRY: TraceEvidence = 1 << 18;
pub(crate) const COMMITTED: TraceEvidence = 1 << 19;
pub(crate) const POSITION: TraceEvidence = 1 << 20;
pub(crate) const READ: TraceEvidence = 1 << 21;
/// A system may have only one kind of reads, so nothing is missing without the other.
pub(crate) const UNLEASED: TraceEvidence = 1 << 22;
pub(crate) const LEASED: TraceEvidence = 1 << 23;

const NAMES: [(TraceEvidence, &str); 22] = [
    (START, "`start`"),
    (TERMS, "a stored `term`"),
    (VOTES, "a stored `vote`"),
    (LOG, "stored `entries`"),
    (ACCEPTED, "a stored `accepted`"),
    (ASK, "`ask`"),
    (GRANT, "`grant`"),
    (PROPOSE, "`propose`"),
    (ACK, "`ack`"),
    (COMMIT, "`commit`"),
    (APPLY, "`apply`"),
    (CAPTURE, "`capture`"),
    (MEMBERS, "`members`"),
    (VOTERS, "`voters`"),
    (SNAPSHOT, "a stored `snapshot`"),
    (AFTER, "`apply` with `after`"),
    (STATE, "`state`"),
    (FOLLOW, "`follow`"),
    (ENTRY, "an entry"),
    (COMMITTED, "a committed entry"),
    (POSITION, "`commit` with a position"),
    (READ, "`read` with `serve`"),
];

pub(crate) fn of(event: &Event) -> TraceEvidence {
    let given = |is_so: bool, evidence| if is_so { evidence } else { 0 };
    let has_voters = event.voters.as_ref().is_some_and(|it| it.are_known())
        || event
            .entries()
            .iter()
            .any(|it| matches!(&it.content, Content::Voters(it) if it.are_known()));
    let declared = event
        .reports
        .iter()
        .flatten()
        .fold(0, |all, &it| all | of_kind(it));
    let is_stored = event.kind == Kind::Stored;
    declared
        | given(has_voters, VOTERS)
        | given(event.state.is_some(), STATE)
        | given(event.kind != Kind::Apply && !event.entries().is_empty(), ENTRY)
        | given(event.after.is_some(), AFTER)
        | given(
            event.kind == Kind::Commit && event.last.is_some_and(|it| it.term.is_some()),
            POSITION,
        )
        | given(is_stored && event.term.is_some(), TERMS)
        | given(is_stored && event.vote.is_some(), VOTES)
        | given(is_stored && event.entries.is_some(), LOG)
        | given(is_stored && event.accepted.is_some(), ACCEPTED)
        | given(is_stored && event.snapshot.is_some(), SNAPSHOT)
        | given(!is_stored, of_kind(event.kind))
}

/// What it means that all events of this kind are reported.
fn of_kind(kind: Kind) -> TraceEvidence {
    match kind {
        Kind::Start => START,
        Kind::Stored => TERMS | VOTES | LOG,
        Kind::Ask => ASK,
        Kind::Grant => GRANT,
        Kind::Propose => PROPOSE,
        Kind::Ack => ACK,
        Kind::Commit => COMMIT,
        Kind::Apply => APPLY,
        Kind::Capture => CAPTURE,
        Kind::Members => MEMBERS,
        Kind::Follow => FOLLOW,
        Kind::Read | Kind::Serve | Kind::Launch | Kind::Wipe | Kind::Rewind | Kind::Other => 0,
    }
}

pub(crate) fn names(evidence: TraceEvidence) -> Vec<&'static str> {
    NAMES
        .iter()
        .filter(|it| evidence & it.0 != 0)
        .map(|it| it.1)
        .collect()
}
