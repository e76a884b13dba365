//! Gets the results to compare: reads them from runs, matrix runs and hunts, or runs targets, releases and builds.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail, ensure};
use partita_checker::Verdict;
use partita_stored_run::RunFile;

use super::conclusion::Comparison;
use super::findings::{Trials, Troubles};
use super::measurements::Side;
use super::releases::Release;
use crate::plan::{DRAWN_INTERVAL_MS, ParseOptions, Plan, RunRequest};
use crate::registry::target_and_fault_lookup;
use crate::results::matrix;
use crate::run::subprocess;
use crate::search::hunt::directory::HuntDir;
use crate::verdict::failure::{Failure, usage};

const INTERVAL: &str = "--nemesis-interval";

/// What to compare.
#[derive(clap::Args)]
pub(crate) struct Sides {
    /// Directories of runs, of matrix runs or of two hunts, targets, or builds of this program (paths); the first is compared
    /// with each of the others. Targets and builds are run in turn, with the same load and faults. For two releases, name their
    /// target twice, and end with `-- --binary OLD --binary-b NEW`
    #[arg(required = true, num_args = 2..)]
    sides: Vec<String>,
    /// Number of runs per target, release or build, and of tries of each finding on each side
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
    Hunt,
    Target,
    Build,
}

fn kind(word: &str) -> Result<Kind, Failure> {
    match Path::new(word) {
        path if RunFile::Plan.of(path).is_file() => Ok(Kind::Run),
        path if path.join(matrix::FILE).is_file() => Ok(Kind::MatrixRun),
        path if HuntDir::exists(path) => Ok(Kind::Hunt),
        _ if target_and_fault_lookup::is_target(word) => Ok(Kind::Target),
        path if path.is_file() => Ok(Kind::Build),
        _ => Err(usage!(
            "`{word}` is not a run, a matrix run, a hunt, a target (see `partita list targets`) or a program"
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

/// If a target is named twice: its two releases. Their requests get one program each, so that no node changes it.
fn releases(requests: &mut [RunRequest]) -> anyhow::Result<Option<[Release; 2]>> {
    let target = |it: &RunRequest| {
        Path::new(&it.target)
            .canonicalize()
            .unwrap_or_else(|_| it.target.clone().into())
    };
    if BTreeSet::from_iter(requests.iter().map(target)).len() == requests.len() {
        return Ok(None);
    }
    let how = "to compare two releases, name only their target twice, and end with `-- --binary OLD --binary-b NEW`";
    let [a, b] = requests else {
        bail!("a target would be compared with itself: {how}");
    };
    ensure!(
        a.binary_b.is_some(),
        "a target would be compared with itself: {how}"
    );
    (b.binary, b.binary_b) = (a.binary_b.take(), None);
    b.target.clone_from(&a.target);
    let release = |it: &RunRequest, letter| {
        let release = Plan::new(it.clone()).and_then(Release::new);
        release.with_context(|| format!("side {letter}, whose nodes all keep one program"))
    };
    let (a, b) = (release(a, "A")?, release(b, "B")?);
    ensure!(
        !a.is_same(&b),
        "both sides would run {}: give --binary-b another release",
        a.name()
    );
    Ok(Some([a, b]))
}

impl Sides {
    /// The results of each side. `progress` gets a line for each run, and `warn` one for each that fails.
    pub(crate) fn measure(
        &self,
        parse: ParseOptions,
        progress: fn(&str),
        warn: fn(&str),
    ) -> Result<Comparison, Failure> {
        let kinds: Result<Vec<Kind>, _> = self.sides.iter().map(|word| kind(word)).collect();
        let mut kinds = kinds?;
        kinds.dedup();
        let read = match kinds[..] {
            [Kind::Run] => Side::of_run,
            [Kind::MatrixRun] => Side::of_matrix_run,
            [Kind::Hunt] => return self.of_hunts(parse, progress, warn),
            [kind] => return self.run(kind, parse, progress, warn),
            _ => {
                return Err(usage!(
                    "can't compare different kinds: give only runs, only matrix runs, only hunts, only targets or only builds"
                ));
            }
        };
        let read = |word: &String| read(Path::new(word)).map_err(Failure::Usage);
        let sides: Result<Vec<Side>, _> = self.sides.iter().map(read).collect();
        Ok(Comparison::of(sides?))
    }

    fn of_hunts(
        &self,
        parse: ParseOptions,
        progress: fn(&str),
        warn: fn(&str),
    ) -> Result<Comparison, Failure> {
        let ([a, b], []) = (&self.sides[..], &self.options[..]) else {
            return Err(usage!(
                "give two hunts, and no options of `run`: each hunt has its own"
            ));
        };
        let read = |name: &str| {
            let release = Release::of_hunt(Path::new(name), parse);
            release
                .with_context(|| format!("the hunt in `{name}`"))
                .map_err(Failure::Usage)
        };
        let releases = [read(a)?, read(b)?];
        let sides = self.sides.iter().zip(&releases);
        let comparison = Comparison {
            sides: Vec::from_iter(
                sides.map(|(hunt, it)| Side::new(&format!("{hunt}, a hunt of {}", it.name()))),
            ),
            has_one_program: releases[0].is_same(&releases[1]),
            untested: Vec::from_iter((0..2).filter(|&at| releases[at].is_untested)),
            ..Comparison::default()
        };
        Ok(self.with_findings(comparison, &releases, progress, warn))
    }

    fn with_findings(
        &self,
        mut comparison: Comparison,
        sides: &[Release; 2],
        progress: fn(&str),
        warn: fn(&str),
    ) -> Comparison {
        let trials = Trials {
            sides,
            runs: self.runs,
            runs_dir: &self.runs_dir,
            progress,
            warn,
        };
        comparison.findings = Some(trials.make(&mut comparison.troubles));
        comparison
    }

    /// Runs every side with every seed. The order is reversed each time, so that a machine that becomes slower or faster
    /// favours no side.
    fn run(
        &self,
        kind: Kind,
        parse: ParseOptions,
        progress: fn(&str),
        warn: fn(&str),
    ) -> Result<Comparison, Failure> {
        let reserved: &[&str] = match kind {
            Kind::Target => &["target", "seed"],
            _ => &["seed"],
        };
        let mut request = parse(&self.options, reserved).map_err(Failure::Usage)?;
        request.seed = Some(self.seed);
        let mut requests = vec![request; self.sides.len()];
        let mut releases = None;
        if kind == Kind::Target {
            for (request, name) in requests.iter_mut().zip(&self.sides) {
                request.target.clone_from(name);
            }
            releases = self::releases(&mut requests).map_err(Failure::Usage)?;
        }
        let plans: anyhow::Result<Vec<Plan>> = requests.iter().cloned().map(Plan::new).collect();
        let plans = plans.map_err(Failure::Usage)?;
        let mut sides = match &releases {
            Some(releases) => Vec::from_iter(releases.iter().map(|it| Side::new(&it.name()))),
            None => Vec::from_iter(self.sides.iter().map(|it| Side::new(it))),
        };
        let (is_paced, mut troubles) = (plans.iter().any(|it| it.is_paced), Troubles::default());
        for number in 0..self.runs {
            let seed = self.seed.wrapping_add(number);
            let mut order = Vec::from_iter(sides.iter_mut().enumerate());
            if number % 2 == 1 {
                order.reverse();
            }
            for (at, side) in order {
                requests[at].seed = Some(seed);
                let (program, mut words) = match kind {
                    Kind::Build => {
                        let path =
                            std::path::absolute(&side.name).context("can't resolve the path of the build")?;
                        // The user's words go on unchanged, since another build may have other defaults.
                        let seed = ["--seed".to_owned(), seed.to_string()];
                        (
                            Command::new(path),
                            [&["run".to_owned()], &self.options[..], &seed].concat(),
                        )
                    }
                    _ => (subprocess::partita()?, requests[at].words()),
                };
                // All sides get the same faults at the same times: at its own pace, a slow one would get fewer.
                if is_paced && (kind == Kind::Target || has_interval(&program)) {
                    words.extend([INTERVAL.to_owned(), format!("{DRAWN_INTERVAL_MS}ms")]);
                }
                let run = format!("{} with seed {seed}", side.name);
                let timeout = subprocess::run_timeout(&plans[at]);
                let outcome = match subprocess::run_program(program, &words, timeout, &self.runs_dir) {
                    Ok(outcome) => outcome,
                    // One broken run must not spoil the others.
                    Err(error) => {
                        side.judged(Verdict::HarnessFailure);
                        troubles.add(Verdict::HarnessFailure);
                        let taken = (kind == Kind::Build).then_some(", as a build of Partita,");
                        warn(&format!("{run}{} broke: {error:#}", taken.unwrap_or_default()));
                        continue;
                    }
                };
                troubles.add(outcome.verdict);
                if let Err(error) = side.add_run(&format!("seed {seed}"), &outcome) {
                    warn(&format!("can't measure {run}: {error:#}"));
                }
                match outcome.verdict {
                    Verdict::HarnessFailure => warn(&format!("{run} broke: {}", outcome.reason)),
                    verdict => progress(&format!("{run}: {verdict}, {:.0} ok/s", outcome.rate.ok)),
                }
                if let (Some(releases), Verdict::Invalid) = (&mut releases, outcome.verdict) {
                    for case in releases[at].cases_of(&outcome.run_dir)? {
                        case.add_to(&mut releases[at].cases);
                    }
                }
            }
        }
        let comparison = Comparison {
            troubles,
            ..Comparison::of(sides)
        };
        Ok(match releases {
            Some(releases) => self.with_findings(comparison, &releases, progress, warn),
            None => comparison,
        })
    }
}
