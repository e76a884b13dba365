//! Tells from the latest statuses why a cluster is not ready after its faults.

use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};
use partita_stored_run::node_record::LEADER;
use partita_targets::Status;

use super::StatusPoller;
use crate::run::lock;

/// A member of the group that is not healthy.
struct Member<'a> {
    name: &'a str,
    status: Result<&'a Status, &'a str>,
    /// Whether it was stopped to be added again.
    is_parked: bool,
}

/// One thing that is wrong with a group.
#[derive(Debug, PartialEq)]
struct Trouble<'a> {
    cause: RecoveryCause,
    /// `None` if it concerns all members.
    node: Option<&'a str>,
    why: String,
    refusal: Option<&'a str>,
}

impl StatusPoller {
    /// One failure for each cause that keeps the cluster from being [ready](Self::ready) after so many seconds.
    pub(crate) fn not_ready(&self, seconds: u64, is_parked: impl Fn(usize) -> bool) -> Vec<RecoveryFailure> {
        let seen = lock(&self.seen);
        let Some(unhealthy) = seen.latest.unhealthy(self.has_leader, self.has_definition) else {
            return Vec::new();
        };
        let group = unhealthy.groups.first().map_or("", String::as_str);
        let mut nodes =
            (seen.latest.groups().remove(group)).unwrap_or_else(|| (0..self.cluster.len()).collect());
        let wellness = |node: usize| seen.wellness[node].get(group).copied().unwrap_or_default();
        // Of several nodes with the same trouble, the first to have it is named.
        nodes.sort_by_key(|&it| wellness(it).unwell_since.unwrap_or(u64::MAX));
        // A node with named groups has no status of its own, and only its silence can be wrong.
        let (is_of_nodes, blank) = (self.has_groups && group.is_empty(), Status::default());
        let members = Vec::from_iter(nodes.iter().map(|&node| Member {
            name: &self.cluster[node].name,
            status: match &seen.latest.answers[node] {
                Ok(_) if is_of_nodes => Ok(&blank),
                Ok(all) => all.get(group).ok_or("it is a member, but has no replica"),
                Err(error) => Err(error),
            },
            is_parked: is_parked(node),
        }));
        let mut troubles = troubles(&members, self.has_leader && !is_of_nodes);
        if troubles.is_empty() {
            troubles.push(Trouble {
                cause: if self.has_leader {
                    RecoveryCause::NoLeader
                } else {
                    RecoveryCause::NoNodeServes
                },
                node: None,
                why: unhealthy.why.clone(),
                refusal: None,
            });
        }
        let failure = |it: Trouble<'_>| {
            let told = format!("after {seconds} s: {} ({})", it.why, unhealthy.states);
            let node = *(nodes.iter())
                .find(|&&node| it.node.is_none_or(|name| self.cluster[node].name == name))
                .unwrap_or(&0);
            let (name, own) = (&self.cluster[node].name, wellness(node));
            let failure = match own.unwell_since {
                None => RecoveryFailure::of(it.cause, told),
                noticed => RecoveryFailure {
                    since: own.well_at,
                    noticed,
                    error: Some(match self.has_leader {
                        true => format!("{told}; a ready node gives a status and knows a leader"),
                        false => told,
                    }),
                    ..RecoveryFailure::of(it.cause, format!("{name} has not been ready"))
                },
            };
            RecoveryFailure {
                nodes: Vec::from_iter((it.node.is_some() || failure.noticed.is_some()).then(|| name.clone())),
                groups: unhealthy.groups.clone(),
                refusal: it.refusal.map(str::to_owned),
                ..failure
            }
        };
        troubles.into_iter().map(failure).collect()
    }

    /// The node that alone says that it leads, if the cluster is one group.
    pub(crate) fn sole_leader(&self) -> Option<String> {
        let latest = &lock(&self.seen).latest;
        let leads =
            |&node: &usize| (latest.status("", node)).is_some_and(|it| leads(&self.cluster[node].name, it));
        match Vec::from_iter((0..self.cluster.len()).filter(leads))[..] {
            [leader] if self.has_leader => Some(self.cluster[leader].name.clone()),
            _ => None,
        }
    }
}

fn leads(name: &str, status: &Status) -> bool {
    status.role == LEADER || status.leader.as_deref() == Some(name)
}

/// At most one of each cause. Without a leader no member can be added or follow, so none is blamed for that.
fn troubles<'a>(members: &[Member<'a>], has_leader: bool) -> Vec<Trouble<'a>> {
    use RecoveryCause::{LeaderNotFollowed, MemberNotRestored, MembersDiffer, NoLeader, NodeDoesNotServe};
    let answered = Vec::from_iter(members.iter().filter_map(|it| Some((it.name, it.status.ok()?))));
    let leader = (answered.iter().filter(|it| has_leader && leads(it.0, it.1))).max_by_key(|it| it.1.term);
    let is_followed = |silent: &Member<'_>| {
        answered
            .iter()
            .any(|it| it.1.leader.as_deref() == Some(silent.name))
    };
    let may_have_leader = leader.is_some() || members.iter().any(|it| it.status.is_err() && is_followed(it));
    let lacks = |status: &Status, name: &str| {
        status
            .members
            .as_ref()
            .is_some_and(|all| all.iter().all(|it| it != name))
    };
    let (mut all, mut add) = (Vec::<Trouble<'a>>::new(), Vec::new());
    let running = members.iter().filter(|it| !it.is_parked).count();
    if has_leader && !may_have_leader && 2 * answered.len() > running {
        add.push((NoLeader, None, "no leader is known".to_owned(), None));
    }
    // Those whose lists count: the leader, or all nodes of a system that has none.
    let deciding = if has_leader {
        Vec::from_iter(leader.copied())
    } else {
        answered.clone()
    };
    for member in members {
        let (name, node) = (member.name, Some(member.name));
        let unlisted_by = deciding.iter().find(|it| lacks(it.1, name));
        match (member.status, unlisted_by, leader) {
            _ if member.is_parked && has_leader && leader.is_none() => {}
            (_, Some((by, _)), _) => {
                add.push((
                    MemberNotRestored,
                    node,
                    format!("{by} does not list {name} as a member"),
                    None,
                ));
            }
            _ if member.is_parked => {
                add.push((
                    MemberNotRestored,
                    node,
                    format!("{name} could not be added again"),
                    None,
                ));
            }
            (Err(error), ..) => {
                add.push((
                    NodeDoesNotServe,
                    node,
                    format!("{name} gives no status: {error}"),
                    Some(error),
                ));
            }
            (Ok(_), _, None) => {}
            (Ok(status), _, Some(&(leader, leaders))) => {
                let is_missed = |it: &&Member<'_>| lacks(status, it.name) && !lacks(leaders, it.name);
                if name != leader && leads(name, status) {
                    add.push((
                        LeaderNotFollowed,
                        node,
                        format!("{leader} and {name} both say that they lead"),
                        None,
                    ));
                } else if name != leader && status.leader.as_deref() != Some(leader) {
                    let other = status.leader.as_deref().unwrap_or("nobody");
                    let why = format!("{name} reports {other} as the leader, although {leader} leads");
                    add.push((LeaderNotFollowed, node, why, None));
                } else if let Some(missed) = members.iter().find(is_missed) {
                    add.push((
                        MembersDiffer,
                        node,
                        format!("{name} does not list {} as a member", missed.name),
                        None,
                    ));
                }
            }
        }
    }
    for (cause, node, why, refusal) in add {
        if all.iter().all(|it| it.cause != cause) {
            all.push(Trouble {
                cause,
                node,
                why,
                refusal,
            });
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each of n1, n2 and n3 is `silent` or `parked`, or gives its leader's number (0 for none) and then those of its members.
    fn told(nodes: [&str; 3]) -> String {
        let statuses = nodes.map(|said| {
            let (leader, members) = said.split_once(' ')?;
            Some(Status {
                leader: (leader != "0").then(|| format!("n{leader}")),
                members: Some(members.chars().map(|it| format!("n{it}")).collect()),
                ..Status::default()
            })
        });
        let members = Vec::from_iter((0..3).map(|at| Member {
            name: ["n1", "n2", "n3"][at],
            status: statuses[at].as_ref().ok_or("refused"),
            is_parked: nodes[at] == "parked",
        }));
        let told = |it: Trouble<'_>| format!("{} {}", it.cause.words(), it.node.unwrap_or("-"));
        Vec::from_iter(troubles(&members, true).into_iter().map(told)).join(", ")
    }

    #[test]
    fn each_cause_is_told_and_none_that_follows_from_another() {
        for (nodes, expected) in [
            (["1 123", "1 123", "1 123"], ""),
            (["0 13", "0 123", "0 13"], "no node leads -"),
            (["0 12", "0 12", "parked"], "no node leads -"),
            (
                ["0 123", "0 123", "silent"],
                "no node leads -, a node does not serve n3",
            ),
            (["0 123", "silent", "silent"], "a node does not serve n2"),
            (["3 123", "3 123", "silent"], "a node does not serve n3"),
            (["1 12", "1 12", "0 3"], "a member is not restored n3"),
            (["1 123", "1 123", "parked"], "a member is not restored n3"),
            (["1 123", "1 12", "1 123"], "the nodes list different members n2"),
            (
                ["1 123", "0 123", "1 123"],
                "a node does not follow the leader n2",
            ),
            (
                ["1 12", "silent", "0 3"],
                "a node does not serve n2, a member is not restored n3",
            ),
        ] {
            assert_eq!(told(nodes), expected, "{nodes:?}");
        }
    }
}
