//! The plan of a run: everything needed to repeat it.
//!
//! - [`request`]: what was asked, which is also what `plan.toml` holds. [`option_values`], [`option_error`]: single options.
//! - [`resolve`]: from a request to a [`Plan`]. [`target_defaults`]: the defaults that depend on the target.
//! - [`kind`]: what makes the load and the time. [`placement`]: where the nodes are.
//! - [`nodes`]: their number, names, arguments and latency. [`value_size`]: how large values are. [`cold_keys`]: which runs have those.
//! - [`liveness`]: what is promised of a healthy majority.
//! - [`checks`]: what judges the history. [`validate_thresholds`]: what judges its figures.
//! - [`attach`]: a cluster that already runs, [written](attach_syntax) node by node. [`hosts`]: nodes on other machines.
//! - [`command_line`]: writes a request or a plan as a command line.
//! - [`nemesis`]: the schedule drawn from the faults of `--nemesis`; [`schedule_tables`]: from the tables of `--schedule`, which
//!   [`schedule_syntax`] parses.
//! - [`left_out`]: why a fault of a set is not planned. [`unpromised`]: what `without_faults` means.
//! - [`nemesis_syntax`]: how faults are named. [`faults_by_role`]: faults that are aimed at a role.
//! - [`flip_flop`]: the tracks and shapes of `--nemesis-flip-flop`.
//! - [`fault_triggers`]: what a fault waits for. [`failpoints`]: the calls to a disk at which faults strike.
//! - [`variables`]: the values of a definition's variables. [`test_cases`]: a run whose faults are steps. [`test_case_keys`]: the keys in those.
//! - [`needs`]: the parts of a plan that a violation may need. [`sql`]: the levels, forms and crashes of that workload.
//! - [`file`](mod@file): plans that are read from files. [`later_faults`]: what older ones lack. [`until`]: where a replay stops.

mod attach;
mod attach_syntax;
mod checks;
mod cold_keys;
mod command_line;
pub(crate) mod data_loss;
mod expected;
pub(crate) mod failpoints;
mod fault_triggers;
mod faults_by_role;
mod file;
mod flip_flop;
mod hosts;
mod kind;
mod later_faults;
mod left_out;
mod liveness;
mod needs;
mod nemesis;
mod nemesis_syntax;
mod nodes;
mod option_error;
pub(crate) mod option_values;
mod options_by_way;
mod placement;
pub(crate) mod procedures;
mod request;
mod resolve;
mod schedule_syntax;
mod schedule_tables;
mod scripts;
mod sql;
mod strict_disks;
mod target_defaults;
mod test_case_keys;
mod test_case_options;
mod test_cases;
mod tracing_environment;
pub(crate) mod unpromised;
mod until;
mod validate_thresholds;
mod value_size;
pub(crate) mod variables;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Deref;
use std::time::Duration;

use anyhow::{Context, bail};
use partita_checker::Model;
use partita_generator::faults::{FaultKind, PlannedFault};
use partita_generator::healing::Healing;
use partita_generator::milestone::Milestone;

use partita_nemesis::crash_points::CrashPoints;
use partita_nemesis::fault::{self, Failpoint, Fault};
use partita_nemesis::sandbox::NetworkChoice;
use partita_protocols::Defect;
use partita_targets::{CommandFault, Target};
use partita_workloads::Workload;
use serde::{Serialize, Serializer};

pub(crate) use self::attach_syntax::AttachedNode;
pub(crate) use self::kind::{Clock, Load};
pub(crate) use self::left_out::LeftOut;
pub(crate) use self::nemesis::DRAWN_INTERVAL_MS;
use self::nemesis::{Constraints, Obstacle};
pub(crate) use self::nemesis_syntax::is_asked;
pub(crate) use self::option_error::{OptionError, Problem};
pub(crate) use self::option_values::{node_names, seed};
pub(crate) use self::placement::Placement;
pub(crate) use self::request::{OnViolation, RunRequest};
pub(crate) use self::resolve::{fitting_workloads, missing_function};
pub(crate) use self::schedule_syntax::ScheduleTable;
pub(crate) use self::target_defaults::LONGEST_MS;
pub(crate) use self::test_case_options::DrawnByTestCases;
pub(crate) use self::test_cases::{
    BIT_ROT, FaultStep, TestCaseStep, error_ending, form_for, is_crash, is_step,
};
pub(crate) use self::until::Until;
pub(crate) use self::value_size::ValueSize;
use crate::registry::name_lookup::unknown;
use crate::verdict::failure::Failure;

/// Few enough that a node that was away for some seconds needs a snapshot, at the default rate.
const SNAPSHOT_ENTRIES: u64 = 500;
/// More faults are surely a mistake. No set draws as many, even for the longest run.
const FAULTS_MAX: usize = 100_000;
/// The times of `--nemesis-interval`. Injecting and probing a fault takes longer than a shorter one.
pub(crate) const INTERVALS_MS: std::ops::RangeInclusive<u64> = 100..=3_600_000;
/// A longer run is surely a mistake: 24 hours.
const TIME_LIMIT_MS_MAX: u64 = 24 * 3600 * 1000;

const ON_THIS_MACHINE: Obstacle = |fault| fault.impossible();

/// Reads the options of `partita run` that a user has written in a file, or for another command. Only `cli` has one.
///
/// `reserved` names the options that the caller sets itself, and `target` if it sets that. They are refused, as are those that
/// exclude them. But faults add up: if `nemesis` is reserved, the result has just those that the user adds.
pub(crate) type ParseOptions = fn(words: &[String], reserved: &[&str]) -> anyhow::Result<RunRequest>;

/// A request that was validated and resolved: its names to registered entries, what it left open to values, and its faults to a
/// schedule. An option that needs no resolving is read from the request, through `Deref`.
#[derive(Clone)]
pub(crate) struct Plan {
    options: RunRequest,
    pub(crate) placement: Placement,
    pub(crate) nodes: Vec<String>,
    pub(crate) time_limit_ms: u64,
    pub(crate) concurrency: u32,
    pub(crate) rate: f64,
    pub(crate) operation_timeout_ms: u64,
    pub(crate) seed: u64,
    pub(crate) target: &'static dyn Target,
    /// The target with the variables of a node's second start, its third, and so on. After the last comes the first again.
    pub(crate) later_targets: Vec<&'static dyn Target>,
    pub(crate) workload: &'static dyn Workload,
    /// The checks of the history at the level asked for: the workload's model, and then its extra checks.
    pub(crate) models: Vec<&'static Model>,
    /// The isolation level that clients ask for, if the target has any.
    pub(crate) isolation: Option<&'static str>,
    pub(crate) defect: Option<&'static Defect>,
    network: NetworkChoice,
    /// Says which faults this machine can't inject. The plans that are varied from this one ask it too.
    obstacle: Obstacle,
    /// The entry of each of the planned faults.
    entries: Vec<&'static dyn Fault>,
    /// Whether the run adapts the times of the faults to the system. Times from a file or from `--nemesis-interval` are kept.
    pub(crate) is_paced: bool,
    /// What the earlier runs of a hunt have seen and visited.
    pub(crate) crash_points: CrashPoints,
    /// How long they have seen an election take.
    pub(crate) election_ms: Option<u64>,
    pub(crate) unset: target_defaults::Unset,
    /// The faults that are drawn during the run, after the nodes' steps.
    pub(crate) guided: Option<BTreeSet<String>>,
    /// In virtual time: where the run is cut off.
    pub(crate) until: Option<Until>,
    /// In a trial of `shrink`: the [`error_ending`] of the original violation.
    pub(crate) lasting_error: Option<String>,
    /// In such a trial: whether work may stand still only briefly.
    pub(crate) has_short_waits: bool,
    /// When the time of its hunt is over. From then on, a long wait for the cluster to recover ends without a result.
    pub(crate) hunt_ends: Option<std::time::SystemTime>,
    /// Whether it is the control of another run, with one client in all phases.
    pub(crate) is_control: bool,
    /// Whether it was read from the file in which shrinking has left it.
    pub(crate) is_shrunk: bool,
}

impl Deref for Plan {
    type Target = RunRequest;

    fn deref(&self) -> &RunRequest {
        &self.options
    }
}

/// Tests make plans that no command line gives.
#[cfg(test)]
impl std::ops::DerefMut for Plan {
    fn deref_mut(&mut self) -> &mut RunRequest {
        &mut self.options
    }
}

impl fmt::Debug for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_request().fmt(f)
    }
}

impl PartialEq for Plan {
    fn eq(&self, other: &Plan) -> bool {
        self.to_request() == other.to_request()
    }
}

impl Serialize for Plan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_request().serialize(serializer)
    }
}

impl Plan {
    /// Resolves a request, and draws the schedule. No other machine is asked which faults it allows.
    ///
    /// # Errors
    /// When something is unknown, out of range or impossible on this machine.
    pub(crate) fn new(request: RunRequest) -> anyhow::Result<Plan> {
        Plan::settled(request)?.allow_named_shapes().draw(ON_THIS_MACHINE)
    }

    /// Like [`Plan::new`], for a run in this process: it starts the agents on the hosts, if there are any.
    pub(crate) fn for_run(request: RunRequest) -> Result<Plan, Failure> {
        let plan = Plan::settled(request)
            .map_err(Failure::Usage)?
            .allow_named_shapes();
        plan.with_agents()?.draw(ON_THIS_MACHINE).map_err(Failure::Usage)
    }

    /// The plan of a changed request, with its nodes in the same place.
    pub(crate) fn varied(&self, change: impl FnOnce(&mut RunRequest)) -> anyhow::Result<Plan> {
        let mut request = self.to_request();
        change(&mut request);
        let mut plan = Plan::settled(request)?;
        plan.placement = self.placement.clone();
        plan.draw(self.obstacle)
    }

    /// The request for exactly this plan, as `plan.toml` has it.
    pub(crate) fn to_request(&self) -> RunRequest {
        RunRequest {
            nodes: self
                .target
                .facts()
                .node_names
                .is_empty()
                .then(|| self.nodes.clone()),
            time_limit_ms: Some(self.time_limit_ms),
            concurrency: Some(self.concurrency),
            rate: Some(self.rate),
            operation_timeout_ms: Some(self.operation_timeout_ms),
            seed: Some(self.seed),
            ..self.options.clone()
        }
    }

    /// A copy of this plan that has no schedule, and draws its faults as it goes.
    pub(crate) fn guided(&self) -> anyhow::Result<Plan> {
        let mut plan = self.varied(|request| {
            (request.nemesis, request.schedule, request.faults) = Default::default();
            (request.nemesis_flip_flop, request.nemesis_interval_ms) = (false, None);
        })?;
        plan.guided = Some(
            self.asked()
                .into_iter()
                .map(|(name, _)| name.to_owned())
                .collect(),
        );
        Ok(plan)
    }

    /// A copy of this plan with the faults that its seed draws.
    fn redrawn(&self) -> anyhow::Result<Plan> {
        self.clone().settle()?.draw(ON_THIS_MACHINE)
    }

    fn draw(mut self, obstacle: Obstacle) -> anyhow::Result<Plan> {
        self.pin_context();
        self.obstacle = obstacle;
        let file = self.options.schedule_file.take();
        let constraints = self.constraints(obstacle);
        let drawn = if self.schedule.is_empty() {
            nemesis::draw(&self, &constraints)?
        } else {
            schedule_tables::draw(
                self.seed,
                &self.schedule,
                file.as_deref(),
                &constraints,
                self.time_limit_ms,
            )?
        };
        self.options.faults = self.without_steps(drawn.faults);
        self.options.left_out = drawn.left_out;
        if self.is_sql() {
            self.name_sql_crashes();
        }
        // In virtual time the plan must repeat the run, so its times are not changed afterwards.
        self.is_paced = self.clock() == Clock::Real
            && self.schedule.is_empty()
            && self.nemesis_interval_ms.is_none()
            && !self.faults.is_empty();
        self.entries = entries(&self.options.faults, self.target)?;
        if self.schedule.is_empty() && self.nemesis.iter().any(|name| name == failpoints::SET) {
            failpoints::aim(self.seed, &mut self.options.faults, &self.entries);
        }
        Ok(self)
    }

    /// Validates the options and fills in their defaults, but draws no schedule.
    ///
    /// # Errors
    /// When something is unknown or out of range.
    pub(crate) fn settled(request: RunRequest) -> anyhow::Result<Plan> {
        let plan = Plan::resolve(request.clone())?;
        match plan.level_of_isolation().filter(|_| plan.consistency.is_none()) {
            consistency @ Some(_) => Plan::resolve(RunRequest {
                consistency,
                ..request
            })?
            .settle(),
            None => plan.settle(),
        }
    }

    /// Fills in what a new plan records, and a stored one has as it is.
    fn settle(mut self) -> anyhow::Result<Plan> {
        if !self.has_workload_script() {
            self.options.workload = Some(self.workload.name().to_owned());
        }
        let options = &mut self.options;
        if self.target.facts().is_ours {
            options.snapshot_entries.get_or_insert(SNAPSHOT_ENTRIES);
        }
        options.spread_keys = self.target.facts().definition.is_some();
        options.lease_reads |= self.defect.is_some_and(Defect::needs_leases);
        if let Some(file) = &options.schedule_file {
            options.schedule = ScheduleTable::read(file)?;
        }
        if options.schedule.is_empty() {
            options.nemesis.retain(|name| name != nemesis_syntax::NONE);
        } else {
            options.nemesis = options.schedule.iter().flat_map(|it| it.faults.clone()).collect();
        }
        Ok(self)
    }

    /// The name of the target with its variant, or the path of its definition.
    pub(crate) fn target_as_named(&self) -> &str {
        &self.options.target
    }

    /// May nodes run another program than the one that the target finds here?
    pub(crate) fn names_other_programs(&self) -> bool {
        self.binary.is_some() || self.binary_b.is_some() || !self.placement.is_local()
    }

    /// Whether its nodes are to write a trace. Other builds of our own servers may know none, and one with gaps could convict.
    pub(crate) fn expects_trace(&self) -> bool {
        /// Our Multi-Paxos packs a node's name into the number of its ballots.
        const NAME_BYTES_MAX: usize = 6;
        let facts = self.target.facts();
        let can_trace_ours = || {
            !self.names_other_programs()
                && self.load() == Load::Clients
                && self.nodes.iter().all(|it| it.len() <= NAME_BYTES_MAX)
        };
        facts.writes_trace && (!facts.is_ours || can_trace_ours())
    }

    /// How long clients work.
    pub(crate) fn time_limit(&self) -> Duration {
        Duration::from_millis(self.time_limit_ms)
    }

    /// How long the load may last if the system sets the pace, in milliseconds.
    pub(crate) fn longest_ms(&self) -> u64 {
        match self.unset.time_limit {
            _ if self.waits_for_states() => Milestone::LOAD_TIMES * self.time_limit_ms,
            true => LONGEST_MS.max(self.time_limit_ms),
            false => self.time_limit_ms,
        }
    }

    /// Whether the load goes on until the schedule is done.
    pub(crate) fn waits_for_states(&self) -> bool {
        self.faults.iter().any(PlannedFault::waits_for_state)
    }

    pub(crate) fn waits_for_catch_ups(&self) -> bool {
        self.faults.iter().any(|it| Healing::of(&it.settings).is_some())
    }

    pub(crate) fn awaited_milestones(&self) -> impl Iterator<Item = Milestone> {
        self.faults
            .iter()
            .filter_map(|it| Milestone::awaited(&it.settings))
    }

    /// What decides which faults are possible.
    fn constraints(&self, obstacle: Obstacle) -> Constraints<'_> {
        Constraints {
            test_cases_flip_bits: self.has_test_cases() && self.can_flip_bits(),
            bears_rewinds: self.bears_rewinds(),
            nodes: &self.nodes,
            target: self.target,
            network: self.network,
            has_other_program: self.binary_b.is_some(),
            has_trace: self.expects_trace(),
            clock: self.clock(),
            placement: &self.placement,
            obstacle,
        }
    }

    /// The faults that may be planned, each in the shapes that are possible with these nodes.
    ///
    /// # Errors
    /// When one was asked for by name and is not possible.
    pub(crate) fn kinds(&self) -> anyhow::Result<Vec<FaultKind>> {
        let constraints = self.constraints(self.obstacle);
        Ok(constraints.kinds(&self.nemesis)?.0)
    }

    /// The planned faults, each with its entry.
    pub(crate) fn planned(&self) -> impl Iterator<Item = (&'static dyn Fault, &PlannedFault)> {
        self.entries.iter().copied().zip(&self.faults)
    }

    /// The faults that a guide may draw in real time. The run must be ready for them as for planned ones.
    fn guided_faults(&self) -> impl Iterator<Item = &'static dyn Fault> {
        let names = self
            .guided
            .iter()
            .flatten()
            .filter(|_| self.clock() == Clock::Real);
        names.filter_map(|name| fault::find_with(self.target.facts().faults, name))
    }

    /// The faults that were asked for: each by its name, and by a shape if one was asked for.
    pub(crate) fn asked(&self) -> BTreeSet<(&str, Option<&str>)> {
        let asked = self
            .nemesis
            .iter()
            .flat_map(|asked| match fault::Set::find(asked) {
                Some(set) => {
                    let faults = set.faults().map(|fault| (fault.name(), None));
                    faults
                        .filter(|(name, _)| !self.left_out.contains_key(*name))
                        .collect()
                }
                None => vec![nemesis_syntax::named(asked)],
            });
        asked.collect()
    }

    /// The planned faults of this name, and of this shape if there is one.
    pub(crate) fn faults_of(&self, asked: (&str, Option<&str>)) -> impl Iterator<Item = &PlannedFault> {
        let faults = self.faults.iter();
        faults.filter(move |fault| is_asked(fault, asked))
    }

    /// The faults that were asked for by name, not as part of a set.
    pub(crate) fn asked_by_name(&self) -> impl Iterator<Item = &'static dyn Fault> {
        // No set has the name of a fault.
        self.nemesis
            .iter()
            .filter_map(|asked| fault::find_with(self.target.facts().faults, nemesis_syntax::named(asked).0))
    }

    /// Describes the faults that were asked for but did not fit into the time limit, if there are any.
    pub(crate) fn no_time(&self) -> Option<String> {
        let mut names: Vec<String> = self
            .without_steps(self.asked())
            .into_iter()
            .filter(|&asked| self.faults_of(asked).next().is_none())
            .map(|(name, shape)| shape.map_or(format!("`{name}`"), |shape| format!("`{name}:{shape}`")))
            .collect();
        let last = names.pop().filter(|_| self.is_as_drawn())?;
        let and = if names.is_empty() { "" } else { " and " };
        Some(format!(
            "the time limit of {} s left no time for {}{and}{last}",
            self.time_limit_ms as f64 / 1e3,
            names.join(", ")
        ))
    }

    /// The names of the planned faults for which nodes must keep their data on disks that can be made to fail.
    pub(crate) fn disk_faults(&self) -> BTreeSet<&'static str> {
        let in_test_cases = self.test_case_faults().into_iter();
        let in_test_cases =
            in_test_cases.filter(|fault| fault.facts().needs_disks || self.has_failpoints_in_test_cases());
        self.planned()
            .filter(|(fault, planned)| {
                fault.facts().needs_disks || Failpoint::of(&planned.settings).is_some()
            })
            .map(|(fault, _)| fault)
            .chain(in_test_cases)
            .chain(self.guided_faults().filter(|fault| fault.facts().needs_disks))
            .map(|fault| fault.name())
            .collect()
    }

    /// All that the generator of its operations is told.
    pub(crate) fn parameters(&self) -> partita_workloads::Parameters {
        let mut parameters = self.settings();
        parameters.offered = Some(self.functions());
        parameters.sees_restarts = self.records_restarts();
        parameters.key_spread = self.spreads_keys().then_some(self.seed);
        parameters
    }

    /// The parameters of the generator for a cluster with this many Raft groups. With three keys for each, a run misses one group
    /// in twenty.
    pub(crate) fn parameters_for(&self, groups: usize) -> partita_workloads::Parameters {
        let mut parameters = self.parameters();
        if groups > 1 && self.workload.settings().contains(&partita_workloads::KEY_COUNT) {
            parameters
                .key_count
                .get_or_insert((3 * groups).clamp(10, 300) as u32);
        }
        parameters
    }

    /// Whether a fault is planned that changes the members.
    pub(crate) fn changes_members(&self) -> bool {
        let mut faults = self.entries.iter().copied().chain(self.guided_faults());
        faults.any(|fault| {
            fault.facts().needs == Some(fault::Capability::Members)
                || procedures::replaces_members(fault, self.target)
        })
    }

    /// Is a fault planned that changes the clocks of nodes?
    pub(crate) fn changes_clocks(&self) -> bool {
        self.planned().any(|(fault, _)| fault.facts().changes_clocks)
    }
}

/// The entry of each fault.
fn entries(faults: &[PlannedFault], target: &dyn Target) -> anyhow::Result<Vec<&'static dyn Fault>> {
    let entry = |planned: &PlannedFault| {
        let names = fault::all().map(|fault| fault.name());
        fault::find_with(target.facts().faults, &planned.fault)
            .with_context(|| unknown("fault", &planned.fault, names))
    };
    faults.iter().map(entry).collect()
}

/// Refuses faults that the user has named like one of ours: what `--nemesis` says must have one meaning.
fn check_own_faults(target: &dyn Target) -> anyhow::Result<()> {
    // A definition may be older than a later fault. Its own fault of that name keeps the user's meaning.
    let is_ours = |name| {
        let is_fault = fault::find(name).is_some() && !later_faults::is_later(name);
        is_fault || fault::Set::find(name).is_some() || name == nemesis_syntax::NONE
    };
    match target.facts().faults.iter().find(|fault| is_ours(fault.name)) {
        None => Ok(()),
        Some(CommandFault { name, .. }) => bail!(
            "the definition of `{}` has [fault.{name}], and Partita has a `{name}` of its own: name it differently, as in [fault.my-{name}]",
            target.name()
        ),
    }
}

#[cfg(test)]
pub(crate) mod tests;
