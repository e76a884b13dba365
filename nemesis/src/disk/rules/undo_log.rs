//! The changes that are not durable yet, in order, and what makes them durable.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use super::edit::{ALL, Edit, FileKey, PAGE, Size, bytes_of, pages_of};
use super::ext4::{Event, Inodes, Item, Stamp};
use crate::disk::Options;

/// An edit, with whatever is needed to undo it.
#[derive(Clone, Debug)]
pub(in crate::disk) struct Record<D> {
    pub(in crate::disk) edit: Edit,
    pub(in crate::disk) undo: D,
}

/// A change, of data or of names.
#[derive(Clone, Debug)]
pub(in crate::disk) enum Change<D, N> {
    /// A change of this file's data or size.
    Data(FileKey, Record<D>),
    /// A change of names.
    Name(N),
}

#[derive(Clone, Debug)]
pub(super) struct Entry<D, N> {
    /// When it was made, in milliseconds.
    at_ms: u64,
    /// The size of its undo record, in bytes.
    bytes: usize,
    pub(super) change: Change<D, N>,
}

/// A file that has changes which are not durable.
#[derive(Clone, Debug)]
pub(super) struct File {
    pub(super) changes: BTreeSet<u64>,
    /// The size that is durable.
    pub(super) size: u64,
    /// The size that a reader sees.
    seen_size: u64,
    /// The number of the last truncation that is durable. Earlier changes have no say in the size any more.
    pub(super) sized_by: u64,
}

impl File {
    /// What the change with this number does to the size is durable.
    pub(super) fn set_size(&mut self, number: u64, size: Size) {
        if number >= self.sized_by {
            self.size = size.after(self.size);
            if let Size::Exactly(_) = size {
                self.sized_by = number;
            }
        }
    }
}

/// A change of the names in a directory of a strict disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct NameChange {
    pub(super) number: u64,
    /// Whether it is durable only with all earlier changes of names, in whichever directory.
    is_barrier: bool,
}

/// The changes that are not yet durable, each known by its number. They are numbered as they happened.
#[derive(Clone, Debug)]
pub(in crate::disk) struct UndoLog<D, N> {
    pub(super) entries: BTreeMap<u64, Entry<D, N>>,
    pub(super) files: BTreeMap<FileKey, File>,
    /// What the next commit makes durable. On a strict disk that is only names, and no sync commits them all.
    pub(super) journal: VecDeque<(Stamp, Item)>,
    /// The moment of the last commit.
    pub(super) committed: u64,
    /// Not for a strict disk.
    pub(super) inodes: Inodes,
    /// The files that ext4 has begun to write by itself.
    pub(super) under_way: VecDeque<(Stamp, FileKey)>,
    /// Only a strict disk has this: how many bytes it writes whole or not at all.
    pub(super) atomic_bytes: Option<u64>,
    /// Only for a strict disk. Durable changes are removed lazily.
    pub(super) directories: BTreeMap<FileKey, VecDeque<NameChange>>,
    /// What has become durable, until it is taken.
    durable: Vec<Change<D, N>>,
    pub(super) next: u64,
    now_ms: u64,
    pub(super) bytes: usize,
    commit_age_ms: u64,
    write_back_age_ms: u64,
    memory: usize,
    /// How many entries became durable only for lack of memory.
    pub(in crate::disk) spilled: u64,
}

/// Marks a moment: what was pushed before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::disk) struct Moment(pub(super) u64);

fn milliseconds(age: Duration) -> u64 {
    u64::try_from(age.as_millis()).map_or(u64::MAX / 2, |ms| ms.min(u64::MAX / 2))
}

impl<D, N> UndoLog<D, N> {
    pub(in crate::disk) fn new(options: Options) -> Self {
        UndoLog {
            entries: BTreeMap::new(),
            files: BTreeMap::new(),
            journal: VecDeque::new(),
            committed: 0,
            inodes: Inodes::new(),
            under_way: VecDeque::new(),
            atomic_bytes: None,
            directories: BTreeMap::new(),
            durable: Vec::new(),
            next: 0,
            now_ms: 0,
            bytes: 0,
            commit_age_ms: milliseconds(options.commit_age),
            write_back_age_ms: milliseconds(options.write_back_age),
            memory: options.memory,
            spilled: 0,
        }
    }

    /// A copy of this log for other types of undo records. All changes of the log must be durable.
    pub(in crate::disk) fn without_changes<E, O>(&self) -> UndoLog<E, O> {
        UndoLog {
            committed: self.committed,
            inodes: self.inodes.clone(),
            atomic_bytes: self.atomic_bytes,
            next: self.next,
            now_ms: self.now_ms,
            commit_age_ms: self.commit_age_ms,
            write_back_age_ms: self.write_back_age_ms,
            memory: self.memory,
            ..UndoLog::new(Options::default())
        }
    }

    pub(in crate::disk) fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// From now on there is no journal that commits more than was synced, and only so many bytes are written atomically.
    pub(in crate::disk) fn make_strict(&mut self, atomic_bytes: u64) {
        self.atomic_bytes = Some(atomic_bytes.max(1));
        self.commit_age_ms = self.write_back_age_ms;
    }

    pub(in crate::disk) fn is_strict(&self) -> bool {
        self.atomic_bytes.is_some()
    }

    /// Makes each call come in a new tick of the kernel, or all in the same.
    #[cfg(test)]
    pub(in crate::disk) fn set_ticking(&mut self, is_ticking: bool) {
        self.inodes.tick_ms = if is_ticking { 0 } else { u64::MAX };
    }

    /// Takes the changes that have become durable.
    pub(in crate::disk) fn take_durable(&mut self) -> Vec<Change<D, N>> {
        std::mem::take(&mut self.durable)
    }

    /// Sets the time, and makes the changes durable that have reached their age limit.
    pub(in crate::disk) fn advance_to(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        while let Some(&(since, _)) = self.journal.front()
            && self.is_old(since)
        {
            self.commit(Moment(since.number + 1));
        }
        while let Some(&(since, key)) = self.under_way.front()
            && self.is_old(since)
        {
            self.under_way.pop_front();
            self.settle_file(key, Moment(since.number));
        }
        while let Some((&number, oldest)) = self.entries.first_key_value()
            && oldest.at_ms + self.write_back_age_ms < now_ms
        {
            self.settle(number);
        }
    }

    fn is_old(&self, since: Stamp) -> bool {
        since.ms + self.commit_age_ms < self.now_ms
    }

    fn stamp(&mut self) -> Stamp {
        self.next += 1;
        Stamp {
            number: self.next - 1,
            ms: self.now_ms,
        }
    }

    /// Records a change of the names in these directories, whose undo record takes so many bytes.
    pub(in crate::disk) fn push_name(
        &mut self,
        directories: [FileKey; 2],
        is_barrier: bool,
        bytes: usize,
        undo: N,
    ) {
        let now = self.stamp();
        if self.is_strict() {
            for directory in directories {
                let changes = self.directories.entry(directory).or_default();
                let durable = changes
                    .iter()
                    .take_while(|old| !self.entries.contains_key(&old.number));
                changes.drain(..durable.count());
                changes.push_back(NameChange {
                    number: now.number,
                    is_barrier,
                });
            }
        }
        self.journal.push_back((now, Item::Change(now.number)));
        self.push(now, bytes, Change::Name(undo));
    }

    /// Records a change of a file. `had_data` says whether a page held anything but zeros before it.
    pub(in crate::disk) fn push_edit(
        &mut self,
        key: FileKey,
        bytes: usize,
        mut record: Record<D>,
        had_data: impl Fn(&D, u64) -> bool,
    ) {
        let now = self.stamp();
        if !self.is_strict() {
            let was_clean = !self.files.contains_key(&key);
            let had_data = |page| had_data(&record.undo, page);
            let items = self.inodes.edit(key, &mut record.edit, was_clean, now, had_data);
            self.journal.extend(items.into_iter().map(|item| (now, item)));
        }
        let file = self.files.entry(key).or_insert_with(|| File {
            changes: BTreeSet::new(),
            size: record.edit.old_size,
            seen_size: 0,
            sized_by: now.number,
        });
        file.changes.insert(now.number);
        file.seen_size = record.edit.new_size();
        self.push(now, bytes, Change::Data(key, record));
    }

    pub(in crate::disk) fn note(&mut self, key: FileKey, event: Event) {
        if self.is_strict() {
            return;
        }
        let now = self.stamp();
        let item = self.inodes.event(key, event, now);
        self.journal.extend(item.map(|item| (now, item)));
        if let Some(Item::Size(..)) = item {
            self.under_way.push_back((now, key));
        }
    }

    fn push(&mut self, now: Stamp, bytes: usize, change: Change<D, N>) {
        self.bytes += bytes;
        self.entries.insert(
            now.number,
            Entry {
                at_ms: now.ms,
                bytes,
                change,
            },
        );
        while self.bytes > self.memory
            && let Some(&oldest) = self.entries.keys().next()
        {
            self.spilled += 1;
            self.settle(oldest);
        }
    }

    pub(super) fn edit_mut(&mut self, number: u64) -> Option<&mut Edit> {
        match &mut self.entries.get_mut(&number)?.change {
            Change::Data(_, record) => Some(&mut record.edit),
            Change::Name(_) => None,
        }
    }

    pub(super) fn numbers_of(&self, key: FileKey, before: Moment) -> Vec<u64> {
        let file = self.files.get(&key).into_iter();
        file.flat_map(|file| file.changes.range(..before.0))
            .copied()
            .collect()
    }

    /// Makes a change durable, unless it is.
    pub(super) fn settle(&mut self, number: u64) {
        let Some(Entry { bytes, change, .. }) = self.entries.remove(&number) else {
            return;
        };
        self.bytes -= bytes;
        if let Change::Data(key, Record { edit, .. }) = &change
            && let Some(file) = self.files.get_mut(key)
        {
            file.changes.remove(&number);
            file.set_size(number, edit.size);
            if file.changes.is_empty() {
                self.files.remove(key);
            }
            for part in edit.pending.within(&ALL) {
                if edit.is_write() {
                    self.inodes.written(*key, &pages_of(&part));
                }
                self.replace(*key, &part, Moment(number));
            }
        }
        self.durable.push(change);
    }

    /// Notes that these bytes are durable as they were at that moment, so undoing an earlier change must leave them.
    fn replace(&mut self, key: FileKey, bytes: &Range<u64>, moment: Moment) {
        let sized_by = self.files.get(&key).map_or(0, |file| file.sized_by);
        for number in self.numbers_of(key, moment) {
            if let Some(earlier) = self.edit_mut(number) {
                earlier.pending.remove(bytes);
                // Nothing is left to undo, and each later truncation would visit it again.
                if earlier.is_write() && earlier.pending.is_empty() && number < sized_by {
                    self.settle(number);
                }
            }
        }
    }

    /// Makes a truncation, a hole or a preallocation durable without the file's data. On XFS, the zeros that a truncation puts
    /// into the rest of its last page are such data.
    pub(super) fn settle_resize(&mut self, key: FileKey, number: u64) {
        let is_strict = self.is_strict();
        let Some(edit) = self.edit_mut(number) else { return };
        let freed = edit.bytes.start.next_multiple_of(PAGE)..edit.bytes.end;
        if !is_strict || !edit.pending.meets(&(0..freed.start)) {
            return self.settle(number);
        }
        edit.pending.remove(&freed);
        edit.old_size = edit.new_size();
        let size = std::mem::replace(&mut edit.size, Size::SAME);
        self.files
            .entry(key)
            .and_modify(|file| file.set_size(number, size));
        self.replace(key, &freed, Moment(number));
    }

    pub(super) fn settle_file(&mut self, key: FileKey, before: Moment) {
        for number in self.numbers_of(key, before) {
            self.settle(number);
        }
    }

    /// Makes these pages durable, and the file so long that it has those which were written, but no longer than `size`.
    fn settle_pages(&mut self, key: FileKey, pages: &Range<u64>, before: Moment, size: u64) {
        for number in self.numbers_of(key, before) {
            let Some(edit) = self.edit_mut(number).filter(|edit| !edit.pages(pages).is_empty()) else {
                continue;
            };
            edit.pending.remove(&bytes_of(pages));
            let (end, is_done, own) = (edit.pages(pages).end * PAGE, edit.pending.is_empty(), edit.size);
            let Some(file) = self.files.get_mut(&key) else {
                continue;
            };
            file.size = file.size.max(size.min(end));
            if is_done && own.after(file.size) == file.size {
                self.settle(number);
            }
        }
    }

    /// Commits the journal, as it was at that moment.
    pub(super) fn commit(&mut self, moment: Moment) {
        self.committed = self.committed.max(moment.0);
        let count = self.journal.partition_point(|(since, _)| since.number < moment.0);
        let mut pages = BTreeSet::new();
        for (since, item) in Vec::from_iter(self.journal.drain(..count)) {
            match item {
                Item::Change(number) => self.settle(number),
                Item::Size(key, size) => {
                    if let Some(file) = self.files.get_mut(&key) {
                        file.set_size(since.number, Size::AtLeast(size));
                    }
                }
                Item::Page(key, page) => _ = pages.insert((key, page)),
                Item::Deletion(key) => self.inodes.forget(key, since),
            }
        }
        for (key, page) in pages {
            if self.inodes.is_in_place(key, page) {
                self.settle_pages(key, &(page..page + 1), moment, 0);
            }
        }
    }

    /// The present moment. Take it before an fsync begins, which may miss later changes.
    pub(in crate::disk) fn now(&self) -> Moment {
        Moment(self.next)
    }

    /// A sync of these bytes of a file, begun at that moment, is done. Their pages are durable, and so is the metadata by which
    /// the bytes are found.
    pub(in crate::disk) fn synced_file(
        &mut self,
        key: FileKey,
        bytes: &Range<u64>,
        data_only: bool,
        begun: Moment,
    ) {
        let pages = &pages_of(bytes);
        let waits = |since: Stamp| since.number >= self.committed && !self.is_old(since);
        if !self.is_strict() && self.inodes.commits(key, pages, data_only, waits) {
            self.commit(begun);
            self.inodes.committed_by(key, pages);
        }
        if *bytes == ALL {
            return self.settle_file(key, begun);
        }
        for number in self.numbers_of(key, begun) {
            if self.edit_mut(number).is_some_and(|edit| !edit.is_write()) {
                self.settle_resize(key, number);
            }
        }
        let size = self.files.get(&key).map_or(0, |file| file.seen_size);
        let end = bytes.end.max(self.inodes.end_of_new(key, pages));
        self.settle_pages(key, pages, begun, size.min(end));
        self.inodes.written(key, pages);
    }

    /// The changes of this file that are not durable, in order, each with the moment after it.
    pub(in crate::disk) fn changes_of(
        &self,
        key: FileKey,
    ) -> impl DoubleEndedIterator<Item = (&Record<D>, Moment)> {
        let numbers = self.files.get(&key).into_iter().flat_map(|file| &file.changes);
        numbers.filter_map(|number| match &self.entries.get(number)?.change {
            Change::Data(_, record) => Some((record, Moment(number + 1))),
            Change::Name(_) => None,
        })
    }

    /// An fsync of this directory, begun at that moment, is done: its names are durable, and unless the disk is strict, all others.
    pub(in crate::disk) fn synced_directory(&mut self, key: FileKey, begun: Moment) {
        if !self.is_strict() {
            return self.commit(begun);
        }
        let mut synced = self.directories.remove(&key).unwrap_or_default();
        let later = synced.split_off(synced.partition_point(|change| change.number < begun.0));
        if !later.is_empty() {
            self.directories.insert(key, later);
        }
        let barrier = synced.iter().rfind(|change| change.is_barrier);
        self.commit(Moment(barrier.map_or(0, |change| change.number)));
        synced.iter().for_each(|change| self.settle(change.number));
    }

    /// Makes all changes durable, as sync or syncfs does.
    pub(in crate::disk) fn synced_everything(&mut self) {
        while let Some(&oldest) = self.entries.keys().next() {
            self.settle(oldest);
        }
        self.commit(self.now());
        self.under_way.clear();
        self.directories.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Log = UndoLog<&'static str, &'static str>;
    const ROOT: FileKey = (1, 0);
    const A: FileKey = (1, 1);
    const B: FileKey = (1, 2);

    impl Log {
        fn with_memory(memory: usize) -> Log {
            Log::new(Options {
                memory,
                ..Options::default()
            })
        }

        fn append(&mut self, key: FileKey, bytes: usize, undo: &'static str) {
            let size = self.next * PAGE;
            let edit = Edit::write(size, size..size + PAGE, false);
            self.push_edit(key, bytes, Record { edit, undo }, |_, _| false);
        }

        fn name(&mut self, bytes: usize, undo: &'static str) {
            self.push_name([ROOT; 2], false, bytes, undo);
        }

        fn durable_at(&mut self, ms: u64) -> Vec<&'static str> {
            self.advance_to(ms);
            let name = |(Change::Data(_, Record { undo, .. }) | Change::Name(undo))| undo;
            self.take_durable().into_iter().map(name).collect()
        }
    }

    #[test]
    fn fsync_covers_only_earlier_changes() {
        let mut log = Log::with_memory(100);
        log.name(1, "create a");
        log.append(A, 1, "a1");
        log.append(B, 1, "b1");
        let begun = log.now();
        log.append(A, 1, "a2");
        log.name(1, "rename a");
        log.synced_file(A, &ALL, true, begun);
        assert_eq!(log.durable_at(0), ["create a", "a1"]);
        log.synced_directory(ROOT, log.now());
        assert_eq!(log.durable_at(0), ["rename a"]);
        log.synced_everything();
        assert_eq!((log.durable_at(0), log.bytes), (vec!["b1", "a2"], 0));
    }

    #[test]
    fn names_and_replacing_files_are_durable_after_5_s_and_other_data_after_35() {
        let mut log = Log::with_memory(100);
        log.name(1, "create a");
        log.append(A, 1, "old");
        log.append(B, 1, "replacing");
        log.note(B, Event::Replacing);
        assert!(log.durable_at(5_000).is_empty());
        log.append(B, 1, "young");
        assert_eq!(log.durable_at(5_001), ["create a", "replacing"]);
        assert!(log.durable_at(35_000).is_empty());
        assert_eq!(log.durable_at(35_001), ["old"]);
    }

    #[test]
    fn the_oldest_changes_become_durable_at_the_memory_limit() {
        let mut log = Log::with_memory(10);
        log.append(A, 4, "old");
        log.append(A, 4, "young");
        log.name(7, "big");
        assert_eq!(log.durable_at(0), ["old", "young"]);
        assert_eq!((log.spilled, log.bytes), (2, 7));
        log.name(11, "too big");
        assert_eq!(log.durable_at(0), ["big", "too big"]);
        assert_eq!((log.spilled, log.bytes), (4, 0));
    }

    #[test]
    fn durable_changes_are_freed() {
        let mut log = Log::with_memory(usize::MAX);
        for number in 0..2_000 {
            log.durable_at(number * 50);
            log.append(A, 1, "a");
            log.append(B, 1, "b");
            log.name(1, "name");
            log.synced_file(A, &ALL, true, log.now());
        }
        assert_eq!((log.entries.len(), log.files[&B].changes.len()), (701, 701));
        assert!(log.journal.is_empty() && log.files.len() == 1);
    }
}
