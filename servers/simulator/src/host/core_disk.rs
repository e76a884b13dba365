//! The disk of a core: synced writes survive a crash, and so may a prefix of the others.
//!
//! A crash may tear the last write that reached the disk. Recovery cuts it off, so to a core it looks lost. Bit rot is
//! detected by a checksum, and the node then does not start, because its promises are unknown.

use std::sync::Arc;

use partita_protocols::{OnDisk, Random, WriteId};
use rand::RngExt;

/// The length and the checksum in front of a record.
const HEADER_BYTES: usize = 8;

/// What a node has on disk.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    snapshot: Option<Arc<[u8]>>,
    /// The records that are synced.
    records: Vec<Vec<u8>>,
    /// Whether a crash has torn the record after them.
    torn: bool,
    /// The unsynced writes, in order.
    unsynced: Vec<(WriteId, Write)>,
    syncing: bool,
    /// Whether it reports writes as durable while they are only in the process's memory (the defect `unsynced-acks`).
    lies: bool,
}

/// A write, on its way to the disk.
#[derive(Debug)]
enum Write {
    Record(Vec<u8>),
    Compact {
        snapshot: Arc<[u8]>,
        records: Vec<Vec<u8>>,
    },
}

impl Disk {
    pub(crate) fn new(lies: bool) -> Disk {
        Disk {
            lies,
            ..Disk::default()
        }
    }

    pub(crate) fn lies(&self) -> bool {
        self.lies
    }

    /// Whether every write would survive a crash.
    pub(crate) fn is_synced(&self) -> bool {
        self.unsynced.is_empty()
    }

    /// Cuts off a torn write, as recovery does first. Returns whether there was one.
    pub(crate) fn repair(&mut self) -> bool {
        std::mem::take(&mut self.torn)
    }

    /// What recovery reads.
    pub(crate) fn contents(&self) -> OnDisk<'_> {
        OnDisk::new(self.snapshot.as_deref(), &self.records)
    }

    pub(crate) fn append(&mut self, write: WriteId, record: Vec<u8>) {
        self.unsynced.push((write, Write::Record(record)));
    }

    pub(crate) fn compact(&mut self, write: WriteId, snapshot: Arc<[u8]>, records: Vec<Vec<u8>>) {
        self.unsynced.push((write, Write::Compact { snapshot, records }));
    }

    fn apply(&mut self, write: Write) {
        match write {
            Write::Record(record) => self.records.push(record),
            Write::Compact { snapshot, records } => {
                self.snapshot = Some(snapshot);
                self.records = records;
            }
        }
    }

    /// Begins to sync all unsynced writes, unless there are none or a sync is under way. Returns the last write that it
    /// covers.
    pub(crate) fn begin_sync(&mut self) -> Option<WriteId> {
        let last = self.unsynced.last().filter(|_| !self.syncing)?.0;
        self.syncing = true;
        Some(last)
    }

    /// Ends a sync: all writes up to this one are durable.
    pub(crate) fn end_sync(&mut self, last: WriteId) {
        let covered = self.unsynced.partition_point(|(write, _)| *write <= last);
        let covered: Vec<_> = self.unsynced.drain(..covered).collect();
        covered.into_iter().for_each(|(_, write)| self.apply(write));
        self.syncing = false;
    }

    /// A crash in which a prefix of the unsynced writes reaches the disk, the last one only in part. Returns the number of
    /// lost writes.
    pub(crate) fn tear(&mut self, random: &mut Random) -> usize {
        if self.lies || self.unsynced.is_empty() {
            return self.crash(random);
        }
        let intact = random.random_range(0..self.unsynced.len());
        let mut rest = self.unsynced.split_off(intact);
        let lost = rest.len();
        for (_, write) in std::mem::take(&mut self.unsynced) {
            self.apply(write);
        }
        // A torn snapshot is never renamed into place, so the old state is still there.
        if let (_, Write::Record(record)) = rest.swap_remove(0) {
            // Recovery drops the record wherever it is cut, but stored scenarios depend on this draw.
            let _cut_at = random.random_range(1..HEADER_BYTES + record.len());
            self.torn = true;
        }
        self.syncing = false;
        lost
    }

    /// A crash: a random prefix of the unsynced writes survives. The records that come with a snapshot may survive without
    /// it. Returns the number of lost writes.
    pub(crate) fn crash(&mut self, random: &mut Random) -> usize {
        let surviving = if self.lies {
            0
        } else {
            random.random_range(0..=self.unsynced.len())
        };
        let mut writes = std::mem::take(&mut self.unsynced)
            .into_iter()
            .map(|(_, write)| write);
        writes
            .by_ref()
            .take(surviving)
            .for_each(|write| self.apply(write));
        let lost = writes.len();
        if let Some(Write::Compact { records, .. }) = writes.next()
            && !self.lies
            && random.random_bool(0.5)
        {
            self.records.extend(records);
        }
        self.syncing = false;
        lost
    }

    /// The end of a process, which loses no write. Returns their number, as [`Disk::crash`] does.
    pub(crate) fn keep_all(&mut self) -> usize {
        for (_, write) in std::mem::take(&mut self.unsynced) {
            self.apply(write);
        }
        self.syncing = false;
        0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn a_crash_keeps_what_was_synced_and_a_prefix_of_the_rest() {
        let mut lost_some = [false; 4];
        for seed in 0..100 {
            let mut random = Random::seed_from_u64(seed);
            let mut disk = Disk::default();
            disk.append(WriteId(1), vec![1]);
            let last = disk.begin_sync().expect("something to sync");
            disk.append(WriteId(2), vec![2]);
            assert_eq!(disk.begin_sync(), None, "one at a time");
            disk.append(WriteId(3), vec![3]);
            disk.append(WriteId(4), vec![4]);
            disk.end_sync(last);
            let lost = disk.crash(&mut random);
            assert_eq!(disk.records, &[[1], [2], [3], [4]][..4 - lost]);
            lost_some[lost] = true;
        }
        assert_eq!(lost_some, [true; 4], "every prefix may survive");
    }

    #[test]
    fn a_snapshot_takes_the_place_of_the_log_whole_or_not_at_all() {
        let mut seen = std::collections::BTreeSet::new();
        for seed in 0..100 {
            let mut random = Random::seed_from_u64(seed);
            let mut disk = Disk::default();
            disk.append(WriteId(1), vec![1]);
            disk.end_sync(WriteId(1));
            disk.compact(WriteId(2), [9].into(), vec![vec![2]]);
            disk.append(WriteId(3), vec![3]);
            disk.crash(&mut random);
            seen.insert((
                disk.snapshot.as_deref().map(<[u8]>::to_vec),
                disk.records.concat(),
            ));
        }
        let expected = [
            (None, vec![1]),
            (None, vec![1, 2]),
            (Some(vec![9]), vec![2]),
            (Some(vec![9]), vec![2, 3]),
        ];
        assert_eq!(seen, expected.into());
    }

    #[test]
    fn a_write_that_is_torn_is_cut_off_with_all_behind_it() {
        let mut left = std::collections::BTreeSet::new();
        for seed in 0..100 {
            let mut random = Random::seed_from_u64(seed);
            let mut disk = Disk::default();
            disk.append(WriteId(1), vec![1]);
            disk.end_sync(WriteId(1));
            disk.append(WriteId(2), vec![2]);
            disk.append(WriteId(3), vec![3]);
            let lost = disk.tear(&mut random);
            assert!(disk.torn, "seed {seed}");
            assert!(disk.repair(), "seed {seed}");
            assert!(!disk.repair(), "seed {seed}: it is cut off once");
            left.insert((lost, disk.records.concat()));
        }
        assert_eq!(left, [(2, vec![1]), (1, vec![1, 2])].into());
        let mut idle = Disk::default();
        assert_eq!(idle.tear(&mut Random::seed_from_u64(1)), 0);
        assert!(!idle.repair(), "there was nothing to tear");
    }

    #[test]
    fn a_disk_that_lies_loses_all_that_it_lied_about() {
        let mut random = Random::seed_from_u64(1);
        let mut disk = Disk::new(true);
        disk.append(WriteId(1), vec![1]);
        assert_eq!(disk.crash(&mut random), 1);
        assert!(disk.records.is_empty());
    }
}
