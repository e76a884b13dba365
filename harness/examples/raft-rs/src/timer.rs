//! Makes the election timeouts follow the seed.
//!
//! The library draws a timeout from `thread_rng` when its term or its role changes, and looks at it only in a
//! tick. So a timeout of our own, set before each tick, takes its place.

use partita_host::Io;
use raft::{RawNode, StateRole};

use crate::store::Store;

#[derive(Default)]
pub struct Timer {
    timeout: usize,
    drawn_for: Option<(u64, StateRole)>,
}

impl Timer {
    pub fn tick(&mut self, raw: &mut RawNode<Store>, io: &Io) {
        let term_and_role = Some((raw.raft.term, raw.raft.state));
        if self.drawn_for != term_and_role {
            self.drawn_for = term_and_role;
            self.timeout = (io.election_ticks() + io.random() % io.election_ticks()) as usize;
        }
        raw.raft.set_randomized_election_timeout(self.timeout);
        raw.tick();
    }
}
