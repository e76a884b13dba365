//! Runs a matrix of targets, workloads, faults and seeds. The results are stored as a [matrix run](crate::results::matrix).
//!
//! - [`config`]: the TOML file that lists what to run. [`toml_line_numbers`]: errors with its line numbers.
//! - [`canary`]: runs with a deliberate bug that must be found.
//! - [`earlier`]: what a matrix run takes over from the one before it.
//! - [`scheduler`]: runs all tests: in which order, how many at a time, and until when.
//! - [`run_test`]: runs one test as a child process. [`test_verdict`]: judges its attempts.
//! - [`adoption`]: the failures that a kill or a full disk has kept from being recorded.
//! - [`on_machines`]: runs the shards of a matrix run on other machines.

mod adoption;
mod canary;
mod config;
pub(crate) mod earlier;
pub(crate) mod on_machines;
mod run_test;
pub(crate) mod scheduler;
mod test_verdict;
mod toml_line_numbers;

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::Context;
use humantime::format_rfc3339_seconds;

use crate::os::files;
use crate::plan;
use crate::registry::target_and_fault_lookup;
use crate::results::matrix::{FORMAT, MatrixRun};
use crate::results::shards::Shard;
use crate::results::test::{Kind, MatrixTest};
use crate::run::cluster::program_fingerprints;
use crate::text::units;
pub(crate) use toml_line_numbers::Parsers;

/// The plan that runs on any machine.
const BUILT_IN: &str = include_str!("../../nightly.toml");

/// The options of a new matrix run.
#[derive(clap::Args)]
pub(crate) struct MatrixOptions {
    /// The file that lists what to run [default: nightly.toml if it exists, or else the built-in plan]
    #[arg(conflicts_with = "resume")]
    file: Option<PathBuf>,
    /// Run only a part of the tests, such as 3/8; `auto` or `auto/8` takes the number from Kubernetes, Slurm or GitLab. All
    /// parts of a matrix run need the same --seed
    #[arg(long, conflicts_with = "resume", value_parser = Shard::from_option)]
    shard: Option<Shard>,
    /// The seed of everything random
    #[arg(long, conflicts_with = "resume", default_value = "random", value_parser = plan::seed)]
    seed: u64,
    /// Start no more runs after this time; overrides the file
    #[arg(long, conflicts_with = "resume", value_parser = units::duration)]
    time_budget: Option<Duration>,
    /// Number of clusters that run side by side [default: one per four cores, so that they do not disturb each other]
    #[arg(long, conflicts_with = "resume", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
}

impl MatrixOptions {
    fn path(&self) -> &Path {
        self.file.as_deref().unwrap_or(Path::new("nightly.toml"))
    }

    /// The text of the matrix; none for the built-in plan.
    fn text(&self) -> anyhow::Result<Option<String>> {
        (self.file.is_some() || self.path().exists())
            .then(|| files::read(self.path()))
            .transpose()
    }
}

/// Expands the matrix into the tests of a new matrix run. `warn` gets a line for each system that is left out.
pub(crate) fn plan(options: &MatrixOptions, parsers: Parsers, warn: fn(&str)) -> anyhow::Result<MatrixRun> {
    let (seed, path, own) = (options.seed, options.path(), options.text()?);
    let text = own.as_deref().unwrap_or(BUILT_IN);
    let mut matrix = config::parse(path, text, seed, options.shard, parsers)?;
    let mut plan = crc32fast::Hasher::new();
    plan.update(text.as_bytes());
    if own.is_none() {
        // Machines that leave out different systems don't run the same plan, whichever shard has those tests.
        for (target, why) in missing(&config::parse(path, text, seed, None, parsers)?.tests) {
            warn(&format!("left out: {why}"));
            matrix.tests.retain(|test| !is_run_of(test, &target));
            plan.update(target.as_bytes());
        }
    }
    let build = options
        .shard
        .map(|_| program_fingerprints::sum(Path::new("/proc/self/exe")));
    let build = build
        .transpose()
        .context("can't read this program for its checksum")?;
    let budget = options.time_budget.or(matrix.time_budget);
    Ok(MatrixRun {
        format: FORMAT,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        file: path.display().to_string(),
        started: format_rfc3339_seconds(SystemTime::now()).to_string(),
        seed,
        shard: options.shard.map(|shard| shard.to_string()),
        plan: build.map(|_| format!("{:08x}", plan.finalize())),
        build: build.map(|sum| format!("{sum:08x}")),
        time_budget_ms: budget.map(|budget| u64::try_from(budget.as_millis()).unwrap_or(u64::MAX)),
        retries: matrix.retries,
        shrink_time_ms: u64::try_from(matrix.shrink_time.as_millis()).unwrap_or(u64::MAX),
        jobs: options.jobs.map_or_else(scheduler::jobs_by_default, usize::from),
        tests: matrix.tests,
        ..MatrixRun::default()
    })
}

fn is_run_of(test: &MatrixTest, target: &str) -> bool {
    test.kind == Kind::Run && test.target == target
}

/// The targets of these tests that aren't installed, each with the reason.
fn missing(tests: &[MatrixTest]) -> Vec<(String, String)> {
    let targets = target_and_fault_lookup::targets();
    let used = targets.filter(|target| tests.iter().any(|test| is_run_of(test, target.name())));
    used.filter_map(|target| {
        let why = target.locate(&partita_targets::Options::default()).err()?;
        Some((target.name().to_owned(), why.to_string()))
    })
    .collect()
}
