//! Undoes unsynced changes after a power cut, and reports what was lost.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use partita_history::disk_loss::LostChange;
use serde::{Deserialize, Serialize};

use super::file_operations::Volume;
use super::inode::Inode;
use super::rules::{ALL, Change, Cut, Extent, FileKey, PAGE, pages_of};
use super::undo_record::{OldBytes, OldData, OldName, read_up_to};

/// The data that a power cut lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Loss {
    /// Changes of data that are gone.
    pub(crate) writes: usize,
    /// How many bytes they had written.
    pub(crate) bytes: u64,
    /// How many bytes that were not synced are still there, unless a write was torn.
    pub(crate) kept_bytes: u64,
    /// Changes of names that are gone.
    pub(crate) names: usize,
    /// What the node can notice of all that, by name.
    pub(crate) changes: Vec<LostChange>,
    /// How many changes were durable only because their undo records took too much memory, since the disk was mounted.
    pub(crate) spilled: u64,
    /// What could not be undone, in words.
    pub(crate) failed: Vec<String>,
}

/// Undoes what is not durable. Nobody may use the disk meanwhile.
pub(super) fn roll_back(volume: &Volume, extent: Extent) -> Loss {
    let cut = volume.with_log(|log| log.cut(extent));
    let (mut failed, mut torn) = (volume.failed.lock(), None);
    failed.look();
    for change in &cut.lost {
        let Change::Data(_, old) = change else { continue };
        let bytes = &old.edit.bytes;
        let lost_from = old
            .edit
            .pending
            .within(&ALL)
            .next()
            .map_or(bytes.end, |part| part.start);
        if let Extent::Tail(_) = extent {
            failed.written(old, &pages_of(&(bytes.start..lost_from)));
            torn = (lost_from < bytes.end).then(|| LostChange::Torn {
                path: old.undo.file.name(),
                bytes: bytes.end - bytes.start,
                kept: lost_from - bytes.start,
            });
        } else if old.edit.pending.is_empty() {
            failed.written(old, &ALL);
        }
    }
    drop(failed);
    let mut loss = undo(cut);
    if let Some(torn) = torn {
        loss.changes = vec![torn];
    }
    let (lost, errors) = std::mem::take(&mut *volume.failed.lock()).lose();
    loss.changes.extend(lost);
    loss.failed.extend(errors);
    for (file, bytes) in std::mem::take(&mut *volume.late_pages.lock()).into_values() {
        loss.changes.extend(file.path().map(|path| LostChange::Mapped {
            path: path.to_string_lossy().into(),
            pages: bytes.div_ceil(PAGE),
        }));
    }
    Loss {
        spilled: volume.spilled(),
        ..loss
    }
}

fn undo(cut: Cut<OldBytes, OldName>) -> Loss {
    let mut loss = Loss {
        kept_bytes: cut.kept_bytes,
        ..Loss::default()
    };
    let mut touched: BTreeMap<FileKey, Touched> = BTreeMap::new();
    for change in &cut.lost {
        match change {
            Change::Data(key, old) => {
                let touched = touched.entry(*key).or_insert_with(|| Touched::new(old));
                touched.start = touched.start.min(old.edit.bytes.start);
                touched.end = touched.end.max(old.edit.bytes.end);
            }
            Change::Name(_) => loss.names += 1,
        }
    }
    for (key, touched) in &mut touched {
        touched.before = touched.look();
        if let Err(error) = touched.file.data().and_then(|data| data.set_len(cut.sizes[key])) {
            loss.failed.push(format!("{}: {error}", touched.file.name()));
        }
    }
    let mut names = Vec::new();
    for change in cut.lost.into_iter().rev() {
        let undone = match change {
            Change::Data(key, old) => {
                let bytes = old.edit.written();
                loss.writes += usize::from(bytes > 0 || !old.edit.is_write());
                loss.bytes += bytes;
                touched.entry(key).and_modify(|it| it.bytes += bytes);
                old.undo_below(cut.sizes[&key])
                    .map_err(|error| (old.undo.file.name(), error))
            }
            Change::Name(old) => {
                let (text, named) = (format!("{old:?}"), old.named());
                let undone = old.undo().map(|()| names.extend(named));
                undone.map_err(|error| (text, error))
            }
        };
        if let Err((what, error)) = undone {
            loss.failed.push(format!("{what}: {error}"));
        }
    }
    // The numbers of inodes differ from run to run.
    let mut touched = Vec::from_iter(touched.into_values());
    touched.sort_by_cached_key(|it| it.file.path());
    loss.changes = touched.iter().filter_map(Touched::named).collect();
    loss.changes.extend(noticeable(names.into_iter().rev()));
    loss
}

/// Leaves out the names that were made and removed again, as those of temporary files are. The changes must be in order.
fn noticeable(changes: impl Iterator<Item = LostChange>) -> impl Iterator<Item = LostChange> {
    let (mut kept, mut created) = (Vec::new(), BTreeMap::new());
    for change in changes {
        match &change {
            LostChange::Creation { path } => _ = created.insert(path.clone(), kept.len()),
            LostChange::Removal { path } => {
                if let Some(at) = created.remove(path) {
                    kept[at] = None;
                    continue;
                }
            }
            LostChange::Rename { path, to } | LostChange::Exchange { path, to } => {
                created.remove(path);
                created.remove(to);
            }
            _ => {}
        }
        kept.push(Some(change));
    }
    kept.into_iter().flatten()
}

/// A file that is changed, and the part of it that is.
struct Touched {
    file: Arc<Inode>,
    /// How many written bytes were taken back.
    bytes: u64,
    start: u64,
    end: u64,
    before: io::Result<Checksum>,
}

/// Its observable state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Checksum {
    length: u64,
    hash: u32,
}

impl Touched {
    fn new(old: &OldData) -> Touched {
        Touched {
            file: Arc::clone(&old.undo.file),
            bytes: 0,
            start: old.edit.bytes.start,
            end: old.edit.bytes.end,
            before: Err(io::ErrorKind::NotFound.into()),
        }
    }

    fn look(&self) -> io::Result<Checksum> {
        let file = self.file.data()?;
        let length = file.metadata()?.len();
        let mut hasher = crc32fast::Hasher::new();
        let mut buffer = vec![0; 1 << 16];
        let (mut at, end) = (self.start, self.end.min(length));
        while at < end {
            let part = (end - at).min(buffer.len() as u64) as usize;
            let read = read_up_to(&file, &mut buffer[..part], at)?;
            if read == 0 {
                break;
            }
            hasher.update(&buffer[..read]);
            at += read as u64;
        }
        Ok(Checksum {
            length,
            hash: hasher.finalize(),
        })
    }

    /// What it lost, once all is undone. `None` if it is as before, or has no name any more.
    fn named(&self) -> Option<LostChange> {
        let (before, after) = (*self.before.as_ref().ok()?, self.look().ok()?);
        let path = self.file.path().filter(|_| before != after)?;
        Some(LostChange::Data {
            path: path.to_string_lossy().into(),
            bytes: self.bytes,
            size_before: before.length,
            size_after: after.length,
        })
    }
}
