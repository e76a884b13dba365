//! Reads the operations of a history, and works out which message is at which offset of each key.

use std::borrow::Cow;
use std::ops::Range;

use partita_history::{History, OpId, Operation, Outcome, Value};
use rustc_hash::FxHashMap;

use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::specification::items_of;
use crate::unreadable_results::shown;

/// An index into [`Index::keys`].
pub(super) type Key = u32;
/// An index into [`Index::messages`].
pub(super) type MessageId = u32;
/// An index into [`Index::slots`]. Within a key, ranks count the occupied offsets, so gaps between offsets mean nothing.
pub(super) type Rank = u32;

/// Wide enough for offsets of 64 bits, signed or not.
pub(super) type Offset = i128;

fn offset_of(value: &Value) -> Result<Option<Offset>, String> {
    let offset = match value {
        Value::Null => return Ok(None),
        Value::Int(offset) => Some(Offset::from(*offset)),
        // JSON often has numbers of 64 bits as text.
        Value::Str(text) => (text.parse::<u64>().map(Offset::from))
            .or_else(|_| text.parse::<i64>().map(Offset::from))
            .ok(),
        Value::Number(number) => number.as_str().parse::<u64>().ok().map(Offset::from),
        _ => None,
    };
    let wrong = || format!("an offset must be an integer of 64 bits, not {}", shown(value));
    offset.map(Some).ok_or_else(wrong)
}

/// Whether a step is so called. Keywords that were turned into JSON may keep their colon.
pub(super) fn is_step(given: &str, name: &str) -> bool {
    given.strip_prefix(':').unwrap_or(given) == name
}

/// Whether operations with this function are lists of sends and polls.
pub(super) fn has_steps(f: &str) -> bool {
    matches!(f, "send" | "poll" | "txn")
}

/// A message as one operation sent or polled it.
#[derive(Clone, Copy)]
pub(super) struct Record {
    pub(super) key: Key,
    pub(super) message: MessageId,
    pub(super) offset: Option<Offset>,
    /// The rank of the record's offset, if that offset counts. Otherwise it is the first rank of the message.
    pub(super) rank: Option<Rank>,
}

/// A value that was sent to a key, or polled from it.
pub(super) struct MessageFacts<'h> {
    pub(super) key: Key,
    pub(super) value: &'h Value,
    pub(super) send: Option<OpId>,
    /// Whether several operations tried to send it.
    pub(super) is_sent_again: bool,
    /// The ok poll that returned it first.
    pub(super) first_poll: Option<OpId>,
    /// Whether a poll with an unknown outcome returned it.
    pub(super) may_be_consumed: bool,
    /// Its first and last rank; they differ if it is duplicated.
    pub(super) ranks: Option<(Rank, Rank)>,
    /// The offset at which it was met first. Nearly all records repeat it, and need no sorting.
    usual_offset: Option<Offset>,
}

/// A message at an offset, and an operation that says so.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Placement {
    pub(super) key: Key,
    pub(super) offset: Offset,
    pub(super) message: MessageId,
    pub(super) witness: OpId,
}

/// What an `assign` or a `subscribe` says.
#[derive(Default)]
pub(super) struct Assignment {
    /// Sorted.
    pub(super) keys: Vec<Key>,
    pub(super) seeks_to_beginning: bool,
    /// The committed offsets that were returned to the client.
    pub(super) committed: Vec<(Key, Offset)>,
}

/// A history of logs, by numbers.
pub(super) struct Index<'h> {
    pub(super) history: &'h History,
    pub(super) keys: Vec<&'h Value>,
    pub(super) messages: Vec<MessageFacts<'h>>,
    /// Sorted, and each message once for each of its offsets.
    pub(super) placements: Vec<Placement>,
    /// The occupied offsets of all keys in order, each as its part of `placements`.
    pub(super) slots: Vec<Range<usize>>,
    pub(super) assignments: FxHashMap<OpId, Assignment>,
    /// The keys that were rebalanced during an operation, sorted.
    pub(super) rebalanced: FxHashMap<OpId, Vec<Key>>,
    /// Whether an operation has a poll among its steps.
    pub(super) has_poll: Vec<bool>,
    /// The ok operations with a poll whose result was not recorded, in order. It may have returned anything.
    pub(super) unrecorded: Vec<OpId>,
    /// Whether an operation ended ok, or an ok poll shows that it took effect.
    pub(super) is_committed: Vec<bool>,
    pub(super) has_subscribers: bool,
    /// Whether offsets need not follow real time. Those of single sends do, but transactions are interleaved.
    pub(super) may_reorder_sends: bool,
    sent: Vec<Record>,
    polled: Vec<Record>,
    /// Where each operation begins in `sent` and in `polled`, and where the last ends.
    starts: Vec<(usize, usize)>,
    key_numbers: FxHashMap<Cow<'h, str>, Key>,
    message_numbers: FxHashMap<(Key, &'h Value), MessageId>,
}

impl<'h> Index<'h> {
    pub(super) fn new(
        history: &'h History,
        interruption: &Interruption<'_>,
    ) -> Result<Index<'h>, InputError> {
        let mut index = Index {
            history,
            keys: Vec::new(),
            messages: Vec::new(),
            placements: Vec::new(),
            slots: Vec::new(),
            assignments: FxHashMap::default(),
            rebalanced: FxHashMap::default(),
            has_poll: vec![false; history.len()],
            unrecorded: Vec::new(),
            is_committed: Vec::new(),
            has_subscribers: false,
            may_reorder_sends: history
                .rows()
                .any(|it| has_steps(it.f()) && it.input().items().len() > 1),
            sent: Vec::new(),
            polled: Vec::new(),
            starts: vec![(0, 0)],
            key_numbers: FxHashMap::default(),
            message_numbers: FxHashMap::default(),
        };
        for (id, operation) in history.operations().enumerate() {
            let read = match operation.f {
                f if has_steps(f) => index.read_steps(id, &operation),
                "assign" | "subscribe" => index.read_assignment(id, &operation),
                "crash" | "debug-topic-partitions" => Ok(()),
                _ => Err("the model `kafka-log` knows send, poll, txn, assign, subscribe, crash".to_owned()),
            };
            read.map_err(|message| InputError::new(id, &operation, message))?;
            interruption.before(1 + index.polled.len() - index.starts[id].1)?;
            index.starts.push((index.sent.len(), index.polled.len()));
        }
        interruption.before(history.len())?;
        index.place();
        Ok(index)
    }

    /// What an operation sent: by key, and within a key in order.
    pub(super) fn sent(&self, id: OpId) -> &[Record] {
        &self.sent[self.starts[id].0..self.starts[id + 1].0]
    }

    /// What an operation polled, in the same order.
    pub(super) fn polled(&self, id: OpId) -> &[Record] {
        &self.polled[self.starts[id].1..self.starts[id + 1].1]
    }

    pub(super) fn message(&self, message: MessageId) -> &MessageFacts<'h> {
        &self.messages[message as usize]
    }

    /// The first of the messages with this rank.
    pub(super) fn at(&self, rank: Rank) -> Placement {
        self.placements[self.slots[rank as usize].start]
    }

    /// The rank of the first occupied offset that is at least this one. It may be of a later key, or beyond all.
    pub(super) fn rank_from(&self, key: Key, offset: Offset) -> Rank {
        let is_before = |slot: &Range<usize>| {
            let it = self.placements[slot.start];
            (it.key, it.offset) < (key, offset)
        };
        self.slots.partition_point(is_before) as Rank
    }

    /// The first message of a key after an offset; none stands for the beginning.
    pub(super) fn after(&self, key: Key, offset: Option<Offset>) -> Option<(Rank, Placement)> {
        let rank = self.rank_from(key, offset.map_or(Some(Offset::MIN), |it| it.checked_add(1))?);
        let found = self.placements[self.slots.get(rank as usize)?.start];
        (found.key == key).then_some((rank, found))
    }

    /// 9 and "9" are one key: the members of a JSON object have only names.
    fn key(&mut self, key: &'h Value) -> Key {
        let name = match key {
            Value::Str(name) => Cow::Borrowed(name.as_str()),
            other => Cow::Owned(other.to_string()),
        };
        *self.key_numbers.entry(name).or_insert_with(|| {
            self.keys.push(key);
            self.keys.len() as Key - 1
        })
    }

    fn record(&mut self, key: Key, offset: &Value, value: &'h Value) -> Result<Record, String> {
        let offset = offset_of(offset)?;
        let message = *self.message_numbers.entry((key, value)).or_insert_with(|| {
            self.messages.push(MessageFacts {
                key,
                value,
                send: None,
                is_sent_again: false,
                first_poll: None,
                may_be_consumed: false,
                ranks: None,
                usual_offset: None,
            });
            self.messages.len() as MessageId - 1
        });
        Ok(Record {
            key,
            message,
            offset,
            rank: None,
        })
    }

    fn read_steps(&mut self, id: OpId, operation: &Operation<'h>) -> Result<(), String> {
        let Value::List(asked) = operation.input else {
            return Err(format!("its value must be a list of steps, each {STEPS}"));
        };
        if operation.outcome == Outcome::Ok && !matches!(operation.output, Value::List(_) | Value::Null) {
            return Err(format!("its result must be a list of steps, each {STEPS}"));
        }
        let mut done = 0;
        for step in items_of(operation.output) {
            match items_of(step) {
                [Value::Str(f), Value::List(keys)] if is_step(f, "rebalance") => {
                    let keys: Vec<Key> = keys.iter().map(|key| self.key(key)).collect();
                    self.rebalanced.entry(id).or_default().extend(keys);
                }
                _ => {
                    self.read_step(id, operation, step, asked.get(done) != Some(step))?;
                    done += 1;
                }
            }
        }
        // An operation that was cut short may still have sent the rest.
        for step in asked.iter().skip(done) {
            self.read_step(id, operation, step, false)?;
        }
        if let Some(keys) = self.rebalanced.get_mut(&id) {
            keys.sort_unstable();
        }
        let (sent, polled) = self.starts[id];
        self.sent[sent..].sort_by_key(|record| record.key);
        self.polled[polled..].sort_by_key(|record| record.key);
        Ok(())
    }

    /// A send has an offset only if the step `is_answered`: a message may itself be a pair.
    fn read_step(
        &mut self,
        id: OpId,
        operation: &Operation<'h>,
        step: &'h Value,
        is_answered: bool,
    ) -> Result<(), String> {
        match items_of(step) {
            [Value::Str(f), key, value] if is_step(f, "send") => {
                let key = self.key(key);
                let pair = value.as_pair().filter(|_| is_answered);
                let (offset, value) = pair.unwrap_or((&Value::Null, value));
                let record = self.record(key, offset, value)?;
                self.sent.push(record);
                let message = &mut self.messages[record.message as usize];
                message.is_sent_again |= message.send.is_some();
                let send = &mut message.send;
                let may_be_sent = send.is_some_and(|it| self.history.operation(it).outcome != Outcome::Fail);
                match (may_be_sent, operation.outcome) {
                    (false, _) => *send = Some(id),
                    (true, Outcome::Fail) => {}
                    (true, _) => {
                        return Err(format!(
                            "{} is sent to key {} for the second time: messages must be unique within a key",
                            shown(value),
                            shown(self.keys[key as usize])
                        ));
                    }
                }
            }
            [Value::Str(f)] if is_step(f, "poll") && operation.outcome == Outcome::Ok => {
                self.unrecorded.push(id)
            }
            [Value::Str(f)] | [Value::Str(f), Value::Null] if is_step(f, "poll") => self.has_poll[id] = true,
            [Value::Str(f), Value::Map(keys)] if is_step(f, "poll") => {
                self.has_poll[id] = true;
                for (key, pairs) in keys.entries() {
                    self.read_polled(id, operation, key, pairs)?;
                }
            }
            _ => return Err(format!("a step must be {STEPS}, not {}", shown(step))),
        }
        Ok(())
    }

    fn read_polled(
        &mut self,
        id: OpId,
        operation: &Operation<'h>,
        key: &'h Value,
        pairs: &'h Value,
    ) -> Result<(), String> {
        let wrong = || {
            format!(
                "a poll returns a list of [offset, message] for each key, not {}",
                shown(pairs)
            )
        };
        if !matches!(pairs, Value::List(_) | Value::Null) {
            return Err(wrong());
        }
        let key = self.key(key);
        for pair in items_of(pairs) {
            let (offset, value) = pair.as_pair().ok_or_else(wrong)?;
            let record = self.record(key, offset, value)?;
            self.polled.push(record);
            let message = &mut self.messages[record.message as usize];
            message.may_be_consumed |= operation.outcome == Outcome::Info;
            let is_later = |other| self.history.operation(other).deadline() > operation.deadline();
            if operation.outcome == Outcome::Ok && message.first_poll.is_none_or(is_later) {
                message.first_poll = Some(id);
            }
        }
        Ok(())
    }

    fn read_assignment(&mut self, id: OpId, operation: &Operation<'h>) -> Result<(), String> {
        self.has_subscribers |= operation.f == "subscribe";
        let keys = operation.input.get("keys").unwrap_or(operation.input);
        if !matches!(keys, Value::List(_) | Value::Null) {
            return Err(format!("its value must be a list of keys, not {}", shown(keys)));
        }
        let mut assignment = Assignment {
            keys: items_of(keys).iter().map(|key| self.key(key)).collect(),
            seeks_to_beginning: operation.input.get("seek-to-beginning") == Some(&Value::Bool(true)),
            committed: Vec::new(),
        };
        assignment.keys.sort_unstable();
        if let (Some(Value::Map(offsets)), Outcome::Ok) =
            (operation.output.get("committed"), operation.outcome)
        {
            for (key, offset) in offsets.entries() {
                if let Ok(Some(offset)) = offset_of(offset) {
                    assignment.committed.push((self.key(key), offset));
                }
            }
        }
        self.assignments.insert(id, assignment);
        Ok(())
    }

    /// Sends count if they are committed. Polls always count: a consumer must not see what may yet be aborted.
    fn place(&mut self) {
        let is_committed = |(id, operation): (OpId, Operation<'_>)| match operation.outcome {
            Outcome::Info => (self.sent(id).iter()).any(|it| self.message(it.message).first_poll.is_some()),
            outcome => outcome == Outcome::Ok,
        };
        self.is_committed = self.history.operations().enumerate().map(is_committed).collect();
        for (witness, ends) in self.starts.windows(2).enumerate() {
            let sent = &mut self.sent[ends[0].0..ends[1].0];
            if !self.is_committed[witness] {
                sent.iter_mut().for_each(|record| record.offset = None);
            }
            for &Record {
                key, message, offset, ..
            } in sent.iter().chain(&self.polled[ends[0].1..ends[1].1])
            {
                let usual = &mut self.messages[message as usize].usual_offset;
                if let Some(offset) = offset.filter(|_| offset != *usual) {
                    usual.get_or_insert(offset);
                    self.placements.push(Placement {
                        key,
                        offset,
                        message,
                        witness,
                    });
                }
            }
        }
        self.placements.sort_unstable();
        self.placements.dedup_by_key(|it| (it.offset, it.message));
        for slot in self
            .placements
            .chunk_by(|a, b| (a.key, a.offset) == (b.key, b.offset))
        {
            let (rank, start) = (
                self.slots.len() as Rank,
                self.slots.last().map_or(0, |last| last.end),
            );
            self.slots.push(start..start + slot.len());
            for placement in slot {
                let ranks = &mut self.messages[placement.message as usize].ranks;
                ranks.get_or_insert((rank, rank)).1 = rank;
            }
        }
        let (mut sent, mut polled) = (std::mem::take(&mut self.sent), std::mem::take(&mut self.polled));
        for record in sent.iter_mut().chain(&mut polled) {
            record.rank = match (self.message(record.message).ranks, record.offset) {
                (Some((first, last)), Some(offset)) if first != last => {
                    Some(self.rank_from(record.key, offset))
                }
                (ranks, _) => ranks.map(|(first, _)| first),
            };
        }
        (self.sent, self.polled) = (sent, polled);
    }
}

const STEPS: &str = r#"["send", key, message] or ["poll"], with its result"#;

/// The records of an operation, key by key.
pub(super) fn by_key(records: &[Record]) -> impl Iterator<Item = &[Record]> {
    records.chunk_by(|a, b| a.key == b.key)
}
