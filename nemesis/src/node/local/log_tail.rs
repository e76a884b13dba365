//! Reads the end of a node's log.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

/// No tail is longer than this, in bytes, however long its lines are.
pub(super) const LONGEST: u64 = 64 * 1024;

/// How far back the beginning of a stack trace is looked for, in bytes. Go may print those of all its goroutines.
const TRACE_MAX: u64 = 4 << 20;

/// The end of what was logged from this offset on.
pub(super) fn output_since(path: &Path, start: u64) -> io::Result<String> {
    let length = path.metadata()?.len();
    // A log that has become shorter was begun anew.
    last_bytes(path, length.checked_sub(start).unwrap_or(length).min(TRACE_MAX))
}

/// Bytes that are not UTF-8 are replaced.
fn last_bytes(path: &Path, most: u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(most)))?;
    let mut bytes = Vec::new();
    file.take(most).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The last lines of a file.
pub(crate) fn tail(path: &Path, lines: usize) -> io::Result<String> {
    let text = last_bytes(path, LONGEST)?;
    let all: Vec<&str> = text.lines().collect();
    Ok(all[all.len().saturating_sub(lines)..].join("\n"))
}

/// The bytes of a file from this offset on (`None`: from its end), and the offset after them.
pub(crate) fn read_from(path: &Path, from: Option<u64>) -> io::Result<(Vec<u8>, u64)> {
    let mut file = File::open(path)?;
    let start = file.seek(from.map_or(SeekFrom::End(0), SeekFrom::Start))?;
    let mut bytes = Vec::new();
    let length = file.read_to_end(&mut bytes)?;
    Ok((bytes, start + length as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gives_the_last_lines_and_no_more_than_its_bound() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node.log");
        std::fs::write(&path, "one\ntwo\nthr\u{e9}e\n").unwrap();
        assert_eq!(tail(&path, 2).unwrap(), "two\nthr\u{e9}e");
        assert_eq!(tail(&path, 9).unwrap(), "one\ntwo\nthr\u{e9}e");
        std::fs::write(&path, vec![b'x'; 200_000]).unwrap();
        assert_eq!(tail(&path, 5).unwrap().len() as u64, LONGEST);
    }
}
