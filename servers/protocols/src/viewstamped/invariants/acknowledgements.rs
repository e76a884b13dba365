//! A replica keeps the operations that it acknowledged to the primary.

use std::collections::BTreeMap;

use crate::viewstamped::node::ReplicaState;
use crate::viewstamped::{Body, Position, View, Viewstamped};
use crate::{Invariant, NodeId, Observed};

/// A replica that has sent PrepareOK has all operations up to that one, until it takes the log of a later view (section 4.1),
/// or what a later view has committed in their place. One that has lost them has no vote until it has
/// recovered (section 4.3).
#[derive(Debug, Default)]
pub struct Acknowledgements {
    /// For each node, the view and the op-number of its furthest PrepareOK.
    given: BTreeMap<NodeId, (View, u64)>,
    /// For each node, the outline of its log after its last step.
    outlines: BTreeMap<NodeId, Vec<Position>>,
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
        let last = core.log().last();
        let outline = self.outlines.entry(node).or_default();
        if outline.first() != Some(&last) {
            if last.op == observed.status.commit && differs(outline, last) {
                // What was committed may be older than what it displaced, and shorter.
                given.1 = given.1.min(last.op);
            }
            *outline = core.log().outline(last.op);
        }
        for (_, message) in observed.sent() {
            if let Body::PrepareOk { op } = message.body {
                *given = (*given).max((message.view, op));
            }
        }
        let (view, op) = *given;
        let has_vote = core.has_vote() && !matches!(core.state, ReplicaState::Unstarted(_));
        if has_vote && (core.normal_view(), last.op) < (view, op) && last.view <= view {
            return Err(format!(
                "{node} acknowledged operation {op} in {view}, but its log ends at {last}"
            ));
        }
        Ok(())
    }
}

/// Whether the log with this outline has another operation at that op-number.
fn differs(outline: &[Position], position: Position) -> bool {
    let run = outline.iter().rfind(|run| run.op >= position.op);
    run.is_some_and(|run| run.view != position.view)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_that_is_only_cut_or_extended_displaces_nothing() {
        let at = |number, op| Position {
            view: View { epoch: 0, number },
            op,
        };
        let outline = [at(3, 6), at(1, 4), at(0, 0)];
        for same in [at(1, 2), at(1, 4), at(3, 5), at(3, 7), at(4, 7)] {
            assert!(!differs(&outline, same), "{same}");
        }
        for other in [at(0, 2), at(1, 5), at(2, 4), at(4, 6)] {
            assert!(differs(&outline, other), "{other}");
        }
    }
}
