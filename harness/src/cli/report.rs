//! `partita report RUN`: writes the report of a run again, a bug report, or a copy without secrets.

use std::path::{Path, PathBuf};
use std::process::Command;

use partita_checker::Verdict;
use partita_reports::Report;
use partita_stored_run::evidence::Extent;
use partita_stored_run::{LoadError, Run};

use super::{Failure, print};
use crate::check::{judge_as_it_was, models_of};
use crate::ending::{self, Hooks, Stage};
use crate::os::output::{Kind, Output};
use crate::verdict::failure::usage;

/// Arguments of `report`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The run directory
    #[arg(default_value = "runs/latest")]
    run: PathBuf,
    /// Open the report in a browser: the program in BROWSER, or else the system's
    #[arg(long)]
    open: bool,
    /// Print the summary as Markdown instead of the path of the report
    #[arg(long)]
    markdown: bool,
    /// Write a drawing of the clearest anomaly to this file (`anomaly.svg` beside the report is the same)
    #[arg(long)]
    svg: Option<PathBuf>,
    /// Write what a maintainer needs into this directory: a page of Markdown for a tracker, and an archive that repeats the run
    #[arg(long, value_name = "DIR", conflicts_with = "markdown")]
    bug_report: Option<PathBuf>,
    /// Copy the directory of a run, a hunt or a matrix run into this new directory, without its secrets
    #[arg(long, value_name = "DIR", conflicts_with_all = ["open", "markdown", "svg", "bug_report"])]
    export: Option<PathBuf>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    if let Some(to) = &arguments.export {
        return export(&arguments.run, to);
    }
    let drawing = (arguments.svg.as_ref()).map(|file| Output::claim(file, Kind::Drawing, &[]));
    let drawing = drawing.transpose().map_err(Failure::Usage)?;
    let mut run = partita_stored_run::load(&arguments.run).map_err(failure)?;
    run = with_judgement(run).map_err(Failure::Usage)?;
    partita_stored_run::secrets::hide(&mut run, &mut Vec::new());
    let report = Report::of(&run);
    let path = report.write().map_err(failure)?;
    if let Some(output) = drawing {
        output.write(partita_reports::svg(&run).ok_or_else(|| usage!("the run has no anomaly to draw"))?)?;
    }
    if let Some(directory) = &arguments.bug_report {
        bug_report(&report, directory)?;
    } else if arguments.markdown {
        print(&report.markdown());
    } else {
        print(&format!("{}\n", path.display()));
    }
    if arguments.open {
        open(&path)?;
    }
    Ok(Verdict::Valid)
}

fn export(from: &Path, to: &Path) -> Result<Verdict, Failure> {
    let source = from.canonicalize().ok().filter(|it| it.is_dir());
    let source = source.ok_or_else(|| usage!("`{}` is not a directory", from.display()))?;
    let cannot = |error| {
        usage!(
            "--export: `{}` can't be made: {error}; name a new directory",
            to.display()
        )
    };
    let absolute = std::path::absolute(to).map_err(cannot)?;
    let nearest = absolute.ancestors().find_map(|it| it.canonicalize().ok());
    if nearest.is_some_and(|it| it.starts_with(&source)) {
        return Err(usage!(
            "--export: `{}` lies in `{}`; name a directory beside it",
            to.display(),
            from.display()
        ));
    }
    crate::os::files::create_new(to).map_err(cannot)?;
    for left_out in partita_stored_run::export(&source, to).map_err(failure)? {
        if left_out.path == source {
            let _ = std::fs::remove_dir(to);
            return Err(usage!("--export: {left_out}"));
        }
        super::say(&format!(
            "warning: {}",
            partita_history::printable(&left_out.to_string())
        ));
    }
    print(&format!("{}\n", to.display()));
    Ok(Verdict::Valid)
}

/// Judges a run that has no verdict, or one that does not say when and where its violations were. Scripts are never run, so their runs
/// stay as they are.
fn with_judgement(mut run: Run) -> anyhow::Result<Run> {
    let lacks_list = run.summary.verdict == Verdict::Invalid && run.summary.violations.is_empty();
    if run.judged && !(lacks_list && run.plan.is_some()) {
        return Ok(run);
    }
    let stored = partita_stored_run::open(&run.directory)?;
    if !run.judged && stored.evidence.extent == Extent::Whole && models_of(&stored).is_some() {
        return Ok(ending::end(&run.directory, Stage::Recorded(run.history), &RenderedLater)?.run);
    }
    // Without a judgement, the report still shows what the run has recorded.
    let Some(Ok(judgement)) = judge_as_it_was(&stored, &run.history, |_| {}) else {
        return Ok(run);
    };
    let summary = &judgement.summary;
    if summary.verdict == Verdict::Invalid && run.judged {
        (run.summary.violations, run.summary.details) =
            (judgement.summary.violations, judgement.summary.details);
    } else if summary.verdict == Verdict::Invalid {
        // The run may still be going on, so nothing is stored.
        run.summary = judgement.summary;
    }
    Ok(run)
}

/// The command renders each run itself, whether it has just judged it or not.
struct RenderedLater;

impl Hooks for RenderedLater {
    fn render(&self, _: &Report<'_>) -> anyhow::Result<()> {
        Ok(())
    }
}

fn open(report: &Path) -> Result<(), Failure> {
    let usual = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    let browser = std::env::var_os("BROWSER")
        .filter(|it| !it.is_empty())
        .unwrap_or_else(|| usual.into());
    // The tab should keep its run when `runs/latest` moves on.
    let ended = report
        .canonicalize()
        .and_then(|report| Command::new(&browser).arg(report).status());
    let why = match ended {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    Err(usage!(
        "`{}` could not open the report: {why}; set BROWSER to your browser's program",
        browser.display()
    ))
}

#[cfg(target_os = "linux")]
fn bug_report(report: &Report<'_>, directory: &Path) -> Result<(), Failure> {
    use partita_history::printable;

    let written = crate::reproduce::bug_report::write(report, directory)?;
    for warning in &written.warnings {
        super::say(&format!("warning: {}", printable(warning)));
    }
    for file in &written.packed {
        super::say(&format!("packed {}", printable(&file.to_string_lossy())));
    }
    print(&format!(
        "{}\n{}\n",
        written.page.display(),
        written.archive.display()
    ));
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn bug_report(_: &Report<'_>, _: &Path) -> Result<(), Failure> {
    Err(usage!(
        "--bug-report needs Linux: use it on the machine of the run, which has its programs"
    ))
}

fn failure(error: LoadError) -> Failure {
    match error {
        LoadError::Io { .. } => Failure::Harness(error.into()),
        error => Failure::usage(error),
    }
}
