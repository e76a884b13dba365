//! Follows each client through the history: the order of what it polls and sends, and the committed offsets it receives.

use partita_history::{OpId, Operation, Outcome};
use rustc_hash::FxHashMap;

use super::anomalies::{Anomalies, Kind};
use super::claim::{Claim, Handled};
use super::index::{Assignment, Index, Key, Offset, Record, by_key};

/// What is remembered of a client.
#[derive(Default)]
struct Client {
    last_polled: FxHashMap<Key, (OpId, Record)>,
    last_sent: FxHashMap<Key, (OpId, Record)>,
    /// Its first operation.
    first: OpId,
    /// Its latest `assign` or `subscribe`.
    assigned: Option<OpId>,
}

/// The last final poll of a key by some client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FinalPoll {
    /// False if the client was still getting messages when the history ended.
    pub(super) is_at_end: bool,
    pub(super) id: OpId,
}

/// Checks the order of each client's polls and sends. Returns a final poll of each key, at its end if possible.
///
/// A poll is final if it began after all sends had ended. While clients come and go they are behind for good reasons, so if
/// assignments changed during the sends, it must also be by a client that was started or rewound afterwards, and
/// is at the end of a key only if it brought nothing more.
pub(super) fn check(index: &Index<'_>, anomalies: &mut Anomalies) -> Vec<Option<FinalPoll>> {
    let history = index.history;
    let sends = || (0..history.len()).filter(|&id| !index.sent(id).is_empty());
    let (first_send, last_send) = (sends().next().unwrap_or(0), sends().next_back().unwrap_or(0));
    let acknowledged = sends().filter_map(|id| history.operation(id).deadline()).max();
    let is_reassigned = (first_send..last_send).any(|id| index.assignments.contains_key(&id));
    let mut clients: FxHashMap<u64, Client> = FxHashMap::default();
    // The last final poll under each assignment.
    let mut final_polls: FxHashMap<Option<OpId>, OpId> = FxHashMap::default();
    for (id, operation) in history.operations().enumerate() {
        let client = clients.entry(operation.process).or_insert_with(|| Client {
            first: id,
            ..Client::default()
        });
        if let Some(assignment) = index.assignments.get(&id) {
            if operation.outcome != Outcome::Fail {
                client.assign(id, assignment);
            }
            continue;
        }
        if index.unrecorded.binary_search(&id).is_ok() {
            client.last_polled = FxHashMap::default();
        }
        client.poll_and_send(index, id, &operation, anomalies);
        let is_afresh = |assigned: OpId| {
            client.first > last_send
                || assigned > last_send && index.assignments[&assigned].seeks_to_beginning
        };
        if index.has_poll[id]
            && operation.outcome == Outcome::Ok
            && Some(operation.invoked.position) > acknowledged
            && (!is_reassigned || client.assigned.is_some_and(is_afresh))
        {
            final_polls.insert(client.assigned, id);
        }
    }
    committed_offsets(index, anomalies);
    // Without any assignment in the history, polls are of all keys.
    let of_all = final_polls
        .get(&None)
        .copied()
        .filter(|_| index.assignments.is_empty());
    let mut by_key = vec![of_all.map(|id| FinalPoll { is_at_end: true, id }); index.keys.len()];
    for assigned in (0..history.len()).filter(|id| index.assignments.contains_key(id)) {
        let Some(&id) = final_polls.get(&Some(assigned)) else {
            continue;
        };
        for &key in &index.assignments[&assigned].keys {
            let is_at_end =
                !is_reassigned || index.polled(id).binary_search_by_key(&key, |it| it.key).is_err();
            by_key[key as usize] = by_key[key as usize].max(Some(FinalPoll { is_at_end, id }));
        }
    }
    by_key
}

impl Client {
    fn assign(&mut self, id: OpId, assignment: &Assignment) {
        // New maps, because going through an old one takes as long as it ever was.
        let kept = |last: &FxHashMap<Key, (OpId, Record)>| {
            let keys = assignment.keys.iter();
            keys.filter_map(|key| Some((*key, *last.get(key)?))).collect()
        };
        self.last_sent = kept(&self.last_sent);
        self.last_polled = match assignment.seeks_to_beginning {
            true => FxHashMap::default(),
            false => kept(&self.last_polled),
        };
        self.assigned = Some(id);
    }

    fn poll_and_send(
        &mut self,
        index: &Index<'_>,
        id: OpId,
        operation: &Operation<'_>,
        anomalies: &mut Anomalies,
    ) {
        let mut compare =
            |skip, back, earlier, later| succession(index, anomalies, skip, back, earlier, later);
        let rebalanced = index.rebalanced.get(&id).map_or(&[][..], Vec::as_slice);
        for records in by_key(index.polled(id)) {
            let (key, last) = (records[0].key, records[records.len() - 1]);
            if let Some(&earlier) = self.last_polled.get(&key) {
                compare(
                    Some(Kind::PollSkip),
                    Kind::NonmonotonicPoll,
                    earlier,
                    (id, records[0]),
                );
            }
            if rebalanced.binary_search(&key).is_err() {
                for pair in records.windows(2) {
                    let (skip, back) = (Kind::InternalPollSkip, Kind::InternalNonmonotonicPoll);
                    compare(Some(skip), back, (id, pair[0]), (id, pair[1]));
                }
            }
            // After any other outcome, the client goes back to where it was.
            if operation.outcome == Outcome::Ok {
                self.last_polled.insert(key, (id, last));
            }
        }
        for records in by_key(index.sent(id)) {
            let (key, last) = (records[0].key, records[records.len() - 1]);
            if operation.outcome == Outcome::Fail && index.message(last.message).send != Some(id) {
                // It was sent again, and its place in the log is that of the other send.
                continue;
            }
            for pair in records.windows(2) {
                let (skip, back) = (Kind::InternalSendSkip, Kind::InternalNonmonotonicSend);
                compare(Some(skip), back, (id, pair[0]), (id, pair[1]));
            }
            if operation.outcome != Outcome::Fail
                && let Some(earlier) = self.last_sent.insert(key, (id, last))
            {
                compare(None, Kind::NonmonotonicSend, earlier, (id, records[0]));
            }
        }
    }
}

/// Compares two messages that a client polled, or sent, one after the other.
fn succession(
    index: &Index<'_>,
    anomalies: &mut Anomalies,
    skip: Option<Kind>,
    back: Kind,
    (first, earlier): (OpId, Record),
    (second, later): (OpId, Record),
) {
    let Some((from, to)) = earlier.rank.zip(later.rank) else {
        return;
    };
    let kind = match skip {
        _ if to <= from => back,
        Some(skip) if to > from + 1 => skip,
        _ => return,
    };
    let handled = |by, record: Record, rank| Handled {
        by,
        message: record.message,
        offset: Some(index.at(rank).offset),
    };
    anomalies.add(kind, 1, || Claim::Succession {
        are_sent: matches!(back, Kind::NonmonotonicSend | Kind::InternalNonmonotonicSend),
        first: handled(first, earlier, from),
        second: handled(second, later, to),
        between: (to > from).then(|| (index.at(from + 1).into(), to - from - 2)),
    });
}

/// A client that resumes at a committed offset must not miss a message that nobody has polled.
///
/// No more can be asked. Clients commit in any order, so a committed offset may go back; it may be stale; and systems differ in
/// whether it is the last offset processed or the next.
fn committed_offsets(index: &Index<'_>, anomalies: &mut Anomalies) {
    let history = index.history;
    let is_listing = |id: &OpId| {
        index
            .assignments
            .get(id)
            .is_some_and(|it| !it.committed.is_empty())
    };
    let mut listings: Vec<OpId> = (0..history.len()).filter(is_listing).collect();
    listings.sort_by_key(|&id| history.operation(id).deadline());
    let mut highest: Vec<Option<Offset>> = vec![None; index.keys.len()];
    let mut assigned: FxHashMap<u64, &[Key]> = FxHashMap::default();
    let mut operations = history.operations().enumerate().peekable();
    for listing in listings {
        let end = history.operation(listing).deadline();
        while let Some((id, operation)) = operations.next_if(|(_, it)| Some(it.invoked.position) < end) {
            if let Some(assignment) = index
                .assignments
                .get(&id)
                .filter(|_| operation.outcome != Outcome::Fail)
            {
                assigned.insert(operation.process, &assignment.keys);
            }
            for record in index.polled(id) {
                let highest = &mut highest[record.key as usize];
                *highest = record.offset.or(Some(Offset::MAX)).max(*highest);
            }
            // It may have polled and committed more than it recorded.
            if index.has_poll[id] && operation.outcome == Outcome::Info {
                for &key in assigned.remove(&operation.process).unwrap_or_default() {
                    highest[key as usize] = Some(Offset::MAX);
                }
            }
        }
        for &(key, committed) in &index.assignments[&listing].committed {
            let polled = highest[key as usize];
            let Some((_, missed)) = index
                .after(key, polled)
                .filter(|(_, next)| next.offset < committed)
            else {
                continue;
            };
            anomalies.add(Kind::CommittedAhead, 1, || Claim::CommittedAhead {
                listing,
                committed,
                polled,
                missed: missed.into(),
            });
        }
    }
}
