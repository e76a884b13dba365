//! Translates FUSE requests into operations on a volume.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::os::unix::fs::{DirEntryExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag};
use nix::sys::stat::{FchmodatFlags, Mode, SFlag, UtimensatFlags, fchmodat, utimensat};
use nix::sys::time::TimeSpec;
use nix::unistd::{Gid, Uid, Whence, fchownat, getegid, geteuid, lseek};
use parking_lot::Mutex;
use rustix::fs::RenameFlags;

use super::crash_point::{DiskCall, FileCall};
use super::dir_entry::DirEntry;
use super::failpoints::Failure;
use super::file_operations::{Descriptor, Volume};
use super::fuse::{
    self, Attributes, DirectoryEntry, FileSystem, FuseRequest, Operation, Reply, SetAttributes,
};
use super::inode::Inode;
use super::inode_table::InodeTable;
use super::power_switch::Power;
use super::recording::Entry;
use super::rules::{ALL, Event, PAGE, SECTOR};
use super::synced_range;

/// A volume, and what the kernel knows of it.
pub(super) struct Passthrough {
    volume: Arc<Volume>,
    table: Arc<InodeTable>,
    listings: Mutex<BTreeMap<u64, Arc<Vec<DirectoryEntry>>>>,
    next_listing: AtomicU64,
}

impl Passthrough {
    pub(super) fn new(volume: Arc<Volume>, table: Arc<InodeTable>) -> Passthrough {
        Passthrough {
            volume,
            table,
            listings: Mutex::default(),
            next_listing: AtomicU64::new(1),
        }
    }

    /// The call, if the request changes a name or a size.
    fn change_of(&self, request: &FuseRequest<'_>) -> Option<DiskCall> {
        let path = |inode| self.table.get(inode).ok()?.path();
        let entry = |directory, name| Some(path(directory)?.join(name));
        let (call, name) = match request.operation {
            Operation::Create { name, .. } | Operation::MkNod { name, .. } => (FileCall::Create, name),
            Operation::MkDir { name, .. } => (FileCall::Mkdir, name),
            Operation::Link { name, .. } | Operation::Symlink { name, .. } => (FileCall::Link, name),
            Operation::Unlink { name } | Operation::RmDir { name } => (FileCall::Unlink, name),
            Operation::Rename {
                name, to, new_name, ..
            } => {
                return Some(DiskCall::new(
                    FileCall::Rename,
                    [entry(request.inode, name)?, entry(to, new_name)?],
                ));
            }
            Operation::SetAttr(SetAttributes { size: Some(_), .. }) | Operation::Fallocate { .. } => {
                return Some(DiskCall::new(FileCall::Truncate, path(request.inode)));
            }
            _ => return None,
        };
        Some(DiskCall::new(call, entry(request.inode, name)))
    }

    /// What the answer holds, for requests that are answered at once.
    fn respond(&self, request: &FuseRequest<'_>) -> io::Result<Vec<u8>> {
        let (inode, volume) = (request.inode, &*self.volume);
        let nothing = |()| Vec::new();
        match request.operation {
            Operation::Lookup { name } => {
                volume.admit()?;
                self.entry(inode, name)
            }
            Operation::GetAttr => {
                volume.admit()?;
                Ok(self.attributes(inode, &*self.table.get(inode)?)?.alone())
            }
            Operation::SetAttr(changes) => self.set_attributes(inode, &changes),
            Operation::ReadLink => {
                volume.admit()?;
                let target = nix::fcntl::readlinkat(self.table.get(inode)?.handle()?, "")?;
                Ok(target.into_encoded_bytes())
            }
            Operation::MkNod { name, mode } => self.make(request, name, Some(mode), |directory| {
                volume.make_node(directory, name, mode)
            }),
            Operation::MkDir { name, mode } => {
                let kind = SFlag::S_IFDIR.bits();
                self.make(request, name, Some(mode | kind), |directory| {
                    volume.make_directory(directory, name, mode)
                })
            }
            Operation::Symlink { name, target } => self.make(request, name, None, |directory| {
                volume.make_symlink(directory, name, Path::new(target))
            }),
            Operation::Link {
                inode: existing,
                name,
            } => {
                volume.make_link(&*self.table.get(existing)?, &self.table.get(inode)?, name)?;
                self.entry(inode, name)
            }
            Operation::Unlink { name } => volume.remove(&self.table.get(inode)?, name, false).map(nothing),
            Operation::RmDir { name } => volume.remove(&self.table.get(inode)?, name, true).map(nothing),
            Operation::Rename {
                name,
                to,
                new_name,
                flags,
            } => {
                let (from, to) = (self.table.get(inode)?, self.table.get(to)?);
                let flags = RenameFlags::from_bits_truncate(flags);
                volume
                    .rename(&DirEntry::new(&from, name), &DirEntry::new(&to, new_name), flags)
                    .map(nothing)
            }
            Operation::Open => {
                // The kernel has checked whether it may be opened so; one descriptor serves all.
                volume.admit()?;
                let inode = self.table.get(inode)?;
                inode.data()?;
                Ok(self.opened(&inode))
            }
            Operation::Create { name, flags, mode } => self.create(request, name, flags, mode),
            Operation::Read { flags, offset, size } => {
                let inode = self.table.get(inode)?;
                if is_misaligned(OFlag::from_bits_truncate(flags), offset, size.into())
                    && offset < inode.metadata()?.len()
                {
                    return Err(Errno::EINVAL.into());
                }
                volume.read(&inode, offset, size)
            }
            Operation::Release => {
                if let Ok(inode) = self.table.get(inode) {
                    inode.opened.fetch_sub(1, Relaxed);
                    volume.note(&inode, Event::Closed);
                }
                Ok(Vec::new())
            }
            Operation::OpenDir => Ok(fuse::handle(self.next_listing.fetch_add(1, Relaxed), true)),
            Operation::ReadDir { handle, offset, size } => {
                volume.admit()?;
                let listing = self.listing(handle, &*self.table.get(inode)?, offset == 0)?;
                Ok(fuse::directory(&listing, offset, size))
            }
            Operation::ReleaseDir { handle } => {
                let mut listings = self.listings.lock();
                listings.remove(&handle);
                Ok(Vec::new())
            }
            Operation::StatFs => {
                let disk = nix::sys::statvfs::fstatvfs(volume.root.directory()?)?;
                Ok(fuse::file_system(&disk))
            }
            Operation::Fallocate { offset, length, mode } => volume
                .allocate(&self.table.get(inode)?, offset, length, mode)
                .map(nothing),
            Operation::Lseek { offset, whence } => {
                let whence = match whence {
                    nix::libc::SEEK_DATA => Whence::SeekData,
                    nix::libc::SEEK_HOLE => Whence::SeekHole,
                    // The kernel does the others by itself.
                    _ => return Err(Errno::EINVAL.into()),
                };
                volume.admit()?;
                Ok(fuse::position(lseek(
                    self.table.get(inode)?.data()?,
                    offset,
                    whence,
                )?))
            }
            // After ENOSYS the kernel would refuse later calls by itself, and we would not know when they come.
            Operation::Unsupported(call, error) => Err(volume.refuse(call, error)),
            // The first four are answered elsewhere. The kernel does without the others.
            Operation::Write { .. }
            | Operation::Fsync { .. }
            | Operation::FsyncDir
            | Operation::Forget(_)
            | Operation::Init(_)
            | Operation::Other => Err(Errno::ENOSYS.into()),
        }
    }

    fn opened(&self, inode: &Inode) -> Vec<u8> {
        inode.opened.fetch_add(1, Relaxed);
        // The supervisor of virtual time closes a copy of the descriptor at each call, and must never wait for this disk.
        fuse::handle(self.volume.open(), !self.volume.gate.is_in_virtual_time())
    }

    fn attributes(&self, number: u64, inode: &Inode) -> io::Result<Attributes> {
        let metadata = inode.metadata()?;
        Ok(Attributes {
            inode: number,
            links: metadata
                .nlink()
                .saturating_sub(self.volume.unlinked.names_of(inode)),
            metadata,
        })
    }

    fn entry(&self, directory: u64, name: &OsStr) -> io::Result<Vec<u8>> {
        let (number, inode) = self.table.look_up(&*self.table.get(directory)?, name)?;
        Ok(self.attributes(number, &inode)?.entry())
    }

    fn make(
        &self,
        request: &FuseRequest<'_>,
        name: &OsStr,
        mode: Option<u32>,
        make: impl FnOnce(&Arc<Inode>) -> io::Result<()>,
    ) -> io::Result<Vec<u8>> {
        let directory = self.table.get(request.inode)?;
        make(&directory)?;
        hand_over(&self.volume, &directory, name, mode, request)?;
        self.entry(request.inode, name)
    }

    fn create(&self, request: &FuseRequest<'_>, name: &OsStr, flags: i32, mode: u32) -> io::Result<Vec<u8>> {
        let directory = self.table.get(request.inode)?;
        let made = match self.volume.create(&directory, name, mode) {
            Ok(made) => {
                hand_over(&self.volume, &directory, name, Some(mode), request)?;
                Some(made)
            }
            // Another thread created it first, which the caller allows.
            Err(error)
                if error.kind() == io::ErrorKind::AlreadyExists
                    && !OFlag::from_bits_truncate(flags).contains(OFlag::O_EXCL) =>
            {
                None
            }
            Err(error) => return Err(error),
        };
        let (number, inode) = self.table.look_up(&directory, name)?;
        if let Some(made) = made {
            inode.opened_as(made);
        }
        Ok(self.attributes(number, &inode)?.created(self.opened(&inode)))
    }

    fn set_attributes(&self, number: u64, changes: &SetAttributes) -> io::Result<Vec<u8>> {
        self.volume.admit()?;
        let inode = self.table.get(number)?;
        if let Some(mode) = changes.mode {
            let permissions = std::fs::Permissions::from_mode(mode & 0o7777);
            inode.by_path(|path| std::fs::set_permissions(path, permissions))?;
        }
        if (changes.user, changes.group) != (None, None) {
            inode.by_path(|path| std::os::unix::fs::chown(path, changes.user, changes.group))?;
        }
        if let Some(size) = changes.size {
            self.volume.set_size(&inode, size)?;
        }
        let times = (changes.accessed, changes.modified);
        if times != (TimeSpec::UTIME_OMIT, TimeSpec::UTIME_OMIT) {
            let follow = UtimensatFlags::FollowSymlink;
            let cwd = nix::fcntl::AT_FDCWD;
            inode.by_path(|path| Ok(utimensat(cwd, path, &times.0, &times.1, follow)?))?;
        }
        self.volume.record_access(|| inode.metadata());
        self.volume.note(&inode, Event::Touched);
        Ok(self.attributes(number, &inode)?.alone())
    }

    /// The listing of this handle, so that no name is read twice; a new one after a rewind.
    fn listing(&self, handle: u64, inode: &Inode, rewind: bool) -> io::Result<Arc<Vec<DirectoryEntry>>> {
        let mut listings = self.listings.lock();
        if let Some(listing) = listings.get(&handle)
            && !rewind
        {
            return Ok(Arc::clone(listing));
        }
        let listing = Arc::new(list(inode)?);
        listings.insert(handle, Arc::clone(&listing));
        Ok(listing)
    }

    /// Syncs, on a thread of its own if that may take long.
    fn sync(
        &self,
        inode: u64,
        syncs_directory: bool,
        may_wait: bool,
        reply: Reply,
        sync: impl FnOnce(&Volume, &Inode, Option<Failure>) -> io::Result<()> + Send + 'static,
    ) {
        let (inode, volume) = (self.table.get(inode), Arc::clone(&self.volume));
        aside(may_wait || self.volume.is_slow(), move || {
            let sync = |inode: Arc<Inode>| {
                let call = DiskCall {
                    syncs_directory,
                    ..DiskCall::new(FileCall::Fsync, inode.path())
                };
                at_failpoints(&volume, &call, |failure| sync(&volume, &inode, failure))
            };
            reply.send(inode.and_then(sync).map(|()| Vec::new()));
        });
    }

    fn sync_file(&self, request: &FuseRequest<'_>, handle: u64, data_only: bool, reply: Reply) {
        let (thread, inode) = (request.thread, self.table.get(request.inode));
        let may_be_part = inode.is_ok_and(|inode| self.volume.may_sync_a_part(&inode));
        // Looking at the caller waits for locks of its process, whose holders may wait for this disk.
        self.sync(
            request.inode,
            false,
            may_be_part,
            reply,
            move |volume, inode, failure| {
                let bytes = match may_be_part {
                    true => synced_range::of_thread(thread, inode.key.1),
                    false => ALL,
                };
                match failure {
                    Some(failure) => volume.fail_sync(inode, handle, &bytes, failure.error.into()),
                    None => volume.sync_part(inode, handle, bytes, data_only),
                }
            },
        );
    }

    fn write(&self, inode: u64, offset: u64, data: &[u8], by: Descriptor, of_pages: bool, reply: Reply) {
        if !of_pages && is_misaligned(by.flags, offset, data.len() as u64) {
            return reply.send(Err(Errno::EINVAL.into()));
        }
        let (inode, volume) = (self.table.get(inode), Arc::clone(&self.volume));
        if of_pages && let Some(recording) = &mut *volume.recording.lock() {
            recording.has_mapped_writes = true;
        }
        let durable = by.flags.contains(OFlag::O_DSYNC);
        let write = move |data: &[u8]| {
            let written = inode
                .as_ref()
                .map_err(|_| Errno::ESTALE.into())
                .and_then(|inode| {
                    inode.is_synced_in_parts.fetch_or(durable || of_pages, Relaxed);
                    let write = |failure| {
                        let data = &data[..written_bytes(data.len(), by, failure)?];
                        volume.write(inode, offset, data, by).map(|()| data.len())
                    };
                    // Mapped pages are written by the kernel, whatever becomes of the process.
                    match of_pages {
                        true => write(None),
                        false => at_failpoints(
                            &volume,
                            &DiskCall {
                                bytes: data.len(),
                                ..DiskCall::new(FileCall::Write, inode.path())
                            },
                            write,
                        ),
                    }
                });
            // The kernel writes a dying process's mapped pages back. They are lost with the power, but an error would outlive
            // the process and be returned by the next fsync.
            let is_lost = of_pages && volume.gate.power() != Power::On;
            if let (true, Err(_), Ok(inode)) = (is_lost, &written, inode) {
                volume.late_pages.lock().entry(inode.key).or_insert((inode, 0)).1 += data.len() as u64;
            }
            let written = if is_lost { Ok(data.len()) } else { written };
            reply.send(written.map(fuse::written));
        };
        if durable && self.volume.is_slow() {
            let data = data.to_vec();
            aside(true, move || write(&data));
        } else {
            write(data);
        }
    }
}

impl FileSystem for Passthrough {
    fn forget(&self, inode: u64, lookups: u64) {
        self.table.forget(inode, lookups);
    }

    fn answer(&self, request: &FuseRequest<'_>, reply: Reply) {
        match request.operation {
            Operation::Write {
                handle,
                offset,
                flags,
                of_pages,
                data,
            } => {
                let flags = OFlag::from_bits_truncate(flags);
                self.write(
                    request.inode,
                    offset,
                    data,
                    Descriptor { handle, flags },
                    of_pages,
                    reply,
                );
            }
            Operation::Fsync { handle, data_only } => self.sync_file(request, handle, data_only, reply),
            Operation::FsyncDir => self.sync(request.inode, true, false, reply, |volume, inode, failure| {
                unless(failure, || volume.sync_directory(inode))
            }),
            _ => reply.send(match self.change_of(request) {
                Some(call) => at_failpoints(&self.volume, &call, |failure| {
                    unless(failure, || self.respond(request))
                }),
                None => self.respond(request),
            }),
        }
    }
}

/// Performs a call, and holds it where a failpoint says so.
fn at_failpoints<T>(
    volume: &Volume,
    call: &DiskCall,
    perform: impl FnOnce(Option<Failure>) -> io::Result<T>,
) -> io::Result<T> {
    let began = volume.record(|| Entry::Call(call.clone()));
    let result = volume.io_faults.failpoints.around(&volume.gate, call, perform);
    if let Some(began) = began {
        volume.record(|| Entry::Return(began));
    }
    result
}

/// Whether ext4 refuses this read or write, since it goes past the page cache and is not of whole sectors.
fn is_misaligned(flags: OFlag, offset: u64, length: u64) -> bool {
    flags.contains(OFlag::O_DIRECT) && !(offset.is_multiple_of(SECTOR) && length.is_multiple_of(SECTOR))
}

fn unless<T>(failure: Option<Failure>, perform: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    failure.map_or_else(perform, |failure| Err(failure.error.into()))
}

/// How many of so many bytes a write stores. One that is too small to be cut short fails instead.
fn written_bytes(bytes: usize, by: Descriptor, failure: Option<Failure>) -> io::Result<usize> {
    let Some(failure) = failure else { return Ok(bytes) };
    // The rest of a direct write must be aligned too.
    let unit = if by.flags.contains(OFlag::O_DIRECT) {
        PAGE as usize
    } else {
        1
    };
    let part = failure
        .share
        .map(|share| ((bytes as f64 * share) as usize / unit).max(1) * unit);
    part.filter(|&part| part < bytes).ok_or(failure.error.into())
}

fn list(inode: &Inode) -> io::Result<Vec<DirectoryEntry>> {
    let mut listing: Vec<_> = [".", ".."]
        .map(|name| DirectoryEntry {
            name: name.into(),
            inode: inode.key.1,
            kind: SFlag::S_IFDIR.bits(),
        })
        .into();
    for entry in inode.entries()? {
        let entry = entry?;
        listing.push(DirectoryEntry {
            name: entry.file_name(),
            inode: entry.ino(),
            kind: kind(entry.file_type()?),
        });
    }
    Ok(listing)
}

/// The upper bits of its mode; none for what is rare, about which programs then ask.
fn kind(kind: std::fs::FileType) -> u32 {
    let kinds = [
        (kind.is_file(), SFlag::S_IFREG),
        (kind.is_dir(), SFlag::S_IFDIR),
        (kind.is_symlink(), SFlag::S_IFLNK),
    ];
    let found = kinds.iter().find(|(is, _)| *is);
    found.map_or(0, |(_, kind)| kind.bits())
}

/// What was made belongs to who made it, and has the mode that the kernel gave it: ours was a thread with an owner and a
/// umask of its own. `mode` is `None` for a symbolic link, which has none.
fn hand_over(
    volume: &Volume,
    parent: &Inode,
    name: &OsStr,
    mode: Option<u32>,
    request: &FuseRequest<'_>,
) -> io::Result<()> {
    let directory = parent.handle()?;
    let inherits = directory.metadata()?.mode() & Mode::S_ISGID.bits() != 0;
    let owner = Uid::from_raw(request.user);
    let group = (!inherits).then(|| Gid::from_raw(request.group));
    if owner != geteuid() || group.is_some_and(|group| group != getegid()) {
        fchownat(&directory, name, Some(owner), group, AtFlags::AT_SYMLINK_NOFOLLOW)?;
    }
    if let Some(mode) = mode {
        let passed_on = if inherits && mode & SFlag::S_IFMT.bits() == SFlag::S_IFDIR.bits() {
            Mode::S_ISGID
        } else {
            Mode::empty()
        };
        let mode = Mode::from_bits_truncate(mode) | passed_on;
        fchmodat(&directory, name, mode, FchmodatFlags::FollowSymlink)?;
    }
    volume.record_access(|| parent.by_path(|path| path.join(name).symlink_metadata()));
    Ok(())
}

/// Does it here, or on a thread of its own if it may take long: others must not wait for it.
fn aside(may_take_long: bool, work: impl FnOnce() + Send + 'static) {
    if may_take_long {
        // If the thread can't be started, the reply is dropped, which answers EIO.
        let _ = std::thread::Builder::new().name("slow fsync".into()).spawn(work);
    } else {
        work();
    }
}
