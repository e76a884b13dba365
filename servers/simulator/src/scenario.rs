//! A run as data, which can be stored and replayed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::options::Options;
use crate::schedule::{Schedule, Turn};
use crate::simulation::Overrides;

/// Everything that determines a run. It replays identically on any machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scenario {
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

/// What a [`Scenario`] says of a user's host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostScenario {
    /// The path of its definition, with the variant after a colon.
    pub definition: String,
    /// The value of each variable of that definition.
    pub variables: BTreeMap<String, String>,
}

impl Scenario {
    /// A run with the protocol's built-in load and these faults.
    pub fn new(protocol: &str, seed: u64, options: Options, schedule: Schedule) -> Scenario {
        Scenario {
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
