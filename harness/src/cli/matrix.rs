//! `partita matrix FILE.toml`: many runs, one verdict.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::Context;
use partita_checker::Verdict;

use super::clean::remove_old;
use super::overview::{self, add_failure_to_step_summary, add_to_step_summary};
use super::{Failure, print, print_json, run_options, say, simulate, units};
use crate::matrix::{self, MatrixOptions, Parsers, on_machines, scheduler};
use crate::os::files;
use crate::plan::RunRequest;
use crate::remote::{Machines, Progress, send_results};
use crate::results::markdown;
use crate::results::matrix::summary::{MatrixSummary, json};
use crate::results::matrix::{MatrixDir, MatrixRun};
use crate::results::test::{Kind, TestResult};
use crate::run::directory::retention::Retention;
use crate::text::units::stamp;
use crate::verdict::failure::usage;

pub(crate) const PARSERS: Parsers = Parsers {
    run: run_options::parse,
    simulation: simulate::check,
};

/// Arguments of `matrix`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    matrix: MatrixOptions,
    #[command(flatten)]
    machines: Machines,
    /// After the matrix run, wait this long for it to be fetched: the files of a pod go when it ends
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    linger: Option<Duration>,
    /// The directory to create for the results [default: runs/night-TIME]
    #[arg(long, conflicts_with = "resume")]
    dir: Option<PathBuf>,
    /// Where to create the directory of the results, unless --dir names it
    #[arg(long, default_value = "runs")]
    runs_dir: PathBuf,
    /// Continue the matrix run in this directory, which was interrupted
    #[arg(long, value_name = "DIR")]
    resume: Option<PathBuf>,
    /// List the tests without running them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    keep: Retention,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    run(arguments).inspect_err(|failure| add_failure_to_step_summary("matrix", failure))
}

fn run(arguments: &Arguments) -> Result<Verdict, Failure> {
    let mut dir = match &arguments.resume {
        Some(directory) if arguments.dry_run => {
            let dir = MatrixDir::read(directory).map_err(Failure::Usage)?;
            print(&list(&dir.matrix, &dir.to_do()));
            return Ok(Verdict::Valid);
        }
        Some(directory) => {
            let dir = MatrixDir::resume(directory).map_err(Failure::Usage)?;
            check_data_loss(&dir.matrix).inspect_err(|failure| drop(write_broken(&dir, failure)))?;
            dir
        }
        None => {
            let machines = &arguments.machines;
            // What this machine lacks says nothing about the others.
            let warn = if machines.are_remote() {
                |_: &str| {}
            } else {
                say as fn(&str)
            };
            let matrix = matrix::plan(&arguments.matrix, PARSERS, warn).map_err(Failure::Usage)?;
            let work = on_machines::work(machines, &arguments.matrix, &matrix).map_err(Failure::Usage)?;
            let job = machines.job(&work).map_err(Failure::Usage)?;
            if arguments.dry_run {
                match job {
                    Some(job) => print(&format!("{job:#}\n")),
                    None => print(&list(&matrix, &Vec::from_iter(0..matrix.tests.len()))),
                }
                return Ok(Verdict::Valid);
            }
            check_data_loss(&matrix)?;
            let given = arguments.dir.as_deref();
            if machines.are_remote() {
                let report = |progress: Progress<'_>| match progress {
                    Progress::Note(note) => say(&note),
                    Progress::Arrived(shard, name, text) => {
                        let done = serde_json::from_str::<TestResult>(text)
                            .ok()
                            .filter(|_| name.starts_with("cells"));
                        if let Some(done) = done.filter(|done| !done.unfinished && !arguments.json) {
                            say(&line(&format!("shard {shard}"), &done));
                        }
                    }
                };
                let dir = in_new_directory(given, &arguments.runs_dir, |directory| {
                    Ok(on_machines::run(
                        machines,
                        &work,
                        job.as_ref(),
                        directory,
                        &report,
                    )?)
                })?;
                return finish(arguments, &dir);
            }
            in_new_directory(given, &arguments.runs_dir, |directory| {
                MatrixDir::create(directory, matrix::earlier::take_over(matrix, directory))
                    .map_err(Failure::Usage)
            })?
        }
    };
    let all = dir.matrix.tests.len();
    if !arguments.json {
        let left = dir.to_do().len();
        say(&format!(
            "{left} of {all} tests to do, seed {}, {} at a time, in {}",
            dir.matrix.seed,
            dir.matrix.jobs,
            dir.directory.display()
        ));
    }
    let requests = stored_requests(&dir);
    let ran = scheduler::run_all(&mut dir, &requests, &|number, done| {
        if !arguments.json {
            say(&line(&format!("{}/{all}", number + 1), done));
        }
    });
    let finished = ran.map_err(Failure::from).and_then(|()| finish(arguments, &dir));
    finished.or_else(|failure| match write_broken(&dir, &failure) {
        summary if summary.verdict == Verdict::Invalid => Ok(show(&dir, &summary, arguments.json)),
        _ => Err(failure),
    })
}

/// Writes the pages of a matrix run that can't go on, but no `result.json`, since it can be resumed. A violation outranks the failure.
fn write_broken(dir: &MatrixDir, failure: &Failure) -> MatrixSummary {
    let (mut matrix, why) = (MatrixSummary::of(dir), failure.message());
    match matrix.verdict {
        Verdict::Invalid => matrix.reason += &format!("; and then the matrix run broke: {why}"),
        _ => (matrix.verdict, matrix.reason) = (Verdict::HarnessFailure, why),
    }
    if let Err(error) = matrix.overview(dir).write() {
        say(&format!("warning: {error:#}"));
    }
    matrix
}

/// What the remaining runs of a matrix run ask for. A run whose words are wrong says so itself, and fails only its own test.
fn stored_requests(dir: &MatrixDir) -> BTreeMap<usize, RunRequest> {
    let request = |number: usize| {
        let test = &dir.matrix.tests[number];
        let words = test.tries.first().filter(|_| test.kind == Kind::Run)?;
        Some((number, run_options::parse_command(words).ok()?))
    };
    dir.to_do().into_iter().filter_map(request).collect()
}

fn check_data_loss(matrix: &MatrixRun) -> Result<(), Failure> {
    let commands = matrix.tests.iter().filter_map(|test| test.tries.first());
    let mut requests = commands.filter_map(|words| run_options::parse_command(words).ok());
    (requests.try_for_each(|it| crate::plan::data_loss::check_request(&it))).map_err(Failure::Usage)
}

fn finish(arguments: &Arguments, dir: &MatrixDir) -> Result<Verdict, Failure> {
    let verdict = conclude(dir, arguments.json)?;
    // Old matrix runs that can't be removed do not change the verdict of this one.
    if let Err(error) = remove_others(arguments, dir) {
        say(&format!("warning: {error:#}"));
    }
    send_results::linger(&dir.directory, arguments.linger.unwrap_or_default());
    Ok(verdict)
}

/// Makes a matrix run in the given directory, which must not exist, or else in one below `runs` that is named after the time.
pub(super) fn in_new_directory(
    given: Option<&Path>,
    runs: &Path,
    make: impl FnOnce(&Path) -> Result<MatrixDir, Failure>,
) -> Result<MatrixDir, Failure> {
    if let Some(directory) = given {
        return match directory.symlink_metadata() {
            Ok(_) => Err(usage!(
                "`{}` exists: name a new directory with --dir",
                directory.display()
            )),
            Err(_) => make(directory),
        };
    }
    let name = format!("night-{}", stamp(SystemTime::now()));
    let directory = std::fs::create_dir_all(runs)
        .and_then(|()| files::create_unique(runs, &name))
        .map_err(|error| {
            usage!(
                "can't create `{}`: {error}; name another directory with --dir",
                runs.join(&name).display()
            )
        })?;
    // This removes it only if it is empty.
    make(&directory).inspect_err(|_| drop(std::fs::remove_dir(&directory)))
}

/// Writes the reports of a matrix run that is over, and prints its result.
pub(super) fn conclude(dir: &MatrixDir, as_json: bool) -> Result<Verdict, Failure> {
    let summary = MatrixSummary::of(dir);
    summary.write(dir)?;
    Ok(show(dir, &summary, as_json))
}

fn show(dir: &MatrixDir, summary: &MatrixSummary, as_json: bool) -> Verdict {
    if as_json {
        print_json(&json(dir, summary));
    } else {
        super::print_painted(&overview::text(&summary.overview(dir)));
    }
    add_to_step_summary(|| markdown::markdown(&summary.overview(dir)));
    summary.verdict
}

fn remove_others(arguments: &Arguments, dir: &MatrixDir) -> anyhow::Result<()> {
    let directory =
        std::path::absolute(&dir.directory).context("can't resolve the path of the matrix run")?;
    match directory.parent() {
        Some(matrix_runs) => remove_old(&arguments.keep, matrix_runs, Some(&directory)).map(drop),
        None => Ok(()),
    }
}

/// The tests to run, for `--dry-run`.
fn list(matrix: &MatrixRun, to_do: &[usize]) -> String {
    let tests: Vec<_> = to_do.iter().map(|&number| &matrix.tests[number]).collect();
    let names: String = tests.iter().map(|test| format!("{}\n", test.name)).collect();
    let load: u64 = tests.iter().map(|test| test.load_ms).sum();
    let canaries = tests.iter().filter(|test| test.canary.is_some()).count();
    names
        + &format!(
            "{}, including {}; at least {} min of load, {} at a time\n",
            units::counted(tests.len() as u64, "test"),
            match canaries {
                0 => "no canary".to_owned(),
                1 => "1 canary".to_owned(),
                _ => format!("{canaries} canaries"),
            },
            load.div_ceil(60_000),
            matrix.jobs
        )
}

/// The result of a test, in one line.
fn line(place: &str, done: &TestResult) -> String {
    let TestResult {
        name,
        verdict,
        reason,
        ..
    } = done;
    let sign = if *verdict == Verdict::Valid {
        "ok  "
    } else {
        "FAIL"
    };
    format!(
        "{sign} [{place}] {name}: {verdict} ({reason}) {} s",
        done.seconds as u64
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::tests::pretty;
    use crate::results::matrix::summary::tests::sample_matrix_run;
    use crate::text::console;
    use crate::text::documented_formats::assert_documented;

    #[test]
    fn a_matrix_run_as_text_and_json() {
        let home = tempfile::tempdir().unwrap();
        let dir = sample_matrix_run(home.path());
        let summary = MatrixSummary::of(&dir);
        let fixed = |text: String| text.replace(&home.path().display().to_string(), "nights");
        let result = json(&dir, &summary);
        assert_documented("result.json", &result);
        insta::assert_snapshot!("night-json", fixed(pretty(&result)));
        let tests = &dir.matrix.tests;
        let lines = dir
            .done
            .iter()
            .map(|(&number, done)| line(&format!("{}/{}", number + 1, tests.len()), done) + "\n");
        let text = list(&dir.matrix, &[0, 1, 2, 3])
            + &lines.collect::<String>()
            + &overview::text(&summary.overview(&dir));
        // The size depends on the length of the directory's name.
        let (text, size) = (
            fixed(console::plain(&text)),
            units::size(files::size(&dir.directory).unwrap()),
        );
        insta::assert_snapshot!("night-text", text.replace(&size, "SIZE"));
        let plan = serde_json::to_value(&dir.matrix).unwrap();
        insta::assert_snapshot!("night-plan-json", pretty(&plan));
    }
}
