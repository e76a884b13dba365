//! What the nodes of a host need not survive: the entries of `without_faults`, and fewer voters than `least_nodes`.

use std::collections::BTreeSet;

use partita_protocols::NodeId;

use crate::cluster::{Cluster, Host};
use crate::schedule::Fault;

#[derive(Debug, Default)]
pub(super) struct Promises {
    without: Vec<Exclusion>,
    least_voters: usize,
    /// The nodes that were asked to lose their votes.
    unseated: BTreeSet<NodeId>,
}

/// An entry of `without_faults`.
#[derive(Debug)]
struct Exclusion {
    name: String,
    scope: Scope,
}

/// Which faults of a name an entry means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    /// Also for a shape that the simulator can't tell from others, since a correct system must not be convicted.
    Always,
    /// The simulator has no fault of that shape.
    Never,
    /// Those that leave no majority.
    Majority,
    /// Those that leave no node.
    All,
    Leader,
    OneWay,
    /// The cuts that leave a node in touch with both sides.
    Partial,
}

/// Whether these entries of `without_faults` leave out every fault of this [family](Fault::family).
pub fn is_ruled_out(without_faults: &[String], family: &str) -> bool {
    let mut entries = without_faults.iter().map(|it| Exclusion::of(it));
    entries.any(|it| it.scope == Scope::Always && it.is_about(family))
}

impl Exclusion {
    /// The nodes of a host have no roles, so an entry for one role holds for all.
    fn of(entry: &str) -> Exclusion {
        let entry = entry.split('@').next().unwrap_or_default();
        let (name, shape) = entry.split_once(':').unwrap_or((entry, ""));
        let is_cut = ["partition", "hold"].contains(&name);
        let has_victims = !["loss", "duplicate", "reorder"].contains(&name) && !is_cut;
        let scope = match shape {
            "majority" if has_victims => Scope::Majority,
            "all" if has_victims => Scope::All,
            "leader" | "remove-leader" if has_victims => Scope::Leader,
            "isolate-leader" | "leader-with-minority" | "handover" if is_cut => Scope::Leader,
            "one-way" | "one-way-in" | "one-way-out" if is_cut => Scope::OneWay,
            "bridge" | "majorities-ring" | "random-links" if is_cut => Scope::Partial,
            "clients" | "all-clients" => Scope::Never,
            _ => Scope::Always,
        };
        let name = name.to_owned();
        Exclusion { name, scope }
    }

    fn is_about(&self, family: &str) -> bool {
        // A system that does not come back after too many crashes does not after as many clean stops either.
        let is_stop = family == "stop" && [Scope::Majority, Scope::All].contains(&self.scope);
        let is_crash = ["kill", "power-cut"].contains(&family) || is_stop;
        self.name == family || is_crash && ["kill", "crashes"].contains(&&*self.name)
    }

    fn covers<H: Host>(&self, fault: &Fault, cluster: &Cluster<H>) -> bool {
        let leads = |nodes: &[NodeId]| cluster.leaders().any(|it| nodes.contains(&it.0));
        match (self.scope, fault) {
            (Scope::Never, _) => false,
            (Scope::Always, _) => true,
            (scope, Fault::Partition { one, other, one_way } | Fault::Hold { one, other, one_way }) => {
                match scope {
                    Scope::OneWay => *one_way,
                    Scope::Partial => one.len() + other.len() < cluster.nodes.len(),
                    _ => one.len() <= other.len() && leads(one) || other.len() <= one.len() && leads(other),
                }
            }
            (Scope::Majority, _) => 2 * absent_after(fault, cluster) >= fewest_voters(cluster),
            (Scope::All, _) => absent_after(fault, cluster) >= fewest_voters(cluster),
            _ => leads(fault.nodes()),
        }
    }
}

/// How many nodes this fault hits, are away, are about to go, or are not back yet.
fn absent_after<H: Host>(fault: &Fault, cluster: &Cluster<H>) -> usize {
    let absent = cluster.nodes.iter().filter(|(id, it)| {
        fault.nodes().contains(id)
            || !it.runs()
            || it.is_stopped
            || H::is_stopping(&it.hosted)
            || it.at_sync.is_some()
            || !it.has_shown_life
    });
    absent.count()
}

/// The smallest number of voters in which any node believes.
fn fewest_voters<H: Host>(cluster: &Cluster<H>) -> usize {
    let counts = cluster
        .nodes
        .values()
        .map(|it| H::members(&it.hosted).voters.len());
    counts.filter(|&it| it > 0).min().unwrap_or(cluster.nodes.len())
}

impl Promises {
    pub(super) fn new(without_faults: &[String], least_voters: usize) -> Promises {
        Promises {
            without: without_faults.iter().map(|it| Exclusion::of(it)).collect(),
            least_voters,
            unseated: BTreeSet::new(),
        }
    }

    /// Whether the fault is ruled out whatever the cluster is like at its time.
    pub(super) fn always_rule_out(&self, fault: &Fault) -> bool {
        let is_ruled_out = |part: &Fault| {
            (self.without.iter()).any(|it| it.scope == Scope::Always && it.is_about(part.family()))
        };
        !self.without.is_empty() && fault.parts().iter().any(is_ruled_out)
    }

    /// Whether the fault must not begin now.
    pub(super) fn rule_out<H: Host>(&self, fault: &Fault, cluster: &Cluster<H>) -> bool {
        let is_covered = |part: &Fault| {
            (self.without.iter()).any(|it| it.is_about(part.family()) && it.covers(part, cluster))
        };
        fault.parts().iter().any(is_covered) || self.leaves_too_few(fault, cluster)
    }

    fn leaves_too_few<H: Host>(&self, fault: &Fault, cluster: &Cluster<H>) -> bool {
        let leaving = unseated_by(fault);
        let stays = |it: &&NodeId| !leaving.contains(it) && !self.unseated.contains(it);
        // A host itself refuses to go without any voter.
        self.least_voters > 1
            && !leaving.is_empty()
            && cluster.members().voters.iter().filter(stays).count() < self.least_voters
    }

    pub(super) fn note_change(&mut self, fault: &Fault) {
        self.unseated.extend(unseated_by(fault));
    }
}

/// The nodes whose votes this fault takes.
fn unseated_by(fault: &Fault) -> Vec<NodeId> {
    let unseated = |part| match part {
        Fault::RemoveMember(node) | Fault::Demote(node) => Some(node),
        _ => None,
    };
    fault.parts().into_iter().filter_map(unseated).collect()
}
