//! Notices that events were taken out of a history, or could not be read. A violation may have been among them.

use crate::counted;

/// The note on a last line that can be read, but may lack its end.
pub(super) fn cut_line(line: u64) -> String {
    format!("line {line} has no line end, and may be cut short")
}

/// The note on records that are no operations.
pub(super) fn remarks(count: u64) -> Option<String> {
    (count > 0).then(|| {
        format!(
            "ignored {} without a client, a function or a value",
            counted(count, "record")
        )
    })
}

#[derive(Default)]
pub(super) struct MissingLines {
    /// The last index, and the position of its event.
    last: Option<(u64, u32)>,
    /// How often the index rose with the position, how often faster, and where first.
    steps: u64,
    jumps: u64,
    first_jump: Option<u64>,
    /// How many events were passed over, and the first of them.
    skipped: u64,
    first_skipped: Option<String>,
}

impl MissingLines {
    /// The event at this position has this index, which is above the last.
    #[inline]
    pub(super) fn index(&mut self, index: u64, position: u32) {
        // Indexes begin at 0 or 1.
        let (last, at) = self.last.replace((index, position)).unwrap_or((1, 0));
        if index.saturating_sub(last) > u64::from(position - at) {
            self.jumps += 1;
            self.first_jump.get_or_insert(index);
        } else {
            self.steps += 1;
        }
    }

    /// Something was passed over that looks like a client's event.
    pub(super) fn skip(&mut self, which: impl FnOnce() -> String) {
        self.skipped += 1;
        self.first_skipped.get_or_insert_with(which);
    }

    pub(super) fn doubts(self) -> impl Iterator<Item = String> {
        // Indexes that mostly jump count something else, as in the history of one key among many.
        let jump = self.first_jump.filter(|_| self.jumps < self.steps).map(|index| {
            format!(
                "events are missing: `index` has {}, the first before {index}",
                counted(self.jumps, "gap")
            )
        });
        let skipped = self.first_skipped.map(|first| {
            format!(
                "what may be a client's event was not read: {first} ({} in all)",
                self.skipped
            )
        });
        jump.into_iter().chain(skipped)
    }
}
