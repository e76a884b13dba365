//! Ballots: proposal numbers that are ordered, disjoint between nodes, and never reused.

use std::fmt;

use super::defects;
use super::node::Paxos;
use super::wal_record::Change;
use crate::coded;
use crate::config::NodeId;
use crate::protocol::{Command, WriteId};

/// How many rounds are reserved by one write.
const RESERVED_AT_ONCE: u64 = 100;

/// The number of a proposal. Two nodes never have the same, since it ends with the node's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ballot {
    /// Roughly, the number of attempts.
    pub round: u64,
    /// The proposer.
    pub node: NodeId,
}

/// `7.n2`.
impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.round, self.node)
    }
}

/// A proposal: a value and its number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Numbered {
    /// The number.
    pub ballot: Ballot,
    /// The value.
    pub value: Command,
}

/// Which rounds this node may use. "Each proposer remembers (in stable storage) the highest-numbered proposal
/// it has tried to issue" (paper 2.5). Here the rounds are reserved a hundred at a time, so that most ballots
/// need no write of their own; and a node that starts again begins above all that it ever reserved.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    /// The rounds of this incarnation are above this one.
    pub(super) base: u64,
    /// The last round that is reserved.
    pub(super) reserved: u64,
    /// The write that says so.
    pub(super) write: WriteId,
    /// The highest round that this node has heard of.
    pub(super) highest: u64,
}

impl Rounds {
    pub(super) fn recovered(reserved: u64, highest: u64) -> Rounds {
        Rounds {
            base: reserved,
            reserved,
            write: WriteId(0),
            highest: highest.max(reserved),
        }
    }

    pub(super) fn observe_ballot(&mut self, ballot: Ballot) {
        self.highest = self.highest.max(ballot.round);
    }
}

impl Paxos {
    /// A ballot of this node for this instance, above that round, and never used before.
    pub(super) fn new_ballot(&mut self, key: &str, above: u64) -> Ballot {
        let promised = self.acceptor.promised(key).map_or(0, |ballot| ballot.round);
        let used = promised.max(self.rounds.base);
        let used = self.config.bug(&defects::BALLOT_REUSE, used, || 0);
        let round = used.max(above) + 1;
        let is_new = round > self.rounds.reserved;
        let is_new = self.config.bug(&defects::BALLOT_REUSE, is_new, || false);
        if is_new {
            self.rounds.reserved = round + RESERVED_AT_ONCE;
            self.rounds.write = self.change(Change::Reserved(self.rounds.reserved));
        }
        let ballot = Ballot {
            round,
            node: self.config.me,
        };
        self.rounds.observe_ballot(ballot);
        ballot
    }

    /// Whether the reservation of its rounds would survive a crash.
    pub(super) fn rounds_are_durable(&self) -> bool {
        self.writes.is_durable(self.rounds.write)
    }
}

coded!(Ballot { round, node });
coded!(Numbered { ballot, value });
