//! A leader broadcasts only when a quorum has its history.

use std::collections::BTreeSet;

use crate::zab::Zab;
use crate::{Invariant, NodeId, Observed, Role};

/// A leader begins to broadcast only when a quorum has taken over its history (paper phase 2, step l.2.2).
#[derive(Debug, Default)]
pub struct Establishment {
    /// The nodes that have adopted the history of each epoch's leader.
    synchronized: BTreeSet<(u64, NodeId)>,
    /// The epochs whose leader has begun.
    established: BTreeSet<u64>,
}

impl Invariant<Zab> for Establishment {
    fn name(&self) -> &'static str {
        "establishment"
    }

    fn check(&mut self, observed: &Observed<'_, Zab>) -> Result<(), String> {
        let Observed {
            node, core, status, ..
        } = *observed;
        let epoch = core.current;
        self.synchronized.insert((epoch, node));
        let begins = status.role == Role::Leader && self.established.insert(epoch);
        let has_history = |member| self.synchronized.contains(&(epoch, member));
        if begins && !core.ensemble().is_quorum(has_history) {
            return Err(format!(
                "{node} broadcasts in epoch {epoch} before a quorum has its history"
            ));
        }
        Ok(())
    }
}
