//! The strategy of late messages: one link is held while the cluster changes, and then delivers what was sent before.
//!
//! The link is mostly slow at first, so that its sender times out and retries, and the hold parts a request from its repeats. In
//! the end, the faults are healed one by one in a drawn order. So a deposed leader may wake, take a request, and get an old answer,
//! all before it hears of its successor. All times are multiples of the time that the system takes for an election.

use std::ops::Range;

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::fault_timing::{first_ms, in_elections};
use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::possible_fault::FROM_START;
use crate::settings::Value;

/// A link that is held, and the other links over which the leader could hear of a successor.
const TO_LEADER: (&str, &str) = ("follower>leader", "leader<>other-followers");
const FROM_LEADER: (&str, &str) = ("leader>follower", "followers>leader;leader>other-followers");

/// What happens while a link is held.
struct Change {
    /// With its victim. Without one, the leader is only cut off.
    fault: Option<(&'static str, &'static str)>,
    links: (&'static str, &'static str),
    /// Whether the leader is deposed without hearing of it.
    isolates: bool,
    weight: u32,
}

/// A leader that was paused is the likeliest to act on an old message, as none of its timers has run. A node that restarts is always
/// the sender, since what was on its way to it is lost with its connections.
#[rustfmt::skip]
const CHANGES: [Change; 9] = [
    Change { fault: Some(("pause", "leader")), links: TO_LEADER, isolates: true, weight: 8 },
    Change { fault: Some(("pause", "leader")), links: FROM_LEADER, isolates: true, weight: 1 },
    Change { fault: None, links: TO_LEADER, isolates: true, weight: 1 },
    Change { fault: Some(("transfer", "leader")), links: TO_LEADER, isolates: false, weight: 1 },
    Change { fault: Some(("transfer", "leader")), links: FROM_LEADER, isolates: false, weight: 1 },
    Change { fault: Some(("kill", "leader")), links: FROM_LEADER, isolates: false, weight: 1 },
    Change { fault: Some(("kill", "follower")), links: TO_LEADER, isolates: false, weight: 1 },
    Change { fault: Some(("membership", "follower")), links: TO_LEADER, isolates: false, weight: 1 },
    Change { fault: Some(("membership", "leader")), links: FROM_LEADER, isolates: false, weight: 1 },
];
/// In elections: the delay of a slow link, how long the change lasts, the time from one healing to the next, and that between rounds.
/// All healings fit into one election, since a leader that wakes alone resigns after that. The change must outlast a slow election,
/// and the time that clients need to find the successor and write there.
const DELAY: Range<f64> = 0.5..1.0;
const AWAY: Range<f64> = 2.0..2.5;
const STEP: Range<f64> = 0.1..0.3;
const REST: Range<f64> = 0.7..1.0;
/// For the delay and the healings, an election counts as at most this long. A link that suddenly takes longer stalls its TCP
/// connections, so the repeats stay with their sender. And an election that was measured on a busy machine can be far longer than
/// the time after which a leader resigns.
const QUICK_ELECTION_MS_MAX: u64 = 1_000;
/// In the first run, few elections were measured, and that measure is rough. A round shows nothing if no successor has written, or if
/// the held connections have timed out. So a change then lasts for this part of a load, or for so many elections if that is longer.
const FIRST_AWAY_ONE_IN: u64 = 3;
const FIRST_AWAY: Range<f64> = 1.3..1.6;
/// The chance that a link is slow first, that the clients lose an isolated leader too, that it wakes before they are back, and that it
/// hears from the others last.
const MOSTLY: f64 = 0.8;
/// Rounds begin for so many times the usual load, which makes about five. Each tries only one change and one order of healing, of
/// some dozens.
const RUN_TIMES: u64 = 3;

pub(super) fn from_start() -> (&'static str, Value) {
    (FROM_START.0, Value::Text(FROM_START.1.into()))
}

/// Delays all messages on these links alike.
pub(super) fn delay(rng: &mut Random, links: &str, delay_ms: u64, ms: Range<u64>) -> PlannedFault {
    let settings = [
        ("delay_ms", Value::Whole(delay_ms.cast_signed())),
        ("jitter_ms", Value::Whole(0)),
        from_start(),
    ];
    PlannedFault {
        settings: settings.into_iter().collect(),
        ..planned(rng, "delay", links, ms)
    }
}

pub(super) fn is_possible(space: &SearchSpace) -> bool {
    space.may_aim("hold") && space.has_leader() && space.clusters.first().is_some_and(|it| it.0 >= 3)
}

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let mut changes = Vec::from_iter(
        CHANGES
            .iter()
            .filter(|it| it.fault.is_none_or(|it| space.may_aim(it.0))),
    );
    // A hunt has few of these runs. So the first has only the likeliest change and order, which `etcd-confirms-late-read` needs.
    let (mostly, away, away_ms_min) = match turn.number {
        0 => {
            changes.truncate(1);
            (1.0, FIRST_AWAY, space.load_ms / FIRST_AWAY_ONE_IN)
        }
        _ => (MOSTLY, AWAY, 0),
    };
    let (mut faults, mut at_ms) = (Vec::new(), first_ms(space.load_ms));
    while at_ms < RUN_TIMES * space.load_ms {
        let change = changes.choose_weighted(rng, |it| it.weight).ok()?;
        let away_ms = in_elections(rng, away.clone(), turn.election_ms).max(away_ms_min);
        faults.extend(round(
            rng,
            space,
            (change, mostly),
            (turn.election_ms, away_ms),
            &mut at_ms,
        ));
    }
    Some(Schedule {
        nodes: space.clusters.first()?.0,
        // Many will be waiting at the nodes that don't answer.
        concurrency: space.heaviest_load()?.0,
        // Under more load, a slow link has a long queue, and healings come late.
        rate: space.lowest_rate()?,
        time_limit_ms: Some(at_ms),
        faults: numbered(faults),
        ..turn.random.clone()
    })
}

/// The faults of a round that begins at `at_ms`, which then is the time for the next.
fn round(
    rng: &mut Random,
    space: &SearchSpace,
    (change, mostly): (&Change, f64),
    (election_ms, away_ms): (u64, u64),
    at_ms: &mut u64,
) -> Vec<PlannedFault> {
    let quick_election_ms = election_ms.min(QUICK_ELECTION_MS_MAX);
    let step = |rng: &mut Random| in_elections(rng, STEP, quick_election_ms);
    let ((link, others), mut faults) = (change.links, Vec::new());
    if space.may_aim("delay") && rng.random_bool(mostly) {
        let delay_ms = in_elections(rng, DELAY, quick_election_ms);
        let began_ms = *at_ms;
        *at_ms += delay_ms + rng.random_range(0..=delay_ms);
        // It must outlast the beginning of the hold, or its messages would arrive at once.
        faults.push(delay(rng, link, delay_ms, began_ms..*at_ms + election_ms));
    }
    // In the order of their healing, each with its beginning. Messages are late only if they come after the change.
    let mut parts = Vec::from_iter(change.fault.map(|(fault, victim)| (fault, victim, *at_ms)));
    if change.isolates && space.may_aim("reject") && rng.random_bool(mostly) {
        parts.push(("reject", "clients<>leader", at_ms.saturating_sub(step(rng))));
    }
    // Clients that come back while their node is still away might as well have stayed.
    if !rng.random_bool(mostly) {
        parts.shuffle(rng);
    }
    parts.push(("hold", link, *at_ms));
    if change.isolates {
        let place = if rng.random_bool(mostly) {
            parts.len()
        } else {
            rng.random_range(0..parts.len())
        };
        parts.insert(place, ("hold", others, *at_ms));
    }
    *at_ms += away_ms;
    for (fault, shape, from_ms) in parts {
        let settings = [from_start()].into_iter().collect();
        faults.push(PlannedFault {
            settings,
            ..planned(rng, fault, shape, from_ms..*at_ms)
        });
        *at_ms += step(rng);
    }
    *at_ms += in_elections(rng, REST, election_ms);
    // The same seed picks the same follower.
    let seed = faults[0].seed;
    faults.into_iter().map(|it| PlannedFault { seed, ..it }).collect()
}
