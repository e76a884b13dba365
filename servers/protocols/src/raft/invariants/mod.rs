//! The properties of Raft.
//!
//! | property | says | paper |
//! |---|---|---|
//! | [`Votes`] | nobody votes twice in a term; a leader has a majority's votes | 5.2 |
//! | [`LogMatching`] | an entry's index and term determine it and all before it | 5.3 |
//! | [`Acknowledgements`] | what was acknowledged in a term stays while that term lasts | figure 2 |
//! | [`Commitment`] | what is committed, majorities have, up to an entry of the leader's term | 5.3, 5.4.2, 6 |
//! | [`Configuration`] | the members are those that the log names | 6, 7 |
//! | [`LeaderCompleteness`] | every later leader's log has what is committed | 5.4.3 |
//! | [`Lease`] | only the newest leader answers reads by a lease | thesis 6.4.1 |
//!
//! Election safety (5.2) and state machine safety (5.4.3) hold for every protocol with terms and a log. The simulator
//! checks them.

mod acknowledgements;
mod commit_needs_majority;
mod leader_completeness;
mod lease;
mod log_matching;
mod membership_matches_log;
mod votes;

use crate::invariant::invariants;
use crate::raft::Raft;

invariants! {
    Raft:
    votes::Votes,
    log_matching::LogMatching,
    acknowledgements::Acknowledgements,
    commit_needs_majority::Commitment,
    membership_matches_log::Configuration,
    leader_completeness::LeaderCompleteness,
    lease::Lease,
}
