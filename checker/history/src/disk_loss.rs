//! What a node's disk lost at a power cut, by name, and how that is worded.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{counted, printable};

/// How many changes are stored for one node and one cut.
const STORED_MAX: usize = 32;
/// How many of them a sentence names.
const TOLD_MAX: usize = 4;

/// What one node lost at one power cut. It is displayed as a clause that does not name the node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskLoss {
    /// The node.
    pub node: String,
    /// The changes that were lost. The kinds that most often explain a failure come first.
    pub changes: Vec<LostChange>,
    /// How many more there were.
    #[serde(default)]
    pub more: u64,
}

/// One thing that a power cut undid. Paths are below the node's data directory. Those of data are the names after the cut.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[expect(missing_docs, reason = "each variant's text explains its fields")]
pub enum LostChange {
    /// This many pages could be read, but a failed fsync had left them unwritten.
    FailedFsync { path: String, pages: u64 },
    /// The file has the name `path` again, and no longer `to`.
    Rename { path: String, to: String },
    /// The two files have their old names again.
    Exchange { path: String, to: String },
    /// The last write had `bytes` bytes, and only the first `kept` are left.
    Torn { path: String, bytes: u64, kept: u64 },
    /// Writes of so many bytes in all are gone, or a change of the size is.
    Data {
        path: String,
        bytes: u64,
        size_before: u64,
        size_after: u64,
    },
    /// This many pages were changed in memory only.
    Mapped { path: String, pages: u64 },
    /// The name is gone.
    Creation { path: String },
    /// The name is back.
    Removal { path: String },
}

impl DiskLoss {
    /// Orders the changes, which come as they were made, and bounds their number.
    pub fn new(node: &str, mut changes: Vec<LostChange>) -> DiskLoss {
        changes.sort_by_key(|change| match change {
            LostChange::FailedFsync { .. } | LostChange::Torn { .. } => 0,
            LostChange::Rename { .. } | LostChange::Exchange { .. } => 1,
            LostChange::Data { .. } | LostChange::Mapped { .. } | LostChange::Creation { .. } => 2,
            LostChange::Removal { .. } => 3,
        });
        let more = changes.len().saturating_sub(STORED_MAX) as u64;
        changes.truncate(STORED_MAX);
        DiskLoss {
            node: node.to_owned(),
            changes,
            more,
        }
    }

    /// Whether the node found its files as it had left them.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }
}

impl fmt::Display for DiskLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut told = Vec::from_iter(self.changes.iter().take(TOLD_MAX).map(LostChange::to_string));
        match self.more.saturating_add((self.changes.len() - told.len()) as u64) {
            0 => {}
            1 => told.push("1 more change was undone".into()),
            more => told.push(format!("{more} more changes were undone")),
        }
        match told.split_last() {
            None => f.write_str("nothing was lost"),
            Some((only, [])) => f.write_str(only),
            Some((last, others)) => write!(f, "{}, and {last}", others.join(", ")),
        }
    }
}

impl fmt::Display for LostChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            LostChange::FailedFsync { path, pages } => {
                let pages = counted(*pages, "page");
                format!("`{path}` lost {pages} that a failed fsync had left unwritten")
            }
            LostChange::Rename { path, to } => format!("the rename of `{path}` to `{to}` was undone"),
            LostChange::Exchange { path, to } => format!("the exchange of `{path}` and `{to}` was undone"),
            LostChange::Torn { path, bytes, kept } => {
                let bytes = counted(*bytes, "byte");
                format!("`{path}` kept {kept} of the {bytes} of its last write")
            }
            LostChange::Data {
                path,
                bytes,
                size_before,
                size_after,
            } => format!("`{path}` {}", lost_data(*bytes, *size_before, *size_after)),
            LostChange::Mapped { path, pages } => {
                format!("`{path}` lost the changes to {}", counted(*pages, "mapped page"))
            }
            LostChange::Creation { path } => format!("the creation of `{path}` was undone"),
            LostChange::Removal { path } => format!("the removal of `{path}` was undone"),
        };
        // The system under test chose the names.
        f.write_str(&printable(&text))
    }
}

fn lost_data(bytes: u64, before: u64, after: u64) -> String {
    let (writes, size) = (counted(bytes, "byte"), counted(before, "byte"));
    if after == 0 && before > 0 {
        format!("lost its {size}")
    } else if before == after && bytes == 0 {
        "got back data that had been cleared".into()
    } else if before == after {
        format!("lost writes of {writes}")
    } else if bytes == 0 {
        format!("went from {size} back to {after}")
    } else if before.checked_sub(after) == Some(bytes) {
        format!("lost the last {bytes} of its {size}")
    } else {
        format!("lost writes of {writes} and went from {size} to {after}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jsonl;

    fn data(bytes: u64, size_before: u64, size_after: u64) -> LostChange {
        LostChange::Data {
            path: "log".into(),
            bytes,
            size_before,
            size_after,
        }
    }

    #[test]
    fn lost_data_is_told_by_what_became_of_the_file() {
        for (change, told) in [
            (data(136, 136, 0), "`log` lost its 136 bytes"),
            (data(36, 136, 100), "`log` lost the last 36 of its 136 bytes"),
            (data(20, 136, 136), "`log` lost writes of 20 bytes"),
            (data(0, 0, 136), "`log` went from 0 bytes back to 136"),
            (
                data(50, 136, 100),
                "`log` lost writes of 50 bytes and went from 136 bytes to 100",
            ),
        ] {
            assert_eq!(change.to_string(), told);
        }
    }

    #[test]
    fn a_rename_comes_first_and_the_rest_is_counted() {
        let created = |number| LostChange::Creation {
            path: format!("{number}\n"),
        };
        let mut changes = Vec::from_iter((0..99).map(created));
        changes.push(LostChange::Rename {
            path: "data.db.tmp".into(),
            to: "data.db".into(),
        });
        let loss = DiskLoss::new("n1", changes);
        assert_eq!((loss.changes.len(), loss.more), (32, 68));
        assert_eq!(
            loss.to_string(),
            "the rename of `data.db.tmp` to `data.db` was undone, the creation of `0\\n` was undone, the creation of \
             `1\\n` was undone, the creation of `2\\n` was undone, and 96 more changes were undone"
        );
    }

    #[test]
    fn losses_are_read_back_with_their_event() {
        let old =
            r#"{"process":"nemesis","type":"fault","f":"power-cut","value":{"id":3,"phase":"injected"}}"#;
        let old = jsonl::read(old.as_bytes(), false).unwrap();
        let mut injected = old.faults[0].clone();
        assert_eq!(injected.value.disk_losses, []);
        injected.value.disk_losses = vec![DiskLoss::new("n1", vec![data(136, 136, 0)])];
        let mut file = Vec::new();
        jsonl::write(&mut file, &crate::Event::Fault(injected.clone())).unwrap();
        assert_eq!(jsonl::read(&file[..], false).unwrap().faults, [injected]);
    }
}
