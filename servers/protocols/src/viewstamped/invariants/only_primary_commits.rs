//! Only a primary decides what is committed.

use std::collections::BTreeSet;

use crate::viewstamped::Viewstamped;
use crate::{Invariant, NodeId, Observed, Role};

/// A backup takes for committed only what a primary has committed before (section 4.1, steps 5 to 7).
#[derive(Debug, Default)]
pub struct Commitment {
    /// The furthest that a primary has committed.
    commit: u64,
    /// The nodes that led after their last step.
    primaries: BTreeSet<NodeId>,
}

impl Invariant<Viewstamped> for Commitment {
    fn name(&self) -> &'static str {
        "commitment"
    }

    fn check(&mut self, observed: &Observed<'_, Viewstamped>) -> Result<(), String> {
        let Observed { node, status, .. } = *observed;
        // The step in which a primary commits the end of its epoch is its last as primary.
        let led = self.primaries.remove(&node);
        let leads = status.role == Role::Leader;
        if leads {
            self.primaries.insert(node);
        }
        if led || leads {
            self.commit = self.commit.max(status.commit);
        }
        if status.commit > self.commit {
            return Err(format!(
                "{node} commits operation {}, but no primary has committed more than {}",
                status.commit, self.commit
            ));
        }
        Ok(())
    }
}
