//! The options of a guided run: each seed has its own sizes and timeouts (Groce and others, *Swarm Testing*, 2012).

use partita_protocols::Random;
use rand::{RngExt, SeedableRng};

use crate::conditions::Stress;
use crate::queue::MILLISECOND;
use crate::report::Options;

/// Mostly short ones. But leases are counted in whole ticks, which hides their mistakes unless they have many.
const ELECTION_TICKS: [u16; 5] = [3, 4, 4, 6, 14];
const LOSS_PERCENT: [u8; 4] = [0, 2, 10, 25];
const CLIENTS: [usize; 2] = [3, 4];
const SNAPSHOT_ENTRIES: [u64; 4] = [3, 3, 10, 30];
/// For how many election timeouts things go wrong.
const ELECTIONS: u64 = 30;
/// So many writes and reads show progress. More would take a good part of so short a run.
const CALM_OPERATIONS: u64 = 3;

impl Options {
    /// The options for a guided run of this seed: a short one under [`Stress`], whose faults hit nodes right after they
    /// did something. Such runs find most bugs several times sooner than usual ones.
    ///
    /// The numbers of nodes, clients and entries between snapshots are drawn, and are at most those of `self`.
    #[must_use]
    pub fn guided(&self, seed: u64) -> Options {
        let mut random = Random::seed_from_u64(seed);
        random.set_stream(10);
        let stress = Stress {
            election_ticks: one_of(&mut random, &ELECTION_TICKS),
            loss_percent: one_of(&mut random, &LOSS_PERCENT),
        };
        // Of three nodes the fewest must go wrong, and they cost the fewest steps.
        let few = self.nodes.min(3);
        let nodes = match random.random_ratio(2, 3) {
            true => few,
            false => random.random_range(few..=self.nodes),
        };
        Options {
            nodes,
            clients: self.clients.min(one_of(&mut random, &CLIENTS)),
            snapshot_entries: self.snapshot_entries.min(one_of(&mut random, &SNAPSHOT_ENTRIES)),
            faulty_ms: ELECTIONS * stress.election() / MILLISECOND,
            calm_operations_min: self.calm_operations_min.min(CALM_OPERATIONS),
            stress: Some(stress),
            ..self.clone()
        }
    }
}

fn one_of<T: Copy>(random: &mut Random, all: &[T]) -> T {
    all[random.random_range(0..all.len())]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn sizes_vary_up_to_those_that_are_given() {
        let nodes = |nodes| -> BTreeSet<usize> {
            let given = Options {
                nodes,
                clients: 1,
                calm_operations_min: 0,
                ..Options::default()
            };
            let drawn = (0..200).map(|seed| given.guided(seed));
            let drawn = drawn.inspect(|it| assert_eq!((it.clients, it.calm_operations_min), (1, 0)));
            drawn.map(|it| it.nodes).collect()
        };
        assert_eq!(nodes(1), [1].into());
        assert_eq!(nodes(7), (3..=7).collect());
    }
}
