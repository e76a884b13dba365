//! Carries out the effects that a user's host has written.

use std::fmt::Write as _;

use partita_protocols::{NodeId, RequestId, Role, Status, WriteId, store};

use super::{CallOutcome, Exited, FailedAssertion, Piped, PipedNode};
use crate::cluster::{Cluster, Members};
use crate::event::{NodeEvent, Outcome};
use crate::host::effect::{Answer, Effect};
use crate::host::node_log::Seen;
use crate::trace::{EventKind, shortened};

/// Names with numbers in them would never end.
const ASSERTIONS_MAX: usize = 20;

impl Cluster<Piped<'_>> {
    fn change(&mut self, id: NodeId, change: impl FnOnce(&mut PipedNode)) {
        if let Some(node) = self.nodes.get_mut(&id) {
            change(&mut node.hosted);
        }
    }

    /// Carries out an effect. Returns its node if that has sent or written. The error is what the line should have been.
    pub(super) fn apply(&mut self, effect: Effect<'_>, line: &str) -> Result<Option<NodeId>, &'static str> {
        if let Effect::Send { from: node, .. }
        | Effect::Store { node, .. }
        | Effect::Status { node, .. }
        | Effect::Exit(node) = effect
            && !self.nodes.get(&node).is_some_and(|it| it.is_up)
        {
            return Err("no effect of a node that is down");
        }
        match effect {
            Effect::Send { from, to, id, text } => {
                self.change(from, |it| it.has_spoken = true);
                self.moments.see_message(from, to, self.now);
                let is_rare = self.host.sent.add(text, to, id);
                self.send(from, to, id, is_rare, |_| shortened(text.to_owned()));
                return Ok(Some(from));
            }
            Effect::Store { node, id } => {
                let writes = self.nodes.get_mut(&node).map(|it| &mut it.hosted.writes);
                if writes.and_then(|it| it.insert(id, false)).is_some() {
                    return Err("a new ID for each write");
                }
                self.change(node, |it| it.has_spoken = false);
                self.store(node, WriteId(id), None);
                return Ok(Some(node));
            }
            Effect::Answer { request, answer } => self.answer(request, answer)?,
            Effect::Status {
                node,
                role,
                term,
                position,
                members,
            } => {
                let status = Status {
                    role,
                    term,
                    leader: None,
                    commit: position,
                    applied: position,
                    last_index: position,
                    snapshot_index: 0,
                };
                self.take_status(node, status, members);
            }
            Effect::Exit(node) => {
                // Libraries also end a leader that has lost its vote, and a newcomer that reads members without itself.
                if !self.nodes[&node].hosted.is_stopping && !self.changed_members.contains(&node) {
                    self.host.node_log.note(self.now, node, Seen::Exit);
                }
                // A request of this batch may have come after the exit.
                let batch_began = self.host.flushed_at[0];
                self.change(node, |it| {
                    it.has_exited = true;
                    it.unanswered.retain(|_, request| request.since < batch_began);
                });
                let (incarnation, event) = (self.nodes[&node].incarnation, Exited);
                self.events.at(0, node, NodeEvent::Own { incarnation, event });
            }
            Effect::Log(node, text) => {
                let text = || EventKind::Logged { text: text.into() };
                self.recorder.note(self.now, Some(node), text);
            }
            Effect::Panic(node) => self.host.panicked = Some(node),
            Effect::Stack(line) => self
                .host
                .caught_panic
                .get_or_insert_default()
                .extend([line, "\n"]),
            Effect::Assertion(node, name) => {
                let (failed, name) = (&mut self.host.failed_assertions, shortened(name.to_owned()));
                if failed.len() < ASSERTIONS_MAX && failed.iter().all(|it| it.name != name) {
                    failed.push(FailedAssertion {
                        node,
                        name,
                        time_us: self.now,
                    });
                }
            }
            Effect::Reached(name) => {
                let mut declared = self.host.declared.failure_points.iter();
                let point = declared.find(|it| *it == name);
                (self.host.reached_points).insert(point.ok_or("a failure point of the definition")?.clone());
            }
            Effect::Event => {
                let host = &mut self.host;
                if host.traced_at.replace(self.now) != Some(self.now) {
                    // A step comes before the answers of its batch, which it may have caused.
                    let time_ns = (self.now * 1_000).saturating_sub(1);
                    let _ = writeln!(host.trace, r#"{{"e":"clock","time":{time_ns}}}"#);
                }
                host.trace.extend([line, "\n"]);
            }
            Effect::Done => {}
        }
        Ok(None)
    }

    fn take_status(&mut self, id: NodeId, status: Status, members: Members) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        // A node that catches up passes through the members of the past.
        if status.role == Role::Leader && !members.voters.is_empty() {
            (self.host.node_log.voters.entry(members.voters.len())).or_insert(self.now);
        }
        let earlier = std::mem::replace(&mut node.hosted.members, members);
        let is_reconfigured = !earlier.voters.is_empty() && earlier != node.hosted.members;
        let before = node.status;
        node.has_shown_life = true;
        self.contenders
            .extend((status.role != Role::Follower).then_some(id));
        self.host.node_log.see(self.now, id, status);
        self.moments.see_status(id, before, status, is_reconfigured);
        let leaderships = self.counts.leaderships;
        self.observe(id, status);
        if self.counts.leaderships > leaderships {
            self.host.sent.outdate();
        }
        if before.is_none_or(|it| it.applied != status.applied) {
            let index = status.applied;
            self.recorder
                .note(self.now, Some(id), || EventKind::Applied { index });
        }
    }

    fn answer(&mut self, request: u64, answer: Answer<'_>) -> Result<(), &'static str> {
        for node in self.nodes.values_mut() {
            node.hosted.unanswered.remove(&request);
        }
        let open = self.host.open.remove(&request);
        let Some(call) = open.ok_or("at most one answer to each request")? else {
            let outcome = match answer {
                Answer::Ok(_) => Outcome::Done,
                Answer::Fail(_) => Outcome::Rejected,
                Answer::Info(_) => Outcome::Unknown,
            };
            self.outcomes.push((RequestId(request), outcome));
            return Ok(());
        };
        self.change(self.host.calls[call].node, |it| it.has_spoken = true);
        let (is_repeated, call) = (self.host.repeated.contains(&call), &mut self.host.calls[call]);
        let (ended, outcome) = match answer {
            Answer::Ok(result) => {
                let is_healed = self.healed_at.is_some_and(|it| it <= call.began_us);
                let is_calm = u64::from(is_healed && !self.away.contains(&call.node));
                let list = if call.value.is_some() {
                    self.counts.calm_writes += is_calm;
                    self.moments.see_success(call.node);
                    Vec::new()
                } else {
                    self.counts.calm_reads += is_calm;
                    self.read_at = self.read_at.max(call.began_us);
                    serde_json::from_str(result).map_err(|_| "the list of a read, such as [1,2] or []")?
                };
                (CallOutcome::Ok(list), Outcome::Answer(store::Answer::Done))
            }
            Answer::Fail(why) if is_repeated => (CallOutcome::Info(why.into()), Outcome::Refused(None)),
            Answer::Fail(why) => (CallOutcome::Fail(why.into()), Outcome::Refused(None)),
            Answer::Info(why) => (CallOutcome::Info(why.into()), Outcome::Unknown),
        };
        call.ended = Some((self.now, ended));
        self.outcomes.push((RequestId(request), outcome));
        Ok(())
    }
}
