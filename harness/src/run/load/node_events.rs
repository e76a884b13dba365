//! Follows the nodes' events during the load: candidacies, votes, elections, truncations and changes of members.
//!
//! They come from the trace, from the log lines that the target declares, and from the statuses. Faults wait for them, and the record
//! of the nodes keeps them.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::time::Duration;

use partita_consensus::{Checker, Transition};
use partita_generator::milestone::Milestone;
use partita_stored_run::node_record::Event;
use partita_targets::Status;
use regex::bytes::Regex;

use crate::judge::violations::causes;
use crate::os::tail::Tail;
use crate::plan::{Clock, Plan};
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::observe::logged_elections::term;
use crate::run::watchers::trace;

/// How often the nodes are looked at if a fault is to strike at an event, and otherwise.
const AIMED_PERIOD: Duration = Duration::from_millis(5);
const PERIOD: Duration = Duration::from_millis(100);

/// The log lines that a target declares.
#[derive(Default)]
struct Patterns(Vec<(Milestone, Regex)>);

impl Patterns {
    fn of(plan: &Plan) -> anyhow::Result<Patterns> {
        let facts = plan.target.facts();
        let declared = [
            (Milestone::Candidate, facts.event_logs.candidate),
            (Milestone::Voted, facts.event_logs.vote),
            (Milestone::Elected, facts.election_log),
            (Milestone::Truncated, facts.event_logs.truncation),
        ];
        let declared = declared
            .into_iter()
            .filter_map(|(event, text)| Some((event, text?)));
        let compiled = declared.map(|(event, text)| Ok((event, Regex::new(text)?)));
        compiled.collect::<anyhow::Result<_>>().map(Patterns)
    }

    fn has(&self, event: Milestone) -> bool {
        self.0.iter().any(|it| it.0 == event)
    }

    fn transition(&self, line: &[u8]) -> Option<Transition> {
        let line = line.trim_ascii_end();
        let (event, pattern) = self.0.iter().find(|it| it.1.is_match(line))?;
        Some(match event {
            Milestone::Candidate => Transition::Candidate(term(pattern, line)?),
            Milestone::Elected => Transition::Elected(term(pattern, line)?),
            Milestone::Voted => Transition::Voted,
            _ => Transition::Truncated,
        })
    }
}

fn milestone(transition: Transition) -> Milestone {
    match transition {
        Transition::Candidate(_) => Milestone::Candidate,
        Transition::Voted => Milestone::Voted,
        Transition::Elected(_) => Milestone::Elected,
        Transition::Truncated => Milestone::Truncated,
        Transition::Reconfigured => Milestone::Reconfigured,
    }
}

/// Tells news from what is known. A node asks each peer for its vote, and a status shows an election long after the log.
#[derive(Default)]
struct News {
    /// Each node and term that it has stood in, or has won.
    known: BTreeSet<(usize, Milestone, u64)>,
    /// By node, the last status that it gave.
    statuses: Vec<Option<Status>>,
}

impl News {
    fn is_new(&mut self, node: usize, transition: Transition) -> bool {
        match transition {
            // A system without terms has only the statuses.
            Transition::Candidate(term @ 1..) | Transition::Elected(term @ 1..) => {
                self.known.insert((node, milestone(transition), term))
            }
            _ => true,
        }
    }

    fn in_statuses(&mut self, statuses: Vec<Option<Status>>, has_trace: bool) -> Vec<(usize, Transition)> {
        self.statuses.resize(statuses.len(), None);
        let mut found = Vec::new();
        for (node, (old, new)) in self.statuses.iter_mut().zip(statuses).enumerate() {
            let Some(new) = new else { continue };
            let led = |it: &Status| (it.role == "leader").then_some(it.term);
            if let Some(term) = led(&new).filter(|&term| old.as_ref().and_then(led) != Some(term)) {
                found.push((node, Transition::Elected(term)));
            }
            let members = old
                .as_ref()
                .and_then(|it| it.members.as_ref())
                .zip(new.members.as_ref());
            if !has_trace
                && members.is_some_and(|(old, new)| BTreeSet::from_iter(old) != BTreeSet::from_iter(new))
            {
                found.push((node, Transition::Reconfigured));
            }
            *old = Some(new);
        }
        found
    }
}

pub(super) struct NodeEvents<'a> {
    plan: &'a Plan,
    live: &'a LiveCluster,
    trace: Option<(Tail, Checker)>,
    /// Whether the trace has had an event of a node that it does not give our name for.
    has_unnamed: bool,
    logs: Vec<(usize, Tail)>,
    patterns: Patterns,
    news: News,
    /// The Raft group that the news are of.
    group: String,
}

impl<'a> NodeEvents<'a> {
    /// `None` in virtual time, where each look at a file would be a part of the run.
    ///
    /// # Errors
    /// When the trace can't be opened.
    pub(super) fn of(run: &RunContext<'a>, live: &'a LiveCluster) -> anyhow::Result<Option<NodeEvents<'a>>> {
        let (plan, cluster) = (run.plan, &live.faults.cluster);
        if plan.clock() != Clock::Real {
            return Ok(None);
        }
        // The logs of other machines arrive only after the run.
        let patterns = match plan.placement.is_local() {
            true => Patterns::of(plan)?,
            false => Patterns::default(),
        };
        let nodes = (0..cluster.len()).filter(|_| !patterns.0.is_empty());
        let log = |node| {
            Some((
                node,
                Tail::new(File::open(run.deployment.log(cluster, node)?).ok()?),
            ))
        };
        let trace = trace::path(plan, &run.directory).map(File::open).transpose()?;
        Ok(Some(NodeEvents {
            plan,
            live,
            trace: trace.map(|it| (Tail::new(it), Checker::default())),
            has_unnamed: false,
            logs: nodes.filter_map(log).collect(),
            patterns,
            news: News::default(),
            group: live.status.aimed_group(),
        }))
    }

    /// Announces each event. It ends with `Ok` when the trace has broken an invariant, if the run `stops` at that. The verdict reads
    /// the trace anew.
    pub(super) async fn follow(&mut self, stops: bool) -> io::Result<()> {
        let is_aimed = self.plan.guided.is_some() || self.plan.awaited_milestones().any(Milestone::is_event);
        let mut is_of_load = false;
        loop {
            let (found, has_more) = self.look()?;
            for (node, transition) in found {
                if self.news.is_new(node, transition) {
                    self.announce(node, transition, is_of_load);
                }
            }
            let mut broken = self.trace.iter().flat_map(|it| it.1.broken());
            if stops && broken.any(|it| !causes::may_go_past(&self.plan.known, it.0)) {
                return Ok(());
            }
            is_of_load |= !has_more;
            match has_more {
                true => tokio::task::yield_now().await,
                false => tokio::time::sleep(if is_aimed { AIMED_PERIOD } else { PERIOD }).await,
            }
        }
    }

    /// What has happened since the last look, and whether more is waiting to be read.
    fn look(&mut self) -> io::Result<(Vec<(usize, Transition)>, bool)> {
        let (mut found, mut has_more) = (Vec::new(), false);
        let group = self.live.status.aimed_group();
        if group != self.group {
            // Its leader is no news.
            (self.group, self.news) = (group, News::default());
            self.news.in_statuses(self.live.status.latest(), true);
        }
        if let Some((tail, checker)) = &mut self.trace {
            has_more = tail.read(|line| {
                checker.line(line);
                // Nothing tells that a line and an event of the trace are the same vote.
                let own = checker.transition().filter(|it| {
                    matches!(it.1, Transition::Elected(_)) || !self.patterns.has(milestone(it.1))
                });
                let is_aimed_at = ["", checker.group_of_transition()].contains(&&*self.group)
                    || checker.group_of_transition().is_empty();
                if let Some((name, transition)) = own.filter(|_| is_aimed_at) {
                    match self.live.faults.cluster.find(name) {
                        Some(node) => found.push((node, transition)),
                        None => self.has_unnamed = true,
                    }
                }
            })?;
        }
        for (node, tail) in &mut self.logs {
            has_more |=
                tail.read(|line| found.extend(self.patterns.transition(line).map(|it| (*node, it))))?;
        }
        found.extend(
            self.news
                .in_statuses(self.live.status.latest(), self.trace.is_some()),
        );
        Ok((found, has_more))
    }

    /// What came before the load is only recorded, at its beginning.
    fn announce(&self, node: usize, transition: Transition, is_of_load: bool) {
        let (cluster, recorder) = (&self.live.faults.cluster, &self.live.recorder);
        if is_of_load {
            cluster.announce(milestone(transition), node);
        }
        let event = match transition {
            Transition::Candidate(term) => Event::Candidate { term },
            Transition::Voted => Event::Voted {},
            Transition::Truncated => Event::Truncated {},
            Transition::Elected(_) | Transition::Reconfigured => return,
        };
        recorder.node_at(
            if is_of_load { recorder.now() } else { 0 },
            cluster.name(node),
            event,
        );
    }

    /// Records whether a truncation would have been seen. Every run has candidates and votes to show that, but few have truncations.
    pub(super) fn finish(self) {
        let is_logged = self.patterns.has(Milestone::Truncated) && !self.logs.is_empty();
        if is_logged || !self.has_unnamed && self.trace.is_some_and(|it| it.1.shows_truncations()) {
            let events = std::iter::repeat(Event::ShowsTruncations {});
            self.live.recorder.each_node(&self.plan.nodes, events);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::asked;

    #[test]
    fn the_lines_of_shipped_targets_are_read_and_a_pre_vote_is_no_vote() {
        use Transition::*;
        for (target, line, expected) in [
            (
                "etcd",
                r#"{"msg":"8e9e became candidate at term 3"}"#,
                Some(Candidate(3)),
            ),
            ("etcd", r#"{"msg":"8e9e became pre-candidate at term 3"}"#, None),
            (
                "etcd",
                "8e9e [logterm: 2, index: 9, vote: 0] cast MsgVote for 91bc [logterm: 2",
                Some(Voted),
            ),
            (
                "etcd",
                "8e9e [logterm: 2, index: 9, vote: 0] cast MsgPreVote for 91bc [logterm: 2",
                None,
            ),
            (
                "etcd",
                "found conflict at index 71 [existing term: 2, conflicting term: 3]",
                Some(Truncated),
            ),
            ("etcd", "8e9e became leader at term 3", Some(Elected(3))),
            (
                "zookeeper",
                "INFO - Peer state changed: following - synchronization\r\n",
                Some(Voted),
            ),
            (
                "zookeeper",
                "INFO - Peer state changed: following - synchronization - diff",
                None,
            ),
            (
                "zookeeper",
                "WARN - Truncating log to get in sync with the leader 0x10000002a",
                Some(Truncated),
            ),
        ] {
            let patterns = Patterns::of(&asked(target).unwrap()).unwrap();
            assert_eq!(patterns.transition(line.as_bytes()), expected, "{line}");
        }
    }

    #[test]
    fn a_status_tells_an_election_only_if_nothing_else_has() {
        let mut news = News::default();
        let mut look = |role: &str, term| {
            let status = Status {
                role: role.into(),
                term,
                ..Status::default()
            };
            let found = news.in_statuses(vec![Some(status)], false);
            news.is_new(0, Transition::Elected(5));
            found.into_iter().any(|(node, it)| news.is_new(node, it))
        };
        let looks = [
            ("leader", 2),
            ("leader", 2),
            ("leader", 5),
            ("follower", 6),
            ("leader", 7),
        ];
        assert_eq!(
            looks.map(|it| look(it.0, it.1)),
            [true, false, false, false, true]
        );
    }
}
