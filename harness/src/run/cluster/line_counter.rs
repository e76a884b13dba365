//! Counts the lines with some text in a log that is still being written.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::path::PathBuf;
use std::sync::Mutex;

use crate::run::lock;

pub(super) struct LineCounter {
    log: PathBuf,
    text: String,
    /// The bytes of the whole lines that were read, and how many of those lines had the text.
    read: Mutex<(u64, u64)>,
}

impl LineCounter {
    pub(super) fn new(log: PathBuf, text: &str) -> LineCounter {
        LineCounter {
            log,
            text: text.to_owned(),
            read: Mutex::default(),
        }
    }

    /// How many there are by now.
    pub(super) fn count(&self) -> io::Result<u64> {
        let (offset, count) = &mut *lock(&self.read);
        let (mut log, mut line) = (BufReader::new(File::open(&self.log)?), Vec::new());
        log.seek(SeekFrom::Start(*offset))?;
        while log.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            *offset += line.len() as u64;
            *count += u64::from(String::from_utf8_lossy(&line).contains(&self.text));
            line.clear();
        }
        Ok(*count)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_line_counts_once_it_is_whole() {
        let mut log = tempfile::NamedTempFile::new().unwrap();
        let counter = LineCounter::new(log.path().into(), "installed");
        for (more, count) in [
            ("installed 1\nother\ninst", 1),
            ("alled 2", 1),
            ("\n", 2),
            ("", 2),
        ] {
            log.write_all(more.as_bytes()).unwrap();
            assert_eq!(counter.count().unwrap(), count);
        }
    }
}
