//! A simulated run as a run directory: what reads those of real runs (`report`, `serve`, `check`) reads it as well.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, anyhow, bail};
use partita_checker::{Analysis, Model, Verdict};
use partita_history::{Event, FaultEvent, History, Outcome, jsonl};
use partita_reports::run::{FORMAT, Metric, Summary};
use partita_simulator::{Happened, Recorded, Scenario, TraceEvent, Violation};
use partita_workloads::Workload;

use super::workload::{self, Judged};
use super::{faults, view};
use crate::cli::last_run;
use crate::run::directory;
use crate::units::stamp;
use crate::verdict::{self, EndReason, Findings};

/// Virtual time begins here, so that the same run gives the same bytes.
const TIME_ZERO: &str = "1970-01-01T00:00:00Z";

/// How often a node of which something happens is said to be what it was before, in nanoseconds.
const TOLD_EVERY_NS: u64 = 10_000_000;

/// Where runs are written that are not told where, as `partita run` does, and as `partita serve` and `partita report`
/// look for them.
const RUNS: &str = "runs";

/// A directory that a run can be written to.
pub(super) struct Place {
    pub(super) directory: PathBuf,
    /// Whether it was made for this run.
    is_new: bool,
}

impl Place {
    /// Makes the directory, or finds that it is there and empty; without one, a new one below `runs`.
    ///
    /// # Errors
    /// When nothing could be written there.
    pub(super) fn prepare(asked: Option<&Path>, protocol: &str) -> anyhow::Result<Place> {
        let Some(directory) = asked else {
            let name = format!("{}-{protocol}-simulated", stamp(SystemTime::now()));
            let runs = Path::new(RUNS);
            fs::create_dir_all(runs).with_context(|| format!("`{RUNS}` can't be made"))?;
            let copies = (2..).map(|copy| format!("{name}-{copy}"));
            let mut names = std::iter::once(name.clone()).chain(copies);
            let made = names.find_map(|name| match fs::create_dir(runs.join(&name)) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => None,
                made => Some(made.map(|()| runs.join(name))),
            });
            let made = made.context("the names never end")?;
            return Ok(Place {
                directory: made.with_context(|| format!("a directory can't be made in `{RUNS}`"))?,
                is_new: true,
            });
        };
        let shown = directory.display();
        let is_new = !directory.exists();
        fs::create_dir_all(directory).with_context(|| format!("--report: `{shown}` can't be made"))?;
        let mut entries =
            fs::read_dir(directory).with_context(|| format!("--report: `{shown}` can't be read"))?;
        if entries.next().is_some() {
            bail!(
                "--report: `{shown}` is not empty; name a directory that is empty, or that is not there yet"
            );
        }
        let probe = directory.join(".partita");
        File::create(&probe)
            .and_then(|_| fs::remove_file(&probe))
            .with_context(|| format!("--report: nothing can be written to `{shown}`"))?;
        Ok(Place {
            directory: directory.to_owned(),
            is_new,
        })
    }

    /// Leaves nothing behind where nothing was written.
    pub(super) fn give_up(&self) {
        if self.is_new {
            // One that is not empty stays.
            let _ = fs::remove_dir(&self.directory);
        }
    }

    /// Writes the run, with its report. Gives the path of that.
    pub(super) fn write(
        &self,
        scenario: &Scenario,
        workload: Option<&dyn Workload>,
        judged: &Judged,
        command: String,
    ) -> anyhow::Result<PathBuf> {
        let directory = std::path::absolute(&self.directory)?;
        let Judged { recorded, .. } = judged;
        let faults = faults::phases(&recorded.events);
        let events = in_order(&judged.operations, faults);
        let (mut lines, mut fault_lines) = (Vec::new(), Vec::new());
        for event in &events {
            jsonl::write(&mut lines, event)?;
            if matches!(event, Event::Fault(_)) {
                jsonl::write(&mut fault_lines, event)?;
            }
        }
        let history = History::from_events(events).context("the history of a simulated run")?;
        let analysis = analysis(&history, workload)?;
        let diagram = view::diagram(&scenario.protocol, recorded);
        let name = directory.file_name().unwrap_or_default();
        let summary = Summary {
            run: name.to_string_lossy().into_owned(),
            command,
            ..summary(scenario, recorded)
        };
        let put = |name: &str, bytes: &[u8]| {
            let path = directory.join(name);
            fs::write(&path, bytes).with_context(|| format!("`{}` can't be written", path.display()))
        };
        put("history.jsonl", &lines)?;
        put("faults.jsonl", &fault_lines)?;
        put("metrics.jsonl", metrics(recorded)?.as_bytes())?;
        put("messages.json", &serde_json::to_vec(&diagram)?)?;
        put(
            "scenario.json",
            format!("{:#}\n", super::scenario::json(scenario)?).as_bytes(),
        )?;
        for (node, lines) in logs(&recorded.events) {
            fs::create_dir_all(directory.join("nodes").join(&node))?;
            put(&format!("nodes/{node}/node.log"), lines.as_bytes())?;
        }
        let findings = findings(recorded, &history, analysis);
        let report = verdict::conclude(&directory, summary, history, findings)?;
        if self.directory.starts_with(RUNS) && self.is_new {
            directory::point_latest(Path::new(RUNS), &directory)
                .with_context(|| format!("`{RUNS}/latest` can't be made"))?;
            last_run::remember(&directory);
        }
        Ok(report)
    }
}

/// Operations and faults as one history, numbered in the order in which they happened.
fn in_order(operations: &[Event], faults: Vec<FaultEvent>) -> Vec<Event> {
    let faults = faults.into_iter().map(Event::Fault);
    let mut events: Vec<Event> = operations.iter().cloned().chain(faults).collect();
    // Those of one moment stay as they are.
    events.sort_by_key(|event| match event {
        Event::Op(event) => event.time,
        Event::Fault(event) => event.time,
        Event::Other => 0,
    });
    for (place, event) in (0..).zip(&mut events) {
        match event {
            Event::Op(event) => event.index = place,
            Event::Fault(event) => event.index = place,
            Event::Other => {}
        }
    }
    events
}

/// What the checker says of what clients saw; none if they did nothing.
fn analysis(history: &History, workload: Option<&dyn Workload>) -> anyhow::Result<Option<Analysis>> {
    let calls = |workload: &&&dyn Workload| {
        let functions = workload.functions();
        history
            .operations()
            .all(|operation| functions.contains(&operation.f))
    };
    // The protocols' own clients do what those of some workload do, though not in the same way.
    let like = || partita_workloads::ALL.iter().find(calls).copied();
    let Some(workload) = workload.or_else(like).filter(|_| !history.is_empty()) else {
        return Ok(None);
    };
    let model = Model::by_name(workload.model())
        .ok_or_else(|| anyhow!("there is no model {:?}", workload.model()))?;
    let options = partita_checker::Options::default();
    Ok(Some(partita_checker::check(history, model, &options, &|| false)?))
}

/// The violation as a check of its own, unless the checker's analysis explains it.
fn invariant(violation: &Violation, analysis: Option<&Analysis>) -> Option<Analysis> {
    let is_explained = violation.property == workload::PROPERTY
        && analysis.is_some_and(|analysis| analysis.verdict == Verdict::Invalid);
    let at = violation.node.map_or(String::new(), |node| format!(" at {node}"));
    (!is_explained).then(|| Analysis {
        checker: violation.property.to_owned(),
        verdict: Verdict::Invalid,
        reason: format!(
            "{}{at} after {:.6} s of virtual time: {}.",
            violation.property,
            violation.time_us as f64 / 1e6,
            violation.what
        ),
        ..Analysis::default()
    })
}

fn findings(recorded: &Recorded, history: &History, analysis: Option<Analysis>) -> Findings {
    let violation = recorded.report.violation.as_ref();
    let invariant = violation.and_then(|violation| invariant(violation, analysis.as_ref()));
    let ok = history
        .operations()
        .filter(|it| it.outcome == Outcome::Ok)
        .count();
    let seconds = recorded.report.virtual_us as f64 / 1e6;
    Findings {
        // What ended the run comes first.
        checks: invariant.into_iter().chain(analysis).collect(),
        not_exercised: Vec::new(),
        ended: violation.map_or(EndReason::Completed, |_| EndReason::Violation),
        rate: verdict::rate(0.0, history.len() as u64, ok as u64, seconds),
    }
}

fn summary(scenario: &Scenario, recorded: &Recorded) -> Summary {
    let mut facts = BTreeMap::from([
        (partita_reports::TIME_ZERO.to_owned(), TIME_ZERO.to_owned()),
        ("time".to_owned(), "virtual".to_owned()),
    ]);
    if scenario.workload.is_none() {
        let told = "the protocol's own; what they try again until it is acknowledged counts as one operation";
        facts.insert("clients".to_owned(), told.to_owned());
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

/// All that had a part in the run, in the order in which they came.
fn nodes(recorded: &Recorded) -> Vec<String> {
    let mut nodes: Vec<String> = Vec::new();
    for node in recorded.events.iter().filter_map(|event| event.node.as_ref()) {
        if !nodes.contains(node) {
            nodes.push(node.clone());
        }
    }
    nodes
}

/// What each node was, as lines of `metrics.jsonl`: whenever that changed, and now and then while it went on.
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
            Happened::Started => metric.up = true,
            Happened::Crashed { .. } => *metric = Metric::default(),
            Happened::Became { role, term } => {
                (metric.role, metric.term) = (Some(role.clone()), Some(*term));
            }
            Happened::Applied { index } | Happened::Restored { index } => metric.applied = Some(*index),
            _ => {}
        }
        let time = event.time_us * 1_000;
        let is_due = metric.up && time.saturating_sub(before.time) >= TOLD_EVERY_NS;
        if *metric != before || is_due {
            (metric.time, metric.node) = (time, node.to_owned());
            lines += &serde_json::to_string(metric)?;
            lines.push('\n');
        }
    }
    // What they were last they were to the end.
    for metric in now.values_mut() {
        metric.time = recorded.report.virtual_us * 1_000;
        lines += &serde_json::to_string(metric)?;
        lines.push('\n');
    }
    Ok(lines)
}

/// What happened at each node, as its log.
fn logs(events: &[TraceEvent]) -> BTreeMap<String, String> {
    let mut logs: BTreeMap<String, String> = BTreeMap::new();
    for event in events {
        let Some(node) = &event.node else { continue };
        let (seconds, micros) = (event.time_us / 1_000_000, event.time_us % 1_000_000);
        let (hours, minutes) = (seconds / 3_600, seconds / 60 % 60);
        let line = format!(
            "1970-01-01T{hours:02}:{minutes:02}:{:02}.{micros:06}Z {}\n",
            seconds % 60,
            event.what
        );
        logs.entry(node.clone()).or_default().push_str(&line);
    }
    logs
}

#[cfg(test)]
mod tests {
    use partita_protocols::Defect;
    use partita_reports::Run;
    use partita_simulator::{Options, Simulator};

    use super::*;
    use crate::cli::simulate::Runs;

    /// The run of a seed, written and read.
    fn written(protocol: &str, defect: &str, workload: Option<&str>, seed: u64) -> (Run, String) {
        let runs = Runs {
            simulator: Simulator::by_name(protocol).unwrap(),
            workload: workload.map(|name| partita_workloads::find(name).unwrap()),
        };
        let options = Options {
            defect: Some(Defect::by_name(defect).unwrap()),
            ..Options::default()
        };
        let scenario = runs.drawn(seed, options).unwrap();
        let judged = runs.traced(&scenario).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let directory = folder.path().join("run");
        let prepare = || Place::prepare(Some(&directory), protocol);
        let place = prepare().unwrap();
        let report = place.write(&scenario, runs.workload, &judged, "the command".to_owned());
        assert_eq!(report.unwrap(), directory.join("report.html"));
        let again = prepare().err().unwrap();
        assert!(again.to_string().contains("is not empty"), "{again}");
        let page = std::fs::read_to_string(directory.join("report.html")).unwrap();
        (partita_reports::load(&directory).unwrap(), page)
    }

    #[test]
    fn what_clients_of_a_workload_saw_is_a_history_with_nodes() {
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
    fn what_the_protocols_own_clients_saw_is_judged_and_faults_end_with_the_run_at_the_latest() {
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
            checks[0].verdict == Verdict::Invalid && checks[0].checker != workload::PROPERTY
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
        assert!(page.contains(&format!("{}: ", check.checker)) && page.contains(r#""violated":[{"moment":"#));
        let (again, _) = written("zab", "early-broadcast", None, run.summary.seed);
        run.directory.clone_from(&again.directory);
        assert!(again == run, "two runs of a seed differ");
    }
}
