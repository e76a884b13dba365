//! The properties of Viewstamped Replication.
//!
//! | property | says | section |
//! |---|---|---|
//! | [`ViewChangeSafety`] | every later primary's log has what is committed, at the same op-number | 4.2 |
//! | [`NoStepBack`] | a replica that has sent DoViewChange acknowledges nothing in an earlier view | 4.2 |
//! | [`Acknowledgements`] | a replica with a vote has what it acknowledged | 4.1, 4.3 |
//! | [`Commitment`] | a backup commits only what a primary has committed | 4.1 |

mod acknowledgements;
mod commitment;
mod no_step_back;
mod view_change_safety;

pub use acknowledgements::Acknowledgements;
pub use commitment::Commitment;
pub use no_step_back::NoStepBack;
pub use view_change_safety::ViewChangeSafety;

use crate::viewstamped::Viewstamped;

use crate::invariant::Invariant;

/// All of them, as at the start of a run.
pub(super) fn all() -> Vec<Box<dyn Invariant<Viewstamped>>> {
    vec![
        Box::new(ViewChangeSafety::default()),
        Box::new(NoStepBack::default()),
        Box::new(Acknowledgements::default()),
        Box::new(Commitment::default()),
    ]
}
