//! Loads all of a run that reports are made from.

use std::fs;
use std::path::Path;

use partita_checker::{Analysis, Verdict};
use partita_history::History;

use crate::read::{is_absent, log_end, open_file, read_history, read_text};
use crate::shown_group::narrow;
use crate::{
    LoadError, NODE_LOG, NODES, NodeLog, Run, RunFile, StoredRun, Summary, open, read_json, read_records,
    summary_from_history, upgrade,
};

/// How many lines of the end of a node's log are kept.
const LOG_LINES_MAX: usize = 400_000;

/// [Opens](open()) a run, and reads all of it. Files that a killed run had not yet written may be missing, and the last line of a
/// `.jsonl` file may be cut short; [`Run::notes`] then says so.
///
/// # Errors
/// As [`open()`], and when a file can't be read or does not parse.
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
    if summary.tested.is_none() && !stored.evidence.expected.is_simulated {
        summary.tested = summary
            .effort()
            .strength(&summary.checks, &history)
            .map(Into::into);
    }
    notes.extend(stored.notes);
    let metrics = read_records(&RunFile::Metrics.of(&directory), &mut notes)?;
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
}
