//! What etcd's errors say of a request to read or write keys.
//!
//! A request that changes something goes through these stages: it is checked, proposed to Raft, and, once committed,
//! applied alike by every member. An error from before the proposal is a certain refusal, and so is one from the checks
//! that come first when the request is applied. After any other error the request may have happened, or may yet
//! happen.
//!
//! Paths are those of 3.4; from 3.5 on they begin with `server/`. They were read in 3.4.23 and, for what 3.5 and later
//! have in another way, in the release that is named.

/// At which stage an error comes up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Before the request was proposed.
    BeforeProposal,
    /// When it was applied, before anything was written.
    BeforeWrite,
    /// Perhaps after it was proposed, or written.
    Unknown,
}

/// An error, as etcd words it.
#[derive(Debug)]
pub(super) struct Error {
    /// The words by which it is known: part of what etcd says.
    pub(super) text: &'static str,
    pub(super) stage: Stage,
    /// Why it comes at that stage.
    pub(super) why: &'static str,
    /// Where that was read.
    #[cfg_attr(not(test), expect(dead_code, reason = "it is for those who read the table"))]
    pub(super) source: &'static str,
}

const fn error(text: &'static str, stage: Stage, why: &'static str, source: &'static str) -> Error {
    Error {
        text,
        stage,
        why,
        source,
    }
}

use Stage::{BeforeProposal, BeforeWrite, Unknown};

const CHECKS: &str = "3.4.23 etcdserver/api/v3rpc/key.go";
const INTERCEPTOR: &str = "3.4.23 etcdserver/api/v3rpc/interceptor.go, newUnaryInterceptor";
const REQUEST: &str = "3.4.23 etcdserver/v3_server.go, processInternalRaftRequestOnce";
const APPLY: &str = "3.4.23 etcdserver/apply.go";
const AUTH: &str = "3.4.23 etcdserver/apply_auth.go and auth/store.go, isOpPermitted";
const TIMEOUTS: &str = "3.4.23 etcdserver/server.go, parseProposeCtxErr";

/// The errors that requests for keys can end with. All others are about members, leases, users or downgrades.
pub(super) const ERRORS: &[Error] = &[
    error(
        "etcdserver: key is not provided",
        BeforeProposal,
        "the request is malformed",
        CHECKS,
    ),
    error(
        "etcdserver: value is provided",
        BeforeProposal,
        "the request is malformed",
        CHECKS,
    ),
    error(
        "etcdserver: lease is provided",
        BeforeProposal,
        "the request is malformed",
        CHECKS,
    ),
    error(
        "etcdserver: too many operations in txn request",
        BeforeProposal,
        "the request is malformed",
        CHECKS,
    ),
    error(
        "etcdserver: duplicate key given in txn request",
        BeforeProposal,
        "the request is malformed",
        CHECKS,
    ),
    error(
        "etcdserver: not capable",
        BeforeProposal,
        "the cluster has not agreed on a version yet",
        INTERCEPTOR,
    ),
    error(
        "etcdserver: rpc not supported for learner",
        BeforeProposal,
        "the node has no vote yet",
        INTERCEPTOR,
    ),
    error(
        "etcdserver: no leader",
        BeforeProposal,
        "the node knows no leader, and was asked to answer only if it does",
        INTERCEPTOR,
    ),
    error(
        "etcdserver: too many requests",
        BeforeProposal,
        "too many requests wait to be applied",
        REQUEST,
    ),
    error(
        "etcdserver: request is too large",
        BeforeProposal,
        "it was not proposed",
        REQUEST,
    ),
    error(
        "etcdserver: invalid auth token",
        BeforeProposal,
        "it was not proposed",
        "3.4.23 auth/store.go, AuthInfoFromCtx",
    ),
    error(
        "raft proposal dropped",
        BeforeProposal,
        "Raft did not take it: the leader is handing over, or was removed, or has too much to do",
        "3.4.23 raft/raft.go, stepLeader; 3.6 and later go.etcd.io/raft/v3 raft.go",
    ),
    error(
        "etcdserver: user name is empty",
        BeforeWrite,
        "authentication refused it",
        AUTH,
    ),
    error(
        "etcdserver: permission denied",
        BeforeWrite,
        "authentication refused it",
        AUTH,
    ),
    error(
        "etcdserver: revision of auth store is old",
        BeforeWrite,
        "authentication refused it",
        AUTH,
    ),
    error(
        "etcdserver: key not found",
        BeforeWrite,
        "there is no value or lease to keep",
        APPLY,
    ),
    error(
        "etcdserver: requested lease not found",
        BeforeWrite,
        "the lease has ended",
        APPLY,
    ),
    error(
        "etcdserver: mvcc: required revision has been compacted",
        BeforeWrite,
        "the revision can't be read any more",
        APPLY,
    ),
    error(
        "etcdserver: mvcc: required revision is a future revision",
        BeforeWrite,
        "there is no such revision yet",
        APPLY,
    ),
    error(
        "etcdserver: mvcc: database space exceeded",
        Unknown,
        "said before the proposal, but also after the write that filled the database",
        "3.4.23 etcdserver/api/v3rpc/quota.go and etcdserver/apply.go, quotaApplierV3",
    ),
    error(
        "etcdserver: corrupt cluster",
        Unknown,
        "said when it is applied, by a member whose data differ from the others'",
        "3.4.23 etcdserver/corrupt.go, applierV3Corrupt",
    ),
    error(
        "etcdserver: request timed out",
        Unknown,
        "it was proposed",
        TIMEOUTS,
    ),
    error(
        "etcdserver: request cancelled",
        Unknown,
        "it was proposed",
        TIMEOUTS,
    ),
    error("etcdserver: server stopped", Unknown, "it was proposed", REQUEST),
    error(
        "raft: stopped",
        Unknown,
        "Raft may have taken it",
        "3.4.23 raft/node.go, stepWithWaitOption",
    ),
    error(
        "context deadline exceeded",
        Unknown,
        "Raft may have taken it",
        "3.4.23 raft/node.go, stepWithWaitOption",
    ),
    error(
        "etcdserver: leader changed",
        Unknown,
        "said of reads only; nothing promises that it stays so",
        "3.4.23 etcdserver/v3_server.go, requestCurrentIndex",
    ),
];

/// Why it is certain that a request had no effect that ended with this error, if it is.
pub(super) fn refusal(text: &str) -> Option<&'static str> {
    let known = ERRORS.iter().find(|error| text.contains(error.text))?;
    (known.stage != Unknown).then_some(known.why)
}

#[cfg(test)]
mod server_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_error_is_taken_for_another() {
        for (number, error) in ERRORS.iter().enumerate() {
            let known = ERRORS.iter().position(|known| error.text.contains(known.text));
            assert_eq!(known, Some(number), "{}", error.text);
            assert_eq!(refusal(error.text).is_some(), error.stage != Unknown);
            assert!(!error.why.is_empty() && error.source.starts_with("3."));
        }
    }

    #[test]
    fn what_is_not_listed_may_have_happened() {
        for text in [
            "etcdserver: request timed out, possibly due to previous leader failure",
            "etcdserver: request timed out, waiting for the applied index took too long",
            "transport is closing",
            "something new",
            "",
        ] {
            assert_eq!(refusal(text), None, "{text}");
        }
    }
}
