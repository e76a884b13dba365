//! Files and records that survive a power cut.

use std::fs::{self, File};
use std::io::{ErrorKind, Result, Write};
use std::path::Path;

pub fn read(path: &Path) -> Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Replaces a file atomically and durably, and returns it open at its end.
pub fn replace(path: &Path, content: &[u8]) -> Result<File> {
    let draft = path.with_extension("new");
    // After an interrupted rename, the disk may still know an old draft as the real file, so it is not reused.
    if draft.try_exists()? {
        fs::remove_file(&draft)?;
    }
    let mut file = File::create_new(&draft)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(draft, path)?;
    File::open(path.with_file_name("."))?.sync_all()?;
    Ok(file)
}

/// Puts a length and a checksum before the content.
pub fn record(content: &[u8]) -> Vec<u8> {
    let length = (content.len() as u64).to_le_bytes();
    [&length[..], &checksum(content), content].concat()
}

/// The contents of the records before the first torn one. Each was synced before the next was begun.
pub fn records(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = bytes.split_first_chunk()?;
        let (sum, rest) = rest.split_first_chunk()?;
        let (content, rest) = rest.split_at_checked(u64::from_le_bytes(*length).try_into().ok()?)?;
        bytes = rest;
        (*sum == checksum(content)).then_some(content)
    })
}

/// The sum is inverted so that a run of zeros is no valid empty record.
fn checksum(content: &[u8]) -> [u8; 4] {
    (!crc32fast::hash(content)).to_le_bytes()
}
