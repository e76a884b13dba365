//! Puts what a run of a host has recorded into the forms in which the judge takes a real run.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitStatus;
use std::time::Instant;

use partita_history::{EventType, OpEvent, Value};
use partita_nemesis::UnexpectedExit;
use partita_simulator::{Call, CallOutcome, HostRun, Scenario, Violation};
use partita_stored_run::evidence::expected::{Checking, Expected};
use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};
use partita_stored_run::evidence::{Crash, Evidence, Identity, Load, Recovery};
use partita_stored_run::node_record::{Entry, Event, Header, NodeRecord};
use partita_stored_run::{CheckOutcome, EndReason, FORMAT, Site};
use partita_target::internal::stack_trace;

use super::{Hosted, WORKLOAD};
use crate::run::observe::crash;
use crate::simulate::run_directory::TIME_ZERO;
use crate::text::refusals::Refusals;

/// Stands for the node of a crash, if the host has named none.
const SOME_NODE: &str = "the host";
/// The error of a call that has not ended.
const NO_ANSWER: &str = "no answer";

/// The events of the calls. Each call has the first process that is free, so one that is answered late keeps its own.
pub(super) fn operations(run: &HostRun) -> Vec<OpEvent> {
    let (mut events, mut free_from) = (Vec::new(), Vec::<u64>::new());
    for call in &run.calls {
        let process = free_from
            .iter()
            .position(|&it| it <= call.began_us)
            .unwrap_or_else(|| {
                free_from.push(0);
                free_from.len() - 1
            });
        free_from[process] = match call.ended {
            Some((at_us, CallOutcome::Ok(_) | CallOutcome::Fail(_))) => at_us,
            _ => u64::MAX,
        };
        let (f, value) = call
            .value
            .map_or(("read", Value::Null), |it| ("append", Value::Int(it)));
        let invoked = OpEvent {
            time: call.began_us * 1_000,
            key: Some(Value::Str(call.key.clone())),
            node: Some(call.node.to_string()),
            ..OpEvent::new(process as u64, EventType::Invoke, f, value)
        };
        let ended = completion(call, &invoked, run.recorded.report.virtual_us);
        events.extend([invoked, ended]);
    }
    // The sort is stable, so an answer stays before the calls that begin at its time.
    events.sort_by_key(|it| it.time);
    events
}

fn completion(call: &Call, invoked: &OpEvent, end_us: u64) -> OpEvent {
    let unanswered = (end_us, CallOutcome::Info(NO_ANSWER.into()));
    let (at_us, outcome) = call.ended.as_ref().unwrap_or(&unanswered);
    let mut event = OpEvent {
        time: at_us * 1_000,
        ..invoked.clone()
    };
    let error = |why: &String| (!why.is_empty()).then(|| why.clone());
    (event.kind, event.error) = match outcome {
        CallOutcome::Ok(list) => {
            if call.value.is_none() {
                event.value = Value::List(list.iter().map(|&it| Value::Int(it)).collect());
            }
            (EventType::Ok, None)
        }
        CallOutcome::Fail(why) => (EventType::Fail, error(why)),
        CallOutcome::Info(why) => (EventType::Info, error(why)),
    };
    event
}

/// The end of a host's process as the crash of a node, with the signature that a real one would have.
pub(super) fn crash(run: &HostRun, status: ExitStatus, errors: &str) -> Crash {
    let (last_words, trace) = match stack_trace::ending(errors) {
        Some((last_words, trace)) => (last_words, Some(trace)),
        None => {
            let last = errors.lines().rfind(|it| !it.trim().is_empty());
            (
                last.unwrap_or_default().to_owned(),
                stack_trace::before_farewell(errors),
            )
        }
    };
    let exit = UnexpectedExit {
        node: run.panicked.map_or(SOME_NODE.into(), |it| it.to_string()),
        pid: 0,
        exit: status.into(),
        is_other: false,
        at: Instant::now(),
        last_words,
    };
    Crash {
        time: Some(run.recorded.report.virtual_us * 1_000),
        ..crash::of_exit(&exit, trace.as_ref())
    }
}

/// The founders, and the nodes that were started to be added.
fn nodes(scenario: &Scenario, run: &HostRun) -> Vec<String> {
    let founders = (1..=scenario.options.nodes).map(|number| format!("n{number}"));
    let named = run
        .faults
        .iter()
        .flat_map(|it| it.fault.nodes())
        .map(ToString::to_string);
    Vec::from_iter(BTreeSet::from_iter(founders.chain(named)))
}

pub(super) fn of_run(
    hosted: &Hosted,
    scenario: &Scenario,
    run: &HostRun,
    crash: Option<Crash>,
) -> (Evidence, NodeRecord) {
    let (report, nodes) = (&run.recorded.report, nodes(scenario, run));
    let healed_us = report.virtual_us.min(scenario.options.faulty_ms * 1_000);
    let is_ok = |it: &&Call| matches!(it.ended, Some((_, CallOutcome::Ok(_))));
    let of_load = || run.calls.iter().filter(|it| it.began_us < healed_us);
    let served = run
        .calls
        .iter()
        .filter(|it| it.began_us >= healed_us)
        .filter(is_ok);
    let values = hosted
        .unusual(scenario)
        .map(|(name, value)| format!("{name}={value}"));
    let mut facts = BTreeMap::from([
        (partita_stored_run::TIME_ZERO.to_owned(), TIME_ZERO.to_owned()),
        ("time".to_owned(), "virtual".to_owned()),
    ]);
    facts.extend(
        values
            .reduce(|all, it| format!("{all}, {it}"))
            .map(|it| ("variables".into(), it)),
    );
    let evidence = Evidence {
        run: Identity {
            seed: scenario.seed,
            target: hosted.host.name.clone(),
            workload: WORKLOAD.into(),
            nodes: nodes.clone(),
            network: "simulated".into(),
            time_zero_us: Some(0),
            facts,
            ..Identity::default()
        },
        expected: Expected {
            checking: Checking {
                models: vec![WORKLOAD.into()],
                time: crate::check::TIME,
                memory_bytes: crate::check::MEMORY_BYTES,
                ..Checking::default()
            },
            recovery_limit: hosted.recovery_limit(),
            concurrency: u32::try_from(scenario.options.clients).unwrap_or(u32::MAX),
            is_simulated: true,
            ..Expected::default()
        },
        load: Load {
            ended: EndReason::TimeLimit,
            stopped_at: Some(healed_us * 1_000),
            seconds: healed_us as f64 / 1e6,
            invoked: of_load().count() as u64,
            ok: of_load().filter(is_ok).count() as u64,
            sets_own_rate: true,
            ..Load::default()
        },
        recovery: Recovery {
            since: Some(healed_us * 1_000),
            served_nodes: Vec::from_iter(BTreeSet::from_iter(served.map(|it| it.node.to_string()))),
            final_reads_began: healed_us * 1_000,
            has_read_all: true,
            ..Recovery::default()
        },
        ..Evidence::default()
    };
    let mut evidence = match &report.violation {
        Some(violation) => with_ending(evidence, violation, run),
        None => evidence,
    };
    let exit = |it: &Crash| Entry {
        time: it.time.unwrap_or_default(),
        node: it.node.clone(),
        event: Event::Exited {
            how: it.last_words.clone(),
            data_since: 0,
        },
    };
    let record = NodeRecord {
        header: Header {
            format: FORMAT,
            nodes,
            sees_exits: Some(true),
            writes_trace: hosted.host.writes_trace,
            ..Header::default()
        },
        entries: crash.iter().map(exit).collect(),
    };
    evidence.exits.first = crash.as_ref().and_then(|it| it.time);
    evidence.exits.crashes.extend(crash);
    (evidence, record)
}

/// Adds what the simulator itself has noticed.
fn with_ending(mut evidence: Evidence, violation: &Violation, run: &HostRun) -> Evidence {
    let (recovery, what) = (&mut evidence.recovery, violation.what.clone());
    match violation.property {
        Violation::PROGRESS | Violation::LEADERSHIP => {
            let is_relevant = |it: &&Call| {
                Some(it.began_us * 1_000) >= recovery.since
                    && violation.node.is_none_or(|leader| leader == it.node)
            };
            let refused = Vec::from_iter(run.calls.iter().filter(is_relevant).filter_map(
                |it| match &it.ended {
                    Some((_, CallOutcome::Fail(why) | CallOutcome::Info(why))) if !why.is_empty() => {
                        Some((it, why))
                    }
                    _ => None,
                },
            ));
            // As in a real run, the refusals of writes come first.
            let commonest = |is_write: bool| {
                let mut refusals = Refusals::default();
                (refused.iter().filter(|it| it.0.value.is_some() == is_write))
                    .for_each(|it| refusals.add(it.1));
                refusals.commonest()
            };
            let cause = match violation.node {
                Some(_) => RecoveryCause::LeaderDoesNotServe,
                None => RecoveryCause::NoLeader,
            };
            recovery.has_read_all = false;
            recovery.failures.push(RecoveryFailure {
                refusal: (commonest(true).or_else(|| commonest(false))).or_else(|| Some(NO_ANSWER.into())),
                error: (refused.last()).map(|(call, why)| format!("{} last said: {why}", call.node)),
                ..RecoveryFailure::of(cause, what)
            });
        }
        Violation::LONE_APPEND => {
            (recovery.failures).push(RecoveryFailure::of(RecoveryCause::LoneAppendUnanswered, what));
        }
        Violation::CATCHING_UP => recovery.failures.push(RecoveryFailure {
            nodes: violation.node.iter().map(ToString::to_string).collect(),
            ..RecoveryFailure::of(RecoveryCause::StuckReplica, what)
        }),
        property => {
            (evidence.load.ended, *recovery) = (EndReason::Violation, Recovery::unfinished(None));
            if property == Violation::BOUNDED_TRAFFIC {
                let site = Site::new(Some(violation.time_us * 1_000), &evidence.run.nodes);
                evidence.watched.broken_invariant = Some((property.into(), site));
                evidence.watched.invariants = Some(CheckOutcome::Invalid(what));
            }
        }
    }
    evidence
}
