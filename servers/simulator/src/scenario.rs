//! A run as data, which can be stored and replayed.

use serde::{Deserialize, Serialize};

use crate::options::Options;
use crate::schedule::{Schedule, Turn};
use crate::simulation::Overrides;

/// Everything that determines a run. It replays identically on any machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scenario {
    /// The name of the protocol.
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
