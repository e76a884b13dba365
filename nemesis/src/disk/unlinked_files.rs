//! Keeps deleted and overwritten files until their deletion is durable, so that a power cut can bring them back.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use nix::fcntl::AtFlags;
use nix::unistd::{UnlinkatFlags, linkat};
use parking_lot::Mutex;

use super::dir_entry::DirEntry;
use super::inode::Inode;
use super::rules::FileKey;

/// How many links each file has in the directory of unlinked files. They are hidden from the node.
#[derive(Debug, Default)]
struct Names(Mutex<BTreeMap<FileKey, u64>>);

/// A directory beside the volume, on the same file system.
#[derive(Debug)]
pub(super) struct UnlinkedFiles {
    directory: Arc<Inode>,
    next: AtomicU64,
    names: Arc<Names>,
}

/// An unlinked file, under a hidden name. When this is dropped the file stays, but is no longer counted.
#[derive(Debug)]
pub(super) struct Unlinked {
    pub(super) place: DirEntry,
    pub(super) is_directory: bool,
    key: FileKey,
    names: Arc<Names>,
}

impl UnlinkedFiles {
    pub(super) fn new(directory: Arc<Inode>) -> UnlinkedFiles {
        UnlinkedFiles {
            directory,
            next: AtomicU64::new(0),
            names: Arc::default(),
        }
    }

    /// How many of a file's names are here.
    pub(super) fn names_of(&self, inode: &Inode) -> u64 {
        let kept = self.names.0.lock().get(&inode.key).copied().unwrap_or(0);
        kept + u64::from(inode.fd_cache.is_orphan(inode.key))
    }

    /// Unlinks a file or an empty directory.
    pub(super) fn take(&self, place: &DirEntry, inode: &Inode, is_directory: bool) -> io::Result<Unlinked> {
        let kept = self.kept(inode, is_directory);
        place.rename(&kept.place)?;
        Ok(kept)
    }

    /// Adds a link here to a file that is about to be replaced.
    pub(super) fn link(&self, place: &DirEntry, inode: &Inode) -> io::Result<Unlinked> {
        let kept = self.kept(inode, false);
        linkat(
            place.directory.handle()?,
            place.name.as_os_str(),
            kept.place.directory.handle()?,
            kept.place.name.as_os_str(),
            AtFlags::empty(),
        )?;
        Ok(kept)
    }

    fn kept(&self, inode: &Inode, is_directory: bool) -> Unlinked {
        let number = self.next.fetch_add(1, Relaxed);
        *self.names.0.lock().entry(inode.key).or_default() += 1;
        Unlinked {
            place: DirEntry::new(&self.directory, OsStr::new(&number.to_string())),
            is_directory,
            key: inode.key,
            names: Arc::clone(&self.names),
        }
    }
}

impl Unlinked {
    /// Gives it back the name that it had.
    pub(super) fn give_back(self, place: &DirEntry) -> io::Result<()> {
        self.place.rename(place)
    }

    /// The file was not replaced after all.
    pub(super) fn restore(self, place: &DirEntry) {
        if self.is_directory {
            let _ = self.give_back(place);
        } else {
            self.forget();
        }
    }

    /// Its loss is durable.
    pub(super) fn forget(self) {
        let flag = if self.is_directory {
            UnlinkatFlags::RemoveDir
        } else {
            UnlinkatFlags::NoRemoveDir
        };
        let _ = self.place.remove(flag);
    }
}

impl Drop for Unlinked {
    fn drop(&mut self) {
        let mut names = self.names.0.lock();
        if let Some(count) = names.get_mut(&self.key) {
            *count -= 1;
            if *count == 0 {
                names.remove(&self.key);
            }
        }
    }
}
