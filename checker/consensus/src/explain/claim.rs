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
    /// So many commands first appeared during the write: none, or too many to follow.
    Unlinked { candidates: usize },
    /// The other claims are about this candidate. `harmed` candidates have one of `Removed`, `Elected` and `Replaced`.
    Linked {
        entry: (u64, u64),
        candidates: usize,
        harmed: usize,
    },
    /// The first node whose commit index reached it, before the answer.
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
    /// Nothing harmed it until the read had ended.
    Unharmed,
}
