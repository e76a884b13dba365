//! What became of each element of an eventually consistent set.

use partita_history::{OpId, Value};

use crate::findings::quantile_of;
use crate::history_checker::CheckResult;

/// The result of [`set`](fn@super::set).
#[derive(Debug)]
#[non_exhaustive]
pub struct SetResult {
    /// The verdict, with its reason and violations.
    pub check: CheckResult,
    /// Every element that somebody added or read, by key and then in the order of their first mention.
    pub elements: Vec<Element>,
    /// The nodes that answered reads, in the order of their first answers. Without nodes: `client 0`, ...
    pub nodes: Vec<String>,
}

/// One element of one set.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Element {
    /// The set's key.
    pub key: Option<Value>,
    /// The element.
    pub value: Value,
    /// Its first acknowledged addition, or else the first that may have happened, or else one that failed.
    pub add: Option<OpId>,
    /// What became of it.
    pub fate: Fate,
    /// When it was first acknowledged or read, in nanoseconds on the history's clock.
    pub known_ns: Option<u64>,
    /// The latency as in Jepsen's set-full, from [`Element::known_ns`]. For a stable element it lasts until the last read that
    /// lacked it began, and for a lost one until the last read that had it began.
    pub latency_ms: Option<u64>,
    /// Whether a read had it twice.
    pub is_duplicated: bool,
    /// The most copies in one read.
    pub(super) copies: u32,
    /// The nodes whose final reads lack the element, if it is lost, as places in [`SetResult::nodes`].
    pub missing_on: Vec<usize>,
    /// When each node first showed it.
    pub arrivals: Vec<Arrival>,
}

/// What became of an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fate {
    /// From some moment on, every read had it.
    Stable,
    /// The element was acknowledged or read, and a final read lacks it.
    Lost,
    /// No read shows whether it is there for good.
    NeverRead,
    /// A removal may have taken it, and the final reads fit that.
    Removed,
    /// The element was read, though no addition can have happened by then.
    Unexpected,
}

/// An element reached a node between two of that node's reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Arrival {
    /// A place in [`SetResult::nodes`].
    pub node: usize,
    /// When the node's last read before it began; none if that was before the element was known.
    pub missed_ns: Option<u64>,
    /// When the node's first read that had it ended.
    pub seen_ns: u64,
}

impl SetResult {
    /// How many elements have this fate.
    pub fn count(&self, fate: Fate) -> usize {
        self.elements.iter().filter(|it| it.fate == fate).count()
    }

    /// A quantile, from 0 to 1, of the latencies of the stable or the lost elements, as Jepsen computes it. None if there are
    /// none.
    pub fn latency_ms(&self, fate: Fate, quantile: f64) -> Option<u64> {
        let elements = self.elements.iter().filter(|it| it.fate == fate);
        quantile_of(
            &mut elements.filter_map(|it| it.latency_ms).collect::<Vec<_>>(),
            quantile,
        )
    }
}
