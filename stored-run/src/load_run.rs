//! Loads all of a run that reports are made from.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use partita_checker::{Analysis, Anomaly, Verdict};
use partita_history::{History, Operation};

use crate::diagram::Diagram;
use crate::evidence::Evidence;
use crate::read::{is_absent, open_file, read_history, read_text};
use crate::shown_group::narrow;
use crate::{
    LoadError, Metric, NODE_LOG, NODES, RunFile, StoredRun, Summary, open, read_json, read_records,
    summary_from_history, upgrade,
};

/// How many lines of the end of a node's log are kept.
const LOG_LINES_MAX: usize = 400_000;
/// How far from its end a node's log is read, in bytes. A run shortens a longer one to what matters.
const LOG_BYTES_MAX: u64 = 16 << 20;

/// Everything that a report is made from.
#[derive(Clone, Debug, Default)]
pub struct Run {
    /// The run directory, as it was given.
    pub directory: PathBuf,
    /// `verdict.json`. Without one: counts from the history, with [`Verdict::Unknown`].
    pub summary: Summary,
    /// Whether there was a `verdict.json`.
    pub judged: bool,
    /// What the run saw beside its history; empty for a history without a run.
    pub evidence: Evidence,
    /// The history; empty if there was none.
    pub history: History,
    /// The status samples of the nodes, in the order of the file.
    pub metrics: Vec<Metric>,
    /// The text of `plan.toml`.
    pub plan: Option<String>,
    /// The ends of the nodes' logs, in the order of the nodes.
    pub logs: Vec<NodeLog>,
    /// The messages of a simulated run.
    pub messages: Option<Diagram>,
    /// Linearizations of a valid history, as SVGs.
    pub orders: Vec<String>,
    /// Notes on files that were missing or truncated.
    pub notes: Vec<String>,
}

/// The end of a node's log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLog {
    /// The node.
    pub node: String,
    /// Its last lines.
    pub lines: Vec<String>,
    /// Whether there is more before them.
    pub cut: bool,
}

/// [Opens](open) a run, and reads all of it. Files that a killed run had not yet written may be missing, and the last line of a
/// `.jsonl` file may be cut short; [`Run::notes`] then says so.
///
/// # Errors
/// As [`open`], and when a file can't be read or does not parse.
pub fn load(directory: &Path) -> Result<Run, LoadError> {
    let (stored, mut notes) = (open(directory)?, Vec::new());
    let mut history = stored.history(&mut notes)?.unwrap_or_else(|| {
        notes.push("history.jsonl is missing: no operation was recorded.".to_owned());
        History::default()
    });
    if history.faults.is_empty()
        && let Some(faults) = read_history(&RunFile::Faults.of(directory), &mut notes)?
    {
        history.faults = faults.faults;
    }
    read_rest(stored, history, notes)
}

/// Like [`load`], for a run whose summary and history are already in memory.
///
/// # Errors
/// As [`load`].
pub fn load_judged(directory: &Path, summary: Summary, history: History) -> Result<Run, LoadError> {
    let stored = StoredRun {
        verdict: Some(summary),
        ..open(directory)?
    };
    read_rest(stored, history, Vec::new())
}

fn read_rest(stored: StoredRun, mut history: History, mut notes: Vec<String>) -> Result<Run, LoadError> {
    let (directory, judged) = (stored.directory, stored.verdict.is_some());
    let mut summary = (stored.verdict).unwrap_or_else(|| summary_from_history::summary(&directory, &history));
    upgrade::add_effects(&mut history.faults);
    if summary.tested.is_none() {
        summary.tested = summary
            .effort()
            .strength(&summary.checks, &history)
            .map(Into::into);
    }
    notes.extend(stored.notes);
    let metrics = read_records(&RunFile::Metrics.of(&directory), &mut notes)?;
    check_references(&summary, &history, &mut notes);
    check_explained(&directory, &summary, &mut notes);
    Ok(narrow(Run {
        plan: read_text(&RunFile::Plan.of(&directory))?,
        messages: read_json(&RunFile::Messages.of(&directory))?,
        logs: read_logs(&directory.join(NODES), &summary.nodes, &mut notes)?,
        evidence: stored.evidence,
        orders: Vec::new(),
        directory,
        summary,
        judged,
        history,
        metrics,
        notes,
    }))
}

/// Adds a note if the verdict refers to operations that the history does not have.
fn check_references(summary: &Summary, history: &History, notes: &mut Vec<String>) {
    let known = history.len();
    let anomalies = summary.checks.iter().flat_map(|check| &check.anomalies);
    if anomalies
        .flat_map(|anomaly| &anomaly.operations)
        .any(|&id| id >= known)
    {
        notes.push(
            "verdict.json names operations that history.jsonl does not have: they do not belong together, \
             and what is drawn is incomplete."
                .to_owned(),
        );
    }
}

/// Adds a note if the run was killed after it found a violation, but before it explained it.
fn check_explained(directory: &Path, summary: &Summary, notes: &mut Vec<String>) {
    let is_bare = |check: &Analysis| {
        let is_judged_by_key = !check.keys.is_empty();
        check.verdict == Verdict::Invalid && is_judged_by_key && check.anomalies.is_empty()
    };
    if summary.checks.iter().any(is_bare) {
        notes.push(format!(
            "The run was ended before its violation was explained. `partita check {}` explains it.",
            directory.display()
        ));
    }
}

/// The ends of all logs: first those of the nodes that the run names, then of any others.
fn read_logs(directory: &Path, nodes: &[String], notes: &mut Vec<String>) -> Result<Vec<NodeLog>, LoadError> {
    let io_error = LoadError::io(directory);
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if is_absent(&error) => return Ok(Vec::new()),
        Err(source) => return Err(io_error(source)),
    };
    let mut logs = Vec::new();
    for entry in entries {
        let path = entry.map_err(io_error)?.path();
        let node = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        // Nodes may have left anything here, even a pipe, which would wait for a writer.
        let file = path.join(NODE_LOG);
        match file.is_file().then(|| read_log(&file, node)) {
            Some(Ok(log)) => logs.extend(log),
            Some(Err(error)) => notes.push(format!("A log is left out: {error}.")),
            None => {}
        }
    }
    logs.sort_by_cached_key(|log| {
        let place = nodes
            .iter()
            .position(|node| *node == log.node)
            .unwrap_or(nodes.len());
        (place, log.node.clone())
    });
    Ok(logs)
}

/// Where the part begins that is read, and its bytes.
pub(crate) fn log_end(mut file: File) -> io::Result<(u64, Vec<u8>)> {
    let start = file.seek(SeekFrom::Start(
        file.metadata()?.len().saturating_sub(LOG_BYTES_MAX),
    ))?;
    let mut bytes = Vec::new();
    file.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok((start, bytes))
}

fn read_log(path: &Path, node: String) -> Result<Option<NodeLog>, LoadError> {
    let Some(file) = open_file(path)? else {
        return Ok(None);
    };
    let (start, bytes) = log_end(file).map_err(LoadError::io(path))?;
    let skipped = start > 0;
    let text = String::from_utf8_lossy(&bytes);
    let mut lines: Vec<&str> = text.lines().collect();
    if skipped && lines.len() > 1 {
        // The first line is almost certainly partial.
        lines.remove(0);
    }
    let first = lines.len().saturating_sub(LOG_LINES_MAX);
    let cut = skipped || first > 0;
    let lines = lines[first..].iter().map(|&line| line.to_owned()).collect();
    Ok(Some(NodeLog { node, lines, cut }))
}

impl Run {
    /// A report for a history that was checked without a run. `command` repeats the check, and `notes` are shown with
    /// the verdict.
    pub fn of_history(
        file: &Path,
        mut history: History,
        analysis: Analysis,
        command: String,
        notes: Vec<String>,
    ) -> Run {
        upgrade::add_effects(&mut history.faults);
        let mut summary = summary_from_history::summary(file, &history);
        summary.verdict = analysis.verdict;
        summary.exit_code = analysis.verdict.exit_code();
        summary.reason.clone_from(&analysis.reason);
        summary.ended = String::new();
        summary.command = command;
        summary.checks = vec![analysis];
        Run {
            directory: file.to_owned(),
            summary,
            history,
            notes,
            ..Run::default()
        }
    }

    /// The check that gave a violation its reason, or else the first that found one.
    pub fn main_check(&self) -> Option<&Analysis> {
        let summary = &self.summary;
        let checks = summary
            .checks
            .iter()
            .filter(|check| check.verdict == summary.verdict);
        checks
            .min_by_key(|check| check.reason != summary.reason)
            .filter(|check| check.verdict == Verdict::Invalid)
    }

    /// The other checks that found a violation.
    pub fn also_failed(&self) -> impl Iterator<Item = &Analysis> {
        let main = self.main_check();
        let failed = self
            .summary
            .checks
            .iter()
            .filter(|it| it.verdict == Verdict::Invalid);
        failed.filter(move |it| main.is_some_and(|main| !std::ptr::eq(main, *it)))
    }

    /// The anomaly that the headline is about.
    pub fn main_anomaly(&self) -> Option<&Anomaly> {
        self.main_check()?.anomalies.first()
    }

    /// Every anomaly, with the check that found it.
    pub fn anomalies(&self) -> impl Iterator<Item = (&Analysis, &Anomaly)> {
        let checks = self.summary.checks.iter();
        checks.flat_map(|check| check.distinct_anomalies().map(move |anomaly| (check, anomaly)))
    }

    /// How many operations have no completion, not even an unknown one.
    pub fn unended(&self) -> usize {
        let open = |operation: &Operation| operation.completed.is_none();
        self.history.operations().filter(open).count()
    }

    /// The verdict that all formats show.
    pub fn verdict(&self) -> Verdict {
        self.summary.verdict
    }
}
