//! The operations of the file system: each is passed on to the directory beneath, and leaves an undo record.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime};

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
use super::recording::{Entry, Recording};
use super::rules::{ALL, Change, Edit, Event, FileKey, Moment, UndoLog, pages_of};
use super::undo_record::{NAME_BYTES, OldBytes, OldData, OldName, is_zero, read_up_to};
use super::unlinked_files::{Unlinked, UnlinkedFiles};

pub(super) type Log = UndoLog<OldBytes, OldName>;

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
    /// Locked after the log, too.
    pub(super) recording: Mutex<Option<Recording>>,
    /// By file: how many bytes of mapped pages the kernel brought when there was no power any more.
    pub(super) late_pages: Mutex<BTreeMap<FileKey, (Arc<Inode>, u64)>>,
    next_handle: AtomicU64,
    pub(super) gate: PowerSwitch,
    pub(super) io_faults: IoFaults,
    /// The calls that it lacks and that were made, each with its error and its latest time.
    refused: Mutex<BTreeMap<&'static str, (Errno, Duration)>>,
    /// Whether nothing has changed since one of them was made for the first time.
    has_new_refusal: AtomicBool,
    /// Whether the node's first start is over. Until then a sync does not wait for the disk beneath: a database that makes its
    /// system tables syncs a thousand times.
    has_settled: AtomicBool,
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
            recording: Mutex::default(),
            late_pages: Mutex::default(),
            next_handle: AtomicU64::new(0),
            gate: PowerSwitch::new(),
            io_faults: IoFaults::default(),
            has_settled: AtomicBool::new(false),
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

    /// Waits for power, and fails if an I/O fault applies to a call that creates this name.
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

    /// Brings the log up to date, works on it, and drops the undo records of what has become durable.
    pub(super) fn with_log<T>(&self, work: impl FnOnce(&mut Log) -> T) -> T {
        let mut log = self.log.lock();
        log.advance_to(self.now_ms());
        let (result, durable) = (work(&mut log), log.take_durable());
        drop(log);
        for change in durable {
            match change {
                Change::Data(_, old) => self.failed.lock().written(&old, &ALL),
                Change::Name(old) => old.forget(),
            }
        }
        result
    }

    fn note_edit(&self, old: OldData, data: &[u8]) {
        self.has_new_refusal.store(false, Relaxed);
        let (key, undo_bytes) = (old.undo.file.key, old.bytes());
        self.with_log(|log| {
            self.record_in(log, || Entry::Edit {
                key,
                edit: old.edit.clone(),
                data: data.to_vec(),
                undo_bytes,
                time: SystemTime::now(),
            });
            log.push_edit(key, undo_bytes, old, OldBytes::had_data);
        });
    }

    pub(super) fn note(&self, inode: &Inode, event: Event) {
        self.with_log(|log| {
            self.record_in(log, || Entry::Event(inode.key, event));
            log.note(inode.key, event);
        });
    }

    fn note_sync(&self, log: &mut Log, key: FileKey, bytes: Range<u64>, data_only: bool, begun: Moment) {
        log.synced_file(key, &bytes, data_only, begun);
        self.record_in(log, || Entry::SyncedFile {
            key,
            bytes,
            data_only,
            begun,
        });
    }

    fn note_sync_of_all(&self, log: &mut Log) {
        log.synced_everything();
        self.record_in(log, || Entry::SyncedEverything);
    }

    /// What it means to a file that it loses a name.
    fn unlinking(&self, inode: &Inode) -> io::Result<Event> {
        let metadata = inode.metadata()?;
        let has_other_name = !metadata.is_dir() && metadata.nlink() > self.unlinked.names_of(inode) + 1;
        Ok(if has_other_name {
            Event::Touched
        } else {
            Event::Deleted
        })
    }

    fn note_name(&self, old: OldName) {
        let ((directories, is_barrier), links) = (old.directories(), self.links_after(&old));
        self.with_log(|log| {
            self.record_in(log, || Entry::Names {
                links,
                directories,
                is_barrier,
            });
            log.push_name(directories, is_barrier, NAME_BYTES, old);
        });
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
            let is_direct = by.flags.contains(OFlag::O_DIRECT);
            let old = OldData::read(
                inode,
                Edit::write(inode.metadata()?.len(), written.clone(), is_direct),
            )?;
            let can_tear = self.is_armed.load(Relaxed) && is_worth_tearing(&old, bytes);
            self.note_edit(old, bytes);
            inode.data()?.write_all_at(bytes, offset)?;
            can_tear && self.is_armed.swap(false, Relaxed)
        };
        if is_torn {
            self.cut();
            self.admit()?;
        }
        if by.flags.contains(OFlag::O_DSYNC) {
            self.sync_part(inode, by.handle, written, !by.flags.contains(OFlag::O_SYNC))
        } else {
            Ok(())
        }
    }

    pub(super) fn set_size(&self, inode: &Arc<Inode>, size: u64) -> io::Result<()> {
        self.admit()?;
        let _change = inode.begin_change();
        let old = OldData::read(inode, Edit::resize(inode.metadata()?.len(), size))?;
        inode.data()?.set_len(size)?;
        self.note_edit(old, &[]);
        self.note(inode, Event::Touched);
        Ok(())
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
        let (size, bytes) = (inode.metadata()?.len(), offset..offset + length);
        let mut edits = if mode.intersects(clears) {
            Edit::punch(size, &bytes)
        } else {
            Vec::new()
        };
        if !mode.contains(FallocateFlags::FALLOC_FL_PUNCH_HOLE) {
            edits.push(Edit::reserve(
                size,
                &bytes,
                mode.contains(FallocateFlags::FALLOC_FL_KEEP_SIZE),
            ));
        }
        let old = edits.into_iter().map(|edit| OldData::read(inode, edit));
        let mut old = old.collect::<io::Result<Vec<_>>>()?;
        // Zeros are not written into a hole.
        old.retain(|old| !old.edit.is_write() || !old.undo.pieces.is_empty());
        fallocate(inode.data()?, mode, offset.cast_signed(), length.cast_signed())?;
        old.into_iter().for_each(|old| self.note_edit(old, &[]));
        Ok(())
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
        let sync = || {
            if data_only {
                data.sync_data()
            } else {
                data.sync_all()
            }
        };
        self.sync(inode, sync, |log, begun| {
            if bytes != ALL {
                // A write that is durable only in part stays in the log.
                let mut failed = self.failed.lock();
                log.changes_of(key)
                    .for_each(|(old, _)| failed.written(old, &pages));
            }
            self.note_sync(log, key, bytes, data_only, begun);
        })
    }

    /// A sync of these pages has failed.
    fn fail_pages(&self, inode: &Inode, pages: &Range<u64>) -> io::Result<()> {
        let _change = inode.begin_change();
        // Taking a truncation as durable is always possible, and leaves the disk one old content for each page.
        self.with_log(|log| {
            let last = log.changes_of(inode.key).rfind(|(old, _)| old.edit.has_cleared());
            if let Some((_, after)) = last {
                self.note_sync(log, inode.key, ALL, false, after);
            }
        });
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
        let settle = |log: &mut Log, begun| {
            log.synced_directory(inode.key, begun);
            self.record_in(log, || Entry::SyncedDirectory(inode.key, begun));
        };
        self.sync(inode, || inode.directory()?.sync_all(), settle)
    }

    /// For sync and syncfs. Without power it does nothing.
    pub(super) fn sync_everything(&self) {
        self.with_log(|log| (self.gate.power() == Power::On).then(|| self.note_sync_of_all(log)));
    }

    fn sync(
        &self,
        inode: &Inode,
        sync: impl FnOnce() -> io::Result<()>,
        settle: impl FnOnce(&mut Log, Moment),
    ) -> io::Result<()> {
        let begun = self.log.lock().now();
        // Only the supervisor can delay one thread in virtual time, and the time that the disk beneath takes would mean nothing.
        if !self.gate.is_in_virtual_time() {
            if self.io_faults.delay_sync(&self.gate, &|| inode.path()) {
                self.admit()?;
            }
            // Crashes need no time to hit a recorded sync.
            if self.has_settled.load(Relaxed) && !self.is_recording() {
                sync()?;
            }
        }
        // A sync that loses power before it returns has no effect.
        let settled = self.with_log(|log| (self.gate.power() == Power::On).then(|| settle(log, begun)));
        settled.map_or_else(|| self.admit(), Ok)
    }

    /// Makes and opens a file; an error if there is one.
    pub(super) fn create(&self, directory: &Arc<Inode>, name: &OsStr, mode: u32) -> io::Result<File> {
        self.admit_name(directory, name)?;
        let flags = OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_RDWR | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let made = openat(directory.handle()?, name, flags, Mode::from_bits_truncate(mode))?;
        self.note_name(OldName::Free(DirEntry::new(directory, name)));
        self.note(&Inode::at(directory, name)?, Event::Created);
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
        self.note(&Inode::at(directory, name)?, Event::Created);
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
        self.note(inode, Event::Touched);
        Ok(())
    }

    pub(super) fn remove(&self, directory: &Arc<Inode>, name: &OsStr, is_directory: bool) -> io::Result<()> {
        self.admit()?;
        let place = DirEntry::new(directory, name);
        let inode = Inode::at(directory, name)?;
        if is_directory && inode.entries()?.next().is_some() {
            return Err(Errno::ENOTEMPTY.into());
        }
        let event = self.unlinking(&inode)?;
        let kept = self.unlinked.take(&place, &inode, is_directory)?;
        self.note_name(OldName::Removed(place, kept));
        self.note(&inode, event);
        Ok(())
    }

    pub(super) fn rename(&self, from: &DirEntry, to: &DirEntry, flags: RenameFlags) -> io::Result<()> {
        self.admit_name(&to.directory, &to.name)?;
        let moved = Inode::at(&from.directory, &from.name)?;
        if flags == RenameFlags::EXCHANGE {
            let other = Inode::at(&to.directory, &to.name)?;
            from.rename_with(to, flags, None)?;
            self.note_name(OldName::Exchanged(from.clone(), to.clone()));
            self.note(&moved, Event::Touched);
            self.note(&other, Event::Touched);
            return Ok(());
        }
        let target = match Inode::at(&to.directory, &to.name) {
            Ok(target) => Some(target),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        let mut replaced = None;
        let kept = match &target {
            Some(target) => {
                if moved.key == target.key {
                    // Two names of one file: rename(2) does nothing.
                    return Ok(());
                }
                if flags.contains(RenameFlags::NOREPLACE) {
                    return Err(Errno::EEXIST.into());
                }
                replaced = Some((target, self.unlinking(target)?));
                Some(self.keep_overwritten(to, target)?)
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
        match replaced {
            Some((target, event)) => {
                self.note(&moved, Event::Replacing);
                self.note(target, event);
            }
            None => self.note(&moved, Event::Touched),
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

    /// All that was done until now is durable.
    pub(super) fn settle(&self) {
        self.has_settled.store(true, Relaxed);
        self.has_new_refusal.store(false, Relaxed);
        self.with_log(|log| self.note_sync_of_all(log));
        *self.failed.lock() = FailedPages::default();
    }

    /// How many changes became durable only for lack of memory.
    pub(super) fn spilled(&self) -> u64 {
        self.log.lock().spilled
    }
}

/// Whether it shows when the write is torn. Zeros are mostly written over zeros.
fn is_worth_tearing(old: &OldData, bytes: &[u8]) -> bool {
    !old.edit.tears().is_empty() && !is_zero(bytes)
}
