//! What the nodes' statuses show of a healthy majority: leaders that were deposed, and replicas that stood still.

use std::ops::Range;

use partita_stored_run::evidence::Conditions;
use partita_stored_run::groups::if_named;
use partita_stored_run::node_record::{Entry, Event, NodeRecord, ProbeOutcome};

use super::{AFTERMATH, Period, within};

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Status<'a> {
    time: u64,
    is_leader: bool,
    term: u64,
    leader: Option<&'a String>,
    pub(super) applied: u64,
    /// The node gave none, and the rest is from its last.
    is_silent: bool,
}

/// How often a healthy leader lost its term.
#[derive(Clone, Debug)]
pub(super) struct Depositions {
    /// From the first time to the last.
    pub(super) period: Period,
    pub(super) count: u64,
    /// As in a [`Site`](partita_stored_run::Site).
    pub(super) groups: Vec<String>,
}

/// A healthy replica stayed at one position, while a healthy node was ahead and went on.
#[derive(Clone, Debug)]
pub(super) struct Standstill {
    pub(super) node: usize,
    pub(super) position: u64,
    /// Whether it had stopped giving statuses in the end.
    pub(super) is_silent: bool,
    pub(super) ahead: usize,
    pub(super) reached: u64,
    pub(super) during: Range<u64>,
    /// Its length, without what the machine took, and without the time for which a fault had held the replica up before. A peer or
    /// a kernel that doubles its pause after each failure takes that long to try again.
    pub(super) unexcused: u64,
    pub(super) groups: Vec<String>,
}

pub(super) fn leads(status: &Status<'_>) -> bool {
    status.is_leader
}

/// The statuses with which each node has answered, in order.
pub(super) struct Statuses<'a> {
    conditions: &'a Conditions,
    by_node: Vec<Vec<Status<'a>>>,
    /// The statuses of each node, and the times at which it answered neither polls nor probes.
    polls: Vec<Vec<Status<'a>>>,
    has_leaders: bool,
    group: &'a str,
}

impl<'a> Statuses<'a> {
    pub(super) fn new(conditions: &'a Conditions, record: &'a NodeRecord) -> Statuses<'a> {
        let of_node = |name: &'a String| {
            let (mut last, mut leaves_probes_open) = (Status::default(), false);
            Vec::from_iter(record.of_node(name).filter_map(|Entry { time, event, .. }| {
                last = match event {
                    Event::Status(it) => Status {
                        time: *time,
                        is_leader: it.leads(),
                        term: it.term,
                        leader: it.leader.as_ref(),
                        applied: it.applied,
                        is_silent: false,
                    },
                    Event::Probe { outcome, .. } => {
                        leaves_probes_open = matches!(outcome, ProbeOutcome::Info { .. });
                        return None;
                    }
                    // Otherwise only its status may be slow, as if it waits for a peer.
                    Event::Silent { .. } if leaves_probes_open => Status {
                        time: *time,
                        is_silent: true,
                        ..last
                    },
                    _ => return None,
                };
                Some(last)
            }))
        };
        let polls = Vec::from_iter(conditions.nodes.iter().map(of_node));
        Statuses {
            conditions,
            by_node: polls
                .iter()
                .map(|own| own.iter().filter(|it| !it.is_silent).copied().collect())
                .collect(),
            has_leaders: polls.iter().flatten().any(leads),
            polls,
            group: &record.header.group,
        }
    }

    fn of(&self, node: usize, time: &Range<u64>) -> &[Status<'a>] {
        self.by_node
            .get(node)
            .map_or(&[], |all| within(all, time, |it| it.time))
    }

    pub(super) fn count(&self, time: &Range<u64>, is_such: fn(&Status<'_>) -> bool) -> u64 {
        (0..self.by_node.len())
            .flat_map(|node| self.of(node, time))
            .filter(|it| is_such(it))
            .count() as u64
    }

    pub(super) fn first_answer(&self, node: usize, since: u64) -> u64 {
        self.of(node, &(since..u64::MAX))
            .first()
            .map_or(u64::MAX, |it| it.time)
    }

    /// The node that has led, if no other has.
    pub(super) fn only_leader(&self) -> Option<usize> {
        let mut leaders = (0..self.by_node.len()).filter(|&it| self.by_node[it].iter().any(leads));
        leaders.next().filter(|_| leaders.next().is_none())
    }

    /// The times in which these nodes gave statuses, and none of them led or followed a node that said it led.
    pub(super) fn leaderless(&self, period: &Period) -> Vec<Range<u64>> {
        let names_leaders = self.by_node.iter().flatten().any(|it| it.leader.is_some());
        let is_led = |it: &Status<'_>| {
            let near = it.time.saturating_sub(AFTERMATH / 2)..it.time + AFTERMATH / 2;
            let nodes = self.conditions.nodes.iter().enumerate();
            let mut followed = nodes.filter(|(_, name)| !names_leaders || it.leader == Some(name));
            leads(it) || followed.any(|(node, _)| self.of(node, &near).iter().any(leads))
        };
        let nodes = period.nodes.iter().filter(|_| self.has_leaders);
        let mut all = Vec::from_iter(nodes.flat_map(|&node| self.of(node, &period.during)));
        all.sort_by_key(|it| it.time);
        let times = all.split(|it| is_led(it));
        Vec::from_iter(times.filter_map(|it| Some(it.first()?.time..it.last()?.time)))
    }

    /// Whether the node answered in a time, and not only as a follower.
    pub(super) fn may_have_led(&self, node: usize, time: &Range<u64>) -> bool {
        self.of(node, time).len() > self.following(node, time).count()
    }

    /// When in a time the node was seen not to lead.
    pub(super) fn following(&self, node: usize, time: &Range<u64>) -> impl Iterator<Item = u64> {
        self.of(node, time)
            .iter()
            .filter(|it| self.has_leaders && !leads(it))
            .map(|it| it.time)
    }

    /// The leader, if these nodes named the same throughout, and it never denied that.
    pub(super) fn lasting_leader(&self, period: &Period) -> Option<usize> {
        let mut named = period
            .nodes
            .iter()
            .flat_map(|&node| self.of(node, &period.during))
            .map(|it| it.leader);
        let name = named.next()?.filter(|&first| named.all(|it| it == Some(first)))?;
        let leader = self.conditions.nodes.iter().position(|it| it == name)?;
        let own = self.of(leader, &period.during);
        (own.len() > 1 && own.iter().all(leads)).then_some(leader)
    }

    /// When one of these nodes was seen at a new highest position, in order. A new leader's own entry is no client's write.
    pub(super) fn commits(&self, period: &Period) -> Vec<u64> {
        let mut steps = Vec::from_iter(
            period
                .nodes
                .iter()
                .flat_map(|&node| self.of(node, &period.during).windows(3)),
        );
        steps.sort_by_key(|it| it[2].time);
        let mut highest = 0;
        steps.retain(|it| {
            let before = highest.max(it[1].applied);
            highest = before.max(it[2].applied);
            it[2].applied > before && (it[0].term, &it[0].leader) == (it[2].term, &it[2].leader)
        });
        steps.iter().map(|it| it[2].time).collect()
    }

    pub(super) fn depositions(&self, period: &Period) -> Option<Depositions> {
        let time = period.during.start.saturating_add(AFTERMATH)..period.during.end;
        let is_same_reign = |a: &Status<'_>, b: &Status<'_>| leads(a) && leads(b) && a.term == b.term;
        let mut ends = Vec::new();
        for &node in &period.nodes {
            let reigns = Vec::from_iter(self.of(node, &time).chunk_by(is_same_reign));
            for pair in reigns.windows(2) {
                // A single status may mix the role of one term with the number of another.
                let ([first, .., last], next) = (pair[0], &pair[1][0]) else {
                    continue;
                };
                // Of several nodes that claim one term at once, none is a healthy leader.
                let others = period.nodes.iter().filter(|&&it| it != node);
                let mut meanwhile = others.flat_map(|&it| self.of(it, &(first.time..last.time)));
                let near = last.time - AFTERMATH..next.time;
                let is_starved = self.conditions.unstarved(&near) != near.end.saturating_sub(near.start);
                if !is_starved && !meanwhile.any(|it| is_same_reign(it, last)) {
                    ends.push(last.time..next.time);
                }
            }
        }
        Some(Depositions {
            period: period.part(ends.iter().map(|it| it.start).min()?..ends.iter().map(|it| it.end).max()?),
            count: ends.len() as u64,
            groups: if_named(self.group),
        })
    }

    pub(super) fn standstills(&self, period: &Period) -> Vec<Standstill> {
        // A witness has no position.
        let replicas = period
            .nodes
            .iter()
            .filter(|&&node| self.by_node[node].iter().any(|it| it.applied > 0));
        let mut all = Vec::new();
        for &node in replicas {
            for still in within(&self.polls[node], &period.during, |it| it.time)
                .chunk_by(|a, b| a.applied == b.applied)
            {
                all.extend(
                    period
                        .nodes
                        .iter()
                        .filter_map(|&ahead| self.standstill(period, node, still, ahead)),
                );
            }
        }
        all
    }

    fn standstill(
        &self,
        period: &Period,
        node: usize,
        still: &[Status<'_>],
        ahead: usize,
    ) -> Option<Standstill> {
        let (first, last) = (still.first()?, still.last()?);
        // Followers need not pass entries on, so a replica that is cut off from the leader may stay behind them.
        let is_source =
            |it: &Status<'_>| leads(it) || !self.has_leaders && period.nodes.len() == self.by_node.len();
        let others = self.of(ahead, &(first.time..last.time));
        let stretches = others.split(|it| !is_source(it) || it.applied <= first.applied);
        let others = stretches.max_by_key(|it| it.len())?;
        // The last entry before a pause may reach a follower only with the next.
        let advanced = others.windows(2).rfind(|it| it[0].applied < it[1].applied)?[1];
        let during = others.iter().find(|it| it.applied > others[0].applied)?.time..advanced.time;
        let moved = self
            .of(node, &(0..first.time + 1))
            .windows(2)
            .rfind(|it| it[0].applied < it[1].applied);
        let away = during.start.saturating_sub(moved.map_or(0, |it| it[0].time));
        Some(Standstill {
            node,
            position: first.applied,
            is_silent: last.is_silent,
            ahead,
            reached: advanced.applied,
            unexcused: self.conditions.unstarved(&during).saturating_sub(away),
            during,
            groups: if_named(self.group),
        })
    }
}
