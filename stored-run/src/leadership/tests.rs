use partita_history::{DirectedLink, Event, EventType, FaultEffect, FaultValue, OpEvent};
use partita_history::{FaultOutcome, FaultPhase};

use super::*;
use crate::{NodeLog, Run};

const MS: u64 = 1_000_000;
const END: u64 = 12_000;

/// What was done to nodes: the fault, the node or its cut links, from and to, in milliseconds.
fn fault(f: &str, nodes: &[&str], links: &[&str], from: u64, to: u64) -> [FaultEvent; 2] {
    [(FaultPhase::Injected, from), (FaultPhase::Healed, to)].map(|(phase, at)| FaultEvent {
        index: 0,
        // Probes take their time.
        time: (at + 90) * MS,
        f: f.into(),
        value: FaultValue {
            id: from,
            phase,
            outcome: Some(FaultOutcome::Confirmed),
            what: String::new(),
            started: at * MS,
            nodes: nodes.iter().map(|&node| node.into()).collect(),
            roles: [].into(),
            links: links.iter().map(|&link| link.into()).collect(),
            effect: (phase == FaultPhase::Injected).then(|| FaultEffect {
                cut: links
                    .iter()
                    .filter_map(|link| link.split_once('>'))
                    .map(|(from, to)| DirectedLink {
                        from: from.into(),
                        to: to.into(),
                    })
                    .collect(),
                ..FaultEffect::default()
            }),
            evidence: String::new(),
            disk_losses: Vec::new(),
            spans: Vec::new(),
        },
    })
}

/// Three nodes that are asked every 200 ms. `leads`: who says at a moment that it leads, and in which term; `down`: who
/// does not answer.
fn run(leads: impl Fn(u64, &str) -> Option<u64>, down: impl Fn(u64, &str) -> bool) -> Run {
    let nodes = ["n1", "n2", "n3"];
    let mut run = Run::default();
    run.summary.nodes = nodes.map(str::to_owned).into();
    for ms in (0..END).step_by(200) {
        run.metrics.extend(nodes.map(|node| {
            let up = !down(ms, node);
            let term = leads(ms, node);
            Metric {
                time: ms * MS,
                node: node.into(),
                up,
                role: up.then(|| if term.is_some() { "leader" } else { "follower" }.into()),
                term: term.filter(|_| up),
                ..Metric::default()
            }
        }));
    }
    run
}

fn log(run: &mut Run, node: &str, lines: &[&str]) {
    // The first of January 2026.
    run.summary.time_zero_us = Some(1_767_225_600_000_000);
    run.logs.push(NodeLog {
        node: node.into(),
        lines: lines
            .iter()
            .map(|line| format!("2026-01-01T00:00:{line}"))
            .collect(),
        cut: false,
    });
}

fn of(run: &Run) -> LeaderHistory {
    leadership(&run.summary, &run.history, &Timeline::of_run(run), END * MS).unwrap()
}

/// From, to, why, and who was next; in milliseconds.
fn gaps(led: &LeaderHistory) -> Vec<(u64, u64, End, Option<&str>)> {
    let next = |gap: &Gap| (gap.from / MS, gap.to / MS, gap.why.clone());
    let gaps = led.gaps.iter().map(|gap| (next(gap), gap.next.as_ref()));
    gaps.map(|((from, to, why), next)| (from, to, why, next.map(|(node, _)| node.as_str())))
        .collect()
}

#[test]
fn a_leader_that_is_killed_leads_until_then_and_the_next_from_its_own_word_on() {
    let leads = |ms: u64, node: &str| match (ms, node) {
        (..7_480, "n1") => Some(1),
        (8_040.., "n2") => Some(2),
        _ => None,
    };
    let mut run = run(leads, |ms, node| node == "n1" && (7_480..9_500).contains(&ms));
    run.history.faults = fault("kill", &["n1"], &[], 7_480, 9_400).into();
    // Without its log, the next leader is known by the next question.
    let asked = of(&run);
    assert_eq!(
        gaps(&asked),
        [(7_480, 8_200, End::Hit("hit by kill".into()), Some("n2"))]
    );
    log(
        &mut run,
        "n2",
        &[
            "07.9Z now role=\"candidate\" term=2 leader=nobody",
            "08.04Z now role=\"leader\" term=2 leader=n2",
        ],
    );
    let exact = of(&run);
    assert_eq!(
        gaps(&exact),
        [(7_480, 8_040, End::Hit("hit by kill".into()), Some("n2"))]
    );
    assert_eq!(
        (
            exact.longest_ns() / MS,
            exact.without_ns() / MS,
            exact.watched_ns / MS
        ),
        (560, 560, END)
    );
    let change = Change {
        node: "n2".into(),
        term: Some(2),
        at: 8_040 * MS,
        without_ns: 560 * MS,
    };
    assert_eq!(exact.changes, [change]);
    // etcd's log says it in other words.
    run.logs.clear();
    log(
        &mut run,
        "n2",
        &["08.04+0000\",\"msg\":\"8e9e became leader at term 2\"}"],
    );
    assert_eq!(of(&run), exact);
}

#[test]
fn an_answer_from_just_before_an_election_is_no_resignation() {
    let mut run = run(|ms, node| (node == "n1" && ms > 1_000).then_some(2), |_, _| false);
    log(&mut run, "n1", &[r#"00.997Z now {"role":"leader","term":2}"#]);
    let led = of(&run);
    assert_eq!((gaps(&led), led.changes.len()), (vec![], 0));
}

/// While its victims are chosen, a fault has begun, and the leader still serves.
#[test]
fn a_node_that_answers_a_write_still_leads() {
    let leads = |ms: u64, node: &str| match (ms, node) {
        (..4_000, "n1") => Some(1),
        (5_000.., "n2") => Some(2),
        _ => None,
    };
    let mut run = run(leads, |ms, node| node == "n1" && ms >= 4_000);
    let mut kill = fault("kill", &["n1"], &[], 3_500, 20_000);
    kill[0].time = 4_010 * MS;
    run.summary.checks = vec![partita_checker::Analysis {
        model: "register".into(),
        ..Default::default()
    }];
    // The last was answered by another.
    for (node, at) in [("n1", 3_600), ("n1", 3_990), ("n3", 4_005)] {
        for kind in [EventType::Invoke, EventType::Ok] {
            let event = OpEvent {
                index: 0,
                time: at * MS,
                process: 0,
                kind,
                f: "write".into(),
                key: None,
                value: 1.into(),
                observed: None,
                node: Some(node.into()),
                error: None,
            };
            run.history.push(Event::Op(event)).unwrap();
        }
    }
    run.history.faults = kill.into();
    assert_eq!(
        gaps(&of(&run)),
        [(3_990, 5_000, End::Hit("hit by kill".into()), Some("n2"))]
    );
}

#[test]
fn a_leader_that_is_cut_off_leads_nobody_whatever_it_says() {
    let leads = |ms: u64, node: &str| match (ms, node) {
        (..6_000, "n1") => Some(1),
        (3_400.., "n3") => Some(2),
        _ => None,
    };
    let mut run = run(leads, |_, _| false);
    let links = ["n1>n2", "n2>n1", "n1>n3", "n3>n1"];
    run.history.faults = fault("partition", &["n1"], &links, 3_000, 5_900).into();
    assert_eq!(gaps(&of(&run)), [(3_000, 3_400, End::CutOff, Some("n3"))]);
    // Of one of two others it still has a majority.
    run.history.faults = fault("partition", &["n1"], &links[..2], 3_000, 5_900).into();
    let led = of(&run);
    assert_eq!((gaps(&led), led.changes.len()), (vec![], 1));
}

#[test]
fn a_leader_that_was_paused_leads_again_if_nobody_else_does() {
    let leads = |_: u64, node: &str| (node == "n1").then_some(4);
    let paused = |ms: u64, node: &str| node == "n1" && (2_100..3_000).contains(&ms);
    let mut run = run(leads, paused);
    run.history.faults = fault("pause", &["n1"], &[], 2_050, 2_950).into();
    let led = of(&run);
    assert_eq!(
        gaps(&led),
        [(2_050, 2_950, End::Hit("hit by pause".into()), Some("n1"))]
    );
    assert!(led.changes.is_empty(), "it is the same leader: {led:?}");
    // One that is only slow to answer has not stopped to lead.
    run.history.faults.clear();
    assert_eq!(gaps(&of(&run)), []);
}

/// The question that a paused node is asked waits for it, so that it is never seen to be silent.
#[test]
fn a_paused_leader_leads_nobody_though_its_answer_only_comes_late() {
    for terms in [[1, 2], [0, 0]] {
        let leads = |ms: u64, node: &str| match (ms, node) {
            (..3_200, "n1") => Some(terms[0]),
            (2_600.., "n2") => Some(terms[1]),
            _ => None,
        };
        let mut run = run(leads, |_, _| false);
        let is_held =
            |metric: &Metric| metric.node == "n1" && (2_050 * MS..2_950 * MS).contains(&metric.time);
        run.metrics.retain(|metric| !is_held(metric));
        run.history.faults = fault("pause", &["n1"], &[], 2_050, 2_950).into();
        let led = of(&run);
        assert_eq!(
            gaps(&led),
            [(2_050, 2_600, End::Hit("hit by pause".into()), Some("n2"))]
        );
        let change = Change {
            node: "n2".into(),
            term: Some(terms[1]).filter(|&term| term > 0),
            at: 2_600 * MS,
            without_ns: 550 * MS,
        };
        assert_eq!(led.changes, [change]);
    }
}

#[test]
fn a_deposed_leader_does_not_hide_a_later_one() {
    // The old leader never hears of the new one, which is killed in its turn.
    let leads = |ms: u64, node: &str| match (ms, node) {
        (_, "n1") => Some(1),
        (4_000..6_000, "n2") => Some(2),
        _ => None,
    };
    let mut run = run(leads, |ms, node| node == "n2" && ms >= 6_000);
    run.history.faults = fault("kill", &["n2"], &[], 5_950, 20_000).into();
    assert_eq!(
        gaps(&of(&run)),
        [(5_950, END, End::Hit("hit by kill".into()), None)]
    );
}

#[test]
fn nobody_leads_where_nobody_says_so() {
    let run = run(|_, _| None, |_, _| false);
    assert_eq!(
        leadership(&run.summary, &run.history, &Timeline::of_run(&run), END * MS),
        None
    );
}
