//! Searches for a violation in real processes with a series of short runs under overlapping random faults.
//!
//! - [`Hunt`]: what all runs have in common. [`choices`]: how they may differ.
//!   [`partita_generator::hunt`] draws each run from that. Those of [`sql`] hardly differ.
//! - [`crash_point_coverage`]: which crash points the runs have visited. [`offered`]: which functions and values they have used.
//!   [`capacity`]: how much load the system bears. [`spent`]: what a run has tried, and what it cost.
//! - [`mixed_versions`]: runs in which nodes have different programs.
//! - [`one_run`]: makes one. [`hunting`]: plans and records them.
//! - [`budget`]: how long it all may take. [`room`]: how many runs are under way at a time.
//! - [`reproduce`]: repeats and shrinks the violation that has ended a hunt. [`steering`]: gets past those that have not.
//!   [`replays`]: those of earlier nights. [`adoption`]: those that a kill or a full disk has kept from being recorded.
//! - [`coverage`]: what the system did. This is only reported: steering by it found bugs no sooner. [`reached`]: its elections,
//!   snapshots, changes of members and restarts. [`warnings`]: its leaks and outages.
//! - [`saved_state`]: the stored state, in the [`directory`]. [`summary`]: the verdict.
//! - [`options`]: which options of `run` a hunt takes. [`shards`]: a hunt on other machines.
//! - [`single_try`]: the plan of a finding, for a comparison.
//! - [`simulation`]: the share of a definition's host.

mod adoption;
pub(crate) mod budget;
mod capacity;
mod catch_ups;
mod choices;
pub(crate) mod coverage;
pub(crate) mod crash_point_coverage;
pub(crate) mod directory;
pub(crate) mod hunting;
mod mixed_versions;
pub(crate) mod offered;
mod one_run;
pub(crate) mod options;
pub(crate) mod reached;
pub(crate) mod replays;
pub(crate) mod reproduce;
pub(crate) mod room;
pub(crate) mod saved_state;
pub(crate) mod shards;
pub(crate) mod simulation;
pub(crate) mod single_try;
mod spent;
pub(crate) mod sql;
mod steering;
pub(crate) mod summary;
pub(crate) mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::ensure;
use partita_checker::Verdict;
use partita_generator::hunt::mixed_versions::overlay;
use partita_generator::hunt::random_schedule::EarlierRuns;
use partita_generator::hunt::search_space::SearchSpace;
use partita_generator::hunt::strategy_schedule::Charge;
use partita_generator::hunt::{crash_schedule, strategies};
use rand::RngExt;

pub(crate) use self::choices::VARIED;
use partita_stored_run::CheckKind;

use self::choices::search_space;
use self::directory::HuntDir;
use self::saved_state::{Corpus, GapCount, Schedule};
use self::summary::Work;
use crate::plan::{DrawnByTestCases, OnViolation, Plan, RunRequest, node_names, variables};
use crate::results::nights::{NIGHTS_MAX, Night};
use crate::search::tally::Tally;
use crate::text::units::stamp;
use crate::triage::known::Suppression;
use crate::triage::trigger::Need;
use crate::triage::{end_night, suppress};
use crate::verdict::failure::Failure;

/// The default faults: those that a correct server survives.
pub(crate) const FAULTS: &str = "hard";
/// The [tag](crate::run::directory::tag_of) of a hunt's own runs.
const TAG: &str = "hunt";
/// The default length of a run's load, in seconds.
pub(crate) const RUN_SECONDS: u64 = 10;
/// Clusters of our own servers for each core. Even a debug build keeps up with that.
const OURS_PER_CORE: usize = 4;

/// What `partita hunt` alone asks for.
pub(crate) fn default_request() -> RunRequest {
    RunRequest {
        nemesis: vec![FAULTS.to_owned()],
        time_limit_ms: Some(RUN_SECONDS * 1000),
        ..RunRequest::default()
    }
}

/// Whether a hunt measures how many clusters the machine has [`room`] for. Otherwise it runs [`jobs`] of them.
pub(crate) fn measures_jobs(requested: Option<usize>, plan: &Plan) -> bool {
    requested.is_none() && plan.placement.is_local() && !is_never_idle(plan)
}

/// Whether a cluster keeps one processor busy, and never waits.
fn is_never_idle(plan: &Plan) -> bool {
    plan.virtual_time || plan.is_sql() && plan.nodes.len() == 1
}

/// How many clusters run at a time where that is not measured. One that gets too little of the machine only times out.
///
/// # Errors
/// When several are requested of a cluster that is attached.
pub(crate) fn jobs(requested: Option<usize>, plan: &Plan) -> anyhow::Result<usize> {
    if plan.placement.is_attached() {
        ensure!(
            requested <= Some(1),
            "there is only one attached cluster: leave out --jobs"
        );
        return Ok(1);
    }
    let cores = crate::os::jobs::cores();
    let default = match plan.target.facts().is_ours {
        // Our cores say nothing about theirs.
        _ if plan.placement.has_agents() => 1,
        _ if is_never_idle(plan) => cores,
        true => OURS_PER_CORE * cores,
        // As many nodes as the smallest cluster has.
        false if plan.nodes.len() == 1 => 3 * cores / 2,
        false => cores / 2,
    };
    Ok(requested.unwrap_or(default).max(1))
}

/// A new or resumed hunt.
pub(crate) struct Hunt {
    pub(crate) dir: HuntDir,
    /// What all runs have in common. Its own faults are never injected.
    pub(crate) plan: Plan,
    space: SearchSpace,
    /// The violations that the user knows of.
    pub(crate) suppressions: Vec<Suppression>,
    pub(crate) session: Session,
    /// How the system has refused padded values.
    refusal: Option<String>,
    mixes_versions: bool,
}

/// What has happened since a hunt was started or resumed. Only that decides its verdict.
#[derive(Clone, Default)]
pub(crate) struct Session {
    /// How many runs had ended before, and how many of those had failed.
    pub(crate) before: u64,
    pub(crate) failed_before: u64,
    /// Whether a night that was cut off has left findings that no result has reported.
    pub(crate) has_unreported: bool,
    pub(crate) work_before: Work,
    pub(crate) gaps_before: BTreeMap<String, GapCount>,
    pub(crate) warnings_before: warnings::Warnings,
    pub(crate) night: Night,
    /// The faults that only this machine rules out, by their obstacle.
    pub(crate) obstacles: BTreeMap<String, Vec<String>>,
    /// The planned load of the runs that have ended, and the part of it that came after a violation which was only excused.
    pub(crate) load_ms: u64,
    pub(crate) unjudged_ms: u64,
    pub(crate) tally: Tally,
    pub(crate) simulated: Option<simulation::Simulated>,
    /// Why the host of its definition is not searched, as a clause.
    pub(crate) without_host: Option<String>,
    /// Whether no real run is meant to follow the simulation.
    pub(crate) is_only_simulated: bool,
    /// Whether any drawn run has done enough, with a known violation or without.
    pub(crate) has_tested: bool,
    pub(crate) reached: reached::Reached,
    /// The runs in which a fault struck while the versions were mixed.
    pub(crate) mixed_runs: u64,
    pub(crate) control: Option<crate::run::control::Failed>,
    pub(crate) outages: warnings::WorstOutages,
    /// The most runs that have run at a time, and how many the machine has room for now.
    pub(crate) most_running: usize,
    pub(crate) jobs: usize,
    /// Runs that broke after they may have had a violation.
    pub(crate) broke_late: u64,
    /// How long violations were shrunk.
    pub(crate) sorting: Duration,
    /// How many runs went without each need of an earlier violation.
    pub(crate) avoided: BTreeMap<Need, u64>,
    /// Why the hunt could not go on.
    pub(crate) error: Option<String>,
}

/// The plan that all runs have in common.
pub(crate) fn plan(request: RunRequest) -> anyhow::Result<Plan> {
    Plan::new(RunRequest {
        on_violation: OnViolation::Stop,
        ..request
    })
}

/// The state of a hunt before its first run. It has the containers and the context that the plan found, so that a resumed
/// hunt hits the same ones.
pub(crate) fn initial_state(plan: &Plan, varied: BTreeSet<String>) -> anyhow::Result<Corpus> {
    ensure!(
        plan.fits_command_line(),
        "the plan has a value that `partita run` refuses as an option, so the hunt could not be resumed: correct the plan"
    );
    Ok(Corpus::new(plan.shortest_request().words(), varied))
}

impl HuntDir {
    /// Whether its hunt, which has the `stored` plan, is the one that was asked for.
    pub(crate) fn has_options(
        &self,
        stored: &Plan,
        plan: &Plan,
        varied: &BTreeSet<String>,
        is_seed_given: bool,
    ) -> bool {
        let corpus = &self.corpus;
        // As they are stored: a host name may have another address by now.
        let words = |plan: &Plan| {
            let seed = is_seed_given.then_some(plan.seed);
            RunRequest {
                seed,
                ..plan.shortest_request()
            }
            .words()
        };
        words(plan) == words(stored) && *varied == corpus.varied
    }
}

impl Hunt {
    /// Begins a shard of a hunt, with a seed that depends on its number.
    pub(crate) fn begin_shard(
        directory: &Path,
        mut request: RunRequest,
        like: Corpus,
        number: u64,
    ) -> anyhow::Result<Hunt> {
        let of_shard = |seed| partita_generator::random(seed, &format!("shard {number}")).random::<u32>();
        request.seed = request.seed.map(|seed| of_shard(seed).into());
        let mut hunt = Hunt::begin(directory, plan(request)?, like.varied)?;
        hunt.dir.corpus.crash_points = like.crash_points;
        (hunt.dir.corpus.cases, hunt.dir.corpus.manner) = (like.cases, like.manner);
        hunt.suppress(like.known);
        hunt.dir.save()?;
        Ok(hunt)
    }

    /// Restricts the hunt to the faults that are possible on its hosts.
    pub(crate) fn with_possible_faults(self) -> Result<Hunt, Failure> {
        if self.plan.placement.hosts().is_empty() {
            return Ok(self);
        }
        let mut hunt = Hunt::new(self.dir, self.plan.with_possible_faults()?).map_err(Failure::Usage)?;
        hunt.session.night = self.session.night;
        Ok(hunt)
    }

    /// Suppressions may have changed since the last run.
    pub(crate) fn suppress(&mut self, suppressions: Vec<Suppression>) {
        suppress(&mut self.dir.corpus.cases, &suppressions);
        self.suppressions = suppressions;
    }

    /// Makes this night an earlier one.
    pub(crate) fn end_night(&mut self, verdict: Verdict, reason: String) {
        let corpus = &mut self.dir.corpus;
        end_night(&mut corpus.cases);
        corpus.nights.push(Night {
            verdict,
            reason,
            ..self.session.night.clone()
        });
        corpus
            .nights
            .drain(..corpus.nights.len().saturating_sub(NIGHTS_MAX));
    }

    /// Begins a hunt in a new directory.
    ///
    /// # Errors
    /// When the directory can't be made, or as [`Hunt::new`].
    pub(crate) fn begin(directory: &Path, plan: Plan, varied: BTreeSet<String>) -> anyhow::Result<Hunt> {
        Hunt::new(HuntDir::create(directory, initial_state(&plan, varied)?)?, plan)
    }

    /// # Errors
    /// When the plan asks for something that no run can have.
    pub(crate) fn new(mut dir: HuntDir, plan: Plan) -> anyhow::Result<Hunt> {
        let space = search_space(&plan, &dir.corpus.varied)?;
        let crashes = space
            .clusters
            .iter()
            .take(1)
            .flat_map(|(_, kinds)| crash_schedule::crash_faults(&space, kinds));
        dir.corpus.crash_faults = crashes.map(|it| it.name).collect();
        dir.corpus.checkout = std::env::current_dir()
            .ok()
            .and_then(|it| Some(it.to_str()?.to_owned()));
        dir.corpus.error_fault = space.failed_call.as_ref().map(|it| it.name.clone());
        Ok(Hunt {
            session: Session {
                before: dir.corpus.begun(),
                failed_before: dir.corpus.found.len() as u64,
                work_before: Work::since(&dir.corpus, Work::default()),
                gaps_before: dir.corpus.gaps.clone(),
                warnings_before: dir.corpus.warnings.clone(),
                night: Night::begin(plan.folder_of_definition()),
                obstacles: plan.obstacles(),
                ..Session::default()
            },
            mixes_versions: mixed_versions::are_possible(&plan),
            dir,
            plan,
            space,
            suppressions: Vec::new(),
            refusal: None,
        })
    }

    /// The request of the run with this number.
    fn request(&self, schedule: &Schedule, number: u64) -> RunRequest {
        let purpose = format!("run {number}");
        let mut rng = partita_generator::random(self.plan.seed, &purpose);
        let value_size = schedule.value_size.as_ref().and_then(|size| size.parse().ok());
        let mut options = RunRequest {
            concurrency: Some(schedule.concurrency),
            rate: Some(schedule.rate),
            snapshot_entries: schedule.snapshot_entries,
            time_limit_ms: schedule.time_limit_ms.or(Some(self.plan.time_limit_ms)),
            value_size: value_size.or(self.plan.value_size),
            faults: schedule.faults.clone(),
            invariants: self.plan.target.facts().is_ours && !self.plan.names_other_programs(),
            // Short enough to type.
            seed: schedule.guide.or(Some(rng.random::<u32>().into())),
            ..self.plan.to_request()
        };
        if let Some(timeout_ms) = schedule.operation_timeout_ms {
            options.operation_timeout_ms = Some(timeout_ms.min(self.plan.operation_timeout_ms));
        }
        if schedule.workload.is_some() {
            options.workload.clone_from(&schedule.workload);
        }
        // A hunt that varies the workload has a model only from the definition, which gives it to its own workload.
        if options.workload != self.plan.to_request().workload {
            options.model = None;
        }
        let known = self.plan.target.facts().variables;
        for (name, values) in variables::by_name(&schedule.variables) {
            let is_usual = |value: &&str| known.iter().any(|it| it.name == name && it.values[0] == *value);
            if !values.iter().all(is_usual) {
                options
                    .variables
                    .extend(values.iter().map(|value| format!("{name}={value}")));
            }
        }
        if self.space.rates.iter().all(|&rate| schedule.rate < rate) {
            // Its clients are meant to do little, and don't starve.
            options.min_ok.get_or_insert(1);
        }
        if self.plan.nodes.len() != schedule.nodes {
            options.nodes = Some(node_names(schedule.nodes));
        }
        // The run would only skip them, and then count as not exercised.
        let is_whole = self.plan.nodes.len() == schedule.nodes;
        options
            .faults
            .retain(|it| !(is_whole && self.plan.rules_out(&it.fault, &it.shape)));
        options.name_faults();
        if self.space.test_cases.is_some() && options.workload == self.space.test_cases {
            options.faults.clear();
            // In virtual time, the plan must stay as it is after a test case has failed.
            if !self.plan.virtual_time {
                options.drawn_by_test_cases = DrawnByTestCases {
                    variables: self.values_for_test_cases(),
                    value_size: value_size.is_some(),
                };
            }
            return options;
        }
        self.past_known(options)
    }

    fn past_known(&self, request: RunRequest) -> RunRequest {
        let has_test_cases = self.has_test_cases(&request);
        replays::past_known(request, &self.plan, &self.suppressions, has_test_cases)
    }

    fn has_test_cases(&self, request: &RunRequest) -> bool {
        self.space.test_cases.is_some() && request.workload == self.space.test_cases
    }

    /// The values that the user has left open, of the variables on which the first data of a test case can't depend.
    fn values_for_test_cases(&self) -> Vec<String> {
        let facts = self.plan.target.facts();
        let is_open =
            |name: &str| self.space.variables.iter().any(|it| it.name == name) && !facts.has_setup_steps;
        let free = facts
            .variables
            .iter()
            .filter(|it| is_open(&it.name) && (it.changes || it.is_only_in_commands));
        Vec::from_iter(free.flat_map(|it| it.values.iter().map(|value| format!("{}={value}", it.name))))
    }

    /// The schedule of the run with this number, if one is expected to end within so many milliseconds.
    fn schedule(&mut self, number: u64, left_ms: u64, budget: Duration) -> Option<(Schedule, Charge)> {
        let corpus = &self.dir.corpus;
        let bearable = corpus.capacity.heaviest_load(self.plan.operation_timeout_ms);
        // What the user has set stays.
        let is_varied = |name| corpus.varied.contains(name);
        let may_shorten = !corpus.manner.has_time_limit && self.plan.time_limit_ms == RUN_SECONDS * 1000;
        let earlier = EarlierRuns {
            heaviest_load: bearable.map(|(clients, rate)| {
                let clients = if is_varied("concurrency") {
                    clients
                } else {
                    u32::MAX
                };
                (clients, if is_varied("rate") { rate } else { f64::INFINITY })
            }),
            hunt_ms: may_shorten
                .then_some(((self.session.work_before.seconds + budget.as_secs_f64()) * 1e3) as u64),
            election_ms: corpus
                .effort
                .election_ms()
                .max(self.plan.target.facts().slow_election_ms),
            ..corpus.into()
        };
        let strategies = &mut self.dir.corpus.effort.strategies;
        let (mut schedule, charge) = strategies::next(
            strategies,
            &earlier,
            &self.space,
            (self.plan.seed, number),
            left_ms,
        )?;
        if self.mixes_versions {
            overlay(&mut schedule, &self.space, (self.plan.seed, number));
        }
        Some((schedule, charge))
    }

    /// The strategies that it may draw, and that have had no run.
    fn untried_strategies(&self) -> Vec<&'static str> {
        let has_had = |name: &str| {
            self.dir
                .corpus
                .effort
                .strategies
                .accounts()
                .any(|it| it.0 == name)
        };
        let possible = strategies::possible(&self.space).filter(|_| !self.plan.is_sql());
        possible.filter(|it| !has_had(it)).collect()
    }

    /// What no run has checked, by subject.
    fn gaps(&self) -> BTreeMap<String, String> {
        let (plan, padded) = (&self.plan, self.dir.corpus.padded);
        let values = match (&self.refusal, padded) {
            (Some(refusal), 0) => Some(format!("no large value was tried: {refusal}")),
            (Some(refusal), _) => Some(format!("only some sizes of values were tried: {refusal}")),
            // An application's script chooses its own values.
            (None, 0) if plan.values_together().is_ok() => {
                Some("no large value was tried; --value-size asks for them".into())
            }
            (None, _) => None,
        };
        let kinds = || self.space.clusters.iter().flat_map(|(_, kinds)| kinds);
        let is_drawn = |name: &str| kinds().any(|it| it.name == name);
        let gaps = [
            (CheckKind::Values, values),
            (CheckKind::Faults, plan.faults_left_out(is_drawn)),
        ];
        let gaps = gaps.into_iter().map(|(kind, what)| (kind.name(), what));
        let host =
            (self.session.without_host.as_ref()).map(|why| format!("the host in the simulator, since {why}"));
        let gaps = gaps.chain([("host", host)]);
        gaps.filter_map(|(subject, what)| Some((subject.to_owned(), what?)))
            .collect()
    }

    /// The possible faults that never took effect.
    fn never_took(&self) -> Vec<&str> {
        let kinds = self.space.clusters.iter().flat_map(|(_, kinds)| kinds);
        let names: BTreeSet<&str> = kinds
            .chain(&self.space.strict_crash)
            .chain(&self.space.failed_call)
            .chain(&self.space.flipped_bit)
            .map(|fault| fault.name.as_str())
            .collect();
        let took = |name: &str| {
            let mut faults = self.dir.corpus.faults.iter();
            faults.any(|(fault, tally)| tally.took > 0 && fault.split(':').next() == Some(name))
                || self.dir.corpus.crash_points.has_any_during(name)
        };
        names.into_iter().filter(|name| !took(name)).collect()
    }
}

/// The options that a hunt varies: those that neither the command line nor `partita.toml` sets.
pub(crate) fn varied(plan: &Plan, options: &RunRequest, given: &BTreeSet<String>) -> BTreeSet<String> {
    if plan.is_sql() {
        let is_open = options.isolation.is_none() && options.consistency.is_none();
        return BTreeSet::from_iter(is_open.then(|| sql::ISOLATION.to_owned()));
    }
    let is_set = |name: &str| match name {
        "nodes" => options.nodes.is_some(),
        "concurrency" => options.concurrency.is_some(),
        "rate" => options.rate.is_some(),
        "workload" => options.workload.is_some() || options.model.is_some(),
        _ => options.snapshot_entries.is_some(),
    };
    let varied = VARIED
        .into_iter()
        .filter(|name| !given.contains(*name) && !is_set(name));
    varied.map(str::to_owned).collect()
}

/// Replaces `TIME` at the end of the directory's name, as in the default one, with the time.
pub(crate) fn stamped(directory: &Path) -> PathBuf {
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    let Some(name) = name.strip_suffix("TIME") else {
        return directory.to_owned();
    };
    loop {
        // A hunt that began in the same second is not to be resumed.
        match directory.with_file_name(format!("{name}{}", stamp(SystemTime::now()))) {
            taken if taken.exists() => std::thread::sleep(Duration::from_millis(100)),
            free => return free,
        }
    }
}
