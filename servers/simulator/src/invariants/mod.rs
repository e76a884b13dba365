//! What must hold after every step: the properties that follow from a protocol's [facts](partita_protocols::Facts), and
//! those that the protocol has of its own ([`Protocol::invariants`]).
//!
//! | property | says | holds if the protocol has | paper |
//! |---|---|---|---|
//! | [`ElectionSafety`] | at most one leader in a term | one leader a term | Raft 5.2 |
//! | [`StateMachineSafety`] | no two nodes apply different commands at one index | one log | Raft 5.4.3 |

mod election_safety;
mod state_machine_safety;

pub use election_safety::ElectionSafety;
pub use partita_protocols::multi_paxos::invariants as multi_paxos;
pub use partita_protocols::paxos::invariants as paxos;
pub use partita_protocols::raft::invariants as raft;
pub use partita_protocols::viewstamped::invariants::{NoStepBack, ViewChangeSafety};
pub use partita_protocols::zab::invariants as zab;
pub use partita_protocols::{Invariant, Observed};
pub use state_machine_safety::StateMachineSafety;

use partita_protocols::Protocol;

use crate::run_result::Violation;

/// The invariants of a protocol, in their initial state.
pub(crate) fn of<P: Protocol>() -> Vec<Box<dyn Invariant<P>>> {
    let mut all: Vec<Box<dyn Invariant<P>>> = Vec::new();
    if P::FACTS.has_one_leader_a_term {
        all.push(Box::new(ElectionSafety::default()));
    }
    all.extend(P::invariants());
    if P::FACTS.has_one_log {
        all.push(Box::new(StateMachineSafety::default()));
    }
    all
}

/// Checks a step against all invariants. The caller fills in the time of a violation.
pub(crate) fn check<P: Protocol>(
    all: &mut [Box<dyn Invariant<P>>],
    observed: &Observed<'_, P>,
) -> Result<(), Violation> {
    all.iter_mut().try_for_each(|invariant| {
        invariant
            .check(observed)
            .map_err(|what| Violation::new(invariant.name(), Some(observed.node), what))
    })
}
