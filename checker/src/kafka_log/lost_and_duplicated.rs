//! What became of each message: polled, lost, unseen, duplicated, overwritten, or polled though never committed.

use partita_history::{OpId, Outcome, Value};

use super::anomalies::{Anomalies, Kind};
use super::claim::{Claim, Handled};
use super::clients::FinalPoll;
use super::index::{Index, Placement, Rank, Record};

/// A message that was acknowledged or polled.
#[derive(Clone, Debug)]
pub(super) struct Message<'h> {
    /// Its key.
    pub(super) key: &'h Value,
    /// The message itself.
    pub(super) value: &'h Value,
    /// The operation that sent it.
    pub(super) send: OpId,
    /// The first ok poll that returned it.
    pub(super) first_poll: Option<OpId>,
    /// What became of it.
    pub(super) fate: Fate,
}

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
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
    anomalies: &mut Anomalies,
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
        let sent = || Handled {
            by: send,
            message: id,
            offset: last.map(|rank| index.at(rank).offset),
        };
        let fate = match (message.first_poll, passed, at_end) {
            (Some(_), ..) => Fate::Polled,
            (None, Some(rank), _) => {
                anomalies.add(Kind::LostWrite, 1, || lost(index, sent(), rank));
                Fate::Lost
            }
            _ if index.history.operation(send).outcome != Outcome::Ok => continue,
            (None, None, Some(poll)) => {
                anomalies.add(Kind::Unseen, 1, || Claim::Unseen { sent: sent(), poll });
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

fn lost(index: &Index<'_>, sent: Handled, rank: Rank) -> Claim {
    let key = index.message(sent.message).key;
    let polls = (0..index.history.len()).filter(|&id| index.history.operation(id).outcome == Outcome::Ok);
    let records = polls.flat_map(|id| index.polled(id).iter().map(move |record| (id, record)));
    // The nearest offset, in the first poll after the send: faults that came later are not to blame.
    let (poll, record) = records
        .filter(|(_, record)| record.key == key && record.rank >= Some(rank))
        .min_by_key(|&(id, record)| (record.rank, id < sent.by, id))
        .expect("a message is lost only if a poll has passed it");
    Claim::Lost {
        sent,
        polled: Handled {
            by: poll,
            message: record.message,
            offset: record.offset,
        },
        is_in_its_place: record.rank == Some(rank),
    }
}

/// Each offset has one message, and each message one offset.
fn offsets(index: &Index<'_>, anomalies: &mut Anomalies) {
    let both = |mut places: [Placement; 2]| {
        places.sort_by_key(|it| it.witness);
        Claim::TwoPlaces(places.map(|it| {
            let is_this = |record: &Record| (record.message, record.offset) == (it.message, Some(it.offset));
            (it.into(), index.sent(it.witness).iter().any(is_this))
        }))
    };
    for slot in &index.slots {
        if let [first, second, ..] = index.placements[slot.clone()] {
            anomalies.add(Kind::InconsistentOffsets, 1, || both([first, second]));
        }
    }
    for (id, message) in (0..).zip(&index.messages) {
        if let Some((first, last)) = message.ranks.filter(|(first, last)| first != last) {
            anomalies.add(Kind::Duplicate, 1, || {
                both([first, last].map(|rank| {
                    let slot = &index.placements[index.slots[rank as usize].clone()];
                    *slot.iter().find(|it| it.message == id).expect("it has this rank")
                }))
            });
        }
    }
}

/// What is polled was sent, by another operation, and that did not fail.
fn sources(index: &Index<'_>, anomalies: &mut Anomalies) {
    let mut is_reported = vec![false; index.messages.len()];
    let mut implausible = Vec::new();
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
            let claim = Claim::Uncommitted {
                polled: Handled {
                    by: id,
                    message: record.message,
                    offset: record.offset,
                },
                send: message.send,
            };
            match message
                .send
                .is_some_and(|send| operation.precedes(&index.history.operation(send)))
            {
                true => implausible.push((kind, claim)),
                false => anomalies.add(kind, 1, || claim),
            }
        }
    }
    // Messages left over from an earlier test are polled before their sends too, so these must not crowd out the others.
    for (kind, claim) in implausible {
        anomalies.add(kind, 1, || claim);
    }
}
