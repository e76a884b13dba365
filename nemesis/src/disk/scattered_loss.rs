//! Which unsynced data a strict disk keeps at a power cut: it had written its sectors or pages back in any order.
//!
//! Each of them is left as it was at some moment since the last fsync, and so is the size of each file. What is lost before
//! the end of a file that has grown reads as zeros.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use partita_generator::{Random, random};
use rand::RngExt as _;

use super::undo_log::FileKey;
use super::undo_record::{OldData, PAGE, SECTOR};

/// The units in which a disk keeps or loses data: a sector, or a page.
const UNITS: [u64; 2] = [SECTOR, PAGE];
/// The chances that a file's units were written back. The kernel writes back file by file, so some lose all and some
/// nothing.
const CHANCES: [f64; 4] = [0.0, 0.5, 0.9, 1.0];

pub(super) struct ScatteredLoss {
    rng: Random,
    unit: u64,
    files: BTreeMap<FileKey, Kept>,
}

/// What a file keeps of the changes that were looked at.
struct Kept {
    chance: f64,
    /// A unit that was written back holds all earlier writes to it too.
    units: BTreeSet<u64>,
    /// Whether a change of its size was kept. Undoing an earlier write could then bring back what that has cut off.
    is_resized: bool,
}

impl ScatteredLoss {
    pub(super) fn new(seed: u64) -> ScatteredLoss {
        let mut rng = random(seed, "scattered loss");
        ScatteredLoss {
            unit: UNITS[rng.random_range(0..UNITS.len())],
            rng,
            files: BTreeMap::new(),
        }
    }

    /// Undoes what is lost of a change. They must come in reverse order. Returns how many written bytes are lost; `None` if all
    /// of the change is kept.
    pub(super) fn undo(&mut self, old: &OldData) -> io::Result<Option<u64>> {
        let (rng, unit) = (&mut self.rng, self.unit);
        let kept = self.files.entry(old.file.key).or_insert_with(|| Kept {
            chance: CHANCES[rng.random_range(0..CHANCES.len())],
            units: BTreeSet::new(),
            is_resized: false,
        });
        // A later change that was kept has decided the size.
        let has_size = !kept.units.is_empty();
        kept.is_resized |= !old.is_write && (has_size || rng.random_bool(kept.chance));
        if kept.is_resized {
            return Ok(None);
        }
        if !old.is_write {
            return old.undo().map(|()| Some(0));
        }
        let (mut lost, mut size) = (0, old.old_size);
        for number in old.start / unit..old.end.div_ceil(unit) {
            let part = old.start.max(number * unit)..old.end.min((number + 1) * unit);
            if old.is_durable_at(part.start) {
                continue;
            }
            if kept.units.contains(&number) || rng.random_bool(kept.chance) {
                kept.units.insert(number);
                size = size.max(part.end);
            } else {
                lost += part.end - part.start;
                old.undo_part(part)?;
            }
        }
        if !has_size {
            old.file.data()?.set_len(size)?;
        }
        Ok((lost > 0).then_some(lost))
    }
}
