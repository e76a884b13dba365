//! The disks of nodes, as far as they can be made to fail: by a file system of ours, which does all that is told below,
//! or, where none can be mounted, by answers to those who sync, which can make them wait or refuse them.
//!
//! Over a node's data directory lies a file system of ours (FUSE), in our own mount namespace. It passes everything
//! on to the directory beneath, and keeps for each change the way back until the change is durable: until fsync,
//! or until the kernel would have written it back by itself. When the power is cut, the ways back are gone, and
//! what is left is what a disk would have kept.
//!
//! What is durable when (the model: what it loses a real kernel may lose, too, but for what only sync or syncfs has
//! written, of which the kernel tells us nothing). It is that of ext4 as it is mounted by default (`Documentation/` of
//! Linux, `admin-guide/ext4.rst`: `commit`, `data=ordered`, `auto_da_alloc`; `admin-guide/sysctl/vm.rst`):
//!
//! - Names and sizes are committed to a journal, all together: by fsync of any file or directory, and else after
//!   [`Options::commit_age`].
//! - Data is written by fsync of its file, and else after [`Options::write_back_age`]: so a file may well have its name and
//!   be empty.
//! - Data goes with the next commit where ext4 sees to it that no file is replaced by an empty one: when the file takes
//!   the name of another, and when it is closed after it was cut down to nothing. We have it do so whenever the size of
//!   the file is set, which forgives a little more than ext4 does.
//! - The oldest changes are durable when the ways back need more than [`Options::memory`], as a kernel writes back under
//!   memory pressure.
//!
//! While an fsync is under way the kernel lets nobody write to the same file (`fuse_fsync` holds the lock of the inode).
//! Modes, owners and times are not rolled back. Extended attributes, `O_TMPFILE` and ioctls are refused, as on file systems
//! without them.

mod answered;
mod attic;
mod either;
mod fuse;
mod gate;
mod inode;
mod inverse;
mod mounted;
mod notice;
mod passthrough;
mod pattern;
mod rollback;
mod rot;
mod shelf;
mod table;
mod trouble;
mod undo;
mod volume;

#[cfg(test)]
mod tests;

use std::time::Duration;

pub(crate) use answered::Watch;
pub(crate) use either::{Disk, impossible, means, reach_with};
pub use either::{Reach, obstacle};
pub(crate) use pattern::Pattern;
pub(crate) use rollback::{Extent, Loss};
pub(crate) use rot::{Damage, Kind as DamageKind, damage, files};
pub(crate) use trouble::{Calls, Hits, Trouble};

/// How a disk forgets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Names and sizes older than this are in the journal.
    pub commit_age: Duration,
    /// Data older than this the kernel has written back by itself.
    pub write_back_age: Duration,
    /// How many bytes the ways back may take; beyond that the oldest changes become durable.
    pub memory: usize,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            commit_age: Duration::from_secs(5),
            // `dirty_expire_centisecs` as Linux has it, and one round of the flusher, which comes by every
            // `dirty_writeback_centisecs`. A machine may have other values; a fault is to be the same everywhere.
            write_back_age: Duration::from_secs(30 + 5),
            memory: 64 << 20,
        }
    }
}
