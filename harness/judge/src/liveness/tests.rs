use partita_history::{Event, EventType, OpEvent, Value};
use partita_stored_run::evidence::Impairment;
use partita_stored_run::{CheckKind, CheckOutcome, Metric};
use rand::RngExt;

use super::*;

const MS: u64 = 1_000_000;
const OUT: Range<u64> = 3_000..14_000;

fn ms(time: Range<u64>) -> Range<u64> {
    time.start * MS..time.end * MS
}

fn hung(node: usize, time: Range<u64>) -> Impairment {
    Impairment {
        fault: Some("stuck-fsync".into()),
        nodes_were: "blocked by its disk".into(),
        during: ms(time),
        nodes: vec![node],
        ..Impairment::default()
    }
}

fn cut(links: &[(usize, usize)], time: Range<u64>) -> Impairment {
    Impairment {
        fault: Some("partition".into()),
        during: ms(time),
        links: links.into(),
        ..Impairment::default()
    }
}

/// Twenty seconds on three nodes. Times are in milliseconds.
struct Case {
    impairments: Vec<Impairment>,
    starved: Option<Range<u64>>,
    /// When no write is answered.
    out: Range<u64>,
    asked: &'static [usize],
    /// How a compare-and-set ends that follows each write.
    cas: Option<EventType>,
    /// The leader and its term.
    reign: fn(u64) -> (usize, u64),
    /// When all nodes claim to lead.
    all_lead: Range<u64>,
    position: fn(usize, u64) -> u64,
}

impl Case {
    fn well() -> Case {
        Case {
            impairments: Vec::new(),
            starved: None,
            out: 0..0,
            asked: &[0, 1, 2],
            cas: None,
            reign: |_| (0, 1),
            all_lead: 0..0,
            position: |_, now| now,
        }
    }

    fn hung_leader() -> Case {
        Case {
            impairments: vec![hung(0, OUT)],
            out: OUT,
            position: |_, now| if OUT.contains(&now) { OUT.start } else { now },
            ..Case::well()
        }
    }

    fn measure(self) -> Liveness {
        let (nodes, mut history, mut metrics) = (crate::tests::node_names(3), History::default(), Vec::new());
        for (now, &asked) in (0..20_000).step_by(100).zip(self.asked.iter().cycle()) {
            let end = if self.out.contains(&now) {
                EventType::Info
            } else {
                EventType::Ok
            };
            for (kind, at) in [(EventType::Invoke, now), (end, now + 1)] {
                let event = OpEvent {
                    time: at * MS,
                    node: Some(nodes[asked].clone()),
                    ..OpEvent::new(now, kind, "write", Value::Int(1))
                };
                history.push(Event::Op(event)).unwrap();
            }
            for (kind, at) in self
                .cas
                .into_iter()
                .flat_map(|end| [(EventType::Invoke, now + 2), (end, now + 3)])
            {
                let event = OpEvent {
                    time: at * MS,
                    node: Some(nodes[asked].clone()),
                    ..OpEvent::new(now + 2, kind, "cas", Value::List(vec![Value::Int(1); 2]))
                };
                history.push(Event::Op(event)).unwrap();
            }
            let (leader, term) = (self.reign)(now);
            metrics.extend((0..3).map(|node| {
                Metric {
                    time: now * MS,
                    node: nodes[node].clone(),
                    up: true,
                    role: Some(
                        if node == leader || self.all_lead.contains(&now) {
                            "leader"
                        } else {
                            "follower"
                        }
                        .into(),
                    ),
                    term: Some(term),
                    leader: Some(nodes[leader].clone()),
                    applied: Some((self.position)(node, now)),
                    ..Metric::default()
                }
            }));
        }
        let conditions = Conditions {
            nodes,
            until: 20 * SECOND,
            impairments: self.impairments,
            starved: self.starved.into_iter().map(ms).collect(),
            max_outage: Some(3 * SECOND),
            stable_leader: true,
            ..Conditions::default()
        };
        let record = NodeRecord {
            entries: metrics.into_iter().map(Into::into).collect(),
            ..NodeRecord::default()
        };
        Liveness::measure(conditions, &history, &record)
    }

    fn violations(self) -> Vec<CheckKind> {
        let checks = self.measure().checks().into_iter();
        checks
            .filter(|it| matches!(it.1, CheckOutcome::Invalid(_)))
            .map(|it| it.0)
            .collect()
    }
}

#[test]
fn an_outage_names_the_healthy_nodes_and_the_fault_and_fails_only_if_promised() {
    let mut liveness = Case::hung_leader().measure();
    let told = "for 11.0 s no write succeeded, although n2 and n3 were healthy and connected. That was from 3.0 s to 14.0 s; n1 was blocked by \
                its disk (`stuck-fsync`); n1 stayed leader";
    assert_eq!(
        liveness.checks()[0].1,
        CheckOutcome::Invalid(format!("{told}. The promise is 3.0 s"))
    );
    assert_eq!(
        liveness.longest_outages().by_fault,
        [("stuck-fsync".to_owned(), 11_001 * MS)].into()
    );
    (liveness.conditions.max_outage, liveness.conditions.stable_leader) = (None, false);
    assert_eq!(liveness.checks(), []);
    assert!(liveness.facts().long_outage.unwrap().starts_with(&format!(
        "{told}. To make that a violation, pass `--max-outage 3s`"
    )));
    assert_eq!(Case::well().violations(), []);
}

#[test]
fn without_a_promise_an_outage_may_last_ten_seconds_also_after_a_fault() {
    let is_exercised = |out, asked, recovery_limit| {
        let case = Case {
            impairments: vec![hung(0, 1_000..2_000)],
            reign: |now| if now < 1_500 { (0, 1) } else { (2, 2) },
            out,
            asked,
            ..Case::well()
        };
        let mut liveness = case.measure();
        (liveness.conditions.max_outage, liveness.conditions.stable_leader) = (None, false);
        liveness.conditions.recovery_limit = Some(recovery_limit * SECOND);
        liveness.checks().is_empty()
    };
    assert!(!is_exercised(OUT, &[0, 1, 2], 30));
    assert!(is_exercised(3_000..12_000, &[0, 1, 2], 30));
    assert!(is_exercised(OUT, &[0, 1], 30), "the new leader was not asked");
    assert!(
        is_exercised(OUT, &[0, 1, 2], 60),
        "the system is known to be slow"
    );
}

#[test]
fn a_run_without_an_outage_names_the_faults_whose_time_was_not_measured() {
    let on_clients = Impairment {
        fault: Some("reject".into()),
        during: ms(OUT),
        nodes: vec![0, 1, 2],
        ..Impairment::default()
    };
    let case = Case {
        impairments: vec![on_clients],
        out: OUT,
        ..Case::well()
    };
    let told = "none of 0.2 s or more while a majority was healthy";
    assert_eq!(
        case.measure().facts().outage.unwrap(),
        format!("{told}, not counting the time that `reject` may have affected")
    );
    assert_eq!(Case::well().measure().facts().outage.unwrap(), told);
}

#[test]
fn a_compare_and_set_ends_an_outage_only_if_it_stores_its_value() {
    for (end, expected) in [(EventType::Fail, &[CheckKind::Outage][..]), (EventType::Ok, &[])] {
        let case = Case {
            cas: Some(end),
            ..Case::hung_leader()
        };
        assert_eq!(case.violations(), expected);
    }
}

#[test]
fn an_outage_with_another_explanation_is_no_violation() {
    let case = Case::hung_leader;
    let in_turn = (0..6).map(|turn| hung(turn as usize % 3, 3_000 + turn * 2_000..5_000 + turn * 2_000));
    for (why, case) in [
        (
            "no majority",
            Case {
                impairments: vec![hung(0, OUT), cut(&[(1, 2)], OUT)],
                ..case()
            },
        ),
        (
            "no majority for long",
            Case {
                impairments: in_turn.collect(),
                ..case()
            },
        ),
        (
            "only the faulty node was asked",
            Case {
                asked: &[0],
                ..case()
            },
        ),
        (
            "the new leader was not asked",
            Case {
                asked: &[0, 1],
                reign: |now| if now < 4_000 { (0, 1) } else { (2, 2) },
                ..case()
            },
        ),
        (
            "the machine stood still",
            Case {
                starved: Some(5_000..12_000),
                ..case()
            },
        ),
        (
            "the writes were only slow",
            Case {
                position: |_, now| now / 1_500,
                ..case()
            },
        ),
    ] {
        assert_eq!(case.violations(), [], "{why}");
    }
    let hiccup = Case {
        starved: Some(5_000..5_500),
        ..case()
    };
    assert_eq!(hiccup.measure().longest_outage().unwrap().length, 10_501 * MS);
}

#[test]
fn an_outage_is_not_put_down_to_a_fault_that_came_later() {
    let liveness = Case {
        impairments: vec![cut(&[(0, 1)], 1_000..2_500), hung(0, 13_000..15_000)],
        ..Case::hung_leader()
    }
    .measure();
    assert_eq!(
        Vec::from_iter(liveness.longest_outages().by_fault.keys()),
        ["partition"]
    );
    let told = &liveness.facts().outage.unwrap();
    assert!(
        told.contains(
            "between n1 and n2 until 2.5 s and n1 was blocked by its disk (`stuck-fsync`) from 13.0 s"
        ),
        "{told}"
    );
}

#[test]
fn the_majority_is_that_of_the_current_members() {
    let without = |are_removed| Case {
        impairments: [1, 2]
            .map(|node| Impairment {
                are_removed,
                ..hung(node, OUT)
            })
            .into(),
        ..Case::hung_leader()
    };
    assert_eq!(without(true).violations(), [CheckKind::Outage]);
    assert_eq!(without(false).violations(), []);
}

#[test]
fn a_flaky_node_may_lose_its_own_office_but_not_that_of_others() {
    let flaky = |reign| Case {
        impairments: (1..10)
            .map(|it| cut(&[(2, 0), (2, 1)], it * 2_000 - 1_000..it * 2_000))
            .collect(),
        reign,
        ..Case::well()
    };
    assert_eq!(
        flaky(|now| (0, now / 2_000)).violations(),
        [CheckKind::StableLeader]
    );
    let checks = flaky(|now| (0, now / 2_000)).measure().checks();
    assert!(
        format!("{checks:?}").contains("hit links of n3 repeatedly"),
        "{checks:?}"
    );
    assert_eq!(flaky(|now| (2, now / 2_000)).violations(), []);
    assert_eq!(flaky(|now| (0, now / 7_000)).violations(), []);
}

#[test]
fn depositions_are_timed_from_the_first_and_leave_out_rivals_for_one_term() {
    let depositions = |all_lead| {
        let case = Case {
            reign: |now| (0, now / 4_000),
            all_lead,
            ..Case::well()
        };
        let found = case.measure().depositions;
        found.map(|it| (it.count, it.period.during))
    };
    assert_eq!(depositions(0..0), Some((4, ms(3_900..16_000))));
    assert_eq!(depositions(0..12_000), Some((1, ms(15_900..16_000))));
}

#[test]
fn a_replica_must_advance_once_the_leader_has_had_time_to_reach_it() {
    let cut_until = |end| Case {
        impairments: vec![cut(&[(0, 2)], OUT.start..end)],
        position: |node, now| {
            if node == 2 && OUT.contains(&now) {
                OUT.start
            } else {
                now
            }
        },
        ..Case::well()
    };
    assert_eq!(cut_until(5_000).violations(), [CheckKind::ReplicaProgress]);
    assert_eq!(cut_until(8_000).violations(), []);
    assert_eq!(cut_until(OUT.end).violations(), []);
}

#[test]
fn the_periods_are_those_that_trying_every_majority_gives() {
    let mut rng = partita_generator::random(1, "impairments");
    for _ in 0..200 {
        let impairments = (0..5).map(|_| {
            let (start, [a, b]) = (rng.random_range(0..8), [(); 2].map(|()| rng.random_range(0..5)));
            let time = start..start + rng.random_range(1..4);
            if a == b {
                hung(a, time)
            } else {
                cut(&[(a, b)], time)
            }
        });
        let conditions = Conditions {
            nodes: crate::tests::node_names(5),
            until: 8 * MS,
            impairments: impairments.collect(),
            ..Conditions::default()
        };
        let periods = majorities::periods(&conditions, &Quorums::of_all(&conditions), |_, time| time);
        for (bits, time) in (0..32_u32)
            .filter(|it| it.count_ones() >= 3)
            .flat_map(|bits| (0..6).map(move |at| (bits, ms(at..at + 3))))
        {
            let has = |node: &usize| bits >> node & 1 == 1;
            let is_hit = conditions
                .impairments_during(&time)
                .any(|it| it.nodes.iter().any(has) || it.links.iter().any(|(a, b)| has(a) && has(b)));
            let covers = |it: &Period| {
                it.during.start <= time.start
                    && time.end <= it.during.end
                    && (0..5).filter(has).all(|node| it.nodes.contains(&node))
            };
            assert_eq!(
                periods.iter().any(covers),
                !is_hit,
                "{bits:b} in {time:?} of {conditions:?}"
            );
        }
    }
}
