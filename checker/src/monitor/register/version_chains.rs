//! Chains of versions, and the order between them.
//!
//! Within a chain, the write of its i-th version has the level 2i, and a read of that version 2i + 1. Real
//! time must agree with these levels. No other write can come within a chain, as a later operation would then
//! have to restore a value, and values are unique.
//!
//! Between chains, A must precede B exactly if the first end in A comes before the last beginning in B. So
//! two chains that must each precede the other are a violation.
//!
//! If there is no such pair, there is a linearization. The zones of the forward chains are then disjoint, and
//! each backward chain has a moment outside all of them, at which the whole chain fits. Within a forward
//! chain, the operations take effect by rising level, each at the latest invocation so far. That moment is
//! before the operation's own return, because real time agrees with the levels.

use super::version_predecessors::{Version, Versions};
use super::{BEGINNING, Failure, INITIAL, NEVER, NONE, Operation, RegisterStep, Time};

/// A moment at which an operation begins or ends, and the version that the operation belongs to.
pub(super) type Bound = (Time, u32);

/// Versions that follow each other by compare-and-set.
#[derive(Clone, Copy, Debug)]
pub(super) struct Chain {
    /// Its first version and its last.
    pub(super) root: u32,
    pub(super) last: u32,
    /// When its first operation ended.
    pub(super) first_end: Bound,
    /// When its last operation began.
    pub(super) last_begin: Bound,
}

impl Chain {
    /// Whether it must hold the register for a stretch of time, and not just for a moment.
    fn is_forward(&self) -> bool {
        self.first_end.0 < self.last_begin.0
    }

    /// The key by which chains are sorted: the beginning of a forward chain's zone, or the earliest moment for a backward chain. At
    /// the same moment the backward chain comes first, as it can be over before the zone begins.
    fn rank(&self) -> (Time, bool) {
        match self.is_forward() {
            true => (self.first_end.0, true),
            false => (self.last_begin.0, false),
        }
    }
}

/// When the writer of a version began, and when it ended.
pub(super) fn written(operations: &[Operation], version: &Version) -> (Time, Time) {
    operations
        .get(version.writer as usize)
        .map_or((BEGINNING, BEGINNING), |writer| (writer.began, writer.ended))
}

/// The completed or needed operation of a version that begins or ends at that moment.
pub(super) fn at(operations: &[Operation], (time, value): Bound, begins: bool) -> Option<u32> {
    let is_it = |operation: &Operation| {
        operation.step.version() == Some(value)
            && time == if begins { operation.began } else { operation.ended }
    };
    operations.iter().position(is_it).map(|i| i as u32)
}

/// All chains, in an order in which they may have followed each other.
#[derive(Debug)]
pub(super) struct Chains {
    chains: Vec<Chain>,
}

impl Chains {
    pub(super) fn new(operations: &[Operation], versions: &Versions) -> Result<Chains, Failure> {
        let mut chains = Vec::new();
        let (mut reached, mut happened) = (0, 0);
        for value in versions.values() {
            happened += 1;
            if versions.get(value).predecessor == NONE {
                let (chain, length) = walk(operations, versions, value)?;
                chains.push(chain);
                reached += length;
            }
        }
        // A version that no chain reaches is on a cycle of compare-and-sets.
        if reached < happened {
            return Err(Failure::Violation(cycle_ops(versions)));
        }
        chains.sort_unstable_by_key(Chain::rank);
        let mut latest: Option<&Chain> = None;
        for chain in &chains {
            // By its rank, this chain can't come before the latest forward chain. If one of its operations ended within that chain's
            // zone, it can't come after it either.
            if let Some(latest) = latest
                && chain.first_end.0 < latest.last_begin.0
            {
                let ends = [latest, chain].map(|chain| at(operations, chain.first_end, false));
                let begins = [latest, chain].map(|chain| at(operations, chain.last_begin, true));
                return Err(Failure::Violation(
                    ends.into_iter().chain(begins).flatten().collect(),
                ));
            }
            if chain.is_forward() {
                latest = Some(chain);
            }
        }
        Ok(Chains { chains })
    }

    /// All values, in the order in which they were there.
    pub(super) fn values(&self, versions: &Versions) -> impl Iterator<Item = u32> {
        self.chains
            .iter()
            .flat_map(|chain| successors(versions, chain.root))
    }

    pub(super) fn all(&self) -> &[Chain] {
        &self.chains
    }
}

/// The operations in the order of these versions, apart from those that found "not u".
pub(super) fn order(operations: &[Operation], versions: &Versions, values: &[u32]) -> Vec<u32> {
    let mut order = Vec::with_capacity(operations.len());
    // Where the next read of a value goes.
    let mut next = vec![0; versions.len()];
    for &value in values {
        let version = versions.get(value);
        if version.writer != NONE {
            order.push(version.writer);
        }
        next[value as usize] = order.len();
        order.resize(order.len() + version.reads as usize, NONE);
    }
    for (i, operation) in (0..).zip(operations) {
        if let RegisterStep::Read(value) = operation.step
            && !operation.is_pending()
        {
            let next = &mut next[value as usize];
            order[*next] = i;
            *next += 1;
        }
    }
    order
}

/// The versions of a chain, from `root` on.
pub(crate) fn successors(versions: &Versions, root: u32) -> impl Iterator<Item = u32> {
    std::iter::successors(Some(root), |&value| {
        let next = versions.get(value).successor;
        (next != NONE).then_some(next)
    })
}

/// Returns the chain that begins with `root`, and its length. It is a violation if one of its operations ended before another began
/// that comes earlier in the chain.
fn walk(operations: &[Operation], versions: &Versions, root: u32) -> Result<(Chain, usize), Failure> {
    let mut chain = Chain {
        root,
        last: root,
        first_end: (NEVER, root),
        last_begin: (BEGINNING, root),
    };
    let mut length = 0;
    for value in successors(versions, root) {
        let version = versions.get(value);
        let writes = written(operations, version);
        for (began, ended) in [writes, (version.read_began, version.read_ended)] {
            if ended < chain.last_begin.0 {
                let late = at(operations, (ended, value), false);
                let early = at(operations, chain.last_begin, true);
                return Err(Failure::Violation(late.into_iter().chain(early).collect()));
            }
            chain.last_begin = chain.last_begin.max((began, value));
            chain.first_end = chain.first_end.min((ended, value));
        }
        chain.last = value;
        length += 1;
    }
    Ok((chain, length))
}

/// The compare-and-sets of a cycle, such as one from 1 to 2 and one from 2 to 1 where nothing else writes either value.
fn cycle_ops(versions: &Versions) -> Vec<u32> {
    let mut is_reached = vec![false; versions.len()];
    for root in versions.values() {
        if root == INITIAL || versions.get(root).predecessor == NONE {
            for value in successors(versions, root) {
                is_reached[value as usize] = true;
            }
        }
    }
    let unreached = versions.values().find(|&value| !is_reached[value as usize]);
    let mut cycle_ops = Vec::new();
    let mut next = unreached;
    while let Some(value) = next {
        let version = versions.get(value);
        cycle_ops.push(version.writer);
        next = (unreached != Some(version.predecessor)).then_some(version.predecessor);
    }
    cycle_ops
}
