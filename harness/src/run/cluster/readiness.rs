//! Tells from the latest statuses which Raft groups there are, who their members are, and whether they are healthy.

use std::collections::BTreeSet;
use std::sync::Arc;

use partita_history::counted;
use partita_nemesis::fault::NO_REPLICA;
use partita_stored_run::groups::{if_named, order, preface};
use partita_stored_run::node_record::LEADER;
use partita_target::{ByGroup, of_only_group};
use partita_targets::{Node, Status};

/// The status of each replica on a node, or why it gave none.
pub(crate) type Answer = Result<ByGroup<Status>, String>;

/// What is wrong with a cluster.
pub(super) struct Unhealthy {
    pub(super) why: String,
    /// The named groups that are not healthy. The reason is about the first.
    pub(super) groups: Vec<String>,
    /// The state of each node that it concerns.
    pub(super) states: String,
}

impl Unhealthy {
    pub(super) fn told(&self) -> String {
        format!("{}{} ({})", preface(&self.groups), self.why, self.states)
    }
}

/// What each node has said last.
pub(super) struct Latest {
    cluster: Arc<Vec<Node>>,
    pub(super) answers: Vec<Answer>,
    /// The nodes that have ever had a replica.
    hosts: ByGroup<BTreeSet<usize>>,
}

impl Latest {
    pub(super) fn new(cluster: Arc<Vec<Node>>, has_groups: bool) -> Latest {
        Latest {
            answers: vec![Err("it was not asked yet".into()); cluster.len()],
            hosts: if has_groups {
                ByGroup::new()
            } else {
                of_only_group((0..cluster.len()).collect())
            },
            cluster,
        }
    }

    pub(super) fn note(&mut self, node: usize, answer: Answer) {
        for group in answer.iter().flat_map(ByGroup::keys) {
            self.hosts.entry(group.clone()).or_default().insert(node);
        }
        self.answers[node] = answer;
    }

    pub(super) fn status(&self, group: &str, node: usize) -> Option<&Status> {
        self.answers[node].as_ref().ok()?.get(group)
    }

    /// The groups that exist now, each with its members.
    pub(super) fn groups(&self) -> ByGroup<Vec<usize>> {
        self.hosts
            .keys()
            .filter_map(|it| Some((it.clone(), self.members(it)?)))
            .collect()
    }

    /// By the list of its leader, or else by those of its replicas, or else the nodes with a replica. `None` if it has no leader, and most
    /// of them lack it: then it has ended, or has yet to begin.
    fn members(&self, group: &str) -> Option<Vec<usize>> {
        let hosts = &self.hosts[group];
        if group.is_empty() {
            return Some(hosts.iter().copied().collect());
        }
        let statuses = Vec::from_iter(hosts.iter().filter_map(|&it| self.status(group, it)));
        let listed = |statuses: &[&Status]| {
            let is_listed = |&node: &usize| {
                statuses
                    .iter()
                    .flat_map(|it| &it.members)
                    .any(|it| it.contains(&self.cluster[node].name))
            };
            Some(BTreeSet::from_iter((0..self.cluster.len()).filter(is_listed))).filter(|it| !it.is_empty())
        };
        let leader = statuses
            .iter()
            .copied()
            .filter(|it| it.role == LEADER)
            .max_by_key(|it| it.term);
        let listed = listed(leader.as_slice()).or_else(|| listed(&statuses));
        let may_have_it = |&node: &usize| {
            self.answers[node]
                .as_ref()
                .map_or(hosts.contains(&node), |it| it.contains_key(group))
        };
        let expected = listed.as_ref().unwrap_or(hosts);
        let present = Vec::from_iter(expected.iter().copied().filter(may_have_it));
        (leader.is_some() || 2 * present.len() > expected.len())
            .then(|| listed.map_or(present, Vec::from_iter))
    }

    /// The statuses of one group as faults need them. They know only the members that are nodes of the run, and must not miss those nodes
    /// that never were any.
    pub(super) fn for_faults(&self, group: &str) -> Vec<Option<Status>> {
        let is_outside = |node: usize| self.hosts.get(group).is_none_or(|it| !it.contains(&node));
        let of_node = |node| match self.status(group, node).cloned() {
            Some(mut status) => {
                for members in status.members.iter_mut().filter(|it| !it.is_empty()) {
                    members.retain(|name| self.cluster.iter().any(|it| it.name == *name));
                    let outside = (0..self.cluster.len())
                        .filter(|&it| is_outside(it))
                        .map(|it| self.cluster[it].name.clone());
                    members.extend(Vec::from_iter(outside.filter(|it| !members.contains(it))));
                    members.sort_unstable();
                }
                Some(status)
            }
            None => is_outside(node).then(|| Status {
                role: NO_REPLICA.into(),
                ..Status::default()
            }),
        };
        (0..self.cluster.len()).map(of_node).collect()
    }

    /// `None` if every node answers, and each group is healthy.
    pub(super) fn unhealthy(&self, has_leader: bool, has_definition: bool) -> Option<Unhealthy> {
        let of_cluster = |why| {
            let states = (0..self.cluster.len())
                .map(|it| format!("{}: {}", self.cluster[it].name, self.state(it, has_definition)));
            Some(Unhealthy {
                why,
                groups: Vec::new(),
                states: Vec::from_iter(states).join("; "),
            })
        };
        if let Some((node, Err(error))) = self.cluster.iter().zip(&self.answers).find(|it| it.1.is_err()) {
            return of_cluster(format!("{} gives no status: {error}", node.name));
        }
        let mut groups = Vec::from_iter(self.groups());
        groups.sort_by(|a, b| order(&a.0).cmp(&order(&b.0)));
        if groups.is_empty() {
            return of_cluster("no group is known".into());
        }
        let mut all = groups.into_iter().filter_map(|(group, members)| {
            let nodes = Vec::from_iter(members.iter().map(|&it| self.cluster[it].clone()));
            let lacks = || "it is a member, but has no replica".to_owned();
            let answers = Vec::from_iter(
                members
                    .iter()
                    .map(|&it| self.status(&group, it).cloned().ok_or_else(lacks)),
            );
            Some(Unhealthy {
                why: unhealthy(&nodes, &answers, has_leader)?,
                groups: if_named(&group),
                states: states(&nodes, &answers, has_definition),
            })
        });
        let mut first = all.next()?;
        first.groups.extend(all.flat_map(|it| it.groups));
        Some(first)
    }

    /// A node's role and position, or how many groups it leads.
    pub(super) fn state(&self, node: usize, has_definition: bool) -> String {
        match (&self.answers[node], self.status("", node)) {
            (Err(_), _) => "silent".into(),
            (Ok(_), Some(status)) => state(status, has_definition),
            (Ok(groups), None) => {
                let led = groups.values().filter(|it| it.role == LEADER).count();
                format!(
                    "has replicas of {}, and leads {led}",
                    counted(groups.len() as u64, "group")
                )
            }
        }
    }

    /// Whether all nodes answer as those of several groups would, which the definition takes for one.
    pub(super) fn may_hide_groups(&self) -> bool {
        let statuses = Option::<Vec<_>>::from_iter((0..self.cluster.len()).map(|it| self.status("", it)));
        let leaders = BTreeSet::from_iter(statuses.iter().flatten().map(|it| &it.leader));
        leaders.len() > 1
    }
}

/// Why the cluster is not healthy; `None` if it is.
fn unhealthy(cluster: &[Node], answers: &[Result<Status, String>], has_leader: bool) -> Option<String> {
    let silent = cluster
        .iter()
        .zip(answers)
        .find_map(|(node, answer)| Some((node, answer.as_ref().err()?)));
    if let Some((node, error)) = silent {
        return Some(format!("{} gives no status: {error}", node.name));
    }
    let incomplete = cluster
        .iter()
        .zip(answers.iter().flatten())
        .find_map(|(node, status)| {
            let members = status.members.as_ref()?;
            let missing = cluster.iter().find(|member| !members.contains(&member.name))?;
            Some((node, missing))
        });
    if let Some((node, missing)) = incomplete {
        return Some(format!(
            "{} does not list {} as a member",
            node.name, missing.name
        ));
    }
    if !has_leader {
        return None;
    }
    let mut claims = cluster
        .iter()
        .zip(answers.iter().flatten())
        .filter(|it| it.1.role == LEADER);
    if let Some((one, other)) = claims.next().zip(claims.next()) {
        return Some(format!(
            "{} and {} both say that they lead",
            one.0.name, other.0.name
        ));
    }
    let mut leaders = cluster
        .iter()
        .zip(answers.iter().flatten())
        .map(|(node, status)| (&node.name, &status.leader));
    let (_, first) = leaders.next()?;
    if first.is_none() {
        return Some("no leader is known".to_owned());
    }
    let (name, other) = leaders.find(|(_, leader)| *leader != first)?;
    let named = |leader: &Option<String>| leader.clone().unwrap_or_else(|| "nobody".into());
    Some(format!(
        "{} reports {} as the leader, others report {}",
        name,
        named(other),
        named(first)
    ))
}

/// `leader, term 2, commit 7, applied 7`. A number that the system does not have is 0, and is left out.
///
/// A definition tells only whether a node leads, so its "follower" may be a candidate. Its commit index is a copy of `applied`.
fn state(status: &Status, has_definition: bool) -> String {
    let role = if status.role.is_empty() {
        "answers"
    } else if has_definition && status.role == "follower" {
        "not leader"
    } else {
        &status.role
    };
    let numbers = [
        ("term", status.term),
        ("commit", if has_definition { 0 } else { status.commit }),
        ("applied", status.applied),
    ];
    let given = numbers.iter().filter(|(_, number)| *number > 0);
    given.fold(role.to_owned(), |text, (name, number)| {
        format!("{text}, {name} {number}")
    })
}

/// The state of every node.
fn states(cluster: &[Node], answers: &[Result<Status, String>], has_definition: bool) -> String {
    let of_node = |(node, answer): (&Node, &Result<Status, String>)| match answer {
        Err(_) => format!("{}: silent", node.name),
        Ok(status) => format!("{}: {}", node.name, state(status, has_definition)),
    };
    cluster
        .iter()
        .zip(answers)
        .map(of_node)
        .collect::<Vec<_>>()
        .join("; ")
}

#[cfg(test)]
pub(super) mod tests;
