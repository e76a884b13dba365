//! The words for events and claims.

use super::claim::{Claim, Removal};
use super::reader::{Happened, Reader};
use crate::event::{Content, Entry, Event, Kind, Last};
use crate::transition::Transition;

fn listed(items: &[String], or_else: &str) -> String {
    match items {
        [] => or_else.into(),
        [only] => only.clone(),
        [most @ .., last] => format!("{} and {last}", most.join(", ")),
    }
}

fn position(reader: &Reader, at: impl Into<Last>) -> String {
    match at.into() {
        Last {
            index,
            term: Some(term @ 1..),
        } => format!("entry {index} of {} {term}", reader.term_word()),
        Last { index, .. } => format!("index {index}"),
    }
}

/// The hash of an event's only entry, as its line has it.
fn hash_in(line: &[u8]) -> Option<String> {
    let event: serde_json::Value = serde_json::from_slice(crate::event::bare(line)).ok()?;
    let hash = event.pointer("/entry/2").or(event.pointer("/entries/0/2"))?;
    Some(hash.as_str().map_or_else(|| hash.to_string(), str::to_owned))
}

fn entries(reader: &Reader, entries: &[Entry], line: &[u8]) -> Option<String> {
    let (first, last, word) = (entries.first()?, entries.last()?, reader.term_word());
    let content = || match &first.content {
        Content::Nothing => "no command".into(),
        Content::Command(hash) => format!("command {:.24}", hash_in(line).unwrap_or(hash.to_string())),
        Content::Voters(voters) if voters.are_known() => format!("voters {}", reader.cluster.listed(voters)),
        Content::Voters(_) => "a change of members".into(),
    };
    let range = format!("{} entries from {} to {}", entries.len(), first.index, last.index);
    Some(match entries {
        [_] => format!("{} ({})", position(reader, first.position()), content()),
        _ if entries.iter().all(|it| it.term == last.term) => format!("{range} of {word} {}", last.term),
        _ => format!("{range} (the last of {word} {})", last.term),
    })
}

/// What a `start`, `stored` or `propose` has.
fn contents(reader: &Reader, event: &Event, line: &[u8]) -> Vec<String> {
    let (cluster, is_of_disk) = (&reader.cluster, event.kind != Kind::Propose);
    let vote = event
        .vote
        .as_ref()
        .filter(|_| is_of_disk)
        .map(|(term, to)| match to.is_nobody() {
            true => "no vote".into(),
            false if event.term == Some(*term) => format!("a vote for {}", cluster.label(to)),
            false => format!(
                "a vote for {} in {} {term}",
                cluster.label(to),
                reader.term_word()
            ),
        });
    let deletion = event.delete.filter(|_| is_of_disk).map(|range| match range {
        (first, u64::MAX) => format!("the deletion of entries from {first} on"),
        (first, last) => format!("the deletion of entries {first} to {last}"),
    });
    let parts = [
        event
            .term
            .filter(|_| is_of_disk)
            .map(|it| format!("{} {it}", reader.term_word())),
        vote,
        event
            .snapshot
            .map(|it| format!("a snapshot up to {}", position(reader, it))),
        event
            .voters
            .as_ref()
            .map(|it| format!("the voters [{}]", cluster.listed(it))),
        deletion,
        entries(reader, event.entries(), line),
    ];
    parts.into_iter().flatten().collect()
}

/// What follows the name of the event's node.
pub(super) fn event(
    reader: &Reader,
    Happened {
        event,
        transition,
        lost,
        ..
    }: &Happened,
    line: &[u8],
) -> String {
    let cluster = &reader.cluster;
    let term = format!("{} {}", reader.term_word(), event.term.unwrap_or(0));
    let last = event.last.map(|it| position(reader, it)).unwrap_or_default();
    let to = event
        .to
        .as_ref()
        .map(|it| format!(" to {}", cluster.label(it)))
        .unwrap_or_default();
    let mut text = match event.kind {
        Kind::Launch => "is being started".into(),
        Kind::Wipe => "had its data deleted or damaged by a fault".into(),
        Kind::Start => format!(
            "started with {}",
            listed(&contents(reader, event, line), "nothing")
        ),
        Kind::Stored => format!("stored {}", listed(&contents(reader, event, line), "nothing")),
        Kind::Ask if last.is_empty() => format!("asked for votes in {term}"),
        Kind::Ask => format!("asked for votes in {term}, with a log up to {last}"),
        Kind::Grant => format!("granted its vote in {term}{to}"),
        Kind::Propose => format!(
            "sent {}{to} as the leader of {term}",
            listed(
                &contents(reader, event, line),
                if event.prev.is_some() {
                    "an empty append"
                } else {
                    "a heartbeat"
                }
            )
        ),
        Kind::Ack => match event.first {
            Some(first) => format!("acknowledged from index {first} to {last}, in {term}"),
            None => format!("acknowledged {last} in {term}"),
        },
        Kind::Commit => format!("committed up to {last}"),
        Kind::Apply => format!(
            "applied {}",
            entries(reader, event.entries(), line).unwrap_or_default()
        ),
        Kind::Capture => format!(
            "copied its state at index {} for a snapshot",
            event.index.unwrap_or(0)
        ),
        Kind::Members => {
            let voters = event.voters.as_ref().map(|it| cluster.listed(it));
            format!("uses the voters [{}], from {last}", voters.unwrap_or_default())
        }
        Kind::Read => "was asked for a linearizable read".into(),
        Kind::Follow => format!("answered the leader of {term}"),
        Kind::Serve => format!(
            "answered a read from its state at index {}{}",
            event.index.unwrap_or(0),
            if event.lease == Some(true) {
                ", by a lease"
            } else {
                ""
            }
        ),
        Kind::Rewind | Kind::Other => String::new(),
    };
    let state = event
        .state
        .as_ref()
        .filter(|_| matches!(event.kind, Kind::Apply | Kind::Capture));
    text.extend(state.map(|it| format!(", with the state {:.24}", it.0)));
    text.extend(event.prev.map(|it| format!(", after {}", position(reader, it))));
    text.extend(
        event
            .commit
            .filter(|_| event.kind == Kind::Propose)
            .map(|it| format!(", with commit index {it}")),
    );
    text.extend(lost.map(|(first, last)| match first.index == last {
        true => format!("; its log has lost {}", position(reader, first)),
        false => format!("; its log has lost the entries from {} to {last}", first.index),
    }));
    match *transition {
        Some(Transition::Elected(won)) => {
            let voters = listed(&reader.voters_for(&event.by, won), "no other node");
            format!("began to lead {term} (the trace has votes from {voters}), and {text}")
        }
        _ => text,
    }
}

/// What became of those among several commands that were committed.
fn commits(committed: &[(u64, u64)], lost: usize) -> String {
    const WHEN: &str = "committed before the client got its answer";
    let which = match committed {
        [] => return format!("The trace shows none of them as {WHEN}."),
        [(index, _)] => format!("One of them was {WHEN}, at index {index}"),
        [(first, _), .., (last, _)] => {
            format!(
                "{} of them were {WHEN}, at indexes from {first} to {last}",
                committed.len()
            )
        }
    };
    match (committed.len(), lost) {
        (1, 0) => format!("{which}. The trace does not show it as lost when the read ended."),
        (1, _) => format!("{which}. It was lost before the read ended."),
        (_, 0) => format!("{which}. The trace shows none of these as lost when the read ended."),
        (_, 1) => format!("{which}. One of these was lost before the read ended."),
        _ => format!("{which}. {lost} of these were lost before the read ended."),
    }
}

pub(super) fn claim(claim: &Claim, word: &str) -> String {
    const UNLINKED: &str = "so the write can't be linked to an entry";
    match claim {
        Claim::Untimed => format!("The trace has no times for these operations, {UNLINKED}."),
        Claim::Unlinked { commands: 0 } => {
            format!("No command got a new entry during the write, {UNLINKED}.")
        }
        Claim::Unlinked { .. } => {
            format!("The trace has too many new entries during the write, {UNLINKED}.")
        }
        Claim::Several {
            commands,
            committed,
            lost,
        } => format!(
            "{commands} commands got new entries during the write, and the trace does not say which of them is the write. {}",
            commits(committed, *lost)
        ),
        Claim::Linked {
            entry: (index, term),
            is_the_only: true,
        } => format!(
            "Only one command got a new entry during the write, so the write is taken to be entry {index} of {word} {term}."
        ),
        Claim::Linked {
            entry: (index, term), ..
        } => format!("The rest is about the first that was lost: entry {index} of {word} {term}."),
        Claim::AlsoIn { entry: (index, term) } => {
            format!(
                "The same command was also in entry {index} of {word} {term}, which is not followed here."
            )
        }
        Claim::Committed { node } => format!("{node} treated the entry as committed."),
        Claim::Stored { nodes } => format!(
            "When the client got its answer, {} had stored the entry.",
            listed(nodes, "no node")
        ),
        Claim::Acknowledged { nodes } => format!(
            "When the client got its answer, {} had acknowledged it to the leader of its {word}.",
            listed(nodes, "no node")
        ),
        Claim::Removed {
            node,
            how: Removal::Restart,
        } => format!("{node} started again without it."),
        Claim::Removed {
            node,
            how: Removal::Wipe,
        } => format!("A fault deleted or damaged the data of {node}."),
        Claim::Removed {
            node,
            how: Removal::Truncation,
        } => format!("{node} removed it from its log."),
        Claim::Elected {
            node,
            term,
            last,
            voters,
            holders,
        } => {
            let mut text = format!(
                "{node} began to lead term {term} without it: its stored log ended at entry {} of term {}.",
                last.0, last.1
            );
            text += &format!(
                " The trace has votes for {node} from {}.",
                listed(voters, "no other node")
            );
            text.extend(
                (!holders.is_empty()).then(|| format!(" Of these, {} had the entry.", listed(holders, ""))),
            );
            text
        }
        Claim::Replaced { node, term: 0 } => format!("{node} had another entry at that index."),
        Claim::Replaced { node, term } => {
            format!("{node} had another entry at that index, of {word} {term}.")
        }
        Claim::ReaderApplied { node, index } => {
            format!("When the read ended, {node} had applied the log up to index {index}.")
        }
        Claim::Unharmed => "Until the read ended, the trace shows no loss of this entry.".into(),
    }
}
