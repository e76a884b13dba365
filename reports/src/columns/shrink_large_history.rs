//! What is dropped if a history is too large: first precision, then the ends of long values, and last operations.

use partita_history::{History, OpId};

use super::Window;

/// A level of precision.
pub(super) struct Level {
    /// Times are multiples of this.
    pub(super) tick_ns: u64,
    /// Longer values are cut.
    pub(super) value_chars: usize,
}

/// From exact to coarse.
pub(super) const LEVELS: [Level; 6] = [
    level(1_000, 400),
    level(10_000, 160),
    level(50_000, 60),
    level(200_000, 60),
    level(500_000, 60),
    level(1_000_000, 30),
];

const fn level(tick_ns: u64, value_chars: usize) -> Level {
    Level { tick_ns, value_chars }
}

/// Which operations are kept.
pub(super) enum Keep<'a> {
    All,
    /// The first this many.
    First(usize),
    /// One in `one_in`, and all that are marked in `always`.
    OneIn {
        one_in: usize,
        always: &'a [bool],
    },
}

impl Keep<'_> {
    pub(super) fn keeps(&self, id: OpId) -> bool {
        match self {
            Keep::All => true,
            Keep::First(count) => id < *count,
            Keep::OneIn { one_in, always } => id.is_multiple_of(*one_in) || always[id],
        }
    }

    pub(super) fn is_partial(&self) -> bool {
        matches!(self, Keep::OneIn { .. })
    }
}

/// Which operations lie in a window, at least in part.
pub(super) fn inside(history: &History, windows: &[Window]) -> Vec<bool> {
    let windows = merged(windows);
    let within = |from: u32, to: u32| {
        let next = windows.partition_point(|window| window.to < from);
        windows.get(next).is_some_and(|window| window.from <= to)
    };
    history
        .operations()
        .map(|operation| {
            let invoked = operation.invoked.position;
            let ended = operation.completed.map_or(invoked, |moment| moment.position);
            within(invoked, ended)
        })
        .collect()
}

/// Merges overlapping windows, and sorts them.
fn merged(windows: &[Window]) -> Vec<Window> {
    let mut windows = windows.to_vec();
    windows.sort_by_key(|window| window.from);
    let mut merged: Vec<Window> = Vec::new();
    for window in windows {
        match merged.last_mut() {
            Some(last) if window.from <= last.to => last.to = last.to.max(window.to),
            _ => merged.push(window),
        }
    }
    merged
}
