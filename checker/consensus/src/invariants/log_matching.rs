//! An index and a term identify one entry, and in Raft also all entries before it (Raft, section 5.3).
//!
//! A witness gets and stores the entries without their commands.

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::disk::StaleLog;
use crate::event::{Entry, Kind, Position};
use crate::evidence::ENTRY;

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "log-matching",
    needs: &[ENTRY],
    in_paxos: InPaxos::Same,
    start: || Box::new(check),
};

fn check(step: &NodeStep<'_>) -> Option<Breach> {
    let mut links = step.effect.links(step.event);
    check_stale_log(step).or_else(|| links.find_map(|(before, entry)| check_entry(step, before, entry)))
}

/// A node may start with entries that don't continue its snapshot, if it deletes them before it relies on them.
fn check_stale_log(&NodeStep { node, event, .. }: &NodeStep<'_>) -> Option<Breach> {
    let (StaleLog { snapshot, first }, line) = node.stale_log?;
    let first_new = event.entries().first().map(|it| it.index);
    let (did, index) = match event.kind {
        Kind::Ask => ("asked for votes", event.last?.index),
        Kind::Ack => ("acknowledged entries", event.last?.index),
        Kind::Propose => ("sent entries", event.prev?.index),
        Kind::Apply => ("applied an entry", first_new?),
        Kind::Stored if event.snapshot.is_none() => ("stored entries", first_new?.checked_sub(1)?),
        _ => return None,
    };
    let what = || {
        format!("{did} with a log that has {first}, which does not continue its snapshot up to {snapshot}")
    };
    (index >= first.index).then(|| Breach::new(what(), [line]))
}

fn check_entry(
    &NodeStep { cluster, event, .. }: &NodeStep<'_>,
    before: Option<Position>,
    entry: &Entry,
) -> Option<Breach> {
    let at = entry.position();
    let did = match event.kind {
        Kind::Start => "restarted with",
        Kind::Stored => "stored",
        Kind::Propose => "sent",
        _ => return None,
    };
    if let Some((_, line)) = cluster
        .entries
        .contents
        .get(&at)
        .filter(|it| it.0 != entry.content && !(cluster.is_raft() && entry.content.is_stripped_of(&it.0)))
    {
        return Some(Breach::new(
            format!("{did} {at}, although an earlier entry with that index and term had other content"),
            [*line],
        ));
    }
    let before = before.filter(|_| cluster.is_raft())?;
    if before.term > at.term {
        return Some(Breach::new(
            format!(
                "{did} {at} right after an entry of the later term {}",
                before.term
            ),
            [],
        ));
    }
    let known = cluster.entries.at(at, before.index).filter(|it| *it != before)?;
    let line = cluster.entries.contents.get(&at).map(|it| it.1);
    Some(Breach::new(
        format!(
            "{did} {at} after {before}, although in another log it follows an entry of term {}",
            known.term
        ),
        line,
    ))
}
