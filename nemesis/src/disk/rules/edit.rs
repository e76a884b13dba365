//! What one call changes in a file. Content and size become durable apart, so the content is taken to go on with zeros for ever.

use std::ops::Range;

use super::ranges::Ranges;

/// Device and number of a file. While an undo record holds the file, the number can't go to another.
pub(in crate::disk) type FileKey = (u64, u64);

/// The unit in which disks write: a write that the power cut short keeps whole sectors.
pub(crate) const SECTOR: u64 = 512;
/// The unit in which the kernel knows what is still to be written, and in which a file gets blocks.
pub(in crate::disk) const PAGE: u64 = 4096;
/// All bytes of a file, or all its pages.
pub(in crate::disk) const ALL: Range<u64> = 0..u64::MAX;

/// The pages that hold these bytes.
pub(in crate::disk) fn pages_of(bytes: &Range<u64>) -> Range<u64> {
    match bytes.is_empty() {
        true => 0..0,
        false => bytes.start / PAGE..bytes.end.div_ceil(PAGE),
    }
}

pub(super) fn bytes_of(pages: &Range<u64>) -> Range<u64> {
    pages.start.saturating_mul(PAGE)..pages.end.saturating_mul(PAGE)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Write,
    /// Past the page cache (`O_DIRECT`).
    DirectWrite,
    /// These pages lose their blocks.
    Clear(Range<u64>),
    /// These pages get blocks that read as zeros, unless they have some.
    Reserve(Range<u64>),
}

/// What a change does to the size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Size {
    AtLeast(u64),
    Exactly(u64),
}

impl Size {
    pub(super) const SAME: Size = Size::AtLeast(0);

    pub(super) fn after(self, before: u64) -> u64 {
        match self {
            Size::AtLeast(size) => size.max(before),
            Size::Exactly(size) => size,
        }
    }
}

/// A change of a file's content or size.
#[derive(Clone, Debug)]
pub(in crate::disk) struct Edit {
    pub(super) kind: Kind,
    /// The bytes that it has written or cleared.
    pub(in crate::disk) bytes: Range<u64>,
    /// The parts of `bytes` that are not durable. After a power cut, these are the parts that are lost.
    pub(in crate::disk) pending: Ranges,
    /// Its pages that ext4 can't overwrite in place.
    pub(super) new_pages: Ranges,
    pub(in crate::disk) old_size: u64,
    pub(super) size: Size,
}

impl Edit {
    fn new(kind: Kind, bytes: Range<u64>, old_size: u64, size: Size) -> Edit {
        Edit {
            kind,
            bytes: bytes.start..bytes.end.max(bytes.start),
            pending: Ranges::of(bytes),
            new_pages: Ranges::default(),
            old_size,
            size,
        }
    }

    pub(in crate::disk) fn write(old_size: u64, bytes: Range<u64>, is_direct: bool) -> Edit {
        let kind = if is_direct { Kind::DirectWrite } else { Kind::Write };
        let size = if bytes.is_empty() {
            Size::SAME
        } else {
            Size::AtLeast(bytes.end)
        };
        Edit::new(kind, bytes, old_size, size)
    }

    pub(in crate::disk) fn resize(old_size: u64, size: u64) -> Edit {
        let freed = if size <= old_size {
            size.div_ceil(PAGE)..u64::MAX
        } else {
            0..0
        };
        Edit::new(Kind::Clear(freed), size..old_size, old_size, Size::Exactly(size))
    }

    pub(in crate::disk) fn reserve(old_size: u64, bytes: &Range<u64>, keeps_size: bool) -> Edit {
        let size = if keeps_size {
            Size::SAME
        } else {
            Size::AtLeast(bytes.end)
        };
        Edit::new(
            Kind::Reserve(pages_of(bytes)),
            bytes.start..bytes.start,
            old_size,
            size,
        )
    }

    /// A hole. Only whole pages lose their blocks; the parts at its edges are overwritten with zeros.
    pub(in crate::disk) fn punch(old_size: u64, bytes: &Range<u64>) -> Vec<Edit> {
        if bytes.start >= old_size {
            return Vec::new();
        }
        let end = if bytes.end >= old_size {
            old_size.next_multiple_of(PAGE)
        } else {
            bytes.end
        };
        let from = bytes.start.next_multiple_of(PAGE).min(end);
        let to = (end / PAGE * PAGE).max(from);
        let parts = [
            (Kind::Write, bytes.start..from),
            (Kind::Write, to..end),
            (Kind::Clear(pages_of(&(from..to))), from..to),
        ];
        let edit = |(kind, part): (Kind, Range<u64>)| {
            Edit::new(kind, part.start..part.end.min(old_size), old_size, Size::SAME)
        };
        parts.map(edit).into()
    }

    pub(in crate::disk) fn is_write(&self) -> bool {
        matches!(self.kind, Kind::Write | Kind::DirectWrite)
    }

    pub(in crate::disk) fn is_direct(&self) -> bool {
        self.kind == Kind::DirectWrite
    }

    /// Whether it has cut data off, or made a hole of it.
    pub(in crate::disk) fn has_cleared(&self) -> bool {
        !self.is_write() && !self.bytes.is_empty()
    }

    pub(in crate::disk) fn new_size(&self) -> u64 {
        self.size.after(self.old_size)
    }

    /// How many bytes were written, and are not durable.
    pub(in crate::disk) fn written(&self) -> u64 {
        if self.is_write() { self.pending.count() } else { 0 }
    }

    /// The pages in this range that the edit has changed.
    pub(in crate::disk) fn pages(&self, among: &Range<u64>) -> Range<u64> {
        let own = pages_of(&self.bytes);
        let start = own.start.max(among.start);
        start..own.end.min(among.end).max(start)
    }

    /// The pages in this range in which the edit is not durable.
    pub(in crate::disk) fn pending_pages(&self, among: &Range<u64>) -> impl Iterator<Item = u64> + use<'_> {
        self.pending
            .within(&bytes_of(among))
            .flat_map(|part| pages_of(&part))
    }

    /// Where a write may be torn: at a sector, after its first byte and before its last.
    pub(in crate::disk) fn tears(&self) -> Vec<u64> {
        let first = (self.bytes.start / SECTOR + 1) * SECTOR;
        (first..self.bytes.end).step_by(SECTOR as usize).collect()
    }
}
