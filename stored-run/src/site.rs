//! When and where a violation has happened.

use serde::{Deserialize, Serialize};

/// Times are nanoseconds on the run's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Site {
    /// `None` if nothing has timed it.
    pub time: Option<u64>,
    /// If it lies between two readings of the clock: the second. `time` is then the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<u64>,
    pub nodes: Vec<String>,
    /// The Raft group, if it has a name, and then the others with such a violation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
}

impl Site {
    /// The latest possible time, if `time` is only the earliest.
    pub fn later_bound(&self) -> Option<u64> {
        self.until
            .filter(|&until| self.time.is_some_and(|time| time < until))
    }

    pub fn new(time: Option<u64>, nodes: impl IntoIterator<Item = impl Into<String>>) -> Site {
        let mut nodes = Vec::from_iter(nodes.into_iter().map(Into::into));
        nodes.sort();
        nodes.dedup();
        Site {
            time,
            until: None,
            nodes,
            groups: Vec::new(),
        }
    }

    /// By when it had certainly happened.
    pub fn latest(&self) -> Option<u64> {
        self.until.or(self.time)
    }
}
