//! The kinds of checks, and the ways in which a load ends. Stored results name both with strings, which only this file knows.

use partita_checker::Analysis;
use serde::{Deserialize, Serialize};

/// Why the load ended: `ended` in `verdict.json`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "&str")]
pub enum EndReason {
    /// The load has not ended, or the stored name is unknown.
    #[default]
    Unknown,
    TimeLimit,
    /// By Ctrl-C or a signal.
    Interrupted,
    /// The run was to stop at its first violation, and did.
    Violation,
    /// A simulation ran to its end.
    Completed,
}

impl From<EndReason> for &str {
    fn from(reason: EndReason) -> Self {
        reason.name()
    }
}

impl EndReason {
    const ALL: [Self; 4] = [
        Self::TimeLimit,
        Self::Interrupted,
        Self::Violation,
        Self::Completed,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Unknown => "",
            Self::TimeLimit => "time limit",
            Self::Interrupted => "interrupted",
            Self::Violation => "violation",
            Self::Completed => "all was done",
        }
    }
}

impl From<String> for EndReason {
    fn from(name: String) -> Self {
        let mut all = Self::ALL.into_iter();
        all.find(|reason| reason.name() == name).unwrap_or_default()
    }
}

/// What a check looks at: `checker` in `verdict.json`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "&str")]
pub enum CheckKind {
    /// Any check that the harness treats like all others, such as that of transactions.
    #[default]
    Other,
    /// The history, key by key.
    Linearizability,
    /// The clients understood the system's answers.
    Answers,
    /// The large values that were tried before the load came back whole.
    Values,
    /// Every step of our own servers kept the invariants of their protocol.
    Invariants,
    /// The trace and the statuses of any system kept the invariants of consensus.
    Consensus,
    /// No assertion in the code of a node failed.
    Assertions,
    /// No log has a sanitizer's report, a server's own alarm, or a line that the definition forbids.
    Logs,
    /// No node exited by itself.
    Processes,
    /// The cluster recovered after all faults were healed.
    Recovery,
    /// The final reads have all acknowledged writes, although the level lets reads lag.
    Durability,
    /// The work in flight got done without help.
    Settle,
    /// Nodes at the same log position have the same state.
    Replicas,
    RestoredState,
    /// In the end, all nodes list the same members.
    Members,
    /// An acknowledged change of members had a majority, and was not lost.
    MemberChanges,
    /// No term had two leaders.
    Leaders,
    /// A healthy majority served writes, its replicas advanced, and it kept its leader.
    Outage,
    ReplicaProgress,
    StableLeader,
    /// The thresholds of `--availability`, `--max-msgs-per-op`, `--max-median-latency` and `--max-stable-latency`.
    Availability,
    Messages,
    MedianLatency,
    StableLatency,
    /// The store was right on the crash states of its test cases.
    CrashStates,
    /// The faults of disks had files to hit.
    Disks,
    /// The run did all that was planned.
    Exercised,
    /// The faults, the rate, the functions, the snapshots, the times and the breakpoints that were asked for, the Raft groups,
    /// and the other types of objects.
    /// These have only gaps, and no verdict.
    Faults,
    Rate,
    Functions,
    Snapshots,
    Times,
    Breakpoints,
    Groups,
    Objects,
}

impl CheckKind {
    pub const ALL: [Self; 34] = [
        Self::Linearizability,
        Self::Answers,
        Self::Values,
        Self::Invariants,
        Self::Consensus,
        Self::Assertions,
        Self::Logs,
        Self::Processes,
        Self::Recovery,
        Self::Durability,
        Self::Settle,
        Self::Replicas,
        Self::RestoredState,
        Self::Members,
        Self::MemberChanges,
        Self::Leaders,
        Self::Outage,
        Self::ReplicaProgress,
        Self::StableLeader,
        Self::Availability,
        Self::Messages,
        Self::MedianLatency,
        Self::StableLatency,
        Self::CrashStates,
        Self::Disks,
        Self::Exercised,
        Self::Faults,
        Self::Rate,
        Self::Functions,
        Self::Snapshots,
        Self::Times,
        Self::Breakpoints,
        Self::Groups,
        Self::Objects,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Other => "",
            Self::Linearizability => "linearizability",
            Self::Answers => "answers",
            Self::Values => "values",
            Self::Invariants => "invariants",
            Self::Consensus => "consensus",
            Self::Assertions => "assertions",
            Self::Logs => "logs",
            Self::Processes => "processes",
            Self::Recovery => "recovery",
            Self::Durability => "durability",
            Self::Settle => "settle",
            Self::Replicas => "replicas",
            Self::RestoredState => "restored-state",
            Self::Members => "members",
            Self::MemberChanges => "member-changes",
            Self::Leaders => "leaders",
            Self::Outage => "max-outage",
            Self::ReplicaProgress => "replica-progress",
            Self::StableLeader => "stable-leader",
            Self::Availability => "availability",
            Self::Messages => "max-msgs-per-op",
            Self::MedianLatency => "max-median-latency",
            Self::StableLatency => "max-stable-latency",
            Self::CrashStates => "crash-states",
            Self::Disks => "disks",
            Self::Exercised => "exercised",
            Self::Faults => "faults",
            Self::Rate => "rate",
            Self::Functions => "functions",
            Self::Snapshots => "snapshots",
            Self::Times => "times",
            Self::Breakpoints => "breakpoints",
            Self::Groups => "groups",
            Self::Objects => "objects",
        }
    }

    /// The kind of a stored result.
    pub fn of(check: &Analysis) -> Self {
        // A program's own check is also its model, and may have any name.
        match check.checker == check.model {
            true => Self::Other,
            false => check.checker.clone().into(),
        }
    }

    /// Whether it looks at what clients saw, and not at the nodes.
    pub fn is_of_history(self) -> bool {
        matches!(self, Self::Linearizability | Self::Other)
    }

    /// The name of the violation that this check finds in the cluster, whatever values clients saw.
    pub fn node_violation(self) -> Option<&'static str> {
        match self {
            Self::Durability => Some("acknowledged write is gone"),
            Self::Replicas => Some("replicas disagree"),
            Self::Members => Some("member lists disagree"),
            Self::MemberChanges => Some("change of members wrongly acknowledged"),
            Self::Leaders => Some("two leaders in one term"),
            Self::Values => Some("large value mishandled"),
            Self::Invariants | Self::Consensus => Some("broken invariant"),
            Self::Assertions => Some("failed assertion"),
            Self::Logs => Some("error in a log"),
            Self::Outage => Some("outage of a healthy majority"),
            Self::ReplicaProgress => Some("replica stands still"),
            Self::StableLeader => Some("unstable leader"),
            _ => None,
        }
    }

    /// Whether `name` is the [`node_violation`](Self::node_violation) of some check.
    pub fn is_node_violation(name: &str) -> bool {
        Self::ALL.iter().any(|kind| kind.node_violation() == Some(name))
    }
}

impl From<CheckKind> for &str {
    fn from(kind: CheckKind) -> Self {
        kind.name()
    }
}

impl From<String> for CheckKind {
    fn from(name: String) -> Self {
        let mut all = Self::ALL.into_iter();
        all.find(|kind| kind.name() == name).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_names_stay_and_are_read_back() {
        let ends = ["time limit", "interrupted", "violation", "all was done"];
        assert_eq!(ends.map(|name| EndReason::from(name.to_owned())), EndReason::ALL);
        let checks = "linearizability answers values invariants consensus assertions logs processes recovery durability settle replicas restored-state \
                      members member-changes leaders max-outage replica-progress stable-leader availability \
                      max-msgs-per-op max-median-latency max-stable-latency crash-states disks exercised faults rate functions snapshots times \
                      breakpoints groups objects";
        let checks: Vec<CheckKind> = checks.split(' ').map(|name| name.to_owned().into()).collect();
        assert_eq!(checks, CheckKind::ALL);
        let (ended, check): (EndReason, CheckKind) = serde_json::from_str(r#"["cut short","bank"]"#).unwrap();
        assert_eq!((ended, check), (EndReason::Unknown, CheckKind::Other));
    }
}
