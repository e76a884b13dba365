//! Tracks a name for each known file, so that only the few in use need an open descriptor.
//!
//! The kernel remembers closed files while it has memory, and undo records refer to them for half a minute: far more than a
//! process may have open. So a file is reopened by its name. For that to work, every rename goes through this cache, and a
//! file that loses its last known name is moved to the directory of unlinked files.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;
use nix::fcntl::{OFlag, openat};
use nix::sys::stat::Mode;
use nix::unistd::{UnlinkatFlags, unlinkat};
use parking_lot::Mutex;
use rustix::fs::{RenameFlags, renameat_with};

use super::rules::FileKey;

/// How many descriptors one disk keeps. Those of five fit into the 1,024 that any process may have.
pub(super) const OPEN_MAX: usize = 128;

/// A name in a directory that is on the cache.
pub(super) type Name<'a> = (FileKey, &'a OsStr);

#[derive(Debug)]
pub(super) struct FdCache {
    pub(super) root: FileKey,
    pub(super) unlinked: FileKey,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    entries: BTreeMap<FileKey, Entry>,
    /// The files that are open and may be closed, by when they were last used.
    open: BTreeMap<u64, FileKey>,
    uses: u64,
    /// Orphans without references. They are removed outside the lock, because that may be slow.
    unwanted: Vec<(OsString, UnlinkatFlags)>,
}

#[derive(Debug, Default)]
struct Entry {
    /// The reference count: its holders, and the entries in this directory.
    users: usize,
    /// None for the root and the directory of unlinked files, which stay open.
    name: Option<(FileKey, OsString)>,
    /// Whether that name is only there for us, and how it is removed then.
    orphan: Option<UnlinkatFlags>,
    descriptor: Option<Arc<File>>,
    /// Whether the descriptor reads and writes; otherwise it only names the file (`O_PATH`).
    has_data: bool,
    used: u64,
}

/// A path that leads to a file for as long as this descriptor of it is open.
pub(super) fn proc_path(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

fn key_of(file: &File) -> io::Result<FileKey> {
    let metadata = file.metadata()?;
    Ok((metadata.dev(), metadata.ino()))
}

impl FdCache {
    /// For the files in two directories.
    pub(super) fn new(root: &Path, unlinked: &Path) -> io::Result<FdCache> {
        let mut state = State::default();
        let mut keep = |path: &Path| -> io::Result<FileKey> {
            let flags = OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC;
            let opened: File = nix::fcntl::open(path, flags, Mode::empty())?.into();
            let key = key_of(&opened)?;
            let entry = Entry {
                users: 1,
                descriptor: Some(Arc::new(opened)),
                ..Entry::default()
            };
            state.entries.insert(key, entry);
            Ok(key)
        };
        Ok(FdCache {
            root: keep(root)?,
            unlinked: keep(unlinked)?,
            state: Mutex::new(state),
        })
    }

    /// Runs an operation, and then removes the orphans that lost their last reference.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let done = change(&mut state);
        let unwanted = std::mem::take(&mut state.unwanted);
        if !unwanted.is_empty()
            && let Ok(unlinked) = state.descriptor(self.unlinked)
        {
            drop(state);
            for (name, flag) in unwanted {
                // Leftovers are removed with the directory of unlinked files.
                let _ = unlinkat(&*unlinked, name.as_os_str(), flag);
            }
        }
        done
    }

    /// Takes a reference to the file with this name, until it is [released](FdCache::release).
    pub(super) fn hold(&self, name: Name<'_>) -> io::Result<FileKey> {
        self.change(|state| {
            let (key, found) = state.find(name)?;
            let entry = state.entries.entry(key).or_default();
            entry.users += 1;
            let is_closed = entry.descriptor.is_none();
            state.call(key, name);
            if is_closed {
                state.opened(key, found, false);
            }
            Ok(key)
        })
    }

    /// Takes another reference.
    pub(super) fn hold_again(&self, key: FileKey) {
        self.state.lock().add_user(key);
    }

    pub(super) fn release(&self, key: FileKey) {
        self.change(|state| state.release(key));
    }

    /// A descriptor that may be only `O_PATH`.
    pub(super) fn descriptor(&self, key: FileKey) -> io::Result<Arc<File>> {
        self.state.lock().descriptor(key)
    }

    /// A descriptor for reading and writing.
    pub(super) fn data(&self, key: FileKey) -> io::Result<Arc<File>> {
        let mut state = self.state.lock();
        let file = state.descriptor(key)?;
        if state.entries.get(&key).is_some_and(|entry| entry.has_data) {
            return Ok(file);
        }
        let path = proc_path(&file);
        let both = OpenOptions::new().read(true).write(true).open(&path);
        // A file that may only be read is never written either.
        let data = both.or_else(|_| File::open(&path))?;
        Ok(state.opened(key, data, true))
    }

    /// Stores a descriptor for reading and writing.
    pub(super) fn opened_as(&self, key: FileKey, data: File) {
        self.state.lock().opened(key, data, true);
    }

    /// Its current path below the root; `None` if it is unlinked.
    pub(super) fn path(&self, mut key: FileKey) -> Option<PathBuf> {
        let state = self.state.lock();
        let mut names = Vec::new();
        while key != self.root {
            let (directory, name) = state.entries.get(&key)?.name.as_ref()?;
            names.push(name);
            key = *directory;
        }
        Some(names.into_iter().rev().collect())
    }

    /// Whether it has a name that is only there for us.
    pub(super) fn is_orphan(&self, key: FileKey) -> bool {
        let state = self.state.lock();
        state
            .entries
            .get(&key)
            .is_some_and(|entry| entry.orphan.is_some())
    }

    /// Renames. A file that this replaces must have a second link, `aside`.
    pub(super) fn rename(
        &self,
        from: Name<'_>,
        to: Name<'_>,
        flags: RenameFlags,
        aside: Option<Name<'_>>,
    ) -> io::Result<()> {
        self.change(|state| {
            state.rename(from, to, flags)?;
            let exchanged = flags.contains(RenameFlags::EXCHANGE).then_some(from);
            for name in [Some(to), exchanged, aside].into_iter().flatten() {
                let (key, _) = state.find(name)?;
                state.call(key, name);
            }
            Ok(())
        })
    }

    /// Removes a name.
    pub(super) fn remove(&self, name: Name<'_>, flag: UnlinkatFlags) -> io::Result<()> {
        let directory = self.change(|state| -> io::Result<_> {
            let (key, _) = state.find(name)?;
            if !state.is_called(key, name) {
                return state.descriptor(name.0).map(Some);
            }
            state.uses += 1;
            let orphan = OsString::from(format!("orphan-{}", state.uses));
            let orphan = (self.unlinked, orphan.as_os_str());
            state.rename(name, orphan, RenameFlags::empty())?;
            state.call(key, orphan);
            if let Some(entry) = state.entries.get_mut(&key) {
                entry.orphan = Some(flag);
            }
            Ok(None)
        })?;
        directory.map_or(Ok(()), |directory| Ok(unlinkat(&*directory, name.1, flag)?))
    }
}

impl State {
    /// The file with this name.
    fn find(&mut self, (directory, name): Name<'_>) -> io::Result<(FileKey, File)> {
        let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let found: File = openat(&*self.descriptor(directory)?, name, flags, Mode::empty())?.into();
        Ok((key_of(&found)?, found))
    }

    fn rename(&mut self, from: Name<'_>, to: Name<'_>, flags: RenameFlags) -> io::Result<()> {
        let (source, target) = (self.descriptor(from.0)?, self.descriptor(to.0)?);
        Ok(renameat_with(&*source, from.1, &*target, to.1, flags)?)
    }

    fn descriptor(&mut self, key: FileKey) -> io::Result<Arc<File>> {
        let entry = self.entries.get(&key).ok_or(Errno::ESTALE)?;
        if let Some(file) = entry.descriptor.clone() {
            self.used(key);
            return Ok(file);
        }
        let (directory, name) = entry.name.clone().ok_or(Errno::ESTALE)?;
        match self.find((directory, &name))? {
            (found, file) if found == key => Ok(self.opened(key, file, false)),
            // Names were changed beneath the mount.
            _ => Err(Errno::ESTALE.into()),
        }
    }

    /// Caches a descriptor, and evicts the least recently used.
    fn opened(&mut self, key: FileKey, file: File, has_data: bool) -> Arc<File> {
        let file = Arc::new(file);
        if let Some(entry) = self.entries.get_mut(&key) {
            (entry.descriptor, entry.has_data) = (Some(Arc::clone(&file)), has_data);
        }
        self.used(key);
        if self.open.len() > OPEN_MAX
            && let Some((_, oldest)) = self.open.pop_first()
            && let Some(entry) = self.entries.get_mut(&oldest)
        {
            entry.descriptor = None;
        }
        file
    }

    fn used(&mut self, key: FileKey) {
        if let Some(entry) = self.entries.get_mut(&key).filter(|entry| entry.name.is_some()) {
            self.uses += 1;
            self.open.remove(&std::mem::replace(&mut entry.used, self.uses));
            self.open.insert(self.uses, key);
        }
    }

    fn is_called(&self, key: FileKey, name: Name<'_>) -> bool {
        let known = self.entries.get(&key).and_then(|entry| entry.name.as_ref());
        known.is_some_and(|known| known.0 == name.0 && known.1 == name.1)
    }

    /// Records a file's new name, if it is referenced.
    fn call(&mut self, key: FileKey, name: Name<'_>) {
        if self.is_called(key, name) {
            return;
        }
        let Some(entry) = self.entries.get_mut(&key) else {
            return;
        };
        let (old, orphan) = (
            entry.name.replace((name.0, name.1.to_owned())),
            entry.orphan.take(),
        );
        self.add_user(name.0);
        if let Some((directory, old)) = old {
            self.unwanted.extend(orphan.map(|flag| (old, flag)));
            self.release(directory);
        }
    }

    fn add_user(&mut self, key: FileKey) {
        if let Some(entry) = self.entries.get_mut(&key) {
            entry.users += 1;
        }
    }

    fn release(&mut self, mut key: FileKey) {
        while let Some(entry) = self.entries.get_mut(&key) {
            entry.users -= 1;
            if entry.users > 0 {
                return;
            }
            let Entry {
                name, orphan, used, ..
            } = std::mem::take(entry);
            self.entries.remove(&key);
            self.open.remove(&used);
            let Some((directory, name)) = name else { return };
            self.unwanted.extend(orphan.map(|flag| (name, flag)));
            key = directory;
        }
    }
}
