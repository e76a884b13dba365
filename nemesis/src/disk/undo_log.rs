//! The changes that are not durable yet, in order. Pure, so that it can be tested against a model.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use partita_generator::Random;
use rand::RngExt as _;

use super::Options;

/// One change, with the undo record.
#[derive(Debug)]
struct Entry<D, N> {
    /// When it was made, in milliseconds.
    at_ms: u64,
    /// The size of its undo record, in bytes.
    bytes: usize,
    change: Change<D, N>,
}

/// A change, of data or of names.
#[derive(Debug)]
pub(super) enum Change<D, N> {
    /// A change of this file's data or size.
    Data(FileKey, D),
    /// A change of names.
    Name(N),
}

/// Device and number of a file. While an entry holds the file open the number can't go to another.
pub(super) type FileKey = (u64, u64);

/// A change that the next commit of the journal makes durable.
#[derive(Debug)]
struct Committing {
    number: u64,
    /// The number of the event that added it to the commit.
    since: u64,
    /// The time of that event, in milliseconds.
    since_ms: u64,
}

/// The changes of one file's data.
#[derive(Debug, Default)]
struct File {
    /// Their numbers, ascending. Durable ones are removed lazily.
    changes: VecDeque<u64>,
    /// Those below this are committing.
    committing_below: u64,
}

/// A change of the names in a directory of a strict disk.
#[derive(Clone, Copy, Debug)]
struct NameChange {
    number: u64,
    /// Whether it is durable only with all earlier changes of names, in whichever directory.
    is_barrier: bool,
}

/// The changes that are not yet durable, each known by its number. They are numbered as they happened.
#[derive(Debug)]
pub(super) struct UndoLog<D, N> {
    entries: BTreeMap<u64, Entry<D, N>>,
    files: BTreeMap<FileKey, File>,
    committing: VecDeque<Committing>,
    pub(super) is_strict: bool,
    /// Only for a strict disk. Durable changes are removed lazily.
    directories: BTreeMap<FileKey, VecDeque<NameChange>>,
    next: u64,
    bytes: usize,
    commit_age_ms: u64,
    write_back_age_ms: u64,
    memory: usize,
    /// How many entries became durable only for lack of memory.
    pub(super) spilled: u64,
}

/// Marks a moment: what was pushed before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Moment(u64);

fn milliseconds(age: Duration) -> u64 {
    u64::try_from(age.as_millis()).map_or(u64::MAX / 2, |ms| ms.min(u64::MAX / 2))
}

impl<D, N> UndoLog<D, N> {
    pub(super) fn new(options: Options) -> Self {
        UndoLog {
            entries: BTreeMap::new(),
            files: BTreeMap::new(),
            committing: VecDeque::new(),
            is_strict: false,
            directories: BTreeMap::new(),
            next: 0,
            bytes: 0,
            commit_age_ms: milliseconds(options.commit_age),
            write_back_age_ms: milliseconds(options.write_back_age),
            memory: options.memory,
            spilled: 0,
        }
    }

    /// From now on there is no journal that commits more than was synced.
    pub(super) fn make_strict(&mut self) {
        self.is_strict = true;
        self.commit_age_ms = self.write_back_age_ms;
    }

    /// The next change that is pushed is one of the names in this directory.
    pub(super) fn place_next(&mut self, directory: FileKey, is_barrier: bool) {
        if !self.is_strict {
            return;
        }
        let changes = self.directories.entry(directory).or_default();
        let durable = changes
            .iter()
            .take_while(|old| !self.entries.contains_key(&old.number));
        changes.drain(..durable.count());
        let number = self.next;
        changes.push_back(NameChange { number, is_barrier });
    }

    /// Records a change. Returns the changes that this made durable.
    pub(super) fn push(&mut self, now_ms: u64, bytes: usize, change: Change<D, N>) -> Vec<Change<D, N>> {
        let mut settled = self.write_back(now_ms);
        let number = self.next;
        self.next += 1;
        self.bytes += bytes;
        match change {
            Change::Data(key, _) => {
                let file = self.files.entry(key).or_default();
                while file
                    .changes
                    .front()
                    .is_some_and(|old| !self.entries.contains_key(old))
                {
                    file.changes.pop_front();
                }
                file.changes.push_back(number);
            }
            Change::Name(_) => self.committing.push_back(Committing {
                number,
                since: number,
                since_ms: now_ms,
            }),
        }
        let entry = Entry {
            at_ms: now_ms,
            bytes,
            change,
        };
        self.entries.insert(number, entry);
        while self.bytes > self.memory {
            let Some(change) = self.pop_first() else { break };
            self.spilled += 1;
            settled.push(change);
        }
        settled
    }

    /// Adds the file's current changes to the next journal commit.
    pub(super) fn add_to_next_commit(&mut self, now_ms: u64, key: FileKey) {
        let Some(file) = self.files.get_mut(&key).filter(|_| !self.is_strict) else {
            return;
        };
        let first = file
            .changes
            .partition_point(|number| *number < file.committing_below);
        let since = self.next;
        self.next += 1;
        file.committing_below = since;
        self.committing
            .extend(file.changes.range(first..).map(|&number| Committing {
                number,
                since,
                since_ms: now_ms,
            }));
    }

    fn pop_first(&mut self) -> Option<Change<D, N>> {
        let (_, entry) = self.entries.pop_first()?;
        self.bytes -= entry.bytes;
        Some(entry.change)
    }

    /// Takes these out; some may be gone already.
    fn settle(&mut self, numbers: impl IntoIterator<Item = u64>) -> Vec<Change<D, N>> {
        let entries = numbers
            .into_iter()
            .filter_map(|number| self.entries.remove(&number));
        let settled = entries.map(|entry| {
            self.bytes -= entry.bytes;
            entry.change
        });
        settled.collect()
    }

    /// Commits the journal: the waiting changes that meet the condition become durable.
    fn commit(&mut self, is_in: impl Fn(&Committing) -> bool) -> Vec<Change<D, N>> {
        let count = self
            .committing
            .iter()
            .take_while(|waiting| is_in(waiting))
            .count();
        let numbers: Vec<u64> = self
            .committing
            .drain(..count)
            .map(|waiting| waiting.number)
            .collect();
        self.settle(numbers)
    }

    /// Makes the changes durable that have reached their age limit.
    pub(super) fn write_back(&mut self, now_ms: u64) -> Vec<Change<D, N>> {
        let commit_age_ms = self.commit_age_ms;
        let mut settled = self.commit(|waiting| waiting.since_ms + commit_age_ms < now_ms);
        while let Some(oldest) = self.entries.first_entry()
            && oldest.get().at_ms + self.write_back_age_ms < now_ms
        {
            settled.extend(self.pop_first());
        }
        settled
    }

    /// The present moment. Take it before an fsync begins, which may miss later changes.
    pub(super) fn now(&self) -> Moment {
        Moment(self.next)
    }

    /// An fsync of this file, begun at that moment, is done: its data is durable, and unless the disk is strict, all names.
    pub(super) fn synced_file(&mut self, key: FileKey, begun: Moment) -> Vec<Change<D, N>> {
        let mut settled = self.commit_unless_strict(begun);
        if let Some(file) = self.files.get_mut(&key) {
            let count = file.changes.partition_point(|number| *number < begun.0);
            let numbers: Vec<u64> = file.changes.drain(..count).collect();
            if file.changes.is_empty() {
                self.files.remove(&key);
            }
            settled.extend(self.settle(numbers));
        }
        settled
    }

    /// The changes of this file's data that are not durable, in order, each with the moment after it.
    pub(super) fn changes_of(&self, key: FileKey) -> impl DoubleEndedIterator<Item = (&D, Moment)> {
        let numbers = self.files.get(&key).into_iter().flat_map(|file| &file.changes);
        numbers.filter_map(|number| match &self.entries.get(number)?.change {
            Change::Data(_, data) => Some((data, Moment(number + 1))),
            Change::Name(_) => None,
        })
    }

    /// Makes this file durable up to the last change that meets the condition.
    pub(super) fn synced_up_to(&mut self, key: FileKey, is_it: impl Fn(&D) -> bool) -> Vec<Change<D, N>> {
        let last = self.changes_of(key).rfind(|(data, _)| is_it(data));
        let after = last.map(|(_, after)| after);
        after.map_or_else(Vec::new, |after| self.synced_file(key, after))
    }

    /// A sync of a part of this file, begun at that moment, is done. `is_left` takes that part out of each earlier change, and
    /// says whether anything is left of it. Unless the disk is strict, all names are durable.
    pub(super) fn synced_part(
        &mut self,
        key: FileKey,
        begun: Moment,
        mut is_left: impl FnMut(&mut D) -> bool,
    ) -> Vec<Change<D, N>> {
        let mut settled = self.commit_unless_strict(begun);
        let mut durable: Vec<u64> = Vec::new();
        if let Some(file) = self.files.get_mut(&key) {
            file.changes.retain(|&number| {
                let stays = match self.entries.get_mut(&number).map(|entry| &mut entry.change) {
                    Some(Change::Data(_, data)) => number >= begun.0 || is_left(data),
                    _ => false,
                };
                durable.extend((!stays).then_some(number));
                stays
            });
        }
        settled.extend(self.settle(durable));
        settled
    }

    fn commit_unless_strict(&mut self, begun: Moment) -> Vec<Change<D, N>> {
        match self.is_strict {
            true => Vec::new(),
            false => self.synced_names(begun),
        }
    }

    /// An fsync of this directory, begun at that moment, is done: its names are durable, and unless the disk is strict, all others.
    pub(super) fn synced_directory(&mut self, key: FileKey, begun: Moment) -> Vec<Change<D, N>> {
        if !self.is_strict {
            return self.synced_names(begun);
        }
        let mut synced = self.directories.remove(&key).unwrap_or_default();
        let later = synced.split_off(synced.partition_point(|change| change.number < begun.0));
        if !later.is_empty() {
            self.directories.insert(key, later);
        }
        let barrier = synced.iter().rfind(|change| change.is_barrier);
        let mut settled = self.synced_names(Moment(barrier.map_or(0, |change| change.number)));
        settled.extend(self.settle(synced.iter().map(|change| change.number)));
        settled
    }

    /// A strict disk has written about half of the directories by itself, each at some time.
    pub(super) fn write_back_some_directories(&mut self, rng: &mut Random) -> Vec<Change<D, N>> {
        let mut written = Vec::new();
        for (key, changes) in &self.directories {
            if rng.random() {
                let last = changes[rng.random_range(0..changes.len())];
                written.push((*key, Moment(last.number + 1)));
            }
        }
        let written = written.into_iter();
        written
            .flat_map(|(key, at)| self.synced_directory(key, at))
            .collect()
    }

    /// All changes of names before that moment are durable.
    fn synced_names(&mut self, begun: Moment) -> Vec<Change<D, N>> {
        self.commit(|waiting| waiting.since < begun.0)
    }

    /// Takes all changes, in order. They must be undone in reverse.
    pub(super) fn take(&mut self) -> Vec<Change<D, N>> {
        self.bytes = 0;
        self.files.clear();
        self.directories.clear();
        self.committing.clear();
        let entries = std::mem::take(&mut self.entries);
        entries.into_values().map(|entry| entry.change).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Log = UndoLog<&'static str, &'static str>;
    const A: FileKey = (1, 1);
    const B: FileKey = (1, 2);

    fn names(changes: &[Change<&'static str, &'static str>]) -> Vec<&'static str> {
        let name = |change: &Change<_, _>| match change {
            Change::Data(_, name) | Change::Name(name) => *name,
        };
        changes.iter().map(name).collect()
    }

    fn log(memory: usize) -> Log {
        Log::new(Options {
            memory,
            ..Options::default()
        })
    }

    #[test]
    fn fsync_covers_only_earlier_changes() {
        let mut log = log(100);
        log.push(0, 1, Change::Name("create a"));
        log.push(0, 1, Change::Data(A, "a1"));
        log.push(0, 1, Change::Data(B, "b1"));
        let begun = log.now();
        log.push(0, 1, Change::Data(A, "a2"));
        log.push(0, 1, Change::Name("rename a"));
        assert_eq!(names(&log.synced_file(A, begun)), ["create a", "a1"]);
        assert_eq!(names(&log.synced_names(log.now())), ["rename a"]);
        assert_eq!(names(&log.take()), ["b1", "a2"]);
        assert!(log.take().is_empty() && log.bytes == 0);
    }

    #[test]
    fn names_are_durable_after_5_s_and_data_after_35() {
        let mut log = log(100);
        log.push(0, 1, Change::Name("create a"));
        log.push(0, 1, Change::Data(A, "old"));
        log.push(4_000, 1, Change::Data(A, "young"));
        assert!(log.write_back(5_000).is_empty());
        assert_eq!(names(&log.write_back(5_001)), ["create a"]);
        assert!(log.write_back(35_000).is_empty());
        assert_eq!(names(&log.write_back(35_001)), ["old"]);
        assert_eq!(names(&log.take()), ["young"]);
    }

    #[test]
    fn data_can_join_the_journal_commit() {
        let mut log = log(100);
        log.push(0, 1, Change::Data(A, "a1"));
        log.push(0, 1, Change::Data(B, "b1"));
        log.add_to_next_commit(1_000, A);
        log.push(2_000, 1, Change::Data(A, "a2"));
        log.add_to_next_commit(3_000, A);
        log.push(3_000, 1, Change::Data(A, "a3"));
        assert!(log.write_back(6_000).is_empty());
        assert_eq!(names(&log.write_back(6_001)), ["a1"]);
        assert_eq!(names(&log.synced_names(log.now())), ["a2"]);
        assert_eq!(names(&log.synced_file(A, log.now())), ["a3"]);
        assert_eq!(names(&log.take()), ["b1"]);
    }

    #[test]
    fn data_that_joins_the_commit_during_an_fsync_of_another_file_stays_pending() {
        let mut log = log(100);
        log.push(0, 1, Change::Data(A, "a1"));
        log.push(0, 1, Change::Data(B, "b1"));
        let begun = log.now();
        log.push(0, 1, Change::Name("rename"));
        log.add_to_next_commit(0, A);
        log.add_to_next_commit(0, B);
        assert!(log.synced_names(begun).is_empty());
        assert_eq!(names(&log.synced_file(A, begun)), ["a1"]);
        assert_eq!(names(&log.take()), ["b1", "rename"]);
    }

    #[test]
    fn the_oldest_changes_become_durable_at_the_memory_limit() {
        let mut log = log(10);
        log.push(0, 4, Change::Data(A, "old"));
        log.push(0, 4, Change::Data(A, "young"));
        assert_eq!(names(&log.push(1, 7, Change::Name("big"))), ["old", "young"]);
        assert_eq!((log.spilled, log.bytes), (2, 7));
        assert_eq!(
            names(&log.push(1, 11, Change::Name("too big"))),
            ["big", "too big"]
        );
        assert_eq!((log.spilled, log.bytes), (4, 0));
    }

    /// The cost of an fsync does not depend on the pending changes of other files, and durable changes take no memory.
    #[test]
    fn durable_changes_are_freed() {
        let mut log = log(usize::MAX);
        log.push(0, 1, Change::Data(B, "first"));
        for number in 0..10_000 {
            log.push(number * 50, 1, Change::Data(A, "a"));
            log.push(number * 50, 1, Change::Data(B, "b"));
            log.push(number * 50, 1, Change::Name("name"));
            log.synced_file(A, log.now());
        }
        let kept = log.files.values().map(|file| file.changes.len()).sum::<usize>();
        assert!(
            log.entries.len() < 800 && kept < 800,
            "{} {kept}",
            log.entries.len()
        );
        assert!(log.committing.is_empty() && log.files.len() == 1);
    }
}
