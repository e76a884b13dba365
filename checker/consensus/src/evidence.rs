//! The kinds of evidence that a trace can have. That an event is missing means something only if its kind is reported at all.

use crate::event::{Content, Event, Kind};

/// A set of the flags below.
pub(crate) type Evidence = u32;

pub(crate) const START: Evidence = 1;
pub(crate) const TERMS: Evidence = 1 << 1;
pub(crate) const VOTES: Evidence = 1 << 2;
pub(crate) const LOG: Evidence = 1 << 3;
pub(crate) const ASK: Evidence = 1 << 4;
pub(crate) const GRANT: Evidence = 1 << 5;
pub(crate) const PROPOSE: Evidence = 1 << 6;
pub(crate) const ACK: Evidence = 1 << 7;
pub(crate) const COMMIT: Evidence = 1 << 8;
pub(crate) const APPLY: Evidence = 1 << 9;
pub(crate) const CAPTURE: Evidence = 1 << 10;
pub(crate) const MEMBERS: Evidence = 1 << 11;
pub(crate) const VOTERS: Evidence = 1 << 12;
pub(crate) const SNAPSHOT: Evidence = 1 << 13;
pub(crate) const AFTER: Evidence = 1 << 14;
pub(crate) const STATE: Evidence = 1 << 15;
pub(crate) const FOLLOW: Evidence = 1 << 16;
pub(crate) const ACCEPTED: Evidence = 1 << 17;
/// The flags from here on say that there was something to check. No declaration sets them.
pub(crate) const ENTRY: Evidence = 1 << 18;
pub(crate) const COMMITTED: Evidence = 1 << 19;
pub(crate) const POSITION: Evidence = 1 << 20;
pub(crate) const READ: Evidence = 1 << 21;
/// A system may have only one kind of reads, so nothing is missing without the other.
pub(crate) const UNLEASED: Evidence = 1 << 22;
pub(crate) const LEASED: Evidence = 1 << 23;

const NAMES: [(Evidence, &str); 22] = [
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

pub(crate) fn of(event: &Event) -> Evidence {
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
fn of_kind(kind: Kind) -> Evidence {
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

pub(crate) fn names(evidence: Evidence) -> Vec<&'static str> {
    NAMES
        .iter()
        .filter(|it| evidence & it.0 != 0)
        .map(|it| it.1)
        .collect()
}
