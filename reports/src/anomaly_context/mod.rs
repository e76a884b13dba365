//! Explains an anomaly by the state of the nodes at the time, from the faults and the timeline.
//!
//! A checker sees only the responses that clients got. The cause shows elsewhere: in which node a node believed to be
//! the leader, which nodes it was cut off from, and which faults hit it. All of that is told of two operations: the
//! culprit, and the earlier one that it contradicts. It is gathered as claims, and only then put into words.

mod claim;
mod context;
mod hits;
mod partitions;
mod role_history;
pub(crate) mod undelivered;
mod words;

use claim::{Claim, Gist};
use context::Context;
use partita_checker::Anomaly;
use partita_history::{OpId, Outcome};
use partita_stored_run::cuts::{NoMajority, without_majority};
use partita_stored_run::history_queries::ended;
use partita_stored_run::timeline::Timeline;
use partita_stored_run::{Run, missed_operation};
use role_history::Roles;

use crate::anomaly_op_labels::OpLabels;

/// Nodes are only polled now and then, so a status this long after an event still counts.
const SEEN_WITHIN_NS: u64 = 500_000_000;

/// What is known about the nodes involved in an anomaly.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeContext {
    /// What led to it, in a few words: `n5 was cut off and still answered as leader`. None if that is not known.
    pub(crate) gist: Option<String>,
    /// The details; empty if nothing is known.
    pub(crate) sentences: Vec<String>,
}

/// Collects the evidence for an anomaly.
pub(crate) fn evidence(run: &Run, timeline: &Timeline, anomaly: &Anomaly) -> NodeContext {
    // The time of an SQL test case is only that at which it was recorded.
    let is_sql = run
        .summary
        .checks
        .iter()
        .any(|it| partita_checker::Model::is_sql(&it.model));
    if is_sql || run.history.get(anomaly.culprit).is_none() {
        return NodeContext::default();
    }
    let context = Context {
        run,
        culprit: anomaly.culprit,
        labels: OpLabels::of(run, anomaly),
    };
    let (gist, claims) = context.claims(anomaly, timeline);
    NodeContext {
        gist: gist.map(|gist| context.gist_in_words(&gist)),
        sentences: claims
            .iter()
            .map(|claim| context.sentence(claim))
            .chain(defect_note(run))
            .collect(),
    }
}

/// A sentence that names the deliberate bug, if there was one.
pub(crate) fn defect_note(run: &Run) -> Option<String> {
    let defect = run.summary.defect.as_ref()?;
    Some(format!("The nodes ran with the deliberate bug {defect}."))
}

impl<'r> Context<'r> {
    fn claims(&self, anomaly: &Anomaly, timeline: &Timeline) -> (Option<Gist<'r>>, Vec<Claim<'r>>) {
        if anomaly.is_unreadable() {
            return (None, self.last_hit());
        }
        let (history, culprit) = (&self.run.history, self.culprit);
        let roles = Roles::of(timeline);
        let missed = missed_operation::missed(history, anomaly)
            .filter(|&id| self.operation(id).outcome == Outcome::Ok);
        // Without one, faults are placed by the last earlier operation. A script's story tells only some of the steps that
        // matter, so there it is the last that a fault on the culprit's node came after.
        let earlier = Vec::from_iter(
            missed_operation::earlier(history, anomaly)
                .into_iter()
                .map(|(id, _)| id),
        );
        let before_fault = || {
            earlier
                .iter()
                .find(|&&id| !self.labels.knows_model() && !self.between_on(id, culprit).is_empty())
        };
        let other = missed.or_else(|| before_fault().or(earlier.first()).copied());

        let answering = self.answering_claim(culprit, &roles);
        let other_answering = other.and_then(|id| self.answering_claim(id, &roles));
        let isolated = other.map_or(Vec::new(), |id| self.isolated(id));
        let undelivered = undelivered::claims(self.run, anomaly);
        let link_cut = undelivered.iter().find_map(|claim| match claim {
            Claim::LinkCut(cut) => Some(Gist::LinkCut(*cut)),
            _ => None,
        });
        let cut_off = |claim: &Option<Claim<'r>>| self.cut_off_gist(claim.as_ref()?);
        let by_isolation = |on: OpId| {
            isolated
                .iter()
                .find_map(|claim| self.isolation_gist(claim, missed?, on))
        };
        let hit_between = || {
            let fault = *self.between_on(other?, culprit).first()?;
            Some(Gist::HitBetween { fault, missed })
        };
        let at_writer = missed.and_then(|id| self.then_hit(id).or_else(|| by_isolation(id)));
        let at_reader = missed
            .and_then(|id| self.down_during(id))
            .or_else(|| by_isolation(culprit))
            .or_else(hit_between);
        // A loss is looked for where the write was; an old answer where it was given, if that is another node.
        let is_elsewhere = missed.is_some_and(|id| self.operation(id).node != self.operation(culprit).node);
        let [likelier, other_end] = match is_elsewhere && !anomaly.is_loss() {
            true => [at_reader, at_writer],
            false => [at_writer, at_reader],
        };
        let gists = [
            link_cut,
            cut_off(&answering),
            missed.and_then(|_| cut_off(&other_answering)),
            answering.as_ref().and_then(|claim| self.deposed(claim)),
            likelier,
            other_end,
            self.wrong_clock(),
        ];
        let first = other.unwrap_or(culprit);
        let mut claims = undelivered;
        claims.extend(self.led_at_first(&roles));
        claims.extend(answering.into_iter().chain(other_answering).chain(isolated));
        claims.extend(self.hit_claims(first).into_iter().chain(self.clock_claims(first)));
        claims.extend(self.traffic_claims(first));
        (gists.into_iter().flatten().next(), claims)
    }

    /// The reported role of the node that answered, and which nodes it was cut off from. Of another operation than
    /// the culprit, only what is unusual: that it led, or had no majority.
    fn answering_claim(&self, of: OpId, roles: &Roles<'_>) -> Option<Claim<'r>> {
        let (operation, nodes) = (self.operation(of), &self.run.summary.nodes);
        let (node, now, is_culprit) = (
            operation.deadline().and(operation.node)?,
            ended(&operation),
            of == self.culprit,
        );
        let cut = partitions::cut_off(&self.run.history, nodes, node, now);
        let cut = cut.filter(|cut| is_culprit || cut.without_majority_since().is_some());
        let is_elsewhere = operation.node != self.operation(self.culprit).node;
        // A single node has nobody to lead.
        let role = roles
            .at(node, now)
            .filter(|known| nodes.len() != 1 && (is_culprit || is_elsewhere && known.said.leads()));
        let newer = role.as_ref().filter(|_| is_culprit);
        let newer = newer.and_then(|known| roles.newer_leader(node, &known.said, now + SEEN_WITHIN_NS));
        (cut.is_some() || role.is_some()).then_some(Claim::Answering { of, cut, role, newer })
    }

    /// A leader may work out its answer, and step down before it sends it. Its role in the end then hides the cause.
    fn led_at_first(&self, roles: &Roles<'_>) -> Option<Claim<'r>> {
        let culprit = self.operation(self.culprit);
        let node = culprit.deadline().and(culprit.node)?;
        let (first, last) = (
            roles.at(node, culprit.invoked.time)?,
            roles.at(node, ended(&culprit))?,
        );
        (first.sure && first.said.leads() && !last.said.leads()).then_some(Claim::LedAtFirst(first))
    }

    fn cut_off_gist(&self, claim: &Claim<'r>) -> Option<Gist<'r>> {
        let Claim::Answering {
            of,
            cut: Some(cut),
            role,
            ..
        } = claim
        else {
            return None;
        };
        // When a leader is isolated, every other node is cut off from it, which says nothing about them.
        let since = cut.without_majority_since()?;
        // The answer to a request that was under way may have been ready before the cut.
        if since > self.operation(*of).invoked.time {
            return (*of != self.culprit).then_some(Gist::ThenCutOff {
                of: *of,
                is_after: false,
            });
        }
        let as_leader = role
            .as_ref()
            .is_some_and(|known| known.sure && known.said.leads());
        Some(Gist::AnsweredCutOff {
            of: *of,
            cut: cut.clone(),
            as_leader,
        })
    }

    fn deposed(&self, claim: &Claim<'r>) -> Option<Gist<'r>> {
        match claim {
            Claim::Answering {
                of,
                role: Some(known),
                newer: Some(newer),
                ..
            } if known.sure && newer.since <= ended(&self.operation(*of)) => {
                Some(Gist::Deposed(newer.clone()))
            }
            _ => None,
        }
    }

    /// The first time between an operation and the culprit's end that the node of either had no majority, unless it had none
    /// when it answered, which another claim says.
    fn isolated(&self, after: OpId) -> Vec<Claim<'r>> {
        let (run, both) = (self.run, [after, self.culprit].map(|id| self.operation(id)));
        let [from, until] = both.each_ref().map(ended);
        let first = |node| {
            let answers = [(both[0].node, from), (both[1].node, until)];
            let is_told = |it: &NoMajority| {
                answers
                    .iter()
                    .any(|(by, at)| *by == Some(node) && (it.from..=it.to).contains(at))
            };
            let mut times = without_majority(&run.history, &run.summary.nodes, node, until).into_iter();
            let during = times.find(|it| it.to > from && it.sure <= it.to && !is_told(it))?;
            Some(Claim::Isolated {
                node,
                during,
                is_over: during.to < until,
            })
        };
        let mut nodes = Vec::from_iter(both.iter().filter_map(|it| it.node));
        nodes.dedup();
        nodes.into_iter().filter_map(first).collect()
    }

    /// What it says of the missed operation that the node of `on` was isolated.
    fn isolation_gist(&self, claim: &Claim<'r>, of: OpId, on: OpId) -> Option<Gist<'r>> {
        let (missed, Claim::Isolated { node, during, .. }) = (self.operation(of), claim) else {
            return None;
        };
        match (Some(*node) == self.operation(on).node, Some(*node) == missed.node) {
            (true, true) => Some(Gist::ThenCutOff { of, is_after: true }),
            (true, false) if during.sure <= missed.invoked.time => Some(Gist::Away { of, fault: None }),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests;
