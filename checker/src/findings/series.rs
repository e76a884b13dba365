//! Measurements over time, by node.

use std::collections::BTreeMap;

use partita_history::Operation;
use serde::{Deserialize, Serialize};

use crate::prose::node_or_client;

/// The data of one chart, which shows the median and the greatest value over time, beside the faults.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Series {
    /// The heading.
    pub title: String,
    /// What the bars mean, in sentences.
    pub description: String,
    /// Whether the values are seconds, and not plain numbers.
    pub is_time: bool,
    /// What the legend calls a loss, if not `lost`.
    pub loss_label: Option<String>,
    /// For each node, its points: a time in nanoseconds on the history's clock, and a value. Bars rise from 0.
    pub lanes: BTreeMap<String, Vec<(u64, f64)>>,
}

impl Series {
    /// A series of plain numbers, without points.
    pub fn new(title: impl Into<String>, description: impl Into<String>) -> Series {
        Series {
            title: title.into(),
            description: description.into(),
            ..Series::default()
        }
    }

    /// Adds a point to the lane of this operation's node. Without nodes, each client has a lane.
    pub fn add(&mut self, operation: &Operation<'_>, time_ns: u64, value: f64) {
        self.lanes
            .entry(node_or_client(operation))
            .or_default()
            .push((time_ns, value));
    }

    pub(crate) fn of_delays(title: &str, description: &str) -> Series {
        Series {
            is_time: true,
            ..Series::new(title, description)
        }
    }

    /// Something that was acknowledged at `from_ns` arrived at `to_ns`.
    pub(crate) fn add_delay(&mut self, operation: &Operation<'_>, from_ns: u64, to_ns: u64) {
        self.add(operation, from_ns, seconds_between(from_ns, to_ns));
    }
}

/// Rounded to microseconds, which keeps the stored form short.
pub(crate) fn seconds_between(from_ns: u64, to_ns: u64) -> f64 {
    (to_ns.saturating_sub(from_ns).saturating_add(500) / 1_000) as f64 / 1e6
}

/// The time of an operation's last event.
pub(crate) fn ended(operation: &Operation<'_>) -> u64 {
    operation.completed.unwrap_or(operation.invoked).time
}
