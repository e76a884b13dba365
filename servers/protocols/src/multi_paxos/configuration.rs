//! The members of each slot.
//!
//! A configuration chosen at slot i applies from slot i + alpha, where alpha is [`Config::window`](crate::Config). No
//! node proposes more than alpha slots beyond those that it knows to be chosen, so a proposer always knows the members
//! of its slot (Lamport 2001, end of section 3).

use std::collections::BTreeSet;

use crate::codec::formats::Members;
use crate::codec::{Decode, DecodeError, Encode, Reader};
use crate::coded;
use crate::common::quorum;
use crate::config::NodeId;

/// The most configurations in a snapshot that is decoded.
const CONFIGURATIONS_MAX: usize = 1 << 16;

/// The members from some slot on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// The first slot that these members decide.
    pub from: u64,
    /// In order of name.
    pub members: Vec<NodeId>,
}

impl Configuration {
    /// Whether these nodes are a majority of the members.
    pub fn has_quorum(&self, is_in: impl Fn(NodeId) -> bool) -> bool {
        quorum::is_majority(&self.members, is_in)
    }
}

/// The configurations of all slots that are not known to be chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configurations {
    /// In order of their first slots; at least one, which is that of the first slot not known to be chosen.
    pub(super) list: Vec<Configuration>,
}

impl Configurations {
    /// The configurations of a cluster that begins with these members.
    pub(super) fn new(members: &[NodeId]) -> Configurations {
        let members = members.to_vec();
        Configurations {
            list: vec![Configuration { from: 1, members }],
        }
    }

    /// The configuration of the first slot that is not known to be chosen.
    pub fn current(&self) -> &Configuration {
        &self.list[0]
    }

    /// The configuration of a slot within the window that is not known to be chosen.
    pub fn of(&self, slot: u64) -> &Configuration {
        let later = self
            .list
            .iter()
            .rev()
            .find(|configuration| configuration.from <= slot);
        later.unwrap_or(&self.list[0])
    }

    /// The first slot of the last configuration, if that has not taken effect yet.
    pub fn pending(&self) -> Option<u64> {
        self.list[1..].last().map(|configuration| configuration.from)
    }

    /// The members of all configurations.
    pub fn everyone(&self) -> BTreeSet<NodeId> {
        self.list
            .iter()
            .flat_map(|configuration| configuration.members.iter().copied())
            .collect()
    }

    /// Whether these nodes are a majority of each configuration.
    pub fn have_quorum(&self, is_in: impl Fn(NodeId) -> bool) -> bool {
        self.list
            .iter()
            .all(|configuration| configuration.has_quorum(&is_in))
    }

    /// Adds a configuration that holds from its slot on.
    pub(super) fn add(&mut self, configuration: Configuration) {
        self.list.push(configuration);
    }

    /// All slots before this one are chosen. Says whether another configuration is in force by that.
    pub(super) fn forget_before(&mut self, slot: u64) -> bool {
        let over = self.list[1..].iter().take_while(|next| next.from <= slot).count();
        self.list.drain(..over);
        over > 0
    }
}

coded!(Configuration { from, members as Members });

impl Encode for Configurations {
    fn encode(&self, out: &mut Vec<u8>) {
        self.list.encode(out);
    }
}

impl Decode for Configurations {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let list = input.list(
            "a list of configurations",
            CONFIGURATIONS_MAX,
            Configuration::decode,
        )?;
        if list.is_empty() {
            return Err(DecodeError::Impossible("a snapshot names no members"));
        }
        Ok(Configurations { list })
    }
}
