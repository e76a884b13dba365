//! A file, directory or link beneath the mount, whatever becomes of its names.

use std::ffi::OsStr;
use std::fmt;
use std::fs::{File, OpenOptions, ReadDir};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::fcntl::OFlag;

use super::shelf::{Shelf, proc_path};
use super::undo::FileKey;

/// See the module's text.
pub(super) struct Inode {
    pub(super) shelf: Arc<Shelf>,
    pub(super) key: FileKey,
    /// Held from the reading of old bytes to the note of the change.
    change: Mutex<()>,
    /// Was it cut down to nothing since it was last closed?
    pub(super) is_emptied: AtomicBool,
}

impl Inode {
    /// The root of a volume, and its attic.
    pub(super) fn roots(root: &Path, attic: &Path) -> io::Result<[Arc<Inode>; 2]> {
        let shelf = Arc::new(Shelf::new(root, attic)?);
        Ok([shelf.root, shelf.attic].map(|key| {
            shelf.hold_again(key);
            Arc::new(Inode::held(&shelf, key))
        }))
    }

    /// The entry of this name in a directory.
    pub(super) fn at(directory: &Inode, name: &OsStr) -> io::Result<Inode> {
        let key = directory.shelf.hold((directory.key, name))?;
        Ok(Inode::held(&directory.shelf, key))
    }

    fn held(shelf: &Arc<Shelf>, key: FileKey) -> Inode {
        Inode {
            shelf: Arc::clone(shelf),
            key,
            change: Mutex::new(()),
            is_emptied: AtomicBool::new(false),
        }
    }

    /// Names it, and need not be good for more (`O_PATH`).
    pub(super) fn handle(&self) -> io::Result<Arc<File>> {
        self.shelf.descriptor(self.key)
    }

    pub(super) fn metadata(&self) -> io::Result<std::fs::Metadata> {
        self.handle()?.metadata()
    }

    /// Does something with a path that leads to it meanwhile.
    pub(super) fn by_path<T>(&self, work: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
        let handle = self.handle()?;
        work(&proc_path(&handle))
    }

    /// Where it is just now, below the root; `None` for what has lost its name.
    pub(super) fn path(&self) -> Option<PathBuf> {
        self.shelf.path(self.key)
    }

    /// The name that it has just now, for people.
    pub(super) fn name(&self) -> String {
        match self.path() {
            Some(path) => path.file_name().unwrap_or_default().to_string_lossy().into(),
            None => "a deleted file".into(),
        }
    }

    /// To read and write it by.
    pub(super) fn data(&self) -> io::Result<Arc<File>> {
        self.shelf.data(self.key)
    }

    /// It was opened when it was made, in whatever mode it was made with.
    pub(super) fn opened_as(&self, file: File) {
        self.shelf.opened_as(self.key, file);
    }

    /// To fsync a directory by.
    pub(super) fn directory(&self) -> io::Result<File> {
        let flags = OFlag::O_DIRECTORY.bits();
        self.by_path(|path| OpenOptions::new().read(true).custom_flags(flags).open(path))
    }

    /// What is in a directory.
    pub(super) fn entries(&self) -> io::Result<ReadDir> {
        self.by_path(|path| std::fs::read_dir(path))
    }

    pub(super) fn begin_change(&self) -> MutexGuard<'_, ()> {
        self.change.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Without the shelf, on which all others are.
impl fmt::Debug for Inode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Inode").field(&self.path()).finish()
    }
}

impl Drop for Inode {
    fn drop(&mut self) {
        self.shelf.release(self.key);
    }
}
