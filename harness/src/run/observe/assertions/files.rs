//! The files to which a node's processes write their assertions.
//!
//! Some SDKs truncate the file when a process starts, and then write at an offset of their own: the Go SDK up to 0.7 at least. A
//! restart would erase what the last process wrote, and a child would overwrite its parent. So a file is moved aside as soon as
//! it appears. Its process writes on through its descriptor, and the next one creates a new file.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use super::line;
use super::tally::Tally;
use partita_stored_run::node_directory;

/// The file that processes are told to write, and the folder that it is moved into. Both are beside `data`, which faults hit.
const FILE: &str = "assertions.jsonl";
const FOLDER: &str = "assertions";
/// After so many processes of one node, the others share a file.
const FILES_MAX: usize = 10_000;
/// How much of a line is read, and how much of the end of a longer one.
const LINE_BYTES_MAX: u64 = 1 << 20;
const END_BYTES: usize = 1 << 16;
/// The first line of each process begins with this.
const ANNOUNCEMENT: &[u8] = b"{\"antithesis_sdk\"";

/// Where the processes of a node write.
pub(super) fn path(run: &Path, node: &str) -> PathBuf {
    node_directory(run, node).join(FILE)
}

/// The files of one node.
#[derive(Debug)]
pub(super) struct NodeFiles {
    node: String,
    pub(super) folder: PathBuf,
    /// How far each file that was moved aside has been read.
    offsets: Vec<u64>,
    /// How far the file has been read that stays once there are too many.
    shared_offset: u64,
}

impl NodeFiles {
    pub(super) fn new(run: &Path, node: &str) -> NodeFiles {
        NodeFiles {
            node: node.to_owned(),
            folder: node_directory(run, node),
            offsets: Vec::new(),
            shared_offset: 0,
        }
    }

    fn numbered(&self, index: usize) -> PathBuf {
        self.folder.join(FOLDER).join(format!("{}.jsonl", index + 1))
    }

    /// Moves a new file aside, if there is one.
    pub(super) fn move_aside(&mut self) -> io::Result<()> {
        let new = self.folder.join(FILE);
        if self.offsets.len() < FILES_MAX && is_file(&new) {
            fs::create_dir_all(self.folder.join(FOLDER))?;
            fs::rename(new, self.numbered(self.offsets.len()))?;
            self.offsets.push(0);
        }
        Ok(())
    }

    /// Reads the lines that were completed since the last call.
    pub(super) fn read_new(&mut self, tally: &mut Tally) -> io::Result<()> {
        for index in 0..self.offsets.len() {
            self.offsets[index] = self.read(&self.numbered(index), self.offsets[index], false, tally)?;
        }
        if self.offsets.len() == FILES_MAX {
            self.shared_offset = self.read(&self.folder.join(FILE), self.shared_offset, false, tally)?;
        }
        Ok(())
    }

    /// Reads everything from the start, since processes that started at the same moment may have overwritten each other.
    pub(super) fn read_all(&self, tally: &mut Tally) -> io::Result<()> {
        let moved = (0..)
            .map(|index| self.numbered(index))
            .take_while(|path| is_file(path));
        for path in moved.chain([self.folder.join(FILE)]) {
            self.read(&path, 0, true, tally)?;
        }
        Ok(())
    }

    /// Returns the offset behind the last complete line. What follows is read too, and next time again.
    fn read(&self, path: &Path, offset: u64, is_final: bool, tally: &mut Tally) -> io::Result<u64> {
        let size = match path.symlink_metadata() {
            Ok(about) if about.is_file() && about.len() != offset => about.len(),
            _ => return Ok(offset),
        };
        let mut offset = if size < offset { 0 } else { offset };
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(offset))?;
        // Only up to that size, so that a node which writes faster than this reads can't hold it up.
        let mut reader = BufReader::new(file.take(size - offset));
        let mut bytes = Vec::new();
        loop {
            bytes.clear();
            // Writing at an old offset into a truncated file leaves a hole.
            loop {
                let zeros = reader.fill_buf()?.iter().take_while(|byte| **byte == 0).count();
                if zeros == 0 {
                    break;
                }
                reader.consume(zeros);
                offset += zeros as u64;
            }
            let mut length = reader
                .by_ref()
                .take(LINE_BYTES_MAX)
                .read_until(b'\n', &mut bytes)? as u64;
            if length == LINE_BYTES_MAX && !bytes.ends_with(b"\n") {
                length += add_end_of_line(&mut reader, &mut bytes)?;
            }
            let parsed = line::parse(&String::from_utf8_lossy(&bytes));
            let is_whole = bytes.ends_with(b"\n");
            // The rest of a line may still come.
            if parsed.has_unreadable && (is_whole || is_final) {
                tally.unreadable = Some(self.node.clone());
            }
            for assertion in parsed.assertions {
                tally.add(&self.node, assertion);
            }
            if !is_whole {
                return Ok(offset);
            }
            offset += length;
        }
    }

    /// Java's SDK opens its file anew for each line, so each got a file. Joins them to the one in which their process announced
    /// itself. Nothing is read or moved aside after this.
    pub(super) fn join_scattered_lines(self) -> io::Result<()> {
        let (mut kept, mut takes_lines) = (0, false);
        for index in 0..self.offsets.len() {
            let path = self.numbered(index);
            let mut text = Vec::new();
            File::open(&path)?.take(LINE_BYTES_MAX).read_to_end(&mut text)?;
            let is_announced = text.starts_with(ANNOUNCEMENT);
            let is_whole = text.ends_with(b"\n") && (text.len() as u64) < LINE_BYTES_MAX;
            if takes_lines && is_whole && !is_announced {
                let mut earlier = File::options().append(true).open(self.numbered(kept - 1))?;
                earlier.write_all(&text)?;
                fs::remove_file(path)?;
            } else {
                fs::rename(path, self.numbered(kept))?;
                (kept, takes_lines) = (kept + 1, is_announced && is_whole);
            }
        }
        Ok(())
    }
}

/// Reads on in a line that is too long, and adds only its end, behind a byte that no JSON has. Returns how much it has read.
fn add_end_of_line(reader: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<u64> {
    let (mut end, mut length) = (Vec::new(), 0);
    while !end.ends_with(b"\n") {
        let read = reader
            .by_ref()
            .take(END_BYTES as u64)
            .read_until(b'\n', &mut end)?;
        if read == 0 {
            break;
        }
        length += read as u64;
        end.drain(..end.len().saturating_sub(END_BYTES));
    }
    if length > END_BYTES as u64 {
        line.push(0);
    }
    line.append(&mut end);
    Ok(length)
}

fn is_file(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|about| about.is_file())
}

#[cfg(test)]
mod tests {
    use partita_stored_run::CheckOutcome;

    use super::super::line::{Kind, tests::line, tests::sorted};
    use super::*;

    fn node() -> (tempfile::TempDir, NodeFiles) {
        let run = tempfile::tempdir().unwrap();
        let files = NodeFiles::new(run.path(), "n1");
        fs::create_dir_all(&files.folder).unwrap();
        (run, files)
    }

    fn reached(message: &str) -> String {
        line(Kind::Reachable, message, Some(true))
    }

    #[test]
    fn processes_that_truncate_their_file_erase_nothing_of_each_other() {
        let (run, mut files) = node();
        let mut start = || {
            let file = File::create(path(run.path(), "n1")).unwrap();
            files.move_aside().unwrap();
            file
        };
        let mut parent = start();
        writeln!(parent, "{}", reached("a")).unwrap();
        writeln!(start(), "{}", reached("b")).unwrap();
        write!(parent, "{}", reached("c")).unwrap();
        fs::write(path(run.path(), "n1"), "\0".repeat(2 << 20) + &reached("d")).unwrap();
        let mut tally = Tally::default();
        NodeFiles::new(run.path(), "n1").read_all(&mut tally).unwrap();
        let expected = ["a", "b", "c", "d"].map(|message| format!("reachable: {message}"));
        assert_eq!(Vec::from_iter(tally.coverage(true)), expected);
    }

    #[test]
    fn a_line_that_is_read_while_it_is_written_is_not_lost() {
        let (run, mut files) = node();
        let mut file = File::create(path(run.path(), "n1")).unwrap();
        files.move_aside().unwrap();
        let (mut tally, failed) = (Tally::default(), line(Kind::Always, "a", Some(false)));
        for (part, has_failure) in [
            (reached("b") + "\n" + &failed[..50], false),
            (failed[50..].into(), true),
        ] {
            file.write_all(part.as_bytes()).unwrap();
            files.read_new(&mut tally).unwrap();
            assert_eq!(tally.has_failure(), has_failure);
        }
    }

    #[test]
    fn a_failure_with_huge_details_never_passes() {
        let outcome = |text: String| {
            let (run, files) = node();
            fs::write(path(run.path(), "n1"), text + "\n" + &reached("after")).unwrap();
            let mut tally = Tally::default();
            files.read_all(&mut tally).unwrap();
            assert_eq!(tally.coverage(true).count(), 1);
            tally.outcome().unwrap()
        };
        let (failed, huge) = (line(Kind::Always, "a", Some(false)), "x".repeat(2 << 20));
        let last = outcome(failed.replace("term", &huge));
        assert!(matches!(last, CheckOutcome::Invalid(why) if why.len() < 1000));
        assert!(matches!(
            outcome(failed.replace("main", &huge)),
            CheckOutcome::Undecided(_)
        ));
        let details = format!("{{\"hit\":false,\"display_type\":\"{huge}\"}}");
        let in_the_middle = outcome(sorted(Some(false), &details));
        assert!(matches!(in_the_middle, CheckOutcome::Invalid(why) if why.contains("`always: m`")));
        assert!(matches!(
            outcome(sorted(Some(true), &details)),
            CheckOutcome::Held(_)
        ));
    }

    #[test]
    fn a_torn_failure_is_a_doubt_only_once_the_rest_cannot_come() {
        let (run, mut files) = node();
        fs::write(path(run.path(), "n1"), &sorted(Some(false), "{\"term\":3}")[..80]).unwrap();
        let mut tally = Tally::default();
        files.move_aside().unwrap();
        files.read_new(&mut tally).unwrap();
        assert_eq!(tally.outcome(), None);
        files.read_all(&mut tally).unwrap();
        assert!(matches!(tally.outcome(), Some(CheckOutcome::Undecided(_))));
    }

    #[test]
    fn a_process_that_opens_its_file_for_each_line_has_one_in_the_end() {
        let (run, mut files) = node();
        let start = "{\"antithesis_sdk\":{}}\n";
        for line in [start, "a\n", "b\n", start, "c\n", "torn", start] {
            fs::write(path(run.path(), "n1"), line).unwrap();
            files.move_aside().unwrap();
        }
        let paths = Vec::from_iter((0..7).map(|index| files.numbered(index)));
        files.join_scattered_lines().unwrap();
        let texts = Vec::from_iter(
            paths
                .iter()
                .map(|path| fs::read_to_string(path).unwrap_or_default()),
        );
        let (first, second) = (format!("{start}a\nb\n"), format!("{start}c\n"));
        assert_eq!(texts, [first.as_str(), &second, "torn", start, "", "", ""]);
    }
}
