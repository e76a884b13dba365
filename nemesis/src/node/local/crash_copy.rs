//! Keeps a copy of a node's data as a crash left it. The restart would repair or overwrite that.
//!
//! A hunt crashes a node twice a second, so only files that have changed are copied, and holes and zeros stay holes.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use nix::sys::signal::Signal;
use rustix::fs::{SeekFrom, seek};
use serde::{Deserialize, Serialize};

use super::LocalNode;
use super::earlier_crashes::EarlierCrashes;
use crate::node::{OsError, ProcessState};

/// The copy, in the node's folder.
pub const DATA_AT_CRASH: &str = "data-at-crash";

/// The most that a copy may hold.
const LIMITS: Limits = Limits {
    bytes: 16 << 20,
    read_bytes: 128 << 20,
    entries: 4096,
};
/// Zeros are left out in pieces of this size, in bytes.
const BLOCK: usize = 4096;
/// A file's times move in ticks of the kernel. A file that changed so recently may change again and keep its times.
const TICK: Duration = Duration::from_millis(20);

#[derive(Clone, Copy)]
struct Limits {
    /// Without holes and zeros.
    bytes: u64,
    /// With the zeros that were written, which must be read to be found.
    read_bytes: u64,
    entries: usize,
}

/// What became of the data at a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeptData {
    /// The node never restarted after a crash.
    #[default]
    NoCrash,
    /// The data is in [`DATA_AT_CRASH`].
    Kept,
    /// The data is over the limits.
    TooLarge,
    /// The data could not be copied, for this reason.
    Failed(String),
}

/// What tells whether a file has changed: its inode, its length, and the time of its last change of any kind.
type Version = (u64, u64, SystemTime);

#[derive(Debug)]
struct Copied {
    /// `None` if the entry must be copied again in any case.
    version: Option<Version>,
    is_directory: bool,
    bytes: u64,
}

#[derive(Debug, Default)]
struct CrashCopy {
    state: KeptData,
    copied: BTreeMap<PathBuf, Copied>,
    /// How much was written in data that proved too large. No more time goes into data that has not shrunk since.
    too_large_at: Option<u64>,
    /// How many bytes the last update has left as they were.
    unchanged: u64,
}

/// The crashes of a node. The copy is that of the last, until one is chosen.
#[derive(Debug)]
pub(super) struct Crashes {
    /// When each was, and what became of its data.
    all: Vec<(Instant, KeptData)>,
    copy: CrashCopy,
    earlier: EarlierCrashes,
}

impl Crashes {
    pub(super) fn new(node_folder: &Path) -> Crashes {
        Crashes {
            all: Vec::new(),
            copy: CrashCopy::default(),
            earlier: EarlierCrashes::new(node_folder),
        }
    }

    fn add(&mut self, at: Instant, data: &Path, copy: &Path) {
        let mut bytes = None;
        if let Some(number) = self
            .all
            .len()
            .checked_sub(1)
            .filter(|_| self.copy.state == KeptData::Kept)
        {
            let entries = self
                .copy
                .copied
                .iter()
                .map(|(path, it)| (path.as_path(), it.is_directory));
            match self.earlier.add(number, copy, entries) {
                Ok(()) => bytes = Some(self.copy.bytes()),
                Err(error) => self.all[number].1 = KeptData::Failed(error.to_string()),
            }
        }
        self.copy.update(data, copy, LIMITS);
        if let Some(bytes) = bytes {
            self.earlier.charge(bytes - self.copy.unchanged);
        }
        self.all.push((at, self.copy.state.clone()));
    }

    fn keep(&mut self, number: Option<usize>, copy: &Path) {
        if number != self.all.len().checked_sub(1) {
            let _ = fs::remove_dir_all(copy);
            let state = match number.and_then(|number| Some((number, &self.all.get(number)?.1))) {
                Some((number, KeptData::Kept)) => match self.earlier.take(number, copy) {
                    Ok(()) => KeptData::Kept,
                    Err(error) => KeptData::Failed(error.to_string()),
                },
                Some((_, state)) => state.clone(),
                None => KeptData::NoCrash,
            };
            self.copy = CrashCopy {
                state,
                ..CrashCopy::default()
            };
        }
        self.earlier.clear();
    }
}

impl LocalNode {
    /// Call it before a start, when the disk has undone what a power cut loses. After a graceful stop or an exit of the node's
    /// own, the copy stays: a node that can't recover ends again and again, and the crash before that is what matters.
    pub(super) fn keep_data_after_crash(&self) {
        if matches!(self.state(), ProcessState::Killed(exit) if exit.signal() == Some(Signal::SIGKILL as i32))
            && let Some(ended) = self.process.ended()
            // A search of Maelstrom's nodes has thousands of seeds, and each can be repeated.
            && (self.process.supervised.is_none() || self.pipes.is_none())
        {
            let copy = self.folder.join(DATA_AT_CRASH);
            self.crashes.lock().add(ended, &self.data(), &copy);
        }
    }

    pub(in crate::node) fn crash_ages(&self) -> Vec<Duration> {
        self.crashes
            .lock()
            .all
            .iter()
            .map(|(at, _)| self.process.now() - *at)
            .collect()
    }

    pub(in crate::node) fn keep_crash(&self, number: Option<usize>) {
        self.crashes.lock().keep(number, &self.folder.join(DATA_AT_CRASH));
    }

    pub(in crate::node) fn forget_crashes(&self) {
        self.keep_crash(None);
        self.crashes.lock().all.clear();
    }

    pub(in crate::node) fn kept_data(&self) -> KeptData {
        self.crashes.lock().copy.state.clone()
    }

    pub(in crate::node) fn pack_kept_data(&self) -> Result<String, OsError> {
        let mut archive = tar::Builder::new(Vec::new());
        archive.follow_symlinks(false);
        archive.append_dir_all(".", self.folder.join(DATA_AT_CRASH))?;
        Ok(BASE64_STANDARD.encode(archive.into_inner()?))
    }
}

/// Unpacks the answer of `pack_kept_data` into a node's folder on this machine.
pub(crate) fn unpack_kept_data(packed: &str, folder: &Path) -> io::Result<()> {
    let bytes = BASE64_STANDARD.decode(packed).map_err(io::Error::other)?;
    tar::Archive::new(&bytes[..]).unpack(folder.join(DATA_AT_CRASH))
}

impl CrashCopy {
    fn bytes(&self) -> u64 {
        self.copied.values().map(|copied| copied.bytes).sum()
    }

    fn update(&mut self, data: &Path, copy: &Path, limits: Limits) {
        self.state = match self.mirror(data, copy, limits) {
            Ok(()) => KeptData::Kept,
            Err(error) if error.kind() == io::ErrorKind::FileTooLarge => KeptData::TooLarge,
            Err(error) => KeptData::Failed(error.to_string()),
        };
        if self.state != KeptData::Kept {
            // A part of this crash, or an earlier one, would mislead.
            self.copied.clear();
            self.unchanged = 0;
            let _ = fs::remove_dir_all(copy);
        }
    }

    fn mirror(&mut self, data: &Path, copy: &Path, limits: Limits) -> io::Result<()> {
        let (mut found, now) = (BTreeMap::new(), SystemTime::now());
        list(data, Path::new(""), limits.entries, &mut found)?;
        fs::create_dir_all(copy)?;
        let is_current = |path: &PathBuf, copied: &Copied| {
            found.get(path).is_some_and(|metadata| match copied.is_directory {
                true => metadata.is_dir(),
                false => copied.version == Some(version(metadata)),
            })
        };
        let stale = Vec::from_iter(
            self.copied
                .extract_if(.., |path, copied| !is_current(path, copied)),
        );
        // What is in a directory comes after it.
        for (path, copied) in stale.into_iter().rev() {
            match copied.is_directory {
                true => fs::remove_dir(copy.join(path))?,
                false => fs::remove_file(copy.join(path))?,
            }
        }
        let mut written = 0;
        for (path, _) in found.iter().filter(|(_, metadata)| metadata.is_file()) {
            let ranges = written_ranges(&File::open(data.join(path))?);
            written += ranges.iter().map(|(from, to)| to - from).sum::<u64>();
        }
        if written > limits.read_bytes || self.too_large_at.is_some_and(|at| written >= at) {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.unchanged = self.bytes();
        let mut room = limits.bytes - self.unchanged;
        found.retain(|path, _| !self.copied.contains_key(path));
        for (path, metadata) in found {
            let (from, to) = (data.join(&path), copy.join(&path));
            let bytes = if metadata.is_dir() {
                fs::create_dir(to).map(|()| 0)?
            } else if metadata.is_symlink() {
                std::os::unix::fs::symlink(from.read_link()?, to).map(|()| 0)?
            } else if let Some(bytes) = copy_file(&from, &to, room)? {
                bytes
            } else {
                self.too_large_at = Some(written);
                return Err(io::ErrorKind::FileTooLarge.into());
            };
            room -= bytes;
            let copied = Copied {
                version: Some(version(&metadata)).filter(|&(.., changed)| changed + TICK < now),
                is_directory: metadata.is_dir(),
                bytes,
            };
            self.copied.insert(path, copied);
        }
        Ok(())
    }
}

fn version(metadata: &Metadata) -> Version {
    let changed = Duration::new(metadata.ctime().unsigned_abs(), metadata.ctime_nsec() as u32);
    (metadata.ino(), metadata.len(), UNIX_EPOCH + changed)
}

/// Adds the files, directories and links below `root/within`. Links are not followed.
fn list(root: &Path, within: &Path, most: usize, found: &mut BTreeMap<PathBuf, Metadata>) -> io::Result<()> {
    for entry in fs::read_dir(root.join(within))? {
        let entry = entry?;
        let (path, metadata) = (within.join(entry.file_name()), entry.metadata()?);
        let kind = metadata.file_type();
        if kind.is_dir() || kind.is_file() || kind.is_symlink() {
            found.insert(path.clone(), metadata);
        }
        if found.len() > most {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        if kind.is_dir() {
            list(root, &path, most, found)?;
        }
    }
    Ok(())
}

/// Where a file has no holes. Room that was only reserved is a hole.
fn written_ranges(file: &File) -> Vec<(u64, u64)> {
    let (mut ranges, mut at) = (Vec::new(), 0);
    // After the last data there is none.
    while let Ok(from) = seek(file, SeekFrom::Data(at))
        && let Ok(to) = seek(file, SeekFrom::Hole(from))
    {
        ranges.push((from, to));
        at = to;
    }
    ranges
}

/// Returns how many bytes it wrote; `None` if they would be more than `room`.
fn copy_file(from: &Path, to: &Path, room: u64) -> io::Result<Option<u64>> {
    let (from, to) = (File::open(from)?, File::create_new(to)?);
    // Reading ahead would turn reserved room into zeros that count as written.
    let _ = rustix::fs::fadvise(&from, 0, None, rustix::fs::Advice::Random);
    to.set_len(from.metadata()?.len())?;
    let (mut buffer, mut bytes) = (vec![0; 64 * BLOCK], 0);
    let is_zero = |block: &[u8]| *block == [0; BLOCK][..block.len()];
    for (start, end) in written_ranges(&from) {
        for at in (start..end).step_by(buffer.len()) {
            let length = buffer.len().min((end - at) as usize);
            from.read_exact_at(&mut buffer[..length], at)?;
            let blocks = Vec::from_iter(buffer[..length].chunks(BLOCK).map(|it| (is_zero(it), it.len())));
            let mut offset = 0;
            for alike in blocks.chunk_by(|a, b| a.0 == b.0) {
                let length: usize = alike.iter().map(|block| block.1).sum();
                if !alike[0].0 {
                    bytes += length as u64;
                    if bytes > room {
                        return Ok(None);
                    }
                    to.write_all_at(&buffer[offset..offset + length], at + offset as u64)?;
                }
                offset += length;
            }
        }
    }
    Ok(Some(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALL: Limits = Limits {
        bytes: 5 * BLOCK as u64,
        read_bytes: 8 << 20,
        entries: 8,
    };

    fn folders() -> (tempfile::TempDir, PathBuf, PathBuf) {
        let home = tempfile::tempdir().unwrap();
        let (data, copy) = (home.path().join("data"), home.path().join("copy"));
        fs::create_dir_all(data.join("wal")).unwrap();
        (home, data, copy)
    }

    #[test]
    fn the_copy_follows_the_data_and_only_what_changed_is_copied() {
        let (_home, data, copy) = folders();
        for name in ["table", "current", "wal/1"] {
            fs::write(data.join(name), "old").unwrap();
        }
        std::os::unix::fs::symlink("/nowhere", data.join("link")).unwrap();
        std::thread::sleep(2 * TICK);
        let mut kept = CrashCopy::default();
        kept.update(&data, &copy, SMALL);
        assert_eq!(fs::read(copy.join("wal/1")).unwrap(), b"old");
        assert_eq!(copy.join("link").read_link().unwrap(), Path::new("/nowhere"));

        fs::write(copy.join("table"), "not copied again").unwrap();
        fs::write(data.join("current"), "new").unwrap();
        fs::remove_dir_all(data.join("wal")).unwrap();
        fs::write(data.join("wal"), "a file now").unwrap();
        kept.update(&data, &copy, SMALL);
        assert_eq!(kept.state, KeptData::Kept);
        assert_eq!(
            ["table", "current", "wal"].map(|name| fs::read_to_string(copy.join(name)).unwrap()),
            ["not copied again", "new", "a file now"]
        );
    }

    #[test]
    fn any_crash_can_be_chosen_in_the_end() {
        for chosen in [None, Some(0), Some(1), Some(2)] {
            let (home, data, copy) = folders();
            let mut crashes = Crashes::new(home.path());
            for number in 0..3 {
                fs::write(data.join("wal/log"), number.to_string()).unwrap();
                crashes.add(Instant::now(), &data, &copy);
            }
            crashes.keep(chosen, &copy);
            let kept = fs::read_to_string(copy.join("wal/log")).ok();
            assert_eq!(kept, chosen.map(|number| number.to_string()));
            assert_eq!(crashes.copy.state == KeptData::Kept, chosen.is_some());
            assert!(!home.path().join(crate::node::EARLIER_CRASHES).exists());
        }
    }

    #[test]
    fn holes_and_zeros_do_not_count() {
        let (_home, data, copy) = folders();
        let log = File::create(data.join("log")).unwrap();
        log.write_all_at(&vec![0; 1 << 20], 0).unwrap();
        log.write_all_at(b"middle", 300_000).unwrap();
        log.write_all_at(b"end", 32 << 20).unwrap();
        let mut kept = CrashCopy::default();
        kept.update(&data, &copy, SMALL);
        assert_eq!(kept.state, KeptData::Kept);
        assert!(fs::read(copy.join("log")).unwrap() == fs::read(data.join("log")).unwrap());
    }

    #[test]
    fn data_over_a_limit_leaves_no_copy_of_an_earlier_crash() {
        let (_home, data, copy) = folders();
        let mut kept = CrashCopy::default();
        let mut after = |bytes: usize, files: usize| {
            fs::write(data.join("table"), vec![1; bytes]).unwrap();
            (0..files).for_each(|number| fs::write(data.join(format!("wal/{number}")), "").unwrap());
            kept.update(&data, &copy, SMALL);
            (kept.state.clone(), copy.exists())
        };
        assert_eq!(after(5 * BLOCK, 0), (KeptData::Kept, true));
        assert_eq!(after(5 * BLOCK + 1, 0), (KeptData::TooLarge, false));
        assert_eq!(after(BLOCK, 6), (KeptData::Kept, true));
        assert_eq!(after(BLOCK, 7), (KeptData::TooLarge, false));
    }
}
