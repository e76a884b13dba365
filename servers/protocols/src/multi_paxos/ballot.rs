//! Ballots: the numbers of proposals.

use std::fmt;

use crate::coded;
use crate::config::NodeId;

/// The number of a proposal. It ends with the node that proposes: so no two nodes ever use one number
/// ("different proposers choose their numbers from disjoint sets", Lamport 2001, 2.5).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ballot {
    /// The round.
    pub round: u64,
    /// The node that owns the ballot.
    pub node: NodeId,
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.round, self.node)
    }
}

impl fmt::Debug for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

coded!(Ballot { round, node });
