//! Works out which versions of the string the reads show, and which write or append made each.

use rustc_hash::FxHashMap;

use super::ids::{EntryId, Piece, PrefixId, Time, VersionId};
use super::{Action, Strings};
use crate::monitor::register;
use crate::subhistory::Entry;

/// A guess compares only this many of the latest operations that could have supplied a piece. That bounds its cost when one piece
/// is written or appended very often.
const CANDIDATES_MAX: usize = 16;

/// The string before any operation.
const INITIAL: VersionId = VersionId::new(register::INITIAL as usize);

/// What the string was at some time. The same text is another version if it started from another write.
#[derive(Clone, Copy)]
pub(super) struct Version {
    /// The version that was appended to. A written version has none, and nor has the initial one.
    pub(super) parent: Option<VersionId>,
    /// The write or append that made it. The initial version needs none; if any other has none, no read of it can be
    /// explained, and the judgement fails.
    pub(super) maker: Option<EntryId>,
    /// The read that ended first among those that show this version, whole or as their beginning. The initial version has none.
    pub(super) first_reader: Option<EntryId>,
    /// If no append was left to make it: the version that the first append of its piece made instead.
    pub(super) rival: Option<VersionId>,
    /// The version can't have existed before this time: the latest invocation among its maker and the makers of its ancestors.
    earliest: Time,
    /// When a second operation began that could have supplied one of its pieces. A read that ends then or later is ambiguous.
    ambiguous_from: Time,
}

/// The versions that the reads among some entries show.
pub(super) struct Versions<'a> {
    pub(super) strings: &'a Strings,
    pub(super) entries: &'a [Entry],
    /// The entries that write each piece, and those that append it, in the order of their invocations.
    writes: FxHashMap<Piece, Vec<EntryId>>,
    appends: FxHashMap<Piece, Vec<EntryId>>,
    all: Vec<Version>,
    /// Each version, by the write that it started from, if any, and its text.
    known: FxHashMap<(Option<EntryId>, PrefixId), VersionId>,
    /// For each entry, the version that it made or read.
    by_entry: Vec<Option<VersionId>>,
    ambiguous_reads: Vec<EntryId>,
}

impl<'a> Versions<'a> {
    /// The reads in `left_out`, which is sorted, are treated as if they had not happened.
    pub(super) fn new(strings: &'a Strings, entries: &'a [Entry], left_out: &[EntryId]) -> Versions<'a> {
        let initial = Version {
            parent: None,
            maker: None,
            first_reader: None,
            rival: None,
            earliest: Time::START,
            ambiguous_from: Time::INFINITY,
        };
        let mut versions = Versions {
            strings,
            entries,
            writes: FxHashMap::default(),
            appends: FxHashMap::default(),
            all: vec![initial],
            known: FxHashMap::default(),
            by_entry: vec![None; entries.len()],
            ambiguous_reads: Vec::new(),
        };
        let mut reads = Vec::new();
        for (index, entry) in entries.iter().enumerate() {
            let id = EntryId::new(index);
            match strings.action(entry) {
                Action::Write(piece) => versions.writes.entry(piece).or_default().push(id),
                Action::Append(piece) => versions.appends.entry(piece).or_default().push(id),
                Action::Read { found, has_one_split } => {
                    if entry.deadline.is_some() && left_out.binary_search(&id).is_err() {
                        reads.push((Time::ended(entry), id, found, has_one_split));
                    }
                }
                Action::ImpossibleRead => {}
            }
        }
        // A read can only show operations that began before it ended. So the read that ends first has the least choice, and
        // chooses first.
        reads.sort_unstable();
        for (ended, read, found, has_one_split) in reads {
            let version = versions.shown_by(read, found);
            versions.by_entry[read.index()] = Some(version);
            if !has_one_split || versions.get(version).ambiguous_from <= ended {
                versions.ambiguous_reads.push(read);
            }
        }
        versions.ambiguous_reads.sort_unstable();
        versions
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    pub(super) fn get(&self, version: VersionId) -> &Version {
        &self.all[version.index()]
    }

    /// The version that an entry made or read. A change has none if no read shows it, and a read has none if it is impossible,
    /// left out, or of unknown outcome.
    pub(super) fn of_entry(&self, entry: EntryId) -> Option<VersionId> {
        self.by_entry[entry.index()]
    }

    /// The reads whose versions are a guess, sorted.
    pub(super) fn ambiguous_reads(&self) -> &[EntryId] {
        &self.ambiguous_reads
    }

    fn began(&self, entry: EntryId) -> Time {
        Time::began(&self.entries[entry.index()])
    }

    fn ended(&self, entry: EntryId) -> Time {
        Time::ended(&self.entries[entry.index()])
    }

    /// How many of these `changes` began early enough for `read` to see them.
    fn count_in_time(&self, changes: &[EntryId], read: EntryId) -> usize {
        let ended = self.ended(read);
        changes.partition_point(|&change| self.began(change) <= ended)
    }

    /// The version that `read` shows. If that is new, it is added, and so are those of its ancestors that are new.
    fn shown_by(&mut self, read: EntryId, found: PrefixId) -> VersionId {
        let prefixes = &self.strings.prefixes;
        let first = prefixes[found.index()].first;
        let (write, ambiguous_from) = self.choose_write(first, read);

        // Take pieces off the end until what remains is a known version, or only the first piece.
        let (mut prefix, mut taken_off) = (found, Vec::new());
        let mut version = loop {
            if let Some(&known) = self.known.get(&(write, prefix)) {
                break known;
            }
            if let Some(shorter) = prefixes[prefix.index()].shorter {
                taken_off.push(prefix);
                prefix = shorter;
                continue;
            }
            let start = if write.is_none() && first == self.strings.initial {
                self.all[INITIAL.index()].ambiguous_from = ambiguous_from;
                INITIAL
            } else {
                self.add(Version {
                    parent: None,
                    maker: write,
                    first_reader: Some(read),
                    rival: None,
                    earliest: write.map_or(Time::START, |write| self.began(write)),
                    ambiguous_from,
                })
            };
            self.known.insert((write, prefix), start);
            break start;
        };
        // Each piece that is put back makes a new version.
        for prefix in taken_off.into_iter().rev() {
            version = self.add(self.appended(version, prefixes[prefix.index()].last, read));
            self.known.insert((write, prefix), version);
        }
        version
    }

    /// Chooses the write that the string of `read` started from, and says from when on there was a choice. There is no write if the
    /// string started as the initial one, or if no entry writes `piece`.
    fn choose_write(&self, piece: Piece, read: EntryId) -> (Option<EntryId>, Time) {
        let writes = self.writes.get(&piece).map_or(&[][..], Vec::as_slice);
        // The initial string counts as the first source of its piece.
        let (first_source, second_source) = if piece == self.strings.initial {
            (None, writes.first())
        } else {
            (writes.first(), writes.get(1))
        };
        // The guess is the latest write that was over when the read began, because a write that overlaps the read
        // usually takes effect too late for it. If none of the candidates was over, the guess is the first source.
        let in_time = &writes[..self.count_in_time(writes, read)];
        let mut candidates = in_time.iter().rev().take(CANDIDATES_MAX);
        let latest = candidates.find(|&&write| self.ended(write) < self.began(read));
        let ambiguous_from = second_source.map_or(Time::INFINITY, |&write| self.began(write));
        (latest.or(first_source).copied(), ambiguous_from)
    }

    /// The version that `read` shows to have followed `parent` by an append of `piece`. This chooses the append.
    fn appended(&self, parent: VersionId, piece: Piece, read: EntryId) -> Version {
        let before = self.get(parent);
        let appends = self.appends.get(&piece).map_or(&[][..], Vec::as_slice);
        // If all began too late, the first is taken all the same. The monitor of registers then finds the violation, and the append
        // is in the counterexample, where a later read may need it.
        let in_time = self.count_in_time(appends, read).max(1);
        let candidates = appends.iter().take(in_time).rev().take(CANDIDATES_MAX).copied();
        let unused = candidates.filter(|&append| self.of_entry(append).is_none());
        // An append that was over before the parent could exist is the last resort. Of the others, the one that ends first is
        // taken, which saves those that end later for later versions.
        let maker = unused.min_by_key(|&append| (self.ended(append) < before.earliest, self.ended(append)));
        let rival = match maker {
            Some(_) => None,
            None => appends.first().and_then(|&append| self.of_entry(append)),
        };
        let maker_began = maker.map_or(Time::START, |append| self.began(append));
        let second_began = appends
            .get(1)
            .map_or(Time::INFINITY, |&append| self.began(append));
        Version {
            parent: Some(parent),
            maker,
            first_reader: Some(read),
            rival,
            earliest: maker_began.max(before.earliest),
            ambiguous_from: second_began.min(before.ambiguous_from),
        }
    }

    fn add(&mut self, version: Version) -> VersionId {
        let id = VersionId::new(self.all.len());
        if let Some(maker) = version.maker {
            self.by_entry[maker.index()] = Some(id);
        }
        self.all.push(version);
        id
    }
}
