//! Damages a file of a node that is down: flips a bit, truncates it, or gives a block other content. This needs no FUSE.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use partita_generator::Random;
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use serde::{Deserialize, Serialize};

use super::undo_record::{pieces, read_up_to};

/// A kind of damage to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DamageKind {
    /// A bit flips.
    Flip,
    /// The file loses up to a block of the data at its end.
    Truncate,
    /// The file is truncated anywhere.
    DeepTruncate,
    /// A written block reads as zeros, as if the disk had lost it.
    Zeros,
    /// A block has the content of another, as after a write to the wrong address.
    Misdirect,
    /// A block has its earlier content, as after a write that the disk only claimed to have made.
    Rollback,
}

impl DamageKind {
    fn truncates(self) -> bool {
        matches!(self, DamageKind::Truncate | DamageKind::DeepTruncate)
    }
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
const SECTOR: u64 = 512;

/// More than servers write to their logs at once, in bytes; of a shorter file the second half is spared.
const LAST_WRITTEN: usize = 16 << 10;

/// A truncation takes no more than this, which is kept in memory to undo it.
const TRUNCATED_MAX: u64 = 4 << 20;

/// Damages a file in this folder. `earlier` is what a rollback goes back to. `None` if the file has no place for such damage.
pub(super) fn damage(
    folder: &Path,
    file: &Path,
    kind: DamageKind,
    earlier: Option<&[u8]>,
    rng: &mut Random,
) -> io::Result<Option<Damage>> {
    let open = OpenOptions::new()
        .read(true)
        .write(true)
        .open(folder.join(file))?;
    let length = open.metadata()?.len();
    // Damage to unwritten space would never be read.
    let written = pieces(&open, 0, length)?;
    let place = match kind {
        DamageKind::Flip => bit(&written, rng),
        DamageKind::Truncate => end(&written, BLOCK, rng),
        DamageKind::DeepTruncate => end(&written, TRUNCATED_MAX, rng),
        DamageKind::Zeros => replaced(&blocks(&written, BLOCK, length), |_, _| Some(Vec::new()), rng),
        DamageKind::Misdirect => {
            // A short file has no second block, and a disk can miss by a sector, too.
            let blocks = blocks(&written, if length < 2 * BLOCK { SECTOR } else { BLOCK }, length);
            replaced(&blocks, |_, rng| Some(blocks.choose(rng)?.1.clone()), rng)
        }
        DamageKind::Rollback => {
            let then = |at: u64| {
                Some(
                    earlier?
                        .iter()
                        .skip(at as usize)
                        .take(BLOCK as usize)
                        .copied()
                        .collect(),
                )
            };
            replaced(&blocks(&written, BLOCK, length), |at, _| then(at), rng)
        }
    };
    let Some((Range { start, end }, after)) = place else {
        return Ok(None);
    };
    let mut before = vec![0; (end - start) as usize];
    let read = read_up_to(&open, &mut before, start)?;
    before.truncate(read);
    if kind.truncates() {
        open.set_len(start)?;
        open.sync_all()?;
    } else {
        open.write_all_at(&after, start)?;
        open.sync_data()?;
    }
    Ok(Some(Damage {
        kind,
        file: file.to_owned(),
        offset: start,
        before,
        after,
        length,
    }))
}

/// The damaged range, and its new bytes.
type Target = (Range<u64>, Vec<u8>);

/// One written bit, but not near the end: a damaged last entry looks like an incomplete write, and a correct server drops it,
/// with what it promised there.
fn bit(written: &[(u64, Vec<u8>)], rng: &mut Random) -> Option<Target> {
    let used = |bytes: &[u8]| bytes.iter().rposition(|&byte| byte != 0).map_or(0, |at| at + 1);
    let all: usize = written.iter().map(|(_, bytes)| used(bytes)).sum();
    if all == 0 {
        return None;
    }
    let mut nth = rng.random_range(0..all - LAST_WRITTEN.min(all / 2));
    let (start, bytes) = written.iter().find(|(_, bytes)| {
        let is_here = nth < used(bytes);
        nth -= if is_here { 0 } else { used(bytes) };
        is_here
    })?;
    let at = start + nth as u64;
    Some((at..at + 1, vec![bytes[nth] ^ (1 << rng.random_range(0..8))]))
}

/// The end of the written data, at most so many bytes.
fn end(written: &[(u64, Vec<u8>)], most: u64, rng: &mut Random) -> Option<Target> {
    let (start, bytes) = written.last()?;
    let used = bytes.iter().rposition(|&byte| byte != 0)?;
    let end = start + used as u64 + 1;
    Some((end - rng.random_range(1..=end.min(most))..end, Vec::new()))
}

/// The blocks of this size in which something was written, with their offsets.
fn blocks(written: &[(u64, Vec<u8>)], size: u64, length: u64) -> Vec<(u64, Vec<u8>)> {
    let mut blocks = BTreeMap::<u64, Vec<u8>>::new();
    for (at, bytes) in written {
        let (mut at, mut rest) = (*at, &bytes[..]);
        while !rest.is_empty() {
            let (start, within) = (at - at % size, (at % size) as usize);
            let (part, later) = rest.split_at(rest.len().min(size as usize - within));
            let block = blocks
                .entry(start)
                .or_insert_with(|| vec![0; size.min(length - start) as usize]);
            block[within..within + part.len()].copy_from_slice(part);
            (at, rest) = (at + part.len() as u64, later);
        }
    }
    blocks.retain(|_, block| block.iter().any(|&byte| byte != 0));
    blocks.into_iter().collect()
}

/// Picks a block for whose offset `other` has different content. What `other` lacks counts as zeros.
fn replaced(
    blocks: &[(u64, Vec<u8>)],
    other: impl Fn(u64, &mut Random) -> Option<Vec<u8>>,
    rng: &mut Random,
) -> Option<Target> {
    let mut blocks = Vec::from_iter(blocks);
    blocks.shuffle(rng);
    blocks.into_iter().find_map(|(at, now)| {
        let mut after = other(*at, rng)?;
        after.resize(now.len(), 0);
        (after != *now).then(|| (*at..at + now.len() as u64, after))
    })
}

impl Damage {
    /// Describes the damage as a reason for the server to exit.
    pub(crate) fn exit_reason(&self) -> String {
        let file = self.file.display();
        match self.kind {
            DamageKind::Flip => format!("a bit of {file} was flipped"),
            DamageKind::Truncate | DamageKind::DeepTruncate => format!("the end of {file} was cut off"),
            DamageKind::Zeros | DamageKind::Misdirect | DamageKind::Rollback => {
                format!("a block of {file} was lost")
            }
        }
    }

    /// Whether the file is still as the damage has left it.
    pub(crate) fn is_there(&self, folder: &Path) -> io::Result<bool> {
        let file = File::open(folder.join(&self.file))?;
        if self.kind.truncates() {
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
                if self.kind.truncates() {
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
            (DamageKind::Truncate | DamageKind::DeepTruncate, ..) => write!(
                f,
                "{file} had {} bytes and ends now after {offset}: {count} that were written are cut off",
                self.length
            ),
            (kind, ..) => {
                let now = match kind {
                    DamageKind::Misdirect => "those of another block",
                    DamageKind::Rollback => "as they were earlier",
                    _ => "zeros",
                };
                write!(f, "{count} bytes of {file} from {offset} on are {now} now")
            }
        }
    }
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

    use super::super::{DamageTurns, FilePattern};
    use super::*;

    fn damage(
        folder: &Path,
        kind: DamageKind,
        files: Option<&FilePattern>,
        seed: u64,
    ) -> io::Result<Option<Damage>> {
        DamageTurns::default().damage(folder, kind, files, seed)
    }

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
    fn a_deep_truncation_ends_anywhere_and_a_misdirected_block_is_a_copy_of_another() {
        let (folder, [log, _]) = two_files();
        let content = Vec::from_iter((1..=20).flat_map(|block| [block; BLOCK as usize]));
        let mut lengths = BTreeSet::new();
        for seed in 0..20 {
            for kind in [DamageKind::DeepTruncate, DamageKind::Misdirect] {
                fs::write(&log, &content).unwrap();
                let done = damage(folder.path(), kind, None, seed).unwrap().unwrap();
                let left = fs::read(&log).unwrap();
                if kind == DamageKind::Misdirect {
                    let blocks = BTreeSet::from_iter(left.chunks(BLOCK as usize));
                    assert_eq!((blocks.len(), left.len()), (19, content.len()), "{done}");
                } else {
                    lengths.insert(left.len() * 4 / content.len());
                }
                assert!(done.restore(folder.path()).unwrap() && fs::read(&log).unwrap() == content);
            }
        }
        assert_eq!(lengths, [0, 1, 2, 3].into(), "each quarter has an end");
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
