//! The operations of the file system: each is passed on to the directory beneath, and leaves an undo record.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use nix::errno::Errno;
use nix::fcntl::{AtFlags, FallocateFlags, OFlag, fallocate, openat};
use nix::sys::stat::{Mode, SFlag, mkdirat, mknodat};
use nix::unistd::{linkat, symlinkat};
use parking_lot::Mutex;
use partita_virtual_time::Refusal;
use rustix::fs::RenameFlags;

use super::Options;
use super::dir_entry::DirEntry;
use super::failed_pages::FailedPages;
use super::fuse::{FALLOCATE, MKNOD};
use super::inode::Inode;
use super::io_faults::{Call, IoFaults, Path as PathOf};
use super::power_switch::{Power, PowerSwitch};
use super::undo_log::{Change, FileKey, Moment, UndoLog};
use super::undo_record::{ALL, OldData, OldName, PAGE, pages_of, read_up_to};
use super::unlinked_files::{Unlinked, UnlinkedFiles};

pub(super) type Log = UndoLog<OldData, OldName>;

/// An open file, as far as a write depends on it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Descriptor {
    /// From [`Volume::open`].
    pub(super) handle: u64,
    pub(super) flags: OFlag,
}

/// A directory, with the undo log of its changes.
#[derive(Debug)]
pub(super) struct Volume {
    pub(super) root: Arc<Inode>,
    pub(super) unlinked: UnlinkedFiles,
    pub(super) log: Mutex<Log>,
    /// Locked after the log.
    pub(super) failed: Mutex<FailedPages>,
    /// By file: how many bytes of mapped pages the kernel brought when there was no power any more.
    pub(super) late_pages: Mutex<BTreeMap<FileKey, (Arc<Inode>, u64)>>,
    next_handle: AtomicU64,
    pub(super) gate: PowerSwitch,
    pub(super) io_faults: IoFaults,
    /// The calls that it lacks and that were made, each with its error and its latest time.
    refused: Mutex<BTreeMap<&'static str, (Errno, Duration)>>,
    /// Whether nothing has changed since one of them was made for the first time.
    has_new_refusal: AtomicBool,
    /// Whether the next write that can be torn cuts the power.
    pub(super) is_armed: AtomicBool,
}

impl Volume {
    /// A volume over this directory. The directory of unlinked files must be on the same file system.
    pub(super) fn new(root: &Path, unlinked: &Path, options: Options) -> io::Result<Volume> {
        let [root, unlinked] = Inode::roots(root, unlinked)?;
        Ok(Volume {
            root,
            unlinked: UnlinkedFiles::new(unlinked),
            refused: Mutex::default(),
            has_new_refusal: AtomicBool::new(false),
            log: Mutex::new(UndoLog::new(options)),
            failed: Mutex::default(),
            late_pages: Mutex::default(),
            next_handle: AtomicU64::new(0),
            gate: PowerSwitch::new(),
            io_faults: IoFaults::default(),
            is_armed: AtomicBool::new(false),
        })
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.gate.now().as_millis()).unwrap_or(u64::MAX / 2)
    }

    /// Waits for power.
    pub(super) fn admit(&self) -> io::Result<()> {
        if self.gate.pass() {
            Ok(())
        } else {
            Err(Errno::EIO.into())
        }
    }

    /// Waits for power, and fails if an I/O fault applies to this file.
    fn admit_call(&self, call: Call, path: PathOf<'_>) -> io::Result<()> {
        self.admit()?;
        match self.io_faults.refusal(call, path) {
            Some(refusal) => Err(refusal.into()),
            None => Ok(()),
        }
    }

    /// The same for a call that creates this name.
    fn admit_name(&self, directory: &Inode, name: &OsStr) -> io::Result<()> {
        self.admit_call(Call::Allocate, &|| Some(directory.path()?.join(name)))
    }

    /// Records a call that this file system does not support.
    pub(super) fn refuse(&self, call: &'static str, error: Errno) -> io::Error {
        let is_new = self
            .refused
            .lock()
            .insert(call, (error, self.gate.now()))
            .is_none();
        self.has_new_refusal.fetch_or(is_new, Relaxed);
        error.into()
    }

    /// The unsupported calls that were made.
    pub(super) fn refused(&self) -> Vec<Refusal> {
        let refusal = |(&call, &(error, at))| Refusal {
            call,
            error,
            age: self.gate.now().saturating_sub(at),
            was_survived: !self.has_new_refusal.load(Relaxed),
        };
        self.refused.lock().iter().map(refusal).collect()
    }

    fn note(&self, bytes: usize, change: Change<OldData, OldName>) {
        self.has_new_refusal.store(false, Relaxed);
        let settled = self.log.lock().push(self.now_ms(), bytes, change);
        self.forget(settled);
    }

    /// Makes the file's current data durable with the next journal commit.
    fn add_to_next_commit(&self, inode: &Inode) {
        let now = self.now_ms();
        self.log.lock().add_to_next_commit(now, inode.key);
    }

    fn note_name(&self, old: OldName) {
        /// The approximate size of the undo record for a name.
        const NAME_BYTES: usize = 256;
        let (directories, is_barrier) = old.directories();
        let mut log = self.log.lock();
        directories
            .into_iter()
            .for_each(|key| log.place_next(key, is_barrier));
        let settled = log.push(self.now_ms(), NAME_BYTES, Change::Name(old));
        drop(log);
        self.forget(settled);
    }

    pub(super) fn read(&self, inode: &Inode, offset: u64, size: u32) -> io::Result<Vec<u8>> {
        self.admit_call(Call::Read, &|| inode.path())?;
        let mut bytes = vec![0; size as usize];
        let length = read_up_to(&*inode.data()?, &mut bytes, offset)?;
        bytes.truncate(length);
        Ok(bytes)
    }

    /// The handle of a new descriptor. Later ones are higher.
    pub(super) fn open(&self) -> u64 {
        self.next_handle.fetch_add(1, Relaxed)
    }

    pub(super) fn write(
        &self,
        inode: &Arc<Inode>,
        offset: u64,
        bytes: &[u8],
        by: Descriptor,
    ) -> io::Result<()> {
        self.admit_call(Call::Write, &|| inode.path())?;
        let written = offset..offset + bytes.len() as u64;
        let is_torn = {
            let _change = inode.begin_change();
            let mut old = OldData::read(inode, written.start, written.end, true)?;
            old.is_direct = by.flags.contains(OFlag::O_DIRECT);
            let can_tear = self.is_armed.load(Relaxed) && is_worth_tearing(&old, bytes);
            self.note(old.bytes(), Change::Data(inode.key, old));
            inode.data()?.write_all_at(bytes, offset)?;
            can_tear && self.is_armed.swap(false, Relaxed)
        };
        if is_torn {
            self.cut();
            self.admit()?;
        }
        if by.flags.contains(OFlag::O_DSYNC) {
            self.sync_part(inode, by.handle, written, true)
        } else {
            Ok(())
        }
    }

    pub(super) fn set_size(&self, inode: &Arc<Inode>, size: u64) -> io::Result<()> {
        self.admit()?;
        let _change = inode.begin_change();
        let old = OldData::read(inode, size, u64::MAX, false)?;
        self.note(old.bytes(), Change::Data(inode.key, old));
        self.add_to_next_commit(inode);
        if size == 0 {
            inode.is_emptied.store(true, Relaxed);
        }
        inode.data()?.set_len(size)
    }

    /// A descriptor of the file was closed.
    pub(super) fn closed(&self, inode: &Inode) {
        if inode.is_emptied.swap(false, Relaxed) {
            self.add_to_next_commit(inode);
        }
    }

    pub(super) fn allocate(&self, inode: &Arc<Inode>, offset: u64, length: u64, mode: i32) -> io::Result<()> {
        self.admit_call(Call::Allocate, &|| inode.path())?;
        let refused = || self.refuse(FALLOCATE, Errno::EOPNOTSUPP);
        let mode = FallocateFlags::from_bits(mode).ok_or_else(refused)?;
        let moves = FallocateFlags::FALLOC_FL_COLLAPSE_RANGE | FallocateFlags::FALLOC_FL_INSERT_RANGE;
        if mode.intersects(moves) {
            return Err(refused());
        }
        let clears = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_ZERO_RANGE;
        let _change = inode.begin_change();
        // Preallocation changes nothing that could be lost, except the size.
        let end = if mode.intersects(clears) {
            offset + length
        } else {
            offset
        };
        let old = OldData::read(inode, offset, end, false)?;
        self.note(old.bytes(), Change::Data(inode.key, old));
        self.add_to_next_commit(inode);
        Ok(fallocate(
            inode.data()?,
            mode,
            offset.cast_signed(),
            length.cast_signed(),
        )?)
    }

    /// Whether an fsync would be held up: then it must not be asked for on a thread that others wait for.
    pub(super) fn is_slow(&self) -> bool {
        self.io_faults.is_slow()
    }

    /// An fsync by a descriptor that was opened for it.
    #[cfg(test)]
    pub(super) fn sync_file(&self, inode: &Inode, data_only: bool) -> io::Result<()> {
        self.sync_part(inode, self.open(), ALL, data_only)
    }

    /// Makes the pages with these bytes durable, and the metadata by which they are found.
    pub(super) fn sync_part(
        &self,
        inode: &Inode,
        handle: u64,
        bytes: Range<u64>,
        data_only: bool,
    ) -> io::Result<()> {
        self.admit()?;
        let (key, pages) = (inode.key, pages_of(&bytes));
        let refusal = self.io_faults.refusal(Call::Sync, &|| inode.path());
        if refusal.is_some() {
            self.fail_pages(inode, &pages)?;
        }
        let has_failed_since = self.failed.lock().tell(key, handle);
        if let Some(error) = refusal.or(has_failed_since.then_some(Errno::EIO)) {
            return Err(error.into());
        }
        let data = inode.data()?;
        let size = data.metadata()?.len().min(pages.end.saturating_mul(PAGE));
        let sync = || {
            if data_only {
                data.sync_data()
            } else {
                data.sync_all()
            }
        };
        self.sync(inode, sync, |log, begun| {
            if bytes == ALL {
                return log.synced_file(key, begun);
            }
            // The size that a truncation or a preallocation has set is among that metadata.
            let mut settled = log.synced_up_to(key, |old| !old.is_write);
            let mut failed = self.failed.lock();
            settled.extend(log.synced_part(key, begun, |write| {
                failed.written(write, &pages);
                write.settle_pages(&pages, size)
            }));
            settled
        })
    }

    /// A sync of these pages has failed.
    fn fail_pages(&self, inode: &Inode, pages: &Range<u64>) -> io::Result<()> {
        let _change = inode.begin_change();
        // Taking a truncation as durable is always possible, and leaves the disk one old content for each page.
        let settled = self.log.lock().synced_up_to(inode.key, OldData::has_cleared);
        self.forget(settled);
        let log = self.log.lock();
        let changes = Vec::from_iter(log.changes_of(inode.key).map(|(old, _)| old));
        self.failed
            .lock()
            .fail(&changes, pages, self.next_handle.load(Relaxed))
    }

    /// Fails a sync of these bytes. The descriptor has thereby had the error, so its next sync succeeds and writes nothing.
    pub(super) fn fail_sync(
        &self,
        inode: &Inode,
        handle: u64,
        bytes: &Range<u64>,
        error: io::Error,
    ) -> io::Result<()> {
        self.admit()?;
        self.fail_pages(inode, &pages_of(bytes))?;
        self.failed.lock().tell(inode.key, handle);
        Err(error)
    }

    /// Whether a sync of a part of this file would leave something that a sync of all of it does not.
    pub(super) fn may_sync_a_part(&self, inode: &Inode) -> bool {
        inode.is_synced_in_parts.load(Relaxed) && self.log.lock().changes_of(inode.key).next().is_some()
    }

    pub(super) fn sync_directory(&self, inode: &Inode) -> io::Result<()> {
        self.admit_call(Call::Sync, &|| inode.path())?;
        let settle = |log: &mut Log, begun| log.synced_directory(inode.key, begun);
        self.sync(inode, || inode.directory()?.sync_all(), settle)
    }

    /// For sync and syncfs.
    pub(super) fn sync_everything(&self) -> io::Result<()> {
        let mut log = self.log.lock();
        let settled = (self.gate.power() == Power::On).then(|| log.take());
        drop(log);
        settled
            .map(|settled| self.forget(settled))
            .map_or_else(|| self.admit(), Ok)
    }

    fn sync(
        &self,
        inode: &Inode,
        sync: impl FnOnce() -> io::Result<()>,
        settle: impl FnOnce(&mut Log, Moment) -> Vec<Change<OldData, OldName>>,
    ) -> io::Result<()> {
        let begun = self.log.lock().now();
        // Only the supervisor can delay one thread in virtual time, and the time that the disk beneath takes would mean nothing.
        if !self.gate.is_in_virtual_time() {
            if self.io_faults.delay_sync(&self.gate, &|| inode.path()) {
                self.admit()?;
            }
            sync()?;
        }
        let settled = {
            let mut log = self.log.lock();
            // A sync that loses power before it returns has no effect.
            (self.gate.power() == Power::On).then(|| settle(&mut log, begun))
        };
        match settled {
            Some(settled) => {
                self.forget(settled);
                Ok(())
            }
            None => self.admit(),
        }
    }

    /// Makes and opens a file; an error if there is one.
    pub(super) fn create(&self, directory: &Arc<Inode>, name: &OsStr, mode: u32) -> io::Result<File> {
        self.admit_name(directory, name)?;
        let flags = OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_RDWR | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let made = openat(directory.handle()?, name, flags, Mode::from_bits_truncate(mode))?;
        self.note_name(OldName::Free(DirEntry::new(directory, name)));
        Ok(made.into())
    }

    pub(super) fn make_node(&self, directory: &Arc<Inode>, name: &OsStr, mode: u32) -> io::Result<()> {
        self.admit_name(directory, name)?;
        let kind = SFlag::from_bits_truncate(mode & SFlag::S_IFMT.bits());
        if !matches!(kind, SFlag::S_IFREG | SFlag::S_IFIFO | SFlag::S_IFSOCK) {
            return Err(self.refuse(MKNOD, Errno::EPERM));
        }
        mknodat(directory.handle()?, name, kind, Mode::from_bits_truncate(mode), 0)?;
        self.note_name(OldName::Free(DirEntry::new(directory, name)));
        Ok(())
    }

    pub(super) fn make_directory(&self, directory: &Arc<Inode>, name: &OsStr, mode: u32) -> io::Result<()> {
        self.admit_name(directory, name)?;
        mkdirat(directory.handle()?, name, Mode::from_bits_truncate(mode))?;
        self.note_name(OldName::FreeOfDirectory(DirEntry::new(directory, name)));
        Ok(())
    }

    pub(super) fn make_symlink(&self, directory: &Arc<Inode>, name: &OsStr, target: &Path) -> io::Result<()> {
        self.admit_name(directory, name)?;
        symlinkat(target, directory.handle()?, name)?;
        self.note_name(OldName::Free(DirEntry::new(directory, name)));
        Ok(())
    }

    pub(super) fn make_link(&self, inode: &Inode, directory: &Arc<Inode>, name: &OsStr) -> io::Result<()> {
        self.admit_name(directory, name)?;
        let (cwd, within) = (nix::fcntl::AT_FDCWD, directory.handle()?);
        inode.by_path(|path| Ok(linkat(cwd, path, &within, name, AtFlags::AT_SYMLINK_FOLLOW)?))?;
        self.note_name(OldName::Free(DirEntry::new(directory, name)));
        Ok(())
    }

    pub(super) fn remove(&self, directory: &Arc<Inode>, name: &OsStr, is_directory: bool) -> io::Result<()> {
        self.admit()?;
        let place = DirEntry::new(directory, name);
        let inode = Inode::at(directory, name)?;
        if is_directory && inode.entries()?.next().is_some() {
            return Err(Errno::ENOTEMPTY.into());
        }
        let kept = self.unlinked.take(&place, &inode, is_directory)?;
        self.note_name(OldName::Removed(place, kept));
        Ok(())
    }

    pub(super) fn rename(&self, from: &DirEntry, to: &DirEntry, flags: RenameFlags) -> io::Result<()> {
        self.admit_name(&to.directory, &to.name)?;
        if flags == RenameFlags::EXCHANGE {
            from.rename_with(to, flags, None)?;
            self.note_name(OldName::Exchanged(from.clone(), to.clone()));
            return Ok(());
        }
        let target = match Inode::at(&to.directory, &to.name) {
            Ok(target) => Some(target),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        let kept = match target {
            Some(target) => {
                let renamed = Inode::at(&from.directory, &from.name)?;
                if renamed.key == target.key {
                    // Two names of one file: rename(2) does nothing.
                    return Ok(());
                }
                if flags.contains(RenameFlags::NOREPLACE) {
                    return Err(Errno::EEXIST.into());
                }
                self.add_to_next_commit(&renamed);
                Some(self.keep_overwritten(to, &target)?)
            }
            None => None,
        };
        let renamed = from.rename_with(to, flags, kept.as_ref().map(|kept| &kept.place));
        let old = OldName::Renamed(from.clone(), to.clone(), kept);
        match renamed {
            Ok(()) => self.note_name(old),
            Err(error) => {
                if let OldName::Renamed(_, _, Some(kept)) = old {
                    kept.restore(to);
                }
                return Err(error);
            }
        }
        Ok(())
    }

    /// A file gets a second link, so that its name is never missing in between. A directory can't have two, and is moved.
    fn keep_overwritten(&self, place: &DirEntry, inode: &Inode) -> io::Result<Unlinked> {
        if inode.metadata()?.is_dir() {
            if inode.entries()?.next().is_some() {
                return Err(Errno::ENOTEMPTY.into());
            }
            return self.unlinked.take(place, inode, true);
        }
        self.unlinked.link(place, inode)
    }

    /// Cuts the power: nothing is answered, and nothing becomes durable.
    pub(super) fn cut(&self) {
        let _log = self.log.lock();
        self.gate.cut();
    }

    /// Takes all changes that are not durable, in order.
    pub(super) fn take_unsynced(&self) -> Vec<Change<OldData, OldName>> {
        let (settled, lost) = {
            let mut log = self.log.lock();
            (log.write_back(self.now_ms()), log.take())
        };
        self.forget(settled);
        lost
    }

    /// All that was done until now is durable.
    pub(super) fn settle(&self) {
        self.has_new_refusal.store(false, Relaxed);
        let settled = self.log.lock().take();
        *self.failed.lock() = FailedPages::default();
        self.forget(settled);
    }

    /// What is durable needs no undo record.
    pub(super) fn forget(&self, settled: Vec<Change<OldData, OldName>>) {
        for change in settled {
            match change {
                Change::Data(_, old) => self.failed.lock().written(&old, &ALL),
                Change::Name(old) => old.forget(),
            }
        }
    }

    /// How many changes became durable only for lack of memory.
    pub(super) fn spilled(&self) -> u64 {
        self.log.lock().spilled
    }
}

/// Whether it shows when the write is torn. Zeros are mostly written over zeros.
fn is_worth_tearing(old: &OldData, bytes: &[u8]) -> bool {
    !old.tears().is_empty() && bytes.iter().any(|&byte| byte != 0)
}
