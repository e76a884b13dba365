//! The run directory: `runs/<time>-<target>-<workload>-<seed>/`, with `runs/latest` pointing to the newest.
//!
//! [`free_preallocated_space`] and [`long_logs`] make a stored run smaller, and [`retention`] chooses old ones to remove.

pub(crate) mod free_preallocated_space;
pub(crate) mod long_logs;
pub(crate) mod retention;

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Context;
use partita_nemesis::diagnostics::{DATA_AT_CRASH, EARLIER_CRASHES};
use partita_stored_run::{RunFile, node_directory};

use crate::os::files::{check_link, create_unique, point_latest};
use crate::plan::{Plan, RunRequest};
use crate::script::{self, modules::with_modules};
use crate::text::units::stamp;

/// Where a run directory is to be created.
#[derive(Clone, Copy)]
pub(crate) struct Location<'a> {
    pub(crate) runs: &'a Path,
    pub(crate) name: Name<'a>,
}

/// How a run directory is named.
#[derive(Clone, Copy)]
pub(crate) enum Name<'a> {
    Usual,
    /// The usual name with this word after the time. By that [tag](tag_of), a hunt or a matrix run knows the runs that it has made.
    Tagged(&'a str),
    Given(&'a str),
}

/// The word after the time in the name of a run.
pub(crate) fn tag_of(name: &str) -> Option<&str> {
    name.split('-').nth(1)
}

/// Creates a run directory with its plan in it. The plan stays locked while the controller lives, which is how `clean` tells a
/// running run from a killed one.
///
/// # Errors
/// When it can't be written.
pub(crate) fn create(
    location: Location<'_>,
    plan: &Plan,
    started: SystemTime,
) -> anyhow::Result<(PathBuf, File)> {
    let (runs, time) = (location.runs, stamp(started));
    let (name, remedy) = match location.name {
        Name::Usual => (time + &name_after_time(plan), "; name another with --runs-dir"),
        Name::Tagged(tag) => (format!("{time}-{tag}{}", name_after_time(plan)), ""),
        Name::Given(name) => (name.to_owned(), ""),
    };
    let cannot = || format!("can't create a run directory in `{}`{remedy}", runs.display());
    check_link(&runs.join("latest"))?;
    fs::create_dir_all(runs).with_context(cannot)?;
    let runs = runs.canonicalize().with_context(cannot)?;
    let directory = create_unique(&runs, &name).with_context(cannot)?;
    partita_stored_run::close_directory(&directory).with_context(cannot)?;
    for node in &plan.nodes {
        fs::create_dir_all(node_directory(&directory, node).join("data")).with_context(cannot)?;
    }
    if let Some(definition) = plan.target.facts().definition {
        RunFile::Definition.write(&directory, definition)?;
    }
    copy_scripts(plan, &directory).context("the script can't be copied into the run")?;
    let text = plan_text(plan, plan.to_request())?;
    let mut file = RunFile::Plan.create(&directory).with_context(cannot)?;
    file.write_all(text.as_bytes())
        .and_then(|()| file.lock())
        .with_context(cannot)?;
    partita_stored_run::secrets::begin(&directory)?;
    partita_stored_run::seal(&directory)?;
    point_latest(&runs, &directory)
        .with_context(|| format!("`{}` can't be made", runs.join("latest").display()))?;
    Ok((directory, file))
}

/// The name of the newest run of this plan in `runs`, for a caller whose child has not said it.
pub(crate) fn find(runs: &Path, plan: &Plan) -> Option<String> {
    let entries = fs::read_dir(runs).ok()?.flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let after_time = name_after_time(plan);
    names.filter(|name| name.ends_with(&after_time)).max()
}

fn name_after_time(plan: &Plan) -> String {
    format!("-{}-{}-{}", plan.target.name(), plan.workload.name(), plan.seed)
}

/// Where a run keeps a file of the script of this option, unless it is too large or no plain file.
fn place_of_script(option: &str, file: &Path) -> Option<PathBuf> {
    const BYTES_MAX: u64 = 32 << 20;
    // One that is gone was copied when the run began.
    let is_kept = !file
        .metadata()
        .is_ok_and(|it| !it.is_file() || it.len() > BYTES_MAX);
    is_kept.then_some(Path::new(script::FOLDER).join(option).join(file.file_name()?))
}

fn copy_scripts(plan: &Plan, run: &Path) -> io::Result<()> {
    for (option, path) in plan.scripts() {
        for file in with_modules(path.into()) {
            if let Some(copy) = place_of_script(option, &file) {
                fs::create_dir_all(run.join(&copy).with_file_name(""))?;
                fs::copy(&file, run.join(copy))?;
            }
        }
    }
    Ok(())
}

/// `plan.toml` with these options.
fn plan_text(plan: &Plan, mut options: RunRequest) -> anyhow::Result<String> {
    // The run keeps its own copy of the definition, in case the original changes.
    if plan.target.facts().definition.is_some() {
        RunFile::Definition.name().clone_into(&mut options.target);
    }
    for (option, path) in options.scripts_mut() {
        if let Some(copy) = place_of_script(option, Path::new(path)) {
            *path = copy.display().to_string();
        }
    }
    toml::to_string(&options).context("can't serialize the plan")
}

/// Replaces `plan.toml` by the plan as it was carried out.
///
/// # Errors
/// When it can't be written.
pub(super) fn replace_plan(run: &Path, plan: &Plan, carried_out: RunRequest) -> anyhow::Result<()> {
    let (new, path) = (run.join(".plan.toml"), RunFile::Plan.of(run));
    let text = plan_text(plan, carried_out)?;
    let replace = || {
        let mut file = partita_stored_run::create_private(&new)?;
        file.write_all(text.as_bytes())?;
        file.lock()?;
        // Like the first, it stays locked while the controller lives.
        std::mem::forget(file);
        fs::rename(&new, &path)
    };
    replace().with_context(|| format!("`{}` can't be written", path.display()))
}

/// In a node's directory: the data with which each test case begins.
pub(crate) const DATA_AT_START: &str = "data-at-start";

/// Removes the nodes' data but not their logs; the data only helps to find out why a run went wrong. Other files that nodes or
/// a definition's commands left stay, and links are not followed.
///
/// # Errors
/// The first error, after everything else was removed.
pub(crate) fn remove_data(run: &Path) -> io::Result<()> {
    let names = [
        partita_targets::MESSAGES,
        partita_target::LOST_MESSAGES,
        "data",
        DATA_AT_START,
        DATA_AT_CRASH,
        EARLIER_CRASHES,
    ];
    partita_stored_run::remove_from_nodes(run, &names)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_plan_beside_runs_is_no_run_that_was_killed() {
        let home = tempfile::tempdir().unwrap();
        for name in ["shrinking", "run"] {
            fs::create_dir(home.path().join(name)).unwrap();
            fs::write(home.path().join(name).join("plan.toml"), "").unwrap();
        }
        let data = home.path().join("run/nodes/n1/data");
        fs::create_dir_all(&data).unwrap();
        assert_eq!(partita_stored_run::killed(home.path()), [home.path().join("run")]);
        remove_data(&home.path().join("run")).unwrap();
        assert!(!data.exists());
    }

    #[test]
    fn stray_files_stay_and_no_link_is_followed() {
        let home = tempfile::tempdir().unwrap();
        let (nodes, elsewhere) = (home.path().join("run/nodes"), home.path().join("elsewhere"));
        for folder in [
            nodes.join("n1/data/snapshot"),
            nodes.join("n2/data-at-crash"),
            elsewhere.join("data"),
        ] {
            fs::create_dir_all(folder).unwrap();
        }
        for file in ["token", "n1/data/snapshot/state", "n2/data"] {
            fs::write(nodes.join(file), "1").unwrap();
        }
        fs::set_permissions(nodes.join("n1/data/snapshot"), fs::Permissions::from_mode(0o500)).unwrap();
        std::os::unix::fs::symlink(&elsewhere, nodes.join("link")).unwrap();
        remove_data(&home.path().join("run")).unwrap();
        assert!(!nodes.join("n1/data").exists() && !nodes.join("n2/data").exists());
        assert!(!nodes.join("n2/data-at-crash").exists());
        assert!(nodes.join("token").exists() && elsewhere.join("data").exists());
    }
}
