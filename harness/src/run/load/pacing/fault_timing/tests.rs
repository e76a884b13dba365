//! The pacer against a model of a cluster, in virtual time.

use partita_history::{EventType, OpEvent, Value};

use super::*;
use crate::plan::tests::plan;
use crate::plan::{Plan, RunRequest};

const TICK: u64 = 10;

/// Serves writes unless a fault has taken its majority, or it has not replaced its leader yet.
#[derive(Clone, Copy)]
struct System {
    election: u64,
    restart: u64,
    /// Operations a second, at most 100.
    rate: u64,
}

const OURS: System = System {
    election: 700,
    restart: 200,
    rate: 100,
};
const SLOW: System = System {
    election: 3_000,
    restart: 7_000,
    rate: 100,
};

const OPEN: Limits = Limits {
    max_outage: 0,
    shortest: 30_000,
    longest: 120_000,
    rate: 100.0,
    is_rate_open: false,
    measures: true,
};

struct Ran {
    faults: Vec<PlannedFault>,
    time: u64,
    outages: u64,
    measured: Measured,
}

fn drawn(nemesis: &str, seed: u64) -> Plan {
    Plan::new(RunRequest {
        seed: Some(seed),
        ..plan(nemesis).to_request()
    })
    .unwrap()
}

fn takes_majority(fault: &PlannedFault) -> bool {
    matches!(fault.shape.as_str(), "majority" | "all" | "followers")
}

fn run(plan: &Plan, system: System, limits: Limits) -> Ran {
    let mut pacer = Pacer::new(plan.faults.clone(), super::super::needed(plan), limits);
    let (mut outages, mut invoked, mut is_waiting) = (OutageTracker::default(), 0, false);
    // The faults that are not over, and when their healing will be.
    let mut open: Vec<(usize, Option<u64>)> = Vec::new();
    let (mut elected_at, mut term) = (0, 0);
    for now in (0..).step_by(TICK as usize) {
        for (position, _) in open.extract_if(.., |(_, end)| end.is_some_and(|end| end <= now)) {
            pacer.ended(position, now);
        }
        if open
            .iter()
            .any(|&(position, _)| takes_majority(&plan.faults[position]))
        {
            elected_at = now + system.election;
        }
        let is_up = now >= elected_at;
        let mut note = |kind| {
            outages.note(&OpEvent {
                time: now * 1_000_000,
                ..OpEvent::new(0, kind, "write", Value::Null)
            });
        };
        if !is_waiting && now % (1_000 / system.rate) == 0 {
            note(EventType::Invoke);
            (invoked, is_waiting) = (invoked + 1, true);
        }
        if is_up && std::mem::take(&mut is_waiting) {
            note(EventType::Ok);
        }
        let leaders: Vec<String> = is_up.then(|| term.to_string()).into_iter().collect();
        let moment = RunState {
            now,
            outages: &outages,
            invoked,
            leaders: &leaders,
            is_violated: false,
        };
        if pacer.is_over(moment) {
            let (faults, time) = pacer.schedule(now);
            return Ran {
                faults,
                time,
                outages: outages.outages(now),
                measured: pacer.measured().clone(),
            };
        }
        for step in pacer.actions(moment) {
            match step {
                Action::Inject(position) => {
                    let fault = &plan.faults[position];
                    let deposed = hits_leader(&fault.fault, &fault.shape).then(|| term.to_string());
                    if deposed.is_some() {
                        (elected_at, term) = (now + system.election, term + 1);
                    }
                    let restarts = fault.fault == "kill";
                    pacer.injected(position, now, Impact { deposed, restarts });
                    open.push((position, None));
                }
                Action::Heal(position) => {
                    let is_kill = plan.faults[position].fault == "kill";
                    let (_, end) = open.iter_mut().find(|(open, _)| *open == position).unwrap();
                    *end = Some(now + if is_kill { system.restart } else { 100 });
                }
                Action::Rate(_) => {}
            }
        }
    }
    unreachable!("the load ends")
}

fn order(faults: &[PlannedFault]) -> Vec<(&str, &str, u64)> {
    let faults = faults.iter();
    faults.map(|it| (&*it.fault, &*it.shape, it.seed)).collect()
}

fn overlaps(faults: &[PlannedFault]) -> usize {
    let pairs = faults.windows(2);
    pairs
        .filter(|pair| pair[1].at_ms < pair[0].at_ms + pair[0].for_ms)
        .count()
}

#[test]
fn our_servers_get_every_drawn_fault_and_no_pass_is_weak() {
    let limits = Limits {
        measures: false,
        ..OPEN
    };
    let (mut overlaps_drawn, mut overlaps_kept) = (0, 0);
    for seed in 0..100 {
        let plan = drawn("standard", seed);
        let ran = run(&plan, OURS, limits);
        assert_eq!(order(&ran.faults), order(&plan.faults), "seed {seed}");
        assert!(
            ran.outages * 100 <= ran.time * 40 && ran.time <= 50_000,
            "seed {seed}"
        );
        overlaps_drawn += overlaps(&plan.faults);
        overlaps_kept += overlaps(&ran.faults);
    }
    assert!(
        overlaps_kept * 10 >= overlaps_drawn * 8,
        "{overlaps_kept} of {overlaps_drawn}"
    );
}

#[test]
fn a_slow_system_is_measured_and_gets_the_same_faults_at_its_pace() {
    let (mut shorter, mut without_majority) = (0, 0);
    for seed in 0..100 {
        let plan = drawn("standard", seed);
        let ran = run(&plan, SLOW, OPEN);
        assert!(
            order(&plan.faults).starts_with(&order(&ran.faults)),
            "seed {seed}"
        );
        assert_eq!(
            median(&ran.measured.elections),
            Some(SLOW.election),
            "seed {seed}"
        );
        assert_eq!(median(&ran.measured.restarts), Some(SLOW.restart), "seed {seed}");
        assert!(
            ran.outages * 100 <= ran.time * 45 && ran.faults.len() >= 6,
            "seed {seed}"
        );
        // Each name hits the leader first, and until another has led for a while.
        for fault in &ran.faults[..3] {
            assert!(fault.for_ms >= 2 * SLOW.election, "seed {seed}: {fault:?}");
        }
        shorter += ran.faults.iter().filter(|it| it.for_ms < SLOW.election).count();
        without_majority += ran.faults.iter().filter(|it| takes_majority(it)).count();
    }
    assert!(
        shorter >= 100 && without_majority >= 100,
        "{shorter}, {without_majority}"
    );
}

#[test]
fn a_time_limit_holds_and_every_fault_that_was_asked_for_still_comes() {
    let limits = Limits {
        longest: 30_000,
        ..OPEN
    };
    let endless = System {
        election: 600_000,
        ..SLOW
    };
    for (system, seed) in (0..50).flat_map(|seed| [(SLOW, seed), (endless, seed)]) {
        let plan = drawn("standard,stop,delay,hold", seed);
        let ran = run(&plan, system, limits);
        let names: BTreeSet<_> = ran.faults.iter().map(|fault| &fault.fault).collect();
        assert_eq!((ran.time, names.len()), (30_000, 6), "seed {seed}");
        let repeated = RunRequest {
            faults: ran.faults,
            ..plan.to_request()
        };
        assert!(!Plan::of(repeated).unwrap().is_paced);
    }
}

#[test]
fn a_system_that_never_comes_back_does_not_hold_the_run() {
    let dead = System {
        election: 600_000,
        ..OURS
    };
    let ran = run(&drawn("standard", 1), dead, OPEN);
    assert_eq!(ran.measured.no_election, Some(40_000));
    assert!(ran.time <= 60_000, "{}", ran.time);
}

#[test]
fn a_replaced_leader_returns_when_a_read_has_just_been_sent_to_it() {
    let mut pacer = Pacer::new(drawn("pause:leader", 1).faults[..1].to_vec(), 1, OPEN);
    let mut outages = OutageTracker::default();
    let healed = (0..20_000).step_by(TICK as usize).find(|&now| {
        let mut note = |kind, f| {
            outages.note(&OpEvent {
                time: now * 1_000_000,
                node: Some("n1".into()),
                ..OpEvent::new(0, kind, f, Value::Null)
            });
        };
        note(EventType::Invoke, "write");
        note(EventType::Ok, "write");
        if now % 1_000 == 770 {
            note(EventType::Invoke, "read");
        }
        let actions = pacer.actions(RunState {
            now,
            outages: &outages,
            invoked: now,
            leaders: &[if now < 3_500 { "n1" } else { "n2" }.to_owned()],
            is_violated: false,
        });
        if actions == [Action::Inject(0)] {
            let deposed = Some("n1".to_owned());
            pacer.injected(
                0,
                now,
                Impact {
                    deposed,
                    restarts: false,
                },
            );
        }
        actions == [Action::Heal(0)]
    });
    assert_eq!(healed.map(|now| now % 1_000), Some(770));
}

#[test]
fn only_our_default_rate_is_lowered_and_never_below_a_hundred() {
    let rate = |rate, is_rate_open| {
        let limits = Limits {
            rate: 500.0,
            is_rate_open,
            ..OPEN
        };
        run(&drawn("standard", 1), System { rate, ..OURS }, limits)
            .measured
            .rate
    };
    assert_eq!(
        [rate(100, true), rate(10, true), rate(100, false)],
        [Some(150), Some(100), None]
    );
}
