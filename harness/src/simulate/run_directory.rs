//! Writes what a simulated run has recorded into a directory, and hands it to the [ending], like a real run.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, bail};
use partita_history::{Event, FaultEvent, History, OpEvent, jsonl};
use partita_reports::Report;
use partita_simulator::{EventKind, FaultRecord, Recorded, Scenario, TraceEvent};
use partita_stored_run::diagram::Diagram;
use partita_stored_run::evidence::Evidence;
use partita_stored_run::node_record::NodeRecord;
use partita_stored_run::{Metric, RunFile, Summary};

use super::{fault_events, scenario_file};
use crate::ending::{self, Hooks, Stage};
use crate::os::files;
use crate::text::units::stamp;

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

    /// Stores the evidence of a run, and ends the run. Returns its verdict.
    ///
    /// # Errors
    /// When it can't be judged, or a file can't be written. The verdict may be on disk all the same.
    pub(crate) fn end(&self, recording: Recording<'_>) -> anyhow::Result<Summary> {
        let path = std::path::absolute(&self.path)?;
        let illustrations = Illustrations {
            path: &path,
            recorded: recording.recorded,
            diagram: recording.diagram,
        };
        let ended = (recording.write(&path))
            .and_then(|history| ending::end(&path, Stage::Recorded(history), &illustrations));
        // On a full disk, they would only take the room of the next verdict.
        let ended = ended.inspect_err(|_| partita_stored_run::remove_unfinished(&path))?;
        Ok(ended.run.summary)
    }

    pub(crate) fn point_latest(&self) -> anyhow::Result<()> {
        if self.is_latest() {
            files::point_latest(&self.runs, &std::path::absolute(&self.path)?)
                .with_context(|| format!("can't create `{}/latest`", self.runs.display()))?;
        }
        Ok(())
    }
}

/// All that a traced run has recorded, on a host or on a built-in protocol.
pub(crate) struct Recording<'a> {
    pub(crate) scenario: &'a Scenario,
    /// The text of the definition of a host, its transcript, and the trace of its nodes if they write one.
    pub(crate) definition: Option<&'a str>,
    pub(crate) transcript: Option<&'a str>,
    pub(crate) trace: Option<&'a str>,
    pub(crate) events: Vec<Event>,
    pub(crate) nodes: &'a NodeRecord,
    /// It gets its name from the directory.
    pub(crate) evidence: Evidence,
    pub(crate) recorded: &'a Recorded,
    pub(crate) diagram: &'a Diagram,
}

impl Recording<'_> {
    /// Writes what repeats the run, and what its verdict rests on.
    fn write(mut self, path: &Path) -> anyhow::Result<History> {
        if let Some(definition) = self.definition {
            RunFile::Definition.write(path, definition)?;
        }
        if let Some(transcript) = self.transcript {
            RunFile::Transcript.write(path, transcript)?;
        }
        RunFile::Scenario.write(path, scenario_file::text(self.scenario)?)?;
        let (mut lines, mut fault_lines) = (Vec::new(), Vec::new());
        for event in &self.events {
            jsonl::write(&mut lines, event)?;
            if matches!(event, Event::Fault(_)) {
                jsonl::write(&mut fault_lines, event)?;
            }
        }
        RunFile::History.write(path, lines)?;
        RunFile::Faults.write(path, fault_lines)?;
        if let Some(trace) = self.trace {
            RunFile::Trace.write(path, trace)?;
        }
        let header = serde_json::json!({"cluster": self.nodes.header});
        RunFile::Nodes.write(path, format!("{header}\n"))?;
        NodeRecord::append(path, &self.nodes.entries)?;
        self.evidence.run.name = path.file_name().unwrap_or_default().display().to_string();
        self.evidence.write(path)?;
        History::from_events(self.events).context("the history of a simulated run")
    }
}

/// The states, the messages and the logs of the nodes. They are large, and no verdict rests on them.
struct Illustrations<'a> {
    path: &'a Path,
    recorded: &'a Recorded,
    diagram: &'a Diagram,
}

impl Hooks for Illustrations<'_> {
    fn illustrate(&self, _: &Summary, _: &History) -> anyhow::Result<()> {
        RunFile::Metrics.write(self.path, metrics(self.recorded)?)?;
        if !self.diagram.lanes.is_empty() {
            RunFile::Messages.write_json(self.path, self.diagram)?;
        }
        for (node, log) in logs(&self.recorded.events) {
            fs::create_dir_all(partita_stored_run::node_directory(self.path, &node))?;
            files::save(&partita_stored_run::node_log(self.path, &node), log)?;
        }
        Ok(())
    }

    fn render(&self, report: &Report<'_>) -> anyhow::Result<()> {
        Ok(report.write_and_pack(|| ()).map(drop)?)
    }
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
    use std::os::unix::fs::PermissionsExt as _;

    use partita_checker::Verdict;
    use partita_stored_run::Run;
    use partita_stored_run::evidence::Extent;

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
        let stored = simulation.store(&scenario, &run, &create().unwrap(), "the command".to_owned());
        // The judge agrees with the simulator's quick check.
        let verdict = (run.recorded.report.violation).map_or(Verdict::Valid, |_| Verdict::Invalid);
        assert_eq!(stored.unwrap().verdict, verdict, "seed {seed}");
        assert_eq!(directory.metadata().unwrap().permissions().mode() & 0o777, 0o700);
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
    fn a_broken_invariant_is_listed_and_the_same_seed_gives_the_same_run() {
        let (mut run, page) = (0..200)
            .map(|seed| written("zab", "early-broadcast", None, seed))
            .find(|(run, _)| run.summary.verdict == Verdict::Invalid)
            .expect("a violation");
        assert_eq!(run.evidence.extent, Extent::Whole);
        let listed = &run.summary.violations[0];
        assert_eq!(
            (&*listed.check, &*listed.name),
            ("invariants", "broken invariant: establishment")
        );
        assert!(
            run.summary.reason.starts_with("establishment at n"),
            "{}",
            run.summary.reason
        );
        // It is drawn where it happened, though no operations contradict each other.
        assert!(page.contains(r#""findings":[{"check":"invariants""#) && !page.contains(r#""moment":null"#));
        let (again, _) = written("zab", "early-broadcast", None, run.summary.seed);
        run.directory.clone_from(&again.directory);
        assert!(
            format!("{again:?}") == format!("{run:?}"),
            "two runs of a seed differ"
        );
    }
}
