//! What was acknowledged stays.

use std::collections::BTreeMap;

use crate::viewstamped::node::Standing;
use crate::viewstamped::{Body, View, Viewstamped};
use crate::{Effect, NodeId};

use crate::invariant::{Invariant, Observed};

/// A replica that has sent PrepareOK has all operations up to that one, until it takes the log of a later view (section 4.1),
/// or what a later view has committed in their place. One that has lost them has no vote until it has
/// recovered (section 4.3).
#[derive(Debug, Default)]
pub struct Acknowledgements {
    /// For each node, the view and the op-number of its furthest PrepareOK.
    given: BTreeMap<NodeId, (View, u64)>,
    /// For each node, its commit-number after its last step.
    commits: BTreeMap<NodeId, u64>,
}

impl Invariant<Viewstamped> for Acknowledgements {
    fn name(&self) -> &'static str {
        "acknowledgements"
    }

    fn replaced(&mut self, node: NodeId) {
        self.given.remove(&node);
    }

    fn check(&mut self, observed: &Observed<'_, Viewstamped>) -> Result<(), String> {
        let Observed { node, core, .. } = *observed;
        let given = self.given.entry(node).or_default();
        let commit = observed.status.commit;
        let has_learned = self
            .commits
            .insert(node, commit)
            .is_some_and(|before| before < commit);
        if has_learned && core.log().last().op == commit {
            // What was committed may be older than what it displaced, and shorter.
            given.1 = given.1.min(commit);
        }
        for effect in observed.effects {
            if let Effect::Send { message, .. } = effect
                && let Body::PrepareOk { op } = message.body
            {
                *given = (*given).max((message.view, op));
            }
        }
        let ((view, op), last) = (*given, core.log().last());
        let has_vote = core.has_vote() && !matches!(core.standing, Standing::Unstarted(_));
        if has_vote && (core.normal_view(), last.op) < (view, op) && last.view <= view {
            return Err(format!(
                "{node} acknowledged operation {op} in {view}, but its log ends at {last}"
            ));
        }
        Ok(())
    }
}
