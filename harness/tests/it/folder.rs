//! The folders of tests. Before one is removed, each run in it is compared with what `partita check` makes of its directory.
//!
//! So a test can't forget the comparison, and it covers the runs that hunts, matrices and replays leave, however they were started.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use partita_stored_run::RunFile;
use serde_json::Value;
use tempfile::TempDir;

use crate::architecture::sources;
use crate::support::{json, partita, printed, root};

/// An empty folder that is removed in the end.
pub(crate) struct Folder(TempDir);

impl Folder {
    pub(crate) fn new() -> Folder {
        Folder(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }
}

impl AsRef<Path> for Folder {
    fn as_ref(&self) -> &Path {
        self.path()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if std::thread::panicking() {
            return;
        }
        for run in judged_runs(self.path()) {
            assert_check_agrees(&run, partita(&[]));
        }
    }
}

/// The runs below this folder that were judged. One that was killed, or broke before that, has nothing to compare.
fn judged_runs(folder: &Path) -> Vec<PathBuf> {
    let has = |file: RunFile| file.is_in(folder);
    // A failure of the harness replaces the verdict, and leaves no checks if it came first.
    let is_judged =
        has(RunFile::Evidence) && has(RunFile::Verdict) && stored_verdict(folder)["checks"][0].is_object();
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let folders = entries.filter(|it| it.file_type().is_ok_and(|it| it.is_dir()));
    let below = folders.flat_map(|it| judged_runs(&it.path()));
    is_judged
        .then(|| folder.to_owned())
        .into_iter()
        .chain(below)
        .collect()
}

/// The `verdict.json` of a run.
pub(crate) fn stored_verdict(run: &Path) -> Value {
    serde_json::from_slice(&fs::read(RunFile::Verdict.of(run)).unwrap()).unwrap()
}

/// Asserts that `check`, as a command of this Partita, gives a run the verdict that it has stored.
pub(crate) fn assert_check_agrees(run: &Path, mut partita: Command) {
    let stored = stored_verdict(run);
    partita.args(["check", "--json"]).arg(run);
    if let Some(script) = script(run, &stored) {
        partita.arg("--model").arg(script);
    }
    let output = partita.output().unwrap();
    let checked = json(&output);
    let agrees = ["verdict", "exit_code"]
        .iter()
        .all(|it| checked[it] == stored[it]);
    assert!(
        (agrees && checked["exit_code"] == output.status.code().unwrap())
            || (did_too_little(&stored) && output.status.success()),
        "`check` disagrees with the run {}, which was {}: {}\n{}",
        run.display(),
        stored["verdict"],
        stored["reason"],
        printed(&output)
    );
}

/// Whether a run lacks a pass only because planned work was not done. `check` then judges the history that there is.
fn did_too_little(stored: &Value) -> bool {
    let mut checks = stored["checks"].as_array().unwrap().iter();
    stored["verdict"] == "not-exercised" && checks.all(|it| it["verdict"] == "valid")
}

/// The run's copy of the script that judged it, which `check` runs only if it is named.
fn script(run: &Path, stored: &Value) -> Option<PathBuf> {
    let models = stored["checks"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|it| it["model"].as_str());
    let copies =
        models.flat_map(|name| ["model", "workload"].map(|part| run.join("scripts").join(part).join(name)));
    copies.into_iter().find(|it| it.is_file())
}

#[test]
fn no_test_has_another_kind_of_folder() {
    for path in sources(&root().join("harness/tests/it")) {
        let has_another = fs::read_to_string(&path).unwrap().contains("tempfile::tempdir()");
        assert!(
            !has_another || path.ends_with("folder.rs"),
            "{}: use `Folder::new()`",
            path.display()
        );
    }
}
