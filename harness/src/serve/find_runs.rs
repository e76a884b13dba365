//! Finds the runs and matrix runs below the served directory, and caches their verdicts.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use maud::{Markup, html};
use partita_checker::Verdict;
use partita_history::format;
use partita_stored_run::{FaultCount, Outcomes, Rate, RunFile};
use serde::Deserialize;

use super::url::encode;
use crate::os::files;
use crate::os::safe_open::{entries, open_directory, open_file};
use crate::results::matrix;
use crate::statistics;
use crate::text::html::mark;
use crate::triage::Case;

/// The members needed from `verdict.json`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct RunRow {
    /// Where it is, below the directory that is served.
    #[serde(skip)]
    pub(super) path: String,
    /// Whether it has a verdict.
    #[serde(skip)]
    pub(super) judged: bool,
    pub(super) verdict: Verdict,
    pub(super) reason: String,
    pub(super) command: String,
    pub(super) seed: u64,
    pub(super) target: String,
    pub(super) workload: String,
    pub(super) defect: Option<String>,
    pub(super) nodes: Vec<String>,
    pub(super) started: String,
    pub(super) duration_ms: u64,
    pub(super) rate: Rate,
    pub(super) operations: BTreeMap<String, Outcomes>,
    pub(super) faults: BTreeMap<String, FaultCount>,
    pub(super) facts: BTreeMap<String, String>,
    checks: Vec<Check>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Check {
    anomalies: Vec<Anomaly>,
}

#[derive(Clone, Debug, Deserialize)]
struct Anomaly {
    name: String,
}

impl RunRow {
    /// The names of the anomalies, each once.
    pub(super) fn anomalies(&self) -> Vec<&str> {
        let anomalies = self.checks.iter().flat_map(|check| &check.anomalies);
        let mut names: Vec<_> = anomalies.map(|anomaly| anomaly.name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// The verdict, or that there is none.
    pub(super) fn verdict(&self) -> Option<Verdict> {
        self.judged.then_some(self.verdict)
    }

    /// The verdict, for a page.
    pub(super) fn mark(&self) -> Markup {
        self.verdict().map_or(html! { "none" }, mark)
    }

    /// A link to its report.
    pub(super) fn link(&self) -> Markup {
        html! { a href={ "/files/" (encode(&self.path)) "/report.html" } { (self.path) } }
    }
}

/// All runs below a directory: those in it, and those of the matrix runs, hunts and workloads in it.
pub(super) struct RunIndex {
    /// The directory, open.
    pub(super) root: File,
    /// The cache: by path, the time at which the verdict was modified, and its row.
    read: Mutex<BTreeMap<String, (SystemTime, RunRow)>>,
}

impl RunIndex {
    pub(super) fn new(root: File) -> RunIndex {
        RunIndex {
            root,
            read: Mutex::default(),
        }
    }

    /// Every run, the newest first.
    pub(super) fn all(&self) -> Vec<RunRow> {
        let mut rows = Vec::new();
        for name in directories(&self.root, "") {
            if is_run(&self.root, &name) {
                rows.push(self.row(name));
            } else if has_runs(&self.root, &name) {
                let within = format!("{name}/runs");
                for run in directories(&self.root, &within) {
                    rows.push(self.row(format!("{within}/{run}")));
                }
            } else {
                let runs = directories(&self.root, &name).into_iter();
                let runs = runs.map(|run| format!("{name}/{run}"));
                rows.extend(
                    runs.filter(|run| is_in_store(&self.root, run))
                        .map(|run| self.row(run)),
                );
            }
        }
        rows.sort_by(|a, b| (&b.started, &b.path).cmp(&(&a.started, &a.path)));
        rows
    }

    /// The matrix runs, the newest last.
    pub(super) fn matrix_runs(&self) -> Vec<(String, matrix::MatrixDir)> {
        let read = |name: String| Some((name.clone(), self.matrix(&name)?));
        let mut matrix_runs: Vec<_> = directories(&self.root, "").into_iter().filter_map(read).collect();
        matrix_runs.sort_by(|(_, a), (_, b)| a.matrix.started.cmp(&b.matrix.started));
        matrix_runs
    }

    /// The hunts, each with its findings.
    pub(super) fn hunts(&self) -> Vec<(String, Vec<Case>)> {
        #[derive(Deserialize)]
        struct Hunt {
            #[serde(default)]
            cases: Vec<Case>,
        }
        let read = |name: String| {
            let file = open_file(&self.root, &format!("{name}/{}", files::HUNT)).ok()?;
            self.learn_secrets(&name);
            Some((
                name,
                serde_json::from_reader::<_, Hunt>(BufReader::new(file))
                    .ok()?
                    .cases,
            ))
        };
        directories(&self.root, "").into_iter().filter_map(read).collect()
    }

    /// The matrix run in this directory, if there is one.
    fn matrix(&self, name: &str) -> Option<matrix::MatrixDir> {
        let directory = open_directory(&self.root, name)?;
        let read = |file: &str| io::read_to_string(open_file(&directory, file)?);
        let matrix = matrix::MatrixDir::read_with(Path::new(name), &read).ok();
        matrix.inspect(|_| self.learn_secrets(name))
    }

    /// Has the pages mask what the run, hunt or matrix run at this path was given.
    fn learn_secrets(&self, path: &str) {
        let read =
            |name: &str| io::read_to_string(open_file(&self.root, &format!("{path}/{name}")).ok()?).ok();
        partita_secrets::learn(partita_stored_run::secrets::given(&read));
    }

    /// The median and the 99th percentile of a run's latency, in milliseconds, if it has a history.
    pub(super) fn latency(&self, row: &RunRow) -> Option<(f64, f64)> {
        let open = |name: &str| open_file(&self.root, &format!("{}/{name}", row.path)).ok();
        let history = RunFile::History.name();
        let file = open(history).or_else(|| open(&format!("{history}.gz")))?;
        let options = format::Options {
            cut_short: true,
            ..format::Options::default()
        };
        let history = format::read(BufReader::new(file), format::find("jsonl"), &options).ok()?;
        statistics::latency(&history, row.duration_ms.saturating_mul(1_000_000))
    }

    /// One run, by its path below the root.
    pub(super) fn row(&self, path: String) -> RunRow {
        let without_verdict = |reason| RunRow {
            reason,
            started: started(path.rsplit('/').next().unwrap_or_default()).unwrap_or_default(),
            path: path.clone(),
            ..RunRow::default()
        };
        let file = open_file(&self.root, &format!("{path}/verdict.json"));
        let Ok((modified, file)) = file.and_then(|file| Ok((file.metadata()?.modified()?, file))) else {
            return without_verdict("no verdict: still running, or killed".into());
        };
        let read = || self.read.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((then, row)) = read().get(&path)
            && *then == modified
        {
            return row.clone();
        }
        self.learn_secrets(&path);
        let row = match serde_json::from_reader::<_, RunRow>(BufReader::new(file)) {
            Ok(row) => RunRow {
                path: path.clone(),
                judged: true,
                ..row
            },
            Err(error) => without_verdict(format!("verdict.json can't be read: {error}")),
        };
        read().insert(path, (modified, row.clone()));
        row
    }
}

/// When a run began, from its name: `20261121T055728Z-raft-...`.
fn started(name: &str) -> Option<String> {
    let part = |at: usize| name.get(at..at + 2);
    let (year, month, day) = (name.get(..4)?, part(4)?, part(6)?);
    Some(format!(
        "{year}-{month}-{day}T{}:{}:{}Z",
        part(9)?,
        part(11)?,
        part(13)?
    ))
}

/// Whether a path is a run directory. A real run has a plan, a simulated one has messages.
pub(super) fn is_run(root: &File, path: &str) -> bool {
    has(root, path, RunFile::Plan.name()) || has(root, path, RunFile::Messages.name())
}

/// Whether a path is `WORKLOAD/TIME`, a run of `maelstrom test`, and not something inside another run.
pub(super) fn is_in_store(root: &File, path: &str) -> bool {
    let workload = path.split('/').next().unwrap_or_default();
    let has_logs = open_directory(root, &format!("{path}/{}", files::NODE_LOGS)).is_some();
    has_logs && is_run(root, path) && !is_run(root, workload) && !is_run(root, "")
}

/// Whether a path is the directory of a matrix run or a hunt, which keep their runs in `runs`.
pub(super) fn has_runs(root: &File, path: &str) -> bool {
    has(root, path, matrix::FILE) || has(root, path, files::HUNT)
}

fn has(root: &File, path: &str, name: &str) -> bool {
    open_directory(root, path).is_some_and(|directory| open_file(&directory, name).is_ok())
}

/// The sorted subdirectories of a directory, without links and names that are not UTF-8.
fn directories(root: &File, path: &str) -> Vec<String> {
    let entries = open_directory(root, path).and_then(|directory| entries(&directory).ok());
    let directories = entries.into_iter().flatten().filter(|(_, kind)| kind.is_dir());
    directories
        .filter_map(|(name, _)| name.into_string().ok())
        .collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// The `verdict.json` of a run that was never run.
    pub(in crate::serve) fn verdict(verdict: &str) -> serde_json::Value {
        let anomaly = serde_json::json!({"name": "stale read"});
        let anomalies: Vec<_> = (verdict == "invalid").then_some(anomaly).into_iter().collect();
        serde_json::json!({
            "format": 1, "verdict": verdict, "reason": "because of a <script>", "target": "raft", "workload": "register",
            "command": "partita run raft --seed 7", "seed": 7, "nodes": ["n1", "n2", "n3"],
            "started": "2026-11-21T02:00:00Z", "duration_ms": 10_000,
            "rate": {"asked": 500.0, "invoked": 400.0, "ok": 390.0},
            "operations": {"write": {"ok": 9, "fail": 1, "info": 2}},
            "faults": {"kill": {"planned": 2, "took": 1, "skipped": 1, "uncertain": 0, "healed": 2, "roles": {}}},
            "facts": {"target version": "1.0"},
            "defect": (verdict == "invalid").then_some("stale-reads"),
            "checks": [{"anomalies": anomalies}],
        })
    }

    /// Its row.
    pub(in crate::serve) fn row(path: &str, verdict: &str) -> RunRow {
        RunRow {
            path: path.into(),
            judged: true,
            ..serde_json::from_value(self::verdict(verdict)).unwrap()
        }
    }
}
