//! How much of a log may be acknowledged, and which acknowledgements need not be sent.

use std::collections::VecDeque;

use crate::protocol::WriteId;

/// The last durable index of a log that can be truncated while writes are under way.
#[derive(Debug, Default)]
pub(crate) struct DurableIndex {
    index: u64,
    /// Writes under way, each with the last of its entries that is still in the log.
    appends: VecDeque<(WriteId, u64)>,
}

impl DurableIndex {
    pub(crate) fn new(index: u64) -> DurableIndex {
        DurableIndex {
            index,
            appends: VecDeque::new(),
        }
    }

    pub(crate) fn get(&self) -> u64 {
        self.index
    }

    /// A write keeps the log up to `kept`, and replaces the rest by entries up to `last`. Replaced entries no longer count,
    /// even when their own write completes.
    pub(crate) fn writing(&mut self, write: WriteId, kept: u64, last: u64) {
        self.index = self.index.min(kept);
        for (_, last) in &mut self.appends {
            *last = (*last).min(kept);
        }
        self.appends.push_back((write, last));
    }

    /// This write and all before it are durable.
    pub(crate) fn persisted(&mut self, write: WriteId) {
        while let Some((_, last)) = self.appends.pop_front_if(|(append, _)| *append <= write) {
            self.index = self.index.max(last);
        }
    }
}

/// Drops each acknowledgement that the next promise makes redundant, since one fsync often releases many.
///
/// For a promise that is a cumulative acknowledgement, `acknowledges` returns its recipient and how far it goes.
pub(crate) fn coalesce<T, R: PartialEq, I: Ord>(
    promises: Vec<T>,
    acknowledges: impl Fn(&T) -> Option<(R, I)>,
) -> impl Iterator<Item = T> {
    let mut promises = promises.into_iter().peekable();
    std::iter::from_fn(move || {
        loop {
            let promise = promises.next()?;
            match (acknowledges(&promise), promises.peek().and_then(&acknowledges)) {
                (Some((to, index)), Some((next_to, next))) if to == next_to && index <= next => {}
                _ => return Some(promise),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_acknowledgement_that_the_next_covers_is_dropped() {
        let promises = vec![
            Some(('a', 1)),
            Some(('a', 2)),
            Some(('a', 1)),
            Some(('b', 3)),
            None,
            Some(('b', 4)),
        ];
        let kept: Vec<_> = coalesce(promises.clone(), |promise| *promise).collect();
        assert_eq!(kept, promises[1..]);
    }
}
