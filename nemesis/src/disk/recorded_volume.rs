//! How a volume fills its recording.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use super::file_operations::{Log, Volume};
use super::inode::Inode;
use super::recording::tree::{self, Access, Link};
use super::recording::{Entry, Recording, Tree};
use super::undo_record::OldName;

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
