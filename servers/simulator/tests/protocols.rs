//! Every protocol in simulated time, under every fault, from many seeds.
//!
//! `SEED=2000 SEEDS=5000 cargo test -p partita-simulator --test protocols without -- --nocapture` runs others and
//! more.

use partita_protocols::{Defect, ProtocolKind};
use partita_simulator::{Counts, Options, Overrides, Report, Simulator};
use partita_skip::sample_size;

/// Tests for each protocol.
macro_rules! tests {
    ($($(#[$doc:meta])* $kind:ident => $module:ident::$protocol:ident,)*) => {
        $(mod $module {
            use partita_protocols::ProtocolKind;

            #[test]
            fn without_a_defect_nothing_is_violated() {
                super::nothing_is_violated(ProtocolKind::$kind);
            }

            #[test]
            #[ignore = "second tier: guided runs find them sooner"]
            fn every_defect_is_found() {
                super::every_defect_is_found(ProtocolKind::$kind);
            }

            #[test]
            fn guided_runs_find_nothing_without_a_defect() {
                super::guided_runs_find_nothing(ProtocolKind::$kind);
            }

            #[test]
            fn guided_runs_find_every_defect_and_their_schedules_repeat_it() {
                super::guided_runs_find_every_defect(ProtocolKind::$kind);
            }

            #[test]
            fn the_same_seed_is_the_same_run() {
                super::the_same_seed_is_the_same_run(ProtocolKind::$kind);
            }
        })*
    };
}

partita_protocols::for_each_protocol!(tests);

fn run(protocol: ProtocolKind, seed: u64, defect: Option<&'static Defect>) -> Report {
    let nodes = match defect {
        None => [3, 5, 5, 4][(seed % 4) as usize],
        // Of three nodes a bug needs the fewest to go wrong.
        Some(_) => [3, 3, 5, 4][(seed % 4) as usize],
    };
    let options = Options {
        nodes,
        defect,
        ..Options::default()
    };
    let simulator = Simulator::by_name(protocol.name()).expect("it can be simulated");
    (simulator.simulate)(seed, &options)
}

/// How many seeds are run, and from which on: a few in the tests, many at leisure.
fn seeds(normally: u64) -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).ok().and_then(|value| value.parse().ok());
    let first = number("SEED").unwrap_or(0);
    first..first + number("SEEDS").unwrap_or(normally)
}

#[expect(
    clippy::print_stdout,
    reason = "what the seeds did, for those who ask with --nocapture"
)]
fn nothing_is_violated(protocol: ProtocolKind) {
    let (name, facts) = (protocol.name(), protocol.facts());
    let mut total = Counts::default();
    // Fewer seeds may have no change of members.
    let seeds = seeds(sample_size(150).max(30));
    for seed in seeds.clone() {
        let Report {
            violation, counts, ..
        } = run(protocol, seed, None);
        assert_eq!(violation, None, "{name}, seed {seed}");
        total += counts;
    }
    println!("{name}: {total:?}");
    // The test would prove nothing if the faults did nothing.
    let mut minimums = vec![
        ("writes", total.writes, 10_000),
        ("reads", total.reads, 10_000),
        ("crashes", total.crashes, 500),
        ("crashes at a sync", total.crashes_at_sync, 10),
        ("records lost", total.records_lost, 50),
        ("snapshots", total.snapshots, 100),
        ("pauses", total.pauses, 50),
        ("partitions", total.partitions, 250),
        ("messages lost", total.messages_lost, 5_000),
        ("clocks", total.clocks, 50),
        ("torn writes", total.torn_writes, 10),
        ("clock jumps", total.clock_jumps, 25),
    ];
    if facts.has_one_log {
        minimums.extend([
            ("leaderships", total.leaderships, 300),
            ("snapshots installed", total.installed, 50),
        ]);
    }
    if facts.is_administered {
        minimums.extend([
            ("members added", total.members_added, 15),
            ("members removed", total.members_removed, 15),
            ("transfers", total.transfers, 20),
        ]);
    }
    for (what, count, of_150) in minimums {
        // In a small sample, rare events are far from their rate.
        let at_least = match seeds.end - seeds.start {
            ..150 => 1,
            sample => of_150 * sample / 150,
        };
        assert!(
            count >= at_least,
            "{name}: {count} {what}, not {at_least}: {total:?}"
        );
    }
}

#[expect(
    clippy::print_stdout,
    reason = "what the seeds did, for those who ask with --nocapture"
)]
fn every_defect_is_found(protocol: ProtocolKind) {
    let name = protocol.name();
    let mut missed = Vec::new();
    for defect in Defect::all().filter(|defect| defect.fits(name)) {
        let found = seeds(400).find_map(|seed| Some((seed, run(protocol, seed, Some(defect)).violation?)));
        match found {
            Some((seed, violation)) => println!(
                "{name}, {defect}: seed {seed}: {} ({})",
                violation.property, violation.what
            ),
            None => missed.push(defect.name),
        }
    }
    assert!(missed.is_empty(), "{name}: not found: {missed:?}");
}

fn the_same_seed_is_the_same_run(protocol: ProtocolKind) {
    let planted = protocol.facts().defects.first().copied();
    for defect in [None, planted] {
        let reports: Vec<_> = (0..sample_size(10).max(2))
            .map(|seed| run(protocol, seed, defect))
            .collect();
        for report in &reports {
            assert_eq!(run(protocol, report.seed, defect), *report);
        }
        let mut traces: Vec<_> = reports.iter().map(|report| report.trace).collect();
        traces.sort_unstable();
        traces.dedup();
        assert_eq!(traces.len(), reports.len(), "different seeds are different runs");
    }
}

fn guided_runs_find_nothing(protocol: ProtocolKind) {
    let name = protocol.name();
    let simulator = Simulator::by_name(name).expect("it can be simulated");
    let mut total = Counts::default();
    let seeds = seeds(sample_size(200).max(40));
    for seed in seeds.clone() {
        let report = (simulator.simulate)(seed, &Options::default().guided(seed));
        assert_eq!(report.violation, None, "{name}, seed {seed}");
        total += report.counts;
    }
    // Faults are dense, and clients are served anyway.
    let each = |count| count / (seeds.end - seeds.start);
    assert!(
        each(total.crashes) >= 10 && each(total.partitions) >= 5,
        "{name}: {total:?}"
    );
    assert!(each(total.writes - total.calm_writes) >= 10, "{name}: {total:?}");
}

fn guided_runs_find_every_defect(protocol: ProtocolKind) {
    let name = protocol.name();
    let simulator = Simulator::by_name(name).expect("it can be simulated");
    for defect in Defect::all().filter(|defect| defect.fits(name)) {
        let common = Options {
            defect: Some(defect),
            ..Options::default()
        };
        let run = |seed, overrides| (simulator.simulate_with)(seed, &common.guided(seed), overrides);
        let mut runs = seeds(1_000).map(|seed| run(seed, Overrides::default()));
        let found = runs.find(|recorded| recorded.report.violation.is_some());
        let found = found.unwrap_or_else(|| panic!("{name}: {defect} is not found"));
        let given = Overrides {
            schedule: Some(found.schedule),
            ..Overrides::default()
        };
        assert_eq!(
            run(found.report.seed, given).report,
            found.report,
            "{name}, {defect}"
        );
    }
}

#[test]
fn many_clients_do_not_choke_a_guided_run() {
    let simulator = Simulator::by_name("multi-paxos").expect("it can be simulated");
    let options = Options {
        clients: 40,
        ..Options::default().guided(1)
    };
    assert_eq!((simulator.simulate)(1, &options).violation, None);
}
