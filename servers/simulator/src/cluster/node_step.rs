//! The events that reach a node, and what its effects do to the disk and the network.

use partita_protocols::{NodeId, Role, Status, WriteId};
use rand::RngExt;

use super::network::Deliveries;
use super::{Cluster, Purpose};
use super::{Host, Step};
use crate::event::NodeEvent;
use crate::event_queue::{MILLISECOND, Time};
use crate::run_result::Violation;
use crate::trace::EventKind;

impl<H: Host> Cluster<H> {
    /// Handles an event at a node.
    pub(crate) fn handle(
        &mut self,
        id: NodeId,
        event: NodeEvent<H::Message, H::Event>,
    ) -> Result<(), Violation> {
        let Some(node) = self.nodes.get_mut(&id) else {
            return Ok(());
        };
        if !node.is_up {
            if let NodeEvent::Deliver { from, number, .. } = event {
                self.lose(from, id, number);
            }
            return Ok(());
        }
        if let (NodeEvent::Synced { .. }, Some(stuck)) = (&event, &mut node.stuck_syncs) {
            stuck.push(event);
            return Ok(());
        }
        if let NodeEvent::Synced { incarnation, last } = event
            && incarnation == node.incarnation
        {
            // The disk keeps working while the process is paused; the process finds out later.
            self.recorder
                .note(self.now, Some(id), || EventKind::Synced { write: last.0 });
            H::end_write(self, id, last);
            return Ok(());
        }
        if let Some(backlog) = &mut node.backlog {
            backlog.push(event);
            return Ok(());
        }
        let (current, at_sync) = (node.incarnation, node.at_sync);
        if node.clock.keeps_time() {
            self.catch_up(id)?;
        }
        let step = match event {
            NodeEvent::Tick { incarnation } if incarnation == current => {
                self.catch_up(id)?;
                self.schedule_tick(id);
                return Ok(());
            }
            NodeEvent::SyncCrash { incarnation } if incarnation == current => {
                if let Some(unsynced) = at_sync {
                    self.counts.crashes_at_sync += 1;
                    self.end(id, unsynced);
                }
                return Ok(());
            }
            NodeEvent::Claimed { incarnation, last } if incarnation == current => Step::Stored(last),
            NodeEvent::Own { incarnation, event } if incarnation == current => Step::Own(event),
            NodeEvent::Tick { .. }
            | NodeEvent::Claimed { .. }
            | NodeEvent::Synced { .. }
            | NodeEvent::SyncCrash { .. }
            | NodeEvent::Own { .. } => return Ok(()),
            NodeEvent::Deliver { from, number, .. } if self.network.cut.has(from, id) => {
                self.lose(from, id, number);
                return Ok(());
            }
            NodeEvent::Deliver { from, .. } if self.network.held.has(from, id) => {
                self.held_messages.push((id, event));
                return Ok(());
            }
            NodeEvent::Deliver {
                from,
                number,
                message,
            } => {
                self.recorder.note(self.now, Some(id), || EventKind::Delivered {
                    message: number,
                    from: from.to_string(),
                });
                self.fingerprint.delivery(id, number);
                Step::Receive { from, message }
            }
            NodeEvent::Request(request) => Step::Request(request),
        };
        H::step(self, id, step)
    }

    fn lose(&mut self, from: NodeId, to: NodeId, message: u64) {
        self.counts.messages_lost += 1;
        self.recorder.note(self.now, Some(to), || EventKind::Lost {
            message,
            from: from.to_string(),
        });
    }

    /// Delivers the messages that were held back, in their order. Those of links that are still held wait again.
    pub(crate) fn release_messages(&mut self) {
        for (to, event) in self.held_messages.drain(..) {
            self.events.at(0, to, event);
        }
    }

    /// A node has taken a step, and has this status.
    pub(crate) fn observe(&mut self, id: NodeId, status: Status) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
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
            (self.last_leadership, self.last_leader) = (status.term, Some(id));
            self.counts.leaderships += 1;
        }
    }

    /// A node sends a message.
    pub(crate) fn send(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: H::Message,
        is_rare: bool,
        describe: impl FnOnce(&H::Message) -> String,
    ) {
        self.messages += 1;
        if let Some(node) = self.nodes.get_mut(&from) {
            node.sent_at = self.now;
        }
        let number = self.messages;
        self.recorder.note(self.now, Some(from), || EventKind::Sent {
            message: number,
            to: to.to_string(),
            text: describe(&message),
        });
        if let Some(random) = self.local_random(Purpose::Message, from, to) {
            self.network.random = random;
        }
        let mut deliver = |delay, message| {
            let event = NodeEvent::Deliver {
                from,
                number,
                message,
            };
            self.events.at(delay, to, event);
        };
        match self.network.deliveries(from, to, is_rare, self.now) {
            Deliveries::None => self.lose(from, to, number),
            Deliveries::One(delay) => deliver(delay, message),
            Deliveries::Two(delay, again) => {
                deliver(delay, message.clone());
                deliver(again, message);
            }
        }
    }

    /// A node begins to make a write durable. That `lasts` so long, or else as long as is drawn for its disk.
    pub(crate) fn store(&mut self, id: NodeId, last: WriteId, lasts: Option<Time>) {
        if let Some(random) = self.local_random(Purpose::Write, id, id) {
            self.disk_random = random;
        }
        self.writes += 1;
        let is_steady = self.conditions.has_steady_disks;
        let (Some(node), random) = (self.nodes.get(&id), &mut self.disk_random) else {
            return;
        };
        let delay = lasts.unwrap_or_else(|| {
            if node.has_slow_disk {
                random.random_range(50 * MILLISECOND..400 * MILLISECOND)
            } else if random.random_bool(0.01) && !is_steady {
                random.random_range(20 * MILLISECOND..150 * MILLISECOND)
            } else {
                random.random_range(MILLISECOND / 2..5 * MILLISECOND)
            }
        });
        let incarnation = node.incarnation;
        if node.at_sync.is_some() {
            let until = random.random_range(0..=delay);
            self.events.at(until, id, NodeEvent::SyncCrash { incarnation });
        }
        self.events.at(delay, id, NodeEvent::Synced { incarnation, last });
    }

    /// Tells a node, once it runs, that a write is durable.
    pub(crate) fn claim(&mut self, id: NodeId, last: WriteId) {
        if let Some(incarnation) = self.nodes.get(&id).map(|it| it.incarnation) {
            self.events.at(0, id, NodeEvent::Claimed { incarnation, last });
        }
    }
}
