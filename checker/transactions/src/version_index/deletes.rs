//! The deletes of each key, and the reads of null that have more than one possible source.
//!
//! A source is given as in [`crate::version_index::Access::at`]: 0 is the initial state.

use rustc_hash::FxHashMap;

use crate::version_index::Txn;

/// Why a key that somebody tried to delete may be found null.
#[derive(Default)]
pub(crate) struct Deleted {
    /// Who may have committed a delete as their last write of the key, ascending; and that version as a source.
    pub(crate) by: Vec<(Txn, u32)>,
    /// Nothing says that it had a value before the first transaction.
    pub(crate) begins_null: bool,
    /// How many deletes there are, with those that failed or that their own transaction overwrote.
    pub(crate) tries: usize,
}

impl Deleted {
    /// All that a transaction may have read null from, the oldest first.
    pub(crate) fn oldest_sources(&self, reader: Txn) -> impl Iterator<Item = u32> {
        self.likeliest_sources(reader, 0)
    }

    /// All that a transaction may have read null from. The deletes of the transactions before `begun` come first, the latest in front.
    pub(crate) fn likeliest_sources(&self, reader: Txn, begun: Txn) -> impl Iterator<Item = u32> {
        let (earlier, later) = self.by.split_at(self.by.partition_point(|it| it.0 < begun));
        let of_other = move |&(txn, source): &(Txn, u32)| (txn != reader).then_some(source);
        let earlier = earlier.iter().rev().filter_map(of_other);
        earlier
            .chain(self.begins_null.then_some(0))
            .chain(later.iter().filter_map(of_other))
    }

    pub(crate) fn is_source(&self, at: u32) -> bool {
        at == 0 && self.begins_null || self.by.binary_search_by_key(&at, |it| it.1).is_ok()
    }
}

/// A read of null that has several possible sources.
#[derive(Clone, Copy)]
pub(crate) struct OpenRead {
    pub(crate) txn: Txn,
    pub(crate) key: u32,
}

#[derive(Default)]
pub(crate) struct Deletes {
    pub(crate) of_key: FxHashMap<u32, Deleted>,
    /// In the order of the history, whether or not a source was chosen.
    pub(crate) open: Vec<OpenRead>,
}

/// What an index makes of the open reads.
#[derive(Clone, Copy)]
pub(crate) enum Choice<'c> {
    /// By open read: its source. One that has none, or [`crate::version_index::NONE`], is left out.
    Sources(&'c [u32]),
    /// All are left out, but the deletes of unknown outcome stay, for a search to choose from.
    Pending,
}
