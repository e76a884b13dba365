//! The events of the trace, and how it spells the library's terms and indexes.

use std::fmt::{self, Display, Write};

use openraft::raft::{AppendEntriesRequest, InstallSnapshotRequest, VoteRequest};
use openraft::{EntryPayload, LeaderId, LogIdOptionExt};
use partita_host::{Io, RequestId};

use crate::types::{Entry, LogId, Membership, SnapshotMeta, Types, Vote};

/// More than any node's id.
const IDS_PER_TERM: u64 = 100_000;

/// OpenRaft allows several leaders in a term, and orders them by their ids. So the pair is what Raft calls a term.
pub fn term(leader: LeaderId<u64>) -> u64 {
    match leader.term {
        0 => 0,
        term => term * IDS_PER_TERM + leader.node_id,
    }
}

/// The library's log begins at 0, and that of a trace at 1.
pub fn index(entry: Option<LogId>) -> u64 {
    entry.next_index()
}

fn position(entry: Option<LogId>) -> impl Display {
    fmt::from_fn(move |out| {
        write!(
            out,
            "[{},{}]",
            index(entry),
            entry.map_or(0, |it| term(it.leader_id))
        )
    })
}

fn voters(members: &Membership) -> impl Display {
    let groups: Vec<Vec<_>> = members
        .get_joint_config()
        .iter()
        .map(|it| it.iter().collect())
        .collect();
    fmt::from_fn(move |out| match &groups[..] {
        [only] => write!(out, "{only:?}"),
        joint => write!(out, "{joint:?}"),
    })
}

fn entry(entry: &Entry) -> impl Display {
    fmt::from_fn(move |out| {
        write!(
            out,
            "[{},{},",
            index(Some(entry.log_id)),
            term(entry.log_id.leader_id)
        )?;
        match &entry.payload {
            EntryPayload::Blank => write!(out, "null]"),
            EntryPayload::Normal(command) => write!(out, "{}]", crc32fast::hash(command)),
            EntryPayload::Membership(members) => write!(out, "{}]", voters(members)),
        }
    })
}

/// The member `entries`.
pub fn entries<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> String {
    let mut text = String::from(r#""entries":["#);
    for (place, next) in entries.into_iter().enumerate() {
        let comma = if place == 0 { "" } else { "," };
        write!(text, "{comma}{}", entry(next)).expect("a string takes any text");
    }
    text + "]"
}

/// The members `term` and `vote`.
fn vote(vote: Vote) -> impl Display {
    fmt::from_fn(move |out| match term(vote.leader_id) {
        0 => write!(out, r#""term":0,"vote":[0,""]"#),
        term => write!(out, r#""term":{term},"vote":[{term},{}]"#, vote.leader_id.node_id),
    })
}

/// The members `snapshot` and `voters`.
fn snapshot(meta: &SnapshotMeta) -> impl Display {
    let (last, voters) = (
        position(meta.last_log_id),
        voters(meta.last_membership.membership()),
    );
    fmt::from_fn(move |out| write!(out, r#""snapshot":{last},"voters":{voters}"#))
}

pub fn start<'a>(
    io: &Io,
    voted: Option<Vote>,
    log: impl Iterator<Item = &'a Entry>,
    meta: Option<&SnapshotMeta>,
) {
    let (vote, entries) = (vote(voted.unwrap_or_default()), entries(log));
    let snapshot = meta
        .map(|meta| format!(",{}", snapshot(meta)))
        .unwrap_or_default();
    // A follower may apply an entry before its leader has stored the commit index, but no client sees that state.
    // The answer to a snapshot may tell of a vote that is not yet stored, but each grant compares the logs.
    let design = r#""allows":["read-up-to-date","vote-was-asked"],"reports":["follow","members"]"#;
    io.trace("start", format_args!("{vote},{entries}{snapshot},{design}"));
}

pub fn stored_vote(io: &Io, voted: Vote) {
    io.trace("stored", vote(voted));
}

/// Takes the text of [`entries`], since the entries themselves have gone to the log by then.
pub fn stored_entries(io: &Io, entries: &str) {
    io.trace("stored", entries);
}

pub fn stored_deletion(io: &Io, span: Option<(u64, u64)>) {
    if let Some((first, last)) = span {
        io.trace("stored", format_args!(r#""delete":[{},{}]"#, first + 1, last + 1));
    }
}

pub fn stored_snapshot(io: &Io, meta: &SnapshotMeta) {
    io.trace("stored", snapshot(meta));
}

pub fn ask(io: &Io, request: &VoteRequest<u64>) {
    let (term, last) = (term(request.vote.leader_id), position(request.last_log_id));
    io.trace("ask", format_args!(r#""term":{term},"last":{last}"#));
}

pub fn grant(io: &Io, vote: Vote) {
    let (term, to) = (term(vote.leader_id), vote.leader_id.node_id);
    io.trace("grant", format_args!(r#""term":{term},"to":{to}"#));
}

pub fn propose_entries(io: &Io, to: u64, request: &AppendEntriesRequest<Types>) {
    let (term, commit) = (term(request.vote.leader_id), index(request.leader_commit));
    let (prev, entries) = (position(request.prev_log_id), entries(&request.entries));
    io.trace(
        "propose",
        format_args!(r#""term":{term},"to":{to},"commit":{commit},"prev":{prev},{entries}"#),
    );
}

pub fn propose_snapshot(io: &Io, to: u64, request: &InstallSnapshotRequest<Types>) {
    let (term, snapshot) = (term(request.vote.leader_id), snapshot(&request.meta));
    io.trace("propose", format_args!(r#""term":{term},"to":{to},{snapshot}"#));
}

pub fn ack(io: &Io, leader: Vote, last: Option<LogId>) {
    let (term, last) = (term(leader.leader_id), position(last));
    io.trace("ack", format_args!(r#""term":{term},"last":{last}"#));
}

pub fn follow(io: &Io, leader: Vote) {
    io.trace("follow", format_args!(r#""term":{}"#, term(leader.leader_id)));
}

pub fn commit(io: &Io, last: Option<LogId>) {
    io.trace("commit", format_args!(r#""last":{}"#, position(last)));
}

pub fn apply(io: &Io, applied: &Entry, after: Option<LogId>, state: u64) {
    let (entry, after) = (entry(applied), index(after));
    io.trace(
        "apply",
        format_args!(r#""entry":{entry},"after":{after},"state":{state}"#),
    );
}

pub fn capture(io: &Io, applied: Option<LogId>, state: u64) {
    io.trace(
        "capture",
        format_args!(r#""index":{},"state":{state}"#, index(applied)),
    );
}

pub fn read(io: &Io, RequestId(id): RequestId) {
    io.trace("read", format_args!(r#""id":{id}"#));
}

pub fn serve(io: &Io, RequestId(id): RequestId, applied: Option<LogId>) {
    io.trace("serve", format_args!(r#""id":{id},"index":{}"#, index(applied)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_have_indexes_from_1_and_terms_with_their_leader() {
        let joint = Membership::new(vec![[1, 2].into(), [2].into()], ());
        let log = [
            Entry {
                log_id: LogId::default(),
                payload: EntryPayload::Membership(joint),
            },
            Entry {
                log_id: LogId::new(LeaderId::new(3, 1002), 1),
                payload: EntryPayload::Blank,
            },
        ];
        assert_eq!(
            entries(&log),
            r#""entries":[[1,0,[[1, 2], [2]]],[2,301002,null]]"#
        );
    }
}
