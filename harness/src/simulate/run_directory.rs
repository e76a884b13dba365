//! Writes a simulated run as a run directory, which `report`, `serve` and `check` read like that of a real run.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, bail};
use partita_checker::findings::Findings;
use partita_checker::{Analysis, Verdict};
use partita_history::{Event, FaultEvent, History, OpEvent, Outcome, jsonl};
use partita_simulator::{EventKind, FaultRecord, Recorded, Scenario, TraceEvent, Violation};
use partita_stored_run::diagram::Diagram;
use partita_stored_run::evidence::Evidence;
use partita_stored_run::{CheckResults, EndReason, FORMAT, Metric, RunFile, Summary};
use partita_workloads::Workload;

use super::scenario_file;
use super::{SimulatedRun, fault_events, workload_adapter};
use crate::os::files;
use crate::registry::name_lookup;
use crate::text::units::stamp;
use crate::verdict;

/// Virtual time begins here, so that the same run gives the same bytes.
pub(crate) const TIME_ZERO: &str = "1970-01-01T00:00:00Z";

/// How often the unchanged state of an active node is repeated in `metrics.jsonl`, in nanoseconds.
const METRIC_EVERY_NS: u64 = 10_000_000;

/// An empty directory for a run. If it was created for the run and is still empty, it is removed when this is dropped.
pub(crate) struct RunDirectory {
    pub(crate) path: PathBuf,
    /// The folder of runs, which has the link `latest`.
    runs: PathBuf,
    is_new: bool,
}

impl Drop for RunDirectory {
    fn drop(&mut self) {
        if self.is_new {
            let _ = fs::remove_dir(&self.path);
        }
    }
}

impl RunDirectory {
    /// Creates the directory, unless it exists and is empty. Without a path, creates a new one below `runs`.
    ///
    /// # Errors
    /// When it is not empty, or not writable.
    pub(crate) fn create(path: Option<&Path>, runs: &Path, protocol: &str) -> anyhow::Result<RunDirectory> {
        if path.is_none_or(|it| it.starts_with(runs)) {
            files::check_link(&runs.join("latest"))?;
        }
        let Some(path) = path else {
            let name = format!("{}-{protocol}-simulated", stamp(SystemTime::now()));
            let path = fs::create_dir_all(runs).and_then(|()| files::create_unique(runs, &name));
            let path = path.with_context(|| format!("can't create a directory in `{}`", runs.display()))?;
            return Ok(RunDirectory {
                path,
                runs: runs.to_owned(),
                is_new: true,
            });
        };
        let (shown, is_new) = (path.display(), !path.exists());
        fs::create_dir_all(path).with_context(|| format!("--report: can't create `{shown}`"))?;
        let mut entries = fs::read_dir(path).with_context(|| format!("--report: can't read `{shown}`"))?;
        if entries.next().is_some() {
            bail!("--report: `{shown}` is not empty; name an empty or a new directory");
        }
        let probe = path.join(".partita");
        let written = File::create(&probe).and_then(|_| fs::remove_file(&probe));
        written.with_context(|| format!("--report: can't write to `{shown}`"))?;
        let path = path.to_owned();
        Ok(RunDirectory {
            path,
            runs: runs.to_owned(),
            is_new,
        })
    }

    /// Whether `runs/latest` points here once the run is written.
    pub(crate) fn is_latest(&self) -> bool {
        self.is_new && self.path.starts_with(&self.runs)
    }

    /// Writes a traced run with its verdict and report, and returns the path of the report. `command` repeats the run.
    pub(crate) fn write(
        &self,
        workload: Option<&dyn Workload>,
        scenario: &Scenario,
        run: &SimulatedRun,
        command: String,
    ) -> anyhow::Result<PathBuf> {
        let (path, recorded) = (std::path::absolute(&self.path)?, &run.recorded);
        let (events, diagram) = (
            events(&run.operations, &run.faults),
            run.diagram(&scenario.protocol),
        );
        write_records(&path, scenario, recorded, &events, &diagram)?;
        let history = History::from_events(events).context("the history of a simulated run")?;
        let (results, findings) = check(recorded, &history, workload)?;
        let summary = Summary {
            run: path
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned(),
            command,
            ..summary(scenario, recorded)
        };
        let summary = Summary {
            // A simulation has no weak passes: its outages are meant, and the remedies are options of real runs.
            tested: None,
            ..verdict::decide(summary, &history, results)
        };
        Evidence::of_results(&summary).write(&path)?;
        partita_stored_run::write_verdict(&path, &summary)?;
        partita_stored_run::write_findings(&path, &findings)?;
        let stored = partita_stored_run::load_judged(&path, summary, history)?;
        let report = partita_reports::Report::new(&stored, &findings).write_and_pack(|| ())?;
        self.point_latest()?;
        Ok(report)
    }

    pub(crate) fn point_latest(&self) -> anyhow::Result<()> {
        if self.is_latest() {
            files::point_latest(&self.runs, &std::path::absolute(&self.path)?)
                .with_context(|| format!("can't create `{}/latest`", self.runs.display()))?;
        }
        Ok(())
    }
}

/// Writes what every simulated run has recorded into its directory.
pub(crate) fn write_records(
    path: &Path,
    scenario: &Scenario,
    recorded: &Recorded,
    events: &[Event],
    diagram: &Diagram,
) -> anyhow::Result<()> {
    let (mut lines, mut fault_lines) = (Vec::new(), Vec::new());
    for event in events {
        jsonl::write(&mut lines, event)?;
        if matches!(event, Event::Fault(_)) {
            jsonl::write(&mut fault_lines, event)?;
        }
    }
    RunFile::History.write(path, lines)?;
    RunFile::Faults.write(path, fault_lines)?;
    RunFile::Metrics.write(path, metrics(recorded)?)?;
    if !diagram.lanes.is_empty() {
        RunFile::Messages.write_json(path, diagram)?;
    }
    RunFile::Scenario.write(path, scenario_file::text(scenario)?)?;
    for (node, log) in logs(&recorded.events) {
        fs::create_dir_all(partita_stored_run::node_directory(path, &node))?;
        files::save(&partita_stored_run::node_log(path, &node), log)?;
    }
    Ok(())
}

/// Operations and faults as one history, numbered in the order of their times.
pub(crate) fn events(operations: &[OpEvent], faults: &[FaultRecord]) -> Vec<Event> {
    let operations = operations.iter().map(|it| (it.time, Event::Op(it.clone())));
    let faults = faults.iter().map(fault_events::event);
    let mut events: Vec<_> = operations
        .chain(faults.map(|it| (it.time, Event::Fault(it))))
        .collect();
    events.sort_by_key(|&(time, _)| time);
    let numbered = (0..).zip(events).map(|(index, (_, event))| match event {
        Event::Op(event) => Event::Op(OpEvent { index, ..event }),
        Event::Fault(event) => Event::Fault(FaultEvent { index, ..event }),
        other => other,
    });
    numbered.collect()
}

/// The checks of a run: the invariant that ended it, if any, and then the checker's analysis of its history.
fn check(
    recorded: &Recorded,
    history: &History,
    workload: Option<&dyn Workload>,
) -> anyhow::Result<(CheckResults, Vec<Findings>)> {
    // A built-in load is checked like the first workload that has its functions.
    let fits = |it: &&dyn Workload| history.operations().all(|op| it.functions().contains(&op.f));
    let workload = workload.or_else(|| partita_workloads::ALL.iter().copied().find(fits));
    let (mut checks, mut findings) = (Vec::new(), Vec::new());
    for name in workload
        .filter(|_| !history.is_empty())
        .into_iter()
        .flat_map(name_lookup::checks)
    {
        let (check, _, found) =
            partita_checker::Check::new(history, name_lookup::model(name)?, &Default::default())
                .run(&|| false)?;
        checks.push(check);
        findings.push(found);
    }
    let violation = recorded.report.violation.as_ref();
    let invariant = violation.and_then(|violation| invariant(violation, &checks));
    let ok = history
        .operations()
        .filter(|op| op.outcome == Outcome::Ok)
        .count();
    let seconds = recorded.report.virtual_us as f64 / 1e6;
    let results = CheckResults {
        ended: violation.map_or(EndReason::Completed, |_| EndReason::Violation),
        rate: verdict::rate(0.0, history.len() as u64, ok as u64, seconds),
        checks: invariant.into_iter().chain(checks).collect(),
        ..CheckResults::default()
    };
    Ok((results, findings))
}

/// The violation as a check of its own, unless the checker's analysis explains it.
fn invariant(violation: &Violation, checks: &[Analysis]) -> Option<Analysis> {
    let is_explained = violation.property == workload_adapter::PROPERTY
        && checks.iter().any(|check| check.verdict == Verdict::Invalid);
    let at = violation.node.map_or(String::new(), |node| format!(" at {node}"));
    (!is_explained).then(|| Analysis {
        checker: violation.property.to_owned(),
        verdict: Verdict::Invalid,
        reason: format!(
            "{}{at} after {:.6} s of simulated time: {}.",
            violation.property,
            violation.time_us as f64 / 1e6,
            violation.what
        ),
        ..Analysis::default()
    })
}

/// What identifies the run.
fn summary(scenario: &Scenario, recorded: &Recorded) -> Summary {
    let mut facts = BTreeMap::from([
        (partita_stored_run::TIME_ZERO.to_owned(), TIME_ZERO.to_owned()),
        ("time".to_owned(), "virtual".to_owned()),
    ]);
    if scenario.workload.is_none() {
        let clients = "the protocol's built-in load; a request and its retries count as one operation";
        facts.insert("clients".to_owned(), clients.to_owned());
    }
    Summary {
        format: FORMAT,
        seed: scenario.seed,
        time_zero_us: Some(0),
        target: scenario.protocol.clone(),
        workload: scenario.workload.clone().unwrap_or_default(),
        defect: scenario.options.defect.map(|defect| defect.to_string()),
        nodes: nodes(recorded),
        network: "simulated".to_owned(),
        duration_ms: recorded.report.virtual_us / 1_000,
        facts,
        ..Summary::default()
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

/// The lines of `metrics.jsonl`: each node's state whenever it changes, and periodically.
fn metrics(recorded: &Recorded) -> anyhow::Result<String> {
    let mut now: BTreeMap<&str, Metric> = BTreeMap::new();
    let mut lines = String::new();
    for event in &recorded.events {
        let Some(node) = event.node.as_deref() else {
            continue;
        };
        let metric = now.entry(node).or_default();
        let before = metric.clone();
        match &event.what {
            EventKind::Started => metric.up = true,
            EventKind::Crashed { .. } => *metric = Metric::default(),
            EventKind::Became { role, term } => {
                (metric.role, metric.term) = (Some(role.clone()), Some(*term));
            }
            EventKind::Applied { index } | EventKind::Restored { index } => metric.applied = Some(*index),
            _ => {}
        }
        let time = event.time_us * 1_000;
        let is_due = metric.up && time.saturating_sub(before.time) >= METRIC_EVERY_NS;
        if *metric != before || is_due {
            (metric.time, metric.node) = (time, node.to_owned());
            lines += &serde_json::to_string(metric)?;
            lines.push('\n');
        }
    }
    // Each node keeps its last state until the end.
    for metric in now.values_mut() {
        metric.time = recorded.report.virtual_us * 1_000;
        lines += &serde_json::to_string(metric)?;
        lines.push('\n');
    }
    Ok(lines)
}

/// Each node's events, as its log.
fn logs(events: &[TraceEvent]) -> BTreeMap<String, String> {
    let mut logs: BTreeMap<String, String> = BTreeMap::new();
    for event in events {
        let Some(node) = &event.node else { continue };
        let time =
            humantime::format_rfc3339_micros(SystemTime::UNIX_EPOCH + Duration::from_micros(event.time_us));
        let line = format!("{time} {}\n", event.what);
        logs.entry(node.clone()).or_default().push_str(&line);
    }
    logs
}

#[cfg(test)]
mod tests {
    use partita_stored_run::Run;

    use super::super::Simulation;
    use super::*;

    /// The run of a seed, written and read.
    fn written(protocol: &str, defect: &str, workload: Option<&str>, seed: u64) -> (Run, String) {
        let simulation = Simulation::new(protocol, workload).unwrap();
        let scenario = simulation
            .scenario(seed, simulation.options(Some(defect)).unwrap())
            .unwrap();
        let run = simulation.replay(&scenario, true).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let directory = folder.path().join("run");
        let create = || RunDirectory::create(Some(&directory), Path::new("runs"), protocol);
        let report = create()
            .unwrap()
            .write(simulation.workload, &scenario, &run, "the command".to_owned());
        assert_eq!(report.unwrap(), directory.join("report.html"));
        let again = create().err().unwrap();
        assert!(again.to_string().contains("is not empty"), "{again}");
        let page = std::fs::read_to_string(directory.join("report.html")).unwrap();
        (partita_stored_run::load(&directory).unwrap(), page)
    }

    #[test]
    fn a_workload_gives_a_history_with_nodes() {
        // Which seed finds it may change with the simulator: some of these do.
        let (run, page) = (100..140)
            .map(|seed| written("raft", "stale-reads", Some("register"), seed))
            .find(|(run, _)| run.summary.verdict == Verdict::Invalid)
            .expect("a stale read");
        assert_eq!(run.notes, Vec::<String>::new());
        let analysis = &run.summary.checks[0];
        let culprit = run.history.get(analysis.anomalies[0].culprit).unwrap();
        let node = culprit.node.expect("who answered");
        assert!(
            analysis.anomalies[0].story.contains(node),
            "{}",
            analysis.anomalies[0].story
        );
        assert!(run.summary.faults.values().any(|count| count.took > 0));
        assert!(
            run.metrics
                .iter()
                .any(|metric| metric.role.as_deref() == Some("leader"))
        );
        assert_eq!(run.logs.len(), run.summary.nodes.len());
        assert!(page.contains("class=\"sequence\""), "the messages are drawn");
        let told = run.messages.expect("messages").marks;
        assert!(told.iter().any(|mark| mark.text.starts_with("linearizability")));
    }

    #[test]
    fn the_built_in_load_is_checked_and_faults_end_with_the_run() {
        let (run, _) = (0..100)
            .map(|seed| written("raft", "stale-reads", None, seed))
            .find(|(run, _)| run.summary.verdict == Verdict::Invalid)
            .expect("a stale read");
        assert_eq!(run.notes, Vec::<String>::new());
        assert!(run.history.len() > 20, "{} operations", run.history.len());
        let anomaly = &run.summary.checks[0].anomalies[0];
        // The run ended with the answer that can't be.
        let culprit = run.history.get(anomaly.culprit).unwrap();
        assert_eq!(
            culprit.completed.unwrap().time / 1_000_000,
            run.summary.duration_ms
        );
        let (run, _) = (0..100)
            .map(|seed| written("raft", "stale-reads", None, seed))
            .find(|(run, _)| {
                run.summary.verdict == Verdict::Valid && run.summary.faults.contains_key("partition")
            })
            .expect("a run without one");
        let cuts = &run.summary.faults["partition"];
        assert_eq!((cuts.took, cuts.healed), (cuts.planned, cuts.planned));
    }

    #[test]
    fn a_violated_invariant_is_a_check_and_the_same_seed_gives_the_same_run() {
        let is_invariant = |run: &Run| {
            let checks = &run.summary.checks;
            checks[0].verdict == Verdict::Invalid && checks[0].checker != workload_adapter::PROPERTY
        };
        let (mut run, page) = (0..200)
            .map(|seed| written("zab", "early-broadcast", None, seed))
            .find(|(run, _)| is_invariant(run))
            .expect("a violation");
        let check = &run.summary.checks[0];
        assert_eq!((check.verdict, run.summary.exit_code), (Verdict::Invalid, 1));
        assert!(
            run.summary.reason.starts_with(&check.checker),
            "{}",
            run.summary.reason
        );
        // It is drawn where it happened, though no operations contradict each other.
        assert!(
            page.contains(&format!(r#""findings":[{{"check":"{}""#, check.checker))
                && !page.contains(r#""moment":null"#)
        );
        let (again, _) = written("zab", "early-broadcast", None, run.summary.seed);
        run.directory.clone_from(&again.directory);
        assert!(
            format!("{again:?}") == format!("{run:?}"),
            "two runs of a seed differ"
        );
    }
}
