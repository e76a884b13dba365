//! The write-ahead log, and the snapshot that it continues from.
//!
//! A directory of *segments* and at most one snapshot that counts. A segment is a header and then *frames*; a
//! frame is a length, a checksum, a sequence number, and records:
//!
//! ```text
//! 0000000000000007.wal        header frame* zero*
//! header   "PARTLOG" version(1 byte)  number(u64)  first sequence(u64)  salt(u64)  crc32 of these(u32)
//! frame    length(u32)  crc32 of salt, length, sequence and payload(u32)  sequence(u64)  payload
//! payload  ( length(u32)  record )*
//!
//! 0000000000000007.snapshot   takes the place of all segments before number 7
//!          "PARTSNP" version(1 byte)  number(u64)  length(u64)  crc32 of all but this(u32)  content
//!                                                                           all little-endian
//! ```
//!
//! **Frames.** A frame is what one group commit wrote before one fsync, and the next frame is written only after that.
//! So a crash can damage only the last frame, in whatever order its blocks reached the disk. Nothing in it was
//! acknowledged, and recovery truncates it. This is why the checksum covers a commit and not each record: a torn commit
//! could have a good record after a bad one. A damaged frame that is *followed by a good one*, or is in an earlier
//! segment, was once durable. Truncating there would silently lose acknowledged writes, so the node refuses to start
//! and reports the offset. (Later damage to the last frame looks like a torn write. It is the one case in which an
//! acknowledged write can be lost; detecting it needs a second location on disk: Alagappan et al., *Protocol-Aware
//! Recovery*, FAST 2018.)
//!
//! **Space.** A segment gets its blocks when it is made, and a stretch of zeros is written ahead of the end,
//! beside the appends. Blocks alone are not enough: the first write to one that was never written is a change
//! of the file's metadata, for which fsync waits as it would for a file that grows. On ext4 an append to
//! zeros took about half the time at the median, and a tenth at the 99th percentile.
//!
//! **Names.** Every file is written under a temporary name and then renamed, so a file with its final name is complete.
//! A snapshot is installed in this order: it becomes durable under its temporary name; the segment with its number,
//! which begins with the records that go with it, is renamed; the snapshot is renamed, which makes all older files
//! obsolete; these are removed. A crash leaves either the old log with the records appended, or the snapshot with the
//! records.

mod directory;
mod frame;
mod preallocate;
mod recovery;
mod scan;
mod segment;
mod segment_header;
mod snapshot;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use recovery::{Opened, open};
pub(crate) use writer::{Counters, Wal, WalEvent, Write};

/// How long a segment becomes before the next is begun, in bytes.
pub(crate) const SEGMENT_BYTES: u64 = 64 << 20;
