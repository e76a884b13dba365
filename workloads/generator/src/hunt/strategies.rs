//! The table of strategies, and which of them a run has. A strategy aims at a state that overlapping random faults hardly ever reach,
//! such as a follower that lags by thousands of entries.
//!
//! The bugs that are named here are planted in `harness/planted`.

use rand::RngExt;

use super::random_schedule::{self, EarlierRuns};
use super::search_space::{Focus, Schedule, SearchSpace};
use super::strategy_schedule::{Charge, StrategySchedule};
use super::turns::{SLOW_ELECTION_MS, Share, Turn};
use super::waste::RARER;
use super::{application_schedules as application, churn_schedules as churn, disk_schedules as disk};
use super::{
    consensus_schedules as consensus, crash_schedule, cut_offs, fixed_first_schedule, late_messages,
    lingering_leader, long_faults, minority_faults, procedures, reactive, relay, role_changes, run_length,
    test_cases, turns,
};
use crate::faults::PlannedFault;
use crate::milestone::Milestone;
use crate::possible_fault::FaultRole;
use crate::{Random, random};

/// Until an election was measured, a load is taken to have room for so many.
const ELECTIONS_A_LOAD: u64 = 10;
/// Faults can't be timed on a finer scale.
const ELECTION_MS_MIN: u64 = 200;
/// Where elections are slow, most runs and steps take about so many times as long as usual.
const SLOWDOWN: u64 = 3;
const RANDOM: &str = "random";
const TEST_CASES: &str = "lives";
const LIVENESS: &str = "liveness";
const LATE_MESSAGES: &str = "late-messages";
const REACTIVE: &str = "reactive";
const RELAY: &str = "relay";
const CRASH_POINTS: &str = "crash-points";
const ERROR_POINTS: &str = "error-points";

struct Strategy {
    name: &'static str,
    needs: fn(&SearchSpace) -> bool,
    weight: Weight,
    /// Whether its first turn comes ahead of the other strategies, whatever the weights are.
    opens: bool,
    schedule: Draw,
}

type Draw = fn(&mut Random, &SearchSpace, &Turn) -> Option<Schedule>;

enum Weight {
    /// The strategy's seconds in a round, by the focus of the hunt. With any other focus it gets none.
    Seconds(&'static [(Focus, u8)]),
    /// A multiple of the seconds of the whole round, so that its share does not depend on which strategies are possible.
    Rounds(fn(&SearchSpace) -> f64),
}

/// Of strategies that are due at the same time, the earlier one here comes first.
const STRATEGIES: &[Strategy] = {
    use Focus::{Application, Cluster, Disk, Failpoints, RandomFaults};
    use Weight::{Rounds, Seconds};
    &[
        Strategy {
            name: TEST_CASES,
            needs: |it| it.test_cases.is_some(),
            weight: Rounds(|it| it.test_cases_rounds),
            opens: true,
            schedule: test_cases::draw,
        },
        Strategy {
            name: "common-bugs",
            needs: fixed_first_schedule::is_possible,
            weight: Seconds(&[]),
            opens: true,
            schedule: fixed_first_schedule::draw,
        },
        Strategy {
            name: "lost-responses",
            needs: |it| !it.links.is_empty() && it.faults().iter().any(application::is_reset),
            weight: Seconds(&[(Application, 2), (Cluster, 1), (Disk, 1)]),
            opens: true,
            schedule: application::lost_responses,
        },
        Strategy {
            name: "program-crashes",
            needs: |it| !it.programs.is_empty() && it.faults().iter().any(application::is_kill),
            weight: Seconds(&[(Application, 2)]),
            opens: true,
            schedule: application::crashes,
        },
        Strategy {
            name: "outages",
            needs: |it| {
                it.focus == Application
                    && !it.links.is_empty()
                    && it.faults().iter().any(application::is_outage)
            },
            weight: Seconds(&[(Application, 1)]),
            opens: true,
            schedule: application::outages,
        },
        Strategy {
            name: "program-pauses",
            needs: |it| !it.programs.is_empty() && it.faults().iter().any(application::is_pause),
            weight: Seconds(&[(Application, 1)]),
            opens: true,
            schedule: application::pauses,
        },
        Strategy {
            name: "long-faults",
            needs: long_faults::is_possible,
            weight: Rounds(|_| 0.5),
            opens: true,
            schedule: long_faults::draw,
        },
        // `etcd-without-pre-vote` needs one node that is flaky for long, while the others have no fault.
        Strategy {
            name: LIVENESS,
            needs: minority_faults::is_possible,
            weight: Rounds(minority_faults::weight),
            opens: false,
            schedule: minority_faults::draw,
        },
        // A vote that is not stored shows only if its node restarts within that term.
        Strategy {
            name: REACTIVE,
            needs: reactive::is_possible,
            weight: Seconds(&[(Cluster, 8), (RandomFaults, 3)]),
            opens: false,
            schedule: reactive::draw,
        },
        // `mislabelled-state` is in the code that sends the whole state.
        Strategy {
            name: "snapshots",
            needs: consensus::has_snapshots,
            weight: Seconds(&[(Cluster, 3), (RandomFaults, 1)]),
            opens: false,
            schedule: consensus::snapshots,
        },
        // etcd 3.6.0 panics if it replays the promotion of a member that was removed since. etcd-io/raft 3.7 lets a demoted leader
        // serve reads unasked.
        Strategy {
            name: "members",
            needs: |it| it.has(FaultRole::Rejoin) || it.has(FaultRole::Demotion),
            weight: Seconds(&[(Cluster, 12), (RandomFaults, 1)]),
            opens: false,
            schedule: |rng, space, turn| {
                in_turns(&[role_changes::draw, consensus::members], rng, space, turn)
            },
        },
        // ZooKeeper stores a new epoch before the writes that it is sent, and serves others from a log that has a hole. About two thirds
        // of the known bugs that the other strategies miss lie in a catch-up, and so this has two thirds of the time at first.
        Strategy {
            name: RELAY,
            needs: relay::is_possible,
            weight: Seconds(&[(Cluster, 120), (RandomFaults, 1)]),
            opens: false,
            schedule: relay::draw,
        },
        // A random kill hardly ever falls between two particular calls to the disk, as `unlinks-log` needs.
        Strategy {
            name: CRASH_POINTS,
            needs: disk::has_crash_points,
            weight: Seconds(&[(Cluster, 3), (Disk, 7), (Failpoints, 7)]),
            opens: false,
            schedule: crash_schedule::crashes,
        },
        // Only a node that catches up makes the calls of `catches-up-in-place`.
        Strategy {
            name: "situations",
            needs: disk::has_situations,
            weight: Seconds(&[(Cluster, 1), (Failpoints, 1)]),
            opens: false,
            schedule: disk::situations,
        },
        // Under `io-errors` the second fsync of `believes-retry` fails too, and so the store is safe.
        Strategy {
            name: ERROR_POINTS,
            needs: |it| it.failed_call.is_some() && disk::has_crash_points(it),
            weight: Seconds(&[(Cluster, 1), (Disk, 2), (Failpoints, 1)]),
            opens: false,
            schedule: disk::errors,
        },
        // `shows-unsynced` loses only what was written before a kill. Situations have such cuts too.
        Strategy {
            name: "late-cuts",
            needs: |it| disk::crashes(it, it.faults()).len() > 1 && !disk::has_situations(it),
            weight: Seconds(&[(Cluster, 1), (Disk, 1), (Failpoints, 1)]),
            opens: false,
            schedule: disk::late_cuts,
        },
        Strategy {
            name: RANDOM,
            needs: |_| true,
            weight: Seconds(&[(RandomFaults, 10), (Cluster, 3), (Disk, 2), (Application, 2)]),
            opens: false,
            schedule: |_, _, turn| Some(turn.random.clone()),
        },
        // `checks-then-appends` needs a thread that stands still until its peer has given up.
        Strategy {
            name: "races",
            needs: |it| it.has_peers() && it.has(FaultRole::ThreadStall),
            weight: Seconds(&[(Cluster, 2)]),
            opens: false,
            schedule: churn::races,
        },
        // `stale-offset` needs two snapshots within a second, while a node is away.
        Strategy {
            name: "storm",
            needs: |it| it.has_peers() && it.has(FaultRole::Storm),
            weight: Seconds(&[(Cluster, 2)]),
            opens: false,
            schedule: churn::storm,
        },
        // `drops-damaged-snapshot` needs damage to a file that a graceful stop has written.
        Strategy {
            name: "damage",
            needs: |it| it.has(FaultRole::FileDamage),
            weight: Seconds(&[(Cluster, 3), (Disk, 2)]),
            opens: false,
            schedule: churn::damage,
        },
        // `late-fill` has no system call between its two locks.
        Strategy {
            name: "functions",
            needs: |it| it.has(FaultRole::ThreadStall) && !it.lacks_breakpoints,
            weight: Seconds(&[(Cluster, 2), (Disk, 4)]),
            opens: false,
            schedule: churn::functions,
        },
        // `etcd-confirms-late-read` needs a retry that reaches a leader after it was deposed. Consul takes an old answer for a new one.
        // OVSDB answers reads at a deposed leader, and commits a write again whose result a follower has not heard.
        Strategy {
            name: LATE_MESSAGES,
            needs: late_messages::is_possible,
            weight: Seconds(&[(Cluster, 18)]),
            opens: false,
            schedule: |rng, space, turn| {
                in_turns(
                    &[lingering_leader::draw, late_messages::draw, cut_offs::draw],
                    rng,
                    space,
                    turn,
                )
            },
        },
        // etcd 3.4.13 panics at a second forced cluster, and NATS 2.9 lets an empty node elect a laggard.
        Strategy {
            name: "procedures",
            needs: procedures::is_possible,
            weight: Seconds(&[(Cluster, 3), (Disk, 3), (Application, 2)]),
            opens: false,
            schedule: procedures::draw,
        },
    ]
};

/// Several kinds of schedules take turns within one strategy, and each counts only its own. The next stands in for one that is impossible.
fn in_turns(kinds: &[Draw], rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let count = kinds.len() as u64;
    let from_own = kinds.iter().cycle().skip((turn.number % count) as usize);
    let turn = Turn {
        number: turn.number / count,
        random: turn.random.clone(),
        ..*turn
    };
    from_own
        .take(kinds.len())
        .find_map(|draw| draw(rng, space, &turn))
}

/// The names of all strategies.
pub fn names() -> impl Iterator<Item = &'static str> {
    STRATEGIES.iter().map(|strategy| strategy.name)
}

/// The names of the strategies that a hunt in this space may draw.
pub fn possible(space: &SearchSpace) -> impl Iterator<Item = &'static str> {
    let shares = shares(
        &StrategySchedule::default(),
        &EarlierRuns::default(),
        space,
        space,
    );
    let drawn = shares.into_iter().filter(|(_, it)| it.opens || it.weight > 0.0);
    drawn.map(|(name, _)| name)
}

/// Whether a strategy has little to find, as when it has come to the end of its list.
fn gives_way(
    strategy: &str,
    strategies: &StrategySchedule,
    earlier: &EarlierRuns,
    space: &SearchSpace,
) -> bool {
    match strategy {
        LIVENESS => minority_faults::has_tried_all(space, strategies.turns(strategy)),
        // It provokes single wrong steps, such as a second vote, which seldom reach a client.
        REACTIVE => !space.checks_invariants,
        RELAY => strategies.ms(strategy) >= relay::EARLY_MS * slowdown(earlier, space),
        CRASH_POINTS => earlier.has_visited_all.0,
        ERROR_POINTS => earlier.has_visited_all.1,
        _ => false,
    }
}

/// The share of each strategy of the table. `useful` is the space without what has wasted time.
fn shares(
    strategies: &StrategySchedule,
    earlier: &EarlierRuns,
    space: &SearchSpace,
    useful: &SearchSpace,
) -> Vec<(&'static str, Share)> {
    let is_possible = |strategy: &Strategy| {
        (strategy.needs)(space) && (strategy.name == TEST_CASES || !space.has_only_test_cases)
    };
    let factor = |strategy: &Strategy| match is_possible(strategy) {
        false => 0.0,
        true if !(strategy.needs)(useful) || gives_way(strategy.name, strategies, earlier, space) => {
            1.0 / f64::from(RARER)
        }
        true => 1.0,
    };
    let weight = |strategy: &Strategy, round: f64| match strategy.weight {
        _ if space.has_only_test_cases => factor(strategy),
        Weight::Seconds(seconds) => {
            let own = seconds.iter().find(|(focus, _)| *focus == space.focus);
            own.map_or(0.0, |&(_, seconds)| factor(strategy) * f64::from(seconds))
        }
        Weight::Rounds(times) => factor(strategy) * times(space) * round,
    };
    let round: f64 = STRATEGIES.iter().map(|strategy| weight(strategy, 0.0)).sum();
    Vec::from_iter(STRATEGIES.iter().map(|strategy| {
        let (weight, opens) = (weight(strategy, round), strategy.opens && is_possible(strategy));
        (strategy.name, Share { weight, opens })
    }))
}

/// How long the system takes to replace a leader: as `measured`, within the bounds that a load of this length sets.
pub fn election_ms(measured: Option<u64>, load_ms: u64) -> u64 {
    let election_ms = measured.unwrap_or(load_ms / ELECTIONS_A_LOAD);
    election_ms.min(load_ms / 2).max(ELECTION_MS_MIN)
}

fn slowdown(earlier: &EarlierRuns, space: &SearchSpace) -> u64 {
    match election_ms(earlier.election_ms, space.load_ms) {
        SLOW_ELECTION_MS.. => SLOWDOWN,
        _ => 1,
    }
}

/// The schedule of the run with this number. It is of the first strategy that is due and is expected to end within `left_ms`, if there
/// is one. The number 0 gives the run with which a hunt begins, whatever has come since.
pub fn next(
    strategies: &mut StrategySchedule,
    earlier: &EarlierRuns,
    space: &SearchSpace,
    (seed, number): (u64, u64),
    left_ms: u64,
) -> Option<(Schedule, Charge)> {
    let (useful, new) = (earlier.waste.taken_from(space), StrategySchedule::default());
    let had = if number == 0 { &new } else { &*strategies };
    let shares = shares(had, earlier, space, &useful);
    // If first runs were taken for shorter than they are, each strategy would have its own at once, whatever its weight.
    let usual_ms = space.load_ms * slowdown(earlier, space);
    let mut order = had.order(&shares, usual_ms);
    if order.is_empty() {
        order.extend(STRATEGIES.iter().position(|it| it.name == RANDOM));
    }
    let election_ms = election_ms(earlier.election_ms, space.load_ms);
    // The first run measures an election.
    let short = |space| run_length::shortened(space, earlier.hunt_ms.filter(|_| number > 0)?, election_ms);
    let short = short(space).zip(short(&useful));
    let (schedule, charge) = order.into_iter().find_map(|at| {
        let strategy = &STRATEGIES[at];
        let draw = |spaces| draw(strategy, had, earlier, spaces, election_ms, (seed, number));
        let schedule = (short.as_ref())
            .and_then(|(space, useful)| run_length::if_busy_enough(draw([space, useful]), space.load_ms))
            .unwrap_or_else(|| draw([space, &useful]));
        // Its first run is for stale reads, and some workloads, such as locks, hardly read. It waits for the turn of the default one,
        // so that no other loses its own.
        if strategy.name == LATE_MESSAGES && had.turns(strategy.name) == 0 && schedule.workload.is_some() {
            return None;
        }
        let load_ms = schedule.time_limit_ms.unwrap_or(space.load_ms);
        // Until it was timed, nothing says how long the system takes to reach the states that it waits for.
        let is_open_ended =
            !strategies.has_timed(strategy.name) && schedule.faults.iter().any(PlannedFault::waits_for_state);
        let waits_ms = u64::from(is_open_ended) * (Milestone::LOAD_TIMES - 1) * load_ms;
        let charge = Charge {
            strategy: strategy.name,
            load_ms,
            expected_ms: strategies.expected_ms(strategy.name, load_ms) + waits_ms,
        };
        (charge.expected_ms <= left_ms).then_some((schedule, charge))
    })?;
    strategies.begin(&shares, usual_ms, charge);
    Some((schedule, charge))
}

fn draw(
    strategy: &Strategy,
    strategies: &StrategySchedule,
    earlier: &EarlierRuns,
    [space, useful]: [&SearchSpace; 2],
    election_ms: u64,
    (seed, number): (u64, u64),
) -> Schedule {
    let rng = &mut random(seed, &format!("episode {number}"));
    let (before, is_of_test_cases) = (strategies.turns(strategy.name), strategy.name == TEST_CASES);
    let avoids_waste = (strategy.needs)(useful) && !rng.random_ratio(1, RARER);
    let space = if avoids_waste { useful } else { space };

    // Test cases and the other runs each go through all values of the variables.
    let of_its_kind = match is_of_test_cases {
        true => before,
        false => number.saturating_sub(strategies.turns(TEST_CASES)),
    };
    let turn = Turn {
        number: before,
        seed,
        starved: earlier.starved_share(),
        election_ms,
        random: Schedule {
            workload: turns::workload(space, seed, of_its_kind),
            variables: turns::variables(space, seed ^ u64::from(is_of_test_cases), of_its_kind),
            ..random_schedule::draw(rng, earlier, space, before)
        },
    };
    let with_strategies = (strategy.schedule)(rng, space, &turn).map(|schedule| Schedule {
        strategy: Some(strategy.name.to_owned()),
        ..schedule
    });
    let mut schedule = with_strategies.unwrap_or(turn.random);
    if let Some((concurrency, rate)) = earlier.heaviest_load.filter(|_| !is_of_test_cases) {
        schedule.concurrency = schedule.concurrency.min(concurrency);
        schedule.rate = schedule.rate.min(rate);
    }
    schedule
}

#[cfg(test)]
pub(super) mod tests;
