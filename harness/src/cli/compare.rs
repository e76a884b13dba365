//! `partita compare SIDE SIDE...`: compares runs, nights, targets or builds.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, anyhow};
use partita_checker::Verdict;

use super::{Failure, print, say};
use crate::child::{self, Outcome};
use crate::compare::measurements::Side;
use crate::compare::table;
use crate::matrix::store;
use crate::plan::{DRAWN_INTERVAL_MS, Options, Plan};
use crate::registry;

const INTERVAL: &str = "--nemesis-interval";

/// Arguments of `compare`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Run directories, night directories, targets, or builds of this program (paths); the first is compared with each of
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
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
    /// More arguments for each `partita run`
    #[arg(last = true)]
    options: Vec<String>,
}

/// What an argument names.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Run,
    Night,
    Target,
    Build,
}

fn kind(word: &str) -> Result<Kind, Failure> {
    let path = Path::new(word);
    if path.join("plan.toml").is_file() {
        return Ok(Kind::Run);
    }
    if path.join(store::FILE).is_file() {
        return Ok(Kind::Night);
    }
    if registry::is_target(word) {
        return Ok(Kind::Target);
    }
    if path.is_file() {
        return Ok(Kind::Build);
    }
    Err(Failure::usage(anyhow!(
        "`{word}` is not a run, a night, a target (see `partita list targets`) or a program"
    )))
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let kinds = arguments.sides.iter().map(|word| kind(word));
    let kinds: Vec<Kind> = kinds.collect::<Result<_, _>>()?;
    let first = kinds[0];
    if kinds.iter().any(|kind| *kind != first) {
        return Err(Failure::usage(anyhow!(
            "can't compare different kinds: give only runs, only nights, only targets or only builds"
        )));
    }
    let words = arguments.sides.iter();
    let sides: Vec<Side> = match first {
        Kind::Run => words.map(|word| Side::of_run(Path::new(word))).collect(),
        Kind::Night => words.map(|word| Side::of_night(Path::new(word))).collect(),
        Kind::Target | Kind::Build => Ok(live(arguments, first)?),
    }
    .map_err(Failure::Usage)?;
    let (base, others) = (&sides[0], &sides[1..]);
    if arguments.json {
        print(&format!("{}\n", table::json(base, others)));
    } else {
        let told = (1..)
            .zip(others)
            .map(|(place, side)| table::text(base, side, &table::letter(place)));
        print(&told.collect::<Vec<_>>().join("\n"));
    }
    Ok(Verdict::Valid)
}

/// Whether a build has the option. One without it keeps the drawn times anyway.
fn has_interval(build: &std::ffi::OsStr) -> bool {
    let help = Command::new(build).args(["run", "--help"]).output();
    help.is_ok_and(|help| String::from_utf8_lossy(&help.stdout).contains(INTERVAL))
}

/// Runs every side with every seed. The order is reversed each time, so that a machine that becomes slower or faster
/// favours no side.
fn live(arguments: &Arguments, kind: Kind) -> Result<Vec<Side>, Failure> {
    let words = |side: &str, seed: u64| {
        let mut words = vec!["run".to_owned()];
        if kind == Kind::Target {
            words.push(side.to_owned());
        }
        words.extend(arguments.options.iter().cloned());
        words.extend(["--seed".to_owned(), seed.to_string()]);
        words
    };
    let mut patience = std::time::Duration::ZERO;
    let mut is_paced = false;
    for side in &arguments.sides {
        let options = Options::parse(words(side, arguments.seed));
        let plan = options.and_then(Plan::new).map_err(Failure::Usage)?;
        is_paced |= plan.is_paced;
        patience = patience.max(child::patience_with(&plan));
    }
    let mut sides: Vec<Side> = arguments.sides.iter().map(|word| Side::new(word)).collect();
    for number in 0..arguments.runs {
        let seed = arguments.seed.wrapping_add(number);
        let mut order: Vec<usize> = (0..sides.len()).collect();
        if number % 2 == 1 {
            order.reverse();
        }
        for at in order {
            let side = &mut sides[at];
            let mut command = match kind {
                Kind::Build => Command::new(
                    std::path::absolute(&side.name).context("can't resolve the path of the build")?,
                ),
                _ => child::partita()?,
            };
            command
                .args(words(&side.name, seed))
                .args(["--json", "--quiet", "--runs-dir"]);
            command.arg(&arguments.runs_dir);
            // All sides get the same faults at the same times: at its own pace, a slow one would get fewer.
            if is_paced && (kind == Kind::Target || has_interval(command.get_program())) {
                command.args([INTERVAL, &format!("{DRAWN_INTERVAL_MS}ms")]);
            }
            let name = side.name.clone();
            let outcome: anyhow::Result<Outcome> = child::json(command, patience);
            // One broken run must not spoil the others.
            let outcome = match outcome {
                Ok(outcome) => outcome,
                Err(error) => {
                    side.add_broken();
                    say(&format!("{name} with seed {seed} broke: {error:#}"));
                    continue;
                }
            };
            if let Err(error) = side.add_run(&format!("seed {seed}"), &outcome) {
                say(&format!("can't measure {name} with seed {seed}: {error:#}"));
            }
            if !arguments.json {
                say(&format!(
                    "{name} with seed {seed}: {}, {:.0} ok/s",
                    outcome.verdict, outcome.rate.ok
                ));
            }
        }
    }
    Ok(sides)
}
