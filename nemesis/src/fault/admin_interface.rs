//! What faults need from the operator of a cluster: changes of members, leaders, snapshots and programs.

use std::time::Duration;

use partita_target::{
    BoxFuture, Change, Changed, CommandFault, FaultCommands, Maintenance, MemberFacts, ProcedureStep, Status,
    StepCommand,
};
use tokio::time::Instant;

use super::Absences;
use crate::CommandSpec;

/// The operator of a cluster, who can change it, and restart its nodes. Nodes are given by their index in the cluster. Every
/// call has a timeout.
pub trait ClusterOperator: Send + Sync {
    /// Asks the target's [administrator](partita_target::Administrator) for a change.
    fn change(&self, change: Change) -> BoxFuture<'_, Changed>;

    /// How nodes become members.
    fn member_facts(&self) -> MemberFacts {
        MemberFacts::default()
    }

    /// Whether a node that was started without data should give a status before it is added.
    fn awaits_joining_nodes(&self) -> bool {
        false
    }

    /// Gives a node that is not a member another address for its peers, from its next start without data.
    fn move_node(&self, node: usize) -> Result<(), String> {
        let _ = node;
        Err("the target has no call for it".into())
    }

    /// Like [`start_anew`](ClusterOperator::start_anew), but a process that does nothing stands in for the node. So no other fault can
    /// start its program.
    fn park(&self, node: usize) -> BoxFuture<'_, Result<i32, String>> {
        self.start_anew(node)
    }

    /// Does what an operator can to make the leader drop the entries that its log has now. Returns whether it should have none left.
    fn truncate_log(&self, leader: usize) -> BoxFuture<'_, bool> {
        let _ = leader;
        Box::pin(async { false })
    }

    /// Whether a member that has lost its disk must be removed and added again.
    fn replaces_lost_disks(&self) -> bool {
        false
    }

    /// The operator who restores backups, if the target has such a procedure.
    fn rewinder(&self) -> Option<&dyn Rewinder> {
        None
    }

    /// The record of absent nodes, if faults must keep within exclusions, or there is a step after a lost majority.
    fn absences(&self) -> Option<&Absences> {
        None
    }

    /// The step that makes the nodes a cluster again after they have lost their majority, if they need one. It begins when it is awaited.
    fn after_lost_majority(&self) -> Option<BoxFuture<'_, Result<(), String>>> {
        None
    }

    /// How long the members must have been connected before they accept a change of members.
    fn settling(&self) -> Duration;

    /// A transfer for which `leader` is asked first. Also returns the node that gave the answer, if that is known.
    fn transfer_from(&self, leader: usize, to: Option<usize>) -> BoxFuture<'_, (Changed, Option<usize>)> {
        let _ = leader;
        Box::pin(async move { (self.change(Change::Transfer(to)).await, None) })
    }

    /// Whether nodes can compact and defragment.
    fn is_maintained(&self) -> bool {
        false
    }

    /// Asks a node to compact or defragment. Returns what was seen of the effect; the error is `Rejected` or `Unknown`.
    fn maintain(&self, node: usize, task: Maintenance) -> BoxFuture<'_, Result<String, Changed>> {
        let _ = (node, task);
        Box::pin(async { Err(Changed::Rejected("the target has no call for it".into())) })
    }

    /// The faults that the user defined by commands.
    fn faults(&self) -> &'static [CommandFault] {
        &[]
    }

    /// The commands of such a fault for a node.
    fn commands(&self, fault: &str, node: usize) -> Option<FaultCommands> {
        let _ = (fault, node);
        None
    }

    /// Whether nodes can change to their other program and keep their data. The error says why not, and what to do.
    fn can_upgrade(&self) -> Result<(), String> {
        Ok(())
    }

    /// Whether nodes with either program can form one cluster.
    fn bears_mixed_programs(&self) -> bool {
        true
    }

    /// Prepares the cluster for nodes that return from their other program to the first. Returns what was done, if anything;
    /// the error says why they can't return.
    fn allow_downgrade(&self) -> BoxFuture<'_, Result<Option<String>, String>> {
        Box::pin(async { Ok(None) })
    }

    /// Deletes the data of a node that does not run. Returns the number of files.
    fn wipe(&self, node: usize) -> BoxFuture<'_, Result<usize, String>>;

    /// Stops a node that is not a member, deletes its data, and starts it so that it waits until it is added. Later restarts do
    /// the same. Returns its pid.
    fn start_anew(&self, node: usize) -> BoxFuture<'_, Result<i32, String>>;
}

/// An operator who can take the cluster back to an earlier state.
pub trait Rewinder: Sync {
    /// Whether one command restores the running cluster.
    fn restores_online(&self) -> bool;

    /// The commands of one step at this node.
    fn commands(&self, step: ProcedureStep, node: usize) -> Result<Vec<StepCommand>, String>;

    /// The command of a member, or of a survivor that is forced to be a cluster.
    fn member_command(&self, node: usize, is_forced: bool) -> Result<CommandSpec, String>;

    /// Says why a procedure must not begin now, if that is so.
    fn may_begin(&self) -> Result<(), String>;

    /// From now on, what was acknowledged after that moment may be gone.
    fn begin(&self, kept_until: Instant);

    /// No node serves the old state any more. These nodes are no members of the new cluster.
    fn end(&self, absent: &[usize]);

    /// A step has failed and left no cluster, for which the system is not to blame.
    fn fail(&self, why: &str);
}

/// The role of a node that has no part in the group at which faults aim. It counts for no majority.
pub const NO_REPLICA: &str = "no replica";

fn abstains(status: &Option<Status>) -> bool {
    status.as_ref().is_some_and(|it| it.role == NO_REPLICA)
}

/// The leader that a majority of all nodes reports, and the highest term in which they do.
pub(crate) fn acknowledged_leader(statuses: &[Option<Status>]) -> Option<(String, u64)> {
    let naming = |leader: &String| {
        statuses
            .iter()
            .flatten()
            .filter(|status| status.leader.as_ref() == Some(leader))
            .map(|status| status.term)
            .collect::<Vec<_>>()
    };
    let named = statuses
        .iter()
        .flatten()
        .filter_map(|status| status.leader.as_ref());
    named
        .map(|leader| (leader, naming(leader)))
        .find(|(_, terms)| 2 * terms.len() > statuses.iter().filter(|it| !abstains(it)).count())
        .and_then(|(leader, terms)| Some((leader.clone(), terms.into_iter().max()?)))
}

/// The names of the members that report exactly this list of members, if they are a majority of it.
pub(super) fn agreeing_majority<'a>(
    nodes: &[&'a str],
    statuses: &[Option<Status>],
    members: &[String],
) -> Option<Vec<&'a str>> {
    let says_so = |status: &Option<Status>| {
        status
            .as_ref()
            .is_some_and(|status| status.members.as_deref() == Some(members))
    };
    let agreeing: Vec<&str> = nodes
        .iter()
        .zip(statuses)
        .filter(|(node, status)| members.iter().any(|member| member == *node) && says_so(status))
        .map(|(node, _)| *node)
        .collect();
    let abstaining = statuses.iter().filter(|it| abstains(it)).count();
    (2 * agreeing.len() + abstaining > members.len()).then_some(agreeing)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|&name| name.to_owned()).collect()
    }

    fn says(leader: &str, term: u64, members: &[&str]) -> Option<Status> {
        Some(Status {
            leader: Some(leader.to_owned()),
            term,
            members: Some(names(members)),
            ..Status::default()
        })
    }

    #[test]
    fn a_leader_is_acknowledged_by_a_majority_of_all() {
        let old = || says("n1", 4, &[]);
        let new = |term| says("n2", term, &[]);
        assert_eq!(
            acknowledged_leader(&[old(), new(5), new(6), new(5), None]),
            Some(("n2".into(), 6))
        );
        assert_eq!(acknowledged_leader(&[old(), old(), new(5), new(5), None]), None);
        assert_eq!(acknowledged_leader(&[None, None]), None);
    }

    #[test]
    fn a_majority_of_members_must_report_the_same_members() {
        let nodes = ["n1", "n2", "n3", "n4"];
        let [three, four] = [&["n1", "n2", "n3"][..], &nodes].map(|members| says("n1", 1, members));
        let agree = |statuses: [&Option<Status>; 4]| {
            agreeing_majority(&nodes, &statuses.map(Clone::clone), &names(&["n1", "n2", "n3"]))
        };
        assert_eq!(agree([&three, &four, &three, &four]), Some(vec!["n1", "n3"]));
        assert_eq!(agree([&three, &four, &four, &three]), None, "n4 has no say");
        assert_eq!(agree([&three, &None, &None, &None]), None);
    }
}
