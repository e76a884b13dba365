//! Removes old runs and matrix runs (`--keep`).

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use partita_checker::Verdict;
use partita_stored_run::RunFile;
use serde::Deserialize;

use crate::os::files;

/// How many runs and matrix runs to keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::Args)]
pub(crate) struct Retention {
    /// Keep this many of the newest runs and matrix runs in the directory, and remove the older ones that passed
    #[arg(long, value_name = "NUMBER")]
    keep: Option<usize>,
    /// Keep only this many of the older ones that did not pass [default: all]
    #[arg(long, requires = "keep", value_name = "NUMBER", require_equals = true)]
    keep_failures: Option<Option<usize>>,
}

/// What has become of an old run or matrix run.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Removed {
        bytes: u64,
    },
    /// The directory stays, because Partita has not made this file in it.
    Holds(PathBuf),
}

/// The only member of the result of a matrix run that matters here.
#[derive(Deserialize)]
struct MatrixResult {
    verdict: Verdict,
}

/// The plan and the result whose presence marks a finished run or matrix run.
const OVER: [(&str, &str); 2] = [
    (RunFile::Plan.name(), RunFile::Verdict.name()),
    ("night.json", "result.json"),
];

impl Retention {
    /// Removes the oldest finished runs and matrix runs. Links are never followed. `own` is the one that is just ending, which
    /// counts as the newest.
    ///
    /// # Errors
    /// When something can't be removed.
    pub(crate) fn remove_old(
        &self,
        directory: &Path,
        own: Option<&Path>,
    ) -> io::Result<Vec<(PathBuf, Fate)>> {
        let Some(keep) = self.keep else {
            return Ok(Vec::new());
        };
        let keep = keep.saturating_sub(usize::from(own.is_some()));
        let mut over = Vec::new();
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() && own != Some(entry.path().as_path()) {
                over.extend(ended(&entry.path()).map(|(when, verdict)| (when, entry.path(), verdict)));
            }
        }
        over.sort();
        let old = over.len().saturating_sub(keep);
        over.truncate(old);
        let has_failed = |verdict: Option<Verdict>| verdict != Some(Verdict::Valid);
        let failures = over.iter().filter(|it| has_failed(it.2)).count();
        let mut surplus = failures.saturating_sub(self.keep_failures.flatten().unwrap_or(usize::MAX));
        let mut removed = Vec::new();
        for (_, path, verdict) in over {
            if has_failed(verdict) {
                let Some(left) = surplus.checked_sub(1) else {
                    continue;
                };
                surplus = left;
            }
            match remove(&path) {
                Ok(fate) => removed.extend(fate.map(|it| (path, it))),
                // Another process is removing it, too.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        Ok(removed)
    }
}

/// Removes a run or matrix run, unless it was resumed in the meantime.
fn remove(path: &Path) -> io::Result<Option<Fate>> {
    let Some((plan, result)) = plan_and_result(path) else {
        return Ok(None);
    };
    // Held until everything is removed, so that it can't be resumed.
    let lock = File::open(plan)?;
    if lock.try_lock().is_err() || !result.is_file() {
        return Ok(None);
    }
    let foreign = match partita_stored_run::is_run(path) {
        true => partita_stored_run::foreign_entry(path),
        false => foreign_in_matrix_run(path)?,
    };
    if let Some(foreign) = foreign {
        return Ok(Some(Fate::Holds(foreign)));
    }
    let bytes = files::size(path)?;
    partita_stored_run::remove_scratch(path)?;
    Ok(Some(Fate::Removed { bytes }))
}

fn foreign_in_matrix_run(path: &Path) -> io::Result<Option<PathBuf>> {
    let own = [
        OVER[1].0,
        OVER[1].1,
        "fetched",
        "index.html",
        "summary.md",
        RunFile::Junit.name(),
    ];
    let is_result = |name: &str| {
        name.strip_suffix(".json")
            .is_some_and(|it| it.parse::<u32>().is_ok())
    };
    // A file has a dot before its name while it is written.
    let entries = |folder: &Path| {
        let named = |it: fs::DirEntry| {
            (
                it.file_name()
                    .to_string_lossy()
                    .trim_start_matches('.')
                    .to_owned(),
                it.path(),
            )
        };
        io::Result::Ok(fs::read_dir(folder)?.flatten().map(named))
    };
    Ok(entries(path)?.find_map(|(name, entry)| match &*name {
        "runs" if entry.is_dir() => partita_stored_run::foreign_entry(&entry),
        "cells" if entry.is_dir() => Some(entries(&entry).ok()?.find(|it| !is_result(&it.0))?.1),
        name => (!own.contains(&name)).then_some(entry),
    }))
}

/// The paths of the plan and the result, if this is a finished run or matrix run.
fn plan_and_result(path: &Path) -> Option<(PathBuf, PathBuf)> {
    OVER.iter()
        .map(|(plan, result)| (path.join(plan), path.join(result)))
        .find(|(plan, result)| plan.is_file() && result.is_file())
}

/// When a run or matrix run finished, and its verdict if that can be read. Returns `None` for one that is running, and for other
/// directories.
fn ended(path: &Path) -> Option<(SystemTime, Option<Verdict>)> {
    let (plan, result) = plan_and_result(path)?;
    // A running one is locked.
    File::open(plan).ok()?.try_lock_shared().ok()?;
    let when = fs::metadata(&result)
        .and_then(|metadata| metadata.modified())
        .ok()?;
    let verdict = match partita_stored_run::is_run(path) {
        true => partita_stored_run::verdict(path).ok().map(|it| it.verdict),
        false => files::read_json::<MatrixResult>(&result)
            .ok()
            .map(|it| it.verdict),
    };
    Some((when, verdict))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::*;

    fn make(directory: &Path, name: &str, (plan, result): (&str, &str), verdict: &str, age: u64) {
        let run = directory.join(name);
        fs::create_dir(&run).unwrap();
        fs::write(run.join(plan), "").unwrap();
        let result = run.join(result);
        fs::write(&result, format!(r#"{{"verdict":"{verdict}","more":1}}"#)).unwrap();
        let when = SystemTime::UNIX_EPOCH + Duration::from_secs(1_000_000 - age);
        File::options()
            .append(true)
            .open(result)
            .unwrap()
            .set_modified(when)
            .unwrap();
    }

    fn names(directory: &Path) -> BTreeSet<String> {
        let entries = fs::read_dir(directory).unwrap();
        entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect()
    }

    #[test]
    fn the_newest_and_the_failures_are_kept_and_nothing_else_is_touched() {
        let home = tempfile::tempdir().unwrap();
        let runs = home.path();
        make(runs, "new", OVER[0], "valid", 1);
        make(runs, "newer", OVER[1], "valid", 0);
        make(runs, "old", OVER[0], "valid", 9);
        make(runs, "old-night", OVER[1], "valid", 8);
        make(runs, "old-failure", OVER[0], "invalid", 7);
        fs::create_dir(runs.join("not-ours")).unwrap();
        fs::create_dir(runs.join("going-on")).unwrap();
        fs::write(runs.join("going-on/plan.toml"), "").unwrap();
        std::os::unix::fs::symlink(runs.join("old"), runs.join("latest")).unwrap();
        make(runs, "older-failure", OVER[0], "unknown", 10);
        make(runs, "annotated", OVER[0], "valid", 11);
        make(runs, "annotated-night", OVER[1], "valid", 12);
        fs::write(runs.join("annotated/notes.txt"), "mine").unwrap();
        fs::create_dir_all(runs.join("annotated-night/runs/notes")).unwrap();
        fs::write(runs.join("annotated-night/runs/notes/a.txt"), "mine").unwrap();
        let keep = |keep, keep_failures| Retention { keep, keep_failures }.remove_old(runs, None).unwrap();
        assert!(keep(None, None).is_empty());
        let fates = keep(Some(2), None);
        assert_eq!(fates[1].1, Fate::Holds(runs.join("annotated/notes.txt")));
        assert!(fates[2].0.ends_with("old") && matches!(fates[2].1, Fate::Removed { bytes: 1.. }));
        let left = "annotated annotated-night going-on latest new newer not-ours old-failure older-failure";
        assert_eq!(Vec::from_iter(names(runs)).join(" "), left);
        keep(Some(2), Some(None));
        assert_eq!(Vec::from_iter(names(runs)).join(" "), left);
        keep(Some(2), Some(Some(1)));
        assert_eq!(Vec::from_iter(names(runs)).join(" ") + " older-failure", left);
    }

    #[test]
    fn a_file_of_the_user_is_seen_anywhere_in_a_matrix_run() {
        for name in [".notes", "plans/mine.toml", "cells/notes.json", "runs/.gitignore"] {
            let home = tempfile::tempdir().unwrap();
            make(home.path(), "night", OVER[1], "valid", 0);
            let night = home.path().join("night");
            let write = |name: &str| {
                fs::create_dir_all(night.join(name).with_file_name("")).unwrap();
                fs::write(night.join(name), "").unwrap();
            };
            ["cells/00000.json", "cells/.00001.json", ".fetched"]
                .into_iter()
                .for_each(write);
            assert_eq!(foreign_in_matrix_run(&night).unwrap(), None);
            write(name);
            assert!(matches!(remove(&night).unwrap(), Some(Fate::Holds(_))), "{name}");
        }
    }

    #[test]
    fn the_matrix_run_that_ends_is_one_of_those_that_are_kept_and_one_that_goes_on_is_left_alone() {
        let home = tempfile::tempdir().unwrap();
        let matrix_runs = home.path();
        for (name, age) in [("taken-up", 9), ("old", 2), ("older", 3), ("own", 0)] {
            make(matrix_runs, name, OVER[1], "valid", age);
        }
        let lock = |name: &str| {
            let file = File::open(matrix_runs.join(name).join("night.json")).unwrap();
            file.lock().unwrap();
            file
        };
        let _locks = [lock("own"), lock("taken-up")];
        let keep = Retention {
            keep: Some(2),
            keep_failures: None,
        };
        keep.remove_old(matrix_runs, Some(&matrix_runs.join("own")))
            .unwrap();
        assert_eq!(
            names(matrix_runs),
            ["old", "own", "taken-up"].map(str::to_owned).into()
        );
        assert_eq!(remove(&matrix_runs.join("taken-up")).unwrap(), None);
        assert_eq!(remove(&matrix_runs.join("older")).unwrap(), None);
    }
}
