//! The loose versions of each key, joined into chains, and kept in the order of their writers.
//!
//! No update may be lost, so a transaction that read a version and wrote the key wrote the very next version. Versions that
//! follow each other in this way form a *chain*, and only the order of whole chains is open.

use std::collections::BTreeSet;

use crate::adjacency::Adjacency;
use crate::version_index::{Access, Dependency, NONE, Txn, VersionIndex};

#[derive(Clone, Copy)]
pub(super) struct Chain {
    pub(super) key: u32,
    /// The writers of its first version, and of its last.
    pub(super) first: Txn,
    pub(super) last: Txn,
    /// Its index in [`Chains::sorted`].
    pub(super) slot: u32,
}

/// All chains, by number.
pub(super) struct Chains {
    pub(super) all: Vec<Chain>,
    /// By chain: who read its last version, and whether they also wrote the key.
    readers: Adjacency<(Txn, bool)>,
    /// By version: its chain; none if it is not loose.
    of_version: Vec<u32>,
    /// The chains key by key, those of a key in their present order.
    sorted: Vec<u32>,
}

impl Chains {
    /// `place` gives a writer's place in the present order.
    pub(super) fn new(index: &VersionIndex<'_>, place: impl Fn(Txn) -> u32) -> Chains {
        let mut next = vec![NONE; index.writers.len()];
        let mut has_previous = vec![false; index.writers.len()];
        let mut reads = Vec::new();
        index.each_read(|txn, read, written| {
            let Some(version) = index
                .version_of(read)
                .filter(|_| read.at > index.ordered[read.key() as usize])
            else {
                return;
            };
            reads.push((version as u32, (txn, written.is_some())));
            if let Some(own) = written.map(|at| index.version(read.key(), at))
                && next[version] == NONE
                && !std::mem::replace(&mut has_previous[own], true)
            {
                next[version] = own as u32;
            }
        });
        let (mut all, mut sorted) = (Vec::<Chain>::new(), Vec::new());
        let mut of_version = vec![NONE; index.writers.len()];
        for key in 0..index.keys.len() as u32 {
            let begin = all.len();
            for mut version in index.version(key, index.ordered[key as usize])..index.version(key + 1, 0) {
                let first = index.writers[version];
                if first == NONE || has_previous[version] {
                    continue;
                }
                // A transaction may have appended several elements.
                if all[begin..].last().is_none_or(|before| before.first != first) {
                    sorted.push(all.len() as u32);
                    all.push(Chain {
                        key,
                        first,
                        last: first,
                        slot: 0,
                    });
                }
                let chain = all.len() - 1;
                while version != NONE as usize {
                    (of_version[version], all[chain].last) = (chain as u32, index.writers[version]);
                    version = next[version] as usize;
                }
            }
            sorted[begin..].sort_by_cached_key(|&chain| place(all[chain as usize].first));
        }
        sorted
            .iter()
            .zip(0..)
            .for_each(|(&chain, slot)| all[chain as usize].slot = slot);
        reads.retain(|&(version, _)| next[version as usize] == NONE);
        let readers = reads
            .iter()
            .map(|&(version, reader)| (of_version[version as usize], reader));
        Chains {
            readers: Adjacency::new(all.len(), readers),
            all,
            of_version,
            sorted,
        }
    }

    pub(super) fn get(&self, chain: u32) -> Chain {
        self.all[chain as usize]
    }

    /// The chain of the version that an access wrote or found.
    pub(super) fn of(&self, index: &VersionIndex<'_>, access: Access) -> Option<u32> {
        Some(self.of_version[index.version_of(access)?]).filter(|&chain| chain != NONE)
    }

    /// All who wrote a version of one of these chains, ascending.
    pub(super) fn writers(&self, index: &VersionIndex<'_>, chains: &BTreeSet<u32>) -> Vec<Txn> {
        let versions = self.of_version.iter().zip(&index.writers);
        let writers = versions.filter_map(|(chain, &writer)| chains.contains(chain).then_some(writer));
        Vec::from_iter(BTreeSet::from_iter(writers))
    }

    /// The chain of the same key that comes directly after this one at present, or directly before.
    pub(super) fn neighbour(&self, chain: u32, is_after: bool) -> Option<u32> {
        let Chain { key, slot, .. } = self.get(chain);
        let slot = if is_after { slot + 1 } else { slot.checked_sub(1)? };
        self.sorted
            .get(slot as usize)
            .copied()
            .filter(|&other| self.get(other).key == key)
    }

    /// The chains of the same key that come after this one at present.
    pub(super) fn after(&self, chain: u32) -> impl Iterator<Item = u32> {
        std::iter::successors(self.neighbour(chain, true), |&next| self.neighbour(next, true))
    }

    /// The chain that comes first at present among those of a key.
    pub(super) fn first_of(&self, key: u32) -> Option<u32> {
        let slot = self.all.partition_point(|chain| chain.key < key);
        self.sorted
            .get(slot)
            .copied()
            .filter(|&chain| self.get(chain).key == key)
    }

    pub(super) fn swap(&mut self, one: u32, other: u32) {
        let slots = [one, other].map(|chain| self.get(chain).slot);
        self.sorted.swap(slots[0] as usize, slots[1] as usize);
        (self.all[one as usize].slot, self.all[other as usize].slot) = (slots[1], slots[0]);
    }

    pub(super) fn read_count(&self, chain: u32) -> usize {
        self.readers.of(chain).len()
    }

    /// Who read the last version of a chain, and did not write the key.
    pub(super) fn readers(&self, chain: u32) -> impl Iterator<Item = Txn> {
        let readers = self.readers.of(chain).iter();
        readers
            .filter(|&&(reader, is_update)| reader != NONE && !is_update)
            .map(|&(reader, _)| reader)
    }

    /// Lets a transaction's read of a chain give no edges from now on.
    pub(super) fn waive(&mut self, chain: u32, reader: Txn) {
        let readers = self.readers.of_mut(chain).iter_mut();
        readers
            .filter(|(other, _)| *other == reader)
            .for_each(|(other, _)| *other = NONE);
    }

    /// The edges of these kinds that follow if one chain precedes another. All lead to the later one's first writer.
    pub(super) fn edges(
        &self,
        [earlier, later]: [u32; 2],
        kinds: u8,
    ) -> impl Iterator<Item = (Txn, Txn, Dependency)> {
        let to = self.get(later).first;
        let readers = self
            .readers
            .of(earlier)
            .iter()
            .filter(move |&&(reader, _)| reader != to && reader != NONE);
        let of_readers = readers.map(move |&(reader, is_update)| match is_update {
            true => (reader, to, Dependency::CursorWw),
            false => (reader, to, Dependency::Rw),
        });
        let all = of_readers.chain([(self.get(earlier).last, to, Dependency::Ww)]);
        all.filter(move |(.., kind)| kinds & kind.bit() != 0)
    }
}
