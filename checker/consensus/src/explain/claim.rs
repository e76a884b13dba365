//! What can be said of a write that is followed through a trace.

#![expect(
    missing_docs,
    reason = "these types are internal, and their members say all by their names"
)]

/// How a node came to lack an entry that it had stored or acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// It started without it.
    Restart,
    /// A fault deleted or damaged its data.
    Wipe,
    /// It stored a log without it.
    Truncation,
}

/// One sentence about the write, as data that a test can hold against the trace. Entries are an index and a term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    /// The trace has no times up to the read.
    Untimed,
    /// No command got a new entry during the write, or too many did to follow them.
    Unlinked { commands: usize },
    /// Several commands got new entries during the write, and any of them may be the write. `committed` has the entry of each that a
    /// node committed before the answer. `lost` counts those that a later leader lacked, or that another entry replaced.
    Several {
        commands: usize,
        committed: Vec<(u64, u64)>,
        lost: usize,
    },
    /// The entry that the later claims are about. If it is not the only command, it is the first that was committed and then lost.
    Linked { entry: (u64, u64), is_the_only: bool },
    /// During the write, the command of that entry was also in this one.
    AlsoIn { entry: (u64, u64) },
    /// A node that had the entry treated it as committed, before the answer.
    Committed { node: String },
    /// Who had it on disk at the answer.
    Stored { nodes: Vec<String> },
    /// Who had acknowledged it in its term by then.
    Acknowledged { nodes: Vec<String> },
    /// This node lacks it from here on.
    Removed { node: String, how: Removal },
    /// The first leader of a later term of Raft whose log lacked it. `holders` are those of its `voters` that had it on disk.
    Elected {
        node: String,
        term: u64,
        last: (u64, u64),
        voters: Vec<String>,
        holders: Vec<String>,
    },
    /// The first node that later showed another entry at its index.
    Replaced { node: String, term: u64 },
    /// What the process that answered the read had applied last by then.
    ReaderApplied { node: String, index: u64 },
    /// Until the read had ended, no node lost or replaced the entry, and no leader lacked it.
    Unharmed,
}
