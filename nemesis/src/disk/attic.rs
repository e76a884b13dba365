//! Where that is kept which has lost its name, until the loss is durable.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::fcntl::AtFlags;
use nix::unistd::{UnlinkatFlags, linkat};

use super::inode::Inode;
use super::inverse::Place;
use super::undo::FileKey;

/// How many names each file has in an attic. Nobody is to know of them.
#[derive(Debug, Default)]
struct Names(Mutex<BTreeMap<FileKey, u64>>);

impl Names {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<FileKey, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A directory beside the volume, on the same file system.
#[derive(Debug)]
pub(super) struct Attic {
    directory: Arc<Inode>,
    next: AtomicU64,
    names: Arc<Names>,
}

/// What has lost its name, under another. Dropped, it stays there, but counts no more.
#[derive(Debug)]
pub(super) struct Kept {
    pub(super) place: Place,
    is_directory: bool,
    key: FileKey,
    names: Arc<Names>,
}

impl Attic {
    pub(super) fn new(directory: Arc<Inode>) -> Attic {
        Attic {
            directory,
            next: AtomicU64::new(0),
            names: Arc::default(),
        }
    }

    /// How many of a file's names are here.
    pub(super) fn names_of(&self, inode: &Inode) -> u64 {
        let kept = self.names.lock().get(&inode.key).copied().unwrap_or(0);
        kept + u64::from(inode.shelf.is_orphan(inode.key))
    }

    /// Takes a name away from a file or an empty directory.
    pub(super) fn take(&self, place: &Place, inode: &Inode, is_directory: bool) -> io::Result<Kept> {
        let kept = self.kept(inode, is_directory);
        place.rename(&kept.place)?;
        Ok(kept)
    }

    /// Gives a file a second name here, before something else takes its first.
    pub(super) fn link(&self, place: &Place, inode: &Inode) -> io::Result<Kept> {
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

    fn kept(&self, inode: &Inode, is_directory: bool) -> Kept {
        let number = self.next.fetch_add(1, Relaxed);
        *self.names.lock().entry(inode.key).or_default() += 1;
        Kept {
            place: Place::new(&self.directory, OsStr::new(&number.to_string())),
            is_directory,
            key: inode.key,
            names: Arc::clone(&self.names),
        }
    }
}

impl Kept {
    /// Gives it back the name that it had.
    pub(super) fn give_back(self, place: &Place) -> io::Result<()> {
        self.place.rename(place)
    }

    /// Its name was not taken after all.
    pub(super) fn restore(self, place: &Place) {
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

impl Drop for Kept {
    fn drop(&mut self) {
        let mut names = self.names.lock();
        if let Some(count) = names.get_mut(&self.key) {
            *count -= 1;
            if *count == 0 {
                names.remove(&self.key);
            }
        }
    }
}
