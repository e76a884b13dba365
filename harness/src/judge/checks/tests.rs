//! The verdict of a run, from histories and observations that are made up.

use partita_checker::Verdict;
use partita_generator::faults::PlannedFault;
use partita_history::{Call, Event, FaultEvent, FaultOutcome};
use partita_stored_run::evidence::FailedReads;
use partita_stored_run::evidence::recovery_failure::RecoveryFailure;

use super::*;
use crate::plan::Plan;
use crate::plan::tests::plan;

fn rich_history() -> History {
    let functions = (0..300).zip(["read", "write", "cas"].into_iter().cycle());
    History::from_calls(functions.map(|(at, f)| Call::new(0, 2 * at..2 * at + 1, f, ()))).unwrap()
}

/// What a run has seen, apart from its history.
#[derive(Default)]
struct Seen {
    evidence: Evidence,
    measured: Measured,
}

fn ended(why: EndReason) -> Seen {
    let mut seen = Seen::default();
    seen.evidence.load.ended = why;
    seen
}

fn unrecovered(why: &str) -> Seen {
    let mut seen = Seen::default();
    seen.evidence.recovery.failures = vec![RecoveryFailure::new(why.into())];
    seen
}

/// The nodes of these numbers have exited at one time.
fn with_exits(exits: &[(u8, &str)], time: u64, history: &History) -> Seen {
    use partita_stored_run::node_record::{Event, Header, NodeRecord};
    let exited = |how: &str| Event::Exited {
        how: how.into(),
        data_since: 0,
    };
    let header = Header {
        sees_exits: Some(true),
        ..Header::default()
    };
    let mut record = NodeRecord::of_events(header, exits.iter().map(|&(node, how)| (node, exited(how))));
    record.entries.iter_mut().for_each(|it| it.time = time);
    let mut seen = Seen::default();
    seen.measured.cluster = ClusterChecks::of(&record, history);
    seen.evidence.exits.first = Some(time);
    seen
}

fn verdict(plan: &Plan, history: &History, seen: &Seen, check: Verdict) -> (Verdict, String) {
    let analysis = Analysis {
        verdict: check,
        reason: "so said the checker".into(),
        ..Analysis::default()
    };
    // What is not stored must not count.
    let stored =
        |it: &Evidence| -> Evidence { serde_json::from_str(&serde_json::to_string(it).unwrap()).unwrap() };
    let mut evidence = stored(&seen.evidence);
    (evidence.expected, evidence.load.ok) = (plan.expected(history), 99);
    evidence.run.nodes.clone_from(&plan.nodes);
    let (summary, _) = decide(&Case {
        evidence: &stored(&evidence),
        history,
        of_history: &[analysis],
        measured: &seen.measured,
    });
    assert_eq!(summary.exit_code, summary.verdict.exit_code());
    (summary.verdict, summary.reason)
}

#[test]
fn a_pass_is_never_given_for_work_that_was_not_done() {
    let calm = plan("none");
    let seen = ended(EndReason::TimeLimit);
    assert_eq!(
        verdict(&calm, &rich_history(), &seen, Verdict::Valid).0,
        Verdict::Valid
    );
    assert_eq!(
        verdict(&calm, &History::default(), &seen, Verdict::Valid).0,
        Verdict::NotExercised
    );
    let (judged, why) = verdict(&plan("kill"), &rich_history(), &seen, Verdict::Valid);
    assert_eq!(judged, Verdict::NotExercised);
    assert!(why.contains("no `kill` took effect"), "{why}");
    let interrupted = ended(EndReason::Interrupted);
    let early =
        "nothing was violated, but too little was done: the run was interrupted before its time limit";
    for (plan, history) in [(&calm, rich_history()), (&plan("kill"), History::default())] {
        // Whatever else there was too little of.
        for checked in [Verdict::Valid, Verdict::NotExercised] {
            let (judged, why) = verdict(plan, &history, &interrupted, checked);
            assert_eq!((judged, why.as_str()), (Verdict::NotExercised, early));
        }
    }
}

fn injected(planned: &PlannedFault, outcome: FaultOutcome) -> Event {
    let value =
        serde_json::json!({"id": planned.id, "phase": "injected", "outcome": outcome, "nodes": ["n1"]});
    Event::Fault(FaultEvent {
        index: 0,
        time: 600,
        f: planned.fault.clone(),
        value: serde_json::from_value(value).unwrap(),
    })
}

/// Nothing else can stand for a fault that somebody has put at its place by name.
#[test]
fn a_fault_that_is_required_must_itself_take_effect() {
    let mut plan = plan("kill");
    plan.faults.truncate(2);
    let seen = ended(EndReason::TimeLimit);
    for (required, expected) in [(false, Verdict::Valid), (true, Verdict::NotExercised)] {
        plan.faults[1].required = required;
        let mut history = rich_history();
        for (planned, outcome) in plan
            .faults
            .iter()
            .zip([FaultOutcome::Confirmed, FaultOutcome::Skipped])
        {
            history.push(injected(planned, outcome)).unwrap();
        }
        let (judged, why) = verdict(&plan, &history, &seen, Verdict::Valid);
        assert_eq!(judged, expected, "{why}");
        assert_eq!(why.contains("did not take effect"), required, "{why}");
    }
}

#[test]
fn a_plan_made_by_hand_must_take_effect_as_well() {
    let seen = ended(EndReason::TimeLimit);
    let judged = |plan: &Plan| verdict(plan, &rich_history(), &seen, Verdict::Valid);
    let mut unasked = plan("kill");
    unasked.nemesis.clear();
    let (it, why) = judged(&unasked);
    assert_eq!(it, Verdict::NotExercised);
    assert!(why.contains("no `kill` took effect, of "), "{why}");
    assert!(unasked.faults.len() > 1);
    let mut history = rich_history();
    history
        .push(injected(&unasked.faults[0], FaultOutcome::Skipped))
        .unwrap();
    let why = verdict(&unasked, &history, &seen, Verdict::Valid).1;
    assert!(why.contains("no `kill` took effect, of 1 planned"), "{why}");
    let mut taken_out = plan("kill");
    taken_out.faults.clear();
    let (it, why) = judged(&taken_out);
    assert_eq!(it, Verdict::NotExercised);
    assert!(why.contains("the plan has no `kill`"), "{why}");
}

#[test]
fn every_kind_of_fault_that_was_asked_for_and_never_took_is_missed() {
    // Of all targets the one that least is left out for.
    let line = "viewstamped --binary-b /tmp/b --nemesis all --time-limit 900s";
    let all = crate::plan::tests::asked(line).unwrap();
    let seen = ended(EndReason::TimeLimit);
    let missed = |but: &str, outcome| {
        let mut history = rich_history();
        for planned in &all.faults {
            let outcome = if planned.fault == but {
                outcome
            } else {
                FaultOutcome::Confirmed
            };
            history.push(injected(planned, outcome)).unwrap();
        }
        verdict(&all, &history, &seen, Verdict::Valid)
    };
    assert_eq!(missed("", FaultOutcome::Skipped).0, Verdict::Valid);
    assert!(all.left_out.keys().eq(["compact", "defragment", "demote"]));
    let faults = partita_nemesis::fault::Set::find("all").unwrap().faults();
    for fault in faults.filter(|fault| !all.left_out.contains_key(fault.name())) {
        for outcome in [FaultOutcome::Skipped, FaultOutcome::Uncertain] {
            let (judged, why) = missed(fault.name(), outcome);
            assert_eq!(judged, Verdict::NotExercised, "{}", fault.name());
            assert!(
                why.contains(&format!("no `{}` took effect", fault.name())),
                "{why}"
            );
        }
    }
}

#[test]
fn findings_outrank_a_poor_run_and_name_themselves() {
    let seen = ended(EndReason::Interrupted);
    let (judged, why) = verdict(&plan("kill"), &History::default(), &seen, Verdict::Invalid);
    assert_eq!((judged, why.as_str()), (Verdict::Invalid, "so said the checker"));
    let crashed = with_exits(&[(1, "exit 101")], 0, &rich_history());
    let (judged, why) = verdict(&plan("none"), &rich_history(), &crashed, Verdict::Valid);
    assert_eq!(
        (judged, why.as_str()),
        (Verdict::Invalid, "a node ended by itself: n1: exit 101")
    );
    let twice = with_exits(&[(1, "exit 101"), (2, "signal 11")], 0, &rich_history());
    let (_, why) = verdict(&plan("none"), &rich_history(), &twice, Verdict::Valid);
    let expected = "nodes ended by themselves, 2 times: n1: exit 101; and n2: signal 11";
    assert_eq!(why, expected, "none is only counted");
    let mut history = rich_history();
    for (time, were) in [
        (1, "paused"),
        (2, "killed (before fsync 1 of log)"),
        (4, "killed"),
    ] {
        let fault = serde_json::json!({
            "time": time * 1_000_000_000_u64, "process": "nemesis", "type": "fault", "f": "kill",
            "value": {"id": time, "phase": "injected", "outcome": "took", "what": "", "nodes": ["n1"], "effect": {"nodes_were": were}},
        });
        let read = partita_history::jsonl::read(fault.to_string().as_bytes(), false);
        history.faults.extend(read.unwrap().faults);
    }
    let again = with_exits(&[(1, "exit 1"); 2], 3_000_000_000, &history);
    assert_eq!(
        verdict(&plan("none"), &history, &again, Verdict::Valid).1,
        "nodes ended by themselves, 2 times: n1: exit 1; before that, n1 was killed (before fsync 1 of log) at 2.000 s"
    );
    let stuck = unrecovered("no leader is known");
    let (judged, why) = verdict(&plan("none"), &rich_history(), &stuck, Verdict::Valid);
    assert_eq!(judged, Verdict::Invalid);
    assert!(
        why.starts_with("the cluster stopped serving without any fault"),
        "{why}"
    );
}

#[test]
fn a_cluster_that_never_served_has_nothing_to_recover() {
    let seen = unrecovered("n1 does not answer");
    let (judged, why) = verdict(&plan("none"), &History::default(), &seen, Verdict::Valid);
    assert_eq!(judged, Verdict::NotExercised, "{why}");
    assert!(why.contains("no operation ever succeeded"), "{why}");
}

#[test]
fn a_read_that_never_worked_is_not_blamed_on_the_cluster() {
    use partita_history::{EventType, OpEvent, Value};
    for (key, expected) in [
        (None, Verdict::Invalid),
        (Some("new".into()), Verdict::NotExercised),
    ] {
        let mut unread = FailedReads::default();
        unread.note(&OpEvent {
            key,
            error: Some("HTTP 404".into()),
            ..OpEvent::new(0, EventType::Info, "read", Value::Null)
        });
        let mut seen = unrecovered(&unread.describe());
        seen.evidence.recovery.failed_reads = Some(unread);
        let (judged, why) = verdict(&plan("none"), &rich_history(), &seen, Verdict::Valid);
        assert_eq!(judged, expected, "{why}");
        assert!(why.contains("HTTP 404"), "{why}");
    }
}

#[test]
fn thresholds_judge_the_nodes_and_never_pass_without_their_figure() {
    use crate::judge::gossip_stats::{Availability, Figures, StableLatency};
    let judged = |option: &str, why, late_ms: Option<u64>| {
        let line =
            format!("maelstrom --workload broadcast --nemesis none --latency 100ms --min-ok 0 {option}");
        let mut figures = Figures::default();
        figures.availability = Some(Availability {
            invoked: 100,
            ok: 99,
            ok_fraction: 0.99,
        });
        figures.stable_latency = Some(StableLatency {
            median_ms: 400,
            p95_ms: 500,
            p99_ms: 500,
            max_ms: 620,
        });
        let mut messages = partita_targets::MessageStats::default();
        messages.lateness = late_ms
            .map(std::time::Duration::from_millis)
            .map(|late| (late, late));
        let mut seen = ended(why);
        (seen.evidence.nodes.messages, seen.measured.figures) = (Some(messages), Some(figures));
        let plan = crate::plan::tests::asked(&line).unwrap();
        verdict(&plan, &rich_history(), &seen, Verdict::Valid).0
    };
    for (option, late_ms, expected) in [
        ("--availability 0.99", None, Verdict::Valid),
        ("--availability total", None, Verdict::Invalid),
        ("--max-median-latency 400ms", None, Verdict::Valid),
        ("--max-median-latency 399ms", None, Verdict::Invalid),
        ("--max-stable-latency 600ms", Some(9), Verdict::Invalid),
        ("--max-stable-latency 600ms", Some(20), Verdict::NotExercised),
        ("--max-stable-latency 300ms", Some(20), Verdict::Invalid),
        ("--max-msgs-per-op 30", None, Verdict::NotExercised),
    ] {
        assert_eq!(
            judged(option, EndReason::TimeLimit, late_ms),
            expected,
            "{option}"
        );
        assert_eq!(
            judged(option, EndReason::Interrupted, late_ms),
            Verdict::NotExercised
        );
    }
}

#[test]
fn an_unpromised_kill_excuses_only_a_later_exit() {
    let plan = crate::plan::tests::plan("kill");
    for (time, expected) in [(4, Verdict::Unknown), (6, Verdict::Invalid)] {
        let mut seen = with_exits(&[(1, "exit status: 1")], 5, &rich_history());
        let node = "n1".into();
        seen.evidence.unpromised_kill = Some(partita_stored_run::evidence::UnpromisedKill { node, time });
        let (judged, why) = verdict(&plan, &rich_history(), &seen, Verdict::Valid);
        assert_eq!(judged, expected, "{why}");
    }
}

#[test]
fn only_a_long_standstill_after_the_load_excuses_a_failed_recovery() {
    const SECOND: u64 = 1_000_000_000;
    let plan = plan("none");
    let limit = plan.target.facts().recovery_limit.as_secs();
    for (during, expected) in [
        (100..100 + limit, Verdict::NotExercised),
        (100..101, Verdict::Invalid),
        (0..limit, Verdict::Invalid),
    ] {
        let mut seen = unrecovered("no leader is known");
        seen.evidence.load.seconds = 100.0;
        seen.evidence
            .nodes
            .standstills
            .push(during.start * SECOND..during.end * SECOND);
        let (judged, why) = verdict(&plan, &rich_history(), &seen, Verdict::Valid);
        assert_eq!(judged, expected, "{during:?}: {why}");
    }
}

#[test]
fn a_fault_of_disks_tests_nothing_if_no_node_keeps_a_file() {
    let mut seen = ended(EndReason::TimeLimit);
    seen.evidence.exits.has_no_data = true;
    for (faults, is_said) in [("power-cut", true), ("kill", false)] {
        let (_, why) = verdict(&plan(faults), &rich_history(), &seen, Verdict::Valid);
        assert_eq!(why.starts_with("no node keeps a file"), is_said, "{why}");
    }
}

#[test]
fn a_loss_is_no_violation_if_the_run_ended_before_its_final_reads() {
    use partita_stored_run::evidence::Recovery;

    use crate::judge::history::{self, Allowances, Checkers};
    let read = Call::new(2, 20..30, "read", ()).returned(partita_history::Value::List(Vec::new()));
    let lost = History::from_calls([Call::new(1, 0..10, "add", 7), read]).unwrap();
    let checkers = Checkers {
        models: Vec::from_iter(partita_checker::Model::by_name("eventual-set")),
        options: partita_checker::Options::default(),
        time: std::time::Duration::MAX,
        wants_findings: false,
        ends_explanation: &|_| false,
    };
    for (recovery, expected) in [
        (Recovery::default(), Verdict::Invalid),
        (Recovery::unfinished(None), Verdict::NotExercised),
    ] {
        let evidence = Evidence {
            recovery,
            ..Evidence::default()
        };
        let allowances = Allowances::new(&evidence);
        let checked = history::check(Path::new("none"), &lost, &checkers, &allowances, |_, _| Ok(()));
        assert_eq!(checked.unwrap().1.first.unwrap().verdict, expected);
    }
}
