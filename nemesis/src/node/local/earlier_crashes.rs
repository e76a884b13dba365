//! Keeps the copies of a node's earlier crashes, because only the verdict tells which of them matters.
//!
//! Each is a folder of hard links, so a file that did not change between two crashes takes its room once.

use std::collections::VecDeque;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The folder for the data at earlier crashes, within the node's folder. It is gone when the run ends.
pub const EARLIER_CRASHES: &str = "data-at-earlier-crashes";

/// Beyond any of these limits, the oldest copies are removed.
const BYTES_MAX: u64 = 64 << 20;
const ENTRIES_MAX: usize = 16_384;
const CRASHES_MAX: usize = 256;

#[derive(Debug)]
struct Kept {
    number: usize,
    /// The size of the files that no later copy has.
    bytes: u64,
    entries: usize,
}

#[derive(Debug)]
pub(super) struct EarlierCrashes {
    folder: PathBuf,
    copies: VecDeque<Kept>,
}

impl EarlierCrashes {
    pub(super) fn new(node_folder: &Path) -> EarlierCrashes {
        EarlierCrashes {
            folder: node_folder.join(EARLIER_CRASHES),
            copies: VecDeque::new(),
        }
    }

    fn path(&self, number: usize) -> PathBuf {
        self.folder.join(number.to_string())
    }

    /// Keeps the crash with this number, which is in `copy`. Its entries come with whether they are directories, these first.
    pub(super) fn add<'a>(
        &mut self,
        number: usize,
        copy: &Path,
        entries: impl ExactSizeIterator<Item = (&'a Path, bool)>,
    ) -> io::Result<()> {
        let (folder, count) = (self.path(number), entries.len());
        fs::create_dir_all(&folder)?;
        for (path, is_directory) in entries {
            let linked = match is_directory {
                true => fs::create_dir(folder.join(path)),
                false => fs::hard_link(copy.join(path), folder.join(path)),
            };
            linked.inspect_err(|_| _ = fs::remove_dir_all(&folder))?;
        }
        self.copies.push_back(Kept {
            number,
            bytes: 0,
            entries: count,
        });
        Ok(())
    }

    /// Notes that this many bytes of the copy that was added last are in no other, and removes what exceeds the limits.
    pub(super) fn charge(&mut self, bytes: u64) {
        if let Some(last) = self.copies.back_mut() {
            last.bytes = bytes;
        }
        while (self.copies.len() > CRASHES_MAX
            || self.copies.iter().map(|it| it.bytes).sum::<u64>() > BYTES_MAX
            || self.copies.iter().map(|it| it.entries).sum::<usize>() > ENTRIES_MAX)
            && let Some(oldest) = self.copies.pop_front()
        {
            let _ = fs::remove_dir_all(self.path(oldest.number));
        }
    }

    /// Moves the crash with this number to a path that is free.
    pub(super) fn take(&self, number: usize, to: &Path) -> io::Result<()> {
        match self.copies.iter().any(|it| it.number == number) {
            true => fs::rename(self.path(number), to),
            false => Err(io::Error::other("later crashes took its room")),
        }
    }

    pub(super) fn clear(&mut self) {
        self.copies.clear();
        let _ = fs::remove_dir_all(&self.folder);
    }
}

impl Drop for EarlierCrashes {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_copies_give_way_and_say_so() {
        let home = tempfile::tempdir().unwrap();
        let mut earlier = EarlierCrashes::new(home.path());
        for number in 0..3 {
            earlier.add(number, home.path(), std::iter::empty()).unwrap();
            earlier.charge(BYTES_MAX / 2);
        }
        assert_eq!(fs::read_dir(&earlier.folder).unwrap().count(), 2);
        let error = earlier.take(0, &home.path().join("taken")).unwrap_err();
        assert_eq!(error.to_string(), "later crashes took its room");
        earlier.take(1, &home.path().join("taken")).unwrap();
        drop(earlier);
        assert!(!home.path().join(EARLIER_CRASHES).exists());
    }
}
