//! Isolation levels: what each promises, what violates it, and which others it implies.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// An isolation level. They sort as they are shown, the weakest first. Some pairs are incomparable: see [`Level::implies`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// Adya's PL-1: no cycle of writes.
    ReadUncommitted,
    /// Adya's PL-2: only committed, finished versions are read.
    ReadCommitted,
    /// Adya's PL-CS: read committed, and nobody writes between a transaction's read of a key and its write of it.
    CursorStability,
    /// Bailis and others, Highly Available Transactions, 2013: once a transaction has seen one write of another, it sees all of
    /// that transaction's writes.
    MonotonicAtomicView,
    /// Cerone, Bernardi and Gotsman, A Framework for Transactional Consistency Models with Atomic Visibility, 2015; and
    /// the same as the RAMP transactions of Bailis and others, 2014: a transaction sees all writes of another or none.
    ReadAtomic,
    /// Cerone, Bernardi and Gotsman, 2015: read atomic, and a transaction that sees a write also sees all that its writer had
    /// seen. As in that paper, a client's transactions depend on each other only if one read what the other wrote.
    Causal,
    /// Sovran and others, Transactional Storage for Geo-replicated Systems, 2011, as characterised by Cerone and Gotsman:
    /// snapshot isolation whose snapshots may disagree on the order of unrelated writes. Adya's PL-2+.
    ParallelSnapshotIsolation,
    /// Adya's PL-2.99: no cycle of dependencies on items.
    RepeatableRead,
    /// Generalized snapshot isolation (Elnikety, Pedone and Zwaenepoel, 2005): a transaction reads from one snapshot, which
    /// may be old, and nobody else has written since then what it writes.
    SnapshotIsolation,
    /// Adya's PL-3: as if the transactions had run one after the other, in some order.
    Serializable,
    /// Daudjee and Salem, 2006: snapshot isolation, and a client's snapshots contain all that it did before.
    StrongSessionSnapshotIsolation,
    /// Serializable, in an order that respects each client's order.
    StrongSessionSerializable,
    /// Daudjee and Salem, 2006: snapshot isolation, and a snapshot contains all that had ended before.
    StrongSnapshotIsolation,
    /// Serializable, in an order that respects real time: linearizability of whole transactions. Adya's PL-SS.
    #[default]
    StrictSerializable,
}

/// A row of the table of levels.
struct Row {
    name: &'static str,
    gloss: &'static str,
    broken_by: &'static str,
    /// The next weaker levels.
    implies: &'static [Level],
}

use Level::*;

/// In the order of [`Level`].
const ROWS: [Row; Level::ALL.len()] = [
    Row {
        name: "read-uncommitted",
        gloss: "Transactions overwrite each other's writes in one order on all keys.",
        broken_by: "two transactions whose writes are interleaved (G0)",
        implies: &[],
    },
    Row {
        name: "read-committed",
        gloss: "Nobody reads what was rolled back, or was not finished yet.",
        broken_by: "a read of an aborted, unfinished or later write (G1a, G1b, G1c)",
        implies: &[ReadUncommitted],
    },
    Row {
        name: "cursor-stability",
        gloss: "Read committed, and nobody changes a key between a transaction's read and its write of that key.",
        broken_by: "a lost update",
        implies: &[ReadCommitted],
    },
    Row {
        name: "monotonic-atomic-view",
        gloss: "Once a transaction has seen one write of another, it sees all of them from then on.",
        broken_by: "a transaction that sees another and later misses a part of it",
        implies: &[ReadCommitted],
    },
    Row {
        name: "read-atomic",
        gloss: "A transaction sees all writes of another transaction, or none.",
        broken_by: "a fractured read: a part of another transaction is seen, and a part missed",
        implies: &[MonotonicAtomicView],
    },
    Row {
        name: "causal",
        gloss: "A transaction that sees a write also sees everything that its writer had seen.",
        broken_by: "an answer that is seen without its question",
        implies: &[ReadAtomic],
    },
    Row {
        name: "parallel-snapshot-isolation",
        gloss: "Each transaction reads from one snapshot, and no update is lost; but two clients may see unrelated writes in opposite orders.",
        broken_by: "read skew (G-single): a transaction that sees the effect of something, but not the thing",
        implies: &[Causal, CursorStability],
    },
    Row {
        name: "repeatable-read",
        gloss: "What a transaction has read stays as it was until it ends.",
        broken_by: "any cycle of reads and writes of single items (G2-item)",
        implies: &[CursorStability, MonotonicAtomicView],
    },
    Row {
        name: "snapshot-isolation",
        gloss: "Each transaction reads from one snapshot of everything, and no update is lost; write skew remains possible.",
        broken_by: "read skew (G-single), or a long fork (G-nonadjacent)",
        implies: &[ParallelSnapshotIsolation],
    },
    Row {
        name: "serializable",
        gloss: "The result is as if the transactions had run one after the other, in some order.",
        broken_by: "any cycle of dependencies, such as write skew (G2-item)",
        implies: &[RepeatableRead, SnapshotIsolation],
    },
    Row {
        name: "strong-session-snapshot-isolation",
        gloss: "Snapshot isolation, and a client always sees what it did and saw before.",
        broken_by: "a client that does not see its own earlier transactions",
        implies: &[SnapshotIsolation],
    },
    Row {
        name: "strong-session-serializable",
        gloss: "As if the transactions had run one after the other, those of each client in its own order.",
        broken_by: "a cycle of dependencies and the order of a client's transactions",
        implies: &[Serializable, StrongSessionSnapshotIsolation],
    },
    Row {
        name: "strong-snapshot-isolation",
        gloss: "Snapshot isolation, and every snapshot has all that was committed before the transaction began.",
        broken_by: "a stale read: a transaction that misses what had ended before it began",
        implies: &[StrongSessionSnapshotIsolation],
    },
    Row {
        name: "strict-serializable",
        gloss: "As if the transactions had run one after the other, each at a moment between its beginning and its end.",
        broken_by: "a cycle of dependencies and real time",
        implies: &[StrongSessionSerializable, StrongSnapshotIsolation],
    },
];

impl Level {
    /// All levels, the weakest first.
    pub const ALL: [Level; 14] = [
        ReadUncommitted,
        ReadCommitted,
        CursorStability,
        MonotonicAtomicView,
        ReadAtomic,
        Causal,
        ParallelSnapshotIsolation,
        RepeatableRead,
        SnapshotIsolation,
        Serializable,
        StrongSessionSnapshotIsolation,
        StrongSessionSerializable,
        StrongSnapshotIsolation,
        StrictSerializable,
    ];

    fn row(self) -> &'static Row {
        &ROWS[self as usize]
    }

    /// Its name, as on the command line: `snapshot-isolation`.
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// What it promises, in one sentence that needs no knowledge of the literature.
    pub fn gloss(self) -> &'static str {
        self.row().gloss
    }

    /// What breaks it, as a clause.
    pub fn broken_by(self) -> &'static str {
        self.row().broken_by
    }

    /// Whether every history that satisfies this level also satisfies the other. Each level implies itself.
    pub fn implies(self, other: Level) -> bool {
        self == other || self.row().implies.iter().any(|weaker| weaker.implies(other))
    }

    /// The level of that name.
    pub fn by_name(name: &str) -> Option<Level> {
        Level::ALL.into_iter().find(|level| level.name() == name)
    }

    /// The levels that no other one of them implies.
    pub(crate) fn strongest(levels: &[Level]) -> Vec<Level> {
        let is_covered = |level: Level| levels.iter().any(|&by| by != level && by.implies(level));
        levels
            .iter()
            .copied()
            .filter(|&level| !is_covered(level))
            .collect()
    }

    /// The levels that imply no other one of them.
    pub(crate) fn weakest(levels: &[Level]) -> Vec<Level> {
        let covers = |level: Level| levels.iter().any(|&by| by != level && level.implies(by));
        levels.iter().copied().filter(|&level| !covers(level)).collect()
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Level {
    type Err = String;

    /// # Errors
    /// If there is no such level. The message lists all levels.
    fn from_str(name: &str) -> Result<Level, String> {
        Level::by_name(name).ok_or_else(|| {
            let names = Level::ALL.map(Level::name).join(", ");
            format!("unknown isolation level `{name}`; there are {names}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_in_order() {
        for (row, level) in ROWS.iter().zip(Level::ALL) {
            assert_eq!(row.name.parse(), Ok(level));
            let stored = serde_json::to_string(&level).unwrap();
            assert_eq!(stored, format!("\"{}\"", row.name));
            // The weaker ones come first.
            assert!(row.implies.iter().all(|&weaker| weaker < level));
        }
        assert!("serialisable".parse::<Level>().is_err());
    }

    #[test]
    fn levels_form_a_lattice() {
        for level in Level::ALL {
            assert!(StrictSerializable.implies(level) && level.implies(ReadUncommitted));
        }
        assert!(!RepeatableRead.implies(SnapshotIsolation) && !SnapshotIsolation.implies(RepeatableRead));
        let all = Level::ALL;
        assert_eq!(Level::strongest(&all), [StrictSerializable]);
        assert_eq!(Level::weakest(&all), [ReadUncommitted]);
        assert_eq!(
            Level::strongest(&[ReadCommitted, RepeatableRead, SnapshotIsolation]),
            [RepeatableRead, SnapshotIsolation]
        );
    }
}
