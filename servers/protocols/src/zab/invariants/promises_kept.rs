//! A follower remembers what it acknowledged.

use std::collections::BTreeMap;

use crate::zab::{Body, Message, Zab, Zxid};
use crate::{Invariant, NodeId, Observed};

/// A follower that has acknowledged an epoch never goes back to an earlier one, and keeps the transactions that it
/// acknowledged while that epoch lasts, whatever crashes come between (paper 4.1, persistent variables).
#[derive(Debug, Default)]
pub struct PromisesKept {
    /// For each node, the last epoch in which it acknowledged anything, and the last transaction.
    given: BTreeMap<NodeId, (u64, Zxid)>,
}

impl Invariant<Zab> for PromisesKept {
    fn name(&self) -> &'static str {
        "promises kept"
    }

    fn replaced(&mut self, node: NodeId) {
        self.given.remove(&node);
    }

    fn check(&mut self, observed: &Observed<'_, Zab>) -> Result<(), String> {
        let Observed { node, core, .. } = *observed;
        let given = self.given.entry(node).or_default();
        for (_, message) in observed.sent() {
            let Message::Epoch { epoch, body } = message else {
                continue;
            };
            let last = match body {
                Body::AckEpoch { .. } => Zxid::default(),
                // Before NEWLEADER none counts, and a late TRUNC may take it back.
                _ if core.current != *epoch => continue,
                Body::AckNewLeader { last } => *last,
                // An ACK waits for the disk, so it may leave after NEWLEADER and still be from before that TRUNC. It then
                // names a transaction of an earlier epoch, and those count by ACK-LD, which covers them all.
                Body::Ack { last } if last.epoch == *epoch => *last,
                _ => continue,
            };
            *given = (*given).max((*epoch, last));
        }
        let ((epoch, zxid), last) = (*given, core.history().last());
        if core.accepted().epoch < epoch {
            return Err(format!("{node} has forgotten that it acknowledged epoch {epoch}"));
        }
        if core.accepted().epoch == epoch && last < zxid {
            return Err(format!(
                "{node} acknowledged {zxid} in epoch {epoch}, but its history ends at {last}"
            ));
        }
        Ok(())
    }
}
