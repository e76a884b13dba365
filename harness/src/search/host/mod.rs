//! Searches a user's host for violations in the simulator.
//!
//! - [`Hosted`]: the definition, and what each seed draws from it. [`promises`]: what it is held to. [`process`], [`pipes`]: its program.
//! - [`runner`]: makes runs, and [`lanes`] several at a time.
//! - [`seed`]: one run with its verdict. [`evidence`], [`node_record`], [`conditions`]: what the judge is given.
//! - [`reached`]: whether the seeds together have earned a pass.
//! - [`search`]: many seeds, on all cores. [`shrink`]: the smallest scenario of a finding. [`store`]: a run as a directory.
//! - [`had`]: what a run had that a violation may need. [`trigger`]: which of that it does need.
//! - [`claims`]: tests the suppressions. [`shifted`]: looks for a finding whose scenario goes differently now.
//! - [`tested`]: the seeds that count as tries of a finding. [`until`]: a run at one moment.

pub(crate) mod claims;
mod conditions;
mod evidence;
mod had;
mod lanes;
mod node_record;
mod pipes;
mod process;
pub(crate) mod promises;
mod reached;
pub(crate) mod runner;
pub(crate) mod search;
pub(crate) mod seed;
mod shifted;
pub(crate) mod shrink;
pub(crate) mod store;
mod tested;
mod trigger;
pub(crate) mod until;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use partita_simulator::schedule::Schedule;
use partita_simulator::{Absence, HostScenario, Options, Scenario, is_ruled_out, long_fault};
use partita_target::Variable;
use partita_targets::Host;
use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::plan::variables;
use crate::registry::consistency::Consistency;
use crate::registry::name_lookup::unknown;
use crate::triage::known::{self, Suppression};
use crate::triage::trigger::Trigger;

/// The workload whose calls a host takes, and whose object its findings name.
const WORKLOAD: &str = "list";
/// Unless the definition has its own.
const RECOVERY_LIMIT: Duration = Duration::from_secs(30);
const LEAST_NODES: usize = 3;
/// Each seed draws how likely its variables are to leave their first values. Some bugs need several defaults, and others several options.
const UNUSUAL_SHARES: [f64; 3] = [0.15, 0.4, 0.65];

/// The share of seeds that take the smallest of all sizes together. A seed is too short to reach the usual ones.
const WITH_SMALLEST_SIZES: f64 = 0.15;
/// What is wrong with the nodes outside a bare majority, and the share of those majorities that have the last leader.
const ABSENCES: [Absence; 6] = [
    Absence::CutOff,
    Absence::CutOff,
    Absence::CutOff,
    Absence::CutOff,
    Absence::StuckDisk,
    Absence::Bridge,
];
const WITH_LEADER: f64 = 0.2;
/// The share of seeds that test the promises about a calm cluster.
const WITH_CALM_END: f64 = 0.25;

/// The share of seeds with one long fault, if the definition promises liveness.
const WITH_LONG_FAULT: f64 = 0.2;
/// Such a fault outlasts the promised outage by so many milliseconds. It is shorter under a very long promise, since each read has the
/// whole list.
const LONG_FAULT_EXCESS_MS: u64 = 2_000;
const LONG_FAULT_MS_MAX: u64 = 12_000;

/// A definition with a host, and what the user has fixed of it.
pub(crate) struct Hosted {
    /// The absolute path of the definition, with its variant.
    definition: String,
    pub(crate) host: Host,
    pub(crate) suppressions: Vec<Suppression>,
    pub(crate) suppressions_file: PathBuf,
    /// The numbers of founding voters.
    voters: std::ops::RangeInclusive<usize>,
    given: BTreeMap<String, String>,
    /// What the options of a hunt promise in place of the definition.
    pub(crate) max_outage_ms: Option<u64>,
    pub(crate) consistency: Option<Consistency>,
    /// Whether a debugger may hold its process for any time.
    pub(crate) is_debugged: bool,
}

impl Hosted {
    /// `None` if the definition has no host. `given` has values as `NAME=VALUE`.
    ///
    /// # Errors
    /// When the definition or its suppressions can't be read, or what is given does not fit it.
    pub(crate) fn read(
        named: &str,
        nodes: Option<usize>,
        given: &[String],
    ) -> anyhow::Result<Option<Hosted>> {
        let Some(host) = partita_targets::host(Path::new(named)).map_err(anyhow::Error::msg)? else {
            return Ok(None);
        };
        let mut values = BTreeMap::new();
        for text in given {
            ensure!(text.contains('='), "--variable {text}: write it as NAME=VALUE");
            let ((name, value), names) = (variables::split(text), || {
                host.variables.iter().map(|it| &*it.name)
            });
            ensure!(
                names().any(|it| it == name),
                "{}",
                unknown("variable", name, names())
            );
            values.insert(name.to_owned(), value.to_owned());
        }
        let (least, most) = (host.least_nodes.unwrap_or(LEAST_NODES), Options::HOST_VOTERS_MAX);
        promises::check(&host)?;
        // Beside real nodes, `[run] nodes` is only the size of a single run of those.
        let nodes = nodes.or(host.nodes.filter(|_| !host.has_nodes));
        let voters = nodes.map_or(least..=most, |it| it..=it);
        if let Some(least) = host.least_nodes.filter(|least| least > voters.start()) {
            bail!(
                "`{}` needs at least {least} nodes, not {}: change --nodes",
                host.name,
                voters.start()
            );
        }
        ensure!(
            (1..=most).contains(voters.start()),
            "the cluster of a host begins with 1 to {most} voters, and not with {}",
            voters.start()
        );
        let (definition, suppressions_file) = (std::path::absolute(named)?, known::file(named));
        Ok(Some(Hosted {
            definition: definition
                .to_str()
                .context("the path of the definition is not UTF-8")?
                .into(),
            suppressions: known::read(&suppressions_file)?,
            suppressions_file,
            host,
            voters,
            given: values,
            max_outage_ms: None,
            consistency: None,
            is_debugged: false,
        }))
    }

    /// Reads a definition that must have a host.
    pub(crate) fn required(named: &str, nodes: Option<usize>, given: &[String]) -> anyhow::Result<Hosted> {
        Hosted::read(named, nodes, given)?.with_context(|| {
            format!("`{named}` has no [host], so it can't be simulated; docs/cluster/simulate.md shows how to write one")
        })
    }

    /// The host that a stored scenario names, or `None` if the scenario is of a built-in protocol.
    pub(crate) fn of_scenario(scenario: &Scenario) -> Option<anyhow::Result<Hosted>> {
        let hosted = Hosted::required(&scenario.host.as_ref()?.definition, None, &[]);
        Some(hosted.context("if the definition has moved, use `partita simulate DEFINITION --scenario FILE`"))
    }

    /// The options and the variables of a seed. It has no faults yet, unless it is to have a single long one.
    pub(crate) fn draw(&self, seed: u64) -> Scenario {
        let mut random = partita_generator::random(seed, "variables");
        let share = UNUSUAL_SHARES[random.random_range(0..UNUSUAL_SHARES.len())];
        let drawn = self.host.variables.iter().filter_map(|it| {
            let other = it.values[1..]
                .choose(&mut random)
                .filter(|_| random.random_bool(share));
            Some((it.name.clone(), other?.clone()))
        });
        let (mut options, without) = (
            Options::for_host(seed, self.voters.clone()),
            &self.host.without_faults,
        );
        if is_ruled_out(without, "clock-skew") {
            options.clock_drift_percent = 0;
        }
        let mut host = HostScenario {
            variables: drawn.collect(),
            max_outage_ms: self.max_outage_ms,
            ..self.draw_recovery(seed)
        };
        if partita_generator::random(seed, "sizes").random_bool(WITH_SMALLEST_SIZES) {
            let mut random = partita_generator::random(seed, "smallest sizes");
            let smallest = |it: &Variable| Some((it.name.clone(), smallest_size(it, random.random())?));
            host.variables
                .extend(self.host.variables.iter().filter_map(smallest));
        }
        let (is_live, outage_ms) = (self.promises_liveness(&host), self.outage_limit_ms(&host));
        // A write that outlasts an election would depose a healthy leader.
        host.steady_disks = is_live || host.ends_calmly || is_ruled_out(without, "slow-fsync");
        let long_ms = (outage_ms.unwrap_or(0) + LONG_FAULT_EXCESS_MS).min(LONG_FAULT_MS_MAX);
        let schedule = match is_live && random.random_bool(WITH_LONG_FAULT) {
            true => long_fault(seed, &mut options, long_ms),
            false => Schedule::default(),
        };
        self.adopt(Scenario {
            host: Some(host),
            ..Scenario::new("", seed, options, schedule)
        })
    }

    /// A scenario for the definition as it is today, with the values that the user has given.
    pub(crate) fn adopt(&self, scenario: Scenario) -> Scenario {
        let host = scenario.host.unwrap_or_default();
        let stored = &host.variables;
        let variables = self.host.variables.iter().map(|it| {
            let value = self.given.get(&it.name).or(stored.get(&it.name));
            let value = partita_secrets::unmasked(value.unwrap_or(&it.values[0]), &it.values);
            partita_secrets::learn(partita_secrets::find::in_variable(&it.name, value));
            (it.name.clone(), value.to_owned())
        });
        Scenario {
            protocol: self.host.name.clone(),
            workload: Some(WORKLOAD.into()),
            host: Some(HostScenario {
                definition: self.definition.clone(),
                variables: variables.collect(),
                max_outage_ms: self.max_outage_ms.or(host.max_outage_ms),
                consistency: (self.consistency.map(|it| it.name().to_owned())).or(host.consistency.clone()),
                ..host.clone()
            }),
            ..scenario
        }
    }

    /// How the recovery of a seed goes.
    fn draw_recovery(&self, seed: u64) -> HostScenario {
        let (mut random, host) = (partita_generator::random(seed, "recovery"), &self.host);
        let absence = ABSENCES[random.random_range(0..ABSENCES.len())];
        let has_good_disks = ["slow-fsync", "stuck-fsync"]
            .iter()
            .any(|it| is_ruled_out(&host.without_faults, it));
        let promises = self.promises();
        HostScenario {
            bare_majority: !host.needs_all_nodes,
            keeps_leader: random.random_bool(WITH_LEADER) || host.has_fixed_leader,
            absence: Some(absence)
                .filter(|it| *it != Absence::StuckDisk || !has_good_disks)
                .unwrap_or_default(),
            waits_for_stops: true,
            ends_calmly: random.random_bool(WITH_CALM_END) && (promises.calm_leader || promises.handover),
            ..HostScenario::default()
        }
    }

    /// The variables of a scenario that don't have their first values.
    fn unusual<'a>(&'a self, scenario: &'a Scenario) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.host.variables.iter().filter_map(|it| {
            let value = scenario.host.as_ref()?.variables.get(&it.name)?;
            (*value != it.values[0]).then_some((it.name.as_str(), value.as_str()))
        })
    }

    /// The trigger with which a suppression would hide the symptom of `own` in a run that `had` this.
    fn hiding(&self, own: &Suppression, had: &Trigger) -> Option<Trigger> {
        let alike = self.suppressions.iter().filter(|it| it.covers(own));
        alike
            .filter_map(|it| it.trigger_among(had))
            .min_by_key(Trigger::len)
    }

    fn recovery_limit(&self) -> Duration {
        self.host.recovery_limit.unwrap_or(RECOVERY_LIMIT)
    }
}

/// The smallest value of a variable that has only whole numbers, and is no switch. A 0 often means that there is no limit, so it is taken
/// only if it is not the first value, and `may_be_zero`.
fn smallest_size(variable: &Variable, may_be_zero: bool) -> Option<String> {
    let sizes = variable
        .values
        .iter()
        .map(|it| Some((it.parse::<u64>().ok()?, it)));
    let sizes = sizes
        .collect::<Option<Vec<_>>>()
        .filter(|all| all.iter().any(|it| it.0 > 1))?;
    let least = u64::from(!may_be_zero || sizes[0].0 == 0);
    sizes
        .into_iter()
        .filter(|it| it.0 >= least)
        .min()
        .map(|it| it.1.clone())
}
