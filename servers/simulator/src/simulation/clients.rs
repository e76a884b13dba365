//! The clients: which node they ask, and when they time out.

use partita_protocols::{NodeId, Proposal, Query, Random, RequestId};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use crate::baseline_conditions::ClientBehaviour;
use crate::event::{Outcome, Request};
use crate::event_queue::{MILLISECOND, Time};
use crate::load::{ClientEvent, ClientEventKind, ClientRequest, ClientResponse, Load};

/// All clients.
pub(crate) struct Clients {
    random: Random,
    behaviour: ClientBehaviour,
    /// The nodes that they know.
    pub(crate) nodes: Vec<NodeId>,
    clients: Vec<Client>,
    pub(crate) load: Box<dyn Load>,
    pub(crate) writes: u64,
    pub(crate) reads: u64,
    /// The clients' requests and responses, if the run is traced.
    pub(crate) record: Option<Vec<ClientEvent>>,
}

#[derive(Clone, Debug)]
struct Client {
    /// The node that it takes for the leader.
    target: NodeId,
    /// What it waits for.
    in_flight: Option<InFlight>,
    /// Whether a check of its timeout is scheduled.
    has_timer: bool,
}

#[derive(Clone, Copy, Debug)]
struct InFlight {
    request: RequestId,
    writes: bool,
    /// When it times out.
    until: Time,
}

/// The state of a client's timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timeout {
    /// This request has timed out.
    Over(RequestId),
    /// This much time is left.
    Left(Time),
    /// The client is idle.
    NotNeeded,
}

impl Clients {
    pub(crate) fn new(
        random: Random,
        behaviour: ClientBehaviour,
        nodes: Vec<NodeId>,
        count: usize,
        load: Box<dyn Load>,
    ) -> Clients {
        let client = |&target: &NodeId| Client {
            target,
            in_flight: None,
            has_timer: false,
        };
        Clients {
            random,
            behaviour,
            // Each starts at another node, and soon learns who leads.
            clients: nodes.iter().map(client).cycle().take(count).collect(),
            nodes,
            load,
            writes: 0,
            reads: 0,
            record: None,
        }
    }

    /// Records a request or response. Call it while the target is still the node that was asked.
    fn note(&mut self, client: usize, time_us: Time, what: impl FnOnce() -> ClientEventKind) {
        if let Some(record) = &mut self.record {
            record.push(ClientEvent {
                time_us,
                client,
                node: self.clients[client].target,
                what: what(),
            });
        }
    }

    /// How long a request or its answer travels.
    pub(crate) fn delay(&mut self) -> Time {
        self.random.random_range(MILLISECOND / 2..self.behaviour.travel)
    }

    /// How long a client thinks before its next request.
    pub(crate) fn think_time(&mut self, now: Time) -> Time {
        match self.behaviour.burst {
            Some(every) => every - now % every,
            None => self.delay(),
        }
    }

    /// Clients that send in bursts mostly turn to a node that considers itself the leader.
    pub(crate) fn find_leader(&mut self, client: usize, leaders: impl FnOnce() -> Vec<NodeId>) {
        if self.behaviour.burst.is_some()
            && self.random.random_bool(0.7)
            && let Some(&leader) = leaders().choose(&mut self.random)
        {
            self.clients[client].target = leader;
        }
    }

    /// The client's next request, and the node that it goes to. That is its own choice, unless one is `given`.
    pub(crate) fn next(
        &mut self,
        client: usize,
        request: RequestId,
        given: Option<NodeId>,
        now: Time,
    ) -> Option<(NodeId, Request)> {
        let asked = self.load.ask(client, now)?;
        if let Some(node) = given {
            self.clients[client].target = node;
        } else if self.random.random_bool(self.behaviour.stray) {
            // Occasionally a client asks a node that nobody else does, such as a deposed leader.
            self.clients[client].target = self.any_node();
        }
        self.note(client, now, || ClientEventKind::Asked(asked.clone()));
        let me = &mut self.clients[client];
        me.in_flight = Some(InFlight {
            request,
            writes: matches!(asked, ClientRequest::Apply(_)),
            until: now + self.behaviour.timeout,
        });
        let asked = match asked {
            ClientRequest::Apply(command) => Request::Apply(Proposal { request, command }),
            ClientRequest::Query(command) => Request::Read(Query { request, command }),
        };
        Some((me.target, asked))
    }

    /// Restarts all random choices from this seed.
    pub(crate) fn reseed(&mut self, seed: u64) {
        self.random = Random::seed_from_u64(seed);
        self.load.reseed(seed);
    }

    /// Whether the client has a request in flight.
    pub(crate) fn is_busy(&self, client: usize) -> bool {
        self.clients[client].in_flight.is_some()
    }

    /// The clients that have no request in flight.
    pub(crate) fn idle(&self) -> Vec<usize> {
        (0..self.clients.len()).filter(|&it| !self.is_busy(it)).collect()
    }

    /// Whether this is the client's request in flight.
    pub(crate) fn waits_for(&self, client: usize, request: RequestId) -> bool {
        self.clients[client]
            .in_flight
            .is_some_and(|in_flight| in_flight.request == request)
    }

    /// Returns the delay of the timeout check to schedule, unless one is scheduled already: one timer serves all requests
    /// before it fires.
    pub(crate) fn start_timer(&mut self, client: usize) -> Option<Time> {
        let has_timer = std::mem::replace(&mut self.clients[client].has_timer, true);
        (!has_timer).then_some(self.behaviour.timeout)
    }

    /// Checks a client's timeout when its timer fires.
    pub(crate) fn timeout(&mut self, client: usize, now: Time) -> Timeout {
        let me = &mut self.clients[client];
        let timeout = match me.in_flight {
            Some(in_flight) if in_flight.until <= now => Timeout::Over(in_flight.request),
            Some(in_flight) => Timeout::Left(in_flight.until - now),
            None => Timeout::NotNeeded,
        };
        me.has_timer = matches!(timeout, Timeout::Left(_));
        timeout
    }

    /// Ends a client's request with an answer or a timeout. An error describes a violation.
    pub(crate) fn settle(&mut self, client: usize, outcome: Outcome, now: Time) -> Result<(), String> {
        let Some(InFlight { writes, .. }) = self.clients[client].in_flight.take() else {
            return Ok(());
        };
        let (ended, next) = match outcome {
            Outcome::Answer(answer) => {
                *(if writes { &mut self.writes } else { &mut self.reads }) += 1;
                (ClientResponse::Answer(answer), None)
            }
            Outcome::Refused(leader) => (
                ClientResponse::Refused,
                Some(leader.unwrap_or_else(|| self.any_node())),
            ),
            Outcome::Unknown => (ClientResponse::Unknown, Some(self.any_node())),
            Outcome::Done | Outcome::Rejected => return Err("was answered like an operator".to_owned()),
        };
        self.note(client, now, || ClientEventKind::Saw(ended.clone()));
        if let Some(next) = next {
            self.clients[client].target = next;
        }
        self.load.settle(client, ended, now)
    }

    fn any_node(&mut self) -> NodeId {
        self.nodes[self.random.random_range(0..self.nodes.len())]
    }
}
