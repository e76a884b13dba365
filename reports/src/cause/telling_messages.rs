//! Chooses the few messages of a consensus protocol that stand among the steps.
//!
//! The choice is a search, and claims nothing: each step only repeats a message of the record.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use partita_history::Operation;
use partita_stored_run::history_queries::ended;
use partita_stored_run::hit::{Hit, What};
use partita_stored_run::missed_operation::missed;
use partita_stored_run::traffic::{DUE_US, Entry, Fate, Message, Purpose};

use crate::report::Report;

/// How many messages each search may add, for each other node of the cluster. Those sent to several share a row.
const OF_KEY_MAX: usize = 14;
const OF_ENTRY_MAX: usize = 6;
const OF_ELECTION_MAX: usize = 3;
const OF_ANSWER_MAX: usize = 5;
/// A larger cluster gets no more rows.
const PEERS_MAX: usize = 4;

/// A message, and its position in the record.
type Found<'a> = (usize, &'a Message);

#[derive(Default)]
pub(crate) struct Telling {
    /// Positions in the record.
    pub(crate) messages: BTreeSet<usize>,
    /// Where the log seems to have had the write that was missed.
    pub(super) index: Option<u64>,
}

pub(crate) fn telling(run: &Report<'_>) -> Telling {
    let anomaly = run.main_anomaly();
    let Some(culprit) = anomaly.and_then(|it| run.history.get(it.culprit)) else {
        return Telling::default();
    };
    let write = anomaly.and_then(|it| run.history.get(missed(&run.history, it)?));
    let is_earlier = |(_, it): &Found<'_>| it.is_of_consensus() && it.sent_us <= *during(&culprit).end();
    let all = Vec::from_iter(run.cause_files.traffic.iter().enumerate().filter(is_earlier));
    let peers = run.summary.nodes.len().saturating_sub(1).min(PEERS_MAX);

    let entry = write.as_ref().and_then(|it| entry_of(&all, it));
    let key = culprit.key.map(|it| words(&it.to_string()).join(" "));
    let is_of_key = |(_, it): &Found<'_>| {
        it.topic
            .as_ref()
            .is_some_and(|it| Some(words(it).join(" ")) == key)
    };
    let of_key = Vec::from_iter(all.iter().copied().filter(is_of_key));
    let mut chosen = decision(&of_key, OF_KEY_MAX * peers);
    if let Some((at, index)) = entry {
        chosen.extend(both_ends(of_index(&all[at..], index), OF_ENTRY_MAX * peers));
    }
    let since = *during(write.as_ref().unwrap_or(&culprit)).start();
    chosen.extend(elections(&all, since, OF_ELECTION_MAX * peers));
    // Where each key has a consensus of its own, the messages about other keys don't matter.
    let near = if of_key.is_empty() { &all } else { &of_key };
    if let Some(node) = culprit.node.and_then(|it| lane(run, it)) {
        chosen.extend(both_ends(
            before_answer(near, node, &during(&culprit)),
            OF_ANSWER_MAX * peers,
        ));
    }
    Telling {
        messages: chosen.iter().map(|it| it.0).collect(),
        index: entry.map(|it| it.1),
    }
}

/// The message of the record that a hit stands for: the last between its nodes that was under way then, and did not come at once.
pub(super) fn of_hit(run: &Report<'_>, hit: &Hit) -> Option<usize> {
    let What::Exchange(exchange) = &hit.what else {
        return None;
    };
    let (client, server) = (lane(run, &exchange.client)?, lane(run, &exchange.server)?);
    let link = if exchange.request.bytes == 0 {
        (server, client)
    } else {
        (client, server)
    };
    let at_us = u64::try_from(hit.at_us).ok()?;
    let sent = run.cause_files.traffic.partition_point(|it| it.sent_us <= at_us);
    // A fault meets a message when that is due, which is soon after its sending.
    let recent = (0..sent).rev().map(|at| (at, &run.cause_files.traffic[at]));
    let found = recent
        .take_while(|(_, it)| it.sent_us.abs_diff(at_us) < DUE_US)
        .find(|(_, it)| {
            (it.from, it.to) == link
                && it.is_of_consensus()
                && it.fate() != Fate::Prompt
                && (it.sent_us..=it.arrived_us.unwrap_or(u64::MAX)).contains(&at_us)
        });
    found.map(|it| it.0)
}

fn lane(run: &Report<'_>, node: &str) -> Option<usize> {
    run.summary.nodes.iter().position(|it| it == node)
}

fn during(operation: &Operation<'_>) -> RangeInclusive<u64> {
    operation.invoked.time / 1_000..=ended(operation) / 1_000
}

/// Each client encodes keys and values in its own way, so only their letters and digits are compared.
fn words(text: &str) -> Vec<&str> {
    text.split(|it: char| !it.is_alphanumeric())
        .filter(|it| !it.is_empty())
        .collect()
}

fn both_ends(mut found: Vec<Found<'_>>, most: usize) -> Vec<Found<'_>> {
    found.sort_by_key(|it| it.0);
    found.dedup_by_key(|it| it.0);
    let extra = found.len().saturating_sub(most);
    if extra > 0 {
        found.drain(most / 2..most / 2 + extra);
    }
    found
}

/// The first of those that say the same on a link. One that arrived is no repeat of one that did not.
fn without_repeats<'a>(found: impl Iterator<Item = Found<'a>>) -> Vec<Found<'a>> {
    let mut seen = BTreeSet::new();
    found
        .filter(|(_, it)| seen.insert((it.from, it.to, &it.word, &it.label, it.fate() == Fate::Prompt)))
        .collect()
}

/// How the value of a key was chosen.
fn decision<'a>(of_key: &[Found<'a>], most: usize) -> Vec<Found<'a>> {
    let mut found = without_repeats(
        of_key
            .iter()
            .copied()
            .filter(|(_, it)| it.purpose == Some(Purpose::Replication)),
    );
    // A proposer that is cut off tries one ballot after another, to no effect.
    if found.len() > most {
        let end = of_key.last().map_or(0, |it| it.1.sent_us);
        found.retain(|(_, it)| it.fate() == Fate::Prompt || it.arrived_us.is_some_and(|us| us <= end));
    }
    both_ends(found, most)
}

/// The first message during a write with an entry that has its key and its value, and the index of that entry.
fn entry_of(all: &[Found<'_>], write: &Operation<'_>) -> Option<(usize, u64)> {
    let (key, input) = (
        write.key.map(ToString::to_string).unwrap_or_default(),
        write.input.to_string(),
    );
    let mut wanted = words(&key);
    wanted.push(words(&input).into_iter().rfind(|it| *it != "null")?);
    let is_it = |entry: &&Entry| wanted.iter().all(|it| words(&entry.text).contains(it));
    let mut meanwhile = all
        .iter()
        .enumerate()
        .filter(|(_, (_, it))| during(write).contains(&it.sent_us));
    meanwhile.find_map(|(at, (_, it))| Some((at, it.entries.iter().find(is_it)?.index)))
}

/// The messages that carry an entry with this index, and the acknowledgements that follow them.
fn of_index<'a>(all: &[Found<'a>], index: u64) -> Vec<Found<'a>> {
    let (mut found, mut seen, mut awaited) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for &(at, it) in all {
        let is_new = |entry: &'a Entry| {
            seen.insert((it.from, it.to, &it.word, &entry.text, it.fate() == Fate::Prompt))
        };
        let covers = it
            .acknowledges
            .is_some_and(|(first, last)| (first..=last).contains(&index));
        if it.entries.iter().find(|it| it.index == index).is_some_and(is_new) {
            awaited.insert((it.to, it.from));
            found.push((at, it));
        } else if covers && awaited.remove(&(it.from, it.to)) {
            found.push((at, it));
        }
    }
    found
}

/// The elections since then, which may have lost a write. Without any, the end of the last, which made that write's leader.
fn elections<'a>(all: &[Found<'a>], since: u64, most: usize) -> Vec<Found<'a>> {
    let mut found = without_repeats(
        all.iter()
            .copied()
            .filter(|(_, it)| it.purpose == Some(Purpose::Election)),
    );
    match found.iter().position(|(_, it)| it.sent_us >= since) {
        Some(first) => both_ends(found.split_off(first), 2 * most),
        None => found.split_off(found.len().saturating_sub(most)),
    }
}

/// What a node asked and heard while it served an operation: the round that came furthest, with the earlier messages about it. If the
/// node itself said nothing in that round, also the last one that it began.
fn before_answer<'a>(all: &[Found<'a>], node: usize, serving: &RangeInclusive<u64>) -> Vec<Found<'a>> {
    let is_heard = |it: &Message| it.to == node && it.arrived_us.is_some_and(|us| serving.contains(&us));
    let is_said = |it: &Message| it.from == node && serving.contains(&it.sent_us);
    let control = all
        .iter()
        .copied()
        .filter(|(_, it)| it.purpose == Some(Purpose::Control) && it.topic.is_some());
    let mut kinds = BTreeMap::<_, BTreeSet<_>>::new();
    for (_, it) in control.clone().filter(|(_, it)| is_heard(it) || is_said(it)) {
        kinds
            .entry(&it.topic)
            .or_default()
            .insert((is_heard(it), &it.word));
    }
    let heard = control
        .clone()
        .filter(|(_, it)| is_heard(it))
        .max_by_key(|(_, it)| (kinds[&it.topic].len(), it.arrived_us));
    let heard = heard.and_then(|(_, it)| it.topic.as_ref());
    let mut said = control.clone().filter(|(_, it)| is_said(it));
    let said = said
        .clone()
        .find(|(_, it)| it.topic.as_ref() == heard)
        .or(said.next_back());
    let topics = [heard, said.and_then(|it| it.1.topic.as_ref())];
    let mut first = BTreeMap::new();
    for (at, it) in
        control.filter(|(_, it)| topics.contains(&it.topic.as_ref()) && (it.from == node || it.to == node))
    {
        first
            .entry((it.from, it.to, &it.word, &it.topic, is_heard(it) || is_said(it)))
            .or_insert((at, it));
    }
    first.into_values().collect()
}
