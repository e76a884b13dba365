//! A run as data, which can be stored and replayed.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::host_scenario::HostScenario;
use crate::options::Options;
use crate::schedule::{Fault, Schedule, Turn};
use crate::simulation::Overrides;

/// The version of a stored scenario.
const FORMAT: u32 = 2;

/// Everything that determines a run. It replays identically on any machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Scenario {
    /// The version of its stored form. An earlier one is upgraded as it is read.
    #[serde(default)]
    pub format: u32,
    /// The name of the protocol, or of the definition that has the host.
    pub protocol: String,
    /// The seed of all random choices.
    pub seed: u64,
    /// The name of the workload; `None` for the protocol's built-in load.
    #[serde(default)]
    pub workload: Option<String>,
    /// The options.
    pub options: Options,
    /// The faults.
    pub schedule: Schedule,
    /// See [`Overrides::turns`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub turns: Option<Vec<Turn>>,
    /// See [`Overrides::independent_turns`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub independent_turns: bool,
    /// Only for a user's host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<HostScenario>,
}

impl Serialize for Scenario {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Scenario::serialize(self, to)
    }
}

impl<'de> Deserialize<'de> for Scenario {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Scenario, D::Error> {
        let stored = Scenario::deserialize(from)?;
        match stored.format {
            ..FORMAT => Ok(stored.upgraded()),
            FORMAT => Ok(stored),
            later => Err(serde::de::Error::custom(format!(
                "its version {later} needs a newer Partita"
            ))),
        }
    }
}

impl Scenario {
    /// A run with the protocol's built-in load and these faults.
    pub fn new(protocol: &str, seed: u64, options: Options, schedule: Schedule) -> Scenario {
        Scenario {
            format: FORMAT,
            protocol: protocol.to_owned(),
            seed,
            workload: None,
            options,
            schedule,
            turns: None,
            independent_turns: false,
            host: None,
        }
    }

    /// In version 1, what was called a kill could lose unsynced writes.
    fn upgraded(mut self) -> Scenario {
        for entry in &mut self.schedule.0 {
            entry.fault = match entry.fault.clone() {
                Fault::Kill(nodes) => Fault::Crash(nodes),
                Fault::KillAtSync(node) => Fault::CrashAtSync(node),
                other => other,
            };
        }
        self.host.iter_mut().for_each(|it| it.first_rules = true);
        Scenario {
            format: FORMAT,
            ..self
        }
    }

    /// The overrides that replay it.
    pub fn overrides(&self) -> Overrides {
        Overrides {
            schedule: Some(self.schedule.clone()),
            turns: self.turns.clone(),
            independent_turns: self.independent_turns,
            ..Overrides::default()
        }
    }
}
