//! Counts the lines with some text in a log that is still being written.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Mutex;

use crate::os::tail::Tail;
use crate::run::lock;

pub(super) struct LineCounter {
    log: PathBuf,
    text: String,
    /// The log, once it exists, and how many of its lines have had the text.
    read: Mutex<(Option<Tail>, u64)>,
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
        let (tail, count) = &mut *lock(&self.read);
        let tail = match tail {
            Some(tail) => tail,
            None => tail.insert(Tail::new(File::open(&self.log)?)),
        };
        while tail.read(|line| *count += u64::from(String::from_utf8_lossy(line).contains(&self.text)))? {}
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
