//! Records when each fault really is in effect, which may differ from its schedule: a kill ends a pause, the end of one
//! fault restarts a node that another killed, and a fault that waits for a sync may never strike.

use partita_protocols::{NodeId, Role};

use crate::cluster::{Cluster, Host, Node};
use crate::schedule::{Fault, Timetable};

/// A fault enters a phase.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultRecord {
    /// When, in simulated microseconds.
    pub time_us: u64,
    /// The fault's index in the schedule.
    pub number: usize,
    /// The fault.
    pub fault: Fault,
    /// The phase.
    pub phase: Phase,
    /// The roles that its nodes had just before it hit them.
    pub roles: Vec<(NodeId, Role)>,
}

/// The phases of a fault: planned, and then either skipped, or injected and usually healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Its time has come.
    Planned,
    /// The fault had no effect, for this reason.
    Skipped(&'static str),
    /// The fault took effect.
    Injected,
    /// Its effect is over.
    Healed,
}

impl Phase {
    /// The end of a request that its node has refused.
    pub const REFUSED: Phase = Phase::Skipped("it was refused");
}

/// The phases so far, and the faults that have more to come.
#[derive(Default)]
pub(super) struct FaultLog {
    pub(super) records: Vec<FaultRecord>,
    open: Vec<Open>,
    /// The cluster's count at the last update.
    crashes_at_sync: u64,
}

struct Open {
    number: usize,
    fault: Fault,
    /// Whether it still waits for its node to sync.
    is_armed: bool,
    /// The fault's nodes that were up when it was planned, with their incarnations.
    up: Vec<(NodeId, u64)>,
    roles: Vec<(NodeId, Role)>,
}

impl FaultLog {
    /// A fault is about to begin.
    pub(super) fn plan<H: Host>(&mut self, number: usize, fault: &Fault, cluster: &Cluster<H>) {
        let up = fault.nodes().iter().filter_map(|&id| {
            let node = cluster.nodes.get(&id).filter(|node| node.is_up)?;
            Some((id, node.incarnation))
        });
        let open = Open {
            number,
            fault: fault.clone(),
            is_armed: matches!(
                fault,
                Fault::KillAtSync(_) | Fault::CrashAtSync(_) | Fault::TornWrite(_)
            ),
            up: up.collect(),
            roles: roles(fault, cluster),
        };
        self.records.push(open.record(Phase::Planned, cluster.now));
        self.open.push(open);
    }

    /// The fault that was just planned has begun, or was skipped for a reason.
    pub(super) fn begin<H: Host>(&mut self, skipped: Option<&'static str>, cluster: &Cluster<H>) {
        let record = match skipped {
            Some(why) => self
                .open
                .pop()
                .map(|open| open.record(Phase::Skipped(why), cluster.now)),
            None => {
                let injected = self.open.last().filter(|open| !open.is_armed);
                injected.map(|open| open.record(Phase::Injected, cluster.now))
            }
        };
        self.records.extend(record);
    }

    /// The node has refused the request that this fault was, so the fault has not taken effect after all.
    pub(super) fn refuse(&mut self, number: usize) {
        (self.records).retain(|it| it.number != number || it.phase != Phase::Healed);
        let mut records = self.records.iter_mut();
        if let Some(record) = records.rfind(|it| it.number == number && it.phase == Phase::Injected) {
            record.phase = Phase::REFUSED;
        }
    }

    /// Records what the last event has done to the open faults.
    pub(super) fn update<H: Host>(&mut self, cluster: &Cluster<H>, timetable: &Timetable) {
        let is_disarmed =
            |open: &Open| open.is_armed && !open.any_node(cluster, |node| node.at_sync.is_some());
        let before = std::mem::replace(&mut self.crashes_at_sync, cluster.counts.crashes_at_sync);
        // If several waited for one node, the last has replaced the others.
        if before < self.crashes_at_sync
            && let Some(open) = self.open.iter_mut().rfind(|open| is_disarmed(open))
        {
            (open.is_armed, open.roles) = (false, roles(&open.fault, cluster));
            self.records.push(open.record(Phase::Injected, cluster.now));
        }
        self.open.retain(|open| {
            let last = if is_disarmed(open) {
                Phase::Skipped("it did not sync in that time")
            } else if !open.is_armed && !open.is_in_effect(cluster, timetable) {
                Phase::Healed
            } else {
                return true;
            };
            self.records.push(open.record(last, cluster.now));
            false
        });
    }
}

impl Open {
    fn is_in_effect<H: Host>(&self, cluster: &Cluster<H>, timetable: &Timetable) -> bool {
        match self.fault {
            Fault::Kill(_)
            | Fault::KillAtSync(_)
            | Fault::Crash(_)
            | Fault::CrashAtSync(_)
            | Fault::TornWrite(_)
            | Fault::Stop(_) => {
                let has_not_restarted = |(id, incarnation): &(NodeId, u64)| {
                    cluster
                        .nodes
                        .get(id)
                        .is_some_and(|node| node.incarnation == *incarnation)
                };
                self.up.iter().any(has_not_restarted)
            }
            Fault::Partition { .. }
            | Fault::Hold { .. }
            | Fault::Loss(_)
            | Fault::Duplicate(_)
            | Fault::Reorder(_)
            | Fault::ReorderRare(_)
            | Fault::Rest => timetable.is_unfinished(self.number),
            Fault::FailurePoint { ref name, node } => {
                (cluster.nodes.get(&node)).is_some_and(|it| H::armed(&it.hosted).contains(name))
            }
            Fault::StuckDisk(_) => self.any_node(cluster, |node| node.stuck_syncs.is_some()),
            Fault::Storm => cluster.network.stormy,
            Fault::Pause(_) => self.any_node(cluster, |node| node.backlog.is_some()),
            Fault::Clock { .. } => self.any_node(cluster, |node| node.clock.is_skewed),
            Fault::SlowDisk(_) => self.any_node(cluster, |node| node.has_slow_disk),
            Fault::Rot(_) => self.any_node(cluster, |node| node.has_corrupt_disk),
            Fault::ClockJump { .. }
            | Fault::AddMember(_)
            | Fault::RemoveMember(_)
            | Fault::Echo(_)
            | Fault::AddLearner(_)
            | Fault::Demote(_)
            | Fault::ChangeMembers { .. }
            | Fault::Action { .. }
            | Fault::RepeatRequest(_)
            | Fault::Transfer(_)
            | Fault::Snapshot(_) => false,
        }
    }

    fn any_node<H: Host>(&self, cluster: &Cluster<H>, holds: fn(&Node<H>) -> bool) -> bool {
        self.fault
            .nodes()
            .iter()
            .filter_map(|id| cluster.nodes.get(id))
            .any(holds)
    }

    fn record(&self, phase: Phase, time_us: u64) -> FaultRecord {
        FaultRecord {
            time_us,
            number: self.number,
            fault: self.fault.clone(),
            phase,
            roles: self.roles.clone(),
        }
    }
}

/// The last known roles of a fault's nodes.
fn roles<H: Host>(fault: &Fault, cluster: &Cluster<H>) -> Vec<(NodeId, Role)> {
    let role = |&id: &NodeId| Some((id, cluster.nodes.get(&id)?.status?.role));
    fault.nodes().iter().filter_map(role).collect()
}
