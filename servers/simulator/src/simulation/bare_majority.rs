//! Begins the recovery of a host with a bare majority, which mostly lacks the last leader. With all nodes back at once, a cluster would pass although
//! it needs every node, or never replaces its leader.

use partita_protocols::NodeId;
use rand::seq::SliceRandom;

use super::Simulation;
use crate::cluster::Host;
use crate::host_scenario::{Absence, HostScenario};
use crate::random_faults::stream;
use crate::run_result::Violation;
use crate::schedule::{Entry, Fault};

impl<H: Host> Simulation<H> {
    /// Heals the faults, of a bare majority or else of all nodes.
    pub(super) fn begin_recovery(&mut self) -> Result<(), Violation> {
        // A clean stop may wait for any node.
        let is_stopping = |it: &HostScenario| it.waits_for_stops && self.cluster.stopping().is_some();
        let scenario = self.recovery.as_ref().map(|it| &it.scenario);
        let wanted = scenario.filter(|it| it.bare_majority && !is_stopping(it));
        let Some((absence, (majority, away))) =
            wanted.and_then(|it| Some((it.absence, self.divide(it.keeps_leader)?)))
        else {
            return self.heal(&[]);
        };
        let partial = match absence {
            Absence::CutOff => None,
            Absence::StuckDisk => Some(Fault::StuckDisk(away.clone())),
            Absence::Bridge => Some(Fault::Partition {
                one: away.clone(),
                other: majority[1..].to_vec(),
                one_way: false,
            }),
        };
        if let Some(fault) = partial {
            self.heal(&[])?;
            if !self.promises.rule_out(&fault, &self.cluster) {
                self.leave_majority(majority, fault);
            }
            return Ok(());
        }
        self.heal(&away)?;
        let cut = Fault::Partition {
            one: away.clone(),
            other: majority.clone(),
            one_way: false,
        };
        let mut ways = [cut, Fault::Kill(away)].into_iter();
        let Some(fault) = ways.find(|it| !self.promises.rule_out(it, &self.cluster)) else {
            return self.heal(&[]);
        };
        self.leave_majority(majority, fault);
        Ok(())
    }

    /// Begins the fault of the other nodes.
    fn leave_majority(&mut self, majority: Vec<NodeId>, fault: Fault) {
        self.recovery_fault = Some(self.timetable.schedule.0.len());
        self.timetable.push(Entry {
            at_us: self.cluster.now,
            fault,
            for_us: u64::MAX,
        });
        if let Some(recovery) = &mut self.recovery {
            recovery.majority = majority;
        }
    }

    /// The nodes that must serve, and the others; `None` if the cluster may need its last leader.
    ///
    /// Nobody knows which changes of the members are still to take effect. So all nodes that a change has concerned stay, and enough others
    /// to be a majority even if none of those has a vote.
    fn divide(&self, keeps_leader: bool) -> Option<(Vec<NodeId>, Vec<NodeId>)> {
        let (cluster, changed) = (&self.cluster, &self.cluster.changed_members);
        let leader = cluster.last_leader.or(cluster.leader());
        let mut constant = self.founders.clone();
        constant.retain(|it| !changed.contains(it) && Some(*it) != leader);
        let mut needed = (constant.len() + usize::from(leader.is_some())) / 2 + 1;
        if keeps_leader {
            // It stands in for one of the others only if it certainly has a vote.
            needed -= usize::from(!changed.contains(&leader?));
        }
        constant.shuffle(&mut stream(self.seed, 13));
        let chosen = constant.get(..needed)?;
        let stays = |it: &NodeId| match Some(*it) == leader {
            true => keeps_leader,
            false => chosen.contains(it) || changed.contains(it),
        };
        let (majority, away): (Vec<_>, Vec<_>) = cluster.names().into_iter().partition(stays);
        (!away.is_empty()).then_some((majority, away))
    }
}
