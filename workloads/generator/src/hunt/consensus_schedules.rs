//! The strategies of [`snapshots`] and of [`members`]. Each has rounds, in which one fault brings the state about, and others strike at its
//! [milestones](Milestone).
//!
//! For example, a follower is cut off until it needs a snapshot. It loses power while it installs that, and is made the leader as
//! soon as it has caught up, so that clients see what it holds.

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::disk_schedules::has_crash_points;
use super::fault_timing::first_ms;
use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::failpoints::{Aim, INSTALLING};
use crate::faults::{PlannedFault, numbered, planned};
use crate::guided_faults::ASKED_AFTER_MS;
use crate::milestone::Milestone;
use crate::possible_fault::{FaultRole, ONE_REQUEST, PossibleFault, with_role};
use crate::settings::{Settings, Value};

/// The load goes on until all rounds are done, so a slow system gets as many as a quick one.
const ROUNDS: u64 = 4;
/// The length of a long lag, in percent of the usual load. Thousands of entries must be written meanwhile.
const LONG_LAG_PERCENT: u64 = 150;
/// How long a node is down after a crash, and how long it is away otherwise: long enough for a quick election.
const CRASH_MS: u64 = 100;
const AWAY_MS: u64 = 1_000;
/// A leader that is to lose a change is cut off for so many elections.
const LOST_ELECTIONS: u64 = 3;
/// Of so many runs of members, one has only changes that are given up.
const GIVEN_UP_ONE_IN: u64 = 3;
/// The most requests a second while the log is to keep changes of members. A system under test may take a snapshot every hundred
/// entries, and need twenty seconds for a member to leave, join and leave again.
const LOG_KEEPING_RATE: f64 = 5.0;

/// What can be done at a milestone.
#[derive(Clone, Copy)]
enum Strike {
    /// The node of the milestone restarts, and must find all that it needs on its disk.
    Restart,
    /// No node keeps anything in memory for the others.
    RestartAll,
    /// The node of the milestone becomes the leader. Many systems show clients no other node's state.
    Elect,
    /// All nodes restart after the hardest crash.
    CrashAll,
    DeposeLeader,
    /// All nodes rewrite their files, so that the next restart or transfer begins from those.
    Rewrite,
}

impl Strike {
    /// The faults that can do it, each with its shape.
    fn ways(self, space: &SearchSpace) -> Vec<(&PossibleFault, &str)> {
        let free = space
            .faults()
            .iter()
            .filter(|it| it.takes_nodes && !space.aimed.contains(&it.name));
        let hardest = free.clone().map(|it| it.crash_rank).max();
        let shaped = free.filter_map(|it| {
            let restarts = it.crash_rank > 0 || it.is(FaultRole::CleanRestart);
            let shape = match self {
                Strike::Restart if restarts => "again",
                Strike::RestartAll if restarts => it.widest_shape()?,
                Strike::CrashAll if it.crash_rank > 0 && Some(it.crash_rank) == hardest => {
                    it.widest_shape()?
                }
                Strike::Elect if it.is(FaultRole::Handover) => "again",
                Strike::DeposeLeader if it.is(FaultRole::PlainAbsence) => {
                    it.shape(|shape| shape.hits_leader)?
                }
                Strike::Rewrite if it.is(FaultRole::Rewrite) => it.widest_shape()?,
                _ => return None,
            };
            Some((it, shape))
        });
        match (self, Vec::from_iter(shaped)) {
            (Strike::Elect, ways) if ways.is_empty() => Strike::DeposeLeader.ways(space),
            (_, ways) => ways,
        }
    }
}

/// The faults of a run, while they are drawn.
struct RunEnd<'a> {
    rng: &'a mut Random,
    space: &'a SearchSpace,
    faults: Vec<PlannedFault>,
}

impl RunEnd<'_> {
    /// When a round is due. It waits for the round before.
    fn round_ms(&self, round: u64) -> u64 {
        1 + first_ms(self.space.load_ms) + round * (self.space.load_ms / (ROUNDS + 1)).max(2)
    }

    fn add(&mut self, fault: &str, shape: &str, at_ms: u64, for_ms: u64) -> &mut PlannedFault {
        self.faults
            .push_mut(planned(self.rng, fault, shape, at_ms..at_ms + for_ms))
    }

    /// Adds one of these strikes and returns it, if the system has a fault for the one that is drawn.
    fn strike(&mut self, at_ms: u64, strikes: &[Strike], settings: Settings) -> Option<Strike> {
        let strike = *strikes.choose(self.rng)?;
        let &(fault, shape) = strike.ways(self.space).choose(self.rng)?;
        let is_restart = matches!(strike, Strike::Restart | Strike::RestartAll | Strike::CrashAll);
        self.add(
            &fault.name,
            shape,
            at_ms,
            if is_restart { CRASH_MS } else { AWAY_MS },
        )
        .settings = settings;
        Some(strike)
    }

    /// Strikes a node that has just got its state, which then mostly has to show it.
    fn strike_after(&mut self, at_ms: u64, strikes: &[Strike], milestone: Milestone) {
        if let Some(Strike::Restart | Strike::RestartAll) = self.strike(at_ms, strikes, at(milestone, None)) {
            self.strike(at_ms, &[Strike::Elect], at(Milestone::Restarted, None));
        }
    }

    fn into_schedule(self, turn: &Turn, nodes: usize, (concurrency, rate): (u32, f64)) -> Schedule {
        Schedule {
            nodes,
            concurrency,
            rate,
            time_limit_ms: self
                .faults
                .iter()
                .map(|it| it.at_ms + it.for_ms)
                .chain([self.space.load_ms])
                .max(),
            faults: numbered(self.faults),
            ..turn.random.clone()
        }
    }
}

/// The settings of a fault that waits for the milestone, and then for a call to the disk.
fn at(milestone: Milestone, aim: Option<Aim<'_>>) -> Settings {
    let aimed = aim.map(Aim::settings).unwrap_or_default();
    let aimed = aimed.iter().map(|(name, value)| (name, value.clone()));
    aimed
        .chain([(Milestone::SETTING, Value::Text(milestone.name().into()))])
        .collect()
}

/// The faults, each with its shape, that keep a follower away until it needs a snapshot. Those that break connections come first, since
/// a system may buffer for a stalled one all that the follower misses.
fn snapshot_cuts(space: &SearchSpace) -> Vec<(&String, &str)> {
    let mut kinds = Vec::from_iter(space.faults());
    kinds.sort_by_key(|it| it.is(FaultRole::PlainAbsence));
    let shaped = kinds
        .into_iter()
        .filter_map(|kind| Some((&kind.name, kind.shape(|shape| shape.awaits_snapshot)?)));
    shaped.collect()
}

/// They take turns, until the hunt has learnt that one [never leads to a snapshot](super::waste).
fn until_snapshot<'s>(space: &'s SearchSpace, turn: &Turn) -> Option<(&'s String, &'s str)> {
    let cuts = snapshot_cuts(space);
    cuts.get((turn.number / 2) as usize % cuts.len().max(1)).copied()
}

/// Only a system that tells of snapshots, or can be made to rewrite its files, is known to drop old entries.
pub(super) fn has_snapshots(space: &SearchSpace) -> bool {
    (space.sees_snapshots || space.has(FaultRole::Rewrite)) && !snapshot_cuts(space).is_empty()
}

/// One follower after another installs a snapshot, and is struck during that or just after it.
pub(super) fn snapshots(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    use Strike::{Elect, Restart, RestartAll, Rewrite};
    let (fault, shape) = until_snapshot(space, turn)?;
    let mut run = RunEnd {
        rng,
        space,
        faults: Vec::new(),
    };
    // A system may keep thousands of entries. If nothing tells when a lag is long enough, every other run ends with a long one.
    let is_long = !space.sees_snapshots && turn.number.is_multiple_of(2);
    for round in 0..ROUNDS {
        let at_ms = run.round_ms(round);
        let for_ms = if is_long && round + 1 == ROUNDS {
            space.load_ms * LONG_LAG_PERCENT / 100
        } else {
            0
        };
        run.add(fault, shape, at_ms, for_ms.max(CRASH_MS));
        if run.rng.random() {
            let call = INSTALLING.choose(run.rng).filter(|_| has_crash_points(space));
            let during = at(Milestone::CatchingUp, call.map(|call| Aim::Installing(call)));
            // A moment earlier, so that nothing waits for this restart.
            run.strike(at_ms - 1, &[Restart, Restart, Rewrite], during);
        }
        run.strike_after(at_ms, &[Elect, Restart, RestartAll], Milestone::CaughtUp);
    }
    let load = if is_long {
        space.heaviest_load()
    } else {
        space.usual_load()
    };
    Some(run.into_schedule(turn, space.clusters.first()?.0, load?))
}

/// One member after another leaves and joins, amid restarts, elections and snapshots.
pub(super) fn members(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    use Milestone::{LearnerAdded, MemberAdded, MemberJoining, MemberRemoved};
    use Strike::{CrashAll, DeposeLeader, Elect, Restart, RestartAll, Rewrite};
    if (turn.number + 1).is_multiple_of(GIVEN_UP_ONE_IN)
        && space.may_aim("partition")
        && space.may_aim("membership")
        && space.has_leader()
    {
        return lost_changes(rng, space, turn);
    }
    // A node learns of members from its log or from a snapshot. Under little load, the log keeps all changes of a run. Otherwise
    // there are more nodes, so that one can miss a change while the others make it.
    let keeps_log = turn.number.is_multiple_of(2);
    let (nodes, kinds) = if keeps_log {
        space.clusters.first()?
    } else {
        space.clusters.last()?
    };
    let fault = *with_role(kinds, FaultRole::Rejoin).choose(rng)?;
    let lag = until_snapshot(space, turn).filter(|_| !keeps_log && *nodes > 3 && has_snapshots(space));
    let mut run = RunEnd {
        rng,
        space,
        faults: Vec::new(),
    };
    let mut rounds = 0..ROUNDS;
    if keeps_log {
        // One node joins and leaves again, and then all replay that. The same seed picks the same node.
        let (shape, [first_ms, second_ms]) = (fault.plainest_shape()?, [0, 1].map(|it| run.round_ms(it)));
        let seed = run.add(&fault.name, shape, first_ms, CRASH_MS).seed;
        run.add(&fault.name, shape, second_ms, AWAY_MS).seed = seed;
        run.strike(second_ms, &[RestartAll], at(MemberRemoved, None));
        rounds.start = 2;
    } else if let Some(shape) = fault.shape(|it| it.name == "grow") {
        // A sole voter has nobody to make up for what it forgets.
        let at_ms = run.round_ms(0);
        run.add(&fault.name, shape, at_ms, AWAY_MS);
        run.strike(at_ms, &[Rewrite], at(MemberRemoved, None));
        run.strike(at_ms, &[CrashAll], at(MemberJoining, None));
        rounds.start = 1;
    }
    if let Some((cut, shape)) = lag {
        // A follower sees the last removal, and learns of the return only from a snapshot. No later change corrects its list.
        rounds.end -= 1;
        let at_ms = run.round_ms(rounds.end);
        run.add(&fault.name, fault.plainest_shape()?, at_ms, AWAY_MS);
        run.add(cut, shape, at_ms, 3 * AWAY_MS).settings = at(MemberRemoved, None);
    }
    for round in rounds {
        let at_ms = run.round_ms(round);
        let shape = &fault.shapes.choose(run.rng)?.name;
        let skips_learning = space.has_learners && fault.takes_nodes && run.rng.random_ratio(1, 4);
        let join = skips_learning.then(|| ("join", Value::Text("voter".into())));
        run.add(&fault.name, shape, at_ms, AWAY_MS).settings = join.into_iter().collect();
        if let Some((cut, shape)) = lag.filter(|_| run.rng.random()) {
            run.add(cut, shape, at_ms, CRASH_MS);
        } else if !keeps_log {
            run.strike(at_ms, &[Rewrite], at(MemberRemoved, None));
        }
        let moments: [(_, &[_]); 3] = [
            (MemberRemoved, &[RestartAll, DeposeLeader]),
            (MemberJoining, &[DeposeLeader]),
            (LearnerAdded, &[DeposeLeader, Restart, RestartAll]),
        ];
        let possible = moments.len() - usize::from(!space.has_learners || skips_learning);
        let &(milestone, strikes) = moments[..possible].choose(run.rng)?;
        if run.rng.random() {
            run.strike(at_ms - 1, strikes, at(milestone, None));
        }
        run.strike_after(at_ms, &[Elect, Restart, RestartAll], MemberAdded);
    }
    let (concurrency, usual) = space.usual_load()?;
    let idle = space.idle_rate().filter(|_| keeps_log);
    let rate = idle.map_or(usual, |it| it.min(LOG_KEEPING_RATE));
    Some(run.into_schedule(turn, *nodes, (concurrency, rate)))
}

/// One leader after another is cut off, and asked once to remove a follower. Its successor overwrites that entry. A repeated request
/// would make the change after all, and so hide a node that has kept it.
fn lost_changes(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let mut run = RunEnd {
        rng,
        space,
        faults: Vec::new(),
    };
    let (nodes, cut_ms) = (space.clusters.last()?.0, LOST_ELECTIONS * turn.election_ms);
    let mut at_ms = first_ms(space.load_ms);
    for round in 0..ROUNDS - 1 {
        // A follower may have stored the entry too.
        let shape = match nodes > 3 && round % 2 == 1 {
            true => "leader+follower<>other-followers",
            false => "leader",
        };
        run.add("partition", shape, at_ms, cut_ms);
        let once = [(ONE_REQUEST.0, Value::Text(ONE_REQUEST.1.into()))];
        run.add("membership", "follower", at_ms + ASKED_AFTER_MS, cut_ms)
            .settings = once.into_iter().collect();
        at_ms += 2 * cut_ms;
    }
    let schedule = run.into_schedule(turn, nodes, (space.usual_load()?.0, space.lowest_rate()?));
    Some(Schedule {
        time_limit_ms: Some(at_ms),
        ..schedule
    })
}
