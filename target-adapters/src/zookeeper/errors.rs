//! ZooKeeper's errors for creating or setting a znode, and which of them are definite.
//!
//! The leader checks a request before proposing it. If a check fails, it proposes an error instead, which changes nothing
//! (`PrepRequestProcessor.pRequestHelper`). So the codes of these checks are definite, as are those with which a server rejects
//! a request before the leader gets it.
//!
//! Read in ZooKeeper 3.8.0, below `zookeeper-server/src/main/java/org/apache/zookeeper/`; the codes are those of
//! `KeeperException.Code`. What is not listed can't be an answer to such a request: it is about reconfiguration, watches,
//! deletion or authentication, it ends the connection instead, or clients make it up themselves.

#[cfg(test)]
mod server_tests;

use crate::error_table::{KnownError, definite, indefinite};

pub(super) const NO_NODE: i32 = -101;
pub(super) const BAD_VERSION: i32 = -103;
pub(super) const NODE_EXISTS: i32 = -110;

const CHECKS: &str = "server/PrepRequestProcessor.java, pRequest2Txn";
const CREATION: &str = "server/PrepRequestProcessor.java, pRequest2TxnCreate";
const SESSIONS: &str = "server/SessionTrackerImpl.java, checkSession";
const SERVER: &str = "server/ZooKeeperServer.java";

pub(super) const ERRORS: &[KnownError<i32>] = &[
    // Returned for a malformed request, but also when a server fails to serialize the response to one that was applied.
    indefinite(
        -5,
        "marshalling error",
        "server/FinalRequestProcessor.java, processRequest",
    ),
    definite(
        -6,
        "unimplemented",
        "server/UnimplementedRequestProcessor.java, processRequest",
    ),
    definite(-8, "bad arguments", CHECKS),
    definite(NO_NODE, "no node", CHECKS),
    definite(-102, "no authority", SERVER),
    definite(BAD_VERSION, "bad version", CHECKS),
    definite(-108, "no children for ephemerals", CREATION),
    definite(NODE_EXISTS, "node exists", CREATION),
    definite(-112, "session expired", SESSIONS),
    definite(-114, "invalid ACL", "server/PrepRequestProcessor.java, fixupACL"),
    definite(
        -119,
        "not a read-only call",
        "server/quorum/ReadOnlyRequestProcessor.java, run",
    ),
    definite(
        -124,
        "authentication required",
        "server/AuthenticationHelper.java, enforceAuthentication",
    ),
    definite(-125, "quota exceeded", SERVER),
    definite(
        -127,
        "throttled",
        "server/FinalRequestProcessor.java, processRequest",
    ),
];

fn find(code: i32) -> Option<&'static KnownError<i32>> {
    ERRORS.iter().find(|error| error.code == code)
}

/// Has a request that ended with this error certainly had no effect?
pub(super) fn is_definite(code: i32) -> bool {
    find(code).is_some_and(|error| error.is_definite)
}

pub(super) fn describe(code: i32) -> String {
    match find(code) {
        Some(error) => format!("ZooKeeper's error {code} ({})", error.why),
        None => format!("ZooKeeper's error {code}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_errors_are_certain() {
        let session_expired = -112;
        assert!(is_definite(session_expired) && is_definite(NO_NODE));
        let (connection_loss, marshalling, operation_timeout, request_timeout) = (-4, -5, -7, -122);
        for code in [
            connection_loss,
            marshalling,
            operation_timeout,
            request_timeout,
            77,
        ] {
            assert!(!is_definite(code), "{code}");
        }
        assert_eq!(
            describe(session_expired),
            "ZooKeeper's error -112 (session expired)"
        );
        assert_eq!(describe(77), "ZooKeeper's error 77");
    }

    #[test]
    fn the_table_is_sorted_and_cites_its_sources() {
        assert!(ERRORS.is_sorted_by(|one, next| one.code > next.code));
        assert!(ERRORS.iter().all(|error| error.source.contains(".java")));
    }
}
