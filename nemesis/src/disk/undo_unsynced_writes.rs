//! Undoes unsynced changes after a power cut, and reports what was lost.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use partita_generator::random;
use partita_history::disk_loss::LostChange;
use serde::{Deserialize, Serialize};

use super::file_operations::Volume;
use super::inode::Inode;
use super::scattered_loss::ScatteredLoss;
use super::undo_log::{Change, FileKey};
use super::undo_record::{ALL, OldData, OldName, PAGE, pages_of, read_up_to};

/// The data that a power cut lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Loss {
    /// Changes of data that are gone.
    pub(crate) writes: usize,
    /// How many bytes they had written.
    pub(crate) bytes: u64,
    /// How many bytes that were not synced are still there, if the loss was scattered.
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

/// How much of the un-synced is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Extent {
    /// All of it.
    All,
    /// The last write, from a sector that the number selects. The disk has kept everything before it.
    Tail(u64),
    /// Any sectors or pages, and the latest changes of names in each directory; the number decides which. For a strict disk.
    Scattered(u64),
}

/// Undoes what is not durable. Nobody may use the disk meanwhile.
pub(super) fn roll_back(volume: &Volume, extent: Extent) -> Loss {
    if let Extent::Scattered(seed) = extent {
        let rng = &mut random(seed, "directories");
        let written = volume.log.lock().write_back_some_directories(rng);
        volume.forget(written);
    }
    let mut unsynced = volume.take_unsynced();
    volume.failed.lock().look();
    let mut loss = match extent {
        Extent::All => undo(unsynced, |old| old.undo().map(|()| Some(old.written()))),
        Extent::Scattered(seed) => {
            let written = |change: &Change<OldData, OldName>| match change {
                Change::Data(_, old) => old.written(),
                Change::Name(_) => 0,
            };
            let written: u64 = unsynced.iter().map(written).sum();
            let mut scattered = ScatteredLoss::new(seed);
            let loss = undo(unsynced, |old| {
                let lost = scattered.undo(old)?;
                if lost.is_none() {
                    volume.failed.lock().written(old, &ALL);
                }
                Ok(lost)
            });
            Loss {
                kept_bytes: written - loss.bytes,
                ..loss
            }
        }
        Extent::Tail(choice) => {
            let is_write =
                |change: &Change<OldData, OldName>| matches!(change, Change::Data(_, old) if old.is_write);
            let last = unsynced.iter().rposition(is_write);
            let last = last.map(|at| unsynced.remove(at));
            volume.forget(unsynced);
            match last {
                Some(Change::Data(_, write)) => tear(volume, &write, choice),
                _ => Loss::default(),
            }
        }
    };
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

/// Undoes all changes of names. `undo_data` gets those of data, the latest first, and says how many written bytes it took back;
/// `None` if it left the change as it is.
fn undo(
    unsynced: Vec<Change<OldData, OldName>>,
    mut undo_data: impl FnMut(&OldData) -> io::Result<Option<u64>>,
) -> Loss {
    let mut loss = Loss::default();
    let mut touched: BTreeMap<FileKey, Touched> = BTreeMap::new();
    for change in &unsynced {
        match change {
            Change::Data(key, old) => {
                let touched = touched.entry(*key).or_insert_with(|| Touched::new(old));
                touched.start = touched.start.min(old.start);
                touched.end = touched.end.max(old.end);
            }
            Change::Name(_) => loss.names += 1,
        }
    }
    for touched in touched.values_mut() {
        touched.before = touched.look();
    }
    let mut names = Vec::new();
    for change in unsynced.into_iter().rev() {
        let undone = match change {
            Change::Data(key, old) => undo_data(&old)
                .map(|bytes| {
                    loss.writes += usize::from(bytes.is_some());
                    loss.bytes += bytes.unwrap_or(0);
                    touched.entry(key).and_modify(|it| it.bytes += bytes.unwrap_or(0));
                })
                .map_err(|error| (old.file.name(), error)),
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
    loss.changes = touched.values().filter_map(Touched::named).collect();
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

fn tear(volume: &Volume, write: &OldData, choice: u64) -> Loss {
    let tears = write.tears();
    let cut = match u64::try_from(tears.len()) {
        // It lies within one sector, which is either old or new.
        Ok(0) | Err(_) => write.start,
        Ok(count) => tears[(choice % count) as usize],
    };
    volume
        .failed
        .lock()
        .written(write, &pages_of(&(write.start..cut)));
    let mut loss = Loss {
        writes: 1,
        bytes: write.end - cut,
        changes: vec![LostChange::Torn {
            path: write.file.name(),
            bytes: write.end - write.start,
            kept: cut - write.start,
        }],
        ..Loss::default()
    };
    if let Err(error) = write.undo_from(cut) {
        loss.failed.push(format!("{}: {error}", write.file.name()));
    }
    loss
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
            file: Arc::clone(&old.file),
            bytes: 0,
            start: old.start,
            end: old.end,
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
