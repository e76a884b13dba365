//! What must hold of Zab, in the words of its paper (Junqueira et al. 2011, section 3).
//!
//! | property | says | paper |
//! |---|---|---|
//! | [`Integrity`] | what is delivered was broadcast, under that name, by its primary | 3.1 |
//! | [`TotalOrder`] | all deliver the same transactions in the same places | 3.1, with agreement |
//! | [`PrimaryOrder`] | deliveries keep the order of each primary, and of primaries | 3.2, local and global primary order |
//! | [`PrimaryIntegrity`] | a primary broadcasts after it has delivered all of earlier epochs | 3.2 |
//! | [`PromisesKept`] | a follower remembers the epoch and the transactions that it acknowledged | 4.1 |
//! | [`Establishment`] | a leader broadcasts only when a quorum has its history | phase 2 |
//! | [`Activation`] | new members decide alone only when their reconfiguration is committed | Shraer et al. 2012, 3.2 |
//!
//! At most one established leader an epoch is `ElectionSafety`; and that equal places have equal commands
//! is `StateMachineSafety`.

mod integrity;
mod primary_integrity;
mod primary_order;
mod promises_kept;
mod quorum_before_broadcast;
mod reconfiguration;
mod total_order;

use crate::Effect;
use crate::invariant::{Observed, invariants};
use crate::zab::{Transaction, Zab};

invariants! {
    Zab:
    integrity::Integrity,
    total_order::TotalOrder,
    primary_order::PrimaryOrder,
    primary_integrity::PrimaryIntegrity,
    promises_kept::PromisesKept,
    quorum_before_broadcast::Establishment,
    reconfiguration::Activation,
}

/// The transactions that a step delivered, with their indexes. (A log is cut only by a later step.)
fn delivered<'a>(observed: &Observed<'a, Zab>) -> impl Iterator<Item = (u64, &'a Transaction)> {
    let history = observed.core.history();
    observed.effects.iter().filter_map(|effect| match effect {
        Effect::Apply { index, .. } => Some((*index, history.get(*index)?)),
        _ => None,
    })
}
