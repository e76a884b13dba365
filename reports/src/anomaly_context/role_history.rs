//! Looks up the role that a node reported at a given time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use partita_stored_run::timeline::{Timeline, leads};

/// The role and term that a node reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Role {
    pub(super) role: String,
    pub(super) term: Option<u64>,
}

/// One sample: what a node reported, or none if it did not answer.
struct Sample {
    /// Nanoseconds since the start of the run.
    time: u64,
    said: Option<Role>,
}

/// The last report of a node before some moment.
#[derive(Debug)]
pub(super) struct Known {
    pub(super) said: Role,
    /// When it was reported.
    pub(super) last: u64,
    /// Whether it still held at that moment: the node logs every change, or its next report is the same.
    pub(super) sure: bool,
}

/// Another node that led a later term.
#[derive(Clone, Debug)]
pub(super) struct Newer {
    pub(super) node: String,
    pub(super) term: Option<u64>,
    /// When it was first seen as the leader.
    pub(super) since: u64,
}

impl Role {
    /// Whether it considered itself the leader.
    pub(super) fn leads(&self) -> bool {
        leads(&self.role)
    }
}

/// The samples of all nodes, each in order of time.
pub(super) struct Roles<'a> {
    nodes: BTreeMap<&'a str, Vec<Sample>>,
    /// Nodes that log every change of role.
    logged: &'a BTreeSet<String>,
}

impl<'a> Roles<'a> {
    pub(super) fn of(timeline: &'a Timeline) -> Self {
        let mut nodes: BTreeMap<&str, Vec<Sample>> = BTreeMap::new();
        for metric in &timeline.samples {
            // Where nodes have no roles, each is recorded as a `node`. Those of an application have theirs in their names.
            let is_news = |role: &str| role != "node" && metric.node.split('-').next() != Some(role);
            let said = metric
                .role
                .as_ref()
                .filter(|role| metric.up && is_news(role))
                .map(|role| Role {
                    role: role.clone(),
                    term: metric.term,
                });
            if said.is_some() || !metric.up {
                let time = metric.time;
                nodes.entry(&metric.node).or_default().push(Sample { time, said });
            }
        }
        Roles {
            nodes,
            logged: &timeline.logged,
        }
    }

    /// What the node last reported before `now`; none if it has been down since.
    pub(super) fn at(&self, node: &str, now: u64) -> Option<Known> {
        let heard = self.nodes.get(node)?;
        let after = heard.partition_point(|heard| heard.time <= now);
        let last = heard.get(after.checked_sub(1)?)?;
        // Adapters call a node a candidate if its status names no leader, which a follower's does too.
        let said = last
            .said
            .as_ref()
            .filter(|it| it.role != "candidate" || self.logged.contains(node))?;
        let agrees = heard
            .get(after)
            .is_some_and(|next| next.said.as_ref() == Some(said));
        Some(Known {
            said: said.clone(),
            last: last.time,
            sure: agrees || self.logged.contains(node),
        })
    }

    /// The first leader of the latest term up to `seen_by`, if that term is later than the one this node led.
    pub(super) fn newer_leader(&self, node: &str, than: &Role, seen_by: u64) -> Option<Newer> {
        if !than.leads() {
            return None;
        }
        let others = self.nodes.iter().filter(|(other, _)| **other != node);
        let led = others.flat_map(|(&other, heard)| {
            let said = heard.iter().filter(|heard| heard.time <= seen_by);
            said.filter_map(move |heard| Some((other, heard.time, heard.said.as_ref()?)))
        });
        let (node, since, said) = led
            .filter(|(_, _, said)| said.leads() && said.term > than.term)
            .max_by_key(|&(_, since, said)| (said.term, Reverse(since)))?;
        Some(Newer {
            node: node.to_owned(),
            term: said.term,
            since,
        })
    }
}
