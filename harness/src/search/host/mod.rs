//! Searches a user's host for violations in the simulator.
//!
//! - [`Hosted`]: the definition, and what each seed draws from it. [`process`]: its program.
//! - [`seed`]: runs one scenario, and has it judged. [`evidence`]: what the judge is given.
//! - [`search`]: many seeds, on all cores. [`shrink`]: the smallest scenario of a finding. [`store`]: a run as a directory.
//! - [`tested`]: the seeds that count as tries of a finding.

mod evidence;
mod process;
pub(crate) mod search;
pub(crate) mod seed;
pub(crate) mod shrink;
pub(crate) mod store;
mod tested;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use partita_simulator::schedule::Schedule;
use partita_simulator::{HostScenario, Options, Scenario};
use partita_targets::Host;
use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::plan::variables;
use crate::registry::name_lookup::unknown;
use crate::triage::known::{self, Suppression};

/// The workload whose calls a host takes, and whose object its findings name.
const WORKLOAD: &str = "list";
/// Unless the definition has its own.
const RECOVERY_LIMIT: Duration = Duration::from_secs(30);
const LEAST_NODES: usize = 3;
/// Each seed draws how likely its variables are to leave their first values. Some bugs need several defaults, and others several options.
const UNUSUAL_SHARES: [f64; 3] = [0.15, 0.4, 0.65];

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
        let voters = nodes.map_or(least..=most, |it| it..=it);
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

    /// The options and the variables of a seed. It has no faults yet.
    pub(crate) fn draw(&self, seed: u64) -> Scenario {
        let mut random = partita_generator::random(seed, "variables");
        let share = UNUSUAL_SHARES[random.random_range(0..UNUSUAL_SHARES.len())];
        let drawn = self.host.variables.iter().filter_map(|it| {
            let other = it.values[1..]
                .choose(&mut random)
                .filter(|_| random.random_bool(share));
            Some((it.name.clone(), other?.clone()))
        });
        let options = Options::for_host(seed, self.voters.clone());
        self.adopt(Scenario {
            host: Some(HostScenario {
                variables: drawn.collect(),
                ..HostScenario::default()
            }),
            ..Scenario::new("", seed, options, Schedule::default())
        })
    }

    /// A scenario for the definition as it is today, with the values that the user has given.
    pub(crate) fn adopt(&self, scenario: Scenario) -> Scenario {
        let stored = scenario.host.unwrap_or_default().variables;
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
            }),
            ..scenario
        }
    }

    /// The variables of a scenario that don't have their first values.
    fn unusual<'a>(&'a self, scenario: &'a Scenario) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.host.variables.iter().filter_map(|it| {
            let value = scenario.host.as_ref()?.variables.get(&it.name)?;
            (*value != it.values[0]).then_some((it.name.as_str(), value.as_str()))
        })
    }

    fn recovery_limit(&self) -> Duration {
        self.host.recovery_limit.unwrap_or(RECOVERY_LIMIT)
    }
}
