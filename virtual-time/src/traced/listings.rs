//! The order in which a server finds the files of a folder. The true one differs between file systems, and even between two of ext4.
//!
//! As on ext4, the order is that of the names' hashes, and the position in a folder is a hash. So a program that counts on a sorted list
//! still fails, and one that removes files while it lists them misses none.

use std::hash::{DefaultHasher, Hasher as _};

use nix::libc;
use rustix::fs::{Dir, FileType, SeekFrom, seek, tell};

use super::state::Call;
use super::waits::{Answer, error};
use crate::file_stamps::OWN_FOLDER;

/// The bytes of a `struct linux_dirent64` before its name.
const HEAD: usize = 19;

/// The position after a name. It is not 0, and small enough for any file system to seek to.
fn position_after(name: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(name);
    (hasher.finish() >> 34) + 1
}

impl Call<'_, '_> {
    pub(super) fn list_folder(&mut self, descriptor: u64, buffer: u64, room: usize) -> nix::Result<Answer> {
        if !self
            .path_of_descriptor(descriptor)
            .is_some_and(|path| path.starts_with(OWN_FOLDER))
        {
            return Ok(Answer::Pass);
        }
        // Our copy of the descriptor shares its position.
        let folder = self.file(descriptor)?;
        let list = || {
            let (mut position, mut records) = (tell(&folder)?, Vec::new());
            for entry in Dir::read_from(&folder)? {
                let entry = entry?;
                let after = position_after(entry.file_name().to_bytes());
                records.extend((after > position).then(|| (after, record(&entry, after))));
            }
            records.sort_by(|one, other| (one.0, &one.1[HEAD..]).cmp(&(other.0, &other.1[HEAD..])));
            let mut bytes = Vec::new();
            // Names with one hash must come in one call.
            for alike in records.chunk_by(|one, other| one.0 == other.0) {
                let more = Vec::from_iter(alike.iter().flat_map(|(_, record)| record.iter().copied()));
                match bytes.len() + more.len() <= room {
                    true => bytes.extend(more),
                    false if bytes.is_empty() => return Err(rustix::io::Errno::INVAL),
                    false => break,
                }
                position = alike[0].0;
            }
            seek(&folder, SeekFrom::Start(position)).map(|_| bytes)
        };
        Ok(match list() {
            Ok(bytes) if self.tracee.write(buffer, &bytes).is_ok() => Answer::Return(bytes.len() as i64),
            Ok(_) => error(libc::EFAULT),
            Err(errno) => error(errno.raw_os_error()),
        })
    }
}

fn record(entry: &rustix::fs::DirEntry, after: u64) -> Vec<u8> {
    let name = entry.file_name().to_bytes_with_nul();
    let length = (HEAD + name.len()).next_multiple_of(8);
    let kind = match entry.file_type() {
        FileType::Unknown => libc::DT_UNKNOWN,
        kind => (kind.as_raw_mode() >> 12) as u8,
    };
    let (numbers, size) = (
        [entry.ino(), after].map(u64::to_ne_bytes),
        (length as u16).to_ne_bytes(),
    );
    let mut bytes = [numbers.as_flattened(), &size, &[kind], name].concat();
    bytes.resize(length, 0);
    bytes
}
