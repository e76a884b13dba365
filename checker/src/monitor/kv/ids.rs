//! The kinds of numbers in the monitor of strings. Each has its own type, so that one can't be taken for another.

use std::num::NonZeroU32;

use crate::subhistory::Entry;

/// Defines an index into a list. It stores the index plus one, so that an `Option` of it also takes only four bytes.
macro_rules! index_type {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub(super) struct $name(NonZeroU32);

        impl $name {
            pub(super) const fn new(index: usize) -> $name {
                $name(NonZeroU32::MIN.saturating_add(index as u32))
            }

            pub(super) const fn index(self) -> usize {
                self.0.get() as usize - 1
            }
        }
    };
}

index_type! {
    /// An operation, by its place among the entries that are being judged. These are in the order of their invocations.
    EntryId
}

index_type! {
    /// A [`Prefix`](super::Prefix) of a string that was read.
    PrefixId
}

index_type! {
    /// A [`Version`](super::versions::Version) of the string. Its index is its value in the register.
    VersionId
}

/// A string that was written or appended, or the initial one, by its number in [`Pieces`](crate::models::kv_pieces::Pieces).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Piece(pub(super) u32);

/// A moment, as the position of an event in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Time(u32);

impl Time {
    /// No event is earlier.
    pub(super) const START: Time = Time(0);
    /// Later than every event.
    pub(super) const INFINITY: Time = Time(u32::MAX);

    pub(super) fn began(entry: &Entry) -> Time {
        Time(entry.invoked)
    }

    /// An operation of unknown outcome may take effect however late, so it ends at infinity.
    pub(super) fn ended(entry: &Entry) -> Time {
        entry.deadline.map_or(Time::INFINITY, Time)
    }
}
