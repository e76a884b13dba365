//! Disks that can be made to fail. A FUSE file system supports all disk faults. Where none can be mounted, seccomp intercepts
//! fsync, which can then be delayed or failed.
//!
//! The file system is mounted over a node's data directory, in our own mount namespace. It passes every call on to the
//! directory beneath, and keeps an undo record for each change until that is durable: until fsync, or until the kernel would
//! have written it back. A power cut applies the undo records, which leaves what a disk would have kept.
//!
//! Durability follows ext4 with default mount options. A *strict* disk promises only what POSIX does. Both sets of rules are in the
//! module `rules`. Under either, the oldest changes are durable when the undo records need more than [`Options::memory`], as a
//! kernel writes back under memory pressure.
//!
//! A disk can also keep a `recording`, from which those rules give what a crash at any earlier moment would have left.
//!
//! While an fsync is under way the kernel lets nobody write to the same file (`fuse_fsync` holds the lock of the inode).
//! Modes, owners and times are not rolled back. Extended attributes, `O_TMPFILE` and ioctls are refused, as on file systems
//! without them. The run notes each refusal that it sees. It does not see reads of attributes, `FIEMAP`, `FICLONE`,
//! `RWF_NOWAIT` and most modes of `fallocate`, which the kernel refuses by itself.
//!
//! No fault makes a read short, because the page cache would take a short read for the end of the file.

mod corruption;
mod crash_point;
mod damage_in_turn;
mod dir_entry;
mod failed_pages;
mod failpoints;
mod fd_cache;
mod file_kind;
mod file_operations;
mod file_pattern;
mod fuse;
mod fuse_disk;
mod fuse_or_seccomp;
mod fuse_request_handler;
mod inode;
mod inode_table;
mod io_error;
mod io_faults;
mod power_switch;
mod recorded_volume;
mod recording;
mod rules;
mod seccomp_disk;
mod sync_all;
mod synced_range;
mod undo_record;
mod undo_unsynced_writes;
mod unlinked_files;
mod virtual_disk;

#[cfg(test)]
mod linux_tests;
#[cfg(test)]
mod strict_tests;
#[cfg(test)]
mod sync_tests;
#[cfg(test)]
mod tests;

use std::time::Duration;

use serde::{Deserialize, Serialize};

pub(crate) use corruption::{Damage, DamageKind, files};
pub use crash_point::CrashPoint;
pub(crate) use crash_point::{FileCall, Previous, Words};
pub(crate) use damage_in_turn::DamageTurns;
pub(crate) use failpoints::{
    Awaited, CRASH_POINTS_MAX, Candidate, Candidates, ChosenCall, Failure, Files, Progress, Reached, Seen,
};
pub(crate) use file_kind::file_kind;
pub(crate) use file_pattern::FilePattern;
pub(crate) use fuse::UNSUPPORTED_CALLS;
pub(crate) use fuse_disk::FuseDisk;
pub use fuse_or_seccomp::DiskSupport;
pub(crate) use fuse_or_seccomp::{Disk, detect, impossible, mechanism, why_not_strict};
pub(crate) use io_error::IoError;
pub(crate) use io_faults::{Calls, Hits, IoFault};
pub use recording::{RecordedCall, Recording, Replay, Tree};
pub use rules::Extent;
pub(crate) use rules::SECTOR;
pub(crate) use seccomp_disk::SyncInterceptor;
pub(crate) use undo_unsynced_writes::Loss;

/// Where a node keeps its data, in its folder.
pub(crate) const DATA: &str = "data";

/// When changes become durable without an fsync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    /// Names and sizes are durable after this time.
    pub commit_age: Duration,
    /// Data is durable after this time.
    pub write_back_age: Duration,
    /// How many bytes the undo records may take. Beyond that, the oldest changes become durable.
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
