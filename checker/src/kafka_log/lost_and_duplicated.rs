//! What became of each message: polled, lost, unseen, duplicated, overwritten, or polled though never committed.

use partita_history::{OpId, Outcome, Value};

use super::anomalies::{Anomalies, Kind, Words};
use super::clients::FinalPoll;
use super::index::{Index, MessageId, Placement, Rank};
use crate::prose::sentence;

/// A message that was acknowledged or polled.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Message<'h> {
    /// Its key.
    pub key: &'h Value,
    /// The message itself.
    pub value: &'h Value,
    /// The operation that sent it.
    pub send: OpId,
    /// The first ok poll that returned it.
    pub first_poll: Option<OpId>,
    /// What became of it.
    pub fate: Fate,
}

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fate {
    /// An ok poll returned it.
    Polled,
    /// None did, though one returned its offset or a later one.
    Lost,
    /// None did, though its key had final polls.
    Unseen,
    /// None did, and no final poll of its key came to an end.
    NotAskedFor,
}

/// `final_polls` is by key.
pub(super) fn check<'h>(
    index: &Index<'h>,
    final_polls: &[Option<FinalPoll>],
    anomalies: &mut Anomalies<'_>,
) -> Vec<Message<'h>> {
    offsets(index, anomalies);
    sources(index, anomalies);
    // A duplicate counts at its first offset when it is polled, and at its last when it is not.
    let mut reached: Vec<Option<Rank>> = vec![None; index.keys.len()];
    for message in index.messages.iter().filter(|it| it.first_poll.is_some()) {
        let reached = &mut reached[message.key as usize];
        *reached = message.ranks.map(|(first, _)| first).max(*reached);
    }
    let mut messages = Vec::new();
    for (id, message) in (0..).zip(&index.messages) {
        let Some(send) = message.send.filter(|&send| index.is_committed[send]) else {
            continue;
        };
        let (key, final_poll) = (message.key, final_polls[message.key as usize]);
        // A consumer may have committed the offsets of a poll whose outcome is unknown, so that others rightly resume after it.
        let is_excused = (message.may_be_consumed || !index.unrecorded.is_empty()) && final_poll.is_none();
        let last = message.ranks.map(|(_, last)| last);
        let passed = last.filter(|_| last <= reached[key as usize] && !is_excused);
        let at_end = final_poll.filter(|it| it.is_at_end).map(|it| it.id);
        let fate = match (message.first_poll, passed, at_end) {
            (Some(_), ..) => Fate::Polled,
            (None, Some(rank), _) => {
                anomalies.add(Kind::LostWrite, Some(key), |words| {
                    lost(index, words, id, send, rank)
                });
                Fate::Lost
            }
            _ if index.history.operation(send).outcome != Outcome::Ok => continue,
            (None, None, Some(poll)) => {
                anomalies.add(Kind::Unseen, Some(key), |words| {
                    let story = format!(
                        "{} No poll ever returned it or anything after it, not even the final poll of {} {}: it is lost, \
                         or stuck.",
                        sent(index, words, id, send),
                        words.who(poll),
                        words.when(poll)
                    );
                    (vec![send, poll], story)
                });
                Fate::Unseen
            }
            (None, None, None) => Fate::NotAskedFor,
        };
        messages.push(Message {
            key: index.keys[key as usize],
            value: message.value,
            send,
            first_poll: message.first_poll,
            fate,
        });
    }
    messages
}

/// The sentence with which the story of a missing message begins.
fn sent(index: &Index<'_>, words: Words<'_>, message: MessageId, send: OpId) -> String {
    let facts = index.message(message);
    let offset = facts
        .ranks
        .map(|(_, last)| format!(" with offset {}", index.at(last).offset));
    let outcome = match index.history.operation(send).outcome {
        Outcome::Ok => format!("it was acknowledged {}", words.when(send)),
        _ => "the transaction committed, as another of its messages was polled, and stored it".to_owned(),
    };
    format!(
        "{} sent {} to {}, and {outcome}{}.",
        words.who(send),
        words.message(message),
        words.key(facts.key),
        offset.unwrap_or_default()
    )
}

fn lost(
    index: &Index<'_>,
    words: Words<'_>,
    message: MessageId,
    send: OpId,
    rank: Rank,
) -> (Vec<OpId>, String) {
    let key = index.message(message).key;
    let polls = (0..index.history.len()).filter(|&id| index.history.operation(id).outcome == Outcome::Ok);
    let records = polls.flat_map(|id| index.polled(id).iter().map(move |record| (id, record)));
    // The nearest offset, in the first poll after the send: faults that came later are not to blame.
    let (poll, record) = records
        .filter(|(_, record)| record.key == key && record.rank >= Some(rank))
        .min_by_key(|&(id, record)| (record.rank, id < send, id))
        .expect("a message is lost only if a poll has passed it");
    let story = format!(
        "{} No poll ever returned it, though {} {} polled {}{}.",
        sent(index, words, message, send),
        words.when(poll),
        words.who(poll),
        words.placed(record.message, record.offset),
        if record.rank == Some(rank) {
            ", in its place"
        } else {
            ", beyond it"
        }
    );
    (vec![send, poll], story)
}

/// Each offset has one message, and each message one offset.
fn offsets(index: &Index<'_>, anomalies: &mut Anomalies<'_>) {
    let both = |words: Words<'_>, first: Placement, second: Placement, rule: &str| {
        let said = |it: Placement| {
            let is_this = |record: &super::index::Record| {
                (record.message, record.offset) == (it.message, Some(it.offset))
            };
            let did = match index.sent(it.witness).iter().any(is_this) {
                true => format!(
                    "sent {} and was told offset {}",
                    words.message(it.message),
                    it.offset
                ),
                false => format!("polled {}", words.placed(it.message, Some(it.offset))),
            };
            format!("{} {} {did}", words.when(it.witness), words.who(it.witness))
        };
        let [a, b] = if first.witness <= second.witness {
            [first, second]
        } else {
            [second, first]
        };
        let story = format!(
            "in {}, {}. {}: {rule}.",
            words.key(a.key),
            said(a),
            sentence(&said(b))
        );
        (vec![a.witness, b.witness], story)
    };
    for slot in &index.slots {
        if let [first, second, ..] = index.placements[slot.clone()] {
            let rule = "an offset holds only one message";
            anomalies.add(Kind::InconsistentOffsets, Some(first.key), |words| {
                both(words, first, second, rule)
            });
        }
    }
    for (id, message) in (0..).zip(&index.messages) {
        if let Some((first, last)) = message.ranks.filter(|(first, last)| first != last) {
            anomalies.add(Kind::Duplicate, Some(message.key), |words| {
                let [first, last] = [first, last].map(|rank| {
                    let slot = &index.placements[index.slots[rank as usize].clone()];
                    *slot.iter().find(|it| it.message == id).expect("it has this rank")
                });
                both(words, first, last, "a message is stored only once")
            });
        }
    }
}

/// What is polled was sent, by another operation, and that did not fail.
fn sources(index: &Index<'_>, anomalies: &mut Anomalies<'_>) {
    let mut is_reported = vec![false; index.messages.len()];
    for (id, operation) in index.history.operations().enumerate() {
        for record in index.polled(id) {
            let message = index.message(record.message);
            let kind = match message.send {
                None => Kind::UnexpectedMessage,
                Some(send) if send == id => Kind::PrecommittedRead,
                Some(send) if !index.is_committed[send] && operation.outcome == Outcome::Ok => {
                    Kind::AbortedRead
                }
                Some(_) => continue,
            };
            // Polls repeat a message many times, and it is one mistake. Only its sender can read it too early.
            if kind != Kind::PrecommittedRead
                && std::mem::replace(&mut is_reported[record.message as usize], true)
            {
                continue;
            }
            anomalies.add(kind, Some(record.key), |words| {
                let why = match message.send {
                    None => "nobody sent that message to that key".to_owned(),
                    Some(send) if send == id => {
                        "that same transaction sent it, and had not committed yet".to_owned()
                    }
                    Some(send) => format!(
                        "its send by {} failed {}, and so must have no effect",
                        words.who(send),
                        words.when(send)
                    ),
                };
                let story = format!(
                    "{} {} polled {} of {}, but {why}.",
                    words.when(id),
                    words.who(id),
                    words.placed(record.message, record.offset),
                    words.key(record.key)
                );
                (message.send.into_iter().chain([id]).collect(), story)
            });
        }
    }
}
