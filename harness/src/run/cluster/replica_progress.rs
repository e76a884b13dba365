//! Follows each node's position, by its status or by its checksum, and finds the nodes that stay behind.

use partita_stored_run::evidence::recovery_failure::{LAGS, LEADS_BEHIND, RecoveryCause, RecoveryFailure};
use partita_target::ByGroup;

/// The positions in each Raft group, from one source.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    groups: ByGroup<ReplicaProgress>,
    /// The progress of a group that no node has shown.
    blank: ReplicaProgress,
}

impl Progress {
    pub(crate) fn new<'a>(names: impl Iterator<Item = &'a String>) -> Progress {
        Progress {
            groups: ByGroup::new(),
            blank: ReplicaProgress::new(names),
        }
    }

    /// A node has answered, or has not. `read` gives the position of a replica, and whether it leads.
    pub(crate) fn note<T>(
        &mut self,
        node: usize,
        answer: &Result<ByGroup<T>, String>,
        read: impl Fn(&T) -> (u64, bool),
        now: u64,
    ) {
        for group in answer.iter().flat_map(ByGroup::keys) {
            self.groups
                .entry(group.clone())
                .or_insert_with(|| self.blank.clone());
        }
        for (group, progress) in &mut self.groups {
            match answer.as_ref().map(|it| it.get(group).map(&read)) {
                Ok(Some((position, leads))) => progress.note(node, Ok(position), leads, now),
                Ok(None) => progress.nodes[node] = self.blank.nodes[node].clone(),
                Err(error) => progress.note(node, Err(error.clone()), false, now),
            }
        }
    }

    pub(crate) fn of(&self, group: &str) -> &ReplicaProgress {
        self.groups.get(group).unwrap_or(&self.blank)
    }

    pub(crate) fn shows_followers(&self) -> bool {
        self.groups.values().any(|it| it.shows_followers)
    }

    /// Whether every node is past 0. Named groups may rest, or lack some nodes, so one replica stands for them.
    pub(crate) fn shows_all(&self) -> bool {
        self.groups
            .get("")
            .map_or(self.shows_followers(), ReplicaProgress::shows_all)
    }
}

/// The positions of all nodes in one group. Times are on the run's clock.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReplicaProgress {
    nodes: Vec<Replica>,
    /// Whether a node that did not lead was ever past 0. Some systems give a position only at the leader.
    shows_followers: bool,
}

#[derive(Clone, Debug)]
struct Replica {
    name: String,
    /// The last answer.
    position: Result<u64, String>,
    leads: bool,
    /// The position before the present one.
    previous: u64,
    highest: u64,
    /// When it last passed its highest position, and when it was next seen not to.
    advanced: Option<u64>,
    halted: Option<u64>,
    /// When its position last rose, which it also does while a log is replayed.
    moved: Option<u64>,
    /// Since when it has stood still while the leader, or without one any node, was ahead.
    outrun: Option<u64>,
}

impl ReplicaProgress {
    fn new<'a>(names: impl Iterator<Item = &'a String>) -> Self {
        let replica = |name: &String| Replica {
            name: name.clone(),
            position: Ok(0),
            leads: false,
            previous: 0,
            highest: 0,
            advanced: None,
            halted: None,
            moved: None,
            outrun: None,
        };
        ReplicaProgress {
            nodes: names.map(replica).collect(),
            shows_followers: false,
        }
    }

    /// A node has answered, or has not.
    fn note(&mut self, node: usize, position: Result<u64, String>, leads: bool, now: u64) {
        let has_leader = self.nodes.iter().any(|it| it.leads);
        let pacers = self.nodes.iter().filter(|it| it.leads || !has_leader);
        let ahead = pacers.filter_map(|it| it.position.clone().ok()).max();
        let replica = &mut self.nodes[node];
        let is_outrun =
            position.as_ref().ok() == replica.position.as_ref().ok() && position.clone().ok() < ahead;
        replica.outrun = is_outrun.then(|| replica.outrun.unwrap_or(now));
        if let (&Ok(before), &Ok(after)) = (&replica.position, &position)
            && before != after
        {
            replica.previous = before.min(after);
            replica.moved = replica.moved.max((after > before).then_some(now));
        }
        match position {
            Ok(position) if position > replica.highest => {
                (replica.highest, replica.advanced, replica.halted) = (position, Some(now), None);
                self.shows_followers |= !leads;
            }
            _ => replica.halted = replica.halted.or(Some(now)),
        }
        (replica.position, replica.leads) = (position, leads);
    }

    fn shows_all(&self) -> bool {
        self.nodes.iter().all(|node| matches!(node.position, Ok(1..)))
    }

    /// The position of each node, if every one is past 0.
    pub(crate) fn positions(&self) -> Option<Vec<u64>> {
        let of = |node: &Replica| node.position.clone().ok().filter(|&it| it > 0);
        self.nodes.iter().map(of).collect()
    }

    /// The nodes that were never past 0, although another was. Nobody can tell whether they have caught up.
    pub(crate) fn without_position(&self) -> Vec<String> {
        let has_positions = self.nodes.iter().any(|node| node.highest > 0);
        let without = self
            .nodes
            .iter()
            .filter(|node| has_positions && node.highest == 0);
        without.map(|node| node.name.clone()).collect()
    }

    /// The position of the node that is furthest.
    pub(crate) fn furthest(&self) -> Option<u64> {
        self.nodes
            .iter()
            .filter_map(|node| node.position.clone().ok())
            .max()
    }

    /// The position that the only leader had before its present one: a follower may learn of a commit only with the next. Without
    /// a leader, that of the furthest node, if positions `are_comparable` then.
    pub(crate) fn committed(&self, are_comparable: bool) -> Option<u64> {
        let passed = |node: &Replica| Some(node.previous.min(*node.position.as_ref().ok()?));
        match Vec::from_iter(self.nodes.iter().filter(|node| node.leads))[..] {
            [leader] => passed(leader),
            [] if are_comparable => self.nodes.iter().filter_map(passed).max(),
            _ => None,
        }
    }

    /// Since when a node has stood still although another was ahead.
    pub(crate) fn outrun_since(&self, name: &str) -> Option<u64> {
        self.nodes.iter().find(|it| it.name == name)?.outrun
    }

    /// The nodes that have not reached `goal`, each with the time at which it last moved. Nothing is demanded of a node that
    /// never showed a position, such as a witness. Checksums don't say who leads, so `by_status` does.
    pub(crate) fn behind(
        &self,
        goal: u64,
        by_status: &ReplicaProgress,
    ) -> Vec<(RecoveryFailure, Option<u64>)> {
        let visible = self
            .nodes
            .iter()
            .filter(|node| self.shows_followers && node.highest > 0);
        let failure = |node: &Replica| {
            let error = match &node.position {
                Ok(position) if *position >= goal => return None,
                Ok(position) => format!("it is at position {position}, and others have reached {goal}"),
                Err(error) => format!("it no longer gives its position: {error}"),
            };
            let leads =
                node.position.is_ok() && by_status.nodes.iter().any(|it| it.name == node.name && it.leads);
            let failure = RecoveryFailure {
                nodes: vec![node.name.clone()],
                since: node.advanced,
                noticed: node.halted,
                error: Some(error),
                refusal: node.position.clone().err(),
                ..RecoveryFailure::of(
                    RecoveryCause::StuckReplica,
                    format!("{} {}", node.name, if leads { LEADS_BEHIND } else { LAGS }),
                )
            };
            Some((failure, node.moved))
        };
        visible.filter_map(failure).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_outrun_only_while_it_stands_still_behind_its_leader() {
        let mut progress = ReplicaProgress::new(["n1".into(), "n2".into()].iter());
        let positions = [(5, 5), (5, 5), (9, 5), (12, 5), (12, 6), (12, 6)];
        let since = Vec::from_iter((0..).zip(positions).map(|(now, (leader, follower))| {
            progress.note(0, Ok(leader), true, now);
            progress.note(1, Ok(follower), false, now);
            progress.outrun_since("n2")
        }));
        assert_eq!(since, [None, None, Some(2), Some(2), None, Some(5)]);
    }

    #[test]
    fn a_node_without_a_position_is_named_if_others_have_one() {
        let mut progress = ReplicaProgress::new(["n1", "n2"].map(String::from).iter());
        assert!(progress.without_position().is_empty());
        progress.note(0, Ok(5), true, 1);
        assert_eq!(progress.without_position(), ["n2"]);
    }

    /// Who is behind after these polls, each with its leader. A negative position is no answer.
    fn behind(polls: &[(usize, [i64; 3])]) -> Vec<String> {
        let mut progress = ReplicaProgress::new(["n1", "n2", "n3"].map(String::from).iter());
        for (now, (leader, positions)) in (0..).zip(polls) {
            for (node, &position) in positions.iter().enumerate() {
                let position = u64::try_from(position).map_err(|_| "silent".into());
                progress.note(node, position, node == *leader, now);
            }
        }
        let behind = progress.behind(progress.committed(false).unwrap(), &progress);
        behind
            .into_iter()
            .flat_map(|(failure, _)| failure.nodes)
            .collect()
    }

    #[test]
    fn a_replica_that_stops_empties_or_falls_silent_is_behind() {
        for last in [5, 0, -1] {
            assert_eq!(
                behind(&[(0, [5, 5, 5]), (0, [8, 5, 8]), (0, [9, last, 9])]),
                ["n2"]
            );
        }
    }

    #[test]
    fn positions_that_differ_by_design_are_not_behind() {
        for (why, polls) in [
            ("a witness", [(0, [5, 0, 5]), (0, [8, 0, 8]), (0, [9, 0, 9])]),
            (
                "only leaders tell",
                [(1, [0, 5, 0]), (0, [8, 0, 0]), (0, [9, 0, 0])],
            ),
            (
                "commits travel late",
                [(0, [5, 4, 4]), (0, [8, 7, 7]), (0, [9, 8, 8])],
            ),
            (
                "each term counts anew",
                [(0, [5, 5, 5]), (0, [8, 8, 8]), (1, [8, 0, 0])],
            ),
        ] {
            assert!(behind(&polls).is_empty(), "{why}");
        }
    }

    #[test]
    fn a_leader_is_not_said_to_catch_up() {
        let mut by_status = ReplicaProgress::new(["n1", "n2", "n3"].map(String::from).iter());
        let mut by_checksum = by_status.clone();
        for (node, position) in [9, 5, 5].into_iter().enumerate() {
            by_status.note(node, Ok(position), node == 2, 1);
            by_checksum.note(node, Ok(position), false, 1);
        }
        let said = by_checksum.behind(9, &by_status).into_iter().map(|it| it.0.what);
        assert_eq!(
            Vec::from_iter(said),
            [
                "n2 has not caught up",
                "n3 leads, but has been behind another node"
            ]
        );
    }
}
