//! One step of a node, and what its effects do to disk, network and store.

use partita_protocols::{Effect, Encode as _, Input, NodeId, Protocol, Role};
use rand::RngExt;

use super::Cluster;
use super::network::Deliveries;
use super::node::AtSync;
use crate::event::{NodeEvent, Outcome, Request};
use crate::event_queue::MILLISECOND;
use crate::invariants::{self, Observed};
use crate::run_result::Violation;
use crate::trace::{EventKind, shortened};

impl<P: Protocol> Cluster<P> {
    /// Handles an event at a node.
    pub(crate) fn handle(&mut self, id: NodeId, event: NodeEvent<P::Message>) -> Result<(), Violation> {
        let Some(node) = self.nodes.get_mut(&id) else {
            return Ok(());
        };
        if node.core.is_none() {
            if let NodeEvent::Deliver { from, number, .. } = event {
                self.lose(from, id, number);
            }
            return Ok(());
        }
        if let NodeEvent::Synced { incarnation, last } = event
            && incarnation == node.incarnation
        {
            // The disk keeps working while the process is paused; the process finds out later.
            node.end_sync(last);
            self.recorder
                .note(self.now, Some(id), || EventKind::Synced { write: last.0 });
            if !node.disk.lies() {
                self.events.at(0, id, NodeEvent::Claimed { incarnation, last });
            }
            self.sync(id);
            return Ok(());
        }
        if let Some(backlog) = &mut node.backlog {
            backlog.push(event);
            return Ok(());
        }
        let current = node.incarnation;
        if node.clock.keeps_time() {
            self.catch_up(id)?;
        }
        let Some(node) = self.nodes.get_mut(&id) else {
            return Ok(());
        };
        let input = match event {
            NodeEvent::Tick { incarnation } if incarnation == current => {
                self.catch_up(id)?;
                self.schedule_tick(id);
                return Ok(());
            }
            NodeEvent::SyncCrash { incarnation } if incarnation == current => {
                let what = node.at_sync;
                self.counts.crashes_at_sync += u64::from(what.is_some());
                match what {
                    Some(AtSync::Crash) => self.crash(id),
                    Some(AtSync::Tear) => self.tear(id),
                    None => false,
                };
                return Ok(());
            }
            NodeEvent::Claimed { incarnation, last } if incarnation == current => Input::Persisted(last),
            NodeEvent::Tick { .. }
            | NodeEvent::Claimed { .. }
            | NodeEvent::Synced { .. }
            | NodeEvent::SyncCrash { .. } => return Ok(()),
            NodeEvent::Deliver { from, number, .. } if self.network.is_cut(from, id) => {
                self.lose(from, id, number);
                return Ok(());
            }
            NodeEvent::Deliver {
                from,
                number,
                message,
            } => {
                self.recorder.note(self.now, Some(id), || delivered(number, from));
                self.fingerprint.delivery(id, number);
                Input::Receive { from, message }
            }
            NodeEvent::Request(Request::Apply(proposal)) => Input::Propose(vec![proposal]),
            NodeEvent::Request(Request::Read(query)) => {
                node.reads.insert(query.request, query.command.clone());
                Input::Read(vec![query])
            }
            NodeEvent::Request(Request::Administer { request, what }) => Input::Administer { request, what },
            NodeEvent::Copied {
                incarnation,
                index,
                state,
            } if incarnation == current => Input::SnapshotTaken { index, state },
            NodeEvent::Copied { .. } => return Ok(()),
        };
        self.step(id, input)
    }

    fn lose(&mut self, from: NodeId, to: NodeId, message: u64) {
        self.counts.messages_lost += 1;
        self.recorder.note(self.now, Some(to), || EventKind::Lost {
            message,
            from: from.to_string(),
        });
    }

    pub(crate) fn step(&mut self, id: NodeId, input: Input<P::Message>) -> Result<(), Violation> {
        let Some(node) = self.nodes.get_mut(&id) else {
            return Ok(());
        };
        let Some(core) = &mut node.core else {
            return Ok(());
        };
        self.counts.steps += 1;
        let mut effects = std::mem::take(&mut self.effects);
        let ticks = matches!(input, Input::Tick);
        self.fingerprint.input(id, &input);
        core.step(input, &mut effects);
        if ticks && effects.is_empty() && node.status == Some(core.status()) {
            // Most ticks. Nothing that an invariant looks at has changed.
            self.effects = effects;
            return Ok(());
        }
        let installs = |effect: &&Effect<_>| matches!(effect, Effect::Restore { .. });
        self.counts.installed += effects.iter().filter(installs).count() as u64;
        self.finish_step(id, effects)
    }

    /// Checks the invariants after a step, and carries out its effects.
    pub(crate) fn finish_step(
        &mut self,
        id: NodeId,
        mut effects: Vec<Effect<P::Message>>,
    ) -> Result<(), Violation> {
        self.observe(id, &effects)?;
        for effect in effects.drain(..) {
            self.fingerprint.effect(&effect);
            if self.recorder.is_on() {
                self.recorder.effect(self.now, id, &effect);
            }
            self.apply(id, effect)?;
        }
        self.effects = effects;
        self.sync(id);
        Ok(())
    }

    fn observe(&mut self, id: NodeId, effects: &[Effect<P::Message>]) -> Result<(), Violation> {
        let Some(node) = self.nodes.get_mut(&id) else {
            return Ok(());
        };
        let Some(core) = &node.core else {
            return Ok(());
        };
        let status = core.status();
        let before = node.status.replace(status);
        self.has_committed |= status.commit > 0;
        if let (Some(guided_faults), Some(before)) = (&mut self.guided_faults, &before) {
            guided_faults.see(id, before, &status);
        }
        let same = before.is_some_and(|before| (before.role, before.term) == (status.role, status.term));
        if self.recorder.is_on() && !same {
            self.recorder.note(self.now, Some(id), || EventKind::Became {
                role: status.role.name().to_owned(),
                term: status.term,
            });
        }
        if status.role == Role::Leader && status.term > self.last_leadership {
            self.last_leadership = status.term;
            self.counts.leaderships += 1;
        }
        let observed = Observed {
            node: id,
            core,
            status,
            effects,
        };
        invariants::check(&mut self.invariants, &observed)
    }

    fn apply(&mut self, id: NodeId, effect: Effect<P::Message>) -> Result<(), Violation> {
        let Some(node) = self.nodes.get_mut(&id) else {
            return Ok(());
        };
        let mut settle = |request, outcome| self.outcomes.push((request, outcome));
        match effect {
            Effect::Persist { write, record } => {
                node.disk.append(write, record);
                node.claim_if_lying(write, &mut self.events);
            }
            Effect::Compact {
                write,
                snapshot,
                records,
            } => {
                self.counts.snapshots += 1;
                node.disk.compact(write, snapshot, records);
                node.claim_if_lying(write, &mut self.events);
            }
            Effect::TakeSnapshot => {
                let delay = self.disk_random.random_range(0..20 * MILLISECOND);
                let event = NodeEvent::Copied {
                    incarnation: node.incarnation,
                    index: node.applied,
                    state: node.store.snapshot().to_bytes().into(),
                };
                self.events.at(delay, id, event);
            }
            Effect::Restore { index, state } => {
                self.counts.restored += 1;
                node.applied = index;
                node.store
                    .restore(&state)
                    .map_err(|error| decoding(id, index, &error))?;
            }
            Effect::Send { to, message } => {
                self.messages += 1;
                let number = self.messages;
                self.recorder
                    .note(self.now, Some(id), || sent::<P>(number, to, &message));
                self.recorder.note_kind(number, || P::kind_of_message(&message));
                let mut deliver = |delay, message| {
                    let from = id;
                    let event = NodeEvent::Deliver {
                        from,
                        number,
                        message,
                    };
                    self.events.at(delay, to, event);
                };
                match self.network.deliveries(id, to) {
                    Deliveries::None => self.lose(id, to, number),
                    Deliveries::One(delay) => deliver(delay, message),
                    Deliveries::Two(delay, again) => {
                        deliver(delay, message.clone());
                        deliver(again, message);
                    }
                }
            }
            Effect::Apply {
                command,
                request,
                index,
            } => {
                if index != node.applied + 1 {
                    let what = format!("index {index} was applied right after index {}", node.applied);
                    return Err(Violation::new("order of application", Some(id), what));
                }
                node.applied = index;
                let Some(command) = command else { return Ok(()) };
                let answer = node
                    .store
                    .apply_bytes(&command)
                    .map_err(|error| decoding(id, index, &error))?;
                if let Some(request) = request {
                    settle(request, Outcome::Answer(answer));
                }
            }
            Effect::ReadReady(request) => {
                if let Some(command) = node.reads.remove(&request) {
                    let answer = node
                        .store
                        .query_bytes(&command)
                        .map_err(|error| decoding(id, node.applied, &error))?;
                    settle(request, Outcome::Answer(answer));
                }
            }
            Effect::Refuse { request, leader } => {
                node.reads.remove(&request);
                settle(request, Outcome::Refused(leader));
            }
            Effect::Unknown(request) => {
                node.reads.remove(&request);
                settle(request, Outcome::Unknown);
            }
            Effect::Done(request) => settle(request, Outcome::Done),
            Effect::Reject { request, .. } => settle(request, Outcome::Rejected),
        }
        Ok(())
    }

    /// Begins a sync, if one is needed and none is under way.
    fn sync(&mut self, id: NodeId) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        if let Some((last, delay)) = node.disk.begin_sync(&mut self.disk_random) {
            let incarnation = node.incarnation;
            if node.at_sync.is_some() {
                let until = self.disk_random.random_range(0..=delay);
                self.events.at(until, id, NodeEvent::SyncCrash { incarnation });
            }
            self.events.at(delay, id, NodeEvent::Synced { incarnation, last });
        }
    }
}

fn sent<P: Protocol>(message: u64, to: NodeId, what: &P::Message) -> EventKind {
    let parts = Vec::from_iter(P::describe(what).iter().map(ToString::to_string));
    EventKind::Sent {
        message,
        to: to.to_string(),
        text: shortened(if parts.is_empty() {
            format!("{what:?}")
        } else {
            parts.join("; ")
        }),
    }
}

fn delivered(message: u64, from: NodeId) -> EventKind {
    EventKind::Delivered {
        message,
        from: from.to_string(),
    }
}

fn decoding(node: NodeId, index: u64, error: &dyn std::fmt::Display) -> Violation {
    let what = format!("the command at index {index} is not understood: {error}");
    Violation::new("decoding", Some(node), what)
}
