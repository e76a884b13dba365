//! Reads a run directory.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use partita_checker::{Analysis, Anomaly, Verdict};
use partita_history::{History, Operation, ReadError, jsonl};

use crate::compression::{self, Lines};
use crate::diagram::Diagram;
use crate::shown_group::narrow;
use crate::{Metric, RunFile, Summary, old_run_formats, summary_from_history};

/// How many lines of the end of a node's log are kept.
const LOG_LINES_MAX: usize = 400_000;
/// How far from its end a node's log is read, in bytes. A run shortens a longer one to what matters.
const LOG_BYTES_MAX: u64 = 16 << 20;
/// The most that is read of `verdict.json`, `metrics.jsonl` or `plan.toml`, in bytes.
const TEXT_BYTES_MAX: u64 = 256 << 20;

/// Everything that a report is made from.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Run {
    /// The run directory, as it was given.
    pub directory: PathBuf,
    /// `verdict.json`. Without one: counts from the history, with [`Verdict::Unknown`].
    pub summary: Summary,
    /// Whether there was a `verdict.json`.
    pub judged: bool,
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
    /// Linearizations of a valid history, as SVGs from [`order`](crate::order).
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

/// Why a run directory could not be read, or its report could not be written.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The directory holds no file of a run.
    #[error("{}: is not a run directory (it has no plan.toml, history.jsonl or verdict.json)", .0.display())]
    NotARun(PathBuf),
    /// A file could not be read or written.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// What went wrong.
        source: io::Error,
    },
    /// A history does not parse.
    #[error("{}: {source}", path.display())]
    History {
        /// The file.
        path: PathBuf,
        /// Where, and what was expected.
        source: ReadError,
    },
    /// Another file does not parse.
    #[error("{}: line {line}, column {column}: {message}", path.display())]
    Json {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// The column, from 1.
        column: usize,
        /// What was wrong.
        message: String,
    },
}

impl LoadError {
    /// Turns an I/O error into one that names the file.
    pub fn io(path: &Path) -> impl Fn(io::Error) -> LoadError + Copy {
        move |source| LoadError::Io {
            path: path.to_owned(),
            source,
        }
    }
}

/// Reads a run directory. Files that a killed run had not yet written may be missing, and the last line of a
/// `.jsonl` file may be cut short; [`Run::notes`] then says so. Those files may be [packed](crate::compression).
///
/// # Errors
/// When the directory holds no run, or one of its files can't be read or does not parse.
pub fn load(directory: &Path) -> Result<Run, LoadError> {
    read(directory).map(narrow)
}

/// Like [`load`], for a run whose summary and history are already in memory.
///
/// # Errors
/// As [`load`].
pub fn load_judged(directory: &Path, summary: Summary, history: History) -> Result<Run, LoadError> {
    read_rest(directory, summary, true, history, Vec::new()).map(narrow)
}

fn read(directory: &Path) -> Result<Run, LoadError> {
    let at = |name: &str| directory.join(name);
    if ![
        RunFile::Plan.name(),
        RunFile::History.name(),
        RunFile::Verdict.name(),
    ]
    .iter()
    .any(|name| compression::find(&at(name)).is_some())
    {
        return Err(LoadError::NotARun(directory.to_owned()));
    }
    let mut notes = Vec::new();
    let mut history = read_history(&at(RunFile::History.name()), &mut notes)?.unwrap_or_else(|| {
        notes.push("history.jsonl is missing: no operation was recorded.".to_owned());
        History::default()
    });
    if history.faults.is_empty()
        && let Some(faults) = read_history(&at(RunFile::Faults.name()), &mut notes)?
    {
        history.faults = faults.faults;
    }
    let (summary, judged) = match read_text(&at(RunFile::Verdict.name()))? {
        Some(text) => {
            let summary = serde_json::from_str(&text)
                .map_err(|error| json_error(&at(RunFile::Verdict.name()), &error))?;
            (summary, true)
        }
        None => (summary_from_history::summary(directory, &history), false),
    };
    read_rest(directory, summary, judged, history, notes)
}

/// Reads everything but the summary and the history.
pub(crate) fn read_rest(
    directory: &Path,
    mut summary: Summary,
    judged: bool,
    mut history: History,
    mut notes: Vec<String>,
) -> Result<Run, LoadError> {
    let at = |name: &str| directory.join(name);
    old_run_formats::fill_in(&mut summary);
    old_run_formats::fill_in_effects(&mut history.faults);
    let metrics = read_records(&at(RunFile::Metrics.name()), &mut notes)?;
    let plan = read_text(&at(RunFile::Plan.name()))?;
    if summary.tested.is_none() {
        // Older builds did not store it, and neither do killed runs.
        summary.tested = summary
            .effort()
            .strength(&summary.checks, &history)
            .map(Into::into);
    }
    let messages = read_json(&at(RunFile::Messages.name()))?;
    check_references(&summary, &history, &mut notes);
    check_explained(directory, &summary, &mut notes);
    let logs = read_logs(&at("nodes"), &summary.nodes, &mut notes)?;
    Ok(Run {
        directory: directory.to_owned(),
        summary,
        judged,
        history,
        metrics,
        plan,
        logs,
        messages,
        orders: Vec::new(),
        notes,
    })
}

/// Reads only the history of a run, which may be truncated; none if there is none.
///
/// # Errors
/// When it can't be read or does not parse.
pub fn history(directory: &Path) -> Result<Option<History>, LoadError> {
    read_history(&RunFile::History.of(directory), &mut Vec::new())
}

/// Whether the error means that there is no such file.
fn is_absent(error: &io::Error) -> bool {
    use io::ErrorKind::{IsADirectory, NotADirectory, NotFound};
    matches!(error.kind(), NotFound | NotADirectory | IsADirectory)
}

/// Opens a file; none if there is no such file.
fn open(path: &Path) -> Result<Option<File>, LoadError> {
    match File::open(path) {
        // Some systems open directories as well.
        Ok(file) if file.metadata().is_ok_and(|metadata| metadata.is_dir()) => Ok(None),
        Ok(file) => Ok(Some(file)),
        Err(error) if is_absent(&error) => Ok(None),
        Err(source) => Err(LoadError::io(path)(source)),
    }
}

fn read_text(path: &Path) -> Result<Option<String>, LoadError> {
    let Some(lines) = open_lines(path)? else {
        return Ok(None);
    };
    let mut bytes = Vec::new();
    lines
        .take(TEXT_BYTES_MAX)
        .read_to_end(&mut bytes)
        .map_err(LoadError::io(path))?;
    Ok(Some(String::from_utf8_lossy(&bytes).into_owned()))
}

/// Opens a plain or compressed file; none if there is no such file.
fn open_lines(path: &Path) -> Result<Option<Lines>, LoadError> {
    let path = compression::find(path).unwrap_or_else(|| path.to_owned());
    let Some(file) = open(&path)? else {
        return Ok(None);
    };
    Lines::of(file).map(Some).map_err(LoadError::io(&path))
}

fn read_history(path: &Path, notes: &mut Vec<String>) -> Result<Option<History>, LoadError> {
    let Some(mut lines) = open_lines(path)? else {
        return Ok(None);
    };
    let history = jsonl::read(BufReader::with_capacity(1 << 20, &mut lines), true);
    let history = history.map_err(|source| LoadError::History {
        path: compression::find(path).unwrap_or_else(|| path.to_owned()),
        source,
    })?;
    if !lines.ended_whole() {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        notes.push(format!(
            "The last line of {name} may have been cut short. If so, it is left out."
        ));
    }
    Ok(Some(history))
}

/// Metrics and hits are optional, so a line that does not parse is skipped with a note.
pub fn read_records<T: serde::de::DeserializeOwned>(
    path: &Path,
    notes: &mut Vec<String>,
) -> Result<Vec<T>, LoadError> {
    let text = read_text(path)?.unwrap_or_default();
    let mut records = Vec::new();
    let (mut bad, mut first_bad) = (0, None);
    for (index, line) in text.split_inclusive('\n').enumerate() {
        // A line without its newline is what a killed writer leaves.
        let Some(line) = line.strip_suffix('\n') else {
            break;
        };
        if line.trim().is_empty() {
            continue;
        }
        match serde_json::from_str(line) {
            Ok(record) => records.push(record),
            Err(error) => {
                bad += 1;
                first_bad.get_or_insert((index + 1, error));
            }
        }
    }
    if let Some((line, error)) = first_bad {
        notes.push(format!(
            "{} of {} left out, the first of them line {line}: {error}.",
            partita_history::counted(bad, "unreadable line"),
            path.file_name().unwrap_or_default().to_string_lossy(),
        ));
    }
    Ok(records)
}

pub fn read_json<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>, LoadError> {
    let parse = |text: String| serde_json::from_str(&text).map_err(|error| json_error(path, &error));
    read_text(path)?.map(parse).transpose()
}

/// An error with the position in the file.
fn json_error(path: &Path, error: &serde_json::Error) -> LoadError {
    let full = error.to_string();
    LoadError::Json {
        path: path.to_owned(),
        line: error.line(),
        column: error.column(),
        message: full.split(" at line ").next().unwrap_or_default().to_owned(),
    }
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
        let file = path.join("node.log");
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
    let Some(file) = open(path)? else {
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
        old_run_formats::fill_in_effects(&mut history.faults);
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
