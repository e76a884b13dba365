//! What a failed fsync leaves behind on Linux (Rebello et al., *Can Applications Recover from fsync Failures?*, ATC 2020).
//!
//! The pages that it was to write are marked clean. They can be read, but no later fsync writes them, so the disk keeps their old
//! content until they are written again. Each descriptor that was open at the time gets the error once (in Linux's
//! `Documentation/`: "Handling errors during writeback" in `filesystems/vfs.rst`).

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use partita_history::disk_loss::LostChange;

use super::inode::Inode;
use super::rules::{FileKey, PAGE};
use super::undo_record::{OldData, is_zero, read_up_to};

/// The pages of a disk whose content is in memory only, and will stay there.
#[derive(Debug, Default)]
pub(super) struct FailedPages(BTreeMap<FileKey, FailedFile>);

#[derive(Debug)]
struct FailedFile {
    file: Arc<Inode>,
    pages: BTreeMap<u64, Page>,
    /// The handles below this were open at the last failure.
    opened_before: u64,
    /// The handles among them that have had the error.
    told: BTreeSet<u64>,
}

#[derive(Debug)]
struct Page {
    /// `None` for zeros, which is what an append leaves.
    on_disk: Option<Vec<u8>>,
    /// The serial number of the last write that failed to reach it.
    last_write: u64,
    /// Whether the node could read something else there when the power was cut.
    is_missed: bool,
}

impl FailedPages {
    /// The sync of these pages of a file has failed. `changes` are all of its changes that are not durable, in order; none may
    /// have cleared data. All handles below `opened_before` are to hear of it.
    pub(super) fn fail(
        &mut self,
        changes: &[&OldData],
        pages: &Range<u64>,
        opened_before: u64,
    ) -> io::Result<()> {
        let writes = || changes.iter().filter(|change| change.edit.is_write());
        let mut dirty = BTreeMap::new();
        for write in writes() {
            dirty.extend(
                write
                    .edit
                    .pending_pages(pages)
                    .map(|page| (page, write.undo.serial)),
            );
        }
        // A direct write has left no dirty page: it is with the device, and the next fsync flushes it.
        for write in writes().filter(|write| write.edit.is_direct()) {
            write
                .edit
                .pending_pages(pages)
                .for_each(|page| _ = dirty.remove(&page));
        }
        let Some(first) = writes().next().filter(|_| !dirty.is_empty()) else {
            return Ok(());
        };
        let failed = self.0.entry(first.undo.file.key).or_insert_with(|| FailedFile {
            file: Arc::clone(&first.undo.file),
            pages: BTreeMap::new(),
            opened_before: 0,
            told: BTreeSet::new(),
        });
        dirty.retain(|page, serial| failed.pages.get(page).is_none_or(|it| it.last_write < *serial));
        if dirty.is_empty() {
            return Ok(());
        }
        failed.opened_before = opened_before;
        failed.told.clear();
        let mut on_disk = BTreeMap::new();
        for &page in dirty.keys().filter(|page| !failed.pages.contains_key(page)) {
            on_disk.insert(page, read_page(&failed.file, page)?);
        }
        for write in writes().rev() {
            for page in write.edit.pending_pages(pages) {
                on_disk.entry(page).and_modify(|bytes| write.undo_in(bytes, page));
            }
        }
        for (number, serial) in dirty {
            let page = failed.pages.entry(number).or_insert_with(|| Page {
                on_disk: on_disk.remove(&number).filter(|bytes| !is_zero(bytes)),
                last_write: serial,
                is_missed: false,
            });
            page.last_write = serial;
        }
        Ok(())
    }

    /// Whether this handle has not yet had the error of the file's last failure. From now on it has.
    pub(super) fn tell(&mut self, file: FileKey, handle: u64) -> bool {
        let failed = self.0.get_mut(&file);
        failed.is_some_and(|failed| handle < failed.opened_before && failed.told.insert(handle))
    }

    /// This change is durable in these pages. If it came after their failure, they were dirty again and were written whole.
    pub(super) fn written(&mut self, change: &OldData, pages: &Range<u64>) {
        if let Some(failed) = self.0.get_mut(&change.undo.file.key)
            && (change.edit.is_write() || change.edit.has_cleared())
        {
            let rewritten = |_: &u64, page: &mut Page| page.last_write < change.undo.serial;
            failed
                .pages
                .extract_if(change.edit.pages(pages), rewritten)
                .for_each(drop);
        }
    }

    /// Each page by its file and its number, with what the disk has.
    pub(super) fn on_disk(&self) -> Vec<(FileKey, u64, Vec<u8>)> {
        let bytes = |page: &Page| page.on_disk.clone().unwrap_or_else(|| vec![0; PAGE as usize]);
        let files = self.0.iter();
        Vec::from_iter(
            files.flat_map(|(&key, file)| file.pages.iter().map(move |(&at, page)| (key, at, bytes(page)))),
        )
    }

    /// Notes what the node could read last. Call it before anything is undone.
    pub(super) fn look(&mut self) {
        for failed in self.0.values_mut() {
            for (&number, page) in &mut failed.pages {
                page.is_missed = read_page(&failed.file, number).is_ok_and(|read| match &page.on_disk {
                    Some(on_disk) => read != *on_disk,
                    None => !is_zero(&read),
                });
            }
        }
    }

    /// Gives the pages the content that the disk has. Call it after all else is undone. Also returns what could not be written.
    pub(super) fn lose(self) -> (Vec<LostChange>, Vec<String>) {
        let (mut lost, mut errors) = (Vec::new(), Vec::new());
        for failed in self.0.into_values() {
            let pages = failed.pages.values().filter(|page| page.is_missed).count() as u64;
            match (failed.restore(), failed.file.path()) {
                (Err(error), _) => errors.push(format!("{}: {error}", failed.file.name())),
                (Ok(()), Some(path)) if pages > 0 => {
                    let path = path.to_string_lossy().into();
                    lost.push(LostChange::FailedFsync { path, pages });
                }
                (Ok(()), _) => {}
            }
        }
        (lost, errors)
    }
}

impl FailedFile {
    /// The size is metadata, which a later fsync has made durable or not.
    fn restore(&self) -> io::Result<()> {
        let data = self.file.data()?;
        let size = data.metadata()?.len();
        for (number, page) in self.pages.range(..size.div_ceil(PAGE)) {
            let bytes = page.on_disk.as_deref().unwrap_or(&[0; PAGE as usize]);
            data.write_all_at(&bytes[..PAGE.min(size - number * PAGE) as usize], number * PAGE)?;
        }
        Ok(())
    }
}

fn read_page(file: &Inode, number: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; PAGE as usize];
    read_up_to(&*file.data()?, &mut bytes, number * PAGE)?;
    Ok(bytes)
}
