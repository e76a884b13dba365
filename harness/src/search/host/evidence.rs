//! Puts what a run of a host has recorded into the forms in which the judge takes a real run.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitStatus;
use std::time::Instant;

use partita_checker::{Model, ObjectLevel};
use partita_history::{EventType, OpEvent, Value, clock, counted, printable};
use partita_nemesis::UnexpectedExit;
use partita_protocols::NodeId;
use partita_simulator::{Call, CallOutcome, FailedAssertion, HostRun, Scenario, Seen, Violation};
use partita_stored_run::evidence::expected::{Checking, Expected};
use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};
use partita_stored_run::evidence::{Crash, Evidence, Identity, Load, Recovery};
use partita_stored_run::node_record::NodeRecord;
use partita_stored_run::{CheckOutcome, EndReason, Site};
use partita_target::internal::stack_trace;

use super::{Hosted, WORKLOAD, conditions, node_record};
use crate::run::observe::crash;
use crate::simulate::run_directory::TIME_ZERO;
use crate::text::refusals::Refusals;

/// Stands for the node of a crash, if the host has named none.
const SOME_NODE: &str = "the host";
/// The invariant that a host which computes without end breaks.
const NO_ENDLESS_LOOP: &str = "no-endless-loop";
/// The error of a call that has not ended.
const NO_ANSWER: &str = "no answer";

/// The events of the calls. Each call has the first process that is free, so one that is answered late keeps its own. Under sequential
/// consistency a process stays at one node, as the client of a real run does.
pub(super) fn operations(run: &HostRun, model: &Model) -> Vec<OpEvent> {
    let (mut events, mut free_from) = (Vec::new(), Vec::<(u64, Option<NodeId>)>::new());
    for call in &run.calls {
        let home = (model.level() == Some(ObjectLevel::Sequential)).then_some(call.node);
        let process = free_from
            .iter()
            .position(|it| it.0 <= call.began_us && it.1 == home)
            .unwrap_or_else(|| {
                free_from.push((0, home));
                free_from.len() - 1
            });
        free_from[process].0 = match call.ended {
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

/// The first `exit` of each node that nobody had asked for. It has the signature of a process that exits with 0.
fn unasked_exits(run: &HostRun) -> Vec<Crash> {
    let mut nodes = BTreeSet::new();
    let exits = (run.nodes.iter()).filter(|it| it.seen == Seen::Exit && nodes.insert(it.node));
    Vec::from_iter(exits.map(|it| Crash {
        node: it.node.to_string(),
        time: Some(it.time_us * 1_000),
        last_words: "the host wrote `exit`, although the node was neither stopped nor removed".into(),
        message: partita_nemesis::Exit::from(ExitStatus::default()).to_string(),
        ..Crash::default()
    }))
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
    (scenario, model): (&Scenario, &Model),
    run: &HostRun,
    crash: Option<Crash>,
) -> (Evidence, NodeRecord) {
    let (report, nodes) = (&run.recorded.report, nodes(scenario, run));
    // For the judge, the time of the bare majority is one with a fault.
    let healed_us = match run.majority.is_empty() {
        true => report.virtual_us.min(scenario.options.faulty_ms * 1_000),
        false => run.returned_us.unwrap_or(report.virtual_us),
    };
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
            facts: facts.into(),
            ..Identity::default()
        },
        expected: Expected {
            checking: Checking {
                models: vec![model.name.into()],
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
        Some(violation) => with_ending(evidence, violation, run, scenario),
        None => evidence,
    };
    evidence = with_assertions(evidence, run);
    evidence.run.facts.stack = crash
        .as_ref()
        .map(|it| it.stack.clone())
        .filter(|it| !it.is_empty());
    evidence.exits.crashes = unasked_exits(run).into_iter().chain(crash).collect();
    evidence.results.not_exercised.extend(run.sole_leader.map(|it| {
        format!("no node but {it} has ever tried to lead, so no failover was tested. If the leader is never replaced, write fixed_leader = true under [status]")
    }));
    evidence.exits.first = evidence.exits.crashes.first().and_then(|it| it.time);
    if scenario
        .host
        .as_ref()
        .is_some_and(|it| hosted.promises_liveness(it))
    {
        let conditions = conditions::of(&evidence, hosted, scenario, run);
        evidence.expected.promises_liveness = true;
        evidence.expected.without_majorities = conditions.as_ref().err().map(|it| (*it).to_owned());
        evidence.liveness = conditions.ok();
    }
    let record = node_record::of(&hosted.host, nodes, run, &evidence.exits.crashes);
    (evidence, record)
}

/// Adds what the simulator itself has noticed.
fn with_ending(
    mut evidence: Evidence,
    violation: &Violation,
    run: &HostRun,
    scenario: &Scenario,
) -> Evidence {
    let (recovery, what) = (&mut evidence.recovery, violation.what.clone());
    let since_us = run.returned_us.unwrap_or(scenario.options.faulty_ms * 1_000);
    if run.returned_us.is_none() {
        recovery.bare_majority = run.majority.iter().map(ToString::to_string).collect();
    }
    match violation.property {
        Violation::PROGRESS | Violation::LEADERSHIP => {
            let is_relevant =
                |it: &&Call| it.began_us >= since_us && violation.node.is_none_or(|leader| leader == it.node);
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
        Violation::COMING_BACK => recovery.failures.push(RecoveryFailure {
            nodes: violation.node.iter().map(ToString::to_string).collect(),
            ..RecoveryFailure::of(RecoveryCause::NodeDoesNotServe, what)
        }),
        // These come after the final read.
        Violation::CALLS_RETURN
        | Violation::CALLS_RETURN_AT_STOP
        | Violation::CALM_LEADER
        | Violation::LEARNER_HANDOVER
        | Violation::HANDOVER => {
            evidence = with_broken_invariant(evidence, run, (violation.property, violation.node), what);
        }
        property => {
            (evidence.load.ended, *recovery) = (EndReason::Violation, Recovery::unfinished(None));
            if [Violation::BOUNDED_TRAFFIC, Violation::STOP_ENDS].contains(&property) {
                evidence = with_broken_invariant(evidence, run, (property, violation.node), what);
            }
        }
    }
    evidence
}

fn with_broken_invariant(
    mut evidence: Evidence,
    run: &HostRun,
    (name, node): (&str, Option<NodeId>),
    what: String,
) -> Evidence {
    let nodes = node.map_or(evidence.run.nodes.clone(), |it| vec![it.to_string()]);
    let site = Site::new(Some(run.recorded.report.virtual_us * 1_000), &nodes);
    evidence.watched.broken_invariant = Some((name.into(), site));
    evidence.watched.invariants = Some(CheckOutcome::Invalid(what));
    evidence
}

/// The host has computed without end in the last batch of this run. Its `stack` may be empty.
pub(super) fn with_loop(evidence: Evidence, run: &HostRun, stack: &str) -> Evidence {
    let at = clock(run.recorded.report.virtual_us * 1_000, 3);
    let stack = (!stack.is_empty()).then(|| format!(". It was here:\n{stack}"));
    let what = format!(
        "at {at} the host began a batch, and was still computing after more than 10 s of real time{}",
        stack.unwrap_or_default()
    );
    with_broken_invariant(evidence, run, (NO_ENDLESS_LOOP, None), what)
}

fn with_assertions(mut evidence: Evidence, run: &HostRun) -> Evidence {
    let (watched, failed) = (&mut evidence.watched, &run.failed_assertions);
    let Some(first) = failed.first() else {
        return evidence;
    };
    let told = Vec::from_iter(
        failed
            .iter()
            .map(|it| format!("`{}` on {}", printable(&it.name), it.node)),
    );
    let count = counted(failed.len() as u64, "assertion");
    watched.assertions = Some(CheckOutcome::Invalid(format!(
        "{count} of the system failed: {}",
        told.join("; ")
    )));
    watched.assertion_failed = Some(first.time_us * 1_000);
    let site = |it: &FailedAssertion| Site::new(Some(it.time_us * 1_000), [&it.node.to_string()]);
    watched.failed_assertions = failed.iter().map(|it| (it.name.clone(), site(it))).collect();
    evidence
}
