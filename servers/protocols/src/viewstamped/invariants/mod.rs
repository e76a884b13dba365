//! The properties of Viewstamped Replication.
//!
//! | property | says | section |
//! |---|---|---|
//! | [`ViewChangeSafety`] | every later primary's log has what is committed, at the same op-number | 4.2 |
//! | [`NoStepBack`] | a replica that has sent DoViewChange acknowledges nothing in an earlier view | 4.2 |
//! | [`Acknowledgements`] | a replica with a vote has what it acknowledged | 4.1, 4.3 |
//! | [`Commitment`] | a backup commits only what a primary has committed | 4.1 |

mod acknowledgements;
mod no_ack_in_old_view;
mod only_primary_commits;
mod view_change_safety;

use crate::invariant::invariants;
use crate::viewstamped::Viewstamped;

invariants! {
    Viewstamped:
    view_change_safety::ViewChangeSafety,
    no_ack_in_old_view::NoStepBack,
    acknowledgements::Acknowledgements,
    only_primary_commits::Commitment,
}
