//! What must hold of Multi-Paxos, besides that no two nodes apply different commands at one index.
//!
//! | property | says | paper |
//! |---|---|---|
//! | [`OneLeaderPerBallot`] | a ballot is led once | Lamport 2001, 2.5 |
//! | [`OneValuePerBallot`] | for a slot, one value is proposed in a ballot | Lamport 2001, 2.2 |
//! | [`P2c`] | once a value is chosen, nothing else is accepted in later ballots | Lamport 2001, 2.2, P2b and P2c |
//! | [`PromisesKept`] | nothing is accepted in ballots before one that was promised | Lamport 2001, 2.2, P1a |
//! | [`BallotsGrow`] | a proposer remembers the ballots that it began | Lamport 2001, 2.5 |

mod ballots_grow;
mod one_leader_per_ballot;
mod one_value_per_ballot;
mod p2c;
mod promises_kept;

use crate::invariant::invariants;
use crate::multi_paxos::MultiPaxos;

invariants! {
    MultiPaxos:
    one_leader_per_ballot::OneLeaderPerBallot,
    one_value_per_ballot::OneValuePerBallot,
    promises_kept::PromisesKept,
    p2c::P2c,
    ballots_grow::BallotsGrow,
}
