//! Reads the whole lines of a file that is still being written.

use std::fs::File;
use std::io::{self, BufRead, BufReader};

/// How many lines are read at once, so that other work gets a turn.
const LINES_AT_ONCE: usize = 200;

pub(crate) struct Tail {
    file: BufReader<File>,
    /// The unfinished last line.
    line: Vec<u8>,
}

impl Tail {
    pub(crate) fn new(file: File) -> Tail {
        Tail {
            file: BufReader::new(file),
            line: Vec::new(),
        }
    }

    /// Gives `take` some of the whole lines that are new. Returns whether there may be more.
    pub(crate) fn read(&mut self, mut take: impl FnMut(&[u8])) -> io::Result<bool> {
        for _ in 0..LINES_AT_ONCE {
            self.file.read_until(b'\n', &mut self.line)?;
            if !self.line.ends_with(b"\n") {
                return Ok(false);
            }
            take(&self.line);
            self.line.clear();
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_line_that_is_written_in_pieces_is_read_once_and_whole() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        let (mut tail, mut lines) = (Tail::new(file.reopen().unwrap()), Vec::new());
        for piece in ["one\ntw", "o", "\n"] {
            file.write_all(piece.as_bytes()).unwrap();
            assert!(!tail.read(|it| lines.push(it.to_vec())).unwrap());
        }
        assert_eq!(lines, [b"one\n", b"two\n"]);
    }
}
