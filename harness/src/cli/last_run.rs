//! The last run, wherever it was written: `last-run.json` in the user's state folder
//! (`$XDG_STATE_HOME/partita`, or `~/.local/state/partita`).

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::os::own_executable;

const FILE: &str = "last-run.json";

/// `last-run.json`.
#[derive(Serialize, Deserialize)]
struct Last {
    run: PathBuf,
    /// The folder that the user was in.
    from: PathBuf,
}

/// Remembers a run. Failing to is not an error.
pub(super) fn remember(run: &Path) {
    // Runs that another command started don't count.
    if own_executable::words().iter().any(|word| word == "--with-parent") {
        return;
    }
    if let (Some(folder), Ok(from), Ok(run)) = (folder(), std::env::current_dir(), run.canonicalize()) {
        let _ = write(&folder, &Last { run, from });
    }
}

fn write(folder: &Path, last: &Last) -> std::io::Result<()> {
    fs::create_dir_all(folder)?;
    // Each process writes a file of its own, and the last one to end wins. Run directories differ, pids may not: each
    // run has a PID namespace of its own.
    let name = last.run.file_name().unwrap_or_default().to_string_lossy();
    let new = folder.join(format!(".{FILE}-{name}"));
    fs::write(&new, serde_json::to_vec(last)?)?;
    fs::rename(new, folder.join(FILE))
}

/// The last run, if it was started from this folder, or else `latest` in the folder of runs. A run that was started elsewhere
/// may be of another project.
pub(super) fn find(runs: &Path) -> PathBuf {
    let last = folder().and_then(|folder| serde_json::from_slice(&fs::read(folder.join(FILE)).ok()?).ok());
    let here = std::env::current_dir().ok();
    choose(last, here.as_deref(), runs.join("latest"))
}

fn choose(last: Option<Last>, here: Option<&Path>, latest: PathBuf) -> PathBuf {
    let there = latest.canonicalize().ok();
    let is_ours =
        |last: &Last| here == Some(&last.from) && last.run.is_dir() && there.as_ref() != Some(&last.run);
    last.filter(is_ours).map_or(latest, |last| last.run)
}

fn folder() -> Option<PathBuf> {
    let state = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from);
    // Relative paths are to be ignored (XDG Base Directory Specification).
    let state = state.filter(|path| path.is_absolute());
    let state = state.or_else(|| Some(std::env::home_dir()?.join(".local/state")));
    Some(state?.join("partita"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_run_from_here_comes_first_and_then_the_latest_here() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().canonicalize().unwrap();
        for run in ["runs/old", "elsewhere/new"] {
            fs::create_dir_all(root.join(run)).unwrap();
        }
        let new = root.join("elsewhere/new");
        let latest = root.join("runs/latest");
        let chosen = |run: &Path, from: &str| {
            let last = Last {
                run: run.to_owned(),
                from: from.into(),
            };
            choose(Some(last), Some(Path::new("/here")), latest.clone())
        };
        // There is no `runs/latest`.
        assert_eq!(chosen(&new, "/there"), latest);
        assert_eq!(chosen(&new, "/here"), new);
        std::os::unix::fs::symlink("old", &latest).unwrap();
        assert_eq!(chosen(&new, "/here"), new);
        assert_eq!(chosen(&new, "/there"), latest);
        assert_eq!(chosen(&root.join("gone"), "/here"), latest);
        // The shorter name of the same run.
        assert_eq!(chosen(&root.join("runs/old"), "/here"), latest);
        assert_eq!(choose(None, None, latest.clone()), latest);
    }

    #[test]
    fn many_processes_may_write_at_once() {
        let home = tempfile::tempdir().unwrap();
        std::thread::scope(|scope| {
            for number in 0..8 {
                let folder = home.path().join("partita");
                scope.spawn(move || {
                    for _ in 0..20 {
                        let last = Last {
                            run: format!("/runs/{number}").into(),
                            from: "/".into(),
                        };
                        write(&folder, &last).unwrap();
                        let read: Last =
                            serde_json::from_slice(&fs::read(folder.join(FILE)).unwrap()).unwrap();
                        assert!(read.run.starts_with("/runs"));
                    }
                });
            }
        });
        assert_eq!(fs::read_dir(home.path().join("partita")).unwrap().count(), 1);
    }
}
