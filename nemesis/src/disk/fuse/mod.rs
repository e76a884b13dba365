//! The FUSE protocol: requests are read from a device, and replies written to it (`fuse(4)`, `linux/fuse.h`). This implements
//! only what our disk needs.
//!
//! The crate `fuser` (0.21) does not fit, because our disk gives each file two numbers. Its node ID changes at a power cut, so that
//! the kernel drops its pages and old handles go stale. Its inode number stays, as on a real disk. `fuser`'s replies to LOOKUP and
//! CREATE use `FileAttr::ino` for both. Correcting that in GETATTR is not enough: `stat` and `statx` with `AT_STATX_DONT_SYNC` then
//! report different inode numbers for one file.

mod reply;
mod request;

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::sync::Arc;

use nix::errno::Errno;

pub(crate) use reply::{
    Attributes, DirectoryEntry, Reply, directory, file_system, handle, position, written,
};
pub(crate) use request::{FALLOCATE, FuseRequest, MKNOD, Operation, SetAttributes, UNSUPPORTED_CALLS};

/// The version that we speak: that of Linux 5.4. Older kernels take it, if they know the long answer to INIT.
const VERSION: (u32, u32) = (7, 31);
const OLDEST_MINOR: u32 = 23;

/// The most bytes in one write: the kernel's default limit.
const MAX_WRITE: usize = 1 << 20;
const PAGE: usize = 4096;

/// A file system.
pub(crate) trait FileSystem: Send + Sync + 'static {
    /// The kernel drops this many lookups of an inode.
    fn forget(&self, inode: u64, lookups: u64);
    /// Answers now, or later from another thread.
    fn answer(&self, request: &FuseRequest<'_>, reply: Reply);
}

/// A file system that is being served.
#[derive(Clone, Debug)]
pub(crate) struct Session(Arc<File>);

impl Session {
    /// Answers INIT on a mounted device, and serves in this many threads until it is unmounted.
    pub(crate) fn begin(device: File, threads: usize, served: impl FileSystem) -> io::Result<Session> {
        greet(&device)?;
        let (device, served) = (Arc::new(device), Arc::new(served));
        for _ in 0..threads {
            let (device, served) = (Arc::clone(&device), Arc::clone(&served));
            let serve = move || {
                if let Err(error) = serve(&device, &*served) {
                    tracing::warn!("a disk is no longer served: {error}");
                }
            };
            std::thread::Builder::new().name("disk".into()).spawn(serve)?;
        }
        Ok(Session(device))
    }

    /// Drops the kernel's cached pages and attributes of a file. It may wait for a reader.
    pub(crate) fn forget_pages(&self, inode: u64) -> io::Result<()> {
        reply::invalidate(&self.0, inode)
    }
}

/// The next request, or `None` once it is unmounted.
fn receive<'a>(mut device: &File, buffer: &'a mut [u8]) -> io::Result<Option<&'a [u8]>> {
    loop {
        match device.read(buffer) {
            Ok(length) => return Ok(Some(&buffer[..length])),
            Err(error) => match error.raw_os_error().map(Errno::from_raw) {
                Some(Errno::ENODEV) => return Ok(None),
                // The caller was interrupted before we read the request.
                Some(Errno::ENOENT | Errno::EINTR | Errno::EAGAIN) => {}
                _ => return Err(error),
            },
        }
    }
}

fn buffer() -> Vec<u8> {
    vec![0; MAX_WRITE + PAGE]
}

/// The kernel's first request says what it speaks.
fn greet(mut device: &File) -> io::Result<()> {
    let mut buffer = buffer();
    let message = receive(device, &mut buffer)?.ok_or(Errno::ENODEV)?;
    let request = FuseRequest::parse(message).ok_or(Errno::EPROTO)?;
    let Operation::Init(kernel) = request.operation else {
        return Err(Errno::EPROTO.into());
    };
    if kernel.major != VERSION.0 || kernel.minor < OLDEST_MINOR {
        return Err(io::Error::other(format!(
            "the kernel speaks version {}.{} of FUSE, and this needs {}.{OLDEST_MINOR} or later",
            kernel.major, kernel.minor, VERSION.0
        )));
    }
    device.write_all(&reply::init(request.unique, &kernel))
}

fn serve(device: &Arc<File>, served: &impl FileSystem) -> io::Result<()> {
    let mut buffer = buffer();
    while let Some(message) = receive(device, &mut buffer)? {
        let request = FuseRequest::parse(message).ok_or(Errno::EPROTO)?;
        if let Operation::Forget(forgotten) = &request.operation {
            // The kernel waits for no answer.
            for &(inode, lookups) in forgotten {
                served.forget(inode, lookups);
            }
        } else {
            served.answer(&request, Reply::new(Arc::clone(device), request.unique));
        }
    }
    Ok(())
}
