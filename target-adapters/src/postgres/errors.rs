//! PostgreSQL's errors, and which of them are definite.
//!
//! Before `COMMIT` is sent, every error and every broken connection is definite, because the server rolls back. That leaves the
//! response to `COMMIT`. The server first checks for conflicts, and reports them. Then it makes the commit durable, which can't
//! be interrupted. After that, a client that waits for replicas may still be cut off, although the transaction has committed.
//!
//! Read in PostgreSQL 15. By their manuals, CockroachDB and YugabyteDB ask for a retry with 40001 and 40P01, and
//! CockroachDB reports an ambiguous commit as 40003.

#[cfg(test)]
mod server_tests;

use crate::error_table::{KnownError, definite, indefinite, why_definite};

const COMMIT: &str = "src/backend/access/transam/xact.c, CommitTransaction";
const INTERRUPTS: &str = "src/backend/tcop/postgres.c, ProcessInterrupts";

/// The known errors of `COMMIT`, by SQLSTATE. Any other is indefinite.
pub(super) const ERRORS: &[KnownError<&str>] = &[
    definite(
        "40001",
        "it conflicts with another transaction",
        "src/backend/storage/lmgr/predicate.c, PreCommit_CheckForSerializationFailure",
    ),
    definite(
        "40P01",
        "it waited for a transaction that waited for it",
        "src/backend/storage/lmgr/deadlock.c, DeadLockReport",
    ),
    definite(
        "23505",
        "a row with the same key exists; constraints that are deferred are checked first",
        COMMIT,
    ),
    indefinite(
        "40003",
        "the system itself does not know: CockroachDB says so when it has lost a node",
        "the SQL standard: statement completion unknown",
    ),
    indefinite("57014", "it was cancelled, perhaps too late", INTERRUPTS),
    indefinite(
        "57P01",
        "the server shuts down, perhaps after the commit, which then waited for replicas",
        "src/backend/replication/syncrep.c, SyncRepWaitForLSN",
    ),
    indefinite(
        "57P02",
        "another process of the server has crashed",
        "src/backend/tcop/postgres.c, quickdie",
    ),
];

/// Why this error of `COMMIT` means that the transaction did not commit, if it does.
pub(super) fn refusal(code: &str, message: &str) -> Option<&'static str> {
    why_definite(ERRORS, |&known| known == code).filter(|_| !is_forgotten(message))
}

/// YugabyteDB says "expired", with 40001, of any transaction that its coordinator no longer knows, also of one that has
/// committed (`src/yb/tablet/transaction_coordinator.cc`).
fn is_forgotten(message: &str) -> bool {
    message.to_ascii_lowercase().contains("expired")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn an_expired_transaction_may_have_committed() {
        assert_eq!(
            refusal("40001", "Transaction 7 expired or aborted by a conflict"),
            None
        );
        assert!(refusal("40001", "could not serialize access due to concurrent update").is_some());
    }

    #[test]
    fn only_conflicts_and_earlier_failures_are_certain() {
        let codes: BTreeSet<_> = ERRORS.iter().map(|answer| answer.code).collect();
        assert_eq!(codes.len(), ERRORS.len());
        for answer in ERRORS {
            assert!(answer.code.len() == 5 && !answer.why.is_empty() && !answer.source.is_empty());
            assert_eq!(refusal(answer.code, "").is_some(), answer.is_definite);
        }
        for open in ["XX000", "53100", "58030", "08006", ""] {
            assert_eq!(refusal(open, ""), None, "{open}");
        }
    }
}
