//! Carries the requests of clients and of the operator to nodes, and the answers back.

use partita_protocols::{Administration, NodeId, Proposal, RequestId};

use super::Simulation;
use super::clients::Timeout;
use crate::cluster::{Host, number};
use crate::event::{Event, NodeEvent, Outcome, Request};
use crate::event_queue::{MILLISECOND, Time};
use crate::load::ClientRequest;
use crate::run_result::Violation;
use crate::schedule::{Fault, Turn};
use crate::trace::{EventKind, shortened};

/// How long an idle client waits before it tries again.
const IDLE: Time = 5 * MILLISECOND;

const NO_LEADER: &str = "there is no leader";

/// Spreads times over seeds. It is odd, so different times give different seeds.
const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;

/// The sender of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Requester {
    Client(usize),
    /// With the number of the fault in the schedule.
    Operator(usize),
}

impl<H: Host> Simulation<H> {
    fn new_request(&mut self, requester: Requester) -> RequestId {
        self.requesters.push(requester);
        RequestId(self.requesters.len() as u64)
    }

    pub(crate) fn ask(&mut self, client: usize) {
        let now = self.cluster.now;
        let rests = self.rests > 0 || self.recovery.as_ref().is_some_and(|it| it.rests(now));
        if self.clients.is_busy(client) || rests {
            // Its turn comes when it is free.
            self.after(IDLE, Event::ClientNext(client));
            return;
        }
        if self.independent_turns {
            let client = client as u64 + 1;
            self.clients
                .reseed(self.seed ^ now.wrapping_mul(SPREAD).wrapping_mul(client));
        }
        self.recovery.iter_mut().for_each(|it| it.note_request(now));
        let leaders = || self.cluster.leaders().map(|it| it.0).collect();
        self.clients.find_leader(client, leaders);
        let request = self.new_request(Requester::Client(client));
        let given = (self.recovery.as_ref()).and_then(|it| it.node_to_ask(&self.cluster, request));
        let Some((node, asked)) = self.clients.next(client, request, given, now) else {
            self.after(IDLE, Event::ClientNext(client));
            return;
        };
        self.turns.push(Turn {
            at_us: self.cluster.now,
            client,
        });
        self.note(Some(node), || EventKind::Asked {
            request: request.0,
            by: format!("c{client}"),
            text: asked.text(),
        });
        let delay = self.clients.delay();
        self.cluster.events.at(delay, node, NodeEvent::Request(asked));
        if let Some(timeout) = self.clients.start_timer(client) {
            self.after(timeout, Event::ClientTimeout(client));
        }
    }

    /// Sends a node the load's next append, for which no client waits.
    pub(super) fn append_alone(&mut self, node: NodeId) {
        let mut asked = std::iter::from_fn(|| self.clients.load.ask(0, self.cluster.now));
        let Some(ClientRequest::Apply(command)) = asked.find(|it| matches!(it, ClientRequest::Apply(_)))
        else {
            return;
        };
        let request = self.new_request(Requester::Client(0));
        self.recovery
            .iter_mut()
            .for_each(|it| it.note_lone_append(request));
        let asked = Request::Apply(Proposal { request, command });
        self.cluster.events.at(IDLE, node, NodeEvent::Request(asked));
    }

    /// A client's timer fires: its request times out, or the timer is set again.
    pub(crate) fn check_timeout(&mut self, client: usize) -> Result<(), Violation> {
        match self.clients.timeout(client, self.cluster.now) {
            Timeout::Over(request) => self.settle(client, request, Outcome::Unknown),
            Timeout::Left(timeout) => {
                self.after(timeout, Event::ClientTimeout(client));
                Ok(())
            }
            Timeout::NotNeeded => Ok(()),
        }
    }

    pub(crate) fn settle(
        &mut self,
        client: usize,
        request: RequestId,
        outcome: Outcome,
    ) -> Result<(), Violation> {
        if !self.clients.waits_for(client, request) {
            return Ok(());
        }
        let now = self.cluster.now;
        let settled = self.clients.settle(client, outcome, now);
        settled.map_err(|what| Violation::new("linearizability", None, what))?;
        let delay = self.clients.think_time(now);
        if self.script.is_none() {
            self.after(delay, Event::ClientNext(client));
        }
        Ok(())
    }

    /// Sends an operator's request to the leader. Returns the reason if that is not possible.
    pub(crate) fn ask_leader(&mut self, what: Administration) -> Option<&'static str> {
        let Some(leader) = self.cluster.leader() else {
            return Some(NO_LEADER);
        };
        self.administer(leader, what);
        None
    }

    /// Asks the leader for the changes of a fault, as one command. Returns the reason if that is not possible.
    pub(crate) fn change_members(&mut self, fault: &Fault) -> Option<&'static str> {
        let Some(leader) = self.cluster.leader() else {
            return Some(NO_LEADER);
        };
        let (request, mut words) = (self.new_request(Requester::Operator(self.last_fault)), Vec::new());
        for (at, part) in fault.parts().into_iter().enumerate() {
            let (command, node, what) = match part {
                Fault::AddMember(node) => ("voter", node, Some(Administration::AddMember(node))),
                Fault::AddLearner(node) => ("learner", node, Some(Administration::AddMember(node))),
                Fault::RemoveMember(node) => ("remove", node, Some(Administration::RemoveMember(node))),
                Fault::Demote(node) => ("demote", node, None),
                _ => continue,
            };
            words.push((command, number(&node).to_owned()));
            // The operator keeps one change for each request. Those that get no answer may have happened, which is safe to assume.
            let own = if at == 0 {
                request
            } else {
                self.new_request(Requester::Operator(self.last_fault))
            };
            what.into_iter()
                .for_each(|it| self.operator.ask(own, it, &mut self.cluster.counts));
        }
        let (command, arguments) = match &words[..] {
            [only] => only.clone(),
            all => (
                "change",
                Vec::from_iter(all.iter().map(|it| format!("{} {}", it.0, it.1))).join(" "),
            ),
        };
        self.send_as_operator(
            leader,
            request,
            Request::OfHost {
                request,
                command,
                arguments,
            },
        );
        None
    }

    /// Sends a command to a node of a user's host.
    pub(crate) fn ask_host(&mut self, node: NodeId, command: &'static str, arguments: String) {
        let request = self.new_request(Requester::Operator(self.last_fault));
        self.send_as_operator(
            node,
            request,
            Request::OfHost {
                request,
                command,
                arguments,
            },
        );
    }

    pub(crate) fn administer(&mut self, node: NodeId, what: Administration) {
        let request = self.new_request(Requester::Operator(self.last_fault));
        self.operator.ask(request, what, &mut self.cluster.counts);
        self.send_as_operator(node, request, Request::Administer { request, what });
    }

    fn send_as_operator(&mut self, node: NodeId, request: RequestId, asked: Request) {
        if self.conditions.draws_locally {
            self.operator
                .reseed(self.seed ^ self.cluster.now.wrapping_mul(SPREAD));
        }
        self.note(Some(node), || EventKind::Asked {
            request: request.0,
            by: "operator".to_owned(),
            text: asked.text(),
        });
        self.cluster
            .events
            .at(self.operator.delay(), node, NodeEvent::Request(asked));
    }

    /// Schedules the answers to the requests that the last event ended.
    pub(crate) fn answer_all(&mut self) {
        let mut outcomes = std::mem::take(&mut self.cluster.outcomes);
        for (request, outcome) in outcomes.drain(..) {
            self.answer(request, outcome);
        }
        // The buffer is reused.
        self.cluster.outcomes = outcomes;
    }

    /// Sends the answer to a request that has ended at its node.
    fn answer(&mut self, request: RequestId, outcome: Outcome) {
        self.recovery.iter_mut().for_each(|it| it.note_answer(request));
        self.note(None, || EventKind::Ended {
            request: request.0,
            text: shortened(outcome.to_string()),
        });
        match self.requesters.get(request.0 as usize - 1) {
            Some(&Requester::Client(client)) => {
                let delay = self.clients.delay();
                self.after(
                    delay,
                    Event::Answer {
                        client,
                        request,
                        outcome,
                    },
                );
            }
            Some(&Requester::Operator(fault)) => {
                let is_refused = outcome == Outcome::Rejected && self.recovery.is_some();
                if let Some(log) = self.fault_log.as_mut().filter(|_| is_refused) {
                    log.refuse(fault);
                }
                let counts = &mut self.cluster.counts;
                // Only the library of a host can know when a removed node is no longer needed, so such a node keeps running.
                let removed = self.operator.settle(request, &outcome, counts);
                if let Some((delay, node)) = removed.filter(|_| self.recovery.is_none()) {
                    self.after(delay, Event::Retire(node));
                }
            }
            None => {}
        }
    }
}
