//! What a power cut leaves of the changes that are not durable.
//!
//! No draw depends on the number of an inode, so a seed leaves the same in every run that has made the same calls.

use std::collections::BTreeMap;
use std::ops::Range;

use partita_generator::{Random, random};
use rand::RngExt as _;
use serde::{Deserialize, Serialize};

use super::edit::{ALL, Edit, FileKey, PAGE, SECTOR, Size};
use super::ranges::Ranges;
use super::undo_log::{Change, Moment, UndoLog};

/// The chances that a part of a file was written back. The kernel writes back file by file, so some lose all and some nothing.
const CHANCES: [f64; 4] = [0.0, 0.5, 0.9, 1.0];
/// Below a sector, a write falls into about so many pieces at most.
const PIECES_MAX: u64 = 512;

/// How much of the un-synced is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Extent {
    /// All of it.
    All,
    /// All of it, but the number decides about each file that ext4 had begun to write before its last commit.
    Unwritten(u64),
    /// The last write, from a sector that the number selects. The disk has kept everything before it.
    Tail(u64),
    /// Any part that the rules of the disk allow; the number decides which.
    Scattered(u64),
}

/// What a power cut takes away.
#[derive(Debug)]
pub(in crate::disk) struct Cut<D, N> {
    /// In order. They must be undone in reverse; of an edit, only the bytes that are pending.
    pub(in crate::disk) lost: Vec<Change<D, N>>,
    /// The size that each file of those is left with.
    pub(in crate::disk) sizes: BTreeMap<FileKey, u64>,
    /// How many bytes that were not synced are left, unless only the tail is lost.
    pub(in crate::disk) kept_bytes: u64,
}

impl<D, N> UndoLog<D, N> {
    pub(in crate::disk) fn cut(&mut self, extent: Extent) -> Cut<D, N> {
        let kept_bytes = match extent {
            Extent::All => 0,
            Extent::Unwritten(seed) => self.finish_some_files(&mut random(seed, "files under way")),
            Extent::Tail(choice) => {
                self.tear_last_write(choice);
                0
            }
            Extent::Scattered(seed) => self.scatter(&mut random(seed, "scattered loss")),
        };
        let files = std::mem::take(&mut self.files).into_iter();
        let sizes = BTreeMap::from_iter(files.map(|(key, file)| (key, file.size)));
        sizes.iter().for_each(|(&key, &size)| self.inodes.cut(key, size));
        (self.bytes, self.committed) = (0, self.next);
        self.journal.clear();
        self.under_way.clear();
        self.directories.clear();
        let entries = std::mem::take(&mut self.entries).into_values();
        Cut {
            lost: entries.map(|entry| entry.change).collect(),
            sizes,
            kept_bytes,
        }
    }

    fn edits(&self) -> impl DoubleEndedIterator<Item = (u64, FileKey, &Edit)> {
        self.entries
            .iter()
            .filter_map(|(&number, entry)| match &entry.change {
                Change::Data(key, record) => Some((number, *key, &record.edit)),
                Change::Name(_) => None,
            })
    }

    fn unsynced_bytes(&self) -> u64 {
        self.edits().map(|(.., edit)| edit.written()).sum()
    }

    /// Returns how many bytes that keeps.
    fn finish_some_files(&mut self, rng: &mut Random) -> u64 {
        let before = self.unsynced_bytes();
        for (since, key) in std::mem::take(&mut self.under_way) {
            if since.number < self.committed && rng.random() {
                self.settle_file(key, Moment(since.number));
            }
        }
        before - self.unsynced_bytes()
    }

    fn tear_last_write(&mut self, choice: u64) {
        let Some((last, key, write)) = self.edits().rfind(|(.., edit)| edit.is_write()) else {
            return self.synced_everything();
        };
        // Within one sector, it is either old or new.
        let tears = write.tears();
        let tear = choice
            .checked_rem(tears.len() as u64)
            .map_or(0, |at| tears[at as usize]);
        let others = Vec::from_iter(self.entries.keys().copied().filter(|&number| number != last));
        others.into_iter().for_each(|number| self.settle(number));
        if let Some(write) = self.edit_mut(last) {
            write.pending.remove(&(0..tear));
        }
        if let Some(file) = self.files.get_mut(&key) {
            file.set_size(last, Size::AtLeast(tear));
        }
    }

    /// Returns how many bytes that keeps.
    fn scatter(&mut self, rng: &mut Random) -> u64 {
        let unit = match self.atomic_bytes {
            Some(bytes) if bytes < SECTOR && rng.random() => bytes,
            _ => pick(&[SECTOR, PAGE], rng),
        };
        if self.is_strict() {
            self.write_some_directories(rng);
        } else if rng.random() {
            let later = self.entries.range(self.committed..).map(|(&number, _)| number);
            self.commit(Moment(pick(&Vec::from_iter(later.chain([self.next])), rng)));
        }
        let mut files = Vec::from_iter(
            self.files
                .iter()
                .map(|(&key, file)| (file.changes.first().copied(), key)),
        );
        files.sort_unstable();
        files
            .into_iter()
            .map(|(_, key)| self.scatter_file(key, unit, rng))
            .sum()
    }

    /// A strict disk has written about half of the directories by itself, each at some time.
    fn write_some_directories(&mut self, rng: &mut Random) {
        let pending = self.directories.iter().map(|(&key, changes)| {
            let numbers = changes.iter().map(|change| change.number);
            (
                Vec::from_iter(numbers.filter(|number| self.entries.contains_key(number))),
                key,
            )
        });
        let mut pending = Vec::from_iter(pending);
        pending.sort_unstable();
        for (numbers, key) in pending {
            if !numbers.is_empty() && rng.random() {
                self.synced_directory(key, Moment(pick(&numbers, rng) + 1));
            }
        }
    }

    /// Leaves each unit of a file as it was at some moment since its last sync, and the size too. Returns how many bytes that keeps.
    fn scatter_file(&mut self, key: FileKey, unit: u64, rng: &mut Random) -> u64 {
        let (is_strict, chance) = (self.is_strict(), pick(&CHANCES, rng));
        let is_size_apart = is_strict && rng.random();
        let size_known = match is_strict {
            true => self.keep_some_resizes(key, if is_size_apart { 0.5 } else { chance }, rng),
            false => self.committed,
        };
        let Some((mut size, sized_by)) = self.files.get(&key).map(|file| (file.size, file.sized_by)) else {
            return 0;
        };
        let drawn_size = is_size_apart.then(|| self.some_size(key, size, &(sized_by..size_known), rng));
        // A unit that was written back holds all earlier changes of it too.
        let (mut written, mut kept) = (Ranges::default(), Vec::new());
        for number in self.numbers_of(key, self.now()).into_iter().rev() {
            let Some(edit) = self.edit_mut(number) else {
                continue;
            };
            for piece in pieces(edit, unit, is_strict, rng) {
                // On ext4, only the journal can make a new block a part of the file.
                let can_be_found = number < size_known || !edit.new_pages.contains(piece.start / PAGE);
                if can_be_found && rng.random_bool(chance) {
                    written.insert(piece);
                }
            }
            for part in written.within(&edit.bytes) {
                if edit.is_write() && (sized_by..size_known).contains(&number) {
                    size = size.max(part.end);
                }
                kept.push((number, part));
            }
        }
        let (size, mut bytes) = (drawn_size.unwrap_or(size), 0);
        for (number, part) in kept {
            let Some(edit) = self.edit_mut(number) else {
                continue;
            };
            let before = edit.written();
            edit.pending.remove(&(part.start..part.end.min(size)));
            bytes += before - edit.written();
        }
        self.files.entry(key).and_modify(|file| file.size = size);
        bytes
    }

    /// Keeps a file's truncations, holes and preallocations up to one of them. Returns the number of the first that is lost and
    /// had changed the size.
    fn keep_some_resizes(&mut self, key: FileKey, chance: f64, rng: &mut Random) -> u64 {
        let resizes = self.changes_of(key).filter(|(it, _)| !it.edit.is_write());
        let resizes =
            Vec::from_iter(resizes.map(|(it, after)| (after.0 - 1, it.edit.new_size() != it.edit.old_size)));
        let last = resizes.iter().rposition(|_| rng.random_bool(chance));
        let (kept, lost) = resizes.split_at(last.map_or(0, |at| at + 1));
        kept.iter()
            .for_each(|&(number, _)| self.settle_resize(key, number));
        lost.iter().find(|it| it.1).map_or(self.next, |it| it.0)
    }

    /// A size that the writes with these numbers gave the file, or the end of a page on the way there.
    fn some_size(&self, key: FileKey, durable: u64, numbers: &Range<u64>, rng: &mut Random) -> u64 {
        let changes = self
            .changes_of(key)
            .filter(|(_, after)| numbers.contains(&(after.0 - 1)));
        let sizes = changes.map(|(it, _)| it.edit.new_size().max(durable));
        let mut sizes = Vec::from_iter([durable].into_iter().chain(sizes));
        sizes.dedup();
        let size = pick(&sizes, rng);
        match rng.random_ratio(1, 3) {
            true => (rng.random_range(durable / PAGE..=size / PAGE) * PAGE).max(durable),
            false => size,
        }
    }
}

fn pick<T: Copy>(choices: &[T], rng: &mut Random) -> T {
    choices[rng.random_range(0..choices.len())]
}

/// The parts of a file in which this change can reach the disk by itself.
fn pieces(edit: &Edit, unit: u64, is_strict: bool, rng: &mut Random) -> Vec<Range<u64>> {
    // A truncation writes zeros to the rest of its last page. On XFS, so does a hole that reaches the end of the file.
    let is_hole = edit.size == Size::SAME && edit.bytes.start.is_multiple_of(PAGE);
    let dirty = match edit.is_write() {
        true => ALL,
        false if is_strict && is_hole => edit.bytes.end / PAGE * PAGE..edit.bytes.end,
        false if is_strict => 0..edit.bytes.start.next_multiple_of(PAGE),
        false => 0..0,
    };
    let mut pieces = Vec::new();
    for part in edit.pending.within(&dirty) {
        let units_max = match unit < SECTOR {
            true => (1_u64 << rng.random_range(0..8)).max((part.end - part.start) / unit / PIECES_MAX),
            false => 1,
        };
        let mut at = part.start;
        while at < part.end {
            // ext4 shows a new block only once all of it is written.
            let unit = if edit.new_pages.contains(at / PAGE) {
                PAGE
            } else {
                unit
            };
            let start = at / unit * unit;
            at = (start + unit * rng.random_range(1..=units_max)).min(part.end.next_multiple_of(unit));
            pieces.push(start..at);
        }
    }
    pieces
}
