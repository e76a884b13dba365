//! Undo records: how one change of data or of names is reversed.

use std::collections::BTreeSet;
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
use super::undo_log::FileKey;
use super::unlinked_files::Unlinked;

/// The unit in which disks write: a write that the power cut short keeps whole sectors.
pub(super) const SECTOR: u64 = 512;
/// The unit in which the kernel knows what is still to be written.
pub(super) const PAGE: u64 = 4096;
/// All bytes of a file, or all its pages.
pub(super) const ALL: Range<u64> = 0..u64::MAX;

/// The pages that hold these bytes.
pub(super) fn pages_of(bytes: &Range<u64>) -> Range<u64> {
    match bytes.is_empty() {
        true => 0..0,
        false => bytes.start / PAGE..bytes.end.div_ceil(PAGE),
    }
}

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
    /// Whether they went past the page cache (`O_DIRECT`).
    pub(super) is_direct: bool,
    /// Later changes of a file have higher ones.
    pub(super) serial: u64,
    /// The pages of a write that the sync of a part of the file has made durable.
    durable: BTreeSet<u64>,
}

impl OldData {
    /// To be called before the change of `start..end`.
    pub(super) fn read(file: &Arc<Inode>, start: u64, end: u64, is_write: bool) -> io::Result<OldData> {
        static SERIAL: AtomicU64 = AtomicU64::new(0);
        let data = file.data()?;
        let old_size = file.metadata()?.len();
        Ok(OldData {
            file: Arc::clone(file),
            start,
            end,
            old_size,
            old: pieces(&data, start, end.min(old_size))?,
            is_write,
            is_direct: false,
            serial: SERIAL.fetch_add(1, Relaxed),
            durable: BTreeSet::new(),
        })
    }

    /// The size of the undo record in memory, in bytes.
    pub(super) fn bytes(&self) -> usize {
        128 + self.old.iter().map(|(_, bytes)| bytes.len()).sum::<usize>()
    }

    /// How many bytes were written, and are not durable.
    pub(super) fn written(&self) -> u64 {
        let parts = self.durable.iter().map(|&page| self.part_in(page));
        let durable: u64 = parts.map(|part| part.end - part.start).sum();
        if self.is_write {
            self.end - self.start - durable
        } else {
            0
        }
    }

    /// Whether it has cut data off, or made a hole of it.
    pub(super) fn has_cleared(&self) -> bool {
        !self.is_write && self.start < self.end.min(self.old_size)
    }

    /// Those of these pages that it has changed.
    pub(super) fn pages(&self, among: &Range<u64>) -> Range<u64> {
        let own = pages_of(&(self.start..self.end));
        let start = own.start.max(among.start);
        start..own.end.min(among.end).max(start)
    }

    /// Those of these pages in which a write is not durable.
    pub(super) fn pending_pages(&self, among: &Range<u64>) -> impl Iterator<Item = u64> {
        self.pages(among).filter(|page| !self.durable.contains(page))
    }

    pub(super) fn is_durable_at(&self, offset: u64) -> bool {
        self.durable.contains(&(offset / PAGE))
    }

    /// These pages of the file are durable, and so is this much of its size. Returns whether a part of the write is not.
    pub(super) fn settle_pages(&mut self, pages: &Range<u64>, size: u64) -> bool {
        self.durable.extend(self.pages(pages));
        self.old_size = self.old_size.max(size);
        self.pending_pages(&ALL).next().is_some()
    }

    fn part_in(&self, page: u64) -> Range<u64> {
        self.start.max(page * PAGE)..self.end.min((page + 1) * PAGE)
    }

    /// Undoes a write in a copy of one of its pages.
    pub(super) fn undo_in(&self, bytes: &mut [u8], page: u64) {
        let part = self.part_in(page);
        let at = page * PAGE;
        bytes[(part.start - at) as usize..(part.end - at) as usize].fill(0);
        for (start, old) in &self.old {
            copy_overlap(bytes, at, old, *start);
        }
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
        if !self.durable.is_empty() {
            for page in self.pending_pages(&pages_of(&(from..self.end))) {
                let part = self.part_in(page);
                self.undo_part(part.start.max(from)..part.end)?;
            }
            return data.set_len(size);
        }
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
