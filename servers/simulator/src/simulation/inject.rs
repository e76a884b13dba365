//! Injects and heals faults.

use partita_protocols::{Administration, NodeId};

use super::Simulation;
use crate::cluster::{Host, Unsynced, number};
use crate::run_result::Violation;
use crate::schedule::{Edge, Fault};
use crate::trace::EventKind;

impl<H: Host> Simulation<H> {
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
        self.last_fault = number;
        let begun = self.begin(fault.clone());
        if begun == Ok(None) && fault.changes_members() {
            self.cluster.changed_members.extend(fault.nodes());
            self.promises.note_change(&fault);
        }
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
        let share = |percent: u8| f64::from(percent.min(100)) / 100.0;
        let unsynced = match fault {
            Fault::Kill(_) | Fault::KillAtSync(_) => Unsynced::Kept,
            Fault::TornWrite(_) => Unsynced::Torn,
            _ => Unsynced::MayBeLost,
        };
        let runs = (fault.nodes().iter()).all(|id| self.cluster.nodes.get(id).is_some_and(|it| it.runs()));
        Ok(match fault {
            _ if !self.cluster.host.allows(&fault) => Some("these nodes can't take it"),
            _ if self.promises.rule_out(&fault, &self.cluster) => Some("the definition rules it out"),
            Fault::Kill(nodes) | Fault::Crash(nodes) => {
                let ended = nodes.into_iter().filter(|&node| self.cluster.end(node, unsynced));
                unless(ended.count() > 0, DOWN)
            }
            Fault::KillAtSync(node) | Fault::CrashAtSync(node) | Fault::TornWrite(node) => {
                unless(self.cluster.at_sync(node, Some(unsynced)), DOWN)
            }
            Fault::Pause(node) => unless(self.cluster.pause(node), Some("it is down or paused already")),
            Fault::Partition { one, other, one_way } => {
                self.cluster.counts.partitions += 1;
                self.cluster.network.cut.add(&one, &other, one_way);
                None
            }
            Fault::Hold { one, other, one_way } => {
                self.cluster.counts.partitions += 1;
                self.cluster.network.held.add(&one, &other, one_way);
                None
            }
            Fault::Loss(percent) => {
                self.cluster.network.unreliability.loss = share(percent);
                None
            }
            Fault::Duplicate(percent) => {
                self.cluster.network.unreliability.double = share(percent);
                None
            }
            Fault::Reorder(percent) => {
                self.cluster.network.unreliability.slow = share(percent);
                None
            }
            Fault::ReorderRare(percent) => {
                self.cluster.network.slow_if_rare = share(percent);
                None
            }
            Fault::Rest => {
                self.rests += 1;
                None
            }
            Fault::Echo(_) | Fault::Action { .. } | Fault::FailurePoint { .. } | Fault::RepeatRequest(_)
                if !runs =>
            {
                Some("it is down or paused")
            }
            Fault::Echo(node) => {
                H::echo(&mut self.cluster, node);
                None
            }
            Fault::Action { name, node, other } => {
                self.ask_host(node, "act", format!("{name} {}", number(&other)));
                None
            }
            Fault::FailurePoint { name, node } => {
                H::arm(&mut self.cluster, node, &name, true);
                None
            }
            Fault::RepeatRequest(node) => {
                let append = H::append_to_repeat(&mut self.cluster);
                let repeated = append.map(|it| self.ask_host(node, "append", it));
                unless(repeated.is_some(), Some("there was no append yet"))
            }
            Fault::StuckDisk(nodes) => {
                nodes.into_iter().for_each(|it| self.cluster.set_stuck(it, true));
                None
            }
            Fault::Stop(node) => unless(self.cluster.stop(node), Some("it is down or paused")),
            Fault::Storm => {
                self.cluster.network.stormy = true;
                None
            }
            Fault::Clock { node, percent } => {
                self.cluster.set_clock(node, Some(percent));
                None
            }
            Fault::ClockJump { .. } if !self.clocks_may_jump => {
                Some("reads use leases, which assume that no clock jumps")
            }
            Fault::ClockJump { node, by_ms } => {
                let jumped = self.cluster.jump_clock(node, by_ms)?;
                unless(jumped, Some("it is down or paused"))
            }
            Fault::AddMember(node) | Fault::AddLearner(node) if self.operator.may_remove(&[node]) => {
                Some("its removal was asked for, and a removed node never comes back")
            }
            Fault::ChangeMembers { ref nodes, added, .. }
                if self.operator.may_remove(&nodes[..added.min(nodes.len())]) =>
            {
                Some("the removal of a new member was asked for, and a removed node never comes back")
            }
            Fault::ChangeMembers { ref nodes, added, .. } => {
                nodes.iter().take(added).try_for_each(|&it| self.join(it))?;
                self.change_members(&fault)
            }
            Fault::AddMember(node) => {
                self.join(node)?;
                self.ask_leader(Administration::AddMember(node))
            }
            Fault::AddLearner(node) => {
                self.join(node)?;
                self.change_members(&fault)
            }
            Fault::Demote(_) => self.change_members(&fault),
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
        let usual = self.cluster.network.usual;
        match fault {
            Fault::Kill(nodes) | Fault::Crash(nodes) => {
                for node in nodes {
                    self.cluster.start(node)?;
                }
            }
            Fault::KillAtSync(node) | Fault::CrashAtSync(node) | Fault::TornWrite(node) => {
                self.cluster.at_sync(node, None);
                self.cluster.start(node)?;
            }
            Fault::Pause(node) => self.cluster.resume(node),
            Fault::Partition { one, other, one_way } => {
                self.cluster.network.cut.remove(&one, &other, one_way)
            }
            Fault::Hold { one, other, one_way } => {
                self.cluster.network.held.remove(&one, &other, one_way);
                self.cluster.release_messages();
            }
            Fault::Loss(_) => self.cluster.network.unreliability.loss = usual.loss,
            Fault::Duplicate(_) => self.cluster.network.unreliability.double = usual.double,
            Fault::Reorder(_) => self.cluster.network.unreliability.slow = usual.slow,
            Fault::ReorderRare(_) => self.cluster.network.slow_if_rare = 0.0,
            Fault::FailurePoint { name, node } => H::arm(&mut self.cluster, node, &name, false),
            Fault::StuckDisk(nodes) => nodes.into_iter().for_each(|it| self.cluster.set_stuck(it, false)),
            Fault::Rest => self.rests -= 1,
            Fault::Stop(node) => self.cluster.restart(node)?,
            Fault::Storm => self.cluster.network.stormy = false,
            Fault::Clock { node, .. } => self.cluster.set_clock(node, None),
            Fault::SlowDisk(node) => self.cluster.set_slow(node, false),
            Fault::Rot(node) => self.replace_disk(node)?,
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
            | Fault::Snapshot(_) => {}
        }
        Ok(())
    }

    /// Corrupts a node's disk, unless a majority could then be lost for good: another disk is corrupt, the members are few
    /// or being removed, or they have not started yet. Returns whether it did.
    fn rot(&mut self, node: NodeId) -> bool {
        let members = self.cluster.members().voters;
        // To tell a lost disk from a new one, such a protocol needs every member for its first start.
        let is_starting = H::RECOVERS_LOST_DISKS && !self.cluster.has_committed;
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
        let is_member = self.cluster.members().voters.contains(&node);
        // A node that began alone has no peer that could tell it that the cluster is not new.
        let knows_others = self.founders != [node];
        if H::RECOVERS_LOST_DISKS && is_member && knows_others {
            self.cluster.replace_disk(node)?;
        }
        Ok(())
    }

    /// Starts a node that is about to be added, unless it exists.
    fn join(&mut self, node: NodeId) -> Result<(), Violation> {
        if self.cluster.names().contains(&node) {
            return Ok(());
        }
        self.cluster.insert(node, true);
        self.clients.nodes = self.cluster.names();
        self.cluster.start(node)
    }

    /// Heals all faults but those of the nodes that stay `away`. Membership changes stay.
    pub(super) fn heal(&mut self, away: &[NodeId]) -> Result<(), Violation> {
        self.calm_from = Some((self.clients.writes, self.clients.reads));
        self.timetable.end();
        self.cluster.fingerprint.text("healed");
        if away.is_empty() {
            self.note(None, || EventKind::Healed);
        }
        self.cluster.network.heal();
        self.cluster.release_messages();
        (self.cluster.guided_faults, self.tactic, self.rests) = (None, None, 0);
        (self.cluster.healed_at, self.cluster.away) = (Some(self.cluster.now), away.to_vec());
        (self.cluster.counts.calm_writes, self.cluster.counts.calm_reads) = (0, 0);
        self.cluster.resume_clocks();
        for node in self.cluster.names() {
            self.cluster.at_sync(node, None);
            for point in H::armed(&self.cluster.nodes[&node].hosted).to_vec() {
                H::arm(&mut self.cluster, node, &point, false);
            }
            if away.contains(&node) {
                continue;
            }
            self.cluster.resume(node);
            self.cluster.set_slow(node, false);
            self.cluster.set_stuck(node, false);
            // The skew of a built-in protocol's clock is within what its leases allow, and stays.
            if self.recovery.is_some() {
                self.cluster.set_clock(node, None);
            }
            self.cluster.restart(node)?;
        }
        Ok(())
    }
}
