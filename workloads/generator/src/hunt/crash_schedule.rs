//! The theme that visits crash points: one crash after another, each at a call that a node makes to its disk.
//!
//! The schedule says only how and how often nodes crash, such as `power-cut:one` at any crash point, five times a second. The run
//! chooses the calls, as only it sees which come. Episodes with this theme take the kinds of crashes in turn. In this file, a
//! *round* is one such episode for each kind.
//!
//! The bugs that are named here are planted in `harness/planted`.

use std::ops::Range;

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::search_space::{Focus, Schedule, SearchSpace};
use crate::Random;
use crate::failpoints::{self, Activity};
use crate::faults::{PlannedFault, numbered, planned};
use crate::possible_fault::{FaultRole, PossibleFault, with_role};

/// The first crash waits this long, so that the nodes have written something.
const FIRST_CRASH_MS: u64 = 800;
/// How often a crash is planned. Each waits for the one before, so they follow as fast as the system restarts.
const CRASH_EVERY_MS: usize = 200;
/// One of so many episodes has a slower pace, which leaves time for what a cluster and its clients do only when all is well.
const SLOW_ONE_IN: u32 = 3;
const SLOW_EVERY_MS: usize = 2_400;
/// This bounds the plan of a very long episode.
const CRASHES_MAX: usize = 10_000;
/// A crash has done its work at once, so the node is restarted after this time.
const CRASH_MS: u64 = 10;
/// One of so many episodes pauses nodes instead, so that the others move on while a write is half done. The number shares no factor
/// with the number of kinds of crashes, so each kind gives up as many turns.
const PAUSE_ONE_IN: u64 = 13;
/// A pause shows something only once the others have moved on, so it may last longer.
const PAUSE_MS: Range<u64> = 10..2_000;
/// So many of five episodes have a single node, if the system works alone. It has no peers that make up for what it lost.
const ALONE_IN_FIVE: u32 = 2;
/// For the same reason, one of so many crashes in a cluster hits all nodes.
const ALL_NODES_ONE_IN: u32 = 3;
/// One of so many episodes crashes a node while it is set up anew. It then makes calls that no other node makes.
const REJOIN_ONE_IN: u32 = 8;

/// How often each load is drawn, relative to the others. The heaviest comes most often, because a node does its rare work sooner
/// under load, such as the merge of `unlinks-first`, and an episode mostly waits for that work.
const HEAVIEST_WEIGHT: usize = 3;
const USUAL_WEIGHT: usize = 1;
const NEARLY_IDLE_WEIGHT: usize = 2;
/// The lowest rate is lowered by this factor again: some states last only until the next write.
const NEARLY_IDLE: f64 = 0.2;

/// Some work begins only with more data. So of every three rounds, the second has larger values, which `short-lines` needs. In a
/// hunt that mostly visits crash points, the third has longer episodes: `three-digits` shows only after a thousand writes.
const ROUNDS: u64 = 3;
const LARGE_VALUES_ROUND: u64 = 1;
const LONG_ROUND: u64 = 2;
const LONG_TIMES: u64 = 3;

/// The faults among these under which each crash point is to be visited, the mildest first.
pub fn crash_faults(space: &SearchSpace, kinds: &[PossibleFault]) -> Vec<PossibleFault> {
    let aimed = with_role(kinds, FaultRole::AtCrashPoints).into_iter();
    let mut crashes = Vec::from_iter(aimed.filter(|it| it.crash_rank > 0).cloned());
    crashes.sort_by_key(|it| it.crash_rank);
    // Crash points need our disks. If no crash here uses them, the user or the machine has ruled them out.
    let on_our_disks = crashes.iter().find(|it| it.needs_disks || space.has_disks_anyway);
    let Some(shapes) = on_our_disks.map(|it| it.shapes.clone()) else {
        return Vec::new();
    };
    let strict = space.strict_crash.clone();
    crashes.extend(strict.map(|strict| PossibleFault { shapes, ..strict }));
    crashes
}

/// The schedule of an episode after `turn` others with this theme.
pub(super) fn crashes(
    rng: &mut Random,
    space: &SearchSpace,
    turn: u64,
    random: &Schedule,
) -> Option<Schedule> {
    let alone = space
        .single_node
        .as_ref()
        .filter(|_| rng.random_ratio(ALONE_IN_FIVE, 5));
    let (nodes, kinds) = alone.or(space.clusters.first())?;
    let crashes = crash_faults(space, kinds);
    let round = turn.checked_div(crashes.len() as u64)? % ROUNDS;
    let aimed = with_role(kinds, FaultRole::AtCrashPoints);
    let pause = aimed.into_iter().rfind(|it| it.crash_rank == 0);
    let pause = pause.filter(|_| (turn + 1).is_multiple_of(PAUSE_ONE_IN));
    // All crashes of an episode are of one kind. A `kill` waits until the last `kill` is healed, but not for a `power-cut`.
    let outage = pause.unwrap_or(&crashes[(turn % crashes.len() as u64) as usize]);
    let rewrites = with_role(kinds, FaultRole::Rewrite);
    // Few systems sync the directories that they make for a new member, so nearly all would fail on strict disks.
    let may_rejoin = !outage.is(FaultRole::StrictCrash) && rng.random_ratio(1, REJOIN_ONE_IN);
    let rejoin = match may_rejoin {
        true => with_role(kinds, FaultRole::Rejoin).choose(rng).copied(),
        false => None,
    };
    let is_long = matches!(space.focus, Focus::OnDisk | Focus::OnlyFailpoints) && round == LONG_ROUND;
    let load_ms = space.load_ms * if is_long { LONG_TIMES } else { 1 };
    let may_be_slow = *nodes > 1 || !rewrites.is_empty();
    let is_slow = pause.is_some() || may_be_slow && rng.random_ratio(1, SLOW_ONE_IN);

    let mut faults: Vec<PlannedFault> = Vec::new();
    let every_ms = if is_slow { SLOW_EVERY_MS } else { CRASH_EVERY_MS };
    let times = (FIRST_CRASH_MS.min(load_ms / 2)..load_ms).step_by(every_ms);
    for at_ms in times.take(CRASHES_MAX) {
        let for_ms = pause.map_or(CRASH_MS, |_| rng.random_range(PAUSE_MS));
        let shape = outage
            .shape(|shape| shape.hits_all)
            .filter(|_| *nodes > 1 && rejoin.is_none() && rng.random_ratio(1, ALL_NODES_ONE_IN))
            .or(outage.plainest_shape())?;
        let mut crash = planned(rng, &outage.name, shape, at_ms..load_ms.min(at_ms + for_ms));
        let mut activity = failpoints::activity(rng, &rewrites);
        if let Some(rejoin) = rejoin {
            if faults.is_empty() {
                faults.push(PlannedFault {
                    fault: rejoin.name.clone(),
                    shape: rejoin.plainest_shape()?.to_owned(),
                    ..crash.clone()
                });
            }
            // The same seed picks the same node, so every crash hits the one that rejoins.
            (crash.seed, activity) = (faults[0].seed, Activity::Rejoining);
        }
        crash.settings = failpoints::any_crash_point(activity);
        faults.push(crash);
    }

    let (concurrency, rate) = draw_load(rng, space, !rewrites.is_empty())?;
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        time_limit_ms: is_long.then_some(load_ms),
        value_size: space.value_size.clone().filter(|_| round == LARGE_VALUES_ROUND),
        faults: numbered(faults),
        ..random.clone()
    })
}

/// Draws the number of clients and the rate.
pub(super) fn draw_load(rng: &mut Random, space: &SearchSpace, has_rewrites: bool) -> Option<(u32, f64)> {
    let (clients, rate) = (*space.concurrency.first()?, *space.rates.first()?);
    let lowest = space.rates.iter().copied().reduce(f64::min)?;
    let mut loads = vec![space.heaviest_load()?; HEAVIEST_WEIGHT];
    loads.extend([(clients, rate); USUAL_WEIGHT]);
    // Without a fault that sets it to work, an idle node reaches few crash points.
    if lowest < rate && has_rewrites {
        loads.extend([(clients, lowest * NEARLY_IDLE); NEARLY_IDLE_WEIGHT]);
    }
    loads.choose(rng).copied()
}
