//! The options of a run. A guided run draws its own sizes and timeouts from its seed (Groce and others, *Swarm Testing*,
//! 2012).

use partita_protocols::config::CLOCK_DRIFT_PERCENT_MAX;
use partita_protocols::{Defect, Random};
use rand::RngExt;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::baseline_conditions::Stress;
use crate::event_queue::MILLISECOND;
use crate::host::effect::NODES_MAX;
use crate::random_faults::stream;

/// The sizes, durations and settings of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    /// How many nodes the cluster begins with.
    pub nodes: usize,
    /// How many further nodes may become members.
    pub spares: usize,
    /// How many clients, each with one request at a time.
    pub clients: usize,
    /// How long faults are injected, in simulated milliseconds.
    pub faulty_ms: u64,
    /// How long the healed cluster then has to make progress, in simulated milliseconds. The run ends soon
    /// after it has.
    pub calm_ms: u64,
    /// How many writes, and how many reads, must succeed in that time.
    pub calm_operations_min: u64,
    /// Nodes take a snapshot after a number of entries that each seed draws, at most this.
    pub snapshot_entries: u64,
    /// Whether reads use leases. With `None`, half of the seeds do.
    pub lease_reads: Option<bool>,
    /// By how many percent the fastest clock may outrun the slowest. Leases assume no more than
    /// [`CLOCK_DRIFT_PERCENT_MAX`].
    pub clock_drift_percent: u32,
    /// Whether clocks may jump although reads use leases. That breaks an assumption of leases, so a violation is then no
    /// bug of the protocol.
    #[serde(default)]
    pub jumps_under_leases: bool,
    /// Harsher conditions than those of a real cluster, as in [guided](Options::guided) runs. Faults are then drawn right
    /// after steps, not by the clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stress: Option<Stress>,
    /// The deliberate bug that all nodes have, if any.
    #[serde(serialize_with = "defect_name", deserialize_with = "defect_by_name")]
    pub defect: Option<&'static Defect>,
}

impl Default for Options {
    /// Five nodes and two spares, six clients, 8 s of faults and 4 s of calm, snapshots every 50 entries or
    /// more often, clocks as leases assume them.
    fn default() -> Self {
        Options {
            nodes: 5,
            spares: 2,
            clients: 6,
            faulty_ms: 8_000,
            calm_ms: 4_000,
            calm_operations_min: 20,
            snapshot_entries: 50,
            lease_reads: None,
            clock_drift_percent: CLOCK_DRIFT_PERCENT_MAX,
            jumps_under_leases: false,
            stress: None,
            defect: None,
        }
    }
}

fn defect_name<S: Serializer>(defect: &Option<&'static Defect>, to: S) -> Result<S::Ok, S::Error> {
    defect.map(|defect| defect.name).serialize(to)
}

fn defect_by_name<'de, D: Deserializer<'de>>(from: D) -> Result<Option<&'static Defect>, D::Error> {
    let defect = Option::<String>::deserialize(from)?.map(|name| Defect::by_name(&name));
    defect.transpose().map_err(serde::de::Error::custom)
}

/// Mostly short timeouts. But leases count whole ticks, which hides their bugs unless they last many.
const ELECTION_TICKS: [u16; 5] = [3, 4, 4, 6, 14];
const LOSS_PERCENT: [u8; 4] = [0, 2, 10, 25];
const CLIENTS: [usize; 2] = [3, 4];
const SNAPSHOT_ENTRIES: [u64; 4] = [3, 3, 10, 30];
/// How long faults are injected, in election timeouts.
const ELECTIONS: u64 = 30;
/// The writes and reads that show progress. More would take up much of such a short run.
const CALM_OPERATIONS: u64 = 3;

/// For a user's host: the election timeouts in ticks, and the numbers of founding voters.
const HOST_ELECTION_TICKS: [u16; 3] = [5, 5, 10];
const HOST_VOTERS: [usize; 12] = [1, 2, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5];
const HOST_SPARES: usize = 3;

impl Options {
    /// The most nodes that can found the cluster of a user's host.
    pub const HOST_VOTERS_MAX: usize = 5;

    /// The options of this seed for a user's host, whose cluster needs so many founding `voters`.
    pub fn for_host(seed: u64, voters: std::ops::RangeInclusive<usize>) -> Options {
        let mut random = stream(seed, 10);
        let stress = Stress {
            election_ticks: one_of(&mut random, &HOST_ELECTION_TICKS),
            loss_percent: 0,
        };
        let nodes = one_of(&mut random, &HOST_VOTERS)
            .max(*voters.start())
            .min(*voters.end());
        Options {
            nodes,
            spares: HOST_SPARES.min(NODES_MAX.saturating_sub(nodes)),
            clients: one_of(&mut random, &[2, 3, 4]),
            faulty_ms: ELECTIONS * stress.election() / MILLISECOND,
            stress: Some(stress),
            ..Options::default()
        }
    }

    /// The options for a guided run of this seed: a short one under [`Stress`], whose faults hit nodes right after they
    /// did something. Such runs find most bugs several times sooner than usual ones.
    ///
    /// The numbers of nodes, clients and entries between snapshots are drawn, and are at most those of `self`.
    #[must_use]
    pub fn guided(&self, seed: u64) -> Options {
        let mut random = stream(seed, 10);
        let stress = Stress {
            election_ticks: one_of(&mut random, &ELECTION_TICKS),
            loss_percent: one_of(&mut random, &LOSS_PERCENT),
        };
        // Three nodes need the fewest faults to fail, and the fewest steps to simulate.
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
