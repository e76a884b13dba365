//! Multi-Paxos's deliberate bugs.

use super::MultiPaxos;
use crate::defect::{FORKS, READS, defects};

defects! {
    protocol: MultiPaxos, workload: "register";

    /// An acceptor that restarts takes part in ballots that it had promised to ignore.
    PROMISES_FORGOTTEN {
        name: "promises-forgotten",
        summary: "an acceptor promises a ballot without writing the promise to disk, so a crash undoes it",
        breaks: "an acceptor must remember its promises even if it fails and restarts (Lamport 2001, 2.2 and 2.5)",
        seen: "warned of in Paxos Made Simple, 2.5, and Paxos Made Live, 5.1 (disk corruption)",
        faults: &["kill"],
        anomalies: FORKS,
        invariant: "promises kept",
    }

    /// A value that a majority accepted is gone when that majority has restarted.
    ACCEPTS_FORGOTTEN {
        name: "accepts-forgotten",
        summary: "an acceptor acknowledges values that it does not write to its disk",
        breaks: "an acceptor must remember what it accepted even if it fails and restarts (Lamport 2001, 2.2 and 2.5)",
        seen: "warned of in Paxos Made Simple, 2.5; the like in every store that acknowledges before its fsync",
        faults: &["kill"],
        anomalies: FORKS,
    }

    /// A log that is cut loses more than what the snapshot holds.
    ACCEPTS_CUT_OFF {
        name: "accepts-cut-off",
        summary: "when a snapshot replaces the log, values accepted for later slots are removed, too",
        breaks: "an acceptor must remember what it accepted (Lamport 2001, 2.5) beyond the snapshot (Chandra et al. 2007, 5.5)",
        seen: "snapshots and log have to be kept consistent with each other: Paxos Made Live, 5.5",
        faults: &["kill"],
        anomalies: FORKS,
    }

    /// A proposer that restarts uses the number of a ballot that it used before.
    BALLOT_LED_TWICE {
        name: "ballot-led-twice",
        summary: "a proposer keeps its ballots only in memory, so it reuses a number after a crash",
        breaks: "a proposer remembers the highest number it has tried, and begins with a higher one (Lamport 2001, 2.5)",
        seen: "warned of in Paxos Made Simple, 2.5",
        faults: &["kill"],
        anomalies: FORKS,
        invariant: "ballots grow",
    }

    /// A leader that was preempted still gets its values accepted.
    PROMISES_IGNORED {
        name: "promises-ignored",
        summary: "an acceptor accepts values of ballots older than the one that it has promised",
        breaks: "P1a: nothing is accepted in ballots before one that was promised (Lamport 2001, 2.2)",
        seen: "warned of in Paxos Made Simple, 2.2: it is what a promise is",
        faults: &["partition", "pause"],
        anomalies: FORKS,
        invariant: "promises kept",
    }

    /// A leader proposes what its own clients want, and nothing else.
    VOTES_IGNORED {
        name: "votes-ignored",
        summary: "a new leader ignores the values reported in phase 1, and proposes others for their slots",
        breaks: "P2c (Lamport 2001, 2.2)",
        seen: "leaders that take phase 1 for no more than an election; warned of in Paxos Made Simple, 2.2",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "P2c",
    }

    /// A lagging leader treats slots as free that were chosen long ago.
    CHOSEN_LEFT_OUT {
        name: "chosen-left-out",
        summary: "an acceptor leaves slots that it knows to be chosen out of its promise, and does not say so",
        breaks: "phase 1 tells what was accepted for every slot asked about (Lamport 2001, section 3)",
        seen: "warned of in Paxos Made Moderately Complex, 4.2 (garbage collection at acceptors)",
        faults: &["partition", "pause"],
        anomalies: FORKS,
        invariant: "P2c",
    }

    /// One acceptor less than a majority is enough.
    MINORITY_CHOSEN {
        name: "minority-chosen",
        summary: "a leader considers a value chosen when half of the members, rounded down, have accepted it",
        breaks: "any two majorities have an acceptor in common (Lamport 2001, 2.2)",
        seen: "quorums that are not majorities: two nodes of four, or of five after a change of members",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "agreement",
    }

    /// A node that missed a value goes on without it.
    GAPS_SKIPPED {
        name: "gaps-skipped",
        summary: "a node skips a chosen slot whose value it lacks, instead of asking for it",
        breaks: "a command is executed after all those before it (Lamport 2001, section 3)",
        seen: "warned of in Paxos Made Simple, section 3; catching up is what Paxos Made Live, 5, spends pages on",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "P2c",
    }

    /// Slots between the first that is not known to be chosen and the last that was accepted are not asked about.
    PHASE_ONE_FROM_LAST {
        name: "phase-one-from-last",
        summary: "a new leader asks only about slots after the last one that it accepted itself",
        breaks: "phase 1 is for all slots that the leader does not know to be chosen (Lamport 2001, section 3)",
        seen: "the example of Paxos Made Simple, section 3: slots 135 to 137 and all above 139",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "P2c",
    }

    /// What the leader says to be chosen is taken for what was accepted here, perhaps in an earlier ballot.
    CHOSEN_MARK_TRUSTED {
        name: "chosen-mark-trusted",
        summary: "a node applies the value that it accepted for a chosen slot, even if the value of another ballot was chosen",
        breaks: "a learner learns the value that was chosen (Lamport 2001, 2.3)",
        seen: "the counterpart of a commit index that is believed beyond the entries known to match (Raft, figure 2)",
        faults: &["partition", "kill"],
        anomalies: FORKS,
        invariant: "state machine safety",
    }

    /// A leader that was cut off, and was preempted without knowing it, serves the past.
    READS_UNASKED {
        name: "reads-unasked",
        summary: "a leader answers reads from its own state without a lease and without asking a majority",
        breaks: "reads at the leader need a lease or a quorum (Chandra et al. 2007, 5.2)",
        seen: "warned of in Paxos Made Live, 5.2; etcd issue 741 (2014)",
        faults: &["partition", "pause"],
        anomalies: READS,
    }

    /// A new leader reads a state that lacks what the one before acknowledged.
    READS_UNSETTLED {
        name: "reads-unsettled",
        summary: "a new leader answers reads before the values reported in phase 1 are chosen and applied",
        breaks: "reads reflect all that was acknowledged before (Chandra et al. 2007, 5.2)",
        seen: "the counterpart of Raft's no-op at the start of a term: Ongaro's thesis, 6.4, step 1",
        faults: &["partition", "kill"],
        anomalies: READS,
    }

    /// The leader serves reads under a lease that nobody keeps.
    LEASE_NOT_HONOURED {
        name: "lease-not-honoured",
        summary: "acceptors promise other ballots while a leader still reads under its lease",
        breaks: "while the lease lasts, no other node can lead (Chandra et al. 2007, 5.2)",
        seen: "warned of in Paxos Made Live, 5.2",
        faults: &["partition", "pause"],
        anomalies: READS,
    }
}
