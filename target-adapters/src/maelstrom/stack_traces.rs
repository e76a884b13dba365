//! Finds stack traces in the logs of nodes. Most libraries print one and go on, so nothing else would show the exception.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use partita_target::internal::stack_trace::gist;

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

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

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
