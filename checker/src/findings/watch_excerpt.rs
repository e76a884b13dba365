//! What a watch was owed and what it delivered, around a violation.

use partita_history::{OpId, Value};
use serde::{Deserialize, Serialize};

/// The surroundings of one violation on a watch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchExcerpt {
    /// The name of the anomaly.
    pub anomaly: String,
    /// The request that opened the watch. It is among the anomaly's operations.
    pub operation: OpId,
    pub watch: Value,
    /// The first revision that it is owed.
    pub start: Option<i64>,
    pub revision: i64,
    /// Whether that revision is missing, and not out of place.
    pub is_missing: bool,
    pub expected: Vec<WatchEvent>,
    pub delivered: Vec<WatchEvent>,
}

/// An event; without a key, a progress notification.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchEvent {
    pub revision: i64,
    pub key: Option<String>,
    pub is_delete: bool,
}
