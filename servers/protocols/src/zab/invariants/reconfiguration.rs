//! The old members decide until a reconfiguration is committed.

use crate::config::listed;
use crate::zab::Zab;
use crate::{Invariant, Observed, Role};

/// A leader does without a quorum of the old members only when the reconfiguration is committed (Shraer et al. 2012,
/// section 3.2).
#[derive(Debug, Default)]
pub struct Activation;

impl Invariant<Zab> for Activation {
    fn name(&self) -> &'static str {
        "activation"
    }

    fn check(&mut self, observed: &Observed<'_, Zab>) -> Result<(), String> {
        let Observed {
            node, core, status, ..
        } = *observed;
        let (members, committed) = (&core.ensemble().members, core.ensembles.at(status.commit));
        let next = committed.pending.as_ref().map(|pending| &pending.members);
        if status.role == Role::Leader && *members != committed.members && Some(members) != next {
            return Err(format!(
                "{node} lets {} decide, but no reconfiguration to them is committed",
                listed(members)
            ));
        }
        Ok(())
    }
}
