//! Anomalies: their names, and the evidence for each.

use partita_history::{OpId, Value};

use crate::Level;

/// The class of a dependency cycle, in Adya's and Elle's terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Cycle {
    /// Only write-write dependencies.
    G0,
    /// Write-write and write-read dependencies.
    G1c,
    /// Exactly one anti-dependency: a read of a version that another transaction in the cycle overwrote.
    GSingle,
    /// Several anti-dependencies, no two in a row.
    GNonadjacent,
    /// Several anti-dependencies, some in a row.
    G2Item,
}

/// The order that a cycle needs in addition to data dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ExtraOrder {
    /// None: data dependencies suffice.
    Data,
    /// The order of one client's transactions.
    Process,
    /// Real time: one transaction had ended before another began.
    RealTime,
}

/// The kind of an isolation anomaly. Kinds that are easier to understand and more informative sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AnomalyKind {
    /// A read shows an element twice that was appended once.
    DuplicateElements,
    /// A read of a value that nobody wrote.
    ReadFromNowhere,
    /// A transaction contradicts what it read or wrote itself.
    Internal,
    /// A transaction reads what it writes only later.
    FutureRead,
    /// A read of what a failed transaction wrote.
    G1a,
    /// A committed write was made on top of an aborted one.
    DirtyUpdate,
    /// A read of an unfinished transaction's write.
    G1b,
    /// Two reads of a list, neither of which is a prefix of the other.
    IncompatibleOrder,
    /// The inferred order of a register's versions has a cycle.
    CyclicVersions,
    /// A transaction read a key and wrote it, and another one wrote it in between.
    LostUpdate,
    /// Two transactions each read what the other one overwrote.
    WriteSkew,
    /// A transaction sees one write of another transaction, and later misses a second one.
    NonMonotonicRead,
    /// A transaction sees one write of another transaction, and misses a second one.
    FracturedRead,
    /// A transaction sees a write and misses what its writer had seen.
    CausalityViolation,
    /// A cycle of dependencies between transactions.
    Cycle(Cycle, ExtraOrder),
}

impl AnomalyKind {
    /// All kinds.
    pub fn all() -> impl Iterator<Item = AnomalyKind> {
        use AnomalyKind as Kind;
        let plain = [
            Kind::DuplicateElements,
            Kind::ReadFromNowhere,
            Kind::Internal,
            Kind::FutureRead,
            Kind::G1a,
            Kind::DirtyUpdate,
            Kind::G1b,
            Kind::IncompatibleOrder,
            Kind::CyclicVersions,
            Kind::LostUpdate,
            Kind::WriteSkew,
            Kind::NonMonotonicRead,
            Kind::FracturedRead,
            Kind::CausalityViolation,
        ];
        let classes = [
            Cycle::G0,
            Cycle::G1c,
            Cycle::GSingle,
            Cycle::GNonadjacent,
            Cycle::G2Item,
        ];
        let orders = [ExtraOrder::Data, ExtraOrder::Process, ExtraOrder::RealTime];
        let cycles = classes.map(|class| orders.map(|order| Kind::Cycle(class, order)));
        plain.into_iter().chain(cycles.into_iter().flatten())
    }

    /// Its name in the literature and in Elle.
    pub fn name(self) -> &'static str {
        use Cycle::*;
        use ExtraOrder::*;
        match self {
            AnomalyKind::DuplicateElements => "duplicate-elements",
            AnomalyKind::ReadFromNowhere => "read-from-nowhere",
            AnomalyKind::Internal => "internal",
            AnomalyKind::FutureRead => "future-read",
            AnomalyKind::G1a => "G1a",
            AnomalyKind::DirtyUpdate => "dirty-update",
            AnomalyKind::G1b => "G1b",
            AnomalyKind::IncompatibleOrder => "incompatible-order",
            AnomalyKind::CyclicVersions => "cyclic-versions",
            AnomalyKind::LostUpdate => "lost-update",
            AnomalyKind::WriteSkew => "write-skew",
            AnomalyKind::NonMonotonicRead => "non-monotonic-read",
            AnomalyKind::FracturedRead => "fractured-read",
            AnomalyKind::CausalityViolation => "causality-violation",
            AnomalyKind::Cycle(G0, Data) => "G0",
            AnomalyKind::Cycle(G0, Process) => "G0-process",
            AnomalyKind::Cycle(G0, RealTime) => "G0-realtime",
            AnomalyKind::Cycle(G1c, Data) => "G1c",
            AnomalyKind::Cycle(G1c, Process) => "G1c-process",
            AnomalyKind::Cycle(G1c, RealTime) => "G1c-realtime",
            AnomalyKind::Cycle(GSingle, Data) => "G-single",
            AnomalyKind::Cycle(GSingle, Process) => "G-single-process",
            AnomalyKind::Cycle(GSingle, RealTime) => "G-single-realtime",
            AnomalyKind::Cycle(GNonadjacent, Data) => "G-nonadjacent",
            AnomalyKind::Cycle(GNonadjacent, Process) => "G-nonadjacent-process",
            AnomalyKind::Cycle(GNonadjacent, RealTime) => "G-nonadjacent-realtime",
            AnomalyKind::Cycle(G2Item, Data) => "G2-item",
            AnomalyKind::Cycle(G2Item, Process) => "G2-item-process",
            AnomalyKind::Cycle(G2Item, RealTime) => "G2-item-realtime",
        }
    }

    /// A one-sentence description that needs no knowledge of the literature.
    pub fn gloss(self) -> &'static str {
        use Cycle::*;
        use ExtraOrder::*;
        match self {
            AnomalyKind::DuplicateElements => "An element that was appended once was read twice in one list.",
            AnomalyKind::ReadFromNowhere => "A transaction read a value that nobody had written.",
            AnomalyKind::Internal => {
                "Non-repeatable read: a read contradicts what its own transaction had read or written."
            }
            AnomalyKind::FutureRead => "A transaction read what it wrote itself only later.",
            AnomalyKind::G1a => "Aborted read: a transaction read a write that was rolled back.",
            AnomalyKind::DirtyUpdate => {
                "Dirty update: a committed write was made on top of one that was rolled back."
            }
            AnomalyKind::G1b => "Intermediate read: a transaction saw another one half done.",
            AnomalyKind::IncompatibleOrder => {
                "Two reads of a list disagree on what was appended first, so one of them was not of a committed state."
            }
            AnomalyKind::CyclicVersions => "What is known of the order of a key's values contradicts itself.",
            AnomalyKind::LostUpdate => {
                "Lost update: a transaction read a key and changed it, and did not see another one's change in between."
            }
            AnomalyKind::WriteSkew => {
                "Write skew: two transactions each read what the other one was about to change."
            }
            AnomalyKind::NonMonotonicRead => {
                "A transaction saw one write of another, and later missed a different one."
            }
            AnomalyKind::FracturedRead => {
                "Fractured read: a transaction saw one write of another and missed a different one."
            }
            AnomalyKind::CausalityViolation => {
                "A transaction saw the consequence of a write, but not the write."
            }
            AnomalyKind::Cycle(G0, Data) => "Dirty write: transactions overwrote each other's writes.",
            AnomalyKind::Cycle(G1c, Data) => {
                "Circular information flow: transactions that all depend on each other's writes."
            }
            AnomalyKind::Cycle(GSingle, Data) => {
                "Read skew: a transaction depends on something that it also missed."
            }
            AnomalyKind::Cycle(GNonadjacent, Data) => {
                "Several transactions each missed a write that the next one depends on, as in a long fork."
            }
            AnomalyKind::Cycle(G2Item, Data) => {
                "Transactions form a cycle in which several missed what the next one wrote, as in write skew."
            }
            AnomalyKind::Cycle(G0, Process) => {
                "Writes took effect in a different order than their client made them."
            }
            AnomalyKind::Cycle(G1c, Process) => {
                "A client's later transaction took effect before an earlier one."
            }
            AnomalyKind::Cycle(GSingle, Process) => {
                "A transaction missed a write that, by the order in which a client worked, came before it."
            }
            AnomalyKind::Cycle(GNonadjacent | G2Item, Process) => {
                "No order of the transactions fits what was read and the order in which each client worked."
            }
            AnomalyKind::Cycle(G0, RealTime) => {
                "Writes took effect in a different order than they happened in real time."
            }
            AnomalyKind::Cycle(G1c, RealTime) => {
                "A transaction depends on a write that was begun only after it had ended."
            }
            AnomalyKind::Cycle(GSingle, RealTime) => {
                "Stale read: a transaction missed a write that, by real time, came before it."
            }
            AnomalyKind::Cycle(GNonadjacent | G2Item, RealTime) => {
                "No order of the transactions fits what was read and which of them had ended before others began."
            }
        }
    }
}

impl AnomalyKind {
    /// The weakest levels that forbid it. Every level that implies one of them forbids it too.
    pub fn forbidden_by(self) -> &'static [Level] {
        use Cycle::*;
        use ExtraOrder::*;
        use Level::*;
        match self {
            AnomalyKind::DuplicateElements | AnomalyKind::Cycle(G0, Data) => &[ReadUncommitted],
            AnomalyKind::ReadFromNowhere
            | AnomalyKind::FutureRead
            | AnomalyKind::G1a
            | AnomalyKind::DirtyUpdate
            | AnomalyKind::G1b
            | AnomalyKind::IncompatibleOrder
            | AnomalyKind::Cycle(G1c, Data) => &[ReadCommitted],
            // The assumptions about single keys apply at every level.
            AnomalyKind::CyclicVersions => &[ReadUncommitted],
            AnomalyKind::Internal | AnomalyKind::FracturedRead => &[ReadAtomic],
            AnomalyKind::NonMonotonicRead => &[MonotonicAtomicView],
            AnomalyKind::LostUpdate => &[CursorStability],
            AnomalyKind::CausalityViolation => &[Causal],
            AnomalyKind::Cycle(GSingle, Data) => &[ParallelSnapshotIsolation, RepeatableRead],
            AnomalyKind::Cycle(GNonadjacent, Data) => &[SnapshotIsolation, RepeatableRead],
            AnomalyKind::WriteSkew | AnomalyKind::Cycle(G2Item, Data) => &[RepeatableRead],
            AnomalyKind::Cycle(G2Item, Process) => &[StrongSessionSerializable],
            AnomalyKind::Cycle(_, Process) => &[StrongSessionSnapshotIsolation],
            AnomalyKind::Cycle(G2Item, RealTime) => &[StrictSerializable],
            AnomalyKind::Cycle(_, RealTime) => &[StrongSnapshotIsolation],
        }
    }

    /// Does a history with this anomaly break the level?
    pub fn breaks(self, level: Level) -> bool {
        self.forbidden_by().iter().any(|&weakest| level.implies(weakest))
    }
}

/// A violation, with its evidence.
#[derive(Clone, Debug, PartialEq)]
pub struct Anomaly {
    /// Its kind.
    pub kind: AnomalyKind,
    /// The key on which it happened, if there is exactly one.
    pub key: Option<Value>,
    /// The transactions that prove it, whatever the others did, starting with those that observed it. Of the many
    /// deletes that real time may rule out as the source of a read of null, only the nearest are named.
    pub operations: Vec<OpId>,
    /// The edges of the dependency cycle. Empty if the anomaly is not a cycle.
    pub cycle: Vec<Edge>,
    /// An explanation in prose. Its first sentence is a summary.
    pub story: String,
}

/// A dependency: one transaction had to come before another.
#[derive(Clone, Debug, PartialEq)]
pub struct Edge {
    /// The earlier one.
    pub before: OpId,
    /// The later one.
    pub after: OpId,
    /// The kind of dependency.
    pub kind: EdgeKind,
    /// The key that causes it, if any.
    pub key: Option<Value>,
    /// An explanation in prose.
    pub why: String,
}

/// Why one transaction had to come before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EdgeKind {
    /// The later one overwrote what the earlier one wrote.
    WriteWrite,
    /// The later one read what the earlier one wrote.
    WriteRead,
    /// The later one overwrote what the earlier one read.
    ReadWrite,
    /// One client did both, in that order.
    Process,
    /// The earlier one had ended when the later one began.
    RealTime,
}

impl EdgeKind {
    /// Its short name, as in the literature: `ww`, `wr`, `rw`.
    pub fn name(self) -> &'static str {
        match self {
            EdgeKind::WriteWrite => "ww",
            EdgeKind::WriteRead => "wr",
            EdgeKind::ReadWrite => "rw",
            EdgeKind::Process => "process",
            EdgeKind::RealTime => "realtime",
        }
    }
}
