//! The [alarms](crate::TargetFacts::alarms) of the shipped targets.
//!
//! A line belongs here only if the server's source reaches it by no path but a bug or damaged data. One that is always followed by an
//! exit is left out, since the exit is a violation already.

/// `server/etcdserver/corrupt.go`. etcd makes these comparisons only if the user turns them on.
pub(crate) const ETCD: &[&str] = &[
    // `PeriodicCheck`: a member's hash has changed at one revision, or differs from the leader's.
    "found hash mismatch",
    "same compact revision then hashes must match",
    // `CompactHashCheck`.
    "Detected compaction hash mismatch",
];

/// Not the exception of ZOOKEEPER-4394: the follower only warns of it, and synchronises again.
pub(crate) const ZOOKEEPER: &[&str] = &[
    // `DataTree.reportDigestMismatch`: the tree is not what the leader had at the same transaction.
    "Digests are not matching",
    // `ZKDatabase.addCommittedProposal`, since 3.9.4: the committed transactions have a hole.
    "Committed proposal cached out of order",
];

/// A leader's snapshot may have transactions that it also sends afterwards. The follower applies them again, which does no harm, and
/// then compares its tree with the digest of an older one.
pub(crate) fn is_of_replayed_transaction(log: &str) -> bool {
    let after_last = |text: &str| log.rsplit_once(text)?.1.split_whitespace().next();
    let snapshot =
        after_last("Getting a snapshot from leader 0x").and_then(|it| u64::from_str_radix(it, 16).ok());
    let alarm = log
        .trim_end()
        .rsplit_once("Digests are not matching. Value is Zxid. Value:");
    let transaction = alarm.and_then(|it| it.1.parse::<u64>().ok());
    transaction
        .zip(snapshot)
        .is_some_and(|(transaction, snapshot)| transaction < snapshot)
}

pub(crate) const NATS: &[&str] = &[
    // `jetstream_cluster.go`, `monitorStream`: a replica is not at the message that a committed entry follows.
    "Error applying (stream )?entries to .*: last sequence mismatch",
    // `raft.go`, `storeToWAL`: an entry was stored at another index than its own.
    "Wrong index, ae is ",
    // `filestore.go`, `_writeFullState`: a stream's totals differ from those of its blocks.
    "Stream state encountered internal inconsistency on write",
];

/// `galera/src/replicator_smm.cpp`, `process_apply_error`: a node could not apply what the others could, and was outvoted.
pub(crate) const GALERA: &[&str] = &["Inconsistency detected: Inconsistent by consensus"];
