//! What goes wrong, carried out: each fault as it begins and as it ends.

use partita_protocols::{Administration, NodeId, Protocol};

use crate::node::AtSync;
use crate::report::Violation;
use crate::schedule::{Edge, Fault};
use crate::simulation::Simulation;
use crate::trace::Happened;

impl<P: Protocol> Simulation<P> {
    /// A fault begins or ends.
    pub(crate) fn follow_agenda(&mut self) -> Result<(), Violation> {
        let Some((number, fault, edge)) = self.agenda.next() else {
            return Ok(());
        };
        self.world.fingerprint.text(&format!("{fault:?} {edge:?}"));
        match edge {
            Edge::Begins => {
                let happened = fault.clone();
                self.note(None, || Happened::FaultBegan {
                    number,
                    fault: happened,
                });
                if let Some(why) = self.begin(fault)? {
                    self.note(None, || Happened::FaultSkipped {
                        number,
                        why: why.to_owned(),
                    });
                }
                Ok(())
            }
            Edge::Ends => {
                let happened = fault.clone();
                self.note(None, || Happened::FaultEnded {
                    number,
                    fault: happened,
                });
                self.end(fault)
            }
        }
    }

    /// Gives why nothing came of it, if so.
    fn begin(&mut self, fault: Fault) -> Result<Option<&'static str>, Violation> {
        const DOWN: Option<&str> = Some("it is down");
        let unless = |took: bool, why| if took { None } else { why };
        Ok(match fault {
            Fault::Crash(nodes) => {
                let crashed = nodes.into_iter().filter(|&node| self.world.crash(node)).count();
                unless(crashed > 0, DOWN)
            }
            Fault::CrashAtSync(node) => unless(self.world.at_sync(node, Some(AtSync::Crash)), DOWN),
            Fault::TornWrite(node) => unless(self.world.at_sync(node, Some(AtSync::Tear)), DOWN),
            Fault::Pause(node) => unless(self.world.pause(node), Some("it is down or paused already")),
            Fault::Partition { one, other, one_way } => {
                self.world.counts.partitions += 1;
                self.world.network.cut(&one, &other);
                if !one_way {
                    self.world.network.cut(&other, &one);
                }
                None
            }
            Fault::Storm => {
                self.world.network.stormy = true;
                None
            }
            Fault::Clock { node, percent } => {
                self.world.set_clock(node, Some(percent));
                None
            }
            Fault::ClockJump { .. } if self.settings.lease_reads && !self.settings.jumps_under_leases => {
                Some("reads use leases, which assume that no clock jumps")
            }
            Fault::ClockJump { node, by_ms } => {
                let jumped = self.world.jump_clock(node, by_ms, &mut self.ahead)?;
                unless(jumped, Some("it is down or paused"))
            }
            Fault::AddMember(node) if self.operator.may_remove(&[node]) => {
                Some("its removal was asked for, and a removed node never comes back")
            }
            Fault::AddMember(node) => {
                self.join(node)?;
                self.ask_leader(Administration::AddMember(node))
            }
            Fault::RemoveMember(node) if self.world.rotten().is_none_or(|rotten| rotten == node) => {
                self.ask_leader(Administration::RemoveMember(node))
            }
            Fault::RemoveMember(_) => Some("a node with a broken disk must be replaced first"),
            Fault::SlowDisk(node) => {
                self.world.set_slow(node, true);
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
                    self.world.start(node, &mut self.ahead)?;
                }
            }
            Fault::CrashAtSync(node) | Fault::TornWrite(node) => {
                self.world.at_sync(node, None);
                self.world.start(node, &mut self.ahead)?;
            }
            Fault::Pause(node) => self.world.resume(node, &mut self.ahead),
            Fault::Partition { one, other, one_way } => {
                self.world.network.mend(&one, &other);
                if !one_way {
                    self.world.network.mend(&other, &one);
                }
            }
            Fault::Storm => self.world.network.stormy = false,
            Fault::Clock { node, .. } => self.world.set_clock(node, None),
            Fault::SlowDisk(node) => self.world.set_slow(node, false),
            Fault::Rot(node) => self.replace_disk(node)?,
            Fault::ClockJump { .. }
            | Fault::AddMember(_)
            | Fault::RemoveMember(_)
            | Fault::Transfer(_)
            | Fault::Snapshot(_) => {}
        }
        Ok(())
    }

    /// A bit rots, unless a majority could then be gone for good: because another has rotted, or because the
    /// members are few, or becoming fewer; or because they have not started yet. Says whether it did.
    fn rot(&mut self, node: NodeId) -> bool {
        let members = self
            .world
            .leader()
            .map_or_else(Vec::new, |leader| self.world.members(leader));
        // To tell a lost disk from a new one, such a protocol needs every member for its first start.
        let is_starting = P::FACTS.recovers_lost_disks && !self.world.has_committed;
        let rots = self.operator.established(&members) >= 3
            && !is_starting
            && self.world.rotten().is_none()
            && !self.operator.may_remove(&members);
        if rots {
            self.world.rot(node);
        }
        rots
    }

    /// Where the protocol has a way back for a member that has forgotten everything, it is given an empty disk.
    fn replace_disk(&mut self, node: NodeId) -> Result<(), Violation> {
        let members = |leader| self.world.members(leader);
        let is_member = self
            .world
            .leader()
            .is_some_and(|leader| members(leader).contains(&node));
        // One that began alone knows nobody who could tell it that the cluster is not new.
        let knows_others = self.settings.members != [node];
        if P::FACTS.recovers_lost_disks && is_member && knows_others {
            self.world.replace_disk(node, &mut self.ahead)?;
        }
        Ok(())
    }

    /// Starts a node that is to become a member, unless it is there.
    fn join(&mut self, node: NodeId) -> Result<(), Violation> {
        if self.world.names().contains(&node) {
            return Ok(());
        }
        let Some(config) = self.settings.config(node) else {
            return Ok(());
        };
        self.world.insert(config.joining());
        self.clients.nodes = self.world.names();
        self.world.start(node, &mut self.ahead)
    }

    /// Ends all faults. Members stay who they are.
    pub(crate) fn heal(&mut self) -> Result<(), Violation> {
        self.calm_from = Some((self.clients.writes, self.clients.reads));
        self.agenda.end();
        self.world.fingerprint.text("healed");
        self.note(None, || Happened::Healed);
        self.world.network.heal();
        self.world.aim = None;
        self.world.set_clocks_going();
        for node in self.world.names() {
            self.world.resume(node, &mut self.ahead);
            self.world.at_sync(node, None);
            self.world.set_slow(node, false);
            self.world.start(node, &mut self.ahead)?;
        }
        Ok(())
    }
}
