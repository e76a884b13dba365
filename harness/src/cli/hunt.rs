//! `partita hunt TARGET`: searches for a violation, by learning which faults bring new behaviour.

mod told;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, anyhow, bail};
use clap::parser::ValueSource;
use clap::{ArgMatches, Command, FromArgMatches};
use partita_checker::Verdict;

use self::told::{Ended, begins, json, line, text};
use super::{Failure, last_run, print, say, units};
use crate::hunt::confirm::{Confirmed, confirm};
use crate::hunt::place::Place;
use crate::hunt::search::{Finding, Search};
use crate::hunt::setting::{Hunt, VARIED, common};
use crate::hunt::{EPISODE, FAULTS};
use crate::plan::{Options, Plan, command, words};
use crate::progress::{self, Progress};
use crate::run::directory;
use crate::units::stamp;

/// Stands for the time at the end of the directory's default name.
const TIME: &str = "TIME";

/// Arguments of `hunt`: the options of `run` that choose the system, and how long to hunt.
#[derive(clap::Args)]
#[command(mut_arg("nemesis", |arg| arg.default_value(FAULTS)))]
#[command(mut_arg("time_limit_ms", |arg| arg.default_value(EPISODE).hide_default_value(false).help("How long clients work in each episode")))]
#[command(mut_arg("invariants", |arg| arg.hide(true)))]
#[command(mut_arg("nemesis_interval_ms", |arg| arg.hide(true)))]
#[command(mut_arg("schedule", |arg| arg.hide(true)))]
#[command(mut_arg("on_violation", |arg| arg.hide(true)))]
pub(super) struct Arguments {
    // First, because whoever takes a value out also takes out where it came from.
    #[command(flatten)]
    given: Given,
    /// How long to hunt
    #[arg(long, default_value = "30m", value_parser = units::duration)]
    time: Duration,
    /// How many clusters run at a time [default: one for every two cores; of our own servers, four for each core]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// How long to look for a smaller plan after a violation
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = units::duration)]
    shrink_time: Duration,
    /// The hunt's directory. If it has a hunt with the same options, that one goes on
    #[arg(long, default_value = "runs/hunt-TIME")]
    dir: PathBuf,
    /// Go on with the hunt in this directory, with its options
    #[arg(long, value_name = "DIR", conflicts_with_all = ["planned", "dir"])]
    resume: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

/// The options that somebody typed.
struct Given(BTreeSet<String>);

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Given, clap::Error> {
        let ids = matches.ids().map(|id| id.as_str());
        let typed = ids.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine));
        Ok(Given(typed.map(str::to_owned).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Given::from_arg_matches(matches)?;
        Ok(())
    }
}

impl clap::Args for Given {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

pub(super) fn main(arguments: Arguments) -> Result<Verdict, Failure> {
    let (time, shrink_time, is_json) = (arguments.time, arguments.shrink_time, arguments.json);
    let asked = arguments.jobs.map(usize::from);
    let mut hunt = match &arguments.resume {
        Some(directory) => Hunt::resume(directory).map_err(Failure::Usage)?,
        None => {
            if arguments.options.schedule_file.is_some() || arguments.options.nemesis_interval_ms.is_some() {
                let why = "a hunt makes its own schedules: leave out --schedule and --nemesis-interval, or use `partita run`";
                return Err(Failure::usage(anyhow!(why)));
            }
            // Whatever is wrong with the options is told before anything is written.
            let plan = Plan::new(arguments.options.clone()).map_err(Failure::Usage)?;
            jobs(asked, &plan)?;
            crate::run::programs::Programs::locate(&plan)?;
            taken_up(arguments).map_err(Failure::Usage)?
        }
    };
    let jobs = jobs(asked, &hunt.plan)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .context("can't start a thread that listens for signals")?;
    let inside = runtime.enter();
    let progress = Progress::new(is_json, at_once(&hunt.place)).context("can't handle signals")?;
    drop(inside);
    if !is_json {
        say(&begins(&hunt, time));
    }
    let search = Search {
        time,
        jobs,
        is_over: &|| progress.is_interrupted(),
        tell: &|corpus, told| {
            if !is_json {
                say(&line(corpus, &told));
            }
        },
    };
    let found = search.run(&mut hunt)?;
    let confirmed = found.map(|finding| {
        last_run::remember(&finding.outcome.run_dir);
        confirmed(&hunt, finding, shrink_time, &progress, is_json)
    });
    let ended = Ended {
        corpus: &hunt.place.corpus,
        directory: &hunt.place.directory,
        never_took: hunt.never_took(),
        undecided: hunt.undecided,
        has_leader: hunt.plan.target.has_leader(),
        found: confirmed.transpose()?,
        is_interrupted: progress.is_interrupted(),
    };
    match is_json {
        true => print(&format!("{}\n", json(&ended))),
        false => super::print_painted(&text(&ended)),
    }
    Ok(ended.verdict())
}

/// How many clusters of our own servers run for each core: an unoptimised build bears that, too.
const OURS_A_CORE: usize = 4;

/// How many clusters run at a time. One that has too little of the machine times out instead of working.
fn jobs(asked: Option<usize>, plan: &Plan) -> Result<usize, Failure> {
    if !crate::run::deployment::of(plan).is_shared() {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let usual = match plan.target.is_ours() {
            true => OURS_A_CORE * cores,
            false => cores / 2,
        };
        return Ok(asked.unwrap_or(usual).max(1));
    }
    match asked {
        Some(2..) => Err(Failure::usage(anyhow!(
            "a cluster that already runs is there only once: leave out --jobs"
        ))),
        _ => Ok(1),
    }
}

fn confirmed(
    hunt: &Hunt,
    finding: Finding,
    time: Duration,
    progress: &Progress,
    is_json: bool,
) -> anyhow::Result<(Finding, Confirmed)> {
    let tell = |text: &str| {
        if !is_json {
            say(text);
        }
    };
    let names = finding.outcome.findings().join(", ");
    tell(&format!(
        "violation in episode {}: {names}; trying the same again",
        finding.episode
    ));
    let listening = progress.clone();
    let is_interrupted = Box::new(move || listening.is_interrupted());
    let confirmed = confirm(&finding, &hunt.place.directory, time, is_interrupted, &|told| {
        tell(&told.to_string());
    })?;
    Ok((finding, confirmed))
}

/// The hunt with these options: a new one, or the one that is in the directory already.
fn taken_up(arguments: Arguments) -> anyhow::Result<Hunt> {
    let options = arguments.options;
    // What `partita.toml` sets was given, too.
    let usual = Options::default();
    let is_set = |name: &str| match name {
        "nodes" => !options.nodes.is_empty(),
        "concurrency" => options.concurrency != usual.concurrency,
        "rate" => options.rate != usual.rate,
        "workload" => options.workload.is_some(),
        _ => options.snapshot_entries.is_some(),
    };
    let given = &arguments.given.0;
    let varied = VARIED
        .into_iter()
        .filter(|name| !given.contains(*name) && !is_set(name));
    let varied: BTreeSet<String> = varied.map(str::to_owned).collect();
    let directory = stamped(&arguments.dir);
    if !Place::is_one(&directory) {
        return Hunt::begin(&directory, options, varied);
    }
    let hunt = Hunt::resume(&directory)?;
    let corpus = &hunt.place.corpus;
    let mut asked = words(&common(options), Path::new(""))?;
    let mut before = corpus.command.clone();
    if !given.contains("seed") {
        without_seed(&mut asked);
        without_seed(&mut before);
    }
    // Hunts of older versions kept to one workload, and go on with it.
    let varies_more = |name: &String| name != "workload" || corpus.varied.contains(name);
    let varied = varied.into_iter().filter(varies_more).collect();
    if (asked, &varied) != (before, &corpus.varied) {
        bail!(
            "the hunt in `{}` has other options (`{}`): name another --dir, or go on with --resume",
            directory.display(),
            command(&corpus.command)
        );
    }
    Ok(hunt)
}

/// Removes the seed from the words of a command.
fn without_seed(words: &mut Vec<String>) {
    if let Some(at) = words.iter().position(|word| word == "--seed") {
        words.drain(at..words.len().min(at + 2));
    }
}

/// The directory, with the time in its name if nobody named one.
fn stamped(directory: &Path) -> PathBuf {
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    match name.strip_suffix(TIME) {
        Some(name) => directory.with_file_name(format!("{name}{}", stamp(SystemTime::now()))),
        None => directory.to_owned(),
    }
}

/// What a second Ctrl-C does. The nodes of an episode end with this process.
fn at_once(place: &Place) -> progress::OnInterrupt {
    let runs = place.runs();
    progress::OnInterrupt {
        early: "ending after this episode",
        at_once: Box::new(move || {
            directory::remove_unfinished(&runs);
            Verdict::HarnessFailure.exit_code()
        }),
    }
}
