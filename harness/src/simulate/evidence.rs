//! Puts what a run of a built-in protocol has recorded into the forms in which the judge takes a real run.

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::Verdict;
use partita_history::{History, Outcome};
use partita_simulator::{Recorded, Scenario, Violation};
use partita_stored_run::evidence::expected::{Checking, Expected};
use partita_stored_run::evidence::recovery_failure::RecoveryFailure;
use partita_stored_run::evidence::{Evidence, Identity, Load, Recovery, Watched};
use partita_stored_run::{CheckOutcome, EndReason, Held, Site};
use partita_workloads::Workload;

use super::run_directory::TIME_ZERO;
use super::workload_adapter;
use crate::registry::name_lookup;

/// `workload` is the one whose checks the history gets.
///
/// # Errors
/// When the history makes no sense to them.
pub(super) fn of_run(
    scenario: &Scenario,
    recorded: &Recorded,
    history: &History,
    workload: &dyn Workload,
) -> anyhow::Result<Evidence> {
    let (report, options) = (&recorded.report, &scenario.options);
    let healed = report.virtual_us.min(options.faulty_ms * 1_000) * 1_000;
    let succeeded = || history.operations().filter(|it| it.outcome == Outcome::Ok);
    let served = succeeded().filter(|it| it.completed.is_some_and(|end| end.time >= healed));
    let served = BTreeSet::from_iter(served.filter_map(|it| it.node));
    let held = Held::new(
        "the protocol's own invariants held",
        "after each of",
        report.counts.steps,
        "step",
    );
    let mut evidence = Evidence {
        run: identity(scenario, recorded),
        expected: Expected {
            checking: Checking {
                models: name_lookup::checks(workload).map(str::to_owned).collect(),
                time: crate::check::TIME,
                memory_bytes: crate::check::MEMORY_BYTES,
                ..Checking::default()
            },
            concurrency: u32::try_from(options.clients).unwrap_or(u32::MAX),
            is_simulated: true,
            without_recovery: (scenario.turns.is_some())
                .then(|| "the clients of a shrunk scenario make only the requests that it lists".into()),
            ..Expected::default()
        },
        load: Load {
            ended: EndReason::Completed,
            seconds: report.virtual_us as f64 / 1e6,
            invoked: history.len() as u64,
            ok: succeeded().count() as u64,
            sets_own_rate: true,
            ..Load::default()
        },
        recovery: Recovery {
            since: Some(healed),
            served_nodes: served.into_iter().map(str::to_owned).collect(),
            ..Recovery::default()
        },
        watched: Watched {
            invariants: Some(held.into()),
            ..Watched::default()
        },
        ..Evidence::default()
    };
    let Some(violation) = &report.violation else {
        return Ok(evidence);
    };
    if violation.property == Violation::PROGRESS {
        (evidence.recovery.failures).push(RecoveryFailure::new(violation.what.clone()));
        return Ok(evidence);
    }
    if violation.time_us == report.virtual_us {
        (evidence.load.ended, evidence.recovery) = (EndReason::Violation, Recovery::unfinished(None));
    }
    // The judge finds a wrong answer again, and explains it. But the built-in load knows more of its answers than a model does.
    let is_in_history = violation.property == workload_adapter::PROPERTY
        && (workload_adapter::check(workload, history)?.iter()).any(|it| it.verdict == Verdict::Invalid);
    if !is_in_history {
        evidence.watched = broken_invariant(violation, &evidence.run.nodes);
    }
    Ok(evidence)
}

fn broken_invariant(violation: &Violation, all: &[String]) -> Watched {
    let Violation {
        time_us,
        property,
        node,
        what,
    } = violation;
    let at = node.map_or(String::new(), |node| format!(" at {node}"));
    let seconds = *time_us as f64 / 1e6;
    let story = format!("{property}{at} after {seconds:.6} s of simulated time: {what}.");
    let nodes = node.map_or(all.to_vec(), |it| vec![it.to_string()]);
    Watched {
        invariants: Some(CheckOutcome::Invalid(story)),
        broken_invariant: Some(((*property).into(), Site::new(Some(time_us * 1_000), &nodes))),
        ..Watched::default()
    }
}

fn identity(scenario: &Scenario, recorded: &Recorded) -> Identity {
    let mut facts = BTreeMap::from([
        (partita_stored_run::TIME_ZERO.to_owned(), TIME_ZERO.to_owned()),
        ("time".to_owned(), "virtual".to_owned()),
    ]);
    if scenario.workload.is_none() {
        let clients = "the protocol's built-in load; a request and its retries count as one operation";
        facts.insert("clients".to_owned(), clients.to_owned());
    }
    Identity {
        seed: scenario.seed,
        target: scenario.protocol.clone(),
        workload: scenario.workload.clone().unwrap_or_default(),
        defect: scenario.options.defect.map(|defect| defect.to_string()),
        nodes: nodes(recorded),
        network: "simulated".to_owned(),
        time_zero_us: Some(0),
        facts: facts.into(),
        ..Identity::default()
    }
}

/// All nodes of the run, in the order in which they first appear.
fn nodes(recorded: &Recorded) -> Vec<String> {
    let mut nodes: Vec<String> = Vec::new();
    for node in recorded.events.iter().filter_map(|event| event.node.as_ref()) {
        if !nodes.contains(node) {
            nodes.push(node.clone());
        }
    }
    nodes
}
