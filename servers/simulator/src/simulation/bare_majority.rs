//! Begins the recovery of a host with a bare majority that lacks the last leader. With all nodes back at once, a cluster would pass although
//! it needs every node, or never replaces its leader.

use partita_protocols::NodeId;
use rand::seq::SliceRandom;

use super::Simulation;
use crate::cluster::Host;
use crate::random_faults::stream;
use crate::run_result::Violation;
use crate::schedule::{Entry, Fault};

impl<H: Host> Simulation<H> {
    /// Heals the faults, of a bare majority or else of all nodes.
    pub(super) fn begin_recovery(&mut self) -> Result<(), Violation> {
        let is_wanted = self.recovery.as_ref().is_some_and(|it| it.wants_bare_majority);
        let Some((majority, away)) = is_wanted.then(|| self.divide()).flatten() else {
            return self.heal(&[]);
        };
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
        self.recovery_fault = Some(self.timetable.schedule.0.len());
        self.timetable.push(Entry {
            at_us: self.cluster.now,
            fault,
            for_us: u64::MAX,
        });
        if let Some(recovery) = &mut self.recovery {
            recovery.majority = majority;
        }
        Ok(())
    }

    /// The nodes that must serve, and the others; `None` if the cluster may need its last leader.
    ///
    /// Nobody knows which changes of the members are still to take effect. So all nodes that a change has concerned stay, and enough others
    /// to be a majority even if none of those has a vote.
    fn divide(&self) -> Option<(Vec<NodeId>, Vec<NodeId>)> {
        let (cluster, changed) = (&self.cluster, &self.cluster.changed_members);
        let leader = cluster.last_leader.or(cluster.leader());
        let mut constant = self.founders.clone();
        constant.retain(|it| !changed.contains(it) && Some(*it) != leader);
        let needed = (constant.len() + usize::from(leader.is_some())) / 2 + 1;
        constant.shuffle(&mut stream(self.seed, 13));
        let chosen = constant.get(..needed)?;
        let stays = |it: &NodeId| chosen.contains(it) || changed.contains(it) && Some(*it) != leader;
        let (majority, away): (Vec<_>, Vec<_>) = cluster.names().into_iter().partition(stays);
        (!away.is_empty()).then_some((majority, away))
    }
}
