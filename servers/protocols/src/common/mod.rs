//! Building blocks that several protocols share. The rules of a protocol stay in its own folder.

pub(crate) mod compaction;
pub(crate) mod durable_acks;
pub(crate) mod quorum;
pub(crate) mod read_rounds;
pub(crate) mod snapshots;

use crate::config::NodeId;
use crate::protocol::{Effect, RequestId};

/// Refuses requests, with a hint at the leader.
pub(crate) fn refuse<M>(
    requests: impl IntoIterator<Item = RequestId>,
    leader: Option<NodeId>,
    effects: &mut Vec<Effect<M>>,
) {
    effects.extend(
        requests
            .into_iter()
            .map(|request| Effect::Refuse { request, leader }),
    );
}

/// The refusal of a request by a node that knows no leader.
pub(crate) fn refusal<M>(request: RequestId) -> Effect<M> {
    Effect::Refuse {
        request,
        leader: None,
    }
}

/// The first entries that fit into `bytes_max`, and at least one if there is any.
pub(crate) fn batch<'a, T: Clone + 'a>(
    entries: impl Iterator<Item = &'a T>,
    bytes_max: usize,
    size: impl Fn(&T) -> usize,
) -> Vec<T> {
    let mut bytes = 0;
    let fitting = entries.take_while(|entry| {
        let first = bytes == 0;
        bytes += size(entry);
        first || bytes <= bytes_max
    });
    fitting.cloned().collect()
}
