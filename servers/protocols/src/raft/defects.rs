//! Raft's deliberate bugs.
//!
//! Each bug is one line after the decision that it spoils, and replaces the result
//! ([`Config::bug`](crate::Config::bug)). Without that line the rule is the paper's.

use super::Raft;
use super::leader::Leadership;
use crate::common::quorum;
use crate::defect::{Defect, FORKS, READS, defects};

defects! {
    protocol: Raft, workload: "register";

    /// A leader that was cut off, and has been replaced without knowing it, serves the past.
    STALE_READS {
        name: "stale-reads",
        summary: "a leader answers reads from its own state without asking a quorum",
        breaks: "linearizable reads (Ongaro's thesis, section 6.4)",
        seen: "etcd issue 741 (2014) and Consul's default reads, found by Jepsen",
        faults: &["partition", "pause"],
        anomalies: READS,
    }

    /// A leader takes an entry for committed once its own disk has it, before a majority does.
    EARLY_ACKS {
        name: "early-acks",
        summary: "a leader acknowledges a write once it is on its own disk, before a majority has it",
        breaks: "leader completeness (Raft, section 5.4.3)",
        seen: "MongoDB's write concern w:1, Redis Sentinel; found by Jepsen",
        faults: &["partition", "kill"],
        anomalies: FORKS,
    }

    /// Votes and pre-votes are granted without comparing logs.
    BLIND_VOTES {
        name: "blind-votes",
        summary: "a node grants its vote without comparing the candidate's log with its own",
        breaks: "the election restriction, hence leader completeness (Raft, section 5.4.1)",
        seen: "MongoDB's protocol version 0 and RethinkDB, found by Jepsen",
        faults: &["partition", "kill"],
        anomalies: FORKS,
    }

    /// The vote is not on disk.
    FORGOTTEN_VOTES {
        name: "forgotten-votes",
        summary: "a node writes its term to disk but not its vote, so it can vote again after a restart",
        breaks: "votedFor is persistent state, updated before responding (Raft, figure 2), hence election safety",
        seen: "named by the paper: figure 2, persistent state on all servers",
        faults: &["kill"],
        anomalies: FORKS,
        invariant: "votes",
    }

    /// A candidate counts answers to what it asked before.
    RECYCLED_VOTES {
        name: "recycled-votes",
        summary: "a candidate counts every granted vote, even pre-votes and votes of earlier terms",
        breaks: "election safety: a majority votes in the same term (Raft, sections 5.1 and 5.2)",
        seen: "named by the paper: a server rejects what carries an earlier term (section 5.1)",
        faults: &["partition", "pause"],
        anomalies: FORKS,
        invariant: "votes",
    }

    /// A leader commits an earlier term's entry by counting its copies.
    OLD_TERM_COMMITS {
        name: "old-term-commits",
        summary: "a leader commits an entry of an earlier term once a majority has it",
        breaks: "leader completeness, by the commitment rule (Raft, section 5.4.2)",
        seen: "figure 8 of the paper",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "commitment",
    }

    /// An append cuts off whatever follows it.
    EAGER_TRUNCATION {
        name: "eager-truncation",
        summary: "a follower truncates its log after every append, so a delayed append removes acknowledged entries",
        breaks: "an entry is removed only if it conflicts with a new one (Raft, figure 2)",
        seen: "the student's guide to Raft (2016) names it as a frequent mistake",
        faults: &["partition", "pause"],
        anomalies: FORKS,
    }

    /// Entries are acknowledged before they are durable.
    HASTY_ACKS {
        name: "hasty-acks",
        summary: "a follower acknowledges entries that are in its memory but not yet on its disk",
        breaks: "the log is persistent state, updated before responding (Raft, figure 2)",
        seen: "named by the paper: figure 2, persistent state on all servers",
        faults: &["kill", "power-cut"],
        anomalies: FORKS,
    }

    /// The commit index is sent to a node that may hold something else there.
    COMMIT_BEYOND_MATCH {
        name: "commit-beyond-match",
        summary: "a leader tells followers to commit up to its own commit index, even where their logs may differ",
        breaks: "state machine safety (Raft, section 5.4.3): a follower commits only what it is known to share",
        seen: "etcd's raft warns of it in the comment on its heartbeats",
        faults: &["partition"],
        anomalies: FORKS,
        invariant: "state machine safety",
    }

    /// Followers apply what they append.
    EARLY_APPLY {
        name: "early-apply",
        summary: "a follower applies entries when it appends them, before they are committed",
        breaks: "state machine safety (Raft, sections 5.3 and 5.4.3)",
        seen: "named by the paper: an entry is applied once it is committed (section 5.3)",
        faults: &["partition"],
        anomalies: FORKS,
        invariant: "state machine safety",
    }

    /// A new leader serves reads before it knows what is committed.
    HASTY_READS {
        name: "hasty-reads",
        summary: "a new leader serves reads before it has committed an entry of its term, so it may miss acknowledged writes",
        breaks: "linearizable reads (Ongaro's thesis, section 6.4, step 1; Raft, section 8)",
        seen: "named by the paper: a blank no-op at the start of a term (section 8)",
        faults: &["partition", "kill"],
        anomalies: READS,
    }

    /// A snapshot overwrites what is newer.
    OLD_SNAPSHOTS {
        name: "old-snapshots",
        summary: "a delayed snapshot from the leader replaces a newer log and state",
        breaks: "a follower retains what follows a snapshot that describes a prefix of its log (Raft, section 7)",
        seen: "named by the paper: snapshots that are retransmitted or come by mistake",
        faults: &["partition", "kill"],
        anomalies: FORKS,
    }

    /// A snapshot forgets who the members are.
    MEMBERLESS_SNAPSHOTS {
        name: "memberless-snapshots",
        summary: "a snapshot stores the initial members instead of the members at its last entry",
        breaks: "a snapshot includes the latest configuration as of its last entry (Raft, section 7)",
        seen: "named by the paper as what a snapshot must hold besides the state",
        faults: &["membership"],
        anomalies: FORKS,
        invariant: "configuration",
    }

    /// Only the new majority counts while a change of members is under way.
    NEW_MAJORITY_ALONE {
        name: "new-majority-alone",
        summary: "while members change, only a majority of the new members is needed, not also one of the old",
        breaks: "joint consensus: agreement requires separate majorities of both (Raft, section 6)",
        seen: "Raft's own single-server changes, as its author found in 2015 (raft-dev, 'bug in single-server \
               membership changes')",
        faults: &["membership"],
        anomalies: FORKS,
        invariant: "commitment",
    }

    /// A membership that was cut off the log stays in use.
    STUCK_MEMBERS {
        name: "stuck-members",
        summary: "a node keeps using a membership that was truncated from its log",
        breaks: "a server uses the latest configuration in its log (Raft, section 6)",
        seen: "named by the thesis: a server must be able to fall back to the previous configuration (section 4.1)",
        faults: &["membership"],
        anomalies: FORKS,
        invariant: "configuration",
    }

    /// A learner counts.
    VOTING_LEARNERS {
        name: "voting-learners",
        summary: "a leader counts the copy of a node that is still catching up as if it were a member",
        breaks: "agreement needs a majority of the members; those that catch up are non-voting (Raft, section 6)",
        seen: "named by the paper: new servers are not considered for majorities (section 6)",
        faults: &["membership"],
        anomalies: FORKS,
        invariant: "commitment",
    }

    /// A lease is renewed without an answer.
    UNANSWERED_LEASES {
        name: "unanswered-leases",
        summary: "a leader renews its lease whenever it sends heartbeats, even if no majority answers them",
        breaks: "the lease ends before another leader can be elected (Ongaro's thesis, section 6.4.1)",
        seen: "named by the thesis: it is a majority's acknowledgement that extends the lease (section 6.4.1)",
        faults: &["partition"],
        anomalies: READS,
    }

    /// A lease lasts as long as the leader's own election timeout.
    LEASE_BY_OWN_PATIENCE {
        name: "lease-by-own-patience",
        summary: "a leader's lease lasts as long as its own election timeout, although another node's may be shorter or its clock faster",
        breaks: "the assumed bound on clock drift (Ongaro's thesis, section 6.4.1)",
        seen: "named by the thesis: leases assume a bound on clock drift (section 6.4.1)",
        faults: &["clock-skew", "partition"],
        anomalies: READS,
    }
}

/// The index that enough nodes for a majority of the voters have reached, counting learners.
pub(super) fn reached_with_learners(leadership: &Leadership, own: u64, voters: usize) -> u64 {
    let held = leadership.peers.values().map(|peer| peer.matched);
    quorum::reached_by_majority(held.chain([own]), voters).unwrap_or(0)
}

/// The defects that show only if reads use leases.
pub(super) const LEASE_DEFECTS: &[&Defect] = &[&UNANSWERED_LEASES, &LEASE_BY_OWN_PATIENCE];
