//! Maps the kernel's FUSE node numbers to inodes.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;

use super::inode::Inode;
use super::rules::FileKey;

/// The kernel's number of the root (FUSE_ROOT_ID).
const ROOT: u64 = 1;

#[derive(Debug)]
struct KnownInode {
    inode: Arc<Inode>,
    /// The kernel's lookup count.
    lookups: u64,
}

#[derive(Debug)]
struct Numbers {
    by_number: BTreeMap<u64, KnownInode>,
    by_key: BTreeMap<FileKey, u64>,
    next: u64,
}

/// The numbers that the kernel knows.
#[derive(Debug)]
pub(super) struct InodeTable(Mutex<Numbers>);

impl InodeTable {
    pub(super) fn new(root: Arc<Inode>) -> InodeTable {
        let by_key = BTreeMap::from([(root.key, ROOT)]);
        let known = KnownInode {
            inode: root,
            lookups: 1,
        };
        InodeTable(Mutex::new(Numbers {
            by_number: BTreeMap::from([(ROOT, known)]),
            by_key,
            next: ROOT + 1,
        }))
    }

    /// The inode with this number.
    pub(super) fn get(&self, number: u64) -> io::Result<Arc<Inode>> {
        let known = self.0.lock();
        let known = known.by_number.get(&number);
        let gone = || io::Error::from_raw_os_error(nix::errno::Errno::ESTALE as i32);
        known.map(|known| Arc::clone(&known.inode)).ok_or_else(gone)
    }

    /// All inodes that the kernel knows.
    pub(super) fn numbers(&self) -> Vec<u64> {
        self.0.lock().by_number.keys().copied().collect()
    }

    /// The files that are open or mapped.
    pub(super) fn open_files(&self) -> Vec<Arc<Inode>> {
        let numbers = self.0.lock();
        let all = numbers.by_number.values().map(|known| &known.inode);
        all.filter(|inode| inode.opened.load(Relaxed) > 0)
            .cloned()
            .collect()
    }

    /// Takes back all numbers but the root's. The kernel then takes each file for a new one, as after a boot: it has no
    /// pages of it, and no error of an earlier write to report to the next fsync.
    pub(super) fn clear(&self) {
        let mut numbers = self.0.lock();
        numbers.by_number.retain(|&number, _| number == ROOT);
        numbers.by_key.retain(|_, number| *number == ROOT);
    }

    /// Looks a name up, and increments its lookup count.
    pub(super) fn look_up(&self, directory: &Inode, name: &OsStr) -> io::Result<(u64, Arc<Inode>)> {
        let found = Inode::at(directory, name)?;
        let mut numbers = self.0.lock();
        if let Some(&number) = numbers.by_key.get(&found.key)
            && let Some(known) = numbers.by_number.get_mut(&number)
        {
            known.lookups += 1;
            return Ok((number, Arc::clone(&known.inode)));
        }
        let number = numbers.next;
        numbers.next += 1;
        let inode = Arc::new(found);
        numbers.by_key.insert(inode.key, number);
        let known = KnownInode {
            inode: Arc::clone(&inode),
            lookups: 1,
        };
        numbers.by_number.insert(number, known);
        Ok((number, inode))
    }

    /// Decrements a lookup count.
    pub(super) fn forget(&self, number: u64, lookups: u64) {
        let mut numbers = self.0.lock();
        let Some(known) = numbers.by_number.get_mut(&number) else {
            return;
        };
        known.lookups = known.lookups.saturating_sub(lookups);
        if known.lookups == 0
            && number != ROOT
            && let Some(known) = numbers.by_number.remove(&number)
        {
            numbers.by_key.remove(&known.inode.key);
        }
    }
}
