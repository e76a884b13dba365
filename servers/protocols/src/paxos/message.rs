//! The messages between nodes, and their binary format.

use super::ballots::{Ballot, Numbered};
use super::node::Key;
use crate::codec::formats::{List, Plain, Word};
use crate::coded;
use crate::protocol::Command;
use crate::store::Name;

/// The most bodies in one message that is decoded.
const BODIES_MAX: usize = 1 << 16;
/// The longest key, in bytes, as in the store.
const KEY_BYTES_MAX: usize = 256;
/// The most decisions in one answer that is decoded.
const DECISIONS_MAX: usize = 1 << 16;

/// Everything that one step sends to one peer, for any number of instances.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message(pub Vec<Body>);

/// One message about one instance, or about a range of keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// Phase 1(a): "Promise to accept nothing below this ballot, and report what you accepted."
    Prepare {
        /// The instance.
        key: Key,
        /// The ballot.
        ballot: Ballot,
    },
    /// Phase 1(b): "I promise, durably."
    Promise {
        /// The instance.
        key: Key,
        /// The ballot of the request.
        ballot: Ballot,
        /// The accepted proposal with the highest ballot, if any.
        accepted: Option<Numbered>,
    },
    /// Phase 2(a): "Accept this."
    Accept {
        /// The instance.
        key: Key,
        /// The proposal.
        proposal: Numbered,
    },
    /// Phase 2(b): "I have accepted it, durably."
    Accepted {
        /// The instance.
        key: Key,
        /// The proposal's ballot.
        ballot: Ballot,
    },
    /// "Your ballot comes too late" (paper 2.2, end).
    Preempted {
        /// The instance.
        key: Key,
        /// The ballot that comes too late.
        ballot: Ballot,
        /// The ballot that was promised.
        promised: Ballot,
    },
    /// "This is decided": what a learner tells the others (paper 2.3), and the reply to any message about a decided
    /// instance.
    Decided {
        /// The instance.
        key: Key,
        /// The value.
        value: Command,
    },
    /// "What have you accepted?" Changes nothing at the receiver.
    Inquire {
        /// The instance.
        key: Key,
        /// Identifies the question.
        number: u64,
    },
    /// The reply if nothing is decided.
    Holds {
        /// The instance.
        key: Key,
        /// The question.
        number: u64,
        /// What is accepted, durably.
        accepted: Option<Numbered>,
    },
    /// "Between these keys I have this many decisions; tell me if you have others."
    Compare {
        /// The keys are after this one, or all from the first.
        after: Option<Key>,
        /// The keys go up to this one, or to the last.
        upto: Option<Key>,
        /// How many there are.
        count: u64,
        /// A digest of them.
        digest: u64,
    },
    /// The reply if the decisions differ.
    Differs {
        /// The keys go up to this one, or to the last.
        upto: Option<Key>,
        /// All that is decided up to there.
        decisions: Vec<(Key, Command)>,
    },
}

impl Body {
    /// About how many bytes it takes.
    pub(super) fn size(&self) -> usize {
        let value = match self {
            Body::Promise { accepted, .. } | Body::Holds { accepted, .. } => {
                accepted.as_ref().map_or(0, |accepted| accepted.value.len())
            }
            Body::Accept { proposal, .. } => proposal.value.len(),
            Body::Decided { value, .. } => value.len(),
            Body::Differs { decisions, .. } => decisions.iter().map(|(_, value)| value.len()).sum(),
            _ => 0,
        };
        value + KEY_BYTES_MAX
    }
}

coded!(Message { 0 as List<BODIES_MAX> });

coded!(enum Body, "a message's body" {
    0 => Prepare { key as Name, ballot },
    1 => Promise { key as Name, ballot, accepted },
    2 => Accept { key as Name, proposal },
    3 => Accepted { key as Name, ballot },
    4 => Preempted { key as Name, ballot, promised },
    5 => Decided { key as Name, value },
    6 => Inquire { key as Name, number },
    7 => Holds { key as Name, number, accepted },
    8 => Compare { after as Option<Name>, upto as Option<Name>, count, digest as Word },
    9 => Differs { upto as Option<Name>, decisions as List<DECISIONS_MAX, (Name, Plain)> },
});
