//! Tells the calls to a disk apart: by the call, the kind of its file, and the call before it.
//!
//! "Before" is on the same file for a call that concerns data, and the last change of any name for one that concerns names. The
//! node's last call of any sort would make a new crash point of each way in which its threads interleave.
//!
//! One more case: the first write to a file that has rested, such as a manifest, follows the last change of a name, which it records.

use std::collections::HashMap;
use std::fmt;
use std::iter::Peekable;
use std::path::{Path, PathBuf};
use std::str::SplitWhitespace;

use serde::{Deserialize, Serialize};

use super::file_kind::file_kind;

/// The last call is remembered for this many files.
const FILES_MAX: usize = 100_000;

/// A file has rested if there were so many calls on other files since its last.
const RESTED_CALLS: u64 = 16;

/// The words of a failpoint that are still to be read.
pub(crate) type Words<'a> = Peekable<SplitWhitespace<'a>>;

/// The kinds of calls that can be held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum FileCall {
    Write,
    Fsync,
    Rename,
    Create,
    Truncate,
    Unlink,
    Link,
    Mkdir,
}

const CALLS: [(&str, FileCall); 8] = [
    ("write", FileCall::Write),
    ("fsync", FileCall::Fsync),
    ("rename", FileCall::Rename),
    ("create", FileCall::Create),
    ("truncate", FileCall::Truncate),
    ("unlink", FileCall::Unlink),
    ("link", FileCall::Link),
    ("mkdir", FileCall::Mkdir),
];

impl FileCall {
    /// The error says what was expected.
    pub(crate) fn parse(words: &mut Words<'_>) -> Result<FileCall, &'static str> {
        let call = words.next().and_then(|word| CALLS.iter().find(|it| it.0 == word));
        call.map(|it| it.1)
            .ok_or("a call: write, fsync, rename, create, truncate, unlink, link or mkdir")
    }

    pub(crate) fn name(self) -> &'static str {
        CALLS.iter().find(|it| it.1 == self).map_or("", |it| it.0)
    }
}

/// A call that a node makes.
#[derive(Clone, Debug)]
pub(super) struct DiskCall {
    pub(super) call: FileCall,
    /// The paths of its file: the old and the new one of a rename, and none if the file is unlinked.
    pub(super) names: Vec<PathBuf>,
    pub(super) syncs_directory: bool,
    /// How much it writes.
    pub(super) bytes: usize,
}

impl DiskCall {
    pub(super) fn new(call: FileCall, names: impl IntoIterator<Item = PathBuf>) -> DiskCall {
        DiskCall {
            call,
            names: Vec::from_iter(names),
            syncs_directory: false,
            bytes: 0,
        }
    }
}

/// What came before a call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Previous {
    /// Nothing, since the node started.
    Start,
    /// This call on the same file.
    OnFile(FileCall),
    /// This change of a name of this kind.
    OfName(FileCall, String),
}

impl Previous {
    /// Reads what comes after `following`.
    pub(crate) fn parse(words: &mut Words<'_>) -> Result<Previous, &'static str> {
        if words.next_if_eq(&"start").is_some() {
            return Ok(Previous::Start);
        }
        let call = FileCall::parse(words)?;
        Ok(match words.next_if_eq(&"of") {
            None => Previous::OnFile(call),
            Some(_) => Previous::OfName(call, words.next().ok_or("a file after `of`")?.into()),
        })
    }
}

impl fmt::Display for Previous {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Previous::Start => write!(f, "following start"),
            Previous::OnFile(call) => write!(f, "following {}", call.name()),
            Previous::OfName(call, kind) => write!(f, "following {} of {kind}", call.name()),
        }
    }
}

/// A place in what a system does to its disk. It is stored as a failpoint names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct CrashPoint {
    pub(crate) kind: String,
    pub(crate) call: FileCall,
    pub(crate) previous: Previous,
}

impl CrashPoint {
    /// A value that is equal for points that are probably one place in the program. Only what an fsync follows says what it is for.
    pub fn place(&self) -> impl Ord + use<'_> {
        (
            self.call,
            &self.kind,
            (self.call == FileCall::Fsync).then_some(&self.previous),
        )
    }
}

impl From<CrashPoint> for String {
    fn from(point: CrashPoint) -> String {
        format!("{} of {} {}", point.call.name(), point.kind, point.previous)
    }
}

impl TryFrom<String> for CrashPoint {
    type Error = &'static str;

    fn try_from(text: String) -> Result<CrashPoint, &'static str> {
        const INVALID: &str = "expected a crash point, such as `fsync of log following write`";
        let words = &mut text.split_whitespace().peekable();
        let (Ok(call), Some("of"), Some(kind), Some("following"), Ok(previous), None) = (
            FileCall::parse(words),
            words.next(),
            words.next(),
            words.next(),
            Previous::parse(words),
            words.next(),
        ) else {
            return Err(INVALID);
        };
        Ok(CrashPoint {
            kind: kind.into(),
            call,
            previous,
        })
    }
}

/// The last calls of a node since it started.
#[derive(Debug, Default)]
pub(super) struct LastCalls {
    /// Each call with its number.
    on_file: HashMap<PathBuf, (FileCall, u64)>,
    of_name: Option<(Previous, u64)>,
    count: u64,
}

impl LastCalls {
    /// Notes a call, and returns its file and what came before it. A call on an unlinked file changes nothing that a crash leaves.
    pub(super) fn note<'a>(&mut self, made: &'a DiskCall) -> Option<(&'a Path, Previous)> {
        let (old, path) = (made.names.first()?, made.names.last()?);
        if self.on_file.len() >= FILES_MAX {
            self.on_file.clear();
        }
        self.count += 1;
        let previous = match made.call {
            // Many systems sync after each change of a name, which would then all follow the same.
            _ if made.syncs_directory => self.of_name.clone().map(|it| it.0),
            FileCall::Write | FileCall::Fsync | FileCall::Truncate => {
                let last = self.on_file.insert(path.clone(), (made.call, self.count));
                last.map(|(call, at)| match &self.of_name {
                    Some((change, changed_at))
                        if made.call == FileCall::Write
                            && *changed_at > at
                            && self.count - at > RESTED_CALLS =>
                    {
                        change.clone()
                    }
                    _ => Previous::OnFile(call),
                })
            }
            call => {
                self.on_file.remove(old);
                if call != FileCall::Unlink {
                    self.on_file.insert(path.clone(), (call, self.count));
                }
                let change = (Previous::OfName(call, file_kind(path)), self.count);
                self.of_name.replace(change).map(|it| it.0)
            }
        };
        Some((path, previous.unwrap_or(Previous::Start)))
    }
}

#[cfg(test)]
mod tests {
    use super::FileCall::*;
    use super::*;

    #[test]
    fn the_second_record_of_a_commit_is_another_crash_point_than_the_first() {
        let mut last = LastCalls::default();
        let mut note = |call, name: &str| {
            last.note(&DiskCall::new(call, [name.into()]))
                .unwrap()
                .1
                .to_string()
        };
        note(Fsync, "manifest");
        for _ in 0..RESTED_CALLS {
            note(Write, "log");
        }
        note(Create, "7.table");
        assert_eq!(note(Write, "log"), "following write");
        assert_eq!(note(Write, "manifest"), "following create of #.table");
        note(Fsync, "manifest");
        assert_eq!(note(Write, "manifest"), "following fsync");
    }

    #[test]
    fn writes_to_a_log_do_not_change_the_crash_points_of_a_checkpoint_beside_them() {
        let mut last = LastCalls::default();
        for (call, names, expected) in [
            (Write, "log-1", "write of log-# following start"),
            (Create, "7.tmp", "create of #.tmp following start"),
            (Fsync, "log-1", "fsync of log-# following write"),
            (Write, "7.tmp", "write of #.tmp following create"),
            (Write, "log-1", "write of log-# following fsync"),
            (Rename, "7.tmp table", "rename of table following create of #.tmp"),
            (Fsync, "", "fsync of . following rename of table"),
            (Unlink, "log-1", "unlink of log-# following rename of table"),
        ] {
            let mut made = DiskCall::new(call, names.split(' ').map(PathBuf::from));
            made.syncs_directory = names.is_empty();
            let (path, previous) = last.note(&made).unwrap();
            let point = CrashPoint {
                kind: file_kind(path),
                call,
                previous,
            };
            assert_eq!(String::from(point.clone()), expected);
            assert_eq!(expected.to_owned().try_into(), Ok(point));
        }
    }
}
