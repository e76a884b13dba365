//! Searches for a violation in real processes with a series of episodes: short runs under overlapping random faults.
//!
//! - [`Hunt`]: what all episodes have in common. [`search_space`]: how they may differ.
//! - [`random_schedule`]: draws an episode, with [`fault_timing`]. [`fixed_first_schedule`] is fixed, and
//!   [`targeted_schedules`] have one theme.
//! - [`run_episodes`]: runs them until one finds a violation. [`reproduce`] repeats and shrinks that.
//! - [`coverage`], [`estimate_unseen_coverage`]: what the system did, and how much more a longer hunt would see. This is only
//!   reported: steering by it found bugs no sooner.
//! - [`saved_state`]: the stored state, in the [`directory`]. [`summary`]: the verdict.
//! - [`options`]: which options of `run` a hunt takes. [`shards`]: a hunt on other machines.

pub(crate) mod coverage;
pub(crate) mod directory;
pub(crate) mod estimate_unseen_coverage;
mod fault_timing;
mod fixed_first_schedule;
pub(crate) mod options;
mod random_schedule;
pub(crate) mod reproduce;
pub(crate) mod run_episodes;
pub(crate) mod saved_state;
mod search_space;
pub(crate) mod shards;
pub(crate) mod summary;
mod targeted_schedules;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, bail, ensure};
use partita_nemesis::hosts::Host;
use rand::RngExt;

use self::directory::HuntDir;
use self::saved_state::{Corpus, Schedule};
pub(crate) use self::search_space::VARIED;
use self::search_space::{SearchSpace, search_space};
use crate::failure::Failure;
use crate::own_executable::command;
use crate::plan::{OnViolation, Options, Plan, hosts, node_names, words};
use crate::run::deployment;
use crate::units::stamp;

/// The default faults: those that a correct server survives.
pub(crate) const FAULTS: &str = "hard";
/// The default length of an episode's load.
pub(crate) const EPISODE: &str = "10s";
/// Clusters of our own servers for each core. Even an unoptimised build keeps up with that.
const OURS_PER_CORE: usize = 4;

/// The default options of a hunt.
pub(crate) fn default_options() -> Options {
    Options::parse(["run", "--nemesis", FAULTS, "--time-limit", EPISODE]).unwrap_or_default()
}

/// How many clusters run at a time. One that gets too little of the machine only times out.
///
/// # Errors
/// When several are requested of a cluster that is attached.
pub(crate) fn jobs(requested: Option<usize>, plan: &Plan) -> anyhow::Result<usize> {
    let deployment = deployment::of(plan);
    if deployment.is_shared() {
        ensure!(
            requested <= Some(1),
            "there is only one attached cluster: leave out --jobs"
        );
        return Ok(1);
    }
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let default = match plan.target.facts().is_ours {
        // Our cores say nothing about theirs.
        _ if deployment.has_agents() => 1,
        true => OURS_PER_CORE * cores,
        false => cores / 2,
    };
    Ok(requested.unwrap_or(default).max(1))
}

/// A new or resumed hunt.
pub(crate) struct Hunt {
    pub(crate) dir: HuntDir,
    /// What all episodes have in common. Its own faults are never injected.
    pub(crate) plan: Plan,
    space: SearchSpace,
    /// Episodes without a verdict since the hunt was started or resumed: the checker gave up, or the cluster was late to
    /// recover once.
    undecided: u64,
}

/// The options that all episodes have in common.
fn common(options: Options) -> Options {
    Options {
        on_violation: OnViolation::Stop,
        ..options
    }
}

/// The state of a hunt with these options before its first episode. `given` names the options on the command line.
pub(crate) fn not_begun(options: Options, given: &BTreeSet<String>) -> anyhow::Result<Corpus> {
    let varied = varied(&options, given);
    Ok(Corpus::new(words(&common(options), Path::new(""))?, varied))
}

impl Hunt {
    /// Begins a hunt like the one in this file, with a seed that depends on the shard's number.
    pub(crate) fn begin_shard(directory: &Path, like: &Path, number: u64) -> anyhow::Result<Hunt> {
        let about = || format!("`{}`", like.display());
        let corpus =
            Corpus::parse(&std::fs::read_to_string(like).with_context(about)?).with_context(about)?;
        let mut options = Options::parse(&corpus.command)?;
        options.seed = partita_generator::random(options.seed, &format!("shard {number}"))
            .random::<u32>()
            .into();
        Hunt::begin(directory, options, corpus.varied)
    }

    /// The same hunt, with only the faults that are possible on its hosts.
    pub(crate) fn with_possible_faults(self) -> Result<Hunt, Failure> {
        if self.plan.hosts.is_empty() {
            return Ok(self);
        }
        // Each episode starts agents of its own. These only say which faults are possible.
        hosts::plan_with_agents(|| Ok(self.plan.clone()))?;
        hosts::connected().iter().for_each(Host::release);
        let options = Options::parse(&self.dir.corpus.command).map_err(Failure::Usage)?;
        Hunt::new(self.dir, options).map_err(Failure::Usage)
    }

    /// Resumes the hunt in this directory if there is one, and begins a new one otherwise. `given` names the options on the
    /// command line.
    ///
    /// # Errors
    /// When the hunt there has other options, or as [`Hunt::begin`] and [`Hunt::resume`].
    pub(crate) fn open(directory: &Path, options: Options, given: &BTreeSet<String>) -> anyhow::Result<Hunt> {
        let (directory, mut varied) = (stamped(directory), varied(&options, given));
        if !HuntDir::exists(&directory) {
            return Hunt::begin(&directory, options, varied);
        }
        let hunt = Hunt::resume(&directory)?;
        let corpus = &hunt.dir.corpus;
        let (mut now, mut before) = (words(&common(options), Path::new(""))?, corpus.command.clone());
        if !given.contains("seed") {
            remove_seed(&mut now);
            remove_seed(&mut before);
        }
        // Hunts of older versions never varied the workload, and are resumed that way.
        varied.retain(|name| name != "workload" || corpus.varied.contains(name));
        if (now, &varied) != (before, &corpus.varied) {
            bail!(
                "the hunt in `{}` has other options (`{}`): name another --dir, or use --resume",
                directory.display(),
                command(&corpus.command)
            );
        }
        Ok(hunt)
    }

    /// Begins a hunt in a new directory.
    ///
    /// # Errors
    /// When the directory can't be made, or as [`Hunt::new`].
    pub(crate) fn begin(
        directory: &Path,
        options: Options,
        varied: BTreeSet<String>,
    ) -> anyhow::Result<Hunt> {
        let options = common(options);
        let command = words(&options, Path::new(""))?;
        let dir = HuntDir::create(directory, Corpus::new(command, varied))?;
        Hunt::new(dir, options)
    }

    /// Resumes the hunt in a directory.
    ///
    /// # Errors
    /// When there is none, or it can't run here.
    pub(crate) fn resume(directory: &Path) -> anyhow::Result<Hunt> {
        let dir = HuntDir::resume(directory)?;
        let options = Options::parse(&dir.corpus.command);
        let options =
            options.with_context(|| format!("the command of the hunt in `{}`", directory.display()))?;
        Hunt::new(dir, options)
    }

    /// # Errors
    /// When the options make no sense, or ask for something impossible.
    fn new(dir: HuntDir, options: Options) -> anyhow::Result<Hunt> {
        let plan = Plan::new(options)?;
        let space = search_space(&plan, &dir.corpus.varied)?;
        Ok(Hunt {
            dir,
            plan,
            space,
            undecided: 0,
        })
    }

    /// The options of the episode with this number.
    fn options(&self, schedule: &Schedule, number: u64) -> Options {
        let purpose = format!("run {number}");
        let mut rng = partita_generator::random(self.plan.seed, &purpose);
        let mut options = Options {
            concurrency: schedule.concurrency,
            rate: schedule.rate,
            snapshot_entries: schedule.snapshot_entries,
            time_limit_ms: schedule.time_limit_ms.unwrap_or(self.plan.time_limit_ms),
            faults: schedule.faults.clone(),
            invariants: self.plan.target.facts().is_ours && !self.plan.names_other_programs(),
            // Short enough to type.
            seed: rng.random::<u32>().into(),
            ..Options::clone(&self.plan)
        };
        if schedule.workload.is_some() {
            options.workload.clone_from(&schedule.workload);
        }
        if self.space.rates.iter().all(|&rate| schedule.rate < rate) {
            // Its clients are meant to do little, and don't starve.
            options.min_ok.get_or_insert(1);
        }
        if options.nodes.len() != schedule.nodes {
            options.nodes = node_names(schedule.nodes);
        }
        options.name_faults();
        options
    }

    /// The possible faults that never took effect.
    fn never_took(&self) -> Vec<&str> {
        let kinds = self.space.clusters.iter().flat_map(|(_, kinds)| kinds);
        let names: BTreeSet<&str> = kinds.map(|kind| kind.fault.name()).collect();
        let took = |name: &str| {
            let mut faults = self.dir.corpus.faults.iter();
            faults.any(|(fault, tally)| tally.took > 0 && fault.split(':').next() == Some(name))
        };
        names.into_iter().filter(|name| !took(name)).collect()
    }
}

/// The options that a hunt varies: those that neither the command line nor `partita.toml` sets.
fn varied(options: &Options, given: &BTreeSet<String>) -> BTreeSet<String> {
    let default = Options::default();
    let is_set = |name: &str| match name {
        "nodes" => !options.nodes.is_empty(),
        "concurrency" => options.concurrency != default.concurrency,
        "rate" => options.rate != default.rate,
        "workload" => options.workload.is_some(),
        _ => options.snapshot_entries.is_some(),
    };
    let varied = VARIED
        .into_iter()
        .filter(|name| !given.contains(*name) && !is_set(name));
    varied.map(str::to_owned).collect()
}

fn remove_seed(words: &mut Vec<String>) {
    if let Some(at) = words.iter().position(|word| word == "--seed") {
        words.drain(at..words.len().min(at + 2));
    }
}

/// Replaces `TIME` at the end of the directory's name, as in the default one, with the time.
pub(crate) fn stamped(directory: &Path) -> PathBuf {
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    match name.strip_suffix("TIME") {
        Some(name) => directory.with_file_name(format!("{name}{}", stamp(SystemTime::now()))),
        None => directory.to_owned(),
    }
}
