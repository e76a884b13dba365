//! A recording of all that a node does to its disk. From it, the data directory can be made as a crash at any moment would have left
//! it, without running the node again.
//!
//! It has each input of the undo log, in the log's own order. So `replay` drives a second log through the same states, and cuts
//! copies of that by the same rules. `tree` is the data directory in memory.

mod replay;
#[cfg(test)]
mod tests;
mod tree;

use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;
use std::time::SystemTime;

pub use self::replay::Replay;
pub use self::tree::Tree;
use self::tree::{Access, Link, Pages};
use super::crash_point::{CrashPoint, DiskCall, LastCalls};
use super::file_kind::file_kind;
use super::file_operations::{Log, Volume};
use super::inode::Inode;
use super::rules::{Edit, Event, FileKey, Moment, UndoLog};
use super::undo_record::OldName;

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
    fn push(&mut self, ms: u64, entry: Entry) -> Option<usize> {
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

impl Volume {
    /// Makes all durable, and begins a recording. Nobody may use the disk meanwhile.
    pub(super) fn begin_recording(&self) {
        self.settle();
        *self.recording.lock() = Some(Recording::default());
        self.record_whole();
    }

    pub(super) fn is_recording(&self) -> bool {
        self.recording.lock().is_some()
    }

    /// Records what goes into this log, which is locked. Returns the position after it.
    pub(super) fn record_in(&self, log: &Log, entry: impl FnOnce() -> Entry) -> Option<usize> {
        self.recording.lock().as_mut()?.push(log.now_ms(), entry())
    }

    /// Records what does not go into the log.
    pub(super) fn record(&self, entry: impl FnOnce() -> Entry) -> Option<usize> {
        self.is_recording()
            .then(|| self.with_log(|log| self.record_in(log, entry)))?
    }

    /// Looks at the disk for the sake of a recording, which ends if that fails.
    fn look<T>(&self, look: impl FnOnce() -> io::Result<T>) -> Option<T> {
        let seen = self.is_recording().then(look)?;
        self.recording.lock().as_mut()?.is_cut_short |= seen.is_err();
        seen.inspect_err(|error| tracing::debug!("a recording ends: {error}"))
            .ok()
    }

    /// Call it while all is durable, and nobody uses the disk.
    pub(super) fn record_whole(&self) {
        if let Some(tree) = self.look(|| self.root.by_path(Tree::read)) {
            self.with_log(|log| self.record_in(log, || Entry::Whole(tree, Box::new(log.without_changes()))));
        }
    }

    /// The present position, which no other moment has.
    pub(super) fn mark(&self) -> Option<usize> {
        self.with_log(|log| {
            let failed = self.failed.lock().on_disk();
            self.record_in(log, || Entry::Mark(failed))
        })
    }

    /// Records the mode and the owner that a file has now.
    pub(super) fn record_access(&self, metadata: impl FnOnce() -> io::Result<std::fs::Metadata>) {
        if let Some(it) = self.look(metadata) {
            self.record(|| Entry::Access((it.dev(), it.ino()), Access::of(&it)));
        }
    }

    /// What the names of a change now stand for. The kernel lets nobody else change them before the call returns.
    pub(super) fn links_after(&self, old: &OldName) -> Vec<Link> {
        let (places, is_made) = match old {
            OldName::Free(place) | OldName::FreeOfDirectory(place) => ([Some(place), None], true),
            OldName::Removed(place, _) => ([Some(place), None], false),
            OldName::Renamed(one, other, _) | OldName::Exchanged(one, other) => {
                ([Some(one), Some(other)], false)
            }
        };
        let file = |directory: &Inode, name: &std::ffi::OsStr| {
            directory.by_path(|path| {
                let path = path.join(name);
                let metadata = match path.symlink_metadata() {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                    found => found?,
                };
                let key = (metadata.dev(), metadata.ino());
                if is_made && (metadata.is_dir() || metadata.nlink() == 1) {
                    let file = Arc::new(tree::File::empty(&path, &metadata)?);
                    self.record(|| Entry::NewFile(key, file));
                }
                Ok(Some(key))
            })
        };
        let links = places.into_iter().flatten().map(|place| {
            Ok(Link {
                directory: place.directory.key,
                name: place.name.clone(),
                file: file(&place.directory, &place.name)?,
            })
        });
        self.look(|| links.collect()).unwrap_or_default()
    }
}
