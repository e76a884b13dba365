//! Correct and broken clusters, drawn as records. Liveness has tests of this kind, too.

use partita_stored_run::node_record::{Event, Header, Sample};
use partita_target::Checksum;
use rand::RngExt;

use super::*;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Bug {
    TwoLeaders,
    Diverges,
    KeepsOldMember,
    Crashes,
}

/// The record of a cluster that has three terms. Its bug is on n3.
fn drawn(seed: u64, bug: Option<Bug>) -> (Header, Vec<(u8, Event)>) {
    let rng = &mut partita_generator::random(seed, "cluster");
    let [is_atomic, logs_others_wins, has_wrapper_script, has_disk_errors] = rng.random();
    let has = |it, node| bug == Some(it) && node == 3;
    let sum = |node, position: u64, state: u64| Checksum {
        position,
        sum: format!("{state} {}", has(Bug::Diverges, node) && state > 20),
    };
    let names = crate::tests::node_names(3);
    let mut events = Vec::from_iter((1..=3).map(|node| (node, Event::FirstMembers(names.clone()))));
    let (mut position, mut old_leader) = (5, 0);
    for term in 1..=3 {
        let leader = rng.random_range(1..=2);
        for node in (1..=3).filter(|&it| it == leader || logs_others_wins) {
            let line = format!("n{leader} became leader at term {term}");
            events.push((
                node,
                Event::Elected {
                    term,
                    line,
                    is_guess: true,
                    rewinds: 0,
                    is_timed: true,
                },
            ));
        }
        let stale_roles = rng.random_range(0..5);
        for round in 0..rng.random_range(15..30) {
            position += rng.random_range(1..4);
            for node in 1..=3 {
                let leads = node == leader
                    || node == old_leader && round < stale_roles
                    || has(Bug::TwoLeaders, node) && term == 2;
                let (role, applied) = (
                    if leads { "leader" } else { "follower" }.into(),
                    position - rng.random_range(0..2),
                );
                events.push((
                    node,
                    Event::Status(Sample {
                        role,
                        term,
                        applied,
                        ..Sample::default()
                    }),
                ));
                events.push((
                    node,
                    Event::Checksum(sum(
                        node,
                        applied,
                        applied + u64::from(!is_atomic && rng.random()),
                    )),
                ));
            }
        }
        old_leader = leader;
    }
    if has_disk_errors {
        events.extend(
            [
                Event::Excused {
                    how: "exit status: 1".into(),
                },
                Event::Started {},
            ]
            .map(|it| (2, it)),
        );
    }
    events.extend(has(Bug::Crashes, 3).then(|| match has_wrapper_script {
        true => (
            3,
            Event::ChildCrashed {
                line: "Segmentation fault".into(),
            },
        ),
        false => (
            3,
            Event::Exited {
                how: "signal: 11".into(),
                data_since: 0,
            },
        ),
    }));
    for node in 1..=3 {
        let members = names
            .iter()
            .cloned()
            .chain(has(Bug::KeepsOldMember, node).then(|| "old".into()));
        events.push((node, Event::LastMembers(members.collect())));
        events.push((node, Event::LastChecksum(Ok(sum(node, position, position)))));
    }
    let header = Header {
        sees_exits: Some(true),
        changes_members: true,
        one_leader_by_status: true,
        has_atomic_checksums: is_atomic,
        ..Header::default()
    };
    (header, events)
}

fn judged(seed: u64, bug: Option<Bug>) -> Vec<String> {
    let (header, events) = drawn(seed, bug);
    results(header, events)
}

fn results(header: Header, events: Vec<(u8, Event)>) -> Vec<String> {
    let checks = ClusterChecks::of(&NodeRecord::of_events(header, events), &History::default());
    [checks.leaders, checks.replicas, checks.members, checks.exits]
        .map(|it| it.unwrap().told())
        .into()
}

#[test]
fn no_correct_cluster_is_convicted_and_each_bug_is_told_by_its_own_check() {
    let bugs = [Bug::TwoLeaders, Bug::Diverges, Bug::KeepsOldMember, Bug::Crashes];
    for seed in 0..100 {
        for told in judged(seed, None) {
            assert!(
                told.starts_with("valid") || told.starts_with("unknown: term 1 may"),
                "{seed}: {told}"
            );
        }
        for (check, bug) in bugs.into_iter().enumerate() {
            let told = &judged(seed, Some(bug))[check];
            assert!(
                told.starts_with("invalid") || told.starts_with("unknown: n3 went on"),
                "{seed}, {bug:?}: {told}"
            );
        }
    }
}

#[test]
fn a_bug_in_one_of_many_groups_gets_the_verdict_of_a_cluster_of_one() {
    let verdicts =
        |told: Vec<String>| Vec::from_iter(told.iter().map(|it| it.split(':').next().unwrap().to_owned()));
    for seed in 0..40 {
        let rng = &mut partita_generator::random(seed, "groups");
        for bug in [
            None,
            Some(Bug::TwoLeaders),
            Some(Bug::Diverges),
            Some(Bug::KeepsOldMember),
        ] {
            let count = rng.random_range(2..12);
            let flawed = rng.random_range(0..count);
            let of_group = |group: u32| {
                let events = drawn(seed, bug.filter(|_| group == flawed)).1.into_iter();
                events.map(move |(node, event)| (node, event.in_group(&group.to_string())))
            };
            let many = results(drawn(seed, bug).0, (0..count).flat_map(of_group).collect());
            assert_eq!(verdicts(many), verdicts(judged(seed, bug)), "{seed}, {bug:?}");
        }
    }
}
