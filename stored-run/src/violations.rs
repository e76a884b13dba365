//! The violations of a run in the order of time, as the harness lists them in `verdict.json`.

use partita_history::{clock, printable};
use serde::{Deserialize, Serialize};

/// One violation, whichever check has found it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    /// The name of its check.
    pub check: String,
    /// What it is, in a few words.
    pub name: String,
    /// In nanoseconds on the run's clock.
    pub time: Option<u64>,
    /// If it lies between two readings of the clock: the second. `time` is then the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<u64>,
    /// The nodes that show it.
    pub nodes: Vec<String>,
    /// The Raft groups that show it, if they have names. The first is the one that it is told of.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    /// The position of an earlier one that can have caused it, and names its finding.
    pub follows: Option<usize>,
}

impl Listed {
    /// `at 2.490 s`, or `between 2.490 s and 2.590 s`.
    pub fn when(&self) -> Option<String> {
        let time = clock(self.time?, 3);
        Some(match self.until.map(|it| clock(it, 3)).filter(|it| *it != time) {
            Some(until) => format!("between {time} and {until}"),
            None => format!("at {time}"),
        })
    }

    /// `2.490 s: stale read (n2)`, with `≥` before a time that is only the earliest possible.
    pub fn line(&self) -> String {
        let bound = if self.until.is_some() { "≥" } else { "" };
        let time = self.time.map(|it| format!("{bound}{}: ", clock(it, 3)));
        printable(&(time.unwrap_or_default() + &self.title())).into_owned()
    }

    /// `stale read (n2)`
    pub fn title(&self) -> String {
        let groups = (!self.groups.is_empty()).then(|| crate::groups::named(&self.groups));
        match Vec::from_iter(self.nodes.iter().cloned().chain(groups)).join(", ") {
            place if place.is_empty() => self.name.clone(),
            place => format!("{} ({place})", self.name),
        }
    }
}
