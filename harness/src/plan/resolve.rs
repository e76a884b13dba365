//! Resolves a request: finds what it names, fills in what it leaves open, and checks that all of it goes together.

use anyhow::{Context, bail};
use partita_nemesis::sandbox::NetworkChoice;
use partita_protocols::Defect;
use partita_targets::{Reads, Target};
use partita_workloads::Workload;
use partita_workloads::ordered_map::is_on_map;

use super::kind::{self, Clock, Load};
use super::option_values::{SEED_MAX, random_seed};
use super::target_defaults::{self, Defaults, Unset};
use super::{
    INTERVALS_MS, Placement, Plan, RunRequest, TIME_LIMIT_MS_MAX, attach, check_own_faults, checks, entries,
    hosts, nodes,
};
use crate::registry::name_lookup::{self, unknown};
use crate::registry::target_and_fault_lookup;

/// More clients are surely a mistake.
const CONCURRENCY_MAX: u32 = 1_000;
/// More operations per second are surely a mistake.
const RATE_MAX: f64 = 100_000.0;
/// With a larger skew, nearly everything happens to one key.
const KEY_SKEW_MAX: f64 = 100.0;

impl Plan {
    /// The plan with the faults that the request has: none, unless it is of a stored plan.
    pub(super) fn resolve(mut options: RunRequest) -> anyhow::Result<Plan> {
        if partita_targets::is_definition(&options.target) {
            // Runs keep the path.
            options.target = std::path::absolute(&options.target)?.display().to_string();
        }
        let target = target_and_fault_lookup::target(&options.target)?;
        let mut later_targets = super::variables::targets(target, &options.variables)?;
        let target = later_targets.remove(0);
        check_own_faults(target)?;
        let placement = match attach::settle(&mut options, target)? {
            Some(attached) => attached,
            None => hosts::placement(&options, target)?,
        };
        if placement.is_attached() && target.facts().definition.is_none() && !options.variables.is_empty() {
            bail!(
                "the variables of `{}` are for nodes that Partita starts: leave out --variable",
                target.name()
            );
        }
        let nodes = nodes::settle(&mut options, target, &placement)?;

        let workload = workload(&mut options, target, placement.is_attached())?;
        let (load, clock) = (Load::of(workload), Clock::of(&options, target));
        kind::check(load, clock, target, &placement, nodes.len())?;
        check_fit(workload, target)?;
        if load == Load::Sql {
            // A level that does not exist needs another message than one that promises too little.
            isolation(options.isolation.as_deref(), target)?;
            super::sql::settle(&mut options, target, nodes.len())?;
        }
        let isolation = isolation(options.isolation.as_deref(), target)?;
        options.isolation = isolation.map(str::to_owned);
        let defaults = Defaults::new(&options, super::target_defaults::for_workload(target, workload));
        options.nemesis_interval_ms = options.nemesis_interval_ms.or(defaults.nemesis_interval_ms);
        options.value_size = options.value_size.or(super::ValueSize::of_target(target)?);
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
                "`{option}` is for the built-in servers ({}), not for `{}`",
                ours.join(", "),
                target.name()
            );
        }
        let defect = options
            .defect
            .as_deref()
            .map(|name| defect(name, target))
            .transpose()?;
        let time_limit_ms = options.time_limit_ms.or(defaults.time_limit_ms);
        let rate = options.rate.or(defaults.rate);
        let plan = Plan {
            nodes,
            time_limit_ms: time_limit_ms
                .unwrap_or(target_defaults::time_limit_ms(options.nemesis_interval_ms)),
            concurrency: options.concurrency.unwrap_or(defaults.concurrency),
            rate: rate.unwrap_or(target_defaults::RATE),
            operation_timeout_ms: options
                .operation_timeout_ms
                .unwrap_or(defaults.operation_timeout_ms),
            seed: options.seed.unwrap_or_else(random_seed),
            target,
            later_targets,
            workload,
            models,
            isolation,
            defect,
            network: match placement {
                Placement::Local => options.network.parse().map_err(anyhow::Error::msg)?,
                Placement::Hosts { .. } => NetworkChoice::Switch,
                Placement::Containers(_) | Placement::Addresses(_) => NetworkChoice::Attached,
            },
            placement,
            entries: entries(&options.faults, target)?,
            obstacle: super::ON_THIS_MACHINE,
            is_paced: false,
            guided: None,
            election_ms: None,
            until: None,
            lasting_error: None,
            has_short_waits: false,
            hunt_ends: None,
            is_control: false,
            is_shrunk: false,
            crash_points: options.crash_points.clone(),
            unset: Unset {
                time_limit: time_limit_ms.is_none(),
                rate: rate.is_none(),
            },
            options,
        };
        if plan.invariants && plan.names_other_programs() {
            bail!(
                "only steps of nodes that this program runs can be checked: leave out --invariants, or --binary, --binary-b, --hosts and --attach"
            );
        }
        check_ranges(&plan)?;
        plan.check_map_workload()?;
        plan.check_sql()?;
        plan.check_value_size()?;
        plan.check_thresholds()?;
        Ok(plan)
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
    // The other models demand that no write is lost.
    let fitting =
        fitting.filter(|workload| is_on_map(*workload) || target.facts().run_defaults.map_model.is_none());
    let (compacting, mut others): (Vec<_>, Vec<_>) =
        fitting.partition(|workload| is_attached && workload.functions().contains(&"compact"));
    // It has few faults, and finds known bugs in most databases. So it runs unasked only where nothing else can.
    if others.len() > 1 {
        others.retain(|it| Load::of(*it) != Load::Sql);
    }
    match (others.is_empty(), compacting.first()) {
        (false, _) => Ok(others),
        (true, None) => bail!(
            "no workload fits target `{}`: check the names of its objects and functions, or give a script with --workload or \
             in [run] (docs/systems/scripts.md)",
            target.name()
        ),
        (true, Some(workload)) => bail!(
            "every workload that fits target `{}` compacts, which discards the history of all keys of the attached cluster: \
             if that is fine, name one, such as `{}`, and add --allow-data-loss",
            target.name(),
            workload.name()
        ),
    }
}

/// The workload that runs if none is asked for.
pub(super) fn usual_workload(target: &dyn Target, is_attached: bool) -> anyhow::Result<&'static str> {
    match target.facts().run_defaults.workload {
        Some(name) => Ok(name),
        None => Ok(fitting_workloads(target, is_attached)?[0].name()),
    }
}

/// Fills in what the target names, and makes paths absolute, as runs keep them. Returns the workload.
fn workload(
    options: &mut RunRequest,
    target: &dyn Target,
    is_attached: bool,
) -> anyhow::Result<&'static dyn Workload> {
    for (_, path) in options.scripts_mut() {
        *path = std::path::absolute(&*path)?.display().to_string();
    }
    let usual = usual_workload(target, is_attached);
    // The target's model is for the target's workload.
    if options.model.is_none()
        && usual
            .as_ref()
            .is_ok_and(|&usual| options.workload.as_deref().is_none_or(|it| it == usual))
    {
        options.model = target.facts().run_defaults.model.map(str::to_owned);
    }
    let name = match options.workload.take() {
        Some(name) => name,
        None => usual?.to_owned(),
    };
    let workload = name_lookup::workload_or_script(options.workload.insert(name))?;
    let workload = super::form_for(workload, target, options.steps.as_deref().unwrap_or_default());
    if let Some(model) = target
        .facts()
        .run_defaults
        .map_model
        .filter(|_| is_on_map(workload))
    {
        options.model.get_or_insert_with(|| model.to_owned());
    }
    Ok(workload)
}

fn check_fit(workload: &dyn Workload, target: &dyn Target) -> anyhow::Result<()> {
    if let Some(missing) = missing_function(workload, target) {
        if Load::of(workload) == Load::Sql {
            bail!(
                "workload `sql` needs SQL sessions, which target `{}` does not have (docs/systems/sql.md)",
                target.name()
            );
        }
        if Load::of(workload) == Load::TestCases {
            bail!(
                "workload `{}` needs an ordered map, lists, sets or registers, which target `{}` does not have",
                workload.name(),
                target.name()
            );
        }
        bail!(
            "workload `{}` needs `{missing}` on a {}, which target `{}` does not have",
            name_lookup::spelling("workloads", workload.name()),
            workload.object(),
            target.name()
        );
    }
    Ok(())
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
fn check_settings(options: &RunRequest, workload: &dyn Workload) -> anyhow::Result<()> {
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
    fitting().find(|defect| defect.name == name).with_context(|| {
        let (own, of_others) = (
            fitting().map(|it| it.name),
            Defect::all().find(|it| it.name == name),
        );
        let owners = partita_targets::ALL.iter().map(|it| it.name());
        let owners = Vec::from_iter(owners.filter(|owner| of_others.is_some_and(|it| it.fits(owner))));
        match &owners[..] {
            [] => unknown("defect", name, own),
            _ => format!(
                "unknown defect `{name}` for {0}: it is one of {1}. Those of {0} are: {2}",
                target.name(),
                owners.join(", "),
                Vec::from_iter(own).join(", ")
            ),
        }
    })
}

fn check_ranges(plan: &Plan) -> anyhow::Result<()> {
    let concurrency = plan.concurrency;
    if !(1..=CONCURRENCY_MAX).contains(&concurrency) {
        bail!("--concurrency {concurrency} is out of range: 1 to {CONCURRENCY_MAX}");
    }
    let rate = plan.rate;
    if !(0.0..=RATE_MAX).contains(&rate) {
        bail!("--rate {rate} is out of range: 0 to {RATE_MAX}");
    }
    if plan
        .nemesis_interval_ms
        .is_some_and(|interval| !INTERVALS_MS.contains(&interval))
    {
        bail!("--nemesis-interval is out of range: 100ms to 1h");
    }
    if !(1..=TIME_LIMIT_MS_MAX).contains(&plan.time_limit_ms) {
        bail!("--time-limit is out of range: more than 0, at most 24h");
    }
    if plan.seed > SEED_MAX {
        bail!("--seed {} is out of range: at most {SEED_MAX}", plan.seed);
    }
    Ok(())
}
