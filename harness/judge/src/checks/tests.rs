//! The verdict of a run, from histories and observations that are made up.

use std::time::Duration;

use partita_checker::Verdict;
use partita_generator::faults::PlannedFault;
use partita_history::{Call, Event, FaultEvent, FaultOutcome};
use partita_stored_run::evidence::FailedReads;
use partita_stored_run::evidence::expected::{Counted, Expected};
use partita_stored_run::evidence::recovery_failure::RecoveryFailure;

use super::*;
use crate::history::Registry;

const RECOVERY_LIMIT: Duration = Duration::from_secs(30);

fn planned(id: u64, fault: &str) -> PlannedFault {
    let planned =
        serde_json::json!({"id": id, "at_ms": 0, "for_ms": 0, "fault": fault, "shape": "one", "seed": 0});
    serde_json::from_value(planned).unwrap()
}

/// What a plan for a register expects. Unless the fault is `none`, it is planned twice.
fn plan(fault: &str) -> Expected {
    let mut expected = Expected {
        recovery_limit: RECOVERY_LIMIT,
        ..Expected::default()
    };
    expected.work.least = partita_workloads::OK_MIN;
    expected.work.counted = Counted::Functions {
        names: ["read", "write", "cas"].map(String::from).into(),
        load_ns: u64::MAX,
    };
    (expected.faults.asked).extend((fault != "none").then(|| (fault.to_owned(), [0, 1].into())));
    expected
}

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

fn verdict(plan: &Expected, history: &History, seen: &Seen, check: Verdict) -> (Verdict, String) {
    let analysis = Analysis {
        verdict: check,
        reason: "so said the checker".into(),
        ..Analysis::default()
    };
    // What is not stored must not count.
    let stored =
        |it: &Evidence| -> Evidence { serde_json::from_str(&serde_json::to_string(it).unwrap()).unwrap() };
    let mut evidence = stored(&seen.evidence);
    (evidence.expected, evidence.load.ok) = (plan.clone(), 99);
    evidence.run.nodes = crate::tests::node_names(5);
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
    let (mut plan, faults) = (plan("kill"), [0, 1].map(|id| planned(id, "kill")));
    let seen = ended(EndReason::TimeLimit);
    for (required, expected) in [(false, Verdict::Valid), (true, Verdict::NotExercised)] {
        plan.faults.required = Vec::from_iter(required.then(|| faults[1].clone()));
        let mut history = rich_history();
        for (planned, outcome) in faults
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
fn a_fault_that_was_asked_for_and_never_took_is_missed() {
    use FaultOutcome::{Skipped, Uncertain};
    let (seen, mut taken_out) = (ended(EndReason::TimeLimit), plan("kill"));
    taken_out.faults.asked[0].1.clear();
    for (plan, outcome, missed) in [
        (plan("kill"), None, "no `kill` took effect, of 2 planned"),
        (plan("kill"), Some(Skipped), "no `kill` took effect, of 1 planned"),
        (
            plan("kill"),
            Some(Uncertain),
            "no `kill` took effect, of 1 planned",
        ),
        (taken_out, None, "the plan has no `kill`"),
    ] {
        let mut history = rich_history();
        if let Some(outcome) = outcome {
            history.push(injected(&planned(0, "kill"), outcome)).unwrap();
        }
        let (judged, why) = verdict(&plan, &history, &seen, Verdict::Valid);
        assert_eq!(judged, Verdict::NotExercised);
        assert!(why.contains(missed), "{why}");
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
    use crate::gossip_stats::{Availability, Figures, StableLatency};
    let judged = |threshold: &str, why, late_ms: Option<u64>| {
        let mut plan = plan("none");
        plan.thresholds = toml::from_str(&format!("latency_ms = 100\n{threshold}")).unwrap();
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
        let mut messages = partita_target::MessageStats::default();
        messages.lateness = late_ms.map(Duration::from_millis).map(|late| (late, late));
        let mut seen = ended(why);
        (seen.evidence.nodes.messages, seen.measured.figures) = (Some(messages), Some(figures));
        verdict(&plan, &rich_history(), &seen, Verdict::Valid).0
    };
    for (option, late_ms, expected) in [
        ("availability = 0.99", None, Verdict::Valid),
        ("availability = 1.0", None, Verdict::Invalid),
        ("max_median_latency_ms = 400", None, Verdict::Valid),
        ("max_median_latency_ms = 399", None, Verdict::Invalid),
        ("max_stable_latency_ms = 600", Some(9), Verdict::Invalid),
        ("max_stable_latency_ms = 600", Some(20), Verdict::NotExercised),
        ("max_stable_latency_ms = 300", Some(20), Verdict::Invalid),
        ("max_msgs_per_op = 30.0", None, Verdict::NotExercised),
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
    let plan = plan("kill");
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
    let limit = RECOVERY_LIMIT.as_secs();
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
        let mut plan = plan(faults);
        plan.faults.of_disks.extend(is_said.then(|| faults.to_owned()));
        let (_, why) = verdict(&plan, &rich_history(), &seen, Verdict::Valid);
        assert_eq!(why.starts_with("no node keeps a file"), is_said, "{why}");
    }
}

#[test]
fn a_loss_is_no_violation_if_the_run_ended_before_its_final_reads() {
    use partita_stored_run::evidence::Recovery;

    use crate::history::{self, Allowances, Checkers};
    let read = Call::new(2, 20..30, "read", ()).returned(partita_history::Value::List(Vec::new()));
    let lost = History::from_calls([Call::new(1, 0..10, "add", 7), read]).unwrap();
    let checkers = Checkers {
        models: Vec::from_iter(partita_checker::Model::by_name("eventual-set")),
        options: partita_checker::Options::default(),
        time: Duration::MAX,
        wants_findings: false,
        ends_explanation: &|_| false,
        registry: Registry {
            is_built_in_target: |_| true,
            is_built_in_workload: |_| true,
            with_key_prefix: |model, _| model,
        },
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

/// The result of a check of a history with this model. Its load has ended at the time 35.
fn told_by(check: Check, model: &str, calls: &[Call], unsettled: Option<&str>) -> Option<CheckOutcome> {
    let mut evidence = Evidence::default();
    evidence.expected.checking.models = vec![model.into()];
    (evidence.recovery.final_reads_began, evidence.recovery.unsettled) = (35, unsettled.map(Into::into));
    check(&Case {
        evidence: &evidence,
        history: &History::from_calls(calls.to_vec()).unwrap(),
        of_history: &[],
        measured: &Measured::default(),
    })
}

#[test]
fn under_sequential_a_rollback_is_a_loss_unless_the_nodes_were_still_catching_up() {
    let verdict = |last_reads: &[i64], unsettled| {
        let writes = [Call::new(1, 0..10, "write", 1), Call::new(1, 20..30, "write", 2)];
        let read = |(at, &it): (u64, _)| Call::new(2, 10 * at..10 * at + 1, "read", ()).returned(it);
        let calls = Vec::from_iter(writes.into_iter().chain((4..).zip(last_reads).map(read)));
        told_by(lost_writes::check, "sequential-register", &calls, unsettled)?
            .judged()
            .map(|it| it.0)
    };
    assert_eq!(verdict(&[1, 1], None), Some(Verdict::Invalid));
    assert_eq!(verdict(&[1, 1], Some("n1 lags")), Some(Verdict::NotExercised));
    assert_eq!(verdict(&[1, 2], None), Some(Verdict::Valid));
    assert_eq!(verdict(&[], None), None);
}

#[test]
fn a_pass_names_the_additions_that_could_have_been_repeated_unseen() {
    let gap = |amount: i64| {
        let calls = [
            Call::new(1, 0..10, "add", 1).unknown(),
            Call::new(2, 20..30, "add", amount),
        ];
        told_by(fallbacks::repeated_additions, "counter", &calls, None)
    };
    assert!(matches!(gap(1), Some(CheckOutcome::Skipped(it)) if it.starts_with("whether 1 addition took")));
    assert_eq!(gap(2), None);
}
