//! Removes runs, and parts of them. Links are never followed.

use std::fs::{self, File, FileType};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use crate::upgrade::CIRCUMSTANCES;
use crate::{NODE_LOG, NODES, RunFile, log_times};

/// How long a killed process may take to exit. Until then it may create files, and it holds its locks.
pub const DYING: Duration = Duration::from_secs(2);

/// The folders of a run in which its nodes may leave files of any name.
const FOLDERS_OF_NODES: [&str; 4] = [NODES, "shared", "node-logs", "image"];
/// The folders with a run's copies of scripts, which keep their names.
const FOLDERS_OF_SCRIPTS: [&str; 2] = ["scripts/workload", "scripts/model"];
/// The files in which a run works, and that it leaves only if it is killed.
const WORKING_FILES: [&str; 2] = [".steps", ".partita"];

/// Whether Partita has made this directory for a run. A plan alone is no run.
pub fn is_run(directory: &Path) -> bool {
    let has = |file: RunFile| file.is_in(directory);
    let has_begun = directory.join(NODES).is_dir() || has(RunFile::Verdict);
    !directory.is_symlink()
        && (has(RunFile::Manifest) || (has(RunFile::Plan) || has(RunFile::Scenario)) && has_begun)
}

/// Something in a run, or in a folder of runs, that Partita has not put there.
///
/// Most files of a run are known by their names. Nodes and scripts choose their own, so what is in their folders is the run's unless it is
/// newer than the run's end.
pub fn foreign_entry(folder: &Path) -> Option<PathBuf> {
    foreign_below(folder, is_run(folder).then_some(folder))
}

/// `run` is the run in which this folder lies, or which it is.
fn foreign_below(folder: &Path, run: Option<&Path>) -> Option<PathBuf> {
    entries(folder).find_map(|(name, path, kind)| {
        let within = run.and_then(|it| path.strip_prefix(it).ok()?.to_str());
        let has_any_names = |it| FOLDERS_OF_NODES.contains(&it) || FOLDERS_OF_SCRIPTS.contains(&it);
        match run {
            Some(run) if kind.is_dir() && within.is_some_and(has_any_names) => newer(&path, ended(run)?),
            _ if kind.is_dir() => foreign_below(&path, if is_run(&path) { Some(&path) } else { run }),
            _ if kind.is_symlink() && (name == "latest" || name.starts_with(".latest-")) => None,
            _ if run == Some(folder) && (is_file_of_run(&name) || is_unfinished(&name)) => None,
            _ => Some(path),
        }
    })
}

/// The name, the path and the type of each entry. Links are not followed.
fn entries(folder: &Path) -> impl Iterator<Item = (String, PathBuf, FileType)> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|it| {
        Some((
            it.file_name().to_string_lossy().into(),
            it.path(),
            it.file_type().ok()?,
        ))
    })
}

fn is_file_of_run(name: &str) -> bool {
    let case = name.strip_prefix("case-").and_then(|it| it.strip_suffix(".toml"));
    (RunFile::ALL.iter()).any(|it| it.1 == name.strip_suffix(".gz").unwrap_or(name))
        || name == CIRCUMSTANCES
        || case.is_some_and(|number| number.parse::<u32>().is_ok())
        // Where a file system has no extended attributes, an output has its mark beside it.
        || name == format!(".{}.partita", RunFile::SmallPlan.name())
}

/// Whether it is a file of a run that is still being written.
fn is_unfinished(name: &str) -> bool {
    let finished = name.strip_prefix('.').or(name.strip_suffix(".tmp"));
    finished.is_some_and(is_file_of_run) || WORKING_FILES.contains(&name)
}

/// When a run ended. Its nodes had stopped before it last wrote its manifest or its verdict.
fn ended(run: &Path) -> Option<SystemTime> {
    let written = |file: RunFile| file.of(run).metadata().and_then(|it| it.modified()).ok();
    Some(written(RunFile::Verdict)?).max(written(RunFile::Manifest))
}

/// A file below this folder that was written after that time.
fn newer(folder: &Path, time: SystemTime) -> Option<PathBuf> {
    // Partita frees unused space in the nodes' data and tidies their logs after the verdict, and a replay compiles its scripts.
    let changes_later = |name: &str| {
        ["data", "__pycache__", log_times::FILE].contains(&name)
            || name.starts_with("data-at-")
            || name.starts_with(NODE_LOG)
            || folder.ends_with("node-logs") && name.ends_with(".log")
    };
    let mut entries = entries(folder).filter(|it| !changes_later(&it.0));
    entries.find_map(|(_, path, kind)| match kind.is_dir() {
        true => newer(&path, time),
        false => (path.symlink_metadata().ok()?.modified().ok()? > time).then_some(path),
    })
}

/// Removes a run, if it is there.
///
/// # Errors
/// When the path holds something else, the run holds [something foreign](foreign_entry), or a part can't be removed.
pub fn remove(run: &Path) -> io::Result<()> {
    let foreign = match run.symlink_metadata() {
        Ok(_) if !is_run(run) => Some(run.to_owned()),
        _ => foreign_entry(run),
    };
    match foreign {
        Some(it) => Err(io::Error::other(format!(
            "Partita has not made `{}`; move it away",
            it.display()
        ))),
        None => remove_scratch(run),
    }
}

/// Removes a file or folder that the caller has made for its own work, such as the tries of shrinking, with all that it holds.
///
/// # Errors
/// When something can't be removed.
pub fn remove_scratch(path: &Path) -> io::Result<()> {
    let deadline = Instant::now() + DYING;
    let mut is_unlocked = false;
    loop {
        let removed = match fs::symlink_metadata(path) {
            Ok(found) if found.is_dir() => fs::remove_dir_all(path),
            found => found.and_then(|_| fs::remove_file(path)),
        };
        let Err(error) = removed else { return Ok(()) };
        match error.kind() {
            io::ErrorKind::NotFound => return Ok(()),
            // A node that is just being killed may still make a file.
            io::ErrorKind::DirectoryNotEmpty if Instant::now() < deadline => {}
            io::ErrorKind::PermissionDenied if !is_unlocked => {
                unlock(path);
                is_unlocked = true;
            }
            _ => return Err(error),
        }
    }
}

/// Makes a directory tree writable, as far as we own it: some systems make their snapshots read-only.
fn unlock(directory: &Path) {
    if fs::symlink_metadata(directory).is_ok_and(|found| found.is_dir()) {
        // The caller reports what can't be removed.
        let _ = fs::set_permissions(directory, fs::Permissions::from_mode(0o700));
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            unlock(&entry.path());
        }
    }
}

/// Removes the files and folders of these names from each node's directory.
///
/// # Errors
/// The first error, after everything else was removed.
pub fn remove_from_nodes(run: &Path, names: &[&str]) -> io::Result<()> {
    let entries = fs::read_dir(run.join(NODES))?.flatten();
    let nodes = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    let stored = nodes.flat_map(|node| names.iter().map(move |name| node.path().join(name)));
    let removed: Vec<_> = stored.map(|path| remove_scratch(&path)).collect();
    removed.into_iter().collect()
}

/// The runs that began and were killed before they had a verdict. A plan alone is no run.
pub fn killed(runs: &Path) -> Vec<PathBuf> {
    let deadline = Instant::now() + DYING;
    let dead = |run: &PathBuf| {
        if RunFile::Verdict.of(run).exists() || !run.join(NODES).is_dir() {
            return false;
        }
        let Ok(plan) = File::open(RunFile::Plan.of(run)) else {
            return false;
        };
        loop {
            match plan.try_lock_shared() {
                Ok(()) => return true,
                Err(_) if Instant::now() >= deadline => return false,
                Err(_) => std::thread::sleep(Duration::from_millis(20)),
            }
        }
    };
    let entries = fs::read_dir(runs).into_iter().flatten().flatten();
    let directories = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    let mut killed: Vec<_> = directories.map(|entry| entry.path()).filter(dead).collect();
    killed.sort();
    killed
}

/// Removes half-written files from a run directory, but none of the nodes' files.
pub fn remove_unfinished(run: &Path) {
    for (_, path, _) in entries(run).filter(|it| is_unfinished(&it.0)) {
        // Its writer may have renamed it by now.
        let _ = fs::remove_file(path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Makes a file that was written so many seconds after the run's verdict.
    fn write(run: &Path, name: &str, seconds: i32) {
        let path = run.join(name);
        fs::create_dir_all(path.with_file_name("")).unwrap();
        let time =
            SystemTime::UNIX_EPOCH + Duration::from_secs(1_000_u64.saturating_add_signed(seconds.into()));
        File::create(path).unwrap().set_modified(time).unwrap();
    }

    fn run() -> tempfile::TempDir {
        let run = tempfile::tempdir().unwrap();
        for (name, seconds) in [
            ("plan.toml", -9),
            ("scripts/workload/bank.py", -9),
            ("nodes/n1/server.conf", -9),
            ("shared/backup", -1),
            ("verdict.json", 0),
            ("nodes/n1/data/wal", 1),
            ("history.jsonl.gz", 1),
            ("trace.jsonl.gz.tmp", 1),
            (".report.html", 1),
            ("case-12.toml", 2),
            ("case-12/partita-run.json", 3),
            ("scripts/workload/__pycache__/bank.pyc", 4),
        ] {
            write(run.path(), name, seconds);
        }
        run
    }

    #[test]
    fn a_run_with_only_its_own_files_is_removed() {
        let run = run();
        remove(run.path()).unwrap();
        assert!(!run.path().exists());
    }

    #[test]
    fn a_run_with_a_file_of_the_user_stays_whole() {
        for name in [
            ".notes",
            "notes.tmp",
            "case-study.toml",
            "case-12/.notes",
            "analysis/plan.toml",
            "scripts/plot.py",
            "scripts/workload/plot.py",
            "shared/notes.txt",
            "nodes/notes.txt",
            "nodes/n1/analysis/notes.txt",
        ] {
            let run = run();
            write(run.path(), name, 60);
            remove_unfinished(run.path());
            assert_eq!(foreign_entry(run.path()), Some(run.path().join(name)));
            assert!(remove(run.path()).is_err() && run.path().join("plan.toml").exists());
        }
    }
}
