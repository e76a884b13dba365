//! Gets the results to compare: reads them from runs and matrix runs, or runs targets and builds.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;
use partita_checker::Verdict;
use partita_stored_run::RunFile;

use super::measurements::Side;
use crate::plan::{DRAWN_INTERVAL_MS, ParseOptions, Plan};
use crate::registry::target_and_fault_lookup;
use crate::results::matrix;
use crate::run::subprocess;
use crate::verdict::failure::{Failure, usage};

const INTERVAL: &str = "--nemesis-interval";

/// What to compare.
#[derive(clap::Args)]
pub(crate) struct Sides {
    /// Directories of runs or of matrix runs, targets, or builds of this program (paths); the first is compared with each of
    /// the others. Targets and builds are run in turn, with the same load and faults
    #[arg(required = true, num_args = 2..)]
    sides: Vec<String>,
    /// Number of runs per target or build
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..))]
    runs: u64,
    /// The first seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Where to create the run directories
    #[arg(long, default_value = "runs/comparing")]
    runs_dir: PathBuf,
    /// More arguments for each `partita run`
    #[arg(last = true)]
    options: Vec<String>,
}

/// What an argument names.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Run,
    MatrixRun,
    Target,
    Build,
}

fn kind(word: &str) -> Result<Kind, Failure> {
    match Path::new(word) {
        path if RunFile::Plan.of(path).is_file() => Ok(Kind::Run),
        path if path.join(matrix::FILE).is_file() => Ok(Kind::MatrixRun),
        _ if target_and_fault_lookup::is_target(word) => Ok(Kind::Target),
        path if path.is_file() => Ok(Kind::Build),
        _ => Err(usage!(
            "`{word}` is not a run, a matrix run, a target (see `partita list targets`) or a program"
        )),
    }
}

/// Whether a build has the option. One without it keeps the drawn times anyway.
fn has_interval(build: &Command) -> bool {
    // An unknown option is refused before `--help` is reached.
    let help = Command::new(build.get_program())
        .args(["run", INTERVAL, "1s", "--help"])
        .output();
    help.is_ok_and(|help| help.status.success())
}

impl Sides {
    /// The results of each side. `progress` gets a line for each run, and `warn` one for each that fails.
    pub(crate) fn measure(
        &self,
        parse: ParseOptions,
        progress: fn(&str),
        warn: fn(&str),
    ) -> Result<Vec<Side>, Failure> {
        let kinds: Result<Vec<Kind>, _> = self.sides.iter().map(|word| kind(word)).collect();
        let mut kinds = kinds?;
        kinds.dedup();
        let read = match kinds[..] {
            [Kind::Run] => Side::of_run,
            [Kind::MatrixRun] => Side::of_matrix_run,
            [kind] => return self.run(kind, parse, progress, warn),
            _ => {
                return Err(usage!(
                    "can't compare different kinds: give only runs, only matrix runs, only targets or only builds"
                ));
            }
        };
        let read = |word: &String| read(Path::new(word)).map_err(Failure::Usage);
        self.sides.iter().map(read).collect()
    }

    /// Runs every side with every seed. The order is reversed each time, so that a machine that becomes slower or faster
    /// favours no side.
    fn run(
        &self,
        kind: Kind,
        parse: ParseOptions,
        progress: fn(&str),
        warn: fn(&str),
    ) -> Result<Vec<Side>, Failure> {
        // The user's words go on unchanged, since another build may have other defaults.
        let words = |side: &str, seed: u64| {
            let mut words = vec!["run".to_owned()];
            words.extend((kind == Kind::Target).then(|| side.to_owned()));
            words.extend(self.options.iter().cloned());
            words.extend(["--seed".to_owned(), seed.to_string()]);
            words
        };
        let reserved: &[&str] = match kind {
            Kind::Target => &["target", "seed"],
            _ => &["seed"],
        };
        let mut request = parse(&self.options, reserved).map_err(Failure::Usage)?;
        request.seed = Some(self.seed);
        let mut sides = Vec::new();
        for name in &self.sides {
            if kind == Kind::Target {
                request.target.clone_from(name);
            }
            let plan = Plan::new(request.clone());
            sides.push((Side::new(name), plan.map_err(Failure::Usage)?));
        }
        let is_paced = sides.iter().any(|(_, plan)| plan.is_paced);
        for number in 0..self.runs {
            let seed = self.seed.wrapping_add(number);
            let mut order: Vec<_> = sides.iter_mut().collect();
            if number % 2 == 1 {
                order.reverse();
            }
            for (side, plan) in order {
                let program = match kind {
                    Kind::Build => Command::new(
                        std::path::absolute(&side.name).context("can't resolve the path of the build")?,
                    ),
                    _ => subprocess::partita()?,
                };
                let mut words = words(&side.name, seed);
                // All sides get the same faults at the same times: at its own pace, a slow one would get fewer.
                if is_paced && (kind == Kind::Target || has_interval(&program)) {
                    words.extend([INTERVAL.to_owned(), format!("{DRAWN_INTERVAL_MS}ms")]);
                }
                let run = format!("{} with seed {seed}", side.name);
                let timeout = subprocess::run_timeout(plan);
                match subprocess::run_program(program, &words, timeout, &self.runs_dir) {
                    Ok(outcome) => {
                        if let Err(error) = side.add_run(&format!("seed {seed}"), &outcome) {
                            warn(&format!("can't measure {run}: {error:#}"));
                        }
                        progress(&format!(
                            "{run}: {}, {:.0} ok/s",
                            outcome.verdict, outcome.rate.ok
                        ));
                    }
                    // One broken run must not spoil the others.
                    Err(error) => {
                        side.judged(Verdict::HarnessFailure);
                        warn(&format!("{run} broke: {error:#}"));
                    }
                }
            }
        }
        Ok(sides.into_iter().map(|(side, _)| side).collect())
    }
}
