//! Reports the writes and the messages of OmniPaxos as a trace of Sequence Paxos.

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::messages::sequence_paxos::{AcceptDecide, AcceptSync, Decide, PaxosMessage, PaxosMsg};
use partita_host::Io;

use crate::command::{Command, EncodedLists};
use crate::storage::{Change, State};

/// A ballot as one number, in the same order. Priorities are 0 or 1, and nodes are fewer than 100.
pub fn term(ballot: Ballot) -> u64 {
    u64::from(ballot.n) * 1000 + u64::from(ballot.priority) * 100 + ballot.pid
}

pub fn start(io: &Io, state: &State) {
    let mut members = vec![
        r#""protocol":"sequence-paxos""#.to_owned(),
        format!(r#""voters":{:?}"#, io.founders()),
        promise(state.promise.unwrap_or_default()),
        accepted(state),
        entries(state, state.log.len()),
    ];
    members.extend(state.snapshot.is_some().then(|| snapshot(state)));
    io.trace("start", members.join(","));
    // The last process may have died between the write of a snapshot and its report.
    if let Some(lists) = state.snapshot.as_ref().filter(|_| io.traces()) {
        capture(io, state.compacted, lists);
    }
}

/// Reports one atomic write. `state` is what it has led to.
pub fn stored(io: &Io, changes: &[Change], old_last_slot: usize, state: &State) {
    if !io.traces() {
        return;
    }
    let mut members = Vec::new();
    for change in changes {
        members.push(match change {
            Change::Promise(ballot) => promise(*ballot),
            Change::Accepted(_) => accepted(state),
            Change::Truncate(slot) if *slot < old_last_slot => {
                format!(r#""delete":[{},{old_last_slot}]"#, slot + 1)
            }
            Change::Append(commands) if !commands.is_empty() => entries(state, commands.len()),
            Change::Snapshot(Some(lists)) => {
                // The library makes its snapshots itself, so this is the first sight of one.
                capture(io, state.compacted, lists);
                snapshot(state)
            }
            _ => continue,
        });
    }
    if !members.is_empty() {
        io.trace("stored", members.join(","));
    }
}

fn capture(io: &Io, index: usize, lists: &EncodedLists) {
    let checksum = lists.decode().checksum();
    io.trace("capture", format_args!(r#""index":{index},"state":{checksum}"#));
}

fn promise(ballot: Ballot) -> String {
    format!(r#""term":{0},"vote":[{0},{1}]"#, term(ballot), ballot.pid)
}

fn accepted(state: &State) -> String {
    format!(r#""accepted":{}"#, state.accepted.map_or(0, term))
}

fn snapshot(state: &State) -> String {
    format!(r#""snapshot":[{},0]"#, state.compacted)
}

/// The last `count` entries of the log, as a member of a trace's line.
fn entries(state: &State, count: usize) -> String {
    let ballot = state.accepted.map_or(0, term);
    let commands = &state.log[state.log.len() - count..];
    let slots = state.last_slot() - count + 1..;
    let entries = (slots.zip(commands)).map(|(slot, command)| format!("[{slot},{ballot},{}]", command.id));
    format!(r#""entries":[{}]"#, Vec::from_iter(entries).join(","))
}

/// Reports a message that is about to leave.
pub fn message(io: &Io, PaxosMessage { to, msg, .. }: &PaxosMessage<Command>) {
    match msg {
        PaxosMsg::Prepare(it) => io.trace("ask", format_args!(r#""term":{}"#, term(it.n))),
        PaxosMsg::Promise(it) => io.trace("grant", format_args!(r#""term":{},"to":{to}"#, term(it.n))),
        PaxosMsg::AcceptSync(AcceptSync { n, decided_idx, .. })
        | PaxosMsg::AcceptDecide(AcceptDecide { n, decided_idx, .. })
        | PaxosMsg::Decide(Decide { n, decided_idx, .. }) => {
            io.trace(
                "propose",
                format_args!(r#""term":{},"to":{to},"commit":{decided_idx}"#, term(*n)),
            );
        }
        PaxosMsg::Accepted(it) => {
            io.trace(
                "ack",
                format_args!(r#""term":{},"last":{}"#, term(it.n), it.accepted_idx),
            );
        }
        _ => {}
    }
}
