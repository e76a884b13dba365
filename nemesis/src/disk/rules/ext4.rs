//! What ext4 puts into its journal with its default options (`data=ordered`, `delalloc` and `auto_da_alloc` in Linux's
//! `Documentation/admin-guide/ext4.rst`).
//!
//! The journal has names, sizes and which blocks a file owns, but no data. It is committed as a whole. A sync of a file waits only
//! for the transaction that last changed its inode (`ext4_sync_file`), so it may commit nothing.

use std::collections::BTreeMap;
use std::ops::Range;

use super::edit::{ALL, Edit, FileKey, Kind, PAGE, Size, pages_of};
use super::ranges::Ranges;

/// File times advance in ticks of the kernel, which are this long at 250 Hz. A second write in one tick leaves the inode as it is.
const TICK_MS: u64 = 4;
/// The kernel writes pages back in folios, of up to so many.
const FOLIO_MAX: u64 = 512;

/// Something that happens to a file, and changes neither its content nor its size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::disk) enum Event {
    Created,
    /// The file has another name, link count, mode, owner or time.
    Touched,
    /// The file has taken the name of another file.
    Replacing,
    /// The file has lost its last name.
    Deleted,
    /// One of the file's descriptors was closed.
    Closed,
}

/// What the next commit makes durable.
#[derive(Clone, Copy, Debug)]
pub(super) enum Item {
    /// The change with this number.
    Change(u64),
    /// The fact that a file has at least this size, whatever becomes of its data.
    Size(FileKey, u64),
    /// The writes to this page of a file.
    Page(FileKey, u64),
    /// The deletion of a file.
    Deletion(FileKey),
}

/// When something has happened.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stamp {
    pub(super) number: u64,
    pub(super) ms: u64,
}

#[derive(Clone, Debug, Default)]
struct Inode {
    /// The number of the change that has made it.
    created: u64,
    /// The last change for which fsync waits.
    changed: Option<Stamp>,
    /// The last change for which fdatasync waits too: one of its size or its blocks.
    reshaped: Option<Stamp>,
    /// When a write last set its times.
    modified_ms: Option<u64>,
    /// The size that the journal has, and the size that a reader sees.
    journal_size: u64,
    size: u64,
    /// The pages that are overwritten in place.
    in_place: Ranges,
    /// The dirty pages that the journal must tell of once they are written.
    new: Ranges,
    /// The `new` pages that the sync of a neighbour may have written and committed, so that their own sync commits nothing.
    perhaps_written: Ranges,
    /// The pages that the journal must tell of, and that are being written.
    under_way: Ranges,
    /// The pages that were preallocated.
    reserved: Ranges,
    /// Whether it was truncated to zero since it was last closed.
    is_emptied: bool,
}

impl Inode {
    fn reshape(&mut self, now: Stamp) {
        (self.changed, self.reshaped) = (Some(now), Some(now));
    }

    fn journal(&mut self, size: Size, now: Stamp) {
        let size = size.after(self.journal_size);
        if std::mem::replace(&mut self.journal_size, size) != size {
            self.reshape(now);
        }
    }

    /// A page that we know nothing of is older than the last power cut or than the disk. It has a block if it has data.
    fn is_in_place(&mut self, page: u64, has_data: impl Fn(u64) -> bool) -> bool {
        let is_known = [&self.in_place, &self.new, &self.under_way]
            .iter()
            .any(|it| it.contains(page));
        if !is_known && page * PAGE < self.size && has_data(page) {
            self.in_place.insert(page..page + 1);
        }
        self.in_place.contains(page)
    }

    fn free(&mut self, pages: &Range<u64>) {
        for set in [
            &mut self.in_place,
            &mut self.new,
            &mut self.perhaps_written,
            &mut self.under_way,
            &mut self.reserved,
        ] {
            set.remove(pages);
        }
    }

    fn end_of_new(&self, pages: &Range<u64>) -> u64 {
        self.new
            .within(pages)
            .next_back()
            .map_or(0, |last| self.size.min(last.end * PAGE))
    }

    fn write_out(&mut self, pages: &Range<u64>) {
        self.new.move_to(&mut self.in_place, pages);
        self.under_way.move_to(&mut self.in_place, pages);
        self.perhaps_written.remove(pages);
    }

    /// Keeps only the pages that have no block of any kind.
    fn without_blocks(&self, mut pages: Ranges) -> Ranges {
        let owned = [&self.in_place, &self.under_way, &self.reserved].into_iter();
        owned
            .flat_map(|it| it.within(&ALL))
            .for_each(|it| pages.remove(&it));
        pages
    }
}

/// What ext4 knows of each file.
#[derive(Clone, Debug)]
pub(super) struct Inodes {
    all: BTreeMap<FileKey, Inode>,
    pub(super) tick_ms: u64,
}

impl Inodes {
    pub(super) fn new() -> Inodes {
        Inodes {
            all: BTreeMap::new(),
            tick_ms: TICK_MS,
        }
    }

    /// Returns what this change, whose number is that of `now`, adds to the journal. `was_clean`: all earlier ones are durable.
    pub(super) fn edit(
        &mut self,
        key: FileKey,
        edit: &mut Edit,
        was_clean: bool,
        now: Stamp,
        has_data: impl Fn(u64) -> bool,
    ) -> Vec<Item> {
        let inode = self.all.entry(key).or_default();
        inode.size = edit.old_size;
        if was_clean {
            inode.journal_size = edit.old_size;
        }
        if inode
            .modified_ms
            .is_none_or(|ms| now.ms.saturating_sub(ms) >= self.tick_ms)
        {
            (inode.modified_ms, inode.changed) = (Some(now.ms), Some(now));
        }
        let mut items = Vec::new();
        match &edit.kind {
            Kind::Write | Kind::DirectWrite => {
                let pages = pages_of(&edit.bytes);
                for page in pages.clone() {
                    let end = edit.bytes.end.min((page + 1) * PAGE);
                    if !inode.is_in_place(page, &has_data) {
                        edit.new_pages.insert(page..page + 1);
                        if !inode.under_way.contains(page) {
                            inode.new.insert(page..page + 1);
                        }
                        if end > edit.old_size
                            && (inode.under_way.contains(page) || inode.perhaps_written.contains(page))
                        {
                            inode.reshape(now);
                        }
                    } else if end > edit.old_size {
                        // No allocation will follow that could set the size. So a log can be left with zeros at its end.
                        inode.journal(Size::AtLeast(end), now);
                        items.push(Item::Size(key, end));
                    }
                }
                if edit.is_direct() && inode.new.meets(&pages) {
                    inode.write_out(&pages);
                    inode.reshape(now);
                }
            }
            Kind::Clear(pages) => {
                // A truncation may cut off only what the journal has never heard of.
                if edit.has_cleared() && edit.size == Size::SAME || inode.reserved.meets(pages) {
                    inode.reshape(now);
                }
                inode.free(pages);
                if let Size::Exactly(size) = edit.size {
                    inode.is_emptied |= size == 0;
                    // The rest of the last block is zeroed, and that block is written before the commit.
                    let end = size.min(edit.old_size);
                    if end % PAGE != 0 && inode.is_in_place(end / PAGE, &has_data) {
                        items.push(Item::Page(key, end / PAGE));
                    }
                }
            }
            Kind::Reserve(pages) => {
                if !inode.without_blocks(Ranges::of(pages.clone())).is_empty() {
                    inode.reshape(now);
                }
                inode.reserved.insert(pages.clone());
            }
        }
        // A direct write is in the cache of the drive, which a commit flushes.
        if edit.kind != Kind::Write {
            inode.journal(edit.size, now);
            items.insert(0, Item::Change(now.number));
        }
        inode.size = edit.new_size();
        items
    }

    /// Returns what this adds to the journal. With a size, ext4 has begun to write all of the file, and does not wait for that.
    pub(super) fn event(&mut self, key: FileKey, event: Event, now: Stamp) -> Option<Item> {
        let inode = match event {
            Event::Closed => self.all.get_mut(&key)?,
            _ => self.all.entry(key).or_default(),
        };
        match event {
            Event::Created => {
                *inode = Inode {
                    created: now.number,
                    modified_ms: Some(now.ms),
                    ..Inode::default()
                };
                inode.reshape(now);
                return None;
            }
            Event::Touched | Event::Deleted => {
                inode.changed = Some(now);
                return (event == Event::Deleted).then_some(Item::Deletion(key));
            }
            Event::Replacing => inode.changed = Some(now),
            Event::Closed if inode.is_emptied => inode.is_emptied = false,
            Event::Closed => return None,
        }
        // `auto_da_alloc` acts only on a file that still lacks blocks, so not on one that was preallocated.
        if inode.without_blocks(inode.new.clone()).is_empty() {
            return None;
        }
        let size = inode.end_of_new(&ALL);
        inode.new.move_to(&mut inode.under_way, &ALL);
        inode.journal(Size::AtLeast(size), now);
        inode.reshape(now);
        Some(Item::Size(key, size))
    }

    /// Whether a sync of these pages commits the journal. `waits` says whether what happened then is still to be committed.
    pub(super) fn commits(
        &self,
        key: FileKey,
        pages: &Range<u64>,
        data_only: bool,
        waits: impl Fn(Stamp) -> bool,
    ) -> bool {
        self.all.get(&key).is_some_and(|inode| {
            let last = if data_only { inode.reshaped } else { inode.changed };
            let mut new = inode.new.within(pages).flatten();
            new.any(|page| !inode.perhaps_written.contains(page)) || last.is_some_and(waits)
        })
    }

    /// A sync of these pages has committed the journal.
    pub(super) fn committed_by(&mut self, key: FileKey, pages: &Range<u64>) {
        if let Some(inode) = self.all.get_mut(&key) {
            let folios = pages.start / FOLIO_MAX * FOLIO_MAX..pages.end.next_multiple_of(FOLIO_MAX);
            inode
                .new
                .within(&folios)
                .for_each(|new| inode.perhaps_written.insert(new));
        }
    }

    /// The size that the file gets at least when these pages are written. Only a new block moves it.
    pub(super) fn end_of_new(&self, key: FileKey, pages: &Range<u64>) -> u64 {
        self.all.get(&key).map_or(0, |inode| inode.end_of_new(pages))
    }

    /// Notes that these pages are durable, as far as they were dirty.
    pub(super) fn written(&mut self, key: FileKey, pages: &Range<u64>) {
        if let Some(inode) = self.all.get_mut(&key) {
            inode.journal_size = inode.journal_size.max(inode.end_of_new(pages));
            inode.write_out(pages);
        }
    }

    pub(super) fn is_in_place(&self, key: FileKey, page: u64) -> bool {
        self.all
            .get(&key)
            .is_some_and(|inode| inode.in_place.contains(page))
    }

    /// A newer file may have got the key since.
    pub(super) fn forget(&mut self, key: FileKey, deleted: Stamp) {
        if self
            .all
            .get(&key)
            .is_some_and(|inode| inode.created <= deleted.number)
        {
            self.all.remove(&key);
        }
    }

    /// A power cut has left the file with this size.
    pub(super) fn cut(&mut self, key: FileKey, size: u64) {
        if let Some(inode) = self.all.get_mut(&key) {
            let in_place = std::mem::take(&mut inode.in_place);
            *inode = Inode {
                in_place,
                reserved: std::mem::take(&mut inode.reserved),
                ..Inode::default()
            };
            inode.free(&(size.div_ceil(PAGE)..u64::MAX));
        }
    }
}
