//! A shape of a fault that a system need not survive, such as `kill:majority`.
//!
//! Planners leave out the shapes that an exclusion [rules out](Exclusion::rules_out). But only the moment tells whom a fault hits, and who
//! else is [absent](super::absences). So each fault also asks for the [refusal](Exclusion::refusal) of its victims.

use std::collections::BTreeSet;

use super::Fault;
use crate::shape::nodes::{ALL, LEADER, MAJORITY, MEMBERSHIP, MEMBERSHIP_ON_REQUEST, PROCESS};
use crate::shape::{Course, Draw, split_role};

/// One entry of a definition's `without_faults` that has a shape.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exclusion {
    /// The entry as it was written.
    pub entry: String,
    /// The name of its fault; `None` for every crash.
    pub fault: Option<String>,
    /// Its shape, without a role.
    pub shape: String,
    /// The role that it is about, if not the whole cluster.
    pub role: Option<String>,
    /// The nodes that it is about.
    pub nodes: Vec<usize>,
}

impl Exclusion {
    /// Whether this shape of a fault is excluded, whichever nodes it draws.
    pub fn rules_out(&self, fault: &dyn Fault, shape: &str) -> bool {
        let (name, role) = split_role(shape);
        let has_same_nodes = role == self.role.as_deref();
        let is_named = self.is_about(fault) && name == self.shape && (has_same_nodes || self.role.is_none());
        match self.most_absent(fault) {
            Some(most) if has_same_nodes || shape == ALL.shape.name => {
                is_named && self.fault.is_some() || hit_at_once(fault, name, self.nodes.len()) > most
            }
            Some(_) => false,
            None => is_named,
        }
    }

    /// Why the fault must not hit these victims now, while those nodes are absent and those lead.
    pub(super) fn refusal(
        &self,
        fault: &dyn Fault,
        victims: &[usize],
        absent: &BTreeSet<usize>,
        leaders: &[usize],
    ) -> Option<&'static str> {
        let mut hit = self.nodes.iter().filter(|it| victims.contains(it)).peekable();
        hit.peek()?;
        if self.shape == LEADER.shape.name && self.is_about(fault) && !fault.facts().takes_grudges {
            return hit
                .any(|it| leaders.contains(it))
                .then_some("it would hit the leader");
        }
        let is_gone = |node: &&usize| victims.contains(node) || absent.contains(node);
        let why = match self.shape == ALL.shape.name {
            true => "it would leave no node",
            false => "it would leave no majority",
        };
        (self.nodes.iter().filter(is_gone).count() > self.most_absent(fault)?).then_some(why)
    }

    /// How many of its nodes may be absent once this fault has struck; `None` if it sets no such limit.
    pub(super) fn most_absent(&self, fault: &dyn Fault) -> Option<usize> {
        let facts = fault.facts();
        // A system that does not come back after too many crashes does not after as many clean stops either.
        let applies = !facts.takes_grudges && (self.is_about(fault) || self.fault.is_none() && facts.stops);
        let others = self.nodes.len().saturating_sub(1);
        let limits = [(MAJORITY.shape.name, others / 2), (ALL.shape.name, others)];
        let limit = limits.into_iter().find(|it| applies && it.0 == self.shape);
        limit.map(|it| it.1)
    }

    fn is_about(&self, fault: &dyn Fault) -> bool {
        self.fault
            .as_ref()
            .map_or(fault.facts().crashes, |it| it == fault.name())
    }
}

/// How many of so many nodes a shape hits at the same time, at least.
fn hit_at_once(fault: &dyn Fault, shape: &str, nodes: usize) -> usize {
    let tables = [PROCESS, MEMBERSHIP, MEMBERSHIP_ON_REQUEST];
    let def = tables.iter().find_map(|it| it.find(shape));
    let hit = def.filter(|_| !fault.facts().is_rolling).and_then(|def| {
        let victims = def.pick(Draw::new(nodes, &[0], None, 0)).ok()?;
        Some(victims.nodes.len() + usize::from(def.course == Course::KillLeader))
    });
    hit.unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::{find, shapes};

    fn without(fault: Option<&str>, shape: &str, nodes: usize) -> Exclusion {
        Exclusion {
            entry: String::new(),
            fault: fault.map(str::to_owned),
            shape: shape.into(),
            role: None,
            nodes: (0..nodes).collect(),
        }
    }

    #[test]
    fn a_size_rules_out_every_larger_shape_of_every_fault_that_ends_processes() {
        for (fault, shape, asked, nodes, expected) in [
            (None, "majority", "kill", 5, "majority all followers"),
            (None, "majority", "power-cut", 3, "majority all followers"),
            (None, "majority", "stop", 3, "majority all followers"),
            (None, "majority", "membership", 3, "leader-killed"),
            (None, "majority", "rolling-restart", 3, ""),
            (None, "majority", "pause", 3, ""),
            (None, "all", "kill", 3, "all"),
            (None, "leader", "power-cut", 3, "leader"),
            (None, "leader", "stop", 3, ""),
            (Some("pause"), "majority", "pause", 3, "majority all followers"),
            (Some("pause"), "majority", "kill", 3, ""),
            (Some("rolling-restart"), "all", "rolling-restart", 3, "all"),
            (Some("partition"), "bridge", "partition", 5, "bridge"),
        ] {
            let (exclusion, asked) = (without(fault, shape, nodes), find(asked).unwrap());
            let mut out = shapes(asked, nodes, true);
            out.retain(|it| exclusion.rules_out(asked, it));
            assert_eq!(out.join(" "), expected, "{fault:?}:{shape}, {}", asked.name());
        }
    }

    #[test]
    fn victims_count_together_with_the_nodes_that_are_absent() {
        let refuses = |exclusion: &Exclusion, victims: &[usize], absent: &[usize]| {
            let absent = absent.iter().copied().collect();
            exclusion
                .refusal(find("kill").unwrap(), victims, &absent, &[2])
                .is_some()
        };
        let majority = without(None, "majority", 4);
        assert!(!refuses(&majority, &[0], &[]) && !refuses(&majority, &[0], &[0]));
        assert!(
            refuses(&majority, &[0], &[1]),
            "half of the nodes are no majority"
        );
        let all = without(None, "all", 3);
        assert!(!refuses(&all, &[0], &[1]) && refuses(&all, &[0], &[1, 2]));
        let leader = without(None, "leader", 3);
        assert!(!refuses(&leader, &[0], &[1]) && refuses(&leader, &[2], &[]));
        let of_role = without(None, "all", 2);
        assert!(!refuses(&of_role, &[3], &[0, 1]), "n4 has another role");
    }
}
