//! The settings of a core, and the names of nodes.

use std::cmp::Ordering;
use std::fmt;

use crate::codec::formats::Word;
use crate::codec::{Decode, DecodeError, Encode, Reader, put_bytes};
use crate::coded;
use crate::defect::Defect;

/// The default of [`Config::snapshot_entries`].
const SNAPSHOT_ENTRIES: u64 = 100_000;
/// The default of [`Config::snapshot_log_bytes`].
const SNAPSHOT_LOG_BYTES: u64 = 64 << 20;
/// The default of [`Config::window`].
const WINDOW: u64 = 1024;
/// How much faster than the slowest clock the fastest may run if reads use leases.
pub const CLOCK_DRIFT_PERCENT_MAX: u32 = 10;
/// The longest name of a node, in bytes.
const NAME_BYTES_MAX: usize = 15;

/// A member of the cluster, by its name.
///
/// The name is the identity on disk and on the wire, so nodes need not agree on a numbering, and logs and traces are
/// readable. It is stored inline, so an id is as cheap to copy as a number.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct NodeId {
    /// The name, padded with zeros, and its length in the last byte.
    bytes: [u8; NAME_BYTES_MAX + 1],
}

impl Ord for NodeId {
    /// Orders by name, compared as one number, because every message involves a map by node.
    fn cmp(&self, other: &NodeId) -> Ordering {
        u128::from_be_bytes(self.bytes).cmp(&u128::from_be_bytes(other.bytes))
    }
}

impl PartialOrd for NodeId {
    fn partial_cmp(&self, other: &NodeId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl NodeId {
    /// A node by its name: 1 to 15 of `a-z`, `A-Z`, `0-9`, `-`, `_` and `.`.
    pub fn new(name: &str) -> Result<NodeId, ConfigError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(plain) {
            return Err(ConfigError::BadName(name.to_owned()));
        }
        let mut bytes = [0; NAME_BYTES_MAX + 1];
        bytes[..name.len()].copy_from_slice(name.as_bytes());
        bytes[NAME_BYTES_MAX] = name.len() as u8;
        Ok(NodeId { bytes })
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        // Only ever made from ASCII.
        std::str::from_utf8(self.as_bytes()).unwrap_or_default()
    }

    /// The name, as bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.bytes[NAME_BYTES_MAX])]
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl serde::Serialize for NodeId {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.as_str())
    }
}

impl<'de> serde::Deserialize<'de> for NodeId {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<NodeId, D::Error> {
        NodeId::new(&String::deserialize(from)?).map_err(serde::de::Error::custom)
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Encode for NodeId {
    fn encode(&self, out: &mut Vec<u8>) {
        put_bytes(out, self.as_bytes());
    }
}

impl Decode for NodeId {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let name = input.string("a node's name", NAME_BYTES_MAX)?;
        NodeId::new(name).map_err(|_| DecodeError::Impossible("a node's name has invalid characters"))
    }
}

/// The names of these nodes, separated by commas.
pub(crate) fn listed(nodes: &[NodeId]) -> String {
    let names: Vec<_> = nodes.iter().map(NodeId::as_str).collect();
    names.join(", ")
}

/// The settings of a core. Time is counted in ticks, whose length the driver chooses.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node.
    pub me: NodeId,
    /// The initial members, sorted by name.
    members: Vec<NodeId>,
    /// The interval between a leader's heartbeats.
    pub heartbeat_ticks: u32,
    /// The minimum election timeout. Each node draws its timeout between this and twice this.
    pub election_ticks: u32,
    /// How many entries are applied between two snapshots.
    pub snapshot_entries: u64,
    /// How many bytes of records are written between two snapshots at most, which also bounds the log in memory. If the
    /// last snapshot is larger than this, its size is the limit.
    pub snapshot_log_bytes: u64,
    /// Whether a leader may answer reads without asking a majority while it holds a lease. This is safe only if no
    /// clock runs faster than another by more than [`CLOCK_DRIFT_PERCENT_MAX`].
    pub lease_reads: bool,
    /// Alpha of Multi-Paxos: how many slots beyond the chosen ones a leader may propose, and after how many slots a
    /// membership change takes effect. At least 1, and the same on all nodes at all times.
    pub window: u64,
    /// The deliberate bug to switch on, if any.
    pub defect: Option<&'static Defect>,
}

coded!(Config {
    me, members, heartbeat_ticks, election_ticks, snapshot_entries as Word, snapshot_log_bytes as Word, lease_reads,
    window as Word, defect,
});

/// Why a configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A node's name is empty, too long, or has a forbidden character.
    #[error("{0:?} is not a valid node name: expected 1 to 15 letters, digits, '-', '_' or '.'")]
    BadName(String),
    /// Two members have the same name.
    #[error("{0} is listed twice as a member")]
    MemberTwice(NodeId),
    /// Heartbeats are too rare for the election timeout.
    #[error(
        "the election timeout ({election} ticks) must be at least twice the heartbeat ({heartbeat} ticks, at least 1)"
    )]
    Timing {
        /// Ticks between heartbeats.
        heartbeat: u32,
        /// Ticks of the shortest election timeout.
        election: u32,
    },
}

impl Config {
    /// A cluster of `me` and its `peers`.
    pub fn new(
        me: NodeId,
        peers: impl IntoIterator<Item = NodeId>,
        heartbeat_ticks: u32,
        election_ticks: u32,
    ) -> Result<Config, ConfigError> {
        if heartbeat_ticks == 0 || election_ticks < heartbeat_ticks.saturating_mul(2) {
            return Err(ConfigError::Timing {
                heartbeat: heartbeat_ticks,
                election: election_ticks,
            });
        }
        let mut members: Vec<NodeId> = peers.into_iter().chain([me]).collect();
        members.sort_unstable();
        if let Some(pair) = members.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(ConfigError::MemberTwice(pair[0]));
        }
        Ok(Config {
            me,
            members,
            heartbeat_ticks,
            election_ticks,
            snapshot_entries: SNAPSHOT_ENTRIES,
            snapshot_log_bytes: SNAPSHOT_LOG_BYTES,
            lease_reads: false,
            window: WINDOW,
            defect: None,
        })
    }

    /// The configuration of a node that is not a member yet, and waits for the others to add it.
    pub fn joining(self) -> Config {
        let me = self.me;
        let members = self.members.into_iter().filter(|&member| member != me).collect();
        Config { members, ..self }
    }

    /// Gives the configuration a deliberate bug, or none.
    pub fn with_defect(self, defect: Option<&'static Defect>) -> Config {
        Config { defect, ..self }
    }

    /// The initial members, sorted by name. Changes in the log or a snapshot override them. This node is one of them
    /// unless it was started to join.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Every member but this node, in order of name.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().copied().filter(|&member| member != self.me)
    }

    /// How many members are a majority. Any two majorities share a member, on which every proof rests.
    pub fn quorum(&self) -> usize {
        self.members.len() / 2 + 1
    }

    /// Whether this deliberate bug is switched on.
    pub(crate) fn has(&self, defect: &Defect) -> bool {
        self.defect.is_some_and(|its| its.name == defect.name)
    }

    /// Returns `right`, the result of the protocol's rule, unless this deliberate bug is switched on. To learn a
    /// protocol, skip the lines that call this.
    pub(crate) fn bug<T>(&self, defect: &Defect, right: T, wrong: impl FnOnce() -> T) -> T {
        if self.has(defect) { wrong() } else { right }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_checked_and_kept() {
        let id = NodeId::new("n1").expect("a good name");
        assert_eq!((id.as_str(), id.to_string().as_str()), ("n1", "n1"));
        assert_eq!(NodeId::from_bytes(&id.to_bytes()), Ok(id));
        let ids: Vec<_> = ["n1", "n10", "n2", "na", "fifteen-letters"]
            .map(|name| NodeId::new(name).expect("a good name"))
            .into();
        for (one, other) in ids
            .iter()
            .flat_map(|one| ids.iter().map(move |other| (one, other)))
        {
            assert_eq!(
                one.cmp(other),
                one.as_str().cmp(other.as_str()),
                "{one} and {other}"
            );
        }
        for bad in ["", "sixteen-letters-", "n 1", "n/1", "é"] {
            assert!(NodeId::new(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn a_majority_is_more_than_half() {
        let node = |number: usize| NodeId::new(&format!("n{number}")).expect("a good name");
        for (size, quorum) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)] {
            let config = Config::new(node(0), (1..size).map(node), 5, 50).expect("a good configuration");
            assert_eq!(config.quorum(), quorum, "of {size}");
        }
        assert_eq!(
            Config::new(node(1), [node(1)], 5, 50).map(|_| ()),
            Err(ConfigError::MemberTwice(node(1)))
        );
        assert!(Config::new(node(1), [node(2)], 5, 9).is_err());
    }
}
