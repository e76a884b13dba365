//! Frees the space that was preallocated in the nodes' files and never used. Logs are allocated before they are written (64 MB
//! a segment, by our own servers and by etcd), so most of what a node leaves behind is empty. The file system knows where. Only
//! the zeros at the end of written ranges are read, which some systems put ahead of their log, so a large file costs little
//! time.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::unistd::{Whence, lseek};

/// Files that take fewer bytes are left alone.
const LEAST: u64 = 1 << 20;
/// How much is read at a time, in bytes: a multiple of the blocks of all usual file systems.
const PIECE: usize = 64 << 10;
/// How far back to look for zeros, in bytes.
const ZEROS_MAX: i64 = 64 << 20;

/// Frees the unused space in the files of a directory tree. Their content stays the same.
///
/// # Errors
/// For the first file that can't be read or changed, after trying all others. A file system without holes is no error.
pub(crate) fn punch_holes(directory: &Path) -> io::Result<()> {
    let punched: Vec<_> = fs::read_dir(directory)?
        .map(|entry| punch_entry(&entry?))
        .collect();
    punched.into_iter().collect()
}

fn punch_entry(entry: &fs::DirEntry) -> io::Result<()> {
    let found = entry.metadata()?;
    if found.is_dir() {
        return punch_holes(&entry.path());
    }
    if !found.is_file() || found.blocks() * crate::os::files::BLOCK_BYTES < LEAST {
        return Ok(());
    }
    match punch_file(&OpenOptions::new().read(true).write(true).open(entry.path())?) {
        Err(Errno::EOPNOTSUPP | Errno::ENOSYS | Errno::EINVAL) => Ok(()),
        punched => Ok(punched?),
    }
}

fn punch_file(file: &File) -> Result<(), Errno> {
    let flags = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
    let end = lseek(file, 0, Whence::SeekEnd)?;
    let mut at = 0;
    while at < end {
        // Preallocated space counts as a hole, and so does the end of the file.
        let hole = lseek(file, at, Whence::SeekHole)?;
        let unused = before_zeros(file, at, hole)?;
        at = match lseek(file, hole, Whence::SeekData) {
            Err(Errno::ENXIO) => end,
            data => data?,
        };
        if unused < at {
            fallocate(file, flags, unused, at - unused)?;
        }
    }
    Ok(())
}

/// The offset of the trailing zeros in a range of a file.
fn before_zeros(file: &File, from: i64, to: i64) -> Result<i64, Errno> {
    let zeros = [0; PIECE];
    let mut piece = [0; PIECE];
    let mut begin = to;
    while begin > from.max(to - ZEROS_MAX) {
        let start = from.max(begin - PIECE as i64);
        let part = &mut piece[..(begin - start) as usize];
        file.read_exact_at(part, start as u64)
            .map_err(|error| error.raw_os_error().map_or(Errno::EIO, Errno::from_raw))?;
        // Whole pieces are compared at the speed of memory, in any build.
        if *part != zeros[..part.len()] {
            break;
        }
        begin = start;
    }
    Ok(begin)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_never_used_takes_no_room_and_nothing_else_changes() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join("n1/data");
        fs::create_dir_all(&folder).unwrap();
        let path = folder.join("segment");
        let file = File::create_new(&path).unwrap();
        let length: usize = 64_000_000;
        let reserved = fallocate(&file, FallocateFlags::empty(), 0, length as i64);
        if reserved == Err(Errno::EOPNOTSUPP) {
            return;
        }
        reserved.unwrap();
        let mut expected = vec![0; length];
        // Zeros ahead of the log, as our own servers write them.
        file.write_all_at(&vec![0; 8 << 20], 0).unwrap();
        for at in [0, 70_000, 20 << 20, length - 1] {
            file.write_all_at(&[7], at as u64).unwrap();
            expected[at] = 7;
        }
        let taken = || fs::metadata(&path).unwrap().blocks() * 512;
        assert!(taken() >= length as u64 / 2, "nothing was reserved");
        punch_holes(home.path()).unwrap();
        assert!(fs::read(&path).unwrap() == expected, "its bytes are another's");
        assert!(taken() < 1 << 20, "{} bytes are still taken", taken());
    }
}
