//! Compresses the JSONL files of a run, and reads them in either form.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use partita_history::format::decompressed;

use crate::RunFile;

/// The files that are compressed: no other grows as fast.
const PACKED: [&str; 6] = [
    RunFile::Replies.name(),
    RunFile::History.name(),
    RunFile::Metrics.name(),
    RunFile::Nodes.name(),
    RunFile::Trace.name(),
    RunFile::Resources.name(),
];
/// Gives 12.5 % of the size on our histories, at 17 MB/s. Higher levels take over twice as long for little gain.
const LEVEL: u32 = 6;
/// How much is read at once, in bytes.
const BUFFER_BYTES: usize = 1 << 20;

/// This file or its compressed form, whichever exists; the plain one if both do.
pub fn find(path: &Path) -> Option<PathBuf> {
    [path.to_owned(), with(path, ".gz"), with(path, ".zst")]
        .into_iter()
        .find(|path| path.is_file())
}

impl RunFile {
    /// Its path in this run, plain or compressed, if the run has it.
    pub fn find(self, run: &Path) -> Option<PathBuf> {
        find(&self.of(run))
    }

    pub fn is_in(self, run: &Path) -> bool {
        self.find(run).is_some()
    }
}

/// Compresses the JSONL files of a finished run with gzip. During the run they are plain, so that a run that is killed
/// loses at most its last line.
///
/// # Errors
/// When a file can't be read, or its compressed form can't be written. The file then stays as it was.
pub fn pack(directory: &Path) -> io::Result<()> {
    for name in PACKED {
        match pack_file(&directory.join(name)) {
            // A run that broke early has none.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            packed => packed?,
        }
    }
    Ok(())
}

/// A concurrent reader finds one form or the other, and always complete.
fn pack_file(path: &Path) -> io::Result<()> {
    let mut plain = File::open(path)?;
    let unfinished = with(path, ".gz.tmp");
    let written = write_packed(&mut plain, &unfinished)
        .and_then(|()| fs::rename(&unfinished, with(path, ".gz")))
        .and_then(|()| fs::remove_file(path));
    if written.is_err() {
        // The first error is the one to report.
        let _ = fs::remove_file(&unfinished);
    }
    written
}

fn write_packed(plain: &mut File, path: &Path) -> io::Result<()> {
    let packed = File::create(path)?;
    packed.set_permissions(plain.metadata()?.permissions())?;
    let mut encoder = GzEncoder::new(packed, Compression::new(LEVEL));
    io::copy(&mut BufReader::with_capacity(BUFFER_BYTES, plain), &mut encoder)?;
    // The plain form is removed next.
    encoder.finish()?.sync_all()
}

fn with(path: &Path, ending: &str) -> PathBuf {
    let mut name: OsString = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

/// Reads a plain or compressed file, and notes whether it ends with a newline.
pub struct Lines {
    input: Box<dyn BufRead>,
    last: u8,
}

impl Lines {
    pub fn of(file: File) -> io::Result<Lines> {
        Ok(Lines {
            input: decompressed(BufReader::with_capacity(BUFFER_BYTES, file))?,
            last: b'\n',
        })
    }

    /// Whether the last byte read was a newline.
    pub fn ended_whole(&self) -> bool {
        self.last == b'\n'
    }
}

impl Read for Lines {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.input.read(buffer)?;
        if let Some(&last) = buffer[..read].last() {
            self.last = last;
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_packed_reads_as_before() {
        let home = tempfile::tempdir().unwrap();
        let history = home.path().join("history.jsonl");
        assert_eq!(find(&history), None);
        pack(home.path()).unwrap();
        let text: String = (0..100_000).map(|number| format!("{number}\n")).collect();
        fs::write(&history, &text).unwrap();
        fs::write(home.path().join("metrics.jsonl"), "cut sho").unwrap();
        fs::write(home.path().join("faults.jsonl"), "few\n").unwrap();
        assert_eq!(find(&history).as_ref(), Some(&history));
        pack(home.path()).unwrap();
        let mut names: Vec<_> = fs::read_dir(home.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect();
        names.sort();
        assert_eq!(names, ["faults.jsonl", "history.jsonl.gz", "metrics.jsonl.gz"]);
        for (name, expected, whole) in [
            ("history.jsonl", text.as_str(), true),
            ("metrics.jsonl", "cut sho", false),
            ("faults.jsonl", "few\n", true),
        ] {
            let file = find(&home.path().join(name)).unwrap();
            let mut lines = Lines::of(File::open(file).unwrap()).unwrap();
            let mut read = String::new();
            lines.read_to_string(&mut read).unwrap();
            assert_eq!((read.as_str(), lines.ended_whole()), (expected, whole));
        }
    }
}
