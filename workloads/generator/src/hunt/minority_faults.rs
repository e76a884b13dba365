//! The strategy of liveness. Short random faults end a livelock by accident, so this holds one fault on one node for many election
//! timeouts, and leaves the others alone.

use rand::RngExt;

use super::search_space::{Focus, Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::possible_fault::{PossibleFault, Unit};
use crate::settings::Value;

/// The leader reaches only one follower, and another node reaches nobody. The rest are a majority, which that follower may keep from
/// electing. It takes five nodes.
const BRIDGE: &str = "leader<>other-followers";
const BRIDGE_NODES: usize = 5;
/// The leader, after the load has rested for so many times the limit. Some systems stop their heartbeats when they are idle.
const IDLE_LEADER: &str = "idle leader";
const IDLE_LIMITS: u64 = 4;

/// A fault, its victim, and how often it comes and goes. They take turns in this order.
const HOLDS: [(&str, &str, u64); 18] = [
    ("partition", "follower", 8),
    ("kill", "follower", 1),
    ("firewall", "leader", 1),
    ("partition", BRIDGE, 1),
    ("kill", IDLE_LEADER, 1),
    ("stuck-fsync", "leader", 1),
    ("partition", "leader<>follower", 1),
    ("pause", "follower", 1),
    ("firewall", "follower", 1),
    ("kill", "leader", 1),
    ("stuck-fsync", "follower", 1),
    ("partition", "leader", 1),
    ("delay", "follower", 1),
    ("partition", "followers>leader", 1),
    ("slow-fsync", "follower", 1),
    ("pause", "leader", 1),
    ("loss", "follower", 1),
    ("slow-fsync", "leader", 1),
];
/// A node comes and goes for at most so many times the usual load, but at least twice.
const RUN_TIMES: u64 = 3;
/// Clients must ask again after the limit, which they do only when their requests have timed out.
const MARGIN_MS: u64 = 2_000;
/// The greatest time that every fault takes as a setting.
const SLOWDOWN_MS_MAX: u64 = 5_000;

/// This strategy's seconds for each second of the other strategies. Without a promise it can only measure.
pub(super) fn weight(space: &SearchSpace) -> f64 {
    if space.liveness.is_some_and(|it| it.is_promised) {
        0.4
    } else {
        0.05
    }
}

/// The lasting faults that this hunt can have.
fn holds(space: &SearchSpace) -> Vec<(&PossibleFault, &'static str, u64)> {
    let has_leader = space.liveness.is_some_and(|it| it.has_leader);
    let faults = space
        .faults()
        .iter()
        .chain(&space.firewall)
        .filter(|it| it.takes_nodes && !space.aimed.contains(&it.name));
    let possible = HOLDS.into_iter().filter(|&(_, victim, _)| match victim {
        BRIDGE => has_leader && space.clusters.iter().any(|it| it.0 == BRIDGE_NODES),
        IDLE_LEADER => has_leader && space.may_aim("partition"),
        _ => has_leader || !victim.contains('>'),
    });
    Vec::from_iter(possible.filter_map(|(name, victim, times)| {
        Some((faults.clone().find(|it| it.name == name)?, victim, times))
    }))
}

/// Whether each hold has had its run.
pub(super) fn has_tried_all(space: &SearchSpace, turns: u64) -> bool {
    turns >= holds(space).len() as u64
}

pub(super) fn is_possible(space: &SearchSpace) -> bool {
    space.liveness.is_some()
        && matches!(space.focus, Focus::Cluster | Focus::RandomFaults)
        && !holds(space).is_empty()
}

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let (liveness, holds) = (space.liveness?, holds(space));
    let limit_ms = liveness.limit_ms;
    let &(fault, victim, times) = holds.get((turn.number as usize).checked_rem(holds.len())?)?;
    // A flaky node is away for long enough to stand for election, and back for long enough to be heard.
    let (for_ms, back_ms) = if times > 1 {
        (limit_ms / 2, limit_ms / 3)
    } else {
        (2 * limit_ms + MARGIN_MS, 0)
    };
    // A system with a long limit would take minutes for all of them.
    let times = (RUN_TIMES * space.load_ms / (for_ms + back_ms).max(1)).clamp(times.min(2), times);
    let (nodes, shape) = match victim {
        // `follower` stands for a node that is not named.
        BRIDGE => (
            BRIDGE_NODES,
            format!("{BRIDGE};{}<>followers", space.names.get(BRIDGE_NODES - 1)?),
        ),
        IDLE_LEADER => (space.clusters.first()?.0, "leader".into()),
        _ if liveness.has_leader => (space.clusters.first()?.0, victim.into()),
        _ => (space.clusters.first()?.0, fault.plainest_shape()?.into()),
    };
    let slowdown = fault.settings_in(Unit::Milliseconds).next().map(|name| {
        (
            name,
            Value::Whole((limit_ms / 3).clamp(1, SLOWDOWN_MS_MAX) as i64),
        )
    });
    // The same seed picks the same node.
    let seed = rng.random::<u32>().into();
    let (rest_ms, mut faults) = (limit_ms * 2 / 3, Vec::new());
    let mut at_ms = rest_ms;
    if victim == IDLE_LEADER {
        at_ms += IDLE_LIMITS * limit_ms;
        // The clients come back only when the leader is gone.
        faults.push(planned(
            rng,
            "partition",
            "clients<>leader+followers",
            rest_ms..at_ms + limit_ms / 3,
        ));
    }
    if victim == BRIDGE {
        // The node that reaches nobody goes first, since it might be the leader.
        at_ms += limit_ms;
        let away = space.names.get(BRIDGE_NODES - 1)?;
        faults.push(planned(rng, "partition", away, rest_ms..at_ms + for_ms));
    }
    for _ in 0..times {
        let settings = slowdown.clone().into_iter().collect();
        faults.push(PlannedFault {
            seed,
            settings,
            ..planned(rng, &fault.name, &shape, at_ms..at_ms + for_ms)
        });
        at_ms += for_ms + back_ms;
    }
    let (concurrency, rate) = space.usual_load()?;
    let mut schedule = Schedule {
        nodes,
        concurrency,
        rate,
        time_limit_ms: Some(at_ms + rest_ms),
        faults: numbered(faults),
        ..turn.random.clone()
    };
    if liveness.is_promised && !has_tried_all(space, turn.number) {
        // Each fault first meets the system as it is usually set up.
        (schedule.workload, schedule.value_size, schedule.variables) = (None, None, Vec::new());
    }
    Some(schedule)
}
