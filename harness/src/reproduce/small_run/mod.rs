//! Keeps a run of the shrunk plan inside the run that found the violation, so that reports can tell the short story.

mod telling_lines;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use partita_reports::Report;
pub(super) use partita_stored_run::cause::SMALL_PLAN;
use partita_stored_run::cause::{self, Cause, Established};
use partita_stored_run::secrets::load_hidden;
use partita_stored_run::{FORMAT, RunFile, Summary};

use super::starts;
use crate::ending::{self, Hooks, Stage};
use crate::os::files;
use crate::os::own_executable::{command, from_here};
use crate::plan::{Plan, RunRequest};
use crate::run::observe::traffic;

/// Its folder, unless it belongs to a case.
pub(crate) const FOLDER: &str = "small-run";
/// How many of the last steps stand at the top of the report.
const STEPS_MAX: usize = 30;

/// Copies a failing run of a shrunk plan to `folder`, and writes its cause and its report. Returns the path of that.
///
/// `folder` lies in the original run, which may be `run` itself. Its report gets a link, if its [`SMALL_PLAN`] is this plan.
/// `passed` has the valid runs without each fault, by the fault's id in `run`.
///
/// # Errors
/// When a file can't be read or written.
pub(super) fn keep(
    run: &Path,
    plan: &Plan,
    folder: &Path,
    passed: &BTreeMap<u64, Vec<PathBuf>>,
) -> anyhow::Result<PathBuf> {
    let write = || {
        partita_stored_run::remove(folder)?;
        copy_run(run, folder)?;
        let mut summary: Summary = partita_stored_run::verdict(folder)?;
        let file = from_here(folder).join(RunFile::Plan.name()).display().to_string();
        summary.command = command(&["run".into(), "--plan".into(), file]);
        if plan.steps.is_some() {
            summary.facts.shrunk_steps = Some(lines(plan).join("\n"));
        }
        let history = partita_stored_run::history(folder)?.unwrap_or_default();
        if let Some(diagram) = traffic::diagram(folder, &summary, &history) {
            RunFile::Messages.write_json(folder, &diagram)?;
        }
        ending::end(folder, Stage::Decided(summary), &WithCause { plan, passed })?;
        anyhow::Ok(RunFile::Report.of(folder))
    };
    let report = write().inspect_err(|_| drop(partita_stored_run::remove_scratch(folder)))?;
    if let Some(original) = folder.parent().filter(|it| RunFile::Report.of(it).is_file()) {
        // The kept run is of use without the link, too.
        let _ = load_hidden(original).and_then(|it| partita_reports::write_loaded(&it));
    }
    Ok(report)
}

/// Adds the cause of the violation to the report of a kept run.
struct WithCause<'a> {
    plan: &'a Plan,
    passed: &'a BTreeMap<u64, Vec<PathBuf>>,
}

impl Hooks for WithCause<'_> {
    fn render(&self, report: &Report<'_>) -> anyhow::Result<()> {
        RunFile::Cause.write_pretty(&report.directory, &cause_of(report, self.plan, self.passed)?)?;
        // A report reads the cause when it is made.
        Ok(partita_reports::write_loaded(report).map(drop)?)
    }
}

fn cause_of(
    run: &partita_stored_run::Run,
    plan: &Plan,
    passed: &BTreeMap<u64, Vec<PathBuf>>,
) -> anyhow::Result<Cause> {
    let established = passed.iter().map(|(&fault, runs)| Established {
        fault,
        passed: runs.len() as u64,
    });
    let pinned = plan
        .faults
        .iter()
        .filter(|it| it.settings.text("event").is_some());
    let mut cause = Cause {
        format: FORMAT,
        plan_sha256: cause::digest(&plan.stored()?),
        established: established.filter(|it| it.passed > 0).collect(),
        pinned: pinned.map(|it| it.id).collect(),
        lines: Vec::new(),
    };
    cause.lines = telling_lines::find(run, passed, &partita_reports::cause::moments(run, &cause));
    Ok(cause)
}

/// The first start and the steps of a test case. Of a long one only the last, which show the violation.
pub(crate) fn lines(test_case: &Plan) -> Vec<String> {
    let mut steps = starts::steps_in_words(test_case.test_case().unwrap_or_default(), &test_case.variables);
    if let Some(earlier @ 2..) = steps.len().checked_sub(STEPS_MAX) {
        steps.splice(
            ..earlier,
            [format!("the first {earlier} steps of the plan, and then")],
        );
    }
    let first = starts::first(&test_case.variables).map(|it| format!("the first start has {it}"));
    first.into_iter().chain(steps).collect()
}

/// The kept run of this run's smallest plan.
pub(super) fn find(run: &Path) -> Option<PathBuf> {
    cause::kept_run(run).or_else(|| find_test_case(run))
}

/// Older builds kept only test cases, and without a cause.
fn find_test_case(run: &Path) -> Option<PathBuf> {
    let test_case = |file: PathBuf| {
        let plan = RunRequest::parse_file(&files::read(&file).ok()?).ok()?;
        Some((plan.steps?, plan.variables, plan.value_size, plan.seed))
    };
    let small = test_case(run.join(SMALL_PLAN))?;
    let is_kept = |folder: &PathBuf| {
        test_case(RunFile::Plan.of(folder)).as_ref() == Some(&small)
            && partita_stored_run::upgrade::is_kept_test_case(folder)
    };
    let folders = fs::read_dir(run).ok()?.flatten().map(|it| it.path());
    // A link could lead a bug report to pack files from outside the run.
    folders.filter(|it| !it.is_symlink()).filter(is_kept).max()
}

/// Leaves out what shrinking has put into the run.
fn copy_run(run: &Path, to: &Path) -> io::Result<()> {
    // Listed first, since the copy may come to lie among them.
    let entries = fs::read_dir(run)?.collect::<io::Result<Vec<_>>>()?;
    let is_result = |entry: &fs::DirEntry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        [FOLDER, SMALL_PLAN, RunFile::Repeats.name()].contains(&name.as_str()) || name.starts_with("case-")
    };
    fs::create_dir(to)?;
    partita_stored_run::close_directory(to)?;
    entries
        .iter()
        .filter(|it| !is_result(it))
        .try_for_each(|it| copy(it, to))
}

/// Hard links spare the space of a store's data.
fn copy(entry: &fs::DirEntry, into: &Path) -> io::Result<()> {
    let (kind, from, to) = (entry.file_type()?, entry.path(), into.join(entry.file_name()));
    if kind.is_dir() {
        fs::create_dir(&to)?;
        fs::read_dir(from)?.try_for_each(|it| copy(&it?, &to))?;
    } else if kind.is_symlink() {
        std::os::unix::fs::symlink(fs::read_link(from)?, to)?;
    } else if kind.is_file() && fs::hard_link(&from, &to).is_err() {
        fs::copy(from, to)?;
    }
    Ok(())
}
