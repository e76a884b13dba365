use std::collections::BTreeSet;

use super::*;
use crate::failpoints;
use crate::hunt::search_space::{Link, Liveness, Variable};
use crate::hunt::strategy_schedule::Lasted;
use crate::possible_fault::tests::possible;

/// Three nodes, or one if the focus is on the disk, with a fault of each role but damage.
pub(crate) fn space(focus: Focus) -> SearchSpace {
    let names = ["kill", "power-cut", "pause", "snapshot", "stall", "stop", "reset"];
    let mut kinds = Vec::from(names.map(|name| possible(name, &["one", "all", "leader", "again"])));
    let rare_clusters = vec![(1, kinds.clone())];
    kinds.push(possible("partition", &["halves", "leader", "until-snapshot"]));
    kinds.push(possible("membership", &["remove-one"]));
    SearchSpace {
        clusters: vec![(if focus == Focus::Disk { 1 } else { 3 }, kinds)],
        rare_clusters,
        focus,
        test_cases_rounds: 2.0,
        failed_call: Some(possible("failed-call", &[])),
        concurrency: vec![10, 30],
        rates: vec![500.0, 100.0, 2000.0],
        snapshot_entries: vec![None],
        load_ms: 10_000,
        ..SearchSpace::default()
    }
}

/// A worker that depends on `db` and on `cache`.
pub(crate) fn application() -> SearchSpace {
    let link = |dependency: &str| Link {
        dependency: vec![dependency.into()],
        caller: vec!["worker".into()],
    };
    SearchSpace {
        programs: vec![vec!["worker".into()]],
        links: vec![link("db"), link("cache")],
        ..space(Focus::Application)
    }
}

pub(crate) fn in_virtual_time() -> SearchSpace {
    SearchSpace {
        is_waiting_cheap: true,
        ..space(Focus::Cluster)
    }
}

fn with_damage() -> SearchSpace {
    let mut space = space(Focus::Cluster);
    space.clusters[0].1.push(possible("bit-rot", &["one"]));
    space
}

fn with_holds() -> SearchSpace {
    let mut space = space(Focus::Cluster);
    space.clusters[0]
        .1
        .extend(["hold", "delay", "reject", "transfer"].map(|name| possible(name, &["one"])));
    space
}

fn with_test_cases() -> SearchSpace {
    SearchSpace {
        test_cases: Some("short-lives".into()),
        ..space(Focus::Disk)
    }
}

/// The same as [`of_five`], for a system that serves with any majority.
pub(crate) fn with_majorities() -> SearchSpace {
    SearchSpace {
        liveness: Some(Liveness {
            limit_ms: 3_000,
            is_promised: false,
            has_leader: true,
        }),
        ..of_five()
    }
}

/// Three or five nodes, whose faults can be guided.
pub(crate) fn of_five() -> SearchSpace {
    let mut space = with_holds();
    space.clusters.push((5, space.clusters[0].1.clone()));
    SearchSpace {
        names: Vec::from_iter((1..=5).map(|it| format!("n{it}"))),
        may_guide: true,
        ..space
    }
}

fn with_procedure(name: &str) -> SearchSpace {
    let mut space = of_five();
    space.clusters[0].1.push(possible(name, &["one"]));
    space.beside_procedures = vec!["partition".into(), "kill".into()];
    space
}

/// The next run, which takes two seconds longer than its load.
pub(crate) fn drawn(
    strategies: &mut StrategySchedule,
    earlier: &EarlierRuns,
    space: &SearchSpace,
    seed: u64,
    number: u64,
) -> Schedule {
    let (schedule, charge) = next(strategies, earlier, space, (seed, number), u64::MAX).unwrap();
    strategies.settle(charge, Some((charge.load_ms + 2_000, Lasted::Fully)));
    schedule
}

pub(crate) fn runs(earlier: &EarlierRuns, space: &SearchSpace, count: u64) -> impl Iterator<Item = Schedule> {
    let mut strategies = StrategySchedule::default();
    (0..count).map(move |number| drawn(&mut strategies, earlier, space, 1, number))
}

fn hunt(space: &SearchSpace) -> impl Iterator<Item = Schedule> {
    Vec::from_iter(runs(&EarlierRuns::default(), space, 200)).into_iter()
}

pub(crate) fn with_strategy(space: &SearchSpace, strategy: &str) -> impl Iterator<Item = Schedule> {
    hunt(space).filter(move |it| it.strategy.as_deref() == Some(strategy))
}

/// The runs that `harness/planted/bugs.toml` records rest on these orders.
#[test]
fn each_kind_of_hunt_soon_has_all_its_strategies() {
    for (space, expected) in [
        (space(Focus::RandomFaults), "common-bugs random random random"),
        (
            space(Focus::Cluster),
            "common-bugs members members snapshots crash-points random members races storm functions members members crash-points random situations error-points",
        ),
        (
            with_damage(),
            "common-bugs members members snapshots crash-points random damage members races storm",
        ),
        (
            space(Focus::Disk),
            "common-bugs crash-points functions crash-points error-points random crash-points late-cuts crash-points functions",
        ),
        (
            space(Focus::Failpoints),
            "crash-points crash-points crash-points crash-points situations error-points",
        ),
        (
            application(),
            "lost-responses program-crashes outages program-pauses random",
        ),
        (
            with_test_cases(),
            "lives common-bugs lives crash-points lives lives",
        ),
        (
            in_virtual_time(),
            "common-bugs long-faults members members snapshots crash-points random members races",
        ),
        (
            of_five(),
            "common-bugs late-messages members members snapshots crash-points random late-messages members",
        ),
        (
            SearchSpace {
                checks_invariants: true,
                ..of_five()
            },
            "common-bugs late-messages members reactive members snapshots crash-points random",
        ),
    ] {
        let expected = Vec::from_iter(expected.split(' '));
        let strategies = hunt(&space).take(expected.len()).map(|it| it.strategy.unwrap());
        assert_eq!(Vec::from_iter(strategies), expected);
    }
}

#[test]
fn every_strategy_is_drawn_and_its_faults_fit_into_its_run() {
    for load_ms in [1, 900, 10_000] {
        let mut drawn = BTreeSet::new();
        let promised = SearchSpace {
            liveness: Some(Liveness {
                limit_ms: 3_000,
                is_promised: true,
                has_leader: true,
            }),
            ..space(Focus::Cluster)
        };
        for space in [
            with_damage(),
            with_test_cases(),
            of_five(),
            with_majorities(),
            with_procedure("restore"),
            with_procedure("lost-disk"),
            application(),
            in_virtual_time(),
            promised,
        ] {
            for schedule in hunt(&SearchSpace { load_ms, ..space }) {
                let limit = schedule.time_limit_ms.unwrap_or(load_ms);
                for it in schedule.faults {
                    assert!(it.at_ms < limit && it.at_ms + it.for_ms <= limit, "{it:?}");
                }
                drawn.insert(schedule.strategy.unwrap());
            }
        }
        assert_eq!(drawn, names().map(str::to_owned).collect());
    }
}

#[test]
fn crashes_come_on_one_node_and_on_several_at_every_load() {
    let space = space(Focus::Cluster);
    // Enough runs that no seed misses the rarest pair.
    let earlier = EarlierRuns::default();
    let seen = runs(&earlier, &space, 2_000)
        .filter(|it| it.strategy.as_deref() == Some("crash-points"))
        .map(|it| (it.nodes, it.rate as u32));
    assert_eq!(
        BTreeSet::from_iter(seen),
        [(1, 20), (1, 500), (1, 2000), (3, 20), (3, 500), (3, 2000)].into()
    );
    assert!(with_strategy(&space, "situations").any(|it| it.faults[0].fault == "membership"));
}

#[test]
fn nothing_is_aimed_without_disks() {
    let is_aimed = |it: Schedule| {
        it.faults
            .iter()
            .any(|it| it.settings.text(failpoints::SETTING).is_some())
    };
    for focus in [Focus::Cluster, Focus::Failpoints] {
        let mut space = space(focus);
        assert_eq!(hunt(&space).all(is_aimed), focus == Focus::Failpoints);
        space.clusters[0].1.retain(|it| !it.needs_disks);
        assert!(hunt(&space).all(|it| !it.faults.is_empty() && !is_aimed(it)));
    }
}

#[test]
fn each_strategy_brings_about_what_its_bug_needs() {
    let first = |space, strategy, fault| {
        let mut faults = with_strategy(&space, strategy).next().unwrap().faults;
        faults.retain(|it| it.fault == fault);
        faults
    };
    let of = |strategy, fault| first(with_damage(), strategy, fault);
    let stall = &of("races", "stall")[0];
    assert_eq!((stall.for_ms, &*stall.shape), (10_000, "all"));
    assert_eq!(of("snapshots", "partition")[0].shape, "until-snapshot");
    assert!(
        with_strategy(&with_damage(), "snapshots")
            .flat_map(|it| it.faults)
            .any(|it| it.for_ms == 15_000)
    );
    let mut changes = with_strategy(&with_damage(), "members").nth(1).unwrap().faults;
    changes.retain(|it| it.fault == "membership");
    assert_eq!(changes[0].seed, changes[1].seed, "one node leaves twice");

    let (outages, snapshots) = (
        [of("storm", "partition"), of("storm", "pause")].concat(),
        of("storm", "snapshot"),
    );
    let last_ms = snapshots.last().unwrap().at_ms;
    assert!(snapshots.len() >= 10);
    assert!(
        outages
            .iter()
            .any(|it| it.shape == "leader" && (it.at_ms..=it.at_ms + it.for_ms).contains(&last_ms))
    );

    let damages = of("damage", "bit-rot");
    assert!(of("damage", "stop")[0].at_ms < damages[0].at_ms && damages.len() >= 3);

    let [kill, cut] = ["kill", "power-cut"].map(|it| first(space(Focus::Disk), "late-cuts", it).remove(0));
    assert_eq!(
        (kill.seed, kill.at_ms, kill.id + 1),
        (cut.seed, cut.at_ms, cut.id)
    );
}

#[test]
fn an_empty_node_comes_back_to_a_laggard_while_the_third_node_is_away() {
    let schedule = with_strategy(&with_procedure("lost-disk"), "procedures")
        .next()
        .unwrap();
    let [laggard, empty, third] = &schedule.faults[..] else {
        panic!("{schedule:?}")
    };
    assert_eq!(
        BTreeSet::from([laggard, empty, third].map(|it| &it.shape)).len(),
        3
    );
    assert_eq!((&*empty.fault, empty.at_ms), ("lost-disk", third.at_ms));
    assert_eq!(laggard.at_ms + laggard.for_ms, empty.at_ms + empty.for_ms);
    assert!(third.for_ms > empty.for_ms + 10_000);
}

#[test]
fn messages_are_late_on_the_scale_of_an_election_and_across_every_kind_of_change() {
    for (election_ms, longest_delay_ms) in [(300, 200..=300), (2_000, 700..=1_000)] {
        let earlier = EarlierRuns {
            election_ms: Some(election_ms),
            ..EarlierRuns::default()
        };
        let mut faults = Vec::from_iter(
            runs(&earlier, &with_holds(), 400)
                .filter(|it| it.strategy.as_deref() == Some("late-messages"))
                .flat_map(|it| it.faults),
        );
        let longest: u64 = faults
            .iter()
            .filter_map(|it| it.settings.whole("delay_ms"))
            .max()
            .unwrap();
        assert!(longest_delay_ms.contains(&longest), "{longest}");
        faults.retain(|it| it.fault != "delay");
        faults.sort_by_key(|it| (it.seed, it.at_ms + it.for_ms));
        let rounds = faults.chunk_by(|one, other| one.seed == other.seed);
        let healings = BTreeSet::from_iter(
            rounds.map(|round| Vec::from_iter(round.iter().map(|it| &*it.fault)).join(" ")),
        );
        for order in [
            "pause reject hold hold",
            "reject pause hold hold",
            "kill hold",
            "membership hold",
            "transfer hold",
        ] {
            assert!(healings.contains(order), "{order}: {healings:?}");
        }
    }
}

#[test]
fn liveness_gives_way_once_it_has_tried_each_fault() {
    let space = SearchSpace {
        liveness: Some(Liveness {
            limit_ms: 3_000,
            is_promised: true,
            has_leader: true,
        }),
        ..space(Focus::Cluster)
    };
    let all = Vec::from_iter(hunt(&space));
    let percent = |some: &[Schedule]| {
        let ms = |it: &Schedule| it.time_limit_ms.unwrap_or(space.load_ms);
        let own = some.iter().filter(|it| it.strategy.as_deref() == Some(LIVENESS));
        100 * own.map(ms).sum::<u64>() / some.iter().map(ms).sum::<u64>()
    };
    let [first, later] = [percent(&all[..20]), percent(&all[50..])];
    assert!(
        (25..35).contains(&first) && (7..12).contains(&later),
        "{first}, {later}"
    );
}

#[test]
fn a_run_that_would_not_end_in_time_leaves_its_turn_to_a_shorter_one() {
    let (space, earlier, mut strategies) = (of_five(), EarlierRuns::default(), StrategySchedule::default());
    for number in 0..50 {
        let (schedule, _) = next(&mut strategies, &earlier, &space, (1, number), 13_000).unwrap();
        assert!(schedule.time_limit_ms <= Some(11_000), "{schedule:?}");
    }
    assert_eq!(next(&mut strategies, &earlier, &space, (1, 50), 5_000), None);
    // The long ones are then due, but only once each.
    let strategies = (50..57).map(|number| {
        drawn(&mut strategies, &earlier, &space, 1, number)
            .strategy
            .unwrap()
    });
    assert_eq!(strategies.filter(|it| it == "late-messages").count(), 1);
}

#[test]
fn some_removals_are_asked_of_a_leader_that_is_cut_off_and_are_not_repeated() {
    let is_once = |it: &crate::faults::PlannedFault| it.settings.text("removal") == Some("once");
    let space = of_five();
    let mut lost = with_strategy(&space, "members").filter(|it| it.faults.iter().any(is_once));
    for round in lost.next().unwrap().faults.chunks(2) {
        assert!(
            round[0].shape.starts_with("leader") && is_once(&round[1]),
            "{round:?}"
        );
        assert!((round[0].at_ms + 1..round[0].at_ms + round[0].for_ms).contains(&round[1].at_ms));
    }
}

#[test]
fn too_little_is_written_for_a_snapshot_before_changes_of_members_are_replayed() {
    let first_rate = |space: &SearchSpace| with_strategy(space, "members").nth(1).unwrap().rate;
    let mut space = of_five();
    assert!(20.0 * first_rate(&space) <= 100.0);
    space.rates = vec![70.0];
    assert_eq!(first_rate(&space), 70.0, "the user's rate holds");
}

#[test]
fn a_deposed_leader_keeps_its_clients_and_gets_old_answers_link_by_link() {
    let mut space = with_holds();
    space.clusters[0].1.push(possible("clock-skew", &["one"]));
    let faults = with_strategy(&space, "late-messages").next().unwrap().faults;
    let [clock, first, last, silence] = &faults[..4] else {
        unreachable!()
    };
    assert_eq!(
        [&*clock.fault, &first.shape, &last.shape, &silence.shape],
        [
            "clock-skew",
            "other-followers>leader",
            "follower>leader",
            "leader>followers"
        ]
    );
    assert!(
        [first, last, clock]
            .map(|it| it.at_ms + it.for_ms)
            .is_sorted_by(|a, b| a < b)
            && last.at_ms < silence.at_ms
    );
    assert!(
        faults.iter().any(|it| it.fault == "transfer")
            && faults.iter().all(|it| !it.shape.contains("clients"))
    );
}

#[test]
fn the_first_pauses_before_late_messages_do_not_grow_with_a_rough_measure_of_elections() {
    for election_ms in [700, 2_000] {
        let earlier = EarlierRuns {
            election_ms: Some(election_ms),
            ..EarlierRuns::default()
        };
        let space = with_holds();
        let mut own =
            runs(&earlier, &space, 100).filter(|it| it.strategy.as_deref() == Some("late-messages"));
        let faults = own.nth(1).unwrap().faults;
        let pauses = faults.iter().filter(|it| it.fault == "pause");
        assert_eq!(BTreeSet::from_iter(pauses.map(|it| it.for_ms)), [3_333].into());
    }
}

#[test]
fn a_deposed_leader_first_meets_the_default_workload() {
    let mut space = with_holds();
    space.workloads = vec![(None, 1.0), (Some("lock".into()), 9.0)];
    let runs = Vec::from_iter(with_strategy(&space, "late-messages").take(8));
    assert_eq!(runs[0].workload, None);
    assert!(runs.iter().step_by(2).any(|it| it.workload.is_some()));
}

#[test]
fn roles_change_on_every_size_and_first_with_the_usual_values() {
    let mut space = with_holds();
    let mut few = space.clusters[0].1.clone();
    few.retain(|it| it.name != "membership");
    space.clusters[0].1.push(possible("demote", &["one"]));
    space
        .rare_clusters
        .push((2, [few, vec![possible("demote", &["one"])]].concat()));
    space.rare_clusters.push((4, space.clusters[0].1.clone()));
    space.variables = vec![Variable {
        name: "joint".into(),
        values: vec!["0".into(), "1".into()],
        changes: false,
    }];
    let runs = Vec::from_iter(with_strategy(&space, "members").step_by(2).take(5));
    let told = Vec::from_iter(runs.iter().map(|it| (it.nodes, it.variables.len())));
    assert_eq!(told, [(2, 0), (3, 0), (1, 0), (2, 1), (4, 1)]);
    let has = |at: usize, fault: &str, shape: &str| {
        runs[at]
            .faults
            .iter()
            .any(|it| it.fault == fault && it.shape == shape)
    };
    assert!(has(0, "demote", "leader") && has(1, "demote", "all-but-one") && has(2, "power-cut", "all"));
    let mut removals = runs[1]
        .faults
        .iter()
        .filter(|it| it.fault == "membership")
        .peekable();
    assert!(removals.peek().is_some() && removals.all(|it| it.settings.text("wipe") == Some("at-healing")));
}

#[test]
fn liveness_leaves_the_leader_one_follower_and_lets_the_load_rest() {
    let liveness = Some(Liveness {
        limit_ms: 3_000,
        is_promised: true,
        has_leader: true,
    });
    let runs = Vec::from_iter(
        with_strategy(
            &SearchSpace {
                liveness,
                ..of_five()
            },
            LIVENESS,
        )
        .take(5),
    );
    let bridge = runs.iter().find(|it| it.nodes == 5).unwrap();
    let [away, cut] = &bridge.faults[..] else {
        panic!("{bridge:?}")
    };
    assert_eq!(
        [&away.shape, &cut.shape],
        ["n5", "leader<>other-followers;n5<>followers"]
    );
    assert!(
        away.at_ms + 3_000 <= cut.at_ms,
        "n5 must have lost any leadership"
    );
    let idle = runs
        .iter()
        .find(|it| it.faults[0].shape.starts_with("clients"))
        .unwrap();
    let [rest, kill] = &idle.faults[..] else {
        panic!("{idle:?}")
    };
    assert!((rest.at_ms + 10_000..rest.at_ms + rest.for_ms).contains(&kill.at_ms));
}
