//! Encodes FUSE replies. The layouts are those of `linux/fuse.h`, in native byte order.

use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::io::{self, IoSlice, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use nix::libc::EIO;
use nix::sys::statvfs::Statvfs;

use super::request::Kernel;
use super::{MAX_WRITE, PAGE, VERSION};

/// How the answer to one request is given. If it is dropped, the answer is EIO, so that nobody waits forever.
#[derive(Debug)]
pub(crate) struct Reply {
    device: Arc<File>,
    /// The request's number, until it is answered.
    unique: Option<u64>,
}

impl Reply {
    pub(super) fn new(device: Arc<File>, unique: u64) -> Reply {
        Reply {
            device,
            unique: Some(unique),
        }
    }

    /// Answers with what the functions of this module make, with bytes that were read, or with an error.
    pub(crate) fn send(mut self, answer: io::Result<Vec<u8>>) {
        if let Some(unique) = self.unique.take() {
            let sent = match answer {
                Ok(body) => send(&self.device, 0, unique, &body),
                Err(error) => send(&self.device, -error.raw_os_error().unwrap_or(EIO), unique, &[]),
            };
            // The kernel no longer knows a request that was interrupted, nor any after it has unmounted.
            if let Err(error) = sent {
                tracing::debug!("the kernel refused a disk's reply: {error}");
            }
        }
    }
}

impl Drop for Reply {
    fn drop(&mut self) {
        if let Some(unique) = self.unique.take() {
            let _ = send(&self.device, -EIO, unique, &[]);
        }
    }
}

/// The kernel takes a message whole, from one call.
fn send(mut device: &File, error: i32, unique: u64, body: &[u8]) -> io::Result<()> {
    let header = header(error, unique, body.len());
    device
        .write_vectored(&[IoSlice::new(&header), IoSlice::new(body)])
        .map(drop)
}

fn header(error: i32, unique: u64, length: usize) -> Vec<u8> {
    let length = u32::try_from(16 + length).unwrap_or(u32::MAX);
    Words::default()
        .u32s(&[length, error.cast_unsigned()])
        .u64s(&[unique])
        .0
}

/// The answer to INIT: the kernel's features that we use, and the limits.
pub(super) fn init(unique: u64, kernel: &Kernel) -> Vec<u8> {
    const ASYNC_READ: u32 = 1 << 0;
    const BIG_WRITES: u32 = 1 << 5;
    const MAX_PAGES: u32 = 1 << 22;
    /// The most background requests, and how many count as congestion.
    const BACKGROUND: [u16; 2] = [16, 12];
    /// The resolution of timestamps, in nanoseconds.
    const GRANULARITY: u32 = 1;
    let flags = kernel.flags & (ASYNC_READ | BIG_WRITES | MAX_PAGES);
    let mut body = Words::default()
        .u32s(&[VERSION.0, VERSION.1, kernel.max_readahead, flags])
        .u16s(&BACKGROUND)
        .u32s(&[MAX_WRITE as u32, GRANULARITY])
        .u16s(&[(MAX_WRITE / PAGE) as u16]);
    // The rest is for what we don't use.
    body.0.resize(64, 0);
    let mut message = header(0, unique, body.0.len());
    message.extend(body.0);
    message
}

/// Makes the kernel drop all pages and attributes of an inode. This is a notification, so it has no request ID.
pub(super) fn invalidate(device: &File, inode: u64) -> io::Result<()> {
    const INVALIDATE_INODE: i32 = 2;
    let from_the_start_to_the_end = [0, 0];
    let body = Words::default().u64s(&[inode]).u64s(&from_the_start_to_the_end);
    send(device, INVALIDATE_INODE, 0, &body.0)
}

/// What is known of an inode. The kernel keeps no name, and nothing of a file: after a power cut all may be different.
#[derive(Debug)]
pub(crate) struct Attributes {
    pub(crate) inode: u64,
    pub(crate) links: u64,
    pub(crate) metadata: Metadata,
}

impl Attributes {
    /// For how many seconds the kernel may keep them. It would ask for those of each directory on a path, to check the permissions.
    /// A power cut leaves these as they are, and each look-up brings the others up to date.
    fn lifetime(&self) -> u64 {
        if self.metadata.is_dir() { 1 << 20 } else { 0 }
    }

    /// The answer to GETATTR and SETATTR.
    pub(crate) fn alone(&self) -> Vec<u8> {
        self.append(Words::default().u64s(&[self.lifetime(), 0])).0
    }

    /// The answer to LOOKUP, and to requests that make a name.
    pub(crate) fn entry(&self) -> Vec<u8> {
        self.append(Words::default().u64s(&[self.inode, 0, 0, self.lifetime(), 0]))
            .0
    }

    /// The answer to CREATE, with that to OPEN.
    pub(crate) fn created(&self, opened: Vec<u8>) -> Vec<u8> {
        let mut answer = self.entry();
        answer.extend(opened);
        answer
    }

    fn append(&self, words: Words) -> Words {
        let it = &self.metadata;
        let narrow = |wide: u64| u32::try_from(wide).unwrap_or(u32::MAX);
        let nanoseconds = |time: i64| u32::try_from(time).unwrap_or(0);
        words
            // Programs see the backing file's inode number, as in listings, because it survives a power cut.
            .u64s(&[it.ino(), it.size(), it.blocks()])
            .u64s(&[it.atime(), it.mtime(), it.ctime()].map(i64::cast_unsigned))
            .u32s(&[it.atime_nsec(), it.mtime_nsec(), it.ctime_nsec()].map(nanoseconds))
            .u32s(&[it.mode(), narrow(self.links), it.uid(), it.gid()])
            .u32s(&[narrow(it.rdev()), narrow(it.blksize()), 0])
    }
}

/// The answer to OPEN and OPENDIR. Unless it `flushes`, closing a descriptor does not write the file's mapped pages (Linux 5.16).
pub(crate) fn handle(handle: u64, flushes: bool) -> Vec<u8> {
    const NO_FLUSH: u32 = 1 << 5;
    Words::default()
        .u64s(&[handle])
        .u32s(&[if flushes { 0 } else { NO_FLUSH }, 0])
        .0
}

/// The answer to WRITE.
pub(crate) fn written(length: usize) -> Vec<u8> {
    let length = u32::try_from(length).unwrap_or(u32::MAX);
    Words::default().u32s(&[length, 0]).0
}

/// The answer to LSEEK.
pub(crate) fn position(offset: i64) -> Vec<u8> {
    Words::default().u64s(&[offset.cast_unsigned()]).0
}

/// The answer to STATFS.
pub(crate) fn file_system(disk: &Statvfs) -> Vec<u8> {
    let narrow = |wide: u64| u32::try_from(wide).unwrap_or(u32::MAX);
    let sizes = [disk.block_size(), disk.name_max(), disk.fragment_size()].map(narrow);
    Words::default()
        .u64s(&[disk.blocks(), disk.blocks_free(), disk.blocks_available()])
        .u64s(&[disk.files(), disk.files_free()])
        .u32s(&sizes)
        .u32s(&[0; 7])
        .0
}

/// One line of a listing.
#[derive(Debug)]
pub(crate) struct DirectoryEntry {
    pub(crate) name: OsString,
    pub(crate) inode: u64,
    /// The type of the file, as in the upper bits of a mode.
    pub(crate) kind: u32,
}

/// The answer to READDIR: as many entries, from this one on, as fit into `size` bytes.
pub(crate) fn directory(entries: &[DirectoryEntry], from: u64, size: u32) -> Vec<u8> {
    let size = usize::try_from(size).unwrap_or(usize::MAX);
    let from = usize::try_from(from).unwrap_or(usize::MAX);
    let mut answer = Words::default();
    for (at, entry) in entries.iter().enumerate().skip(from) {
        let name = entry.name.as_bytes();
        if answer.0.len() + (24 + name.len()).next_multiple_of(8) > size {
            break;
        }
        let length = u32::try_from(name.len()).unwrap_or(u32::MAX);
        answer = answer
            .u64s(&[entry.inode, at as u64 + 1])
            .u32s(&[length, entry.kind >> 12]);
        answer.0.extend(name);
        answer.0.resize(answer.0.len().next_multiple_of(8), 0);
    }
    answer.0
}

/// Numbers, one after the other.
#[derive(Default)]
struct Words(Vec<u8>);

impl Words {
    fn u16s(mut self, values: &[u16]) -> Words {
        self.0.extend(values.iter().flat_map(|value| value.to_ne_bytes()));
        self
    }

    fn u32s(mut self, values: &[u32]) -> Words {
        self.0.extend(values.iter().flat_map(|value| value.to_ne_bytes()));
        self
    }

    fn u64s(mut self, values: &[u64]) -> Words {
        self.0.extend(values.iter().flat_map(|value| value.to_ne_bytes()));
        self
    }
}
