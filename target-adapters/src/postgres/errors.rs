//! What errors say of a transaction.
//!
//! Before `COMMIT` is sent, every error and every broken connection is certain: the server undoes a transaction whose client is
//! gone. What remains is the answer to `COMMIT`. The server looks for conflicts first, and reports them; then it makes the commit
//! durable, during which it can't be interrupted; and after that a client that waits for replicas may still be cut off, though
//! the transaction has happened.
//!
//! Read in PostgreSQL 15. Other systems that speak its protocol use the same codes.

#[cfg(test)]
mod server_tests;

/// What an error in answer to `COMMIT` says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// The transaction has not happened, and will not.
    None,
    /// It may have happened.
    Unknown,
}

/// An error in answer to `COMMIT`.
#[derive(Debug)]
pub(super) struct Answer {
    /// Its SQLSTATE.
    pub(super) code: &'static str,
    pub(super) effect: Effect,
    /// What it means.
    pub(super) why: &'static str,
    /// Where that was read.
    #[cfg_attr(not(test), expect(dead_code, reason = "it is for those who read the table"))]
    pub(super) source: &'static str,
}

const fn answer(code: &'static str, effect: Effect, why: &'static str, source: &'static str) -> Answer {
    Answer {
        code,
        effect,
        why,
        source,
    }
}

const COMMIT: &str = "src/backend/access/transam/xact.c, CommitTransaction";
const INTERRUPTS: &str = "src/backend/tcop/postgres.c, ProcessInterrupts";

/// The errors that are known. Any other leaves open whether the transaction happened.
pub(super) const ANSWERS: &[Answer] = &[
    answer(
        "40001",
        Effect::None,
        "it conflicts with another transaction",
        "src/backend/storage/lmgr/predicate.c, PreCommit_CheckForSerializationFailure",
    ),
    answer(
        "40P01",
        Effect::None,
        "it waited for a transaction that waited for it",
        "src/backend/storage/lmgr/deadlock.c, DeadLockReport",
    ),
    answer(
        "23505",
        Effect::None,
        "a row with the same key exists; constraints that are deferred are checked first",
        COMMIT,
    ),
    answer(
        "40003",
        Effect::Unknown,
        "the system itself does not know: CockroachDB says so when it has lost a node",
        "the SQL standard: statement completion unknown",
    ),
    answer(
        "57014",
        Effect::Unknown,
        "it was cancelled, perhaps too late",
        INTERRUPTS,
    ),
    answer(
        "57P01",
        Effect::Unknown,
        "the server shuts down, perhaps after the commit, which then waited for replicas",
        "src/backend/replication/syncrep.c, SyncRepWaitForLSN",
    ),
    answer(
        "57P02",
        Effect::Unknown,
        "another process of the server has crashed",
        "src/backend/tcop/postgres.c, quickdie",
    ),
];

/// Why it is certain that a transaction has not happened whose `COMMIT` was answered by this error, if it is.
pub(super) fn refusal(code: &str) -> Option<&'static str> {
    let known = ANSWERS.iter().find(|answer| answer.code == code)?;
    (known.effect == Effect::None).then_some(known.why)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn only_conflicts_and_earlier_failures_are_certain() {
        let codes: BTreeSet<_> = ANSWERS.iter().map(|answer| answer.code).collect();
        assert_eq!(codes.len(), ANSWERS.len());
        for answer in ANSWERS {
            assert!(answer.code.len() == 5 && !answer.why.is_empty() && !answer.source.is_empty());
            assert_eq!(refusal(answer.code).is_some(), answer.effect == Effect::None);
        }
        for open in ["XX000", "53100", "58030", "08006", ""] {
            assert_eq!(refusal(open), None, "{open}");
        }
    }
}
