//! Injects and heals faults.

use partita_protocols::{Administration, NodeId, Protocol};

use super::Simulation;
use crate::cluster::AtSync;
use crate::run_result::Violation;
use crate::schedule::{Edge, Fault};
use crate::trace::EventKind;

impl<P: Protocol> Simulation<P> {
    /// Begins or ends the fault that is due.
    pub(crate) fn apply_next_fault(&mut self) -> Result<(), Violation> {
        let Some((number, fault, edge)) = self.timetable.next() else {
            return Ok(());
        };
        self.cluster.fingerprint.text(&format!("{fault:?} {edge:?}"));
        if edge == Edge::Ends {
            self.note(None, || EventKind::FaultEnded {
                number,
                fault: fault.clone(),
            });
            return self.end(fault);
        }
        self.note(None, || EventKind::FaultBegan {
            number,
            fault: fault.clone(),
        });
        if let Some(log) = &mut self.fault_log {
            log.plan(number, &fault, &self.cluster);
        }
        let begun = self.begin(fault);
        let skipped = *begun.as_ref().unwrap_or(&None);
        if let Some(why) = skipped {
            self.note(None, || EventKind::FaultSkipped {
                number,
                why: why.to_owned(),
            });
        }
        if let Some(log) = &mut self.fault_log {
            log.begin(skipped, &self.cluster);
        }
        begun.map(drop)
    }

    /// Injects a fault. Returns the reason if it was skipped.
    fn begin(&mut self, fault: Fault) -> Result<Option<&'static str>, Violation> {
        const DOWN: Option<&str> = Some("it is down");
        let unless = |took: bool, why| if took { None } else { why };
        Ok(match fault {
            Fault::Crash(nodes) => {
                let crashed = nodes.into_iter().filter(|&node| self.cluster.crash(node)).count();
                unless(crashed > 0, DOWN)
            }
            Fault::CrashAtSync(node) => unless(self.cluster.at_sync(node, Some(AtSync::Crash)), DOWN),
            Fault::TornWrite(node) => unless(self.cluster.at_sync(node, Some(AtSync::Tear)), DOWN),
            Fault::Pause(node) => unless(self.cluster.pause(node), Some("it is down or paused already")),
            Fault::Partition { one, other, one_way } => {
                self.cluster.counts.partitions += 1;
                self.cluster.network.cut(&one, &other);
                if !one_way {
                    self.cluster.network.cut(&other, &one);
                }
                None
            }
            Fault::Storm => {
                self.cluster.network.stormy = true;
                None
            }
            Fault::Clock { node, percent } => {
                self.cluster.set_clock(node, Some(percent));
                None
            }
            Fault::ClockJump { .. } if self.settings.lease_reads && !self.settings.jumps_under_leases => {
                Some("reads use leases, which assume that no clock jumps")
            }
            Fault::ClockJump { node, by_ms } => {
                let jumped = self.cluster.jump_clock(node, by_ms)?;
                unless(jumped, Some("it is down or paused"))
            }
            Fault::AddMember(node) if self.operator.may_remove(&[node]) => {
                Some("its removal was asked for, and a removed node never comes back")
            }
            Fault::AddMember(node) => {
                self.join(node)?;
                self.ask_leader(Administration::AddMember(node))
            }
            Fault::RemoveMember(node) if self.cluster.rotten().is_none_or(|rotten| rotten == node) => {
                self.ask_leader(Administration::RemoveMember(node))
            }
            Fault::RemoveMember(_) => Some("a node with a broken disk must be replaced first"),
            Fault::SlowDisk(node) => {
                self.cluster.set_slow(node, true);
                None
            }
            Fault::Rot(node) => unless(
                self.rot(node),
                Some("a majority of the members could then be lost for good"),
            ),
            Fault::Transfer(to) => self.ask_leader(Administration::Transfer { to }),
            Fault::Snapshot(node) => {
                self.administer(node, Administration::Snapshot);
                None
            }
        })
    }

    fn end(&mut self, fault: Fault) -> Result<(), Violation> {
        match fault {
            Fault::Crash(nodes) => {
                for node in nodes {
                    self.cluster.start(node)?;
                }
            }
            Fault::CrashAtSync(node) | Fault::TornWrite(node) => {
                self.cluster.at_sync(node, None);
                self.cluster.start(node)?;
            }
            Fault::Pause(node) => self.cluster.resume(node),
            Fault::Partition { one, other, one_way } => {
                self.cluster.network.restore(&one, &other);
                if !one_way {
                    self.cluster.network.restore(&other, &one);
                }
            }
            Fault::Storm => self.cluster.network.stormy = false,
            Fault::Clock { node, .. } => self.cluster.set_clock(node, None),
            Fault::SlowDisk(node) => self.cluster.set_slow(node, false),
            Fault::Rot(node) => self.replace_disk(node)?,
            Fault::ClockJump { .. }
            | Fault::AddMember(_)
            | Fault::RemoveMember(_)
            | Fault::Transfer(_)
            | Fault::Snapshot(_) => {}
        }
        Ok(())
    }

    /// Corrupts a node's disk, unless a majority could then be lost for good: another disk is corrupt, the members are few
    /// or being removed, or they have not started yet. Returns whether it did.
    fn rot(&mut self, node: NodeId) -> bool {
        let members = self
            .cluster
            .leader()
            .map_or_else(Vec::new, |leader| self.cluster.members(leader));
        // To tell a lost disk from a new one, such a protocol needs every member for its first start.
        let is_starting = P::FACTS.recovers_lost_disks && !self.cluster.has_committed;
        let rots = self.operator.established(&members) >= 3
            && !is_starting
            && self.cluster.rotten().is_none()
            && !self.operator.may_remove(&members);
        if rots {
            self.cluster.rot(node);
        }
        rots
    }

    /// Gives a member with a corrupt disk an empty one, if the protocol recovers from lost disks.
    fn replace_disk(&mut self, node: NodeId) -> Result<(), Violation> {
        let members = |leader| self.cluster.members(leader);
        let is_member = self
            .cluster
            .leader()
            .is_some_and(|leader| members(leader).contains(&node));
        // A node that began alone has no peer that could tell it that the cluster is not new.
        let knows_others = self.settings.members != [node];
        if P::FACTS.recovers_lost_disks && is_member && knows_others {
            self.cluster.replace_disk(node)?;
        }
        Ok(())
    }

    /// Starts a node that is about to be added, unless it exists.
    fn join(&mut self, node: NodeId) -> Result<(), Violation> {
        if self.cluster.names().contains(&node) {
            return Ok(());
        }
        let Some(config) = self.settings.config(node) else {
            return Ok(());
        };
        self.cluster.insert(config.joining());
        self.clients.nodes = self.cluster.names();
        self.cluster.start(node)
    }

    /// Heals all faults. Membership changes stay.
    pub(crate) fn heal(&mut self) -> Result<(), Violation> {
        self.calm_from = Some((self.clients.writes, self.clients.reads));
        self.timetable.end();
        self.cluster.fingerprint.text("healed");
        self.note(None, || EventKind::Healed);
        self.cluster.network.heal();
        self.cluster.guided_faults = None;
        self.cluster.resume_clocks();
        for node in self.cluster.names() {
            self.cluster.resume(node);
            self.cluster.at_sync(node, None);
            self.cluster.set_slow(node, false);
            self.cluster.start(node)?;
        }
        Ok(())
    }
}
