//! Zab's deliberate bugs.

use super::Zab;
use crate::defect::{FORKS, READS, defects};

defects! {
    protocol: Zab, workload: "register";

    /// A node that crashes forgets which epoch it promised, and promises it again to another.
    UNSAVED_ACCEPTED_EPOCH {
        name: "unsaved-accepted-epoch",
        summary: "the accepted epoch is not written to disk, so a crash forgets the promise",
        breaks: "one leader an epoch (Zab, section 4.1, phase 1: f.p is in stable storage)",
        seen: "ZooKeeper up to 3.3.3, which kept no epochs beside the zxid (Medeiros 2012, section 4.3)",
        faults: &["kill"],
        anomalies: FORKS,
        invariant: "promises kept",
    }

    /// The greatest name wins, whatever its history.
    BLIND_ELECTIONS {
        name: "election-ignores-zxid",
        summary: "votes are compared by node name only, and a leader keeps leading although followers are ahead of it",
        breaks: "the leader has the most recent history of a quorum (Zab, section 4.1, phase 1)",
        seen: "ZOOKEEPER-1154, where a server without the last transaction leads those that have it",
        faults: &["partition", "kill"],
        anomalies: FORKS,
    }

    /// A follower that is ahead keeps what its leader does not have.
    SYNC_WITHOUT_TRUNCATION {
        name: "sync-without-truncation",
        summary: "a follower keeps transactions that its leader does not have, and continues after them",
        breaks: "total order and agreement (Zab, section 3.1)",
        seen: "ZOOKEEPER-1154: a DIFF is sent where a TRUNC is due",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "state machine safety",
    }

    /// A follower acknowledges state that is only in its memory.
    ACKS_BEFORE_FSYNC {
        name: "acks-before-fsync",
        summary: "a follower acknowledges NEWLEADER and proposals before they are on its disk",
        breaks: "f.2.1 and f.3.1: accepted in stable storage, then acknowledged (Zab, section 4.1)",
        seen: "ZOOKEEPER-4646 and ZOOKEEPER-3911: committed transactions lost in a crash; forceSync=no",
        faults: &["kill", "power-cut"],
        anomalies: FORKS,
        invariant: "promises kept",
    }

    /// A snapshot that claims more than it holds.
    SNAPSHOT_AHEAD_OF_STATE {
        name: "snapshot-ahead-of-state",
        summary: "a snapshot is labelled with the last zxid at the time it was finished, not with the last one that it holds",
        breaks: "agreement (Zab, section 3.1): what lies between is lost where the snapshot is used",
        seen: "ZOOKEEPER-3127: a snapshot's zxid covers a transaction of which it holds a part",
        faults: &["kill"],
        anomalies: FORKS,
    }

    /// A leader treats promises as agreement, and its history as committed.
    EARLY_BROADCAST {
        name: "early-broadcast",
        summary: "a leader starts to broadcast before a quorum has acknowledged NEWLEADER",
        breaks: "primary integrity (Zab, section 3.2)",
        seen: "ZooKeeper before Zab 1.0, which waited for no such quorum (Medeiros 2012, section 4.3)",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "establishment",
    }

    /// What a follower holds on its own account is taken for the leader's.
    COMMIT_BEFORE_SYNC {
        name: "commit-before-sync",
        summary: "a follower that is not yet synchronized delivers transactions up to the zxid of a COMMIT",
        breaks: "total order (Zab, section 3.1); a COMMIT is for who has acknowledged NEWLEADER",
        seen: "ZOOKEEPER-4394: requests applied in synchronization that are not known to be committed",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "state machine safety",
    }

    /// On a network that loses messages the order of a channel is taken for granted.
    GAPS_IN_PROPOSALS {
        name: "gaps-in-proposals",
        summary: "a follower accepts a proposal although it lacks the one before it",
        breaks: "local primary order (Zab, section 3.2), for which channels must be in order (section 2)",
        seen: "ZOOKEEPER-4925: a hole in the committed log is passed on to others",
        faults: &["partition"],
        anomalies: FORKS,
        invariant: "state machine safety",
    }

    /// The leader's own disk is taken for the ensemble.
    COMMIT_WITHOUT_QUORUM {
        name: "commit-without-quorum",
        summary: "a leader commits what is on its own disk, before a quorum has acknowledged it",
        breaks: "l.3.2: a quorum acknowledges before COMMIT (Zab, section 4.1, phase 3)",
        seen: "asynchronous replication, as in Redis Sentinel; found by Jepsen",
        faults: &["partition", "kill"],
        anomalies: FORKS,
    }

    /// ZooKeeper's own `sync`.
    LOCAL_SYNC {
        name: "local-sync",
        summary: "a leader answers reads and SYNC without asking a quorum whether it still leads",
        breaks: "linearizable reads",
        seen: "ZOOKEEPER-1675, and the consistency guarantees in ZooKeeper's documentation",
        faults: &["partition", "pause"],
        anomalies: READS,
    }

    /// ZooKeeper's reads, passed off as linearizable.
    LOCAL_READS {
        name: "local-reads",
        summary: "a follower answers reads from its own state without asking its leader",
        breaks: "linearizable reads",
        seen: "ZooKeeper, by design: its documentation offers sync for what must be recent",
        faults: &["partition", "pause"],
        anomalies: READS,
    }

    /// The leader's word is enough for who decides.
    CONFIGURATION_AT_ONCE {
        name: "configuration-at-once",
        summary: "a reconfiguration takes effect when it is proposed, before a quorum of the old members has it",
        breaks: "quorums of both the old and the new members commit a reconfiguration (Shraer et al., section 3.2)",
        seen: "ZooKeeper before 3.5, whose servers were restarted one by one with another list of members",
        faults: &["membership", "partition"],
        anomalies: FORKS,
        invariant: "activation",
    }
}
