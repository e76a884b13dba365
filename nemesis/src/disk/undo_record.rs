//! Undo records: how one change of data or of names is reversed.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use nix::errno::Errno;
use nix::unistd::{UnlinkatFlags, Whence, lseek};
use partita_history::disk_loss::LostChange;
use rustix::fs::RenameFlags;

use super::dir_entry::DirEntry;
use super::inode::Inode;
use super::rules::{Edit, FileKey, PAGE, Record};
use super::unlinked_files::Unlinked;

/// A change of a file, with what it has replaced.
pub(super) type OldData = Record<OldBytes>;

#[derive(Debug)]
pub(super) struct OldBytes {
    pub(super) file: Arc<Inode>,
    /// In order, and without ranges of zeros.
    pub(super) pieces: Vec<(u64, Vec<u8>)>,
    /// Later changes of a file have higher ones.
    pub(super) serial: u64,
}

impl OldBytes {
    /// Whether this page holds anything but zeros, or did before the change. A write must not have been made yet.
    pub(super) fn had_data(&self, page: u64) -> bool {
        let mut bytes = [0; PAGE as usize];
        let read = self
            .file
            .data()
            .and_then(|data| read_up_to(&data, &mut bytes, page * PAGE));
        self.copy_into(&mut bytes, page * PAGE);
        read.is_ok() && bytes != [0; PAGE as usize]
    }

    fn copy_into(&self, bytes: &mut [u8], at: u64) {
        for (start, old) in &self.pieces {
            copy_overlap(bytes, at, old, *start);
        }
    }
}

impl OldData {
    /// To be called before the change.
    pub(super) fn read(file: &Arc<Inode>, edit: Edit) -> io::Result<OldData> {
        static SERIAL: AtomicU64 = AtomicU64::new(0);
        let undo = OldBytes {
            file: Arc::clone(file),
            pieces: pieces(
                &*file.data()?,
                edit.bytes.start,
                edit.bytes.end.min(edit.old_size),
            )?,
            serial: SERIAL.fetch_add(1, Relaxed),
        };
        Ok(OldData { edit, undo })
    }

    /// The size of the undo record in memory, in bytes.
    pub(super) fn bytes(&self) -> usize {
        128 + self
            .undo
            .pieces
            .iter()
            .map(|(_, bytes)| bytes.len())
            .sum::<usize>()
    }

    fn old(&self, part: &Range<u64>) -> Vec<u8> {
        let mut bytes = vec![0; (part.end - part.start) as usize];
        self.undo.copy_into(&mut bytes, part.start);
        bytes
    }

    /// Undoes a write in a copy of one of its pages.
    pub(super) fn undo_in(&self, bytes: &mut [u8], page: u64) {
        for part in self.edit.pending.within(&(page * PAGE..(page + 1) * PAGE)) {
            copy_overlap(bytes, page * PAGE, &self.old(&part), part.start);
        }
    }

    /// Undoes what is pending of it, in a file that has this size already. Later changes must have been undone.
    pub(super) fn undo_below(&self, size: u64) -> io::Result<()> {
        let data = self.undo.file.data()?;
        let restore = |range: Range<u64>| {
            let mut parts = self.edit.pending.within(&(range.start..range.end.min(size)));
            parts.try_for_each(|part| data.write_all_at(&self.old(&part), part.start))
        };
        if self.edit.is_write() {
            return restore(self.edit.bytes.clone());
        }
        // What it has cleared is zeros, and may be huge.
        let mut pieces = self.undo.pieces.iter();
        pieces.try_for_each(|(start, old)| restore(*start..start + old.len() as u64))
    }
}

/// How much is read at a time.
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
    Ok((!is_zero(&bytes)).then_some((start, bytes)))
}

/// Whether all bytes are zero. It compares whole pages, as a loop over the bytes of a preallocated log takes seconds without optimisation.
pub(super) fn is_zero(bytes: &[u8]) -> bool {
    static ZEROS: [u8; PAGE as usize] = [0; PAGE as usize];
    bytes.chunks(ZEROS.len()).all(|page| *page == ZEROS[..page.len()])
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

/// The approximate size of the undo record for a name.
pub(super) const NAME_BYTES: usize = 256;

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
