//! What the nodes of a user's host must achieve after the faults. First a [bare majority](super::bare_majority) must serve. Then all nodes
//! return, and must catch up while the clients rest, serve, answer a lone append, catch up again, and answer a final read.
//!
//! Any further write would hide a leader that leaves a follower behind, or that waits for a batch to fill.

use partita_protocols::{NodeId, RequestId};

use crate::cluster::{Cluster, Host};
use crate::event_queue::{MILLISECOND, Time};
use crate::host_scenario::{Absence, HostScenario};
use crate::run_result::Violation;

/// How many appends, and how many reads, must succeed.
const SUCCESSES: u64 = 2;
/// A leader that no node has tried to replace in this time, or at any other, is taken to be fixed.
const FAILOVER_LIMIT: Time = 5_000 * MILLISECOND;
/// A bare majority is waited for so many times the promised outage. One write may divide that time.
const PROMISES_WAITED: Time = 3;
/// Clients that are not served wait for this part of the time that they have tried, so that a stuck cluster costs few steps.
const BACKOFF_ONE_IN: Time = 16;
/// A stage has a flood once it has taken more steps than these, at first and for each of its milliseconds. Heartbeats and catching up take
/// far fewer. Nodes that answer each other without end would take millions until the limit.
const FLOOD_STEPS: u64 = 20_000;
const FLOOD_STEPS_EACH_MILLISECOND: u64 = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Faults,
    BareMajority,
    FirstRest,
    Service,
    /// Until the request is answered, or its node no longer leads that term.
    LoneAppend {
        request: Option<RequestId>,
        leader: (NodeId, u64),
    },
    LastRest,
    /// An earlier read may be stale, since leases and old leaders outlast the faults. Only this one shows that a write is lost.
    FinalRead,
    Over,
}

/// What the simulation is to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    GoOn,
    /// Let the nodes outside the bare majority return.
    HealAll,
    /// Send this node an append, and tell [`Recovery::note_lone_append`].
    AppendAt(NodeId),
    /// The cluster has recovered. This comes again at each further step.
    End,
}

#[derive(Debug)]
pub(super) struct Recovery {
    /// How long each stage may take.
    limit: Time,
    pub(super) scenario: HostScenario,
    /// The nodes of the bare majority, once they are chosen.
    pub(super) majority: Vec<NodeId>,
    /// When the others returned.
    pub(super) returned_at: Option<Time>,
    /// The only node that has ever tried to lead, if the bare majority has waited for it in vain.
    pub(super) sole_leader: Option<NodeId>,
    /// The longest outage that the nodes have promised. A longer one of the bare majority breaks that promise, which the caller judges.
    max_outage: Option<Time>,
    /// How long the final read waits after the last rest. Acknowledgements are still under way then, and a read that only lags must not
    /// be taken for a loss.
    pub(super) settling: Time,
    /// The writes that the nodes have begun in the second half of that wait, and all before it.
    pub(super) writes_at_rest: u64,
    earlier_writes: u64,
    stage: Stage,
    since: Time,
    /// The steps of all nodes before the stage.
    earlier_steps: u64,
    next_request: Time,
    /// The highest position of a leader in the first half of a rest. A member has had the second half to reach it.
    due_position: u64,
}

impl Recovery {
    pub(super) fn new(limit: Time, scenario: HostScenario, max_outage: Option<Time>) -> Recovery {
        Recovery {
            limit,
            scenario,
            writes_at_rest: 0,
            earlier_writes: 0,
            majority: Vec::new(),
            returned_at: None,
            sole_leader: None,
            max_outage,
            settling: 0,
            stage: Stage::Faults,
            since: 0,
            earlier_steps: 0,
            next_request: 0,
            due_position: 0,
        }
    }

    /// Whether clients must not send now.
    pub(super) fn rests(&self, now: Time) -> bool {
        matches!(
            self.stage,
            Stage::FirstRest | Stage::LoneAppend { .. } | Stage::LastRest | Stage::Over
        ) || now < self.next_request
    }

    /// The node that must get this request, if its client has no choice.
    pub(super) fn node_to_ask<H: Host>(&self, cluster: &Cluster<H>, request: RequestId) -> Option<NodeId> {
        let leader = || self.leaders(cluster).max_by_key(|it| it.1).map(|it| it.0);
        let of_majority = |turn: u64| self.majority[turn as usize % self.majority.len()];
        match self.stage {
            // Only requests to the majority itself prove that it has an outage.
            Stage::BareMajority if self.scenario.absence != Absence::CutOff && request.0 % 2 == 1 => {
                Some(of_majority(request.0 / 2))
            }
            Stage::BareMajority => leader().or(Some(of_majority(request.0))),
            // A removed leader may serve stale reads for good.
            Stage::FinalRead => leader(),
            _ => None,
        }
    }

    /// The leaders among the nodes that must serve in this stage. A node that is only impaired may serve with the majority's help.
    fn leaders<H: Host>(&self, cluster: &Cluster<H>) -> impl Iterator<Item = (NodeId, u64)> {
        let is_cut_off = self.stage == Stage::BareMajority && self.scenario.absence == Absence::CutOff;
        (cluster.leaders()).filter(move |it| !is_cut_off || self.majority.contains(&it.0))
    }

    pub(super) fn note_request(&mut self, now: Time) {
        if self.stage != Stage::Faults {
            // Only requests that keep coming prove an outage.
            let longest = self.max_outage.filter(|_| self.stage == Stage::BareMajority);
            self.next_request =
                now + (now - self.since).min(longest.map_or(Time::MAX, |it| it / 2)) / BACKOFF_ONE_IN;
        }
    }

    pub(super) fn note_lone_append(&mut self, sent: RequestId) {
        if let Stage::LoneAppend { request, .. } = &mut self.stage {
            *request = Some(sent);
        }
    }

    pub(super) fn note_answer(&mut self, answered: RequestId) {
        if let Stage::LoneAppend { request, .. } = &mut self.stage {
            request.take_if(|it| *it == answered);
        }
    }

    /// Goes on to the next stage if the cluster has achieved this one.
    pub(super) fn advance<H: Host>(&mut self, cluster: &Cluster<H>) -> Result<Next, Violation> {
        let (stage, waited) = (self.stage, cluster.now - self.since);
        if stage == Stage::FinalRead && waited < self.settling {
            if waited <= self.settling / 2 {
                self.earlier_writes = cluster.writes;
            }
            self.writes_at_rest = cluster.writes - self.earlier_writes;
        }
        self.stage = match stage {
            Stage::Faults if !self.majority.is_empty() => Stage::BareMajority,
            Stage::Faults if cluster.healed_at.is_some() => Stage::FirstRest,
            Stage::BareMajority if self.is_given_up(cluster) || self.has_served(cluster)? => {
                self.returned_at = Some(cluster.now);
                Stage::FirstRest
            }
            Stage::FirstRest if self.has_rested(cluster)? => Stage::Service,
            Stage::Service if self.has_served(cluster)? => match cluster.leaders().max_by_key(|it| it.1) {
                Some(leader) => Stage::LoneAppend {
                    request: None,
                    leader,
                },
                None => Stage::LastRest,
            },
            Stage::LoneAppend { request, leader }
                if request.is_none()
                    || cluster.leaders().any(|it| it.1 > leader.1)
                    || cluster.leaders().all(|it| it != leader) =>
            {
                Stage::LastRest
            }
            Stage::LoneAppend {
                leader: (node, _), ..
            } if cluster.now - self.since >= self.limit => {
                let what = format!(
                    "{node} led for {}, and did not answer an append that came alone",
                    self.limit_in_words()
                );
                return Err(Violation::new(Violation::LONE_APPEND, Some(node), what));
            }
            Stage::LastRest if self.has_rested(cluster)? => {
                self.next_request = self.next_request.max(cluster.now + self.settling);
                Stage::FinalRead
            }
            Stage::FinalRead if cluster.read_at >= self.since => Stage::Over,
            Stage::Over => return Ok(Next::End),
            Stage::FinalRead if cluster.now - self.since >= self.limit => {
                return Err(self.unserved("no final read", cluster));
            }
            Stage::Faults => return Ok(Next::GoOn),
            _ => return self.check_traffic(cluster).map(|()| Next::GoOn),
        };
        (self.since, self.earlier_steps, self.due_position) = (cluster.now, cluster.counts.steps, 0);
        Ok(match self.stage {
            Stage::LoneAppend { leader, .. } => Next::AppendAt(leader.0),
            Stage::Over => Next::End,
            _ if stage == Stage::BareMajority => Next::HealAll,
            _ => Next::GoOn,
        })
    }

    /// Whether the others are to return although the bare majority does not serve, since that is no failure to recover. Either it has been
    /// asked in vain for long enough to prove a broken promise, which is judged only among constant members. Or, as in a real run, a system
    /// that promises nothing may have a fixed leader.
    fn is_given_up<H: Host>(&mut self, cluster: &Cluster<H>) -> bool {
        let waited = cluster.now - self.since;
        if cluster.counts.calm_writes >= SUCCESSES {
            return false;
        }
        if let Some(promised) = self.max_outage.filter(|_| cluster.changed_members.is_empty()) {
            return waited >= PROMISES_WAITED * promised;
        }
        let sole = cluster
            .contenders
            .first()
            .filter(|_| cluster.contenders.len() == 1 && !self.scenario.has_failover);
        self.sole_leader = sole
            .copied()
            .filter(|it| !self.majority.contains(it) && waited >= FAILOVER_LIMIT.min(self.limit));
        self.sole_leader.is_some()
    }

    fn check_traffic<H: Host>(&self, cluster: &Cluster<H>) -> Result<(), Violation> {
        let steps = cluster.counts.steps - self.earlier_steps;
        let milliseconds = (cluster.now - self.since) / MILLISECOND;
        if steps <= FLOOD_STEPS + FLOOD_STEPS_EACH_MILLISECOND * milliseconds {
            return Ok(());
        }
        let what = format!(
            "after the faults, the nodes took {steps} steps in {milliseconds} ms and did not recover: do they answer each other without end?"
        );
        Err(Violation::new(Violation::BOUNDED_TRAFFIC, None, what))
    }

    fn has_served<H: Host>(&self, cluster: &Cluster<H>) -> Result<bool, Violation> {
        let (writes, reads) = (cluster.counts.calm_writes, cluster.counts.calm_reads);
        let has_served = writes.min(reads) >= SUCCESSES;
        if has_served || cluster.now - self.since < self.stage_limit() {
            return Ok(has_served);
        }
        let lacking = match (writes.min(SUCCESSES), reads.min(SUCCESSES)) {
            (0, 0) => "no append and no read",
            (0, _) => "no append",
            (_, 0) => "no read",
            (SUCCESSES, _) => "only one read",
            _ => "only one append",
        };
        Err(self.unserved(lacking, cluster))
    }

    fn unserved<H: Host>(&self, lacking: &str, cluster: &Cluster<H>) -> Violation {
        // A node that waits for its stuck disk keeps its last status, but leads nobody.
        let is_heard = |(id, _): &(NodeId, u64)| {
            let node = &cluster.nodes[id];
            node.stuck_syncs.is_none() || node.sent_at > self.since.midpoint(cluster.now)
        };
        let heard = || self.leaders(cluster).filter(is_heard);
        let leaders = Vec::from_iter(heard().map(|it| it.0.to_string()));
        let leads = match &leaders[..] {
            [] if self.stage == Stage::BareMajority => "none of them leads".to_owned(),
            [] => "no node leads".to_owned(),
            [leader] => format!("{leader} leads"),
            _ => format!("{} lead", leaders.join(" and ")),
        };
        let others = Vec::from_iter(
            cluster
                .nodes
                .keys()
                .filter(|it| !self.majority.contains(it))
                .map(ToString::to_string),
        )
        .join(", ");
        let absence = match (self.stage, self.scenario.absence) {
            (Stage::BareMajority, Absence::StuckDisk) => format!(", while no write of {others} ends"),
            (Stage::BareMajority, Absence::Bridge) => {
                format!(
                    ", while only {} of that majority reaches {others}",
                    self.majority[0]
                )
            }
            _ => String::new(),
        };
        let what = format!(
            "{lacking} succeeded in {}, and {leads}{absence}",
            self.limit_in_words()
        );
        match heard().max_by_key(|it| it.1) {
            Some((leader, _)) => Violation::new(Violation::PROGRESS, Some(leader), what),
            None => Violation::new(Violation::LEADERSHIP, None, what),
        }
    }

    /// Whether all members have the leader's position, or nothing says that they should.
    fn has_rested<H: Host>(&mut self, cluster: &Cluster<H>) -> Result<bool, Violation> {
        let waited = cluster.now - self.since;
        if let Some(node) = cluster.stopping().filter(|_| self.scenario.waits_for_stops) {
            if waited < self.limit {
                return Ok(false);
            }
            let what = format!(
                "{node} was asked to stop, and had not ended {} after all faults were healed",
                self.limit_in_words()
            );
            return Err(Violation::new(Violation::STOP_ENDS, Some(node), what));
        }
        if let Some(node) = lost_member(cluster) {
            if waited < self.limit {
                return Ok(false);
            }
            let what = format!(
                "{node} has given no status and sent nothing in the {} since all nodes were started",
                self.limit_in_words()
            );
            return Err(Violation::new(Violation::COMING_BACK, Some(node), what));
        }
        let position = |id: NodeId| Some(cluster.nodes.get(&id)?.present_status()?.applied);
        let Some(leaders) = cluster.leader().and_then(position) else {
            // It may take a request to cause an election.
            return Ok(waited >= self.limit / 4 && self.due_position == 0 || waited >= self.limit);
        };
        if waited < self.limit / 2 {
            self.due_position = self.due_position.max(leaders);
        }
        let members = cluster.members();
        let all = members.voters.iter().chain(&members.learners);
        let Some((last, id)) = all.filter_map(|&id| Some((position(id)?, id))).min() else {
            return Ok(true);
        };
        if waited >= self.limit && last < self.due_position.min(leaders) {
            let what = format!(
                "{id} is still at position {last} after {} without requests, and the leader is at {leaders}",
                self.limit_in_words()
            );
            return Err(Violation::new(Violation::CATCHING_UP, Some(id), what));
        }
        Ok(last >= leaders || waited >= self.limit)
    }

    /// A bare majority that keeps its promise on outages has not failed to recover.
    fn stage_limit(&self) -> Time {
        let promised = self.max_outage.filter(|_| self.stage == Stage::BareMajority);
        self.limit.max(PROMISES_WAITED * promised.unwrap_or(0))
    }

    fn limit_in_words(&self) -> String {
        format!("{} s", (self.stage_limit() / MILLISECOND) as f64 / 1e3)
    }
}

/// A member that has shown no sign of life since its start, although other nodes give statuses. The members are the leader's, and
/// the nodes that no change has concerned.
fn lost_member<H: Host>(cluster: &Cluster<H>) -> Option<NodeId> {
    let mut silent = cluster
        .nodes
        .iter()
        .filter(|it| it.1.is_up && !it.1.has_shown_life)
        .peekable();
    silent.peek()?;
    cluster.nodes.values().find(|it| it.status.is_some())?;
    let members = cluster.members();
    let is_member = |id: &NodeId| {
        members.voters.contains(id) || members.learners.contains(id) || !cluster.changed_members.contains(id)
    };
    silent.map(|it| *it.0).find(is_member)
}
