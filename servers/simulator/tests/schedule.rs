//! Schedules of faults: drawn, given, and made smaller.

use std::convert::Infallible;

use partita_protocols::{Defect, NodeId, ProtocolKind, raft::Raft};
use partita_simulator::schedule::{Entry, Fault, Schedule};
use partita_simulator::{
    Options, Overrides, Phase, Recorded, Scenario, minimize, simulate_for_report, simulate_with,
};

fn run(seed: u64, options: &Options, overrides: Overrides) -> Result<Recorded, Infallible> {
    Ok(simulate_with::<Raft>(seed, options, overrides))
}

/// The run of this seed, with what it draws to go wrong.
fn drawn(seed: u64, options: &Options) -> (Scenario, Recorded) {
    let recorded = simulate_with::<Raft>(seed, options, Overrides::default());
    let scenario = Scenario::new("raft", seed, options.clone(), recorded.schedule.clone());
    (scenario, recorded)
}

fn again(scenario: &Scenario) -> Recorded {
    let Ok(recorded) = run(scenario.seed, &scenario.options, scenario.overrides());
    recorded
}

#[test]
fn replaying_a_drawn_schedule_gives_the_same_run() {
    for seed in 0..40 {
        let options = Options {
            faulty_ms: 4_000,
            calm_ms: 2_000,
            ..Options::default()
        };
        let (scenario, recorded) = drawn(seed, &options);
        assert!(!scenario.schedule.0.is_empty(), "seed {seed}: nothing goes wrong");
        assert_eq!(again(&scenario).report, recorded.report, "seed {seed}");
    }
}

#[test]
#[expect(
    clippy::print_stdout,
    reason = "what became of the scenario, for those who ask with --nocapture"
)]
#[ignore = "second tier: it shrinks a long run"]
fn a_smaller_scenario_fails_alike_and_survives_being_written() {
    let options = Options {
        defect: Defect::by_name("stale-reads").ok(),
        ..Options::default()
    };
    let scenario = (0..)
        .map(|seed| drawn(seed, &options))
        .find_map(|(scenario, recorded)| recorded.report.violation.map(|_| scenario))
        .expect("a seed that finds it");
    let Ok(smaller) = minimize(&scenario, 1_000, &run);
    let (small, violation) = smaller.expect("a violation");
    println!(
        "{} faults became {}, {} nodes {}, {} clients {}, {} operations were left: {}",
        scenario.schedule.0.len(),
        small.schedule.0.len(),
        scenario.options.nodes,
        small.options.nodes,
        scenario.options.clients,
        small.options.clients,
        small.turns.as_ref().map_or(0, Vec::len),
        violation.what
    );
    assert!(small.schedule.0.len() <= 3, "{small:?}");
    assert_eq!(small.options.nodes, 3, "{small:?}");
    assert!(small.turns.is_some(), "{small:?}");
    let written = serde_json::to_string_pretty(&small).expect("JSON");
    let read: Scenario = serde_json::from_str(&written).expect("what was written");
    assert_eq!(read, small);
    assert_eq!(again(&read).report.violation, Some(violation));
}

/// What leases assume of clocks is needed: where the clock of a leader that is cut off jumps back, it takes an old
/// lease for valid. So that is tried only if it is asked for.
#[test]
fn clocks_jump_under_leases_only_if_that_is_asked_for() {
    let [one, two, three] = ["n1", "n2", "n3"].map(|name| NodeId::new(name).expect("a good name"));
    let entry = |at_ms: u64, fault, for_ms: u64| Entry {
        at_us: at_ms * 1_000,
        fault,
        for_us: for_ms * 1_000,
    };
    let cut = Fault::Partition {
        one: vec![one],
        other: vec![two, three],
        one_way: false,
    };
    let jump = Fault::ClockJump {
        node: one,
        by_ms: -2_000,
    };
    let schedule = Schedule(vec![entry(3_000, cut, 2_500), entry(3_010, jump, 0)]);
    let violations = |lease_reads, jumps_under_leases| {
        let options = Options {
            nodes: 3,
            lease_reads: Some(lease_reads),
            jumps_under_leases,
            ..Options::default()
        };
        let reports = (0..20).map(|seed| {
            let overrides = Overrides {
                schedule: Some(schedule.clone()),
                ..Overrides::default()
            };
            let Ok(recorded) = run(seed, &options, overrides);
            let jumps = u64::from(!lease_reads || jumps_under_leases);
            assert_eq!(recorded.report.counts.clock_jumps, jumps, "seed {seed}");
            recorded.report
        });
        reports.filter_map(|report| report.violation).collect::<Vec<_>>()
    };
    assert_eq!(violations(false, false), []);
    assert_eq!(violations(true, false), []);
    let found = violations(true, true);
    assert!(!found.is_empty(), "a stale read by an old lease");
    assert!(
        found
            .iter()
            .all(|it| ["lease", "linearizability"].contains(&it.property)),
        "{found:?}"
    );
}

#[test]
fn old_names_of_faults_are_read_and_new_ones_are_written() {
    for (old, new, value) in [
        ("crash", "power-cut", r#"["n1"]"#),
        ("crash-at-sync", "power-cut-in-sync", r#""n1""#),
        ("torn-write", "torn-writes", r#""n1""#),
        ("clock", "clock-skew", r#"{"node":"n1","percent":90}"#),
        ("slow-disk", "slow-fsync", r#""n1""#),
        ("rot", "bit-rot", r#""n1""#),
    ] {
        let json = |name: &str| format!(r#"{{"{name}":{value}}}"#);
        let fault: Fault = serde_json::from_str(&json(old)).expect(old);
        assert_eq!(fault.name(), new);
        assert_eq!(serde_json::to_string(&fault).expect("JSON"), json(new));
    }
    assert!(serde_json::from_str::<Fault>(r#"{"pause":"no name"}"#).is_err());
}

#[test]
fn a_fault_is_healed_when_its_effect_ends() {
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|name| NodeId::new(name).expect("a good name"));
    let cut = Fault::Partition {
        one: vec![n1],
        other: vec![n2],
        one_way: false,
    };
    // Each fault with its start and duration in milliseconds, and the phases expected after `Planned`.
    let cases = [
        (Fault::Pause(n1), 1_000, 500, "Injected 1000, Healed 1100"),
        // Ends the pause. One node is restarted early, by the end of the next fault.
        (
            Fault::Crash(vec![n1, n2]),
            1_100,
            300,
            "Injected 1100, Healed 1400",
        ),
        (
            Fault::Crash(vec![n1]),
            1_200,
            100,
            r#"Skipped("it is down") 1200"#,
        ),
        (Fault::Snapshot(n3), 1_500, 900, "Injected 1500, Healed 1500"),
        (
            Fault::CrashAtSync(n2),
            1_600,
            0,
            r#"Skipped("it did not sync in that time") 1600"#,
        ),
        (
            Fault::CrashAtSync(n3),
            3_000,
            1_000,
            "Injected later, Healed 4000",
        ),
        // Raft does not recover from a lost disk.
        (Fault::Rot(n3), 5_000, 100, "Injected 5000"),
        (cut, 5_900, 9_000, "Injected 5900, Healed 6000"),
    ];
    let entries = cases.iter().map(|(fault, at_ms, for_ms, _)| Entry {
        at_us: at_ms * 1_000,
        fault: fault.clone(),
        for_us: for_ms * 1_000,
    });
    let overrides = Overrides {
        schedule: Some(Schedule(entries.collect())),
        traced: true,
        ..Overrides::default()
    };
    let options = Options {
        faulty_ms: 6_000,
        ..Options::default()
    };
    let (recorded, records, _) = simulate_for_report(ProtocolKind::Raft, 1, &options, overrides);
    assert_eq!(recorded.report.violation, None);
    for (number, (fault, at_ms, _, expected)) in cases.iter().enumerate() {
        let mut own = records.iter().filter(|record| record.number == number);
        let planned = own.next().expect("a first phase");
        assert_eq!((planned.phase, planned.time_us), (Phase::Planned, at_ms * 1_000));
        assert_eq!(planned.roles.len(), fault.nodes().len(), "{fault}");
        let phases = own.map(|record| match record.time_us % 100_000 {
            0 => format!("{:?} {}", record.phase, record.time_us / 1_000),
            _ => format!("{:?} later", record.phase),
        });
        assert_eq!(phases.collect::<Vec<_>>().join(", "), *expected, "{fault}");
    }
}
