//! Faults as data: which fault, when, and for how long.

use std::collections::BTreeSet;
use std::fmt;

use partita_protocols::NodeId;
use serde::{Deserialize, Serialize};

use crate::event_queue::Time;

/// A fault. Its [name](Fault::name) is that of the same fault in real runs, where there is one.
///
/// Its `Debug` form is part of a run's fingerprint.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// Kills the processes of nodes, whose disks keep all that was written. They restart when the fault ends.
    Kill(Vec<NodeId>),
    /// Kills the process of a node during its next sync. It restarts when the fault ends.
    #[serde(rename = "kill-in-sync")]
    KillAtSync(NodeId),
    /// Cuts the power of nodes, which may lose unsynced writes. They restart from their disks when the fault ends.
    #[serde(rename = "power-cut", alias = "crash")]
    Crash(Vec<NodeId>),
    /// Cuts the power of a node during its next sync. It restarts when the fault ends.
    #[serde(rename = "power-cut-in-sync", alias = "crash-at-sync")]
    CrashAtSync(NodeId),
    /// Like [`Fault::CrashAtSync`], and the last write to reach the disk is torn.
    #[serde(rename = "torn-writes", alias = "torn-write")]
    TornWrite(NodeId),
    /// Pauses a node, like SIGSTOP, until the fault ends.
    Pause(NodeId),
    /// Cuts the links between two groups. A node in neither group reaches both.
    Partition {
        /// The first group.
        one: Vec<NodeId>,
        /// The second group.
        other: Vec<NodeId>,
        /// Whether only messages from the first group to the second are lost.
        one_way: bool,
    },
    /// The network loses, duplicates and delays many messages.
    Storm,
    /// A node's clock runs at another speed.
    #[serde(rename = "clock-skew", alias = "clock")]
    Clock {
        /// The node.
        node: NodeId,
        /// The speed, in percent of the correct one.
        percent: u32,
    },
    /// A node's clock jumps. Skipped if reads use leases, unless [`jumps_under_leases`](crate::Options::jumps_under_leases)
    /// is set.
    ClockJump {
        /// The node.
        node: NodeId,
        /// By how many milliseconds; negative is backwards.
        by_ms: i64,
    },
    /// A node's syncs are slow.
    #[serde(rename = "slow-fsync", alias = "slow-disk")]
    SlowDisk(NodeId),
    /// Kills a node and corrupts its disk, so that it can't restart. Skipped unless all other members are healthy. If the
    /// protocol recovers from lost disks, the node restarts with an empty one when the fault ends.
    #[serde(rename = "bit-rot", alias = "rot")]
    Rot(NodeId),
    /// The operator asks to add this node, which is started if necessary.
    AddMember(NodeId),
    /// The operator asks to remove this node.
    RemoveMember(NodeId),
    /// The operator asks the leader to hand over, to this node or to any.
    Transfer(Option<NodeId>),
    /// The operator asks this node to take a snapshot.
    Snapshot(NodeId),
    /// Like [`Fault::Partition`], but the messages arrive when the fault ends.
    Hold {
        /// The first group.
        one: Vec<NodeId>,
        /// The second group.
        other: Vec<NodeId>,
        /// Whether only messages from the first group to the second are held.
        one_way: bool,
    },
    /// This percentage of the messages is lost.
    Loss(u8),
    /// This percentage of the messages comes twice, the second time mostly late.
    Duplicate(u8),
    /// This percentage of the messages comes late.
    Reorder(u8),
    /// The last messages that a node of a host has got reach it again, in their order, even if it is cut off by now.
    Echo(NodeId),
    /// The clients send nothing.
    Rest,
    /// Shuts a node of a host down cleanly. It restarts when the fault ends.
    Stop(NodeId),
    /// The operator asks to add this node of a host as a learner. It is started if necessary.
    AddLearner(NodeId),
    /// The operator asks to make this voter of a host a learner.
    Demote(NodeId),
    /// The operator asks the leader of a host for one change of several members.
    ChangeMembers {
        /// Those that become voters come first. They are started if necessary.
        nodes: Vec<NodeId>,
        /// How many become voters.
        added: usize,
        /// Whether the others become learners. Otherwise they are removed.
        demotes: bool,
    },
    /// The operator asks a node for an action that its host has named.
    Action {
        /// The name of the action.
        name: String,
        /// The node.
        node: NodeId,
        /// A second node, for an action that needs one.
        other: NodeId,
    },
    /// A failure point that a host has named is armed at a node, until the fault or the node's process ends.
    FailurePoint {
        /// The name of the failure point.
        name: String,
        /// The node.
        node: NodeId,
    },
    /// No write of these nodes ends before the fault does.
    #[serde(rename = "stuck-fsync")]
    StuckDisk(Vec<NodeId>),
    /// A node of a host gets a recent append once more, as from a client that has retried.
    RepeatRequest(NodeId),
    /// This percentage of a host's messages of rare kinds comes late.
    ReorderRare(u8),
}

/// `kill n1, n2`, `partition n1 | n2, n3`.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |nodes: &[NodeId]| {
            let names: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
            names.join(", ")
        };
        f.write_str(self.name())?;
        match self {
            Fault::Partition { one, other, one_way } | Fault::Hold { one, other, one_way } => {
                let sign = if *one_way { "cannot send to" } else { "|" };
                write!(f, " {} {sign} {}", list(one), list(other))
            }
            Fault::Clock { node, percent } => write!(f, " {node} at {percent} %"),
            Fault::ClockJump { node, by_ms } => write!(f, " {node} by {by_ms:+} ms"),
            Fault::Loss(percent) | Fault::Duplicate(percent) | Fault::Reorder(percent) => {
                write!(f, " of {percent} % of the messages")
            }
            Fault::ReorderRare(percent) => write!(f, " of {percent} % of the messages of rare kinds"),
            Fault::ChangeMembers { .. } => {
                write!(
                    f,
                    " ({})",
                    Vec::from_iter(self.parts().iter().map(Fault::to_string)).join(", ")
                )
            }
            _ if self.nodes().is_empty() => Ok(()),
            _ => write!(f, " {}", list(self.nodes())),
        }
    }
}

impl Fault {
    /// Its name in traces, reports and scenario files.
    pub fn name(&self) -> &str {
        match self {
            Fault::Kill(_) => "kill",
            Fault::KillAtSync(_) => "kill-in-sync",
            Fault::Crash(_) => "power-cut",
            Fault::CrashAtSync(_) => "power-cut-in-sync",
            Fault::TornWrite(_) => "torn-writes",
            Fault::Pause(_) => "pause",
            Fault::Partition { .. } => "partition",
            Fault::Storm => "storm",
            Fault::Clock { .. } => "clock-skew",
            Fault::ClockJump { .. } => "clock-jump",
            Fault::SlowDisk(_) => "slow-fsync",
            Fault::Rot(_) => "bit-rot",
            Fault::AddMember(_) => "add-member",
            Fault::RemoveMember(_) => "remove-member",
            Fault::Transfer(_) => "transfer",
            Fault::Snapshot(_) => "snapshot",
            Fault::Hold { .. } => "hold",
            Fault::Loss(_) => "loss",
            Fault::Duplicate(_) => "duplicate",
            Fault::Reorder(_) => "reorder",
            Fault::Echo(_) => "echo",
            Fault::Rest => "rest",
            Fault::Stop(_) => "stop",
            Fault::AddLearner(_) => "add-learner",
            Fault::Demote(_) => "demote",
            Fault::ChangeMembers { .. } => "change-members",
            Fault::Action { name, .. } | Fault::FailurePoint { name, .. } => name,
            Fault::StuckDisk(_) => "stuck-fsync",
            Fault::RepeatRequest(_) => "repeat-request",
            Fault::ReorderRare(_) => "reorder-rare",
        }
    }

    /// The name of the fault of real runs that includes it. Suppressions and `without_faults` go by that.
    pub fn family(&self) -> &str {
        match self {
            Fault::KillAtSync(_) => "kill",
            Fault::CrashAtSync(_) => "power-cut",
            Fault::Echo(_) => "duplicate",
            Fault::ReorderRare(_) => "reorder",
            Fault::AddMember(_)
            | Fault::RemoveMember(_)
            | Fault::AddLearner(_)
            | Fault::ChangeMembers { .. } => "membership",
            _ => self.name(),
        }
    }

    /// The single changes of a change of several members, or else the fault itself.
    pub fn parts(&self) -> Vec<Fault> {
        let Fault::ChangeMembers {
            nodes,
            added,
            demotes,
        } = self
        else {
            return vec![self.clone()];
        };
        let part = |(at, &node): (usize, &NodeId)| match (at < *added, demotes) {
            (true, _) => Fault::AddMember(node),
            (false, true) => Fault::Demote(node),
            (false, false) => Fault::RemoveMember(node),
        };
        nodes.iter().enumerate().map(part).collect()
    }

    /// Whether it is a request to a node, which that may refuse.
    pub fn is_request(&self) -> bool {
        self.changes_members()
            || matches!(
                self,
                Fault::Transfer(_) | Fault::Snapshot(_) | Fault::Action { .. }
            )
    }

    /// The same fault, with a kill in place of a power cut.
    #[must_use]
    pub fn keeping_writes(self) -> Fault {
        match self {
            Fault::Crash(nodes) => Fault::Kill(nodes),
            Fault::CrashAtSync(node) => Fault::KillAtSync(node),
            other => other,
        }
    }

    /// Whether it asks for a change of the members.
    pub fn changes_members(&self) -> bool {
        self.family() == "membership" || matches!(self, Fault::Demote(_))
    }

    /// The nodes that it hits; for a partition, the first group.
    pub fn nodes(&self) -> &[NodeId] {
        match self {
            Fault::Kill(nodes)
            | Fault::Crash(nodes)
            | Fault::StuckDisk(nodes)
            | Fault::ChangeMembers { nodes, .. }
            | Fault::Partition { one: nodes, .. }
            | Fault::Hold { one: nodes, .. } => nodes,
            Fault::Storm
            | Fault::Transfer(None)
            | Fault::Loss(_)
            | Fault::Duplicate(_)
            | Fault::Reorder(_)
            | Fault::ReorderRare(_)
            | Fault::Rest => &[],
            Fault::KillAtSync(node)
            | Fault::CrashAtSync(node)
            | Fault::TornWrite(node)
            | Fault::Pause(node)
            | Fault::Clock { node, .. }
            | Fault::ClockJump { node, .. }
            | Fault::SlowDisk(node)
            | Fault::Rot(node)
            | Fault::AddMember(node)
            | Fault::RemoveMember(node)
            | Fault::Transfer(Some(node))
            | Fault::Echo(node)
            | Fault::Stop(node)
            | Fault::AddLearner(node)
            | Fault::Demote(node)
            | Fault::Action { node, .. }
            | Fault::FailurePoint { node, .. }
            | Fault::RepeatRequest(node)
            | Fault::Snapshot(node) => std::slice::from_ref(node),
        }
    }
}

/// A scheduled fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// When it begins, in simulated microseconds.
    pub at_us: Time,
    /// The fault.
    pub fault: Fault,
    /// How long it lasts, in simulated microseconds. Instantaneous faults ignore this.
    pub for_us: Time,
}

/// A time at which a client sends a request, or as soon after it as the client is idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// When, in simulated microseconds.
    pub at_us: Time,
    /// The number of the client.
    pub client: usize,
}

/// The faults of a run, in the order in which they were drawn.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule(pub Vec<Entry>);

/// The beginnings and ends of faults that are still to come. Ties are broken by the order of the entries, so a stored
/// schedule runs exactly like the run that drew it.
#[derive(Debug, Default)]
pub(crate) struct Timetable {
    pub(crate) schedule: Schedule,
    due: BTreeSet<(Time, usize, Edge)>,
}

/// The beginning or the end of a fault. Its `Debug` form is part of a run's fingerprint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Edge {
    Begins,
    Ends,
}

impl Timetable {
    pub(crate) fn push(&mut self, entry: Entry) {
        let number = self.schedule.0.len();
        self.due.insert((entry.at_us, number, Edge::Begins));
        self.due
            .insert((entry.at_us.saturating_add(entry.for_us), number, Edge::Ends));
        self.schedule.0.push(entry);
    }

    pub(crate) fn extend(&mut self, entries: Vec<Entry>) {
        entries.into_iter().for_each(|entry| self.push(entry));
    }

    /// Ends those faults at this time that have begun before it, would last longer, and that `is_meant` chooses.
    pub(crate) fn shorten(&mut self, until: Time, is_meant: impl Fn(&Fault) -> bool) {
        let later = self.due.range((until + 1, 0, Edge::Begins)..);
        for (end, number, edge) in Vec::from_iter(later.copied()) {
            let entry = &mut self.schedule.0[number];
            if edge == Edge::Ends && entry.at_us < until && is_meant(&entry.fault) {
                entry.for_us = until - entry.at_us;
                self.due.remove(&(end, number, edge));
                self.due.insert((until, number, edge));
            }
        }
    }

    /// When the next fault begins or ends.
    pub(crate) fn next_time(&self) -> Option<Time> {
        self.due.first().map(|&(time, ..)| time)
    }

    /// Whether the end of this entry is still to come.
    pub(crate) fn is_unfinished(&self, number: usize) -> bool {
        self.due.iter().any(|&(_, entry, _)| entry == number)
    }

    /// Removes the next beginning or end, and returns it with the number of its entry.
    pub(crate) fn next(&mut self) -> Option<(usize, Fault, Edge)> {
        let (_, number, edge) = self.due.pop_first()?;
        let entry = self.schedule.0.get(number)?;
        Some((number, entry.fault.clone(), edge))
    }

    /// Drops everything that is still to come.
    pub(crate) fn end(&mut self) {
        self.due.clear();
    }
}
