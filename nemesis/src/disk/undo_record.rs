//! Undo records: how one change of data or of names is reversed.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use nix::errno::Errno;
use nix::unistd::{UnlinkatFlags, Whence, lseek};
use partita_history::disk_loss::LostChange;
use rustix::fs::RenameFlags;

use super::dir_entry::DirEntry;
use super::inode::Inode;
use super::undo_log::FileKey;
use super::unlinked_files::Unlinked;

/// The unit in which disks write: a write that the power cut short keeps whole sectors.
pub(super) const SECTOR: u64 = 512;

/// The data and size of a file before a change.
#[derive(Debug)]
pub(super) struct OldData {
    pub(super) file: Arc<Inode>,
    /// The start of the changed range.
    pub(super) start: u64,
    /// Its end. Beyond it, only the size changed.
    pub(super) end: u64,
    pub(super) old_size: u64,
    /// The old bytes, without ranges of zeros.
    pub(super) old: Vec<(u64, Vec<u8>)>,
    /// Whether bytes were written, which a disk may have kept in part.
    pub(super) is_write: bool,
}

impl OldData {
    /// To be called before the change of `start..end`.
    pub(super) fn read(file: &Arc<Inode>, start: u64, end: u64, is_write: bool) -> io::Result<OldData> {
        let data = file.data()?;
        let old_size = file.metadata()?.len();
        Ok(OldData {
            file: Arc::clone(file),
            start,
            end,
            old_size,
            old: pieces(&data, start, end.min(old_size))?,
            is_write,
        })
    }

    /// The size of the undo record in memory, in bytes.
    pub(super) fn bytes(&self) -> usize {
        128 + self.old.iter().map(|(_, bytes)| bytes.len()).sum::<usize>()
    }

    /// How many bytes were written.
    pub(super) fn written(&self) -> u64 {
        if self.is_write { self.end - self.start } else { 0 }
    }

    pub(super) fn undo(&self) -> io::Result<()> {
        self.undo_from(self.start)
    }

    /// Undoes all but the first `start..from` of a write.
    pub(super) fn undo_from(&self, from: u64) -> io::Result<()> {
        let data = self.file.data()?;
        let size = if from > self.start {
            self.old_size.max(from)
        } else {
            self.old_size
        };
        // What lies beyond the present end is zeros once the file has grown.
        let present = data.metadata()?.len();
        let end = self.end.min(self.old_size);
        let mut at = from;
        while at < end.min(present) {
            let part = (end.min(present) - at).min(PART);
            let mut bytes = vec![0; part as usize];
            for (start, old) in &self.old {
                copy_overlap(&mut bytes, at, old, *start);
            }
            data.write_all_at(&bytes, at)?;
            at += part;
        }
        for (start, old) in &self.old {
            let skipped = at.saturating_sub(*start).min(old.len() as u64);
            data.write_all_at(&old[skipped as usize..], start + skipped)?;
        }
        data.set_len(size)
    }

    /// Undoes this small part of a write, and leaves the size.
    pub(super) fn undo_part(&self, part: Range<u64>) -> io::Result<()> {
        let mut bytes = vec![0; (part.end - part.start) as usize];
        for (start, old) in &self.old {
            copy_overlap(&mut bytes, part.start, old, *start);
        }
        self.file.data()?.write_all_at(&bytes, part.start)
    }

    /// Where a write may be torn: at a sector, after its first byte and before its last.
    pub(super) fn tears(&self) -> Vec<u64> {
        let first = (self.start / SECTOR + 1) * SECTOR;
        (first..self.end).step_by(SECTOR as usize).collect()
    }
}

/// How much is written at a time.
const PART: u64 = 1 << 20;
/// Up to this size, reading is faster than seeking holes: to find one, the kernel scans every page before it, and a
/// preallocated log has thousands.
const LITTLE: u64 = 1 << 16;

fn copy_overlap(into: &mut [u8], into_at: u64, from: &[u8], from_at: u64) {
    let start = into_at.max(from_at);
    let end = (into_at + into.len() as u64).min(from_at + from.len() as u64);
    if start < end {
        let length = (end - start) as usize;
        let (to, of) = ((start - into_at) as usize, (start - from_at) as usize);
        into[to..to + length].copy_from_slice(&from[of..of + length]);
    }
}

/// What is in `start..end` and neither a hole nor zeros.
pub(super) fn pieces(file: &File, start: u64, end: u64) -> io::Result<Vec<(u64, Vec<u8>)>> {
    if end.saturating_sub(start) <= LITTLE {
        return Ok(piece(file, start, end)?.into_iter().collect());
    }
    let mut found = Vec::new();
    let mut at = start;
    while at < end {
        let data = match lseek(file, at.cast_signed(), Whence::SeekData) {
            Ok(data) => data.cast_unsigned(),
            Err(Errno::ENXIO) => break,
            // Not every file system can tell.
            Err(Errno::EINVAL) => at,
            Err(error) => return Err(error.into()),
        };
        if data >= end {
            break;
        }
        let hole = lseek(file, data.cast_signed(), Whence::SeekHole).map_or(end, i64::cast_unsigned);
        let stop = hole.min(end).min(data + PART);
        found.extend(piece(file, data, stop)?);
        at = stop;
    }
    Ok(found)
}

/// What is in `start..end`, unless all of it is zeros.
fn piece(file: &File, start: u64, end: u64) -> io::Result<Option<(u64, Vec<u8>)>> {
    let mut bytes = vec![0; end.saturating_sub(start) as usize];
    let length = read_up_to(file, &mut bytes, start)?;
    bytes.truncate(length);
    Ok(bytes.iter().any(|&byte| byte != 0).then_some((start, bytes)))
}

/// Reads until the end of the buffer or of the file.
pub(super) fn read_up_to(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    let mut length = 0;
    while length < buffer.len() {
        match file.read_at(&mut buffer[length..], offset + length as u64) {
            Ok(0) => break,
            Ok(more) => length += more,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(length)
}

/// The state of names before a change.
#[derive(Debug)]
pub(super) enum OldName {
    /// The name did not exist.
    Free(DirEntry),
    /// The directory did not exist.
    FreeOfDirectory(DirEntry),
    /// The name belonged to this file.
    Removed(DirEntry, Unlinked),
    /// A rename from the first name to the second. A file that it replaced is kept.
    Renamed(DirEntry, DirEntry, Option<Unlinked>),
    /// The two names were exchanged.
    Exchanged(DirEntry, DirEntry),
}

impl OldName {
    /// The directories that were changed, which may be the same, and whether the change can't be durable before earlier ones
    /// elsewhere. Otherwise a file that was moved could be left with both names, or in a directory that is gone.
    pub(super) fn directories(&self) -> ([FileKey; 2], bool) {
        let (one, other, gone) = match self {
            OldName::Free(place) | OldName::FreeOfDirectory(place) => (place, place, None),
            OldName::Removed(place, kept) => (place, place, Some(kept)),
            OldName::Renamed(from, to, kept) => (from, to, kept.as_ref()),
            OldName::Exchanged(one, other) => (one, other, None),
        };
        let keys = [one.directory.key, other.directory.key];
        (
            keys,
            keys[0] != keys[1] || gone.is_some_and(|gone| gone.is_directory),
        )
    }

    /// The change, with the paths that its directories have now.
    pub(super) fn named(&self) -> Option<LostChange> {
        let path = |place: &DirEntry| -> Option<String> {
            Some(place.directory.path()?.join(&place.name).to_string_lossy().into())
        };
        Some(match self {
            OldName::Free(place) | OldName::FreeOfDirectory(place) => {
                LostChange::Creation { path: path(place)? }
            }
            OldName::Removed(place, _) => LostChange::Removal { path: path(place)? },
            OldName::Renamed(from, to, _) => LostChange::Rename {
                path: path(from)?,
                to: path(to)?,
            },
            OldName::Exchanged(one, other) => LostChange::Exchange {
                path: path(one)?,
                to: path(other)?,
            },
        })
    }

    pub(super) fn undo(self) -> io::Result<()> {
        match self {
            OldName::Free(place) => place.remove(UnlinkatFlags::NoRemoveDir),
            OldName::FreeOfDirectory(place) => place.remove_all(),
            OldName::Removed(place, kept) => kept.give_back(&place),
            OldName::Renamed(from, to, kept) => {
                to.rename(&from)?;
                kept.map_or(Ok(()), |kept| kept.give_back(&to))
            }
            OldName::Exchanged(one, other) => one.rename_with(&other, RenameFlags::EXCHANGE, None),
        }
    }

    /// The change is durable, so the files that were kept to undo it are removed.
    pub(super) fn forget(self) {
        if let OldName::Removed(_, kept) | OldName::Renamed(_, _, Some(kept)) = self {
            kept.forget();
        }
    }
}
