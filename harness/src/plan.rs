//! The plan of a run: everything needed to repeat it.
//!
//! - [`options`]: what `partita run` was asked for, which is also what `plan.toml` holds.
//! - [`target_defaults`]: the options whose defaults depend on the target, and which are [unset](option_sentinels) until then.
//! - [`nodes`]: their number, names, arguments and latency.
//! - [`checks`]: what judges the history. [`validate_thresholds`]: what judges its figures.
//! - [`attach`]: a cluster that already runs, [written](attach_syntax) node by node. [`hosts`]: nodes on other machines.
//! - [`command_line`]: from options back to a command line.
//! - [`nemesis`]: the schedule drawn from the faults of `--nemesis`; [`schedule_tables`]: from the tables of `--schedule`, which
//!   [`schedule_syntax`] parses.
//! - [`nemesis_syntax`]: how faults are named. [`faults_by_role`]: faults that are aimed at a role.
//! - [`flip_flop`]: the schedule of `--nemesis-flip-flop`.
//! - [`fault_triggers`]: what a fault waits for. [`failpoints`]: the moments at which random schedules crash nodes.
//! - [`file`]: plans that are read from files.

mod attach;
mod attach_syntax;
mod checks;
mod command_line;
pub(crate) mod failpoints;
mod fault_triggers;
mod faults_by_role;
mod file;
mod flip_flop;
pub(crate) mod hosts;
mod nemesis;
mod nemesis_syntax;
mod nodes;
mod option_sentinels;
mod options;
mod schedule_syntax;
mod schedule_tables;
mod target_defaults;
mod validate_thresholds;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Deref;

use anyhow::{Context, bail};
use partita_checker::Model;
use partita_generator::faults::{FaultKind, PlannedFault};
use partita_history::History;
use partita_nemesis::fault::{self, Failpoint, Fault};
use partita_nemesis::sandbox::{NetworkChoice, NetworkKind, SandboxOptions};
use partita_protocols::Defect;
use partita_targets::{CommandFault, Reads, Target};
use partita_workloads::Workload;
use serde::Serialize;

pub(crate) use self::attach_syntax::AttachedNode;
pub(crate) use self::command_line::words;
pub(crate) use self::nemesis::DRAWN_INTERVAL_MS;
use self::nemesis::{Constraints, Obstacle};
pub(crate) use self::nemesis_syntax::is_asked;
pub(crate) use self::options::{OnViolation, Options, node_names, seed};
pub(crate) use self::schedule_syntax::ScheduleTable;
use crate::name_lookup::{self, unknown};
use crate::target_and_fault_lookup;

/// Few enough that a node that was away for some seconds needs a snapshot, at the default rate.
const SNAPSHOT_ENTRIES: u64 = 500;
/// More clients are surely a mistake.
const CONCURRENCY_MAX: u32 = 1_000;
/// More operations per second are surely a mistake.
const RATE_MAX: f64 = 100_000.0;
/// With a larger skew, nearly everything happens to one key.
const KEY_SKEW_MAX: f64 = 100.0;
/// More faults are surely a mistake. No set draws as many, even for the longest run.
const FAULTS_MAX: usize = 100_000;
/// The times of `--nemesis-interval`. Injecting and probing a fault takes longer than a shorter one.
pub(crate) const INTERVALS_MS: std::ops::RangeInclusive<u64> = 100..=3_600_000;
/// A longer run is surely a mistake: 24 hours.
const TIME_LIMIT_MS_MAX: u64 = 24 * 3600 * 1000;

/// Validated options, with their names resolved to registered entries, and a schedule of faults.
#[derive(Clone, Serialize)]
#[serde(transparent)]
pub(crate) struct Plan {
    options: Options,
    #[serde(skip)]
    pub(crate) target: &'static dyn Target,
    #[serde(skip)]
    pub(crate) workload: &'static dyn Workload,
    /// The checks of the history at the level asked for: the workload's model, and then its extra checks.
    #[serde(skip)]
    pub(crate) models: Vec<&'static Model>,
    /// The isolation level that clients ask for, if the target has any.
    #[serde(skip)]
    pub(crate) isolation: Option<&'static str>,
    #[serde(skip)]
    pub(crate) defect: Option<&'static Defect>,
    #[serde(skip)]
    network: NetworkChoice,
    /// The entry of each of the planned faults.
    #[serde(skip)]
    entries: Vec<&'static dyn Fault>,
    /// Whether the run adapts the times of the faults to the system. Times from a file or from `--nemesis-interval` are kept.
    #[serde(skip)]
    pub(crate) is_paced: bool,
    #[serde(skip)]
    pub(crate) unset: target_defaults::Unset,
}

impl Deref for Plan {
    type Target = Options;

    fn deref(&self) -> &Options {
        &self.options
    }
}

/// Tests make plans that no command line gives.
#[cfg(test)]
impl std::ops::DerefMut for Plan {
    fn deref_mut(&mut self) -> &mut Options {
        &mut self.options
    }
}

impl fmt::Debug for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.options.fmt(f)
    }
}

impl PartialEq for Plan {
    fn eq(&self, other: &Plan) -> bool {
        self.options == other.options
    }
}

impl Plan {
    /// Checks the options, and draws the schedule.
    ///
    /// # Errors
    /// When something is unknown, out of range or impossible on this machine.
    pub(crate) fn new(options: Options) -> anyhow::Result<Plan> {
        Plan::draw(options, |fault| fault.impossible())
    }

    fn draw(options: Options, obstacle: Obstacle) -> anyhow::Result<Plan> {
        let mut plan = Plan::settled(options)?;
        plan.options.pin_context();
        let file = plan.options.schedule_file.take();
        let constraints = plan.constraints(obstacle);
        let drawn = if plan.schedule.is_empty() {
            nemesis::draw(&plan, &constraints)?
        } else {
            schedule_tables::draw(
                plan.seed,
                &plan.schedule,
                file.as_deref(),
                &constraints,
                plan.time_limit_ms,
            )?
        };
        plan.options.faults = drawn.faults;
        plan.options.left_out = drawn.left_out;
        plan.is_paced =
            plan.schedule.is_empty() && plan.nemesis_interval_ms.is_none() && !plan.faults.is_empty();
        plan.entries = entries(&plan.options.faults, plan.target)?;
        if plan.schedule.is_empty() && plan.nemesis.iter().any(|name| name == failpoints::SET) {
            failpoints::aim(plan.options.seed, &mut plan.options.faults, &plan.entries);
        }
        Ok(plan)
    }

    /// Validates the options and fills in their defaults, but draws no schedule.
    ///
    /// # Errors
    /// When something is unknown or out of range.
    pub(crate) fn settled(options: Options) -> anyhow::Result<Plan> {
        let mut plan = Plan::resolve(options)?;
        let options = &mut plan.options;
        options.workload = Some(plan.workload.name().to_owned());
        if plan.target.facts().is_ours {
            options.snapshot_entries.get_or_insert(SNAPSHOT_ENTRIES);
        }
        options.lease_reads |= plan.defect.is_some_and(Defect::needs_leases);
        if let Some(file) = &options.schedule_file {
            options.schedule = ScheduleTable::read(file)?;
        }
        if options.schedule.is_empty() {
            options.nemesis.retain(|name| name != nemesis_syntax::NONE);
        } else {
            options.nemesis = options
                .schedule
                .iter()
                .flat_map(ScheduleTable::faults)
                .cloned()
                .collect();
        }
        Ok(plan)
    }

    /// Finds the entries that the options name, and checks that they go together.
    fn resolve(mut options: Options) -> anyhow::Result<Plan> {
        let target = target_and_fault_lookup::target(&options.target)?;
        check_own_faults(target)?;
        attach::settle(&mut options, target)?;
        hosts::settle(&mut options, target)?;
        nodes::settle(&mut options, target)?;
        let isolation = isolation(options.isolation.as_deref(), target)?;
        options.isolation = isolation.map(str::to_owned);
        let workload = workload(options.workload.as_deref(), target, !options.attach.is_empty())?;
        let unset = target_defaults::settle(&mut options, target.run_defaults_for(workload.object()));
        check_settings(&options, workload)?;
        if options.reads == Reads::Local && !target.facts().reads_locally {
            bail!(
                "target `{}` has no local reads: leave out --reads local",
                target.name()
            );
        }
        let (workload, models) = checks::at_level(&mut options, workload, target)?;
        let own_options = [
            ("--snapshot-entries", options.snapshot_entries.is_some()),
            ("--lease-reads", options.lease_reads),
            ("--invariants", options.invariants),
            ("--defect", options.defect.is_some()),
        ];
        if let Some((option, _)) = own_options.iter().find(|(_, given)| *given)
            && !target.facts().is_ours
        {
            let ours = target_and_fault_lookup::targets().filter(|target| target.facts().is_ours);
            let ours: Vec<_> = ours.map(|target| target.name()).collect();
            bail!(
                "`{option}` is for our own servers ({}), not for `{}`",
                ours.join(", "),
                target.name()
            );
        }
        if options.invariants && options.names_other_programs() {
            bail!(
                "only steps of nodes that this program runs can be checked: leave out --invariants, or --binary, --binary-b, --hosts and --attach"
            );
        }
        let defect = options
            .defect
            .as_deref()
            .map(|name| defect(name, target))
            .transpose()?;
        check_ranges(&options)?;
        let plan = Plan {
            target,
            workload,
            models,
            isolation,
            defect,
            network: match options.attach.is_empty() {
                true if !options.hosts.is_empty() => NetworkChoice::Switch,
                true => options.network.parse().map_err(anyhow::Error::msg)?,
                false => NetworkChoice::Attached,
            },
            entries: entries(&options.faults, target)?,
            is_paced: false,
            unset,
            options,
        };
        plan.check_thresholds()?;
        Ok(plan)
    }

    /// How long the load may last if the system sets the pace, in milliseconds.
    pub(crate) fn longest_ms(&self) -> u64 {
        match self.unset.time_limit {
            true => target_defaults::LONGEST_MS.max(self.time_limit_ms),
            false => self.time_limit_ms,
        }
    }

    /// A message for each function with too few ok operations.
    pub(crate) fn shortfalls(&self, history: &History) -> Vec<String> {
        match self.min_ok {
            None => partita_workloads::shortfalls(self.workload, history),
            Some(least) => partita_workloads::too_few(&[], history, least.into()),
        }
    }

    /// The network to build.
    pub(crate) fn sandbox_options(&self) -> SandboxOptions {
        let mut faults = self.planned().map(|(fault, _)| fault);
        SandboxOptions {
            network: self.network,
            prefer_switch: faults.any(|fault| !fault.facts().networks.contains(&NetworkKind::Netns)),
            tcp: self.tcp,
        }
    }

    /// What decides which faults are possible.
    fn constraints(&self, obstacle: Obstacle) -> Constraints<'_> {
        Constraints {
            nodes: &self.nodes,
            target: self.target,
            network: self.network,
            has_other_program: self.binary_b.is_some(),
            has_containers: self.has_containers(),
            obstacle: if self.hosts.is_empty() {
                obstacle
            } else {
                hosts::obstacle
            },
        }
    }

    /// The faults that may be planned, each in the shapes that are possible with these nodes.
    ///
    /// # Errors
    /// When one was asked for by name and is not possible.
    pub(crate) fn kinds(&self) -> anyhow::Result<Vec<FaultKind>> {
        let constraints = self.constraints(|fault| fault.impossible());
        Ok(constraints.kinds(&self.nemesis)?.0)
    }

    /// The planned faults, each with its entry.
    pub(crate) fn planned(&self) -> impl Iterator<Item = (&'static dyn Fault, &PlannedFault)> {
        self.entries.iter().copied().zip(&self.faults)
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
            .asked()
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
        self.planned()
            .filter(|(fault, planned)| {
                fault.facts().needs_disks || Failpoint::of(&planned.settings).is_some()
            })
            .map(|(fault, _)| fault.name())
            .collect()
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
        let is_fault = fault::find(name).is_some_and(|fault| fault.facts().since == 0);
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

/// A function that the workload needs and the target does not have. Without one, they fit together.
pub(crate) fn missing_function(workload: &dyn Workload, target: &dyn Target) -> Option<&'static str> {
    let offered = target.functions(workload.object());
    let mut needed = workload.functions().iter().copied();
    needed.find(|f| !offered.contains(f))
}

/// The workloads that may run without being named: those that fit the target. A compaction discards the history of all
/// keys, so on an attached cluster they are only those that never compact.
///
/// # Errors
/// When there is none.
pub(crate) fn fitting_workloads(
    target: &dyn Target,
    is_attached: bool,
) -> anyhow::Result<Vec<&'static dyn Workload>> {
    let fitting = name_lookup::workloads().filter(|workload| missing_function(*workload, target).is_none());
    let (compacting, others): (Vec<_>, Vec<_>) =
        fitting.partition(|workload| is_attached && workload.functions().contains(&"compact"));
    match (others.is_empty(), compacting.first()) {
        (false, _) => Ok(others),
        (true, None) => bail!("no workload fits target `{}`", target.name()),
        (true, Some(workload)) => bail!(
            "every workload that fits target `{}` compacts, which discards the history of all keys of the attached cluster: \
             if that is fine, name one, such as `{}`",
            target.name(),
            workload.name()
        ),
    }
}

/// The workload asked for, or the first that fits the target.
fn workload(
    asked: Option<&str>,
    target: &dyn Target,
    is_attached: bool,
) -> anyhow::Result<&'static dyn Workload> {
    let Some(name) = asked else {
        return Ok(fitting_workloads(target, is_attached)?[0]);
    };
    let workload = name_lookup::workload(name)?;
    if let Some(missing) = missing_function(workload, target) {
        bail!(
            "workload `{name}` needs `{missing}` on a {}, which target `{}` does not have",
            workload.object(),
            target.name()
        );
    }
    Ok(workload)
}

/// The isolation level asked for, or the default of a target that has any.
fn isolation(asked: Option<&str>, target: &dyn Target) -> anyhow::Result<Option<&'static str>> {
    let known = target.facts().isolations;
    let Some(asked) = asked else {
        return Ok(known.first().copied());
    };
    if known.is_empty() {
        bail!(
            "target `{}` has no isolation levels: leave out --isolation",
            target.name()
        );
    }
    let level = known.iter().copied().find(|level| *level == asked);
    let what = format!("isolation level of target `{}`", target.name());
    level
        .map(Some)
        .with_context(|| unknown(&what, asked, known.iter().copied()))
}

/// Refuses settings that the workload would ignore, and those out of range.
fn check_settings(options: &Options, workload: &dyn Workload) -> anyhow::Result<()> {
    let settings = options.settings();
    let topology = options.topology.as_ref().map(|_| partita_workloads::TOPOLOGY);
    if let Some(name) = settings
        .given()
        .chain(topology)
        .find(|name| !workload.settings().contains(name))
    {
        let heeding = name_lookup::workloads().filter(|workload| workload.settings().contains(&name));
        let heeding: Vec<_> = heeding.map(|workload| workload.name()).collect();
        bail!(
            "--{name} is for the workloads {}, not for `{}`",
            heeding.join(", "),
            workload.name()
        );
    }
    match settings.key_skew {
        Some(skew) if !(1.0..=KEY_SKEW_MAX).contains(&skew) => {
            bail!("--key-skew {skew} is out of range: 1 to {KEY_SKEW_MAX}")
        }
        _ => Ok(()),
    }
}

/// The defect of this name, if the target can have it.
fn defect(name: &str, target: &dyn Target) -> anyhow::Result<&'static Defect> {
    let fitting = || Defect::all().filter(|defect| defect.fits(target.name()));
    fitting()
        .find(|defect| defect.name == name)
        .with_context(|| unknown("defect", name, fitting().map(|defect| defect.name)))
}

fn check_ranges(options: &Options) -> anyhow::Result<()> {
    let concurrency = options.concurrency;
    if !(1..=CONCURRENCY_MAX).contains(&concurrency) {
        bail!("--concurrency {concurrency} is out of range: 1 to {CONCURRENCY_MAX}");
    }
    let rate = options.rate;
    if !(0.0..=RATE_MAX).contains(&rate) {
        bail!("--rate {rate} is out of range: 0 to {RATE_MAX}");
    }
    if options
        .nemesis_interval_ms
        .is_some_and(|interval| !INTERVALS_MS.contains(&interval))
    {
        bail!("--nemesis-interval is out of range: 100ms to 1h");
    }
    if !(1..=TIME_LIMIT_MS_MAX).contains(&options.time_limit_ms) {
        bail!("--time-limit is out of range: more than 0, at most 24h");
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests;
