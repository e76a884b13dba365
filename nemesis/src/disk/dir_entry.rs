//! A name in a directory of the real disk, which can be renamed and removed.

use std::ffi::{OsStr, OsString};
use std::io;
use std::sync::Arc;

use nix::unistd::UnlinkatFlags;
use rustix::fs::RenameFlags;

use super::fd_cache::Name;
use super::inode::Inode;

#[derive(Clone, Debug)]
pub(super) struct DirEntry {
    pub(super) directory: Arc<Inode>,
    pub(super) name: OsString,
}

impl DirEntry {
    pub(super) fn new(directory: &Arc<Inode>, name: &OsStr) -> DirEntry {
        DirEntry {
            directory: Arc::clone(directory),
            name: name.to_owned(),
        }
    }

    fn cache_name(&self) -> Name<'_> {
        (self.directory.key, &self.name)
    }

    /// Renames it. The new name must be free.
    pub(super) fn rename(&self, to: &DirEntry) -> io::Result<()> {
        self.rename_with(to, RenameFlags::empty(), None)
    }

    /// A file that this replaces must have a second link, `aside`.
    pub(super) fn rename_with(
        &self,
        to: &DirEntry,
        flags: RenameFlags,
        aside: Option<&DirEntry>,
    ) -> io::Result<()> {
        let fd_cache = &self.directory.fd_cache;
        fd_cache.rename(
            self.cache_name(),
            to.cache_name(),
            flags,
            aside.map(DirEntry::cache_name),
        )
    }

    pub(super) fn remove(&self, flag: UnlinkatFlags) -> io::Result<()> {
        self.directory.fd_cache.remove(self.cache_name(), flag)
    }

    /// Removes it with all that is in it. On a strict disk, names can be durable in a directory whose own name is not.
    pub(super) fn remove_all(&self) -> io::Result<()> {
        let inode = Arc::new(Inode::at(&self.directory, &self.name)?);
        if !inode.metadata()?.is_dir() {
            return self.remove(UnlinkatFlags::NoRemoveDir);
        }
        for entry in inode.entries()?.collect::<Vec<_>>() {
            DirEntry::new(&inode, &entry?.file_name()).remove_all()?;
        }
        self.remove(UnlinkatFlags::RemoveDir)
    }
}
