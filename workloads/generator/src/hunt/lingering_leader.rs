//! The turns of the strategy of late messages in which a deposed leader lingers. It runs, its clients stay, and it hears of nothing new.
//!
//! A leader that is simply cut off soon resigns. So its clock is slowed, or it is replaced sooner than it can time out. The answers that
//! were on their way to it then arrive, one link after another, when its successor has committed.

use std::ops::Range;

use rand::RngExt;

use super::fault_timing::{first_ms, in_elections};
use super::late_messages::{delay, from_start};
use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::settings::Value;

/// What keeps the leader from noticing.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    SlowClock,
    /// A slow clock in a longer round, for a system whose elections are slow. Early runs only guess their length, and a round that ends too soon shows nothing.
    SlowClockForLong,
    Transfer,
    /// Some leaders never resign by themselves.
    Nothing,
}

/// The ways take turns in this order, each with the faults that it needs.
const WAYS: [(Way, &[&str]); 4] = [
    (Way::SlowClockForLong, &["clock-skew"]),
    (Way::Transfer, &["transfer", "delay"]),
    (Way::SlowClock, &["clock-skew"]),
    (Way::Nothing, &[]),
];
/// A load has room for so many slow elections.
const SLOW_ELECTIONS_A_LOAD: u64 = 4;
/// In such an election, a client gives up so many operations.
const TIMEOUTS_AN_ELECTION: u64 = 5;
/// The slowest that the fault `clock-skew` allows.
pub(super) const CLOCK_RATE: f64 = 0.2;
/// In elections: how long a clock is slow beforehand, and how long the leader is still heard once it hears nothing. In that time it
/// sends a heartbeat, even by its slow clock.
const WARMING: Range<f64> = 0.3..0.5;
const STILL_HEARD: Range<f64> = 0.05..0.15;
/// In elections: until the first link delivers, from each link to the next, and between rounds. A leader resigns sooner than its
/// successor commits, even by a slow clock. The first answer only keeps it going, so that the next can come late enough.
const FIRST_ANSWER: Range<f64> = 0.7..0.9;
const NEXT_ANSWER: Range<f64> = 0.7..0.9;
const REST: Range<f64> = 1.0..1.5;
/// In elections: a delay that is too short to end a leadership.
const DELAY: Range<f64> = 0.1..0.3;
/// The most that the fault `delay` takes.
const DELAY_MS_MAX: u64 = 5_000;
/// Rounds begin for so many times the usual load.
const RUN_TIMES: u64 = 3;

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let possible = WAYS.iter().filter(|it| it.1.iter().all(|it| space.may_aim(it)));
    let mut ways = possible
        .map(|it| it.0)
        .cycle()
        .skip(turn.number as usize % WAYS.len());
    let (mut faults, mut at_ms) = (Vec::new(), first_ms(space.load_ms));
    let slow_election_ms = turn.election_ms.max(space.load_ms / SLOW_ELECTIONS_A_LOAD);
    while at_ms < RUN_TIMES * space.load_ms {
        let way = ways.next()?;
        let election_ms = match way {
            Way::SlowClockForLong => slow_election_ms,
            _ => turn.election_ms,
        };
        faults.extend(round(rng, way, election_ms, &mut at_ms));
    }
    Some(Schedule {
        nodes: space.clusters.first()?.0,
        // Some must get through to the successor, while the others wait at the old leader.
        concurrency: space.heaviest_load()?.0,
        rate: space.usual_load()?.1,
        time_limit_ms: Some(at_ms),
        faults: numbered(faults),
        // Only a read that begins after the successor's commit can be stale, so the old leader's clients must not wait through it.
        operation_timeout_ms: Some(slow_election_ms / TIMEOUTS_AN_ELECTION),
        ..turn.usual_at_first(1)
    })
}

/// The faults of a round that begins at `at_ms`, which then is the time for the next.
fn round(rng: &mut Random, way: Way, election_ms: u64, at_ms: &mut u64) -> Vec<PlannedFault> {
    let time = |rng: &mut Random, elections| in_elections(rng, elections, election_ms);
    let (began_ms, deaf_ms) = (*at_ms, *at_ms + time(rng, WARMING));
    let mute_ms = deaf_ms + time(rng, STILL_HEARD);
    let first_ms = deaf_ms + time(rng, FIRST_ANSWER);
    let last_ms = first_ms + time(rng, NEXT_ANSWER);
    let end_ms = last_ms + time(rng, STILL_HEARD);
    let fault = |rng: &mut Random, name, shape, ms, settings: &[(&'static str, Value)]| PlannedFault {
        settings: settings.iter().cloned().chain([from_start()]).collect(),
        ..planned(rng, name, shape, ms)
    };
    let mut faults = Vec::new();
    if way == Way::Transfer {
        let delay_ms = time(rng, DELAY).clamp(1, DELAY_MS_MAX);
        faults.push(delay(rng, "followers>leader", delay_ms, began_ms..first_ms));
        faults.push(planned(rng, "transfer", "leader", deaf_ms..deaf_ms));
        *at_ms = first_ms;
    } else {
        if way != Way::Nothing {
            let settings = [
                ("rate", Value::Fraction(CLOCK_RATE)),
                ("clock", Value::Text("monotonic".into())),
            ];
            faults.push(fault(rng, "clock-skew", "leader", began_ms..end_ms, &settings));
        }
        faults.push(fault(
            rng,
            "hold",
            "other-followers>leader",
            deaf_ms..first_ms,
            &[],
        ));
        faults.push(fault(rng, "hold", "follower>leader", deaf_ms..last_ms, &[]));
        faults.push(fault(rng, "hold", "leader>followers", mute_ms..end_ms, &[]));
        *at_ms = end_ms;
    }
    *at_ms += time(rng, REST);
    // The same seed picks the same follower.
    let seed = rng.random::<u32>().into();
    faults.into_iter().map(|it| PlannedFault { seed, ..it }).collect()
}
