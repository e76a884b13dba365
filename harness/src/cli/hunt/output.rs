//! What `partita hunt` prints: its progress, and its result as [text](text()) or as JSON.

mod result;

use std::collections::BTreeMap;
use std::time::Duration;

use partita_history::printable;
use serde_json::json;

pub(super) use self::result::{details, obstacles, screen, text, unchecked};
use super::super::shrink;
use super::super::terminal::is_verbose;
use super::units::counted;
use crate::os::own_executable::command;
use crate::registry::name_lookup::{is_sql, spelling};
use crate::results::listing;
use crate::search::hunt::Hunt;
use crate::search::hunt::coverage::ObservationKind;
use crate::search::hunt::hunting::RunEnd;
use crate::search::hunt::saved_state::Corpus;
use crate::search::hunt::summary::{HuntSummary, minutes};
use crate::text::console::json_result;

/// So many of a run's faults fit into its line.
const FAULTS_MAX: usize = 3;

/// The first lines of a hunt.
pub(super) fn start(hunt: &Hunt, time: Duration) -> String {
    let corpus = &hunt.dir.corpus;
    let before = match corpus.runs {
        0 => String::new(),
        runs => format!(", after {}", counted(runs, "run")),
    };
    format!(
        "hunting for {}{before}, with variations of: {}\nin {}",
        minutes(time.as_secs_f64()),
        command(&corpus.command),
        hunt.dir.path.display()
    )
}

/// Whether the line of a run stays on a terminal.
pub(super) fn is_news(end: &RunEnd<'_>) -> bool {
    match end {
        RunEnd::Ended(..) => false,
        RunEnd::Violated(case, _) => case.recent == 1 && case.fails(),
        _ => true,
    }
}

/// The progress line of a run. Observations measure the states of replicas, and tell nothing about an application.
pub(super) fn line(corpus: &Corpus, passed: Duration, end: &RunEnd<'_>, has_replicas: bool) -> String {
    let mut number = corpus.begun();
    let what = match end {
        RunEnd::Broke(error) => {
            // If the hunt gives up, it prints all of the last error.
            let error = format!("{error:#}");
            format!(" broke: {}", error.lines().next().unwrap_or_default())
        }
        RunEnd::SmallValuesOnly(refusal) => {
            format!(" was refused its padded values, so values stay small: {refusal}")
        }
        RunEnd::Violated(case, is_open) => {
            let (status, run) = match case.recent {
                1 if case.fails() => (case.status(), format!("; in {}", case.run.display())),
                2.. if case.fails() => ("again".into(), String::new()),
                _ => (case.status(), String::new()),
            };
            let next = if *is_open { "; it is being shrunk" } else { "" };
            format!(": {status}: {}{run}{next}", listing::headline(case))
        }
        RunEnd::Shrunk(case) => {
            number = case.last;
            format!(", shrunk: {}", listing::headline(case))
        }
        RunEnd::Late(reason) => format!(" can't be judged: {}", printable(reason)),
        RunEnd::Unjudged(outcome) => format!(" can't be judged: {}", printable(&outcome.reason)),
        RunEnd::Ended(schedule, ..) if schedule.workload.as_deref().is_some_and(is_sql) => {
            let with = String::from_iter(schedule.variables.iter().map(|it| format!("; {it}")));
            format!(": {} so far{with}", counted(corpus.test_cases, "valid test case"))
        }
        RunEnd::Ended(schedule, verdict, new) => {
            let mut faults: Vec<String> = Vec::new();
            for fault in &schedule.faults {
                let name = shrink::briefly(&fault.fault, &fault.shape);
                if !faults.contains(&name) {
                    faults.push(name);
                }
            }
            if faults.len() > FAULTS_MAX {
                let more = faults.drain(FAULTS_MAX..).count();
                faults.push(format!("and {more} more"));
            }
            let points = corpus.crash_point_coverage();
            let parts = [
                Some(verdict.to_string()),
                schedule.strategy.as_ref().map(|it| format!("strategy {it}")),
                schedule
                    .workload
                    .as_ref()
                    .map(|it| format!("workload {}", spelling("workloads", it))),
                has_replicas.then(|| counted(schedule.nodes as u64, "node")),
                (!faults.is_empty()).then(|| faults.join(", ")),
                (is_verbose() && has_replicas).then(|| counted(*new as u64, "new observation")),
                (is_verbose() && points.known > 0)
                    .then(|| format!("{} of {} crash points", points.visited, points.known)),
            ];
            format!(": {}", Vec::from_iter(parts.into_iter().flatten()).join("; "))
        }
    };
    format!("{:>5.0} s  run {number}{what}", passed.as_secs_f64())
}

/// The result of `--json`.
pub(super) fn json(summary: &HuntSummary<'_>) -> serde_json::Value {
    let corpus = summary.corpus;
    let absent = summary.matches().filter(|it| it.1 == 0);
    let kinds = ObservationKind::ALL.map(|(kind, _)| (kind, corpus.count(kind)));
    let found = summary.found.as_ref().map(|(finding, reproduction)| {
        let small = reproduction.small.as_ref();
        json!({
            "episode": finding.number,
            "seconds": finding.seconds,
            "findings": finding.outcome.findings(),
            "run_dir": finding.outcome.run_dir,
            "report": reproduction.report(finding),
            "again": reproduction.hits,
            "runs": reproduction.runs,
            "small": small.map(|(shrunk, file)| shrunk.json(&finding.plan, file)),
        })
    });
    let mut members = json!({
        "reason": summary.reason(),
        "directory": summary.directory,
        "command": summary.command(),
        "episodes": corpus.runs,
        "reached": summary.session.reached,
        "outages_ms": summary.session.outages,
        "warnings": corpus.warnings,
        "strategies": BTreeMap::from_iter(corpus.effort.strategies.accounts().map(|(name, it)| {
            (name, json!({"episodes": it.runs, "ms": it.ms, "violated": it.violated}))
        })),
        "jobs": summary.session.most_running,
        "starved": corpus.starved,
        "unchecked": corpus.unchecked,
        "broken": corpus.broken,
        "cut_short": corpus.cut_short,
        "gaps": summary.gaps,
        "unexplained": corpus.unexplained,
        "operations": corpus.operations,
        "seconds": corpus.seconds,
        "observations": kinds.into_iter().collect::<BTreeMap<_, _>>(),
        "faults": corpus.faults,
        "never_took": summary.never_took,
        "roles": corpus.roles,
        "crash_points": corpus.crash_point_coverage(),
        "error_points": corpus.error_point_coverage(),
        "lives": corpus.test_cases,
        "crash_states": corpus.crash_states,
        "flipped_bits": corpus.flipped_bits,
        "never_called": summary.unused.never_called,
        "never_ok": summary.unused.never_ok,
        "never_drawn": summary.unused.never_drawn,
        "next_new": null,
        "hour_new": null,
        "groups": summary.groups.json(),
        "unjudged_ms": summary.session.unjudged_ms,
        "avoided": summary.session.avoided,
        "absent": Vec::from_iter(absent.map(|(suppression, _, runs)| json!({"mark": suppression, "episodes": runs}))),
        "found": found,
        "simulated": summary.session.simulated,
    });
    if summary.plan.binary_b.is_some() {
        members["mixed_runs"] = summary.session.mixed_runs.into();
    }
    json_result(summary.verdict(), members)
}

#[cfg(test)]
mod tests;
