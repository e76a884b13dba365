//! Damages the files of a node that is down: flips a bit, truncates a file, or zeroes a block. This needs no FUSE.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use partita_generator::{Random, random};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde::{Deserialize, Serialize};

use super::file_pattern::FilePattern;
use super::undo_record::{pieces, read_up_to};

/// A kind of damage to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DamageKind {
    /// A bit flips.
    Flip,
    /// It is truncated, and loses some written data.
    Truncate,
    /// A written block reads as zeros, as if the disk had lost it. Its earlier content is unknown, so it can't be rolled
    /// back instead.
    Zeros,
}

/// What was done to a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Damage {
    kind: DamageKind,
    /// The path of the file, relative to the data directory.
    pub(crate) file: PathBuf,
    /// The offset of the damage.
    offset: u64,
    /// The original bytes; for a truncation, without trailing zeros.
    before: Vec<u8>,
    /// The new bytes: equally many, or none.
    after: Vec<u8>,
    /// How long the file was, in bytes.
    length: u64,
}

/// The unit in which file systems give blocks to files, and disks lose them.
const BLOCK: u64 = 4_096;

/// More than servers write to their logs at once, in bytes; of a shorter file the second half is spared.
const LAST_WRITTEN: usize = 16 << 10;

/// What servers call the files that matter most: their logs and their snapshots.
const PATTERNS: [&[&str]; 2] = [&["wal", "log", "journal"], &["snap", ".db", "meta"]];

/// Damages one of the selected files in this folder. Without a selection, the seed picks a log or a snapshot, or else any
/// file. `None` if all candidates are empty.
pub(crate) fn damage(
    folder: &Path,
    kind: DamageKind,
    matching: Option<&FilePattern>,
    seed: u64,
) -> io::Result<Option<Damage>> {
    let mut rng = random(seed, "rot");
    let mut files = files(folder)?;
    files.retain(|file| folder.join(file).metadata().is_ok_and(|file| file.len() > 0));
    let preferred = PATTERNS[rng.random_range(0..PATTERNS.len())];
    let candidates = if let Some(matching) = matching {
        files.retain(|file| matching.matches(file));
        files
    } else {
        let matching: Vec<PathBuf> = files
            .iter()
            .filter(|file| is_called(file, preferred))
            .cloned()
            .collect();
        if matching.is_empty() { files } else { matching }
    };
    let Some(file) = candidates.choose(&mut rng) else {
        return Ok(None);
    };
    let open = OpenOptions::new()
        .read(true)
        .write(true)
        .open(folder.join(file))?;
    let length = open.metadata()?.len();
    // Damage to unwritten space would never be read.
    let written = pieces(&open, 0, length)?;
    let place = match kind {
        DamageKind::Flip => bit(&written, &mut rng),
        DamageKind::Truncate => end(&written, &mut rng),
        DamageKind::Zeros => block(&written, length, &mut rng),
    };
    let Some((Range { start, end }, flipped)) = place else {
        return Ok(None);
    };
    let mut before = vec![0; (end - start) as usize];
    let read = read_up_to(&open, &mut before, start)?;
    before.truncate(read);
    let after = match kind {
        DamageKind::Flip => before.iter().map(|byte| byte ^ flipped).collect(),
        DamageKind::Truncate => Vec::new(),
        DamageKind::Zeros => vec![0; read],
    };
    if kind == DamageKind::Truncate {
        open.set_len(start)?;
        open.sync_all()?;
    } else {
        open.write_all_at(&after, start)?;
        open.sync_data()?;
    }
    Ok(Some(Damage {
        kind,
        file: file.clone(),
        offset: start,
        before,
        after,
        length,
    }))
}

/// The damaged range, and the bit to flip, if any.
type Target = (Range<u64>, u8);

/// One written bit, but not near the end: a damaged last entry looks like an incomplete write, and a correct server drops it,
/// with what it promised there.
fn bit(written: &[(u64, Vec<u8>)], rng: &mut Random) -> Option<Target> {
    let used = |bytes: &[u8]| bytes.iter().rposition(|&byte| byte != 0).map_or(0, |at| at + 1);
    let used: Vec<(u64, usize)> = written
        .iter()
        .map(|(start, bytes)| (*start, used(bytes)))
        .collect();
    let all: usize = used.iter().map(|(_, length)| length).sum();
    if all == 0 {
        return None;
    }
    let mut nth = rng.random_range(0..all - LAST_WRITTEN.min(all / 2));
    let (start, _) = used.iter().find(|(_, length)| {
        let is_here = nth < *length;
        nth -= if is_here { 0 } else { *length };
        is_here
    })?;
    let at = start + nth as u64;
    Some((at..at + 1, 1 << rng.random_range(0..8)))
}

/// The end of the written data, at most one block.
fn end(written: &[(u64, Vec<u8>)], rng: &mut Random) -> Option<Target> {
    let (start, bytes) = written.last()?;
    let used = bytes.iter().rposition(|&byte| byte != 0)?;
    let end = start + used as u64 + 1;
    Some((end - rng.random_range(1..=end.min(BLOCK))..end, 0))
}

/// One block of those in which something was written.
fn block(written: &[(u64, Vec<u8>)], length: u64, rng: &mut Random) -> Option<Target> {
    let used = |(start, bytes): &(u64, Vec<u8>)| -> Vec<u64> {
        let places = (*start..).zip(bytes).filter(|(_, byte)| **byte != 0);
        let mut blocks: Vec<u64> = places.map(|(at, _)| at / BLOCK).collect();
        blocks.dedup();
        blocks
    };
    let mut blocks: Vec<u64> = written.iter().flat_map(used).collect();
    blocks.dedup();
    let start = blocks.choose(rng)? * BLOCK;
    Some((start..(start + BLOCK).min(length), 0))
}

impl Damage {
    /// Describes the damage as a reason for the server to exit.
    pub(crate) fn exit_reason(&self) -> String {
        let file = self.file.display();
        match self.kind {
            DamageKind::Flip => format!("a bit of {file} was flipped"),
            DamageKind::Truncate => format!("the end of {file} was cut off"),
            DamageKind::Zeros => format!("a block of {file} was lost"),
        }
    }

    /// Whether the file is still as the damage has left it.
    pub(crate) fn is_there(&self, folder: &Path) -> io::Result<bool> {
        let file = File::open(folder.join(&self.file))?;
        if self.kind == DamageKind::Truncate {
            return Ok(file.metadata()?.len() == self.offset);
        }
        let mut bytes = vec![0; self.after.len()];
        let read = read_up_to(&file, &mut bytes, self.offset)?;
        Ok(read == bytes.len() && bytes == self.after)
    }

    /// Whether overwriting the damaged bytes repairs the file. It does not after a truncation or a lost block, because the
    /// node's later writes lack the lost data.
    pub(crate) fn is_undone_by_writing(&self) -> bool {
        self.kind == DamageKind::Flip
    }

    /// Restores the bytes, unless the file is gone or they were overwritten. Returns whether it did.
    pub(crate) fn restore(&self, folder: &Path) -> io::Result<bool> {
        match self.is_there(folder) {
            Ok(true) => {
                let file = OpenOptions::new().write(true).open(folder.join(&self.file))?;
                file.write_all_at(&self.before, self.offset)?;
                if self.kind == DamageKind::Truncate {
                    file.set_len(self.length)?;
                }
                Ok(true)
            }
            Ok(false) => Ok(false),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (file, offset, count) = (self.file.display(), self.offset, self.before.len());
        match (self.kind, self.before.as_slice(), self.after.as_slice()) {
            (DamageKind::Flip, [before], [after]) => {
                write!(f, "byte {offset} of {file} was {before:02x} and is {after:02x}")
            }
            (DamageKind::Truncate, ..) => write!(
                f,
                "{file} had {} bytes and ends now after {offset}: {count} that were written are cut off",
                self.length
            ),
            _ => write!(f, "{count} bytes of {file} from {offset} on are zeros now"),
        }
    }
}

fn is_called(file: &Path, patterns: &[&str]) -> bool {
    let name = file.to_string_lossy().to_lowercase();
    patterns.iter().any(|pattern| name.contains(pattern))
}

/// The relative paths of all files in a folder, sorted.
pub(crate) fn files(root: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let (kind, path) = entry.map(|entry| (entry.file_type(), entry.path()))?;
            let kind = kind?;
            if kind.is_dir() {
                folders.push(path);
            } else if kind.is_file()
                && let Ok(name) = path.strip_prefix(root)
            {
                files.push(name.to_owned());
            }
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn two_files() -> (tempfile::TempDir, [PathBuf; 2]) {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("wal")).unwrap();
        let files = ["wal/1", "snap"].map(|name| folder.path().join(name));
        (folder, files)
    }

    #[test]
    fn one_bit_flips_and_flips_back() {
        let (folder, files) = two_files();
        let mut seen = BTreeSet::new();
        for seed in 0..20 {
            let content: Vec<u8> = (1..=200).collect();
            files.iter().for_each(|file| fs::write(file, &content).unwrap());
            let flip = damage(folder.path(), DamageKind::Flip, None, seed)
                .unwrap()
                .expect("there are files");
            let path = folder.path().join(&flip.file);
            let rotten = fs::read(&path).unwrap();
            let differ: Vec<usize> = (0..200).filter(|&at| rotten[at] != content[at]).collect();
            assert_eq!(differ, [flip.offset as usize], "seed {seed}");
            assert_eq!((flip.before[0] ^ flip.after[0]).count_ones(), 1);
            assert!(flip.restore(folder.path()).unwrap());
            assert_eq!(fs::read(&path).unwrap(), content);
            assert!(
                !flip.restore(folder.path()).unwrap(),
                "there is nothing to undo any more"
            );
            seen.insert(flip.file);
        }
        assert_eq!(seen.len(), 2, "logs and snapshots both have their turn");
    }

    #[test]
    fn bit_flips_spare_the_last_write() {
        let (folder, [log, _]) = two_files();
        let content = [vec![7; 40_000], vec![0; 9_000]].concat();
        for seed in 0..50 {
            fs::write(&log, &content).unwrap();
            let flip = damage(folder.path(), DamageKind::Flip, None, seed)
                .unwrap()
                .unwrap();
            assert!(flip.offset < 40_000 - LAST_WRITTEN as u64, "seed {seed}: {flip}");
        }
    }

    #[test]
    fn truncation_removes_written_data_and_is_restored() {
        let (folder, [log, _]) = two_files();
        // Like a preallocated log, it ends in zeros.
        let content = [vec![7; 6_000], vec![0; 9_000]].concat();
        for seed in 0..20 {
            fs::write(&log, &content).unwrap();
            let cut = damage(folder.path(), DamageKind::Truncate, None, seed)
                .unwrap()
                .unwrap();
            let left = fs::read(&log).unwrap();
            assert!(
                (6_000 - BLOCK as usize..6_000).contains(&left.len()),
                "{}",
                left.len()
            );
            assert_eq!(left, content[..left.len()]);
            assert!(cut.is_there(folder.path()).unwrap());
            assert!(cut.restore(folder.path()).unwrap());
            assert_eq!(fs::read(&log).unwrap(), content);
            assert!(!cut.is_there(folder.path()).unwrap());
        }
        let cut = damage(folder.path(), DamageKind::Truncate, None, 1)
            .unwrap()
            .unwrap();
        let shorter = fs::read(&log).unwrap();
        fs::write(&log, [shorter.as_slice(), b"more"].concat()).unwrap();
        assert!(!cut.restore(folder.path()).unwrap(), "it has been written since");
        assert_eq!(fs::read(&log).unwrap().len(), shorter.len() + 4);
    }

    #[test]
    fn a_block_reads_as_zeros_and_is_put_back() {
        let (folder, [log, _]) = two_files();
        // The first block is empty, and the last is not a whole one.
        let content = [vec![0; 4_096], vec![7; 5_000]].concat();
        let mut seen = BTreeSet::new();
        for seed in 0..20 {
            fs::write(&log, &content).unwrap();
            let lost = damage(folder.path(), DamageKind::Zeros, None, seed)
                .unwrap()
                .unwrap();
            let left = fs::read(&log).unwrap();
            let range = lost.offset as usize..lost.offset as usize + lost.before.len();
            let mut expected = content.clone();
            expected[range].fill(0);
            assert!(left == expected && left != content, "seed {seed}: {lost}");
            seen.insert(lost.to_string());
            assert!(lost.is_there(folder.path()).unwrap());
            assert!(lost.restore(folder.path()).unwrap());
            assert_eq!(fs::read(&log).unwrap(), content);
        }
        let expected = [
            "4096 bytes of wal/1 from 4096 on are zeros now",
            "904 bytes of wal/1 from 8192 on are zeros now",
        ];
        assert_eq!(seen, expected.map(String::from).into());
    }

    #[test]
    fn only_matching_files_are_damaged() {
        let (folder, files) = two_files();
        files.iter().for_each(|file| fs::write(file, "content").unwrap());
        for (pattern, expected) in [("sn*", Some("snap")), ("wal/*", Some("wal/1")), ("*.db", None)] {
            for seed in 0..5 {
                let matching = FilePattern::new(pattern);
                let damage = damage(folder.path(), DamageKind::Flip, Some(&matching), seed).unwrap();
                let file = damage.map(|damage| damage.file);
                assert_eq!(file.as_deref(), expected.map(Path::new), "{pattern}");
            }
        }
    }

    #[test]
    fn empty_files_are_not_damaged() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("empty"), "").unwrap();
        fs::write(folder.path().join("zeros"), [0; 5_000]).unwrap();
        for kind in [DamageKind::Flip, DamageKind::Truncate, DamageKind::Zeros] {
            assert_eq!(damage(folder.path(), kind, None, 1).unwrap(), None);
        }
    }
}
