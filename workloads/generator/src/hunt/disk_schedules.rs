//! The themes that build on crash points: a call that fails, a power cut that follows a kill, and a crash in a state of the cluster
//! that plain load does not have.
//!
//! The bugs that are named here are planted in `harness/planted`.

use std::ops::Range;

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::crash_schedule::{crash_faults, draw_load};
use super::search_space::{Schedule, SearchSpace};
use crate::Random;
use crate::failpoints::{self, Activity};
use crate::faults::{PlannedFault, numbered, planned};
use crate::possible_fault::{FaultRole, PossibleFault, with_role};
use crate::settings::{Settings, Value};

/// The first fault waits this long, so that the nodes have written something.
const FIRST_MS: u64 = 800;
/// How often a failed call is planned. Each waits for the one before.
const ERROR_EVERY_MS: usize = 400;
/// How long the node goes on after it. Some damage takes later writes, but the next write to a page also saves one that an fsync
/// has dropped, and a flush saves all.
const GOES_ON_MS: [u64; 5] = [5, 15, 50, 200, 600];
/// How often a kill and its power cut come. Both restarts must be over before the next.
const LATE_CUT_EVERY_MS: usize = 1_200;
/// The kill comes before this fsync, and the power cut before one of these. A recovery may make a few of its own.
const KILL_AT_FSYNC: u32 = 3;
const CUT_AT_FSYNC: Range<u32> = 4..8;
/// How often a situation is brought about, and how long its node is away or cut off: long enough for an election.
const SITUATION_EVERY_MS: usize = 3_000;
const AWAY_MS: u64 = 1_500;
/// How long after the end of that a power cut follows a kill.
const THEN_CUT_MS: u64 = 1_000;
const CRASH_MS: u64 = 10;

/// The crashes on ordinary disks, the mildest first.
fn crashes(space: &SearchSpace, kinds: &[PossibleFault]) -> Vec<PossibleFault> {
    let mut crashes = crash_faults(space, kinds);
    crashes.retain(|it| !it.is(FaultRole::StrictCrash));
    crashes
}

/// A fault from this time on, cut short at the end of the load; none if it would begin after that.
fn within(
    space: &SearchSpace,
    rng: &mut Random,
    fault: &str,
    shape: &str,
    ms: Range<u64>,
) -> Option<PlannedFault> {
    (ms.start < space.load_ms).then(|| planned(rng, fault, shape, ms.start..ms.end.min(space.load_ms)))
}

fn times(space: &SearchSpace, every_ms: usize) -> impl Iterator<Item = u64> + use<> {
    /// This bounds the plan of a very long episode.
    const TIMES_MAX: usize = 10_000;
    (FIRST_MS.min(space.load_ms / 2)..space.load_ms)
        .step_by(every_ms)
        .take(TIMES_MAX)
}

/// One crash point after another is an error point: its call fails, the node goes on, and is then crashed. `believes-retry` needs that.
pub(super) fn errors(rng: &mut Random, space: &SearchSpace, random: &Schedule) -> Option<Schedule> {
    let (nodes, kinds) = space.single_node.as_ref().or(space.clusters.first())?;
    let (error, crashes) = (space.failed_call.as_ref()?, crashes(space, kinds));
    let (hardest, rewrites) = (crashes.last()?, with_role(kinds, FaultRole::Rewrite));
    let faults = times(space, ERROR_EVERY_MS).filter_map(|at_ms| {
        let ms = at_ms..at_ms + GOES_ON_MS.choose(rng)?;
        let fault = within(space, rng, &error.name, hardest.plainest_shape()?, ms)?;
        // Only a power cut shows what a failed fsync has lost, so it comes more often.
        let then = if rng.random() {
            hardest
        } else {
            crashes.choose(rng)?
        };
        let aimed = failpoints::any_crash_point(failpoints::activity(rng, &rewrites));
        let aimed = aimed.iter().map(|(name, value)| (name, value.clone()));
        Some(PlannedFault {
            settings: aimed
                .chain([(failpoints::THEN, Value::Text(then.name.clone()))])
                .collect(),
            ..fault
        })
    });
    let faults = numbered(faults.collect());
    let (concurrency, rate) = draw_load(rng, space, false)?;
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        // With large values, the next write has other pages.
        value_size: space.value_size.clone().filter(|_| rng.random_ratio(2, 3)),
        faults,
        ..random.clone()
    })
}

/// A kill before an fsync leaves a write that can be read and is not durable. A power cut before one of the next takes it away, as
/// `shows-unsynced` needs. Both count the same calls, so the power cut can come at the first one after the restart.
pub(super) fn late_cuts(rng: &mut Random, space: &SearchSpace, random: &Schedule) -> Option<Schedule> {
    let (nodes, kinds) = space.single_node.as_ref().or(space.clusters.first())?;
    let [kill, .., cut] = &crashes(space, kinds)[..] else {
        return None;
    };
    let mut faults: Vec<PlannedFault> = Vec::new();
    for at_ms in times(space, LATE_CUT_EVERY_MS) {
        // The same seed picks the same node.
        let seed = rng.random::<u32>().into();
        // Mostly, both count on the first file that is written, which is as a rule the log. But a restart may begin another log.
        let calls = match rng.random_ratio(3, 4) {
            true => [1, 2].map(|number| format!("{number} of file 1 within 1s")),
            false => [KILL_AT_FSYNC, rng.random_range(CUT_AT_FSYNC)].map(|number| number.to_string()),
        };
        for (crash, call) in [kill, cut].into_iter().zip(calls) {
            let fault = within(
                space,
                rng,
                &crash.name,
                crash.plainest_shape()?,
                at_ms..at_ms + CRASH_MS,
            )?;
            let failpoint = Value::Text(format!("before fsync {call}"));
            faults.push(PlannedFault {
                seed,
                settings: Settings::from_iter([(failpoints::SETTING, failpoint)]),
                ..fault
            });
        }
    }
    Some(Schedule {
        nodes: *nodes,
        concurrency: space.heaviest_load()?.0,
        rate: *space.rates.first()?,
        faults: numbered(faults),
        ..random.clone()
    })
}

/// Crash points of a leader that has just been cut off, and of a node that catches up, as in `catches-up-in-place`. Under plain
/// load, nodes make those calls seldom or never, and a crash at them matters only in that state.
pub(super) fn situations(rng: &mut Random, space: &SearchSpace, random: &Schedule) -> Option<Schedule> {
    let (nodes, kinds) = space.clusters.first().filter(|(nodes, _)| *nodes > 1)?;
    let (crashes, absences) = (crashes(space, kinds), with_role(kinds, FaultRole::PlainAbsence));
    let (mildest, hardest) = (crashes.first()?, crashes.last()?);
    let (cuts, outages): (Vec<_>, Vec<_>) = absences.into_iter().partition(|it| it.is(FaultRole::Cut));
    let of_leader = cuts
        .first()
        .and_then(|cut| Some((&cut.name, cut.shape(|it| it.hits_leader)?)));
    let mut faults: Vec<PlannedFault> = Vec::new();
    for at_ms in times(space, SITUATION_EVERY_MS) {
        let (crash, away) = (crashes.choose(rng)?, at_ms..at_ms + AWAY_MS);
        let again = crash.shape(|it| it.hits_previous)?;
        let cut_off = of_leader
            .zip(crash.shape(|it| it.hits_leader))
            .filter(|_| rng.random());
        let ((absence, absent), shape, crash_ms) = match cut_off {
            Some((cut, leader)) => (cut, leader, away.start),
            None => {
                let outage = outages.choose(rng)?;
                ((&outage.name, outage.plainest_shape()?), again, away.end)
            }
        };
        faults.extend(within(space, rng, absence, absent, away.clone()));
        let aimed = within(space, rng, &crash.name, shape, crash_ms..crash_ms + CRASH_MS);
        faults.extend(aimed.map(|fault| PlannedFault {
            settings: failpoints::any_crash_point(Activity::InSituation),
            ..fault
        }));
        if crash.name == mildest.name && hardest.name != mildest.name {
            let cut_ms = away.end + THEN_CUT_MS;
            faults.extend(within(
                space,
                rng,
                &hardest.name,
                again,
                cut_ms..cut_ms + CRASH_MS,
            ));
        }
    }
    let (concurrency, rate) = space.heaviest_load()?;
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        faults: numbered(faults),
        ..random.clone()
    })
}
