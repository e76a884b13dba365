//! Decides at which crash points the next fault may strike.
//!
//! # The idea
//!
//! A crash at the next call would nearly always hit a write to the log, while most bugs are in rare work, such as a flush or a
//! recovery. But nobody knows which call comes next, or whether a certain one will ever come again. So [`choose`] does not name one
//! call. It gives the disk a *candidate* for many crash points, each with a delay, and the disk holds the first call whose delay is
//! over (or, for a repeated visit, one of the [first few](NUMBERS)). The points that we want most have no delay, and the others are a
//! fallback:
//!
//! 1. Each known point gets a [`Rank`] for its better side, before or after the call. Fewer visits under this fault rank first, then
//!    the side that tells more, and then rare points before common ones.
//! 2. A point is *expected* if it is likely to come during what the node is about to do: serve its load, restart, or take a snapshot.
//! 3. A random third of the expected points with the best rank is *awaited*. These have no delay, except that a common one waits for
//!    a short quiet time under load. If visits may be repeated, then one time in four under load (for a failed call, in two) the best common
//!    points are awaited instead.
//! 4. A call that comes unexpectedly may be our only chance to visit its point. So unknown points count one time in three, and
//!    always if nothing is awaited. They have no delay, except for a [first look](FIRST_LOOK). A rare point that is known but not
//!    expected also counts one time in three, if its visit would tell much.
//! 5. Under load the other points that may still be visited *yield*: they count only after the quiet time and 3 s, or 6 s if they
//!    are common. Other work is over too soon for a fallback, so there they don't count at all.
//!
//! No delay is longer than three quarters of the time after which the fault gives up.
//!
//! # An example
//!
//! A `kill` is due under load. The quiet time is drawn as 0.1 s, and neither of the chances in steps 3 and 4 comes up.
//!
//! | crash point | seen | visits by `kill` | candidate |
//! |---|---|---|---|
//! | `write of log following fsync` | 900 times: common | none | after the call, from 6.1 s |
//! | `create of #.table following start` | 30 times | one, after the call | before the call, from 3.1 s |
//! | `unlink of #.table following create of #.table` | 8 times | none | after the call, at once: it is awaited |
//!
//! The `create` has an unvisited side too, but a kill before a call tells less than one after it, so the `unlink` has the best rank.
//! If a merge unlinks a table within 3.1 s, the node is killed there. From then on a `create` can come first, and from 6.1 s
//! a `write`. If one of them does, the node is killed at that call, and the wait is charged to the `unlink`. After 4 s of waiting in
//! vain, the `unlink` is not expected any more.
//!
//! # The constants
//!
//! The bugs that are named below are planted in `harness/planted`. After a change here, run `ci/planted`.

use std::time::Duration;

use partita_generator::Random;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::{Counts, CrashPoints, LOAD};
use crate::disk::{Candidate, Candidates, CrashPoint, FileCall};

/// How long a rare crash point yields to the awaited ones; a common one yields twice as long. Otherwise a flush would take the
/// crashes that are meant for the merge after it, where `unlinks-first` is.
const YIELD: Duration = Duration::from_millis(3_000);
/// How long a search that knows no crash point under load watches before its first crash. It thereby learns of rare work, such as
/// the merge of `unlinks-first`, before it spends crashes on the log.
const FIRST_LOOK: Duration = Duration::from_millis(1_500);
/// How long a crash point may be awaited in vain; each visit to it allows as much again. A point that never comes again would
/// otherwise keep the best rank for ever, and the repeated visits that `trusts-torn-merge` needs would hardly begin.
const AWAITED_MS_MAX: u64 = 4_000;
/// One in this many of the best crash points is awaited. If all were, the earliest would always win, and `unlinks-first` and
/// `trusts-torn-merge` are late in their work. If a single one were, it might be one that comes only after a certain history.
const AWAITED_ONE_IN: usize = 3;
/// While others are awaited, a crash point that is unknown or not expected counts one time in so many. If that were always so, each
/// crash would come at the first new call, and would hide the calls that follow it.
const SURPRISE_ONE_IN: u32 = 3;
/// A crash point is common if, under load, it is seen more than a tenth as often as the most common one. This tells the ordinary
/// crash, which `unlinks-log` needs, from one in rare work.
const COMMON_ONE_IN: u64 = 10;
/// In a restart, or in other work than the load, a crash point is expected if it is seen there more than a quarter as often as the
/// median one. Such work has no fallback, so awaiting a point that seldom comes wastes it. No planted bug clearly needs this.
const USUAL_ONE_IN: u64 = 4;
/// One in this many crashes under load is at a common point, although rare ones are left. Such a crash leaves records in the log,
/// and the recovery of `unlinks-log` can lose only those.
const ORDINARY_ONE_IN: u32 = 4;
/// One in this many failed calls is at a common point, although rare ones are left. A mishandled error in a commit loses most, as
/// in `believes-retry`.
const ORDINARY_ERROR_ONE_IN: u32 = 2;
/// The quiet times in milliseconds, each with its weight. A node that crashes all the time never shows work that begins only after
/// some seconds, as `unlinks-first` would if merges were seven times as rare.
const QUIET_MS: [(u64, u32); 3] = [(100, 12), (1_500, 6), (5_000, 1)];
/// How many visits by a strict power cut before a rare fsync count as one. Chance decides what that crash loses, and `late-sync`
/// shows only if it keeps one change and loses another.
const DRAWS: u64 = 4;
/// A repeated visit draws from these which call of its crash point it takes: the first that counts, the second, and so on. The turns
/// of a loop have the same point, and so do two callers of one function. `trusts-torn-merge` is never in the first call.
pub(super) const NUMBERS: [usize; 11] = [1, 1, 1, 1, 1, 1, 2, 2, 3, 4, 6];

/// What a crash does to data that is not synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unsynced {
    /// The data is kept, as in a kill.
    Kept,
    /// The data is lost, as in a power cut.
    Lost,
    /// Chance decides what is lost, as in a strict power cut.
    PartlyLost,
    /// There is no crash: the call fails, which it can only before its effect.
    Failed,
}

/// A fault that is about to wait for a crash point.
#[derive(Clone, Copy)]
pub(crate) struct Wait<'a> {
    pub(crate) fault: &'a str,
    pub(crate) unsynced: Unsynced,
    /// What the node will be doing: `LOAD`, `RESTART`, or the name of the fault that sets it to work.
    pub(crate) activity: &'a str,
    /// Whether it may strike at a side whose [`Rank`] has repeats.
    pub(crate) may_repeat: bool,
    /// Whether the node restarts from a crash in rare work. That often leaves little to lose, as the log has just been emptied.
    pub(crate) follows_rare_crash: bool,
    /// When the fault gives up. Every delay ends well before that.
    pub(crate) within: Duration,
}

/// How much the next visit to a crash point is worth. The fields are compared in their order, and the lowest rank is the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The earlier visits to this side under this fault. Those to a common point count twice. For a strict power cut before a
    /// rare fsync, [`DRAWS`] count as one.
    repeats: u64,
    /// Whether a visit to a neighbouring call, or under another fault, leaves the same files, unless other threads make a difference.
    is_redundant: bool,
    is_common: bool,
}

/// The rank of the side of a crash point that is to be visited next, and whether that side is after the call.
fn next_visit(point: &CrashPoint, counts: &Counts, wait: Wait<'_>, is_common: bool) -> (Rank, bool) {
    // In one thread, a crash before a call leaves the same files as one after the call before it. So kills visit the side after each
    // change first, and power cuts the side before it; together they soon cover both. For these two, neither side of an fsync tells
    // much. Strict power cuts first visit the side before each fsync, where most is unsynced.
    let telling_side = match (wait.unsynced, point.call == FileCall::Fsync) {
        (Unsynced::Kept, false) => Some(true),
        (Unsynced::Lost, false) | (Unsynced::PartlyLost, true) | (Unsynced::Failed, _) => Some(false),
        _ => None,
    };
    let (before, after) = counts.visits(wait.fault);
    let side = |visits: u64, is_after| {
        let is_redundant = telling_side != Some(is_after);
        let is_by_chance = wait.unsynced == Unsynced::PartlyLost && !is_redundant && !is_common;
        let rank = Rank {
            repeats: if is_by_chance {
                visits / DRAWS
            } else {
                visits << u8::from(is_common)
            },
            is_redundant,
            is_common,
        };
        (rank, is_after)
    };
    match wait.unsynced {
        Unsynced::Failed => side(before, false),
        _ => side(before, false).min(side(after, true)),
    }
}

fn seen(counts: &Counts, activity: &str) -> u64 {
    counts.seen.get(activity).copied().unwrap_or(0)
}

/// How often the most common crash point came under load.
fn most_seen(points: &CrashPoints) -> u64 {
    points.0.values().map(|it| seen(it, LOAD)).max().unwrap_or(0)
}

/// Whether this crash point comes all the time under load.
pub(crate) fn is_common(points: &CrashPoints, point: &CrashPoint) -> bool {
    let counts = points.0.get(point);
    counts.is_some_and(|it| seen(it, LOAD) > most_seen(points) / COMMON_ONE_IN)
}

/// The candidates for the disk, and the crash points that the others yield to. If none of the latter comes, the caller adds the
/// time that it waited to their `awaited_ms`. The steps are those at the top of this file.
pub(crate) fn choose(
    points: &CrashPoints,
    wait: Wait<'_>,
    rng: &mut Random,
) -> (Candidates, Vec<CrashPoint>) {
    let most = most_seen(points);
    let is_load = wait.activity == LOAD;
    let mut times = Vec::from_iter(
        points
            .0
            .values()
            .map(|it| seen(it, wait.activity))
            .filter(|&it| it > 0),
    );
    times.sort_unstable();
    let usual = times
        .get(times.len() / 2)
        .map_or(0, |median| median / USUAL_ONE_IN);
    // Steps 1 and 2: the rank of each point, and whether it is expected.
    let visits = points.0.iter().map(|(point, counts)| {
        let is_common = seen(counts, LOAD) > most / COMMON_ONE_IN;
        let (rank, is_after) = next_visit(point, counts, wait, is_common);
        let visits: u64 = counts.before.values().chain(counts.after.values()).sum();
        let is_expected = match is_load {
            true => seen(counts, LOAD) > 0 && counts.awaited_ms < AWAITED_MS_MAX * (1 + visits),
            false => seen(counts, wait.activity) > usual,
        };
        (point, rank, is_after, is_expected)
    });
    let mut visits = Vec::from_iter(visits);
    // Step 3. Among equals the order is random, so that the jobs and shards of a hunt don't all await the same points.
    visits.shuffle(rng);
    let is_allowed = |rank: Rank| wait.may_repeat || rank.repeats == 0;
    let expected = visits
        .iter()
        .filter(|&&(_, rank, _, is_expected)| is_expected && is_allowed(rank))
        // A restart after a crash in rare work has little to lose. So it awaits no unvisited point, and leaves the first visits to
        // restarts after ordinary crashes.
        .filter(|(_, rank, ..)| !wait.follows_rare_crash || rank.repeats > 0);
    let one_in = if wait.unsynced == Unsynced::Failed {
        ORDINARY_ERROR_ONE_IN
    } else {
        ORDINARY_ONE_IN
    };
    let is_ordinary = is_load && wait.may_repeat && rng.random_ratio(1, one_in);
    let best = expected
        .clone()
        .map(|it| it.1)
        .min_by_key(|rank| (is_ordinary && !rank.is_common, *rank));
    let mut awaited = Vec::from_iter(expected.filter(|it| Some(it.1) == best).map(|it| it.0.clone()));
    awaited.truncate(awaited.len().div_ceil(AWAITED_ONE_IN));

    let quiet = Duration::from_millis(QUIET_MS.choose_weighted(rng, |it| it.1).map_or(0, |it| it.0));
    let mut candidates = Candidates::default();
    for (point, rank, is_after, is_expected) in visits {
        let delay = match awaited.contains(point) {
            true if is_load && rank.is_common => Some(quiet),
            true => Some(Duration::ZERO),
            // Step 4, for a rare point that is known, but not expected, and whose visit would tell much.
            false
                if !is_expected
                    && !rank.is_common
                    && !rank.is_redundant
                    && is_allowed(rank)
                    && (!is_load || rank.repeats == 0) =>
            {
                rng.random_ratio(1, SURPRISE_ONE_IN).then_some(Duration::ZERO)
            }
            // Step 5.
            false => (is_load && is_allowed(rank)).then_some(quiet + YIELD * (1 + u32::from(rank.is_common))),
        };
        let candidate = delay.map(|delay| Candidate {
            is_after,
            number: NUMBERS
                .choose(rng)
                .copied()
                .filter(|_| rank.repeats > 0)
                .unwrap_or(1),
            delay: delay.min(wait.within * 3 / 4),
        });
        candidates.known.insert(point.clone(), candidate);
    }
    // Step 4, for all unknown points, as long as there is room to remember more. If nothing is awaited, they need no luck to count.
    // The disk notes them even if they don't count.
    let takes_unknown = !points.is_full() && (awaited.is_empty() || rng.random_ratio(1, SURPRISE_ONE_IN));
    candidates.unknown = takes_unknown.then(|| Candidate {
        is_after: wait.unsynced == Unsynced::Kept,
        number: 1,
        delay: (FIRST_LOOK * u32::from(is_load && most == 0)).min(wait.within / 2),
    });
    (candidates, if is_load { awaited } else { Vec::new() })
}

#[cfg(test)]
mod tests {
    use super::super::RESTART;
    use super::*;

    const COMMON: &str = "write of log following write";
    const RARE: &str = "rename of current following start";

    fn points() -> CrashPoints {
        let mut points = CrashPoints::default();
        for (point, seen) in [(COMMON, 500), (RARE, 2)] {
            points.update(&point.to_owned().try_into().unwrap(), |it| {
                it.seen = [(LOAD.into(), seen)].into()
            });
        }
        points
    }

    /// Visits the soonest candidate.
    fn visit(points: &mut CrashPoints, fault: &str) -> (String, bool) {
        let wait = Wait {
            fault,
            unsynced: if fault == "kill" {
                Unsynced::Kept
            } else {
                Unsynced::Lost
            },
            activity: LOAD,
            may_repeat: false,
            follows_rare_crash: false,
            within: Duration::from_secs(10),
        };
        let (candidates, _) = choose(points, wait, &mut partita_generator::random(1, ""));
        let known = candidates
            .known
            .into_iter()
            .filter_map(|(point, it)| Some((point, it?)));
        let (point, candidate) = known.rev().min_by_key(|(_, it)| it.delay).unwrap();
        points.update(&point, |it| it.visit(fault, candidate.is_after));
        (point.into(), candidate.is_after)
    }

    #[test]
    fn the_rare_comes_first_and_nothing_is_repeated_before_all_is_visited_under_that_fault() {
        let mut points = points();
        for (fault, first) in [("kill", true), ("power-cut", false)] {
            for (point, is_after) in [(RARE, first), (COMMON, first), (RARE, !first), (COMMON, !first)] {
                assert_eq!(visit(&mut points, fault), (point.into(), is_after));
            }
        }
        let faults = ["kill", "power-cut", "other"].map(String::from);
        assert!(points.sides_visited(&faults).all(|(_, sides)| sides == 4));
    }

    #[test]
    fn a_strict_power_cut_before_a_rare_fsync_is_repeated_as_it_may_lose_nothing() {
        let point = "fsync of . following rename of current"
            .to_owned()
            .try_into()
            .unwrap();
        let wait = Wait {
            fault: "strict",
            unsynced: Unsynced::PartlyLost,
            activity: LOAD,
            may_repeat: true,
            follows_rare_crash: false,
            within: Duration::from_secs(10),
        };
        let mut counts = Counts::default();
        let sides = [(); 5].map(|()| {
            let (_, is_after) = next_visit(&point, &counts, wait, false);
            counts.visit(wait.fault, is_after);
            is_after
        });
        assert_eq!(sides, [false, false, false, false, true]);
    }

    #[test]
    fn a_crash_point_that_never_comes_again_does_not_hold_up_the_others() {
        let mut points = points();
        points.update(&RARE.to_owned().try_into().unwrap(), |it| {
            it.awaited_ms = AWAITED_MS_MAX
        });
        assert_eq!(visit(&mut points, "kill").0, COMMON);
    }

    #[test]
    fn what_every_restart_does_is_first_visited_after_an_ordinary_crash() {
        let mut points = CrashPoints::default();
        let usual = [
            "rename of log following unlink of log",
            "unlink of log following start",
        ];
        for (point, seen) in [(usual[0], 40), (usual[1], 40), (RARE, 1)] {
            points.update(&point.to_owned().try_into().unwrap(), |it| {
                it.seen = [(RESTART.into(), seen)].into()
            });
        }
        let mut restart = |follows_rare_crash| {
            let wait = Wait {
                fault: "kill",
                unsynced: Unsynced::Kept,
                activity: RESTART,
                may_repeat: true,
                follows_rare_crash,
                within: Duration::from_secs(10),
            };
            let (candidates, _) = choose(&points, wait, &mut partita_generator::random(1, ""));
            let known = candidates.known.into_iter();
            let mut coming = known.filter(|(point, _)| String::from(point.clone()) != RARE);
            let (point, candidate) = coming.find_map(|(point, it)| Some((point, it?)))?;
            points.update(&point, |it| it.visit("kill", candidate.is_after));
            Some(String::from(point))
        };
        assert_eq!(restart(true), None);
        let mut visited = [restart(false).unwrap(), restart(false).unwrap()];
        visited.sort();
        assert_eq!(visited, usual, "although an unusual one is unvisited, too");
    }

    #[test]
    fn shards_that_began_alike_keep_all_visits_and_count_none_twice() {
        let (mut one, mut other, mut both) = (points(), points(), points());
        for (shard, fault) in [(&mut one, "kill"), (&mut other, "power-cut")] {
            visit(shard, fault);
            visit(&mut both, fault);
        }
        one.unite(&other);
        assert_eq!(one, both);
    }
}
