//! Keeps a run of the shrunk steps inside the run that found the violation, so that reports can tell the short story.

use std::path::{Path, PathBuf};
use std::{fs, io};

use partita_reports::run::{SHRUNK_STEPS, Summary};

use super::starts;
use crate::os::files;
use crate::os::own_executable::command;
use crate::plan::{Plan, RunRequest};

/// Its folder, unless it belongs to a case.
pub(crate) const FOLDER: &str = "small-run";
/// What `shrink` and `hunt` leave in the directory of a run.
pub(super) const SMALL_PLAN: &str = "small-plan.toml";
/// So many of the last steps stand at the top of the report.
const STEPS_MAX: usize = 30;

/// Copies the run of a life to `folder`, and writes its report. Returns the path of that.
///
/// # Errors
/// When a file can't be read or written.
pub(super) fn keep(run: &Path, life: &Plan, folder: &Path) -> anyhow::Result<PathBuf> {
    let write = || {
        files::remove(folder)?;
        copy(run, folder)?;
        let mut summary: Summary = files::read_json(&folder.join("verdict.json"))?;
        let plan = folder.join("plan.toml").display().to_string();
        summary.command = command(&["run".into(), "--plan".into(), plan]);
        summary.facts.insert(SHRUNK_STEPS.into(), lines(life).join("\n"));
        crate::verdict::write(folder, &summary)?;
        anyhow::Ok(partita_reports::write(folder)?)
    };
    write().inspect_err(|_| drop(files::remove(folder)))
}

/// The first start and the steps of a life. Of a long one only the last, which show the violation.
pub(crate) fn lines(life: &Plan) -> Vec<String> {
    let mut steps = starts::steps_in_words(life.life().unwrap_or_default(), &life.variables);
    if let Some(earlier @ 2..) = steps.len().checked_sub(STEPS_MAX) {
        steps.splice(
            ..earlier,
            [format!("the first {earlier} steps of the plan, and then")],
        );
    }
    let first = starts::first(&life.variables).map(|it| format!("the first start has {it}"));
    first.into_iter().chain(steps).collect()
}

/// The kept run of this run's smallest plan. Others may be left from an earlier search, or belong to another symptom.
pub(super) fn find(run: &Path) -> Option<PathBuf> {
    let life = |file: PathBuf| {
        let plan = RunRequest::parse_file(&files::read(&file).ok()?).ok()?;
        Some((plan.steps?, plan.variables, plan.value_size, plan.seed))
    };
    let small = life(run.join(SMALL_PLAN))?;
    let is_kept = |folder: &PathBuf| {
        life(folder.join("plan.toml")).as_ref() == Some(&small)
            && files::read_json::<Summary>(&folder.join("verdict.json"))
                .is_ok_and(|it| it.facts.contains_key(SHRUNK_STEPS))
    };
    let folders = fs::read_dir(run).ok()?.flatten().map(|it| it.path());
    // A link could lead a bug report to pack files from outside the run.
    folders.filter(|it| !it.is_symlink()).filter(is_kept).max()
}

/// Hard links spare the space of a store's data.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, from, to) = (entry.file_type()?, entry.path(), to.join(entry.file_name()));
        if kind.is_dir() {
            copy(&from, &to)?;
        } else if kind.is_symlink() {
            std::os::unix::fs::symlink(fs::read_link(from)?, to)?;
        } else if kind.is_file() && fs::hard_link(&from, &to).is_err() {
            fs::copy(from, to)?;
        }
    }
    Ok(())
}
