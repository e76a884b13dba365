//! Carries the requests of clients and of the operator to nodes, and the answers back.

use partita_protocols::{Administration, NodeId, Protocol, RequestId};

use super::Simulation;
use super::clients::Timeout;
use crate::event::{Event, NodeEvent, Outcome, Request};
use crate::event_queue::{MILLISECOND, Time};
use crate::run_result::Violation;
use crate::schedule::Turn;
use crate::trace::{EventKind, shortened};

/// How long an idle client waits before it tries again.
const IDLE: Time = 5 * MILLISECOND;

/// Spreads times over seeds. It is odd, so different times give different seeds.
const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;

/// The sender of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Requester {
    Client(usize),
    Operator,
}

impl<P: Protocol> Simulation<P> {
    fn new_request(&mut self, requester: Requester) -> RequestId {
        self.requesters.push(requester);
        RequestId(self.requesters.len() as u64)
    }

    pub(crate) fn ask(&mut self, client: usize) {
        if self.clients.is_busy(client) {
            // Its turn comes when it is free.
            self.after(IDLE, Event::ClientNext(client));
            return;
        }
        if self.independent_turns {
            let (now, client) = (self.cluster.now, client as u64 + 1);
            self.clients
                .reseed(self.seed ^ now.wrapping_mul(SPREAD).wrapping_mul(client));
        }
        self.clients.find_leader(client, || self.cluster.leaders());
        let request = self.new_request(Requester::Client(client));
        let Some((node, asked)) = self.clients.next(client, request, self.cluster.now) else {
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
            return Some("there is no leader");
        };
        self.administer(leader, what);
        None
    }

    pub(crate) fn administer(&mut self, node: NodeId, what: Administration) {
        let request = self.new_request(Requester::Operator);
        self.operator.ask(request, what, &mut self.cluster.counts);
        let asked = Request::Administer { request, what };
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
            Some(Requester::Operator) => {
                let counts = &mut self.cluster.counts;
                if let Some((delay, node)) = self.operator.settle(request, &outcome, counts) {
                    self.after(delay, Event::Retire(node));
                }
            }
            None => {}
        }
    }
}
