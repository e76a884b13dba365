//! A recording of all that a node does to its disk. From it, the data directory can be made as a crash at any moment would have left
//! it, without running the node again.
//!
//! It has each input of the undo log, in the log's own order. So `replay` drives a second log through the same states, and cuts
//! copies of that by the same rules. `tree` is the data directory in memory.

mod replay;
#[cfg(test)]
mod tests;
pub(super) mod tree;

use std::ops::Range;
use std::sync::Arc;
use std::time::SystemTime;

pub use self::replay::Replay;
pub use self::tree::Tree;
use self::tree::{Access, Link, Pages};
use super::crash_point::{CrashPoint, DiskCall, LastCalls};
use super::file_kind::file_kind;
use super::rules::{Edit, Event, FileKey, Moment, UndoLog};

/// A recording ends when it holds so much.
const BYTES_MAX: usize = 128 << 20;

/// The pages that a failed fsync has left unwritten, each with what the disk has instead.
type FailedPages = Vec<(FileKey, u64, Vec<u8>)>;

#[derive(Debug)]
pub(super) enum Entry {
    /// The data directory is this, and all of it is durable.
    Whole(Tree, Box<UndoLog<Pages, Vec<Link>>>),
    Edit {
        key: FileKey,
        edit: Edit,
        /// Empty unless it is a write.
        data: Vec<u8>,
        undo_bytes: usize,
        time: SystemTime,
    },
    NewFile(FileKey, Arc<tree::File>),
    Access(FileKey, Access),
    Names {
        links: Vec<Link>,
        directories: [FileKey; 2],
        is_barrier: bool,
    },
    Event(FileKey, Event),
    SyncedFile {
        key: FileKey,
        bytes: Range<u64>,
        data_only: bool,
        begun: Moment,
    },
    SyncedDirectory(FileKey, Moment),
    SyncedEverything,
    /// A process of the node starts.
    Start,
    Call(DiskCall),
    /// The call that began at this position is done.
    Return(usize),
    Mark(FailedPages),
}

/// A *position* in it is a number of entries, and stands for the moment after them.
#[derive(Debug, Default)]
pub struct Recording {
    /// Each with the time on the disk's clock, in milliseconds.
    entries: Vec<(u64, Entry)>,
    bytes: usize,
    /// Whether something is missing after its last entry.
    pub is_cut_short: bool,
    /// Whether the node has written through a mapping. A kill keeps such writes, and the disk hears of them only later.
    pub has_mapped_writes: bool,
}

/// A call at which a failpoint could have held the node.
#[derive(Clone, Debug)]
pub struct RecordedCall {
    /// The positions before and after its effect.
    pub positions: Range<usize>,
    /// How much it writes.
    pub bytes: usize,
    /// What tells it from other calls.
    pub point: CrashPoint,
    /// The kind that its file had before, which differs only for a rename.
    pub(crate) old_kind: String,
}

impl Recording {
    /// Returns the position after it.
    pub(super) fn push(&mut self, ms: u64, entry: Entry) -> Option<usize> {
        self.bytes += size_of::<Entry>()
            + match &entry {
                Entry::Whole(tree, _) => tree.bytes(),
                Entry::Edit { data, .. } => data.len(),
                Entry::Mark(pages) => pages.iter().map(|(.., bytes)| bytes.len()).sum(),
                _ => 0,
            };
        self.is_cut_short |= self.bytes > BYTES_MAX;
        (!self.is_cut_short).then(|| {
            self.entries.push((ms, entry));
            self.entries.len()
        })
    }

    fn positions(&self) -> impl Iterator<Item = (usize, &Entry)> {
        (1..).zip(self.entries.iter().map(|(_, entry)| entry))
    }

    /// The positions at which the node was started.
    pub fn starts(&self) -> Vec<usize> {
        let starts = self.positions().filter(|(_, it)| matches!(it, Entry::Start));
        starts.map(|(position, _)| position).collect()
    }

    /// In the order in which they began.
    pub fn calls(&self) -> Vec<RecordedCall> {
        let (mut calls, mut last) = (Vec::<RecordedCall>::new(), LastCalls::default());
        for (position, entry) in self.positions() {
            match entry {
                Entry::Start => last = LastCalls::default(),
                Entry::Call(made) => calls.extend(last.note(made).map(|(path, previous)| RecordedCall {
                    positions: position..position,
                    bytes: made.bytes,
                    old_kind: file_kind(&made.names[0]),
                    point: CrashPoint {
                        kind: file_kind(path),
                        call: made.call,
                        previous,
                    },
                })),
                Entry::Return(began) => {
                    if let Ok(at) = calls.binary_search_by_key(began, |it| it.positions.start) {
                        calls[at].positions.end = position;
                    }
                }
                _ => {}
            }
        }
        calls
    }
}
