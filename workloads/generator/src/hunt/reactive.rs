//! The strategy whose faults are not drawn beforehand. The [guide](crate::guided_faults) draws them during the run, at the nodes' events.

use rand::RngExt;

use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{numbered, planned};
use crate::guided_faults::{CRASHES, Tactic};

/// A run has room for at least so many elections.
const ELECTIONS: u64 = 12;
/// Servers answer each other far sooner than a fault can strike, unless their messages are delayed. But a delay also slows the
/// clients, so one in so many runs has none.
const UNDELAYED_ONE_IN: u32 = 3;

pub(super) fn is_possible(space: &SearchSpace) -> bool {
    space.may_guide
        && space.has_leader()
        && space.clusters.first().is_some_and(|it| it.0 >= 3)
        && ["partition", "pause"]
            .iter()
            .chain(&CRASHES)
            .any(|it| space.may_aim(it))
}

/// The faults of the schedule only name those that the guide may use.
pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let (seed, tactic) = Tactic::of_turn(rng, turn.number, space.may_aim("membership"));
    let fits = |it: &&(usize, _)| it.0 >= tactic.nodes;
    let (nodes, _) = space.clusters.iter().find(fits).or(space.clusters.last())?;
    let load_ms = space.load_ms.max(ELECTIONS * turn.election_ms);
    // Only a power cut undoes what a node has written and not synced, but its disks cost time.
    let crashes = Vec::from_iter(CRASHES.into_iter().filter(|it| space.may_aim(it)));
    let crash = crashes.get(rng.random_range(0..crashes.len().max(1))).copied();
    let is_delayed = !rng.random_ratio(1, UNDELAYED_ONE_IN);
    let names = [
        Some("partition"),
        Some("pause"),
        crash,
        is_delayed.then_some("delay"),
    ];
    let names = names.into_iter().flatten().chain(tactic.further_faults());
    let faults = names
        .filter(|it| space.may_aim(it))
        .map(|it| planned(rng, it, "leader", 0..load_ms));
    Some(Schedule {
        nodes: *nodes,
        // Many will be waiting at the nodes that don't answer.
        concurrency: space.heaviest_load()?.0,
        rate: space.lowest_rate()?,
        time_limit_ms: Some(load_ms),
        faults: numbered(faults.collect()),
        guide: Some(seed),
        ..turn.random.clone()
    })
}
