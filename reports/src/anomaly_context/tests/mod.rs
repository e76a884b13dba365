mod verify;

use partita_history::{
    Call, ClockChange, DirectedLink, Event, EventType, FaultEffect, FaultEvent, FaultOutcome, FaultPhase,
    FaultValue, History, OpEvent, Value,
};
use partita_stored_run::Metric;

use self::verify::{Drawn, run_of};
use super::*;

const MS: u64 = 1_000_000;

fn evidence(run: &Run, anomaly: &Anomaly) -> NodeContext {
    super::evidence(run, &Timeline::of_run(run), anomaly)
}

fn operation(
    history: &mut History,
    process: u64,
    node: &str,
    times: [u64; 2],
    f: &str,
    value: impl Into<Value>,
) {
    let value = value.into();
    for (kind, time) in [(EventType::Invoke, times[0]), (EventType::Ok, times[1])] {
        let event = OpEvent {
            index: 0,
            time: time * MS,
            process,
            kind,
            f: f.into(),
            key: Some(Value::Str("x".into())),
            value: value.clone(),
            observed: None,
            node: Some(node.into()),
            error: None,
        };
        history.push(Event::Op(event)).unwrap();
    }
}

fn stale() -> (Run, Anomaly) {
    let mut history = History::default();
    operation(&mut history, 4, "n1", [12_300, 12_402], "write", 9);
    operation(&mut history, 7, "n3", [12_700, 12_781], "read", 7);
    history.faults = vec![FaultEvent {
        index: 0,
        time: 12_000 * MS,
        f: "partition".into(),
        value: FaultValue {
            id: 0,
            phase: FaultPhase::Injected,
            outcome: Some(FaultOutcome::Confirmed),
            what: "n3 | n1, n2".into(),
            started: 11_900 * MS,
            nodes: vec!["n3".into()],
            roles: [].into(),
            links: ["n3>n1", "n1>n3", "n3>n2", "n2>n3"].map(str::to_owned).into(),
            effect: Some(FaultEffect {
                cut: [("n3", "n1"), ("n1", "n3"), ("n3", "n2"), ("n2", "n3")]
                    .map(|(from, to)| DirectedLink {
                        from: from.into(),
                        to: to.into(),
                    })
                    .into(),
                ..FaultEffect::default()
            }),
            evidence: String::new(),
            disk_losses: Vec::new(),
            spans: Vec::new(),
        },
    }];
    let says = |time: u64, node: &str, role: &str, term| Metric {
        time: time * MS,
        node: node.into(),
        up: true,
        role: Some(role.into()),
        term: Some(term),
        ..Metric::default()
    };
    let mut run = Run {
        history,
        metrics: vec![
            says(0, "n3", "leader", 3),
            says(0, "n1", "follower", 3),
            says(12_200, "n1", "leader", 4),
            says(13_000, "n1", "leader", 4),
            says(13_000, "n3", "leader", 3),
        ],
        ..Run::default()
    };
    run.summary.nodes = ["n1", "n2", "n3"].map(str::to_owned).into();
    let anomaly = Anomaly {
        name: "stale read".into(),
        key: None,
        initial: Default::default(),
        story: String::new(),
        operations: vec![0, 1],
        culprit: 1,
        prefix_events: 4,
        edges: Vec::new(),
        cycle: Vec::new(),
        partials: Vec::new(),
        confirmed: true,
        blind: Vec::new(),
        minimal: true,
        severity: None,
        ..Anomaly::default()
    };
    (run, anomaly)
}

#[test]
fn a_deposed_leader_that_was_cut_off_is_reported() {
    let (run, anomaly) = stale();
    let told = evidence(&run, &anomaly);
    assert_eq!(told.gist.unwrap(), "n3 was cut off and still answered as leader");
    assert_eq!(
        told.sentences,
        [
            "n3 had been cut off from the majority since 12.000 s and still considered itself the leader of term 3, \
             although n1 had become the leader of term 4 by 12.200 s.",
            "n1, which answered client 4's write at 12.402 s, was the leader of term 4 at that time.",
        ]
    );
}

#[test]
fn the_last_status_of_a_silent_node_is_not_taken_as_current() {
    let (run, anomaly) = stale();
    let told = |metrics: Vec<Metric>| {
        let run = Run {
            metrics,
            ..run.clone()
        };
        evidence(&run, &anomaly)
    };
    let mut killed = run.metrics.clone();
    killed.push(Metric {
        time: 12_600 * MS,
        node: "n3".into(),
        ..Metric::default()
    });
    killed.sort_by_key(|metric| metric.time);
    let first = &told(killed).sentences[0];
    assert_eq!(first, "n3 had been cut off from the majority since 12.000 s.");
    let unsure = told(run.metrics[..3].to_vec());
    assert_eq!(unsure.gist.unwrap(), "n3 was cut off and still answered");
    let unsure = &unsure.sentences[0];
    assert!(
        unsure.contains("and last reported at 0.000 s that it was the leader of term 3"),
        "{unsure}"
    );
}

#[test]
fn the_logs_of_a_node_whose_clock_was_changed_are_not_believed() {
    let (mut run, _) = stale();
    run.metrics.clear();
    run.summary.time_zero_us = Some(0);
    run.logs = vec![partita_stored_run::NodeLog {
        node: "n3".into(),
        lines: vec![r#"1970-01-01T00:00:02.000Z now {"role":"leader","term":2,"leader":"n3"}"#.into()],
        cut: false,
    }];
    let mut is_believed = |clock: &str| {
        run.history.faults[0].value.effect = Some(FaultEffect {
            clocks: vec![ClockChange {
                node: "n3".into(),
                clock: clock.into(),
                ..ClockChange::default()
            }],
            ..FaultEffect::default()
        });
        Roles::of(&Timeline::of_run(&run)).at("n3", 3_000 * MS).is_some()
    };
    assert!(is_believed("monotonic"));
    assert!(!is_believed("wall"));
}

#[test]
fn what_was_healed_before_is_not_blamed() {
    let (mut run, anomaly) = stale();
    let mut healed = run.history.faults[0].clone();
    healed.value.phase = FaultPhase::Healed;
    healed.value.started = 12_500 * MS;
    healed.value.effect = None;
    healed.time = 12_600 * MS;
    run.history.faults.push(healed);
    let told = evidence(&run, &anomaly);
    assert!(!told.sentences[0].contains("cut off"), "{told:?}");
    assert_eq!(
        told.gist.unwrap(),
        "n3 still answered as leader, although n1 had been elected"
    );
    run.metrics.clear();
    run.history.faults.clear();
    assert_eq!(
        evidence(&run, &anomaly),
        NodeContext::default(),
        "nothing is known"
    );
}

#[test]
fn what_was_done_to_a_node_in_between_is_reported() {
    let (mut run, anomaly) = stale();
    run.metrics.clear();
    let fault = &mut run.history.faults[0];
    fault.f = "power-cut".into();
    (fault.value.started, fault.time) = (12_490 * MS, 12_500 * MS);
    fault.value.nodes = vec!["n1".into()];
    fault.value.links.clear();
    fault.value.effect = None;
    let told = evidence(&run, &anomaly);
    // As an older build recorded it.
    assert_eq!(
        told.sentences,
        ["Between client 4's write and client 7's read, n1 was hit by power-cut at 12.500 s."]
    );
    run.history.faults[0].value.effect = Some(FaultEffect {
        nodes_were: "hit by a power failure".into(),
        ..FaultEffect::default()
    });
    let told = evidence(&run, &anomaly);
    assert_eq!(
        told.sentences,
        ["Between client 4's write and client 7's read, n1 was hit by a power failure at 12.500 s."]
    );
    assert_eq!(
        told.gist.unwrap(),
        "n1 answered a write and was then hit by a power failure"
    );
    let mut later = run.history.faults[0].clone();
    (later.f, later.time, later.value.effect) = ("kill".into(), later.time + 1, None);
    run.history.faults.insert(1, later);
    assert_eq!(
        evidence(&run, &anomaly).gist.unwrap(),
        "n1 answered a write and was then hit by a power failure, and later hit by kill"
    );
}

#[test]
fn a_single_node_is_not_called_a_leader() {
    let (mut run, anomaly) = stale();
    run.summary.nodes = vec!["n3".into()];
    run.history.faults.clear();
    let told = evidence(&run, &anomaly);
    assert!(told.sentences.iter().all(|it| !it.starts_with("n3")), "{told:?}");
}

#[test]
fn a_clock_is_wrong_until_it_is_healed() {
    let (mut run, anomaly) = stale();
    run.metrics.clear();
    let fault = &mut run.history.faults[0];
    fault.f = "clock-skew".into();
    (fault.value.started, fault.time) = (990 * MS, 1_000 * MS);
    fault.value.links.clear();
    fault.value.effect = Some(FaultEffect {
        clocks: vec![ClockChange {
            node: "n3".into(),
            clock: "monotonic".into(),
            drift_ppm: Some(-500_000),
            ..ClockChange::default()
        }],
        ..FaultEffect::default()
    });
    assert_eq!(
        evidence(&run, &anomaly).sentences,
        ["The monotonic clock of n3 ran at 50.0 % of its speed from 1.000 s on."]
    );
    let mut healed = run.history.faults[0].clone();
    (healed.time, healed.value.phase, healed.value.effect) = (2_000 * MS, FaultPhase::Healed, None);
    run.history.faults.push(healed);
    assert_eq!(evidence(&run, &anomaly), NodeContext::default());
}

/// What is told of a node of five, at 20 s, of faults given as name, shape, outcome, links and when each began; as older
/// builds recorded them.
fn cut(faults: &[(&str, &str, FaultOutcome, &[&str], u64)]) -> Option<String> {
    let mut events = Vec::new();
    for (id, (f, shape, outcome, links, ms)) in faults.iter().enumerate() {
        let mut planned = stale().0.history.faults.remove(0);
        planned.f = (*f).into();
        planned.time = ms * MS;
        planned.value.id = id as u64;
        planned.value.started = ms * MS;
        planned.value.outcome = Some(*outcome);
        planned.value.links = links.iter().map(|&link| link.into()).collect();
        planned.value.effect = None;
        let injected = planned.clone();
        planned.value.phase = FaultPhase::Planned;
        planned.value.what = format!("{shape}: in words");
        events.extend([planned, injected]);
    }
    partita_stored_run::upgrade::add_effects(&mut events);
    let nodes = [1, 2, 3, 4, 5].map(|n| format!("n{n}"));
    let mut history = History::default();
    history.faults = events;
    partitions::cut_off(&history, &nodes, "n1", 20_000 * MS).map(|cut| words::cut_off(&cut, 20_000 * MS))
}

#[test]
fn only_a_cut_that_took_in_both_directions_cuts_a_node_off() {
    use FaultOutcome::{Confirmed, Uncertain};
    let (out, back): ([&str; 2], [&str; 2]) = (["n1>n2", "n1>n3"], ["n2>n1", "n3>n1"]);
    let both = [out, back].concat();
    assert_eq!(cut(&[("delay", "one", Confirmed, &both, 1)]), None);
    assert_eq!(cut(&[("partition", "halves", Uncertain, &both, 1)]), None);
    let told = |faults: &[_]| cut(faults).unwrap();
    assert_eq!(
        told(&[("reject", "halves", Confirmed, &both, 1_000)]),
        "had been cut off from n2, n3 since 1.000 s"
    );
    assert_eq!(
        told(&[("partition", "one-way-out", Confirmed, &out, 1_000)]),
        "could not send to n2, n3 since 1.000 s"
    );
    assert_eq!(
        told(&[("partition", "one-way-in", Confirmed, &back, 1_000)]),
        "could not hear n2, n3 since 1.000 s"
    );
    assert_eq!(
        told(&[("partition", "flapping", Confirmed, &both, 1_000)]),
        "was repeatedly cut off from n2, n3 since 1.000 s"
    );
}

#[test]
fn of_two_cuts_the_one_that_took_the_majority_away_says_since_when() {
    use FaultOutcome::Confirmed;
    let later: &[&str] = &["n1>n4", "n4>n1"];
    let first: &[&str] = &["n1>n2", "n2>n1", "n1>n3", "n3>n1"];
    // Listed in another order than that in which they began.
    assert_eq!(
        cut(&[
            ("partition", "halves", Confirmed, later, 9_000),
            ("reject", "halves", Confirmed, first, 1_000),
        ])
        .unwrap(),
        "had been cut off from the majority since 9.000 s"
    );
}

#[test]
fn no_partition_is_blamed_for_an_unreadable_answer() {
    let (mut run, mut anomaly) = stale();
    anomaly.name = "unreadable answer".into();
    assert_eq!(evidence(&run, &anomaly), NodeContext::default());
    let fault = &mut run.history.faults[0];
    (fault.time, fault.f) = (400 * MS, "bit-rot".into());
    (fault.value.links, fault.value.nodes) = (Vec::new(), vec!["n3".into()]);
    assert_eq!(
        evidence(&run, &anomaly).sentences,
        ["n3 was hit by bit-rot at 0.400 s."]
    );
}

/// A fault that takes effect within a millisecond, and is healed as quickly.
fn drawn(f: &'static str, node: &'static str, from: u64, to: u64) -> Drawn {
    Drawn {
        f,
        node,
        injected: (from * MS - 1, from * MS),
        healed: (to * MS - 1, to * MS),
    }
}

/// What is told of 1 written via `first` at 1 s, 2 written via n1 at 3 s, and 1 read via `first` at 6 s.
fn told_of_two_writes(first: &str, faults: &[Drawn]) -> NodeContext {
    let at = |second: u64| second * 1_000 * MS..(second * 1_000 + 60) * MS;
    let calls = vec![
        Call::new(1, at(1), "write", 1).via(first),
        Call::new(2, at(3), "write", 2).via("n1"),
        Call::new(3, at(6), "read", ()).returned(1).via(first),
    ];
    let run = run_of("register", calls, faults);
    evidence(&run, &run.summary.checks[0].anomalies[0])
}

#[test]
fn the_headline_names_the_node_that_accepted_the_missed_write() {
    let faults = [
        drawn("pause", "n2", 2_000, 5_000),
        drawn("partition", "n1", 2_500, 4_000),
    ];
    let told = told_of_two_writes("n2", &faults);
    assert_eq!(told.gist.unwrap(), "n1 was cut off and still accepted a write");
    assert_eq!(
        told.sentences,
        [
            "n1, which accepted client 2's write at 3.060 s, had been cut off from the majority since 2.500 s.",
            "Before client 2's write, n2 was paused at 2.000 s.",
        ]
    );
}

#[test]
fn a_fault_before_the_missed_write_is_told_as_before_it_with_what_the_disk_lost() {
    let faults = [
        drawn("power-cut", "n1", 2_600, 2_800),
        drawn("kill", "n1", 3_300, 3_500),
        drawn("kill", "n1", 4_000, 4_100),
        drawn("kill", "n1", 7_000, 7_100),
    ];
    let told = told_of_two_writes("n1", &faults);
    assert_eq!(
        told.gist.unwrap(),
        "n1 was hit by a power failure, later accepted a write, and was then killed"
    );
    assert_eq!(
        told.sentences,
        [
            "Before client 2's write, n1 was hit by a power failure at 2.600 s.",
            "On the disk of n1, the rename of `data.db.tmp` to `data.db` was undone.",
            "Between client 2's write and client 3's read, n1 was killed at 3.300 s and at 4.000 s.",
        ]
    );
}

#[test]
fn the_result_of_a_change_is_not_taken_for_a_read_under_a_scripts_model() {
    let empty = || Value::map([]);
    let at = |second: u64| second * 1_000 * MS..(second * 1_000 + 10) * MS;
    let calls = [1, 2].map(|second| {
        Call::new(1, at(second), "add", second as i64)
            .returned(empty())
            .via("n1")
    });
    let reads = [4, 5].map(|second| {
        Call::new(2, at(second), "read", ())
            .returned(Value::List(Vec::new()))
            .via("n1")
    });
    let mut run = run_of(
        "grow-only-set",
        [calls, reads].concat(),
        &[drawn("kill", "n1", 3_000, 3_500)],
    );
    run.summary.checks[0].model = "model.py".into();
    run.summary.checks[0].anomalies = vec![Anomaly::new(&run.history, "not linearizable", vec![0, 1, 2], "")];
    let told = evidence(&run, &run.summary.checks[0].anomalies[0]);
    assert_eq!(
        told.gist.unwrap(),
        "n1 was killed between operations that contradict each other"
    );
    assert_eq!(
        told.sentences,
        ["Between client 1's add and client 2's read, n1 was killed at 3.000 s."]
    );
}
