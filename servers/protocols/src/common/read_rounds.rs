//! Reads that wait until a majority confirms that the leader still leads (Raft's "read index").
//!
//! Only a round of heartbeats that began after a read arrived can confirm it. So one batch of reads waits for the current
//! round, and later reads wait for the next. Each protocol's `read.rs` says when a round may begin and when it is answered.

use std::collections::VecDeque;

use crate::protocol::RequestId;

/// The reads that a leader has not answered.
#[derive(Debug)]
pub(crate) struct ReadRounds<T = RequestId> {
    /// The last round of heartbeats that began.
    round: u64,
    /// The reads that wait for round `awaited`.
    batch: Vec<T>,
    awaited: u64,
    /// The reads that arrived since.
    pub(crate) waiting: Vec<T>,
}

impl<T> ReadRounds<T> {
    pub(crate) fn new() -> Self {
        ReadRounds {
            round: 0,
            batch: Vec::new(),
            awaited: 0,
            waiting: Vec::new(),
        }
    }

    pub(crate) fn round(&self) -> u64 {
        self.round
    }

    /// Begins a round of heartbeats, and returns its number.
    pub(crate) fn next_round(&mut self) -> u64 {
        self.round += 1;
        self.round
    }

    /// Makes the waiting reads the batch of the next round. False if there are none, or another batch is under way.
    pub(crate) fn begin_batch(&mut self) -> bool {
        let begins = self.batch.is_empty() && !self.waiting.is_empty();
        if begins {
            self.batch = std::mem::take(&mut self.waiting);
            self.awaited = self.round + 1;
        }
        begins
    }

    /// The round that a majority must answer for the batch, if there is a batch.
    pub(crate) fn awaited(&self) -> Option<u64> {
        (!self.batch.is_empty()).then_some(self.awaited)
    }

    /// Takes the batch, once its round is answered.
    pub(crate) fn take_batch(&mut self) -> impl Iterator<Item = T> {
        self.batch.drain(..)
    }

    /// All unanswered reads, oldest first.
    pub(crate) fn into_requests(self) -> impl Iterator<Item = T> {
        self.batch.into_iter().chain(self.waiting)
    }
}

/// When the latest rounds that no majority has answered yet were sent. A lease runs from the sending of a round.
#[derive(Debug, Default)]
pub(crate) struct SentRounds(VecDeque<(u64, u64)>);

impl SentRounds {
    /// How many are remembered.
    const MAX: usize = 64;

    pub(crate) fn note(&mut self, round: u64, now: u64) {
        if self.0.len() == Self::MAX {
            self.0.pop_front();
        }
        self.0.push_back((round, now));
    }

    /// Forgets the rounds that are answered, and returns when the last of them was sent.
    pub(crate) fn take_answered(&mut self, is_answered: impl Fn(u64) -> bool) -> Option<u64> {
        let answered = std::iter::from_fn(|| self.0.pop_front_if(|(round, _)| is_answered(*round)));
        answered.last().map(|(_, sent_at)| sent_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_waits_for_a_round_that_begins_after_it() {
        let mut reads = ReadRounds::new();
        reads.next_round();
        reads.waiting.push('a');
        assert!(reads.begin_batch());
        assert_eq!((reads.next_round(), reads.awaited()), (2, Some(2)));
        reads.waiting.push('b');
        assert!(!reads.begin_batch());
        assert_eq!(reads.take_batch().collect::<String>(), "a");
        assert!(reads.begin_batch());
        assert_eq!(reads.awaited(), Some(3));
    }
}
