//! Which episodes have a theme. A theme aims at a state that overlapping random faults hardly ever reach, such as a follower that
//! lags by thousands of entries.
//!
//! Episodes come in rounds, and each place in a round lists its themes. For example, the fourth episode stalls threads.
//! If the system can't have that fault, it visits crash points. If that is impossible too, it keeps its random faults.
//!
//! Each theme names a bug that needs it. These are planted in `harness/planted`.

use std::ops::Range;

use super::churn_schedules::{damage, races, storm};
use super::crash_schedule::crashes;
use super::disk_schedules::{errors, late_cuts, situations};
use super::search_space::{Focus, Schedule, SearchSpace};
use crate::Random;
use crate::faults::planned;
use crate::possible_fault::FaultRole;

/// When the follower of a long lag is away, in percent of the usual load. Thousands of entries must be written meanwhile.
const LAG_PERCENT: Range<u64> = 10..160;
/// The length of that episode, which leaves the follower time to catch up.
const LAG_EPISODE_PERCENT: u64 = 250;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Theme {
    /// One crash point after another. A random kill hardly ever falls between two particular calls to the disk, as `unlinks-log` needs.
    Crashes,
    /// Threads stand still while leaders are deposed. `checks-then-appends` needs a thread that stands still until its peer has given up.
    Races,
    /// A follower is away for longer than a leader keeps its log. `mislabelled-state` is in the code that then sends it the whole state.
    LongLag,
    /// One brief fault comes several times a second. `stale-offset` needs two snapshots within a second, while a node is away.
    Storm,
    /// Files are damaged, one after another. `drops-damaged-snapshot` needs damage to a file that a graceful stop has written.
    Damage,
    /// One call to the disk fails. Under `io-errors` the second fsync of `believes-retry` fails too, and so the store is safe.
    Errors,
    /// A power cut follows a kill before anything is synced. `shows-unsynced` loses only what was written before that kill.
    LateCuts,
    /// Crash points in a state that plain load does not have. Only a node that catches up makes the calls of
    /// `catches-up-in-place`, though repeated crashes can bring that about too.
    Situations,
}

/// The episodes of a round. Each has the first of its themes that is possible, and otherwise random faults.
const ROUND: &[&[Theme]] = {
    use Theme::{Crashes, Damage, Errors, LateCuts, LongLag, Races, Situations, Storm};
    &[
        &[],
        &[Crashes],
        &[],
        &[Races, Crashes],
        &[LongLag, Races],
        &[Damage, Crashes],
        &[Storm],
        &[Crashes],
        &[Damage],
        &[Races, Crashes],
        &[LongLag, Races],
        &[Damage, Storm, Crashes],
        &[Situations, LateCuts],
        &[Errors],
    ]
};

/// The same for a single node, whose bugs are nearly all in what it does to its disk.
const ROUND_ON_DISK: &[&[Theme]] = {
    use Theme::{Crashes, Damage, Errors, LateCuts, Storm};
    &[
        &[],
        &[Crashes],
        &[Errors, Crashes],
        &[Crashes],
        &[Crashes],
        &[LateCuts, Crashes],
        &[],
        &[Crashes],
        &[Errors, Crashes],
        &[Damage, Crashes],
        &[Crashes],
        &[Damage, Storm, Crashes],
    ]
};

/// The same for a hunt that only visits crash points.
const ROUND_OF_FAILPOINTS: &[&[Theme]] = {
    use Theme::{Crashes, Errors, LateCuts, Situations};
    const CRASHES: &[Theme] = &[Crashes];
    &[
        CRASHES,
        CRASHES,
        CRASHES,
        CRASHES,
        CRASHES,
        CRASHES,
        &[Errors, Crashes],
        &[Situations, LateCuts, Crashes],
    ]
};

/// Whether the random faults of an episode may hit the network. On a single node that can only show what a client does with a lost
/// answer, so one episode of a round is enough.
pub(super) fn has_network_faults(space: &SearchSpace, number: u64) -> bool {
    space.focus != Focus::OnDisk || number.is_multiple_of(ROUND_ON_DISK.len() as u64)
}

impl Theme {
    /// The schedule of an episode after `turn` others with this theme; `None` if the theme's faults are not possible.
    fn draw(self, rng: &mut Random, space: &SearchSpace, turn: u64, random: &Schedule) -> Option<Schedule> {
        match self {
            Theme::Crashes => crashes(rng, space, turn, random),
            Theme::Races => races(rng, space, random),
            Theme::LongLag => long_lag(rng, space, random),
            Theme::Storm => storm(rng, space, turn, random),
            Theme::Damage => damage(rng, space, turn, random),
            Theme::Errors => errors(rng, space, random),
            Theme::LateCuts => late_cuts(rng, space, random),
            Theme::Situations => situations(rng, space, random),
        }
    }
}

/// Replaces the faults of a random schedule, if the episode with this number has a theme.
pub(super) fn focus(
    rng: &mut Random,
    space: &SearchSpace,
    number: u64,
    random: &Schedule,
) -> Option<Schedule> {
    let places = match space.focus {
        Focus::Never => return None,
        Focus::Sometimes => ROUND,
        Focus::OnDisk => ROUND_ON_DISK,
        Focus::OnlyFailpoints => ROUND_OF_FAILPOINTS,
    };
    // A theme is possible if it gives a schedule. That trial has a stream of its own, so it changes no episode.
    let is_possible = |theme: &Theme| theme.draw(&mut crate::random(0, ""), space, 0, random).is_some();
    let round = Vec::from_iter(
        places
            .iter()
            .map(|themes| themes.iter().copied().find(is_possible)),
    );
    let (rounds, at) = (number / round.len() as u64, number as usize % round.len());
    let theme = round[at]?;
    let count = |themes: &[Option<Theme>]| themes.iter().filter(|it| **it == Some(theme)).count() as u64;
    let turn = rounds * count(&round) + count(&round[..at]);
    theme.draw(rng, space, turn, random)
}

/// A follower is cut off until it needs a snapshot. A system may keep thousands of entries for a node that lags, so this takes the
/// heaviest load and a longer episode.
fn long_lag(rng: &mut Random, space: &SearchSpace, random: &Schedule) -> Option<Schedule> {
    let (nodes, kinds) = space.clusters.first()?;
    // Only a system that can be made to rewrite its files is known to drop old entries.
    kinds.iter().find(|kind| kind.is(FaultRole::Rewrite))?;
    let (fault, shape) = kinds
        .iter()
        .find_map(|kind| Some((&kind.name, kind.shape(|shape| shape.awaits_snapshot)?)))?;
    let (concurrency, rate) = space.heaviest_load()?;
    let ms = |percent| space.load_ms * percent / 100;
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        time_limit_ms: Some(ms(LAG_EPISODE_PERCENT)),
        faults: vec![planned(
            rng,
            fault,
            shape,
            ms(LAG_PERCENT.start)..ms(LAG_PERCENT.end),
        )],
        ..random.clone()
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::random_schedule::{EarlierEpisodes, next};
    use super::*;
    use crate::failpoints;
    use crate::possible_fault::tests::possible;

    fn schedules(focus: Focus, crash: &str, load_ms: u64) -> Vec<Schedule> {
        with_more(focus, crash, load_ms, &[])
    }

    fn with_more(focus: Focus, crash: &str, load_ms: u64, more: &[&str]) -> Vec<Schedule> {
        let mut kinds = vec![possible(crash, &["one", "all"]), possible("snapshot", &["one"])];
        let single_node = Some((1, kinds.clone()));
        kinds.push(possible("partition", &["halves", "until-snapshot"]));
        kinds.push(possible("membership", &["remove-one"]));
        kinds.extend(more.iter().map(|name| possible(name, &["one", "all"])));
        let space = SearchSpace {
            clusters: vec![(3, kinds)],
            single_node,
            focus,
            concurrency: vec![10, 30],
            rates: vec![500.0, 100.0, 2000.0],
            snapshot_entries: vec![None],
            load_ms,
            ..SearchSpace::default()
        };
        (0..300)
            .map(|number| next(EarlierEpisodes::default(), &space, 1, number))
            .collect()
    }

    fn is_aimed(schedule: &Schedule) -> bool {
        schedule
            .faults
            .iter()
            .any(|it| it.settings.text(failpoints::SETTING).is_some())
    }

    #[test]
    fn crashes_come_on_one_node_and_on_several_at_every_load() {
        let schedules = schedules(Focus::Sometimes, "power-cut", 10_000);
        let aimed = schedules.iter().filter(|it| is_aimed(it));
        let seen: BTreeSet<_> = aimed.clone().map(|it| (it.nodes, it.rate as u32)).collect();
        assert_eq!(
            seen,
            [(1, 20), (1, 500), (1, 2000), (3, 20), (3, 500), (3, 2000)].into()
        );
        assert!(aimed.clone().any(|it| it.faults[0].fault == "membership"));
        // Five places in each of 21 rounds, and three in what is left.
        assert_eq!(aimed.count(), 108);
        assert_eq!(schedules[4].faults[0].shape, "until-snapshot");
        assert!(
            self::schedules(Focus::OnlyFailpoints, "power-cut", 10_000)
                .iter()
                .all(is_aimed)
        );
    }

    #[test]
    fn other_episodes_stay_as_they_were_and_nothing_is_aimed_without_disks() {
        let [never, sometimes] =
            [Focus::Never, Focus::Sometimes].map(|it| schedules(it, "power-cut", 10_000));
        assert!(!never.iter().any(is_aimed) && never[2] == sometimes[2]);
        assert!(!schedules(Focus::Sometimes, "kill", 10_000).iter().any(is_aimed));
    }

    #[test]
    fn a_round_has_stalls_throughout_a_storm_and_damage_after_a_clean_stop() {
        let round = with_more(
            Focus::Sometimes,
            "power-cut",
            10_000,
            &["stall", "stop", "bit-rot"],
        );
        let of = |episode: usize, name: &str| {
            Vec::from_iter(round[episode].faults.iter().filter(|it| it.fault == name))
        };
        assert_eq!(
            (of(3, "stall")[0].for_ms, &*of(3, "stall")[0].shape),
            (10_000, "all")
        );
        assert!(of(3, "partition").len() >= 3);
        let (cut, snapshots) = (of(6, "partition").pop().unwrap(), of(6, "snapshot"));
        assert!(snapshots.len() >= 10);
        assert!((cut.at_ms..=cut.at_ms + cut.for_ms).contains(&snapshots.last().unwrap().at_ms));
        assert!(of(5, "stop")[0].at_ms < of(5, "bit-rot")[0].at_ms && of(5, "bit-rot").len() >= 3);
    }

    #[test]
    fn every_fault_fits_into_its_episode() {
        for load_ms in [1, 900, 10_000] {
            for schedule in with_more(
                Focus::Sometimes,
                "power-cut",
                load_ms,
                &["stall", "stop", "bit-rot"],
            ) {
                let limit = schedule.time_limit_ms.unwrap_or(load_ms);
                for it in schedule.faults {
                    assert!(it.at_ms < limit && it.at_ms + it.for_ms <= limit, "{it:?}");
                }
            }
        }
    }
}
