//! Finds stack traces in the logs of nodes. Most libraries print one and go on, so nothing else would show the exception.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// How much of a log is read at a time. What a node writes beyond that between two looks is skipped.
const READ_MAX: u64 = 256 * 1024;
/// How much is read again, because a trace may have been half written.
const OVERLAP: u64 = 8 * 1024;

/// The logs of a run's nodes, and how far each has been searched.
#[derive(Debug, Default)]
pub(super) struct Logs(BTreeMap<PathBuf, u64>);

impl Logs {
    /// Searches what is new in the run directory. Returns the name of a node and the gist of its stack trace.
    pub(super) fn new_trace(&mut self, run: &Path) -> Option<(String, String)> {
        let mut nodes = std::fs::read_dir(run.join("nodes")).ok()?.flatten();
        nodes.find_map(|node| {
            let log = File::open(node.path().join("node.log")).ok()?;
            let length = log.metadata().ok()?.len();
            let searched = self.0.insert(node.path(), length).unwrap_or(0);
            if length <= searched {
                return None;
            }
            let start = searched
                .saturating_sub(OVERLAP)
                .max(length.saturating_sub(READ_MAX));
            let mut bytes = vec![0; (length - start) as usize];
            log.read_exact_at(&mut bytes, start).ok()?;
            let text = String::from_utf8_lossy(&bytes);
            let (whole_lines, _) = text.rsplit_once('\n')?;
            Some((
                node.file_name().to_string_lossy().into_owned(),
                gist(whole_lines)?,
            ))
        })
    }
}

/// The error of the first stack trace, and where it happened if that is near.
fn gist(log: &str) -> Option<String> {
    let (mut lines, mut before) = (log.lines(), "");
    while let Some(line) = lines.next() {
        let words = line.trim_start();
        let is_frame = words.len() < line.len() && words.starts_with("at ") && words.contains(':');
        if line.ends_with("Traceback (most recent call last):") {
            // Python. The error is the first line that is not indented.
            let frames = lines.clone().take_while(|line| line.starts_with(' '));
            let place = frames
                .filter_map(|frame| frame.trim().strip_prefix("File "))
                .last();
            let error = lines.find(|line| !line.starts_with(' '))?;
            let place = place
                .and_then(|place| place.rsplit('/').next())
                .unwrap_or_default();
            return Some(format!("{error} ({})", place.replace('"', "")));
        } else if line.starts_with("thread '") && line.contains(" panicked at ") {
            // Rust.
            return Some(format!("{line} {}", lines.next().unwrap_or_default()));
        } else if line.starts_with("panic: ") || line.starts_with("fatal error: ") {
            // Go.
            return Some(line.to_owned());
        } else if is_frame && (before.contains("Error") || before.contains("Exception")) {
            // Java and JavaScript.
            return Some(format!("{} {words}", before.trim()));
        } else if let Some(start) = ruby_frame(line) {
            return Some(line[start..].to_owned());
        }
        before = line;
    }
    None
}

/// Where the name of the file begins in a line such as `/a/node.rb:12:in 'run': no luck (RuntimeError)`.
fn ruby_frame(line: &str) -> Option<usize> {
    let (place, _) = line.split_once(":in ")?;
    let (file, number) = place.rsplit_once(':')?;
    (!file.contains(' ') && number.parse::<u32>().is_ok())
        .then(|| file.rfind('/').map_or(0, |slash| slash + 1))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn the_traces_of_six_languages_are_found_among_other_lines() {
        for (trace, expected) in [
            (
                "Traceback (most recent call last):\n  File \"/a/b.py\", line 3, in run\n    f()\n  File \"/a/n.py\", line 9, in f\n    x[1]\nKeyError: 1",
                "KeyError: 1 (n.py, line 9, in f)",
            ),
            (
                "panic: assignment to entry in nil map\n\ngoroutine 7 [running]:",
                "panic: assignment to entry in nil map",
            ),
            (
                "fatal error: concurrent map writes\n",
                "fatal error: concurrent map writes",
            ),
            (
                "thread 'main' (7) panicked at src/main.rs:4:5:\nno luck",
                "thread 'main' (7) panicked at src/main.rs:4:5: no luck",
            ),
            (
                "TypeError: x is null\n    at f (/a/n.js:3:9)",
                "TypeError: x is null at f (/a/n.js:3:9)",
            ),
            (
                "java.lang.NullPointerException\n\tat Node.run(Node.java:7)",
                "java.lang.NullPointerException at Node.run(Node.java:7)",
            ),
            (
                "/a/n.rb:12:in `run': no luck (RuntimeError)\n\tfrom x",
                "n.rb:12:in `run': no luck (RuntimeError)",
            ),
        ] {
            assert_eq!(
                gist(&format!("Received {{}}\n{trace}\nSent {{}}")).as_deref(),
                Some(expected)
            );
        }
        let harmless = "Error: timed out\nat 12:00 all was well\nstate\n  at n1: leader\nno panic: fine\nat 12:30:in time";
        assert_eq!(gist(harmless), None);
    }

    #[test]
    fn a_trace_is_found_once_it_is_whole() {
        let run = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(run.path().join("nodes/n2")).unwrap();
        let mut log = File::create(run.path().join("nodes/n2/node.log")).unwrap();
        let mut logs = Logs::default();
        let mut after = |text: &str| {
            log.write_all(text.as_bytes()).unwrap();
            logs.new_trace(run.path())
        };
        assert_eq!(after(&"é chatter\n".repeat(100_000)), None);
        assert_eq!(
            after("Traceback (most recent call last):\n  File \"n.py\", line 1\nKey"),
            None
        );
        assert_eq!(
            after("Error: 1\n"),
            Some(("n2".into(), "KeyError: 1 (n.py, line 1)".into()))
        );
    }
}
