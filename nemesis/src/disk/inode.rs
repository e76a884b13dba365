//! A file, directory or link beneath the mount, independent of its names.

use std::ffi::OsStr;
use std::fmt;
use std::fs::{File, OpenOptions, ReadDir};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64};

use nix::fcntl::OFlag;
use parking_lot::{Mutex, MutexGuard};

use super::fd_cache::{FdCache, proc_path};
use super::rules::FileKey;

pub(super) struct Inode {
    pub(super) fd_cache: Arc<FdCache>,
    pub(super) key: FileKey,
    /// Held from reading the old bytes until the change is logged.
    change: Mutex<()>,
    /// How often it is open. A mapping keeps it open.
    pub(super) opened: AtomicI64,
    /// Whether it was written through a mapping or with `O_DSYNC`.
    pub(super) is_synced_in_parts: AtomicBool,
}

impl Inode {
    /// The root of a volume, and the directory of unlinked files.
    pub(super) fn roots(root: &Path, unlinked: &Path) -> io::Result<[Arc<Inode>; 2]> {
        let fd_cache = Arc::new(FdCache::new(root, unlinked)?);
        Ok([fd_cache.root, fd_cache.unlinked].map(|key| {
            fd_cache.hold_again(key);
            Arc::new(Inode::held(&fd_cache, key))
        }))
    }

    /// The entry of this name in a directory.
    pub(super) fn at(directory: &Inode, name: &OsStr) -> io::Result<Inode> {
        let key = directory.fd_cache.hold((directory.key, name))?;
        Ok(Inode::held(&directory.fd_cache, key))
    }

    fn held(fd_cache: &Arc<FdCache>, key: FileKey) -> Inode {
        Inode {
            fd_cache: Arc::clone(fd_cache),
            key,
            change: Mutex::new(()),
            opened: AtomicI64::new(0),
            is_synced_in_parts: AtomicBool::new(false),
        }
    }

    /// A descriptor that may be only `O_PATH`.
    pub(super) fn handle(&self) -> io::Result<Arc<File>> {
        self.fd_cache.descriptor(self.key)
    }

    pub(super) fn metadata(&self) -> io::Result<std::fs::Metadata> {
        self.handle()?.metadata()
    }

    /// Calls a function with a path to it that is valid during the call.
    pub(super) fn by_path<T>(&self, work: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
        let handle = self.handle()?;
        work(&proc_path(&handle))
    }

    /// Its current path below the root; `None` if it is unlinked.
    pub(super) fn path(&self) -> Option<PathBuf> {
        self.fd_cache.path(self.key)
    }

    /// Its current path, for messages.
    pub(super) fn name(&self) -> String {
        match self.path() {
            Some(path) => path.to_string_lossy().into(),
            None => "a deleted file".into(),
        }
    }

    /// A descriptor for reading and writing.
    pub(super) fn data(&self) -> io::Result<Arc<File>> {
        self.fd_cache.data(self.key)
    }

    /// Keeps the file that was opened when the inode was made, in whatever mode it was made with.
    pub(super) fn opened_as(&self, file: File) {
        self.fd_cache.opened_as(self.key, file);
    }

    /// A descriptor for syncing a directory.
    pub(super) fn directory(&self) -> io::Result<File> {
        let flags = OFlag::O_DIRECTORY.bits();
        self.by_path(|path| OpenOptions::new().read(true).custom_flags(flags).open(path))
    }

    /// The entries of a directory.
    pub(super) fn entries(&self) -> io::Result<ReadDir> {
        self.by_path(|path| std::fs::read_dir(path))
    }

    pub(super) fn begin_change(&self) -> MutexGuard<'_, ()> {
        self.change.lock()
    }
}

/// Omits the cache, which holds all other inodes.
impl fmt::Debug for Inode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Inode").field(&self.path()).finish()
    }
}

impl Drop for Inode {
    fn drop(&mut self) {
        self.fd_cache.release(self.key);
    }
}
