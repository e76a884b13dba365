//! Removes runs, and parts of them. Links are never followed.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::upgrade::CIRCUMSTANCES;
use crate::{NODES, RunFile};

/// How long a killed process may take to exit. Until then it may create files, and it holds its locks.
pub const DYING: Duration = Duration::from_secs(2);

/// The folders of a run that hold no further runs.
const FOLDERS: [&str; 5] = [NODES, "scripts", "shared", "node-logs", "image"];

/// Whether Partita has made this directory for a run. A plan alone is no run.
pub fn is_run(directory: &Path) -> bool {
    let has = |file: RunFile| file.is_in(directory);
    let has_begun = directory.join(NODES).is_dir() || has(RunFile::Verdict);
    !directory.is_symlink()
        && (has(RunFile::Manifest) || (has(RunFile::Plan) || has(RunFile::Scenario)) && has_begun)
}

/// Something in a run, or in a folder of runs, that Partita has not put there. What nodes leave in their own folders is the run's.
pub fn foreign_entry(folder: &Path) -> Option<PathBuf> {
    let is_of_run = is_run(folder);
    fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .find_map(|entry| {
            let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
            let is_file_of_run = RunFile::ALL.iter().any(|it| it.1 == name.trim_end_matches(".gz"))
                || FOLDERS.contains(&&*name)
                || name == CIRCUMSTANCES
                || name.starts_with("case-") && name.ends_with(".toml");
            match entry.file_type() {
                _ if is_of_run && is_file_of_run => None,
                Ok(kind) if kind.is_dir() => foreign_entry(&path),
                Ok(kind) if kind.is_symlink() && name == "latest" => None,
                _ if name.starts_with('.') => None,
                _ => Some(path),
            }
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
    let is_unfinished = |name: &str| name.starts_with('.') || name.ends_with(".tmp");
    for entry in fs::read_dir(run).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(is_unfinished) {
            // Its writer may have renamed it by now.
            let _ = fs::remove_file(entry.path());
        }
    }
}
